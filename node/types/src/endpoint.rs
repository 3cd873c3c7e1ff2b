//! The addresses of other stores: back ends, and the sources of imports. They contain no secrets.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Where a back end stores its blobs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Endpoint {
    /// A directory that every node has mounted at this path.
    Directory {
        path: String,
    },
    S3(S3Endpoint),
    Swift(SwiftEndpoint),
}

/// A bucket of another S3 store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct S3Endpoint {
    /// Scheme, host and port, without a path.
    pub url: String,
    pub bucket: String,
    pub region: String,
    pub access_key: String,
    /// CA certificates in PEM, which are trusted in addition to those of the machine.
    pub ca_certificates: Option<String>,
}

/// A container of OpenStack Swift.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SwiftEndpoint {
    /// The URL of Keystone version 3, or of Swift's own authentication (version 1).
    pub auth_url: String,
    pub container: String,
    pub user: String,
    /// The project at Keystone. `None` selects authentication version 1.
    pub project: Option<String>,
    /// The domain of the user and the project at Keystone.
    pub domain: String,
    /// The region in Keystone's catalogue, if that lists several object stores.
    pub region: Option<String>,
    /// CA certificates in PEM, which are trusted in addition to those of the machine.
    pub ca_certificates: Option<String>,
}

impl Endpoint {
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Directory { .. } => "directory",
            Self::S3(_) => "s3",
            Self::Swift(_) => "swift",
        }
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Directory { path } => f.write_str(path),
            Self::S3(endpoint) => endpoint.fmt(f),
            Self::Swift(endpoint) => write!(f, "{} at {}", endpoint.container, endpoint.auth_url),
        }
    }
}

impl fmt::Display for S3Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.url, self.bucket)
    }
}

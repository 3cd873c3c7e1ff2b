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
    /// Scheme, host and port, without a path. If the host begins with `*.`, the name of the bucket takes the place of the `*`.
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

impl S3Endpoint {
    /// The URL of the bucket with virtual-hosted addressing; `None` if the bucket goes into the path.
    pub fn virtual_host_url(&self) -> Option<String> {
        let (scheme, host) = self.url.split_once("://*.")?;
        Some(format!("{scheme}://{}.{host}", self.bucket))
    }

    /// The URL for requests that concern no bucket.
    pub fn service_url(&self) -> String {
        self.url.replacen("://*.", "://", 1)
    }
}

impl Endpoint {
    /// Whether both name the same directory, bucket or container, with whatever credentials.
    pub fn is_same_location(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::S3(one), Self::S3(other)) => (&one.url, &one.bucket) == (&other.url, &other.bucket),
            (Self::Swift(one), Self::Swift(other)) => {
                // Without a project, the user determines the account.
                let account =
                    |swift: &SwiftEndpoint| swift.project.clone().unwrap_or_else(|| swift.user.clone());
                (&one.auth_url, &one.container, &one.domain, &one.region, account(one))
                    == (&other.auth_url, &other.container, &other.domain, &other.region, account(other))
            }
            _ => self == other,
        }
    }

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

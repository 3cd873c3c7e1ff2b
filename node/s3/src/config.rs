//! How the S3 front end is configured.

use std::time::Duration;

use crate::request::audit::RequestAudit;

/// Where Signature Version 2 is taken. It never covers the body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OldSignatures {
    Nowhere,
    /// In links and forms, which give away no more than those of version 4.
    InLinks,
    /// In headers too: whoever sees a request over plain HTTP can then store another body with its signature.
    Everywhere,
}

/// How the front end answers.
#[derive(Clone, Debug)]
pub struct S3Config {
    /// The region that requests must be signed for.
    pub region: String,
    /// The URL at which clients reach the S3 endpoint.
    pub url: String,
    pub signature_v2: OldSignatures,
    /// Whether users learn the names of others, and may grant them access by e-mail address.
    pub user_directory: bool,
    /// Whether browsers are told to run no scripts in what the endpoint serves. Web sites are exempt.
    pub sandbox: bool,
    /// The host name of the console. Browsers run no scripts in what the endpoint serves under that name.
    pub console_host: Option<String>,
    /// The names under which buckets appear as host names (`BUCKET.domain`).
    pub domains: Vec<String>,
    /// The storage classes that there are besides `STANDARD`.
    pub storage_classes: Vec<String>,
    /// The names under which the web sites of buckets appear as host names.
    pub website_domains: Vec<String>,
    /// What answers name this node by (`x-amz-id-2`). Visible text.
    pub host_id: String,
    /// The names under which clients may ask for the site's key as a key of a
    /// key service (`aws:kms`); the first is the default. None: they may not.
    pub kms_keys: Vec<String>,
    /// None: there is no audit log.
    pub audit: Option<RequestAudit>,
    /// How long a request's dealings with the metadata may take.
    pub metadata_timeout: Duration,
    /// How long a client may send nothing of a body.
    pub idle_timeout: Duration,
}

impl S3Config {
    /// Without what operators must allow, and with the usual time-outs: 5 s for the metadata, 30 s for a silent
    /// client.
    pub fn new(region: impl Into<String>, domains: Vec<String>, host_id: impl Into<String>) -> Self {
        Self {
            region: region.into(),
            url: String::new(),
            signature_v2: OldSignatures::Nowhere,
            user_directory: false,
            sandbox: false,
            console_host: None,
            domains,
            storage_classes: Vec::new(),
            website_domains: Vec::new(),
            host_id: host_id.into(),
            kms_keys: Vec::new(),
            audit: None,
            metadata_timeout: Duration::from_secs(5),
            idle_timeout: Duration::from_secs(30),
        }
    }
}

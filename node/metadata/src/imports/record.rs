//! The records of imports.

use std::collections::BTreeMap;

use bytes::Bytes;
use mucura_types::{Order, S3Endpoint, Timestamp, UserId};
use serde::{Deserialize, Serialize};

/// From where a bucket is imported. The record exists exactly while the bucket is importing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportSource {
    pub endpoint: S3Endpoint,
    /// The secret key and the keys of SSE-C objects, encrypted with the site key.
    pub sealed_secrets: Bytes,
    /// Users of the source by id or name, as far as an operator has mapped them for this import.
    pub users: BTreeMap<String, UserId>,
    /// Whether the bucket policy is left out.
    pub skips_policy: bool,
}

/// How far the last pass is. The record stays when the import is finished.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportProgress {
    /// The URL of the source bucket.
    pub url: String,
    /// The number of the pass, counted from 1.
    pub pass: u32,
    pub begun: Timestamp,
    pub state: ImportState,
    pub counts: ImportCounts,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ImportState {
    /// The pass begins with the settings of the bucket.
    Settings,
    /// All keys up to this one were compared.
    Objects { after: Bytes },
    /// The pass ended at this time.
    Copied(Timestamp),
    /// The bucket was opened to clients at this time.
    Finished(Timestamp),
}

/// What one pass has done.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportCounts {
    /// Versions and delete markers of the source, and their size.
    pub compared: u64,
    pub compared_bytes: u64,
    pub copied: u64,
    pub copied_bytes: u64,
    /// Settings of the bucket, and versions that got other tags, ACLs, locks or classes.
    pub changed: u64,
    pub removed: u64,
    pub problems: u64,
    /// Those of the problems that block the end of the import.
    pub blocking: u64,
}

/// Something that is not here as it is at the source.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportProblem {
    pub severity: Severity,
    /// The object; `None` for a setting of the bucket.
    pub key: Option<String>,
    /// The version id at the source.
    pub version: Option<String>,
    pub reason: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Severity {
    /// It was copied, but differs in a detail.
    Differs,
    NotCopied,
    /// It was not copied, and the bucket would be less protected without it.
    Blocking,
}

/// What an imported version was at its source. The key has its version id there.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerVersion {
    pub order: Order,
    /// The ETag at the source, if it is not the one that the bytes give.
    pub etag: Option<String>,
}

/// An imported user. The key has the user's id at the source.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerUser {
    pub user: UserId,
    /// One of the imported keys, which the source knows too.
    pub access_key: Option<String>,
}

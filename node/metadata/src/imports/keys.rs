//! The keys of the records about imports.

use mucura_types::BucketId;

use crate::keys::{FORMER_USER, FORMER_VERSION, IMPORT_PROBLEM, IMPORT_PROGRESS, IMPORT_SOURCE, escape, key};

pub(super) fn source(bucket: BucketId) -> Vec<u8> {
    key(IMPORT_SOURCE, &[&bucket.0.to_be_bytes()])
}

pub(super) fn progress(bucket: BucketId) -> Vec<u8> {
    key(IMPORT_PROGRESS, &[&bucket.0.to_be_bytes()])
}

pub(super) fn problem(bucket: BucketId, number: u64) -> Vec<u8> {
    key(IMPORT_PROBLEM, &[&bucket.0.to_be_bytes(), &number.to_be_bytes()])
}

/// An empty id gives the prefix of the keys of all versions of the object.
pub(super) fn former_version(bucket: BucketId, object: &[u8], id: &str) -> Vec<u8> {
    let mut bytes = key(FORMER_VERSION, &[&bucket.0.to_be_bytes()]);
    escape(object, &mut bytes);
    bytes.extend_from_slice(&[0, 0]);
    bytes.extend_from_slice(id.as_bytes());
    bytes
}

pub(super) fn former_user(id: &str) -> Vec<u8> {
    key(FORMER_USER, &[id.as_bytes()])
}

/// The prefixes of the records that a removed bucket leaves behind.
pub(crate) fn prefixes_of(bucket: BucketId) -> [Vec<u8>; 2] {
    [IMPORT_PROBLEM, FORMER_VERSION].map(|table| key(table, &[&bucket.0.to_be_bytes()]))
}

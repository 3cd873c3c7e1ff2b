//! The keys of the records about renames.

use mucura_types::BucketId;

use crate::keys::{
    BODY_OWNER, EMPTIED_FOLDERS, FOLDER, FOLDER_COUNT, FOLDER_REMOVAL, KEPT_SOURCE, RENAME_INTENT,
    VERSION_OF_FILE, key,
};
use crate::merge::Dot;

/// An empty `from` gives the prefix of all intents of the bucket.
pub(super) fn intent(bucket: BucketId, from: &[u8]) -> Vec<u8> {
    key(RENAME_INTENT, &[&bucket.0.to_be_bytes(), from])
}

pub(super) fn owners_of(bucket: BucketId, body_of: Dot) -> Vec<u8> {
    key(BODY_OWNER, &[&bucket.0.to_be_bytes(), &bytes_of(body_of)])
}

pub(super) fn owner(bucket: BucketId, body_of: Dot, version: Dot) -> Vec<u8> {
    [owners_of(bucket, body_of), bytes_of(version)].concat()
}

pub(super) fn versions_of_file(bucket: BucketId, file: Dot, kind: u8) -> Vec<u8> {
    key(VERSION_OF_FILE, &[&bucket.0.to_be_bytes(), &bytes_of(file), &[kind]])
}

fn bytes_of(dot: Dot) -> Vec<u8> {
    [&dot.site.0.to_be_bytes()[..], &dot.sequence.to_be_bytes()].concat()
}

/// The prefixes of all records of a bucket about renames and folders.
pub(crate) fn prefixes_of(bucket: BucketId) -> [Vec<u8>; 7] {
    [RENAME_INTENT, EMPTIED_FOLDERS, BODY_OWNER, FOLDER_COUNT, FOLDER, FOLDER_REMOVAL, VERSION_OF_FILE]
        .map(|table| key(table, &[&bucket.0.to_be_bytes()]))
}

/// Marks a running rename whose folder records stay under the old name.
pub(super) fn kept_source(bucket: BucketId, from: &[u8]) -> Vec<u8> {
    key(KEPT_SOURCE, &[&bucket.0.to_be_bytes(), from])
}

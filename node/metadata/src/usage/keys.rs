//! The keys of the usage counters and of the index of the trash.

use mucura_types::{BucketId, Timestamp, UserId, WriteId};

use crate::execute::ExecuteError;
use crate::keys::{BUCKET_USAGE, OWNER_USAGE, TRASH_BY_AGE, UPLOAD_USAGE, key};

pub(super) const BAD_KEY: ExecuteError = ExecuteError::Key { what: "usage" };

pub(super) fn bucket(id: BucketId) -> Vec<u8> {
    of_bucket(BUCKET_USAGE, id, &[])
}

pub(super) fn owner(id: UserId) -> Vec<u8> {
    key(OWNER_USAGE, &[&id.0.to_be_bytes()])
}

pub(super) fn upload(id: WriteId) -> Vec<u8> {
    key(UPLOAD_USAGE, &[&id.to_bytes()])
}

pub(super) fn small_parts(upload: WriteId) -> Vec<u8> {
    key(UPLOAD_USAGE, &[&upload.to_bytes(), &[1]])
}

pub(super) fn reservation(upload: WriteId) -> Vec<u8> {
    key(UPLOAD_USAGE, &[&upload.to_bytes(), &[2]])
}

/// Exists while an upload in the bucket has a credit. It is shorter than the keys that begin with an upload's id.
pub(super) fn credited_upload(bucket: BucketId) -> Vec<u8> {
    of_bucket(UPLOAD_USAGE, bucket, &[])
}

/// `rest` is the key of the version in the trash, without its table and bucket.
pub(super) fn trash_age(bucket: BucketId, removed: Timestamp, rest: &[u8]) -> Vec<u8> {
    key(TRASH_BY_AGE, &[&bucket.0.to_be_bytes(), &removed.0.to_be_bytes(), rest])
}

pub(super) fn of_bucket(table: u8, bucket: BucketId, rest: &[u8]) -> Vec<u8> {
    key(table, &[&bucket.0.to_be_bytes(), rest])
}

/// Splits a key into the number that follows its table, and the rest.
pub(super) fn split(key: &[u8]) -> Result<(u64, &[u8]), ExecuteError> {
    let (number, rest) = key.get(1..).and_then(<[u8]>::split_first_chunk).ok_or(BAD_KEY)?;
    Ok((u64::from_be_bytes(*number), rest))
}

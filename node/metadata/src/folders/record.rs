//! The record of a folder, its key, and how it is read.

use std::ops::ControlFlow;

use bytes::Bytes;
use mucura_types::{BucketId, Timestamp};
use serde::{Deserialize, Serialize};

use crate::codec::decode;
use crate::execute::ExecuteError;
use crate::keys::{FOLDER, FOLDER_COUNT, after, key};
use crate::query::{Found, each, get};
use crate::view::View;

/// Folders below this depth have no records, which bounds the cost of a write.
pub const DEPTH_MAX: u8 = 16;

/// Identifies a folder at this site. It survives a rename.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct FolderId {
    /// The change that created the record.
    pub change: u64,
    /// Tells apart the records of one change.
    pub index: u32,
}

/// A folder with everything below it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FolderRecord {
    pub id: FolderId,
    /// The number of the last change to anything below the folder.
    pub stamp: u64,
    /// When a key below the folder last changed. For a folder without keys, this is when it became empty.
    pub changed: Timestamp,
    pub keys: u64,
    /// The keys without the empty objects that mark folders.
    pub files: u64,
    pub bytes: u64,
}

/// The last key that the first count of a bucket has counted. The record is removed when the count is complete.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FolderCount(pub(super) Bytes);

/// What is known about a folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Folder {
    pub record: FolderRecord,
    /// The length of the path that has this record. For a folder below [`DEPTH_MAX`], that is an ancestor.
    pub path_len: usize,
}

pub(super) fn depth_of(path: &[u8]) -> usize {
    path.iter().filter(|byte| **byte == b'/').count()
}

/// The paths of the folders with records that contain a key, beginning with the root. A path contains itself.
pub(super) fn ancestors(key: &[u8]) -> impl Iterator<Item = &[u8]> {
    let ends = key.iter().enumerate().filter(|(_, byte)| **byte == b'/').map(|(index, _)| index + 1);
    [0].into_iter().chain(ends.take(DEPTH_MAX.into())).filter_map(|end| key.get(..end))
}

/// The depth comes first, so that the subfolders of a folder are adjacent.
pub(super) fn key_at(bucket: BucketId, depth: usize, path: &[u8]) -> Vec<u8> {
    key(FOLDER, &[&bucket.0.to_be_bytes(), &[u8::try_from(depth).unwrap_or(u8::MAX)], path])
}

pub(super) fn key_of(bucket: BucketId, path: &[u8]) -> Vec<u8> {
    key_at(bucket, depth_of(path), path)
}

pub(super) fn count_key(bucket: BucketId) -> Vec<u8> {
    key(FOLDER_COUNT, &[&bucket.0.to_be_bytes()])
}

pub(super) fn parse_key(row: &[u8]) -> Found<(BucketId, &[u8])> {
    let bucket = row.get(1..).and_then(<[u8]>::first_chunk).ok_or(ExecuteError::Key { what: "folder" })?;
    Ok((BucketId(u64::from_be_bytes(*bucket)), row.get(10..).unwrap_or_default()))
}

/// Finds a folder by its path, which is empty or ends with a slash. `None` also until the first count is complete.
pub fn folder(view: &dyn View, bucket: BucketId, path: &[u8]) -> Found<Option<Folder>> {
    let path = ancestors(path).last().unwrap_or_default();
    Ok(match get(view, &key_of(bucket, path))? {
        Some(record) if view.get(&count_key(bucket))?.is_none() => {
            Some(Folder { record, path_len: path.len() })
        }
        _ => None,
    })
}

/// The records of a folder and of those below it, by depth and then by path. They begin after the path `last` unless
/// that is empty, and end when `max` of them were `wanted`.
pub fn folders_of(
    view: &dyn View,
    bucket: BucketId,
    (prefix, last): (&[u8], &[u8]),
    (max, wanted): (usize, fn(&FolderRecord) -> bool),
) -> Found<Vec<(Bytes, FolderRecord)>> {
    let start = if last.is_empty() { Vec::new() } else { [key_of(bucket, last), vec![0]].concat() };
    let mut found = Vec::new();
    for depth in depth_of(prefix)..=DEPTH_MAX.into() {
        let first = key_at(bucket, depth, prefix);
        each(view, (first.clone().max(start.clone()), after(&first)), |row, value| {
            if found.len() == max {
                return Ok(ControlFlow::Break(()));
            }
            let record = decode(value)?;
            if wanted(&record) {
                found.push((Bytes::copy_from_slice(parse_key(row)?.1), record));
            }
            Ok(ControlFlow::Continue(()))
        })?;
    }
    Ok(found)
}

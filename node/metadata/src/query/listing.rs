//! Lists the objects of a bucket, page by page.

use std::ops::ControlFlow;

use bytes::Bytes;
use mucura_types::{BucketId, Order};

use super::{Found, each};
use crate::codec::{DecodeError, decode};
use crate::execute::ExecuteError;
use crate::keys::{self, VersionTable};
use crate::record::{VersionRecord, VersionSummary};
use crate::view::View;

/// Which keys a page of a listing shall have.
#[derive(Clone, Debug, Default)]
pub struct ListQuery {
    /// Only keys that begin with this.
    pub prefix: Bytes,
    /// Keys that share the part from the prefix up to the next delimiter are listed as one common prefix.
    /// Empty: none are.
    pub delimiter: Bytes,
    /// Only keys and common prefixes that sort after this.
    pub after: Bytes,
    /// The most keys and common prefixes together.
    pub max: usize,
}

/// An object in a listing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedObject<T = VersionSummary> {
    pub key: Bytes,
    /// The place of its current version.
    pub order: Order,
    /// The summary of that version, or its whole record.
    pub summary: T,
}

/// A page of a listing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListPage<T = VersionSummary> {
    /// Keys in order of bytes.
    pub objects: Vec<ListedObject<T>>,
    /// Common prefixes in order of bytes.
    pub common_prefixes: Vec<Bytes>,
    /// Whether more follows after this page.
    pub truncated: bool,
    /// The last key or common prefix of the page: the next page comes after it.
    pub last: Bytes,
}

impl<T> Default for ListPage<T> {
    fn default() -> Self {
        Self { objects: Vec::new(), common_prefixes: Vec::new(), truncated: false, last: Bytes::new() }
    }
}

/// Lists one page of the objects of a bucket. It reads the table of current versions alone, so that delete
/// markers and old versions cost nothing. The scan seeks past a common prefix, so that its cost does not
/// depend on how many keys that hides.
///
/// # Errors
/// Rows cannot be read.
pub fn list_objects(view: &dyn View, bucket: BucketId, query: &ListQuery) -> Found<ListPage> {
    list(view, bucket, query, VersionSummary::decode)
}

/// The records that a listing of this prefix reads.
pub fn listed_range(bucket: BucketId, prefix: &[u8]) -> std::ops::Range<Bytes> {
    let (first, end) = keys::all(&keys::versions_prefix(VersionTable::Current, bucket, prefix));
    first.into()..end.into()
}

/// As [`list_objects`], with the whole record of each object.
pub fn list_files(view: &dyn View, bucket: BucketId, query: &ListQuery) -> Found<ListPage<VersionRecord>> {
    list(view, bucket, query, decode)
}

/// Whether any object has a key with this prefix.
pub fn has_keys(view: &dyn View, bucket: BucketId, prefix: &[u8]) -> Found<bool> {
    let mut found = false;
    each(view, keys::all(&keys::versions_prefix(VersionTable::Current, bucket, prefix)), |_, _| {
        found = true;
        Ok(ControlFlow::Break(()))
    })?;
    Ok(found)
}

fn list<T>(
    view: &dyn View,
    bucket: BucketId,
    query: &ListQuery,
    read: fn(&[u8]) -> Result<T, DecodeError>,
) -> Found<ListPage<T>> {
    let mut page = ListPage::default();
    let (first, end) = keys::all(&keys::versions_prefix(VersionTable::Current, bucket, &query.prefix));
    let mut from = match query.after.is_empty() {
        true => first,
        false => first.max(behind(bucket, &query.prefix, &query.delimiter, &query.after)),
    };
    if query.max == 0 {
        return Ok(page);
    }
    loop {
        // Where the scan goes on, if it met a common prefix.
        let mut skip = None;
        each(view, (from, end.clone()), |row, value| {
            if page.objects.len() + page.common_prefixes.len() == query.max {
                page.truncated = true;
                return Ok(ControlFlow::Break(()));
            }
            let (key, order) = keys::parse_version(row).ok_or(ExecuteError::Key { what: "version" })?;
            if let Some(common) = common_prefix(&key, &query.prefix, &query.delimiter) {
                skip = Some(keys::after(&keys::versions_prefix(VersionTable::Current, bucket, &common)));
                page.last = Bytes::from(common);
                page.common_prefixes.push(page.last.clone());
                return Ok(ControlFlow::Break(()));
            }
            let summary = read(value)?;
            page.last = Bytes::from(key);
            page.objects.push(ListedObject { key: page.last.clone(), order, summary });
            Ok(ControlFlow::Continue(()))
        })?;
        match skip {
            Some(next) => from = next,
            None => return Ok(page),
        }
    }
}

/// Lists one page as if the bucket held only these folders, whose names end with a slash. A folder that leads to
/// one of them is listed even if it is empty, so the page reveals nothing about other keys.
pub fn list_folders(
    view: &dyn View,
    bucket: BucketId,
    folders: &[String],
    query: &ListQuery,
) -> Found<ListPage> {
    list_within(view, bucket, folders, query, VersionSummary::decode)
}

/// As [`list_folders`], with the whole record of each object.
pub fn list_files_within(
    view: &dyn View,
    bucket: BucketId,
    folders: &[String],
    query: &ListQuery,
) -> Found<ListPage<VersionRecord>> {
    list_within(view, bucket, folders, query, decode)
}

fn list_within<T>(
    view: &dyn View,
    bucket: BucketId,
    folders: &[String],
    query: &ListQuery,
    read: fn(&[u8]) -> Result<T, DecodeError>,
) -> Found<ListPage<T>> {
    let mut folders: Vec<&[u8]> = folders.iter().map(String::as_bytes).collect();
    folders.sort_unstable();
    // Any other path is the key of a single file.
    let is_folder = |path: &[u8]| path.is_empty() || path.ends_with(b"/");
    folders.dedup_by(|inner, outer| inner == outer || (is_folder(outer) && inner.starts_with(outer)));
    if folders.iter().any(|folder| is_folder(folder) && query.prefix.starts_with(folder)) {
        return list(view, bucket, query, read);
    }
    let mut page = ListPage::default();
    for folder in folders.into_iter().filter(|folder| query.max > 0 && folder.starts_with(&query.prefix)) {
        let free = query.max - page.objects.len() - page.common_prefixes.len();
        let part = match common_prefix(folder, &query.prefix, &query.delimiter).map(Bytes::from) {
            Some(common) if common <= query.after || common == page.last => continue,
            Some(common) => {
                ListPage { common_prefixes: vec![common.clone()], last: common, ..ListPage::default() }
            }
            None if !is_folder(folder) => {
                let only =
                    ListQuery { prefix: Bytes::copy_from_slice(folder), max: 1, ..ListQuery::default() };
                let first = list(view, bucket, &only, read)?;
                if first.last != folder || first.last <= query.after {
                    continue;
                }
                ListPage { truncated: false, ..first }
            }
            None => {
                let inner =
                    ListQuery { prefix: Bytes::copy_from_slice(folder), max: free.max(1), ..query.clone() };
                list(view, bucket, &inner, read)?
            }
        };
        if part.last.is_empty() {
            continue;
        }
        page.truncated = free == 0 || part.truncated;
        if free > 0 {
            page.objects.extend(part.objects);
            page.common_prefixes.extend(part.common_prefixes);
            page.last = part.last;
        }
        if page.truncated {
            break;
        }
    }
    Ok(page)
}

/// The part of a key up to the first delimiter behind the prefix.
pub(super) fn common_prefix(key: &[u8], prefix: &[u8], delimiter: &[u8]) -> Option<Vec<u8>> {
    if delimiter.is_empty() {
        return None;
    }
    let rest = key.get(prefix.len()..)?;
    let at = rest.windows(delimiter.len()).position(|window| window == delimiter)?;
    key.get(..prefix.len() + at + delimiter.len()).map(<[u8]>::to_vec)
}

/// The key in the table of current versions at which a page after `after` begins. If `after` is a common
/// prefix, as the page before may have ended with, or lies in one, the page begins behind that whole prefix.
pub(super) fn behind(bucket: BucketId, prefix: &[u8], delimiter: &[u8], after: &[u8]) -> Vec<u8> {
    match after.starts_with(prefix).then(|| common_prefix(after, prefix, delimiter)).flatten() {
        Some(common) => keys::after(&keys::versions_prefix(VersionTable::Current, bucket, &common)),
        None => keys::versions_after(VersionTable::Current, bucket, after),
    }
}

//! Reads and lists the versions of objects.

use std::ops::ControlFlow;

use bytes::Bytes;
use mucura_types::{BucketId, Order, Timestamp};

use super::listing::{behind, common_prefix};
use super::version_rows::{each_version, newest_in, version_row};
use super::{Found, get};
use crate::codec::decode;
use crate::execute::ExecuteError;
use crate::keys::{self, VersionTable};
use crate::record::{NullVersion, VersionId, VersionRecord, VersionSummary};
use crate::view::View;

/// The newest version of a key, with its place in the order; it may be a
/// delete marker.
///
/// # Errors
/// Rows cannot be read.
pub fn newest_version(
    view: &dyn View,
    bucket: BucketId,
    key: &[u8],
) -> Found<Option<(Order, VersionRecord)>> {
    match newest_in(view, VersionTable::Current, bucket, key)? {
        Some(current) => Ok(Some(current)),
        None => newest_in(view, VersionTable::Other, bucket, key),
    }
}

/// The current version of a key; none if the object is deleted.
///
/// # Errors
/// Rows cannot be read.
pub fn current_version(
    view: &dyn View,
    bucket: BucketId,
    key: &[u8],
) -> Found<Option<(Order, VersionRecord)>> {
    newest_in(view, VersionTable::Current, bucket, key)
}

/// A version of a key by its id; it may be a delete marker.
///
/// # Errors
/// Rows cannot be read.
pub fn version(
    view: &dyn View,
    bucket: BucketId,
    key: &[u8],
    id: VersionId,
) -> Found<Option<(Order, VersionRecord)>> {
    let newest = match id {
        VersionId::Null => newest_version(view, bucket, key)?,
        VersionId::At(_) => None,
    };
    version_of(view, bucket, key, id, newest.as_ref())
}

/// Does what [`version`] does, for callers who know the newest version already.
pub(crate) fn version_of(
    view: &dyn View,
    bucket: BucketId,
    key: &[u8],
    id: VersionId,
    newest: Option<&(Order, VersionRecord)>,
) -> Found<Option<(Order, VersionRecord)>> {
    let order = match (id, newest) {
        (VersionId::Null, Some(newest)) if newest.1.summary.null => return Ok(Some(newest.clone())),
        (VersionId::Null, None) => return Ok(None),
        (VersionId::Null, Some(_)) => {
            get(view, &keys::null_version(bucket, key))?.map(|NullVersion(order)| order)
        }
        (VersionId::At(order), _) => Some(order),
    };
    let Some(order) = order else { return Ok(None) };
    let Some(row) = version_row(view, bucket, key, order)? else { return Ok(None) };
    let found: VersionRecord = decode(&row)?;
    // A version that clients know as `null` must not be found by its order.
    Ok((found.summary.null == (id == VersionId::Null)).then_some((order, found)))
}

/// Whether a key has at least so many versions, delete markers among them.
pub(crate) fn has_versions(view: &dyn View, bucket: BucketId, key: &[u8], count: usize) -> Found<bool> {
    let mut seen = 0;
    each_version(view, keys::all(&keys::versions_of(VersionTable::Current, bucket, key)), |_, _| {
        seen += 1;
        Ok(if seen < count { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    Ok(seen >= count)
}

/// The places of up to `max` versions of a key, in order from the newest or from the place `from` to the
/// oldest.
///
/// # Errors
/// Rows cannot be read.
pub fn places(
    view: &dyn View,
    bucket: BucketId,
    key: &[u8],
    from: Option<Order>,
    max: usize,
) -> Found<Vec<Order>> {
    let (first, end) = keys::all(&keys::versions_of(VersionTable::Current, bucket, key));
    let first = from.map_or(first, |from| keys::version(VersionTable::Current, bucket, key, from).to_vec());
    let mut found = Vec::new();
    if max == 0 {
        return Ok(found);
    }
    each_version(view, (first, end), |row, _| {
        let (_, order) = keys::parse_version(row).ok_or(ExecuteError::Key { what: "version" })?;
        found.push(order);
        Ok(if found.len() < max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    Ok(found)
}

/// When the version of this order was written or renamed to its key; none if it is gone.
///
/// # Errors
/// Rows cannot be read.
pub fn version_modified(
    view: &dyn View,
    bucket: BucketId,
    key: &[u8],
    order: Order,
) -> Found<Option<Timestamp>> {
    Ok(super::version_at(view, bucket, key, order)?.map(|version| version.arrived()))
}

/// A version in a listing, or in a walk over all versions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedVersion<T = VersionSummary> {
    pub key: Bytes,
    pub order: Order,
    /// Whether it is the newest of its key.
    pub newest: bool,
    pub version: T,
}

/// Which versions a page of a listing shall have.
#[derive(Clone, Debug, Default)]
pub struct VersionQuery {
    /// Only keys that begin with this.
    pub prefix: Bytes,
    /// As in a listing of objects.
    pub delimiter: Bytes,
    /// Only keys that sort after this. With an id, also the versions of this very key that are older than
    /// that one.
    pub after: Bytes,
    pub after_id: Option<VersionId>,
    /// The most versions and common prefixes together.
    pub max: usize,
}

/// A page of a listing of versions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VersionPage {
    /// In order of key, then newest first.
    pub versions: Vec<ListedVersion>,
    /// Common prefixes in order of bytes.
    pub common_prefixes: Vec<Bytes>,
    /// Where the next page begins, if there is one: a key or common prefix,
    /// and the place of a version of that key.
    pub next: Option<(Bytes, Option<Order>)>,
}

/// Lists one page of all versions of a bucket. Like a listing of objects, the scan seeks past a common
/// prefix.
///
/// # Errors
/// Rows cannot be read.
pub fn list_versions(view: &dyn View, bucket: BucketId, query: &VersionQuery) -> Found<VersionPage> {
    let mut page = VersionPage::default();
    if query.max == 0 {
        return Ok(page);
    }
    let (first, end) = keys::all(&keys::versions_prefix(VersionTable::Current, bucket, &query.prefix));
    let delimited = |key: &[u8]| common_prefix(key, &query.prefix, &query.delimiter);
    let start = start(view, bucket, query)?;
    // The object key of the row before: only the first row of each key is its newest version.
    let mut before = match query.after_id {
        Some(_) => key_before(view, bucket, &query.after, &start)?,
        None => None,
    };
    let mut from = first.max(start);
    let mut last = None;
    loop {
        let mut skip = None;
        let mut full = false;
        each_version(view, (from.clone(), end.clone()), |row, value| {
            let (key, order) = keys::parse_version(row).ok_or(ExecuteError::Key { what: "version" })?;
            if page.versions.len() + page.common_prefixes.len() == query.max {
                full = true;
                return Ok(ControlFlow::Break(()));
            }
            if let Some(common) = delimited(&key) {
                skip = Some(keys::after(&keys::versions_prefix(VersionTable::Current, bucket, &common)));
                let common = Bytes::from(common);
                last = Some((common.clone(), None));
                page.common_prefixes.push(common);
                return Ok(ControlFlow::Break(()));
            }
            let version = VersionSummary::decode(value)?;
            let key = Bytes::from(key);
            let newest = before.as_ref() != Some(&key);
            before = Some(key.clone());
            last = Some((key.clone(), Some(order)));
            page.versions.push(ListedVersion { key, order, newest, version });
            Ok(ControlFlow::Continue(()))
        })?;
        if full {
            page.next = last;
            return Ok(page);
        }
        match skip {
            Some(next) => from = next,
            None => return Ok(page),
        }
    }
}

/// The row key at which a page begins.
fn start(view: &dyn View, bucket: BucketId, query: &VersionQuery) -> Found<Vec<u8>> {
    if query.after.is_empty() {
        return Ok(Vec::new());
    }
    let is_shown = query.after.starts_with(&query.prefix)
        && common_prefix(&query.after, &query.prefix, &query.delimiter).is_none();
    let order = match query.after_id {
        Some(VersionId::At(order)) if is_shown => Some(order),
        Some(VersionId::Null) if is_shown => {
            version(view, bucket, &query.after, VersionId::Null)?.map(|(order, _)| order)
        }
        _ => None,
    };
    Ok(match order {
        Some(order) => behind_version(bucket, &query.after, order),
        None => behind(bucket, &query.prefix, &query.delimiter, &query.after),
    })
}

/// The row key at which a page begins that follows this version.
fn behind_version(bucket: BucketId, key: &[u8], order: Order) -> Vec<u8> {
    // The rows of one object have keys of equal length, so the next one sorts behind this key with a byte
    // added.
    [&keys::version(VersionTable::Current, bucket, key, order), &[0][..]].concat()
}

/// Gives `key` if it has a version before the row `from`, so that the one at `from` is not its newest. The
/// version that the page before ended with cannot tell this, as it may be gone.
fn key_before(view: &dyn View, bucket: BucketId, key: &[u8], from: &[u8]) -> Found<Option<Bytes>> {
    let mut before = None;
    each_version(view, (keys::versions_of(VersionTable::Current, bucket, key), from.to_vec()), |_, _| {
        before = Some(Bytes::copy_from_slice(key));
        Ok(ControlFlow::Break(()))
    })?;
    Ok(before)
}

/// Up to `max` versions of a bucket after the place `after`, in order of key, then newest first. Gives whole
/// records, for walks over all versions.
///
/// # Errors
/// Rows cannot be read.
pub fn versions_from(
    view: &dyn View,
    bucket: BucketId,
    after: Option<(&[u8], Order)>,
    max: usize,
) -> Found<Vec<ListedVersion<VersionRecord>>> {
    let mut found = Vec::new();
    if max == 0 {
        return Ok(found);
    }
    visit_versions(view, bucket, after, |listed| {
        found.push(listed);
        if found.len() < max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    })?;
    Ok(found)
}

/// Passes the versions that [`versions_from`] gives to `visit`, one by one until it breaks off.
///
/// # Errors
/// Rows cannot be read.
pub fn visit_versions(
    view: &dyn View,
    bucket: BucketId,
    after: Option<(&[u8], Order)>,
    mut visit: impl FnMut(ListedVersion<VersionRecord>) -> ControlFlow<()>,
) -> Found<()> {
    let (first, end) = keys::all(&keys::versions_prefix(VersionTable::Current, bucket, &[]));
    let from = match after {
        Some((key, order)) => behind_version(bucket, key, order),
        None => first,
    };
    let mut before = match after {
        Some((key, _)) => key_before(view, bucket, key, &from)?,
        None => None,
    };
    each_version(view, (from, end), |row, value| {
        let (key, order) = keys::parse_version(row).ok_or(ExecuteError::Key { what: "version" })?;
        let key = Bytes::from(key);
        let newest = before.as_ref() != Some(&key);
        before = Some(key.clone());
        Ok(visit(ListedVersion { key, order, newest, version: decode(value)? }))
    })
}

//! Reads the versions that were removed and can be brought back.

use std::ops::ControlFlow;

use bytes::Bytes;
use mucura_types::{BucketId, Order, Timestamp};

use super::version_rows::each_version;
use super::{Found, each, get};
use crate::codec::decode;
use crate::execute::ExecuteError;
use crate::keys::{self, VersionTable};
use crate::record::{TrashPlace, TrashedVersion, VersionId, VersionRecord};
use crate::view::View;

/// Up to `max` removed versions of all buckets, behind one of them.
///
/// # Errors
/// Rows cannot be read.
pub fn all_trash(
    view: &dyn View,
    after: Option<&(BucketId, TrashPlace)>,
    max: usize,
) -> Found<Vec<(BucketId, TrashPlace, TrashedVersion)>> {
    let (first, end) = keys::all(keys::ALL_TRASH);
    let from = after.map_or(first, |(bucket, place)| keys::after(&keys::trash(*bucket, place)));
    rows(view, (from, end), max)
}

/// Up to `max` versions in the trash whose keys begin with `prefix`, by key and then the last removed first.
pub fn list_trash(
    view: &dyn View,
    bucket: BucketId,
    prefix: &[u8],
    after: Option<&TrashPlace>,
    max: usize,
) -> Found<Vec<(TrashPlace, TrashedVersion)>> {
    let (first, end) = keys::all(&keys::trash_of(bucket, prefix));
    let from = after.map(|place| keys::after(&keys::trash(bucket, place))).unwrap_or_default().max(first);
    Ok(rows(view, (from, end), max)?.into_iter().map(|(_, place, trashed)| (place, trashed)).collect())
}

/// For up to `max` keys that begin with `prefix`, behind the key `after`, the version that was removed last.
///
/// # Errors
/// Rows cannot be read.
pub fn last_removed(
    view: &dyn View,
    bucket: BucketId,
    prefix: &[u8],
    after: Option<&[u8]>,
    max: usize,
) -> Found<Vec<(TrashPlace, TrashedVersion)>> {
    let (first, end) = keys::all(&keys::trash_of(bucket, prefix));
    let mut from = after.map_or(first, |key| keys::trash_behind(bucket, key));
    let mut found = Vec::new();
    while found.len() < max {
        let Some((_, place, trashed)) = rows(view, (from, end.clone()), 1)?.pop() else { break };
        from = keys::trash_behind(bucket, &place.key);
        found.push((place, trashed));
    }
    Ok(found)
}

/// A version in the trash that can replace the current version of its key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplacedVersion {
    pub place: TrashPlace,
    /// The version that is current now; none if the key is deleted.
    pub current: Option<Order>,
}

/// Finds the versions that undo what was done since a time, among about `max` trash entries of the keys that begin with
/// `prefix` and come after `after`. Gives also the key after which to go on; none at the end.
///
/// For each key this is the version that was current at that time, or else the first one written since. A key is left
/// out if its current version is older than that time or that version, so a second run finds nothing.
///
/// # Errors
/// Rows cannot be read.
pub fn replaced_versions(
    view: &dyn View,
    bucket: BucketId,
    prefix: &[u8],
    after: Option<&[u8]>,
    since: Timestamp,
    max: usize,
) -> Found<(Vec<ReplacedVersion>, Option<Bytes>)> {
    let (first, end) = keys::all(&keys::trash_of(bucket, prefix));
    let from = after.map_or(first, |key| keys::trash_behind(bucket, key));
    // The best version of each key so far, with the time when it was written.
    let mut chosen: Vec<(TrashPlace, Timestamp)> = Vec::new();
    let (mut last_key, mut next, mut count) = (None, None, 0);
    each(view, (from, end), |row, value| {
        let (_, place) = keys::parse_trash(row).ok_or(ExecuteError::Key { what: "removed version" })?;
        if count >= max && last_key.as_ref() != Some(&place.key) {
            next = last_key.take();
            return Ok(ControlFlow::Break(()));
        }
        (count, last_key) = (count + 1, Some(place.key.clone()));
        let TrashedVersion { removed, version } = decode(value)?;
        let modified = version.arrived();
        match chosen.last_mut().filter(|(best, _)| best.key == place.key) {
            _ if removed < since || version.former_key_at(since).is_some_and(|it| it.key != place.key) => {}
            None => chosen.push((place, modified)),
            Some(best) => {
                let is_better =
                    if best.1 < since { best.1 < modified && modified < since } else { modified < best.1 };
                if is_better {
                    *best = (place, modified);
                }
            }
        }
        Ok(ControlFlow::Continue(()))
    })?;
    let mut found = Vec::new();
    for (place, modified) in chosen {
        let current = super::current_version(view, bucket, &place.key)?;
        let written = current.as_ref().map(|(_, version)| version.arrived());
        let is_back =
            current.as_ref().is_some_and(|(_, it)| it.key_at(&place.key, since) == Some(&place.key));
        if !is_back && written.is_none_or(|written| written >= since && written > modified) {
            found.push(ReplacedVersion { place, current: current.map(|(order, _)| order) });
        }
    }
    Ok((found, next))
}

/// A version that would be current without the delete markers above it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HiddenVersion {
    pub key: Bytes,
    /// The newest comes first.
    pub markers: Vec<VersionId>,
    /// The order and the time of the marker that lies directly above the version.
    pub hidden_by: (Order, Timestamp),
    pub order: Order,
    pub version: VersionRecord,
}

/// Delete markers that were made since a time and hide an object, among about `max` versions of the keys that begin with
/// `prefix` and come after `after`. Gives also the key after which to go on; none at the end.
///
/// # Errors
/// Rows cannot be read.
pub fn hiding_markers(
    view: &dyn View,
    bucket: BucketId,
    prefix: &[u8],
    after: Option<&[u8]>,
    since: Timestamp,
    max: usize,
) -> Found<(Vec<HiddenVersion>, Option<Bytes>)> {
    let (first, end) = keys::all(&keys::versions_prefix(VersionTable::Current, bucket, prefix));
    let from = after.map_or(first, |key| keys::versions_after(VersionTable::Current, bucket, key));
    let (mut found, mut next, mut count) = (Vec::new(), None, 0);
    // The markers on top of the present key, until it is known whether they hide anything.
    let (mut key, mut markers, mut is_decided) = (Bytes::new(), Vec::new(), true);
    let mut last_marker = None;
    each_version(view, (from, end), |row, value| {
        let (object, order) = keys::parse_version(row).ok_or(ExecuteError::Key { what: "version" })?;
        if key != object {
            if count >= max {
                next = Some(key.clone());
                return Ok(ControlFlow::Break(()));
            }
            (key, is_decided) = (Bytes::from(object), false);
            markers.clear();
            last_marker = None;
        }
        count += 1;
        if is_decided {
            return Ok(ControlFlow::Continue(()));
        }
        let version: VersionRecord = decode(value)?;
        if version.summary.delete_marker && version.summary.modified >= since && !version.is_left_by_rename()
        {
            markers.push(version.id(order));
            last_marker = Some((order, version.summary.modified));
        } else {
            is_decided = true;
            if let Some(hidden_by) = last_marker.filter(|_| !version.summary.delete_marker) {
                found.push(HiddenVersion {
                    key: key.clone(),
                    markers: std::mem::take(&mut markers),
                    hidden_by,
                    order,
                    version,
                });
            }
        }
        Ok(ControlFlow::Continue(()))
    })?;
    Ok((found, next))
}

/// Visits the trash of a bucket after the key `after`, until `visit` breaks.
pub fn visit_trash(
    view: &dyn View,
    bucket: BucketId,
    after: Option<&[u8]>,
    mut visit: impl FnMut(TrashPlace, TrashedVersion) -> ControlFlow<()>,
) -> Found<()> {
    let (first, end) = keys::all(&keys::trash_of(bucket, &[]));
    each(view, (after.map_or(first, |key| keys::trash_behind(bucket, key)), end), |row, value| {
        let (_, place) = keys::parse_trash(row).ok_or(ExecuteError::Key { what: "removed version" })?;
        Ok(visit(place, decode(value)?))
    })
}

/// The removed version at this place.
pub fn trashed(view: &dyn View, bucket: BucketId, place: &TrashPlace) -> Found<Option<TrashedVersion>> {
    get(view, &keys::trash(bucket, place))
}

/// The removed version of this order, wherever it is in the trash.
pub fn trashed_at(
    view: &dyn View,
    bucket: BucketId,
    key: &Bytes,
    order: Order,
) -> Found<Option<(TrashPlace, TrashedVersion)>> {
    let (mut found, mut prefix) = (None, keys::trash_of(bucket, key));
    prefix.extend_from_slice(&[0, 0]);
    each(view, keys::all(&prefix), |row, value| {
        let (_, place) = keys::parse_trash(row).ok_or(ExecuteError::Key { what: "removed version" })?;
        if place.order != order {
            return Ok(ControlFlow::Continue(()));
        }
        found = Some((place, decode(value)?));
        Ok(ControlFlow::Break(()))
    })?;
    Ok(found)
}

fn rows(
    view: &dyn View,
    range: (Vec<u8>, Vec<u8>),
    max: usize,
) -> Found<Vec<(BucketId, TrashPlace, TrashedVersion)>> {
    let mut found = Vec::new();
    if max == 0 {
        return Ok(found);
    }
    each(view, range, |row, value| {
        let (bucket, place) = keys::parse_trash(row).ok_or(ExecuteError::Key { what: "removed version" })?;
        found.push((bucket, place, decode(value)?));
        Ok(if found.len() < max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    Ok(found)
}

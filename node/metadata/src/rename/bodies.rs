//! Finds the versions of a replicated bucket that have the same data, so that a rename crosses sites without it.
//!
//! The index lists renamed versions, and those that another site's removal has put into the trash, by the change that
//! first stored their data.

use std::ops::{ControlFlow, RangeInclusive};

use bytes::Bytes;
use mucura_types::{BucketId, Order, PlantedBug, SiteId, is_planted};
use serde::{Deserialize, Serialize};

use super::{FORMAT_VERSION, keys, previous};
use crate::changes::ObjectKey;
use crate::codec::decode;
use crate::decide::version::Slot;
use crate::decide::{missing, trash};
use crate::keys::all;
use crate::merge::Dot;
use crate::overlay::Overlay;
use crate::query::{self, Found, each, get};
use crate::record::{Body, BucketRecord, TrashPlace, VersionPlace, VersionRecord};
use crate::site_clock::Stamps;
use crate::view::View;

/// Only concurrent renames of one file give it several owners, so few are read.
const OWNERS_MAX: usize = 32;
/// A found object is compared with this many renamed ones, from the beginning of its upload on.
const LOST_OWNERS_MAX: usize = 10_000;

/// Where a version with some data is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BodyOwner {
    Version(VersionPlace),
    Trashed(TrashPlace),
}

impl BodyOwner {
    pub const fn key(&self) -> &Bytes {
        match self {
            Self::Version(VersionPlace { key, .. }) | Self::Trashed(TrashPlace { key, .. }) => key,
        }
    }

    pub const fn order(&self) -> Order {
        match self {
            Self::Version(VersionPlace { order, .. }) | Self::Trashed(TrashPlace { order, .. }) => *order,
        }
    }

    pub(crate) fn version(&self, view: &dyn View, bucket: BucketId) -> Found<Option<VersionRecord>> {
        match self {
            Self::Version(place) => query::version_at(view, bucket, &place.key, place.order),
            Self::Trashed(place) => Ok(query::trashed(view, bucket, place)?.map(|it| it.version)),
        }
    }
}

fn key_of(bucket: BucketId, (order, version): (Order, &VersionRecord)) -> Vec<u8> {
    keys::owner(bucket, version.body_of(order), Dot::of(order))
}

fn is_indexed(object: ObjectKey<'_>, version: &VersionRecord) -> bool {
    object.bucket.replication.is_some() && version.lineage.renamed.is_some() && !version.summary.delete_marker
}

pub(crate) fn index_version(object: ObjectKey<'_>, version: (Order, &VersionRecord), rows: &Overlay<'_>) {
    if is_indexed(object, version.1) {
        let place = BodyOwner::Version(VersionPlace { key: object.key.clone(), order: version.0 });
        rows.put(key_of(object.bucket.id, version), &place);
        previous::index(object.bucket.id, version, &place, rows);
    }
}

pub(crate) fn unindex_version(object: ObjectKey<'_>, version: (Order, &VersionRecord), rows: &Overlay<'_>) {
    if is_indexed(object, version.1) {
        rows.delete(key_of(object.bucket.id, version));
        previous::unindex_version(object.bucket.id, version, rows);
    }
}

/// Lists a version that another site's removal has just put into the trash.
pub(crate) fn index_trashed(
    (bucket, key): (BucketId, &Bytes),
    (order, version): (Order, &VersionRecord),
    stamps: &Stamps,
    rows: &Overlay<'_>,
) -> Found<()> {
    let place = TrashPlace { key: key.clone(), change: stamps.next_change(), order };
    let is_trashed = match version.body {
        Body::Elsewhere => query::trashed(rows, bucket, &place)?.is_some(),
        _ => !version.summary.delete_marker,
    };
    if is_trashed {
        index_trashed_at(bucket, place, version, rows);
    }
    Ok(())
}

pub(crate) fn index_trashed_at(
    bucket: BucketId,
    place: TrashPlace,
    version: &VersionRecord,
    rows: &Overlay<'_>,
) {
    let (version, place) = ((place.order, version), BodyOwner::Trashed(place));
    rows.put(key_of(bucket, version), &place);
    previous::index(bucket, version, &place, rows);
}

pub(crate) fn unindex_trashed(
    bucket: BucketId,
    place: &TrashPlace,
    version: &VersionRecord,
    rows: &Overlay<'_>,
) -> Found<()> {
    if rows.format_version() >= FORMAT_VERSION {
        let key = key_of(bucket, (place.order, version));
        if matches!(get(rows, &key)?, Some(BodyOwner::Trashed(listed)) if listed == *place) {
            rows.delete(key);
            previous::unindex_trashed(bucket, place, version, rows)?;
        }
    }
    Ok(())
}

pub(crate) fn owners(view: &dyn View, bucket: BucketId, body_of: Dot) -> Found<Vec<BodyOwner>> {
    let mut found = Vec::new();
    each(view, all(&keys::owners_of(bucket, body_of)), |_, value| {
        found.push(decode(value)?);
        Ok(if found.len() < OWNERS_MAX { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    Ok(found)
}

/// The renamed versions that have the data which this change first stored.
pub(crate) fn versions_with_body(
    view: &dyn View,
    bucket: BucketId,
    body_of: Dot,
) -> Found<Vec<VersionPlace>> {
    let place = |owner| if let BodyOwner::Version(place) = owner { Some(place) } else { None };
    Ok(owners(view, bucket, body_of)?.into_iter().filter_map(place).collect())
}

/// The key of a version that this site had written and renamed before a rebuild, and whose data it now lacks.
///
/// Shards hold only the first name of an object. `lost` are the site's changes that may have stored the found data, and
/// `has_same_data` compares a version with it.
pub fn renamed_without_data(
    view: &dyn View,
    (bucket, site): (BucketId, SiteId),
    lost: RangeInclusive<u64>,
    has_same_data: impl Fn(&VersionRecord) -> bool,
) -> Found<Option<Bytes>> {
    if lost.is_empty() {
        return Ok(None);
    }
    let first = keys::owners_of(bucket, Dot { site, sequence: *lost.start() });
    let (_, end) = all(&keys::owners_of(bucket, Dot { site, sequence: *lost.end() }));
    let mut owners: Vec<BodyOwner> = Vec::new();
    each(view, (first, end), |_, value| {
        owners.push(decode(value)?);
        Ok(if owners.len() < LOST_OWNERS_MAX { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    for owner in owners {
        if let BodyOwner::Version(VersionPlace { key, order }) = owner
            && order.site == site
            && lost.contains(&order.sequence)
            && let Some(version) = query::version_at(view, bucket, &key, order)?
            && version.body == Body::Elsewhere
            && has_same_data(&version)
        {
            return Ok(Some(key));
        }
    }
    Ok(None)
}

/// If the trash has this data and a renamed version needs it, hands it over. The two can arrive in either order.
pub(crate) fn claim_body(
    bucket: &BucketRecord,
    body_of: Dot,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Found<()> {
    let (mut trashed, mut renamed, mut without_data, mut is_renamed) = (None, None, Vec::new(), false);
    for owner in owners(rows, bucket.id, body_of)? {
        match owner {
            BodyOwner::Trashed(place) => match query::trashed(rows, bucket.id, &place)? {
                Some(it) if it.version.body == Body::Elsewhere => without_data.push((place, it.version)),
                found => trashed = found.map(|it| (place, it.version)).or(trashed),
            },
            BodyOwner::Version(place) => {
                let version = query::version_at(rows, bucket.id, &place.key, place.order)?;
                is_renamed |= version.is_some();
                // An inline body arrives with its version. The source must leave the trash all the same.
                let needs_body = |it: &VersionRecord| matches!(it.body, Body::Elsewhere | Body::Inline(_));
                renamed = version.filter(needs_body).map(|version| (place, version)).or(renamed);
            }
        }
    }
    // A file that was renamed does not belong in the trash, also if there is no data to hand over.
    for (place, source) in without_data.iter().filter(|_| is_renamed) {
        trash::take_out(bucket.id, place, source, rows)?;
    }
    let Some((to, mut version)) = renamed else { return Ok(()) };
    let Some((from, source)) = trashed else {
        if let Some((from, source)) = without_data.pop() {
            version.inherit_keys(&source, Some(&from.key).filter(|key| **key != to.key));
            Slot::open(bucket, &to.key, rows)?.restate((to.order, &version), rows);
        }
        return Ok(());
    };
    let data = |version: &VersionRecord| (version.summary.size, version.summary.etag, version.seal);
    if data(&source) != data(&version) {
        return Ok(());
    }
    missing::forget(bucket.id, to.order, stamps, rows)?;
    version.body = source.body.clone();
    version.inherit_keys(&source, Some(&from.key).filter(|key| **key != to.key));
    Slot::open(bucket, &to.key, rows)?.restate((to.order, &version), rows);
    if is_planted(PlantedBug::ClaimedBodyStaysInTrash) {
        return Ok(());
    }
    trash::take_out(bucket.id, &from, &source, rows)
}

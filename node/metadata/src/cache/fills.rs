//! Reserves room in the cache for a far version, and stores its data when that has arrived.

use mucura_types::{BucketId, NodeId, Order, SiteId, Timestamp, WriteId};
use serde::{Deserialize, Serialize};

use super::index::{CacheSize, SpareCopy, SpareState, cache_size, guest_keeping, replace};
use super::{fits, keys};
use crate::command::{BeginFill, TakeBody};
use crate::decide::garbage::discard_upload;
use crate::decide::version::Slot;
use crate::decide::{Decided, missing};
use crate::keys::{CACHE_FILL, all};
use crate::overlay::Overlay;
use crate::query::{self, Found, get, records};
use crate::record::{Body, VersionPlace, VersionRecord};
use crate::rename::BodyOwner;
use crate::reply::Rejection;
use crate::site_clock::Stamps;
use crate::view::View;

/// A fill that its node has not renewed for this long is abandoned.
const LEASE_MS: u64 = 120_000;

/// A version whose data is being collected, without this site having to keep it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fill {
    pub bucket: BucketId,
    pub order: Order,
    /// `None` if the search after a rebuild collects the parts that it finds.
    pub node: Option<NodeId>,
    pub(crate) reserved: u64,
    pub(crate) renewed: Timestamp,
    /// The parts that have arrived.
    pub(crate) upload: Option<WriteId>,
}

/// What the cache can do for a version whose data is not here.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FillState {
    /// The version is gone, its data has arrived, or this site fetches it anyway.
    NotFar,
    /// It is locked, or the cache has no room for it.
    Refused,
    Possible,
    Running,
}

pub(crate) fn fill_of(view: &dyn View, bucket: BucketId, order: Order) -> Found<Option<Fill>> {
    get(view, &keys::fill(bucket, order))
}

pub(crate) fn put_fill(fill: &Fill, rows: &Overlay<'_>) {
    rows.put(keys::fill(fill.bucket, fill.order), fill);
}

fn far_version(
    view: &dyn View,
    own: SiteId,
    (bucket, VersionPlace { key, order }): (BucketId, &VersionPlace),
) -> Found<Option<VersionRecord>> {
    if guest_keeping(view, own, bucket)?.is_none_or(|it| it.is_marked(key))
        || query::missing_body(view, bucket, *order)?.is_some()
    {
        return Ok(None);
    }
    Ok(query::version_at(view, bucket, key, *order)?.filter(|version| version.body == Body::Elsewhere))
}

pub fn fill_state(
    view: &dyn View,
    own: SiteId,
    (bucket, place): (BucketId, &VersionPlace),
    (limit, now): (u64, Timestamp),
) -> Found<FillState> {
    let Some(version) = far_version(view, own, (bucket, place))? else { return Ok(FillState::NotFar) };
    let is_locked = !version.attributes.lock.allows_deletion(now, false);
    Ok(match fill_of(view, bucket, place.order)? {
        Some(_) => FillState::Running,
        None if is_locked || !fits(cache_size(view)?, version.summary.size, limit) => FillState::Refused,
        None => FillState::Possible,
    })
}

/// The fills whose node has stopped, and those that a finished search has left incomplete.
pub fn abandoned_fills(view: &dyn View, now: Timestamp) -> Found<Vec<Fill>> {
    let fills: Vec<((), Fill)> = records(view, all(&[CACHE_FILL]), usize::MAX, |_| Some(()))?;
    let is_searching = !fills.is_empty() && query::is_searching(view)?;
    let is_abandoned = |fill: &Fill| match fill.node {
        Some(_) => now.0.abs_diff(fill.renewed.0) > LEASE_MS,
        None => !is_searching,
    };
    Ok(fills.into_iter().map(|((), fill)| fill).filter(is_abandoned).collect())
}

pub(crate) fn begin_fill(begin: &BeginFill, stamps: &Stamps, rows: &Overlay<'_>) -> Decided {
    let (BeginFill { bucket, version: place, node, cache_bytes }, renewed) = (begin, stamps.timestamp());
    if let Some(fill) = fill_of(rows, *bucket, place.order)?.filter(|fill| fill.node == Some(*node)) {
        put_fill(&Fill { renewed, ..fill }, rows);
        return Ok(());
    }
    if fill_state(rows, stamps.site(), (*bucket, place), (*cache_bytes, stamps.settled()))?
        != FillState::Possible
    {
        return Err(Rejection::OutOfTurn.into());
    }
    let version =
        query::version_at(rows, *bucket, &place.key, place.order)?.ok_or(Rejection::NoSuchVersion)?;
    let (reserved, size) = (version.summary.size, cache_size(rows)?);
    rows.put(keys::SIZE, &CacheSize { reserved: size.reserved + reserved, ..size });
    let fill =
        Fill { bucket: *bucket, order: place.order, node: Some(*node), reserved, renewed, upload: None };
    put_fill(&fill, rows);
    Ok(())
}

/// Releases the reservation of a node's fill, and discards the parts that it still has.
pub(crate) fn end_fill(
    (bucket, order): (BucketId, Order),
    node: Option<NodeId>,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Found<()> {
    let Some(fill) = fill_of(rows, bucket, order)?.filter(|fill| fill.node == node) else { return Ok(()) };
    let size = cache_size(rows)?;
    rows.put(keys::SIZE, &CacheSize { reserved: size.reserved.saturating_sub(fill.reserved), ..size });
    rows.delete(keys::fill(bucket, order));
    if let Some(upload) = fill.upload {
        discard_upload(upload, stamps, rows);
    }
    Ok(())
}

pub(crate) fn fill_cache(take: &TakeBody, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided {
    let (bucket, place) = (take.bucket, VersionPlace { key: take.key.clone(), order: take.order });
    let record = query::bucket_by_id(rows, bucket)?.ok_or(Rejection::NoSuchBucket)?;
    let fill = fill_of(rows, bucket, place.order)?.filter(|fill| fill.node.is_some());
    let (Some(mut version), Some(mut fill)) = (far_version(rows, stamps.site(), (bucket, &place))?, fill)
    else {
        return Err(Rejection::NoSuchVersion.into());
    };
    if !missing::store_piece(take, &mut version, &mut fill.upload, stamps, rows)? {
        put_fill(&fill, rows);
        return Ok(());
    }
    if !missing::is_whole(&version, rows)? {
        return Err(Rejection::OutOfTurn.into());
    }
    put_fill(&Fill { upload: None, ..fill }, rows);
    end_fill((bucket, place.order), fill.node, stamps, rows)?;
    Slot::open(&record, &take.key, rows)?.restate((place.order, &version), rows);
    let (place, bytes, time) = (BodyOwner::Version(place), version.summary.size, stamps.timestamp());
    let cached = |body| SpareCopy { body, bucket, place, bytes, state: SpareState::Cached, time };
    Ok(replace(None, version.body.write().map(cached).as_ref(), rows)?)
}

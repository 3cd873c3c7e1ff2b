//! Tells which sites share a bucket, which of them takes a write, and what they replaced without having seen it.

use std::ops::ControlFlow;

use mucura_types::{BucketId, Order, PlantedBug, SiteId, is_planted};

use super::replication::{acknowledged, count_changes, site_name, visit_between};
use super::version_rows::each_version;
use super::{Found, each};
use crate::codec::decode;
use crate::execute::ExecuteError;
use crate::imports::is_importing;
use crate::keys::{self, VersionTable};
use crate::merge::Dot;
use crate::record::{BucketRecord, Replication, Scope, VersionId, VersionPlace, VersionRecord, WritingSites};
use crate::reply::Rejection;
use crate::view::View;

/// A version that is not the newest of its key, though the writer of the next newer one had not seen it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConflictVersion {
    pub place: VersionPlace,
    pub record: VersionRecord,
    /// The next newer version.
    pub newer: VersionId,
}

/// The conflicts among about `max` versions of a bucket from `start` on, and where to go on; none at the end.
///
/// # Errors
/// Rows cannot be read.
pub fn conflicts(
    view: &dyn View,
    bucket: BucketId,
    start: Option<&VersionPlace>,
    max: usize,
) -> Found<(Vec<ConflictVersion>, Option<VersionPlace>)> {
    let (mut found, mut next, mut count) = (Vec::new(), None, 0);
    let mut above: Option<(VersionPlace, VersionRecord)> = None;
    visit_between(view, bucket, start, None, |place, record| {
        count += 1;
        if let Some((newer, version)) = above.take().filter(|(newer, _)| newer.key == place.key)
            && is_conflict(&version, (place.order, &record))
        {
            let (place, record) = (place.clone(), record.clone());
            found.push(ConflictVersion { place, record, newer: version.id(newer.order) });
        }
        if count > max {
            // The next page begins with this version, as it may have a conflict with the one after it.
            next = Some(place);
            return ControlFlow::Break(());
        }
        above = Some((place, record));
        ControlFlow::Continue(())
    })?;
    Ok((found, next))
}

/// Whether the current version of a key, which has this order, has won a conflict that nobody has resolved.
///
/// # Errors
/// Rows cannot be read.
pub fn has_conflict(view: &dyn View, bucket: BucketId, key: &[u8], current: Order) -> Found<bool> {
    Ok(conflicts_beside(view, bucket, key, current)? > 0)
}

/// Whether the writer of a version had not seen the next older one.
fn is_conflict(newer: &VersionRecord, (order, older): (Order, &VersionRecord)) -> bool {
    newer.seen.as_ref().is_some_and(|seen| !seen.changes.covers(Dot::of(order)))
        && !older.summary.delete_marker
}

/// How many conflicts there are between the version of a key that is next above an order, the one that has it, and the one
/// next below. Under many newer versions none are found, so that a merge never takes long.
pub(crate) fn conflicts_beside(view: &dyn View, bucket: BucketId, key: &[u8], order: Order) -> Found<i64> {
    const LOOKED_AT: usize = 16;
    let (mut found, mut count) = (0, 0);
    let mut above: Option<VersionRecord> = None;
    each_version(view, keys::all(&keys::versions_of(VersionTable::Current, bucket, key)), |row, value| {
        let (_, at) = keys::parse_version(row).ok_or(ExecuteError::Key { what: "version" })?;
        let record: VersionRecord = decode(value)?;
        count += 1;
        if at <= order && above.as_ref().is_some_and(|newer| is_conflict(newer, (at, &record))) {
            found += 1;
        }
        if at < order || count == LOOKED_AT {
            return Ok(ControlFlow::Break(()));
        }
        above = Some(record);
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(found)
}

/// Whether a site may know the versions of a bucket. What it is told of one that it does not share would make it count
/// changes as taken that were never sent.
///
/// # Errors
/// Rows cannot be read.
pub fn is_shared(view: &dyn View, bucket: BucketId, peer: SiteId) -> Found<bool> {
    let replication = super::bucket_by_id(view, bucket)?.and_then(|bucket| bucket.replication);
    Ok(replication.is_some_and(|replication| replication.includes(peer)))
}

/// Why a write to a bucket has to go to another site; none: this one takes it. Conditions are decided at the home of the
/// bucket alone, as two sites could else both give the same lock.
///
/// # Errors
/// Rows cannot be read.
pub fn refusal_of_write(
    view: &dyn View,
    bucket: &BucketRecord,
    is_conditional: bool,
) -> Found<Option<Rejection>> {
    let Some(Replication { home, writes, .. }) = bucket.replication else {
        return Ok(is_importing(view, bucket.id)?.then_some(Rejection::Importing));
    };
    if bucket.is_detached() {
        return Ok(Some(Rejection::Detached));
    }
    let is_home = super::site(view)?.is_some_and(|site| site.site == home);
    // The next home must know all that this one has decided. The others go on, as the line to them may be cut just then.
    let goes_on = writes == WritingSites::Moving { writes_anywhere: true } && !is_home && !is_conditional;
    if matches!(writes, WritingSites::Moving { .. }) && !goes_on {
        return Ok(Some(Rejection::BucketMoves));
    }
    if is_home {
        let is_undecided = is_conditional && super::is_incomplete(view, bucket.id)?;
        return Ok(is_undecided.then_some(Rejection::BucketRecovers));
    }
    if is_planted(PlantedBug::DecidedAnywhere) && writes == WritingSites::Any {
        return Ok(None);
    }
    let home = site_name(view, home)?;
    Ok(match writes {
        WritingSites::Home | WritingSites::Returning { .. } => Some(Rejection::WrittenElsewhere { home }),
        WritingSites::Any if is_conditional => Some(Rejection::DecidedElsewhere { home }),
        WritingSites::Any | WritingSites::Moving { .. } => None,
    })
}

/// Whether all other sites have what clients wrote to a bucket at this one, with its bytes, and no more can come: this site
/// has taken a change of the directory of the bucket's home by which it takes no writes.
///
/// # Errors
/// Rows cannot be read.
pub fn is_handed_over(view: &dyn View, bucket: BucketId, change: u64) -> Found<bool> {
    let has_heard = |home: SiteId| {
        let followed = super::followed_directory(view, home)?;
        Found::Ok(followed.is_some_and(|followed| followed.next.is_none() && followed.through >= change))
    };
    let (Some(record), Some(site)) = (super::bucket_by_id(view, bucket)?, super::site(view)?) else {
        // Nothing was written to a bucket that waits for approval or was refused.
        return super::incoming_bucket(view, bucket)?.map_or(Ok(false), |incoming| has_heard(incoming.from));
    };
    let Some(replication) = record.replication else { return Ok(false) };
    let (scope, own) = (Scope::Bucket(bucket), site.site);
    if replication.home != own && !has_heard(replication.home)? {
        return Ok(false);
    }
    let (first, settings) = (super::scope(view, scope)?.trimmed, super::last_directory_change(view)?);
    let is_moving = matches!(replication.writes, WritingSites::Moving { .. });
    for peer in replication.sites.into_iter().filter(|peer| *peer != own) {
        let known = acknowledged(view, scope, peer)?;
        let taken = known.context.last(own);
        // One that has not compared the bucket yet lacks what is older than the feed.
        let has_settings = replication.home != own
            || acknowledged(view, Scope::Directory, peer)?.context.last(own) >= settings;
        // A site that leaves the bucket may have the only copy of what another one made.
        let has_bytes = (known.whole >= taken && (is_moving || known.missing.is_none()))
            || crate::keeping::quota_is_full_at(view, own, bucket, peer)?;
        let has_all = taken >= first && has_bytes && has_settings;
        if !has_all || count_changes(view, scope, taken, 1)? > 0 {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Whether a bucket has at least so many objects.
///
/// # Errors
/// Rows cannot be read.
pub fn has_objects(view: &dyn View, bucket: BucketId, count: u64) -> Found<bool> {
    let mut left = count;
    each(view, keys::all(&keys::versions_prefix(VersionTable::Current, bucket, &[])), |_, _| {
        left = left.saturating_sub(1);
        Ok(if left > 0 { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    Ok(left == 0)
}

//! Tells how far other sites are behind this one.

use std::ops::ControlFlow;

use mucura_types::{BucketId, SiteId, Timestamp};

use super::replication::{acknowledged, changes_through, scope};
use super::{Found, each, get, site};
use crate::codec::decode;
use crate::keys;
use crate::record::{
    ChangeRecord, ExchangeRecord, MissingBody, MissingBytes, MissingSum, ReturnReport, Scope,
};
use crate::usage::Amount;
use crate::view::View;

/// The most changes that are counted for people.
pub const COUNTED_CHANGES_MAX: u64 = 100_000;

/// What another site lacks of this one's changes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Lag {
    /// Changes that it has not taken; a hundred thousand at most for each bucket.
    pub changes: u64,
    /// The bytes of versions that it does not have.
    pub bytes: u64,
    /// Since when the oldest of this is missing; none: it has all.
    pub since: Option<Timestamp>,
    /// Whether it compares a bucket, so that it lacks more than is counted here.
    pub is_comparing: bool,
}

impl Lag {
    /// What it lacks of two buckets together.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        Self {
            changes: self.changes + other.changes,
            bytes: self.bytes.saturating_add(other.bytes),
            since: self.since.into_iter().chain(other.since).min(),
            is_comparing: self.is_comparing || other.is_comparing,
        }
    }

    /// For how long the other site has lacked something, in milliseconds; none: it compares a bucket, and nobody can say.
    pub fn ms(&self, now: Timestamp) -> Option<u64> {
        (!self.is_comparing).then(|| self.since.map_or(0, |since| now.since_ms(since)))
    }
}

/// What another site lacks of a bucket. At most `max` changes are counted; the first tells since when it lacks anything.
///
/// # Errors
/// Rows cannot be read.
pub fn lag(view: &dyn View, bucket: BucketId, peer: SiteId, max: u64) -> Found<Lag> {
    let scope_of = Scope::Bucket(bucket);
    let known = acknowledged(view, scope_of, peer)?;
    let taken = site(view)?.map_or(0, |own| known.context.last(own.site));
    let mut lag = Lag {
        changes: 0,
        bytes: known.missing.map_or(0, |missing| missing.bytes),
        since: known.missing.map(|missing| missing.since),
        is_comparing: known.is_comparing || taken < scope(view, scope_of)?.trimmed,
    };
    let first = keys::change(scope_of, taken.saturating_add(1));
    each(view, (first, keys::after(&keys::change(scope_of, u64::MAX))), |_, value| {
        let change: ChangeRecord = decode(value)?;
        let oldest = lag.since.into_iter().chain([change.at]).min();
        (lag.changes, lag.bytes, lag.since) =
            (lag.changes + 1, lag.bytes.saturating_add(change.bytes), oldest);
        Ok(if lag.changes < max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    Ok(lag)
}

/// The first change of a bucket that some other site has not taken; none: all have all.
///
/// # Errors
/// Rows cannot be read.
pub fn first_untaken(view: &dyn View, bucket: BucketId) -> Found<Option<u64>> {
    Ok(changes_through(view, Scope::Bucket(bucket), u64::MAX, 1)?.first().copied())
}

/// The versions of a bucket whose bytes are at another site; none: all bytes are here, but for those that no site has.
///
/// # Errors
/// Rows cannot be read.
pub fn missing_bytes(view: &dyn View, bucket: BucketId) -> Found<Option<MissingBytes>> {
    let Some(MissingSum(versions, bytes)) = get(view, &keys::missing_sum(bucket))? else { return Ok(None) };
    let mut since = Timestamp::default();
    each(view, keys::all(&keys::missing_bodies_of(bucket)), |_, value| {
        let missing: MissingBody = decode(value)?;
        since = missing.since;
        Ok(if missing.is_given_up { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    Ok(Some(MissingBytes { versions, bytes, since }))
}

/// The number and the size of the versions that [`missing_bytes`] describes.
pub(crate) fn missing_sum(view: &dyn View, bucket: BucketId) -> Found<Amount> {
    let MissingSum(objects, bytes) = get(view, &keys::missing_sum(bucket))?.unwrap_or(MissingSum(0, 0));
    Ok(Amount { bytes, objects })
}

/// How the exchange with another site goes on.
///
/// # Errors
/// Rows cannot be read.
pub fn exchange(view: &dyn View, peer: SiteId) -> Found<ExchangeRecord> {
    Ok(get(view, &keys::exchange(peer))?.unwrap_or_default())
}

/// What was exchanged after each time in which sites could not, the oldest first.
///
/// # Errors
/// Rows cannot be read.
pub fn return_reports(view: &dyn View) -> Found<Vec<ReturnReport>> {
    let mut found = Vec::new();
    each(view, keys::all(keys::ALL_RETURN_REPORTS), |_, value| {
        found.push(decode(value)?);
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(found)
}

//! Finds the place of a found version among the other versions of its key.

use std::ops::ControlFlow;

use mucura_types::{BucketId, HybridTime, Order, PlantedBug, SiteId, Timestamp, is_planted};

use super::findings::is_recovered;
use crate::codec::decode;
use crate::execute::ExecuteError;
use crate::imports::{self, ImportState};
use crate::keys::{self, VersionTable};
use crate::query::{Found, each_version, rebuild};
use crate::record::{Body, RebuildRecord, VersionRecord};
use crate::view::View;

/// The clock of a node that serves clients differs from the site's time by less than this.
const SKEW_MS: u64 = 60_000;

/// The versions of a key that may have been written since a time, and the one before them, newest first.
pub fn versions_since(
    view: &dyn View,
    bucket: BucketId,
    key: &[u8],
    since: Timestamp,
) -> Found<Vec<(Order, VersionRecord)>> {
    let (mut found, dates) = (Vec::new(), Dates::default());
    each_version(view, keys::all(&keys::versions_of(VersionTable::Current, bucket, key)), |row, value| {
        let (_, order) = keys::parse_version(row).ok_or(ExecuteError::Key { what: "version" })?;
        let version: VersionRecord = decode(value)?;
        let is_last = since.since_ms(dates.of(order, &version)) > SKEW_MS;
        found.push((order, version));
        Ok(if is_last { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
    })?;
    Ok(found)
}

/// The date that places a found body above the recovered versions of its key whose uploads began before `written`.
///
/// An upload that began before the metadata copy was made is recovered at the time of the copy. It would otherwise count as
/// later than the next upload, if that also began before the copy.
pub fn date_above_recovered(
    view: &dyn View,
    bucket: BucketId,
    key: &[u8],
    written: Timestamp,
) -> Found<Timestamp> {
    let Some(rebuild) = rebuild(view)? else { return Ok(written) };
    let (dates, mut latest) = (Dates::in_bucket(view, bucket)?, rebuild.copied);
    for (order, version) in versions_since(view, bucket, key, written)? {
        let date = dates.of(order, &version);
        if let Body::Chunks(body) | Body::Parts(body) = version.body
            && version.summary.modified <= written
            && is_recovered(view, rebuild.begun, (bucket, key), body)?
        {
            return Ok(written.max(order.time.timestamp().min(latest)));
        }
        // The versions above the recovered one stay above the found body.
        latest = latest.min(Timestamp(date.0.saturating_sub(1)));
    }
    Ok(written)
}

/// Tells when the versions of a bucket took their places.
#[derive(Clone, Copy, Default)]
pub(super) struct Dates {
    /// An import gives its versions orders up to this time. It may have been repeated after the rebuild.
    imported: Timestamp,
}

impl Dates {
    pub(super) fn in_bucket(view: &dyn View, bucket: BucketId) -> Found<Self> {
        let imported = imports::progress(view, bucket)?.map(|progress| match progress.state {
            ImportState::Finished(at) => at,
            _ => Timestamp(u64::MAX),
        });
        Ok(Self { imported: imported.unwrap_or_default() })
    }

    /// A restored version has an old date, and a delete marker has an old order.
    pub(super) fn of(self, order: Order, version: &VersionRecord) -> Timestamp {
        let ordered = Some(order.time.timestamp()).filter(|ordered| *ordered > self.imported);
        version.summary.modified.max(ordered.unwrap_or_default())
    }
}

/// The versions around a found one.
pub(super) struct Place {
    /// The earliest time at which it can have been committed.
    pub(super) at: Timestamp,
    /// The orders of the versions that were written later, newest first.
    pub(super) later: Vec<Order>,
    earlier: Option<Order>,
}

impl Place {
    /// `after` is the last change that the site `own` had made when the upload began, if the shards say so.
    pub(super) fn find(
        (versions, dates): (&[(Order, VersionRecord)], Dates),
        (written, after): (Timestamp, Option<u64>),
        own: SiteId,
        rebuild: &RebuildRecord,
    ) -> Self {
        let is_before =
            |order: &Order| order.site == own && after.is_some_and(|after| order.sequence <= after);
        let before = versions.iter().filter(|(order, _)| is_before(order));
        let begun = before.map(|(order, version)| dates.of(*order, version)).fold(written, Timestamp::max);
        // If it was committed, then after all that the copy has and before the rebuild, whatever its gateway's clock said.
        let at = begun.max(rebuild.copied).min(Timestamp(rebuild.begun.0.saturating_sub(1)));
        if is_planted(PlantedBug::FoundVersionOnTop) {
            return Self { at, later: Vec::new(), earlier: versions.first().map(|(order, _)| *order) };
        }
        let is_later = |(order, version): &(Order, VersionRecord)| {
            // An upload that was rejected may have left its data, so it must not cover what was written since it began.
            let is_in_copy =
                order.site == own && after.is_some() && version.summary.modified <= rebuild.copied;
            dates.of(*order, version) > if is_in_copy { begun.min(at) } else { at }
        };
        let count = versions.iter().rposition(is_later).map_or(0, |last| last + 1);
        let orders = versions.iter().map(|(order, _)| *order);
        Self { at, later: orders.clone().take(count).collect(), earlier: orders.clone().nth(count) }
    }

    /// Makes the place one below the newest version, if there is any.
    pub(super) fn stay_below_newest(&mut self) {
        if self.later.is_empty() {
            self.later.extend(self.earlier.take());
        }
    }

    /// The time of the found version's order. Several that share one are sorted by when they were recovered.
    pub(super) fn time(&self) -> HybridTime {
        let above = self.earlier.map_or(0, |earlier| earlier.time.0.saturating_add(1));
        let time = HybridTime::default().next(self.at).max(HybridTime(above)).for_version();
        let below = |later: &Order| HybridTime(later.time.0.saturating_sub(2)).for_version();
        self.later.last().map_or(time, |later| time.min(below(later)))
    }
}

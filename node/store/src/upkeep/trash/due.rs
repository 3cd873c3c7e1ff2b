//! Finds the versions whose time in the trash is over.

use std::collections::BTreeMap;

use mucura_metadata::hold::{Hold, unheld_trash};
use mucura_metadata::usage::{AgedTrash, bucket_settings, oldest_trash, owner_usages, quota_of_owner};
use mucura_metadata::{ExecuteError, TrashPlace, View, all_trash, buckets_of, first_untaken};
use mucura_types::{BucketId, PlantedBug, SiteId, Timestamp, UserId, is_planted};

/// About how many versions one page looks at.
const PAGE: usize = 500;
/// How many owners one page looks at.
const OWNERS_MAX: usize = 200;
/// Conflicts stay for this many grace periods, because nobody may have looked at them.
const CONFLICT_STAYS: u64 = 30;
/// While the disks of the metadata are nearly full, versions go after this time.
const SHORT_MS: u64 = 3_600_000;
const DAY_MS: u64 = 86_400_000;
/// A version that was removed this long after the present time was dated by a wrong clock.
const FUTURE_MS: u64 = 30 * DAY_MS;

/// What decides when versions leave the trash, besides the settings of their buckets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Rules {
    pub(super) grace_ms: u64,
    pub(super) days_max: u64,
    /// Whether the disks of the metadata are nearly full.
    pub(super) is_short: bool,
    /// A pass begins at once when a hold ends.
    pub(super) has_hold: bool,
}

/// Where a pass through the trash goes on.
#[derive(Clone, Debug)]
pub(super) enum Cursor {
    /// By the index of each owner's buckets, behind the last version that was looked at in each.
    Indexed { owner: UserId, last: BTreeMap<BucketId, AgedTrash> },
    /// Through all records, before the site has the index.
    Plain { last: Option<(BucketId, TrashPlace)> },
}

/// One page of a pass.
pub(super) struct Search<'a> {
    pub(super) view: &'a dyn View,
    pub(super) site: SiteId,
    pub(super) rules: Rules,
    pub(super) hold: Option<Hold>,
    /// The time that has passed for certain.
    pub(super) settled: Timestamp,
    /// The latest time that the site's clock shows or has shown.
    pub(super) latest: Timestamp,
}

pub(super) type Due = BTreeMap<BucketId, Vec<TrashPlace>>;

impl Search<'_> {
    /// The versions to remove, and where to go on unless the pass is over.
    pub(super) fn page(&self, cursor: Cursor) -> Result<(Due, Option<Cursor>), ExecuteError> {
        let mut due = Due::new();
        let next = match cursor {
            Cursor::Indexed { owner, last } => self.indexed(owner, last, &mut due)?,
            Cursor::Plain { last } => self.plain(last.as_ref(), &mut due)?,
        };
        Ok((due, next))
    }

    fn stays_ms(&self, period_ms: u64, was_conflict: bool) -> u64 {
        match self.rules.is_short {
            true => self.rules.grace_ms.min(SHORT_MS),
            false => period_ms.max(self.rules.grace_ms * if was_conflict { CONFLICT_STAYS } else { 1 }),
        }
    }

    fn is_held(&self, place: &TrashPlace, removed: Timestamp) -> bool {
        self.hold().is_some_and(|hold| hold.covers_trash(place.order, removed))
    }

    fn hold(&self) -> Option<&Hold> {
        if is_planted(PlantedBug::TrashNotHeld) {
            return None;
        }
        self.hold.as_ref()
    }

    /// Until every site has applied a removal, somebody may still find out that it was a mistake.
    fn is_told(&self, bucket: BucketId, place: &TrashPlace) -> Result<bool, ExecuteError> {
        Ok(self.rules.is_short || first_untaken(self.view, bucket)?.is_none_or(|first| place.change < first))
    }

    fn plain(
        &self,
        last: Option<&(BucketId, TrashPlace)>,
        due: &mut Due,
    ) -> Result<Option<Cursor>, ExecuteError> {
        let page = all_trash(self.view, last, PAGE)?;
        for (bucket, place, trashed) in &page {
            let is_over = self.settled.since_ms(trashed.removed) > self.stays_ms(0, trashed.was_conflict());
            if is_over && !self.is_held(place, trashed.removed) && self.is_told(*bucket, place)? {
                due.entry(*bucket).or_default().push(place.clone());
            }
        }
        let last = page.into_iter().nth(PAGE - 1);
        Ok(last.map(|(bucket, place, _)| Cursor::Plain { last: Some((bucket, place)) }))
    }

    fn indexed(
        &self,
        first: UserId,
        mut last: BTreeMap<BucketId, AgedTrash>,
        due: &mut Due,
    ) -> Result<Option<Cursor>, ExecuteError> {
        for (place, (owner, usage)) in owner_usages(self.view, first, OWNERS_MAX + 1)?.into_iter().enumerate()
        {
            let is_full = place == OWNERS_MAX || due.values().map(Vec::len).sum::<usize>() >= PAGE;
            if is_full
                || (usage.trash.objects > 0 && self.of_owner(owner, usage.trash.bytes, &mut last, due)?)
            {
                return Ok(Some(Cursor::Indexed { owner, last }));
            }
            last.clear();
        }
        Ok(None)
    }

    /// Looks at the next versions of an owner's buckets, the oldest first. Returns whether there may be more.
    fn of_owner(
        &self,
        owner: UserId,
        trash_bytes: u64,
        last: &mut BTreeMap<BucketId, AgedTrash>,
        due: &mut Due,
    ) -> Result<bool, ExecuteError> {
        let ceiling = quota_of_owner(self.view, self.site, owner)?.bytes.unwrap_or(u64::MAX);
        let (mut excess, mut oldest) =
            (unheld_trash(self.view, owner, trash_bytes)?.saturating_sub(ceiling), Vec::new());
        let first = self.hold().map_or(Timestamp(0), |hold| hold.since);
        let future = Timestamp(self.latest.0.saturating_add(FUTURE_MS));
        for (_, bucket) in buckets_of(self.view, owner, usize::MAX)? {
            let days = u64::from(bucket_settings(self.view, self.site, bucket.id)?.trash_days);
            let period_ms = days.min(self.rules.days_max) * DAY_MS;
            let end = Timestamp(
                self.settled.0.saturating_sub(self.stays_ms(if excess > 0 { 0 } else { period_ms }, false)),
            );
            for times in [first.min(end)..end, future..Timestamp(u64::MAX)] {
                let found = oldest_trash(self.view, bucket.id, times, last.get(&bucket.id), PAGE)?;
                oldest.extend(found.into_iter().map(|aged| (bucket.id, period_ms, aged)));
            }
            oldest.sort_by_key(|(_, _, aged)| aged.removed);
            oldest.truncate(PAGE);
        }
        let has_more = oldest.len() == PAGE;
        for (bucket, period_ms, aged) in oldest {
            let is_over = self.settled.since_ms(aged.removed) > self.stays_ms(period_ms, aged.was_conflict);
            if (is_over || excess > 0 || aged.removed >= future)
                && !self.is_held(&aged.place, aged.removed)
                && self.is_told(bucket, &aged.place)?
            {
                excess = excess.saturating_sub(aged.bytes);
                due.entry(bucket).or_default().push(aged.place.clone());
            }
            last.insert(bucket, aged);
        }
        Ok(has_more)
    }
}

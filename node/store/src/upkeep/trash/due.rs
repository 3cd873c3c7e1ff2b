//! Finds the versions whose time in the trash is over.

use std::collections::BTreeMap;
use std::ops::Range;

use mucura_metadata::hold::Hold;
use mucura_metadata::usage::{
    AgedTrash, Limit, bucket_settings, bucket_usage, limits_of, oldest_trash, owner_usages,
};
use mucura_metadata::{ExecuteError, TrashPlace, View, all_trash, buckets_of, first_untaken};
use mucura_types::{BucketId, PlantedBug, SiteId, Timestamp, UserId, is_planted};

use super::ceiling::{Rank, Tally, exceeds};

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
    /// By the index of each owner's buckets.
    Indexed { owner: UserId, pass: OwnerPass },
    /// Through all records, before the site has the index.
    Plain { last: Option<(BucketId, TrashPlace)> },
}

/// How far a pass has come in the trash of one owner. A trash above a ceiling is read twice: first to tally it.
#[derive(Clone, Debug, Default)]
pub(super) struct OwnerPass {
    /// The last version that was looked at in each bucket.
    last: BTreeMap<BucketId, AgedTrash>,
    tally: Tally,
    is_tallied: bool,
}

/// A bucket whose trash is not empty.
struct Trash {
    period_ms: u64,
    /// The limits whose ceilings are exceeded now.
    exceeded: Vec<Limit>,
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
            Cursor::Indexed { owner, pass } => self.indexed(owner, pass, &mut due)?,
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
        mut pass: OwnerPass,
        due: &mut Due,
    ) -> Result<Option<Cursor>, ExecuteError> {
        for (place, (owner, usage)) in owner_usages(self.view, first, OWNERS_MAX + 1)?.into_iter().enumerate()
        {
            if owner != first {
                pass = OwnerPass::default();
            }
            let is_full = place == OWNERS_MAX || due.values().map(Vec::len).sum::<usize>() >= PAGE;
            if is_full || (usage.trash.objects > 0 && self.of_owner(owner, &mut pass, due)?) {
                return Ok(Some(Cursor::Indexed { owner, pass }));
            }
        }
        Ok(None)
    }

    /// Looks at the next versions of an owner's buckets, the oldest first. Returns whether there may be more.
    fn of_owner(&self, owner: UserId, pass: &mut OwnerPass, due: &mut Due) -> Result<bool, ExecuteError> {
        let buckets = self.trashes_of(owner)?;
        let is_over_ceiling = buckets.values().any(|trash| !trash.exceeded.is_empty());
        if is_over_ceiling && !pass.is_tallied {
            self.tally(&buckets, pass)?;
            return Ok(true);
        }
        if !pass.is_tallied {
            // The tally stays empty, so this pass drops nothing for a ceiling.
            *pass = OwnerPass { is_tallied: true, ..OwnerPass::default() };
        }
        let future = Timestamp(self.latest.0.saturating_add(FUTURE_MS));
        let times = |trash: &Trash| {
            let stays_ms = self.stays_ms(if trash.exceeded.is_empty() { trash.period_ms } else { 0 }, false);
            let end = Timestamp(self.settled.0.saturating_sub(stays_ms));
            vec![self.first_unheld().min(end)..end, future..Timestamp(u64::MAX)]
        };
        let oldest = self.oldest(&buckets, &mut pass.last, times)?;
        let has_more = oldest.len() == PAGE;
        for (bucket, trash, aged) in oldest {
            if self.is_held(&aged.place, aged.removed) || !self.is_told(bucket, &aged.place)? {
                continue;
            }
            if !self.has_expired(trash, &aged) {
                if trash.exceeded.is_empty() {
                    continue;
                }
                let rank = Rank::of(self.view, bucket, &aged, self.rules.grace_ms)?;
                if !pass.tally.must_drop(&trash.exceeded, rank, aged.bytes) {
                    continue;
                }
                pass.tally.remove(bucket, rank, aged.bytes);
            }
            due.entry(bucket).or_default().push(aged.place);
        }
        Ok(has_more)
    }

    /// Adds the next versions to the tally, including those in their grace period.
    fn tally(&self, buckets: &BTreeMap<BucketId, Trash>, pass: &mut OwnerPass) -> Result<(), ExecuteError> {
        let unheld = self.first_unheld()..Timestamp(u64::MAX);
        let oldest = self.oldest(buckets, &mut pass.last, |trash| {
            Vec::from_iter((!trash.exceeded.is_empty()).then(|| unheld.clone()))
        })?;
        if oldest.len() < PAGE {
            (pass.last, pass.is_tallied) = (BTreeMap::new(), true);
        }
        for (bucket, trash, aged) in oldest {
            if !self.is_held(&aged.place, aged.removed) && !self.has_expired(trash, &aged) {
                pass.tally.add(bucket, Rank::of(self.view, bucket, &aged, self.rules.grace_ms)?, aged.bytes);
            }
        }
        Ok(())
    }

    fn first_unheld(&self) -> Timestamp {
        self.hold().map_or(Timestamp(0), |hold| hold.since)
    }

    fn has_expired(&self, trash: &Trash, aged: &AgedTrash) -> bool {
        self.settled.since_ms(aged.removed) > self.stays_ms(trash.period_ms, aged.was_conflict)
            || aged.removed.since_ms(self.latest) >= FUTURE_MS
    }

    fn trashes_of(&self, owner: UserId) -> Result<BTreeMap<BucketId, Trash>, ExecuteError> {
        let mut found = BTreeMap::new();
        for (_, bucket) in buckets_of(self.view, owner, usize::MAX)? {
            if bucket_usage(self.view, bucket.id)?
                .is_some_and(|it| it.is_complete() && it.usage.trash.objects == 0)
            {
                continue;
            }
            let days = u64::from(bucket_settings(self.view, self.site, bucket.id)?.trash_days);
            let mut exceeded = Vec::new();
            for limit in limits_of(self.view, self.site, bucket.id, owner)? {
                exceeded.extend(exceeds(limit.ceiling, limit.unheld_trash(self.view)?).then_some(limit));
            }
            found.insert(bucket.id, Trash { period_ms: days.min(self.rules.days_max) * DAY_MS, exceeded });
        }
        Ok(found)
    }

    /// The oldest page of the versions that were removed within `times` and come after `last`, which it advances.
    fn oldest<'t>(
        &self,
        buckets: &'t BTreeMap<BucketId, Trash>,
        last: &mut BTreeMap<BucketId, AgedTrash>,
        times: impl Fn(&Trash) -> Vec<Range<Timestamp>>,
    ) -> Result<Vec<(BucketId, &'t Trash, AgedTrash)>, ExecuteError> {
        let mut oldest = Vec::new();
        for (&bucket, trash) in buckets {
            for times in times(trash) {
                let found = oldest_trash(self.view, bucket, times, last.get(&bucket), PAGE)?;
                oldest.extend(found.into_iter().map(|aged| (bucket, trash, aged)));
            }
            oldest.sort_by_key(|(_, _, aged)| aged.removed);
            oldest.truncate(PAGE);
        }
        last.extend(oldest.iter().map(|(bucket, _, aged)| (*bucket, aged.clone())));
        Ok(oldest)
    }
}

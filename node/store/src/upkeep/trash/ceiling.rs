//! Decides which versions a trash above its ceiling drops.
//!
//! Invariant: a version is dropped only if the versions of its rank and of the higher ranks alone exceed a ceiling. So a
//! deleted file waits while the versions of a runaway job, which will make room, are still in their grace period.

use std::collections::BTreeMap;

use mucura_metadata::usage::{AgedTrash, Amount, Holder, Limit, Quota};
use mucura_metadata::{ExecuteError, View, current_version, list_trash, trashed};
use mucura_types::{BucketId, PlantedBug, is_planted};

/// How much a version is likely to be wanted back. The lowest rank is dropped first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Rank {
    /// It was replaced within a twenty-fourth of the grace period, which is an hour by default.
    ReplacedAtOnce,
    /// It was replaced within a grace period.
    ReplacedSoon,
    /// It is the last version of a deleted file, and existed for less than a grace period.
    DeletedSoon,
    /// It existed for longer, or had lost a conflict that nobody may have seen.
    LongLived,
}

impl Rank {
    pub(super) fn of(
        view: &dyn View,
        bucket: BucketId,
        aged: &AgedTrash,
        grace_ms: u64,
    ) -> Result<Self, ExecuteError> {
        if is_planted(PlantedBug::OldestTrashDroppedFirst) {
            return Ok(Self::LongLived);
        }
        let (place, key) = (&aged.place, &aged.place.key);
        if aged.was_conflict || aged.removed.since_ms(place.order.time.timestamp()) >= grace_ms {
            return Ok(Self::LongLived);
        }
        // A version that was restored or imported is older than its order.
        let written =
            trashed(view, bucket, place)?.map_or(aged.removed, |found| found.version.content_written());
        let lifetime_ms = aged.removed.since_ms(written);
        let is_deleted = || {
            let last = list_trash(view, bucket, key, None, 1)?.pop();
            Ok::<_, ExecuteError>(
                last.is_some_and(|(last, _)| last == *place) && current_version(view, bucket, key)?.is_none(),
            )
        };
        Ok(match lifetime_ms {
            _ if lifetime_ms >= grace_ms => Self::LongLived,
            _ if is_deleted()? => Self::DeletedSoon,
            _ if lifetime_ms >= grace_ms / 24 => Self::ReplacedSoon,
            _ => Self::ReplacedAtOnce,
        })
    }
}

/// The size of one owner's trash by rank, as a pass has found it.
#[derive(Clone, Debug, Default)]
pub(super) struct Tally {
    of_owner: BTreeMap<Rank, Amount>,
    of_buckets: BTreeMap<BucketId, BTreeMap<Rank, Amount>>,
}

impl Tally {
    pub(super) fn add(&mut self, bucket: BucketId, rank: Rank, bytes: u64) {
        self.change(bucket, rank, |amount| amount.plus(Amount::object(bytes)));
    }

    pub(super) fn remove(&mut self, bucket: BucketId, rank: Rank, bytes: u64) {
        self.change(bucket, rank, |amount| amount.minus(Amount::object(bytes)));
    }

    fn change(&mut self, bucket: BucketId, rank: Rank, change: impl Fn(Amount) -> Amount) {
        for amounts in [&mut self.of_owner, self.of_buckets.entry(bucket).or_default()] {
            let amount = amounts.entry(rank).or_default();
            *amount = change(*amount);
        }
    }

    /// Whether a version of this rank and size has to go for one of these limits.
    pub(super) fn must_drop(&self, limits: &[Limit], rank: Rank, bytes: u64) -> bool {
        limits.iter().any(|limit| {
            let amounts = match limit.holder {
                Holder::Owner(_) => Some(&self.of_owner),
                Holder::Bucket(bucket) | Holder::Replica(bucket, _) => self.of_buckets.get(&bucket),
            };
            let from_rank = amounts.into_iter().flat_map(|amounts| amounts.range(rank..));
            let kept = from_rank.fold(Amount::default(), |sum, (_, amount)| sum.plus(*amount));
            // Dropping an empty version does nothing for the ceiling of bytes.
            exceeds(limit.ceiling, Amount { bytes: if bytes > 0 { kept.bytes } else { 0 }, ..kept })
        })
    }
}

pub(super) fn exceeds(ceiling: Quota, trash: Amount) -> bool {
    ceiling.bytes.is_some_and(|limit| trash.bytes > limit)
        || ceiling.objects.is_some_and(|limit| trash.objects > limit)
}

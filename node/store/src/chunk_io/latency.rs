//! How long reads of shards have taken lately. This chooses the sources of a reconstruction, and keeps a busy site from
//! multiplying its load by reconstructing every slow read.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use mucura_types::DriveId;
use tokio::time::Instant;

/// A read that takes this long, and several times the median, is hedged: its bytes are computed from other shards.
const HEDGE_DELAY_MIN: Duration = Duration::from_secs(1);
const HEDGE_DELAY_MAX: Duration = Duration::from_secs(8);
const HEDGE_FACTOR: u32 = 4;
/// While the whole site is slow, one read in so many may be hedged.
const READS_PER_HEDGE: u32 = 20;
const SAVED_HEDGES_MAX: u32 = 16;
/// The median is that of so many reads. Fewer than a quarter of them say nothing.
const SAMPLES: usize = 64;
const SAMPLES_LIFE: Duration = Duration::from_secs(10);
/// A drive counts as idle if it was not read for this long, so that one which was slow is tried again.
const DRIVE_SAMPLE_LIFE: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(crate) struct ReadLatency(Mutex<Recent>);

#[derive(Default)]
struct Recent {
    /// When each read ended and how long it took, the newest first.
    all: VecDeque<(Instant, Duration)>,
    by_drive: BTreeMap<DriveId, (Instant, Duration)>,
    reads_since_hedges: u32,
}

impl ReadLatency {
    /// Notes a read that has succeeded.
    pub(crate) fn add(&self, drive: DriveId, begun: Instant) {
        let (mut recent, sample) = (self.recent(), (Instant::now(), begun.elapsed()));
        recent.all.truncate(SAMPLES - 1);
        recent.all.push_front(sample);
        recent.by_drive.insert(drive, sample);
        recent.reads_since_hedges = (recent.reads_since_hedges + 1).min(READS_PER_HEDGE * SAVED_HEDGES_MAX);
    }

    pub(crate) fn of_drive(&self, drive: DriveId) -> Duration {
        let last = self.recent().by_drive.get(&drive).copied();
        last.filter(|(ended, _)| ended.elapsed() < DRIVE_SAMPLE_LIFE).map_or(Duration::ZERO, |(_, took)| took)
    }

    /// Waits until a read that began at `begun` should be hedged.
    pub(crate) async fn time_to_hedge(&self, begun: Instant) {
        tokio::time::sleep_until(begun + HEDGE_DELAY_MIN).await;
        while !self.may_hedge(begun.elapsed()) {
            tokio::time::sleep(HEDGE_DELAY_MIN / 4).await;
        }
    }

    fn may_hedge(&self, waited: Duration) -> bool {
        let mut recent = self.recent();
        let fresh = recent.all.iter().filter(|(ended, _)| ended.elapsed() < SAMPLES_LIFE);
        let mut times: Vec<Duration> = fresh.map(|(_, took)| *took).collect();
        times.sort_unstable();
        let median =
            times.get(times.len() / 2).filter(|_| times.len() >= SAMPLES / 4).copied().unwrap_or_default();
        let delay = (median * HEDGE_FACTOR).min(HEDGE_DELAY_MAX);
        if delay <= HEDGE_DELAY_MIN {
            return true;
        }
        let is_allowed = waited >= delay && recent.reads_since_hedges >= READS_PER_HEDGE;
        recent.reads_since_hedges -= if is_allowed { READS_PER_HEDGE } else { 0 };
        is_allowed
    }

    fn recent(&self) -> MutexGuard<'_, Recent> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn after_reads_of(took: Duration) -> ReadLatency {
        let (latency, begun) = (ReadLatency::default(), Instant::now());
        tokio::time::advance(took).await;
        (0..100).for_each(|_| latency.add(DriveId(1), begun));
        latency
    }

    #[tokio::test(start_paused = true)]
    async fn every_slow_read_of_a_fast_site_is_hedged_and_few_of_a_slow_site() {
        let hedged = |latency: &ReadLatency, seconds| {
            (0..100).filter(|_| latency.may_hedge(Duration::from_secs(seconds))).count()
        };
        assert_eq!(hedged(&after_reads_of(Duration::from_millis(30)).await, 1), 100);
        let slow = after_reads_of(Duration::from_secs(1)).await;
        assert_eq!((hedged(&slow, 3), hedged(&slow, 4)), (0, 5));
        tokio::time::advance(SAMPLES_LIFE).await;
        assert_eq!(hedged(&slow, 1), 100, "no read has succeeded lately");
    }
}

//! Runs the blocking work of one drive on threads of its own, and measures how long the disk takes.

use std::collections::{BTreeMap, VecDeque};
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use mucura_runtime::{Blocking, Timing, Timings};
use tokio::time::Instant;

use crate::error::ChunkError;
use crate::watchdog::{Direction, Watchdog};

/// A disk that hangs holds this many threads, and none of those that other drives and the metadata need.
const THREADS: usize = 16;
/// The latency of a drive is judged by at most this many of its last operations of each kind.
const RECENT_MAX: usize = 32;
/// Fewer operations of a kind than this say nothing about the disk.
const RECENT_MIN: usize = 4;
/// Older operations are forgotten, so that a disk which stalled once and is idle since does not stay slow.
const RECENT: Duration = Duration::from_secs(600);

#[derive(Clone)]
pub(crate) struct Workers {
    blocking: Blocking,
    /// Checks of the drive have a thread of their own, so that they do not wait behind reads and writes.
    pub(crate) checks: Blocking,
    meter: Arc<Meter>,
    pub(crate) watchdog: Watchdog,
}

#[derive(Default)]
struct Meter {
    timings: Timings<&'static str>,
    /// When each of the last operations of a kind began, and how long it took.
    recent: Mutex<BTreeMap<&'static str, VecDeque<(Instant, Duration)>>>,
}

impl Workers {
    pub(crate) fn new(blocking: &Blocking, dir: &Path) -> Self {
        Self {
            blocking: blocking.for_directory(dir, THREADS),
            checks: blocking.for_directory(dir, 1),
            meter: Arc::default(),
            watchdog: Watchdog::default(),
        }
    }

    /// Runs work whose duration depends on how much the drive holds, and so says nothing about the disk.
    pub(crate) async fn untimed<T, W>(&self, work: W) -> Result<T, ChunkError>
    where
        T: Send + 'static,
        W: FnOnce() -> Result<T, ChunkError> + Send + 'static,
    {
        run(&self.blocking, work).await
    }

    /// Runs work on one shard. It is measured to its end, also if the caller has stopped waiting for a slow disk.
    /// Work on several `mib` counts for the latency with its time for one, so that large shards make no disk seem slow.
    pub(crate) async fn timed<T, W>(
        &self,
        operation: &'static str,
        mib: u32,
        work: W,
    ) -> Result<T, ChunkError>
    where
        T: Send + 'static,
        W: FnOnce() -> Result<T, ChunkError> + Send + 'static,
    {
        let meter = self.meter.clone();
        let watched = self.watchdog.watch_queued(match operation {
            "read" => Direction::Read,
            "sync" => Direction::Sync,
            _ => Direction::Write,
        });
        let measured = move || {
            watched.start();
            let begun = Instant::now();
            let result = work();
            // A refusal may come from memory, for example because a write that hangs still holds the shard.
            if result.is_ok() {
                watched.finish();
            }
            let failed =
                !matches!(result, Ok(_) | Err(ChunkError::NotFound { .. } | ChunkError::Exists { .. }));
            meter.add(operation, mib, begun, failed);
            result
        };
        run(&self.blocking, measured).await
    }

    pub(crate) fn timings(&self) -> BTreeMap<&'static str, Timing> {
        self.meter.timings.all()
    }

    /// The mean duration of the slowest kind of recent operations; none if the drive had too few.
    pub(crate) fn latency(&self) -> Option<Duration> {
        let mean = |recent: &mut VecDeque<(Instant, Duration)>| {
            recent.retain(|(begun, _)| begun.elapsed() < RECENT);
            let count = u32::try_from(recent.len()).ok().filter(|_| recent.len() >= RECENT_MIN)?;
            Some(recent.iter().map(|(_, took)| *took).sum::<Duration>() / count)
        };
        self.meter.recent.lock().unwrap_or_else(PoisonError::into_inner).values_mut().filter_map(mean).max()
    }
}

impl Meter {
    fn add(&self, operation: &'static str, mib: u32, begun: Instant, failed: bool) {
        let took = begun.elapsed();
        self.timings.add(operation, took, failed);
        let mut recent = self.recent.lock().unwrap_or_else(PoisonError::into_inner);
        let recent = recent.entry(operation).or_default();
        recent.push_front((begun, took / mib.max(1)));
        recent.truncate(RECENT_MAX);
    }
}

/// Runs work that blocks on the disk of a drive.
pub(crate) async fn run<T, W>(blocking: &Blocking, work: W) -> Result<T, ChunkError>
where
    T: Send + 'static,
    W: FnOnce() -> Result<T, ChunkError> + Send + 'static,
{
    blocking.run(work).await.unwrap_or_else(|error| {
        tracing::error!(%error, "a drive operation panicked or was cancelled");
        Err(ChunkError::Busy { what: "the drive operation did not finish" })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn fast_reads_do_not_hide_slow_syncs_and_old_operations_are_forgotten() {
        let (workers, slow) = (Workers::new(&Blocking::inline(), Path::new("/")), Duration::from_secs(2));
        for _ in 0..RECENT_MIN {
            assert_eq!(workers.latency(), None);
            let begun = Instant::now();
            tokio::time::advance(slow).await;
            workers.meter.add("sync", 4, begun, false);
        }
        (0..1000).for_each(|_| workers.meter.add("read", 0, Instant::now(), false));
        assert_eq!(workers.latency(), Some(slow / 4));
        tokio::time::advance(RECENT).await;
        assert_eq!(workers.latency(), None);
    }

    #[tokio::test(start_paused = true)]
    async fn work_that_needs_no_disk_does_not_hide_that_the_disk_hangs() {
        let workers = Workers::new(&Blocking::inline(), Path::new("/"));
        for (direction, operation) in [(Direction::Write, "create"), (Direction::Sync, "sync")] {
            let _stuck = workers.watchdog.watch(direction);
            tokio::time::advance(crate::HUNG_AFTER).await;
            let refused = workers.timed(operation, 1, || Err::<(), _>(ChunkError::Busy { what: "in use" }));
            assert!(refused.await.is_err());
            assert!(workers.watchdog.is_hung(), "a refused {operation}");
            if direction == Direction::Sync {
                workers.timed("write", 1, || Ok(())).await.unwrap();
                assert!(workers.watchdog.is_hung(), "a write to the page cache");
            }
            workers.timed(operation, 1, || Ok(())).await.unwrap();
            assert!(!workers.watchdog.is_hung(), "a {operation} that succeeds");
        }
    }
}

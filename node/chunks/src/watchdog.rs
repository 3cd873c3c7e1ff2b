//! Notices that a drive hangs: its operations neither finish nor fail.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

/// A drive hangs if an operation has been waiting for this long, and none of its direction has succeeded meanwhile. A
/// drive that is merely overloaded still finishes some.
pub const HUNG_AFTER: Duration = Duration::from_secs(4);

/// These are watched separately: a frozen file system still answers reads, and the page cache still accepts writes
/// when the disk below it hangs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Direction {
    Read,
    Write,
    Sync,
}

#[derive(Clone, Default)]
pub(crate) struct Watchdog(Arc<Mutex<Operations>>);

#[derive(Default)]
struct Operations {
    next: u64,
    /// Since when each unfinished operation has been waiting, and whether it still waits for a thread.
    open: BTreeMap<(Direction, u64), (Instant, bool)>,
    last_finished: BTreeMap<Direction, Instant>,
}

/// An unfinished operation. Dropping it without [`Watched::finish`] ends it without counting it as a sign that the
/// disk works.
pub(crate) struct Watched {
    watchdog: Watchdog,
    key: (Direction, u64),
}

impl Watchdog {
    pub(crate) fn watch(&self, direction: Direction) -> Watched {
        let watched = self.watch_queued(direction);
        watched.start();
        watched
    }

    /// Watches an operation that waits for a thread. That is no hang while operations of any direction finish.
    pub(crate) fn watch_queued(&self, direction: Direction) -> Watched {
        let mut operations = self.operations();
        operations.next += 1;
        let key = (direction, operations.next);
        operations.open.insert(key, (Instant::now(), true));
        Watched { watchdog: self.clone(), key }
    }

    pub(crate) fn is_hung(&self) -> bool {
        let operations = self.operations();
        let is_old = |at: &Instant| at.elapsed() >= HUNG_AFTER;
        operations.open.iter().any(|((direction, _), (since, is_queued))| {
            let mut finished =
                operations.last_finished.iter().filter(|(other, _)| *is_queued || *other == direction);
            is_old(since) && finished.all(|(_, at)| is_old(at))
        })
    }

    fn operations(&self) -> MutexGuard<'_, Operations> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Watched {
    pub(crate) fn start(&self) {
        self.watchdog.operations().open.insert(self.key, (Instant::now(), false));
    }

    pub(crate) fn finish(self) {
        self.watchdog.operations().last_finished.insert(self.key.0, Instant::now());
    }
}

impl Drop for Watched {
    fn drop(&mut self) {
        self.watchdog.operations().open.remove(&self.key);
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_read_that_waits_behind_many_writes_is_no_hang() {
        let watchdog = Watchdog::default();
        let read = watchdog.watch_queued(Direction::Read);
        advance(HUNG_AFTER).await;
        assert!(watchdog.is_hung(), "nothing finishes");
        watchdog.watch(Direction::Write).finish();
        assert!(!watchdog.is_hung());
        read.start();
        assert!(!watchdog.is_hung());
        advance(HUNG_AFTER).await;
        watchdog.watch(Direction::Write).finish();
        assert!(watchdog.is_hung(), "the read has a thread, and does not finish");
    }

    #[tokio::test(start_paused = true)]
    async fn a_drive_hangs_while_an_operation_waits_and_none_like_it_finishes() {
        let watchdog = Watchdog::default();
        advance(HUNG_AFTER).await;
        assert!(!watchdog.is_hung(), "an idle drive");
        let stuck = watchdog.watch(Direction::Write);
        advance(HUNG_AFTER).await;
        watchdog.watch(Direction::Read).finish();
        drop(watchdog.watch(Direction::Write));
        assert!(watchdog.is_hung(), "reads and cancelled writes do not show that writes work");
        watchdog.watch(Direction::Write).finish();
        assert!(!watchdog.is_hung(), "an overloaded drive");
        advance(HUNG_AFTER).await;
        assert!(watchdog.is_hung());
        stuck.finish();
        assert!(!watchdog.is_hung());
    }
}

//! Decides whether a look-up of a few rows runs on the calling thread. If the rows are in memory, handing it to another
//! thread costs more than the look-up. If they are not, it holds up other tasks while it waits for the disk.

use std::sync::Mutex;
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::time::Instant;

/// A look-up that takes longer than this has probably waited for the disk.
const SLOW: Duration = Duration::from_millis(2);
/// After a slow look-up, none runs inline for so many times as long as it took. So a slow disk holds up one worker thread
/// for a small part of the time.
const PAUSE_FACTOR: u32 = 20;

/// When the next look-up may run inline. It is locked while one runs, so that a disk which hangs holds one thread only.
pub(crate) struct InlineReads(Mutex<Instant>);

impl InlineReads {
    pub(crate) fn new() -> Self {
        Self(Mutex::new(Instant::now()))
    }

    /// Runs `read`, or returns it if it must run on another thread.
    pub(crate) fn try_run<T, R: FnOnce() -> T>(&self, read: R) -> Result<T, R> {
        let Ok(mut allowed_from) = self.0.try_lock() else { return Err(read) };
        let began = Instant::now();
        if began < *allowed_from || Handle::current().metrics().num_workers() < 2 {
            return Err(read);
        }
        let result = read();
        let took = began.elapsed();
        if took > SLOW {
            *allowed_from = Instant::now() + took * PAUSE_FACTOR;
        }
        Ok(result)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn one_read_runs_inline_at_a_time_and_none_after_a_slow_one() {
        let reads = InlineReads::new();
        let slow_read = || {
            mucura_runtime::block_for(Duration::from_millis(300));
            reads.try_run(|| ()).is_ok()
        };
        assert_eq!(reads.try_run(slow_read).ok(), Some(false));
        assert!(reads.try_run(|| ()).is_err());
    }

    #[tokio::test]
    async fn the_only_worker_thread_never_reads() {
        assert!(InlineReads::new().try_run(|| ()).is_err());
    }
}

//! Runs blocking and CPU-heavy work apart from the async tasks, or inline in a
//! simulation.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Semaphore;

use crate::boxed::{AnyResult, BoxFuture, Typed};
use crate::threads::Threads;

/// Erasure coding of so many bytes takes about as long as handing the work to another thread.
const INLINE_BYTES_MAX: usize = 256 << 10;

/// Runs blocking and CPU-heavy work on a bounded number of threads, or inline
/// in a simulation.
#[derive(Clone)]
pub struct Blocking(Mode);

#[derive(Clone)]
enum Mode {
    Threads(Arc<Threads>),
    Inline,
    Paced {
        pace: Arc<dyn Fn(Option<&Path>) -> Pace + Send + Sync>,
        /// The directory that the work is on, if it is that of a drive.
        dir: Option<Arc<Path>>,
    },
    Charged {
        threads: Arc<Semaphore>,
        cost: Arc<dyn Fn() -> Duration + Send + Sync>,
    },
}

/// How long a piece of work takes in a simulation.
pub struct Pace {
    /// The time before the work begins.
    pub before: Duration,
    /// The time from the work until its result arrives.
    pub after: Duration,
}

/// Why blocking work gave no result.
#[derive(Debug, thiserror::Error)]
pub enum BlockingError {
    /// The work panicked, which is a bug in it.
    #[error("a blocking task panicked: {0}")]
    Panicked(String),
    #[error("a blocking task was cancelled, because the process is shutting down")]
    Ending,
    #[error("the system has refused to start a thread: {0}")]
    NoThread(std::io::Error),
}

/// Blocks the current thread for `period`. Only work that runs on [`Blocking`]
/// may call this: elsewhere it would hold up every task of the thread.
pub fn block_for(period: Duration) {
    std::thread::sleep(period);
}

/// Drops `value` on a thread of its own. Returns `false` if that panics or takes longer than `timeout`.
pub fn is_dropped_within<T: Send + 'static>(value: T, timeout: Duration) -> bool {
    let (dropped, outcome) = std::sync::mpsc::sync_channel(1);
    let end = move || {
        drop(value);
        dropped.send(()).ok();
    };
    // Without a thread, the closure and its value have been dropped here.
    std::thread::Builder::new().spawn(end).is_err() || outcome.recv_timeout(timeout).is_ok()
}

impl Blocking {
    /// Runs at most `limit` pieces of work at once, each on a thread of its own.
    /// Further work waits for its turn. The end of the process does not wait for work that has no caller.
    pub fn threads(limit: usize) -> Self {
        Self(Mode::Threads(Arc::new(Threads::new(limit))))
    }

    /// Runs work on the calling thread, before [`Blocking::run`] returns.
    pub fn inline() -> Self {
        Self(Mode::Inline)
    }

    /// Runs work on the one thread of a simulation, but lets simulated time
    /// pass as real threads and disks would: `pace` is called for each piece,
    /// with the directory given to [`Blocking::for_directory`]. If both times
    /// are zero, the work runs inline.
    pub fn paced(pace: impl Fn(Option<&Path>) -> Pace + Send + Sync + 'static) -> Self {
        Self(Mode::Paced { pace: Arc::new(pace), dir: None })
    }

    /// Runs work on the one thread of a simulation, and then keeps one of `limit` simulated threads busy for as long as
    /// `cost` says that the work would have taken.
    pub fn charged(limit: usize, cost: impl Fn() -> Duration + Send + Sync + 'static) -> Self {
        Self(Mode::Charged { threads: Arc::new(Semaphore::new(limit.max(1))), cost: Arc::new(cost) })
    }

    /// Runs work in the same way, but with `limit` threads of its own, so that
    /// this work never waits for other work.
    #[must_use]
    pub fn separate(&self, limit: usize) -> Self {
        match &self.0 {
            Mode::Threads(_) => Self::threads(limit),
            Mode::Charged { cost, .. } => {
                Self(Mode::Charged { threads: Arc::new(Semaphore::new(limit.max(1))), cost: cost.clone() })
            }
            Mode::Inline | Mode::Paced { .. } => self.clone(),
        }
    }

    /// As [`Blocking::separate`], for the work on one directory. A simulation can then make that directory hang.
    #[must_use]
    pub fn for_directory(&self, dir: &Path, limit: usize) -> Self {
        match &self.0 {
            Mode::Paced { pace, .. } => Self(Mode::Paced { pace: pace.clone(), dir: Some(dir.into()) }),
            Mode::Threads(_) | Mode::Inline | Mode::Charged { .. } => self.separate(limit),
        }
    }

    /// Runs `work` and returns its result. Work that has begun runs to its end
    /// even when the caller drops this future.
    ///
    /// # Errors
    /// [`BlockingError`]: the work panicked, or the process is ending.
    pub fn run<T, W>(&self, work: W) -> Typed<'_, T, BlockingError>
    where
        T: Send + 'static,
        W: FnOnce() -> T + Send + 'static,
    {
        Typed::new(self.run_boxed(Box::new(move || Box::new(work()))))
    }

    /// Runs `work`, which makes a fast pass over `bytes` bytes of memory and never blocks. Little of it runs on the
    /// calling thread.
    ///
    /// # Errors
    /// As [`Blocking::run`].
    pub async fn compute<T, W>(&self, bytes: usize, work: W) -> Result<T, BlockingError>
    where
        T: Send + 'static,
        W: FnOnce() -> T + Send + 'static,
    {
        if bytes <= INLINE_BYTES_MAX { Ok(work()) } else { self.run(work).await }
    }

    /// [`Blocking::run`] for a caller that has erased the types already.
    pub fn run_boxed(
        &self,
        work: Box<dyn FnOnce() -> AnyResult + Send>,
    ) -> BoxFuture<'_, Result<AnyResult, BlockingError>> {
        Box::pin(async move {
            match &self.0 {
                Mode::Inline => Ok(work()),
                Mode::Paced { pace, dir } => {
                    let Pace { before, after } = pace(dir.as_deref());
                    if before.is_zero() && after.is_zero() {
                        return Ok(work());
                    }
                    // In a task of its own, because the work must run to its end
                    // even if the caller drops this future.
                    let job = tokio::spawn(async move {
                        wait(before).await;
                        let result = work();
                        wait(after).await;
                        result
                    });
                    job.await.map_err(ended)
                }
                Mode::Charged { threads, cost } => {
                    let permit = threads.clone().acquire_owned().await.map_err(|_| BlockingError::Ending)?;
                    let (result, cost) = (work(), cost());
                    if !cost.is_zero() {
                        // The thread stays busy even if the caller drops this future.
                        let busy = tokio::spawn(async move {
                            wait(cost).await;
                            drop(permit);
                        });
                        busy.await.map_err(ended)?;
                    }
                    Ok(result)
                }
                Mode::Threads(threads) => threads.run(work).await,
            }
        })
    }
}

async fn wait(time: Duration) {
    if !time.is_zero() {
        tokio::time::sleep(time).await;
    }
}

fn ended(error: tokio::task::JoinError) -> BlockingError {
    match error.try_into_panic() {
        Ok(panic) => BlockingError::Panicked(panic_text(panic.as_ref())),
        Err(_) => BlockingError::Ending,
    }
}

/// The message of a panic that was caught.
pub(crate) fn panic_text(panic: &(dyn std::any::Any + Send)) -> String {
    panic
        .downcast_ref::<&str>()
        .map(|s| (*s).to_owned())
        .or_else(|| panic.downcast_ref::<String>().cloned())
        .unwrap_or_else(|| "no message".to_owned())
}

impl From<BlockingError> for std::io::Error {
    fn from(error: BlockingError) -> Self {
        Self::other(error)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_panic_in_the_work_is_an_error_for_the_caller_alone() {
        let blocking = Blocking::threads(1);
        let error = blocking.run(|| panic!("boom")).await.unwrap_err();
        assert!(error.to_string().contains("boom"), "{error}");
        assert_eq!(blocking.run(|| 7).await.unwrap(), 7);
    }

    #[tokio::test(start_paused = true)]
    async fn charged_work_waits_for_a_simulated_thread() {
        let (blocking, begun) =
            (Blocking::charged(2, || Duration::from_secs(1)), tokio::time::Instant::now());
        let other = blocking.separate(1);
        let done = tokio::join!(blocking.run(|| 1), blocking.run(|| 2), blocking.run(|| 3), other.run(|| 4));
        assert_eq!((done.2.unwrap(), begun.elapsed()), (3, Duration::from_secs(2)));
    }

    #[tokio::test(start_paused = true)]
    async fn paced_work_takes_its_time_and_goes_on_without_its_caller() {
        let blocking =
            Blocking::paced(|_| Pace { before: Duration::from_millis(10), after: Duration::from_millis(10) });
        let begun = tokio::time::Instant::now();
        assert_eq!(blocking.run(|| 7).await.unwrap(), 7);
        assert_eq!(begun.elapsed(), Duration::from_millis(20));
        let (done, seen) = tokio::sync::oneshot::channel();
        let left = tokio::time::timeout(Duration::from_millis(1), blocking.run(move || done.send(()))).await;
        assert!(left.is_err());
        seen.await.unwrap();
    }
}

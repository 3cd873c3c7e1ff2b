//! The threads behind one [`crate::Blocking`].
//!
//! The allocator keeps a heap for each thread. tokio's pool gives work to its threads in turn, so that long-lived records
//! end up in a hundred heaps, and the periodic jobs of an idle node keep all threads alive. This pool always takes the
//! thread that has finished last, and the others end.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::thread::{self, ThreadId};
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};

use crate::blocking::{BlockingError, panic_text};
use crate::boxed::AnyResult;
use crate::memory::collect_thread_heap;

/// A thread ends when it has had no work for this long.
const IDLE_TIMEOUT: Duration = Duration::from_secs(5);
/// If the system refuses a new thread, work waits up to a minute for one.
const START_ATTEMPTS: u32 = 600;
const RETRY_DELAY: Duration = Duration::from_millis(100);

type Work = Box<dyn FnOnce() -> AnyResult + Send>;

pub(crate) struct Threads {
    permits: Arc<Semaphore>,
    /// The thread that has finished last is at the end.
    idle: Mutex<Vec<Worker>>,
    idle_timeout: Duration,
}

/// Its thread ends when this is dropped.
struct Worker {
    id: ThreadId,
    jobs: SyncSender<Job>,
}

struct Job {
    work: Work,
    worker: Worker,
    runtime: Handle,
    permit: OwnedSemaphorePermit,
    result: oneshot::Sender<Result<AnyResult, BlockingError>>,
}

impl Threads {
    pub(crate) fn new(limit: usize) -> Self {
        let permits = Arc::new(Semaphore::new(limit.max(1)));
        Self { permits, idle: Mutex::default(), idle_timeout: IDLE_TIMEOUT }
    }

    fn idle(&self) -> MutexGuard<'_, Vec<Worker>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) async fn run(self: &Arc<Self>, work: Work) -> Result<AnyResult, BlockingError> {
        let permit = self.permits.clone().acquire_owned().await.map_err(|_| BlockingError::Ending)?;
        let (worker, (result, finished)) = (self.worker().await?, oneshot::channel());
        let jobs = worker.jobs.clone();
        let job = Job { work, worker, runtime: Handle::current(), permit, result };
        jobs.try_send(job).map_err(|_| BlockingError::Ending)?;
        drop(jobs);
        finished.await.unwrap_or(Err(BlockingError::Ending))
    }

    async fn worker(self: &Arc<Self>) -> Result<Worker, BlockingError> {
        let mut attempts = 1..START_ATTEMPTS;
        loop {
            let idle = self.idle().pop();
            match idle.map_or_else(|| self.start_thread(), Ok) {
                Ok(worker) => return Ok(worker),
                Err(error) if attempts.next().is_none() => return Err(BlockingError::NoThread(error)),
                Err(_) => tokio::time::sleep(RETRY_DELAY).await,
            }
        }
    }

    fn start_thread(self: &Arc<Self>) -> std::io::Result<Worker> {
        let ((jobs, received), pool, timeout) = (sync_channel(1), Arc::downgrade(self), self.idle_timeout);
        let thread = thread::Builder::new().name("blocking".to_owned());
        let thread = thread.spawn(move || serve(&pool, &received, timeout))?;
        Ok(Worker { id: thread.thread().id(), jobs })
    }
}

fn serve(pool: &Weak<Threads>, jobs: &Receiver<Job>, idle_timeout: Duration) {
    loop {
        let Job { work, worker, runtime, permit, result } = match jobs.recv_timeout(idle_timeout) {
            Ok(job) => job,
            Err(RecvTimeoutError::Disconnected) => return,
            // If a caller has just taken this worker, its job follows. Otherwise this disconnects the channel.
            Err(RecvTimeoutError::Timeout) => {
                if let Some(pool) = pool.upgrade() {
                    pool.idle().retain(|worker| worker.id != thread::current().id());
                }
                continue;
            }
        };
        let _context = runtime.enter();
        let outcome = catch_unwind(AssertUnwindSafe(work));
        // The next work must find this thread, so it becomes idle before the permit and the result are released.
        if let Some(pool) = pool.upgrade() {
            pool.idle().push(worker);
        }
        drop(permit);
        let outcome = outcome.map_err(|panic| BlockingError::Panicked(panic_text(panic.as_ref())));
        // If the caller has left, this drops the result, which may panic as the work may.
        catch_unwind(AssertUnwindSafe(|| drop(result.send(outcome)))).ok();
        collect_thread_heap();
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;
    use std::sync::Barrier;

    use tokio::task::JoinSet;

    use super::*;

    async fn thread_of(pool: Arc<Threads>, barrier: Arc<Barrier>) -> ThreadId {
        let work = move || -> AnyResult {
            barrier.wait();
            Box::new(thread::current().id())
        };
        *pool.run(Box::new(work)).await.unwrap().downcast().unwrap()
    }

    async fn threads_of(pool: &Arc<Threads>, jobs: usize, together: usize) -> HashSet<ThreadId> {
        let barrier = Arc::new(Barrier::new(together));
        let jobs = JoinSet::from_iter((0..jobs).map(|_| thread_of(pool.clone(), barrier.clone())));
        jobs.join_all().await.into_iter().collect()
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_burst_starts_no_more_threads_than_the_limit() {
        let pool = Arc::new(Threads { idle_timeout: Duration::from_secs(600), ..Threads::new(4) });
        assert_eq!(threads_of(&pool, 2000, 4).await.len(), 4);
    }

    #[tokio::test]
    async fn occasional_work_keeps_only_one_thread_alive() {
        let pool = Arc::new(Threads { idle_timeout: Duration::from_millis(200), ..Threads::new(8) });
        assert_eq!(threads_of(&pool, 8, 8).await.len(), 8);
        let shrunk = async {
            while pool.idle().len() > 1 {
                threads_of(&pool, 1, 1).await;
            }
        };
        tokio::time::timeout(Duration::from_secs(30), shrunk).await.unwrap();
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn no_work_is_lost_to_a_thread_that_is_ending() {
        let pool = Arc::new(Threads { idle_timeout: Duration::from_micros(20), ..Threads::new(3) });
        for _ in 0..1000 {
            assert_eq!(threads_of(&pool, 3, 3).await.len(), 3);
        }
    }
}

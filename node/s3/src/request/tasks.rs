//! Tasks that run on after their client has gone.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use tokio::sync::Semaphore;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// Tasks that no disconnecting client cancels: requests that change something, and
/// the reading of bodies that nobody wants.
#[derive(Clone)]
pub struct Tasks {
    tracker: TaskTracker,
    cancel: CancellationToken,
    /// One permit for each task that may still begin.
    free: Arc<Semaphore>,
}

/// The most tasks at once: more than clients that wait for their answers, but not
/// any number of those that send a request and hang up.
const TASKS_MAX: usize = 8192;

impl Default for Tasks {
    fn default() -> Self {
        Self {
            tracker: TaskTracker::default(),
            cancel: CancellationToken::default(),
            free: Arc::new(Semaphore::new(TASKS_MAX)),
        }
    }
}

impl Tasks {
    /// Runs a task to its end, which is `None` if [`Tasks::end`] cancelled it. Returns
    /// `None` if too many tasks run.
    pub fn spawn<T: Send + 'static>(&self, task: BoxFuture<'static, T>) -> Option<JoinHandle<Option<T>>> {
        let permit = self.free.clone().try_acquire_owned().ok()?;
        let task = self.cancel.clone().run_until_cancelled_owned(task);
        Some(self.tracker.spawn(async move {
            let done = task.await;
            drop(permit);
            done
        }))
    }

    /// Waits for all tasks, and cancels those that run at the deadline.
    pub(crate) async fn end(&self, deadline: Instant) {
        self.tracker.close();
        if tokio::time::timeout_at(deadline, self.tracker.wait()).await.is_err() {
            tracing::warn!(requests = self.tracker.len(), "requests did not finish in time");
            self.cancel.cancel();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[tokio::test(start_paused = true)]
    async fn a_task_that_does_not_end_in_time_is_cancelled() {
        let tasks = Tasks::default();
        let short = tasks.spawn(Box::pin(tokio::time::sleep(Duration::from_secs(1)))).unwrap();
        let long = tasks.spawn(Box::pin(std::future::pending::<()>())).unwrap();
        tasks.end(Instant::now() + Duration::from_secs(2)).await;
        assert_eq!(short.await.unwrap(), Some(()));
        assert_eq!(long.await.unwrap(), None);
    }

    #[tokio::test]
    async fn clients_that_hang_up_cannot_pile_up_tasks() {
        let tasks = Tasks::default();
        let running = || tasks.spawn(Box::pin(std::future::pending::<()>()));
        assert!((0..TASKS_MAX).all(|_| running().is_some()));
        assert!(running().is_none());
        tasks.end(Instant::now()).await;
    }
}

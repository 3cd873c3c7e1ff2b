//! The tasks of a node that run until it closes.

use mucura_runtime::BoxFuture;
use tokio::time::{Instant, timeout_at};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

#[derive(Default)]
pub(crate) struct Tasks {
    cancel: CancellationToken,
    tracker: TaskTracker,
}

impl Tasks {
    /// Runs a task until it ends by itself or [`Tasks::end`] is called. A panic in it is logged; the node
    /// goes on without the task.
    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.spawn_boxed(Box::pin(task));
    }

    fn spawn_boxed(&self, task: BoxFuture<'static, ()>) {
        let guarded = tokio::spawn(self.cancel.clone().run_until_cancelled_owned(task));
        self.tracker.spawn(async move {
            if let Err(error) = guarded.await {
                tracing::error!(%error, "a task of the node panicked; this is a bug");
            }
        });
    }

    /// Cancels all tasks and waits until they are gone.
    pub(crate) async fn end(&self, deadline: Instant) {
        self.cancel.cancel();
        self.tracker.close();
        if timeout_at(deadline, self.tracker.wait()).await.is_err() {
            tracing::warn!("tasks of the node did not stop in time");
        }
    }
}

//! The file layer of a node.

use std::sync::{Arc, OnceLock};

use mucura_s3::S3;
use mucura_s3::front_end::{Call, Failure};
use tokio::sync::{Semaphore, SemaphorePermit, mpsc, oneshot};

use crate::operation::RunOperations;
use crate::permits::{TreePermit, TreePermits};
use crate::requester::Authority;

/// How many objects are listed at a time. A page has the whole records, with the contents of small files.
pub const PAGE_OBJECTS: usize = 1000;
/// The most files that all operations of a node copy at once. One operation takes at most half of them.
const COPIES_OF_NODE_MAX: usize = 16;

/// Runs the operations on whole folders, whose number it limits. Clones share everything.
#[derive(Clone)]
pub struct Files {
    s3: S3,
    permits: Arc<TreePermits>,
    copies: Arc<Semaphore>,
    /// Only tests set this, with [`Self::intercept_steps`].
    interceptor: Arc<OnceLock<mpsc::Sender<oneshot::Sender<()>>>>,
}

impl Files {
    /// Also starts the background jobs that run operations and resume interrupted renames.
    pub fn start(s3: S3) -> Self {
        s3.shared().store.resume_renames(Arc::new(Authority(s3.clone())));
        let files = Self {
            s3,
            permits: Arc::default(),
            copies: Arc::new(Semaphore::new(COPIES_OF_NODE_MAX)),
            interceptor: Arc::default(),
        };
        let for_job = files.clone();
        files.s3.shared().store.run(move || RunOperations::new(for_job.clone()));
        files
    }

    pub fn s3(&self) -> &S3 {
        &self.s3
    }

    /// Lets a test hold each step of an operation after its changes, and before it records them. The step goes on when
    /// the test answers. If the test drops the sender, the step is repeated as after a crash.
    pub fn intercept_steps(&self) -> mpsc::Receiver<oneshot::Sender<()>> {
        let (sender, receiver) = mpsc::channel(1);
        self.interceptor.get_or_init(|| sender);
        receiver
    }

    /// False only if a test wants the step to be repeated.
    pub(crate) async fn may_record_step(&self) -> bool {
        let Some(interceptor) = self.interceptor.get() else { return true };
        let (sender, answer) = oneshot::channel();
        interceptor.send(sender).await.is_err() || answer.await.is_ok()
    }

    /// Waits until an operation may copy another file.
    pub(crate) async fn copy_permit(&self) -> Option<SemaphorePermit<'_>> {
        self.copies.acquire().await.ok()
    }

    /// Waits until the node may begin another request that works on a whole folder.
    pub(crate) async fn tree_permit(&self, call: &Call<'_>) -> Result<TreePermit<'_>, Failure> {
        Ok(self.permits.acquire(call.user).await?)
    }
}

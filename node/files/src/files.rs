//! The file layer of a node.

use std::sync::Arc;

use mucura_s3::S3;
use mucura_s3::front_end::{Call, Failure};

use crate::permits::{TreePermit, TreePermits};
use crate::requester::Authority;

/// Runs the operations on whole folders, whose number it limits. Clones share everything.
#[derive(Clone)]
pub struct Files {
    s3: S3,
    permits: Arc<TreePermits>,
}

impl Files {
    /// Also has this node resume interrupted renames while it is the leader.
    pub fn start(s3: S3) -> Self {
        s3.shared().store.resume_renames(Arc::new(Authority(s3.clone())));
        Self { s3, permits: Arc::default() }
    }

    pub fn s3(&self) -> &S3 {
        &self.s3
    }

    /// Waits until the node may begin another request that works on a whole folder.
    pub(crate) async fn tree_permit(&self, call: &Call<'_>) -> Result<TreePermit<'_>, Failure> {
        Ok(self.permits.acquire(call.user).await?)
    }
}

//! The background job that builds folder records, and removes those of folders that have long been empty.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use mucura_metadata::folders::{expired_folders, surplus_folders, uncounted_buckets};
use mucura_metadata::{CountFolders, ForgetFolders, Rejection};
use mucura_types::BucketId;
use tokio::time::Instant;

use crate::error::StoreError;
use crate::site::metadata::SiteMetadata;
use crate::work::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

const POLL_INTERVAL: Duration = Duration::from_secs(5);
const SWEEP_PERIOD: Duration = Duration::from_secs(86_400);
/// How many records one step of the sweep reads. All their paths must fit one command.
const SWEEP_PAGE: usize = 400;
/// How many buckets are counted in turns, so that a large one does not hold up the others.
const BUCKETS_AT_ONCE: usize = 16;
const TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) struct KeepFolders {
    metadata: Arc<SiteMetadata>,
    next_sweep: Instant,
    /// The last record that the running sweep has read.
    swept: Option<(BucketId, Bytes)>,
}

impl KeepFolders {
    pub(crate) fn new(metadata: Arc<SiteMetadata>) -> Self {
        Self { metadata, next_sweep: Instant::now(), swept: None }
    }

    async fn sweep(&mut self, run: &WorkRun) -> Result<(), StoreError> {
        let (last, now) = (self.swept.clone(), self.metadata.site_time().await?.settled);
        let (folders, next) =
            self.metadata.scan(move |view| expired_folders(view, last.as_ref(), SWEEP_PAGE, now)).await?;
        if !folders.is_empty() {
            self.metadata.gateway.repeatable(ForgetFolders { folders }, Instant::now() + TIMEOUT).await?;
            run.count("forget_folders");
        }
        self.swept = next;
        if self.swept.is_none() {
            self.next_sweep = Instant::now() + SWEEP_PERIOD;
            run.completed(self.metadata.clock.now_ms());
        }
        Ok(())
    }
}

impl Work for KeepFolders {
    const KIND: WorkKind =
        WorkKind { name: "folders", runs_on: RunsOn::Leader, pausing: Pausing::Allowed, rest_max: TIMEOUT };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        let begun = Instant::now();
        let mut has_work = begun >= self.next_sweep || run.is_requested();
        if has_work {
            self.next_sweep = begun;
            self.sweep(run).await?;
        }
        for bucket in self.metadata.read(|view| uncounted_buckets(view, BUCKETS_AT_ONCE)).await? {
            match self.metadata.gateway.repeatable(CountFolders { bucket }, Instant::now() + TIMEOUT).await {
                Ok(_) => has_work = true,
                // The record goes with the garbage of the bucket.
                Err(StoreError::Rejected(Rejection::NoSuchBucket)) => continue,
                Err(error) => return Err(error.into()),
            }
            run.count("count_folders");
        }
        let site = self.metadata.site;
        for trim in self.metadata.scan(move |view| surplus_folders(view, site)).await? {
            self.metadata.gateway.once(trim, Instant::now() + TIMEOUT).await?;
            run.count("forget_folders");
            has_work = true;
        }
        // Clients keep at least half of the log's time.
        Ok(if has_work { Next::More(Instant::now() + begun.elapsed()) } else { Next::after(POLL_INTERVAL) })
    }
}

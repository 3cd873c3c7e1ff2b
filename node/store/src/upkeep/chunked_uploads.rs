//! The background job that aborts the chunked uploads that clients have abandoned, because they count towards quotas.

use std::sync::Arc;
use std::time::Duration;

use mucura_metadata::AbortChunks;
use mucura_metadata::hold::hold;
use mucura_metadata::sync::chunked::{ChunkedUpload, chunked_uploads};
use tokio::time::Instant;

use crate::site::metadata::SiteMetadata;
use crate::work::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

const PERIOD: Duration = Duration::from_secs(3600);
const PAGE: usize = 50;
const TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) struct ExpireChunkedUploads {
    metadata: Arc<SiteMetadata>,
    /// The last upload that the running pass has read.
    last: Option<ChunkedUpload>,
}

impl ExpireChunkedUploads {
    pub(crate) fn new(metadata: Arc<SiteMetadata>) -> Self {
        Self { metadata, last: None }
    }
}

impl Work for ExpireChunkedUploads {
    const KIND: WorkKind = WorkKind {
        name: "chunked-uploads",
        runs_on: RunsOn::Leader,
        pausing: Pausing::Allowed,
        rest_max: TIMEOUT,
    };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        let (last, now) = (self.last.take(), self.metadata.site_time().await?.settled);
        let read = self
            .metadata
            .scan(move |view| Ok((chunked_uploads(view, last.as_ref(), PAGE, now)?, hold(view)?)));
        let (page, hold) = read.await?;
        for (upload, is_abandoned) in page {
            if is_abandoned && !hold.as_ref().is_some_and(|hold| hold.covers_write(upload.id)) {
                self.metadata
                    .gateway
                    .repeatable(AbortChunks(upload.clone()), Instant::now() + TIMEOUT)
                    .await?;
                run.count("abort_chunked_upload");
            }
            self.last = Some(upload);
        }
        if self.last.is_some() {
            return Ok(Next::now());
        }
        run.completed(self.metadata.clock.now_ms());
        Ok(Next::after(PERIOD))
    }
}

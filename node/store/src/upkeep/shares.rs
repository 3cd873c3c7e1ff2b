//! The background job that checks the files under shares from other sites, and removes old departures.

use std::sync::Arc;
use std::time::Duration;

use mucura_metadata::shares::{buckets_to_review, buckets_with_expired_departures};
use mucura_metadata::{Completion, ReviewShares, TrimDepartures};
use tokio::time::Instant;

use crate::error::StoreError;
use crate::site::metadata::SiteMetadata;
use crate::work::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

const POLL_INTERVAL: Duration = Duration::from_secs(2);
const TRIM_PERIOD: Duration = Duration::from_secs(3600);
const TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) struct CheckShares {
    metadata: Arc<SiteMetadata>,
    next_trim: Instant,
}

impl CheckShares {
    pub(crate) fn new(metadata: Arc<SiteMetadata>) -> Self {
        Self { metadata, next_trim: Instant::now() + TRIM_PERIOD }
    }

    async fn trim(&mut self, run: &WorkRun) -> Result<(), StoreError> {
        let (site, now) = (self.metadata.site, self.metadata.site_time().await?.settled);
        self.next_trim = Instant::now() + TRIM_PERIOD;
        for bucket in self.metadata.scan(move |view| buckets_with_expired_departures(view, site, now)).await?
        {
            let trimmed =
                self.metadata.gateway.repeatable(TrimDepartures { bucket }, Instant::now() + TIMEOUT);
            if trimmed.await? == Completion::More {
                self.next_trim = Instant::now();
            }
            run.count("trim_departures");
        }
        Ok(())
    }
}

impl Work for CheckShares {
    const KIND: WorkKind =
        WorkKind { name: "shares", runs_on: RunsOn::Leader, pausing: Pausing::Allowed, rest_max: TIMEOUT };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        let (begun, site) = (Instant::now(), self.metadata.site);
        let due = self.metadata.scan(move |view| buckets_to_review(view, site)).await?;
        for &bucket in &due {
            self.metadata.gateway.repeatable(ReviewShares { bucket }, Instant::now() + TIMEOUT).await?;
            run.count("review_shares");
        }
        if begun >= self.next_trim || run.is_requested() {
            self.trim(run).await?;
        }
        // Clients keep at least half of the log's time.
        Ok(if due.is_empty() {
            Next::after(POLL_INTERVAL)
        } else {
            Next::More(Instant::now() + begun.elapsed())
        })
    }
}

//! The background jobs that count the buckets of earlier releases, and keep the history of usage.

use std::sync::Arc;
use std::time::Duration;

use mucura_metadata::usage::{FORMAT_VERSION, bucket_usage, day_of, first_day};
use mucura_metadata::{
    AddTraffic, Completion, CountUsage, FoldUsage, RecordStored, Rejection, View, buckets_from,
    format_version,
};
use mucura_s3_wire::time::first_day_of_month;
use mucura_types::{BucketId, Timestamp};
use tokio::time::Instant;

use crate::activity::Activity;
use crate::error::StoreError;
use crate::site::metadata::SiteMetadata;
use crate::work::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

/// Days that are older than this are folded into their months.
const DAYS_KEPT: u32 = 90;
/// How often each node stores its traffic. A crash loses at most this much.
const TRAFFIC_PERIOD: Duration = Duration::from_secs(60);
const STORED_PERIOD: Duration = Duration::from_secs(3600);
/// How often the jobs look whether the site has reached the format version that they need.
const UPGRADE_POLL: Duration = Duration::from_secs(2);
/// The most buckets or items of traffic in one command.
const PAGE: usize = 200;
const TIMEOUT: Duration = Duration::from_secs(10);

impl SiteMetadata {
    pub(crate) async fn counts_usage(&self) -> Result<bool, StoreError> {
        Ok(self.read(format_version).await? >= FORMAT_VERSION)
    }

    /// Adds this node's traffic to the history. A batch whose outcome is unknown is dropped, so nothing counts twice.
    pub(crate) async fn save_traffic(&self, activity: &Activity) -> Result<(), StoreError> {
        let is_enabled = self.counts_usage().await?;
        loop {
            let items = activity.take_unsaved(PAGE);
            let is_last = items.len() < PAGE;
            if is_enabled && !items.is_empty() {
                self.gateway.once(AddTraffic { items }, Instant::now() + TIMEOUT).await?;
            }
            if is_last {
                return Ok(());
            }
        }
    }
}

/// Counts the buckets that are older than the usage counters.
pub(crate) struct CountBuckets {
    metadata: Arc<SiteMetadata>,
    /// The buckets that are still to be counted; `None` before they were looked for.
    left: Option<Vec<BucketId>>,
}

impl CountBuckets {
    pub(crate) fn new(metadata: Arc<SiteMetadata>) -> Self {
        Self { metadata, left: None }
    }
}

impl Work for CountBuckets {
    const KIND: WorkKind = WorkKind {
        name: "usage-count",
        runs_on: RunsOn::Leader,
        pausing: Pausing::Allowed,
        rest_max: TIMEOUT,
    };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        if !self.metadata.counts_usage().await? {
            return Ok(Next::after(UPGRADE_POLL));
        }
        let left = match &mut self.left {
            Some(left) => left,
            None => {
                let found = self.metadata.scan(uncounted).await?;
                run.begin("buckets", 0, Some(found.len() as u64));
                self.left.insert(found)
            }
        };
        let Some(&bucket) = left.last() else {
            self.left = None;
            run.completed(self.metadata.clock.now_ms());
            return Ok(Next::after(STORED_PERIOD));
        };
        let begun = Instant::now();
        match self.metadata.gateway.repeatable(CountUsage { bucket }, begun + TIMEOUT).await {
            Ok(Completion::More) => {}
            Ok(Completion::Done) | Err(StoreError::Rejected(Rejection::NoSuchBucket)) => {
                left.pop();
                run.advance(1);
            }
            Err(error) => return Err(error.into()),
        }
        // Clients keep at least half of the log's time.
        Ok(Next::More(Instant::now() + begun.elapsed()))
    }
}

fn uncounted(view: &dyn View) -> Result<Vec<BucketId>, mucura_metadata::ExecuteError> {
    let mut found = Vec::new();
    for (_, bucket) in buckets_from(view, "", usize::MAX)? {
        if !bucket_usage(view, bucket.id)?.is_some_and(|counter| counter.is_complete()) {
            found.push(bucket.id);
        }
    }
    Ok(found)
}

/// Records what each bucket and owner stores today, and folds old days into months.
#[derive(Clone)]
pub(crate) struct KeepHistory {
    pub(crate) metadata: Arc<SiteMetadata>,
    /// The name of the last bucket of the running pass.
    pub(crate) last: String,
}

impl Work for KeepHistory {
    const KIND: WorkKind = WorkKind {
        name: "usage-history",
        runs_on: RunsOn::Leader,
        pausing: Pausing::Allowed,
        rest_max: TRAFFIC_PERIOD,
    };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        let (metadata, last) = (&self.metadata, self.last.clone());
        if !metadata.counts_usage().await? {
            return Ok(Next::after(UPGRADE_POLL));
        }
        let today = day_of(metadata.site_time().await?.settled);
        if let Some(day) = metadata.read(first_day).await?.filter(|day| day.saturating_add(DAYS_KEPT) < today)
        {
            metadata
                .gateway
                .repeatable(FoldUsage { day, month: first_day_of_month(day) }, Instant::now() + TIMEOUT)
                .await?;
            return Ok(Next::now());
        }
        let page = metadata.read(move |view| buckets_from(view, &last, PAGE)).await?;
        let Some((last, _)) = page.last() else {
            self.last.clear();
            let now = Timestamp(metadata.clock.now_ms());
            run.completed(now.0);
            // The next pass begins just after a full hour, and so just after midnight.
            return Ok(Next::after(STORED_PERIOD + UPGRADE_POLL - Duration::from_millis(now.0 % 3_600_000)));
        };
        let buckets = page.iter().map(|(_, bucket)| bucket.id).collect();
        metadata.gateway.repeatable(RecordStored { buckets }, Instant::now() + TIMEOUT).await?;
        self.last.clone_from(last);
        Ok(Next::now())
    }
}

/// Stores the traffic that this node has served.
#[derive(Clone)]
pub(crate) struct SaveTraffic {
    pub(crate) metadata: Arc<SiteMetadata>,
    pub(crate) activity: Arc<Activity>,
}

impl Work for SaveTraffic {
    const KIND: WorkKind = WorkKind {
        name: "traffic",
        runs_on: RunsOn::EveryNode,
        pausing: Pausing::Allowed,
        rest_max: TRAFFIC_PERIOD,
    };

    async fn step(&mut self, _: &WorkRun) -> Result<Next, StepFailed> {
        // Without a quorum the traffic stays in memory. Other jobs and the status report that there is none.
        if !self.activity.has_unsaved() || self.metadata.consensus.linearize(TIMEOUT).await.is_err() {
            return Ok(Next::after(TRAFFIC_PERIOD));
        }
        self.metadata.save_traffic(&self.activity).await?;
        Ok(Next::after(TRAFFIC_PERIOD))
    }
}

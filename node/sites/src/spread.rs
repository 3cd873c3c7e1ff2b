//! The background job that sends the names of buckets to the sites with one space, and applies changed marks.

use std::time::Duration;

use futures_util::future::{join_all, try_join_all};
use mucura_metadata::hold::{Hold, HoldCause, hold};
use mucura_metadata::keeping::{agreed_sites, keeping, scanned_buckets, sites_to_add};
use mucura_metadata::{
    ExecuteError, ScanKeeping, SpreadBucket, View, buckets_from, is_accepted_by, lag, recovery,
};
use mucura_store::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};
use mucura_types::{BucketId, SiteId};
use tokio::time::Instant;

use crate::error::SitesError;
use crate::share::DELETIONS_MAX;
use crate::sites::{PROPOSE, Sites};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// A site cannot list a bucket until it has all its names, so only this many buckets begin together.
const COPIED_AT_ONCE: usize = 100;
const SCANNED_AT_ONCE: usize = 8;

pub(crate) struct SpreadNames {
    sites: Sites,
    last_scanned: Option<BucketId>,
    next_search: Instant,
}

impl SpreadNames {
    pub(crate) fn new(sites: Sites) -> Self {
        Self { sites, last_scanned: None, next_search: Instant::now() }
    }

    /// Advances the scans of the next buckets by one page. Returns whether there may be more to do.
    async fn scan(&mut self) -> Result<bool, SitesError> {
        let last = self.last_scanned.take();
        let buckets = self.sites.read(move |view| scanned_buckets(view, last, SCANNED_AT_ONCE)).await?;
        self.last_scanned = buckets.last().copied();
        let (store, deadline) = (&self.sites.inner().store, Instant::now() + PROPOSE);
        try_join_all(buckets.iter().map(|&bucket| store.about_sites(ScanKeeping { bucket }, deadline)))
            .await?;
        Ok(last.is_some() || !buckets.is_empty())
    }

    async fn spread(&mut self, run: &WorkRun) -> Result<(), SitesError> {
        let (own, begun) = (self.sites.inner().site, Instant::now());
        let due = self.sites.scan(move |view| due_buckets(view, own)).await?;
        // With thousands of buckets, that search takes at most a twentieth of the time.
        self.next_search = Instant::now() + POLL_INTERVAL.max(begun.elapsed() * 20);
        let send = |(bucket, sites): &(BucketId, Vec<SiteId>)| {
            let command = SpreadBucket { bucket: *bucket, deletions_max: DELETIONS_MAX };
            self.sites.change_sites(*bucket, sites.clone(), command.into())
        };
        for result in join_all(Vec::from_iter(due.iter().map(send))).await {
            result?;
            run.count("spread_bucket");
        }
        Ok(())
    }
}

impl Work for SpreadNames {
    const KIND: WorkKind = WorkKind {
        name: "one-space",
        runs_on: RunsOn::Leader,
        pausing: Pausing::Allowed,
        rest_max: Duration::from_secs(10),
    };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        let has_more = self.scan().await.map_err(StepFailed::new)?;
        if self.next_search <= Instant::now() || run.is_requested() {
            self.spread(run).await.map_err(StepFailed::new)?;
        }
        Ok(if has_more { Next::now() } else { Next::after(POLL_INTERVAL) })
    }
}

/// The buckets that are to get more sites now, each with those sites.
fn due_buckets(view: &dyn View, own: SiteId) -> Result<Vec<(BucketId, Vec<SiteId>)>, ExecuteError> {
    let agreed = agreed_sites(view, own)?;
    // Old metadata may lack a restriction that the other sites have yet to send back.
    let has_old_metadata =
        |hold: Hold| hold.causes.contains(&HoldCause::Rebuild) || hold.causes.contains(&HoldCause::Rollback);
    if agreed.is_empty() || !recovery(view)?.pending.is_empty() || hold(view)?.is_some_and(has_old_metadata) {
        return Ok(Vec::new());
    }
    let (mut urgent, mut others, mut replicated) = (Vec::new(), Vec::new(), Vec::new());
    for (_, bucket) in buckets_from(view, "", usize::MAX)? {
        match sites_to_add(view, own, &bucket, &agreed)? {
            sites if sites.is_empty() => replicated.extend(bucket.replication.map(|it| (bucket.id, it))),
            // Somebody has marked a folder, and waits for it.
            sites if bucket.replication.is_none() && keeping(view, bucket.id)?.is_some() => {
                urgent.push((bucket.id, sites))
            }
            sites => others.push((bucket.id, sites)),
        }
    }
    let mut free = COPIED_AT_ONCE;
    for (bucket, replication) in replicated.into_iter().filter(|(_, it)| it.home == own && !others.is_empty())
    {
        for &site in agreed.iter().filter(|site| replication.includes(**site)) {
            let is_copied = is_accepted_by(view, site, bucket)? && lag(view, bucket, site, 1)?.is_comparing;
            free = free.saturating_sub(is_copied.into());
        }
    }
    Ok(urgent.into_iter().take(COPIED_AT_ONCE).chain(others.into_iter().take(free)).collect())
}

//! The cache for files that only another site keeps: which reads have a file fetched, and the job that fetches it.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use mucura_metadata::cache::{FillState, Reads, SpareState, fill_state, spare_copy};
use mucura_metadata::{BeginFill, EndFill, NoteCacheReads, Rejection, VersionPlace, View};
use mucura_store::{
    FarRead, Next, Pausing, Purpose, RunsOn, StepFailed, StoreError, TakenVersion, Work, WorkKind, WorkRun,
};
use mucura_types::{BucketId, Order, WriteId};
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use crate::error::SitesError;
use crate::sites::Sites;

/// The far versions whose reads a node remembers, and the local bodies that it remembers until its next report.
const REMEMBERED_MAX: usize = 20_000;
const QUEUED_MAX: usize = 256;
const FILLS_AT_ONCE: usize = 16;
/// How long a large read waits for a running fill, so that the file does not cross the link once more.
const FILL_WAIT: Duration = Duration::from_secs(5);
const FILL_POLL: Duration = Duration::from_millis(20);
const RENEWAL_INTERVAL: Duration = Duration::from_secs(30);
const REPORT_INTERVAL: Duration = Duration::from_secs(2);

/// What the clients of this node have read lately in replicated buckets.
#[derive(Default)]
pub(crate) struct CacheUse {
    state: Mutex<UseState>,
    has_queued: Notify,
}

#[derive(Default)]
struct UseState {
    /// The bytes that were read of far versions. When the first map is full, it replaces the second.
    far: [BTreeMap<(BucketId, Order), u64>; 2],
    queued: BTreeMap<(BucketId, Order), VersionPlace>,
    local: BTreeMap<WriteId, u64>,
    misses: u64,
}

impl UseState {
    /// Returns whether the version is worth fetching: this is its second request, or a quarter of its bytes was read.
    fn note_far(&mut self, id: (BucketId, Order), read: FarRead) -> bool {
        let before = self.far.iter_mut().find_map(|known| known.remove(&id));
        let bytes = before.unwrap_or(0).saturating_add(read.len);
        if (before.is_some() && read.is_first) || bytes >= read.size / 4 {
            return true;
        }
        if self.far[0].len() >= REMEMBERED_MAX / 2 {
            self.far[1] = std::mem::take(&mut self.far[0]);
        }
        self.far[0].insert(id, bytes);
        false
    }
}

impl CacheUse {
    fn state(&self) -> MutexGuard<'_, UseState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn note_local(&self, body: WriteId) {
        let local = &mut self.state().local;
        if local.len() < REMEMBERED_MAX || local.contains_key(&body) {
            *local.entry(body).or_default() += 1;
        }
    }
}

impl Sites {
    /// Counts a read, and queues a fill if that is worth it. Returns true if the version may have its data here by now.
    pub(crate) async fn use_far_version(
        &self,
        version: &TakenVersion,
        read: FarRead,
    ) -> Result<bool, SitesError> {
        let (bucket, place) =
            (version.bucket, VersionPlace { key: version.key.clone(), order: version.order });
        let (own, limit) = (self.inner().site, self.inner().store.cache_limit().await?.admitted_bytes);
        let current_state = || {
            let (place, now) = (place.clone(), self.now());
            self.read(move |view| fill_state(view, own, (bucket, &place), (limit, now)))
        };
        let (mut state, deadline) = (current_state().await?, Instant::now() + FILL_WAIT);
        let waits = state == FillState::Running && read.is_first && read.len >= read.size / 4;
        while waits && state == FillState::Running && Instant::now() < deadline {
            sleep(FILL_POLL).await;
            state = current_state().await?;
        }
        if state == FillState::NotFar {
            return Ok(true);
        }
        let (cache, id) = (&self.inner().cache, (bucket, place.order));
        let mut usage = cache.state();
        usage.misses += u64::from(read.is_first);
        if state == FillState::Possible && usage.note_far(id, read) && usage.queued.len() < QUEUED_MAX {
            usage.queued.insert(id, place);
            cache.has_queued.notify_one();
        }
        Ok(false)
    }

    /// Returns whether the version is in the cache now.
    async fn fill(&self, bucket: BucketId, version: VersionPlace) -> Result<bool, SitesError> {
        let (node, cache_bytes) = (self.node(), self.inner().store.cache_limit().await?.admitted_bytes);
        let begin = BeginFill { bucket, version: version.clone(), node, cache_bytes };
        match self.propose(begin.clone()).await {
            Err(SitesError::Store(StoreError::Rejected(Rejection::OutOfTurn))) => return Ok(false),
            begun => begun?,
        }
        let renew = async {
            loop {
                sleep(RENEWAL_INTERVAL).await;
                // If the lease ends, the next part is rejected.
                self.propose(begin.clone()).await.ok();
            }
        };
        let fetched = tokio::select! {
            biased;
            fetched = self.fetch_from_any(bucket, &version, 0, Purpose::Cache) => fetched,
            never = renew => never,
        };
        self.propose(EndFill { bucket, order: version.order, node: Some(node) }).await?;
        fetched
    }

    async fn report_reads(&self) -> Result<(), SitesError> {
        let (local, misses) = {
            let mut usage = self.inner().cache.state();
            (std::mem::take(&mut usage.local), std::mem::take(&mut usage.misses))
        };
        if local.is_empty() && misses == 0 {
            return Ok(());
        }
        let now = self.now();
        let read = move |view: &dyn View| {
            let mut noted = NoteCacheReads { reads: Reads { hits: 0, misses }, used: Vec::new() };
            for (body, requests) in local {
                if let Some(copy) = spare_copy(view, body)?.filter(|copy| copy.state == SpareState::Cached) {
                    noted.reads.hits += requests;
                    noted.used.extend(copy.has_outdated_use(now).then_some(body));
                }
            }
            Ok(noted)
        };
        let noted = self.scan(read).await?;
        if noted.reads == Reads::default() { Ok(()) } else { self.propose(noted).await }
    }
}

pub(crate) struct FillCache {
    sites: Sites,
    /// They end when this is dropped, and the leader then releases their reservations.
    tasks: JoinSet<Result<bool, SitesError>>,
    running: BTreeMap<(BucketId, Order), tokio::task::AbortHandle>,
    next_report: Instant,
}

impl FillCache {
    pub(crate) fn new(sites: Sites) -> Self {
        Self { sites, tasks: JoinSet::new(), running: BTreeMap::new(), next_report: Instant::now() }
    }

    fn begin_queued(&mut self) {
        self.running.retain(|_, task| !task.is_finished());
        while self.running.len() < FILLS_AT_ONCE
            && let Some((id, version)) = self.sites.inner().cache.state().queued.pop_first()
        {
            let sites = self.sites.clone();
            self.running
                .entry(id)
                .or_insert_with(|| self.tasks.spawn(async move { sites.fill(id.0, version).await }));
        }
    }
}

impl Work for FillCache {
    const KIND: WorkKind = WorkKind {
        name: "cache-fill",
        runs_on: RunsOn::EveryNode,
        pausing: Pausing::Allowed,
        rest_max: Duration::from_secs(10),
    };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        let event = async {
            tokio::select! {
                biased;
                Some(ended) = self.tasks.join_next() => Some(ended),
                () = self.sites.inner().cache.has_queued.notified() => None,
            }
        };
        match timeout(REPORT_INTERVAL, event).await.ok().flatten().transpose()? {
            Some(Ok(true)) => run.count("fill_cache"),
            // The next read of the file asks for it again.
            Some(Err(error)) => tracing::warn!(%error, "a file could not be fetched into the cache"),
            Some(Ok(false)) | None => {}
        }
        self.begin_queued();
        if self.next_report <= Instant::now() {
            self.next_report = Instant::now() + REPORT_INTERVAL;
            self.sites.report_reads().await.map_err(StepFailed::new)?;
        }
        Ok(if self.tasks.is_empty() { Next::after(Duration::ZERO) } else { Next::now() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_second_request_or_a_quarter_of_the_bytes_has_a_file_fetched_and_few_files_are_remembered() {
        let mut state = UseState::default();
        let mut read = |sequence, len, is_first| {
            let id = (BucketId(1), Order { sequence, ..Order::default() });
            state.note_far(id, FarRead { len, size: 100, is_first })
        };
        assert_eq!([read(1, 1, true), read(1, 1, true)], [false, true]);
        assert_eq!([read(2, 20, true), read(2, 4, false), read(2, 1, false)], [false, false, true]);
        assert!(read(3, 25, true));
        assert!((10..100_000).all(|sequence| !read(sequence, 1, true)));
        assert!(read(99_000, 1, true));
        assert!(state.far.iter().map(BTreeMap::len).sum::<usize>() <= REMEMBERED_MAX);
    }
}

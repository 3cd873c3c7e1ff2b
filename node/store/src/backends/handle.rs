//! One back end: its limits and its circuit breaker.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use bytes::Bytes;
use mucura_backends::{Backend, BackendError, NamePage, check_conformance};
use mucura_metadata::placement::BackendRecord;
use mucura_runtime::{Blocking, BoxFuture, Timings};
use mucura_types::{BackendId, Backoff, ChunkId, Timestamp};
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep, timeout};

use crate::backends::Backends;
use crate::backends::breaker::{BackendState, Breaker};
use crate::encryption::node_keys::NodeKeys;
use crate::error::StoreError;
use crate::site::metadata::SiteMetadata;

/// Requests that a node has in progress at one back end.
const REQUESTS_MAX: usize = 16;
/// Those of them that may be for one blob, so that a blob that hangs leaves the others theirs.
const BLOB_REQUESTS_MAX: usize = 4;
/// A request that fails before its time limit is repeated for up to 0.7 s. Stores ask for that after a 500 or a 503.
pub(super) const BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(1));
pub(super) const RETRIES: u32 = 3;
/// How long a failed upload is remembered if no other follows.
const WRITE_FAILURE_TTL: Duration = Duration::from_secs(300);
/// The memory for bytes from one back end that clients have not taken yet.
const READ_MEMORY_BYTES: usize = 128 << 20;
/// How long a read, a deletion or the wait for a free request may take. A read has at most 4 MiB.
pub(super) const TIMEOUT: Duration = Duration::from_secs(10);
/// How long the upload of a blob, a page of a listing or the conformance suite may take.
const LONG_TIMEOUT: Duration = Duration::from_secs(120);
const LIST_PAGE: usize = 1000;
/// Damaged blobs that a node remembers until it has reported them.
const SUSPECTS_MAX: usize = 256;

pub(crate) struct BackendHandle {
    pub(crate) id: BackendId,
    pub(crate) record: BackendRecord,
    /// The folder under which this site has all its blobs.
    pub(crate) root: String,
    pub(crate) timings: Timings<&'static str>,
    pub(super) keys: Arc<NodeKeys>,
    pub(super) blocking: Blocking,
    /// One permit for each byte.
    pub(super) memory: Arc<Semaphore>,
    pub(super) driver: Arc<dyn Backend>,
    pub(super) metadata: Arc<SiteMetadata>,
    /// When the site was last rebuilt, which its owner marker says; 0 if it never was.
    pub(super) rebuilt: Timestamp,
    requests: Semaphore,
    /// The limit of each name that has requests in progress or waiting.
    requests_by_name: Mutex<BTreeMap<String, Weak<Semaphore>>>,
    /// Why the last upload failed although the back end was reachable, and when.
    write_failure: Mutex<Option<(String, Instant)>>,
    breaker: Mutex<Breaker>,
    suspects: Mutex<BTreeSet<ChunkId>>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

pub(super) fn no_response(limit: Duration) -> BackendError {
    BackendError::failed(format_args!("no response within {} s", limit.as_secs()))
}

impl BackendHandle {
    pub(super) fn new(
        id: BackendId,
        record: BackendRecord,
        driver: Arc<dyn Backend>,
        site: &Backends,
    ) -> Self {
        let topology = site.metadata.topology.last();
        Self {
            id,
            root: format!("mucura-{}-{:x}/{}", site.metadata.site, topology.created.0, record.name),
            record,
            timings: Timings::default(),
            keys: site.keys.clone(),
            blocking: site.blocking.clone(),
            memory: Arc::new(Semaphore::new(READ_MEMORY_BYTES)),
            driver,
            metadata: site.metadata.clone(),
            rebuilt: topology.rebuilt.unwrap_or_default(),
            requests: Semaphore::new(REQUESTS_MAX),
            requests_by_name: Mutex::default(),
            write_failure: Mutex::default(),
            breaker: Mutex::new(Breaker::new()),
            suspects: Mutex::default(),
        }
    }

    pub(crate) fn state(&self) -> BackendState {
        lock(&self.breaker).state().clone()
    }

    /// Records what a request that began at `begun` has shown.
    pub(super) fn set_state(&self, state: BackendState, begun: Instant) {
        if matches!(state, BackendState::Down { .. }) {
            *lock(&self.write_failure) = None;
        }
        let before = lock(&self.breaker).record(state.clone(), begun, Instant::now());
        // An operator who adds a back end gets its state in the response.
        let Some(before) = before.filter(|_| self.id != BackendId(0)) else { return };
        let backend = &self.record.name;
        match (before, state) {
            (BackendState::Down { .. }, BackendState::Down { .. })
            | (BackendState::Unknown, BackendState::Up)
            | (_, BackendState::Unknown) => {}
            (before, state) if before == state => {}
            (_, BackendState::Down { reason }) => {
                tracing::warn!(backend, reason, "a back end is unreachable")
            }
            (_, BackendState::Up) => tracing::info!(backend, "a back end is available again"),
            (_, state) => {
                tracing::warn!(backend, ?state, "a back end lacks this site's owner marker, and is only read")
            }
        }
    }

    /// The error that a caller gets. Whatever a back end does, the object still exists, so the caller may try again.
    pub(crate) fn error(&self, cause: impl std::fmt::Display) -> StoreError {
        StoreError::unavailable(format_args!("back end {}: {cause}", self.record.name))
    }

    /// Fails while the circuit breaker is open.
    pub(crate) fn check_reachable(&self) -> Result<(), BackendError> {
        match self.state() {
            _ if self.record.is_given_up => Err(BackendError::failed("an operator has given it up")),
            BackendState::Down { reason } => Err(BackendError::Failed { reason }),
            _ => Ok(()),
        }
    }

    fn limit_of(&self, name: &str) -> Arc<Semaphore> {
        let mut limits = lock(&self.requests_by_name);
        limits.get(name).and_then(Weak::upgrade).unwrap_or_else(|| {
            let limit = Arc::new(Semaphore::new(BLOB_REQUESTS_MAX));
            limits.retain(|_, limit| limit.strong_count() > 0);
            limits.insert(name.to_owned(), Arc::downgrade(&limit));
            limit
        })
    }

    /// Sends a request for `name`, and repeats it if it fails early. Whatever happens to it concerns only that name: the
    /// probe alone opens the circuit breaker.
    pub(super) async fn call<'a, T>(
        &self,
        (operation, name): (&'static str, &str),
        limit: Duration,
        request: impl Fn() -> BoxFuture<'a, Result<T, BackendError>>,
    ) -> Result<T, BackendError> {
        let (of_name, mut delays) = (self.limit_of(name), BACKOFF.retries(RETRIES));
        loop {
            self.check_reachable()?;
            let turn = async { (of_name.acquire().await, self.requests.acquire().await) };
            let permits = timeout(TIMEOUT, turn).await.map_err(|_| BackendError::Busy)?;
            self.check_reachable()?;
            let begun = Instant::now();
            let Ok(result) = timeout(limit, request()).await else {
                return self.timings.ended(operation, begun, Err(no_response(limit)));
            };
            drop(permits);
            match (self.timings.ended(operation, begun, result), delays.next()) {
                (Err(BackendError::Failed { .. }), Some(delay)) => sleep(delay).await,
                (result, _) => return result,
            }
        }
    }

    pub(super) async fn put(&self, name: &str, blob: Bytes) -> Result<(), BackendError> {
        let result =
            self.call(("put", name), LONG_TIMEOUT, || self.driver.put(name, vec![blob.clone()])).await;
        match &result {
            Ok(()) => *lock(&self.write_failure) = None,
            Err(BackendError::Failed { reason }) if self.check_reachable().is_ok() => {
                *lock(&self.write_failure) = Some((reason.clone(), Instant::now()));
            }
            Err(_) => {}
        }
        result
    }

    /// Why this node's uploads fail, if its last one has.
    pub(crate) fn write_failure(&self) -> Option<String> {
        let (reason, at) = lock(&self.write_failure).clone()?;
        (at.elapsed() < WRITE_FAILURE_TTL).then_some(reason)
    }

    pub(super) async fn get(&self, name: &str, range: Range<u64>) -> Result<Bytes, BackendError> {
        self.call(("get", name), TIMEOUT, || self.driver.get(name, range.clone())).await
    }

    pub(crate) async fn delete(&self, name: &str) -> Result<(), StoreError> {
        self.call(("delete", name), TIMEOUT, || self.driver.delete(name))
            .await
            .map_err(|error| self.error(error))
    }

    /// The names of all blobs in one of the 256 folders.
    pub(crate) async fn list(&self, folder: u8) -> Result<BTreeSet<String>, StoreError> {
        let (folder, mut all) = (self.folder(folder), BTreeSet::<String>::new());
        loop {
            let last = all.last().cloned();
            let list = || self.driver.list(&folder, last.as_deref(), LIST_PAGE);
            let page = self.call(("list", &folder), LONG_TIMEOUT, list).await;
            let NamePage { names, has_more } = page.map_err(|error| self.error(error))?;
            all.extend(names);
            match has_more {
                false => return Ok(all),
                true if all.last() == last.as_ref() => return Err(self.error("its listing does not advance")),
                true => {}
            }
        }
    }

    pub(super) fn folder(&self, folder: u8) -> String {
        format!("{}/{folder:02x}", self.root)
    }

    pub(crate) async fn check_suitable(&self) -> Result<(), BackendError> {
        self.call(("test", &self.root), TIMEOUT, || self.driver.check_suitable(&self.root)).await
    }

    /// Runs the conformance suite in a folder of its own.
    pub(crate) async fn test(&self, folder: &str) -> Result<(), BackendError> {
        let folder = format!("{}/{folder}", self.root);
        let tested = timeout(LONG_TIMEOUT, Box::pin(check_conformance(&*self.driver, &folder))).await;
        tested.unwrap_or_else(|_| Err(no_response(LONG_TIMEOUT)))
    }

    /// Remembers a blob that a reader could not read.
    pub(super) fn suspect(&self, blob: ChunkId) {
        let mut suspects = lock(&self.suspects);
        if suspects.len() < SUSPECTS_MAX {
            suspects.insert(blob);
        }
    }

    pub(crate) fn take_suspects(&self) -> BTreeSet<ChunkId> {
        std::mem::take(&mut lock(&self.suspects))
    }
}

//! One back end: its limits, its circuit breaker and its owner marker.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use mucura_backends::{Backend, BackendError, NamePage, check_conformance};
use mucura_metadata::placement::BackendRecord;
use mucura_runtime::{Blocking, BoxFuture, Timings};
use mucura_types::{BackendId, ChunkId};
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};

use crate::backends::Backends;
use crate::backends::breaker::{BackendState, Breaker};
use crate::encryption::node_keys::NodeKeys;
use crate::error::StoreError;

/// Requests that a node has in progress at one back end.
const REQUESTS_MAX: usize = 16;
/// The memory for bytes from one back end that clients have not taken yet.
const READ_MEMORY_BYTES: usize = 128 << 20;
/// How long a read, a deletion or the wait for a free request may take. A read has at most 4 MiB.
pub(super) const TIMEOUT: Duration = Duration::from_secs(10);
/// How long the upload of a blob, a page of a listing or the conformance suite may take.
const LONG_TIMEOUT: Duration = Duration::from_secs(120);
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);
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
    driver: Arc<dyn Backend>,
    /// The contents of the owner marker that this site writes.
    owner: Bytes,
    requests: Semaphore,
    breaker: Mutex<Breaker>,
    suspects: Mutex<BTreeSet<ChunkId>>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn no_response(limit: Duration) -> BackendError {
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
            owner: format!("rebuilt {}\n", topology.rebuilt.unwrap_or_default().0).into(),
            requests: Semaphore::new(REQUESTS_MAX),
            breaker: Mutex::new(Breaker::new()),
            suspects: Mutex::default(),
        }
    }

    pub(crate) fn state(&self) -> BackendState {
        lock(&self.breaker).state().clone()
    }

    /// Records what a request that began at `begun` has shown.
    fn set_state(&self, state: BackendState, begun: Instant) {
        let before = lock(&self.breaker).record(state.clone(), begun, Instant::now());
        // An operator who adds a back end gets its state in the response.
        let Some(before) = before.filter(|_| self.id != BackendId(0)) else { return };
        let backend = &self.record.name;
        match (before, state) {
            (BackendState::Down { .. }, BackendState::Down { .. })
            | (BackendState::Unknown, BackendState::Up) => {}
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

    async fn call<T>(
        &self,
        operation: &'static str,
        limit: Duration,
        request: BoxFuture<'_, Result<T, BackendError>>,
    ) -> Result<T, BackendError> {
        self.check_reachable()?;
        let busy = |_| BackendError::failed("too many requests are in progress");
        let _permit = timeout(TIMEOUT, self.requests.acquire()).await.map_err(busy)?;
        self.check_reachable()?;
        let begun = Instant::now();
        let result = timeout(limit, request).await.unwrap_or_else(|_| {
            self.set_state(BackendState::Down { reason: no_response(limit).to_string() }, begun);
            Err(no_response(limit))
        });
        self.timings.ended(operation, begun, result)
    }

    pub(super) async fn put(&self, name: &str, blob: Bytes) -> Result<(), BackendError> {
        self.call("put", LONG_TIMEOUT, self.driver.put(name, vec![blob])).await
    }

    pub(super) async fn get(&self, name: &str, range: Range<u64>) -> Result<Bytes, BackendError> {
        self.call("get", TIMEOUT, self.driver.get(name, range)).await
    }

    pub(crate) async fn delete(&self, name: &str) -> Result<(), StoreError> {
        self.call("delete", TIMEOUT, self.driver.delete(name)).await.map_err(|error| self.error(error))
    }

    /// The names of all blobs in one of the 256 folders.
    pub(crate) async fn list(&self, folder: u8) -> Result<BTreeSet<String>, StoreError> {
        let (folder, mut all) = (self.folder(folder), BTreeSet::<String>::new());
        loop {
            let page = self.call(
                "list",
                LONG_TIMEOUT,
                self.driver.list(&folder, all.last().map(String::as_str), LIST_PAGE),
            );
            let NamePage { names, has_more } = page.await.map_err(|error| self.error(error))?;
            let last = all.last().cloned();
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

    fn marker_name(&self) -> String {
        format!("{}/owner", self.root)
    }

    /// Reads the owner marker, also while the circuit breaker is open. The result opens or closes it.
    pub(crate) async fn probe(&self) -> BackendState {
        let (name, begun) = (self.marker_name(), Instant::now());
        let read = timeout(PROBE_TIMEOUT, self.driver.get(&name, 0..256)).await;
        let state = match self.timings.ended(
            "probe",
            begun,
            read.unwrap_or_else(|_| Err(no_response(PROBE_TIMEOUT))),
        ) {
            Ok(owner) if owner == self.owner => BackendState::Up,
            Ok(_) => BackendState::Unclaimed,
            Err(BackendError::NotFound) => BackendState::Unmarked,
            Err(error) => BackendState::Down { reason: error.to_string() },
        };
        self.set_state(state.clone(), begun);
        state
    }

    /// Fails unless the owner marker names this site now.
    pub(crate) async fn check_owner(&self) -> Result<(), StoreError> {
        self.check_reachable().map_err(|error| self.error(error))?;
        match self.probe().await {
            BackendState::Up => Ok(()),
            BackendState::Down { reason } => Err(self.error(reason)),
            BackendState::Unclaimed => {
                Err(self.error("this site must not write to it until `mucuractl backend claim`"))
            }
            BackendState::Unmarked | BackendState::Unknown => {
                Err(self.error("its owner marker is missing: is it mounted?"))
            }
        }
    }

    pub(crate) async fn write_marker(&self) -> Result<(), StoreError> {
        self.put(&self.marker_name(), self.owner.clone()).await.map_err(|error| self.error(error))
    }

    pub(crate) async fn delete_marker(&self) -> Result<(), StoreError> {
        self.delete(&self.marker_name()).await
    }

    pub(crate) async fn check_suitable(&self) -> Result<(), BackendError> {
        self.call("test", TIMEOUT, self.driver.check_suitable(&self.root)).await
    }

    /// Runs the conformance suite in a folder of its own.
    pub(crate) async fn test(&self, folder: &str) -> Result<(), BackendError> {
        let folder = format!("{}/{folder}", self.root);
        self.call("test", LONG_TIMEOUT, Box::pin(check_conformance(&*self.driver, &folder))).await
    }

    /// Remembers a blob that a reader found missing or corrupt.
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

//! This node's access to the external back ends of the site.
//!
//! Invariants:
//! - A back end sees only ciphertext, under names that say nothing about objects or users.
//! - No byte from a back end is returned before it was authenticated.
//! - Each back end has its own memory, requests and circuit breaker, so one that hangs slows nothing else.
//! - Blobs are written and deleted only after the back end's owner marker has named this site.

pub(crate) mod blob_name;
pub(crate) mod blobs;
pub(crate) mod breaker;
pub(crate) mod handle;
pub(crate) mod location;
pub(crate) mod marker;
pub(crate) mod orphans;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use mucura_backends::Connector;
use mucura_metadata::placement::BackendRecord;
use mucura_runtime::Blocking;
use mucura_types::BackendId;

use crate::backends::handle::BackendHandle;
use crate::encryption::node_keys::NodeKeys;
use crate::error::StoreError;
use crate::site::metadata::SiteMetadata;

pub(crate) struct Backends {
    pub(crate) metadata: Arc<SiteMetadata>,
    pub(crate) keys: Arc<NodeKeys>,
    pub(crate) blocking: Blocking,
    pub(crate) connector: OnceLock<Arc<dyn Connector>>,
    pub(crate) handles: Mutex<BTreeMap<BackendId, Arc<BackendHandle>>>,
}

/// The purpose for which the site key encrypts the secret of a back end.
pub(crate) fn secret_purpose(name: &str) -> String {
    format!("back end {name}")
}

impl Backends {
    /// The handle of a back end, as the newest topology that this node has read describes it.
    pub(crate) fn get(&self, id: BackendId) -> Result<Arc<BackendHandle>, StoreError> {
        let topology = self.metadata.topology.last();
        let record =
            topology.backends.get(&id).ok_or_else(|| StoreError::unavailable("the back end was removed"))?;
        let mut handles = self.handles.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(handle) = handles.get(&id).filter(|handle| handle.record == *record) {
            return Ok(handle.clone());
        }
        let handle = Arc::new(self.open(id, record)?);
        handles.retain(|id, _| topology.backends.contains_key(id));
        handles.insert(id, handle.clone());
        Ok(handle)
    }

    /// A new handle, also for a back end that the site does not have yet.
    pub(crate) fn open(&self, id: BackendId, record: &BackendRecord) -> Result<BackendHandle, StoreError> {
        let connector =
            self.connector.get().ok_or_else(|| StoreError::unavailable("the node is starting"))?;
        let secret = match record.sealed_secret.is_empty() {
            true => String::new(),
            false => self.keys.open_secret(&secret_purpose(&record.name), &record.sealed_secret)?,
        };
        let driver = connector.connect(&record.endpoint, &secret).map_err(StoreError::unavailable)?;
        Ok(BackendHandle::new(id, record.clone(), driver, self))
    }
}

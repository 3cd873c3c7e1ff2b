//! The keys that this node holds.

use std::sync::{Arc, PoisonError, RwLock};

use mucura_runtime::Entropy;

use crate::encryption::key_keeper::KeyKeeper;
use crate::encryption::sealed::SiteKeyRing;
use crate::error::StoreError;

/// Encrypts and decrypts secrets, inline bodies and the data keys of objects.
pub(crate) struct NodeKeys {
    pub(super) site_keys: RwLock<Arc<SiteKeyRing>>,
    /// The keys that wrap the data keys of objects.
    pub(crate) encryption: KeyKeeper,
    pub(crate) entropy: Arc<dyn Entropy>,
}

impl NodeKeys {
    pub(crate) fn new(site_keys: SiteKeyRing, entropy: Arc<dyn Entropy>) -> Result<Self, StoreError> {
        let encryption = KeyKeeper::new(&site_keys)?;
        Ok(Self { site_keys: RwLock::new(Arc::new(site_keys)), encryption, entropy })
    }

    pub(crate) fn site_keys(&self) -> Arc<SiteKeyRing> {
        self.site_keys.read().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

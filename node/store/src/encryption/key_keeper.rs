//! The site's encryption keys that this node uses, which operators can replace while it runs.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, PoisonError, RwLock};

use serde::{Deserialize, Serialize};

use crate::encryption::sealed::{SITE_KEYS_FROM, SiteKeyRing};
use crate::encryption::{KeyFingerprint, KeyId, KeyRing};
use crate::error::StoreError;
use crate::store::Store;

/// Holds the encryption keys of the site that this node uses now.
pub(crate) struct KeyKeeper(RwLock<Keys>);

struct Keys {
    ring: Arc<KeyRing>,
    /// The fingerprint of the key that each number has stood for since the node started.
    known: BTreeMap<KeyId, KeyFingerprint>,
}

/// Why new keys were refused.
#[derive(Debug, thiserror::Error)]
pub enum KeysRefused {
    /// A key has a number that site keys have.
    #[error("the number 0 and the numbers from {SITE_KEYS_FROM} are reserved for site keys")]
    OfSiteKey,
    /// The number has stood for another key since the node started. Objects whose data keys were wrapped by
    /// that other key could not be read any more.
    #[error("the key with the number {0} has changed: a new key needs a new number")]
    OtherKey(KeyId),
    /// The cipher does not take a key.
    #[error("the cipher rejects a key")]
    Cipher,
}

/// The encryption keys that a node has, by which operators compare nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeysStatus {
    /// The number of the key that wraps the data keys of new objects.
    pub active: u32,
    /// All keys, in order of number.
    pub keys: Vec<KeyStatus>,
}

/// An encryption key, without what is secret of it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyStatus {
    pub number: u32,
    /// Tells the key from others without revealing it.
    pub fingerprint: String,
}

impl KeyStatus {
    pub(crate) fn of(id: KeyId, fingerprint: KeyFingerprint) -> Self {
        Self { number: id.0, fingerprint: fingerprint.to_string() }
    }
}

impl fmt::Display for KeyStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.number, self.fingerprint)
    }
}

impl KeyKeeper {
    pub(crate) fn new(site_keys: &SiteKeyRing) -> Result<Self, StoreError> {
        let ring = KeyRing::of_site_keys(site_keys).map_err(StoreError::internal)?;
        Ok(Self(RwLock::new(Keys { ring: Arc::new(ring), known: BTreeMap::new() })))
    }

    pub(crate) fn ring(&self) -> Arc<KeyRing> {
        self.0.read().unwrap_or_else(PoisonError::into_inner).ring.clone()
    }

    pub(crate) fn status(&self) -> KeysStatus {
        let ring = self.ring();
        let keys = ring.fingerprints().map(|(id, fingerprint)| KeyStatus::of(id, fingerprint)).collect();
        KeysStatus { active: ring.active().0, keys }
    }

    fn replace(&self, keys: KeyRing, site_keys: &SiteKeyRing) -> Result<(), KeysRefused> {
        if keys.ids().any(KeyId::is_of_site_key) {
            return Err(KeysRefused::OfSiteKey);
        }
        let mut now = self.0.write().unwrap_or_else(PoisonError::into_inner);
        let other = |(id, is): &(KeyId, KeyFingerprint)| now.known.get(id).is_some_and(|was| was != is);
        if let Some((number, _)) = keys.fingerprints().find(other) {
            return Err(KeysRefused::OtherKey(number));
        }
        now.known.extend(keys.fingerprints());
        now.ring = Arc::new(keys.with_site_keys(site_keys).map_err(|_| KeysRefused::Cipher)?);
        Ok(())
    }

    /// Replaces the keys that are derived from site keys.
    pub(crate) fn follow(&self, site_keys: &SiteKeyRing) -> Result<(), StoreError> {
        let mut now = self.0.write().unwrap_or_else(PoisonError::into_inner);
        let ring = KeyRing::clone(&now.ring).with_site_keys(site_keys).map_err(StoreError::internal)?;
        now.ring = Arc::new(ring);
        Ok(())
    }
}

impl Store {
    /// Replaces the site's encryption keys on this node, but for those that come from site keys. From now on the
    /// active key of `keys` wraps the data keys of new objects.
    ///
    /// # Errors
    /// [`KeysRefused`]: the node goes on with the keys that it had.
    pub fn use_keys(&self, keys: KeyRing) -> Result<(), KeysRefused> {
        // Locked meanwhile, or old site keys could come back into the ring.
        let site_keys = self.node_keys().site_keys.read().unwrap_or_else(PoisonError::into_inner);
        self.node_keys().encryption.replace(keys, &site_keys)
    }

    /// Replaces the site keys of this node.
    ///
    /// # Errors
    /// `Internal`: the cipher does not take a key. The node goes on with the keys that it had.
    pub fn use_site_keys(&self, ring: SiteKeyRing) -> Result<(), StoreError> {
        let mut site_keys = self.node_keys().site_keys.write().unwrap_or_else(PoisonError::into_inner);
        self.node_keys().encryption.follow(&ring)?;
        *site_keys = Arc::new(ring);
        Ok(())
    }

    /// The site keys of this node.
    pub fn site_keys(&self) -> Arc<SiteKeyRing> {
        self.node_keys().site_keys()
    }

    /// The encryption keys that this node has.
    pub fn own_keys(&self) -> KeysStatus {
        self.node_keys().encryption.status()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ring(active: u32, key: u8) -> KeyRing {
        KeyRing::new(KeyId(active), &[key; 32]).unwrap()
    }

    fn site_keys(active: u32, numbers: &[u32]) -> SiteKeyRing {
        SiteKeyRing::new(active, &numbers.iter().map(|number| (*number, [9; 32])).collect()).unwrap()
    }

    #[test]
    fn keys_are_used_beside_those_of_the_site() {
        let site_key = site_keys(0, &[0]);
        let keeper = KeyKeeper::new(&site_key).unwrap();
        let before = keeper.status();
        assert_eq!((before.active, before.keys.len()), (0, 1));
        keeper.replace(ring(2, 2).with(KeyId(1), &[1; 32]).unwrap(), &site_key).unwrap();
        let after = keeper.status();
        assert_eq!(after.active, 2);
        assert_eq!(after.keys.iter().map(|key| key.number).collect::<Vec<_>>(), [0, 1, 2]);
        assert_eq!(after.keys[0], before.keys[0]);
        keeper.follow(&site_keys(SITE_KEYS_FROM, &[0, SITE_KEYS_FROM])).unwrap();
        let with_new = keeper.status();
        assert_eq!((with_new.active, with_new.keys.len()), (2, 4));
    }

    #[test]
    fn without_a_key_of_the_operator_the_active_site_key_wraps() {
        let keeper = KeyKeeper::new(&site_keys(0, &[0])).unwrap();
        keeper.follow(&site_keys(0, &[0, SITE_KEYS_FROM])).unwrap();
        assert_eq!((keeper.status().active, keeper.status().keys.len()), (0, 2));
        keeper.follow(&site_keys(SITE_KEYS_FROM, &[0, SITE_KEYS_FROM])).unwrap();
        assert_eq!(keeper.status().active, SITE_KEYS_FROM);
    }

    #[test]
    fn a_number_is_never_given_to_another_key() {
        let site_key = site_keys(0, &[0]);
        let keeper = KeyKeeper::new(&site_key).unwrap();
        for taken in [0, SITE_KEYS_FROM] {
            assert!(matches!(keeper.replace(ring(taken, 1), &site_key), Err(KeysRefused::OfSiteKey)));
        }
        keeper.replace(ring(1, 1), &site_key).unwrap();
        let before = keeper.status();
        let other = |keeper: &KeyKeeper| keeper.replace(ring(1, 2), &site_key);
        assert!(matches!(other(&keeper), Err(KeysRefused::OtherKey(KeyId(1)))));
        assert_eq!(keeper.status(), before);
        // The number stays taken after its key was removed.
        keeper.replace(ring(2, 2), &site_key).unwrap();
        assert!(matches!(other(&keeper), Err(KeysRefused::OtherKey(KeyId(1)))));
        keeper.replace(ring(1, 1), &site_key).unwrap();
    }
}

//! Data keys of objects, and the keys of sites and customers that wrap them.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use mucura_runtime::Entropy;
use mucura_types::BucketId;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use zeroize::Zeroizing;

use crate::encryption::sealed::{SITE_KEYS_FROM, SiteKeyRing};

const KEY_BYTES: usize = 32;
const TAG_BYTES: usize = 16;
const SEALED_KEY_BYTES: usize = NONCE_LEN + KEY_BYTES + TAG_BYTES;

/// The associated data of a wrapped key begins with one of these. Both have the same length, so that a key
/// that was wrapped for one purpose never opens for the other.
const SITE_PURPOSE: &[u8; 20] = b"mucura data key site";
const CUSTOMER_PURPOSE: &[u8; 20] = b"mucura data key cust";

const FINGERPRINT_CONTEXT: &str = "mucura 2026-11-23 fingerprint of a site encryption key";

/// Why a data key could not be wrapped or unwrapped.
#[derive(Debug, thiserror::Error)]
pub enum KeyError {
    /// The data key was wrapped by a site key that is not in the ring: it was removed from the key file too
    /// early.
    #[error("site encryption key {0} is not in the key ring")]
    UnknownKey(KeyId),
    /// The data key was wrapped by another key or for another object, or it is damaged. If a customer's key
    /// was to unwrap it, the object was most likely stored with another one.
    #[error("a data key cannot be decrypted: it is corrupt, or belongs to another key or object")]
    Refused,
    /// The machine has no randomness to give.
    #[error("generate random bytes: {0}")]
    Entropy(#[from] std::io::Error),
    /// The cipher does not take the key.
    #[error("the cipher rejects the key")]
    Cipher,
}

/// The number of a site encryption key. It never stands for another key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct KeyId(pub u32);

impl KeyId {
    /// Whether the key is derived from a site key, and not from the key file of the operator.
    pub(crate) fn is_of_site_key(self) -> bool {
        self.0 == 0 || self.0 >= SITE_KEYS_FROM
    }
}

impl fmt::Display for KeyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Tells site keys apart without revealing them: the first 8 bytes of BLAKE3 in its mode `derive_key` over
/// number and key.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct KeyFingerprint([u8; 8]);

impl KeyFingerprint {
    pub(crate) fn of(id: KeyId, key: &[u8; KEY_BYTES]) -> Self {
        let mut material = Zeroizing::new([0; 4 + KEY_BYTES]);
        let (number, rest) = material.split_at_mut(4);
        number.copy_from_slice(&id.0.to_be_bytes());
        rest.copy_from_slice(key);
        let [a, b, c, d, e, f, g, h, ..] = blake3::derive_key(FINGERPRINT_CONTEXT, &material[..]);
        Self([a, b, c, d, e, f, g, h])
    }
}

impl fmt::Display for KeyFingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

impl fmt::Debug for KeyFingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// The secret key of one object, from which the keys of its bodies are derived.
pub struct DataKey(Zeroizing<[u8; KEY_BYTES]>);

impl DataKey {
    /// A new, random data key.
    ///
    /// # Errors
    /// `Entropy`.
    pub fn random(entropy: &dyn Entropy) -> Result<Self, KeyError> {
        let mut key = Self(Zeroizing::new([0; KEY_BYTES]));
        entropy.fill(&mut key.0[..])?;
        Ok(key)
    }

    /// The bytes of the key, for another site that is to have the object.
    pub(crate) fn expose(&self) -> &[u8] {
        &self.0[..]
    }

    /// The inverse of [`DataKey::expose`].
    pub(crate) fn received(bytes: &[u8]) -> Result<Self, KeyError> {
        bytes.try_into().map(|key| Self(Zeroizing::new(key))).map_err(|_| KeyError::Refused)
    }

    pub(super) fn bytes(&self) -> &[u8; KEY_BYTES] {
        &self.0
    }

    #[cfg(test)]
    pub(super) fn from_bytes(bytes: [u8; KEY_BYTES]) -> Self {
        Self(Zeroizing::new(bytes))
    }
}

impl fmt::Debug for DataKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("DataKey")
    }
}

/// The object that a data key belongs to. A wrapped key opens for this object only.
#[derive(Clone, Copy, Debug)]
pub struct KeyContext<'a> {
    pub bucket: BucketId,
    pub key: &'a str,
}

impl KeyContext<'_> {
    fn associated_data(&self, purpose: &[u8; 20]) -> Vec<u8> {
        [purpose.as_slice(), &self.bucket.0.to_be_bytes(), self.key.as_bytes()].concat()
    }
}

/// A data key that is encrypted with AES-256-GCM: nonce, ciphertext, tag.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct SealedKey([u8; SEALED_KEY_BYTES]);

impl SealedKey {
    /// The bytes that are stored.
    pub fn as_bytes(&self) -> &[u8; SEALED_KEY_BYTES] {
        &self.0
    }

    /// The inverse of [`SealedKey::as_bytes`].
    ///
    /// # Errors
    /// `Refused`: `bytes` has another length.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, KeyError> {
        bytes.try_into().map(Self).map_err(|_| KeyError::Refused)
    }
}

impl fmt::Debug for SealedKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SealedKey")
    }
}

/// A data key wrapped by a site key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WrappedKey {
    pub key: KeyId,
    pub sealed: SealedKey,
}

impl WrappedKey {
    /// The bytes that are stored: the number of the site key, then the encrypted data key.
    pub fn to_bytes(&self) -> Vec<u8> {
        [&self.key.0.to_be_bytes()[..], self.sealed.as_bytes()].concat()
    }

    /// The inverse of [`WrappedKey::to_bytes`].
    ///
    /// # Errors
    /// `Refused`: `bytes` has another length.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, KeyError> {
        let (number, sealed) = bytes.split_first_chunk::<4>().ok_or(KeyError::Refused)?;
        Ok(Self { key: KeyId(u32::from_be_bytes(*number)), sealed: SealedKey::from_bytes(sealed)? })
    }
}

/// A key that wraps data keys: one of the site, or a customer's.
struct WrappingKey(LessSafeKey);

impl WrappingKey {
    fn new(key: &[u8; KEY_BYTES]) -> Result<Self, KeyError> {
        UnboundKey::new(&AES_256_GCM, key)
            .map(|key| Self(LessSafeKey::new(key)))
            .map_err(|_| KeyError::Cipher)
    }

    fn wrap(&self, data_key: &DataKey, context: &[u8], entropy: &dyn Entropy) -> Result<SealedKey, KeyError> {
        let mut nonce = [0; NONCE_LEN];
        entropy.fill(&mut nonce)?;
        let mut sealed = [0; SEALED_KEY_BYTES];
        sealed[..NONCE_LEN].copy_from_slice(&nonce);
        let (key, tag) = sealed[NONCE_LEN..].split_at_mut(KEY_BYTES);
        key.copy_from_slice(&data_key.0[..]);
        let nonce = Nonce::assume_unique_for_key(nonce);
        let computed = self.0.seal_in_place_separate_tag(nonce, Aad::from(context), key);
        tag.copy_from_slice(computed.map_err(|_| KeyError::Cipher)?.as_ref());
        Ok(SealedKey(sealed))
    }

    fn unwrap(&self, sealed: &SealedKey, context: &[u8]) -> Result<DataKey, KeyError> {
        let (nonce, cipher) = sealed.0.split_at(NONCE_LEN);
        let nonce = Nonce::try_assume_unique_for_key(nonce).map_err(|_| KeyError::Refused)?;
        let mut bytes = Zeroizing::new([0; KEY_BYTES + TAG_BYTES]);
        bytes.copy_from_slice(cipher);
        let plain = self.0.open_in_place(nonce, Aad::from(context), &mut bytes[..]);
        let mut key = DataKey(Zeroizing::new([0; KEY_BYTES]));
        key.0.copy_from_slice(plain.map_err(|_| KeyError::Refused)?);
        Ok(key)
    }
}

/// The encryption keys of a site. The active one wraps the data keys of new objects; the others only unwrap
/// what they wrapped before.
#[derive(Clone)]
pub struct KeyRing {
    active: KeyId,
    /// The fingerprint of the active key.
    fingerprint: KeyFingerprint,
    keys: BTreeMap<KeyId, Arc<RingKey>>,
}

/// A key of the ring, with its fingerprint.
struct RingKey {
    wraps: WrappingKey,
    fingerprint: KeyFingerprint,
}

impl RingKey {
    fn new(id: KeyId, key: &[u8; KEY_BYTES]) -> Result<Self, KeyError> {
        Ok(Self { wraps: WrappingKey::new(key)?, fingerprint: KeyFingerprint::of(id, key) })
    }
}

impl KeyRing {
    /// A ring of one key, which is active.
    ///
    /// # Errors
    /// `Cipher`.
    pub fn new(active: KeyId, key: &[u8; KEY_BYTES]) -> Result<Self, KeyError> {
        let key = RingKey::new(active, key)?;
        Ok(Self { active, fingerprint: key.fingerprint, keys: BTreeMap::from([(active, Arc::new(key))]) })
    }

    /// Adds a key that only unwraps.
    pub(crate) fn with(mut self, id: KeyId, key: &[u8; KEY_BYTES]) -> Result<Self, KeyError> {
        self.keys.insert(id, Arc::new(RingKey::new(id, key)?));
        Ok(self)
    }

    /// The ring of a site whose operator has configured no keys.
    pub(crate) fn of_site_keys(site_keys: &SiteKeyRing) -> Result<Self, KeyError> {
        let (active, key) = site_keys.for_objects();
        Self::new(active, key)?.with_site_keys(site_keys)
    }

    /// Replaces the keys that come from site keys, and goes on with the operator's active key if there is one.
    pub(crate) fn with_site_keys(mut self, site_keys: &SiteKeyRing) -> Result<Self, KeyError> {
        self.keys.retain(|id, _| !id.is_of_site_key());
        let (active, key) = site_keys.for_objects();
        if self.active.is_of_site_key() {
            (self.active, self.fingerprint) = (active, KeyFingerprint::of(active, key));
        }
        let mut keys = site_keys.formerly_for_objects().chain([(active, key)]);
        keys.try_fold(self, |ring, (id, key)| ring.with(id, key))
    }

    /// The number of the active key.
    pub fn active(&self) -> KeyId {
        self.active
    }

    /// The numbers of all keys, in order.
    pub fn ids(&self) -> impl Iterator<Item = KeyId> {
        self.keys.keys().copied()
    }

    /// The number and the fingerprint of the active key.
    pub(crate) fn active_key(&self) -> (KeyId, KeyFingerprint) {
        (self.active, self.fingerprint)
    }

    /// The number and the fingerprint of each key, in order.
    pub fn fingerprints(&self) -> impl Iterator<Item = (KeyId, KeyFingerprint)> {
        self.keys.iter().map(|(id, key)| (*id, key.fingerprint))
    }

    /// Wraps a data key by the active key.
    ///
    /// # Errors
    /// `Entropy`, `Cipher`.
    pub fn wrap(
        &self,
        data_key: &DataKey,
        context: KeyContext<'_>,
        entropy: &dyn Entropy,
    ) -> Result<WrappedKey, KeyError> {
        let key = self.key(self.active)?;
        let sealed = key.wrap(data_key, &context.associated_data(SITE_PURPOSE), entropy)?;
        Ok(WrappedKey { key: self.active, sealed })
    }

    /// Unwraps a data key by the key of the ring that wrapped it.
    ///
    /// # Errors
    /// `UnknownKey`, `Refused`.
    pub fn unwrap(&self, wrapped: &WrappedKey, context: KeyContext<'_>) -> Result<DataKey, KeyError> {
        self.key(wrapped.key)?.unwrap(&wrapped.sealed, &context.associated_data(SITE_PURPOSE))
    }

    /// Wraps a data key anew, by the active key. Returns `None` if that key wraps it already.
    ///
    /// # Errors
    /// Those of [`KeyRing::unwrap`] and [`KeyRing::wrap`].
    pub fn rewrap(
        &self,
        wrapped: &WrappedKey,
        context: KeyContext<'_>,
        entropy: &dyn Entropy,
    ) -> Result<Option<WrappedKey>, KeyError> {
        if wrapped.key == self.active {
            return Ok(None);
        }
        self.wrap(&self.unwrap(wrapped, context)?, context, entropy).map(Some)
    }

    fn key(&self, id: KeyId) -> Result<&WrappingKey, KeyError> {
        self.keys.get(&id).map(|key| &key.wraps).ok_or(KeyError::UnknownKey(id))
    }
}

impl fmt::Debug for KeyRing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ids: Vec<_> = self.ids().collect();
        f.debug_struct("KeyRing").field("active", &self.active).field("ids", &ids).finish_non_exhaustive()
    }
}

/// The key that a customer sends with each request for an object (SSE-C). It is never stored. What is stored
/// is the object's data key, wrapped by this key, and no other key unwraps it.
pub struct CustomerKey(WrappingKey);

impl CustomerKey {
    /// The key of a request.
    ///
    /// # Errors
    /// `Cipher`.
    pub fn new(key: &[u8; KEY_BYTES]) -> Result<Self, KeyError> {
        WrappingKey::new(key).map(Self)
    }

    /// Wraps a data key.
    ///
    /// # Errors
    /// `Entropy`, `Cipher`.
    pub fn wrap(
        &self,
        data_key: &DataKey,
        context: KeyContext<'_>,
        entropy: &dyn Entropy,
    ) -> Result<SealedKey, KeyError> {
        self.0.wrap(data_key, &context.associated_data(CUSTOMER_PURPOSE), entropy)
    }

    /// The inverse of [`CustomerKey::wrap`].
    ///
    /// # Errors
    /// `Refused`: most likely another key than the object was stored with.
    pub fn unwrap(&self, sealed: &SealedKey, context: KeyContext<'_>) -> Result<DataKey, KeyError> {
        self.0.unwrap(sealed, &context.associated_data(CUSTOMER_PURPOSE))
    }
}

impl fmt::Debug for CustomerKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("CustomerKey")
    }
}

#[cfg(test)]
#[path = "keys_tests.rs"]
mod tests;

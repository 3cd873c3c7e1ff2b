//! The site keys, which encrypt the secrets and small bodies that are stored in the metadata.

use std::collections::BTreeMap;

use mucura_runtime::Entropy;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};

use crate::encryption::{KeyFingerprint, KeyId};
use crate::error::StoreError;

/// The context in which BLAKE3 derives the key that wraps the data keys of objects
/// (`docs/formats/encryption.md`).
const OBJECTS_CONTEXT: &str = "mucura 2026-11 site key that wraps the keys of objects";

/// The number of the second key that a site gets, and the least of those that come later. Operators number the keys in
/// their key files below it.
pub const SITE_KEYS_FROM: u32 = 4_000_000_001;

/// Encrypts what must not stand in the metadata log as plaintext: inline bodies, and the secrets of access
/// keys and webhooks. It uses AES-256-GCM with one key that all nodes of a site have. A random nonce stands
/// before the ciphertext.
pub struct SiteKey {
    seals: LessSafeKey,
    /// The key that wraps the data keys of objects. It is derived from the site key.
    for_objects: [u8; 32],
}

impl SiteKey {
    /// The key of a site.
    ///
    /// # Errors
    /// `Internal`: the cipher does not take the key.
    pub fn new(key: &[u8; 32]) -> Result<Self, StoreError> {
        let for_objects = blake3::derive_key(OBJECTS_CONTEXT, key);
        let key =
            UnboundKey::new(&AES_256_GCM, key).map_err(|_| StoreError::internal("site key not accepted"))?;
        Ok(Self { seals: LessSafeKey::new(key), for_objects })
    }

    /// Encrypts `plain`. It can be decrypted only with the same `purpose`.
    ///
    /// # Errors
    /// `Internal`: no randomness, or far too long.
    pub fn seal(&self, purpose: &[u8], plain: &[u8], entropy: &dyn Entropy) -> Result<Vec<u8>, StoreError> {
        let mut nonce = [0; NONCE_LEN];
        entropy.fill(&mut nonce).map_err(StoreError::internal)?;
        let mut sealed = plain.to_vec();
        self.seals
            .seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::from(purpose), &mut sealed)
            .map_err(|_| StoreError::internal("encryption failed"))?;
        let mut out = Vec::with_capacity(NONCE_LEN + sealed.len());
        out.extend_from_slice(&nonce);
        out.append(&mut sealed);
        Ok(out)
    }

    /// Tells the key from others without revealing it.
    pub fn fingerprint(&self, number: u32) -> String {
        KeyFingerprint::of(KeyId(number), &self.for_objects).to_string()
    }

    /// The inverse of [`SiteKey::seal`].
    ///
    /// # Errors
    /// `Internal`: damaged, sealed by another key, or for another purpose.
    pub fn open(&self, purpose: &[u8], sealed: &[u8]) -> Result<Vec<u8>, StoreError> {
        let failed = || {
            StoreError::internal(
                "data cannot be decrypted: it is corrupt, or was encrypted with another site key",
            )
        };
        let (nonce, cipher) = sealed.split_at_checked(NONCE_LEN).ok_or_else(failed)?;
        let nonce = Nonce::try_assume_unique_for_key(nonce).map_err(|_| failed())?;
        let mut bytes = cipher.to_vec();
        let len =
            self.seals.open_in_place(nonce, Aad::from(purpose), &mut bytes).map_err(|_| failed())?.len();
        bytes.truncate(len);
        Ok(bytes)
    }
}

/// The site keys that a node has. The active one encrypts; the others decrypt what they encrypted before.
pub struct SiteKeyRing {
    number: KeyId,
    active: SiteKey,
    others: BTreeMap<KeyId, SiteKey>,
}

impl SiteKeyRing {
    /// Makes a ring of keys by their numbers. The first key of a site has the number 0, later ones have numbers from
    /// [`SITE_KEYS_FROM`] on.
    ///
    /// # Errors
    /// `Internal`: the cipher does not take a key, or the active one is missing.
    pub fn new(active: u32, keys: &BTreeMap<u32, [u8; 32]>) -> Result<Self, StoreError> {
        let key = keys.get(&active).ok_or_else(|| StoreError::internal("the active site key is missing"))?;
        let others = keys.iter().filter(|(number, _)| **number != active);
        let others = others.map(|(number, key)| Ok((KeyId(*number), SiteKey::new(key)?)));
        let others = others.collect::<Result<_, StoreError>>()?;
        Ok(Self { number: KeyId(active), active: SiteKey::new(key)?, others })
    }

    /// Encrypts with the active key, as [`SiteKey::seal`] does.
    ///
    /// # Errors
    /// `Internal`.
    pub fn seal(&self, purpose: &[u8], plain: &[u8], entropy: &dyn Entropy) -> Result<Vec<u8>, StoreError> {
        self.active.seal(purpose, plain, entropy)
    }

    /// Decrypts with the key that encrypted, which is found by trying.
    ///
    /// # Errors
    /// As [`SiteKey::open`].
    pub fn open(&self, purpose: &[u8], sealed: &[u8]) -> Result<Vec<u8>, StoreError> {
        let with_another = |error| {
            let mut others = self.others.values().rev();
            others.find_map(|key| key.open(purpose, sealed).ok()).ok_or(error)
        };
        self.active.open(purpose, sealed).or_else(with_another)
    }

    /// The key that wraps the data keys of objects, where operators configured no other.
    pub(crate) fn for_objects(&self) -> (KeyId, &[u8; 32]) {
        (self.number, &self.active.for_objects)
    }

    /// The keys that have wrapped the data keys of objects before.
    pub(crate) fn formerly_for_objects(&self) -> impl Iterator<Item = (KeyId, &[u8; 32])> {
        self.others.iter().map(|(number, key)| (*number, &key.for_objects))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use mucura_runtime::OsEntropy;

    #[test]
    fn only_what_was_sealed_for_the_purpose_opens() {
        let key = SiteKey::new(&[7; 32]).unwrap();
        let sealed = key.seal(b"body", b"hello", &OsEntropy).unwrap();
        assert_eq!(key.open(b"body", &sealed).unwrap(), b"hello");
        assert!(key.open(b"secret", &sealed).is_err());
        assert!(SiteKey::new(&[8; 32]).unwrap().open(b"body", &sealed).is_err());
        for at in 0..sealed.len() {
            let mut damaged = sealed.clone();
            damaged[at] ^= 1;
            assert!(key.open(b"body", &damaged).is_err());
            assert!(key.open(b"body", &sealed[..at]).is_err());
        }
        assert_ne!(key.seal(b"body", b"hello", &OsEntropy).unwrap(), sealed);
    }

    #[test]
    fn a_ring_encrypts_with_one_key_and_decrypts_with_all() {
        let keys = BTreeMap::from([(0, [7; 32]), (SITE_KEYS_FROM, [8; 32])]);
        let before = SiteKeyRing::new(0, &keys).unwrap();
        let after = SiteKeyRing::new(SITE_KEYS_FROM, &keys).unwrap();
        for ring in [&before, &after] {
            let sealed = ring.seal(b"body", b"hello", &OsEntropy).unwrap();
            for other in [&before, &after] {
                assert_eq!(other.open(b"body", &sealed).unwrap(), b"hello");
                assert!(other.open(b"secret", &sealed).is_err());
            }
        }
        let sealed = after.seal(b"body", b"hello", &OsEntropy).unwrap();
        assert!(SiteKey::new(&[7; 32]).unwrap().open(b"body", &sealed).is_err());
        assert!(SiteKeyRing::new(5, &keys).is_err());
    }
}

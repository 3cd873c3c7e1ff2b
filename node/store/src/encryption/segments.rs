//! Encrypts and decrypts the segments of one body.

use mucura_runtime::Entropy;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use zeroize::Zeroizing;

use crate::encryption::keys::{DataKey, KeyError};
use crate::encryption::layout::{SEALED_SEGMENT_BYTES, SealedLayout, TAG_BYTES};

/// The context in which BLAKE3 (`derive_key`) derives the keys of bodies.
const BODY_KEY_CONTEXT: &str = "mucura 2026-11-23 object body segments 1";

/// The random bytes that, with the data key of the object, give the key of one body. By them each part of an
/// object has a key of its own. The salt is stored in the record of the body, and is not secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BodySalt(pub [u8; 16]);

impl BodySalt {
    /// A new, random salt. Every body must have its own.
    ///
    /// # Errors
    /// The machine has no randomness to give.
    pub fn random(entropy: &dyn Entropy) -> Result<Self, KeyError> {
        let mut salt = [0; 16];
        entropy.fill(&mut salt)?;
        Ok(Self(salt))
    }
}

/// The key of one body.
pub struct BodyKey(LessSafeKey);

impl BodyKey {
    /// The key of the body with this salt.
    ///
    /// # Errors
    /// `Cipher`.
    pub fn derive(data_key: &DataKey, salt: BodySalt) -> Result<Self, KeyError> {
        let mut hasher = blake3::Hasher::new_derive_key(BODY_KEY_CONTEXT);
        hasher.update(data_key.bytes()).update(&salt.0);
        let key = Zeroizing::new(<[u8; 32]>::from(hasher.finalize()));
        let unbound = UnboundKey::new(&AES_256_GCM, &key[..]);
        Ok(Self(LessSafeKey::new(unbound.map_err(|_| KeyError::Cipher)?)))
    }

    /// Encrypts segments in place. The first in `memory` has the number `first`. `last` is the number of the
    /// last segment of the body, if `memory` has it. The segments lie there as they are stored, with room for
    /// their tags.
    pub(super) fn seal(&self, first: u64, last: Option<u64>, memory: &mut [u8]) -> Result<(), SegmentFault> {
        for (number, segment) in (first..).zip(memory.chunks_mut(SEALED_SEGMENT_BYTES)) {
            let fault = SegmentFault { number };
            let plain = segment.len().checked_sub(TAG_BYTES).ok_or(fault)?;
            let (plain, room) = segment.split_at_mut(plain);
            let tag =
                self.0.seal_in_place_separate_tag(nonce(number, last == Some(number)), Aad::empty(), plain);
            room.copy_from_slice(tag.map_err(|_| fault)?.as_ref());
        }
        Ok(())
    }

    /// Decrypts whole segments in place. The first in `memory` has the number `first`. Afterwards the
    /// plaintext of each is where its ciphertext was.
    pub(super) fn open(
        &self,
        layout: SealedLayout,
        first: u64,
        memory: &mut [u8],
    ) -> Result<(), SegmentFault> {
        for (number, segment) in (first..).zip(memory.chunks_mut(SEALED_SEGMENT_BYTES)) {
            self.0
                .open_in_place(nonce(number, layout.is_last(number)), Aad::empty(), segment)
                .map_err(|_| SegmentFault { number })?;
        }
        Ok(())
    }
}

/// A segment is damaged, was encrypted with another key, or is not at its place.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "segment {number} of an object cannot be decrypted: it is corrupt, or was encrypted with another key"
)]
pub(super) struct SegmentFault {
    number: u64,
}

/// The nonce of a segment: its number, and whether it is the last. So a segment can be decrypted only at its
/// own place. A body that was cut off is noticed, because its new last segment was not encrypted as the last.
fn nonce(number: u64, is_last: bool) -> Nonce {
    let mut bytes = [0; NONCE_LEN];
    bytes[3..11].copy_from_slice(&number.to_be_bytes());
    bytes[11] = u8::from(is_last);
    Nonce::assume_unique_for_key(bytes)
}

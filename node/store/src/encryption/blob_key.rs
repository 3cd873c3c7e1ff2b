//! Encrypts the blobs of back ends. A blob has the segments of an encrypted body (`docs/formats/encryption.md`).

use mucura_types::{ChunkId, MIB};
use zeroize::Zeroizing;

use super::keys::{DataKey, KeyId};
use super::layout::{SEALED_SEGMENT_BYTES, SEGMENT_BYTES, SealedLayout, SealedSpan, TAG_BYTES};
use super::sealed::SiteKeyRing;
use super::segments::{BodyKey, BodySalt};
use crate::error::StoreError;

const BLOB_KEY_CONTEXT: &str = "mucura 2026-12-29 blob of a back end 1";

/// The key of one blob. Under another name, the blob cannot be decrypted.
pub(crate) struct BlobKey(BodyKey);

impl BlobKey {
    /// The most bytes that must be read to decrypt the first segment of a blob of unknown length.
    pub(crate) const PROBE_BYTES: u64 = SEALED_SEGMENT_BYTES as u64 + 1;

    pub(crate) fn derive(
        ring: &SiteKeyRing,
        site_key: u32,
        blob: ChunkId,
        salt: [u8; 16],
    ) -> Result<Self, StoreError> {
        let mut keys = std::iter::once(ring.for_objects()).chain(ring.formerly_for_objects());
        let (_, key) =
            keys.find(|(id, _)| *id == KeyId(site_key)).ok_or(StoreError::NoKey { number: site_key })?;
        let mut hasher = blake3::Hasher::new_derive_key(BLOB_KEY_CONTEXT);
        let derived =
            Zeroizing::new(<[u8; 32]>::from(hasher.update(key).update(&blob.to_bytes()).finalize()));
        let key = DataKey::received(&derived[..]).and_then(|key| BodyKey::derive(&key, BodySalt(salt)));
        key.map(Self).map_err(StoreError::internal)
    }

    /// How many bytes encryption adds to a plaintext of this length.
    pub(crate) fn overhead(len: usize) -> usize {
        len.div_ceil(SEGMENT_BYTES) * TAG_BYTES
    }

    /// Encrypts a whole blob in place. It must not be empty.
    pub(crate) fn seal(&self, mut memory: Vec<u8>) -> Result<Vec<u8>, StoreError> {
        let (len, segments) = (memory.len(), memory.len().div_ceil(SEGMENT_BYTES));
        memory.resize(len + Self::overhead(len), 0);
        for segment in (1..segments).rev() {
            let start = segment * SEGMENT_BYTES;
            memory.copy_within(start..len.min(start + SEGMENT_BYTES), segment * SEALED_SEGMENT_BYTES);
        }
        self.0.seal(0, (segments as u64).checked_sub(1), &mut memory).map_err(StoreError::internal)?;
        Ok(memory)
    }

    /// Decrypts the bytes [`SealedSpan::sealed`] into pieces of at most 1 MiB. `None` if they are not authentic.
    pub(crate) fn open(&self, span: &SealedSpan, mut sealed: Vec<u8>) -> Option<Vec<Vec<u8>>> {
        let range = span.sealed();
        if sealed.len() as u64 != range.end - range.start {
            return None;
        }
        self.0.open(span.layout, span.segments.start, &mut sealed).ok()?;
        let mut pieces: Vec<Vec<u8>> = Vec::new();
        for (number, segment) in span.segments.clone().zip(sealed.chunks(SEALED_SEGMENT_BYTES)) {
            let plain = span.layout.plain_range(number);
            let (start, end) = (span.plain.start.max(plain.start), span.plain.end.min(plain.end));
            let wanted = segment
                .get(usize::try_from(start - plain.start).ok()?..usize::try_from(end - plain.start).ok()?)?;
            if pieces.last().is_none_or(|piece| piece.len() + wanted.len() > MIB) {
                pieces.push(Vec::with_capacity(usize::try_from(span.plain.end - start).ok()?.min(MIB)));
            }
            pieces.last_mut()?.extend_from_slice(wanted);
        }
        Some(pieces)
    }

    /// Decrypts the first segment, given the first [`BlobKey::PROBE_BYTES`] of the blob.
    pub(crate) fn open_first_segment(&self, mut sealed: Vec<u8>) -> Option<Vec<u8>> {
        let layout = SealedLayout::of_plain(sealed.len().checked_sub(TAG_BYTES)? as u64)?;
        sealed.truncate(SEALED_SEGMENT_BYTES);
        self.open(&layout.span(layout.plain_range(0))?, sealed)?.pop()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn key(number: u32, salt: u8) -> BlobKey {
        let ring = SiteKeyRing::new(0, &[(0, [7; 32])].into()).unwrap();
        BlobKey::derive(&ring, 0, ChunkId { number, ..ChunkId::default() }, [salt; 16]).unwrap()
    }

    fn cut(sealed: &[u8], span: &SealedSpan) -> Vec<u8> {
        let range = span.sealed();
        sealed[usize::try_from(range.start).unwrap()..usize::try_from(range.end).unwrap()].to_vec()
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(48))]
        #[test]
        fn a_range_is_returned_only_if_its_segments_are_authentic(
            len in prop_oneof![1..1_300_000_usize, Just(SEGMENT_BYTES), Just(SEGMENT_BYTES + 1)],
            ends in any::<[prop::sample::Index; 3]>(),
        ) {
            let plain: Vec<u8> = (0..len).map(|index| (index % 251).to_le_bytes()[0]).collect();
            let sealed = key(0, 0).seal(plain.clone()).unwrap();
            let (a, b) = (ends[0].index(len), ends[1].index(len));
            let range = a.min(b)..a.max(b) + 1;
            let span = SealedLayout::of_plain(len as u64).unwrap().span(range.start as u64..range.end as u64).unwrap();
            let read = cut(&sealed, &span);
            prop_assert!(key(0, 0).open(&span, read.clone()).unwrap().concat() == plain[range]);
            let first = sealed[..sealed.len().min(SEALED_SEGMENT_BYTES + 1)].to_vec();
            prop_assert!(key(0, 0).open_first_segment(first).unwrap() == plain[..len.min(SEGMENT_BYTES)]);

            let mut flipped = read.clone();
            flipped[ends[2].index(read.len())] ^= 1;
            prop_assert!(key(0, 0).open(&span, flipped).is_none());
            prop_assert!(key(0, 0).open(&span, read[..read.len() - 1].to_vec()).is_none());
            prop_assert!(key(1, 0).open(&span, read.clone()).is_none(), "the blob of another piece");
            prop_assert!(key(0, 1).open(&span, read).is_none(), "the blob of another attempt");
        }
    }
}

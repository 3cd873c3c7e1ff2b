//! A hash over all rows that is updated with each write.

use serde::{Deserialize, Serialize};

use crate::state_store::StoreError;

/// A hash over a set of rows that does not depend on their order: the sum of
/// the hashes of the rows. Each write updates it, so it is always known. If a
/// row is lost, stale or changed, the sum differs. It protects against damage
/// and bugs, not against forgery.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RowDigest([u64; 4]);

impl RowDigest {
    /// Adds a row.
    pub(crate) fn add(&mut self, key: &[u8], value: &[u8]) {
        self.step(key, value, u64::wrapping_add);
    }

    /// Removes a row.
    pub(crate) fn remove(&mut self, key: &[u8], value: &[u8]) {
        self.step(key, value, u64::wrapping_sub);
    }

    /// Fails if this digest, computed from the rows of a store, is not the `expected` one.
    pub(crate) fn compare_with(self, expected: Self) -> Result<(), StoreError> {
        match self == expected {
            true => Ok(()),
            false => Err(StoreError::Bad("the records do not match their digest".into())),
        }
    }

    /// The digest as bytes, for comparison.
    pub(crate) fn to_bytes(self) -> [u8; 32] {
        let mut bytes = [0; 32];
        for (lane, number) in bytes.as_chunks_mut().0.iter_mut().zip(self.0) {
            *lane = number.to_be_bytes();
        }
        bytes
    }

    fn step(&mut self, key: &[u8], value: &[u8], step: fn(u64, u64) -> u64) {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&(key.len() as u64).to_be_bytes());
        hasher.update(key);
        hasher.update(value);
        let hash = hasher.finalize();
        for (lane, bytes) in self.0.iter_mut().zip(hash.as_bytes().as_chunks().0) {
            *lane = step(*lane, u64::from_be_bytes(*bytes));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn order_and_detours_do_not_matter_but_rows_do(
            rows in proptest::collection::btree_map(any::<Vec<u8>>(), any::<Vec<u8>>(), 1..20),
            other in any::<(Vec<u8>, Vec<u8>)>(),
        ) {
            let (mut there, mut back) = (RowDigest::default(), RowDigest::default());
            rows.iter().for_each(|(k, v)| there.add(k, v));
            back.add(&other.0, &other.1);
            rows.iter().rev().for_each(|(k, v)| back.add(k, v));
            prop_assert_ne!(there, back);
            back.remove(&other.0, &other.1);
            prop_assert_eq!(there, back);
            let (key, value) = rows.iter().next().unwrap();
            back.remove(key, value);
            prop_assert_ne!(there, back);
            back.add(key, &[&value[..], b"x"].concat());
            prop_assert_ne!(there, back);
        }
    }

    #[test]
    fn a_digest_keeps_its_bytes_for_ever() {
        let mut digest = RowDigest::default();
        digest.add(b"key", b"value");
        let expected = blake3::hash(b"\0\0\0\0\0\0\0\x03keyvalue");
        assert_eq!(digest.to_bytes(), *expected.as_bytes());
    }
}

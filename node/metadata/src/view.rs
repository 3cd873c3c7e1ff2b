//! How the state machine reads rows, whatever store holds them.

use std::collections::BTreeMap;
use std::ops::{Bound, ControlFlow};

use bytes::Bytes;

/// Rows could not be read; the store below says why.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("metadata records cannot be read: {detail}")]
pub struct ViewError {
    pub detail: String,
}

/// The ordered rows of one Raft group, all as of one index of the log.
pub trait View {
    /// The value of a row.
    ///
    /// # Errors
    /// The store cannot be read.
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, ViewError>;

    /// Visits the rows from `from` (inclusive) to `to` (exclusive) in order,
    /// until `visit` breaks off.
    ///
    /// # Errors
    /// The store cannot be read.
    fn scan(
        &self,
        from: &[u8],
        to: &[u8],
        visit: &mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<(), ViewError>;

    /// Announces that the first `max` records of a range are about to be read many times. Only a
    /// [`ReadCache`](crate::ReadCache) acts on it.
    fn prefetch(&self, _from: &[u8], _to: &[u8], _max: usize) -> Result<(), ViewError> {
        Ok(())
    }
}

/// Rows in memory, for tests and simulations.
impl View for BTreeMap<Bytes, Bytes> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, ViewError> {
        Ok(self.get(key).cloned())
    }

    fn scan(
        &self,
        from: &[u8],
        to: &[u8],
        visit: &mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<(), ViewError> {
        // The map would panic at a range that ends before it begins.
        if from < to {
            let range = (Bound::Included(from), Bound::Excluded(to));
            for (key, value) in self.range::<[u8], _>(range) {
                if visit(key, value).is_break() {
                    break;
                }
            }
        }
        Ok(())
    }
}

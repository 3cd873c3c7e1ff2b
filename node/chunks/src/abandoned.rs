//! The writes of a drive that broke off.

use std::sync::{Arc, Mutex, PoisonError};

use crate::shard::ShardName;

/// The names of shards whose writers were dropped unfinished, and whose files are still to be removed. Clones share
/// the list. It outlives a drive that fails, for the drive to be rid of these files when it is opened again: the
/// system may show bytes of them that never reached the disk.
#[derive(Clone, Debug, Default)]
pub struct AbandonedWrites(Arc<Mutex<Vec<ShardName>>>);

impl AbandonedWrites {
    pub(crate) fn push(&self, shard: ShardName) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).push(shard);
    }

    pub(crate) fn names(&self) -> Vec<ShardName> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(crate) fn take(&self) -> Vec<ShardName> {
        std::mem::take(&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

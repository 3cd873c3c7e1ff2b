//! Keeps a shard from being removed while it is restored. Otherwise a move could find its shard on the drive, and report
//! it as arrived just before it is removed as a leftover.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};

use mucura_types::DriveId;

use crate::shards::ShardRef;

#[derive(Default)]
pub(super) struct Claims(Mutex<BTreeSet<(DriveId, ShardRef)>>);

/// Ends when it is dropped.
pub(super) struct Claim<'a> {
    claims: &'a Claims,
    key: (DriveId, ShardRef),
}

impl Claims {
    /// Returns none if another task has the shard.
    pub(super) fn try_claim(&self, drive: DriveId, shard: ShardRef) -> Option<Claim<'_>> {
        let is_free = self.all().insert((drive, shard));
        is_free.then(|| Claim { claims: self, key: (drive, shard) })
    }

    fn all(&self) -> MutexGuard<'_, BTreeSet<(DriveId, ShardRef)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Claim<'_> {
    fn drop(&mut self) {
        self.claims.all().remove(&self.key);
    }
}

//! Versions that were removed, and can be restored.

use bytes::Bytes;
use mucura_types::{Order, Timestamp};
use serde::{Deserialize, Serialize};

use crate::record::VersionRecord;

/// A removed version. Its bytes stay with it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrashedVersion {
    pub removed: Timestamp,
    pub version: VersionRecord,
}

impl TrashedVersion {
    /// Whether the version was a conflict: nobody may have looked at it.
    pub fn was_conflict(&self) -> bool {
        self.version.merge.as_ref().is_some_and(|state| state.is_conflict)
    }
}

/// A place in the trash of a bucket, which is in order of key, then last removed first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrashPlace {
    pub key: Bytes,
    /// The change that removed the version, or the last one of this site before another site removed it.
    pub change: u64,
    pub order: Order,
}

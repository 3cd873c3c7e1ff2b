//! The records of pools, classes, back ends, blobs and moves.

use bytes::Bytes;
use mucura_types::{BackendId, BucketId, Endpoint, Order, Profile, Timestamp, WriteId};
use serde::{Deserialize, Serialize};

use super::EXTERNAL_BYTES_MIN;
use crate::record::VersionRecord;

/// Exists once an operator has used a pool, a class, a back end or re-encoding.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlacementRecord {
    /// Counts the changes after which stored bodies may have to move.
    pub changes: u64,
    /// The erasure code to which an operator is having the data of unplaced classes re-encoded.
    pub reencoding: Option<Profile>,
    pub last_backend: BackendId,
}

/// The pool of a drive or of a placement table, unless that is the default pool.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct PoolName(pub String);

/// Where this site stores the objects of a storage class.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ClassTarget {
    Drives {
        pool: String,
        profile: Profile,
    },
    Backend {
        backend: BackendId,
        /// Whether locked versions go there too, although the back end's administrator could delete them.
        takes_locked: bool,
    },
}

impl ClassTarget {
    /// Whether a version of this class belongs there at `now`. Otherwise it belongs in the default pool.
    pub fn takes(&self, version: &VersionRecord, now: Timestamp) -> bool {
        match self {
            Self::Drives { .. } => true,
            Self::Backend { takes_locked, .. } => {
                version.summary.size >= EXTERNAL_BYTES_MIN
                    && (*takes_locked || version.attributes.lock.allows_deletion(now, false))
            }
        }
    }

    pub fn destination(&self) -> Destination {
        match self {
            Self::Drives { .. } => Destination::Drives,
            Self::Backend { backend, .. } => Destination::Backend(*backend),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackendRecord {
    pub name: String,
    pub endpoint: Endpoint,
    /// The secret key or password, encrypted with the site key. It is empty for a directory.
    pub sealed_secret: Bytes,
    /// Whether an operator has declared that the back end will not come back. All its blobs then count as lost.
    pub is_given_up: bool,
}

/// One stored copy of a body: the chunks of a write on the drives, or its blobs on a back end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BodyCopy {
    pub write: WriteId,
    pub backend: Option<BackendId>,
}

/// Where a body is now. The key has the write that first stored it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MovedBody {
    pub copy: BodyCopy,
    /// The number of stored bytes.
    pub size: u64,
}

/// A piece of a body that is one encrypted object on a back end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BlobRecord {
    /// How many bytes of the body come before the piece.
    pub start: u64,
    pub len: u32,
    /// How many bytes of the blob's plaintext come before the piece.
    pub header_len: u32,
    /// The number of the site key from which the blob's key is derived.
    pub site_key: u32,
    pub salt: [u8; 16],
}

/// The blobs of a back end, including garbage.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BlobSum {
    pub blobs: u64,
    pub bytes: u64,
    /// Blobs that were missing or corrupt when they were last read.
    pub damaged: u64,
    /// Those of the damaged blobs that count as lost.
    pub lost: u64,
}

/// Marks a blob that was missing or corrupt when it was last read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BlobDamage {
    pub since: Timestamp,
    pub is_lost: bool,
}

/// The blobs of a write that are to be deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BlobGarbage {
    pub backend: BackendId,
    /// When their body was moved away; 0 if it was deleted, and its grace period is over.
    pub since: Timestamp,
    pub write: WriteId,
}

/// Each destination has its own queue, so that a back end that is down holds up no other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Destination {
    Drives,
    Backend(BackendId),
}

/// A version in the queue of the mover. It may be in the trash.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct MoveKey {
    pub destination: Destination,
    pub bucket: BucketId,
    pub key: Bytes,
    pub order: Order,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueuedMove {
    pub bytes: u64,
    /// Whether the version was written for a back end, and waits on the drives. These make up the backlog.
    pub is_new: bool,
    /// The site's last change when the version was queued. If it is queued again during its move, it stays queued.
    pub change: u64,
}

/// The versions in the queue of one destination.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MoveSum {
    pub versions: u64,
    pub bytes: u64,
    /// The bytes of those that are new.
    pub backlog_bytes: u64,
}

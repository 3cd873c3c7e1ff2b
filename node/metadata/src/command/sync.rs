//! Commands for sync clients and network drives.

use bytes::Bytes;
use mucura_types::{BucketId, Order, UserId};
use serde::{Deserialize, Serialize};

use super::declaration::commands;
use super::{CompleteUpload, PutObject};
use crate::merge::Dot;
use crate::record::Attributes;
use crate::reply_type::{CompletedUpload, StoredVersion};
use crate::sync::chunked::{self, ChunkedUpload};
use crate::sync::conflicts::{self, Loser};
use crate::sync::locks::{self, DavLock};
use crate::sync::{put_locally, set_mtime};

commands! {
    pub enum SyncCommand {
        PutLocally {
            number: 123, since: 12, reply: StoredVersion,
            stores_data: true,
            decide: |c, cx| put_locally(c, cx),
        }
        SetMtime {
            number: 124, since: 12, reply: (),
            decide: |c, cx| set_mtime(c, cx),
        }
        NameChunks {
            number: 125, since: 12, reply: (),
            decide: |c, cx| chunked::name(&c.0, cx.rows),
        }
        CompleteChunks {
            number: 126, since: 12, reply: CompletedUpload,
            stores_data: true,
            decide: |c, cx| chunked::complete(c, cx),
        }
        AbortChunks {
            number: 127, since: 12, reply: (),
            decide: |c, cx| chunked::abort(&c.0, cx.stamps, cx.rows),
        }
        PutDavLock {
            number: 128, since: 12, reply: (),
            decide: |c, cx| locks::put(c, (&Bytes::new(), &[]), cx.stamps, cx.rows),
        }
        RemoveDavLocks {
            number: 129, since: 12, reply: (),
            decide: |c, cx| locks::remove(c, cx.stamps, cx.rows),
        }
        SettleConflict {
            number: 130, since: 12, reply: (),
            decide: |c, cx| conflicts::settle(c, cx),
        }
        PutDavLockV2 {
            number: 142, since: 15, reply: (),
            decide: |c, cx| locks::put(&c.put, (&c.requester, &c.ignored), cx.stamps, cx.rows),
        }
    }
}

/// Adds a version. This site decides the condition, even if it is not the bucket's home site.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PutLocally {
    pub put: PutObject,
    /// As in [`super::PutMovedObject`].
    pub file: Option<Dot>,
}

/// Sets the modification time of a file.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SetMtime {
    pub bucket: BucketId,
    pub key: Bytes,
    /// The version that must be current. It gets a new order.
    pub version: Order,
    pub seconds: u32,
}

/// Makes a multipart upload a chunked one. It is rejected with `PreconditionFailed` if the name is in use.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NameChunks(pub ChunkedUpload);

/// Makes a file of a chunked upload. This site decides the condition.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CompleteChunks {
    pub upload: ChunkedUpload,
    /// Its bucket and key are the destination.
    pub complete: CompleteUpload,
    pub owner: UserId,
    /// They include the upload's data key, wrapped for the destination.
    pub attributes: Attributes,
}

/// Discards a chunked upload, and frees its name.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AbortChunks(pub ChunkedUpload);

/// Grants a WebDAV lock. It is rejected with `Locked` if another lock excludes it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PutDavLock {
    pub bucket: BucketId,
    pub lock: DavLock,
    /// Whether the lock must be held already, and only gets a new expiry time.
    pub is_refresh: bool,
}

/// As [`PutDavLock`], with the requester of the lock.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PutDavLockV2 {
    pub put: PutDavLock,
    pub requester: Bytes,
    /// The tokens of the locks whose holders may not write at this path.
    pub ignored: Vec<[u8; 16]>,
}

/// Releases WebDAV locks.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RemoveDavLocks {
    pub bucket: BucketId,
    pub tokens: Vec<[u8; 16]>,
}

/// Takes the loser of a conflict off the queue, and renames it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SettleConflict {
    pub loser: Loser,
    /// A key without any version. With `None`, the loser stays an older version of its key.
    pub to: Option<Bytes>,
    /// As in [`super::RenameVersion`].
    pub wrapped_key: Option<Bytes>,
}

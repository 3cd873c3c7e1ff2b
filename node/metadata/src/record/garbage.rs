//! Items of the list of bytes that are to be removed.

use mucura_types::{BucketId, HybridTime, SessionId, SiteId, WriteId};
use serde::{Deserialize, Serialize};

/// How soon garbage may go.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[repr(u8)]
pub enum GarbageClass {
    /// No client ever saw it: it may go at once.
    AtOnce = 0,
    /// It was part of a visible version: it may go after the grace period, so that running reads can finish.
    AfterGrace = 1,
    /// The record of a completed upload: it may go after the time in which a repeated Complete must get the
    /// same answer.
    Tombstone = 2,
    /// The old copy of a body that was moved: it may go after some minutes. From format version 7.
    Moved = 3,
}

/// What is to be removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Garbage {
    /// The body of one write, wherever it is stored.
    Write(WriteId),
    /// The parts of an upload, each with its chunks.
    Upload(WriteId),
    /// The record of a completed upload.
    Completed(WriteId),
    /// All that is left of a removed bucket.
    Bucket(BucketId),
    /// The users, access keys and buckets of a site that is linked no more.
    Site(SiteId),
    /// The chunks of a write whose body is stored elsewhere now. From format version 7.
    Copy(WriteId),
}

impl Garbage {
    /// The write whose shards are removed with this item.
    pub fn chunks(self) -> Option<WriteId> {
        match self {
            Self::Write(write) | Self::Copy(write) => Some(write),
            Self::Upload(_) | Self::Completed(_) | Self::Bucket(_) | Self::Site(_) => None,
        }
    }

    /// The id of the write or the upload. That of a bucket or a site is one that no write has.
    pub fn id(self) -> WriteId {
        match self {
            // The number of a site is less than that of any bucket.
            Self::Site(site) => WriteId { session: SessionId(0), counter: site.0.into() },
            Self::Bucket(bucket) => WriteId { session: SessionId(0), counter: bucket.0 },
            Self::Write(id) | Self::Copy(id) | Self::Upload(id) | Self::Completed(id) => id,
        }
    }
}

/// One row of the list of garbage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GarbageItem {
    pub class: GarbageClass,
    /// When it became garbage.
    pub since: HybridTime,
    pub garbage: Garbage,
}

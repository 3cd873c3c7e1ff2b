//! The record of a site that was rebuilt after all of its nodes had lost their metadata.

use std::collections::BTreeSet;

use bytes::Bytes;
use mucura_types::{BucketId, DriveId, Order, SessionId, Timestamp};
use serde::{Deserialize, Serialize};

/// How a site was rebuilt from a copy of its metadata, or rolled back to one, and how far it has searched its drives since.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RebuildRecord {
    pub begun: Timestamp,
    /// When the copy was written last. What was changed between this time and the loss may be lacking.
    pub copied: Timestamp,
    /// Sessions with lower numbers were opened before the metadata was lost.
    pub sessions_from: SessionId,
    /// The last session that the copy knew, and those that were open then. What was written in others is known, or was removed
    /// before the copy.
    pub last_session: SessionId,
    pub open_sessions: BTreeSet<SessionId>,
    /// Drives with these numbers may have joined after the copy. The site gives none of them.
    pub late_drives: BTreeSet<DriveId>,
    /// When it was known where all shards are; none: it is not known yet.
    pub compared: Option<Timestamp>,
    /// When also all newer objects were back that could be; none: they are not yet.
    pub searched: Option<Timestamp>,
    /// When an operator ended the hold. From then on, shards that the metadata does not know are garbage.
    pub ended: Option<Timestamp>,
    pub found: FoundShards,
}

impl RebuildRecord {
    /// A rebuild reserves numbers for drives, and a rollback does not. After a rollback, `copied` is only a lower bound.
    pub fn is_rollback(&self) -> bool {
        self.late_drives.is_empty() && self.last_session == SessionId::default()
    }

    /// Whether the copy may lack what was written in this session.
    pub fn may_lack(&self, session: SessionId) -> bool {
        session < self.sessions_from && (session > self.last_session || self.open_sessions.contains(&session))
    }

    /// Whether a version was written after a found object that was written then. What the copy had was not.
    pub(crate) fn is_newer(&self, order: Order, modified: Timestamp, written: Timestamp) -> bool {
        let is_since = order.time.timestamp() >= self.begun || modified >= self.begun;
        is_since && modified >= written
    }
}

/// An object that the report on a rebuilt site names.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct FoundObject {
    pub what: FoundWhat,
    pub bucket: BucketId,
    pub key: Bytes,
}

/// What became of an object when its site was rebuilt.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum FoundWhat {
    /// It was written after the copy, and is there again.
    CameBack,
    /// Too few of its shards are left to read it.
    Lost,
    /// It was written after the copy, and the drives do not say enough to bring it back.
    Unknown,
}

/// What the drives had that the copy did not say.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoundShards {
    /// Chunks that had shards on other drives.
    pub moved: u64,
    /// Chunks of which too few shards are left to read them.
    pub lost: u64,
    /// Objects that were written after the copy, and came back.
    pub objects: u64,
    /// Bodies written after the copy of which the drives do not say enough to bring them back.
    pub unknown: u64,
}

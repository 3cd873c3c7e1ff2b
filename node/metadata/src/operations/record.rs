//! The records of an operation.

use std::fmt;

use bytes::Bytes;
use mucura_types::{BucketId, HybridTime, NodeId, Timestamp, UserId};
use serde::{Deserialize, Serialize};

const SKIPS_NAMED_MAX: usize = 20;
const SKIPS_BYTES_MAX: usize = 8 << 10;

/// Unique within a site. Its high bits are the time of the request, so that IDs sort by age.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct OperationId(pub u64);

impl OperationId {
    pub fn new(now: Timestamp, random: u32) -> Self {
        Self(now.0 << 20 | u64::from(random >> 12))
    }

    pub fn parse(text: &str) -> Option<Self> {
        u64::from_str_radix(text.trim(), 16).ok().map(Self)
    }
}

impl fmt::Display for OperationId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Action {
    Move,
    Copy,
    /// Versions with a later time than this one stay.
    Delete {
        through: HybridTime,
        spares: Spares,
    },
    /// Only what was removed at or after `since` comes back.
    Restore {
        since: Timestamp,
        scope: RestoreScope,
    },
}

/// Which other files a deletion leaves in place.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Spares {
    Nothing,
    /// Those that a sync client cannot list, or that arrived after the time through which it has all files.
    Unseen {
        known_through: Option<Timestamp>,
    },
}

/// The front end at which an operation was requested.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Via {
    Api,
    Drive,
    Sync,
}

impl Via {
    pub fn of_protocol(is_sync: bool) -> Self {
        if is_sync { Self::Sync } else { Self::Drive }
    }
}

/// What the entries of a restore stand for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RestoreScope {
    /// The deleted files at these paths, or in these folders.
    Paths,
    /// The deleted files whose keys begin with them.
    Prefixes,
    /// The same, and also files that were overwritten or renamed.
    PrefixesWithReplaced,
}

/// A selected file or folder. The path of a folder ends with a slash.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    pub from: String,
    /// Empty unless it is moved or copied.
    pub to: String,
    /// Whether it replaces a file at `to`. In an undo, the file that it has replaced at `from` comes back.
    pub replaces: bool,
}

/// The entries are stored apart from their operation, in as many records as they need.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EntryPage(pub Vec<Entry>);

/// The files that a plan has counted, without the objects that only mark folders.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Total {
    pub files: u64,
    pub bytes: u64,
    /// Whether the plan has stopped counting.
    pub is_partial: bool,
}

/// The operation that another one reverses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Undone {
    pub id: OperationId,
    pub started: Timestamp,
}

/// What an operation is to do. It never changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Task {
    pub action: Action,
    pub author: UserId,
    pub via: Via,
    pub source: BucketId,
    /// The same as the source, unless files are moved or copied to another bucket.
    pub destination: BucketId,
    /// The first entry, which stands for all in listings.
    pub first: Entry,
    pub entries: u32,
    pub pages: u32,
    pub total: Total,
    pub undoes: Option<Undone>,
}

impl Task {
    /// The buckets whose contents change.
    pub fn changed_buckets(&self) -> Vec<BucketId> {
        match self.action == Action::Move && self.source != self.destination {
            true => vec![self.source, self.destination],
            false => vec![self.destination],
        }
    }
}

/// For whom an operation acts, and what they have agreed to. The state machine does not read it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OperationGrant {
    /// As in [`crate::rename::FolderRename`].
    pub requester: Bytes,
    /// Hashes of the new readers that the plan has shown; `None` if no plan was confirmed.
    pub readers: Option<Vec<u64>>,
}

/// Where an operation goes on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Position {
    pub page: u32,
    /// The index of the entry in its page.
    pub entry: u32,
    /// The last key that was handled, or the continuation token of a restore. It is empty at the start of an entry.
    pub after: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum State {
    /// Only this many pages of entries are stored so far.
    Preparing(u32),
    Running,
    /// It can be resumed or undone.
    Stopped(StopReason),
    Done,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StopReason {
    Requested,
    /// The credential that began it was revoked.
    Revoked,
    Quota,
    /// The destination has readers that the plan did not show.
    NewReaders,
    /// A bucket is gone, or the requester can no longer use a folder.
    Denied,
    /// A page has failed for too long.
    Failed,
}

/// Why a file was left as it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SkipReason {
    NameTaken,
    /// It was written or renamed after the plan, or after the operation that is being undone.
    Changed,
    Denied,
    /// Its data is lost, or has not arrived from another site.
    Unreadable,
    CustomerKey,
    NewReaders,
    /// The site has rejected the change for another reason.
    Rejected,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Skip {
    pub key: String,
    pub reason: SkipReason,
}

/// The number of skipped files, and the first of them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Skips {
    pub count: u64,
    pub first: Vec<Skip>,
}

impl Skips {
    pub fn add(&mut self, key: &str, reason: SkipReason) {
        self.count = self.count.saturating_add(1);
        let bytes: usize = self.first.iter().map(|skip| skip.key.len()).sum();
        if self.first.len() < SKIPS_NAMED_MAX && bytes + key.len() <= SKIPS_BYTES_MAX {
            self.first.push(Skip { key: key.to_owned(), reason });
        }
    }

    pub fn append(&mut self, other: &Self) {
        let count = self.count.saturating_add(other.count);
        other.first.iter().for_each(|skip| self.add(&skip.key, skip.reason));
        self.count = count;
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Operation {
    pub id: OperationId,
    pub task: Task,
    pub state: State,
    pub started: Timestamp,
    /// The time of its last change, or of the last heartbeat of its node.
    pub updated: Timestamp,
    /// The node that works on it.
    pub node: NodeId,
    pub position: Position,
    /// The files that are done.
    pub files: u64,
    /// The size of the files that it has written.
    pub bytes: u64,
    pub skips: Skips,
    pub undone_by: Option<OperationId>,
}

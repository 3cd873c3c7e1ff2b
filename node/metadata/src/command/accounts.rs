//! Commands about account entries.

use bytes::Bytes;
use mucura_types::{BucketId, SiteId, Timestamp, UserId};
use serde::{Deserialize, Serialize};

use super::declaration::commands;
use super::{CreateBucket, CreateKey, DeleteKey, SetKeyEnabled};
use crate::accounts::{self, BucketSettings, EntryId, EntryPage, Kind, Value};
use crate::record::Replication;

commands! {
    pub enum AccountCommand {
        ChangeAccounts {
            number: 80, since: 3, reply: (),
            content_since: |c| c.steps.iter().map(AccountStep::since).max().unwrap_or(0),
            decide: |c, cx| accounts::change(c, cx),
        }
        TakeEntries {
            number: 81, since: 3, reply: (),
            content_since: |c| c.page.entries.iter().map(|entry| entry.id.kind.since()).max().unwrap_or(0),
            decide: |c, cx| accounts::take(c, cx.stamps, cx.rows),
        }
    }
}

/// Executes all steps or none. It is rejected with `OutOfTurn` if an entry that it writes or depends on has
/// changed since the sender read it; the sender then reads again.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ChangeAccounts {
    /// The number of the site's last change when the sender read the entries.
    pub read_at: u64,
    /// No entry of these subjects and kinds may have been written since, as when the sender counted them.
    pub unchanged: Vec<(UserId, Kind)>,
    pub steps: Vec<AccountStep>,
}

/// One step of [`ChangeAccounts`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum AccountStep {
    Put(PutEntry),
    /// Removes an entry at this site without telling others, unless it has changed meanwhile.
    Drop(EntryId),
    /// Creates a user or a group without an access key.
    CreateUser {
        id: UserId,
        name: String,
        email: String,
    },
    CreateKey(CreateKey),
    DeleteKey(DeleteKey),
    SetKeyEnabled(SetKeyEnabled),
    CreateBucket {
        bucket: CreateBucket,
        replication: Option<Replication>,
    },
    /// Makes another user or a group the owner of a bucket and of all objects in it.
    GiveBucket {
        bucket: BucketId,
        owner: UserId,
    },
    /// Gives its first settings to a bucket that an earlier step has created.
    SetUpBucket {
        name: String,
        settings: BucketSettings,
        lifecycle: Bytes,
    },
    /// Puts a share or link back in force that has ended with its folder or file.
    ReinstateShare {
        subject: UserId,
        name: String,
    },
    SetEmail {
        user: UserId,
        email: String,
    },
    /// Lets an ended or suspended share open what is now at this path.
    ResumeShare {
        subject: UserId,
        name: String,
        path: String,
    },
    /// Counts files of other users that a computer is about to delete in one mount.
    CountDeletions {
        user: UserId,
        access_key: String,
        mount: String,
        count: accounts::computer::DeletionCount,
    },
    /// Like [`Self::CountDeletions`], for files that lie under the prefix `folder`.
    CountDeletionsIn {
        user: UserId,
        access_key: String,
        mount: String,
        folder: String,
        count: accounts::computer::DeletionCount,
    },
}

impl AccountStep {
    fn since(&self) -> u32 {
        match self {
            Self::Put(PutEntry { id, .. }) | Self::Drop(id) => id.kind.since(),
            Self::SetEmail { .. } => accounts::AREA_FORMAT_VERSION,
            Self::SetUpBucket { .. } => Kind::BucketSettings.since(),
            Self::CountDeletions { .. } | Self::CountDeletionsIn { .. } => Kind::ComputerDeletions.since(),
            Self::ResumeShare { .. } => Kind::ShareAnchor.since(),
            Self::ReinstateShare { .. } => Kind::SharePlace.since(),
            _ => accounts::FORMAT_VERSION,
        }
    }
}

/// Writes or deletes an entry.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PutEntry {
    pub id: EntryId,
    /// `None` deletes the entry, which must exist.
    pub value: Option<Value>,
    pub sealed_secret: Bytes,
    pub keep_until: Option<Timestamp>,
}

/// Applies the entries that another site has sent.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TakeEntries {
    pub from: SiteId,
    pub page: EntryPage,
}

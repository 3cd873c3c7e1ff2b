//! What a site remembers about the computers that use one access key at the sync endpoint.
//!
//! A key may serve several computers, so these entries say what was offered, never what has arrived.

use std::collections::{BTreeMap, BTreeSet};

use mucura_types::{BucketId, Timestamp, UserId};
use serde::{Deserialize, Serialize};

use super::decide::put_own;
use super::entry::{EntryId, Kind};
use super::query::entry;
use super::value::Value;
use crate::folders::FolderId;
use crate::overlay::Overlay;
use crate::query::Found;
use crate::site_clock::Stamps;

const COUNT_PERIOD_MS: u64 = 3_600_000;
/// How many files of other users a computer may delete in one period.
pub const DELETED_FILES_MAX: u64 = 100;
/// From this many files on, a computer may delete at most half of a mount in one period.
const PROTECTED_FILES_MIN: u64 = 10;
/// Bounds the size of an entry. A longer prefix is replaced by that of a folder above it.
const FOLDER_BYTES_MAX: usize = 100;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Computer {
    /// The data fingerprint at the last listing of a sync client; `None` before the first.
    pub fingerprint: Option<String>,
    /// Whether a sync client has been shown a personal bucket.
    pub has_personal: bool,
    /// Whether the key may have synchronised before the site kept these entries.
    pub is_older_than_entries: bool,
    pub recovery: Option<Recovery>,
    /// When the desktop client last listed a subfolder or transferred a file, up to a minute before.
    pub last_transfer: Option<Timestamp>,
    pub refusal: Option<Refusal>,
    pub outdated_ids: Vec<OutdatedIds>,
}

/// The time after a loss in which a computer must upload what the site lacks, instead of deleting it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recovery {
    pub begun: Timestamp,
    pub until: Timestamp,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refusal {
    pub at: Timestamp,
    /// The path in the user's tree.
    pub path: String,
    pub message: String,
}

/// The computer has moved a folder whose ids changed on the way, and learns the new ones only from its next listing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutdatedIds {
    pub bucket: BucketId,
    pub moved: Timestamp,
    pub listed: Option<Timestamp>,
}

/// How far a desktop client has been asked whether it follows the renames of folders. All times are those of renames.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RenameChecks {
    /// Later renames are offered for a check.
    pub checked_through: Timestamp,
    pub offered_through: Timestamp,
    /// The newest comes first.
    pub unfollowed: Vec<UnfollowedRenames>,
}

/// A period that begins and ends with a rename which the computer has not followed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnfollowedRenames {
    pub bucket: BucketId,
    pub first: Timestamp,
    pub last: Timestamp,
}

/// An entry of `Shared/` as it was last offered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OfferedMount {
    pub name: String,
    /// `None` if only the computer knows the folder, because the site has lost its share.
    pub place: Option<MountPlace>,
    /// When it was first offered. The computer does not learn the names of folders that were removed before.
    pub since: Timestamp,
    /// Whether the user has chosen not to have it on this computer.
    pub is_hidden: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MountPlace {
    /// Identifies the bucket with the share that opens it, if any.
    pub source: String,
    pub bucket: BucketId,
    pub prefix: String,
    pub folder: Option<FolderId>,
}

/// The files of other users that a computer has deleted or tried to delete.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Deletions {
    pub since: Timestamp,
    /// By the id of the mount.
    pub counts: BTreeMap<String, DeletionCount>,
    pub decision: Option<DeletionDecision>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeletionCount {
    pub files: u64,
    /// The most files that the mount has had at any of these deletions.
    pub out_of: u64,
}

/// What the user has decided about a mass deletion.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeletionDecision {
    pub is_allowed: bool,
    pub mounts: BTreeSet<String>,
    pub until: Timestamp,
}

impl Deletions {
    /// Whether further deletions wait for a decision. Time alone never ends that.
    pub fn is_held(&self) -> bool {
        let total = self.counts.values().map(|count| count.files).fold(0, u64::saturating_add);
        let is_most = |it: &DeletionCount| it.out_of >= PROTECTED_FILES_MIN && it.files > it.out_of / 2;
        total > DELETED_FILES_MAX || self.counts.values().any(is_most)
    }

    /// The decision that applies to a mount now.
    pub fn decision_on(&self, mount: &str, now: Timestamp) -> Option<&DeletionDecision> {
        self.decision.as_ref().filter(|decision| now < decision.until && decision.mounts.contains(mount))
    }
}

/// [`Deletions`] with the folders that they were in. The maps go from the id of a mount to a prefix, and a mount that is
/// missing from one stands for all of its folders.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScopedDeletions {
    pub totals: Deletions,
    /// The folder that contains the counted files.
    pub counted: BTreeMap<String, String>,
    /// The folder that the decision is about.
    pub decided: BTreeMap<String, String>,
    /// `None` if the decision also covers files that arrived after it.
    pub decided_at: Option<Timestamp>,
}

impl ScopedDeletions {
    /// Reads an entry of the kind [`Kind::ComputerDeletions`], which has two forms.
    pub fn from_value(value: Option<Value>) -> Self {
        match value {
            Some(Value::ScopedDeletions(deletions)) => *deletions,
            Some(Value::ComputerDeletions(totals)) => Self { totals: *totals, ..Self::default() },
            _ => Self::default(),
        }
    }

    /// The shorter of the two forms that holds everything.
    pub fn into_value(self) -> Value {
        if self.counted.is_empty() && self.decided.is_empty() && self.decided_at.is_none() {
            Value::ComputerDeletions(Box::new(self.totals))
        } else {
            Value::ScopedDeletions(Box::new(self))
        }
    }

    /// The folder that contains the files counted in a mount, if there are any.
    pub fn counted_folder(&self, mount: &str) -> Option<&str> {
        self.totals.counts.contains_key(mount).then(|| self.counted.get(mount).map_or("", String::as_str))
    }

    /// The folder that the user's permission for a mount covers, if one is in force.
    pub fn allowed_folder(&self, mount: &str, now: Timestamp) -> Option<&str> {
        let is_allowed = self.totals.decision_on(mount, now)?.is_allowed;
        is_allowed.then(|| self.decided.get(mount).map_or("", String::as_str))
    }

    /// If the user has allowed deletions in this folder, returns when. Files that arrived later are not covered.
    pub fn allowed_at(&self, mount: &str, folder: &str, now: Timestamp) -> Option<Timestamp> {
        folder.starts_with(self.allowed_folder(mount, now)?).then(|| self.decided_at.unwrap_or(now))
    }
}

/// The prefix of the deepest folder that contains both prefixes and is short enough to be stored.
pub fn common_folder(first: &str, second: &str) -> String {
    let pairs = first.bytes().zip(second.bytes()).take(FOLDER_BYTES_MAX).take_while(|(a, b)| a == b);
    let last_slash = pairs.enumerate().filter(|(_, (byte, _))| *byte == b'/').last();
    last_slash.and_then(|(index, _)| first.get(..=index)).unwrap_or_default().to_owned()
}

/// Adds to the count in the state machine, so that parallel deletions do not have to retry.
pub(super) fn count_deletions(
    (user, access_key): (UserId, &str),
    (mount, folder, added): (&str, &str, DeletionCount),
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Found<()> {
    let (id, now) =
        (EntryId::new(stamps.site(), user, Kind::ComputerDeletions, access_key), stamps.timestamp());
    let mut deletions = ScopedDeletions::from_value(entry(rows, id)?.and_then(|entry| entry.record.value));
    let is_held = deletions.totals.is_held();
    if added.files == 0
        || (is_held && deletions.counted_folder(mount).is_none_or(|it| folder.starts_with(it)))
    {
        return Ok(());
    }
    if !is_held && now.since_ms(deletions.totals.since) > COUNT_PERIOD_MS {
        (deletions.totals.since, deletions.totals.counts) = (now, BTreeMap::new());
        deletions.counted.clear();
    }
    let widened = common_folder(deletions.counted_folder(mount).unwrap_or(folder), folder);
    deletions.counted.insert(mount.to_owned(), widened);
    deletions.counted.retain(|_, prefix| !prefix.is_empty());
    // A client repeats the deletions that are held, so these only widen the folder.
    if !is_held {
        let count = deletions.totals.counts.entry(mount.to_owned()).or_default();
        count.files = count.files.saturating_add(added.files);
        count.out_of = count.out_of.max(added.out_of);
    }
    put_own(user, access_key, (deletions.into_value(), now.0), stamps, rows)
}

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

/// Adds to the count in the state machine, so that parallel deletions do not have to retry.
pub(super) fn count_deletions(
    (user, access_key): (UserId, &str),
    (mount, added): (&str, DeletionCount),
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Found<()> {
    let (id, now) =
        (EntryId::new(stamps.site(), user, Kind::ComputerDeletions, access_key), stamps.timestamp());
    let mut deletions = match entry(rows, id)?.and_then(|entry| entry.record.value) {
        Some(Value::ComputerDeletions(deletions)) => *deletions,
        _ => Deletions::default(),
    };
    if deletions.is_held() || added.files == 0 {
        return Ok(());
    }
    if now.since_ms(deletions.since) > COUNT_PERIOD_MS {
        (deletions.since, deletions.counts) = (now, BTreeMap::new());
    }
    let count = deletions.counts.entry(mount.to_owned()).or_default();
    (count.files, count.out_of) = (count.files.saturating_add(added.files), count.out_of.max(added.out_of));
    put_own(user, access_key, (Value::ComputerDeletions(Box::new(deletions)), now.0), stamps, rows)
}

//! How far sites are behind each other, and what they have taken from each other.

use std::collections::{BTreeMap, BTreeSet};

use mucura_types::{SiteId, Timestamp};
use serde::{Deserialize, Serialize};

/// Versions of a bucket that a site knows, and whose bytes it does not have yet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MissingBytes {
    pub versions: u64,
    pub bytes: u64,
    /// Since when the first of them is missing.
    pub since: Timestamp,
}

/// What a site has taken from another one, since the two were linked.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exchanged {
    /// Versions that came, delete markers among them.
    pub versions: u64,
    /// The bytes of these.
    pub bytes: u64,
    /// Versions that were removed because the other site had removed them.
    pub removed: u64,
    /// Versions that were replaced by somebody who had not seen them. They are kept.
    pub conflicts: u64,
    /// Versions that one site had removed, and that stay because the other one had changed them meanwhile.
    pub kept: u64,
}

impl Exchanged {
    /// What was taken since an earlier moment.
    #[must_use]
    pub fn since(self, earlier: Self) -> Self {
        Self {
            versions: self.versions.saturating_sub(earlier.versions),
            bytes: self.bytes.saturating_sub(earlier.bytes),
            removed: self.removed.saturating_sub(earlier.removed),
            conflicts: self.conflicts.saturating_sub(earlier.conflicts),
            kept: self.kept.saturating_sub(earlier.kept),
        }
    }

    pub(crate) fn add(&mut self, more: Self) {
        self.versions += more.versions;
        self.bytes += more.bytes;
        self.removed += more.removed;
        self.conflicts += more.conflicts;
        self.kept += more.kept;
    }
}

/// How the exchange with another site goes on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExchangeRecord {
    /// What this site has taken.
    pub taken: Exchanged,
    /// When both sites last had all changes of each other; 0: never so far.
    pub in_step: Timestamp,
    /// What this site had taken by then.
    pub taken_then: Exchanged,
    /// What the other site had taken by then.
    pub given_then: Exchanged,
}

/// What two sites exchanged after they could not for a while.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReturnReport {
    pub site: SiteId,
    /// When both sites last had all changes of each other before.
    pub from: Timestamp,
    /// When they had them again.
    pub until: Timestamp,
    /// What this site took meanwhile.
    pub taken: Exchanged,
    /// What the other site took meanwhile.
    pub given: Exchanged,
}

/// Counts the keys that deletions at other sites have emptied, so that a mistake there does not empty the bucket here.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Brake {
    /// Since when they are counted.
    pub since: Timestamp,
    /// The keys that were deleted or lost a version since then.
    pub emptied: u64,
    /// The sites whose changes wait until an operator has looked, each with the time since when.
    pub held: BTreeMap<SiteId, Timestamp>,
    /// Until then all deletions pass, because an operator said so.
    pub released_until: Timestamp,
}

/// How a site gets back what it has lost, because it was set back to an old state.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecoveryRecord {
    /// The last change before those that the site may lack.
    pub last: u64,
    /// The site may lack what it did itself up to this change.
    pub through: u64,
    /// The sites whose copies of this one's users, access keys and buckets have not been taken back yet.
    pub pending: BTreeSet<SiteId>,
    /// The last change of this site that was in a copy which was taken back.
    pub taken_back: u64,
    /// The site from which that copy was.
    pub taken_from: Option<SiteId>,
    /// The sites that took this one for lost, and managed its users.
    pub managed_by: BTreeSet<SiteId>,
    /// Whether only access keys are disabled by what others know, because one of them was no peer of this site meanwhile.
    pub only_revokes: bool,
}

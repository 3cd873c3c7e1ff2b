//! Decides which action is due for each version, from its place among the versions of its key.

use bytes::Bytes;
use mucura_metadata::{ListedVersion, Noncurrent, VersionId, VersionRecord};
use mucura_s3_wire::config::lifecycle::{
    LifecycleAction, LifecycleConfiguration, VersionFacts, VersionStanding,
};
use mucura_s3_wire::config::tagging::{TagSet, Tagged};
use mucura_types::{Order, Timestamp};

use crate::upkeep::lifecycle::due_action::{Action, DueAction};
use crate::upkeep::lifecycle::page::Look;
use crate::upkeep::lifecycle::place::NewerVersions;

/// The storage class of versions whose record names none.
const STANDARD: &str = "STANDARD";
/// The most newer versions that a rule can keep (S3, `NewerNoncurrentVersions`).
pub(super) const NEWER_MAX: usize = 100;

/// A walk over versions in order of key, then newest first. It remembers the newer versions of the key that
/// it is at.
pub(super) struct Walk {
    look: Look,
    key: Option<WalkedKey>,
    /// How many versions of the key this page found due to be deleted. They still exist when an older one is
    /// deleted, as the oldest goes first.
    going: usize,
}

/// The key that a walk over versions is at.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct WalkedKey {
    pub(super) key: Bytes,
    /// The last version visited: the next newer one of the version that follows.
    pub(super) last: Order,
    pub(super) newer: NewerVersions,
}

impl Walk {
    /// Begins at a new key, or continues within `key`.
    pub(super) fn new(look: Look, key: Option<WalkedKey>) -> Self {
        Self { look, key, going: 0 }
    }

    pub(super) fn key(&self) -> Option<&WalkedKey> {
        self.key.as_ref()
    }

    /// Returns what is due for the next version. `following` is the version after that, of whatever key.
    pub(super) fn step(
        &mut self,
        rules: &LifecycleConfiguration,
        listed: &ListedVersion<VersionRecord>,
        following: Option<&ListedVersion<VersionRecord>>,
    ) -> Option<DueAction> {
        let has_older = following.is_some_and(|following| following.key == listed.key);
        let standing = self.standing(listed, has_older);
        let due_action = self.due_action(rules, listed, standing);
        let goes = due_action
            .as_ref()
            .is_some_and(|due_action| matches!(due_action.action, Action::ExpireVersion { .. }));
        let counts = matches!(standing, VersionStanding::Noncurrent { .. }) && !goes;
        let before = self.key.take().filter(|walked| walked.key == listed.key);
        if before.is_none() {
            self.going = 0;
        }
        self.going += usize::from(goes);
        let newer = before.map(|walked| walked.newer);
        self.key = Some(WalkedKey {
            key: listed.key.clone(),
            last: listed.order,
            newer: NewerVersions {
                modified: listed.version.arrived(),
                stays: newer.filter(|_| goes).map_or(listed.order, |newer| newer.stays),
                noncurrent: newer.map_or(0, |newer| newer.noncurrent).saturating_add(u32::from(counts)),
            },
        });
        due_action
    }

    fn standing(&self, listed: &ListedVersion<VersionRecord>, has_older: bool) -> VersionStanding {
        let is_marker = listed.version.summary.delete_marker;
        match &self.key {
            Some(walked) if walked.key == listed.key => VersionStanding::Noncurrent {
                since_ms: walked.newer.modified.0,
                newer: walked.newer.noncurrent,
                is_marker,
            },
            _ if is_marker => VersionStanding::CurrentMarker { is_only_version: !has_older },
            _ => VersionStanding::Current,
        }
    }

    fn due_action(
        &self,
        rules: &LifecycleConfiguration,
        listed: &ListedVersion<VersionRecord>,
        standing: VersionStanding,
    ) -> Option<DueAction> {
        let (summary, attributes) = (&listed.version.summary, &listed.version.attributes);
        let class = summary.storage_class.as_deref().unwrap_or(STANDARD);
        let tags = TagSet::from_pairs(attributes.tags.iter().cloned(), Tagged::Object).unwrap_or_default();
        let facts = VersionFacts {
            key: std::str::from_utf8(&listed.key).ok()?,
            size: summary.size,
            tags: &tags,
            storage_class: if summary.delete_marker { "" } else { class },
            modified_ms: summary.modified.0,
            standing,
        };
        let (at, now) = (listed.order, Timestamp(self.look.now_ms));
        let id = if summary.null { VersionId::Null } else { VersionId::At(at) };
        let plan = rules.action_on(&facts, self.look.now_ms, self.look.day)?;
        let action = match plan.action {
            LifecycleAction::Expire => Action::Expire { at },
            // Object lock protects the version, so the metadata would refuse to delete it, in every pass.
            LifecycleAction::ExpireVersion if !attributes.lock.allows_deletion(now, false) => return None,
            LifecycleAction::ExpireVersion => {
                let keep = usize::try_from(plan.keep_newer).ok()?;
                let newer = if keep == 0 { 0 } else { u8::try_from(keep + self.going).ok()? };
                let successor = self.key.as_ref()?.last;
                Action::ExpireVersion { id, is: Noncurrent { at, successor, newer } }
            }
            LifecycleAction::RemoveDeleteMarker => Action::RemoveMarker { id, at },
            LifecycleAction::TransitionTo(class) => {
                let to = Some(class).filter(|class| *class != STANDARD).map(str::to_owned);
                Action::Transition { id, at, from: summary.storage_class.clone(), to }
            }
        };
        let tags = plan.tags.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        Some(DueAction { key: listed.key.clone(), action, tags })
    }
}

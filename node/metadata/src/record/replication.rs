//! The records by which sites merge what they did to the versions of a bucket.

use std::collections::BTreeSet;

use bytes::Bytes;
use mucura_types::{Order, SiteId, Timestamp, WriteId};
use serde::{Deserialize, Serialize};

use crate::merge::{Context, Dot, Dots};
use crate::record::{Brake, Lock, MissingBytes, VersionRecord};

/// The most sites that share a bucket.
pub(crate) const SITES_MAX: usize = 16;

/// Which sites have a bucket, and where it may be changed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replication {
    /// All sites that have the bucket, in order of their numbers. Every two of them exchange their changes.
    pub sites: Vec<SiteId>,
    /// The site that changes the settings of the bucket, and decides what needs one decider.
    pub home: SiteId,
    /// Counts the homes that the bucket has had. Of two sites that both take themselves for the home, the later one counts.
    pub epoch: u64,
    pub writes: WritingSites,
    /// How many keys other sites may delete or overwrite within ten minutes, before an operator is asked. A twentieth of
    /// the objects may always go.
    pub deletions_max: u64,
}

/// Where clients may write and delete the objects of a bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WritingSites {
    /// At its home alone. The other sites serve reads.
    Home,
    Any,
    /// At its home alone. Others may still have changes from before that are not there.
    Returning {
        /// Whether clients could write anywhere before.
        writes_anywhere: bool,
    },
    /// Not at its home, until another site has all that was written there and becomes the next home.
    Moving {
        /// Whether the other sites go on taking writes.
        writes_anywhere: bool,
    },
}

impl WritingSites {
    /// Where clients could write before a move of the home began that was interrupted.
    pub fn without_move(self) -> Self {
        match self {
            Self::Moving { writes_anywhere: true } => Self::Any,
            Self::Moving { writes_anywhere: false } => Self::Home,
            settled => settled,
        }
    }
}

impl Replication {
    /// Whether `site` shares the bucket with another one.
    pub fn includes(&self, site: SiteId) -> bool {
        self.sites.contains(&site) && self.has_peers()
    }

    /// Whether this is to replace what a site knows of the same bucket, though that is its own.
    pub(crate) fn is_later_than(&self, other: &Self) -> bool {
        (self.epoch, self.home) > (other.epoch, other.home)
    }

    /// Whether this is a read-only copy that its home site no longer updates.
    pub fn is_detached(&self) -> bool {
        !self.sites.contains(&self.home)
    }

    /// Whether more than one site has the bucket.
    pub fn has_peers(&self) -> bool {
        self.sites.len() > 1
    }
}

/// What was done to a version since it was made, as far as sites need it to merge their changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MergeState {
    /// The version exists while it has a dot. Each has the lock that its change gave the version.
    pub dots: Dots<Lock>,
    /// When the tags were set last.
    pub tags: Order,
    /// When the access control list was set last.
    pub acl: Order,
    /// When the storage class was set last.
    pub storage_class: Order,
    /// Whether the version was written as `null`, and a newer one has that id now. It was kept because the
    /// writer of the newer one had not seen it.
    pub is_conflict: bool,
}

impl VersionRecord {
    /// What was done to the version of this order.
    pub fn merge_state(&self, order: Order) -> MergeState {
        self.merge.as_deref().cloned().unwrap_or_else(|| MergeState {
            dots: Dots::one(Dot::of(order), self.attributes.lock),
            tags: order,
            acl: order,
            storage_class: order,
            is_conflict: false,
        })
    }

    /// Replaces what was done to the version, and gives it the lock that follows from it.
    pub(crate) fn set_merge_state(&mut self, order: Order, state: MergeState) {
        let locks = state.dots.iter().map(|(_, lock)| *lock);
        self.attributes.lock = locks.fold(Lock::default(), Lock::stricter);
        self.merge = None;
        // Most versions are never changed, so they need not say so.
        if self.merge_state(order) != state {
            self.merge = Some(Box::new(state));
        }
    }

    /// Whether the version was written while its bucket kept no versions: the next such write replaces it.
    pub(crate) fn is_replaceable(&self) -> bool {
        self.summary.null || self.merge.as_ref().is_some_and(|state| state.is_conflict)
    }
}

/// What a site has taken of the changes of a bucket, and what it still tells others.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScopeRecord {
    /// Up to which change of each other site all were taken.
    pub context: Context,
    /// The feed holds the site's own changes after this one.
    pub trimmed: u64,
    /// The comparison with another site that is under way.
    pub comparison: Option<ComparisonRecord>,
    /// Whether the bucket is gone, and its versions are being removed. Until then it cannot be shared again: the sites
    /// would take the versions that are gone already for deleted ones.
    pub is_leftover: bool,
    /// This site had the bucket before and removed its copy, so it may lack what it did itself up to this change. 0: it
    /// lacks nothing, as it has compared the bucket since.
    pub lost_through: u64,
    /// The sites with which the bucket is to be compared until it lacks nothing; empty: any one will do.
    pub to_compare: BTreeSet<SiteId>,
    pub brake: Brake,
}

/// How far a site has compared a bucket with another site. Until the end it takes changes of the bucket from that
/// site alone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ComparisonRecord {
    pub with: SiteId,
    /// What the other site had taken when it sent the first page.
    pub floor: Context,
    /// The changes of the other site were taken up to this one.
    pub through: u64,
    /// The next page begins here.
    pub next: VersionPlace,
}

/// A place among the versions of a bucket, which are in order of key, then newest first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct VersionPlace {
    pub key: Bytes,
    pub order: Order,
}

/// A version whose bytes are at another site and have not come yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MissingBody {
    pub key: Bytes,
    pub order: Order,
    /// The id under which the parts are stored that have come already; none: no part has.
    pub upload: Option<WriteId>,
    pub bytes: u64,
    /// When this site heard of the version.
    pub since: Timestamp,
    /// Whether no site that shares the bucket has the bytes. Only the one that made the version may still come back with them.
    pub is_given_up: bool,
}

/// What another site said last that it has of a bucket.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Acknowledged {
    /// Up to which change of each site it has taken all.
    pub context: Context,
    /// Up to which change of this site it has all bytes, too.
    pub whole: u64,
    /// The versions whose bytes it lacks, whoever made them; none: it has all bytes.
    pub missing: Option<MissingBytes>,
    /// Whether it still compares the bucket, so that it lacks more than it knows.
    pub is_comparing: bool,
}

/// A version as one site tells it another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SentVersion {
    pub key: Bytes,
    pub order: Order,
    /// The dots that the change ended.
    pub ended: Vec<Dot>,
    /// The version as it is by now, which may be after later changes; none if it is gone.
    pub version: Option<VersionRecord>,
    /// Whether only a lifecycle rule touched it, or a rename removed it. Neither counts as a mass deletion.
    pub by_rule: bool,
}

//! Tells for each version which sites have stored its data.
//!
//! A peer's acknowledgement covers all changes up to one number. Its [`Gaps`] list the exceptions: the versions whose data
//! it still lacks, and those that it can no longer read.
//!
//! Invariant: a version that a bounded list leaves out never counts as stored because of that.

mod damage;
mod gaps;
mod summary;

use std::collections::BTreeSet;

use mucura_types::{BucketId, Order, SiteId};

pub use self::damage::{DamagedBody, damaged_bodies, is_damaged};
pub(crate) use self::damage::{damage_prefix, note_damage};
pub use self::gaps::{GapChanges, GapPage, Gaps, buckets_ahead, gap_changes, gaps_for};
pub(crate) use self::gaps::{forget_peer, note_gaps};
pub(crate) use self::summary::update_summary;
use crate::merge::Dot;
use crate::query::{self, Found};
use crate::record::{Acknowledged, Body, BucketRecord, Scope, VersionRecord};
use crate::view::View;

/// The format version from which sites report their gaps, and repair data from each other.
pub const FORMAT_VERSION: u32 = 15;

/// What one site has of a version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplicaState {
    Stored,
    /// The site has not confirmed the version with its data, lock, tags and ACL.
    Pending,
    /// The site had the data, and has lost it.
    Damaged,
}

/// What this site knows about the replicas of one bucket.
pub struct Replicas {
    own: SiteId,
    bucket: BucketId,
    has_damage: bool,
    peers: Vec<Peer>,
}

struct Peer {
    site: SiteId,
    acknowledged: Acknowledged,
    gaps: Gaps,
}

fn other_sites(own: SiteId, bucket: &BucketRecord) -> impl Iterator<Item = SiteId> {
    bucket.replication.iter().flat_map(|it| &it.sites).copied().filter(move |site| *site != own)
}

impl Replicas {
    pub fn load(view: &dyn View, own: SiteId, bucket: &BucketRecord) -> Found<Self> {
        let mut peers = Vec::new();
        for site in other_sites(own, bucket) {
            let acknowledged = query::acknowledged(view, Scope::Bucket(bucket.id), site)?;
            peers.push(Peer { site, acknowledged, gaps: gaps::reported(view, site, bucket.id)? });
        }
        Ok(Self { own, bucket: bucket.id, has_damage: damage::exists(view, bucket.id, None)?, peers })
    }

    /// Whether every site of the bucket has the version. This usually reads one record for each peer.
    pub fn all_have(
        view: &dyn View,
        own: SiteId,
        bucket: &BucketRecord,
        (order, version): (Order, &VersionRecord),
    ) -> Found<bool> {
        let summarised = |site| {
            let found = summary::summary(view, bucket.id, site)?;
            Ok(found.map(|acknowledged| Peer { site, acknowledged, gaps: Gaps::default() }))
        };
        let replicas = match other_sites(own, bucket).map(summarised).collect::<Found<_>>()? {
            Some(peers) => Self { own, bucket: bucket.id, has_damage: false, peers },
            None => Self::load(view, own, bucket)?,
        };
        Ok(replicas.of(view, order, version)?.iter().all(|(_, state)| *state == ReplicaState::Stored))
    }

    pub fn peers(&self) -> BTreeSet<SiteId> {
        self.peers.iter().map(|peer| peer.site).collect()
    }

    /// The state of a version at each site of the bucket, this one first.
    pub fn of(
        &self,
        view: &dyn View,
        order: Order,
        version: &VersionRecord,
    ) -> Found<Vec<(SiteId, ReplicaState)>> {
        let here = if version.body == Body::Elsewhere {
            ReplicaState::Pending
        } else if self.has_damage && damage::exists(view, self.bucket, Some(version.body_of(order)))? {
            ReplicaState::Damaged
        } else {
            ReplicaState::Stored
        };
        let others = self.peers.iter().map(|peer| (peer.site, peer.state(self.own, order, version)));
        Ok([(self.own, here)].into_iter().chain(others).collect())
    }
}

impl Peer {
    fn state(&self, own: SiteId, order: Order, version: &VersionRecord) -> ReplicaState {
        let (dot, Self { acknowledged, gaps, .. }) = (Dot::of(order), self);
        let is_inline = matches!(version.body, Body::Inline(_));
        if !is_inline && (gaps.damaged.contains(&dot) || gaps.damaged.contains(&version.body_of(order))) {
            return ReplicaState::Damaged;
        }
        let has_change =
            |dot: Dot| dot.site == self.site || acknowledged.context.covers(dot) || gaps.context.covers(dot);
        let later_changes = version
            .merge
            .iter()
            .flat_map(|it| it.dots.iter().map(|(dot, _)| dot).chain([it.tags, it.acl].map(Dot::of)));
        let has_record = has_change(dot) && later_changes.filter(|dot| dot.site == own).all(has_change);
        let is_listed_as_stored = gaps.context.covers(dot) && !gaps.missing.contains(&dot);
        let has_data = match dot.site {
            // The acknowledgement may be more recent than the gaps.
            site if site == own => acknowledged.whole >= dot.sequence,
            _ if gaps.missing.contains(&dot) => false,
            site => site == self.site || (acknowledged.context.covers(dot) && acknowledged.missing.is_none()),
        };
        let is_readable = is_inline || ((has_data || is_listed_as_stored) && !gaps.has_more_damage);
        if has_record && is_readable && !acknowledged.is_comparing {
            ReplicaState::Stored
        } else {
            ReplicaState::Pending
        }
    }
}

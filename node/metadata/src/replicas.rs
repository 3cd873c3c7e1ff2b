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
pub(crate) use self::damage::{damage_prefix, exists as has_damage, note_damage};
pub use self::gaps::{GapChanges, GapPage, Gaps, buckets_ahead, gap_changes, gaps_for};
pub(crate) use self::gaps::{check_gaps, forget_peer, is_wanted, note_gaps, own_gaps};
pub(crate) use self::summary::{update_all as update_summaries, update_summary};
use crate::cache;
use crate::keeping::{self, Keeping};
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
    /// The site is not meant to keep the data, so a copy there does not count.
    NotKept,
}

/// What this site knows about the replicas of one bucket.
pub struct Replicas {
    own: SiteId,
    bucket: BucketId,
    has_damage: bool,
    keeping: Option<Keeping>,
    peers: Vec<Peer>,
}

struct Peer {
    site: SiteId,
    acknowledged: Acknowledged,
    gaps: Gaps,
    /// If the bucket has a keeper, the state under which the site has reported its gaps.
    confirmed: Option<Keeping>,
}

fn other_sites(own: SiteId, bucket: &BucketRecord) -> impl Iterator<Item = SiteId> {
    bucket.replication.iter().flat_map(|it| &it.sites).copied().filter(move |site| *site != own)
}

impl Replicas {
    pub fn load(view: &dyn View, own: SiteId, bucket: &BucketRecord) -> Found<Self> {
        let (mut peers, keeping) = (Vec::new(), keeping::keeping(view, bucket.id)?);
        for site in other_sites(own, bucket) {
            let acknowledged = query::acknowledged(view, Scope::Bucket(bucket.id), site)?;
            let (confirmed, gaps) = match keeping {
                Some(_) => keeping::confirmed(view, bucket.id, site)?
                    .map(|(it, gaps)| (Some(it.keeping), gaps))
                    .unwrap_or_default(),
                None => (None, gaps::reported(view, site, bucket.id)?),
            };
            peers.push(Peer { site, acknowledged, gaps, confirmed });
        }
        Ok(Self {
            own,
            bucket: bucket.id,
            has_damage: damage::exists(view, bucket.id, None)?,
            keeping,
            peers,
        })
    }

    /// Whether every site of the bucket has the version; `None` if its key is not marked. This usually reads one record for
    /// each peer.
    pub fn all_have(
        view: &dyn View,
        own: SiteId,
        bucket: &BucketRecord,
        key: &[u8],
        (order, version): (Order, &VersionRecord),
    ) -> Found<Option<bool>> {
        let summarised = |site| {
            let found = summary::summary(view, bucket.id, site)?;
            Ok(found.map(|acknowledged| Peer { site, acknowledged, gaps: Gaps::default(), confirmed: None }))
        };
        let replicas = match other_sites(own, bucket).map(summarised).collect::<Found<_>>()? {
            Some(peers) => Self { own, bucket: bucket.id, has_damage: false, keeping: None, peers },
            None => Self::load(view, own, bucket)?,
        };
        let states = replicas.of(view, key, order, version)?;
        Ok(replicas.is_marked(key).then(|| states.iter().all(|(_, state)| *state == ReplicaState::Stored)))
    }

    /// Whether all sites are meant to keep this key.
    pub fn is_marked(&self, key: &[u8]) -> bool {
        self.keeping.as_ref().is_none_or(|keeping| keeping.is_marked(key))
    }

    pub fn peers(&self) -> BTreeSet<SiteId> {
        self.peers.iter().map(|peer| peer.site).collect()
    }

    /// The state of a version at each site of the bucket, this one first.
    pub fn of(
        &self,
        view: &dyn View,
        key: &[u8],
        order: Order,
        version: &VersionRecord,
    ) -> Found<Vec<(SiteId, ReplicaState)>> {
        let is_keeper = self.keeping.as_ref().is_some_and(|it| it.keeper == self.own);
        let here = if version.body == Body::Elsewhere {
            let is_lost = is_keeper
                && (self.peers.is_empty()
                    || query::missing_body(view, self.bucket, order)?.is_some_and(|it| it.is_given_up));
            if is_lost { ReplicaState::Damaged } else { ReplicaState::Pending }
        } else if self.has_damage && damage::exists(view, self.bucket, Some(version.body_of(order)))? {
            ReplicaState::Damaged
        } else {
            ReplicaState::Stored
        };
        let state = |peer: &Peer| {
            let evidence =
                self.keeping.as_ref().map_or(Evidence::Acknowledgement, |it| peer.evidence(it, key));
            (peer.site, peer.state(self.own, order, version, evidence))
        };
        let mut states = Vec::from_iter([(self.own, here)].into_iter().chain(self.peers.iter().map(state)));
        let Some(keeping) = self.keeping.as_ref().filter(|it| !it.is_marked(key)) else { return Ok(states) };
        // A small file is part of its record, and an upload counts at its writer until the keeper has it.
        let is_inline = matches!(version.body, Body::Inline(_));
        let at_keeper = states.iter().find(|(site, _)| *site == keeping.keeper).map(|(_, state)| *state);
        for (site, state) in states.iter_mut().filter(|(site, _)| *site != keeping.keeper) {
            let counts = match at_keeper {
                _ if is_inline => true,
                Some(ReplicaState::Stored) => false,
                _ if *site == self.own => !cache::is_cached(view, &version.body)?,
                state => state == Some(ReplicaState::Pending),
            };
            if !counts || *state != ReplicaState::Stored {
                *state = ReplicaState::NotKept;
            }
        }
        Ok(states)
    }
}

/// What can show that a peer has the data of a version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Evidence {
    /// The bucket has no keeper.
    Acknowledgement,
    /// The peer has had to keep the key since its last report.
    Report,
    /// It has what it has written itself.
    Authorship,
    /// It may have dropped the data, and not yet fetched it again.
    Nothing,
}

impl Peer {
    fn evidence(&self, keeping: &Keeping, key: &[u8]) -> Evidence {
        if self.confirmed.as_ref().is_some_and(|earlier| keeping.has_kept_since(earlier, self.site, key)) {
            Evidence::Report
        } else if !keeping.is_kept_at(self.site, key) || (keeping.keeper, keeping.epoch) == (self.site, 0) {
            Evidence::Authorship
        } else {
            Evidence::Nothing
        }
    }

    fn state(&self, own: SiteId, order: Order, version: &VersionRecord, evidence: Evidence) -> ReplicaState {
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
        let is_listed_as_stored = matches!(evidence, Evidence::Acknowledgement | Evidence::Report)
            && gaps.context.covers(dot)
            && !gaps.missing.contains(&dot);
        let has_data = match dot.site {
            _ if evidence == Evidence::Nothing => false,
            site if evidence != Evidence::Acknowledgement => {
                site == self.site && !gaps.missing.contains(&dot)
            }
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

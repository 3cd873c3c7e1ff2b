//! Records which site manages the users and groups that each site has created.
//!
//! The *origin* of an account is the site in its ID. Its *steward* is the origin, until a takeover, a switchover or a loss
//! moves all accounts of that origin to another site. `docs/formats/accounts.md` describes the protocol.
//!
//! Invariants:
//! - Of two records for one origin, the one with the higher epoch, and then the higher site number, wins at every site.
//! - No site replaces its copy of the users and plain keys with a new steward's before that steward has merged the copy.

mod decide;
mod merge;
mod versions;

use std::collections::{BTreeMap, BTreeSet};

use mucura_types::{BucketId, SiteId, Timestamp};
use serde::{Deserialize, Serialize};

pub(crate) use self::decide::{
    adopt_earlier_losses, claim_from, give_back, hand_over, note_followed, note_rollback, take_statement,
    unlink,
};
pub(crate) use self::merge::merge;
pub use self::merge::{AccountCopy, copy_of};
pub use self::versions::AccountVersion;
pub(crate) use self::versions::{change_account, remove_version, sent_version, take_version, tombstones};
use crate::keys::{STATEMENT, STEWARDS, key};
use crate::query::{self, Found, get};
use crate::view::View;

/// The format version from which the stewardship can move, and sites know each other's unreplicated buckets.
pub const FORMAT_VERSION: u32 = 15;

const PAUSED_MAX: usize = 1000;

/// The site that manages the accounts of one origin.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Steward {
    /// Counts the moves.
    pub epoch: u64,
    pub site: SiteId,
    pub cause: Cause,
    /// The site to which a failback returns the accounts.
    pub usual: SiteId,
    /// Not read. It is part of the stored form.
    pub taken_from: Option<(SiteId, u64)>,
    /// It outlasts the link with a lost origin.
    pub origin_name: String,
}

impl Steward {
    /// Of two records for one origin, the higher one wins.
    fn rank(&self) -> (u64, SiteId, bool) {
        (self.epoch, self.site, self.cause == Cause::Loss)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Cause {
    /// A takeover, a switchover or a failback. Only the sites that are linked with the origin get its accounts.
    Move,
    /// The origin was declared lost. All peers of the steward get its accounts.
    Loss,
    /// The steward has given the accounts back without a merge, because its link with the origin has ended or was made again.
    Return,
}

/// Orders the copies of an origin's users and plain keys by how recent they are.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct CopyRank {
    epoch: u64,
    /// The last change of that epoch's steward that the copy has. The steward's own copy has `u64::MAX`.
    through: u64,
}

/// What this site stores about an origin whose stewardship has moved.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stewardship {
    pub steward: Steward,
    /// At the steward, the peers whose copies it has yet to merge.
    pub unmerged: BTreeSet<SiteId>,
    /// At the steward, the most recent copy that it has merged.
    copy: CopyRank,
    /// Not read. It is part of the stored form.
    changes_after: Option<u64>,
    since: Timestamp,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Stewardships(BTreeMap<SiteId, Stewardship>);

/// What a site tells a peer with every page of its directory.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Statement {
    pub stewards: BTreeMap<SiteId, Steward>,
    /// The origins for which the sender has yet to merge the recipient's copy.
    pub awaited: BTreeSet<SiteId>,
    pub peers: BTreeSet<SiteId>,
    /// The buckets in which the sender has paused the recipient's changes. Only the directory's response fills it in.
    pub paused: BTreeSet<BucketId>,
}

fn statement_key(peer: SiteId) -> Vec<u8> {
    key(STATEMENT, &[&peer.0.to_be_bytes()])
}

/// The origins whose stewardship has ever moved.
pub fn moved(view: &dyn View) -> Found<BTreeMap<SiteId, Stewardship>> {
    Ok(get::<Stewardships>(view, STEWARDS)?.unwrap_or_default().0)
}

/// The record of an origin, unless its stewardship has never moved.
pub fn steward(view: &dyn View, origin: SiteId) -> Found<Option<Steward>> {
    Ok(moved(view)?.remove(&origin).map(|it| it.steward))
}

/// The site that manages the accounts of an origin, as the site `own` knows it.
pub fn managing_site(view: &dyn View, own: SiteId, origin: SiteId) -> Found<SiteId> {
    Ok(match steward(view, origin)? {
        Some(steward) => steward.site,
        // Before format version 15 only this list recorded an adoption.
        None if origin != own && query::lost_sites(view)?.contains_key(&origin) => own,
        None => origin,
    })
}

/// Whether the site `own` has taken the place of a lost origin, and manages its accounts now.
pub fn has_adopted(view: &dyn View, own: SiteId, origin: SiteId) -> Found<bool> {
    Ok(steward(view, origin)?.is_some_and(|it| it.cause == Cause::Loss && it.usual == own && it.site == own))
}

/// The last statement of a peer; `None` if one of the two sites is below format version 15.
pub fn statement_of(view: &dyn View, peer: SiteId) -> Found<Option<Statement>> {
    get(view, &statement_key(peer))
}

pub fn statement_for(view: &dyn View, peer: SiteId) -> Found<Statement> {
    let mut statement =
        Statement { peers: query::peers(view)?.into_keys().collect(), ..Statement::default() };
    for (origin, Stewardship { steward, unmerged, .. }) in moved(view)? {
        if steward.cause == Cause::Return || may_have(view, peer, origin)? {
            statement.awaited.extend(unmerged.contains(&peer).then_some(origin));
            statement.stewards.insert(origin, steward);
        }
    }
    Ok(statement)
}

/// The buckets in which this site has paused a peer's changes after a mass deletion, as many as a statement holds.
pub fn paused_for(view: &dyn View, peer: SiteId) -> Found<BTreeSet<BucketId>> {
    let paused =
        query::bucket_scopes(view)?.into_iter().filter(|(_, scope)| scope.brake.held.contains_key(&peer));
    Ok(paused.map(|(bucket, _)| bucket).take(PAUSED_MAX).collect())
}

/// Whether a peer has paused this site's changes to a bucket.
pub fn is_paused_at(view: &dyn View, peer: SiteId, bucket: BucketId) -> Found<bool> {
    Ok(statement_of(view, peer)?.is_some_and(|statement| statement.paused.contains(&bucket)))
}

/// Whether this site may send the accounts of an origin to a peer.
pub fn may_have(view: &dyn View, peer: SiteId, origin: SiteId) -> Found<bool> {
    Ok(origin == peer
        || query::site(view)?.is_some_and(|own| own.site == origin)
        || steward(view, origin)?.is_some_and(|it| it.cause == Cause::Loss)
        || statement_of(view, origin)?.is_some_and(|it| it.peers.contains(&peer)))
}

/// The origins whose accounts the site `own` sends to a peer. It always sends its own, because not all of its peers may
/// follow their steward.
pub(crate) fn sent_origins(view: &dyn View, own: SiteId, peer: SiteId) -> Found<BTreeSet<SiteId>> {
    let mut found = BTreeSet::from([own]);
    for (origin, it) in moved(view)? {
        found.extend((it.steward.site == own && may_have(view, peer, origin)?).then_some(origin));
    }
    Ok(found)
}

/// The origins whose users and plain keys the site `own` takes from the directory of a peer.
pub(crate) fn followed_origins(view: &dyn View, own: SiteId, peer: SiteId) -> Found<BTreeSet<SiteId>> {
    let (moved, statement) = (moved(view)?, statement_of(view, peer)?);
    let mut found = BTreeSet::from_iter((!moved.contains_key(&peer)).then_some(peer));
    for (origin, Stewardship { steward, .. }) in moved {
        let is_sent = statement.as_ref().map_or(origin == peer, |statement| {
            let stated = statement.stewards.get(&origin).filter(|it| it.epoch >= steward.epoch);
            stated.is_some_and(|it| it.site == peer || origin == peer) && !statement.awaited.contains(&origin)
        });
        // A site that was taken for lost gets its accounts back when the two are linked again.
        let is_returning = origin == own && steward.cause == Cause::Loss;
        found.extend((steward.site == peer && is_sent && !is_returning).then_some(origin));
    }
    Ok(found)
}

//! Moves the stewardship of accounts, and applies what peers state about it.

use std::collections::{BTreeMap, BTreeSet};

use mucura_types::{SiteId, UserId};

use super::{
    Cause, CopyRank, FORMAT_VERSION, Statement, Steward, Stewardship, Stewardships, followed_origins,
    has_adopted, managing_site, may_have, moved, statement_key, statement_of, steward,
};
use crate::accounts;
use crate::decide::garbage::discard;
use crate::decide::{Decided, check_text, directory};
use crate::keys::{self, STEWARDS};
use crate::overlay::Overlay;
use crate::query::{self, Found};
use crate::record::{DirectoryItem, Garbage, GarbageClass, LastDirectoryChange};
use crate::reply::{MalformedCommand, Rejection};
use crate::site_clock::Stamps;

/// The most origins or peers in a statement, and the most origins that a site records.
const ORIGINS_MAX: usize = 64;
/// The epoch is part of the version of an entry.
const EPOCH_MAX: u64 = 1 << 19;

pub(super) fn update(
    rows: &Overlay<'_>,
    change: impl FnOnce(&mut BTreeMap<SiteId, Stewardship>),
) -> Found<()> {
    let before = moved(rows)?;
    let mut after = before.clone();
    change(&mut after);
    if after != before {
        rows.put(STEWARDS, &Stewardships(after));
    }
    Ok(())
}

/// The row with a change through which this site has a peer's whole directory, although it is comparing that again.
fn complete_key(peer: SiteId) -> Vec<u8> {
    [statement_key(peer), vec![0]].concat()
}

/// Has this site compare a peer's whole directory once more, without losing its position in that peer's feed.
fn compare_again(peer: SiteId, rows: &Overlay<'_>) -> Found<()> {
    if let Some(mut followed) = query::followed_directory(rows, peer)? {
        if followed.next.is_none() && rows.format_version() >= FORMAT_VERSION {
            rows.put(complete_key(peer), &LastDirectoryChange(followed.through));
        }
        followed.next = Some(DirectoryItem::User(UserId(0)));
        rows.put(keys::followed_directory(peer), &followed);
    }
    Ok(())
}

/// Records the next steward of an origin, or with `None` that this site follows the origin again.
fn set(origin: SiteId, new: Option<Steward>, stamps: &Stamps, rows: &Overlay<'_>) -> Found<()> {
    let (own, peers) = (stamps.site(), BTreeSet::from_iter(query::peers(rows)?.into_keys()));
    let copy = match moved(rows)?.remove(&origin) {
        Some(old)
            if old.steward.site == own && (old.unmerged.is_empty() || old.copy != CopyRank::default()) =>
        {
            CopyRank { epoch: old.steward.epoch, through: u64::MAX }
        }
        Some(old) => old.copy,
        None if origin == own => CopyRank { epoch: 0, through: u64::MAX },
        None => {
            let followed = query::followed_directory(rows, origin)?.filter(|it| it.next.is_none());
            let complete =
                query::get(rows, &complete_key(origin))?.map(|LastDirectoryChange(through)| through);
            CopyRank { epoch: 0, through: followed.map(|it| it.through).or(complete).unwrap_or(0) }
        }
    };
    // Peers have left out entries that this site now needs, and this site has ignored others.
    peers.iter().try_for_each(|peer| accounts::rewind_cursor(*peer, rows))?;
    compare_again(new.as_ref().map_or(origin, |it| it.site), rows)?;
    update(rows, |moved| match new {
        Some(steward) => {
            let merges = steward.site == own && steward.cause != Cause::Return;
            let unmerged = if merges { peers } else { BTreeSet::new() };
            moved.insert(
                origin,
                Stewardship { steward, unmerged, copy, changes_after: None, since: stamps.timestamp() },
            );
        }
        None => drop(moved.remove(&origin)),
    })
}

/// The record that follows the present one of an origin, if its accounts move to `site`.
fn successor(origin: SiteId, site: SiteId, rows: &Overlay<'_>) -> Found<Steward> {
    let origin_name = query::site_name(rows, origin)?;
    let first = Steward { epoch: 1, site, cause: Cause::Move, usual: origin, taken_from: None, origin_name };
    Ok(match steward(rows, origin)? {
        Some(old) if old.cause == Cause::Loss => {
            Steward { epoch: old.epoch + 1, cause: old.cause, usual: old.usual, ..first }
        }
        Some(old) => Steward { epoch: old.epoch + 1, ..first },
        None => first,
    })
}

fn claim(origin: SiteId, from: SiteId, is_lost: bool, stamps: &Stamps, rows: &Overlay<'_>) -> Found<()> {
    let own = stamps.site();
    let present = steward(rows, origin)?.filter(|old| old.site == own);
    let is_kept = present.is_some();
    let mut new = present.unwrap_or(successor(origin, own, rows)?);
    if is_lost && (origin == from || new.usual == from) {
        (new.cause, new.usual) = (Cause::Loss, own);
    }
    if is_kept { restate(origin, new, rows) } else { set(origin, Some(new), stamps, rows) }
}

/// Records a loss that follows a takeover. It is no further move, so the merges of that takeover go on.
fn restate(origin: SiteId, new: Steward, rows: &Overlay<'_>) -> Found<()> {
    update(rows, |moved| {
        moved.entry(origin).and_modify(|it| it.steward = new);
    })
}

/// Takes over the accounts that an unreachable peer manages. A peer with an older release would go on managing them.
pub(crate) fn claim_from(peer: SiteId, stamps: &Stamps, rows: &Overlay<'_>) -> Found<()> {
    if statement_of(rows, peer)?.is_none() {
        return Ok(());
    }
    for origin in BTreeSet::from_iter(moved(rows)?.into_keys().chain([peer])) {
        if managing_site(rows, stamps.site(), origin)? == peer {
            claim(origin, peer, false, stamps, rows)?;
        }
    }
    Ok(())
}

/// Gives the accounts of an origin to a peer, unless another site manages them by now.
pub(crate) fn hand_over(origin: SiteId, to: SiteId, stamps: &Stamps, rows: &Overlay<'_>) -> Decided {
    if statement_of(rows, to)?.is_none() || !may_have(rows, to, origin)? {
        return Err(Rejection::NoSuchPeer.into());
    }
    if moved(rows)?.get(&origin).is_some_and(|it| !it.unmerged.is_empty()) {
        return Err(Rejection::OutOfTurn.into());
    }
    if managing_site(rows, stamps.site(), origin)? == stamps.site() {
        set(origin, Some(successor(origin, to, rows)?), stamps, rows)?;
    }
    Ok(())
}

/// Has an origin manage its accounts again, if this site does so now.
pub(crate) fn give_back(origin: SiteId, stamps: &Stamps, rows: &Overlay<'_>) -> Found<()> {
    let Some(old) = steward(rows, origin)?.filter(|old| old.site == stamps.site()) else { return Ok(()) };
    let new = Steward { epoch: old.epoch + 1, site: origin, cause: Cause::Return, usual: origin, ..old };
    set(origin, Some(new), stamps, rows)
}

/// Stops following a steward that is not a peer. If the origin is none either, its users are removed.
fn release(origin: SiteId, stamps: &mut Stamps, rows: &Overlay<'_>) -> Found<()> {
    set(origin, None, stamps, rows)?;
    if !query::peers(rows)?.contains_key(&origin) {
        directory::forget_keys(origin, stamps, rows)?;
        discard(GarbageClass::AtOnce, Garbage::Site(origin), stamps, rows);
    }
    Ok(())
}

/// Finds new stewards before the link with a peer ends. Returns whether the peer's own accounts stay valid here.
pub(crate) fn unlink(peer: SiteId, is_lost: bool, stamps: &mut Stamps, rows: &Overlay<'_>) -> Found<bool> {
    if rows.format_version() < FORMAT_VERSION {
        return Ok(is_lost);
    }
    let (own, lost) = (stamps.site(), query::lost_sites(rows)?);
    for origin in BTreeSet::from_iter(moved(rows)?.into_keys().chain([peer])) {
        let (manager, was_adopted) = (managing_site(rows, own, origin)?, has_adopted(rows, own, origin)?);
        if origin == peer && [own, peer].contains(&manager) {
            if is_lost { claim(origin, peer, true, stamps, rows)? } else { give_back(origin, stamps, rows)? }
        } else if manager == peer && (is_lost || origin == own || lost.contains_key(&origin)) {
            claim(origin, peer, true, stamps, rows)?;
        } else if manager == peer {
            release(origin, stamps, rows)?;
        }
        if !was_adopted && origin != own && has_adopted(rows, own, origin)? {
            crate::usage::adopt_quotas(origin, stamps, rows)?;
        }
    }
    rows.delete(statement_key(peer));
    rows.delete(complete_key(peer));
    update(rows, |moved| moved.values_mut().for_each(|it| it.unmerged.retain(|site| *site != peer)))?;
    Ok(steward(rows, peer)?.is_some_and(|it| it.site != peer))
}

/// Stores the statement of a peer, and adopts its later records. `None` says that the peer makes no statements.
pub(crate) fn take_statement(
    from: SiteId,
    new: Option<&Statement>,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Decided {
    let (own, peers) = (stamps.site(), query::peers(rows)?);
    if !peers.contains_key(&from) {
        return Err(Rejection::NoSuchPeer.into());
    }
    let Some(new) = new else {
        rows.delete(statement_key(from));
        return Ok(());
    };
    check(new)?;
    let (old, followed) = (statement_of(rows, from)?, followed_origins(rows, own, from)?);
    for (&origin, stated) in &new.stewards {
        let known = steward(rows, origin)?;
        if known.as_ref().is_some_and(|known| known.rank() >= stated.rank()) {
            continue;
        }
        let is_linked = |site: SiteId| site == own || peers.contains_key(&site);
        let is_adopted = stated.cause == Cause::Loss && moved(rows)?.len() < ORIGINS_MAX;
        if is_linked(stated.site) && (is_linked(origin) || known.is_some() || is_adopted) {
            if known.is_some_and(|known| (known.epoch, known.site) == (stated.epoch, stated.site)) {
                restate(origin, stated.clone(), rows)?;
            } else {
                set(origin, Some(stated.clone()), stamps, rows)?;
            }
        } else if origin != own && known.is_some_and(|known| known.site == from) {
            release(origin, stamps, rows)?;
        }
    }
    rows.put(statement_key(from), new);
    if old.is_none() || !followed_origins(rows, own, from)?.is_subset(&followed) {
        compare_again(from, rows)?;
    }
    if old.map(|old| old.stewards).unwrap_or_default() != new.stewards {
        accounts::rewind_cursor(from, rows)?;
    }
    Ok(())
}

fn check(statement: &Statement) -> Result<(), Rejection> {
    let Statement { stewards, awaited, peers, paused } = statement;
    stewards.values().try_for_each(|steward| check_text(&steward.origin_name))?;
    let is_sound = stewards.len().max(awaited.len()).max(peers.len()) <= ORIGINS_MAX
        && paused.len() <= super::PAUSED_MAX
        && stewards
            .iter()
            .all(|(origin, steward)| origin.is_valid() && (1..EPOCH_MAX).contains(&steward.epoch));
    if is_sound { Ok(()) } else { Err(Rejection::Malformed(MalformedCommand::Sites)) }
}

/// Notes that this site has the users and plain keys of these origins as their steward had them at a change.
pub(crate) fn note_followed(origins: &BTreeSet<SiteId>, through: u64, rows: &Overlay<'_>) -> Found<()> {
    update(rows, |moved| {
        for (_, it) in moved.iter_mut().filter(|(origin, _)| origins.contains(origin)) {
            it.copy = CopyRank { epoch: it.steward.epoch, through };
        }
    })
}

/// After a rollback, the peers' copies of the adopted accounts are more recent than this site's.
pub(crate) fn note_rollback(stamps: &Stamps, rows: &Overlay<'_>) -> Found<()> {
    let (own, peers) = (stamps.site(), BTreeSet::from_iter(query::peers(rows)?.into_keys()));
    update(rows, |moved| {
        for (_, it) in moved.iter_mut().filter(|(origin, it)| **origin != own && it.steward.site == own) {
            it.copy = CopyRank::default();
            it.unmerged.clone_from(&peers);
        }
    })
}

/// Runs just before format version 15 is enabled, and records this site as the steward of the sites that it has declared lost.
pub(crate) fn adopt_earlier_losses(stamps: &Stamps, rows: &Overlay<'_>) -> Found<()> {
    let own = stamps.site();
    for (origin, _) in query::lost_sites(rows)?.into_iter().filter(|(_, has_returned)| !has_returned) {
        let new = Steward { cause: Cause::Loss, usual: own, ..successor(origin, own, rows)? };
        set(origin, Some(new), stamps, rows)?;
    }
    // This site has managed them since, so only the copy of another steward can be more recent.
    update(rows, |moved| moved.values_mut().for_each(|it| it.copy = CopyRank { epoch: 1, through: 0 }))
}

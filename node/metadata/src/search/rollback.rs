//! Starts the search of the drives after a rollback, at a site that has a bucket with a keeper.
//!
//! If only the metadata was rolled back, the drives may have the only copy of files whose names the other sites send back, and
//! may lack copies that the site has dropped since.

use std::collections::BTreeSet;

use mucura_types::{SessionId, SiteId, Timestamp};
use serde::{Deserialize, Serialize};

use super::FORMAT_VERSION;
use crate::decide::recovery::NUMBERS_PER_MS;
use crate::decide::{session, topology};
use crate::hold::{self, Hold, HoldCause, hold};
use crate::keys;
use crate::overlay::Overlay;
use crate::query::{self, Found, get};
use crate::record::{FoundShards, RebuildRecord};
use crate::site_clock::Stamps;

/// The peers with which the site was not yet in sync when an operator ended the hold of a rollback that had started no search.
/// They may know of a keeper that the old metadata lacks.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct AwaitedPeers(BTreeSet<SiteId>);

impl AwaitedPeers {
    fn read(rows: &Overlay<'_>) -> Found<Self> {
        Ok(get(rows, keys::AWAITED_PEERS)?.unwrap_or_default())
    }

    fn write(&self, rows: &Overlay<'_>) {
        if self.0.is_empty() { rows.delete(keys::AWAITED_PEERS) } else { rows.put(keys::AWAITED_PEERS, self) }
    }
}

/// Records which peers may still make a search necessary after this hold.
pub(crate) fn await_peers(ended: &Hold, rows: &Overlay<'_>) -> Found<()> {
    if rows.format_version() < FORMAT_VERSION || !ended.causes.contains(&HoldCause::Rollback) {
        return Ok(());
    }
    let mut awaited = BTreeSet::new();
    if query::unended_rebuild(rows)?.is_none() {
        for peer in query::peers(rows)?.into_keys() {
            awaited.extend((query::exchange(rows, peer)?.in_step < ended.since).then_some(peer));
        }
    }
    AwaitedPeers(awaited).write(rows);
    Ok(())
}

/// Records that the site has all changes of this peer.
pub(crate) fn stop_awaiting(peer: SiteId, rows: &Overlay<'_>) -> Found<()> {
    let mut awaited = AwaitedPeers::read(rows)?;
    if awaited.0.remove(&peer) {
        awaited.write(rows);
    }
    Ok(())
}

/// Begins the search when a peer tells a rolled-back site of a keeper. If the hold was ended too early for that, it starts again.
pub(crate) fn note_keeper(from: SiteId, stamps: &Stamps, rows: &Overlay<'_>) -> Found<()> {
    if query::unended_rebuild(rows)?.is_some() {
        return Ok(());
    }
    if AwaitedPeers::read(rows)?.0.contains(&from) {
        hold::start(HoldCause::Rollback, stamps, rows)?;
    }
    begin_after_rollback(stamps, rows)
}

/// Begins a search, or repeats that of an earlier rebuild or rollback whose hold has not ended. It does nothing without the hold of a
/// rollback.
pub(crate) fn begin_after_rollback(stamps: &Stamps, rows: &Overlay<'_>) -> Found<()> {
    let is_held = hold(rows)?.is_some_and(|hold| hold.causes.contains(&HoldCause::Rollback));
    if rows.format_version() < FORMAT_VERSION || !is_held {
        return Ok(());
    }
    // Each start takes the numbers of changes and of sessions on to the clock.
    let recovery = query::recovery(rows)?;
    let [copied, restarted] = [recovery.last, recovery.through].map(|change| change / NUMBERS_PER_MS);
    let sessions_from = SessionId(restarted.min(query::last_session(rows)?.0) + 1);
    // After a wrong clock, these may include sessions of running nodes, whose uploads must not pass for lost data.
    for old in query::sessions(rows)?.into_keys().filter(|id| *id < sessions_from) {
        session::forget(old, rows)?;
    }
    let begun = Timestamp(restarted).min(stamps.timestamp());
    let record = query::unended_rebuild(rows)?.unwrap_or(RebuildRecord {
        begun,
        copied: Timestamp(copied).min(begun),
        sessions_from,
        last_session: SessionId::default(),
        open_sessions: BTreeSet::new(),
        late_drives: BTreeSet::new(),
        compared: None,
        searched: None,
        ended: None,
        found: FoundShards::default(),
    });
    rows.put(keys::REBUILD, &RebuildRecord { sessions_from, compared: None, searched: None, ..record });
    topology::next_epoch(rows).map(drop)
}

//! Starts the search of the drives after a rollback, at a site that has a bucket with a keeper.
//!
//! If only the metadata was rolled back, the drives may have the only copy of files whose names the other sites send back, and
//! may lack copies that the site has dropped since.

use std::collections::BTreeSet;

use mucura_types::{SessionId, Timestamp};

use super::FORMAT_VERSION;
use crate::decide::recovery::NUMBERS_PER_MS;
use crate::decide::{session, topology};
use crate::hold::{HoldCause, hold};
use crate::keys;
use crate::overlay::Overlay;
use crate::query::{self, Found, get};
use crate::record::{CounterRecord, FoundShards, RebuildRecord};
use crate::site_clock::Stamps;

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
    let counters: CounterRecord = get(rows, keys::COUNTERS)?.unwrap_or_default();
    let sessions_from = SessionId(restarted.min(counters.session) + 1);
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

//! The hold on deletions, which begins when the site's metadata may be outdated and lasts until an operator ends it.
//!
//! Invariant: while a hold lasts, no background job deletes shards, blobs, trash or versions from before its start. The jobs
//! ask [`Hold`]; the state machine only stores it, and keeps held trash out of the ceilings.

use std::collections::BTreeSet;

use mucura_types::{Order, SessionId, Timestamp, UserId, WriteId};
use serde::{Deserialize, Serialize};

use crate::decide::Decided;
use crate::keys::{self, HOLD, NEW_TRASH};
use crate::overlay::Overlay;
use crate::query::{self, Found, get};
use crate::record::{CounterRecord, RebuildRecord, TrashedVersion};
use crate::reply::Rejection;
use crate::site_clock::Stamps;
use crate::view::View;

/// The format version from which a site has holds, counters in its back ends' markers, and [`crate::search`].
pub const FORMAT_VERSION: u32 = 8;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hold {
    /// When the latest of its causes occurred.
    pub since: Timestamp,
    /// The last write session that had been opened by then.
    pub last_session: SessionId,
    pub causes: BTreeSet<HoldCause>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum HoldCause {
    Rebuild,
    /// A linked site knows changes of this site that this site does not know.
    Rollback,
    /// An operator has claimed the back end of this name.
    Claim(String),
    /// Another copy of the site has advanced the marker of the back end of this name.
    StaleCopy(String),
    Operator,
}

/// The bytes in an owner's trash that the hold of this date does not cover.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct NewTrash {
    hold: Timestamp,
    bytes: u64,
}

impl Hold {
    pub fn covers_write(&self, write: WriteId) -> bool {
        write.session <= self.last_session
    }

    pub fn covers_version(&self, order: Order) -> bool {
        order.time.timestamp() <= self.since
    }

    pub fn covers_trash(&self, order: Order, removed: Timestamp) -> bool {
        removed <= self.since || self.covers_version(order)
    }
}

/// The hold that is in force. A rebuild that has not ended is a cause without a record of its own, because the copy from
/// which the site is rebuilt may have any format version.
pub fn hold(view: &dyn View) -> Found<Option<Hold>> {
    let stored: Option<Hold> = get(view, HOLD)?;
    let Some(rebuild) = query::unended_rebuild(view)? else { return Ok(stored) };
    let mut hold = stored.unwrap_or_default();
    hold.since = hold.since.max(rebuild.begun);
    hold.last_session = hold.last_session.max(SessionId(rebuild.sessions_from.0.saturating_sub(1)));
    hold.causes.insert(HoldCause::Rebuild);
    Ok(Some(hold))
}

/// Starts a hold, or extends the present one to everything that the site has now.
pub(crate) fn start(cause: HoldCause, stamps: &Stamps, rows: &Overlay<'_>) -> Found<()> {
    if rows.format_version() < FORMAT_VERSION {
        return Ok(());
    }
    let mut hold: Hold = get(rows, HOLD)?.unwrap_or_default();
    let counters: CounterRecord = get(rows, keys::COUNTERS)?.unwrap_or_default();
    (hold.since, hold.last_session) = (hold.since.max(stamps.timestamp()), SessionId(counters.session));
    hold.causes.insert(cause);
    rows.put(HOLD, &hold);
    Ok(())
}

/// Ends the hold that an operator has seen, and with it a rebuilt site's search.
pub(crate) fn end(since: Timestamp, stamps: &Stamps, rows: &Overlay<'_>) -> Decided {
    match hold(rows)? {
        None => return Ok(()),
        Some(hold) if hold.since != since => return Err(Rejection::PreconditionFailed.into()),
        Some(_) => rows.delete(HOLD),
    }
    if let Some(rebuild) = query::unended_rebuild(rows)? {
        if rebuild.searched.is_none() {
            return Err(Rejection::OutOfTurn.into());
        }
        rows.put(keys::REBUILD, &RebuildRecord { ended: Some(stamps.timestamp()), ..rebuild });
    }
    Ok(())
}

fn new_trash_key(owner: UserId) -> Vec<u8> {
    keys::key(NEW_TRASH, &[&owner.0.to_be_bytes()])
}

fn new_trash(view: &dyn View, hold: &Hold, owner: UserId) -> Found<u64> {
    let stored: Option<NewTrash> = get(view, &new_trash_key(owner))?;
    Ok(stored.filter(|stored| stored.hold == hold.since).map_or(0, |stored| stored.bytes))
}

/// How many of the `bytes` in an owner's trash count towards its ceilings.
pub fn unheld_trash(view: &dyn View, owner: UserId, bytes: u64) -> Found<u64> {
    match hold(view)? {
        Some(hold) if query::format_version(view)? >= FORMAT_VERSION => {
            Ok(new_trash(view, &hold, owner)?.min(bytes))
        }
        _ => Ok(bytes),
    }
}

/// Counts that a record in an owner's trash was replaced: the first of `versions` by the second.
pub(crate) fn count_trash(
    owner: UserId,
    order: Order,
    versions: &[Option<TrashedVersion>; 2],
    rows: &Overlay<'_>,
) -> Found<()> {
    if rows.format_version() < FORMAT_VERSION {
        return Ok(());
    }
    let Some(hold) = hold(rows)? else { return Ok(()) };
    let [old, new] = versions.each_ref().map(|trashed| {
        let unheld = trashed.as_ref().filter(|trashed| !hold.covers_trash(order, trashed.removed));
        unheld.map_or(0, |trashed| trashed.version.summary.size)
    });
    match new_trash(rows, &hold, owner)?.saturating_sub(old).saturating_add(new) {
        _ if old == new => {}
        0 => rows.delete(new_trash_key(owner)),
        bytes => rows.put(new_trash_key(owner), &NewTrash { hold: hold.since, bytes }),
    }
    Ok(())
}

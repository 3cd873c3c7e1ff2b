//! The hold on deletions, which begins when the site's metadata may be outdated and lasts until an operator ends it.
//!
//! Invariant: while a hold lasts, no background job deletes shards, blobs, trash or versions from before its start. The jobs
//! ask [`Hold`]; the state machine stores it, removes no held trash, and keeps held trash out of the ceilings.

use std::collections::BTreeSet;

use mucura_types::{BucketId, Order, SessionId, Timestamp, UserId, WriteId};
use serde::{Deserialize, Serialize};

use crate::decide::Decided;
use crate::keys::{self, HOLD, NEW_TRASH};
use crate::overlay::Overlay;
use crate::query::{self, Found, get};
use crate::record::{RebuildRecord, TrashedVersion};
use crate::reply::Rejection;
use crate::site_clock::Stamps;
use crate::sync::renew_fingerprint;
use crate::usage::{Amount, CEILINGS_FORMAT_VERSION, Holder};
use crate::view::View;
use crate::{placement, search};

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

/// The bytes or the versions in a trash that the hold of this date does not cover.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct NewTrash {
    hold: Timestamp,
    /// Under the key for versions, this is their number.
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
    hold.causes.extend((!rebuild.is_rollback()).then_some(HoldCause::Rebuild));
    Ok(Some(hold))
}

/// Starts a hold, or extends the present one to everything that the site has now.
pub(crate) fn start(cause: HoldCause, stamps: &Stamps, rows: &Overlay<'_>) -> Found<()> {
    if rows.format_version() < FORMAT_VERSION {
        return Ok(());
    }
    let mut hold: Hold = get(rows, HOLD)?.unwrap_or_default();
    (hold.since, hold.last_session) = (hold.since.max(stamps.timestamp()), query::last_session(rows)?);
    hold.causes.insert(cause);
    rows.put(HOLD, &hold);
    renew_fingerprint(stamps, rows)
}

/// Ends the hold that an operator has seen, and with it a rebuilt site's search.
pub(crate) fn end(since: Timestamp, stamps: &Stamps, rows: &Overlay<'_>) -> Decided {
    match hold(rows)? {
        None => return Ok(()),
        Some(hold) if hold.since != since => return Err(Rejection::PreconditionFailed.into()),
        Some(hold) => search::await_peers(&hold, rows)?,
    }
    rows.delete(HOLD);
    if let Some(rebuild) = query::unended_rebuild(rows)? {
        if rebuild.searched.is_none() {
            return Err(Rejection::OutOfTurn.into());
        }
        rows.put(keys::REBUILD, &RebuildRecord { ended: Some(stamps.timestamp()), ..rebuild });
        if rows.format_version() >= search::FORMAT_VERSION && placement::placement(rows)?.is_some() {
            // Found data was not moved during the hold.
            placement::note_change(rows, |_| ())?;
        }
    }
    Ok(())
}

/// The keys of the counters of bytes and of versions.
fn new_trash_keys(holder: Holder) -> [Vec<u8>; 2] {
    let (id, suffixes): (u64, [&[u8]; 2]) = match holder {
        Holder::Owner(owner) => (owner.0, [&[], &[1]]),
        Holder::Bucket(bucket) | Holder::Replica(bucket, _) => (bucket.0, [&[2], &[3]]),
    };
    suffixes.map(|suffix| keys::key(NEW_TRASH, &[&id.to_be_bytes(), suffix]))
}

fn new_trash(view: &dyn View, hold: &Hold, key: &[u8]) -> Found<u64> {
    let stored: Option<NewTrash> = get(view, key)?;
    Ok(stored.filter(|stored| stored.hold == hold.since).map_or(0, |stored| stored.bytes))
}

/// How much of the holder's `trash` counts towards its ceilings.
pub(crate) fn unheld_trash(view: &dyn View, holder: Holder, trash: Amount) -> Found<Amount> {
    match hold(view)? {
        Some(hold) if query::format_version(view)? >= FORMAT_VERSION => {
            let [bytes, objects] = new_trash_keys(holder).map(|key| new_trash(view, &hold, &key));
            Ok(Amount { bytes: bytes?.min(trash.bytes), objects: objects?.min(trash.objects) })
        }
        _ => Ok(trash),
    }
}

/// Counts that a record in a bucket's trash was replaced: the first of `versions` by the second.
pub(crate) fn count_trash(
    (bucket, owner): (BucketId, UserId),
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
        unheld.map_or(Amount::default(), |trashed| Amount::object(trashed.version.summary.size))
    });
    let changes = [(old.bytes, new.bytes), (old.objects, new.objects)];
    let counters = [Holder::Owner(owner), Holder::Bucket(bucket)]
        .map(|holder| new_trash_keys(holder).into_iter().zip(changes));
    // Earlier format versions count only the owner's bytes.
    let kept = if rows.format_version() < CEILINGS_FORMAT_VERSION { 1 } else { usize::MAX };
    for (key, (old, new)) in counters.into_iter().flatten().take(kept) {
        match new_trash(rows, &hold, &key)?.saturating_sub(old).saturating_add(new) {
            _ if old == new => {}
            0 => rows.delete(key),
            bytes => rows.put(key, &NewTrash { hold: hold.since, bytes }),
        }
    }
    Ok(())
}

//! Gives the loser of a conflict between sites a name of its own.
//!
//! A sync client replaces its copy with the winner, and does not show other versions. So if such a client or a network
//! drive has written one of the versions at this site, the merge queues the loser, and a background job renames it. A
//! conflict between jobs adds no file, because programs that read a whole folder would count its data twice.
//!
//! Invariant: no write or deletion at this site replaces a queued loser.

use std::ops::ControlFlow;

use bytes::Bytes;
use mucura_types::{BucketId, Order, Timestamp};
use serde::{Deserialize, Serialize};

use super::FORMAT_VERSION;
use crate::changes;
use crate::codec::decode;
use crate::command::{Execution, SettleConflict};
use crate::decide::version::Slot;
use crate::decide::{Decided, missing};
use crate::keys::{DESKTOP_FILE, LOSER, SYNCED_BUCKET, UNMARKED_THROUGH, after, key};
use crate::merge::Dot;
use crate::overlay::Overlay;
use crate::query::{self, Found, each, get};
use crate::record::{Body, BucketRecord, Lineage, ObjectAction, Renamed, VersionRecord};
use crate::rename::{renamable_bucket, rewrapped};
use crate::reply::Rejection;
use crate::shares::ShareSet;
use crate::site_clock::Stamps;
use crate::view::View;

/// How many of a key's newest versions are compared.
const VERSIONS_MAX: usize = 16;

/// The format version from which files have marks. Before it, all conflicts in a watched bucket count.
pub const MARKS_FORMAT_VERSION: u32 = 15;

/// The last change of this site that may have come from a desktop without leaving a mark.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct UnmarkedThrough(u64);

/// A version that has lost a conflict, and waits for its new name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Loser {
    pub bucket: BucketId,
    pub key: Bytes,
    pub order: Order,
    /// When this site noticed the conflict.
    pub since: Timestamp,
}

fn loser_key(bucket: BucketId, order: Order) -> Vec<u8> {
    key(LOSER, &[&bucket.0.to_be_bytes(), &order.to_inverted_bytes()])
}

fn synced_key(bucket: BucketId) -> Vec<u8> {
    key(SYNCED_BUCKET, &[&bucket.0.to_be_bytes()])
}

fn mark_key(bucket: BucketId, Dot { site, sequence }: Dot) -> Vec<u8> {
    key(DESKTOP_FILE, &[&bucket.0.to_be_bytes(), &site.0.to_be_bytes(), &sequence.to_be_bytes()])
}

/// Runs just before format version 15 is enabled.
pub(crate) fn begin_marks(stamps: &Stamps, rows: &Overlay<'_>) -> Found<()> {
    if query::has_peers(rows)? {
        rows.put(UNMARKED_THROUGH, &UnmarkedThrough(stamps.clock().sequence));
    }
    Ok(())
}

/// Notes that a desktop has written or renamed the file whose data the change `body_of` first stored.
pub(crate) fn mark(bucket: BucketId, body_of: Dot, rows: &Overlay<'_>) -> Found<()> {
    if rows.format_version() >= MARKS_FORMAT_VERSION {
        rows.put_empty(mark_key(bucket, body_of));
        if rows.get(&synced_key(bucket))?.is_none() {
            rows.put_empty(synced_key(bucket));
        }
    }
    Ok(())
}

/// Removes the mark of a file that leaves the trash. Doing so earlier would cost every overwrite a read.
pub(crate) fn unmark(bucket: BucketId, body_of: Dot, rows: &Overlay<'_>) -> Found<()> {
    if rows.format_version() >= MARKS_FORMAT_VERSION && rows.get(&mark_key(bucket, body_of))?.is_some() {
        rows.delete(mark_key(bucket, body_of));
    }
    Ok(())
}

fn is_from_desktop(
    bucket: BucketId,
    (order, version): (Order, &VersionRecord),
    stamps: &Stamps,
    rows: &Overlay<'_>,
) -> Found<bool> {
    let may_lack_mark = |UnmarkedThrough(last)| order.site == stamps.site() && order.sequence <= last;
    Ok(rows.format_version() < MARKS_FORMAT_VERSION
        || rows.get(&mark_key(bucket, version.body_of(order)))?.is_some()
        || get(rows, UNMARKED_THROUGH)?.is_some_and(may_lack_mark))
}

/// Notes that the running command comes from a desktop, so that the merge looks for losers in the bucket.
pub(super) fn watch(bucket: &BucketRecord, rows: &Overlay<'_>) -> Found<()> {
    changes::note_desktop(rows);
    if bucket.replication.is_some() && rows.get(&synced_key(bucket.id))?.is_none() {
        rows.put_empty(synced_key(bucket.id));
    }
    Ok(())
}

pub(crate) fn is_queued(bucket: BucketId, order: Order, rows: &Overlay<'_>) -> Found<bool> {
    Ok(rows.format_version() >= FORMAT_VERSION && rows.get(&loser_key(bucket, order))?.is_some())
}

/// Queues the losers at keys to which another site has added a version.
pub(crate) fn queue_losers<'a>(
    bucket: BucketId,
    keys: impl ExactSizeIterator<Item = &'a Bytes>,
    stamps: &Stamps,
    rows: &Overlay<'_>,
) -> Found<()> {
    if keys.len() == 0 || rows.get(&synced_key(bucket))?.is_none() {
        return Ok(());
    }
    for key in keys.filter(|key| !key.ends_with(b"/")) {
        let (mut newer, mut has_desktop_winner) = (Vec::<VersionRecord>::new(), false);
        for order in query::places(rows, bucket, key, None, VERSIONS_MAX)? {
            let Some(version) = query::version_at(rows, bucket, key, order)? else { continue };
            let is_desktop = is_from_desktop(bucket, (order, &version), stamps, rows)?;
            if (is_desktop || has_desktop_winner)
                && has_lost((order, &version), &newer)
                && !is_queued(bucket, order, rows)?
            {
                let loser = Loser { bucket, key: key.clone(), order, since: stamps.timestamp() };
                rows.put(loser_key(bucket, order), &loser);
                // The rename needs the data, and the keeper may not know that a desktop has seen the conflict.
                if version.body == Body::Elsewhere && query::missing_body(rows, bucket, order)?.is_none() {
                    missing::note(bucket, key, (order, version.summary.size), stamps, rows)?;
                }
            }
            has_desktop_winner |= is_desktop;
            newer.push(version);
        }
    }
    Ok(())
}

/// Whether a version is hidden although nobody has replaced it, and has other contents than the newer ones.
fn has_lost((order, version): (Order, &VersionRecord), newer: &[VersionRecord]) -> bool {
    let has_missed =
        |it: &VersionRecord| it.seen.as_ref().is_some_and(|seen| !seen.changes.covers(Dot::of(order)));
    let is_conflict = version.merge.as_ref().is_some_and(|state| state.is_conflict);
    !newer.is_empty()
        && !version.summary.delete_marker
        && (is_conflict || newer.iter().all(has_missed))
        && newer.iter().all(|it| it.summary.etag != version.summary.etag)
}

/// Up to `max` queued losers after `last`.
pub fn losers(view: &dyn View, last: Option<&Loser>, max: usize) -> Found<Vec<Loser>> {
    let start = last.map_or_else(|| vec![LOSER], |it| [loser_key(it.bucket, it.order), vec![0]].concat());
    let mut found = Vec::new();
    each(view, (start, after(&[LOSER])), |_, value| {
        found.push(decode(value)?);
        Ok(if found.len() < max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    Ok(found)
}

pub(crate) fn settle(settle: &SettleConflict, cx: &mut Execution<'_>) -> Decided {
    let (Loser { bucket, key, order, .. }, stamps, rows) = (&settle.loser, &mut *cx.stamps, cx.rows);
    let was_queued = is_queued(*bucket, *order, rows)?;
    rows.delete(loser_key(*bucket, *order));
    let Some(to) = settle.to.as_ref().filter(|_| was_queued) else { return Ok(()) };
    let bucket = renamable_bucket(*bucket, false, rows)?;
    let (source, destination) = (Slot::open(&bucket, key, rows)?, Slot::open(&bucket, to, rows)?);
    // The loser is current again if another site has removed the winner.
    let old =
        query::version_at(rows, bucket.id, key, *order)?.filter(|_| source.newest_order() != Some(*order));
    let Some(old) = old else { return Ok(()) };
    if destination.newest_order().is_some() {
        return Err(Rejection::PreconditionFailed.into());
    }
    let (mut new, body_of) = (rewrapped(&old, to, settle.wrapped_key.as_ref(), stamps)?, old.body_of(*order));
    ShareSet::load(&bucket, rows)?.check_old_source([key, to], (*order, &old), stamps, rows)?;
    source.detach((*order, &old), stamps, rows)?;
    source.reopened(rows)?.settle_null(rows)?;
    let renamed =
        Renamed { body_of, at: stamps.timestamp(), history: None, token: None, former_keys: Vec::new() };
    new.lineage = Lineage { file: None, renamed: Some(Box::new(renamed)) };
    new.summary.null = destination.make_room(stamps, rows)?;
    (new.merge, new.seen) = (None, destination.seen(stamps, rows)?);
    destination.put(stamps.version_order(None), &new, ObjectAction::Put, Vec::new(), rows);
    Ok(changes::close_rename(cx.origin, body_of, stamps, rows)?)
}

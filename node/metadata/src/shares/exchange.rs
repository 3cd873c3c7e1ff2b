//! Sends the anchors and departures of a bucket ahead of its versions. A site also passes on those of other sites.

use std::ops::ControlFlow;

use mucura_types::{BucketId, PlantedBug, SiteId, is_planted};
use serde::{Deserialize, Serialize};

use super::anchor::Suspension;
use super::departures::{self, Departure, DepartureKind, StoredDeparture};
use super::keys::{self, Log};
use super::place::covers;
use super::set::{ShareSet, Tracked};
use crate::accounts::{self, Entry, EntryId, StoredEntry, Value};
use crate::codec::encoded_len;
use crate::command::TakePaths;
use crate::decide::Decided;
use crate::decide::merger::shared_bucket;
use crate::execute::ExecuteError;
use crate::keys::{PATH_LOG, after, all};
use crate::overlay::Overlay;
use crate::query::{self, Found, each, get};
use crate::record::Scope;
use crate::reply::Rejection;
use crate::site_clock::Stamps;
use crate::view::View;

/// The most records of one log in a page.
const PAGE_RECORDS_MAX: usize = 1000;

/// How far a site has read each log of a peer's bucket.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PathCursor([u64; 4]);

/// Anchors and departures for a peer. It has departures only if it has all remaining anchors.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PathPage {
    pub after: PathCursor,
    pub through: PathCursor,
    pub anchors: Vec<Entry>,
    pub departures: Vec<Departure>,
    /// If this is set, no version of the bucket may be sent yet.
    pub has_more: bool,
}

pub fn path_cursor(view: &dyn View, bucket: BucketId, peer: SiteId) -> Found<PathCursor> {
    Ok(get(view, &keys::cursor(bucket, peer))?.unwrap_or_default())
}

/// Up to `max` positions of a log, each with the key of its record.
pub(super) fn log_after(
    view: &dyn View,
    bucket: BucketId,
    log: Log,
    last: u64,
    max: usize,
) -> Found<Vec<(u64, Vec<u8>)>> {
    let mut found = Vec::new();
    each(view, (log.key(bucket, last.saturating_add(1)), after(&log.prefix(bucket))), |key, value| {
        let position = key.last_chunk().ok_or(ExecuteError::Key { what: "path log" })?;
        found.push((u64::from_be_bytes(*position), value.to_vec()));
        Ok(if found.len() < max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    Ok(found)
}

/// About `max_bytes` of what a peer at this cursor lacks; `None` if it lacks nothing.
pub fn paths_after(
    view: &dyn View,
    bucket: BucketId,
    cursor: PathCursor,
    max_bytes: usize,
) -> Found<Option<PathPage>> {
    let mut has_logs = false;
    each(view, all(&keys::of_bucket(PATH_LOG, bucket)), |_, _| {
        has_logs = true;
        Ok(ControlFlow::Break(()))
    })?;
    if is_planted(PlantedBug::SharePathsNotSentAhead) {
        return Ok(None);
    }
    if !has_logs {
        return Ok(None);
    }
    let (mut page, mut bytes) = (PathPage { after: cursor, through: cursor, ..PathPage::default() }, 0);
    let gaps = query::number_gaps(view)?;
    'logs: for (log, through) in Log::ALL.into_iter().zip(&mut page.through.0) {
        // A position that this site has never assigned is from before a rollback.
        let is_lost = gaps.iter().any(|(last, next)| last < through && *through < *next);
        let found = log_after(view, bucket, log, if is_lost { 0 } else { *through }, PAGE_RECORDS_MAX + 1)?;
        for (number, (position, key)) in found.into_iter().enumerate() {
            if number == PAGE_RECORDS_MAX || bytes >= max_bytes.max(1) {
                page.has_more = true;
                break 'logs;
            }
            *through = position;
            if log == Log::Anchors {
                let entry = accounts::entry_at(view, &key)?;
                bytes += encoded_len(&entry);
                page.anchors.extend(entry);
            } else if let Some(StoredDeparture { departure, .. }) = get(view, &key)? {
                bytes += encoded_len(&departure);
                page.departures.push(departure);
            }
        }
    }
    Ok((page.through != cursor).then_some(page))
}

/// Adds an account entry to the log of its bucket if it is an anchor. `key` is the key of its record.
pub(crate) fn index_anchor(key: Vec<u8>, entry: &StoredEntry, rows: &Overlay<'_>) {
    if let Some(Value::ShareAnchor(anchor)) = &entry.record.value {
        rows.put_opaque(Log::Anchors.key(anchor.bucket, entry.position), key.into());
    }
}

/// The inverse of [`index_anchor`]. `dropped` names an entry that no other replaces, so its check goes too.
pub(crate) fn unindex_anchor(entry: &StoredEntry, dropped: Option<&EntryId>, rows: &Overlay<'_>) {
    if let Some(Value::ShareAnchor(anchor)) = &entry.record.value {
        rows.delete(Log::Anchors.key(anchor.bucket, entry.position));
        dropped.into_iter().for_each(|id| rows.delete(keys::check(anchor.bucket, &id.name)));
    }
}

pub(crate) fn take(take: &TakePaths, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided {
    let (TakePaths { from, page, .. }, own) = (take, stamps.site());
    let bucket = shared_bucket(take.bucket, *from, stamps, rows)?;
    if path_cursor(rows, bucket.id, *from)? != page.after {
        return Err(Rejection::OutOfTurn.into());
    }
    let own_anchors = page.anchors.iter().filter(|it| it.id.author == own).map(|it| it.record.change);
    let own_departures = page.departures.iter().filter(|it| it.dot.site == own).map(|it| it.dot.sequence);
    if let Some(seen) = query::unknown_change(rows, own_anchors.chain(own_departures))? {
        return Err(Rejection::SetBack { seen }.into());
    }
    rows.put(keys::cursor(bucket.id, *from), &page.through);
    page.anchors.iter().try_for_each(|entry| accounts::take_anchor(bucket.id, entry, stamps, rows))?;
    let (mut shares, scope) = (ShareSet::load(&bucket, rows)?, query::scope(rows, Scope::Bucket(bucket.id))?);
    for departure in &page.departures {
        let dot = departure.dot;
        let was_applied = scope.context.covers(dot) || (dot.site == own && dot.sequence > scope.lost_through);
        if was_applied || !departures::add(&bucket, departure.clone(), stamps.end_change(), stamps, rows)? {
            continue;
        }
        shares.apply_departure(departure, stamps, rows)?;
        if let DepartureKind::Renamed(to) = &departure.kind
            && take.lifting_deny.contains(&dot)
        {
            // The folder may have been renamed again since.
            let is_widened = |Tracked { place, .. }: &Tracked<'_>| {
                let has_moved = place.opening.has_moved
                    && place.opening.change.is_some_and(|it| !scope.context.covers(it) && it.site != own);
                covers(to, place.path.as_bytes()) || (to.ends_with(b"/") && (place.covers(to) || has_moved))
            };
            shares.suspend_if(Suspension::DenyLifted, is_widened, stamps, rows)?;
        }
    }
    Ok(shares.review(stamps, rows)?)
}

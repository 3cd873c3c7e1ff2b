//! Evidence that the search needs and that the versions do not show. It is kept until the hold of the rebuild ends.

use std::ops::{ControlFlow, Range};

use mucura_types::{BucketId, Order, PlantedBug, Timestamp, is_planted};
use serde::{Deserialize, Serialize};

use super::findings::{finding_counts, replaced_by_search};
use super::history::Dates;
use crate::decide::Decided;
use crate::hold::FORMAT_VERSION;
use crate::keys::{self, FINDING_COUNTS, SEARCH_NOTE};
use crate::overlay::Overlay;
use crate::query::{self, Found, each, get};
use crate::record::VersionRecord;
use crate::reply_type::Completion;
use crate::view::View;

/// The most records that one command deletes.
const FORGOTTEN_MAX: usize = 4000;

/// The last change of this site in a bucket that a linked site had received before the rebuild.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ReachedPeer(u64);

/// The time of the latest deletion of a key, or of the latest write whose version has been removed.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct LastRemoval(Timestamp);

/// No object has the empty key, which stands for the bucket.
pub(super) fn key_of(bucket: BucketId, key: &[u8]) -> Vec<u8> {
    keys::key(SEARCH_NOTE, &[&bucket.0.to_be_bytes(), key])
}

pub(super) fn reached_peer(view: &dyn View, bucket: BucketId) -> Found<u64> {
    Ok(get(view, &key_of(bucket, &[]))?.map_or(0, |ReachedPeer(change)| change))
}

pub(super) fn last_removal(view: &dyn View, bucket: BucketId, key: &[u8]) -> Found<Timestamp> {
    Ok(get(view, &key_of(bucket, key))?.map(|LastRemoval(at)| at).unwrap_or_default())
}

pub(crate) fn note_reached(bucket: BucketId, change: u64, rows: &Overlay<'_>) -> Found<()> {
    if rows.format_version() >= FORMAT_VERSION
        && query::unended_rebuild(rows)?.is_some()
        && change > reached_peer(rows, bucket)?
    {
        rows.put(key_of(bucket, &[]), &ReachedPeer(change));
    }
    Ok(())
}

pub(crate) fn note_removal(bucket: BucketId, key: &[u8], at: Timestamp, rows: &Overlay<'_>) -> Found<()> {
    if is_planted(PlantedBug::DeletionDuringSearchForgotten) {
        return Ok(());
    }
    if rows.format_version() >= FORMAT_VERSION
        && !key.is_empty()
        && query::unended_rebuild(rows)?.is_some_and(|rebuild| at > rebuild.copied)
        && at > last_removal(rows, bucket, key)?
    {
        rows.put(key_of(bucket, key), &LastRemoval(at));
    }
    Ok(())
}

/// Notes the time of a version that is removed, so that no older one is recovered in its place.
pub(crate) fn note_removed_version(
    bucket: BucketId,
    key: &[u8],
    (order, version): (Order, &VersionRecord),
    rows: &Overlay<'_>,
) -> Found<()> {
    if rows.format_version() < FORMAT_VERSION || query::unended_rebuild(rows)?.is_none() {
        return Ok(());
    }
    note_removal(bucket, key, Dates::in_bucket(rows, bucket)?.of(order, version), rows)
}

fn all_notes() -> Range<Vec<u8>> {
    let (first, end) = keys::all(&[SEARCH_NOTE]);
    first..end
}

fn first_keys(view: &dyn View, range: Range<Vec<u8>>, max: usize) -> Found<Vec<Vec<u8>>> {
    let mut found = Vec::new();
    each(view, (range.start, range.end), |key, _| {
        found.push(key.to_vec());
        Ok(if found.len() < max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    Ok(found)
}

/// Whether evidence is left although the hold has ended.
pub fn has_obsolete_notes(view: &dyn View) -> Found<bool> {
    Ok(query::unended_rebuild(view)?.is_none() && !first_keys(view, all_notes(), 1)?.is_empty())
}

/// Before a search, deletes the findings that it replaces. After the hold, deletes the evidence.
pub(crate) fn forget_notes(rows: &Overlay<'_>) -> Decided<Completion> {
    let rebuild = query::unended_rebuild(rows)?.map(|rebuild| rebuild.begun);
    let ranges =
        rebuild.map_or_else(|| vec![(all_notes(), None)], |begun| replaced_by_search(begun).to_vec());
    for (range, group) in ranges {
        let found = first_keys(rows, range, FORGOTTEN_MAX)?;
        if let (Some(rebuild), Some(group), false) = (rebuild, group, found.is_empty()) {
            let mut counts = finding_counts(rows, rebuild)?;
            found.iter().for_each(|_| counts.change(group, -1));
            rows.put(FINDING_COUNTS, &counts);
        }
        let is_full = found.len() == FORGOTTEN_MAX;
        found.into_iter().for_each(|key| rows.delete(key));
        if is_full {
            return Ok(Completion::More);
        }
    }
    Ok(Completion::Done)
}

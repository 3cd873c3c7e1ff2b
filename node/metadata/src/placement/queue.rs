//! The queue of versions whose bodies are to be moved.

use std::collections::BTreeMap;

use bytes::Bytes;
use mucura_types::{BucketId, WriteId};

use super::record::{ClassTarget, Destination, MoveKey, QueuedMove};
use super::{FORMAT_VERSION, STANDARD_CLASS, keys, query};
use crate::codec::decode;
use crate::decide::Decided;
use crate::execute::ExecuteError;
use crate::keys::{CURRENT_VERSION, OTHER_VERSION, of_current, of_others, parse_version};
use crate::overlay::Overlay;
use crate::query::{Found, get};
use crate::record::{Body, VersionRecord};
use crate::site_clock::Stamps;

/// Queues the versions that a command has written to `after`, if that gave them another place. New versions of a
/// class on drives were written where they belong.
pub(crate) fn queue_changed_versions(
    stamps: &Stamps,
    before: &Overlay<'_>,
    after: &Overlay<'_>,
) -> Found<()> {
    if after.format_version() < FORMAT_VERSION {
        return Ok(());
    }
    let mut written = after.writes_to(CURRENT_VERSION, CURRENT_VERSION);
    written.extend(after.writes_to(OTHER_VERSION, OTHER_VERSION));
    if written.is_empty() || query::placement(after)?.is_none() {
        return Ok(());
    }
    let target_of = |version: &VersionRecord| -> Found<Option<ClassTarget>> {
        let class = version.summary.storage_class.as_deref().unwrap_or(STANDARD_CLASS);
        Ok(get(after, &keys::class(class))?
            .filter(|target: &ClassTarget| target.takes(version, stamps.settled())))
    };
    let has_data = |version: &VersionRecord| matches!(version.body, Body::Chunks(_) | Body::Parts(_));
    let removed = removed_bodies(&written, before)?;
    for (row, value) in written {
        let new: Option<VersionRecord> = value.as_deref().map(decode).transpose()?;
        let Some(new) = new.filter(has_data) else { continue };
        let in_other_table = if row[0] == CURRENT_VERSION { of_others(&row) } else { of_current(&row) };
        let old: Option<VersionRecord> = get(before, &row)?.or(get(before, &in_other_table)?);
        if let (None, Some(_), Some(source)) =
            (&old, &new.lineage.renamed, new.body.write().and_then(|it| removed.get(&it)))
        {
            requeue(source, &row, after)?;
            continue;
        }
        let (old, target) = (old.filter(has_data), target_of(&new)?);
        let destination = target.as_ref().map_or(Destination::Drives, ClassTarget::destination);
        let must_move = match &old {
            Some(old) => target_of(old)? != target,
            None => destination != Destination::Drives,
        };
        if must_move {
            let item = key_of(destination, &row).ok_or(ExecuteError::Key { what: "version" })?;
            push(&item, new.summary.size, old.is_none(), stamps, after)?;
        }
    }
    Ok(())
}

/// The keys of the version records that these writes remove, by their bodies.
fn removed_bodies(
    written: &[(Bytes, Option<Bytes>)],
    before: &Overlay<'_>,
) -> Found<BTreeMap<WriteId, Bytes>> {
    let mut found = BTreeMap::new();
    for (row, _) in written.iter().filter(|(_, value)| value.is_none()) {
        found.extend(
            get::<VersionRecord>(before, row)?
                .and_then(|it| it.body.write())
                .map(|write| (write, row.clone())),
        );
    }
    Ok(found)
}

/// Gives the items of a renamed version its new key. Its data is where it was, so nothing else is queued.
fn requeue(source: &[u8], row: &[u8], rows: &Overlay<'_>) -> Found<()> {
    for destination in query::move_sums(rows)?.into_keys() {
        let (Some(old), Some(new)) = (key_of(destination, source), key_of(destination, row)) else {
            continue;
        };
        if let Some(queued) = get(rows, &keys::queued_move(&old))? {
            replace(&old, None, rows)?;
            replace(&new, Some(queued), rows)?;
        }
    }
    Ok(())
}

fn key_of(destination: Destination, row: &[u8]) -> Option<MoveKey> {
    let bucket = BucketId(u64::from_be_bytes(row.get(1..9)?.try_into().ok()?));
    let (key, order) = parse_version(row)?;
    Some(MoveKey { destination, bucket, key: key.into(), order })
}

pub(crate) fn queue_moves(items: &[(MoveKey, u64)], stamps: &Stamps, rows: &Overlay<'_>) -> Decided {
    for (item, bytes) in items {
        if !query::is_queued(rows, item)? {
            push(item, *bytes, false, stamps, rows)?;
        }
    }
    Ok(())
}

pub(crate) fn finish_moves(items: &[(MoveKey, QueuedMove)], rows: &Overlay<'_>) -> Decided {
    for (item, finished) in items {
        if get(rows, &keys::queued_move(item))? == Some(*finished) {
            replace(item, None, rows)?;
        }
    }
    Ok(())
}

fn push(item: &MoveKey, bytes: u64, is_new: bool, stamps: &Stamps, rows: &Overlay<'_>) -> Found<()> {
    replace(item, Some(QueuedMove { bytes, is_new, change: stamps.clock().sequence }), rows)
}

/// Writes or removes an item, and keeps the sum of its queue.
fn replace(item: &MoveKey, new: Option<QueuedMove>, rows: &Overlay<'_>) -> Found<()> {
    let key = keys::queued_move(item);
    let mut sum = query::move_sum(rows, item.destination)?;
    let backlog = |queued: QueuedMove| if queued.is_new { queued.bytes } else { 0 };
    if let Some(old) = get::<QueuedMove>(rows, &key)? {
        sum.versions = sum.versions.saturating_sub(1);
        sum.bytes = sum.bytes.saturating_sub(old.bytes);
        sum.backlog_bytes = sum.backlog_bytes.saturating_sub(backlog(old));
    }
    match new {
        Some(new) => {
            sum.versions += 1;
            sum.bytes = sum.bytes.saturating_add(new.bytes);
            sum.backlog_bytes = sum.backlog_bytes.saturating_add(backlog(new));
            rows.put(key, &new);
        }
        None => rows.delete(key),
    }
    match sum.versions {
        0 => rows.delete(keys::move_sum(item.destination)),
        _ => rows.put(keys::move_sum(item.destination), &sum),
    }
    Ok(())
}

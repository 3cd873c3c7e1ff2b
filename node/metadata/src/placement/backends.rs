//! Commands about back ends and their blobs.

use mucura_types::{BackendId, ChunkId};

use super::classes::{begin_epoch, note_change};
use super::record::{BackendRecord, BlobDamage, BlobGarbage, BlobSum, Destination};
use super::{BACKENDS_MAX, keys, query};
use crate::codec::encoded_len;
use crate::command::BlobState;
use crate::decide::{Decided, check_text};
use crate::keys::{BLOB, DAMAGED_BLOB};
use crate::overlay::Overlay;
use crate::query::{Found, get};
use crate::reply::{MalformedCommand, Rejection};
use crate::site_clock::Stamps;
use crate::view::View as _;

/// Keeps the record, with its CA certificates, below 32 KiB.
const RECORD_BYTES_MAX: usize = 24 << 10;

fn check_record(record: &BackendRecord) -> Result<(), Rejection> {
    check_text(&record.name)?;
    match encoded_len(record) <= RECORD_BYTES_MAX {
        true => Ok(()),
        false => Err(Rejection::Malformed(MalformedCommand::TextLength)),
    }
}

/// A storage class that sends objects to the back end.
pub(super) fn class_of(backend: BackendId, rows: &Overlay<'_>) -> Found<Option<String>> {
    let mut classes = query::classes(rows)?.into_iter();
    Ok(classes
        .find(|(_, target)| target.destination() == Destination::Backend(backend))
        .map(|(class, _)| class))
}

fn check_no_class(backend: BackendId, rows: &Overlay<'_>) -> Decided {
    class_of(backend, rows)?.map_or(Ok(()), |class| Err(Rejection::BackendHasClass { class }.into()))
}

pub(crate) fn add_backend(record: &BackendRecord, rows: &Overlay<'_>) -> Decided {
    check_record(record)?;
    let known = query::backends(rows)?;
    if known.values().any(|other| other.name == record.name) {
        return Err(Rejection::BackendExists.into());
    }
    if known.len() >= BACKENDS_MAX {
        return Err(Rejection::TooManyPlaces.into());
    }
    let id = BackendId(query::placement(rows)?.unwrap_or_default().last_backend.0 + 1);
    rows.put(keys::backend(id), record);
    begin_epoch(rows, |placement| placement.last_backend = id)
}

/// Replaces the record of a back end. The name must stay, because it is part of the names of all blobs.
pub(crate) fn change_backend(id: BackendId, record: &BackendRecord, rows: &Overlay<'_>) -> Decided {
    check_record(record)?;
    query::backend(rows, id)?.filter(|known| known.name == record.name).ok_or(Rejection::NoSuchBackend)?;
    if record.is_given_up {
        check_no_class(id, rows)?;
    }
    rows.put(keys::backend(id), record);
    begin_epoch(rows, |_| ())
}

pub(crate) fn remove_backend(id: BackendId, rows: &Overlay<'_>) -> Decided {
    query::backend(rows, id)?.ok_or(Rejection::NoSuchBackend)?;
    check_no_class(id, rows)?;
    if let blobs @ 1.. = query::blob_sum(rows, id)?.blobs {
        return Err(Rejection::BackendHasBlobs { blobs }.into());
    }
    rows.delete(keys::backend(id));
    rows.delete(keys::blob_sum(id));
    begin_epoch(rows, |_| ())
}

pub(super) fn count_blobs(
    backend: BackendId,
    rows: &Overlay<'_>,
    change: impl FnOnce(&mut BlobSum),
) -> Found<()> {
    let mut sum = query::blob_sum(rows, backend)?;
    change(&mut sum);
    rows.put(keys::blob_sum(backend), &sum);
    Ok(())
}

/// Removes the records of blobs whose deletion the back end has confirmed.
pub(crate) fn forget_blobs(item: BlobGarbage, rows: &Overlay<'_>) -> Decided {
    let BlobGarbage { backend, write, .. } = item;
    if rows.get(&keys::blob_garbage(item))?.is_none() {
        return Ok(());
    }
    rows.delete(keys::blob_garbage(item));
    for (id, blob) in query::blobs_of_write(rows, backend, write)? {
        set_damage(backend, id, None, rows)?;
        rows.delete(keys::blob(BLOB, backend, id));
        count_blobs(backend, rows, |sum| {
            sum.blobs = sum.blobs.saturating_sub(1);
            sum.bytes = sum.bytes.saturating_sub(blob.len.into());
        })?;
    }
    Ok(())
}

pub(crate) fn note_damage(
    backend: BackendId,
    blob: ChunkId,
    state: BlobState,
    stamps: &Stamps,
    rows: &Overlay<'_>,
) -> Decided {
    if query::blob(rows, backend, blob)?.is_none() {
        return Ok(());
    }
    let known: Option<BlobDamage> = get(rows, &keys::blob(DAMAGED_BLOB, backend, blob))?;
    let damage = known.unwrap_or(BlobDamage { since: stamps.timestamp(), is_lost: false });
    let new = match state {
        BlobState::Intact => None,
        BlobState::Damaged => Some(damage),
        BlobState::Lost => Some(BlobDamage { is_lost: true, ..damage }),
    };
    if state == BlobState::Lost && !damage.is_lost {
        // Another site may have the body.
        note_change(rows, |_| ())?;
    }
    if state == BlobState::Intact && damage.is_lost && rows.format_version() >= crate::search::FORMAT_VERSION
    {
        // A drain has skipped the body.
        note_change(rows, |_| ())?;
    }
    Ok(set_damage(backend, blob, new, rows)?)
}

fn set_damage(backend: BackendId, blob: ChunkId, new: Option<BlobDamage>, rows: &Overlay<'_>) -> Found<()> {
    let key = keys::blob(DAMAGED_BLOB, backend, blob);
    let old: Option<BlobDamage> = get(rows, &key)?;
    match new {
        _ if new == old => return Ok(()),
        Some(damage) => rows.put(key, &damage),
        None => rows.delete(key),
    }
    let lost = |damage: Option<BlobDamage>| u64::from(damage.is_some_and(|damage| damage.is_lost));
    count_blobs(backend, rows, |sum| {
        sum.damaged = (sum.damaged + u64::from(new.is_some())).saturating_sub(old.is_some().into());
        sum.lost = (sum.lost + lost(new)).saturating_sub(lost(old));
    })
}

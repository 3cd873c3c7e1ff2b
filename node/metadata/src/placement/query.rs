//! Reads the records about placement. Every function fails only if the records cannot be read.

use std::collections::BTreeMap;
use std::ops::{ControlFlow, RangeInclusive};

use mucura_types::{BackendId, ChunkId, DriveId, TableId, Timestamp, WriteId};

use super::keys;
use super::record::{
    BackendRecord, BlobDamage, BlobGarbage, BlobRecord, BlobSum, BodyCopy, ClassTarget, Destination, MoveKey,
    MoveSum, MovedBody, PlacementRecord, PoolName, QueuedMove,
};
use crate::codec::Record;
use crate::execute::ExecuteError;
use crate::hold::hold;
use crate::keys::{
    BACKEND, BLOB, BLOB_GARBAGE, CLASS, DAMAGED_BLOB, MOVE_SUM, PLACEMENT, POOL_OF_DRIVE, POOL_OF_TABLE,
    after, all,
};
use crate::query::{Found, chunk, each, garbage_of_write, get, records};
use crate::view::View;

/// `None` if the site has only ever used its default pool.
pub fn placement(view: &dyn View) -> Found<Option<PlacementRecord>> {
    get(view, PLACEMENT)
}

fn by_number<R: Record>(view: &dyn View, table: u8) -> Found<impl Iterator<Item = (u32, R)>> {
    let number = |key: &[u8]| Some(u32::from_be_bytes(key.get(1..)?.try_into().ok()?));
    Ok(records(view, all(&[table]), usize::MAX, number)?.into_iter())
}

/// The drives that are not in the default pool.
pub fn pools_of_drives(view: &dyn View) -> Found<BTreeMap<DriveId, String>> {
    Ok(by_number(view, POOL_OF_DRIVE)?.map(|(drive, PoolName(pool))| (DriveId(drive), pool)).collect())
}

/// The placement tables that are not those of the default pool.
pub fn pools_of_tables(view: &dyn View) -> Found<BTreeMap<TableId, String>> {
    Ok(by_number(view, POOL_OF_TABLE)?.map(|(table, PoolName(pool))| (TableId(table), pool)).collect())
}

/// The storage classes that an operator has placed. All others use the default pool.
pub fn classes(view: &dyn View) -> Found<BTreeMap<String, ClassTarget>> {
    let name = |key: &[u8]| String::from_utf8(key.get(1..)?.to_vec()).ok();
    Ok(records(view, all(&[CLASS]), usize::MAX, name)?.into_iter().collect())
}

pub fn backend(view: &dyn View, id: BackendId) -> Found<Option<BackendRecord>> {
    get(view, &keys::backend(id))
}

pub fn backends(view: &dyn View) -> Found<BTreeMap<BackendId, BackendRecord>> {
    Ok(by_number(view, BACKEND)?.map(|(id, record)| (BackendId(id), record)).collect())
}

pub fn blob_sum(view: &dyn View, backend: BackendId) -> Found<BlobSum> {
    Ok(get(view, &keys::blob_sum(backend))?.unwrap_or_default())
}

pub fn moved_body(view: &dyn View, body: WriteId) -> Found<Option<MovedBody>> {
    get(view, &keys::moved_body(body))
}

/// Where the body is stored that a version or a part names by this write.
pub fn current_copy(view: &dyn View, body: WriteId) -> Found<BodyCopy> {
    Ok(moved_body(view, body)?.map_or(BodyCopy { write: body, backend: None }, |moved| moved.copy))
}

/// Whether a body can still be moved. A moved body can be until its grace period is over.
pub fn is_live(view: &dyn View, body: WriteId) -> Found<bool> {
    Ok(moved_body(view, body)?.is_some()
        || (garbage_of_write(view, body)?.is_none()
            && chunk(view, ChunkId { write: body, number: 0 })?.is_some()))
}

pub fn blob(view: &dyn View, backend: BackendId, id: ChunkId) -> Found<Option<BlobRecord>> {
    get(view, &keys::blob(BLOB, backend, id))
}

/// The blobs of a write, in order.
pub fn blobs_of_write(
    view: &dyn View,
    backend: BackendId,
    write: WriteId,
) -> Found<Vec<(ChunkId, BlobRecord)>> {
    records(view, all(&keys::blobs_of(BLOB, backend, write)), usize::MAX, keys::parse_blob)
}

/// Up to `max` blobs of a back end after `last`, by folder and then by id.
pub fn blobs_from(
    view: &dyn View,
    backend: BackendId,
    last: Option<ChunkId>,
    max: usize,
) -> Found<Vec<(ChunkId, BlobRecord)>> {
    blob_page(view, (BLOB, backend), &[], last, max)
}

/// Like [`blobs_from`], within one folder.
pub fn blobs_in_folder(
    view: &dyn View,
    backend: BackendId,
    folder: u8,
    last: Option<ChunkId>,
    max: usize,
) -> Found<Vec<(ChunkId, BlobRecord)>> {
    blob_page(view, (BLOB, backend), &[folder], last, max)
}

/// Like [`blobs_from`], for the damaged blobs.
pub fn damaged_blobs(
    view: &dyn View,
    backend: BackendId,
    last: Option<ChunkId>,
    max: usize,
) -> Found<Vec<(ChunkId, BlobDamage)>> {
    blob_page(view, (DAMAGED_BLOB, backend), &[], last, max)
}

fn blob_page<R: Record>(
    view: &dyn View,
    (table, backend): (u8, BackendId),
    folder: &[u8],
    last: Option<ChunkId>,
    max: usize,
) -> Found<Vec<(ChunkId, R)>> {
    let (first, end) = all(&[&keys::of_backend(table, backend), folder].concat());
    let from = last.map_or(first, |id| after(&keys::blob(table, backend, id)));
    records(view, (from, end), max, keys::parse_blob)
}

/// The damaged blobs of a write.
pub fn blob_damage(view: &dyn View, backend: BackendId, write: WriteId) -> Found<Vec<(ChunkId, BlobDamage)>> {
    records(view, all(&keys::blobs_of(DAMAGED_BLOB, backend, write)), usize::MAX, keys::parse_blob)
}

/// Up to `max` items of garbage of a back end, oldest first, that arose within `times`. Those
/// that a hold covers are left out.
pub fn blob_garbage(
    view: &dyn View,
    backend: BackendId,
    times: RangeInclusive<Timestamp>,
    max: usize,
) -> Found<Vec<BlobGarbage>> {
    let (mut found, hold) = (Vec::new(), hold(view)?);
    let first = keys::blob_garbage(BlobGarbage { backend, since: *times.start(), write: WriteId::default() });
    each(view, (first, all(&keys::of_backend(BLOB_GARBAGE, backend)).1), |key, _| {
        let item =
            keys::parse_blob_garbage(backend, key).ok_or(ExecuteError::Key { what: "blob garbage" })?;
        if item.since > *times.end() || found.len() == max {
            return Ok(ControlFlow::Break(()));
        }
        found.extend(hold.as_ref().is_none_or(|hold| !hold.covers_write(item.write)).then_some(item));
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(found)
}

pub fn move_sum(view: &dyn View, destination: Destination) -> Found<MoveSum> {
    Ok(get(view, &keys::move_sum(destination))?.unwrap_or_default())
}

/// The queues that are not empty.
pub fn move_sums(view: &dyn View) -> Found<BTreeMap<Destination, MoveSum>> {
    let destination =
        |number| if number == 0 { Destination::Drives } else { Destination::Backend(BackendId(number)) };
    Ok(by_number(view, MOVE_SUM)?.map(|(number, sum)| (destination(number), sum)).collect())
}

pub fn is_queued(view: &dyn View, item: &MoveKey) -> Found<bool> {
    Ok(view.get(&keys::queued_move(item))?.is_some())
}

/// Up to `max` versions in the queue of a destination, after `last`.
pub fn queued_moves(
    view: &dyn View,
    destination: Destination,
    last: Option<&MoveKey>,
    max: usize,
) -> Found<Vec<(MoveKey, QueuedMove)>> {
    let (first, end) = all(&keys::moves_to(destination));
    let from = last.map_or(first, |item| after(&keys::queued_move(item)));
    records(view, (from, end), max, |key| keys::parse_queued_move(destination, key))
}

//! The keys of the records about placement.

use mucura_types::{BackendId, BucketId, ChunkId, DriveId, Order, TableId, Timestamp, WriteId};

use super::record::{BlobGarbage, Destination, MoveKey};
use crate::keys::{
    BACKEND, BLOB_GARBAGE, BLOB_SUM, CLASS, MOVE, MOVE_SUM, MOVED_BODY, POOL_OF_DRIVE, POOL_OF_TABLE, escape,
    key, unescape,
};

/// Which of the 256 folders of a back end has the blobs of a write.
pub fn folder_of(write: WriteId) -> u8 {
    write.to_bytes().iter().fold(0, |folder, byte| folder ^ byte)
}

pub(super) fn pool_of_drive(drive: DriveId) -> Vec<u8> {
    key(POOL_OF_DRIVE, &[&drive.0.to_be_bytes()])
}

pub(super) fn pool_of_table(table: TableId) -> Vec<u8> {
    key(POOL_OF_TABLE, &[&table.0.to_be_bytes()])
}

pub(super) fn class(name: &str) -> Vec<u8> {
    key(CLASS, &[name.as_bytes()])
}

pub(super) fn backend(id: BackendId) -> Vec<u8> {
    of_backend(BACKEND, id)
}

pub(super) fn blob_sum(id: BackendId) -> Vec<u8> {
    of_backend(BLOB_SUM, id)
}

/// The prefix of all records of a back end in one table.
pub(super) fn of_backend(table: u8, id: BackendId) -> Vec<u8> {
    key(table, &[&id.0.to_be_bytes()])
}

pub(super) fn moved_body(body: WriteId) -> Vec<u8> {
    key(MOVED_BODY, &[&body.to_bytes()])
}

/// The key of a blob in the table of blobs or in that of damaged blobs.
pub(super) fn blob(table: u8, backend: BackendId, blob: ChunkId) -> Vec<u8> {
    [blobs_of(table, backend, blob.write), blob.number.to_be_bytes().to_vec()].concat()
}

pub(super) fn blobs_of(table: u8, backend: BackendId, write: WriteId) -> Vec<u8> {
    key(table, &[&backend.0.to_be_bytes(), &[folder_of(write)], &write.to_bytes()])
}

pub(super) fn parse_blob(row: &[u8]) -> Option<ChunkId> {
    Some(ChunkId::from_bytes(row.get(6..)?.try_into().ok()?))
}

pub(super) fn blob_garbage(item: BlobGarbage) -> Vec<u8> {
    key(BLOB_GARBAGE, &[&item.backend.0.to_be_bytes(), &item.since.0.to_be_bytes(), &item.write.to_bytes()])
}

pub(super) fn parse_blob_garbage(backend: BackendId, row: &[u8]) -> Option<BlobGarbage> {
    let since = Timestamp(u64::from_be_bytes(row.get(5..13)?.try_into().ok()?));
    Some(BlobGarbage { backend, since, write: WriteId::from_bytes(row.get(13..)?.try_into().ok()?) })
}

fn number_of(destination: Destination) -> BackendId {
    match destination {
        Destination::Drives => BackendId(0),
        Destination::Backend(backend) => backend,
    }
}

pub(super) fn move_sum(destination: Destination) -> Vec<u8> {
    of_backend(MOVE_SUM, number_of(destination))
}

pub(super) fn moves_to(destination: Destination) -> Vec<u8> {
    of_backend(MOVE, number_of(destination))
}

pub(super) fn queued_move(item: &MoveKey) -> Vec<u8> {
    let mut bytes = moves_to(item.destination);
    bytes.extend_from_slice(&item.bucket.0.to_be_bytes());
    escape(&item.key, &mut bytes);
    bytes.extend_from_slice(&[0, 0]);
    bytes.extend_from_slice(&item.order.to_inverted_bytes());
    bytes
}

pub(super) fn parse_queued_move(destination: Destination, row: &[u8]) -> Option<MoveKey> {
    let bucket = BucketId(u64::from_be_bytes(row.get(5..13)?.try_into().ok()?));
    let (key, order) = unescape(row.get(13..)?)?;
    let order = Order::from_inverted_bytes(order.try_into().ok()?);
    Some(MoveKey { destination, bucket, key: key.into(), order })
}

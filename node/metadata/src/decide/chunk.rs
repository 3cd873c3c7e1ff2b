//! Changes where the shards of a chunk belong, and notes where they are.

use mucura_types::{ChunkId, DriveId, StoreId, TableId};

use crate::decide::Decided;
use crate::keys;
use crate::overlay::Overlay;
use crate::query;
use crate::record::ChunkRecord;
use crate::reply::{MalformedCommand, Rejection};

/// The most chunks that one command moves to another table.
pub const MOVED_CHUNKS_MAX: usize = 256;

/// Places chunks by another table of their profile.
pub(crate) fn move_to_table(chunks: &[ChunkId], to: TableId, rows: &Overlay<'_>) -> Decided {
    if chunks.len() > MOVED_CHUNKS_MAX {
        return Err(Rejection::Malformed(MalformedCommand::TooManyChunks).into());
    }
    let (drives, tables) = (query::drives(rows)?, query::tables(rows)?);
    let Some(table) = tables.get(&to) else {
        return Err(Rejection::Malformed(MalformedCommand::TableDrives).into());
    };
    for &chunk in chunks {
        let Some(record) = query::chunk(rows, chunk)? else { continue };
        // A command that comes late must not undo a newer one.
        if record.table >= to || record.profile != table.profile {
            continue;
        }
        let before = tables.get(&record.table).map_or(&[][..], |table| table.drives(chunk));
        put(chunk, &record.placed_by(table, chunk, before, |drive| drives.contains_key(&drive)), rows);
    }
    Ok(())
}

/// Writes the record of a chunk, and lists the chunk among those at risk if it has exceptions.
pub(super) fn put(chunk: ChunkId, record: &ChunkRecord, rows: &Overlay<'_>) {
    rows.put(keys::chunk(chunk), record);
    match record.exceptions.is_empty() {
        true => rows.delete(keys::chunk_at_risk(chunk)),
        false => rows.put_empty(keys::chunk_at_risk(chunk)),
    }
}

pub(crate) fn shard_home(
    chunk: ChunkId,
    position: u8,
    drive: DriveId,
    store: StoreId,
    rows: &Overlay<'_>,
) -> Decided {
    let Some(mut record) = query::chunk(rows, chunk)? else {
        return Err(Rejection::NoSuchChunk.into());
    };
    if query::drives(rows)?.get(&drive).is_none_or(|d| d.store != store) {
        return Err(Rejection::NoSuchDrive.into());
    }
    let mapped =
        query::table(rows, record.table)?.and_then(|t| t.drives(chunk).get(usize::from(position)).copied());
    if mapped != Some(drive) {
        return Err(Rejection::NoSuchDrive.into());
    }
    let before = record.exceptions.len();
    record.exceptions.retain(|e| e.position != position);
    if record.exceptions.len() != before {
        put(chunk, &record, rows);
    }
    Ok(())
}

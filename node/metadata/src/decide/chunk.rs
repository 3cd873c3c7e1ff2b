//! Changes where the shards of a chunk belong, and notes where they are.

use std::collections::btree_map::{BTreeMap, Entry};

use mucura_types::{ChunkId, DriveId, StoreId, TableId};

use crate::decide::Decided;
use crate::keys;
use crate::overlay::Overlay;
use crate::query;
use crate::record::{ChunkRecord, DriveRecord};
use crate::reply::{MalformedCommand, Rejection};

/// The most chunks that one command moves to another table.
pub const MOVED_CHUNKS_MAX: usize = 256;

/// Places chunks by another table of their profile.
pub(crate) fn move_to_table(chunks: &[ChunkId], to: TableId, rows: &Overlay<'_>) -> Decided {
    if chunks.len() > MOVED_CHUNKS_MAX {
        return Err(Rejection::Malformed(MalformedCommand::TooManyChunks).into());
    }
    let (drives, mut old_tables) = (query::drives(rows)?, BTreeMap::new());
    let Some(table) = &query::table(rows, to)? else {
        return Err(Rejection::Malformed(MalformedCommand::TableDrives).into());
    };
    for &chunk in chunks {
        let Some(record) = query::chunk(rows, chunk)? else { continue };
        // A command that comes late must not undo a newer one.
        if record.table >= to || record.profile != table.profile {
            continue;
        }
        let old_table = match old_tables.entry(record.table) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(unknown) => unknown.insert(query::table(rows, record.table)?),
        };
        let before = old_table.as_ref().map_or(&[][..], |table| table.drives(chunk));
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
    if query::get::<DriveRecord>(rows, &keys::drive(drive))?.is_none_or(|known| known.store != store)
        || query::mapped_drive(rows, record.table, chunk, position)? != Some(drive)
    {
        return Err(Rejection::NoSuchDrive.into());
    }
    let before = record.exceptions.len();
    record.exceptions.retain(|e| e.position != position);
    if record.exceptions.len() != before {
        put(chunk, &record, rows);
    }
    Ok(())
}

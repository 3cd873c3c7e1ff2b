//! Reads chunks and the list of garbage.

use std::ops::ControlFlow;

use mucura_types::{ChunkId, HybridTime, WriteId};

use super::{Found, each, get};
use crate::codec::decode;
use crate::execute::ExecuteError;
use crate::keys;
use crate::record::{ChunkRecord, GarbageClass, GarbageItem};
use crate::view::View;

/// Finds a chunk by its id.
///
/// # Errors
/// Rows cannot be read.
pub fn chunk(view: &dyn View, id: ChunkId) -> Found<Option<ChunkRecord>> {
    get(view, &keys::chunk(id))
}

/// Finds the chunk that holds the byte `offset` of a body.
///
/// Most chunks of a body are as long as its first, so the search begins where the chunk would then be. It reads few
/// rows even if the body has thousands of chunks of other lengths.
///
/// # Errors
/// Rows cannot be read.
pub fn chunk_at(view: &dyn View, write: WriteId, offset: u64) -> Found<Option<(ChunkId, ChunkRecord)>> {
    let read = |number| {
        let id = ChunkId { write, number };
        Ok::<_, ExecuteError>(
            chunk(view, id)?.filter(|record| record.start <= offset).map(|record| (id, record)),
        )
    };
    let holds = |record: &ChunkRecord| offset < record.start + u64::from(record.len);
    let Some(mut found) = read(0)? else { return Ok(None) };
    let guess = offset / u64::from(found.1.len).max(1);
    let mut step = u32::try_from(guess).unwrap_or(u32::MAX).max(1);
    // Look further ahead until a chunk begins behind the byte, or there is none.
    let mut beyond = loop {
        if holds(&found.1) {
            return Ok(Some(found));
        }
        let number = found.0.number.saturating_add(step);
        match read(number)? {
            Some(next) => found = next,
            None => break number,
        }
        step = step.saturating_mul(2);
    };
    while beyond - found.0.number > 1 {
        let number = found.0.number + (beyond - found.0.number) / 2;
        match read(number)? {
            Some(next) => found = next,
            None => beyond = number,
        }
    }
    Ok(Some(found).filter(|(_, record)| holds(record)))
}

/// The chunks of a write, in order.
///
/// # Errors
/// Rows cannot be read.
pub fn chunks_of_write(view: &dyn View, write: WriteId) -> Found<Vec<(ChunkId, ChunkRecord)>> {
    collect(view, keys::all(&keys::chunks_of(write)), usize::MAX)
}

/// Up to `max` chunks behind `after`, in order of id: one page of all.
///
/// # Errors
/// Rows cannot be read.
pub fn chunks_from(
    view: &dyn View,
    after: Option<ChunkId>,
    max: usize,
) -> Found<Vec<(ChunkId, ChunkRecord)>> {
    let (start, end) = keys::all(keys::ALL_CHUNKS);
    collect(view, (after.map_or(start, |id| keys::after(&keys::chunk(id))), end), max)
}

fn collect(view: &dyn View, range: (Vec<u8>, Vec<u8>), max: usize) -> Found<Vec<(ChunkId, ChunkRecord)>> {
    let mut found = Vec::new();
    if max == 0 {
        return Ok(found);
    }
    each(view, range, |key, value| {
        let id = keys::parse_chunk(key).ok_or(ExecuteError::Key { what: "chunk" })?;
        found.push((id, decode(value)?));
        Ok(if found.len() < max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    Ok(found)
}

/// Up to `max` chunks after `after` that have a shard elsewhere than the placement table says, or lack one.
///
/// # Errors
/// Rows cannot be read.
pub fn chunks_at_risk(view: &dyn View, after: Option<ChunkId>, max: usize) -> Found<Vec<ChunkId>> {
    let (start, end) = keys::all(keys::ALL_CHUNKS_AT_RISK);
    let from = after.map_or(start, |id| keys::after(&keys::chunk_at_risk(id)));
    let mut found = Vec::new();
    if max == 0 {
        return Ok(found);
    }
    each(view, (from, end), |key, _| {
        found.push(keys::parse_chunk(key).ok_or(ExecuteError::Key { what: "degraded chunk" })?);
        Ok(if found.len() < max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    Ok(found)
}

/// The item of garbage that the chunks of a write belong to; none if they are in use.
///
/// # Errors
/// Rows cannot be read.
pub fn garbage_of_write(view: &dyn View, write: WriteId) -> Found<Option<GarbageItem>> {
    get(view, &keys::garbage_of_write(write))
}

/// Up to `max` items of garbage of a class behind `after`, oldest first, that
/// became garbage before `before`.
///
/// # Errors
/// Rows cannot be read.
pub fn garbage(
    view: &dyn View,
    class: GarbageClass,
    after: Option<GarbageItem>,
    before: HybridTime,
    max: usize,
) -> Found<Vec<GarbageItem>> {
    let mut found = Vec::new();
    if max == 0 {
        return Ok(found);
    }
    let from = match after {
        Some(item) => keys::after(&keys::garbage(class, item.since, item.garbage.id())),
        None => keys::garbage_of(class),
    };
    let range = (from, keys::garbage(class, before, WriteId::default()));
    each(view, range, |key, value| {
        keys::parse_garbage(key).ok_or(ExecuteError::Key { what: "garbage" })?;
        found.push(decode(value)?);
        Ok(if found.len() < max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    Ok(found)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use bytes::Bytes;
    use mucura_types::{Profile, TableId};
    use proptest::prelude::*;

    use super::*;
    use crate::codec::encode;

    proptest! {
        #[test]
        fn every_byte_is_found_in_its_chunk(lens in proptest::collection::vec(1u32..9, 1..60), same: bool) {
            let write = WriteId::default();
            let mut rows: BTreeMap<Bytes, Bytes> = BTreeMap::new();
            let mut numbers = Vec::new();
            for (number, len) in (0u32..).zip(&lens) {
                let len = if same { lens[0] } else { *len };
                let start = numbers.len() as u64;
                let record =
                    ChunkRecord { start, len, profile: Profile::new(1, 0), table: TableId(1), exceptions: vec![] };
                rows.insert(keys::chunk(ChunkId { write, number }).into(), encode(&record, 1).into());
                numbers.extend((0..len).map(|_| number));
            }
            for (offset, number) in (0..).zip(&numbers) {
                let (id, record) = chunk_at(&rows, write, offset).unwrap().unwrap();
                prop_assert_eq!(id.number, *number);
                prop_assert!((record.start..record.start + u64::from(record.len)).contains(&offset));
            }
            prop_assert!(chunk_at(&rows, write, numbers.len() as u64).unwrap().is_none());
        }
    }
}

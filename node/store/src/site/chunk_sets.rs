//! Gathers chunks whose shards are on the same drives, so that plans and safety counts examine each placement group once.

use std::collections::BTreeMap;

use mucura_chunks::ChunkLayout;
use mucura_metadata::ChunkRecord;
use mucura_types::{ChunkId, PlacementGroup, PlacementTable, TableId};

use crate::shards::ShardRef;
use crate::site::topology::Topology;
use crate::site::unreadable::Damage;

/// Chunks that differ only in their ids and lengths.
pub(crate) struct ChunkSet {
    /// One of them.
    pub(crate) chunk: ChunkId,
    pub(crate) record: ChunkRecord,
    pub(crate) count: u64,
    /// The length of one shard of each, added up.
    pub(crate) shard_bytes: u64,
}

impl ChunkSet {
    pub(crate) fn of(chunk: ChunkId, record: &ChunkRecord) -> Self {
        Self { chunk, record: record.clone(), count: 1, shard_bytes: shard_bytes(record) }
    }
}

fn shard_bytes(record: &ChunkRecord) -> u64 {
    ChunkLayout::new(u64::from(record.len), record.profile).map_or(0, |layout| layout.shard_len())
}

/// The chunks without exceptions or lost shards, by table and group.
pub(crate) struct ChunkSets<'a> {
    /// Its groups are the finest, so the chunks of one of them also share their group in every other table.
    largest: Option<&'a PlacementTable>,
    damage: &'a Damage,
    sets: BTreeMap<(TableId, PlacementGroup), ChunkSet>,
}

impl<'a> ChunkSets<'a> {
    pub(crate) fn new(topology: &'a Topology, damage: &'a Damage) -> Self {
        Self {
            largest: topology.tables.values().max_by_key(|table| table.groups.len()),
            damage,
            sets: BTreeMap::new(),
        }
    }

    /// Adds a chunk to its set, or returns it if it is like no other.
    pub(crate) fn add(&mut self, chunk: ChunkId, record: &ChunkRecord) -> Option<ChunkSet> {
        let shards = ShardRef { chunk, position: 0 }..=ShardRef { chunk, position: u8::MAX };
        let is_regular = record.exceptions.is_empty() && self.damage.shards.range(shards).next().is_none();
        let Some(largest) = self.largest.filter(|_| is_regular) else {
            return Some(ChunkSet::of(chunk, record));
        };
        self.sets
            .entry((record.table, largest.group_of(chunk)))
            .and_modify(|set| {
                (set.count, set.shard_bytes) = (set.count + 1, set.shard_bytes + shard_bytes(record))
            })
            .or_insert_with(|| ChunkSet::of(chunk, record));
        None
    }

    pub(crate) fn finish(self) -> impl Iterator<Item = ChunkSet> + use<> {
        self.sets.into_values()
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use mucura_metadata::{DriveRecord, ShardException};
    use mucura_types::{DriveId, NodeId, Profile, StoreId, plan_split_table, plan_table};

    use super::*;

    /// A site that has split its table to drain a drive. It has a dead drive, lost shards and hand-offs.
    pub(crate) fn troubled_site() -> (Topology, Damage, Vec<(ChunkId, ChunkRecord)>) {
        let (mut topology, profile) = (Topology::default(), Profile::new(2, 1));
        for number in 1..=12 {
            let (node, store, path) = (NodeId(u64::from(number % 4)), StoreId([0; 16]), String::new());
            let record =
                DriveRecord { node, store, weight: 1, path, epoch: 1, leaves: false, given_up: false };
            topology.drives.insert(DriveId(number), record);
        }
        let old = plan_table(TableId(1), profile, &topology.seats(), None).unwrap();
        topology.drives.get_mut(&DriveId(1)).unwrap().leaves = true;
        let new = plan_split_table(TableId(2), profile, &topology.seats(), Some(&old)).unwrap();
        assert!(new.groups.len() > old.groups.len());
        topology.tables = [(old.id, old), (new.id, new)].into();
        let chunk = |number: u32| {
            let exceptions =
                number.is_multiple_of(211).then_some(ShardException { position: 1, at: Some(DriveId(5)) });
            let table = TableId(1 + u32::from(number.is_multiple_of(3)));
            let record = ChunkRecord {
                start: 0,
                len: 1 + number * 7,
                profile,
                table,
                exceptions: Vec::from_iter(exceptions),
            };
            (ChunkId { number, ..ChunkId::default() }, record)
        };
        let chunks: Vec<_> = (0..20_000).map(chunk).collect();
        let shards =
            chunks.iter().step_by(197).map(|(chunk, _)| ShardRef { chunk: *chunk, position: 2 }).collect();
        (topology, Damage { drives: [DriveId(7)].into(), shards, ..Damage::default() }, chunks)
    }

    pub(crate) fn gathered(
        topology: &Topology,
        damage: &Damage,
        chunks: &[(ChunkId, ChunkRecord)],
    ) -> Vec<ChunkSet> {
        let mut sets = ChunkSets::new(topology, damage);
        let single: Vec<_> = chunks.iter().filter_map(|(chunk, record)| sets.add(*chunk, record)).collect();
        let all: Vec<_> = single.into_iter().chain(sets.finish()).collect();
        assert!(all.len() <= 2 * 512 + 200, "{} sets", all.len());
        all
    }
}

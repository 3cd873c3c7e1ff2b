//! Where the drives of a site are, and on which of them the shards of a chunk belong.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use mucura_metadata::placement::{self, BackendRecord, ClassTarget};
use mucura_metadata::{
    ChunkRecord, DriveRecord, ExecuteError, View, drives, node_labels, rebuild, site, tables,
};
use mucura_types::{
    BackendId, ChunkId, DriveId, DriveSeat, NodeId, PlacementTable, Profile, StoreId, TableId, Timestamp,
};
use serde::{Deserialize, Serialize};

/// The drives and placement tables of a site as they are in one epoch. Each change to them begins a new
/// epoch.
#[derive(Clone, Debug, Default)]
pub(crate) struct Topology {
    pub(crate) epoch: u64,
    pub(crate) format_version: u32,
    /// The table that new chunks are placed by.
    pub(crate) current: Option<TableId>,
    pub(crate) tables: BTreeMap<TableId, PlacementTable>,
    pub(crate) drives: BTreeMap<DriveId, DriveRecord>,
    /// The rack of each node that an operator has put into one.
    pub(crate) racks: BTreeMap<NodeId, String>,
    /// The pool of each drive and of each table, unless it is the default pool.
    pub(crate) drive_pools: BTreeMap<DriveId, String>,
    pub(crate) table_pools: BTreeMap<TableId, String>,
    pub(crate) classes: BTreeMap<String, ClassTarget>,
    /// The table for new chunks of each class on drives, as far as there is one.
    pub(crate) class_tables: BTreeMap<String, TableId>,
    pub(crate) backends: BTreeMap<BackendId, BackendRecord>,
    /// Whether bodies may have been moved. A rebuilt site can find moves that its metadata copy did not know.
    pub(crate) has_placement: bool,
    pub(crate) reencoding: Option<Profile>,
    /// When the site was created, and when it was last rebuilt. Both identify it to its back ends.
    pub(crate) created: Timestamp,
    pub(crate) rebuilt: Option<Timestamp>,
}

/// The nodes that may fail together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Rack<'a> {
    Named(&'a str),
    /// A node that is in no rack counts as one of its own.
    Alone(NodeId),
}

/// The address of a drive. When the hardware of a drive is replaced, `store` changes, so that nothing is sent
/// to the new one that was meant for the old.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Target {
    pub(crate) drive: DriveId,
    pub(crate) node: NodeId,
    pub(crate) store: StoreId,
}

/// What is wrong with the places of a chunk's shards. The greater one is the worse.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Weakness {
    /// How many of the drives have left the site.
    pub(crate) lost: usize,
    /// How many of the drives are being emptied.
    pub(crate) leaving: usize,
    /// The most shards that the loss of one node would cost. On a site with one node it is the loss of one drive.
    pub(crate) most: usize,
}

/// Why a chunk should have other places. The most urgent reason comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Reason {
    /// Drives of it have left the site or are presumed lost, or one node holds more of its shards than the chunk can lose.
    Endangered,
    /// Drives of it are being emptied.
    Emptied,
    /// Other drives have more room for it.
    Uneven,
}

impl Weakness {
    /// Whether the chunk is in danger. One that was written without redundancy cannot gain by other places.
    pub(crate) fn is_serious(self, profile: Profile) -> bool {
        self.lost > 0 || (profile.parity > 0 && self.most > profile.parity())
    }
}

impl Topology {
    pub(crate) fn target(&self, drive: DriveId) -> Option<Target> {
        self.drives.get(&drive).map(|record| Target { drive, node: record.node, store: record.store })
    }

    pub(crate) fn targets(&self) -> impl Iterator<Item = Target> + '_ {
        self.drives.iter().map(|(&drive, record)| Target { drive, node: record.node, store: record.store })
    }

    /// The drives that take new data, of all pools.
    pub(crate) fn seats(&self) -> Vec<DriveSeat> {
        let numbers: BTreeMap<&String, u64> = self.racks.values().zip(0..).collect();
        let seat = |(&drive, record): (&DriveId, &DriveRecord)| {
            let rack = self.racks.get(&record.node).and_then(|name| numbers.get(name)).copied();
            DriveSeat { drive, node: record.node, rack, weight: record.weight }
        };
        self.drives.iter().filter(|(_, record)| !record.leaves).map(seat).collect()
    }

    pub(crate) fn rack(&self, node: NodeId) -> Rack<'_> {
        self.racks.get(&node).map_or(Rack::Alone(node), |name| Rack::Named(name))
    }

    /// Whether the loss of one named rack would cost a chunk on these drives more shards than it can lose.
    pub(crate) fn depends_on_a_rack(&self, places: &[DriveId], profile: Profile) -> bool {
        let racks: Vec<&String> =
            places.iter().filter_map(|drive| self.racks.get(&self.drives.get(drive)?.node)).collect();
        racks.iter().any(|rack| racks.iter().filter(|other| *other == rack).count() > profile.parity())
    }

    pub(crate) fn table(&self) -> Option<&PlacementTable> {
        self.current.and_then(|id| self.tables.get(&id))
    }

    /// The newest table of a pool and a profile, by which such chunks should be placed.
    pub(crate) fn newest_table(&self, pool: &str, profile: Profile) -> Option<&PlacementTable> {
        self.tables
            .values()
            .rev()
            .find(|table| table.profile == profile && self.planned_for(table.id) == pool)
    }

    /// Returns what is wrong with these drives as the places of a chunk's shards, by position.
    pub(crate) fn weakness(&self, places: &[DriveId]) -> Weakness {
        let has_one_node = {
            let mut nodes = self.drives.values().map(|record| record.node);
            let first = nodes.next();
            nodes.all(|node| Some(node) == first)
        };
        let unit = |drive: &DriveId| {
            self.drives.get(drive).map(|record| (record.node, has_one_node.then_some(*drive)))
        };
        let units: Vec<_> = places.iter().filter_map(unit).collect();
        let on = |unit| units.iter().filter(|other| *other == unit).count();
        let leaves = |drive: &&DriveId| self.drives.get(drive).is_some_and(|record| record.leaves);
        Weakness {
            lost: places.len() - units.len(),
            leaving: places.iter().filter(leaves).count(),
            most: units.iter().map(on).max().unwrap_or(0),
        }
    }

    /// Whether chunks can be placed by tables that give other drives than the newest of their profile.
    pub(crate) fn has_old_places(&self) -> bool {
        let is_old = |table: &PlacementTable| {
            self.newest_table(self.pool_of_table(table.id), table.profile)
                .is_some_and(|newest| newest.groups != table.groups)
        };
        self.tables.values().any(is_old)
    }

    /// The table that a chunk should be placed by instead of its own, and why; none if its own will do, or if there is no
    /// better one yet.
    pub(crate) fn better_table(
        &self,
        chunk: ChunkId,
        record: &ChunkRecord,
    ) -> Option<(Reason, &PlacementTable)> {
        let pool = self.pool_of_table(record.table);
        let table = self.newest_table(pool, record.profile).filter(|table| table.id > record.table)?;
        let (places, others) = (self.mapped(chunk, record), table.drives(chunk));
        if places.is_empty() || places == others {
            return None;
        }
        let (own, new) = (self.weakness_in(pool, places), self.weakness_in(pool, others));
        let is_given_up = |drive| self.drives.get(drive).is_some_and(|record| record.given_up);
        let reason = match own {
            _ if own.is_serious(record.profile) || places.iter().any(is_given_up) => Reason::Endangered,
            _ if own.leaving > 0 => Reason::Emptied,
            _ => Reason::Uneven,
        };
        let is_better = match reason {
            Reason::Uneven => new.leaving == 0 && !new.is_serious(record.profile),
            _ => new.lost == 0 && new < own,
        };
        is_better.then_some((reason, table))
    }

    /// The drives that will hold the shards of a chunk, by position, once rebalance and repair are done.
    pub(crate) fn destination(&self, chunk: ChunkId, record: &ChunkRecord) -> &[DriveId] {
        self.better_table(chunk, record)
            .map_or_else(|| self.mapped(chunk, record), |(_, table)| table.drives(chunk))
    }

    /// Returns the drives that a chunk's placement table maps its shards to, by position; empty if the table
    /// is unknown.
    pub(crate) fn mapped(&self, chunk: ChunkId, record: &ChunkRecord) -> &[DriveId] {
        self.tables.get(&record.table).map_or(&[], |table| table.drives(chunk))
    }

    /// Returns the drive that holds the shard at a position now: the mapped one, or a hand-off.
    pub(crate) fn location(&self, chunk: ChunkId, record: &ChunkRecord, position: usize) -> Option<Target> {
        record.location(position, self.mapped(chunk, record)).and_then(|drive| self.target(drive))
    }
}

/// The last topology that was read. It is read anew only when the epoch or the format version has changed.
#[derive(Default)]
pub(crate) struct TopologyCache(Mutex<Arc<Topology>>);

impl TopologyCache {
    pub(crate) fn last(&self) -> Arc<Topology> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Returns the topology of a state of the metadata.
    pub(crate) fn of(&self, view: &dyn View) -> Result<Arc<Topology>, ExecuteError> {
        let Some(site) = site(view)? else {
            return Ok(self.last());
        };
        let last = self.last();
        if (last.epoch, last.format_version) == (site.epoch, site.level) {
            return Ok(last);
        }
        let placement = placement::placement(view)?;
        let rebuilt = rebuild(view)?.map(|rebuild| rebuild.begun);
        let mut topology = Topology {
            epoch: site.epoch,
            format_version: site.level,
            current: site.table,
            tables: tables(view)?,
            drives: drives(view)?,
            racks: node_labels(view)?
                .into_iter()
                .filter_map(|(node, labels)| Some((node, labels.rack?)))
                .collect(),
            drive_pools: placement::pools_of_drives(view)?,
            table_pools: placement::pools_of_tables(view)?,
            classes: placement::classes(view)?,
            class_tables: BTreeMap::new(),
            backends: placement::backends(view)?,
            has_placement: placement.is_some() || rebuilt.is_some(),
            reencoding: placement.and_then(|placement| placement.reencoding),
            created: site.created,
            rebuilt,
        };
        topology.find_class_tables();
        let topology = Arc::new(topology);
        let mut last = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if (last.epoch, last.format_version) < (topology.epoch, topology.format_version) {
            *last = topology.clone();
        }
        Ok(topology)
    }
}

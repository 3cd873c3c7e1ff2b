//! Drive pools: which drives and placement tables belong together, and which table a storage class uses.

use std::collections::BTreeSet;

use mucura_metadata::placement::{ClassTarget, DEFAULT_POOL, STANDARD_CLASS};
use mucura_types::{
    DriveId, DriveSeat, PlacementTable, Profile, SPLIT_TABLES_FORMAT, TableId, choose_profile,
    plan_split_table, plan_table,
};

use crate::site::topology::{Topology, Weakness};

impl Topology {
    pub(crate) fn pool_of_drive(&self, drive: DriveId) -> &str {
        self.drive_pools.get(&drive).map_or(DEFAULT_POOL, String::as_str)
    }

    /// The pool for which a table was made.
    pub(crate) fn planned_for(&self, table: TableId) -> &str {
        self.table_pools.get(&table).map_or(DEFAULT_POOL, String::as_str)
    }

    /// The pool in which the chunks of a table belong. The default pool inherits those of a pool without drives.
    pub(crate) fn pool_of_table(&self, table: TableId) -> &str {
        let is_active = |drive| self.drives.get(drive).is_some_and(|record| !record.leaves);
        let has_drives =
            |pool: &&String| self.drive_pools.iter().any(|(drive, of)| of == *pool && is_active(drive));
        self.table_pools.get(&table).filter(has_drives).map_or(DEFAULT_POOL, String::as_str)
    }

    /// The drives of a pool that take new data.
    pub(crate) fn seats_of(&self, pool: &str) -> Vec<DriveSeat> {
        self.seats().into_iter().filter(|seat| self.pool_of_drive(seat.drive) == pool).collect()
    }

    /// Like [`Topology::weakness`], for a chunk of this pool. A drive of another pool must be left like one that is drained.
    pub(crate) fn weakness_in(&self, pool: &str, places: &[DriveId]) -> Weakness {
        let is_foreign = |drive: &&DriveId| {
            self.pool_of_drive(**drive) != pool && self.drives.get(drive).is_some_and(|record| !record.leaves)
        };
        let weakness = self.weakness(places);
        Weakness { leaving: weakness.leaving + places.iter().filter(is_foreign).count(), ..weakness }
    }

    /// The erasure code of a class's new data: the wanted one, unless too few drives are left for it.
    fn code_in(&self, pool: &str, wanted: Profile) -> Option<Profile> {
        let seats = self.seats_of(pool);
        if wanted.suits(&seats) { Some(wanted) } else { choose_profile(&seats, |_| true) }
    }

    /// Each class on drives, with its pool and the code of its new data.
    fn class_codes(&self) -> impl Iterator<Item = (&String, &str, Profile)> {
        self.classes.iter().filter_map(|(class, target)| match target {
            ClassTarget::Drives { pool, profile } => {
                Some((class, pool.as_str(), self.code_in(pool, *profile)?))
            }
            ClassTarget::Backend { .. } => None,
        })
    }

    /// Fills `class_tables`. A table that was made for fewer drives than shards would break the write quorum.
    pub(crate) fn find_class_tables(&mut self) {
        let usable = |(class, pool, profile): (&String, &str, Profile)| {
            let table =
                self.newest_table(pool, profile).filter(|table| table.made_for.len() >= profile.shards())?;
            Some((class.clone(), table.id))
        };
        self.class_tables = self.class_codes().filter_map(usable).collect();
    }

    /// The table for new chunks of a class. Data for a back end, or for a pool without a table, goes to the default pool.
    pub(crate) fn table_for(&self, class: Option<&str>) -> Option<&PlacementTable> {
        let own = self.class_tables.get(class.unwrap_or(STANDARD_CLASS)).and_then(|id| self.tables.get(id));
        own.or_else(|| self.table())
    }

    /// Plans the tables that the drives call for and the site does not have yet, each with its pool and the next id:
    /// for old chunks, for classes, and last for the default pool's new chunks of the profile `new`. This computes for up
    /// to seconds.
    pub(crate) fn due_tables(&self, new: Profile) -> Vec<(String, PlacementTable)> {
        let old = self.tables.values().map(|table| (self.pool_of_table(table.id), table.profile));
        let mut kinds: BTreeSet<_> =
            old.chain(self.class_codes().map(|(_, pool, profile)| (pool, profile))).collect();
        kinds.remove(&(DEFAULT_POOL, new));
        let (mut due, mut last_id) = (Vec::new(), self.tables.keys().next_back().map_or(0, |id| id.0));
        for (pool, profile) in kinds.into_iter().chain([(DEFAULT_POOL, new)]) {
            let is_current = (pool, profile) == (DEFAULT_POOL, new);
            if let Some(table) = self.due_table(TableId(last_id + 1), pool, profile, is_current) {
                last_id += 1;
                due.push((pool.to_owned(), table));
            }
        }
        due
    }

    fn due_table(
        &self,
        id: TableId,
        pool: &str,
        profile: Profile,
        is_current: bool,
    ) -> Option<PlacementTable> {
        let seats = self.seats_of(pool);
        let is_for_seats =
            |table: &&PlacementTable| table.made_for.iter().eq(seats.iter().map(|seat| &seat.drive));
        let of_profile = || self.tables.values().filter(|table| table.profile == profile);
        // When a drain is cancelled, the table from before it comes back, so that nothing moves that has not moved yet.
        let earlier = of_profile().filter(is_for_seats).rfind(|table| self.planned_for(table.id) == pool);
        let newest = self.newest_table(pool, profile);
        // A site that has grown keeps tables for the codes of its first days. They place few chunks, and stay small.
        let is_for_new_data =
            is_current || self.class_codes().any(|(_, of, code)| (of, code) == (pool, profile));
        let plan = if is_for_new_data && self.format_version >= SPLIT_TABLES_FORMAT {
            plan_split_table
        } else {
            plan_table
        };
        let table = plan(id, profile, &seats, earlier.or(newest))?;
        let in_force = if is_current { self.table().filter(is_for_seats) } else { newest };
        // Chunks only ever get a later table, so those of a dissolved pool need one that is later than theirs.
        let last = of_profile().rfind(|table| self.pool_of_table(table.id) == pool);
        let has_same_places =
            |known: &PlacementTable| known.profile == profile && known.groups == table.groups;
        let is_there = in_force.is_some_and(has_same_places)
            && newest.is_some_and(has_same_places)
            && last.map(|table| table.id) == newest.map(|table| table.id);
        (!is_there).then_some(table)
    }
}

#[cfg(test)]
mod tests {
    use mucura_metadata::{ChunkRecord, DriveRecord};
    use mucura_types::{ChunkId, NodeId, StoreId};

    use super::*;

    const CODE: Profile = Profile::new(2, 1);

    /// Three nodes with three drives each. Drives 1 to 3 are on different nodes.
    fn site() -> Topology {
        let drive = |id: u32| {
            let (node, store, path) = (NodeId(u64::from(id % 3)), StoreId([0; 16]), String::new());
            (
                DriveId(id),
                DriveRecord { node, store, weight: 1, path, epoch: 0, leaves: false, given_up: false },
            )
        };
        let mut topology = Topology { drives: (1..=9).map(drive).collect(), ..Topology::default() };
        plan(&mut topology);
        topology
    }

    fn plan(topology: &mut Topology) {
        for (pool, table) in topology.due_tables(CODE) {
            match &*pool {
                DEFAULT_POOL if table.profile == CODE => topology.current = Some(table.id),
                DEFAULT_POOL => {}
                _ => drop(topology.table_pools.insert(table.id, pool)),
            }
            topology.tables.insert(table.id, table);
        }
        topology.find_class_tables();
        assert_eq!(topology.due_tables(CODE), [], "planning must come to an end");
    }

    fn with_pool(code: Profile) -> Topology {
        let mut topology = site();
        topology.drive_pools = (1..=3).map(|id| (DriveId(id), "ssd".to_owned())).collect();
        topology
            .classes
            .insert("FAST".to_owned(), ClassTarget::Drives { pool: "ssd".to_owned(), profile: code });
        plan(&mut topology);
        topology
    }

    /// The drives on which the chunks of a table end up.
    fn homes(topology: &Topology, table: TableId) -> BTreeSet<u32> {
        let record = ChunkRecord { start: 0, len: 1, profile: CODE, table, exceptions: Vec::new() };
        let chunks = (0..2000).map(|number| ChunkId { number, ..ChunkId::default() });
        chunks.flat_map(|chunk| topology.destination(chunk, &record).to_vec()).map(|drive| drive.0).collect()
    }

    #[test]
    fn chunks_of_the_same_code_stay_in_their_pools() {
        let topology = with_pool(CODE);
        assert_eq!(homes(&topology, topology.table_for(Some("FAST")).unwrap().id), (1..=3).collect());
        assert_eq!(homes(&topology, topology.table_for(None).unwrap().id), (4..=9).collect());
        assert_eq!(homes(&topology, TableId(1)), (4..=9).collect(), "older chunks leave the new pool");
    }

    #[test]
    fn a_pool_that_is_too_small_for_its_code_uses_a_narrower_one() {
        let topology = with_pool(Profile::new(4, 2));
        let table = topology.table_for(Some("FAST")).unwrap();
        assert_eq!((topology.planned_for(table.id), table.profile), ("ssd", Profile::new(1, 1)));
    }

    #[test]
    fn the_default_pool_inherits_the_chunks_of_a_pool_without_drives() {
        let mut topology = with_pool(Profile::new(1, 1));
        topology
            .classes
            .insert("FAST".to_owned(), ClassTarget::Drives { pool: "ssd".to_owned(), profile: CODE });
        let table = plan_table(TableId(9), CODE, &topology.seats_of("ssd"), None).unwrap();
        topology.table_pools.insert(table.id, "ssd".to_owned());
        topology.tables.insert(table.id, table);
        topology.classes.clear();
        topology.drives.values_mut().take(3).for_each(|drive| drive.leaves = true);
        plan(&mut topology);
        assert_eq!(homes(&topology, TableId(9)), (4..=9).collect());
    }
}

//! Works out what a change of drives, nodes or profile would mean, by the tables that the site would really make.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::BoxFuture;
use mucura_chunks::default_reserve;
use mucura_metadata::placement::DEFAULT_POOL;
use mucura_metadata::{DriveRecord, Rejection, nodes};
use mucura_types::{DriveId, NodeId, Profile, StoreId};
use tokio::time::Instant;

use crate::error::StoreError;
use crate::shards::ShardRef;
use crate::site::chunk_sets::{ChunkSet, ChunkSets};
use crate::site::drives::weight_of;

use crate::site::settings::SettingError;
use crate::site::survey::Survey;
use crate::site::topology::Topology;
use crate::site::unreadable::Damage;
use crate::store::Store;
use crate::upkeep::planner::{due_tables, profile_for};

const READ_TIMEOUT: Duration = Duration::from_secs(10);

/// What an operator has in mind.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// Drives are emptied, and can be read meanwhile.
    Drain(BTreeSet<DriveId>),
    /// A node goes with all that it holds.
    Remove(NodeId),
    /// Empty drives of one size are put into a node, or into a new node if none is named.
    Add { node: Option<NodeId>, rack: Option<String>, drives: u8, drive_bytes: u64 },
    /// New data gets this profile; none: the site chooses.
    Profile(Option<Profile>),
    /// Drives go into this pool.
    Pool { drives: BTreeSet<DriveId>, pool: String },
}

/// What a [`Change`] means for a site. Moves that are due already are part of it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// How many shards move, and how many bytes they have.
    pub shards: u64,
    pub bytes: u64,
    /// The most bytes that one drive reads or writes for this.
    pub busiest_bytes: u64,
    /// The fewest shards that any chunk could still lose on the way; none if there are no chunks.
    pub least_spare: Option<usize>,
    /// The erasure code of new data, now and afterwards.
    pub profiles: [Option<Profile>; 2],
    /// The profile that operators want, if the drives would not suit it.
    pub unsuitable: Option<Profile>,
    /// Chunks that stay readable now if any one node is lost, and would not afterwards.
    pub endangered: u64,
    /// The same for the loss of a rack.
    pub endangered_by_rack: u64,
    /// Chunks that would have several shards on one drive.
    pub crowded: u64,
    /// Chunks of which too few shards could be read. They cannot be moved.
    pub unreadable: u64,
    /// The drives that get more than they give away.
    pub growth: Vec<Growth>,
}

/// How much fuller a drive gets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Growth {
    /// The drive and its node; none for a drive that the change adds.
    pub drive: Option<(DriveId, NodeId)>,
    pub bytes: u64,
    /// What the drive can still take; none if it does not answer.
    pub room_bytes: Option<u64>,
}

impl Plan {
    /// What speaks against it.
    pub fn objections(&self) -> Vec<String> {
        let mut found = Vec::new();
        for (chunks, unit) in [(self.endangered, "node"), (self.endangered_by_rack, "rack")] {
            found.extend(
                (chunks > 0)
                    .then(|| format!("{chunks} chunks would be lost with the next {unit} that fails")),
            );
        }
        if self.unreadable > 0 {
            found.push(format!(
                "{} chunks have too few readable shards, and cannot be moved",
                self.unreadable
            ));
        }
        found.extend(self.unsuitable.map(|profile| SettingError::Unsuitable(profile).to_string()));
        found.extend(self.shortages());
        found
    }

    /// Which drives lack space.
    pub(crate) fn shortages(&self) -> Vec<String> {
        let text = |growth: &Growth| {
            let lacks = growth.bytes.checked_sub(growth.room_bytes?).filter(|bytes| *bytes > 0)?;
            let drive =
                growth.drive.map_or_else(|| "a new drive".to_owned(), |(id, _)| format!("drive {id}"));
            Some(format!("{drive} needs {} MiB more free space", lacks.div_ceil(1 << 20)))
        };
        self.growth.iter().filter_map(text).collect()
    }
}

impl Store {
    /// Plans a change without making it. This looks at every chunk, which takes minutes on a large site.
    ///
    /// # Errors
    /// Rejected: no such drive or node, or no drive would be left. `Unavailable`: the metadata cannot be read.
    pub fn plan<'a>(&'a self, change: &'a Change) -> BoxFuture<'a, Result<Plan, StoreError>> {
        Box::pin(async move {
            self.fresh(Instant::now() + READ_TIMEOUT).await?;
            if let Change::Remove(node) | Change::Add { node: Some(node), .. } = change
                && !self.metadata().read(nodes).await?.contains_key(node)
            {
                return Err(Rejection::NoSuchNode.into());
            }
            self.survey().plan(change).await
        })
    }
}

impl Survey {
    pub(crate) fn plan<'a>(&'a self, change: &'a Change) -> BoxFuture<'a, Result<Plan, StoreError>> {
        Box::pin(async move {
            let before = self.metadata.topology().await?;
            let mut after = change.applied_to(&before)?;
            let wanted = match change {
                Change::Profile(profile) => *profile,
                _ => self.metadata.settings().await?.profile(),
            };
            let serves = |drive| before.target(drive).is_none_or(|target| self.health.readable(target));
            let profile = profile_for(&after, wanted, serves).ok_or(Rejection::LastDrive)?;
            self.add_due_tables(&mut after, profile).await?;
            let plan = Plan {
                profiles: [before.table().map(|table| table.profile), Some(profile)],
                unsuitable: wanted.filter(|wanted| *wanted != profile),
                ..Plan::default()
            };
            let damage = self.damage().await?;
            let (mut moves, mut sets) = (Moves { plan, ..Moves::default() }, ChunkSets::new(&after, &damage));
            let mut add = |set: ChunkSet| moves.add(&set, &before, &after, &damage);
            self.metadata
                .each_chunk(|chunk, record, _| sets.add(chunk, record).into_iter().for_each(&mut add))
                .await?;
            sets.finish().for_each(add);

            let Moves { mut plan, read, freed, written, exposed, .. } = moves;
            plan.endangered_by_rack =
                exposed.into_values().filter(|(now, _)| !now).map(|(_, chunks)| chunks).sum();
            plan.busiest_bytes = read.values().chain(written.values()).copied().max().unwrap_or(0);
            for (drive, written) in written {
                let bytes = written.saturating_sub(freed.get(&drive).copied().unwrap_or(0));
                let room_bytes = self.room_on(drive, &before, change);
                let drive = before.target(drive).map(|target| (drive, target.node));
                plan.growth.extend((bytes > 0).then_some(Growth { drive, bytes, room_bytes }));
            }
            Ok(plan)
        })
    }

    /// Gives a planned topology the tables that the site would make for it.
    pub(crate) async fn add_due_tables(
        &self,
        topology: &mut Topology,
        new: Profile,
    ) -> Result<(), StoreError> {
        for (pool, table) in due_tables(&self.blocking, topology.clone(), new).await? {
            topology.table_pools.extend((pool != DEFAULT_POOL).then_some((table.id, pool)));
            topology.tables.insert(table.id, table);
        }
        topology.find_class_tables();
        Ok(())
    }

    fn room_on(&self, drive: DriveId, before: &Topology, change: &Change) -> Option<u64> {
        let (total, free) = match (before.target(drive), change) {
            (None, Change::Add { drive_bytes, .. }) => (*drive_bytes, *drive_bytes),
            (target, _) => {
                self.health.health(target?).map(|health| (health.bytes_total, health.bytes_free))?
            }
        };
        Some(free.saturating_sub(self.drive_reserve_bytes.unwrap_or_else(|| default_reserve(total))))
    }
}

impl Change {
    /// The site right after the change, before it has new tables.
    fn applied_to(&self, before: &Topology) -> Result<Topology, Rejection> {
        let mut after = before.clone();
        match self {
            Self::Drain(drives) => {
                for drive in drives {
                    after.drives.get_mut(drive).ok_or(Rejection::NoSuchDrive)?.leaves = true;
                }
            }
            Self::Remove(node) => after.drives.retain(|_, drive| drive.node != *node),
            Self::Add { node, rack, drives, drive_bytes } => {
                let record = DriveRecord {
                    node: node.unwrap_or(NodeId(u64::MAX)),
                    store: StoreId([0; 16]),
                    weight: weight_of(*drive_bytes),
                    path: String::new(),
                    epoch: before.epoch,
                    leaves: false,
                    given_up: false,
                };
                after.racks.extend(rack.clone().map(|rack| (record.node, rack)));
                let known =
                    before.tables.values().flat_map(|table| &table.made_for).chain(before.drives.keys());
                let last = known.max().map_or(0, |drive| drive.0);
                after
                    .drives
                    .extend((1..=u32::from(*drives)).map(|new| (DriveId(last + new), record.clone())));
            }
            Self::Pool { drives, pool } => {
                for drive in drives {
                    before.target(*drive).ok_or(Rejection::NoSuchDrive)?;
                    after.drive_pools.remove(drive);
                    after.drive_pools.extend((pool != DEFAULT_POOL).then(|| (*drive, pool.clone())));
                }
            }
            Self::Profile(_) => {}
        }
        Ok(after)
    }
}

/// A plan while chunks are added to it.
#[derive(Debug, Default, PartialEq, Eq)]
struct Moves {
    plan: Plan,
    /// For each profile: whether any chunk depends on one rack now, and how many would afterwards.
    exposed: BTreeMap<Profile, (bool, u64)>,
    /// How many bytes each drive gives away, reads, and gets.
    freed: BTreeMap<DriveId, u64>,
    read: BTreeMap<DriveId, u64>,
    written: BTreeMap<DriveId, u64>,
}

impl Moves {
    fn add(&mut self, set: &ChunkSet, before: &Topology, after: &Topology, damage: &Damage) {
        let Self { plan, exposed, freed, read, written } = self;
        let &ChunkSet { chunk, ref record, count, shard_bytes: len } = set;
        if !before.tables.contains_key(&record.table) {
            // The chunk was placed by a table that is newer than this plan.
            return;
        }
        let homes = after.destination(chunk, record);
        let readable = damage.places_of(chunk, record, after);
        for (position, home) in (0..).zip(homes) {
            let from = after.location(chunk, record, usize::from(position)).map(|target| target.drive);
            let from = from.filter(|_| !damage.shards.contains(&ShardRef { chunk, position }));
            if from != Some(*home) {
                (plan.shards, plan.bytes) = (plan.shards + count, plan.bytes + len);
                *written.entry(*home).or_default() += len;
                from.into_iter().for_each(|drive| *freed.entry(drive).or_default() += len);
                // A shard that cannot be copied is computed from k others.
                let copied = from.filter(|drive| readable.contains(drive));
                let sources = if copied.is_some() { copied.as_slice() } else { &readable };
                sources
                    .iter()
                    .take(record.profile.data())
                    .for_each(|drive| *read.entry(*drive).or_default() += len);
            }
        }
        // A shard is copied before its old place is given up, so a chunk has the fewest shards at the beginning.
        let spare = readable.len().checked_sub(record.profile.data());
        plan.least_spare = plan.least_spare.into_iter().chain([spare.unwrap_or(0)]).min();
        plan.unreadable +=
            count * u64::from(spare.is_none() && !damage.may_be_readable(chunk, record, &readable, after));
        let was_safe = !before.weakness(before.mapped(chunk, record)).is_serious(record.profile);
        plan.endangered += count * u64::from(was_safe && after.weakness(homes).is_serious(record.profile));
        let (now, afterwards) = exposed.entry(record.profile).or_default();
        *now |= before.depends_on_a_rack(before.destination(chunk, record), record.profile);
        *afterwards += count * u64::from(after.depends_on_a_rack(homes, record.profile));
        plan.crowded += count * u64::from(BTreeSet::from_iter(homes).len() < homes.len());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::site::chunk_sets::tests::{gathered, troubled_site};

    fn planned(sets: impl IntoIterator<Item = ChunkSet>, topology: &Topology, damage: &Damage) -> Moves {
        let mut moves = Moves::default();
        sets.into_iter().for_each(|set| moves.add(&set, topology, topology, damage));
        moves
    }

    #[test]
    fn a_plan_by_groups_equals_one_chunk_by_chunk() {
        let (topology, damage, chunks) = troubled_site();
        let singly =
            planned(chunks.iter().map(|(chunk, record)| ChunkSet::of(*chunk, record)), &topology, &damage);
        assert!(singly.plan.shards > 1000 && singly.plan.unreadable > 0);
        assert_eq!(planned(gathered(&topology, &damage, &chunks), &topology, &damage), singly);
    }

    #[test]
    fn drives_that_are_not_compared_yet_do_not_make_chunks_unreadable() {
        let (topology, _, chunks) = troubled_site();
        let all: BTreeSet<DriveId> = topology.drives.keys().copied().collect();
        let damage = Damage { drives: all.clone(), unchecked: all, ..Damage::default() };
        assert_eq!(planned(gathered(&topology, &damage, &chunks), &topology, &damage).plan.unreadable, 0);
    }
}

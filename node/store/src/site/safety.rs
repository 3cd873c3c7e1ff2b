//! How safe the data of the site is: what is at risk, and how much more may fail.

use std::collections::BTreeMap;
use std::time::Duration;

use mucura_types::{ChunkId, DriveId};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::error::StoreError;
use crate::site::chunk_records::ChunkRows;
use crate::site::chunk_sets::{ChunkSet, ChunkSets};
use crate::site::survey::Survey;
use crate::site::topology::Topology;
use crate::site::unreadable::Damage;

/// How long a count of all chunks is used at least while nothing fails and no drive comes or goes. A large site uses it
/// for a hundred times as long as it took.
const COUNT_PERIOD: Duration = Duration::from_secs(600);
/// The same while the number of shards stays the same.
const IDLE_COUNT_PERIOD: Duration = Duration::from_secs(86_400);
/// How long one caller counts. On a large site the next caller goes on from there, so that none waits for minutes.
const TURN: Duration = Duration::from_secs(4);

/// How safe the chunks of the site are.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DataSafety {
    /// Chunks that could not lose as many shards as their profile allows, or not any one node.
    pub at_risk: u64,
    /// Chunks of which too few shards can be read now.
    pub unreadable: u64,
    /// How many chunks can lose so many more shards.
    pub by_spare: BTreeMap<u8, u64>,
    /// How many more nodes can be lost, whichever they are, while all that can be read now stays readable. None if there is no
    /// data.
    pub nodes: Option<usize>,
    /// The same for drives.
    pub drives: Option<usize>,
    /// The same for racks; none also if no node is in a rack.
    pub racks: Option<usize>,
    /// The bytes of all shards that are still to be rebuilt or moved.
    pub bytes_waiting: u64,
    /// Whether drives have changed or shards were lost since the chunks were counted, and the new count is not finished; or
    /// whether it depends on unchecked drives if some chunks are readable.
    pub is_outdated: bool,
}

/// The last count of all chunks, and the one that is under way.
#[derive(Default)]
pub(crate) struct Counts {
    last: Option<Count>,
    next: Option<Count>,
}

/// A count of all chunks, with the epoch and the damage that the site had when it began.
struct Count {
    epoch: u64,
    damage: Damage,
    /// How many shards the drives reported.
    shards: u64,
    safety: DataSafety,
    /// The last chunk that was counted, and when.
    after: Option<ChunkId>,
    at: Instant,
    took: Duration,
}

impl Count {
    fn new(epoch: u64, damage: Damage, shards: u64) -> Self {
        Self {
            epoch,
            damage,
            shards,
            safety: DataSafety::default(),
            after: None,
            at: Instant::now(),
            took: Duration::ZERO,
        }
    }

    /// Whether the count still holds, but for chunks that were written or displaced since. While something is wrong, a site of many
    /// chunks counts again after ten times as long as it took.
    fn holds(&self, epoch: u64, damage: &Damage, shards: u64) -> bool {
        let period = match self.is_calm() {
            true if self.shards == shards => IDLE_COUNT_PERIOD,
            true => COUNT_PERIOD.max(self.took * 100),
            false => Duration::ZERO,
        };
        self.epoch == epoch && self.damage == *damage && self.at.elapsed() < period.max(self.took * 10)
    }

    /// Counts pages until the last one, a change of the drives, or `until`.
    async fn go_on<F>(
        &mut self,
        until: Instant,
        page: impl Fn(Option<ChunkId>) -> F,
    ) -> Result<(), StoreError>
    where
        F: Future<Output = Result<ChunkRows, StoreError>>,
    {
        let begun = Instant::now();
        let mut rows = page(self.after).await?;
        let topology = rows.topology.clone();
        let mut sets = ChunkSets::new(&topology, &self.damage);
        let result = loop {
            let single = rows.live().filter_map(|(chunk, record)| sets.add(*chunk, record));
            single.for_each(|set| self.safety.add(&set, &self.damage, &topology));
            self.after = rows.next();
            if self.after.is_none() || Instant::now() >= until {
                break Ok(());
            }
            match page(self.after).await {
                Ok(next) if next.topology.epoch == topology.epoch => rows = next,
                other => break other.map(drop),
            }
        };
        sets.finish().for_each(|set| self.safety.add(&set, &self.damage, &topology));
        (self.at, self.took) = (Instant::now(), self.took + begun.elapsed());
        result
    }

    fn is_calm(&self) -> bool {
        self.damage == Damage::default() && self.safety.at_risk == 0 && self.safety.bytes_waiting == 0
    }

    /// Whether no drive has come, gone or failed since the count began, and no other shard was lost.
    fn covers(&self, epoch: u64, damage: &Damage) -> bool {
        self.epoch == epoch
            && self.damage.drives == damage.drives
            && damage.shards.is_subset(&self.damage.shards)
    }
}

impl Counts {
    /// Goes on counting pages, if the last count does not hold, until all are counted or the time is over. Gives what is known then.
    async fn update<F>(
        &mut self,
        (epoch, damage, shards): (u64, &Damage, u64),
        until: Instant,
        page: impl Fn(Option<ChunkId>) -> F,
    ) -> Result<DataSafety, StoreError>
    where
        F: Future<Output = Result<ChunkRows, StoreError>>,
    {
        let mut is_due = !self.last.as_ref().is_some_and(|last| last.holds(epoch, damage, shards));
        // A count that has begun goes on to its end: with a drive that comes and goes, none would ever finish otherwise.
        self.next.take_if(|_| !is_due);
        while is_due && Instant::now() < until {
            let count = self.next.get_or_insert_with(|| Count::new(epoch, damage.clone(), shards));
            count.go_on(until, &page).await?;
            if count.after.is_none() {
                is_due = !count.covers(epoch, damage);
                self.last = self.next.take();
            }
        }
        let mut safety = self.last.as_ref().map(|last| last.safety.clone()).unwrap_or_default();
        safety.is_outdated |= !self.last.as_ref().is_some_and(|last| last.covers(epoch, damage));
        if safety.is_outdated {
            // Scripts wait for nothing to be at risk before they stop the next node, so an old count must not say that.
            let so_far = self.next.as_ref().map(|next| next.safety.clone()).unwrap_or_default();
            safety.at_risk = safety.at_risk.max(so_far.at_risk).max(1);
            safety.unreadable = safety.unreadable.max(so_far.unreadable);
        }
        Ok(safety)
    }
}

impl DataSafety {
    fn add_page(&mut self, rows: &ChunkRows, damage: &Damage) {
        for (chunk, record) in rows.live() {
            self.add(&ChunkSet::of(*chunk, record), damage, &rows.topology);
        }
    }

    fn add(&mut self, set: &ChunkSet, damage: &Damage, topology: &Topology) {
        let &ChunkSet { chunk, ref record, count, shard_bytes } = set;
        let places = &damage.places_of(chunk, record, topology)[..];
        let is_settled = |&(position, home): &(usize, &DriveId)| {
            record.location(position, topology.mapped(chunk, record)) == Some(*home)
                && places.contains(home)
                && topology.drives.get(home).is_some_and(|drive| !drive.leaves)
        };
        let waiting = topology.destination(chunk, record).iter().enumerate().filter(|home| !is_settled(home));
        self.bytes_waiting += waiting.count() as u64 * shard_bytes;
        let profile = record.profile;
        let is_at_risk = places.len() < profile.shards() || topology.weakness(places).is_serious(profile);
        self.at_risk += count * u64::from(is_at_risk);
        let Some(spare) = places.len().checked_sub(profile.data()) else {
            match damage.may_be_readable(chunk, record, places, topology) {
                true => self.is_outdated = true,
                false => self.unreadable += count,
            }
            return;
        };
        *self.by_spare.entry(u8::try_from(spare).unwrap_or(u8::MAX)).or_default() += count;
        self.allow(places, spare, topology);
    }

    /// Notes that shards on these drives can bear the loss of only so many of them.
    fn allow(&mut self, places: &[DriveId], spare: usize, topology: &Topology) {
        let nodes = places.iter().filter_map(|drive| topology.drives.get(drive)).map(|record| record.node);
        let least = |known: Option<usize>, new: usize| Some(known.map_or(new, |known| known.min(new)));
        if !topology.racks.is_empty() {
            self.racks = least(self.racks, bearable(nodes.clone().map(|node| topology.rack(node)), spare));
        }
        self.nodes = least(self.nodes, bearable(nodes, spare));
        self.drives = least(self.drives, bearable(places.iter(), spare));
    }
}

/// How many units can be lost, whichever they are, if each shard lies on one of them and so many shards are spare.
fn bearable<T: Ord>(units: impl Iterator<Item = T>, spare: usize) -> usize {
    let mut shards: BTreeMap<T, usize> = BTreeMap::new();
    units.for_each(|unit| *shards.entry(unit).or_default() += 1);
    let mut shards: Vec<usize> = shards.into_values().collect();
    shards.sort_unstable_by(|one, other| other.cmp(one));
    let lost = shards.iter().scan(0, |lost, shards| {
        *lost += shards;
        Some(*lost)
    });
    lost.take_while(|lost| *lost <= spare).count()
}

impl Survey {
    /// Says how safe all chunks are with this damage, within seconds however many there are.
    pub(crate) async fn safety(&self, damage: Damage) -> Result<DataSafety, StoreError> {
        let (until, topology) = (Instant::now() + TURN, self.metadata.topology().await?);
        let page = |after| self.metadata.chunk_rows(after);
        let shards = topology
            .targets()
            .filter_map(|target| self.health.health(target))
            .map(|drive| drive.shards)
            .sum();
        let mut safety =
            self.counted.lock().await.update((topology.epoch, &damage, shards), until, page).await?;
        if damage == Damage::default() && safety.at_risk == 0 {
            // Since the count, chunks were written and shards handed off.
            let displaced = self.count_displaced().await?;
            (safety.at_risk, safety.unreadable) = (displaced.at_risk, displaced.unreadable);
            safety.bytes_waiting = safety.bytes_waiting.max(displaced.bytes_waiting);
            safety.nodes = safety.nodes.into_iter().chain(displaced.nodes).min();
            safety.drives = safety.drives.into_iter().chain(displaced.drives).min();
            safety.racks = safety.racks.into_iter().chain(displaced.racks).min();
        }
        if let Some(table) = topology.table() {
            for group in &table.groups {
                let places: Vec<DriveId> =
                    group.iter().copied().filter(|drive| !damage.drives.contains(drive)).collect();
                if let Some(spare) = places.len().checked_sub(table.profile.data()) {
                    safety.allow(&places, spare, &topology);
                }
            }
        }
        Ok(safety)
    }

    /// Counts only the chunks that have shards elsewhere than their table says, or lack some.
    async fn count_displaced(&self) -> Result<DataSafety, StoreError> {
        let (mut after, mut safety) = (None, DataSafety::default());
        loop {
            let rows = self.metadata.displaced_rows(after).await?;
            safety.add_page(&rows, &Damage::default());
            after = rows.next();
            if after.is_none() {
                return Ok(safety);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use mucura_metadata::ChunkRecord;
    use mucura_types::{Profile, TableId};

    use super::*;
    use crate::site::chunk_records::PAGE;
    use crate::site::chunk_sets::tests::{gathered, troubled_site};

    #[tokio::test(start_paused = true)]
    async fn a_long_count_takes_several_turns_and_says_until_then_that_it_is_not_finished() {
        let record = ChunkRecord {
            start: 0,
            len: 1,
            profile: Profile::new(2, 1),
            table: TableId(1),
            exceptions: Vec::new(),
        };
        let chunks = u32::try_from(9 * PAGE + 5).unwrap();
        let page = async |after: Option<ChunkId>| {
            tokio::time::advance(TURN / 4).await;
            let numbers = (after.map_or(0, |chunk| chunk.number + 1)..chunks).take(PAGE);
            let chunks = numbers.map(|number| (ChunkId { number, ..ChunkId::default() }, record.clone()));
            Ok(ChunkRows { topology: Arc::default(), chunks: chunks.collect(), deleted: Default::default() })
        };
        let (mut counts, damage) = (Counts::default(), Damage::default());
        for (epoch, is_outdated) in
            [(1, true), (1, true), (1, false), (2, true), (3, true), (3, true), (3, true), (3, false)]
        {
            let until = Instant::now() + TURN;
            let safety = counts.update((epoch, &damage, 0), until, &page).await.unwrap();
            assert!(Instant::now() <= until && safety.at_risk > 0);
            assert_eq!(safety.is_outdated, is_outdated);
            assert!(is_outdated || safety.unreadable == u64::from(chunks), "each chunk counts once");
        }
    }

    #[test]
    fn a_count_by_groups_equals_one_chunk_by_chunk() {
        let (topology, damage, chunks) = troubled_site();
        let (mut singly, mut by_groups) = (DataSafety::default(), DataSafety::default());
        chunks
            .iter()
            .for_each(|(chunk, record)| singly.add(&ChunkSet::of(*chunk, record), &damage, &topology));
        gathered(&topology, &damage, &chunks).iter().for_each(|set| by_groups.add(set, &damage, &topology));
        assert!(singly.at_risk > 1000 && singly.unreadable > 0 && singly.bytes_waiting > 0);
        assert_eq!(by_groups, singly);
    }

    #[test]
    fn the_units_with_the_most_shards_count_first() {
        assert_eq!(bearable([1, 2, 3].into_iter(), 1), 1);
        assert_eq!(bearable([1, 1, 2, 2, 3].into_iter(), 2), 1);
        assert_eq!(bearable([1, 1, 2, 3].into_iter(), 1), 0);
        assert_eq!(bearable([1, 2, 3, 4, 5, 6].into_iter(), 3), 3);
        assert_eq!(bearable([1].into_iter(), 0), 0);
    }
}

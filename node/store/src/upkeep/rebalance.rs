//! Background work of the leader that gives chunks the newest placement table of their profile when drives joined or left the
//! site, or are being emptied. It changes only the records: repair then brings the shards to the drives that the new table
//! gives.

mod under_way;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use mucura_metadata::{ChunkRecord, MOVED_CHUNKS_MAX, MoveChunks, Record, Version, chunk, chunks_at_risk};
use mucura_types::{ChunkId, DriveId, PlacementTable, TableId};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::error::StoreError;
use crate::site::chunk_records::PAGE;
use crate::site::health::HealthBoard;
use crate::site::metadata::SiteMetadata;
use crate::site::topology::{Reason, Topology};
use crate::upkeep::rebalance::under_way::{Admission, UnderWay};
use crate::work::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

/// Time between two looks whether the drives of the site or its tables have changed.
const LOOK: Duration = Duration::from_secs(2);
/// The shortest time between two checks whether shards have arrived.
const ARRIVALS: Duration = Duration::from_millis(200);
/// How long a chunk in danger counts as being on its way. One that cannot be rebuilt now must not hold up the others.
const GIVEN_UP: Duration = Duration::from_secs(120);
/// The same of other chunks. They wait for each other, so that never many are between two places: repair looks at all of these
/// in any order.
const GIVEN_UP_LATE: Duration = Duration::from_secs(3600);

/// Time between two notes in the metadata of how far the walk is.
const NOTE_PERIOD: Duration = Duration::from_secs(10);
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) struct Rebalance {
    metadata: Arc<SiteMetadata>,
    health: HealthBoard,
    walk: Option<Walk>,
    under_way: UnderWay,
    next_arrivals: Instant,
    /// Set if the walk has left out chunks, and must be repeated. That is worth it when one of these drives can take
    /// chunks again, or at once if none is known.
    skipped: Option<BTreeSet<DriveId>>,
    /// Whether chunks were left to repair whose shards could not go to their drives.
    left_any: bool,
    /// The epoch of the last walk that came to its end. A write that began before is placed anew when it is
    /// committed, so that no other walk is needed until the next epoch.
    finished: Option<u64>,
    /// The epoch of the last walk that came to its end, even if it left out chunks.
    walked: Option<u64>,
    noted: Instant,
}

/// A walk over chunks in order of their ids. It first counts what is to be moved, and then goes once over the
/// chunks for each number of spare shards that it found, so that the most endangered are moved first.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Walk {
    /// The epoch of the site when the walk began. Another one begins a new walk.
    epoch: u64,
    /// How many chunks are to be moved, in the order in which they are.
    found: BTreeMap<Turn, u64>,
    /// How many of them got another table.
    moved: u64,
    /// Chunks whose turn is this one, or came before it, are moved now; none while they are counted.
    moves: Option<Turn>,
    /// The last chunk that was looked at.
    after: Option<ChunkId>,
}

/// When it is the turn of a chunk: first by the reason, and then by what it could still lose.
type Turn = (Reason, Spare);

/// How a walk goes on after a page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    GoesOn,
    /// A drive of the next chunk has enough to do.
    Waits,
    Over,
}

/// How far the work is, for another leader to go on from there.
#[derive(Clone, Debug, Serialize, Deserialize)]
enum Noted {
    UnderWay(Walk),
    /// All chunks have their places in this epoch.
    Finished {
        epoch: u64,
    },
}

impl Record for Noted {
    const NAME: &str = "rebalance progress";
    const VERSIONS: &[Version<Self>] = &[Version::current(1)];
}

/// What a chunk could still lose. The most endangered comes first. One that cannot be read comes last, as it cannot
/// be rebuilt either.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum Spare {
    Readable { without_any_one_node: bool, shards: u8 },
    Unreadable,
}

impl Rebalance {
    pub(crate) fn new(metadata: Arc<SiteMetadata>, health: HealthBoard) -> Self {
        Self {
            metadata,
            health,
            walk: None,
            under_way: UnderWay::default(),
            next_arrivals: Instant::now(),
            skipped: None,
            left_any: false,
            finished: None,
            walked: None,
            noted: Instant::now(),
        }
    }

    /// The walk to go on with: the one under way, one that an earlier leader has noted, or a new one. None if
    /// there is nothing to look for.
    async fn next_walk(&mut self, topology: &Topology, run: &WorkRun) -> Result<Option<Walk>, StoreError> {
        let epoch = topology.epoch;
        if let Some(walk) = self.walk.take().filter(|walk| walk.epoch == epoch) {
            return Ok(Some(walk));
        }
        if (self.finished == Some(epoch) && !run.is_requested()) || !topology.has_old_places() {
            self.skipped = None;
            return Ok(None);
        }
        let new = Walk { epoch, found: BTreeMap::new(), moved: 0, moves: None, after: None };
        if let Some(drives) =
            self.skipped.as_ref().filter(|_| self.walked == Some(epoch) && !run.is_requested())
        {
            let is_ready =
                |drive: &DriveId| self.admission(topology, *drive, Reason::Uneven) != Admission::Stalled;
            if !drives.is_empty() && !drives.iter().any(is_ready) {
                return Ok(None);
            }
        }
        self.left_any = false;
        self.under_way.forget_late();
        if self.skipped.take().is_some() {
            return Ok(Some(new));
        }
        match self.metadata.noted_or_anew(Self::KIND.name).await? {
            Some(Noted::UnderWay(walk)) if walk.epoch == epoch => {
                // The last leader may have left out chunks.
                self.skipped = Some(BTreeSet::new());
                walk.show(run);
                Ok(Some(walk))
            }
            Some(Noted::Finished { epoch: noted }) if noted == epoch && !run.is_requested() => {
                self.finished = Some(epoch);
                Ok(None)
            }
            _ => Ok(Some(new)),
        }
    }

    /// Counts the chunks that have arrived or were deleted, and forgets them. It also leaves to repair those whose
    /// shards cannot go to their drives now, so that they do not hold up others.
    async fn count_arrivals(&mut self, run: &WorkRun) -> Result<(), StoreError> {
        let (ids, begun) = (
            if self.next_arrivals <= Instant::now() { self.under_way.to_check() } else { Vec::new() },
            Instant::now(),
        );
        if ids.is_empty() {
            return Ok(());
        }
        let (cache, health) = (self.metadata.topology.clone(), self.health.clone());
        let look = self.metadata.scan(move |view| {
            let topology = cache.of(view)?;
            let (mut arrived, mut stuck) = (BTreeSet::new(), BTreeSet::new());
            for id in ids {
                let Some(record) = chunk(view, id)?.filter(|record| !record.exceptions.is_empty()) else {
                    arrived.insert(id);
                    continue;
                };
                let mut homes = record.exceptions.iter().filter_map(|exception| {
                    let home = topology.mapped(id, &record).get(usize::from(exception.position))?;
                    topology.target(*home)
                });
                if !homes.any(|home| health.writable(home)) {
                    stuck.insert(id);
                }
            }
            Ok((arrived, stuck))
        });
        let (arrived, stuck) = look.await?;
        run.advance(arrived.len() as u64);
        self.left_any |= self.under_way.update(&arrived, &stuck);
        self.next_arrivals = Instant::now() + ARRIVALS.max(begun.elapsed() * 4);
        Ok(())
    }

    /// Looks at the next page of chunks, and moves those whose turn it is.
    async fn go_on(&mut self, walk: &mut Walk) -> Result<Step, StoreError> {
        let rows = self.metadata.chunk_rows(walk.after).await?;
        let mut is_last = rows.chunks.len() < PAGE;

        let mut moved: BTreeMap<TableId, Vec<ChunkId>> = BTreeMap::new();
        let (mut taken, mut after, mut waits) = (0, walk.after, false);
        for (id, record) in &rows.chunks {
            if let Some((reason, table)) = rows.topology.better_table(*id, record) {
                let turn = (reason, self.spare(&rows.topology, *id, record));
                match walk.moves {
                    None => *walk.found.entry(turn).or_default() += 1,
                    Some(now) if turn <= now || walk.is_at_last() => {
                        match self.admit(&rows.topology, (*id, record), reason, table) {
                            Admission::Now => {
                                taken += 1;
                                moved.entry(table.id).or_default().push(*id);
                            }
                            Admission::Soon => {
                                (waits, is_last) = (true, false);
                                break;
                            }
                            Admission::Stalled => {}
                        }
                    }
                    Some(_) => {}
                }
            }
            after = Some(*id);
        }
        self.move_chunks(moved).await?;
        walk.moved += taken as u64;
        walk.after = after;
        if !is_last {
            return Ok(if waits { Step::Waits } else { Step::GoesOn });
        }
        walk.after = None;
        walk.moves = walk.found.keys().copied().find(|turn| walk.moves.is_none_or(|now| now < *turn));
        Ok(if walk.moves.is_none() { Step::Over } else { Step::GoesOn })
    }

    /// If a command fails, the walk tries all these chunks again, so they are no longer under way.
    async fn move_chunks(&mut self, moved: BTreeMap<TableId, Vec<ChunkId>>) -> Result<(), StoreError> {
        for (table, ids) in &moved {
            for chunks in ids.chunks(MOVED_CHUNKS_MAX) {
                let command = MoveChunks { chunks: chunks.to_vec(), table: *table };
                let result =
                    self.metadata.gateway.repeatable(command, Instant::now() + PROPOSE_TIMEOUT).await;
                result.inspect_err(|_| {
                    moved.values().flatten().for_each(|id| self.under_way.remove(*id, false))
                })?;
            }
        }
        Ok(())
    }

    async fn note(&mut self, noted: Noted) -> Result<(), StoreError> {
        self.noted = Instant::now();
        self.metadata.note(Self::KIND.name, &noted).await
    }
}

impl Walk {
    fn is_at_last(&self) -> bool {
        self.moves.as_ref() == self.found.keys().next_back()
    }

    /// Shows operators how many chunks are to be moved.
    fn show(&self, run: &WorkRun) {
        run.begin("chunks", self.moved, Some(self.found.values().sum()));
    }
}

impl Work for Rebalance {
    const KIND: WorkKind = WorkKind {
        name: "rebalance",
        runs_on: RunsOn::Leader,
        pausing: Pausing::Allowed,
        rest_max: Duration::from_secs(20),
    };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        if self.metadata.looks_for_shards().await? {
            return Ok(Next::after(LOOK));
        }
        self.count_arrivals(run).await?;
        let topology = self.metadata.topology().await?;
        let Some(mut walk) = self.next_walk(&topology, run).await? else {
            if self.left_any {
                self.left_any = !self.metadata.read(|view| chunks_at_risk(view, None, 1)).await?.is_empty();
            }
            if !self.under_way.is_empty() {
                return Ok(Next::More(Instant::now() + ARRIVALS));
            }
            if !self.left_any && self.skipped.is_none() && self.finished.is_some() {
                run.completed(self.metadata.clock.now_ms());
            }
            return Ok(Next::after(LOOK));
        };

        let was_counting = walk.moves.is_none();
        let step = self.go_on(&mut walk).await;
        if was_counting && walk.moves.is_some() {
            let chunks: u64 = walk.found.values().sum();
            tracing::info!(chunks, "rebalancing chunks, because the set of drives has changed");
            walk.show(run);
        }
        if matches!(step, Ok(Step::Over)) {
            self.walked = Some(walk.epoch);
            if self.skipped.is_some() {
                self.finished = None;
                return Ok(Next::More(Instant::now() + LOOK));
            }
            self.finished = Some(walk.epoch);
            self.note(Noted::Finished { epoch: walk.epoch }).await?;
            return Ok(Next::now());
        }
        if self.noted.elapsed() >= NOTE_PERIOD {
            self.note(Noted::UnderWay(walk.clone())).await?;
        }
        self.walk = Some(walk);
        Ok(if step? == Step::Waits { Next::More(Instant::now() + ARRIVALS) } else { Next::now() })
    }
}

impl Rebalance {
    /// Counts a chunk as being under way if all drives that get its shards by another table can take them now.
    fn admit(
        &mut self,
        topology: &Topology,
        (id, record): (ChunkId, &ChunkRecord),
        reason: Reason,
        table: &PlacementTable,
    ) -> Admission {
        let places = topology.mapped(id, record).iter().zip(table.drives(id));
        let drives: Vec<DriveId> = places.filter(|(old, new)| old != new).map(|(_, new)| *new).collect();
        let admissions = drives.iter().map(|drive| (self.admission(topology, *drive, reason), *drive));
        match admissions.max() {
            Some((Admission::Stalled, drive)) => {
                self.skipped.get_or_insert_default().insert(drive);
                Admission::Stalled
            }
            Some((Admission::Soon, _)) => Admission::Soon,
            _ => {
                self.under_way.add(
                    id,
                    drives,
                    if reason == Reason::Endangered { GIVEN_UP } else { GIVEN_UP_LATE },
                );
                Admission::Now
            }
        }
    }

    fn admission(&self, topology: &Topology, drive: DriveId, reason: Reason) -> Admission {
        // A healthy chunk stays where it is until its new drives can take it.
        let is_writable = topology.target(drive).is_some_and(|target| self.health.writable(target));
        if reason == Reason::Uneven && !is_writable {
            Admission::Stalled
        } else {
            self.under_way.admission(drive)
        }
    }

    /// What a chunk could still lose, of its shards on drives that serve now.
    fn spare(&self, topology: &Topology, id: ChunkId, record: &ChunkRecord) -> Spare {
        let serving =
            |position| topology.location(id, record, position).filter(|target| self.health.readable(*target));
        let places: Vec<DriveId> =
            (0..record.profile.shards()).filter_map(serving).map(|target| target.drive).collect();
        match places.len().checked_sub(record.profile.data()) {
            Some(spare) => Spare::Readable {
                without_any_one_node: topology.weakness(&places).most <= spare,
                shards: u8::try_from(spare).unwrap_or(u8::MAX),
            },
            None => Spare::Unreadable,
        }
    }
}

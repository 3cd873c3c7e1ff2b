//! Background work that rebuilds shards which this node's drives should hold and do not.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{self, FuturesUnordered, StreamExt};
use mucura_chunks::{Drive, DriveState, ShardHeader};
use mucura_metadata::hold::hold;
use mucura_metadata::{ChunkRecord, Rejection, ShardHome, chunk, sessions};
use mucura_types::{ChunkId, DriveId, SessionId, StoreId};
use tokio::time::{Instant, sleep, timeout_at};

use crate::chunk_io::ChunkIo;
use crate::chunk_io::rebuild::ChunkPlace;
use crate::error::StoreError;
use crate::shards::{DriveAudit, DriveRef, Keeper, ShardFault, ShardRef};
use crate::site::chunk_records::{ChunkRows, PAGE};
use crate::site::metadata::SiteMetadata;
use crate::site::topology::{Target, Topology};
use crate::upkeep::pace::Throttle;
use crate::work::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

/// Time between two steps. Damage that is found meanwhile begins one at once.
const PERIOD: Duration = Duration::from_secs(2);
/// Time between two comparisons of a whole drive with the metadata.
const AUDIT_PERIOD: Duration = Duration::from_secs(600);
/// Shards of a drive that are rebuilt at once.
const AT_ONCE: usize = 4;
/// Failed repairs of one step that are logged one by one.
const LOGGED_MAX: usize = 8;
/// The longest rest after a step in which repairs failed.
const REST_MAX: Duration = Duration::from_secs(60);
const NOT_NOW: &str = "some shards cannot be rebuilt now";
const READ_TIMEOUT: Duration = Duration::from_secs(5);
const HEADER_TIMEOUT: Duration = Duration::from_secs(5);
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(10);

/// Audits this node's drives and rebuilds their missing shards.
pub(crate) struct Repairer {
    pub(crate) metadata: Arc<SiteMetadata>,
    pub(crate) chunks: Arc<ChunkIo>,
    pub(crate) keeper: Arc<Keeper>,
    pub(crate) throttle: Throttle,
}

/// Every node rebuilds what its own drives lack, from the shards that other drives hold.
pub(crate) struct RepairDrives {
    repairer: Arc<Repairer>,
    /// When a comparison of all drives with the metadata was last ordered.
    audited: Instant,
    /// The open sessions of the site's gateways. When one ends, drives may hold shards of its writes that can
    /// no longer be committed, so the drives are compared with the metadata again.
    sessions: BTreeSet<SessionId>,
    /// Whether deletions were on hold at the last step. The shards that a hold has kept are removed when it ends.
    was_held: bool,
}

impl RepairDrives {
    pub(crate) fn new(repairer: Arc<Repairer>) -> Self {
        Self { repairer, audited: Instant::now(), sessions: BTreeSet::new(), was_held: false }
    }

    /// Repairs the drives side by side, until none is at work. While one is filled for hours, the others are looked at again
    /// and again, so that their new damage does not wait for it.
    async fn repair_drives(&mut self, run: &WorkRun) -> Repaired {
        let (repairer, mut all, mut repairs) = (&self.repairer, Repaired::default(), FuturesUnordered::new());
        let (mut at_work, mut failed_at) = (BTreeSet::new(), BTreeMap::<StoreId, Instant>::new());
        loop {
            if self.audited.elapsed() > AUDIT_PERIOD {
                repairer.reopen_audits();
                self.audited = Instant::now();
            }
            let drives = repairer.keeper.drives();
            if !repairs.is_empty() && drives.iter().all(|drive| !at_work.contains(&drive.identity().store)) {
                // What is left hangs on disks that were replaced or removed.
                return all;
            }
            for drive in drives {
                let id = drive.identity().store;
                if failed_at.get(&id).is_none_or(|at| at.elapsed() > REST_MAX) && at_work.insert(id) {
                    repairs.push(async move { (id, repairer.repair_drive(&drive, run).await) });
                }
            }
            let next_look = Instant::now() + PERIOD;
            while let Ok(ended) = timeout_at(next_look, repairs.next()).await {
                let Some((id, Repaired { done, failed })) = ended else { return all };
                at_work.remove(&id);
                failed_at.extend((failed > 0 && done == 0).then(|| (id, Instant::now())));
                all = Repaired { done: all.done + done, failed: all.failed + failed };
            }
        }
    }
}

impl Work for RepairDrives {
    const KIND: WorkKind = WorkKind {
        name: "repair",
        runs_on: RunsOn::EveryNode,
        pausing: Pausing::Allowed,
        rest_max: REST_MAX,
    };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        let repairer = &self.repairer;
        run.begin("shards", 0, Some(0));
        if repairer.metadata.looks_for_shards().await? {
            return Ok(Next::after(PERIOD));
        }
        let state = repairer
            .metadata
            .read(|view| Ok((sessions(view)?.into_keys().collect::<BTreeSet<_>>(), hold(view)?.is_some())));
        if let Ok((sessions, is_held)) = state.await {
            if sessions != self.sessions || (self.was_held && !is_held) || run.is_requested() {
                repairer.reopen_audits();
                self.audited = Instant::now();
            }
            (self.sessions, self.was_held) = (sessions, is_held);
        }
        let Repaired { done, failed } = self.repair_drives(run).await;
        match (done, failed) {
            (_, 0) => Ok(Next::after(PERIOD)),
            (0, _) => Err(StepFailed::new(NOT_NOW)),
            // What cannot be repaired must not slow down the repair of everything else.
            _ => {
                run.note_failure(NOT_NOW);
                Ok(Next::after(PERIOD))
            }
        }
    }
}

/// How many repairs of a step succeeded, and how many failed.
#[derive(Clone, Copy, Debug, Default)]
struct Repaired {
    done: usize,
    failed: usize,
}

impl Repairer {
    fn reopen_audits(&self) {
        for drive in self.keeper.drives() {
            self.keeper.with_audit(drive.identity().drive, |audit| audit.due = true);
        }
    }

    /// Compares a drive if that is due, and rebuilds what it lacks.
    async fn repair_drive(self: &Arc<Self>, drive: &Drive, run: &WorkRun) -> Repaired {
        let id = drive.identity().drive;
        // Only failed drives are left out: a full one can still be compared, and rid of leftovers.
        if matches!(drive.state(), DriveState::Failed { .. }) {
            return Repaired::default();
        }
        let reports = drive.take_reports();
        self.keeper.with_audit(id, |audit| {
            audit.due |= reports.lost > 0;
            audit.missing.extend(reports.reports.iter().map(|report| ShardRef::from(report.shard)));
        });
        for report in &reports.reports {
            tracing::warn!(drive = %id, shard = %report.shard, kind = ?report.kind, "a shard was lost; it will be rebuilt if it is needed");
        }
        let mut all = Repaired::default();
        for result in [
            self.audit_if_due(drive).await.map(|()| Repaired::default()),
            self.remove_moved(drive).await.map(|()| Repaired::default()),
            self.repair_missing(drive, run).await,
            self.bring_home(drive, run).await,
        ] {
            let Repaired { done, failed } = result.unwrap_or_else(|error| {
                tracing::info!(drive = %id, %error, "repair failed; retrying soon");
                Repaired { done: 0, failed: 1 }
            });
            all.done += done;
            all.failed += failed;
        }
        all
    }

    async fn audit_if_due(self: &Arc<Self>, drive: &Drive) -> Result<(), StoreError> {
        let id = drive.identity().drive;
        let due =
            |audit: &mut DriveAudit| std::mem::take(&mut audit.due) || !audit.complete || audit.unlisted > 0;
        if !self.keeper.with_audit(id, due).unwrap_or(false) {
            return Ok(());
        }
        let started = Instant::now();
        match self.audit_drive(drive).await {
            Ok(found) => {
                let seconds = started.elapsed().as_secs_f64();
                tracing::info!(drive = %id, missing = found.missing, removed = found.removed, seconds, "drive compared with the metadata");
                Ok(())
            }
            Err(error) => {
                self.keeper.with_audit(id, |audit| audit.due = true);
                Err(error)
            }
        }
    }

    /// Rebuilds the shards that are known to be missing from a drive.
    async fn repair_missing(self: &Arc<Self>, drive: &Drive, run: &WorkRun) -> Result<Repaired, StoreError> {
        let id = drive.identity().drive;
        let missing = self.keeper.with_audit(id, |audit| audit.missing.clone()).unwrap_or_default();
        let mut all = Repaired::default();
        if missing.is_empty() {
            return Ok(all);
        }
        run.expect(missing.len() as u64);
        // If this node's rows lagged behind the log, a chunk could seem not to exist, and its shard would be
        // dropped from the list of missing ones.
        self.metadata.consensus.linearize(READ_TIMEOUT).await.map_err(StoreError::unavailable)?;
        let repairs = stream::iter(self.by_risk(missing).await?).map(|shard| {
            let (repairer, drive) = (self.clone(), drive.clone());
            async move { (shard, repairer.repair_shard(&drive, shard, run).await) }
        });
        let mut repairs = repairs.buffer_unordered(AT_ONCE);
        while let Some((shard, result)) = repairs.next().await {
            match result {
                Ok(()) => {
                    self.keeper.with_audit(id, |audit| audit.missing.remove(&shard));
                    all.done += 1;
                    run.advance(1);
                }
                Err(error) => {
                    all.failed += 1;
                    if all.failed <= LOGGED_MAX {
                        tracing::info!(drive = %id, shard = ?shard, %error, "rebuild a shard; retrying soon");
                    }
                }
            }
        }
        Ok(all)
    }

    /// Sorts shards by how many more their chunks could lose, the most endangered first.
    async fn by_risk(self: &Arc<Self>, shards: BTreeSet<ShardRef>) -> Result<Vec<ShardRef>, StoreError> {
        let mut ranked = Vec::new();
        for page in Vec::from_iter(shards).chunks(PAGE) {
            let (repairer, page) = (self.clone(), page.to_vec());
            let read = self.metadata.read(move |view| {
                let topology = repairer.metadata.topology.of(view)?;
                let rank = |shard: ShardRef| {
                    let record = chunk(view, shard.chunk)?;
                    Ok((record.map(|record| repairer.sure_spare(&topology, shard.chunk, &record)), shard))
                };
                page.into_iter().map(rank).collect::<Result<Vec<_>, _>>()
            });
            ranked.extend(read.await?);
        }
        ranked.sort_unstable();
        Ok(ranked.into_iter().map(|(_, shard)| shard).collect())
    }

    /// Rebuilds a shard on a drive if its chunk still exists and the metadata places the shard on this drive.
    async fn repair_shard(
        self: &Arc<Self>,
        drive: &Drive,
        shard: ShardRef,
        run: &WorkRun,
    ) -> Result<(), StoreError> {
        let Some((topology, record)) = self.metadata.wanted_chunk(shard.chunk).await? else {
            return Ok(());
        };
        let position = usize::from(shard.position);
        let target = self.own_target(drive);
        if topology.location(shard.chunk, &record, position) != Some(target) {
            return Ok(());
        }
        let begun = Instant::now();
        self.restore(&topology, shard, &record, target).await?;
        self.make_way(self.sure_spare(&topology, shard.chunk, &record), begun, run).await;
        Ok(())
    }

    /// Rebuilds the shards that the placement table maps to this drive but that are elsewhere (handed off, or
    /// where an older table put them) or nowhere, and then removes the exceptions from their chunks' records.
    async fn bring_home(self: &Arc<Self>, drive: &Drive, run: &WorkRun) -> Result<Repaired, StoreError> {
        let target = self.own_target(drive);
        let (mut after, mut all) = (None, Repaired::default());
        loop {
            let rows = self.metadata.displaced_rows(after).await?;
            after = rows.next();
            let ChunkRows { topology, chunks: mut page, .. } = rows;
            page.retain(|(chunk, record)| {
                let homes = topology.mapped(*chunk, record);
                record
                    .exceptions
                    .iter()
                    .any(|away| homes.get(usize::from(away.position)) == Some(&target.drive))
            });
            page.sort_by_cached_key(|(chunk, record)| self.sure_spare(&topology, *chunk, record));
            run.expect(page.len() as u64);
            let chunks = stream::iter(page).map(|(chunk, _)| {
                let (repairer, run) = (self.clone(), run.clone());
                async move { repairer.bring_chunk_home(chunk, target, &run).await }
            });
            let mut chunks = chunks.buffer_unordered(AT_ONCE);
            while let Some(repaired) = chunks.next().await {
                let results = repaired?;
                run.advance(u64::from(results.iter().all(Result::is_ok)));
                for result in results {
                    match result {
                        Ok(()) => all.done += 1,
                        Err(error) => {
                            all.failed += 1;
                            if all.failed <= LOGGED_MAX {
                                tracing::info!(drive = %target.drive, %error, "move a shard to its assigned drive; retrying soon");
                            }
                        }
                    }
                }
            }
            if after.is_none() {
                return Ok(all);
            }
        }
    }

    /// Brings the shards of one chunk home that belong on this drive: usually one, if any.
    async fn bring_chunk_home(
        self: &Arc<Self>,
        chunk: ChunkId,
        target: Target,
        run: &WorkRun,
    ) -> Result<Vec<Result<(), StoreError>>, StoreError> {
        let Some((topology, record)) = self.metadata.wanted_chunk(chunk).await? else {
            return Ok(Vec::new());
        };
        let mapped = topology.mapped(chunk, &record);
        let is_ours = |position: u8| mapped.get(usize::from(position)) == Some(&target.drive);
        let mut results = Vec::new();
        let ours = record.exceptions.iter().filter(|exception| is_ours(exception.position));
        for exception in
            ours.filter(|exception| !self.must_wait(&topology, chunk, &record, exception.position))
        {
            let shard = ShardRef { chunk, position: exception.position };
            let at = exception.at.and_then(|drive| topology.target(drive));
            let begun = Instant::now();
            let result = self.bring_one_home(&topology, shard, &record, target, at).await;
            self.make_way(self.sure_spare(&topology, chunk, &record), begun, run).await;
            results.push(result);
        }
        Ok(results)
    }

    /// Whether a shard that moves must stay where it is until others of its chunk have moved: a node or rack would else hold more
    /// shards of it for a while than the chunk can lose.
    fn must_wait(&self, topology: &Topology, chunk: ChunkId, record: &ChunkRecord, position: u8) -> bool {
        let homes = topology.mapped(chunk, record);
        let has_enough_racks = !topology.depends_on_a_rack(homes, record.profile);
        let danger = |moved: Option<u8>| {
            let place = |at: u8| match moved == Some(at) {
                true => homes.get(usize::from(at)).copied(),
                false => topology.location(chunk, record, usize::from(at)).map(|target| target.drive),
            };
            let places: Vec<DriveId> =
                (0..record.profile.data + record.profile.parity).filter_map(place).collect();
            let by_node = topology.weakness(&places).is_serious(record.profile);
            (by_node, !by_node && has_enough_racks && topology.depends_on_a_rack(&places, record.profile))
        };
        let endangers = |moved: u8| danger(Some(moved)) > danger(None);
        let is_stored = topology.location(chunk, record, usize::from(position)).is_some();
        if !is_stored || !endangers(position) {
            return false;
        }
        let can_move = |position: &u8| {
            let home = homes.get(usize::from(*position)).and_then(|drive| topology.target(*drive));
            home.is_some_and(|home| self.chunks.health.writable(home))
        };
        let moving: Vec<u8> = record.exceptions.iter().map(|e| e.position).filter(can_move).collect();
        // If each of them would do harm, as when two drives change places, the first goes nevertheless.
        moving.iter().any(|other| !endangers(*other)) || moving.first() != Some(&position)
    }

    async fn bring_one_home(
        self: &Arc<Self>,
        topology: &Topology,
        shard: ShardRef,
        record: &ChunkRecord,
        target: Target,
        at: Option<Target>,
    ) -> Result<(), StoreError> {
        self.restore(topology, shard, record, target).await?;
        let (ShardRef { chunk, position }, Target { drive, store, .. }) = (shard, target);
        let home = ShardHome { chunk, position, drive, store };
        let deadline = Instant::now() + PROPOSE_TIMEOUT;
        match self.metadata.gateway.repeatable(home, deadline).await {
            // The chunk was deleted meanwhile, or got other drives. The shard that was just written must not wait for the next
            // comparison of the whole drive: one that is being emptied would not seem to be empty until then.
            Err(StoreError::Rejected(Rejection::NoSuchChunk | Rejection::NoSuchDrive)) => {
                self.keeper.with_audit(drive, |audit| audit.due = true);
                return Ok(());
            }
            other => other?,
        };
        tracing::debug!(%drive, shard = ?shard, "shard moved to its assigned drive");
        // The old copy may go only now that the record names the new one.
        if let Some(at) = at
            && let Err(fault) = self.chunks.shards.release(at, vec![shard], deadline).await
        {
            tracing::debug!(shard = ?shard, %fault, "the next comparison removes the old copy");
        }
        Ok(())
    }

    /// Rebuilds a shard on a drive of this node, unless the drive holds it already.
    async fn restore(
        self: &Arc<Self>,
        topology: &Topology,
        shard: ShardRef,
        record: &ChunkRecord,
        target: Target,
    ) -> Result<(), StoreError> {
        let drive = self.keeper.drive(DriveRef { drive: target.drive, store: target.store });
        let drive = drive.map_err(StoreError::unavailable)?;
        if drive.lacking(vec![shard.into()]).await.map_err(StoreError::unavailable)?.is_empty() {
            return Ok(());
        }
        let place = ChunkPlace::new(shard.chunk, record, topology)?;
        let header = self.header_like(&place, shard).await?;
        self.chunks.rebuild(&place, header, target).await?;
        tracing::info!(drive = %target.drive, shard = ?shard, "shard rebuilt");
        Ok(())
    }

    /// How many more shards a chunk could lose, even if drives that lack any shard lack those of this chunk.
    fn sure_spare(&self, topology: &Topology, chunk: ChunkId, record: &ChunkRecord) -> usize {
        let locations =
            (0..record.profile.shards()).filter_map(|position| topology.location(chunk, record, position));
        locations
            .filter(|target| self.chunks.health.is_whole(*target))
            .count()
            .saturating_sub(record.profile.data())
    }

    /// Rests after a shard was brought to its place, so that clients get their part of the drives. There is no rest if its chunk
    /// could lose no other shard, as the next chunk may be as endangered.
    async fn make_way(&self, spare: usize, begun: Instant, run: &WorkRun) {
        if spare > 0 {
            sleep(self.throttle.rest_for_clients(begun.elapsed(), run).await).await;
        }
    }

    /// Returns the header that a shard must have, made from that of any other shard of its chunk.
    async fn header_like(&self, place: &ChunkPlace, shard: ShardRef) -> Result<ShardHeader, StoreError> {
        let mut last = ShardFault::NotFound;
        for (position, target) in (0u8..).zip(&place.targets) {
            let Some(target) = target.filter(|target| self.chunks.health.readable(*target)) else { continue };
            let other = ShardRef { chunk: shard.chunk, position };
            match self.chunks.shards.header(target, other, Instant::now() + HEADER_TIMEOUT).await {
                Ok(header) => return Ok(ShardHeader { shard: shard.into(), ..header }),
                Err(fault) => last = fault,
            }
        }
        Err(StoreError::unavailable(last))
    }

    fn own_target(&self, drive: &Drive) -> Target {
        let identity = drive.identity();
        Target { drive: identity.drive, node: self.metadata.node, store: identity.store }
    }
}

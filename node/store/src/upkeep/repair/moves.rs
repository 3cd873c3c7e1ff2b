//! Fetches the shards that a placement table maps to a drive of this node, but that are elsewhere or nowhere.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{self, StreamExt};
use mucura_chunks::{Drive, WriteKind};
use mucura_metadata::{ChunkRecord, Rejection, ShardHome};
use mucura_types::{ChunkId, DriveId, StoreId};
use tokio::time::Instant;

use super::{AT_ONCE, LOGGED_MAX, Repaired, Repairer};
use crate::error::StoreError;
use crate::shards::ShardRef;
use crate::site::topology::{Target, Topology};
use crate::work::WorkRun;

/// The most chunks that one search finds for a drive. The next search continues after them, so that chunks which cannot
/// be moved do not keep the others waiting.
const FOUND_MAX: usize = 8192;
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(10);

/// The chunks of which a shard must move to each drive, the most endangered first.
pub(super) type FoundMoves = BTreeMap<StoreId, Vec<ChunkId>>;

struct Search<'a> {
    drive: &'a Drive,
    after: Option<ChunkId>,
    found: Vec<(usize, ChunkId)>,
}

impl Repairer {
    /// Reads the records of the displaced chunks once for all these drives.
    pub(super) async fn find_moves(&self, drives: &[Drive]) -> Result<FoundMoves, StoreError> {
        let mut searches = BTreeMap::new();
        for drive in drives {
            let after = self.with_audit(drive, |audit| audit.moves_after);
            searches.insert(drive.identity().drive, Search { drive, after, found: Vec::new() });
        }
        let (mut after, mut sources) =
            (searches.values().map(|search| search.after).min().flatten(), BTreeSet::new());
        loop {
            let rows = self.metadata.displaced_rows(after).await?;
            for (chunk, record) in &rows.chunks {
                let homes = rows.topology.mapped(*chunk, record);
                for exception in &record.exceptions {
                    sources.extend(exception.at);
                    if let Some(search) =
                        homes.get(usize::from(exception.position)).and_then(|home| searches.get_mut(home))
                        && search.after < Some(*chunk)
                        && search.found.len() < FOUND_MAX
                    {
                        search.found.push((self.sure_spare(&rows.topology, *chunk, record), *chunk));
                        search.after = Some(*chunk);
                    }
                }
            }
            after = rows.next();
            if after.is_none() || searches.values().all(|search| search.found.len() == FOUND_MAX) {
                break;
            }
        }
        for source in sources {
            self.keeper.with_audit(source, |audit| audit.may_have_leftovers = true);
        }
        let mut moves = FoundMoves::new();
        for Search { drive, after, mut found } in searches.into_values() {
            self.with_audit(drive, |audit| audit.moves_after = after.filter(|_| found.len() == FOUND_MAX));
            found.sort_unstable();
            let chunks: Vec<_> = found.into_iter().map(|(_, chunk)| chunk).collect();
            moves.extend((!chunks.is_empty()).then_some((drive.identity().store, chunks)));
        }
        Ok(moves)
    }

    /// Stores the shards of these chunks that belong on a drive, and removes the exceptions from the chunks' records.
    pub(super) async fn move_here(
        self: &Arc<Self>,
        drive: &Drive,
        chunks: Vec<ChunkId>,
        run: &WorkRun,
    ) -> Repaired {
        let (target, mut all) = (self.own_target(drive), Repaired::default());
        run.expect(chunks.len() as u64);
        let chunks = stream::iter(chunks).map(|chunk| {
            let (repairer, run) = (self.clone(), run.clone());
            async move { repairer.bring_chunk_home(chunk, target, &run).await }
        });
        let mut chunks = chunks.buffer_unordered(AT_ONCE);
        while let Some(results) = chunks.next().await {
            let results = results.unwrap_or_else(|error| vec![Err(error)]);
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
        all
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
            let Some(claim) = self.claims.try_claim(target.drive, shard) else { continue };
            let at = exception.at.and_then(|drive| topology.target(drive));
            let begun = Instant::now();
            let result = self.bring_one_home(&topology, shard, &record, target, at).await;
            drop(claim);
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
        self.restore(topology, shard, record, target, WriteKind::Move).await?;
        let (ShardRef { chunk, position }, Target { drive, store, .. }) = (shard, target);
        let home = ShardHome { chunk, position, drive, store };
        let deadline = Instant::now() + PROPOSE_TIMEOUT;
        match self.metadata.gateway.repeatable(home, deadline).await {
            // The chunk was deleted meanwhile, or got other drives. The shard that was just written must not wait for the next
            // audit: a drive that is being drained would not seem to be empty until then.
            Err(StoreError::Rejected(Rejection::NoSuchChunk | Rejection::NoSuchDrive)) => {
                self.keeper.with_audit(drive, |audit| audit.add_unwanted(&[shard]));
                return Ok(());
            }
            other => other?,
        };
        tracing::debug!(%drive, shard = ?shard, "shard moved to its assigned drive");
        // The old copy may go only now that the record names the new one.
        if let Some(at) = at
            && self.chunks.health.health(at).is_some()
            && let Err(fault) = self.chunks.shards.release(at, vec![shard], deadline).await
        {
            tracing::debug!(shard = ?shard, %fault, "the next comparison removes the old copy");
        }
        Ok(())
    }
}

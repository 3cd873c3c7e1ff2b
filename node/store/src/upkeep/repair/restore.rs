//! Rebuilds the shards that the metadata places on a drive of this node, and that the drive lacks.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{self, StreamExt};
use mucura_chunks::{Drive, ShardHeader, WriteKind};
use mucura_metadata::{ChunkRecord, chunk, garbage_of_write};
use mucura_types::ChunkId;
use tokio::time::{Instant, sleep};

use super::{AT_ONCE, LOGGED_MAX, READ_TIMEOUT, Repaired, Repairer};
use crate::chunk_io::rebuild::ChunkPlace;
use crate::error::StoreError;
use crate::shards::{DriveRef, ShardFault, ShardRef};
use crate::site::chunk_records::PAGE;
use crate::site::topology::{Target, Topology};
use crate::work::WorkRun;

const HEADER_TIMEOUT: Duration = Duration::from_secs(5);

impl Repairer {
    /// Rebuilds the shards that are known to be missing from a drive.
    pub(super) async fn rebuild_missing(
        self: &Arc<Self>,
        drive: &Drive,
        run: &WorkRun,
    ) -> Result<Repaired, StoreError> {
        let id = drive.identity().drive;
        let missing = self.with_audit(drive, |audit| audit.missing.clone());
        let mut all = Repaired::default();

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
                Ok(false) => {}
                Ok(true) => {
                    self.with_audit(drive, |audit| audit.missing.remove(&shard));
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
        self.with_audit(drive, |audit| audit.due |= audit.unlisted > 0);
        Ok(all)
    }

    /// Sorts shards by how many more their chunks could lose, the most endangered first.
    async fn by_risk(self: &Arc<Self>, shards: BTreeSet<ShardRef>) -> Result<Vec<ShardRef>, StoreError> {
        let mut ranked = Vec::new();
        for page in Vec::from_iter(shards).chunks(PAGE) {
            let (repairer, page) = (self.clone(), page.to_vec());
            let read = self.metadata.scan(move |view| {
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
    /// Returns false if another task has the shard, so that it must be tried again.
    async fn repair_shard(
        self: &Arc<Self>,
        drive: &Drive,
        shard: ShardRef,
        run: &WorkRun,
    ) -> Result<bool, StoreError> {
        let Some((topology, record)) = self.metadata.wanted_chunk(shard.chunk).await? else {
            return Ok(true);
        };
        let position = usize::from(shard.position);
        let target = self.own_target(drive);
        if topology.location(shard.chunk, &record, position) != Some(target) {
            return Ok(true);
        }
        let Some(claim) = self.claims.try_claim(target.drive, shard) else { return Ok(false) };
        let begun = Instant::now();
        if let Err(error) = self.restore(&topology, shard, &record, target, WriteKind::Repair).await
            && !self.is_half_collected(&topology, shard, &record).await?
        {
            return Err(error);
        }
        drop(claim);
        // The chunk may have been deleted or moved meanwhile.
        self.with_audit(drive, |audit| audit.may_have_leftovers = true);
        self.make_way(self.sure_spare(&topology, shard.chunk, &record), begun, run).await;
        Ok(true)
    }

    /// Whether the garbage collection had removed too many shards before the grace period was raised or a hold began.
    async fn is_half_collected(
        &self,
        topology: &Topology,
        missing: ShardRef,
        record: &ChunkRecord,
    ) -> Result<bool, StoreError> {
        let chunk = missing.chunk;
        if self.metadata.read(move |view| garbage_of_write(view, chunk.write)).await?.is_none() {
            return Ok(false);
        }
        let mut gone = 1;
        for position in (0..=u8::MAX).take(record.profile.shards()).filter(|other| *other != missing.position)
        {
            let (shard, deadline) = (ShardRef { chunk, position }, Instant::now() + HEADER_TIMEOUT);
            gone += usize::from(match topology.location(chunk, record, position.into()) {
                Some(target) => {
                    self.chunks.health.readable(target)
                        && matches!(
                            self.chunks.shards.header(target, shard, deadline).await,
                            Err(ShardFault::NotFound)
                        )
                }
                None => true,
            });
        }
        Ok(gone > record.profile.parity())
    }

    /// Rebuilds a shard on a drive of this node, unless the drive holds it already.
    pub(super) async fn restore(
        self: &Arc<Self>,
        topology: &Topology,
        shard: ShardRef,
        record: &ChunkRecord,
        target: Target,
        kind: WriteKind,
    ) -> Result<(), StoreError> {
        let drive = self.keeper.drive(DriveRef { drive: target.drive, store: target.store });
        let drive = drive.map_err(StoreError::unavailable)?;
        if drive.lacking(vec![shard.into()]).await.map_err(StoreError::unavailable)?.is_empty() {
            return Ok(());
        }
        let place = ChunkPlace::new(shard.chunk, record, topology)?;
        let header = self.header_like(&place, shard, target).await?;
        self.chunks.rebuild(&place, header, target, kind).await?;
        tracing::info!(drive = %target.drive, shard = ?shard, "shard rebuilt");
        Ok(())
    }

    /// How many more shards a chunk could lose, even if drives that lack any shard lack those of this chunk.
    pub(super) fn sure_spare(&self, topology: &Topology, chunk: ChunkId, record: &ChunkRecord) -> usize {
        let locations =
            (0..record.profile.shards()).filter_map(|position| topology.location(chunk, record, position));
        locations
            .filter(|target| self.chunks.health.is_whole(*target))
            .count()
            .saturating_sub(record.profile.data())
    }

    /// Rests after a shard was brought to its place, so that clients get their part of the drives. There is no rest if its chunk
    /// could lose no other shard, as the next chunk may be as endangered.
    pub(super) async fn make_way(&self, spare: usize, begun: Instant, run: &WorkRun) {
        if spare > 0 {
            sleep(self.throttle.rest_for_clients(begun.elapsed(), run).await).await;
        }
    }

    /// Returns the header that a shard must have, made from that of another shard of its chunk. The shard that the
    /// rebuild will read first is asked first, so that no other file is opened.
    async fn header_like(
        &self,
        place: &ChunkPlace,
        shard: ShardRef,
        target: Target,
    ) -> Result<ShardHeader, StoreError> {
        let mut last = ShardFault::NotFound;
        let sources = self.chunks.sources(place, shard.position.into(), Some(target));
        let all = sources.copy.into_iter().chain(sources.others.into_iter().rev()).chain(sources.fallback);
        for (position, target) in all.filter(|(_, target)| self.chunks.health.readable(*target)) {
            let other = ShardRef { chunk: shard.chunk, position: u8::try_from(position).unwrap_or(u8::MAX) };
            match self.chunks.shards.header(target, other, Instant::now() + HEADER_TIMEOUT).await {
                Ok(header) => return Ok(ShardHeader { shard: shard.into(), ..header }),
                Err(fault) => last = fault,
            }
        }
        let header = self.chunks.salvage_header(place).await.ok_or_else(|| StoreError::unavailable(last))?;
        Ok(ShardHeader { shard: shard.into(), ..header })
    }

    pub(super) fn own_target(&self, drive: &Drive) -> Target {
        let identity = drive.identity();
        Target { drive: identity.drive, node: self.metadata.node, store: identity.store }
    }
}

//! Computes a lost shard, or a range of one, from the other shards of its chunk.

use std::cmp::Reverse;
use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::{FuturesUnordered, StreamExt};
use mucura_chunks::{ChunkLayout, ErasureCode, ShardHeader, WriteKind};
use mucura_metadata::ChunkRecord;
use mucura_types::{CELL_BYTES, ChunkId, PlantedBug, is_planted};
use tokio::time::{Instant, timeout};

use crate::chunk_io::ChunkIo;
use crate::error::StoreError;
use crate::shards::{ShardFault, ShardRef};
use crate::site::topology::{Target, Topology};

/// How long a node may take to answer with one cell, the part of a shard that lies in one stripe.
const CELL_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a recovery waits while others use up the number that may run at once.
const TURN_TIMEOUT: Duration = Duration::from_secs(20);
/// Drives whose latencies differ by less than a few seeks count as equally busy.
const LATENCY_STEP_MS: u128 = 25;
/// A pool with fewer drives in use copies all shards from a drive that it drains, because computing them would gain little.
const SHARED_DRAIN_DRIVES_MIN: usize = 32;
/// How long one shard may take to be rebuilt.
const SHARD_TIMEOUT: Duration = Duration::from_secs(120);

/// A chunk, and the drive that holds each of its shards, by position; none where no drive does.
#[derive(Clone, Debug)]
pub(crate) struct ChunkPlace {
    pub(crate) chunk: ChunkId,
    pub(crate) layout: ChunkLayout,
    pub(crate) targets: Vec<Option<Target>>,
}

impl ChunkPlace {
    pub(crate) fn new(chunk: ChunkId, record: &ChunkRecord, topology: &Topology) -> Result<Self, StoreError> {
        let layout = ChunkLayout::new(u64::from(record.len), record.profile).map_err(StoreError::internal)?;
        let targets = (0..record.profile.shards()).map(|p| topology.location(chunk, record, p)).collect();
        Ok(Self { chunk, layout, targets })
    }
}

/// The shards from which another can be had, each with its position.
pub(crate) struct Sources {
    /// A copy of the shard itself, which costs one read instead of k.
    pub(crate) copy: Option<(usize, Target)>,
    /// The other shards of the chunk, the best last.
    pub(crate) others: Vec<(usize, Target)>,
    /// A copy on a slow or drained drive, which is read only if too few other shards can be.
    pub(crate) fallback: Option<(usize, Target)>,
}

/// Whether a shard should be computed from the others although it can be copied from `source`. Copying alone would limit a drain to
/// the speed of the drained drives, while computing reads k shards from the rest of the pool. The chunks are divided so that
/// both kinds of drive have the same work.
fn is_computed_in_drain(topology: &Topology, place: &ChunkPlace, source: Target) -> bool {
    if !topology.drives.get(&source.drive).is_some_and(|drive| drive.leaves) {
        return false;
    }
    let pool = topology.pool_of_drive(source.drive);
    let drives = || topology.drives.iter().filter(|(drive, _)| topology.pool_of_drive(**drive) == pool);
    let drained = drives().filter(|(_, record)| record.leaves).count();
    let (staying, reads) = (drives().count() - drained, drained * place.layout.profile().data());
    // The multiplication spreads consecutive chunks evenly.
    let number =
        place.chunk.write.counter.wrapping_add(place.chunk.number.into()).wrapping_mul(0x9e37_79b9_7f4a_7c15)
            >> 32;
    staying >= SHARED_DRAIN_DRIVES_MIN && number % ((staying + reads) as u64) < staying as u64
}

impl ChunkIo {
    /// Writes the shard that `header` names to `target`, computed from the other shards that `place` lists.
    /// The shard is durable when this returns.
    pub(crate) fn rebuild<'a>(
        &'a self,
        place: &'a ChunkPlace,
        header: ShardHeader,
        target: Target,
        kind: WriteKind,
    ) -> BoxFuture<'a, Result<(), StoreError>> {
        Box::pin(async move {
            let position = usize::from(header.shard.position);
            let deadline = Instant::now() + SHARD_TIMEOUT;
            let opened = self.shards.write(target, header, kind, deadline).await;
            let mut sink = opened.map_err(StoreError::unavailable)?;
            // The code works byte by byte, so a range may span stripes. Each source then needs one seek for several cells.
            let (len, step) = (place.layout.shard_len(), self.pools.rebuild_cells * CELL_BYTES);
            for start in (0..len).step_by(step) {
                let mut bytes =
                    self.recover(place, position, start..len.min(start + step as u64), Some(target)).await?;
                if is_planted(PlantedBug::BadRepair) {
                    bytes = bytes.iter().map(|byte| !byte).collect();
                }
                while !bytes.is_empty() {
                    sink.push(bytes.split_to(bytes.len().min(CELL_BYTES)))
                        .await
                        .map_err(StoreError::unavailable)?;
                }
            }
            sink.finish(place.layout.len()).await.map_err(StoreError::unavailable)
        })
    }

    /// Returns a range of the shard at position `wanted`, computed from the same range of k other shards.
    /// A rebuild names the drive that it writes to as `except`: the shard is not
    /// there. Others of the chunk can be, if the site has few drives.
    pub(crate) fn recover<'a>(
        &'a self,
        place: &'a ChunkPlace,
        wanted: usize,
        range: Range<u64>,
        except: Option<Target>,
    ) -> BoxFuture<'a, Result<Bytes, StoreError>> {
        Box::pin(async move {
            let profile = place.layout.profile();
            let cells = u32::try_from((range.end - range.start).div_ceil(CELL_BYTES as u64))
                .map_err(StoreError::internal)?;
            let turn = timeout(TURN_TIMEOUT, self.pools.recoveries.acquire_many(cells.max(1))).await;
            let _turn = turn.map_err(|_| StoreError::Busy)?.map_err(StoreError::internal)?;
            let Sources { copy, mut others, fallback } = self.sources(place, wanted, except);
            if let Some(copy) = copy
                && let (_, _, Ok(bytes)) = self.read_cell(place, copy, range.clone()).await
            {
                return Ok(bytes);
            }
            let (mut reads, mut has_met_damage) = (FuturesUnordered::new(), false);
            let mut got: Vec<(usize, Bytes)> = Vec::new();
            while got.len() < profile.data() {
                while got.len() + reads.len() < profile.data()
                    && let Some(other) = others.pop()
                {
                    reads.push(self.read_cell(place, other, range.clone()));
                }
                match reads.next().await {
                    Some((position, _, Ok(bytes))) => got.push((position, bytes)),
                    Some((position, target, Err(fault))) => {
                        self.health.blame(target, fault);
                        has_met_damage |= matches!(fault, ShardFault::NotFound | ShardFault::Corrupt);
                        let (chunk, drive) = (place.chunk, target.drive);
                        tracing::debug!(%chunk, position, %drive, %fault, "read for recovery");
                    }
                    None => {
                        if let Some(copy) = fallback
                            && let (_, _, Ok(bytes)) = self.read_cell(place, copy, range.clone()).await
                        {
                            return Ok(bytes);
                        }
                        if has_met_damage && let Some(bytes) = self.salvage(place, wanted, range).await {
                            return Ok(bytes);
                        }
                        return Err(StoreError::NotEnoughShards {
                            available: got.len(),
                            needed: profile.data(),
                        });
                    }
                }
            }
            drop(reads);
            self.compute(place, wanted, got).await
        })
    }

    /// Chooses where [`ChunkIo::recover`] reads.
    pub(crate) fn sources(&self, place: &ChunkPlace, wanted: usize, except: Option<Target>) -> Sources {
        let all = (0..).zip(&place.targets).filter_map(|(p, target)| target.map(|target| (p, target)));
        let (copies, mut others): (Vec<_>, Vec<_>) = all.partition(|(position, _)| *position == wanted);
        let is_fast = |target: Target| self.health.readable(target) && !self.health.is_slow(target);
        let can_compute = || {
            others.iter().filter(|(_, other)| self.health.is_whole(*other)).count()
                >= place.layout.profile().data()
        };
        // Only a rebuild looks for a copy. If an object is being read, the drive of the shard has just failed.
        let readable = copies.into_iter().find(|&(_, target)| {
            except.is_some_and(|except| except != target) && self.health.readable(target)
        });
        let copy = readable.filter(|&(_, target)| {
            (is_fast(target) && !is_computed_in_drain(&self.metadata.topology.last(), place, target))
                || !can_compute()
        });
        // The drives with the shortest queues are preferred, so that a rebuild is not limited by the busiest one.
        others.sort_by_cached_key(|&(position, target)| {
            let (is_own, latency) = (target.node == self.metadata.node, self.latency.of_drive(target.drive));
            (
                self.health.readable(target),
                is_fast(target),
                Reverse(latency.as_millis() / LATENCY_STEP_MS),
                is_own,
                position,
            )
        });
        Sources { copy, others, fallback: readable.filter(|_| copy.is_none()) }
    }

    /// Reads a range of one shard. Returns its position and drive too, as the reads of a recovery end in any
    /// order.
    async fn read_cell(
        &self,
        place: &ChunkPlace,
        (position, target): (usize, Target),
        range: Range<u64>,
    ) -> (usize, Target, Result<Bytes, ShardFault>) {
        let shard = ShardRef { chunk: place.chunk, position: u8::try_from(position).unwrap_or(u8::MAX) };
        let deadline = Instant::now() + CELL_TIMEOUT;
        (position, target, self.read_shard(target, shard, range, &self.pools.recovery, deadline).await)
    }

    pub(super) async fn compute(
        &self,
        place: &ChunkPlace,
        wanted: usize,
        got: Vec<(usize, Bytes)>,
    ) -> Result<Bytes, StoreError> {
        let profile = place.layout.profile();
        let len = got.first().map_or(0, |(_, bytes)| bytes.len());
        let memory = self.pools.recovery.acquire(len, Instant::now() + CELL_TIMEOUT).await;
        let mut memory = memory.map_err(|_| StoreError::Busy)?;
        let compute = move || {
            let code = ErasureCode::new(profile)?;
            let present: Vec<(usize, &[u8])> =
                got.iter().map(|(position, bytes)| (*position, &bytes[..])).collect();
            code.reconstruct(&present, &mut [(wanted, &mut memory[..])])?;
            Ok::<_, mucura_chunks::ChunkError>(memory.freeze())
        };
        self.blocking.run(compute).await.map_err(StoreError::internal)?.map_err(StoreError::internal)
    }
}

#[cfg(test)]
mod tests {
    use mucura_metadata::DriveRecord;
    use mucura_types::{DriveId, NodeId, Profile, StoreId};

    use super::*;

    /// The percentage of shards that are computed when one drive of a pool with so many drives is drained.
    fn computed_percent(in_pool: u32, elsewhere: u32) -> usize {
        let mut topology = Topology::default();
        for number in 0..in_pool + elsewhere {
            let (node, store, path, leaves) = (NodeId(1), StoreId([0; 16]), String::new(), number == 0);
            let record = DriveRecord { node, store, weight: 1, path, epoch: 1, leaves, given_up: false };
            topology.drives.insert(DriveId(number), record);
            topology.drive_pools.extend((number < in_pool).then(|| (DriveId(number), "fast".to_owned())));
        }
        let layout = ChunkLayout::new(1 << 20, Profile::new(8, 2)).unwrap();
        let is_computed = |number: &u32| {
            let chunk = ChunkId { number: *number, ..ChunkId::default() };
            let place = ChunkPlace { chunk, layout, targets: Vec::new() };
            is_computed_in_drain(&topology, &place, topology.target(DriveId(0)).unwrap())
        };
        (0..10_000).filter(is_computed).count() / 100
    }

    #[test]
    fn only_the_drives_of_its_pool_share_the_drain_of_a_drive() {
        assert_eq!(computed_percent(12, 200), 0);
        assert!((78..=81).contains(&computed_percent(33, 200)), "{}", computed_percent(33, 200));
    }
}

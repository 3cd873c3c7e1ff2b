//! Reads a range of a chunk from its data shards, and reconstructs what a drive does not deliver.

use std::ops::Range;
use std::pin::pin;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{BoxFuture, try_join_all};

use mucura_chunks::BufferPool;
use tokio::time::{Instant, timeout};

use crate::chunk_io::ChunkIo;
use crate::chunk_io::rebuild::ChunkPlace;
use crate::chunk_io::stripe_span::StripeSpan;
use crate::error::StoreError;
use crate::shards::{ShardFault, ShardRef};
use crate::site::topology::Target;

/// How long a read waits for memory, and for a drive that is its last resort.
pub(super) const READ_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a drive may take while all drives of the site are slow. Otherwise the read is hedged much sooner.
pub(super) const BUSY_READ_TIMEOUT: Duration = Duration::from_secs(20);

impl ChunkIo {
    /// Reads a range of a chunk that [`StripeSpan::first_read`] has chosen.
    pub(crate) fn read_range<'a>(
        &'a self,
        place: &'a ChunkPlace,
        range: Range<u64>,
    ) -> BoxFuture<'a, Result<Vec<Bytes>, StoreError>> {
        Box::pin(async move {
            match self.read_stripes(place, range.clone()).await {
                // Shards may have been moved to the drives where they belong since the place was looked up.
                // Look it up again, and read from where they are now.
                Err(StoreError::NotEnoughShards { available, needed }) => {
                    match self.metadata.chunk_record(place.chunk).await? {
                        Some((topology, record)) => {
                            tracing::debug!(chunk = %place.chunk, "look up a chunk again");
                            let place = ChunkPlace::new(place.chunk, &record, &topology)?;
                            self.read_stripes(&place, range).await
                        }
                        None => Err(StoreError::NotEnoughShards { available, needed }),
                    }
                }
                other => other,
            }
        })
    }

    async fn read_stripes(&self, place: &ChunkPlace, range: Range<u64>) -> Result<Vec<Bytes>, StoreError> {
        if let Some(span) = StripeSpan::of(&place.layout, &range) {
            return Box::pin(self.read_span(place, span)).await;
        }
        let pieces = place.layout.pieces(range);
        let reads = pieces.map(|piece| self.read_piece(place, usize::from(piece.position), piece.in_shard));
        try_join_all(reads).await
    }

    /// Reads a range of a data shard from the drive that holds it. If that drive fails or is slow, the bytes
    /// are computed from the other shards.
    pub(super) async fn read_piece(
        &self,
        place: &ChunkPlace,
        position: usize,
        range: Range<u64>,
    ) -> Result<Bytes, StoreError> {
        let Some(target) = place.targets.get(position).copied().flatten() else {
            return self.recover_piece(place, position, range).await;
        };
        let shard =
            ShardRef { chunk: place.chunk, position: u8::try_from(position).map_err(StoreError::internal)? };
        self.clients.seen();
        let (begun, deadline) = (Instant::now(), Instant::now() + BUSY_READ_TIMEOUT);
        let mut direct = pin!(self.read_shard(target, shard, range.clone(), &self.pools.reads, deadline));
        if !self.health.readable(target) {
            // The drive may be back although this node has not heard of it yet, so it is the last resort.
            return match self.recover_piece(place, position, range).await {
                Err(error @ StoreError::NotEnoughShards { .. }) => last_resort(direct, begun, error).await,
                other => other,
            };
        }
        match self.unless_hedged(&mut direct).await {
            Some(Ok(bytes)) => Ok(bytes),
            // All memory is in use, and to read k other shards instead would take more of it.
            Some(Err(ShardFault::Busy)) => Err(StoreError::Busy),
            Some(Err(fault)) => {
                self.health.blame(target, fault);
                let (chunk, drive) = (place.chunk, target.drive);
                tracing::debug!(%chunk, position, %drive, %fault, "read a shard; using parity instead");
                self.recover_piece(place, position, range).await
            }
            None => match self.recover_piece(place, position, range).await {
                Ok(bytes) => Ok(bytes),
                Err(error) => last_resort(direct, begun, error).await,
            },
        }
    }

    /// Reads a range of a shard, and notes how long that took.
    pub(super) async fn read_shard(
        &self,
        target: Target,
        shard: ShardRef,
        range: Range<u64>,
        pool: &BufferPool,
        deadline: Instant,
    ) -> Result<Bytes, ShardFault> {
        let begun = Instant::now();
        let read = self.shards.read(target, shard, range, pool, deadline).await;
        read.inspect(|_| self.latency.add(target.drive, begun))
    }

    /// Waits for a read. Returns none if it is so slow that other shards should be read instead.
    pub(super) async fn unless_hedged<T>(&self, read: impl Future<Output = T>) -> Option<T> {
        let begun = Instant::now();
        tokio::select! {
            biased;
            result = read => Some(result),
            _ = timeout(BUSY_READ_TIMEOUT, self.latency.time_to_hedge(begun)) => None,
        }
    }

    /// Computes a range of a shard from other shards. The result is copied out of the memory for recovery,
    /// because a slow client may hold on to it.
    async fn recover_piece(
        &self,
        place: &ChunkPlace,
        position: usize,
        range: Range<u64>,
    ) -> Result<Bytes, StoreError> {
        let recovered = self.recover(place, position, range, None).await?;
        let memory = self.pools.reads.acquire(recovered.len(), Instant::now() + READ_TIMEOUT).await;
        let mut memory = memory.map_err(|_| StoreError::Busy)?;
        memory.copy_from_slice(&recovered);
        Ok(memory.freeze())
    }
}

/// Waits for the direct read of a shard after its reconstruction has failed with `error`.
async fn last_resort(
    direct: impl Future<Output = Result<Bytes, ShardFault>>,
    begun: Instant,
    error: StoreError,
) -> Result<Bytes, StoreError> {
    let limit = READ_TIMEOUT.saturating_sub(begun.elapsed()).max(READ_TIMEOUT / 5);
    timeout(limit, direct).await.ok().and_then(Result::ok).ok_or(error)
}

//! Reads a range of a chunk from its data shards, and reconstructs what a drive does not deliver.

use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{BoxFuture, try_join_all};

use tokio::time::{Instant, timeout};

use crate::chunk_io::ChunkIo;
use crate::chunk_io::rebuild::ChunkPlace;
use crate::error::StoreError;
use crate::shards::{ShardFault, ShardRef};

/// If a drive takes longer than this to send its bytes, they are computed from other shards.
pub(super) const SLOW: Duration = Duration::from_secs(1);
/// If a drive takes longer than this to send its bytes, reading from it has failed.
pub(super) const READ_TIMEOUT: Duration = Duration::from_secs(5);

impl ChunkIo {
    /// Reads a range of a chunk that lies within one stripe.
    pub(crate) fn read_range<'a>(
        &'a self,
        place: &'a ChunkPlace,
        range: Range<u64>,
    ) -> BoxFuture<'a, Result<Vec<Bytes>, StoreError>> {
        Box::pin(async move {
            match self.read_stripe(place, range.clone()).await {
                // Shards may have been moved to the drives where they belong since the place was looked up.
                // Look it up again, and read from where they are now.
                Err(StoreError::NotEnoughShards { available, needed }) => {
                    match self.metadata.chunk_record(place.chunk).await? {
                        Some((topology, record)) => {
                            tracing::debug!(chunk = %place.chunk, "look up a chunk again");
                            let place = ChunkPlace::new(place.chunk, &record, &topology)?;
                            self.read_stripe(&place, range).await
                        }
                        None => Err(StoreError::NotEnoughShards { available, needed }),
                    }
                }
                other => other,
            }
        })
    }

    async fn read_stripe(&self, place: &ChunkPlace, range: Range<u64>) -> Result<Vec<Bytes>, StoreError> {
        if let Some(plan) = self.plan_local_parity(place, &range) {
            return Box::pin(self.read_with_parity(place, plan)).await;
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
        let deadline = Instant::now() + READ_TIMEOUT;
        self.clients.seen();
        let direct = self.shards.read(target, shard, range.clone(), &self.pools.reads, deadline);
        if !self.health.readable(target) {
            // The drive may be back although this node has not heard of it yet, so it is the last resort.
            return match self.recover_piece(place, position, range).await {
                Err(error @ StoreError::NotEnoughShards { .. }) => direct.await.map_err(|_| error),
                other => other,
            };
        }
        tokio::pin!(direct);
        match timeout(SLOW, &mut direct).await {
            Ok(Ok(bytes)) => Ok(bytes),
            // All memory is in use, and to read k other shards instead would take more of it.
            Ok(Err(ShardFault::Busy)) => Err(StoreError::Busy),
            Ok(Err(fault)) => {
                self.health.blame(target, fault);
                let (chunk, drive) = (place.chunk, target.drive);
                tracing::debug!(%chunk, position, %drive, %fault, "read a shard; using parity instead");
                self.recover_piece(place, position, range).await
            }
            Err(_) => match self.recover_piece(place, position, range).await {
                Ok(bytes) => Ok(bytes),
                Err(error) => direct.await.map_err(|_| error),
            },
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

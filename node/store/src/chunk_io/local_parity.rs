//! Reads whole stripes with this node's parity cells in place of other nodes' data cells. Decoding a cell costs far
//! less than receiving it.

use std::ops::Range;

use bytes::Bytes;
use futures_util::future::try_join_all;
use mucura_chunks::{Buffer, ChunkError, ErasureCode};
use mucura_types::Profile;
use tokio::time::Instant;

use crate::chunk_io::ChunkIo;
use crate::chunk_io::read::{BUSY_READ_TIMEOUT, READ_TIMEOUT};
use crate::chunk_io::rebuild::ChunkPlace;
use crate::chunk_io::stripe_span::StripeSpan;
use crate::error::StoreError;
use crate::shards::ShardRef;
use crate::site::topology::Target;

impl ChunkIo {
    pub(super) async fn read_span(
        &self,
        place: &ChunkPlace,
        span: StripeSpan,
    ) -> Result<Vec<Bytes>, StoreError> {
        let reads = (0..).zip(self.choose_local_parity(place, &span));
        let reads = reads.map(|(data, parity)| self.read_either(place, data, parity, span.cells.clone()));
        let cells = try_join_all(reads).await?;
        let len = cells.first().map_or(0, |(_, bytes)| bytes.len());
        let mut missing = Vec::new();
        for (position, _) in cells.iter().enumerate().filter(|(position, (read, _))| position != read) {
            let memory = self.pools.reads.acquire(len, Instant::now() + READ_TIMEOUT).await;
            missing.push((position, memory.map_err(|_| StoreError::Busy)?));
        }
        let shards = if missing.is_empty() {
            cells.into_iter().map(|(_, bytes)| bytes).collect()
        } else {
            let (profile, work) = (place.layout.profile(), len * cells.len() * missing.len());
            let decoded = self.blocking.compute(work, move || decode(profile, cells, missing)).await;
            decoded.map_err(StoreError::internal)?.map_err(StoreError::internal)?
        };
        span.arrange(&shards).ok_or_else(|| StoreError::internal("a shard is shorter than its layout"))
    }

    /// For each data shard, the parity shard on this node that is read in its place, if any.
    fn choose_local_parity(&self, place: &ChunkPlace, span: &StripeSpan) -> Vec<Option<(u8, Target)>> {
        let (data, node) = (place.layout.profile().data(), self.metadata.node);
        let mut chosen = vec![None; data];
        let target_of = |position: usize| place.targets.get(position).copied().flatten();
        let mut remote: Vec<_> = (0..data)
            .filter(|position| target_of(*position).is_none_or(|target| target.node != node))
            .collect();
        // Decoding needs more memory than reading does.
        if remote.is_empty() || self.pools.reads_are_short() {
            return chosen;
        }
        // Another shard is left out in each stripe, so that all remote drives are read alike. Unreadable ones come first.
        let first = span.first_stripe as usize % remote.len();
        remote.rotate_left(first);
        remote
            .sort_by_key(|position| target_of(*position).is_some_and(|target| self.health.readable(target)));
        let is_usable = |target: &Target| {
            target.node == node && self.health.readable(*target) && !self.health.is_slow(*target)
        };
        let parity = (0u8..).zip(&place.targets).skip(data);
        let parity = parity.filter_map(|(position, target)| Some((position, target.filter(is_usable)?)));
        remote.into_iter().zip(parity).for_each(|(position, parity)| chosen[position] = Some(parity));
        chosen
    }

    /// Reads the cell of the shard `parity`, or else that of the data shard. Returns the position that was read.
    async fn read_either(
        &self,
        place: &ChunkPlace,
        data: u8,
        parity: Option<(u8, Target)>,
        cell: Range<u64>,
    ) -> Result<(usize, Bytes), StoreError> {
        if let Some((position, target)) = parity {
            self.clients.seen();
            let (shard, deadline) =
                (ShardRef { chunk: place.chunk, position }, Instant::now() + BUSY_READ_TIMEOUT);
            match self
                .unless_hedged(self.read_shard(target, shard, cell.clone(), &self.pools.reads, deadline))
                .await
            {
                Some(Ok(bytes)) => return Ok((position.into(), bytes)),
                Some(Err(fault)) => self.health.blame(target, fault),
                None => {}
            }
            tracing::debug!(chunk = %place.chunk, position, "a parity shard was not read; using the data shard instead");
        }
        Ok((data.into(), self.read_piece(place, data.into(), cell).await?))
    }
}

/// Returns the data cells. `cells` has one for each data position, which is a parity cell at the `missing` positions.
fn decode(
    profile: Profile,
    cells: Vec<(usize, Bytes)>,
    mut missing: Vec<(usize, Buffer)>,
) -> Result<Vec<Bytes>, ChunkError> {
    let present: Vec<_> = cells.iter().map(|(position, bytes)| (*position, &bytes[..])).collect();
    let mut wanted: Vec<_> =
        missing.iter_mut().map(|(position, memory)| (*position, &mut memory[..])).collect();
    ErasureCode::new(profile)?.reconstruct(&present, &mut wanted)?;
    let mut data: Vec<Bytes> = cells.into_iter().map(|(_, bytes)| bytes).collect();
    for (position, memory) in missing {
        data[position] = memory.freeze();
    }
    Ok(data)
}

//! Reads a whole stripe with this node's parity cells in place of other nodes' data cells. Decoding a cell costs far
//! less than receiving it.

use std::ops::Range;

use bytes::Bytes;
use futures_util::future::try_join_all;
use mucura_chunks::{Buffer, ChunkError, ErasureCode, Piece};
use mucura_types::Profile;
use tokio::time::{Instant, timeout};

use crate::chunk_io::ChunkIo;
use crate::chunk_io::read::{READ_TIMEOUT, SLOW};
use crate::chunk_io::rebuild::ChunkPlace;
use crate::error::StoreError;
use crate::shards::ShardRef;
use crate::site::topology::Target;

/// Which cells of a stripe are read.
pub(super) struct ParityPlan {
    /// The range of the stripe's cell in every shard.
    cell: Range<u64>,
    /// The bytes of each data cell, with the parity shard that is read in its place, if any.
    pieces: Vec<(Piece, Option<(u8, Target)>)>,
}

impl ChunkIo {
    /// Returns `None` if `range` is not a whole stripe, or if no parity shard on this node would save a transfer.
    pub(super) fn plan_local_parity(&self, place: &ChunkPlace, range: &Range<u64>) -> Option<ParityPlan> {
        let (layout, node) = (&place.layout, self.metadata.node);
        let stripe = layout.pieces(range.clone()).next()?.stripe;
        // Decoding needs more memory than reading does.
        if layout.stripe_range(stripe) != *range || self.pools.reads_are_short() {
            return None;
        }
        let is_usable = |target: Target| {
            target.node == node && self.health.readable(target) && !self.health.is_slow(target)
        };
        let parity = (0u8..).zip(&place.targets).skip(layout.profile().data());
        let mut parity =
            parity.filter_map(|(position, target)| Some((position, target.filter(|at| is_usable(*at))?)));
        let mut pieces: Vec<_> = layout.pieces(range.clone()).map(|piece| (piece, None)).collect();
        let target_of = |piece: &Piece| place.targets.get(usize::from(piece.position)).copied().flatten();
        let mut remote: Vec<_> = pieces
            .iter_mut()
            .filter(|(piece, _)| target_of(piece).is_none_or(|target| target.node != node))
            .collect();
        // Another cell is left out in each stripe, so that all remote drives are read alike. Unreadable ones come first.
        let first = usize::try_from(stripe).ok()?.checked_rem(remote.len())?;
        remote.rotate_left(first);
        remote.sort_by_key(|(piece, _)| target_of(piece).is_some_and(|target| self.health.readable(target)));
        remote.into_iter().for_each(|(_, instead)| *instead = parity.next());
        let start = layout.cell_offset(stripe);
        let saves =
            pieces.len() == layout.profile().data() && pieces.iter().any(|(_, instead)| instead.is_some());
        saves.then(|| ParityPlan { cell: start..start + layout.cell_len(stripe) as u64, pieces })
    }

    pub(super) async fn read_with_parity(
        &self,
        place: &ChunkPlace,
        plan: ParityPlan,
    ) -> Result<Vec<Bytes>, StoreError> {
        let ParityPlan { cell, pieces } = plan;
        let reads = pieces
            .iter()
            .map(|(piece, instead)| self.read_either(place, piece.position, *instead, cell.clone()));
        let cells = try_join_all(reads).await?;
        let len = cells.first().map_or(0, |(_, bytes)| bytes.len());
        let mut missing = Vec::new();
        for (position, _) in cells.iter().enumerate().filter(|(position, (read, _))| position != read) {
            let memory = self.pools.reads.acquire(len, Instant::now() + READ_TIMEOUT).await;
            missing.push((position, memory.map_err(|_| StoreError::Busy)?));
        }
        let (profile, work) = (place.layout.profile(), len * cells.len() * missing.len());
        let decoded = self.blocking.compute(work, move || decode(profile, cells, missing)).await;
        let mut cells = decoded.map_err(StoreError::internal)?.map_err(StoreError::internal)?;
        for (bytes, (piece, _)) in cells.iter_mut().zip(pieces) {
            // The last cells of a chunk end in padding.
            bytes.truncate(
                usize::try_from(piece.in_shard.end - piece.in_shard.start).map_err(StoreError::internal)?,
            );
        }
        Ok(cells)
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
                (ShardRef { chunk: place.chunk, position }, Instant::now() + READ_TIMEOUT);
            match timeout(SLOW, self.shards.read(target, shard, cell.clone(), &self.pools.reads, deadline))
                .await
            {
                Ok(Ok(bytes)) => return Ok((position.into(), bytes)),
                Ok(Err(fault)) => self.health.blame(target, fault),
                Err(_) => {}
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

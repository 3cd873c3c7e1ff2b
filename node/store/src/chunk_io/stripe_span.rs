//! Consecutive whole stripes of a chunk. Their cells lie side by side in each shard, so one seek reads them all.

use std::ops::Range;

use bytes::Bytes;
use mucura_chunks::ChunkLayout;

pub(crate) struct StripeSpan {
    layout: ChunkLayout,
    range: Range<u64>,
    pub(super) first_stripe: u32,
    /// The range of the stripes' cells in every shard.
    pub(super) cells: Range<u64>,
}

impl StripeSpan {
    /// Returns `None` unless `range` consists of whole stripes, and has bytes in every data shard.
    pub(super) fn of(layout: &ChunkLayout, range: &Range<u64>) -> Option<Self> {
        let (first, last) = (stripe_at(layout, range.start)?, stripe_at(layout, range.end.checked_sub(1)?)?);
        let is_whole = *range == (layout.stripe_range(first).start..layout.stripe_range(last).end)
            && layout.pieces(range.clone()).nth(layout.profile().data() - 1).is_some();
        let cells = layout.cell_offset(first)..layout.cell_offset(last) + layout.cell_len(last) as u64;
        is_whole.then(|| Self { layout: *layout, range: range.clone(), first_stripe: first, cells })
    }

    /// The beginning of `range` that should be read at once: up to `stripes_max` whole stripes, or else a part of one.
    pub(crate) fn first_read(
        layout: &ChunkLayout,
        range: &Range<u64>,
        stripes_max: usize,
    ) -> Option<Range<u64>> {
        let first = stripe_at(layout, range.start).filter(|_| !range.is_empty())?;
        let stripes = (first..layout.stripes()).map(|stripe| layout.stripe_range(stripe)).take(stripes_max);
        let last_whole =
            stripes.take_while(|stripe| range.start <= stripe.start && stripe.end <= range.end).last();
        Some(range.start..last_whole.unwrap_or_else(|| layout.stripe_range(first)).end.min(range.end))
    }

    /// Puts the bytes in the order of the chunk, without their padding. `shards` has [`Self::cells`] of each data shard.
    pub(super) fn arrange(&self, shards: &[Bytes]) -> Option<Vec<Bytes>> {
        let offset = |in_shard: u64| usize::try_from(in_shard - self.cells.start).ok();
        let pieces = self.layout.pieces(self.range.clone()).map(|piece| {
            let shard = shards.get(usize::from(piece.position))?;
            Some(shard.slice_ref(shard.get(offset(piece.in_shard.start)?..offset(piece.in_shard.end)?)?))
        });
        pieces.collect()
    }
}

fn stripe_at(layout: &ChunkLayout, offset: u64) -> Option<u32> {
    layout.pieces(offset..u64::MAX).next().map(|piece| piece.stripe)
}

#[cfg(test)]
mod tests {
    use mucura_types::{MIB, Profile};

    use super::*;

    #[test]
    fn only_whole_stripes_are_read_together() {
        const STRIPE: u64 = 2 * MIB as u64;
        let layout = ChunkLayout::new(7 * STRIPE + 5, Profile::new(2, 1)).unwrap();
        let reads = |mut range: Range<u64>| {
            let next = || StripeSpan::first_read(&layout, &range, 4).inspect(|read| range.start = read.end);
            let kind = |read: Range<u64>| (read.end, StripeSpan::of(&layout, &read).is_some());
            std::iter::from_fn(next).map(kind).collect::<Vec<_>>()
        };
        assert_eq!(reads(0..layout.len()), [(4 * STRIPE, true), (7 * STRIPE + 5, true)]);
        assert_eq!(reads(1..3 * STRIPE + 1), [(STRIPE, false), (3 * STRIPE, true), (3 * STRIPE + 1, false)]);
        assert_eq!(reads(7 * STRIPE..layout.len()), [(layout.len(), false)]);
        assert_eq!(reads(5..5), []);
    }
}

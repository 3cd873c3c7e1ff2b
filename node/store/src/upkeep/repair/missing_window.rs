//! Bounds the memory for the missing shards of a drive. A new disk may lack millions, so they are repaired in portions.

use std::collections::BTreeSet;

use crate::shards::ShardRef;

/// So many missing shards of a drive are listed at a time. They take about 5 MiB.
pub(super) const LISTED_MAX: usize = 1 << 17;

/// Chooses the shards that one comparison of a drive lists for repair. The next comparison continues after them, so that
/// shards which cannot be repaired do not keep the others waiting.
pub(super) struct MissingWindow {
    after: Option<ShardRef>,
    places: usize,
    last_listed: Option<ShardRef>,
    has_more: bool,
    /// The missing shards before and after the window.
    pub(super) unlisted: u64,
}

impl MissingWindow {
    pub(super) fn new(after: Option<ShardRef>, places: usize) -> Self {
        Self { after, places, last_listed: None, has_more: false, unlisted: 0 }
    }

    /// Takes the next missing shard, in ascending order, and adds it to `listed` or removes it from there.
    pub(super) fn add(&mut self, shard: ShardRef, listed: &mut BTreeSet<ShardRef>) {
        let is_after_start = Some(shard) > self.after;
        if is_after_start && self.places > 0 {
            listed.insert(shard);
            (self.places, self.last_listed) = (self.places - 1, Some(shard));
        } else {
            listed.remove(&shard);
            self.unlisted += 1;
            self.has_more |= is_after_start;
        }
    }

    /// The shard after which the next window begins.
    pub(super) fn next_start(&self) -> Option<ShardRef> {
        self.last_listed.filter(|_| self.has_more)
    }
}

#[cfg(test)]
mod tests {
    use mucura_types::{ChunkId, SessionId, WriteId};

    use super::*;

    fn shard(counter: u64) -> ShardRef {
        ShardRef {
            chunk: ChunkId { write: WriteId { session: SessionId(1), counter }, number: 0 },
            position: 0,
        }
    }

    #[test]
    fn shards_that_cannot_be_repaired_do_not_keep_others_from_being_listed() {
        let lost: BTreeSet<_> = (0..25).map(shard).collect();
        let (mut missing, mut listed, mut start) =
            ((0..45).map(shard).collect::<BTreeSet<_>>(), BTreeSet::new(), None);
        for _ in 0..5 {
            let mut window = MissingWindow::new(start, 10);
            for shard in &missing {
                window.add(*shard, &mut listed);
            }
            assert!(listed.len() <= 10);
            assert_eq!(listed.len() as u64 + window.unlisted, missing.len() as u64);
            start = window.next_start();
            missing.retain(|shard| lost.contains(shard) || !listed.remove(shard));
        }
        assert_eq!((missing, start), (lost, None));
    }
}

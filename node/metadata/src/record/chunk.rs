//! The record of a chunk: how it is coded and where its shards are.

use mucura_types::{ChunkId, DriveId, PlacementTable, Profile, TableId};
use serde::{Deserialize, Serialize};

/// A chunk: how it is coded and where its shards are.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChunkRecord {
    /// How many bytes of the body come before the chunk.
    pub start: u64,
    /// The length of the chunk in bytes, at least 1.
    pub len: u32,
    pub profile: Profile,
    /// The placement table that the chunk was written by.
    pub table: TableId,
    /// All positions whose shard is not on the drive that the placement table gives, in order.
    pub exceptions: Vec<ShardException>,
}

/// A shard that is not where the placement table says.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShardException {
    pub position: u8,
    /// The drive that took the shard instead (a hand-off); none: the shard was never stored.
    pub at: Option<DriveId>,
}

impl ChunkRecord {
    /// The exception of a position, if it has one.
    pub fn exception(&self, position: usize) -> Option<ShardException> {
        self.exceptions.iter().copied().find(|e| usize::from(e.position) == position)
    }

    /// Whether the record itself says that too few shards are left.
    pub fn lacks_shards(&self) -> bool {
        self.exceptions.iter().filter(|exception| exception.at.is_none()).count() > self.profile.parity()
    }

    /// Where the shard of a position should be read: the mapped drive, or the
    /// one that stands in for it; none if it was never stored.
    pub fn location(&self, position: usize, mapped: &[DriveId]) -> Option<DriveId> {
        match self.exception(position) {
            Some(exception) => exception.at,
            None => mapped.get(position).copied(),
        }
    }

    /// The record of the same chunk if another table places it. What the record says of the shards stays true: a
    /// shard that is not on the drive that the new table gives becomes an exception. `mapped` are the drives that
    /// the table until now gives, and `exists` tells which drives belong to the site.
    #[must_use]
    pub fn placed_by(
        &self,
        table: &PlacementTable,
        id: ChunkId,
        mapped: &[DriveId],
        exists: impl Fn(DriveId) -> bool,
    ) -> Self {
        let exceptions = (0u8..)
            .zip(table.drives(id))
            .filter_map(|(position, home)| {
                let at = self.location(usize::from(position), mapped).filter(|drive| exists(*drive));
                (at != Some(*home)).then_some(ShardException { position, at })
            })
            .collect();
        Self { table: table.id, exceptions, ..*self }
    }
}

//! Commands about the copies that a site has without being meant to keep them.

use mucura_types::{BucketId, NodeId, Order, Timestamp, WriteId};
use serde::{Deserialize, Serialize};

use super::TakeBody;
use super::declaration::commands;
use crate::cache::{self, Reads, SpareCopy};
use crate::merge::Dot;
use crate::record::VersionPlace;

commands! {
    pub enum CacheCommand {
        BeginFill {
            number: 163, since: 15, reply: (),
            stores_data: true,
            decide: |c, cx| cache::begin_fill(c, cx.stamps, cx.rows),
        }
        FillCache {
            number: 164, since: 15, reply: (),
            stores_data: true,
            decide: |c, cx| cache::fill_cache(&c.0, cx.stamps, cx.rows),
        }
        EndFill {
            number: 165, since: 15, reply: (),
            decide: |c, cx| Ok(cache::end_fill((c.bucket, c.order), c.node, cx.stamps, cx.rows)?),
        }
        NoteCacheReads {
            number: 166, since: 15, reply: (),
            decide: |c, cx| Ok(cache::note_reads(c, cx.stamps, cx.rows)?),
        }
        DropBodies {
            number: 167, since: 15, reply: (),
            decide: |c, cx| cache::drop_bodies(c, cx.stamps, cx.rows),
        }
        ForgetDropped {
            number: 168, since: 15, reply: (),
            decide: |c, cx| cache::forget_dropped(&c.copies, cx.stamps, cx.rows),
        }
        AdvanceSequence {
            number: 171, since: 15, reply: (),
            decide: |_, cx| {
                cx.stamps.end_change();
                Ok(())
            },
        }
    }
}

/// Reserves room in the cache for a far version that a node fetches, or renews that reservation.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct BeginFill {
    pub bucket: BucketId,
    pub version: VersionPlace,
    pub node: NodeId,
    pub cache_bytes: u64,
}

/// Stores the data of a version for which room is reserved, or one part of it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct FillCache(pub TakeBody);

/// Gives up a fill that has failed, or was abandoned.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct EndFill {
    pub bucket: BucketId,
    pub order: Order,
    pub node: Option<NodeId>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NoteCacheReads {
    pub reads: Reads,
    /// The cached bodies whose last use is outdated.
    pub used: Vec<WriteId>,
}

/// Acts on the keeper's answer about spare copies of one bucket.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DropBodies {
    pub bucket: BucketId,
    /// The digest under which the keeper has answered.
    pub keeping: [u8; 16],
    /// A time before the question was sent.
    pub asked: Timestamp,
    pub cache_bytes: u64,
    /// Each with the dots that the keeper has confirmed, which are none if it lacks the version or its data.
    pub copies: Vec<(SpareCopy, Vec<Dot>)>,
}

/// Makes spare copies far whose shards the search after a rebuild has not found.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ForgetDropped {
    pub copies: Vec<SpareCopy>,
}

/// Counts as a change of the site without changing anything. A site that has received it reveals a rollback to any earlier state.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AdvanceSequence;

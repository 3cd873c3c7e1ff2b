//! Commands of background jobs: repair, rebalancing, garbage collection and their progress.

use bytes::Bytes;
use mucura_types::{ChunkId, DriveId, StoreId, TableId};
use serde::{Deserialize, Serialize};

use super::declaration::commands;
use crate::decide::{self, chunk, garbage};
use crate::record::GarbageItem;
use crate::reply_type::Completion;

commands! {
    pub enum MaintenanceCommand {
        ShardHome {
            number: 21, since: 1, reply: (),
            decide: |c, cx| chunk::shard_home(c.chunk, c.position, c.drive, c.store, cx.rows),
        }
        ForgetGarbage {
            number: 22, since: 1, reply: Completion,
            decide: |c, cx| garbage::forget(c.item, cx.stamps, cx.rows),
        }
        NoteProgress {
            number: 25, since: 1, reply: (),
            decide: |c, cx| decide::note_progress(&c.work, &c.place, cx.rows),
        }
        PauseWork {
            number: 30, since: 1, reply: (),
            decide: |c, cx| decide::pause_work(&c.work, c.paused, cx.rows),
        }
        MoveChunks {
            number: 32, since: 1, reply: (),
            decide: |c, cx| chunk::move_to_table(&c.chunks, c.table, cx.rows),
        }
        RedateGarbage {
            number: 33, since: 1, reply: (),
            decide: |c, cx| garbage::redate(c.item, cx.stamps, cx.rows),
        }
    }
}

/// Notes that a shard is now on the drive where the placement table puts it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ShardHome {
    pub chunk: ChunkId,
    pub position: u8,
    pub drive: DriveId,
    /// The store id of the directory with the shard. If the drive was replaced meanwhile, the command is
    /// refused.
    pub store: StoreId,
}

/// Forgets the rows of an item of garbage whose shards were removed. If the item is an upload, its parts
/// become items of garbage themselves. Answers [`Completion::More`] while rows are left.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ForgetGarbage {
    pub item: GarbageItem,
}

/// Notes how far a background work has come, so that another node can go on from there.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NoteProgress {
    pub work: String,
    /// The place that was reached, in the work's own format. An empty place removes the note.
    pub place: Bytes,
}

/// Pauses a background work on the whole site, or lets it go on.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PauseWork {
    pub work: String,
    pub paused: bool,
}

/// Places chunks by another table of their profile. Their shards stay where they are and are listed as
/// exceptions, until each is on the drive that the new table gives.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct MoveChunks {
    /// At most [`crate::MOVED_CHUNKS_MAX`]. Those that do not exist any more are passed over.
    pub chunks: Vec<ChunkId>,
    pub table: TableId,
}

/// Dates an item of garbage anew that the site's clock, since it was set back, has not reached.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RedateGarbage {
    pub item: GarbageItem,
}

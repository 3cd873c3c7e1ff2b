//! Commands about pools, storage classes, back ends and the moves between them.

use mucura_types::{BackendId, ChunkId, DriveId, PlacementTable, Profile, TableId, WriteId};
use serde::{Deserialize, Serialize};

use super::Written;
use super::declaration::commands;
use crate::decide::topology;
use crate::placement::{
    self, BackendRecord, BlobGarbage, BlobRecord, ClassTarget, MarkerStep, MoveKey, QueuedMove,
};

commands! {
    pub enum PlacementCommand {
        LabelDrives {
            number: 87, since: 7, reply: (),
            decide: |c, cx| placement::label_drives(&c.drives, &c.pool, cx.rows),
        }
        SetPoolTable {
            number: 88, since: 7, reply: TableId,
            decide: |c, cx| topology::set_table(&c.pool, &c.table, c.replaces, false, cx.rows),
        }
        SetClass {
            number: 89, since: 7, reply: (),
            decide: |c, cx| placement::set_class(&c.class, c.target.as_ref(), cx.rows),
        }
        SetReencoding {
            number: 90, since: 7, reply: (),
            decide: |c, cx| placement::set_reencoding(c.profile, cx.rows),
        }
        AddBackend {
            number: 91, since: 7, reply: (),
            decide: |c, cx| placement::add_backend(&c.record, cx.rows),
        }
        ChangeBackend {
            number: 92, since: 7, reply: (),
            decide: |c, cx| placement::change_backend(c.backend, &c.record, cx.rows),
        }
        RemoveBackend {
            number: 93, since: 7, reply: (),
            decide: |c, cx| placement::remove_backend(c.backend, cx.rows),
        }
        SwapBody {
            number: 94, since: 7, reply: (),
            decide: |c, cx| placement::swap_body(c, cx.stamps, cx.rows),
        }
        QueueMoves {
            number: 95, since: 7, reply: (),
            stores_data: true,
            decide: |c, cx| placement::queue_moves(&c.items, cx.stamps, cx.rows),
        }
        FinishMoves {
            number: 96, since: 7, reply: (),
            decide: |c, cx| placement::finish_moves(&c.items, cx.rows),
        }
        ForgetBlobs {
            number: 97, since: 7, reply: (),
            decide: |c, cx| placement::forget_blobs(c.item, cx.rows),
        }
        NoteBlob {
            number: 98, since: 7, reply: (),
            decide: |c, cx| placement::note_damage(c.backend, c.blob, c.state, cx.stamps, cx.rows),
        }
        AdvanceMarker {
            number: 111, since: 8, reply: (),
            decide: |c, cx| placement::advance_marker(c.backend, c.from, c.token, cx.rows),
        }
        NoteOvertaken {
            number: 112, since: 8, reply: (),
            decide: |c, cx| placement::note_overtaken(c.backend, c.own, cx.stamps, cx.rows),
        }
        ClaimMarker {
            number: 113, since: 8, reply: (),
            decide: |c, cx| placement::claim_marker(c.backend, (c.seen, c.token), cx.stamps, cx.rows),
        }
    }
}

/// Puts drives into a pool. Their shards then move to the other drives of their former pool.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LabelDrives {
    pub drives: Vec<DriveId>,
    pub pool: String,
}

/// Like [`super::SetTable`], for a pool other than the default one.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SetPoolTable {
    pub pool: String,
    pub table: PlacementTable,
    pub replaces: Option<TableId>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SetClass {
    pub class: String,
    /// `None` gives the class the default pool and the site's erasure code.
    pub target: Option<ClassTarget>,
}

/// Starts or ends the re-encoding of the data of unplaced classes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SetReencoding {
    pub profile: Option<Profile>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AddBackend {
    pub record: BackendRecord,
}

/// Gives a back end another address or other credentials, gives it up, or takes that back.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ChangeBackend {
    pub backend: BackendId,
    pub record: BackendRecord,
}

/// Removes a back end that no class and no blob record names.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RemoveBackend {
    pub backend: BackendId,
}

/// Makes a new copy the current one of a body. The old copy becomes garbage.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SwapBody {
    /// The write by which the version or part names the body.
    pub body: WriteId,
    /// The write of the copy that must be the current one.
    pub from: WriteId,
    pub to: NewCopy,
}

/// A copy of a body that is durable, and was read back.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum NewCopy {
    Drives(Written),
    Blobs { backend: BackendId, write: WriteId, blobs: Vec<BlobRecord> },
}

/// Queues versions that a scan has found, each with the number of bytes to move.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct QueueMoves {
    pub items: Vec<(MoveKey, u64)>,
}

/// Removes versions from the queue, unless they were queued again.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct FinishMoves {
    pub items: Vec<(MoveKey, QueuedMove)>,
}

/// Forgets blobs that were deleted from their back end.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ForgetBlobs {
    pub item: BlobGarbage,
}

/// Notes the result of reading a blob.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NoteBlob {
    pub backend: BackendId,
    pub blob: ChunkId,
    pub state: BlobState,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BlobState {
    Intact,
    /// Missing or corrupt. A back end with eventual consistency may only hide it for a while.
    Damaged,
    /// Damaged for a long time, while the back end responded.
    Lost,
}

/// Stores the next step of a back end's marker, if the site is still at the step `from`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AdvanceMarker {
    pub backend: BackendId,
    pub from: MarkerStep,
    pub token: u64,
}

/// Notes that another copy of the site has written a back end's marker, and starts a hold.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NoteOvertaken {
    pub backend: BackendId,
    /// The step of this site with which the marker was compared.
    pub own: MarkerStep,
}

/// Takes a back end's marker far past the counter that it shows, and starts a hold.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ClaimMarker {
    pub backend: BackendId,
    pub seen: u64,
    pub token: u64,
}

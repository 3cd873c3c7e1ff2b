//! Where bodies are stored: drive pools, storage classes, external back ends, and the moves between them.
//!
//! A version names its body by the id of the write that first stored it, for ever. When the body is moved, a
//! [`MovedBody`] record leads from that id to the current copy.
//!
//! Invariants:
//! - A move writes no record of a version, a part or the trash. So clients and other sites cannot see it, and it
//!   cannot bring back what was deleted.
//! - Every blob record belongs to the current copy of a body, or is listed as garbage of its back end.
//! - The sums equal the records that they count.
//!
//! `docs/formats/placement.md` describes the records.

mod backends;
mod classes;
mod keys;
mod marker;
mod moves;
mod query;
mod queue;
mod record;

pub(crate) use backends::{add_backend, change_backend, forget_blobs, note_damage, remove_backend};
pub(crate) use classes::{
    active_drives, check_pools_of, forget_drive, label_drives, note_change, note_pool_of_table, set_class,
    set_reencoding,
};
pub use keys::folder_of;
pub use marker::{MarkerRecord, MarkerStep, marker};
pub(crate) use marker::{advance_marker, claim_marker, note_overtaken};
pub(crate) use moves::{attach_body, forget_moved_body, swap_body};
pub use query::{
    backend, backends, blob, blob_damage, blob_garbage, blob_sum, blobs_from, blobs_in_folder,
    blobs_of_write, classes, current_copy, damaged_blobs, is_live, is_queued, move_sum, move_sums,
    moved_body, placement, pools_of_drives, pools_of_tables, queued_moves,
};
pub(crate) use queue::{finish_moves, queue_changed_versions, queue_moves};
pub(crate) use record::PoolName;
pub use record::{
    BackendRecord, BlobDamage, BlobGarbage, BlobRecord, BlobSum, BodyCopy, ClassTarget, Destination, MoveKey,
    MoveSum, MovedBody, PlacementRecord, QueuedMove,
};

/// The format version from which a site has pools, placed classes and back ends.
pub const FORMAT_VERSION: u32 = 7;
/// The pool of the drives that have no other.
pub const DEFAULT_POOL: &str = "default";
/// The storage class of versions whose record names none.
pub const STANDARD_CLASS: &str = "STANDARD";
/// Smaller objects stay on the drives, because back ends are slow and wasteful with them.
pub const EXTERNAL_BYTES_MIN: u64 = 128 << 10;
pub const BACKENDS_MAX: usize = 16;
pub const CLASSES_MAX: usize = 64;

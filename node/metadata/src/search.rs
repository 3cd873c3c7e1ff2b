//! What a rebuilt site does with the data that it finds on its drives and back ends, and the report about it.
//!
//! Invariant: a found version becomes current only if no site knows of a later write or deletion of its key.
//! `docs/CONSISTENCY.md` has the rules, and `docs/formats/metadata.md` the records.

mod findings;
mod history;
mod key_state;
mod lost_and_found;
mod notes;
mod recover;
mod replica;
mod rollback;
mod uploads;

pub use findings::{Fate, FateGroup, Finding, FindingCounts, count_lost_and_found, finding_counts, findings};
pub(crate) use findings::{note_findings, note_removed_again};
pub use history::{date_above_recovered, versions_since};
pub use key_state::KeyState;
pub(crate) use key_state::{LastRename, forget_renames, note_rename};
pub(crate) use lost_and_found::open_lost_and_found;
pub use lost_and_found::{Doubt, lost_and_found_key};
pub use notes::has_obsolete_notes;
pub(crate) use notes::{
    LastRemoval, ReachedPeer, forget_notes, note_reached, note_removal, note_removed_version,
};
pub(crate) use recover::{recover_file, recover_version};
pub use replica::{ReplicaDetails, ReplicaOf};
pub(crate) use replica::{recover_replica, recover_trash_entry};
pub(crate) use rollback::{AwaitedPeers, await_peers, begin_after_rollback, note_keeper, stop_awaiting};
pub(crate) use uploads::note_upload;
pub use uploads::{FoundUpload, UploadEnd, found_uploads, pending_upload};

/// The format version from which the search adopts replaced disks and moved shards, assembles uploads, and has lost-and-found buckets.
pub const FORMAT_VERSION: u32 = 15;

//! What a rebuilt site does with the data that it finds on its drives and back ends, and the report about it.
//!
//! Invariant: a found version becomes current only if no site knows of a later write or deletion of its key.
//! `docs/CONSISTENCY.md` has the rules, and `docs/formats/metadata.md` the records.

mod findings;
mod history;
mod notes;
mod recover;

pub use findings::{Fate, FateGroup, Finding, FindingCounts, finding_counts, findings};
pub(crate) use findings::{note_findings, note_removed_again};
pub use history::{date_above_recovered, versions_since};
pub use notes::has_obsolete_notes;
pub(crate) use notes::{
    LastRemoval, ReachedPeer, forget_notes, note_reached, note_removal, note_removed_version,
};
pub(crate) use recover::recover;

/// The format version from which the search adopts replaced disks and moved shards, assembles uploads, and has lost-and-found buckets.
pub const FORMAT_VERSION: u32 = 15;

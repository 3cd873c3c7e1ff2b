//! Renames files and folders within a bucket, without moving their data.
//!
//! Invariants:
//! - Exactly one record owns a body. A rename removes the source and writes the destination in one change.
//! - A folder rename that does not fit one command leaves an intent, which any node can complete.
//!
//! `docs/formats/renames.md` describes the records.

mod bodies;
mod file;
mod folder;
mod history;
mod in_place;
mod keys;
pub(crate) mod previous;
mod tokens;
mod undo;

pub use bodies::{BodyOwner, renamed_without_data};
pub(crate) use bodies::{
    claim_body, index_trashed, index_trashed_at, index_version, owners, unindex_trashed, unindex_version,
    versions_with_body,
};
pub use file::Obstacle;
pub(crate) use file::{renamable_bucket, rename_file, rewrapped, vacate};
pub use folder::{FOLDER_PAGE, FolderRename, Intent, Position, intent, intents};
pub(crate) use folder::{begin, continue_folder};
pub use history::earlier_versions;
pub(crate) use in_place::{replace_in_place, replace_metadata};
pub(crate) use keys::prefixes_of;
pub use tokens::is_same_rename;
pub(crate) use undo::undo;

/// The format version from which a site renames, and keeps the identity of files and records of folders.
pub const FORMAT_VERSION: u32 = 11;

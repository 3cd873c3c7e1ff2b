//! Folder records, which give each folder of a bucket an identity, a size, a count and a change stamp.
//!
//! Invariants:
//! - A bucket has them once [`crate::CountFolders`] was sent for it. Other buckets pay one lookup for each write.
//! - They are derived from the current versions in [`account_for`], in the command that writes those. Once the first
//!   count is complete, they equal a recount.
//! - They are local to a site, and a stamp is never used twice for the same folder.
//!
//! `docs/formats/renames.md` describes the records.

mod ceiling;
mod count;
pub(crate) mod events;
mod ids;
mod record;
mod removals;
mod subfolders;
mod update;

pub use ceiling::surplus_folders;
pub(crate) use ceiling::{EmptiedFolders, trim_empty};
pub(crate) use count::count_next;
pub use count::{has_folders, uncounted_buckets};
pub use ids::{EMPTY_FOLDER_MS, expired_folders};
pub(crate) use ids::{forget_expired, move_ids, remove_empty};
pub(crate) use record::FolderCount;
pub use record::{DEPTH_MAX, Folder, FolderId, FolderRecord, folder, folders_of};
pub use removals::LocalCopy;
pub(crate) use removals::{Removal, hide, note_kept_source};
pub(crate) use subfolders::may_be_known;
pub use subfolders::{RenamedFolder, Subfolders, existing_folder, renamed_at, subfolders, visible_folder};
pub(crate) use update::account_for;

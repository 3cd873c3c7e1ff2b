//! The rules of files and folders, for network drives, the sync endpoint and the console.
//!
//! A folder is a prefix of keys. This crate looks up paths, lists, creates, copies, moves and deletes them, and decides
//! about names, locks and limits.
//!
//! Invariants:
//! - Objects are reached only through the steps and grants of `mucura-s3`, so each is authorised as an S3 operation.
//! - An operation on a folder checks the permission for its files before it changes one.
//!
//! It knows nothing of the headers and documents of WebDAV, nor of which front end is calling.

mod activity;
mod copy;
mod delete;
mod facts;
mod files;
mod folders;
mod listing;
pub mod locks;
mod operation;
mod path;
mod permits;
mod readers;
mod rename;
mod requester;
mod tested;

pub use activity::{Activity, Event, EventKind};
pub use copy::{FileCheck, Transfer};
pub use delete::{is_marker, is_spared, vacate};
pub use facts::{FolderFacts, file_id, folder_facts, grant_tree};
pub use files::{Files, PAGE_OBJECTS};
pub use folders::{empty_object, keep_parent, make_folder};
pub use listing::{
    EarlierVersion, FolderPage, ListedFile, Listing, ListingMode, Totals, history, writers_of_versions,
};
pub use operation::{ENTRIES_MAX, Plan, Request, Rights};
pub use path::{Folder, Path, Resource, invalid};
pub use readers::{AccessChange, Readers};
pub use rename::folder::FolderMove;
pub use requester::Client;
pub use tested::{Checked, Tested, failed_condition};

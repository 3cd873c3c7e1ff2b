//! Moves, copies, deletes and restores selections of any size, and undoes that.
//!
//! A request is planned first. A background job then carries it out in steps, each of which is authorised anew and can
//! be repeated after a crash. While the site's format version has no records of operations, the request runs the same
//! steps itself.

mod control;
mod job;
mod overlap;
mod plan;
mod protocol;
mod restore;
mod step;
mod survey;
mod transfer;
mod walk;

pub use control::Rights;
pub(crate) use job::RunOperations;
pub use plan::{ENTRIES_MAX, Plan, Request};
pub(crate) use protocol::FolderTask;
pub(crate) use restore::trash_grant;

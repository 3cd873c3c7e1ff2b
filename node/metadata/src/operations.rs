//! Moves, copies, deletions and restores that outlast their request, and the record of who has removed a version.
//!
//! The file layer does the work with ordinary commands, whose origin names the operation.
//!
//! Invariants:
//! - Such a command is rejected unless its operation is running, so nothing changes after a stop.
//! - The command that changes a file also counts it, so a crash loses no count.
//! - Operations and removers are local to a site.
//!
//! `docs/formats/operations.md` describes the records.

mod actor;
mod decide;
mod keys;
mod query;
mod record;

pub use actor::{Remover, is_made_by, is_marked, mark, remover};
pub(crate) use actor::{forget_remover, note_remover, removers_prefix};
pub use decide::{PAGE_BYTES_MAX, PAGES_MAX, READERS_MAX, RETENTION_MS, RUNNING_MAX};
pub(crate) use decide::{add_page, add_progress, begin, change, count};
pub use query::{Index, entries, grant, latest, operation, running};
pub use record::{
    Action, Entry, EntryPage, Operation, OperationGrant, OperationId, Position, RestoreScope, Skip,
    SkipReason, Skips, Spares, State, StopReason, Task, Total, Undone, Via,
};

pub const FORMAT_VERSION: u32 = 15;

//! Imports of buckets and users from other stores.
//!
//! Invariants:
//! - A bucket is created in the importing state, and never returns to it. In that state only [`crate::Import`]
//!   changes it, so that ignoring its locks cannot harm what a client wrote.
//! - A step belongs to one pass, and is rejected once another pass has begun.
//! - Imported versions cause no events, and are counted but never rejected by quotas.
//!
//! `docs/formats/imports.md` describes the records.

mod events;
mod keys;
mod passes;
mod query;
mod record;
mod users;
mod versions;

pub use events::{EVENTS_AT_ONCE, event_of_format_0};
pub(crate) use events::{import_events, import_webhook};
pub(crate) use keys::prefixes_of;
pub(crate) use passes::{cancel, finish, forget, start, step};
pub use query::{
    all_imports, former_user, former_version, former_versions, is_importing, problems, progress, source,
};
pub use record::{
    FormerUser, FormerVersion, ImportCounts, ImportProblem, ImportProgress, ImportSource, ImportState,
    Severity,
};
pub(crate) use users::import_user;

/// The most problems of a pass that are listed. All are counted.
pub const PROBLEMS_LISTED_MAX: u64 = 1000;

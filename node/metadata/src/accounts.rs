//! Account entries: identities, keys with a scope, groups, roles and revocations.
//!
//! An entry is named by a subject (a user, a group or a site), a kind, a name and the site that wrote it. A
//! site writes only under its own number, or that of a site whose users it manages. So two sites change
//! the same entry only around a takeover, and otherwise the newer version wins. Readers combine the entries of all
//! authors. `docs/formats/accounts.md` describes the records and their exchange.
//!
//! The state machine checks who may write an entry, and that a command does not rest on outdated reads. What
//! the entries mean is decided in `mucura-identity`.

pub mod computer;
mod conflicts;
mod decide;
mod deleted;
mod entry;
mod exchange;
mod history;
mod keys;
mod places;
mod query;
mod value;

pub(crate) use decide::{change, put_own, revoke_shares};
pub use deleted::is_deleted;
pub(crate) use deleted::{mark_deleted, unmark_deleted};
pub(crate) use entry::StoredEntry;
pub use entry::{Entry, EntryId, EntryRecord, Kind, site_subject};
pub(crate) use exchange::{EntryCursor, forget_cursor, rewind_cursor, take, take_anchor};
pub use exchange::{EntryPage, entries_after, followed_entries, has_entries_between};
pub use history::History;
pub(crate) use places::{FileEvent, end_empty_shares, move_shares, store_place, update_links};
pub use places::{is_shared_path, share_place};
pub(crate) use query::entry_at;
pub use query::{
    entries_by_prefix, entries_from, entries_named, entries_of, entry, indexed, indexed_by_prefix,
    is_known_site, is_managed_here, is_reserved_key, standing_entries,
};
pub use value::{
    Account, AdminKey, AdminRole, Area, Asserted, Audience, BucketSettings, Enrolment, Generations, Issuer,
    IssuerMetadata, IssuerOptions, Key, KeyForm, NewAccount, Rule, Share, SharePlace, SignIn, StatedPerson,
    Value, Vo,
};

/// The format version from which a site has account entries.
pub const FORMAT_VERSION: u32 = 3;

/// The format version from which a site has entries for VOs.
pub const VO_FORMAT_VERSION: u32 = 4;

/// The format version from which VOs have further areas, issuers have options, and mail addresses can change.
pub const AREA_FORMAT_VERSION: u32 = 13;

/// The format version from which a site has backup keys, and notes the time of its last backup.
pub const BACKUP_FORMAT_VERSION: u32 = 14;

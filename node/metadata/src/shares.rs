//! Keeps each share and link with the folder or file that was shared, at one site and between sites.
//!
//! Invariants:
//! - A site receives a peer's anchors and departures before any version that the peer had after them.
//! - A received anchor opens nothing until the site has applied its basis and checked the versions under its path.
//! - The command that makes a foreign version current under a share also suspends that share.
//! - An upload reads and writes none of these records, unless it completes an editor's save.
//!
//! `docs/formats/shares.md` describes the records and the rules.

mod anchor;
mod consent;
mod departures;
mod exchange;
mod history;
mod idle;
mod keys;
mod moves;
mod place;
mod review;
mod saves;
mod set;
mod trash;

pub use anchor::{Anchor, End, Opening, Suspension};
pub use consent::{Removal, ShareReach};
pub use departures::{Departure, DepartureKind, buckets_with_expired_departures, renames_under_way};
pub(crate) use departures::{DepartureCount, StoredDeparture, trim};
pub use exchange::{PathCursor, PathPage, path_cursor, paths_after};
pub(crate) use exchange::{index_anchor, take, unindex_anchor};
pub use history::CurrentFile;
pub(crate) use idle::{IdleRange, last_change, note_idle};
pub use idle::{acknowledged_context, reveals_last_change};
pub(crate) use keys::prefixes_of;
pub(crate) use moves::FileDeparture;
pub(crate) use place::Check;
pub use place::{Place, covers, is_waiting, place_of};
pub(crate) use review::{after_command, review, suspend_after_rollback};
pub use review::{buckets_to_review, has_learned_of_share, has_waiting_shares};
pub use saves::awaits_upload;
pub(crate) use saves::complete_save;
pub(crate) use set::{ShareSet, anchor_share, restate_anchor};
pub use trash::FolderMoves;

/// The format version from which shares have anchors, and renamed versions know their former keys.
pub const FORMAT_VERSION: u32 = 15;

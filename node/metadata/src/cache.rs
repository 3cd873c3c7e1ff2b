//! The data that a site has of a bucket with another keeper, without being meant to keep it, and the rule for dropping it.
//!
//! Such a **spare copy** is an upload, a file that is no longer marked, or a file that was fetched because clients read it.
//! Once the keeper is known to have its data, it belongs to the cache or is dropped.
//!
//! Invariants:
//! - The cache and its running fills never grow beyond the limit that a command names.
//! - A copy is dropped only after the keeper has confirmed the version with all its dots, under the keeper, epoch and marks
//!   that this site still has. That keeper can later rely only on one of a higher epoch, so there is no cycle.
//!
//! `docs/design/0022-one-space.md` gives the reasons.

mod dropping;
mod fills;
mod index;
mod keys;
mod reads;
mod removals;

pub use dropping::{HoldsRequest, held_versions, holds_request};
pub(crate) use dropping::{drop_bodies, forget_dropped};
pub use fills::{Fill, FillState, abandoned_fills, fill_state};
pub(crate) use fills::{begin_fill, end_fill, fill_cache, fill_of, put_fill};
pub use index::{
    CacheSize, SpareCopy, SpareState, SpareSums, cache_size, copies_by_time, spare_copy, spare_sums,
};
pub(crate) use index::{account_for, forget_body, is_cached, reconcile};
pub(crate) use reads::{DailyReads, note_reads};
pub use reads::{Reads, recent_reads};
pub use removals::watches_removals;
pub(crate) use removals::{Removal, may_return};

/// Whether a cache of `limit` bytes takes a file of this size, beside what it holds or has reserved.
const fn fits(size: CacheSize, bytes: u64, limit: u64) -> bool {
    bytes <= limit / 10 && size.used().saturating_add(bytes) <= limit
}

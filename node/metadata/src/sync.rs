//! What a site stores for sync clients and network drives: locks, chunked uploads, conflicts and the data fingerprint.
//!
//! Invariant: all these records are local to a site. `docs/formats/sync.md` describes them.

pub mod chunked;
pub mod conflicts;
mod fingerprint;
pub mod locks;
mod writes;

use mucura_types::BucketId;

pub(crate) use fingerprint::{ComputersSince, StateLost, begin_computers, renew_fingerprint};
pub use fingerprint::{computers_since, data_fingerprint, last_loss};
pub(crate) use writes::{put_locally, set_mtime};

use crate::keys::{DAV_LOCK, DESKTOP_FILE, KEPT_SOURCE, LOSER, SYNCED_BUCKET, key};

/// The format version from which a site serves sync clients and has WebDAV locks.
pub const FORMAT_VERSION: u32 = 12;

/// The prefixes of the records that are removed with a bucket.
pub(crate) fn prefixes_of(bucket: BucketId) -> [Vec<u8>; 5] {
    [DAV_LOCK, SYNCED_BUCKET, LOSER, KEPT_SOURCE, DESKTOP_FILE]
        .map(|table| key(table, &[&bucket.0.to_be_bytes()]))
}

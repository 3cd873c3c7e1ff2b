//! The types that every layer uses: ids, the hybrid clock, erasure coding profiles, placement of shards, and
//! the fixed values of the S3 protocol.
//!
//! Invariant: pure. No clock, no randomness, no I/O, no dependence on the iteration order of hash maps.
//! `docs/formats/` describes how the types are stored as bytes.

mod backoff;
mod endpoint;
mod ids;
mod permissions;
mod placement;
mod planted;
mod profile;
mod s3;
pub mod text;
mod time;
pub mod units;

pub use backoff::Backoff;
pub use endpoint::{Endpoint, S3Endpoint, SwiftEndpoint};
pub use ids::{
    BackendId, BucketId, ChunkId, DriveId, GroupId, NodeId, ParseIdError, PublicKeyHash, SessionId, SiteId,
    StoreId, TableId, UserId, WriteId,
};
pub use permissions::{GroupRole, Membership, ScopePart};
pub use placement::{
    DriveSeat, PLACEMENT_GROUPS, PLACEMENT_GROUPS_MAX, PlacementGroup, PlacementTable, SPLIT_TABLES_FORMAT,
    plan_split_table, plan_table,
};
#[cfg(feature = "planted-bugs")]
pub use planted::plant;
pub use planted::{CAN_HAVE_PLANTED_BUGS, PlantedBug, is_planted};
pub use profile::{Profile, choose_profile};
pub use s3::{
    Acl, Adler32, BodySums, CannedAcl, ChecksumAlgorithm, ChecksumType, DefaultRetention, GRANTS_MAX, Grant,
    Grantee, LegalHold, ObjectEvent, Ownership, Permission, PublicAccessBlock, Retention, RetentionMode,
    RetentionPeriod, UnknownWord,
};
pub use time::{HybridTime, Order, Timestamp};

pub const KIB: usize = 1 << 10;
pub const MIB: usize = 1 << 20;

/// The most bytes one chunk holds.
pub const CHUNK_BYTES_MAX: usize = 64 * MIB;
/// The size of a cell, in bytes, in a chunk of more than one stripe. A chunk of one stripe may have smaller
/// cells.
pub const CELL_BYTES: usize = MIB;
/// How many bytes of a shard each of its hashes covers.
pub const HASH_GROUP_BYTES: usize = 64 * KIB;
/// The most bytes of an object that are stored in the metadata instead of in chunks.
pub const INLINE_BYTES_MAX: usize = 8 * KIB;

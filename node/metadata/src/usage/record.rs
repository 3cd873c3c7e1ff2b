//! The records of the usage counters.

use bytes::Bytes;
use mucura_types::{BucketId, UserId};
use serde::{Deserialize, Serialize};

/// A number of objects with their logical size.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Amount {
    pub bytes: u64,
    pub objects: u64,
}

impl Amount {
    pub const fn object(bytes: u64) -> Self {
        Self { bytes, objects: 1 }
    }

    /// Whether this much free space takes an object of this size.
    pub const fn fits(self, bytes: u64) -> bool {
        self.objects > 0 && self.bytes >= bytes
    }

    #[must_use]
    pub const fn plus(self, other: Self) -> Self {
        Self {
            bytes: self.bytes.saturating_add(other.bytes),
            objects: self.objects.saturating_add(other.objects),
        }
    }

    #[must_use]
    pub const fn minus(self, other: Self) -> Self {
        Self {
            bytes: self.bytes.saturating_sub(other.bytes),
            objects: self.objects.saturating_sub(other.objects),
        }
    }
}

/// What a bucket holds, or all buckets of an owner.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Usage {
    pub current: Amount,
    /// Noncurrent versions, conflicts and delete markers.
    pub old: Amount,
    /// Open multipart uploads, with the size of their parts or what they have reserved. An upload with several small parts counts once for each.
    pub uploads: Amount,
    pub trash: Amount,
}

impl Usage {
    /// What counts towards a quota: everything but the trash.
    pub const fn total(&self) -> Amount {
        self.current.plus(self.old).plus(self.uploads)
    }

    #[must_use]
    pub fn plus(self, other: Self) -> Self {
        self.combine(other, Amount::plus)
    }

    #[must_use]
    pub fn minus(self, other: Self) -> Self {
        self.combine(other, Amount::minus)
    }

    fn combine(self, other: Self, with: fn(Amount, Amount) -> Amount) -> Self {
        Self {
            current: with(self.current, other.current),
            old: with(self.old, other.old),
            uploads: with(self.uploads, other.uploads),
            trash: with(self.trash, other.trash),
        }
    }
}

/// The counter of a bucket. It outlives the bucket until its trash is gone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BucketUsage {
    pub owner: UserId,
    pub usage: Usage,
    /// How far the first count has come; `None` once it has finished.
    pub(super) cursor: Option<Cursor>,
}

impl BucketUsage {
    /// Whether the counter is exact. Until then it is a lower bound.
    pub fn is_complete(&self) -> bool {
        self.cursor.is_none()
    }

    /// Whether the counter includes the record with this key, given without its table and bucket.
    pub(super) fn includes(&self, phase: Phase, key: &[u8]) -> bool {
        self.cursor.as_ref().is_none_or(|cursor| (phase, key) <= (cursor.phase, &cursor.last[..]))
    }
}

/// The last record that the first count has added.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Cursor {
    pub(super) phase: Phase,
    /// The key without its table and bucket; empty at the start of a phase.
    pub(super) last: Bytes,
}

/// Current and other versions are one phase, because records move between their tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Phase {
    Versions,
    Trash,
    Uploads,
}

/// An open upload that is counted. The records of parts name no bucket, and outlive their upload.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct UploadUsage {
    pub(super) bucket: BucketId,
    pub(super) bytes: u64,
}

/// What the index of the trash by age says about a version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TrashAge {
    pub(super) bytes: u64,
    pub(super) was_conflict: bool,
}

/// How many parts of an open upload are too small to be anything but its last part. Only uploads that were opened from
/// format version 9 have this record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SmallParts(pub(super) u64);

impl SmallParts {
    pub(super) const fn is_small(part_bytes: u64) -> bool {
        part_bytes < 5 << 20
    }

    /// An upload counts as one object, or as one for each small part. The limit on bytes bounds the other parts.
    pub(super) fn amount(count: Option<Self>, bytes: u64) -> Amount {
        Amount { bytes, objects: count.map_or(0, |count| count.0).max(1) }
    }
}

//! Commands about object versions and the trash.

use bytes::Bytes;
use mucura_types::{Adler32, BucketId, LegalHold, Order, UserId, WriteId};
use serde::{Deserialize, Serialize};

use super::declaration::commands;
use crate::decide::{object, trash};
use crate::record::{Acl, Attributes, Checksum, ChunkRecord, ETag, Retention, Seal, TrashPlace, VersionId};
use crate::reply_type::{Deleted, StoredVersion};

commands! {
    pub enum ObjectCommand {
        PutObject {
            number: 15, since: 1, reply: StoredVersion,
            stores_data: true,
            decide: |c, cx| object::put(c, (None, None), cx.stamps, cx.rows),
        }
        DeleteObject {
            number: 16, since: 1, reply: Deleted,
            decide: |c, cx| object::delete(c, cx.stamps, cx.rows),
        }
        ChangeVersion {
            number: 24, since: 1, reply: VersionId,
            content_since: |c| c.change.since(),
            stores_data: true,
            decide: |c, cx| object::change(c, cx.stamps, cx.rows),
        }
        RestoreVersion {
            number: 57, since: 1, reply: StoredVersion,
            decide: |c, cx| trash::restore(c.bucket, &c.place, cx.stamps, cx.rows),
        }
        RestoreOver {
            number: 79, since: 2, reply: StoredVersion,
            decide: |c, cx| {
                trash::restore_over(c.bucket, &c.place, (&c.place.key, None), c.current, cx.stamps, cx.rows)
            },
        }
        RewrapTrashed {
            number: 86, since: 5, reply: (),
            decide: |c, cx| trash::rewrap(c.bucket, &c.place, &c.rewrap, cx.rows),
        }
        EmptyTrash {
            number: 58, since: 1, reply: (),
            decide: |c, cx| trash::empty(c.bucket, &c.places, cx.stamps, cx.rows),
        }
    }
}

/// Adds a version of an object. Its body is stored already.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PutObject {
    pub bucket: BucketId,
    pub key: Bytes,
    pub owner: UserId,
    pub size: u64,
    pub etag: ETag,
    pub checksum: Option<Checksum>,
    pub adler32: Adler32,
    pub attributes: Attributes,
    pub body: Written,
    /// How the stored bytes are encrypted; none: they are not.
    pub seal: Option<Seal>,
    pub condition: WriteCondition,
}

/// Deletes an object, or one version of it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DeleteObject {
    pub bucket: BucketId,
    pub key: Bytes,
    /// The version to delete for good. None: the object is deleted, for which a bucket that keeps versions
    /// adds a delete marker.
    pub version: Option<VersionId>,
    /// The user who deletes, and who will own the delete marker.
    pub by: UserId,
    /// Whether a retention of mode governance is bypassed.
    pub bypass: bool,
    pub condition: DeleteCondition,
}

/// Changes attributes of a version. Its bytes stay as they are.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ChangeVersion {
    pub bucket: BucketId,
    pub key: Bytes,
    /// None: the current version.
    pub version: Option<VersionId>,
    /// The place that the version must have, as another version may have got its id.
    pub at: Option<Order>,
    pub change: VersionChange,
}

/// Brings back a version that was removed, if nothing stands at its key.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RestoreVersion {
    pub bucket: BucketId,
    pub place: TrashPlace,
}

/// Brings back a version that was removed, above the current version of its key. Without versioning, the current
/// version goes to the trash.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RestoreOver {
    pub bucket: BucketId,
    pub place: TrashPlace,
    /// The version that must be current; none: the key must be deleted.
    pub current: Option<Order>,
}

/// Wraps the data key of a version in the trash by another key of the site.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RewrapTrashed {
    pub bucket: BucketId,
    pub place: TrashPlace,
    pub rewrap: Rewrap,
}

/// Removes versions from the trash for good.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct EmptyTrash {
    pub bucket: BucketId,
    pub places: Vec<TrashPlace>,
}

/// The body of a version or part, which is stored: in the command itself, or in chunks that are durable
/// already.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Written {
    /// The bytes, sealed by the site key.
    Inline(Bytes),
    /// The chunks of a write, in order.
    Chunks {
        write: WriteId,
        chunks: Vec<ChunkRecord>,
        /// The epoch of the site in which the drives were chosen.
        epoch: u64,
    },
}

/// What must hold of the current object for a write to take place.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct WriteCondition {
    /// The object must exist and have one of these tags. An empty list: any tag will do.
    pub if_match: Option<Vec<ETag>>,
    /// The object must not have any of these tags. An empty list: the object must not exist.
    pub if_none_match: Option<Vec<ETag>>,
}

/// What must hold for a deletion to take place. `if_match` does not prevent the deletion of what is not
/// there.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct DeleteCondition {
    /// If the object exists, it must have one of these tags. An empty list: any tag will do.
    pub if_match: Option<Vec<ETag>>,
    /// The place that the newest version of the key must have.
    pub current: Option<Order>,
    /// Whether the key must have no other version.
    pub alone: bool,
    /// The version must exist and have these tags. It may have others, too.
    pub tags: Vec<(String, String)>,
    /// The version must have this place, and must not be the newest of its key.
    pub noncurrent: Option<Noncurrent>,
}

/// A version that is not the newest of its key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Noncurrent {
    pub at: Order,
    /// The place of the next newer version of the key. When that one was written, this version became
    /// noncurrent.
    pub successor: Order,
    /// How many newer versions there must be at least, not counting the newest.
    pub newer: u8,
}

/// The attribute to change, with its new value.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum VersionChange {
    /// Replaces all tags.
    Tags(Vec<(String, String)>),
    RemoveTags,
    /// The access control list; none: only the owner has access.
    Acl(Option<Acl>),
    /// Until when the version cannot be deleted.
    Retention {
        retention: Option<Retention>,
        /// Whether a retention of mode governance is bypassed.
        bypass: bool,
    },
    /// Whether the version is protected from deletion until further notice.
    LegalHold(LegalHold),
    /// The storage class. Here `None` stands for the standard class.
    StorageClass {
        /// The class that the version must have now.
        from: Option<String>,
        /// Tags that the version must have. It may have others, too.
        tags: Vec<(String, String)>,
        to: Option<String>,
    },
    /// Wraps the version's data key by another key of the site.
    Rewrap(Rewrap),
}

impl VersionChange {
    /// The lowest format version that may carry this variant.
    pub(crate) fn since(&self) -> u32 {
        match self {
            Self::Tags(_)
            | Self::RemoveTags
            | Self::Acl(_)
            | Self::Retention { .. }
            | Self::LegalHold(_)
            | Self::StorageClass { .. }
            | Self::Rewrap(_) => 1,
        }
    }
}

/// A data key of the site, wrapped by another key. The bodies that it encrypts stay as they are.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rewrap {
    /// The wrapped key that must be stored now.
    pub replaces: Bytes,
    /// The wrapped key that takes its place.
    pub wrapped_key: Bytes,
}

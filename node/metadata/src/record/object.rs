//! The records of versions, uploads and parts.

use bytes::Bytes;
use mucura_types::{
    Acl, Adler32, BodySums, BucketId, ChecksumAlgorithm, ChecksumType, Order, Timestamp, UserId, WriteId,
};
use serde::{Deserialize, Serialize};

use crate::codec::{DecodeError, decode_prefix};
use crate::merge::Context;
use crate::record::{ETag, Encryption, Lineage, Lock, MergeState, Seal, VersionId};

/// A checksum of the algorithms that S3 names: the one that the client asked for, or else CRC64NVME.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checksum {
    pub algorithm: ChecksumAlgorithm,
    pub kind: ChecksumKind,
    /// Big-endian if the checksum is a number.
    pub value: Bytes,
}

/// What a checksum was computed from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ChecksumKind {
    /// All bytes of the object.
    FullObject,
    /// The checksums of the parts, of which there are this many.
    Composite(u16),
}

/// What a client can set for an object besides its bytes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attributes {
    /// Standard headers that reads give back, by lower-case name.
    pub headers: Vec<(String, String)>,
    /// User metadata, by lower-case name without `x-amz-meta-`.
    pub user: Vec<(String, String)>,
    /// In the order that the client gave.
    pub tags: Vec<(String, String)>,
    /// None: only the owner has access.
    pub acl: Option<Acl>,
    pub lock: Lock,
    /// How the bytes are encrypted; none: they are not.
    pub encryption: Option<Encryption>,
    /// The storage class that the client asks for; none: the standard one. In the record of a version this is
    /// empty: the class can change, and is in the summary.
    pub storage_class: Option<String>,
}

/// Where the bytes of a version or part are.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Body {
    /// In the record itself, sealed by the site key.
    Inline(Bytes),
    /// In the chunks of this write.
    Chunks(WriteId),
    /// In the parts of this upload, in order of part number.
    Parts(WriteId),
    /// At another site.
    Elsewhere,
}

impl Body {
    /// The write or the upload that names the data which this site has outside the record.
    pub const fn write(&self) -> Option<WriteId> {
        match self {
            Self::Chunks(write) | Self::Parts(write) => Some(*write),
            Self::Inline(_) | Self::Elsewhere => None,
        }
    }
}

/// The part of a version's record that listings show. The record begins with it, so that listings need not
/// read the rest.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VersionSummary {
    /// Whether this is no object, but marks the object as deleted.
    pub delete_marker: bool,
    /// Whether clients know the version as `null`.
    pub null: bool,
    pub size: u64,
    pub etag: ETag,
    /// What clients see as Last-Modified.
    pub modified: Timestamp,
    pub owner: UserId,
    /// None for a delete marker, and for an object whose parts have none that can be put together.
    pub checksum: Option<Checksum>,
    pub adler32: Adler32,
    /// None: the standard one.
    pub storage_class: Option<String>,
}

impl VersionSummary {
    /// Reads the summary from an encoded [`VersionRecord`].
    pub(crate) fn decode(row: &[u8]) -> Result<Self, DecodeError> {
        decode_prefix::<VersionRecord, _>(row)
    }
}

/// One version of an object. Its order is in its row's key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VersionRecord {
    pub summary: VersionSummary,
    pub body: Body,
    /// How the body is encrypted; none: it is not, or consists of parts, each of which says so itself.
    pub seal: Option<Seal>,
    pub attributes: Attributes,
    /// None: nothing was done to the version since it was made, as far as other sites must know it.
    pub merge: Option<Box<MergeState>>,
    /// None if no other site had the bucket when the version was written.
    pub seen: Option<Seen>,
    /// Not part of the layout that other types nest. Stored records append it, and so does [`crate::WithLineages`].
    #[serde(skip)]
    pub lineage: Lineage,
}

/// What the writer of a version could see. By this, versions are found that somebody replaced without having seen them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seen {
    /// Whether the key had versions or delete markers.
    pub has_others: bool,
    /// The changes of all sites that were known there.
    pub changes: Context,
}

impl VersionRecord {
    /// The id by which clients know the version if it has this order.
    pub fn id(&self, order: Order) -> VersionId {
        if self.summary.null { VersionId::Null } else { VersionId::At(order) }
    }
}

/// A multipart upload under way. Key and id are in its row's key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UploadRecord {
    pub created: Timestamp,
    pub initiator: UserId,
    /// The user who will own the object.
    pub owner: UserId,
    /// The attributes that the object will get.
    pub attributes: Attributes,
    /// The checksum that the parts and the object shall have.
    pub checksum: Option<(ChecksumAlgorithm, ChecksumType)>,
}

/// A part of an upload, or of the object that it became. Its number is in its
/// row's key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartRecord {
    pub size: u64,
    /// MD5 of the bytes: the part's entity tag.
    pub md5: [u8; 16],
    pub modified: Timestamp,
    pub checksum: Option<Checksum>,
    pub sums: BodySums,
    /// A part never consists of further parts.
    pub body: Body,
    /// How the part is encrypted; none: it is not.
    pub seal: Option<Seal>,
}

/// What a completed upload became. This is stored so that a repeated Complete gets the same answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CompletedRecord {
    pub bucket: BucketId,
    pub key: Bytes,
    pub order: Order,
    pub modified: Timestamp,
    /// Whether clients know the version as `null`.
    pub null: bool,
    pub etag: ETag,
    pub checksum: Option<Checksum>,
}

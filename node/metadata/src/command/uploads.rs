//! Commands about multipart uploads.

use bytes::Bytes;
use mucura_types::{BodySums, BucketId, UserId, WriteId};
use serde::{Deserialize, Serialize};

use super::declaration::commands;
use super::{Rewrap, WriteCondition, Written};
use crate::decide::upload;
use crate::record::{Attributes, Checksum, ChecksumAlgorithm, ChecksumType, ETag, Seal};
use crate::reply_type::CompletedUpload;

commands! {
    pub enum UploadCommand {
        CreateUpload {
            number: 17, since: 1, reply: (),
            stores_data: true,
            decide: |c, cx| upload::create(c, cx.stamps, cx.rows),
        }
        PutPart {
            number: 18, since: 1, reply: (),
            stores_data: true,
            decide: |c, cx| upload::put_part(c, cx.stamps, cx.rows),
        }
        CompleteUpload {
            number: 19, since: 1, reply: CompletedUpload,
            stores_data: true,
            decide: |c, cx| upload::complete(c, cx.stamps, cx.rows),
        }
        AbortUpload {
            number: 20, since: 1, reply: (),
            decide: |c, cx| upload::abort(c.bucket, &c.key, c.upload, cx.stamps, cx.rows),
        }
        RewrapUpload {
            number: 29, since: 1, reply: (),
            decide: |c, cx| upload::rewrap(c.bucket, &c.key, c.upload, &c.rewrap, cx.rows),
        }
    }
}

/// Begins a multipart upload.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CreateUpload {
    pub bucket: BucketId,
    pub key: Bytes,
    pub upload: WriteId,
    pub initiator: UserId,
    /// The user who will own the object.
    pub owner: UserId,
    /// The attributes that the object will get.
    pub attributes: Attributes,
    /// The checksum that the object shall have.
    pub checksum: Option<(ChecksumAlgorithm, ChecksumType)>,
}

/// Adds a part to an upload. Its body is stored already.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PutPart {
    pub bucket: BucketId,
    pub key: Bytes,
    pub upload: WriteId,
    /// From 1 to 10,000.
    pub number: u16,
    pub size: u64,
    /// MD5 of the bytes.
    pub md5: [u8; 16],
    pub checksum: Option<Checksum>,
    pub sums: BodySums,
    pub body: Written,
    /// How the stored bytes are encrypted; none: they are not.
    pub seal: Option<Seal>,
}

/// Makes an object of the parts of an upload.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CompleteUpload {
    pub bucket: BucketId,
    pub key: Bytes,
    pub upload: WriteId,
    /// The number and the MD5 of each part, in order.
    pub parts: Vec<(u16, [u8; 16])>,
    /// The object's entity tag, computed from the list of parts.
    pub etag: ETag,
    /// The object's checksum, computed from those of the parts.
    pub checksum: Option<Checksum>,
    pub condition: WriteCondition,
    /// The smallest size of a part before the last, in bytes.
    pub part_bytes_min: u64,
}

/// Ends an upload and discards its parts.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AbortUpload {
    pub bucket: BucketId,
    pub key: Bytes,
    pub upload: WriteId,
}

/// Wraps the data key of an upload by another key of the site.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RewrapUpload {
    pub bucket: BucketId,
    pub key: Bytes,
    pub upload: WriteId,
    pub rewrap: Rewrap,
}

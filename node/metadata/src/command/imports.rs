//! Commands that import buckets and users from other stores.

use bytes::Bytes;
use mucura_types::{BucketId, Order, Timestamp, UserId, WriteId};
use serde::{Deserialize, Serialize};

use super::declaration::commands;
use super::{BucketChange, CreateUpload, NewKey, NewWebhook, PutPart, Written};
use crate::imports::{self, ImportProblem, ImportSource};
use crate::record::{Attributes, Event, Seal, VersionPlace, VersionSummary};

commands! {
    pub enum ImportCommand {
        StartImport {
            number: 99, since: 7, reply: BucketId,
            stores_data: true,
            decide: |c, cx| imports::start(c, cx.stamps, cx.rows),
        }
        Import {
            number: 100, since: 7, reply: (),
            stores_data: true,
            decide: imports::step,
        }
        FinishImport {
            number: 101, since: 7, reply: (),
            decide: |c, cx| imports::finish(c.bucket, c.pass, cx.stamps, cx.rows),
        }
        CancelImport {
            number: 102, since: 7, reply: (),
            decide: |c, cx| imports::cancel(c.bucket, cx.stamps, cx.rows),
        }
        ImportUser {
            number: 103, since: 7, reply: UserId,
            stores_data: true,
            decide: |c, cx| imports::import_user(c, cx.stamps, cx.rows),
        }
        ImportWebhook {
            number: 104, since: 7, reply: (),
            decide: |c, cx| imports::import_webhook(c, cx.stamps, cx.rows),
        }
        ImportEvents {
            number: 105, since: 7, reply: (),
            stores_data: true,
            decide: |c, cx| imports::import_events(c, cx.stamps, cx.rows),
        }
    }
}

/// Creates a bucket in the importing state, or begins another pass over such a bucket.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct StartImport {
    pub name: String,
    /// The owner, if the bucket is new.
    pub owner: UserId,
    pub source: ImportSource,
}

/// One step of a pass.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Import {
    pub bucket: BucketId,
    pub pass: u32,
    pub step: ImportStep,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum ImportStep {
    /// Sets the creation time of the bucket.
    Created(Timestamp),
    Setting(BucketChange),
    BeginUpload(CreateUpload),
    Part(PutPart),
    Add(Box<ImportedVersion>),
    /// Sets the tags, ACL, lock and storage class of a version.
    Change {
        version: VersionPlace,
        attributes: Attributes,
    },
    Remove {
        version: VersionPlace,
        former_id: String,
    },
    /// Notes what was compared since the last checkpoint.
    Checkpoint {
        /// The last key that was compared; `None` ends the pass.
        after: Option<Bytes>,
        compared: u64,
        compared_bytes: u64,
        problems: Vec<ImportProblem>,
    },
}

/// A version or delete marker as its source has it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ImportedVersion {
    pub key: Bytes,
    /// The version that must be the newest of the key.
    pub above: Option<Order>,
    /// The version id at the source.
    pub former_id: String,
    /// The ETag at the source, if it is not the one that the bytes give.
    pub former_etag: Option<String>,
    pub summary: VersionSummary,
    pub attributes: Attributes,
    pub body: ImportedBody,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum ImportedBody {
    DeleteMarker,
    Whole {
        written: Written,
        seal: Option<Seal>,
    },
    /// All parts of this upload.
    Parts(WriteId),
}

/// Ends the importing state after a complete pass.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct FinishImport {
    pub bucket: BucketId,
    pub pass: u32,
}

/// Removes an importing bucket with all that was copied.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CancelImport {
    pub bucket: BucketId,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ImportUser {
    /// The id that the user gets if the user is new.
    pub id: UserId,
    /// The id by which ACLs and policies of the source name the user.
    pub former_id: String,
    pub name: String,
    pub email: String,
    pub created: Option<Timestamp>,
    pub keys: Vec<ImportedKey>,
    /// Whether an existing user of that name is the same person, and gets the keys.
    pub merges: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ImportedKey {
    pub key: NewKey,
    pub enabled: bool,
    pub created: Option<Timestamp>,
}

/// Adds a webhook with the creation time that it had at another site.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ImportWebhook {
    pub webhook: NewWebhook,
    pub created: Timestamp,
}

/// Adds events that were waiting in a queue of another site, oldest first.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ImportEvents {
    pub queue: String,
    /// The owner, if the queue is new.
    pub owner: UserId,
    pub events: Vec<Event>,
}

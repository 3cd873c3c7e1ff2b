//! The record of a bucket, with its settings.

use mucura_types::{Acl, BucketId, DefaultRetention, Ownership, PublicAccessBlock, Timestamp, UserId};
use serde::{Deserialize, Serialize};

use crate::record::Replication;

/// A bucket. Its larger settings are documents in rows of their own.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BucketRecord {
    /// A bucket that is created again under the same name gets another id.
    pub id: BucketId,
    pub owner: UserId,
    pub created: Timestamp,
    pub versioning: Versioning,
    /// None: versions cannot be locked.
    pub lock: Option<ObjectLock>,
    /// None: only the owner has access.
    pub acl: Option<Acl>,
    /// Who owns the objects that other users write; none: those users do.
    pub ownership: Option<Ownership>,
    pub public_access: Option<PublicAccessBlock>,
    /// None: no other site ever had the bucket.
    pub replication: Option<Replication>,
    /// The documents that it has, in order.
    pub documents: Vec<BucketDocument>,
}

/// Whether a bucket keeps the versions that are replaced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Versioning {
    /// The bucket never kept any: each object has one version, `null`.
    #[default]
    Never,
    Enabled,
    /// The bucket has kept versions. What is written now becomes the version `null`.
    Suspended,
}

/// The object lock of a bucket.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectLock {
    /// The retention of versions that bring none of their own.
    pub default: Option<DefaultRetention>,
}

/// A setting whose text is stored as the client gave it, or an equal one. The state machine does not read it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[repr(u8)]
pub enum BucketDocument {
    Policy = 1,
    Cors = 2,
    Lifecycle = 3,
    Website = 4,
    Tagging = 5,
    Encryption = 6,
    Notification = 7,
    Logging = 8,
}

impl BucketDocument {
    /// The name of the setting, for messages.
    pub fn name(self) -> &'static str {
        match self {
            Self::Policy => "policy",
            Self::Cors => "CORS configuration",
            Self::Lifecycle => "lifecycle configuration",
            Self::Website => "website configuration",
            Self::Tagging => "tags",
            Self::Encryption => "default encryption",
            Self::Notification => "notification configuration",
            Self::Logging => "logging configuration",
        }
    }
}

impl BucketRecord {
    /// Whether it has such a document.
    pub fn has(&self, document: BucketDocument) -> bool {
        self.documents.contains(&document)
    }

    /// Whether this is a read-only copy of another site's bucket that is no longer replicated.
    pub fn is_detached(&self) -> bool {
        self.replication.as_ref().is_some_and(Replication::is_detached)
    }
}

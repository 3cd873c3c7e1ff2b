//! Commands about buckets and their settings.

use bytes::Bytes;
use mucura_types::{BucketId, UserId};
use serde::{Deserialize, Serialize};

use super::declaration::commands;
use crate::decide::bucket;
use crate::record::{
    Acl, BucketDocument, DefaultRetention, NotificationRule, Ownership, PublicAccessBlock, Replication,
    Versioning,
};

commands! {
    pub enum BucketCommand {
        CreateBucket {
            number: 13, since: 1, reply: BucketId,
            stores_data: true,
            decide: |c, cx| bucket::create(&c.name, c.owner, c.limit, &c.settings, cx.stamps, cx.rows),
        }
        DeleteBucket {
            number: 14, since: 1, reply: (),
            decide: |c, cx| bucket::delete(&c.name, c.id, cx.origin, cx.stamps, cx.rows),
        }
        ChangeBucket {
            number: 23, since: 1, reply: (),
            content_since: |c| c.change.since(),
            stores_data: true,
            decide: |c, cx| bucket::change(c.bucket, &c.change, cx.origin, cx.stamps, cx.rows),
        }
    }
}

/// Creates a bucket.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CreateBucket {
    /// Must have been checked by the front end.
    pub name: String,
    pub owner: UserId,
    /// The most buckets that the owner may have.
    pub limit: u32,
    pub settings: NewBucket,
}

/// Removes an empty bucket, aborts the uploads under way in it, and revokes its shares. Only root can remove a bucket
/// whose trash is protected.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DeleteBucket {
    pub name: String,
    /// The id that the bucket must have, so that a newer bucket of the same name is not removed.
    pub id: BucketId,
}

/// Changes a setting of a bucket.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ChangeBucket {
    pub bucket: BucketId,
    pub change: BucketChange,
}

/// The settings of a new bucket.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct NewBucket {
    /// None: only the owner has access.
    pub acl: Option<Acl>,
    /// Who owns the objects that other users write.
    pub ownership: Option<Ownership>,
    /// Whether versions can be locked. The bucket then keeps all versions.
    pub lock: bool,
    /// The document with the tags of the bucket.
    pub tags: Option<Bytes>,
}

/// A change of one setting of a bucket.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum BucketChange {
    /// Whether the bucket keeps versions that are replaced. `Never` is refused.
    Versioning(Versioning),
    /// Allows to lock versions from now on. The default applies to versions that bring no retention.
    Lock(Option<DefaultRetention>),
    /// The access control list; none: only the owner has access.
    Acl(Option<Acl>),
    /// Who owns the objects that other users write.
    Ownership(Option<Ownership>),
    /// Which public access is blocked.
    PublicAccess(Option<PublicAccessBlock>),
    /// Sets a document, or removes it.
    Document { document: BucketDocument, text: Option<Bytes> },
    /// Which targets get events of the bucket; none: no target does.
    Notification(Option<Notification>),
    /// Which sites have the bucket.
    Replication(Replication),
}

impl BucketChange {
    /// The lowest format version that may carry this variant.
    pub(crate) fn since(&self) -> u32 {
        match self {
            Self::Versioning(_)
            | Self::Lock(_)
            | Self::Acl(_)
            | Self::Ownership(_)
            | Self::PublicAccess(_)
            | Self::Document { .. }
            | Self::Notification(_)
            | Self::Replication(_) => 1,
        }
    }
}

/// The notification settings of a bucket.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Notification {
    /// The XML document, as clients read it.
    pub text: Bytes,
    /// The rules in that document.
    pub rules: Vec<NotificationRule>,
}

//! Notification rules, the queues of their targets, and events.

use std::net::IpAddr;

use bytes::Bytes;
use mucura_types::{HybridTime, ObjectEvent, Timestamp, UserId};
use serde::{Deserialize, Serialize};

use crate::operations::OperationId;
use crate::record::{ETag, ObjectAction, VersionId};

/// The longest name of a target, bytes (SQS, `CreateQueue`).
const NAME_BYTES_MAX: usize = 80;

impl ObjectAction {
    /// The S3 event for this action; none if S3 has no event for it.
    pub(crate) fn event(self, kind: OriginKind) -> Option<ObjectEvent> {
        Some(match (self, kind) {
            (ObjectAction::Put, OriginKind::FormUpload) => ObjectEvent::CreatedPost,
            (ObjectAction::Put, OriginKind::Copy | OriginKind::CopyOfOperation(_)) => {
                ObjectEvent::CreatedCopy
            }
            (ObjectAction::Put, _) => ObjectEvent::CreatedPut,
            (ObjectAction::CompleteUpload, _) => ObjectEvent::CreatedByParts,
            (ObjectAction::AddMarker, OriginKind::Lifecycle) => ObjectEvent::ExpiredByMarker,
            (ObjectAction::AddMarker, _) => ObjectEvent::RemovedByMarker,
            (ObjectAction::Remove, OriginKind::Lifecycle) => ObjectEvent::Expired,
            (ObjectAction::Remove, _) => ObjectEvent::Removed,
            (ObjectAction::SetTags, _) => ObjectEvent::TagsPut,
            (ObjectAction::RemoveTags, _) => ObjectEvent::TagsDeleted,
            (ObjectAction::SetAcl, _) => ObjectEvent::AclPut,
            (ObjectAction::SetStorageClass, _) => ObjectEvent::Transitioned,
            (ObjectAction::SetRetention | ObjectAction::SetLegalHold | ObjectAction::Rewrap, _) => {
                return None;
            }
        })
    }
}

/// What caused a command, as far as the command itself does not show it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum OriginKind {
    /// A request for just this command, or the store's own work.
    #[default]
    Plain,
    FormUpload,
    Copy,
    /// A rule of the bucket's lifecycle.
    Lifecycle,
    /// A request through the sync endpoint. From format version 15.
    Desktop,
    /// A step of an operation on files and folders. From format version 15, as is the next one.
    Operation(OperationId),
    CopyOfOperation(OperationId),
}

impl OriginKind {
    pub fn operation(self) -> Option<OperationId> {
        if let Self::Operation(id) | Self::CopyOfOperation(id) = self { Some(id) } else { None }
    }

    /// The kind of a copy that a request of this kind makes.
    #[must_use]
    pub fn of_copy(self) -> Self {
        self.operation().map_or(Self::Copy, Self::CopyOfOperation)
    }
}

/// Where a command comes from, according to its sender. The default stands for the store's own work, and for operators who change users and keys.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    pub kind: OriginKind,
    /// Who sent the request; none: the store itself.
    pub user: Option<UserId>,
    /// The address that the request came from, if that is known.
    pub source: Option<IpAddr>,
    pub request: RequestIds,
}

/// The ids by which a request is found in logs; empty if there was no request.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequestIds {
    pub request_id: String,
    pub host_id: String,
}

/// Where events are sent. Each target has a queue of its own.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum EventTarget {
    /// A queue that is read through the admin API. It is made when a bucket names it.
    Queue(String),
    /// A URL that the site calls. Only operators can add it.
    Webhook(String),
}

impl EventTarget {
    /// The name of the target, unique among targets of its kind.
    pub fn name(&self) -> &str {
        match self {
            Self::Queue(name) | Self::Webhook(name) => name,
        }
    }

    /// Whether a text can be a name: 1 to 80 letters, digits and `- _ .`.
    pub fn is_name(text: &str) -> bool {
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.');
        (1..=NAME_BYTES_MAX).contains(&text.len()) && text.bytes().all(plain)
    }
}

/// Which events of which keys of a bucket go where.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NotificationRule {
    /// Its name in the bucket.
    pub id: String,
    pub target: EventTarget,
    pub events: Vec<ObjectEvent>,
    /// Only keys that begin with this.
    pub prefix: Bytes,
    /// Only keys that end in this.
    pub suffix: Bytes,
}

impl NotificationRule {
    /// Whether the rule applies to this event of this key.
    pub fn matches(&self, event: ObjectEvent, key: &[u8]) -> bool {
        self.events.contains(&event) && key.starts_with(&self.prefix) && key.ends_with(&self.suffix)
    }
}

/// The queue of a target. The events with numbers from `first` up to, but without, `next` wait in it. The
/// numbers begin at that of the change which made the queue, so that a later queue of the same name does not
/// use them again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueueRecord {
    /// The number of the oldest event that waits.
    pub first: u64,
    /// The number of the next event.
    pub next: u64,
    /// How many events were dropped because too many waited.
    pub lost: u64,
    /// How many buckets have rules that name the target.
    pub buckets: u64,
}

impl QueueRecord {
    /// How many events wait.
    pub fn waiting(&self) -> u64 {
        self.next.saturating_sub(self.first)
    }
}

/// Whose buckets may send events to a target.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TargetUsers {
    /// The owner of the bucket that a queue was made for, or the operator who added a webhook.
    pub owner: UserId,
    pub others: OtherUsers,
}

/// The users besides its owner who may use a target. Only operators change this.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OtherUsers {
    Only(Vec<UserId>),
    All,
}

impl TargetUsers {
    /// Whether buckets of this user may send events to the target.
    pub fn include(&self, user: UserId) -> bool {
        let listed = match &self.others {
            OtherUsers::Only(users) => users.contains(&user),
            OtherUsers::All => true,
        };
        listed || self.owner == user
    }
}

/// A webhook. Its name is in its row's key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WebhookRecord {
    pub url: String,
    /// The secret that its calls are signed with, sealed by the site key.
    pub sealed_secret: Option<Bytes>,
    pub created: Timestamp,
}

/// An event that waits in a queue.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Event {
    /// The rules of a bucket begin to name the target.
    Test { bucket: String, at: Timestamp, request: RequestIds },
    /// Something happened to an object.
    Object(EventRecord),
}

impl Event {
    /// The name of the bucket that it comes from.
    pub fn bucket(&self) -> &str {
        match self {
            Self::Test { bucket, .. } => bucket,
            Self::Object(record) => &record.bucket,
        }
    }

    /// When it happened.
    pub fn at(&self) -> Timestamp {
        match self {
            Self::Test { at, .. } => *at,
            Self::Object(record) => record.at.timestamp(),
        }
    }
}

/// Something that happened to an object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EventRecord {
    pub event: ObjectEvent,
    pub at: HybridTime,
    /// The number of the change that the event reports. Later events have greater numbers, whatever the clocks
    /// did meanwhile.
    pub change: u64,
    /// The id of the notification rule that matched.
    pub rule: String,
    /// The bucket's name.
    pub bucket: String,
    pub bucket_owner: UserId,
    pub key: Bytes,
    /// The size of the object that was written, in bytes; none for other events.
    pub size: Option<u64>,
    /// The entity tag of the version that is there now.
    pub etag: Option<ETag>,
    /// None if the bucket has never kept versions.
    pub version: Option<VersionId>,
    /// The user who caused the event; none: the store itself.
    pub user: Option<UserId>,
    pub source: Option<IpAddr>,
    pub request: RequestIds,
}

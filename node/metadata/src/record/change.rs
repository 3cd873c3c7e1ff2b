//! The rows of the feeds that other sites follow. They name things and not what became of them: that is read from the
//! rows when a change is sent, so that a key that was written a thousand times is sent once.

use bytes::Bytes;
use mucura_types::{BucketId, Order, Timestamp, UserId};
use serde::{Deserialize, Serialize};

use crate::codec::Extended;
use crate::command::Notification;
use crate::merge::Dot;
use crate::record::{AccessKeyRecord, BucketDocument, BucketRecord, UserRecord};

/// What is replicated and compared as a whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Scope {
    /// Users, access keys, and buckets with their settings.
    Directory,
    /// The versions of one bucket.
    Bucket(BucketId),
}

/// What one command changed in a bucket.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ChangeRecord {
    pub at: Timestamp,
    /// The bytes of the versions that it made.
    pub bytes: u64,
    /// Whether a rule of the bucket's lifecycle did it.
    pub by_rule: bool,
    pub keys: Vec<TouchedKey>,
    /// For a rename, the change that first stored the data. The first key is then the source.
    #[serde(skip)]
    pub renamed: Option<Dot>,
}

impl Extended for ChangeRecord {
    type Extension = Option<Dot>;

    fn extension(&self) -> &Option<Dot> {
        &self.renamed
    }

    fn set_extension(&mut self, renamed: Option<Dot>) {
        self.renamed = renamed;
    }
}

/// The versions of a key that a command made, changed or removed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TouchedKey {
    pub key: Bytes,
    /// Each with the dots that the change ended.
    pub versions: Vec<(Order, Vec<Dot>)>,
}

/// A part of the directory that is sent as a whole. Sites compare their directories in this order.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum DirectoryItem {
    /// When a user is removed, the access keys of the user are gone, too.
    User(UserId),
    AccessKey(String),
    /// All settings but the documents. When a bucket is removed, these are gone, too.
    Bucket(BucketId),
    Document {
        bucket: BucketId,
        document: BucketDocument,
    },
}

/// A part of the directory as it is by now; none if it is gone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SentItem {
    User {
        user: UserId,
        record: Option<UserRecord>,
    },
    AccessKey {
        access_key: String,
        record: Option<AccessKeyRecord>,
    },
    Bucket {
        bucket: BucketId,
        record: Option<NamedBucket>,
    },
    Document {
        bucket: BucketId,
        document: BucketDocument,
        text: Option<Bytes>,
    },
    /// The notification document with its rules. A site that cannot read this is told that there is no document.
    Notification {
        bucket: BucketId,
        settings: Notification,
    },
    /// A bucket that is not replicated to the recipient. A site that cannot read this is told that the bucket is gone.
    RemoteBucket {
        bucket: BucketId,
        name: String,
        owner: UserId,
    },
    /// Accompanies a user or a plain key, also a deleted one. A site that cannot read this gets only the item.
    AccountVersion {
        item: DirectoryItem,
        version: crate::stewards::AccountVersion,
    },
    /// Accompanies a bucket that has a keeper. All sites of such a bucket can read this.
    Keeping {
        bucket: BucketId,
        keeping: crate::keeping::Keeping,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamedBucket {
    /// The name at the site that sends it.
    pub name: String,
    pub record: BucketRecord,
}

impl SentItem {
    /// The lowest format version that may carry all these items.
    pub(crate) fn since_of_all(items: &[Self]) -> u32 {
        let since = |item: &Self| match item {
            Self::User { .. } | Self::AccessKey { .. } | Self::Bucket { .. } | Self::Document { .. } => 1,
            Self::Notification { .. } => 2,
            Self::RemoteBucket { .. } | Self::AccountVersion { .. } => crate::stewards::FORMAT_VERSION,
            Self::Keeping { .. } => crate::keeping::FORMAT_VERSION,
        };
        items.iter().map(since).max().unwrap_or(1)
    }

    /// Says that an item is no more.
    pub(crate) fn gone(item: DirectoryItem) -> Self {
        match item {
            DirectoryItem::User(user) => Self::User { user, record: None },
            DirectoryItem::AccessKey(access_key) => Self::AccessKey { access_key, record: None },
            DirectoryItem::Bucket(bucket) => Self::Bucket { bucket, record: None },
            DirectoryItem::Document { bucket, document } => Self::Document { bucket, document, text: None },
        }
    }

    pub fn exists(&self) -> bool {
        match self {
            Self::User { record, .. } => record.is_some(),
            Self::AccessKey { record, .. } => record.is_some(),
            Self::Bucket { record, .. } => record.is_some(),
            Self::Document { text, .. } => text.is_some(),
            Self::Notification { .. } => true,
            Self::RemoteBucket { .. } | Self::AccountVersion { .. } | Self::Keeping { .. } => false,
        }
    }

    pub fn item(&self) -> DirectoryItem {
        match self {
            Self::User { user, .. } => DirectoryItem::User(*user),
            Self::AccessKey { access_key, .. } => DirectoryItem::AccessKey(access_key.clone()),
            Self::Bucket { bucket, .. }
            | Self::RemoteBucket { bucket, .. }
            | Self::Keeping { bucket, .. } => DirectoryItem::Bucket(*bucket),
            Self::Document { bucket, document, .. } => {
                DirectoryItem::Document { bucket: *bucket, document: *document }
            }
            Self::AccountVersion { item, .. } => item.clone(),
            Self::Notification { bucket, .. } => {
                DirectoryItem::Document { bucket: *bucket, document: BucketDocument::Notification }
            }
        }
    }
}

/// How far this site follows the directory of another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FollowedDirectory {
    /// All changes of the other site up to this one were taken.
    pub through: u64,
    /// The item at which the comparison of all items goes on; none: it is over.
    pub next: Option<DirectoryItem>,
}

/// What happened to a key of a bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ObjectAction {
    Put,
    CompleteUpload,
    /// A delete marker was made.
    AddMarker,
    /// Versions were removed, and none was made.
    Remove,
    SetTags,
    RemoveTags,
    SetAcl,
    SetRetention,
    SetLegalHold,
    SetStorageClass,
    /// The data key was wrapped by another key of the site.
    Rewrap,
}

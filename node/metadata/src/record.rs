//! The records that rows hold. `versions` declares the versions of each.

mod bucket;
mod change;
mod chunk;
mod copies;
mod encryption;
mod etag;
mod exchange;
mod garbage;
mod lineage;
mod lock;
mod losses;
mod notification;
mod object;
mod rebuild;
mod replication;
mod simple;
mod topology;
mod trash;
mod users;
mod version_id;
mod versions;

pub use bucket::{BucketDocument, BucketRecord, ObjectLock, Versioning};
pub(crate) use change::{ChangeRecord, TouchedKey};
pub use change::{DirectoryItem, FollowedDirectory, NamedBucket, ObjectAction, Scope, SentItem};
pub use chunk::{ChunkRecord, ShardException};
pub use copies::{APPROVE_INCOMING, Admission, CopyNote, IncomingBucket, ReplicationDocument};
pub use encryption::{Encryption, EncryptionMethod, Seal};
pub use etag::ETag;
pub use exchange::{Brake, ExchangeRecord, Exchanged, MissingBytes, RecoveryRecord, ReturnReport};
pub use garbage::{Garbage, GarbageClass, GarbageItem};
pub use lineage::{FormerKey, Lineage, MTIME_METADATA, Renamed, parse_mtime};
pub use lock::Lock;
pub use losses::{Loss, LossRecord, LostVersion};
pub use mucura_types::{
    Acl, ChecksumAlgorithm, ChecksumType, DefaultRetention, Grant, Grantee, ObjectEvent, Ownership,
    Permission, PublicAccessBlock, Retention, RetentionMode, RetentionPeriod,
};
pub use notification::{
    Event, EventRecord, EventTarget, NotificationRule, Origin, OriginKind, OtherUsers, QueueRecord,
    RequestIds, TargetUsers, WebhookRecord,
};
pub use object::{
    Attributes, Body, Checksum, ChecksumKind, CompletedRecord, PartRecord, Seen, UploadRecord, VersionRecord,
    VersionSummary,
};
pub use rebuild::{FoundObject, FoundShards, FoundWhat, RebuildRecord};
pub(crate) use replication::SITES_MAX;
pub use replication::{
    Acknowledged, ComparisonRecord, MergeState, MissingBody, Replication, ScopeRecord, SentVersion,
    VersionPlace, WritingSites,
};
pub(crate) use simple::{
    DirectoryChange, Invitation, LastDirectoryChange, LostSites, MaintenanceEnd, MissingSum, NullVersion,
    NumberGaps, QueueOfUser, SettingValue, UserOfName, WaitingEvents,
};
pub(crate) use topology::{CounterRecord, ResultRecord};
pub use topology::{
    DriveRecord, NewSiteKey, NodeLabel, NodeLabels, NodeRecord, PeerRecord, RootKeyRecord, SessionRecord,
    SharedKeysRecord, SiteRecord, Software, VotePreference,
};
pub use trash::{TrashPlace, TrashedVersion};
pub use users::{AccessKeyRecord, UserRecord};
pub use version_id::{NotAVersionId, VersionId};

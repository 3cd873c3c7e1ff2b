//! The versions of every record type that the state machine stores.

use mucura_types::PlacementTable;

use super::*;
use crate::accounts::{EntryCursor, StoredEntry};
use crate::cache::{self, CacheSize, DailyReads, Fill, SpareCopy, SpareSums};
use crate::codec::{Record, Version};
use crate::folders::{EmptiedFolders, FolderCount, FolderRecord, Removal};
use crate::hold::{Hold, NewTrash};
use crate::imports::{FormerUser, FormerVersion, ImportProblem, ImportProgress, ImportSource};
use crate::keeping::{AbsentSums, Confirmed, Keeping, Scan};
use crate::operations::{EntryPage, Operation, OperationGrant, Remover};
use crate::placement::{
    BackendRecord, BlobDamage, BlobRecord, BlobSum, ClassTarget, MarkerRecord, MoveSum, MovedBody,
    PlacementRecord, PoolName, QueuedMove,
};
use crate::remote_buckets::RemoteBucket;
use crate::rename::{BodyOwner, Intent};
use crate::replicas::{DamagedBody, Gaps};
use crate::search::{
    AwaitedPeers, Finding, FindingCounts, FoundUpload, LastRemoval, LastRename, ReachedPeer,
};
use crate::shares::{Check, DepartureCount, IdleRange, PathCursor, StoredDeparture};
use crate::site_clock::SiteClock;
use crate::stewards::{AccountVersion, Statement, Stewardships};
use crate::sync::chunked::ChunkedUpload;
use crate::sync::conflicts::{Loser, UnmarkedThrough};
use crate::sync::locks::DavLock;
use crate::sync::{ComputersSince, StateLost};
use crate::usage::{BucketUsage, PeriodUsage, Reservation, SmallParts, TrashAge, UploadUsage, Usage};

/// Implements [`Record`] for each type, and tests all its versions against the recorded bytes.
macro_rules! records {
    ($($type:ty, $name:literal: $versions:expr;)+) => {
        $(impl Record for $type {
            const NAME: &'static str = $name;
            const VERSIONS: &'static [Version<Self>] = &$versions;
        })+

        #[test]
        fn every_version_of_every_record_keeps_its_bytes() {
            $(replay::<$type>();)+
        }
    };
}

// The type, its name, and its versions with the format version from which sites write each.
records! {
    AccessKeyRecord, "access key": [Version::current(1)];
    StoredEntry, "account entry": [Version::current(1)];
    EntryCursor, "account cursor": [Version::current(1)];
    AccountVersion, "account version": [Version::current(1)];
    Acknowledged, "acknowledgement": [Version::current(1)];
    AwaitedPeers, "awaited peers": [Version::current(1)];
    BackendRecord, "back end": [Version::current(1)];
    BlobDamage, "blob damage": [Version::current(1)];
    BlobRecord, "blob": [Version::current(1)];
    BlobSum, "blob sum": [Version::current(1)];
    BodyOwner, "body owner": [Version::current(1)];
    BucketRecord, "bucket": [Version::current(1)];
    BucketUsage, "bucket usage": [Version::current(1)];
    ChangeRecord, "change": [Version::current(1), Version::extended(11)];
    ChunkedUpload, "chunked upload": [Version::current(1)];
    ChunkRecord, "chunk": [Version::current(1)];
    ClassTarget, "storage class": [Version::current(1)];
    CompletedRecord, "completed upload": [Version::current(1)];
    CopyNote, "copy note": [Version::current(1)];
    CounterRecord, "counters": [Version::current(1)];
    DavLock, "WebDAV lock": [Version::current(1), Version::extended(15)];
    StoredDeparture, "departure": [Version::current(1)];
    DepartureCount, "departure count": [Version::current(1)];
    EmptiedFolders, "empty folders": [Version::current(1)];
    PathCursor, "path cursor": [Version::current(1)];
    RemoteBucket, "remote bucket": [Version::current(1)];
    Statement, "statement of stewards": [Version::current(1)];
    DamagedBody, "damaged body": [Version::current(1)];
    Gaps, "gaps of a peer": [Version::current(1)];
    UnmarkedThrough, "last unmarked change": [Version::current(1)];
    ComputersSince, "start of computer entries": [Version::current(1)];
    Removal, "folder removal": [Version::current(1)];
    Reservation, "upload reservation": [Version::current(1)];
    Stewardships, "stewards": [Version::current(1)];
    Check, "share check": [Version::current(1)];
    DirectoryChange, "directory change": [Version::current(1)];
    DriveRecord, "drive": [Version::current(1)];
    Event, "event": [Version::current(1)];
    ExchangeRecord, "exchange": [Version::current(1)];
    Finding, "finding": [Version::current(1)];
    FindingCounts, "finding counts": [Version::current(1)];
    FolderCount, "folder count": [Version::current(1)];
    FolderRecord, "folder": [Version::current(1)];
    FollowedDirectory, "followed directory": [Version::current(1)];
    FormerUser, "former user": [Version::current(1)];
    FormerVersion, "former version": [Version::current(1)];
    FoundUpload, "found upload": [Version::current(1)];
    GarbageItem, "garbage": [Version::current(1)];
    Hold, "hold": [Version::current(1)];
    IdleRange, "idle range": [Version::current(1)];
    ImportProblem, "import problem": [Version::current(1)];
    ImportProgress, "import progress": [Version::current(1)];
    ImportSource, "import source": [Version::current(1)];
    IncomingBucket, "incoming bucket": [Version::current(1)];
    Intent, "rename intent": [Version::current(1)];
    Invitation, "invitation": [Version::current(1)];
    Keeping, "keeping": [Version::current(1)];
    Scan, "keeping scan": [Version::current(1)];
    Confirmed, "keeping of a peer": [Version::current(1)];
    AbsentSums, "absent sums": [Version::current(1)];
    SpareCopy, "spare copy": [Version::current(1)];
    SpareSums, "spare sums": [Version::current(1)];
    CacheSize, "cache size": [Version::current(1)];
    DailyReads, "cache reads": [Version::current(1)];
    Fill, "cache fill": [Version::current(1)];
    cache::Removal, "watched removal": [Version::current(1)];
    LastDirectoryChange, "last directory change": [Version::current(1)];
    LastRemoval, "last removal": [Version::current(1)];
    LastRename, "last rename": [Version::current(1)];
    Loser, "loser": [Version::current(1)];
    LossRecord, "loss": [Version::current(1)];
    LostSites, "lost sites": [Version::current(1)];
    LostVersion, "lost version": [Version::current(1), Version::extended(11)];
    MaintenanceEnd, "maintenance": [Version::current(1)];
    MarkerRecord, "marker": [Version::current(1)];
    MissingBody, "missing body": [Version::current(1)];
    MissingSum, "missing sum": [Version::current(1)];
    MovedBody, "moved body": [Version::current(1)];
    MoveSum, "move sum": [Version::current(1)];
    NewTrash, "new trash": [Version::current(1)];
    NodeLabels, "node labels": [Version::current(1)];
    NodeRecord, "node": [Version::current(1)];
    NotificationRule, "notification rule": [Version::current(1)];
    NullVersion, "null version": [Version::current(1)];
    NumberGaps, "number gaps": [Version::current(1)];
    Operation, "operation": [Version::current(1)];
    EntryPage, "operation entries": [Version::current(1)];
    OperationGrant, "operation grant": [Version::current(1)];
    Remover, "remover": [Version::current(1)];
    PartRecord, "part": [Version::current(1)];
    PeerRecord, "peer": [Version::current(1)];
    PeriodUsage, "period usage": [Version::current(1)];
    PlacementRecord, "placement": [Version::current(1)];
    PlacementTable, "placement table": [Version::current(1)];
    PoolName, "pool name": [Version::current(1)];
    QueuedMove, "queued move": [Version::current(1)];
    QueueOfUser, "queue of user": [Version::current(1)];
    QueueRecord, "queue": [Version::current(1)];
    ReachedPeer, "reached peer": [Version::current(1)];
    RebuildRecord, "rebuild": [Version::current(1)];
    RecoveryRecord, "recovery": [Version::current(1)];
    ReplicationDocument, "replication document": [Version::current(1)];
    ResultRecord, "result": [Version::current(1)];
    ReturnReport, "return report": [Version::current(1)];
    ScopeRecord, "scope": [Version::current(1)];
    SessionRecord, "session": [Version::current(1)];
    SettingValue, "setting": [Version::current(1)];
    SharedKeysRecord, "shared keys": [Version::current(1)];
    SiteClock, "clock": [Version::current(1)];
    SiteRecord, "site": [Version::current(1)];
    SmallParts, "small parts": [Version::current(1)];
    StateLost, "state lost": [Version::current(1)];
    TargetUsers, "target users": [Version::current(1)];
    TrashAge, "trash age": [Version::current(1)];
    TrashedVersion, "trashed version": [Version::current(1), Version::extended(11), Version::with_former_keys(15)];
    UploadRecord, "upload": [Version::current(1)];
    UploadUsage, "upload usage": [Version::current(1)];
    Usage, "owner usage": [Version::current(1)];
    UserOfName, "user name": [Version::current(1)];
    UserRecord, "user": [Version::current(1)];
    VersionRecord, "object version": [Version::current(1), Version::extended(11), Version::with_former_keys(15)];
    WaitingEvents, "waiting events": [Version::current(1)];
    WebhookRecord, "webhook": [Version::current(1)];
}

#[cfg(test)]
fn replay<R: Record + serde::Serialize + serde::de::DeserializeOwned + std::fmt::Debug>() {
    use crate::codec::{decode, encode};

    for (number, version) in (1..).zip(R::VERSIONS) {
        let name = format!("{}, version {number}", R::NAME);
        assert!(version.since() <= crate::LEVEL, "{name} needs a format version that this program lacks");
        let write = |record: &R| encode(record, version.since());
        mucura_recorded::replay_with("records", &name, &|bytes| decode(bytes).ok(), &write);
    }
}

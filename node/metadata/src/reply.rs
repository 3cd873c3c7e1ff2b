//! The answers to commands, and the reasons to refuse them.

use mucura_types::{BucketId, DriveId, NodeId, Order, SessionId, TableId, Timestamp, UserId};
use serde::{Deserialize, Serialize};

use crate::placement::{BACKENDS_MAX, CLASSES_MAX};
use crate::record::{Checksum, ETag, VersionId};
use crate::usage::Excess;

/// The answer to a command.
pub type Outcome = Result<Reply, Rejection>;

/// The wire form of what an accepted command returns. Callers get the command's [`crate::ReplyType`] instead.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    Done,
    Node(NodeId),
    Drive(DriveId),
    Table(TableId),
    Session(SessionId),
    User(UserId),
    Bucket(BucketId),
    /// A version was stored.
    Stored {
        order: Order,
        modified: Timestamp,
        /// Whether clients know the version as `null`.
        null: bool,
    },
    /// An object or version was deleted, or was not there.
    Deleted {
        existed: bool,
        /// The version that was deleted, or the delete marker that was made.
        version: Option<VersionId>,
        /// Whether `version` is a delete marker.
        marker: bool,
    },
    /// A version was changed.
    Changed {
        version: VersionId,
    },
    /// An upload became a version.
    Completed {
        order: Order,
        modified: Timestamp,
        null: bool,
        etag: ETag,
        checksum: Option<Checksum>,
    },
    /// A part of the work was done. The same command must be sent again for the rest.
    More,
    /// A page of a folder was renamed.
    Renamed {
        is_complete: bool,
        left: u64,
    },
}

/// Why a command was rejected. It has then changed nothing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Rejection {
    /// The site was set up before.
    #[error("the site is already set up")]
    AlreadyInitialised,
    /// The site has not been set up.
    #[error("the site has not been set up")]
    NotInitialised,
    /// The session was ended: its gateway must open another.
    #[error("the session has ended")]
    SessionEnded,
    /// The command is so old that its answer is no longer stored.
    #[error("the command's sequence number is too old for its session")]
    SequenceForgotten,
    /// Drives or tables changed since the write began.
    #[error("the topology is at epoch {current}")]
    StaleEpoch {
        /// The present epoch.
        current: u64,
    },
    #[error("the node's program is too old: the site is at format version {level}")]
    TooOld {
        /// The level of the site.
        level: u32,
    },
    #[error("no such node")]
    NoSuchNode,
    #[error("the site has no other node")]
    LastNode,
    /// The node came with another metadata store than it had: it has lost its metadata.
    #[error("the node is registered with another metadata store")]
    WrongStore,
    /// The node came with another key than it had: it is another machine that knows the node's store id.
    #[error("the node is known with another key")]
    WrongKey,
    #[error("no such drive")]
    NoSuchDrive,
    #[error("no drive would be left for new data")]
    LastDrive,
    #[error("drive {drive} still receives new data: drain it first")]
    DriveInUse { drive: DriveId },
    #[error("no such chunk")]
    NoSuchChunk,
    #[error("no such user")]
    NoSuchUser,
    /// The name is taken.
    #[error("a user of that name already exists")]
    UserExists,
    /// The sender must draw another id.
    #[error("the user's ID is taken or belongs to another site")]
    UserIdUnusable,
    /// The user owns buckets.
    #[error("the user owns buckets: delete them first")]
    UserOwnsBuckets,
    #[error("no such access key")]
    NoSuchAccessKey,
    /// The access key is taken.
    #[error("this access key already exists")]
    AccessKeyExists,
    #[error("no such bucket")]
    NoSuchBucket,
    /// The name is taken.
    #[error("a bucket of that name already exists")]
    BucketExists {
        /// Whether the sender owns the bucket that has the name.
        by_you: bool,
    },
    /// The bucket holds objects.
    #[error("the bucket is not empty")]
    BucketNotEmpty,
    /// The user has as many buckets as a user may have.
    #[error("too many buckets")]
    TooManyBuckets,
    #[error("no such key")]
    NoSuchKey,
    #[error("no such version")]
    NoSuchVersion,
    /// The version is a delete marker, which has no attributes.
    #[error("the version is a delete marker")]
    DeleteMarker {
        /// Whether the request gave the id of the version.
        named: bool,
    },
    /// The version is locked.
    #[error("the version is locked")]
    Locked,
    /// The bucket's versions cannot be locked.
    #[error("Object Lock is not enabled for the bucket")]
    NoObjectLock,
    /// The new setting contradicts another setting of the bucket.
    #[error("the state of the bucket does not allow this request")]
    BucketState,
    /// The bucket's access control list grants something to others.
    #[error("the ACL of the bucket grants permissions to other users")]
    AclNotPrivate,
    /// The bucket does not take access control lists.
    #[error("ACLs are disabled for the bucket")]
    AclsDisabled,
    /// A condition of the request does not hold.
    #[error("a precondition failed")]
    PreconditionFailed,
    #[error("no such upload")]
    NoSuchUpload,
    /// A listed part does not exist, or has another tag.
    #[error("part {number} is missing or does not match")]
    InvalidPart { number: u16 },
    /// The list of parts is not in ascending order.
    #[error("the parts are not in ascending order")]
    InvalidPartOrder,
    /// A part before the last is smaller than 5 MiB.
    #[error("part {number} is too small")]
    PartTooSmall { number: u16, size: u64 },
    /// The object would be larger than an object may be.
    #[error("the object is too large")]
    ObjectTooLarge,
    /// The session in which the body was written has ended, so its shards may be gone.
    #[error("the session of the write has ended")]
    WriteSessionEnded,
    /// The command contradicts itself, which is a bug of its sender.
    #[error("malformed command: {0}")]
    Malformed(MalformedCommand),
    #[error("no such webhook")]
    NoSuchWebhook,
    /// The name is taken.
    #[error("a webhook of that name already exists")]
    WebhookExists,
    /// The command is due to time alone, and the site's clock is not that far.
    #[error("the command is not due yet")]
    NotDue,
    /// The site's clock does not stand at the time that the operator has accepted.
    #[error("the site's time has changed since it was shown: run the command again")]
    OtherTime,
    /// The site has as many webhooks as it may have, or the user as many queues.
    #[error("too many webhooks or queues")]
    TooManyTargets,
    /// Nobody can say which time is right, so an operator cannot accept one.
    #[error("the clocks of the nodes differ: correct the wrong clocks, then accept the time")]
    ClocksDiffer,
    #[error("no such queue or webhook")]
    NoSuchTarget,
    /// The queue or webhook belongs to another user, who does not share it with the owner of the bucket.
    #[error("the buckets of this user may not use the queue or webhook")]
    TargetNotAllowed,
    /// Clients write to the bucket at another site alone.
    #[error("only the site {home} accepts writes to this bucket")]
    WrittenElsewhere {
        /// The name of the site.
        home: String,
    },
    /// Clients write to the bucket at several sites, of which one decides about conditions.
    #[error("only the site {home} accepts conditional writes to this bucket")]
    DecidedElsewhere {
        /// The name of the site.
        home: String,
    },
    /// The bytes of the version have not come from the other site yet.
    #[error("the data of this version has not arrived from the other site yet")]
    BytesElsewhere,
    #[error(
        "several sites accept writes to the bucket, so it may have objects that have not arrived here yet"
    )]
    WrittenAtSites,
    /// The user or bucket is changed at another site alone.
    #[error("only the home site {home} accepts this change")]
    ManagedElsewhere {
        /// The name of the site.
        home: String,
    },
    #[error("the bucket is not replicated to this site")]
    NotShared,
    #[error("the invitation has expired or was already used")]
    NotInvited,
    #[error("no such linked site")]
    NoSuchPeer,
    /// Other sites may hold objects of which this one does not know yet. Until it does, it decides no conditions and
    /// deletes nothing, and no site may leave the bucket.
    #[error("this site was rolled back, and is still recovering the bucket from other sites")]
    BucketRecovers,
    #[error("the home site of the bucket is changing; try again in a few seconds")]
    BucketMoves,
    #[error("buckets are replicated between the two sites ({count}): end their replication first")]
    SharesBuckets { count: usize },
    /// What another site sends does not follow what was taken of it last, or the bucket is being compared with a third
    /// site first.
    #[error("these changes do not follow the last applied changes")]
    OutOfTurn,
    #[error("the versions of the bucket are still being removed")]
    BucketLeaves,
    /// It may be a mistake, so an operator has to look.
    #[error("other sites have deleted or overwritten {emptied} keys within ten minutes")]
    TooManyDeletions { emptied: u64 },
    /// The changes may be allowed by settings that this site does not have yet.
    #[error("the users and settings of the other site have not been applied up to this point")]
    DirectoryMissing,
    /// What another site sends shows it. Before this is noted, what is missing here would count as removed.
    #[error("this site was rolled back to an earlier state: it does not know its own change {seen}")]
    SetBack { seen: u64 },
    #[error("the bucket is a detached, read-only copy of a bucket of another site")]
    Detached,
    /// Only a copy that is no longer replicated can be removed.
    #[error("the bucket is not a detached copy")]
    NotDetached,
    #[error("no other site replicates this bucket to this site")]
    NotIncoming,
    /// The write would pass a quota.
    #[error("{0}")]
    QuotaExceeded(Box<Excess>),
    #[error("no such back end")]
    NoSuchBackend,
    #[error("a back end of that name already exists")]
    BackendExists,
    #[error("a site can have at most {} back ends and {} placed classes", BACKENDS_MAX, CLASSES_MAX)]
    TooManyPlaces,
    #[error("the storage class {class} still uses the back end: drain the back end first")]
    BackendHasClass { class: String },
    #[error("the back end still holds {blobs} blobs: drain it, and wait until deleted data has expired")]
    BackendHasBlobs { blobs: u64 },
    #[error("the back end was given up: claim it again first")]
    BackendGivenUp,
    #[error("the pool {pool} would have no drive for new data")]
    EmptyPool { pool: String },
    /// Clients can read such a bucket, but not change it.
    #[error("the bucket is being imported, and is read-only until `mucuractl import finish`")]
    Importing,
    /// The import was finished or cancelled, or another pass has begun.
    #[error("the bucket is not being imported, or another pass has begun")]
    NotImporting,
    #[error("the bucket is being imported from {url}: cancel that import first")]
    OtherSource { url: String },
    #[error("the import cannot be finished: its pass is still running, or a problem blocks it")]
    ImportIncomplete,
    /// The bucket has a trash period, and its trash is not empty.
    #[error("the trash of the bucket is not empty, and would be lost")]
    TrashProtected,
    #[error("the version is locked, has a customer's key or has not arrived yet, so it cannot be renamed")]
    NotRenamable,
    #[error("another rename of this folder, or of one above or below it, is still running")]
    RenameInProgress,
    #[error("too many WebDAV locks: a path can have 16, a user 500 in one bucket, and a bucket 2000")]
    TooManyLocks,
    #[error("this site has yet to apply changes that another site has made at this path; try again later")]
    PathIsChanging,
    #[error("{0}")]
    Keeping(crate::keeping::KeepingRefusal),
}

/// How a command contradicts itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum MalformedCommand {
    #[error("chunks do not add up to the size")]
    ChunkSizes,
    #[error("a chunk names a shard position that its erasure code does not have")]
    ShardPosition,
    #[error("a placement table names drives that do not exist")]
    TableDrives,
    #[error("too many chunks for one command")]
    TooManyChunks,
    #[error(
        "a name, path or URL is empty or longer than 1024 bytes, or a setting is longer than 245760 bytes"
    )]
    TextLength,
    #[error("an inline body is too long")]
    InlineLength,
    #[error("a site cannot have this number")]
    SiteNumber,
    #[error("too many users are listed")]
    TooManyUsers,
    #[error("a part number is out of range")]
    PartNumber,
    #[error("too many versions for one command")]
    TooManyVersions,
    #[error("a version of another site refers to data of this site")]
    ForeignBody,
    #[error("the list of a bucket's sites is unsorted, too long, or lacks the home site")]
    Sites,
}

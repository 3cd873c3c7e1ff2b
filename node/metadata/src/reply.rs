//! The answers to commands, and the reasons to refuse them.

use mucura_types::{BucketId, DriveId, NodeId, Order, SessionId, TableId, Timestamp, UserId};
use serde::{Deserialize, Serialize};

use crate::record::{Checksum, ETag, VersionId};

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
}

/// Why a command was rejected. It has then changed nothing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Rejection {
    /// The site was set up before.
    #[error("the site was set up before")]
    AlreadyInitialised,
    /// The site has not been set up.
    #[error("the site has not been set up")]
    NotInitialised,
    /// The session was ended: its gateway must open another.
    #[error("the session was ended")]
    SessionEnded,
    /// The command is so old that its answer is no longer stored.
    #[error("the command's number lies behind the window of its session")]
    SequenceForgotten,
    /// Drives or tables changed since the write began.
    #[error("the topology is at epoch {current}")]
    StaleEpoch {
        /// The present epoch.
        current: u64,
    },
    #[error("the program of the node is too old: the site is at level {level}")]
    TooOld {
        /// The level of the site.
        level: u32,
    },
    #[error("no such node")]
    NoSuchNode,
    #[error("the site has no other node")]
    LastNode,
    /// The node came with another metadata store than it had: it has lost its metadata.
    #[error("the node is known with another metadata store")]
    WrongStore,
    /// The node came with another key than it had: it is another machine that knows the node's store id.
    #[error("the node is known with another key")]
    WrongKey,
    #[error("no such drive")]
    NoSuchDrive,
    #[error("no drive would be left for new data")]
    LastDrive,
    #[error("new data is still laid out on drive {drive}: have it emptied first")]
    DriveInUse { drive: DriveId },
    #[error("no such chunk")]
    NoSuchChunk,
    #[error("no such user")]
    NoSuchUser,
    /// The name is taken.
    #[error("there is a user of that name")]
    UserExists,
    /// The sender must draw another id.
    #[error("the user's id is taken or belongs to another site")]
    UserIdUnusable,
    /// The user owns buckets.
    #[error("the user owns buckets")]
    UserOwnsBuckets,
    #[error("no such access key")]
    NoSuchAccessKey,
    /// The access key is taken.
    #[error("there is an access key of that name")]
    AccessKeyExists,
    #[error("no such bucket")]
    NoSuchBucket,
    /// The name is taken.
    #[error("there is a bucket of that name")]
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
    #[error("the bucket has no object lock")]
    NoObjectLock,
    /// The new setting contradicts another setting of the bucket.
    #[error("the bucket is not in a state for this")]
    BucketState,
    /// The bucket's access control list grants something to others.
    #[error("the access control list of the bucket grants something to others")]
    AclNotPrivate,
    /// The bucket does not take access control lists.
    #[error("the bucket does not take access control lists")]
    AclsDisabled,
    /// A condition of the request does not hold.
    #[error("a condition does not hold")]
    PreconditionFailed,
    #[error("no such upload")]
    NoSuchUpload,
    /// A listed part does not exist, or has another tag.
    #[error("part {number} is not there or is another")]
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
    #[error("the session of the write was ended")]
    WriteSessionEnded,
    /// The command contradicts itself, which is a bug of its sender.
    #[error("malformed command: {0}")]
    Malformed(MalformedCommand),
    #[error("no such webhook")]
    NoSuchWebhook,
    /// The name is taken.
    #[error("there is a webhook of that name")]
    WebhookExists,
    /// The command is due to time alone, and the site's clock is not that far.
    #[error("the command is not due yet")]
    NotDue,
    /// The site's clock does not stand at the time that the operator has accepted.
    #[error("the site has another time by now")]
    OtherTime,
    /// The site has as many webhooks as it may have, or the user as many queues.
    #[error("too many webhooks or queues")]
    TooManyTargets,
    /// Nobody can say which time is right, so an operator cannot accept one.
    #[error("the clocks of the nodes differ: set those that are wrong, then accept the time")]
    ClocksDiffer,
    #[error("no such queue or webhook")]
    NoSuchTarget,
    /// The queue or webhook belongs to another user, who does not share it with the owner of the bucket.
    #[error("the queue or webhook is not for buckets of this user")]
    TargetNotAllowed,
    /// Clients write to the bucket at another site alone.
    #[error("objects of this bucket are written at the site {home} alone")]
    WrittenElsewhere {
        /// The name of the site.
        home: String,
    },
    /// Clients write to the bucket at several sites, of which one decides about conditions.
    #[error("writes on a condition are decided at the site {home} alone")]
    DecidedElsewhere {
        /// The name of the site.
        home: String,
    },
    /// The bytes of the version have not come from the other site yet.
    #[error("the bytes of this version have not come from the other site yet")]
    BytesElsewhere,
    #[error("the bucket is written at several sites, and may have objects that are not here yet")]
    WrittenAtSites,
    /// The user or bucket is changed at another site alone.
    #[error("this is changed at the site {home} alone")]
    ManagedElsewhere {
        /// The name of the site.
        home: String,
    },
    #[error("the bucket is not shared with this site")]
    NotShared,
    #[error("the invitation is over, or was used already")]
    NotInvited,
    #[error("no such peer")]
    NoSuchPeer,
    /// Other sites may hold objects of which this one does not know yet. Until it does, it decides no conditions, and no site may
    /// leave the bucket.
    #[error("this site was set back, and still gets back what the bucket lacks")]
    BucketRecovers,
    #[error("the bucket is getting another home, which takes seconds")]
    BucketMoves,
    #[error("both sites have buckets in common ({count}): end their replication first")]
    SharesBuckets { count: usize },
    /// What another site sends does not follow what was taken of it last, or the bucket is being compared with a third
    /// site first.
    #[error("this does not follow what was taken last")]
    OutOfTurn,
    #[error("the versions of the bucket are still being removed")]
    BucketLeaves,
    /// It may be a mistake, so an operator has to look.
    #[error("other sites have deleted or overwritten {emptied} keys within ten minutes")]
    TooManyDeletions { emptied: u64 },
    /// The changes may be allowed by settings that this site does not have yet.
    #[error("the users and settings of the other site were not taken so far")]
    DirectoryMissing,
    /// What another site sends shows it. Before this is noted, what is missing here would count as removed.
    #[error("this site was set back to an old state: it does not know its own change {seen}")]
    SetBack { seen: u64 },
    #[error("the bucket is a detached, read-only copy of a bucket of another site")]
    Detached,
    /// Only a copy that is no longer replicated can be removed.
    #[error("the bucket is not a detached copy")]
    NotDetached,
    #[error("no other site replicates this bucket to this site")]
    NotIncoming,
}

/// How a command contradicts itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum MalformedCommand {
    #[error("chunks do not add up to the size")]
    ChunkSizes,
    #[error("a chunk names a shard position that its profile does not have")]
    ShardPosition,
    #[error("a table names drives that are not there")]
    TableDrives,
    #[error("more chunks than one command moves")]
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
    #[error("a part number is out of bounds")]
    PartNumber,
    #[error("more versions than one command compares")]
    TooManyVersions,
    #[error("a version of another site names bytes of this one")]
    ForeignBody,
    #[error("the sites of a bucket are not in order, too many, or lack its home")]
    Sites,
}

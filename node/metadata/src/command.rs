//! Everything that the state machine can be asked to do.

mod rebuild;
mod sites;

use bytes::Bytes;
use mucura_types::{
    Adler32, BodySums, BucketId, ChunkId, DriveId, LegalHold, NodeId, Order, PlacementTable, SessionId,
    SiteId, StoreId, TableId, Timestamp, UserId, WriteId,
};
use serde::{Deserialize, Serialize};

use crate::record::{
    Acl, Attributes, BucketDocument, Checksum, ChecksumAlgorithm, ChecksumType, ChunkRecord,
    DefaultRetention, ETag, EventTarget, Exchanged, GarbageItem, NewSiteKey, NodeLabel, NodeRecord,
    NotificationRule, OtherUsers, Ownership, PeerRecord, PublicAccessBlock, Replication, Retention,
    RootKeyRecord, Scope, Seal, TargetUsers, TrashPlace, VersionId, VersionPlace, Versioning,
};

pub use rebuild::{FoundPlaces, NewPlaces, SearchStage};
pub use sites::{
    DirectoryChanges, DirectoryRange, LinkEnd, SentPage, SiteChanges, TakeBack, TakeBody, TakeChanges,
    TakeDirectory, TakePage, TakenPart,
};

/// A command to the state machine.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Command {
    /// Sets up the site. This can be done only once.
    InitSite(SiteSeed),
    /// Gives a number to a node that joins. If a node with the same metadata store and the same key has joined
    /// before, gives that node's number again, so that the command may be repeated.
    AddNode { node: NodeRecord },
    /// Notes the present addresses of a node. The first report also fixes its metadata store and its key:
    /// reports with others are refused.
    ReportNode { id: NodeId, node: NodeRecord },
    /// Gives a number to a drive that was formatted. If there is a drive with the same store id, gives that
    /// drive's number again, so that the command may be repeated.
    AddDrive {
        node: NodeId,
        /// The id that the directory got when it was formatted.
        store: StoreId,
        /// The drive's share of the shards, relative to other drives.
        weight: u64,
        /// The path of the directory, to show to operators.
        path: String,
    },
    /// Puts an empty directory in the place of a drive.
    ReplaceDrive {
        drive: DriveId,
        /// The store id of the directory that is replaced.
        replaces: StoreId,
        /// The store id of the new directory.
        store: StoreId,
        /// The path of the new directory, to show to operators.
        path: String,
    },
    /// Adds a placement table.
    SetTable {
        /// Its id must be one more than that of the last table.
        table: PlacementTable,
        /// The last table when this one was computed.
        replaces: Option<TableId>,
        /// Whether new chunks are placed by it from now on. Otherwise it is for old chunks of its profile.
        for_new_chunks: bool,
    },
    /// Opens a session of a gateway.
    OpenSession {
        /// The gateway's node.
        node: NodeId,
        /// Random. By it a repeated command finds the session that it opened before.
        nonce: [u8; 16],
        /// Whether all earlier sessions of the node end, because its process was started anew.
        takes_over: bool,
    },
    /// Ends a session. What was written in it and not yet committed can never be committed.
    EndSession { session: SessionId },
    /// Makes a user with a first access key.
    CreateUser(CreateUser),
    /// Removes a user who owns no buckets, and the user's keys.
    DeleteUser { user: UserId },
    /// Gives a user another access key.
    CreateKey { user: UserId, key: NewKey },
    /// Removes an access key.
    DeleteKey { access_key: String },
    /// Allows or stops the use of an access key.
    SetKeyEnabled { access_key: String, enabled: bool },
    CreateBucket {
        /// Must have been checked by the front end.
        name: String,
        owner: UserId,
        /// The most buckets that the owner may have.
        limit: u32,
        settings: NewBucket,
    },
    /// Removes an empty bucket, and aborts the uploads under way in it.
    DeleteBucket {
        name: String,
        /// The id that the bucket must have, so that a newer bucket of the same name is not removed.
        id: BucketId,
    },
    /// Adds a version of an object. Its body is stored already.
    PutObject(PutObject),
    /// Deletes an object, or one version of it.
    DeleteObject(DeleteObject),
    /// Begins a multipart upload.
    CreateUpload(CreateUpload),
    /// Adds a part to an upload. Its body is stored already.
    PutPart(PutPart),
    /// Makes an object of the parts of an upload.
    CompleteUpload(CompleteUpload),
    /// Ends an upload and discards its parts.
    AbortUpload { bucket: BucketId, key: Bytes, upload: WriteId },
    /// Notes that a shard is now on the drive where the placement table puts it.
    ShardHome {
        chunk: ChunkId,
        position: u8,
        drive: DriveId,
        /// The store id of the directory with the shard. If the drive was replaced meanwhile, the command is
        /// refused.
        store: StoreId,
    },
    /// Forgets the rows of an item of garbage whose shards were removed. If the item is an upload, its parts
    /// become items of garbage themselves. Answers [`crate::Reply::More`] while rows are left.
    ForgetGarbage { item: GarbageItem },
    /// Changes a setting of a bucket.
    ChangeBucket { bucket: BucketId, change: BucketChange },
    /// Changes attributes of a version. Its bytes stay as they are.
    ChangeVersion(ChangeVersion),
    /// Notes how far a background work has come, so that another node can go on from there.
    NoteProgress {
        work: String,
        /// The place that was reached, in the work's own format. An empty place removes the note.
        place: Bytes,
    },
    /// Adds a webhook, which the notification rules of buckets can then name.
    AddWebhook(NewWebhook),
    /// Removes a webhook and the events that wait for it. Answers
    /// [`crate::Reply::More`] while events are left.
    RemoveWebhook { name: String },
    /// Removes events from a queue after their target has taken them over. Answers [`crate::Reply::More`]
    /// while some of them are left.
    DropEvents {
        target: EventTarget,
        /// The number of the last event to remove.
        through: u64,
    },
    /// Wraps the data key of an upload by another key of the site.
    RewrapUpload { bucket: BucketId, key: Bytes, upload: WriteId, rewrap: Rewrap },
    /// Pauses a background work on the whole site, or lets it go on.
    PauseWork { work: String, paused: bool },
    /// Takes a node that will never come back off the books, with its drives and sessions. Its number is
    /// never given again.
    RemoveNode { node: NodeId },
    /// Places chunks by another table of their profile. Their shards stay where they are and are listed as
    /// exceptions, until each is on the drive that the new table gives.
    MoveChunks {
        /// At most [`crate::MOVED_CHUNKS_MAX`]. Those that do not exist any more are passed over.
        chunks: Vec<ChunkId>,
        table: TableId,
    },
    /// Dates an item of garbage anew that the site's clock, since it was set back, has not reached.
    RedateGarbage { item: GarbageItem },
    /// Believes the present time after a jump, so that retentions end and lifecycle rules apply again.
    AcceptClock {
        /// The time that the operator has seen. The command is refused if the site has another one by now.
        seen: Timestamp,
    },
    /// Replaces the list of users besides the owner whose buckets may send events to a queue or a webhook.
    SetTargetUsers { target: EventTarget, others: OtherUsers },
    /// Gives the root user another access key. The one before counts no more.
    ChangeRootKey(RootKeyRecord),
    /// Announces a new site key, so that all nodes get it from each other. Its number must be higher than the last.
    AddSiteKey(NewSiteKey),
    /// Has all nodes seal with the last new site key, which all of them have.
    UseSiteKey(NewSiteKey),
    /// Replaces the certificate authority of the site, and the secret that join tokens are made with.
    ChangeAuthority {
        /// The certificate of the authority that is replaced, PEM.
        replaces: String,
        ca_certificate: String,
        sealed_secrets: Bytes,
    },
    /// Lets another site link itself to this one.
    InviteSite {
        /// The BLAKE3 of the secret that the invitation holds.
        invitation: [u8; 32],
        until: Timestamp,
    },
    /// Links another site with this one.
    LinkPeer {
        site: SiteId,
        peer: PeerRecord,
        /// The invitation that the other site used, which is over with this. None: this site was invited.
        invitation: Option<[u8; 32]>,
        /// Whether the other site took this one for lost, and has managed its users since.
        managed_this: bool,
    },
    /// Removes the changes of this site up to `through` from a feed, though not all other sites have taken them. These
    /// will compare the whole scope. Answers [`crate::Reply::More`] while some are left.
    TrimFeed { scope: Scope, through: u64 },
    /// Takes over changes that another site made in its directory.
    TakeDirectory(TakeDirectory),
    /// Takes over changes that another site made in a bucket.
    TakeChanges(TakeChanges),
    /// Notes that the bytes of a version have come from another site, or one part of them.
    TakeBody(TakeBody),
    /// Compares a part of a bucket with what another site has there, and takes over what is new.
    TakePage(TakePage),
    /// Ends the link with another site. Its users, access keys and buckets are removed here.
    ClosePeer { site: SiteId, end: LinkEnd },
    /// Notes what has changed of a site that is linked with this one.
    NotePeer { site: SiteId, peer: PeerRecord },
    /// Makes this site the home of all buckets that both sites have and whose home is the other one. Answers
    /// [`crate::Reply::More`] while some are left.
    TakeOver { site: SiteId },
    /// Notes that this site and another have all changes of each other.
    NoteInStep {
        site: SiteId,
        /// What the other site has taken of this one so far.
        given: Exchanged,
        /// Whether the other site may not have answered for a while before.
        was_away: bool,
    },
    /// Has the changes that another site makes in a bucket wait, because it deletes so much that it may be a mistake.
    HoldChanges { bucket: BucketId, from: SiteId },
    /// Takes over such changes after all, and does not hold any more until a time.
    ReleaseChanges { bucket: BucketId, until: Timestamp },
    /// Notes that this site was set back to an old state: a peer has seen a change of it that it does not know.
    NoteSetBack { seen: u64 },
    /// Takes over what another site knows of this one's users, access keys and buckets.
    TakeBack(TakeBack),
    /// Notes that a site which was taken for lost has got how its users were managed meanwhile.
    NoteReturned { site: SiteId },
    /// Goes on with what this site has, though it could not get back all that it has lost.
    EndRecovery,
    /// Brings back a version that was removed, if nothing stands at its key.
    RestoreVersion { bucket: BucketId, place: TrashPlace },
    /// Removes versions from the trash for good.
    EmptyTrash { bucket: BucketId, places: Vec<TrashPlace> },
    /// Tells other sites once more of a version that they lack, though they should have it.
    RenewVersion { bucket: BucketId, key: Bytes, order: Order },
    /// Gives a user another name.
    RenameUser { user: UserId, name: String },
    /// Waits no more for the bytes of a version that no site with the bucket has.
    GiveUpBody {
        bucket: BucketId,
        version: VersionPlace,
        /// The other sites that said so. If one more has the bucket by now, the command is refused.
        asked: Vec<SiteId>,
    },
    /// Has drives emptied, or has them take new data again.
    SetLeaving { drives: Vec<DriveId>, leaves: bool },
    /// Takes drives off the books that were emptied. Their numbers are never given again.
    RemoveDrives { drives: Vec<DriveId> },
    /// Begins the site anew with this node, whose metadata is a copy, after all other nodes have lost theirs. These can only
    /// join again under other numbers.
    RebuildSite { id: NodeId, node: NodeRecord },
    /// Notes that a drive is now on this node, with all it holds.
    AdoptDrive {
        drive: DriveId,
        /// The id that the directory got when it was formatted.
        store: StoreId,
        node: NodeId,
        /// The drive's share of the shards, if the site does not know the drive.
        weight: u64,
        /// The path of the directory, to show to operators.
        path: String,
    },
    /// Notes where shards were found when a site was rebuilt.
    PlaceShards(FoundPlaces),
    /// Adds an object that was written before the site was rebuilt, and that its metadata did not know.
    BringBack {
        put: PutObject,
        /// When it was written, by which it is older than what clients wrote since.
        written: Timestamp,
    },
    /// Has drives emptied that have been silent for long, or uses them again that were given up so.
    GiveUpDrives { drives: Vec<DriveId>, given_up: bool },
    /// Notes until when nobody should mind that a node is down. A time that is over ends it.
    SetMaintenance { node: NodeId, until: Timestamp },
    /// Gives a setting of the site a value, or its default again. Who proposes this knows which settings and values there are.
    ChangeSetting { name: String, value: Option<u64> },
    /// Says in which rack nodes stand, or whether they should vote.
    LabelNodes { nodes: Vec<NodeId>, label: NodeLabel },
    /// Gives a drive another share of the shards, as its disk is replaced by one of another size.
    WeighDrive { drive: DriveId, weight: u64 },
}

/// A webhook that is added.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NewWebhook {
    pub name: String,
    pub url: String,
    /// The secret that signs the calls, sealed by the site key.
    pub sealed_secret: Option<Bytes>,
    pub users: TargetUsers,
}

impl Command {
    /// Whether a node may send this command. What a node says of itself, no other may say for it: one could else send the
    /// clients and the shards of the others where it likes.
    pub fn may_come_from(&self, sender: NodeId) -> bool {
        match self {
            Self::ReportNode { id, .. } => *id == sender,
            Self::OpenSession { node, .. } | Self::AddDrive { node, .. } | Self::AdoptDrive { node, .. } => {
                *node == sender
            }
            Self::RebuildSite { id, .. } => *id == sender,
            _ => true,
        }
    }

    /// Whether the command brings more data into the metadata for a client. While the disks are nearly full, such
    /// commands are refused; deletions and the work of the site itself go on.
    pub fn stores_data(&self) -> bool {
        matches!(
            self,
            Self::CreateUser(_)
                | Self::CreateKey { .. }
                | Self::CreateBucket { .. }
                | Self::PutObject(_)
                | Self::BringBack { .. }
                | Self::CreateUpload(_)
                | Self::PutPart(_)
                | Self::CompleteUpload(_)
                | Self::ChangeBucket { .. }
                | Self::ChangeVersion(_)
                | Self::AddWebhook { .. }
        )
    }
}

/// The notification settings of a bucket.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Notification {
    /// The XML document, as clients read it.
    pub text: Bytes,
    /// The rules in that document.
    pub rules: Vec<NotificationRule>,
}

/// A data key of the site, wrapped by another key. The bodies that it encrypts stay as they are.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rewrap {
    /// The wrapped key that must be stored now.
    pub replaces: Bytes,
    /// The wrapped key that takes its place.
    pub wrapped_key: Bytes,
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

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DeleteObject {
    pub bucket: BucketId,
    pub key: Bytes,
    /// The version to delete for good. None: the object is deleted, for which a bucket that keeps versions
    /// adds a delete marker.
    pub version: Option<VersionId>,
    /// The user who deletes, and who will own the delete marker.
    pub by: UserId,
    /// Whether a retention of mode governance is bypassed.
    pub bypass: bool,
    pub condition: DeleteCondition,
}

/// A change of an attribute of a version.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ChangeVersion {
    pub bucket: BucketId,
    pub key: Bytes,
    /// None: the current version.
    pub version: Option<VersionId>,
    /// The place that the version must have, as another version may have got its id.
    pub at: Option<Order>,
    pub change: VersionChange,
}

/// The attribute to change, with its new value.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum VersionChange {
    /// Replaces all tags.
    Tags(Vec<(String, String)>),
    RemoveTags,
    /// The access control list; none: only the owner has access.
    Acl(Option<Acl>),
    /// Until when the version cannot be deleted.
    Retention {
        retention: Option<Retention>,
        /// Whether a retention of mode governance is bypassed.
        bypass: bool,
    },
    /// Whether the version is protected from deletion until further notice.
    LegalHold(LegalHold),
    /// The storage class. Here `None` stands for the standard class.
    StorageClass {
        /// The class that the version must have now.
        from: Option<String>,
        /// Tags that the version must have. It may have others, too.
        tags: Vec<(String, String)>,
        to: Option<String>,
    },
    /// Wraps the version's data key by another key of the site.
    Rewrap(Rewrap),
}

/// What a new site begins with.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SiteSeed {
    pub site: SiteId,
    pub name: String,
    /// The certificate authority's certificate, PEM.
    pub ca_certificate: String,
    /// The secrets of the site, sealed by the site key (see `SiteRecord`).
    pub sealed_secrets: Bytes,
    /// The first nodes. They are numbered in this order, from 1.
    pub nodes: Vec<NodeRecord>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CreateUser {
    /// Drawn at random by the sender; contains the number of the site.
    pub id: UserId,
    pub name: String,
    pub email: String,
    /// The first access key.
    pub key: NewKey,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NewKey {
    /// The public text of the key, drawn at random by the sender.
    pub access_key: String,
    /// The secret key, sealed by the site key.
    pub sealed_secret: Bytes,
}

/// The body of a version or part, which is stored: in the command itself, or in chunks that are durable
/// already.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Written {
    /// The bytes, sealed by the site key.
    Inline(Bytes),
    /// The chunks of a write, in order.
    Chunks {
        write: WriteId,
        chunks: Vec<ChunkRecord>,
        /// The epoch of the site in which the drives were chosen.
        epoch: u64,
    },
}

/// What must hold of the current object for a write to take place.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct WriteCondition {
    /// The object must exist and have one of these tags. An empty list: any tag will do.
    pub if_match: Option<Vec<ETag>>,
    /// The object must not have any of these tags. An empty list: the object must not exist.
    pub if_none_match: Option<Vec<ETag>>,
}

/// What must hold for a deletion to take place. `if_match` does not prevent the deletion of what is not
/// there.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct DeleteCondition {
    /// If the object exists, it must have one of these tags. An empty list: any tag will do.
    pub if_match: Option<Vec<ETag>>,
    /// The place that the newest version of the key must have.
    pub current: Option<Order>,
    /// Whether the key must have no other version.
    pub alone: bool,
    /// The version must exist and have these tags. It may have others, too.
    pub tags: Vec<(String, String)>,
    /// The version must have this place, and must not be the newest of its key.
    pub noncurrent: Option<Noncurrent>,
}

/// A version that is not the newest of its key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Noncurrent {
    pub at: Order,
    /// The place of the next newer version of the key. When that one was written, this version became
    /// noncurrent.
    pub successor: Order,
    /// How many newer versions there must be at least, not counting the newest.
    pub newer: u8,
}

/// A new version of an object.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PutObject {
    pub bucket: BucketId,
    pub key: Bytes,
    pub owner: UserId,
    pub size: u64,
    pub etag: ETag,
    pub checksum: Option<Checksum>,
    pub adler32: Adler32,
    pub attributes: Attributes,
    pub body: Written,
    /// How the stored bytes are encrypted; none: they are not.
    pub seal: Option<Seal>,
    pub condition: WriteCondition,
}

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

/// The parts of an upload that become an object.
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

//! Commands that rebuild a site from a copy of its metadata.

use bytes::Bytes;
use mucura_types::{BucketId, ChunkId, DriveId, NodeId, Order, StoreId, Timestamp, UserId, WriteId};
use serde::{Deserialize, Serialize};

use super::declaration::commands;
use super::{NewCopy, PutObject};
use crate::decide::rebuild;
use crate::hold::{self, HoldCause};
use crate::record::{
    Attributes, FoundObject, FoundShards, NodeRecord, PartRecord, Seal, ShardException, VersionSummary,
};
use crate::reply_type::{Completion, StoredVersion};
use crate::search::{self, Doubt, Finding, FoundUpload, KeyState, ReplicaDetails, ReplicaOf};

commands! {
    pub enum RebuildCommand {
        RebuildSite {
            number: 64, since: 1, reply: (),
            sender: id,
            decide: |c, cx| rebuild::begin(c.id, &c.node, cx.stamps, cx.rows),
        }
        AdoptDrive {
            number: 65, since: 1, reply: DriveId,
            sender: node,
            decide: |c, cx| rebuild::adopt_drive((c.drive, c.store), c.node, c.weight, &c.path, cx.rows),
        }
        PlaceShards {
            number: 66, since: 1, reply: (),
            decide: |c, cx| rebuild::place_shards(&c.0, cx.stamps, cx.rows),
        }
        BringBack {
            number: 67, since: 1, reply: StoredVersion,
            stores_data: true,
            decide: |c, cx| rebuild::bring_back(&c.put, c.written, cx.stamps, cx.rows),
        }
        RecoverVersion {
            number: 106, since: 8, reply: (),
            stores_data: true,
            decide: |c, cx| search::recover_version(c, cx.stamps, cx.rows),
        }
        NoteFindings {
            number: 107, since: 8, reply: (),
            stores_data: true,
            decide: |c, cx| search::note_findings(&c.findings, cx.rows),
        }
        ForgetSearchNotes {
            number: 108, since: 8, reply: Completion,
            decide: |_, cx| search::forget_notes(cx.rows),
        }
        StartHold {
            number: 109, since: 8, reply: (),
            decide: |_, cx| Ok(hold::start(HoldCause::Operator, cx.stamps, cx.rows)?),
        }
        EndHold {
            number: 110, since: 8, reply: (),
            decide: |c, cx| hold::end(c.since, cx.stamps, cx.rows),
        }
        RecoverReplica {
            number: 169, since: 15, reply: (),
            stores_data: true,
            decide: |c, cx| search::recover_replica(c, cx.stamps, cx.rows),
        }
        RecoverTrashEntry {
            number: 170, since: 15, reply: (),
            decide: |c, cx| search::recover_trash_entry(c, cx.stamps, cx.rows),
        }
        RecoverFile {
            number: 132, since: 15, reply: (),
            stores_data: true,
            decide: |c, cx| search::recover_file(c, cx.stamps, cx.rows),
        }
        NoteFoundUpload {
            number: 133, since: 15, reply: (),
            stores_data: true,
            decide: |c, cx| search::note_upload(c, cx.stamps, cx.rows),
        }
        OpenLostAndFound {
            number: 134, since: 15, reply: BucketId,
            decide: |c, cx| search::open_lost_and_found(c, cx.stamps, cx.rows),
        }
    }
}

/// Begins the site anew with this node, whose metadata is a copy, after all other nodes have lost theirs.
/// These can only join again under other numbers.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RebuildSite {
    pub id: NodeId,
    pub node: NodeRecord,
}

/// Notes that a drive is now on this node, with all it holds.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AdoptDrive {
    pub drive: DriveId,
    /// The id that the directory got when it was formatted.
    pub store: StoreId,
    pub node: NodeId,
    /// The drive's share of the shards, if the site does not know the drive.
    pub weight: u64,
    /// The path of the directory, to show to operators.
    pub path: String,
}

/// Notes where shards were found when a site was rebuilt.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PlaceShards(pub FoundPlaces);

/// What releases before format version 8 sent instead of [`RecoverVersion`]. Their logs still hold it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct BringBack {
    pub put: PutObject,
    /// When it was written, by which it is older than what clients wrote since.
    pub written: Timestamp,
}

/// What releases before format version 15 sent instead of [`RecoverFile`]. Their logs still hold it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RecoverVersion {
    pub bucket: BucketId,
    pub key: Bytes,
    /// The write that first stored the body. The command does nothing if the metadata knows it.
    pub body: WriteId,
    pub copy: NewCopy,
    pub summary: VersionSummary,
    pub seal: Option<Seal>,
    pub attributes: Attributes,
    /// When its upload began, but not before that of an earlier version of the key that was found too.
    pub written: Timestamp,
    /// The site's last change when the upload began. Data from before format version 8 does not say.
    pub after: Option<u64>,
}

/// Stores a file that was written before the site was rebuilt, and that its metadata did not know.
/// `PreconditionFailed` means that its claim does not hold.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RecoverFile {
    pub bucket: BucketId,
    pub key: Bytes,
    pub data: FoundData,
    pub summary: VersionSummary,
    pub attributes: Attributes,
    /// These two are as in [`RecoverVersion`].
    pub written: Timestamp,
    pub after: Option<u64>,
    pub claim: KeyClaim,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum FoundData {
    /// `body` is the write that first stored it. The command does nothing if the metadata knows that write.
    Body { body: WriteId, copy: NewCopy, seal: Option<Seal> },
    /// The parts that [`NoteFoundUpload`] has added. `same_key` are the versions that are encrypted with their data key.
    Upload { id: WriteId, same_key: Vec<Order> },
}

impl FoundData {
    pub fn write(&self) -> WriteId {
        match self {
            Self::Body { body: write, .. } | Self::Upload { id: write, .. } => *write,
        }
    }

    pub fn seal(&self) -> Option<Seal> {
        match self {
            Self::Body { seal, .. } => *seal,
            Self::Upload { .. } => None,
        }
    }
}

/// On which condition a found file gets the key.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum KeyClaim {
    /// On none, as with [`RecoverVersion`].
    Unconditional,
    /// It displaces no other file. Shards from before format version 15 do not have the state of their key.
    Uncontested(Option<KeyState>),
    /// A linked site has sent a version with the same data, which proves it complete.
    SameData,
    /// The key is a free one in a lost-and-found bucket. These fields say where the file was uploaded.
    LostAndFound { doubt: Doubt, bucket: BucketId, key: Bytes },
    /// As `Uncontested`, but the file that it has overwritten must be `earlier`, and does not go to the trash.
    KeepingEarlier { state: Option<KeyState>, earlier: Option<OverwrittenFile> },
}

/// A version that a found file replaces, with its new name in a lost-and-found bucket.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct OverwrittenFile {
    pub order: Order,
    pub bucket: BucketId,
    pub key: Bytes,
    /// Its data key, wrapped for the new name.
    pub wrapped_key: Option<Bytes>,
}

/// Adds a found part to its upload or, without a part, notes an upload that the metadata copy has as open.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NoteFoundUpload {
    pub id: WriteId,
    pub upload: FoundUpload,
    pub part: Option<FoundPart>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct FoundPart {
    pub number: u16,
    pub record: PartRecord,
    pub copy: NewCopy,
}

/// Returns the lost-and-found bucket for a file whose shards name this bucket and owner, and creates it if necessary.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct OpenLostAndFound {
    pub bucket: BucketId,
    pub owner: UserId,
}

/// Adds to the report what was found and is not stored.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NoteFindings {
    pub findings: Vec<Finding>,
}

/// Deletes the findings that a new search replaces, or after the hold the evidence that the search used.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ForgetSearchNotes;

/// Starts a hold because an operator asks for it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct StartHold;

/// Ends the hold, unless it has got another cause since it had this date, or a search is running.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct EndHold {
    pub since: Timestamp,
}

/// The places of shards that differ from what the copy of the metadata said.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct FoundPlaces {
    /// At most [`crate::MOVED_CHUNKS_MAX`].
    pub chunks: Vec<NewPlaces>,
    /// Objects that the report names.
    pub objects: Vec<FoundObject>,
    /// All that was found so far.
    pub total: FoundShards,
    pub stage: SearchStage,
}

/// How far the search for shards is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SearchStage {
    /// All drives are compared anew. What was lost or unknown before may be found now.
    Begins,
    GoesOn,
    /// All drives were compared with the metadata.
    Compared,
    /// All newer objects are back that can be. Other drives may still come.
    Whole,
    /// No other drives will come. From format version 8, [`EndHold`] says so.
    Ends,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NewPlaces {
    pub chunk: ChunkId,
    /// The exceptions that the chunk must have, or it stays as it is.
    pub before: Vec<ShardException>,
    pub after: Vec<ShardException>,
}

/// Gives a version of another site the body, or the part, that this site had fetched before it was rebuilt.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RecoverReplica {
    pub bucket: BucketId,
    pub key: Bytes,
    pub of: ReplicaOf,
    pub body: WriteId,
    pub copy: NewCopy,
    /// A new ID for the parts of the version, if this is the first one.
    pub upload: WriteId,
}

/// Lists a version in the trash that another site has written, and that was removed, after the metadata was copied. Sites do not send
/// each other their trash. [`RecoverReplica`] then gives the entry its data.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RecoverTrashEntry {
    pub bucket: BucketId,
    pub key: Bytes,
    pub of: ReplicaOf,
    pub details: ReplicaDetails,
    pub body: WriteId,
}

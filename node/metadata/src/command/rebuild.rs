//! Commands that rebuild a site from a copy of its metadata.

use mucura_types::{ChunkId, DriveId, NodeId, StoreId, Timestamp};
use serde::{Deserialize, Serialize};

use super::PutObject;
use super::declaration::commands;
use crate::decide::rebuild;
use crate::record::{FoundObject, FoundShards, NodeRecord, ShardException};
use crate::reply_type::StoredVersion;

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

/// Adds an object that was written before the site was rebuilt, and that its metadata did not know.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct BringBack {
    pub put: PutObject,
    /// When it was written, by which it is older than what clients wrote since.
    pub written: Timestamp,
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
    /// No other drives will come.
    Ends,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NewPlaces {
    pub chunk: ChunkId,
    /// The exceptions that the chunk must have, or it stays as it is.
    pub before: Vec<ShardException>,
    pub after: Vec<ShardException>,
}

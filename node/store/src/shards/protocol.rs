//! The messages by which nodes write, read and remove shards on each other's drives
//! (`docs/formats/shards.md`), and the other methods of the store.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::time::Duration;

use bytes::Bytes;
use mucura_chunks::{ChunkError, ChunkLayout, ShardHeader, ShardName};
use mucura_types::{BucketId, ChunkId, DriveId, Order, Profile, StoreId, UserId};
use serde::{Deserialize, Serialize};

/// The methods of the store on the mesh.
pub(crate) const METHODS: RangeInclusive<u16> = 0x0200..=0x02ff;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u16)]
pub(crate) enum Method {
    /// Bulk: writes a shard.
    Write = 0x0201,
    /// Bulk: reads a range of a shard.
    Read = 0x0202,
    /// Call: removes shards from a drive.
    Remove = 0x0210,
    /// Call: reports the health of the node's drives.
    Health = 0x0211,
    /// Call: reads the header of a shard.
    Header = 0x0212,
    /// Call: puts an empty directory in the place of a drive.
    ReplaceDrive = 0x0213,
    /// Call: reports the node's metadata log and clock, and whether it can serve clients.
    NodeStatus = 0x0214,
    /// Call: has a background work begin now.
    RunWork = 0x0215,
    /// Call: reports which encryption keys the node has.
    Keys = 0x0216,
    /// Call: reports the state of the node's background works.
    Works = 0x0217,
    /// Call: reports whether another node answers this one.
    Hears = 0x0218,
    /// Call: lists the shards on a drive.
    List = 0x0219,
    /// Call: tells that other drives have taken over shards of a drive.
    Release = 0x0220,
    /// Call: lists the shards that a drive should hold and does not.
    Missing = 0x0221,
    /// Call: tells the node's demand under the limits on traffic.
    Demand = 0x0222,
    /// Call: reports what the node last saw of each back end.
    Backends = 0x0223,
    /// Call: runs the conformance suite against a back end.
    TestBackend = 0x0224,
    /// Call: reports the digest of the metadata at a log index.
    Digest = 0x0225,
    /// Call: reads one hash group of a shard that may be in quarantine.
    Salvage = 0x0226,
}

impl Method {
    pub(crate) fn of(number: u16) -> Option<Self> {
        [
            Self::Write,
            Self::Read,
            Self::Remove,
            Self::Health,
            Self::Header,
            Self::ReplaceDrive,
            Self::NodeStatus,
            Self::RunWork,
            Self::Keys,
            Self::Works,
            Self::Hears,
            Self::List,
            Self::Release,
            Self::Missing,
            Self::Demand,
            Self::Backends,
            Self::TestBackend,
            Self::Digest,
            Self::Salvage,
        ]
        .into_iter()
        .find(|method| *method as u16 == number)
    }
}

/// Why a request about a shard failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub(crate) enum ShardFault {
    #[error("the drive does not hold the shard")]
    NotFound,
    #[error("the shard is corrupt")]
    Corrupt,
    #[error("the drive is full")]
    NoSpace,
    #[error("the drive is out of service")]
    Failed,
    #[error("the node is overloaded")]
    Busy,
    #[error("the node does not have this drive")]
    WrongDrive,
    #[error("the shard already exists")]
    Exists,
    #[error("the request is invalid")]
    Malformed,
    /// The node did not answer. No node sends this: the one that made the request notes it.
    #[error("the node is unreachable")]
    Unreachable,
}

impl From<&ChunkError> for ShardFault {
    fn from(error: &ChunkError) -> Self {
        match error {
            ChunkError::NotFound { .. } => Self::NotFound,
            ChunkError::Exists { .. } => Self::Exists,
            ChunkError::Corrupt { .. } => Self::Corrupt,
            ChunkError::NoSpace { .. } => Self::NoSpace,
            ChunkError::Busy { .. } => Self::Busy,
            ChunkError::Invalid { .. } => Self::Malformed,
            ChunkError::Failed { .. }
            | ChunkError::NotFormatted { .. }
            | ChunkError::WrongDrive { .. }
            | ChunkError::OtherFormat { .. }
            | ChunkError::InUse { .. }
            | ChunkError::Io { .. } => Self::Failed,
        }
    }
}

/// What a node reports of its disks.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct NodeHealth {
    pub(crate) drives: Vec<DriveHealth>,
    /// Whether the disk of its metadata is nearly full.
    pub(crate) metadata_is_short: bool,
    /// The versions whose bytes it gets from other sites.
    pub(crate) fetches: BTreeSet<Order>,
    /// Whether clients read or write object data through it.
    pub(crate) serves_clients: bool,
}

/// A drive, and the id of the directory that it is expected to have. When a drive is replaced, it keeps its
/// number and gets another directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DriveRef {
    pub(crate) drive: DriveId,
    pub(crate) store: StoreId,
}

/// A shard by chunk and position.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct ShardRef {
    pub(crate) chunk: ChunkId,
    pub(crate) position: u8,
}

impl From<ShardName> for ShardRef {
    fn from(name: ShardName) -> Self {
        Self { chunk: name.chunk, position: name.position }
    }
}

impl From<ShardRef> for ShardName {
    fn from(shard: ShardRef) -> Self {
        Self { chunk: shard.chunk, position: shard.position }
    }
}

/// A page of the shards on a drive.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ShardNames {
    pub(crate) shards: Vec<ShardRef>,
    /// The name after which the next page begins; none on the last page.
    pub(crate) next: Option<ShardRef>,
}

/// Announces a shard. Its cells follow, then the end of the stream. The answer is a `Result<(), ShardFault>`,
/// sent when the shard is on stable storage.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct WriteHeader {
    pub(crate) drive: DriveRef,
    pub(crate) shard: ShardRef,
    pub(crate) chunk_len: u64,
    pub(crate) profile: Profile,
    pub(crate) bucket: BucketId,
    pub(crate) owner: UserId,
    pub(crate) key: String,
    /// What else the gateway says of the object ([`crate::body::note::BodyNote`]).
    pub(crate) note: Bytes,
}

impl WriteHeader {
    pub(crate) fn new(drive: DriveRef, header: &ShardHeader) -> Self {
        Self {
            drive,
            shard: header.shard.into(),
            chunk_len: header.layout.len(),
            profile: header.layout.profile(),
            bucket: header.bucket,
            owner: header.owner,
            key: header.key.clone(),
            note: header.note.clone(),
        }
    }

    pub(crate) fn shard_header(&self) -> Result<ShardHeader, ShardFault> {
        let layout = ChunkLayout::new(self.chunk_len, self.profile).map_err(|_| ShardFault::Malformed)?;
        Ok(ShardHeader {
            shard: self.shard.into(),
            layout,
            bucket: self.bucket,
            owner: self.owner,
            key: self.key.clone(),
            note: self.note.clone(),
        })
    }
}

/// Announces the next part of the stream that carries a shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum WritePart {
    /// Cells follow, so many bytes of them.
    Cells { len: u32 },
    /// All cells were sent. The chunk has this length, which may be less than the header announced.
    End { chunk_len: u64 },
}

/// Requests a range of a shard. The answer is a `Result<(), ShardFault>`, then the bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ReadHeader {
    pub(crate) drive: DriveRef,
    pub(crate) shard: ShardRef,
    pub(crate) offset: u64,
    pub(crate) len: u64,
}

/// Requests that shards are removed. Those that do not exist count as removed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RemoveRequest {
    pub(crate) drive: DriveRef,
    pub(crate) shards: Vec<ShardRef>,
}

/// Whether a drive is in service, as its node reports it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum DriveServiceState {
    /// It serves reads and writes.
    Online,
    /// It has no room for more shards and serves only reads.
    Full,
    /// It failed and is out of service.
    Failed,
}

/// The health of a drive, as its node reports it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DriveHealth {
    pub drive: DriveId,
    /// The id of its directory.
    pub store: StoreId,
    pub state: DriveServiceState,
    /// Number of shards on the drive.
    pub shards: u64,
    /// Size of the file system that the drive is on.
    pub bytes_total: u64,
    /// Free bytes of that file system.
    pub bytes_free: u64,
    /// Number of shards that should be on the drive and are known not to be.
    pub missing: u64,
    /// Whether the drive was compared with the metadata since it was opened.
    pub audited: bool,
    /// How long its slowest kind of operation has taken lately, on average; none if the drive was idle.
    pub latency: Option<Duration>,
}

impl DriveHealth {
    /// Moves and the cache leave a twentieth of each drive to clients, but no more than 20 GiB.
    pub(crate) fn has_headroom(&self) -> bool {
        self.bytes_free >= (self.bytes_total / 20).min(20 << 30)
    }
}

/// More about the health of a drive. A list of these follows [`NodeHealth`], where version 0.1.0 ignores it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DriveDetails {
    pub drive: DriveId,
    /// Whether its operations neither finish nor fail.
    pub is_hung: bool,
    /// Whether its inodes run out before its bytes do.
    pub is_limited_by_inodes: bool,
    /// How many inodes its file system has, and how many are free; none if there is no fixed number.
    pub inodes: Option<(u64, u64)>,
}

/// Decodes the response to [`Method::Health`]. Its last list has the drives that are read-only.
pub(crate) fn decode_health(
    bytes: &[u8],
) -> Result<(NodeHealth, Vec<DriveDetails>, Vec<DriveId>), ShardFault> {
    let (health, rest) = postcard::take_from_bytes(bytes).map_err(|_| ShardFault::Malformed)?;
    if rest.is_empty() {
        return Ok((health, Vec::new(), Vec::new()));
    }
    let (details, rest) = postcard::take_from_bytes(rest).map_err(|_| ShardFault::Malformed)?;
    Ok((health, details, if rest.is_empty() { Vec::new() } else { decode(rest)? }))
}

pub(crate) fn encode<T: Serialize>(message: &T) -> Vec<u8> {
    // Serialising plain structs into memory cannot fail: see `metadata::encode`.
    postcard::to_vec(message).unwrap_or_default()
}

pub(crate) fn decode<T: serde::de::DeserializeOwned>(bytes: &[u8]) -> Result<T, ShardFault> {
    postcard::from_bytes(bytes).map_err(|_| ShardFault::Malformed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::body::note::v1::BodyNote;
    use crate::site::drives::ReplaceRequest;
    use crate::site::status::NodeReport;
    use crate::{KeysStatus, WorkStatus};

    #[test]
    fn the_messages_of_version_1_are_understood() {
        mucura_recorded::replay!("store", Postcard: crate::throttling::Report,
            ShardFault, NodeHealth, ShardNames, WriteHeader, WritePart, ReadHeader, RemoveRequest,
            ReplaceRequest, NodeReport, KeysStatus, WorkStatus, BodyNote, DriveDetails,
        );
    }

    #[test]
    fn nodes_with_and_without_drive_details_understand_each_other() {
        let health = NodeHealth {
            drives: Vec::new(),
            metadata_is_short: true,
            fetches: [].into(),
            serves_clients: true,
        };
        let details =
            DriveDetails { drive: DriveId(3), is_hung: true, is_limited_by_inodes: false, inodes: None };
        let (old, new) = (encode(&health), encode(&(&health, vec![details])));
        assert_eq!(encode(&decode::<NodeHealth>(&new).unwrap()), old);
        assert_eq!(decode_health(&old).unwrap().1, []);
        assert_eq!(decode_health(&new).unwrap().1, [details]);
    }
}

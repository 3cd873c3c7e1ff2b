//! The records of the site, its nodes, drives and sessions.

use bytes::Bytes;
use mucura_types::{NodeId, PublicKeyHash, SiteId, StoreId, TableId, Timestamp};
use serde::{Deserialize, Serialize};

use crate::format_version::FIRST_LEVEL;
use crate::reply::Outcome;

/// What the whole site shares.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteRecord {
    /// Its number in the federation.
    pub site: SiteId,
    pub name: String,
    pub created: Timestamp,
    /// Counts the changes of drives and tables. A commit of a write that began in an older epoch is refused.
    pub epoch: u64,
    /// The table that new chunks use; none while there are no drives.
    pub table: Option<TableId>,
    /// The certificate authority's certificate, PEM.
    pub ca_certificate: String,
    /// The secret that join tokens are made with, sealed by the site key.
    pub sealed_secrets: Bytes,
    /// What all nodes understand. It never goes back, as the log may hold what older programs do not know.
    pub level: u32,
}

impl SiteRecord {
    /// The format version that the site has enabled. `level` is 0 until all founding nodes have reported.
    pub(crate) fn format_version(&self) -> u32 {
        self.level.max(FIRST_LEVEL)
    }
}

/// The keys that all nodes share, as far as an operator has changed them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SharedKeysRecord {
    /// The root user's access key. None: the one in the configuration of the nodes.
    pub root: Option<RootKeyRecord>,
    /// The site key that seals. None: the first one, which has the number 0.
    pub site_key: Option<NewSiteKey>,
    /// The last new site key. It seals once all nodes have it.
    pub last_site_key: Option<NewSiteKey>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RootKeyRecord {
    pub access_key: String,
    /// The secret key, sealed by the site key.
    pub sealed_secret: Bytes,
}

/// A site key, which nodes give each other. The metadata has only its fingerprint.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewSiteKey {
    pub number: u32,
    pub fingerprint: String,
}

/// A node. The id is in the row's key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeRecord {
    pub name: String,
    /// The address at which its mesh listens, `host:port`.
    pub mesh: String,
    /// Its S3 endpoint, a URL.
    pub s3: String,
    /// Its admin endpoint, a URL.
    pub admin: String,
    /// The address at which it listens for nodes of other sites, `host:port`. Empty: other sites cannot reach it.
    pub sites: String,
    /// The id of its metadata store. A node that comes with another one has lost its metadata.
    pub store: Option<StoreId>,
    /// The key of its certificate. Only the node that has this key may connect under this number.
    pub key: Option<PublicKeyHash>,
    /// The program that it runs.
    pub software: Software,
}

/// What operators have said about a node. The node's id is in the row's key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeLabels {
    /// Nodes of one rack may fail together. None: the node counts as a rack of its own.
    pub rack: Option<String>,
    pub vote: VotePreference,
}

/// Whether the site should give a node a vote. Nodes are chosen in this order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum VotePreference {
    Prefer,
    #[default]
    Auto,
    /// The node votes only if the site would else have fewer than three voters.
    Avoid,
}

/// A new value for one field of [`NodeLabels`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NodeLabel {
    Rack(Option<String>),
    Vote(VotePreference),
}

impl NodeLabel {
    /// The lowest format version that may carry this variant.
    pub(crate) fn since(&self) -> u32 {
        match self {
            Self::Rack(_) | Self::Vote(_) => 1,
        }
    }
}

/// The program of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Software {
    /// Its version, for people.
    pub version: String,
    /// What it understands: [`crate::LEVEL`] at the time when it was built.
    pub level: u32,
}

/// Another site that shares buckets with this one. Its number is in the row's key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerRecord {
    pub name: String,
    /// The certificates of the authorities that its nodes may be certified by, PEM: two while one is replaced.
    pub ca_certificates: Vec<String>,
    /// Its nodes that other sites can reach, with the addresses for that, `host:port`.
    pub nodes: Vec<(NodeId, String)>,
}

/// A drive. The id is in the row's key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DriveRecord {
    pub node: NodeId,
    /// The id that the directory got when it was formatted. It changes when the drive is replaced.
    pub store: StoreId,
    /// The drive's share of the shards, relative to other drives.
    pub weight: u64,
    /// The path of the directory, to show to operators.
    pub path: String,
    /// The epoch in which it was added or replaced.
    pub epoch: u64,
    /// Whether it is being emptied: new data is laid out without it, and what it holds moves to other drives.
    pub leaves: bool,
    /// Whether the site empties it by itself, because it has been silent for long. It is used again once it answers.
    pub given_up: bool,
}

/// A gateway session. The id is in the row's key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionRecord {
    pub node: NodeId,
    /// By this number a repeated command finds the session that it opened before.
    pub nonce: [u8; 16],
    pub opened: Timestamp,
}

/// The last number given to each kind of thing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CounterRecord {
    pub node: u64,
    pub drive: u32,
    pub table: u32,
    pub session: u64,
    pub user: u64,
    pub bucket: u64,
}

/// The answer that a command of a session got.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct ResultRecord {
    pub sequence: u64,
    pub outcome: Outcome,
}

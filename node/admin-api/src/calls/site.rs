//! Calls about the site as a whole.

use std::time::Duration;

use http::Method;
use mucura_types::{DriveId, NodeId};

use crate::call::{Call, Declaration, Role};
use crate::calls::backends::Backend;
use crate::calls::drives::{self, Drive};
use crate::calls::encryption::{KeyFingerprint, NodeKeys};
use crate::calls::hold::Hold;
use crate::calls::nodes::Vote;
use crate::description::{choice, object};

pub(super) const CALLS: &[Declaration] = &[
    Declaration::of::<GetStatus>(),
    Declaration::of::<GetTraffic>(),
    Declaration::of::<StartScrub>(),
    Declaration::of::<ListUnreadable>(),
];

object! {
    /// Returns the state of the site: its health, capacity, fault tolerance, nodes and drives.
    #[serde(deny_unknown_fields)]
    pub struct GetStatus {}
}

object! {
    /// The state of the site, as the called node knows it.
    pub struct SiteStatus {
        /// The name of the site.
        pub site: String,
        /// The health and the usable capacity of the site; `null` if the node runs a release before 0.4.0.
        #[serde(default)]
        pub summary: Option<Summary>,
        /// The format version of the site. It increases, and enables new features, once all nodes run a newer
        /// release.
        pub level: u32,
        /// The leader of the metadata log; `null` if no leader is known.
        pub leader: Option<NodeId>,
        /// Whether the site's time has jumped by more than a month, so that lifecycle rules and the expiry of
        /// retention periods are suspended until `AcceptClock`.
        pub clock_jumped: bool,
        /// The hold on deletions; `null` if there is none.
        #[serde(default)]
        pub hold: Option<Hold>,
        /// The reachable nodes that have the private key of the site's CA. They are needed to renew
        /// certificates and to admit new nodes. `null` if this is unknown.
        pub authority: Option<Vec<NodeId>>,
        /// The number of degraded chunks: chunks that tolerate fewer lost shards than their erasure code
        /// allows.
        pub stripes_at_risk: u64,
        /// The number of chunks that have too few readable shards.
        pub unreadable_stripes: u64,
        /// The size in bytes of all shards that are still to be rebuilt or moved.
        pub bytes_waiting: u64,
        /// Whether the chunks of a large site are still being counted after a start or a change of drives.
        /// The figures are then the previous ones, but `stripes_at_risk` is at least 1.
        pub counting: bool,
        /// How many further failures the site tolerates.
        pub may_fail: MayFail,
        /// The placement of new data.
        pub placement: Placement,
        /// The undelivered events of bucket notifications.
        pub events: EventTotals,
        /// One sentence for each problem with the replication between sites, such as paused replication or a
        /// site that is out of sync.
        #[serde(default)]
        pub replication: Vec<String>,
        /// The external back ends.
        #[serde(default)]
        pub backends: Vec<Backend>,
        /// All nodes of the site.
        pub nodes: Vec<Node>,
        /// All drives of the site.
        pub drives: Vec<Drive>,
    }
}

choice! {
    /// The health of a site in one word.
    pub enum Health {
        /// All nodes and drives work, no chunk is degraded, and replication has no problem.
        Healthy = "healthy",
        /// The site serves all data, but something needs attention or is being repaired.
        Degraded = "degraded",
        /// The site cannot serve requests, cannot accept writes, or has unreadable data.
        Unavailable = "unavailable",
    }
}

object! {
    /// The health and the usable capacity of a site. They are derived from the other fields of its status.
    pub struct Summary {
        /// The health of the site.
        pub health: Health,
        /// The reasons why the site is not healthy, the most severe first.
        pub reasons: Vec<String>,
        /// The number of degraded chunks, which is the same as `stripes_at_risk`.
        pub degraded_chunks: u64,
        /// The size of the working drives that are not being drained, minus the parity of the erasure code, in
        /// bytes.
        pub usable_bytes: u64,
        /// The free part of `usable_bytes`.
        pub usable_free_bytes: u64,
    }
}

object! {
    /// How many further failures the site tolerates. Nodes and drives that are down already count as lost.
    pub struct MayFail {
        /// The number of nodes that can be lost while all data stays readable; `null` if there is no data.
        pub nodes: Option<u64>,
        /// The number of drives that can be lost while all data stays readable; `null` if there is no data.
        pub drives: Option<u64>,
        /// The number of racks that can be lost while all data stays readable; `null` if no node is in a
        /// rack.
        pub racks: Option<u64>,
        /// The number of voters that can fail while the site keeps its quorum.
        pub voters: u64,
    }
}

object! {
    /// How new data is spread over drives.
    pub struct Placement {
        /// The erasure code of new data, as `k+m`; `null` before the site has drives.
        pub profile: Option<String>,
        /// A counter that increases with every change of drives or placement.
        pub epoch: u64,
        /// Number of placement groups.
        pub groups: u64,
        /// Number of drives that receive new data.
        pub drives: u64,
    }
}

object! {
    /// Events of all queues and webhooks together.
    pub struct EventTotals {
        /// Events that are waiting to be read or delivered.
        pub waiting: u64,
        /// Events that were dropped because a queue was full.
        pub lost: u64,
    }
}

choice! {
    /// Whether a node is reachable from the other nodes.
    pub enum NodeState {
        /// The node is reachable.
        Up = "up",
        /// The node is unreachable.
        Down = "down",
    }
}

object! {
    /// One node of the site.
    pub struct Node {
        /// The number of the node.
        pub id: NodeId,
        /// The name that the node was given when it joined.
        pub name: String,
        /// The node's rack; `null` if none is set.
        pub rack: Option<String>,
        /// The operator's preference for making the node a voter.
        pub vote: Vote,
        /// The version of the node's program at its last start.
        pub version: String,
        /// The highest format version that the node's program supports.
        pub level: u32,
        /// Whether the node is reachable.
        pub state: NodeState,
        /// Address at which other nodes reach this one.
        pub mesh: String,
        /// URL of its S3 endpoint.
        pub s3: String,
        /// URL of its admin API.
        pub admin: String,
        /// Why the node is not ready to serve clients, as its `/health/ready` reports; empty if the node is
        /// ready or unreachable.
        pub obstacles: Vec<String>,
        /// When the node's maintenance ends, in milliseconds since 1970; `null` if it is not in maintenance.
        pub maintenance_until_ms: Option<u64>,
        /// How many milliseconds the node's clock is ahead of the site's time; negative if it is behind;
        /// `null` if this is unknown.
        pub clock_ahead_ms: Option<i64>,
        /// The difference between clocks in milliseconds when no majority agrees on the time.
        pub clock_disputed_ms: u64,
        /// Whether the node's certificate is within its validity period; `null` if the node is unreachable.
        pub certificate_valid: Option<bool>,
        /// The node's copy of the metadata log; `null` if the node is unreachable.
        pub log: Option<NodeLog>,
        /// The node's encryption keys; `null` if the node is unreachable.
        pub encryption: Option<NodeKeys>,
    }
}

object! {
    /// The copy of the metadata log that a node holds. Entries are numbered from 1.
    pub struct NodeLog {
        /// `leader`, `follower`, `candidate`, `learner` (not a voter), or `stopped`.
        pub role: String,
        /// Whether the node is a voter.
        pub voter: bool,
        /// The newest term that the node knows of.
        pub term: u64,
        /// The last entry in the log.
        pub last_log: Option<u64>,
        /// The last entry that is known to be committed.
        pub committed: Option<u64>,
        /// The last entry that the node has applied.
        pub applied: Option<u64>,
        /// The last entry that the newest snapshot covers.
        pub snapshot: Option<u64>,
        /// Size of the log on disk, in bytes.
        pub log_bytes: u64,
        /// Size of the disk that holds the metadata, in bytes; `null` if it cannot be read.
        pub disk_bytes: Option<u64>,
        /// Free space on that disk, in bytes.
        pub disk_free_bytes: Option<u64>,
    }
}

impl Call for GetStatus {
    type Answer = SiteStatus;
    const METHOD: Method = Method::GET;
    const ROLE: Role = Role::Auditor;

    fn example() -> (Self, SiteStatus) {
        let log = NodeLog {
            role: "leader".to_owned(),
            voter: true,
            term: 3,
            last_log: Some(1042),
            committed: Some(1042),
            applied: Some(1042),
            snapshot: None,
            log_bytes: 183_296,
            disk_bytes: Some(107_374_182_400),
            disk_free_bytes: Some(96_636_764_160),
        };
        let key = KeyFingerprint { number: 0, fingerprint: "9f2c61d07ab3e845".to_owned() };
        let node = Node {
            id: NodeId(1),
            name: "node1".to_owned(),
            rack: None,
            vote: Vote::Auto,
            version: "0.1.0".to_owned(),
            level: 1,
            state: NodeState::Up,
            mesh: "10.0.0.1:7400".to_owned(),
            s3: "http://10.0.0.1:9000".to_owned(),
            admin: "https://10.0.0.1:9400".to_owned(),
            obstacles: Vec::new(),
            maintenance_until_ms: None,
            clock_ahead_ms: Some(2),
            clock_disputed_ms: 0,
            certificate_valid: Some(true),
            log: Some(log),
            encryption: Some(NodeKeys { active: 0, keys: vec![key] }),
        };
        let status = SiteStatus {
            site: "physics".to_owned(),
            summary: None,
            level: 1,
            leader: Some(NodeId(1)),
            clock_jumped: false,
            hold: None,
            authority: Some(vec![NodeId(1)]),
            stripes_at_risk: 0,
            unreadable_stripes: 0,
            bytes_waiting: 0,
            counting: false,
            may_fail: MayFail { nodes: Some(0), drives: Some(2), racks: None, voters: 0 },
            placement: Placement { profile: Some("4+2".to_owned()), epoch: 7, groups: 256, drives: 6 },
            events: EventTotals { waiting: 12, lost: 0 },
            replication: Vec::new(),
            backends: Vec::new(),
            nodes: vec![node],
            drives: (1..=6).map(|id| drives::example_drive(DriveId(id))).collect(),
        };
        (Self {}, status.with_summary())
    }
}

object! {
    /// Returns the S3 traffic of the called node since it started.
    #[serde(deny_unknown_fields)]
    pub struct GetTraffic {}
}

object! {
    /// The S3 traffic of a node since it started.
    pub struct Traffic {
        /// The number of completed requests.
        pub requests: u64,
        /// The number of requests that failed with a server error (5xx).
        pub failures: u64,
        /// Bytes received in request bodies.
        pub received_bytes: u64,
        /// Bytes sent in response bodies.
        pub sent_bytes: u64,
        /// The number of requests in progress.
        pub open: u64,
    }
}

impl Call for GetTraffic {
    type Answer = Traffic;
    const METHOD: Method = Method::GET;
    const ROLE: Role = Role::Auditor;

    fn example() -> (Self, Traffic) {
        let (received_bytes, sent_bytes) = (48_318_382_080, 912_680_550_400);
        (Self {}, Traffic { requests: 1_204_331, failures: 2, received_bytes, sent_bytes, open: 17 })
    }
}

object! {
    /// Lists the objects that are unreadable because too many of their shards are lost or unreachable. On a
    /// large site this takes minutes.
    #[serde(deny_unknown_fields)]
    pub struct ListUnreadable {}
}

object! {
    /// The unreadable objects.
    pub struct Unreadable {
        /// The number of unreadable object versions.
        pub count: u64,
        /// The first 1,000 of them, by bucket and key.
        pub objects: Vec<UnreadableObject>,
    }
}

object! {
    /// An unreadable object version.
    pub struct UnreadableObject {
        /// The name of the bucket.
        pub bucket: String,
        /// The key of the object, which may have several versions.
        pub key: String,
        /// Whether this is the newest version of the key.
        pub newest: bool,
        /// Its size in bytes.
        pub bytes: u64,
        /// When it was written, in milliseconds since 1970.
        pub modified_ms: u64,
    }
}

impl Call for ListUnreadable {
    type Answer = Unreadable;
    const METHOD: Method = Method::GET;
    const ROLE: Role = Role::Operator;
    const PATIENCE: Duration = Duration::from_secs(3600);

    fn example() -> (Self, Unreadable) {
        let (bucket, key) = ("runs".to_owned(), "2026/run-0042.root".to_owned());
        let (bytes, modified_ms) = (412_316_860, 1_798_128_000_000);
        let object = UnreadableObject { bucket, key, newest: true, bytes, modified_ms };
        (Self {}, Unreadable { count: 1, objects: vec![object] })
    }
}

object! {
    /// Starts a scrub at full speed: every node reads and verifies all its shards now.
    #[serde(deny_unknown_fields)]
    pub struct StartScrub {}
}

object! {
    /// The nodes that have started a scrub.
    pub struct ScrubStarted {
        /// The numbers of the nodes. Unreachable nodes are not listed.
        pub nodes: Vec<NodeId>,
    }
}

impl Call for StartScrub {
    type Answer = ScrubStarted;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Operator;

    fn example() -> (Self, ScrubStarted) {
        (Self {}, ScrubStarted { nodes: vec![NodeId(1), NodeId(2), NodeId(3)] })
    }
}

//! Calls about the site as a whole.

use std::time::Duration;

use http::Method;
use mucura_types::{DriveId, NodeId};

use crate::call::{Call, Declaration};
use crate::calls::drives::{self, Drive};
use crate::calls::encryption::{KeyFingerprint, NodeKeys};
use crate::calls::nodes::Vote;
use crate::description::{choice, object};

pub(super) const CALLS: &[Declaration] = &[
    Declaration::of::<GetStatus>(),
    Declaration::of::<GetTraffic>(),
    Declaration::of::<StartScrub>(),
    Declaration::of::<ListUnreadable>(),
];

object! {
    /// Gives the state of the site: its nodes and drives, where new data goes, and what is at risk.
    #[serde(deny_unknown_fields)]
    pub struct GetStatus {}
}

object! {
    /// The state of the site, as the node that answers knows it.
    pub struct SiteStatus {
        /// The name of the site.
        pub site: String,
        /// What the programs of all nodes understand. New features are switched on by it, once the last node runs the new version.
        pub level: u32,
        /// The node that leads the metadata log; `null` if none is known.
        pub leader: Option<NodeId>,
        /// Whether the site's time has jumped by more than a month, so that lifecycle rules and the end of
        /// retentions wait for `AcceptClock`.
        pub clock_jumped: bool,
        /// The nodes that can be reached and have the key of the site's certificate authority. The others need them to
        /// renew their certificates and to let machines join. `null` if this is not known now.
        pub authority: Option<Vec<NodeId>>,
        /// Chunks that could not lose as many shards as their profile allows.
        pub stripes_at_risk: u64,
        /// Chunks of which too few shards can be read now.
        pub unreadable_stripes: u64,
        /// The bytes of all shards that are still to be rebuilt or moved.
        pub bytes_waiting: u64,
        /// Whether the stripes of a large site are still being counted after a start or a change of drives. The figures are
        /// then the old ones, but `stripes_at_risk` is at least 1.
        pub counting: bool,
        /// How much more may fail, whatever it is.
        pub may_fail: MayFail,
        /// Where new data goes.
        pub placement: Placement,
        /// Events of buckets that are not delivered yet.
        pub events: EventTotals,
        /// One sentence for each problem with the replication between sites, such as held changes or a site out of sync.
        #[serde(default)]
        pub replication: Vec<String>,
        /// All nodes of the site.
        pub nodes: Vec<Node>,
        /// All drives of the site.
        pub drives: Vec<Drive>,
    }
}

object! {
    /// How much more may fail. What is down now is counted as lost already.
    pub struct MayFail {
        /// Nodes that can be lost while all data stays readable; `null` if there is no data.
        pub nodes: Option<u64>,
        /// Drives that can be lost while all data stays readable; `null` if there is no data.
        pub drives: Option<u64>,
        /// Racks that can be lost while all data stays readable; `null` if no node is in a rack.
        pub racks: Option<u64>,
        /// Nodes with a vote that can fail while the others still have a leader.
        pub voters: u64,
    }
}

object! {
    /// How new data is spread over drives.
    pub struct Placement {
        /// How many data and parity shards a chunk has, as `k+m`; `null` before the site has drives.
        pub profile: Option<String>,
        /// Counts the changes of drives and of placement.
        pub epoch: u64,
        /// Number of placement groups.
        pub groups: u64,
        /// Number of drives that new data goes to.
        pub drives: u64,
    }
}

object! {
    /// Events of all queues and webhooks together.
    pub struct EventTotals {
        /// Events that wait to be read or delivered.
        pub waiting: u64,
        /// Events that were dropped because too many waited.
        pub lost: u64,
    }
}

choice! {
    /// Whether a node answers the others.
    pub enum NodeState {
        /// The node answers.
        Up = "up",
        /// The node does not answer.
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
        /// The rack that it stands in; `null` if operators have named none.
        pub rack: Option<String>,
        /// Whether operators want it to vote.
        pub vote: Vote,
        /// The version of its program, as it was when it last started.
        pub version: String,
        /// What its program understands.
        pub level: u32,
        /// Whether the node answers.
        pub state: NodeState,
        /// Address at which other nodes reach this one.
        pub mesh: String,
        /// URL of its S3 endpoint.
        pub s3: String,
        /// URL of its admin API.
        pub admin: String,
        /// Why the node cannot serve clients now, as its `/health/ready` says; empty if it can, or if it does
        /// not answer.
        pub obstacles: Vec<String>,
        /// Until when an operator said that it may be down, in milliseconds since 1970; `null` if it is not in maintenance.
        pub maintenance_until_ms: Option<u64>,
        /// By how many milliseconds its clock is ahead of the right time; negative if it is behind; `null` if
        /// this is not known.
        pub clock_ahead_ms: Option<i64>,
        /// By how many milliseconds clocks differ of which nobody can say which is right.
        pub clock_disputed_ms: u64,
        /// Whether the certificate by which it connects to other nodes is valid by its dates; `null` if the node
        /// does not answer.
        pub certificate_valid: Option<bool>,
        /// Its copy of the metadata log; `null` if the node does not answer.
        pub log: Option<NodeLog>,
        /// Its encryption keys; `null` if the node does not answer.
        pub encryption: Option<NodeKeys>,
    }
}

object! {
    /// The copy of the metadata log that a node holds. Entries are numbered from 1.
    pub struct NodeLog {
        /// `leader`, `follower`, `candidate`, `learner` (has no vote), or `stopped`.
        pub role: String,
        /// Whether the node has a vote.
        pub voter: bool,
        /// The newest term that the node knows of.
        pub term: u64,
        /// The last entry in the log.
        pub last_log: Option<u64>,
        /// The last entry that a majority is known to hold.
        pub committed: Option<u64>,
        /// The last entry that the node has carried out.
        pub applied: Option<u64>,
        /// The last entry that the newest snapshot covers.
        pub snapshot: Option<u64>,
        /// Size of the log on disk, in bytes.
        pub log_bytes: u64,
        /// Size of the disk that holds the metadata, in bytes; `null` if it cannot be read.
        pub disk_bytes: Option<u64>,
        /// What is free on that disk, in bytes.
        pub disk_free_bytes: Option<u64>,
    }
}

impl Call for GetStatus {
    type Answer = SiteStatus;
    const METHOD: Method = Method::GET;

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
            level: 1,
            leader: Some(NodeId(1)),
            clock_jumped: false,
            authority: Some(vec![NodeId(1)]),
            stripes_at_risk: 0,
            unreadable_stripes: 0,
            bytes_waiting: 0,
            counting: false,
            may_fail: MayFail { nodes: Some(2), drives: Some(2), racks: None, voters: 1 },
            placement: Placement { profile: Some("4+2".to_owned()), epoch: 7, groups: 256, drives: 6 },
            events: EventTotals { waiting: 12, lost: 0 },
            replication: Vec::new(),
            nodes: vec![node],
            drives: vec![drives::example_drive(DriveId(1))],
        };
        (Self {}, status)
    }
}

object! {
    /// Gives what the node that answers has served over S3 since it started.
    #[serde(deny_unknown_fields)]
    pub struct GetTraffic {}
}

object! {
    /// What a node has served over S3 since it started.
    pub struct Traffic {
        /// Requests that were answered.
        pub requests: u64,
        /// Of these, those that were answered with an error of the server (5xx).
        pub failures: u64,
        /// Bytes of the bodies that clients sent.
        pub received_bytes: u64,
        /// Bytes of the bodies that clients got.
        pub sent_bytes: u64,
        /// Requests that are under way.
        pub open: u64,
    }
}

impl Call for GetTraffic {
    type Answer = Traffic;
    const METHOD: Method = Method::GET;

    fn example() -> (Self, Traffic) {
        let (received_bytes, sent_bytes) = (48_318_382_080, 912_680_550_400);
        (Self {}, Traffic { requests: 1_204_331, failures: 2, received_bytes, sent_bytes, open: 17 })
    }
}

object! {
    /// Lists the objects that cannot be read now, because too few of their shards are left or can be reached. On a large site this
    /// takes minutes.
    #[serde(deny_unknown_fields)]
    pub struct ListUnreadable {}
}

object! {
    /// The objects that cannot be read now.
    pub struct Unreadable {
        /// How many versions of objects there are.
        pub count: u64,
        /// The first 1,000 of them, by bucket and key.
        pub objects: Vec<UnreadableObject>,
    }
}

object! {
    /// A version of an object that cannot be read now.
    pub struct UnreadableObject {
        /// The name of the bucket.
        pub bucket: String,
        /// The key of the object, which may have several versions.
        pub key: String,
        /// Whether no newer version has this key.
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
    const PATIENCE: Duration = Duration::from_secs(3600);

    fn example() -> (Self, Unreadable) {
        let (bucket, key) = ("runs".to_owned(), "2026/run-0042.root".to_owned());
        let (bytes, modified_ms) = (412_316_860, 1_798_128_000_000);
        let object = UnreadableObject { bucket, key, newest: true, bytes, modified_ms };
        (Self {}, Unreadable { count: 1, objects: vec![object] })
    }
}

object! {
    /// Has every node read and verify all shards that it holds, now instead of by and by.
    #[serde(deny_unknown_fields)]
    pub struct StartScrub {}
}

object! {
    /// The nodes that are verifying their shards.
    pub struct ScrubStarted {
        /// Numbers of the nodes that began. A node that does not answer is missing here.
        pub nodes: Vec<NodeId>,
    }
}

impl Call for StartScrub {
    type Answer = ScrubStarted;
    const METHOD: Method = Method::POST;

    fn example() -> (Self, ScrubStarted) {
        (Self {}, ScrubStarted { nodes: vec![NodeId(1), NodeId(2), NodeId(3)] })
    }
}

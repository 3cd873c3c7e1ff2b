//! Calls about the nodes of the site.

use std::time::Duration;

use http::Method;
use mucura_types::NodeId;

use crate::call::{Call, Declaration, Role};
use crate::description::{choice, object};

pub(super) const CALLS: &[Declaration] = &[
    Declaration::of::<CreateJoinToken>(),
    Declaration::of::<AdmitNode>(),
    Declaration::of::<TransferLeader>(),
    Declaration::of::<RemoveNode>(),
    Declaration::of::<SetMaintenance>(),
    Declaration::of::<SetRack>(),
    Declaration::of::<SetVote>(),
];

object! {
    /// Creates a token with which one machine can ask to join the site. The machine contacts the called node,
    /// and waits there until it is admitted.
    #[serde(deny_unknown_fields)]
    pub struct CreateJoinToken {
        /// How long the token is valid, in minutes: 1 to 10080 (a week), 60 by default.
        pub minutes: Option<u32>,
        /// The fingerprint of the machine, as `mucura fingerprint` prints it. That machine is then admitted
        /// automatically.
        pub machine: Option<String>,
    }
}

object! {
    /// A token for `mucura join`.
    pub struct JoinToken {
        /// The token. Anyone who has it can ask the site to admit a machine.
        pub token: String,
        /// When the token expires, in milliseconds since 1970.
        pub expires: String,
    }
}

impl Call for CreateJoinToken {
    type Answer = JoinToken;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;

    fn example() -> (Self, JoinToken) {
        let token = "mucura-join-1.AR1b6fx41c3vnbpsO0".to_owned();
        (
            Self { minutes: Some(30), machine: None },
            JoinToken { token, expires: "2026-03-01T12:30:00.000Z".to_owned() },
        )
    }
}

object! {
    /// Admits a waiting machine. Call the node that created the machine's token.
    #[serde(deny_unknown_fields)]
    pub struct AdmitNode {
        /// The machine's name or its fingerprint, as `mucura join` prints them.
        pub machine: String,
    }
}

object! {
    /// A machine that was admitted.
    pub struct NodeAdmitted {
        /// The name that the node will have.
        pub name: String,
        /// The address at which the other nodes will reach it.
        pub mesh: String,
        /// The fingerprint of the machine.
        pub fingerprint: String,
    }
}

impl Call for AdmitNode {
    type Answer = NodeAdmitted;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;

    fn example() -> (Self, NodeAdmitted) {
        let fingerprint = "9b0c6a1f4de27358b1f0a7c2d95e6843".to_owned();
        let (name, mesh) = ("n4".to_owned(), "10.0.0.4:7400".to_owned());
        (Self { machine: name.clone() }, NodeAdmitted { name, mesh, fingerprint })
    }
}

object! {
    /// Transfers the leadership of the metadata log to another node. Call the leader; any other node returns
    /// `NotLeader`.
    #[serde(deny_unknown_fields)]
    pub struct TransferLeader {
        /// The new leader. By default the site chooses one.
        pub to: Option<NodeId>,
    }
}

object! {
    /// The leader after a transfer.
    pub struct Leader {
        /// The number of the node; `null` while none is known.
        pub leader: Option<NodeId>,
    }
}

impl Call for TransferLeader {
    type Answer = Leader;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Operator;

    fn example() -> (Self, Leader) {
        (Self { to: Some(NodeId(2)) }, Leader { leader: Some(NodeId(2)) })
    }
}

object! {
    /// Permanently removes a node. Its number is rejected from then on, and its data is rebuilt on the other
    /// nodes.
    #[serde(deny_unknown_fields)]
    pub struct RemoveNode {
        /// The number of the node.
        pub node: NodeId,
        /// Whether to remove the node even if this loses data. The default is `false`.
        pub accept_loss: Option<bool>,
        /// Whether to remove the node even if it is still running, because its machine was stolen or is no
        /// longer trusted. By default the node must be down.
        pub alive: Option<bool>,
    }
}

object! {
    /// A node that was removed.
    pub struct NodeRemoved {
        /// The number that the node had.
        pub node: NodeId,
        /// The number of chunks that were lost, because the other nodes had too few of their shards.
        pub lost_chunks: u64,
    }
}

impl Call for RemoveNode {
    type Answer = NodeRemoved;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Operator;
    /// The node looks at every chunk of the site first.
    const PATIENCE: Duration = Duration::from_secs(3600);

    fn example() -> (Self, NodeRemoved) {
        (
            Self { node: NodeId(5), accept_loss: None, alive: None },
            NodeRemoved { node: NodeId(5), lost_chunks: 0 },
        )
    }
}

object! {
    /// Puts a node into maintenance: for the given time, its data is not rebuilt elsewhere while it is down.
    #[serde(deny_unknown_fields)]
    pub struct SetMaintenance {
        /// The number of the node.
        pub node: NodeId,
        /// The duration in minutes, at most 43200 (30 days); 0 ends the maintenance.
        pub minutes: u32,
    }
}

object! {
    /// The maintenance state of a node.
    pub struct Maintenance {
        /// The number of the node.
        pub node: NodeId,
        /// When the maintenance ends, in milliseconds since 1970.
        pub until_ms: u64,
    }
}

impl Call for SetMaintenance {
    type Answer = Maintenance;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Operator;

    fn example() -> (Self, Maintenance) {
        let node = NodeId(3);
        (Self { node, minutes: 120 }, Maintenance { node, until_ms: 1_798_128_000_000 })
    }
}

object! {
    /// Assigns nodes to a rack. The site then spreads voters over racks, and also shards if there are enough
    /// racks.
    #[serde(deny_unknown_fields)]
    pub struct SetRack {
        /// The numbers of the nodes.
        pub nodes: Vec<NodeId>,
        /// The name of the rack: up to 32 letters, digits, `.`, `_` and `-`. By default the nodes are in no
        /// rack.
        pub rack: Option<String>,
    }
}

object! {
    /// The nodes whose rack or voter preference was set.
    pub struct NodesLabelled {
        /// The numbers of the nodes.
        pub nodes: Vec<NodeId>,
    }
}

impl Call for SetRack {
    type Answer = NodesLabelled;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Operator;

    fn example() -> (Self, NodesLabelled) {
        let nodes = vec![NodeId(1), NodeId(2)];
        (Self { nodes: nodes.clone(), rack: Some("a1".to_owned()) }, NodesLabelled { nodes })
    }
}

choice! {
    /// The operator's preference for making a node a voter.
    pub enum Vote {
        /// The node is chosen before the others.
        Prefer = "prefer",
        /// The site decides.
        Auto = "auto",
        /// The node is a voter only if the site would otherwise have fewer than three voters.
        Avoid = "avoid",
    }
}

object! {
    /// Overrides the site's choice of voters. The site then changes its voters one at a time.
    #[serde(deny_unknown_fields)]
    pub struct SetVote {
        /// The numbers of the nodes.
        pub nodes: Vec<NodeId>,
        /// The preference for these nodes.
        pub vote: Vote,
    }
}

impl Call for SetVote {
    type Answer = NodesLabelled;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Operator;

    fn example() -> (Self, NodesLabelled) {
        (Self { nodes: vec![NodeId(7)], vote: Vote::Avoid }, NodesLabelled { nodes: vec![NodeId(7)] })
    }
}

//! Calls about the nodes of the site.

use std::time::Duration;

use http::Method;
use mucura_types::NodeId;

use crate::call::{Call, Declaration};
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
    /// Creates a token with which one machine can ask to join the site. It asks the node that answers this call, and
    /// waits there until it is admitted.
    #[serde(deny_unknown_fields)]
    pub struct CreateJoinToken {
        /// How long the token can be used, in minutes: 1 to 10080 (a week), 60 by default.
        pub minutes: Option<u32>,
        /// The fingerprint of the machine, as `mucura fingerprint` prints it. It is then admitted without waiting.
        pub machine: Option<String>,
    }
}

object! {
    /// A token for `mucura join`.
    pub struct JoinToken {
        /// What `mucura join` needs. Whoever has it can ask the site to let a machine in.
        pub token: String,
        /// When the token can no longer be used.
        pub expires: String,
    }
}

impl Call for CreateJoinToken {
    type Answer = JoinToken;
    const METHOD: Method = Method::POST;

    fn example() -> (Self, JoinToken) {
        let token = "mucura-join-1.AR1b6fx41c3vnbpsO0".to_owned();
        (
            Self { minutes: Some(30), machine: None },
            JoinToken { token, expires: "2026-03-01T12:30:00.000Z".to_owned() },
        )
    }
}

object! {
    /// Lets in a machine that waits. Only the node that made its token knows of it.
    #[serde(deny_unknown_fields)]
    pub struct AdmitNode {
        /// The machine's name or its fingerprint, as `mucura join` prints them.
        pub machine: String,
    }
}

object! {
    /// A machine that is let in.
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

    fn example() -> (Self, NodeAdmitted) {
        let fingerprint = "9b0c6a1f4de27358b1f0a7c2d95e6843".to_owned();
        let (name, mesh) = ("n4".to_owned(), "10.0.0.4:7400".to_owned());
        (Self { machine: name.clone() }, NodeAdmitted { name, mesh, fingerprint })
    }
}

object! {
    /// Hands the lead of the metadata log to another node. Only the leader can do this; any other node
    /// answers `NotLeader`.
    #[serde(deny_unknown_fields)]
    pub struct TransferLeader {
        /// The node that is to lead. By default the site chooses one.
        pub to: Option<NodeId>,
    }
}

object! {
    /// The node that leads after a transfer.
    pub struct Leader {
        /// The number of the node; `null` while none is known.
        pub leader: Option<NodeId>,
    }
}

impl Call for TransferLeader {
    type Answer = Leader;
    const METHOD: Method = Method::POST;

    fn example() -> (Self, Leader) {
        (Self { to: Some(NodeId(2)) }, Leader { leader: Some(NodeId(2)) })
    }
}

object! {
    /// Removes a node that will never come back. Its number is refused from then on, and what it held is
    /// rebuilt on the other nodes.
    #[serde(deny_unknown_fields)]
    pub struct RemoveNode {
        /// The number of the node.
        pub node: NodeId,
        /// Whether the node is removed even if data is lost by that. By default it is not.
        pub accept_loss: Option<bool>,
        /// Whether the node is removed even if it answers others, because its machine was stolen or is not trusted any
        /// more. By default it must be down.
        pub alive: Option<bool>,
    }
}

object! {
    /// A node that was removed.
    pub struct NodeRemoved {
        /// The number that the node had.
        pub node: NodeId,
        /// How many chunks were lost, because only this node had enough of their shards.
        pub lost_chunks: u64,
    }
}

impl Call for RemoveNode {
    type Answer = NodeRemoved;
    const METHOD: Method = Method::POST;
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
    /// Has nobody mind for some time that a node is down: its data is not moved to others meanwhile.
    #[serde(deny_unknown_fields)]
    pub struct SetMaintenance {
        /// The number of the node.
        pub node: NodeId,
        /// For how long, in minutes, at most 43200 (30 days); 0 ends it.
        pub minutes: u32,
    }
}

object! {
    /// A node that is in maintenance, or is no more.
    pub struct Maintenance {
        /// The number of the node.
        pub node: NodeId,
        /// Until when, in milliseconds since 1970.
        pub until_ms: u64,
    }
}

impl Call for SetMaintenance {
    type Answer = Maintenance;
    const METHOD: Method = Method::POST;

    fn example() -> (Self, Maintenance) {
        let node = NodeId(3);
        (Self { node, minutes: 120 }, Maintenance { node, until_ms: 1_798_128_000_000 })
    }
}

object! {
    /// Says in which rack nodes stand. The site then spreads voters over racks, and also shards if there are enough racks.
    #[serde(deny_unknown_fields)]
    pub struct SetRack {
        /// The numbers of the nodes.
        pub nodes: Vec<NodeId>,
        /// The name of the rack: up to 32 letters, digits, `.`, `_` and `-`. By default the nodes are in none.
        pub rack: Option<String>,
    }
}

object! {
    /// Nodes whose rack or vote was set.
    pub struct NodesLabelled {
        /// The numbers of the nodes.
        pub nodes: Vec<NodeId>,
    }
}

impl Call for SetRack {
    type Answer = NodesLabelled;
    const METHOD: Method = Method::POST;

    fn example() -> (Self, NodesLabelled) {
        let nodes = vec![NodeId(1), NodeId(2)];
        (Self { nodes: nodes.clone(), rack: Some("a1".to_owned()) }, NodesLabelled { nodes })
    }
}

choice! {
    /// Whether operators want a node to vote.
    pub enum Vote {
        /// The node is chosen before the others.
        Prefer = "prefer",
        /// The site decides.
        Auto = "auto",
        /// The node votes only if the site would else have fewer than three voters.
        Avoid = "avoid",
    }
}

object! {
    /// Overrides the site's choice of voters. It then moves the votes one at a time.
    #[serde(deny_unknown_fields)]
    pub struct SetVote {
        /// The numbers of the nodes.
        pub nodes: Vec<NodeId>,
        /// Whether they should vote.
        pub vote: Vote,
    }
}

impl Call for SetVote {
    type Answer = NodesLabelled;
    const METHOD: Method = Method::POST;

    fn example() -> (Self, NodesLabelled) {
        (Self { nodes: vec![NodeId(7)], vote: Vote::Avoid }, NodesLabelled { nodes: vec![NodeId(7)] })
    }
}

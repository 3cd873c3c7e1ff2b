//! Calls about the clocks of the nodes and the time of the site.

use http::Method;
use mucura_types::NodeId;

use crate::call::{Call, Declaration, Role};
use crate::description::object;

pub(super) const CALLS: &[Declaration] = &[Declaration::of::<GetClocks>(), Declaration::of::<AcceptClock>()];

object! {
    /// Compares the clocks of all nodes. The median time is taken as correct.
    #[serde(deny_unknown_fields)]
    pub struct GetClocks {}
}

object! {
    /// The time of the site and the clocks of its nodes.
    pub struct Clocks {
        /// The current time of the site, in milliseconds since 1970.
        pub now_ms: u64,
        /// Whether this time differs by more than a month from the site's last recorded time, and only one or
        /// two clocks confirm it. Lifecycle rules and the expiry of retention periods are then suspended
        /// until `AcceptClock`.
        pub has_jumped: bool,
        /// The clocks of the reachable nodes.
        pub nodes: Vec<NodeClock>,
    }
}

object! {
    /// The clock of one node.
    pub struct NodeClock {
        /// The number of the node.
        pub node: NodeId,
        /// The name of the node.
        pub name: String,
        /// Whether the clock is accurate enough, within 10 s, for the node to be the leader and to serve
        /// clients.
        pub is_right: bool,
        /// How many milliseconds the clock is ahead of the site's time; negative if it is behind; `null` if
        /// the node has not compared it yet.
        pub ahead_ms: Option<i64>,
        /// The difference between clocks in milliseconds when no majority agrees on the time, as can happen
        /// with two nodes.
        pub disputed_ms: u64,
    }
}

impl Call for GetClocks {
    type Answer = Clocks;
    const METHOD: Method = Method::GET;
    const ROLE: Role = Role::Auditor;

    fn example() -> (Self, Clocks) {
        let clock = |node, ahead_ms: i64| NodeClock {
            node: NodeId(node),
            name: format!("node{node}"),
            is_right: ahead_ms < 10_000,
            ahead_ms: Some(ahead_ms),
            disputed_ms: 0,
        };
        let nodes = vec![clock(1, 0), clock(2, -3), clock(3, 17_280_000_000)];
        (Self {}, Clocks { now_ms: 1_790_000_000_000, has_jumped: false, nodes })
    }
}

object! {
    /// Confirms the site's current time after a clock jump. Lifecycle rules and the expiry of retention
    /// periods then resume.
    #[serde(deny_unknown_fields)]
    pub struct AcceptClock {
        /// The time that the operator has confirmed, in milliseconds since 1970. The call fails if the site's
        /// time has changed too much since, or if the clocks of its nodes differ.
        pub now_ms: u64,
    }
}

object! {
    /// The time that the site has accepted.
    pub struct ClockAccepted {
        /// The time, in milliseconds since 1970.
        pub now_ms: u64,
    }
}

impl Call for AcceptClock {
    type Answer = ClockAccepted;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Operator;

    fn example() -> (Self, ClockAccepted) {
        (Self { now_ms: 1_790_000_000_000 }, ClockAccepted { now_ms: 1_790_000_000_000 })
    }
}

//! Calls about other sites.

use std::time::Duration;

use http::Method;
use mucura_types::NodeId;

use crate::call::{Call, Declaration, Role};
use crate::description::object;

pub(super) const CALLS: &[Declaration] = &[
    Declaration::of::<ListSites>(),
    Declaration::of::<InviteSite>(),
    Declaration::of::<AcceptSite>(),
    Declaration::of::<CloseSite>(),
    Declaration::of::<TakeOverSite>(),
    Declaration::of::<ListReturns>(),
    Declaration::of::<CheckSite>(),
    Declaration::of::<RejoinSites>(),
];

object! {
    /// Lists the linked sites.
    #[serde(deny_unknown_fields)]
    pub struct ListSites {}
}

object! {
    /// The linked sites.
    pub struct Sites {
        /// One entry for each site.
        pub sites: Vec<Site>,
    }
}

object! {
    /// A linked site, as the called node sees it.
    pub struct Site {
        /// The site's number, chosen at random when it was created. Linked sites have different numbers.
        pub number: u16,
        /// The site's name, which commands accept.
        pub name: String,
        /// The number of its nodes that have an address for other sites.
        pub nodes: u64,
        /// The number of its nodes that are connected to the called node.
        pub connected: Vec<NodeId>,
        /// The round-trip time to the nearest of these nodes, in milliseconds; `null` if none is connected.
        pub round_trip_ms: Option<u64>,
        /// The number of buckets that are replicated between the two sites.
        pub buckets: u64,
        /// The changes of this site that the other site does not have yet.
        pub behind: Lag,
        /// When both sites were last in sync, in milliseconds since 1970; `null` if they never were.
        pub in_step: Option<String>,
        /// Whether this site has all users, access keys and settings that the other site replicates.
        pub has_directory: bool,
    }
}

object! {
    /// The changes of this site that another site does not have yet.
    pub struct Lag {
        /// The age of the oldest of these changes in seconds; `null` if it is unknown because a whole bucket
        /// is being synchronised.
        pub seconds: Option<u64>,
        /// The number of changes, counted up to 100,000 for each bucket.
        pub changes: u64,
        /// The bytes of object data that the other site does not have yet.
        pub bytes: u64,
    }
}

impl Call for ListSites {
    type Answer = Sites;
    const METHOD: Method = Method::GET;
    const ROLE: Role = Role::Auditor;

    fn example() -> (Self, Sites) {
        let site = Site {
            number: 31_337,
            name: "beijing".to_owned(),
            nodes: 3,
            connected: vec![NodeId(2)],
            round_trip_ms: Some(251),
            buckets: 4,
            behind: Lag { seconds: Some(3), changes: 12, bytes: 268_435_456 },
            in_step: Some("2026-12-23T19:00:00.000Z".to_owned()),
            has_directory: true,
        };
        (Self {}, Sites { sites: vec![site] })
    }
}

object! {
    /// Creates an invitation with which one other site can link to this site.
    #[serde(deny_unknown_fields)]
    pub struct InviteSite {
        /// How long the invitation is valid, in minutes: 1 to 10080 (a week), 60 by default.
        pub minutes: Option<u32>,
    }
}

object! {
    /// An invitation for another site.
    pub struct Invitation {
        /// The argument for `mucuractl site accept` at the other site. Anyone who has it can link a site.
        pub invitation: String,
        /// When the invitation expires, in milliseconds since 1970.
        pub expires: String,
        /// The SHA-256 of this site's CA certificate, which `mucuractl site accept` shows at the other site.
        pub fingerprint: Option<String>,
    }
}

impl Call for InviteSite {
    type Answer = Invitation;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;

    fn example() -> (Self, Invitation) {
        let invitation = "mucura-site-1.AR1b6fx41c3vnbpsO0".to_owned();
        (
            Self { minutes: Some(30) },
            Invitation {
                invitation,
                expires: "2026-03-01T12:30:00.000Z".to_owned(),
                fingerprint: Some("5f2c".repeat(16)),
            },
        )
    }
}

object! {
    /// Shows which site has created an invitation, and optionally links the two sites.
    #[serde(deny_unknown_fields)]
    pub struct AcceptSite {
        /// The invitation that `mucuractl site invite` printed at the other site.
        pub invitation: String,
        /// Whether to link the sites. By default the other site is only shown.
        pub link: Option<bool>,
    }
}

object! {
    /// The site that has created an invitation.
    pub struct InvitingSite {
        /// The site's number, chosen at random when it was created. Linked sites have different numbers.
        pub number: u16,
        /// The name of the site.
        pub name: String,
        /// The SHA-256 of its CA certificate, which `mucuractl site invite` also prints at that site.
        pub fingerprint: String,
        /// Whether the sites are linked now.
        pub linked: bool,
    }
}

impl Call for AcceptSite {
    type Answer = InvitingSite;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;
    /// The nodes that the invitation names are asked one after another.
    const PATIENCE: Duration = Duration::from_secs(60);

    fn example() -> (Self, InvitingSite) {
        let site = InvitingSite {
            number: 4711,
            name: "lyon".to_owned(),
            fingerprint: "5f2c".repeat(16),
            linked: true,
        };
        (Self { invitation: "mucura-site-1.AR1b6fx41c3vnbpsO0".to_owned(), link: Some(true) }, site)
    }
}

object! {
    /// Ends the link with another site. Its users and access keys become invalid here.
    #[serde(deny_unknown_fields)]
    pub struct CloseSite {
        /// The name or number of the other site.
        pub site: String,
        /// Whether to end the link even if buckets are replicated between the sites. The copies of the other
        /// site's buckets stay here, detached and read-only.
        pub force: Option<bool>,
    }
}

object! {
    /// A site that is no longer linked.
    pub struct ClosedSite {
        /// The site's number, chosen at random when it was created. Linked sites have different numbers.
        pub number: u16,
        /// The name of the site.
        pub name: String,
    }
}

impl Call for CloseSite {
    type Answer = ClosedSite;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;

    fn example() -> (Self, ClosedSite) {
        let name = "beijing".to_owned();
        (Self { site: name.clone(), force: Some(false) }, ClosedSite { number: 31_337, name })
    }
}

object! {
    /// Makes this site the home site of the replicated buckets of an unreachable site, and has it manage that site's accounts.
    #[serde(deny_unknown_fields)]
    pub struct TakeOverSite {
        /// The name or number of the other site.
        pub site: String,
        /// Whether the other site is permanently lost. The link then ends.
        pub lost: Option<bool>,
        /// Whether to continue even if the other site is connected.
        pub force: Option<bool>,
    }
}

object! {
    /// A site whose buckets were taken over.
    pub struct TakenOver {
        /// The site's number, chosen at random when it was created. Linked sites have different numbers.
        pub number: u16,
        /// The name of the site.
        pub name: String,
        /// The number of buckets that were taken over.
        pub buckets: u64,
        /// The name of the site that manages the other site's users and groups now.
        pub steward: Option<String>,
        /// When both sites were last in sync; `null` if they never were. Later changes of the other site may be missing.
        pub in_step: Option<String>,
    }
}

impl Call for TakeOverSite {
    type Answer = TakenOver;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;
    /// The other site is asked whether it answers, and versions whose data is lost are removed.
    const PATIENCE: Duration = Duration::from_secs(60);

    fn example() -> (Self, TakenOver) {
        let name = "beijing".to_owned();
        let request = Self { site: name.clone(), lost: Some(false), force: None };
        (
            request,
            TakenOver {
                number: 31_337,
                name,
                buckets: 12,
                steward: Some("lyon".to_owned()),
                in_step: Some("2026-12-23T19:00:00.000Z".to_owned()),
            },
        )
    }
}

object! {
    /// Lists the resynchronisations with other sites after partitions of over a minute.
    #[serde(deny_unknown_fields)]
    pub struct ListReturns {}
}

object! {
    /// The history of resynchronisations.
    pub struct Returns {
        /// The resynchronisations, newest first.
        pub returns: Vec<Return>,
        /// One sentence for each site that is out of sync now. Its resynchronisation is listed once it is
        /// complete.
        #[serde(default)]
        pub pending: Vec<String>,
    }
}

object! {
    /// One resynchronisation with another site.
    pub struct Return {
        /// The name of the other site.
        pub site: String,
        /// When both sites were last in sync before the partition, in milliseconds since 1970.
        pub from: String,
        /// When both sites were in sync again, in milliseconds since 1970.
        pub until: String,
        /// The changes that this site received.
        pub taken: Exchanged,
        /// The changes that the other site received.
        pub given: Exchanged,
    }
}

object! {
    /// The changes that a site received from another site.
    pub struct Exchanged {
        /// The number of versions received, including delete markers.
        pub versions: u64,
        /// The size of these versions in bytes.
        pub bytes: u64,
        /// The number of versions that were removed because the other site had removed them.
        pub removed: u64,
        /// The number of versions that lost a conflict. `ListConflicts` lists them.
        pub conflicts: u64,
        /// The number of versions that one site had removed but that are kept, because the other site had
        /// changed them concurrently.
        pub kept: u64,
    }
}

impl Call for ListReturns {
    type Answer = Returns;
    const METHOD: Method = Method::GET;
    const ROLE: Role = Role::Auditor;

    fn example() -> (Self, Returns) {
        let taken = Exchanged { versions: 120, bytes: 31_457_280, removed: 7, conflicts: 2, kept: 0 };
        let returned = Return {
            site: "beijing".to_owned(),
            from: "2026-12-23T19:00:00.000Z".to_owned(),
            until: "2026-12-23T20:01:12.000Z".to_owned(),
            given: Exchanged { versions: 64, bytes: 16_777_216, removed: 0, conflicts: 2, kept: 1 },
            taken,
        };
        (Self {}, Returns { returns: vec![returned], pending: Vec::new() })
    }
}

object! {
    /// Tests the WAN link by sending requests to every node of another site, and a test stream to the first ones.
    #[serde(deny_unknown_fields)]
    pub struct CheckSite {
        /// The name or number of the other site.
        pub site: String,
    }
}

object! {
    /// The connections from the called node to the nodes of another site.
    pub struct Lines {
        /// One entry for each node of the other site.
        pub lines: Vec<Line>,
    }
}

object! {
    /// The connection to a node of another site.
    pub struct Line {
        /// The number of the node at its site.
        pub node: NodeId,
        /// The address that the node advertises.
        pub address: String,
        /// The shortest round-trip time in milliseconds; `null` if the node did not respond.
        pub least_ms: Option<u64>,
        /// The longest round-trip time in milliseconds; `null` if the node did not respond.
        pub most_ms: Option<u64>,
        /// The path MTU: the size of the largest datagram that passes, in bytes; `null` if the node is not
        /// connected.
        pub mtu: Option<u16>,
        /// The number of datagrams sent on the current connections.
        pub sent: u64,
        /// The number of these datagrams that were lost.
        pub lost: u64,
        /// The speed of one test stream to the node, in bytes a second; `null` if it was not measured.
        pub bytes_per_s: Option<u64>,
        /// The number of datagrams sent while the speed was measured.
        pub test_sent: Option<u64>,
        /// The number of these datagrams that were lost.
        pub test_lost: Option<u64>,
        /// Why the node did not respond; `null` if it did.
        pub failure: Option<String>,
    }
}

impl Call for CheckSite {
    type Answer = Lines;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Operator;
    /// Each node is asked twenty times, and the speed tests take up to half a minute.
    const PATIENCE: Duration = Duration::from_secs(150);

    fn example() -> (Self, Lines) {
        let line = Line {
            node: NodeId(1),
            address: "n1.beijing.example.org:7500".to_owned(),
            least_ms: Some(250),
            most_ms: Some(263),
            mtu: Some(1452),
            sent: 18_000,
            lost: 21,
            bytes_per_s: Some(23_000_000),
            test_sent: Some(66_000),
            test_lost: Some(310),
            failure: None,
        };
        (Self { site: "beijing".to_owned() }, Lines { lines: vec![line] })
    }
}

object! {
    /// Returns what this site is still recovering from other sites after it was rolled back to an earlier
    /// state. The recovery starts automatically.
    #[serde(deny_unknown_fields)]
    pub struct RejoinSites {
        /// Whether to end the recovery although it is incomplete, because the other sites are lost or were
        /// rolled back too.
        pub alone: Option<bool>,
    }
}

object! {
    /// The parts that are not recovered yet. The lists are empty if there is nothing to recover.
    pub struct Rejoining {
        /// The names of the sites from which users, access keys and settings are still being recovered.
        pub sites: Vec<String>,
        /// The names of the buckets that are still being synchronised with other sites.
        pub buckets: Vec<String>,
    }
}

impl Call for RejoinSites {
    type Answer = Rejoining;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;

    fn example() -> (Self, Rejoining) {
        (Self { alone: Some(false) }, Rejoining { sites: Vec::new(), buckets: vec!["runs".to_owned()] })
    }
}

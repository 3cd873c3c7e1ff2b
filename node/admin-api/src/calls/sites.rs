//! Calls about other sites.

use std::time::Duration;

use http::Method;
use mucura_types::NodeId;

use crate::call::{Call, Declaration};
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
    /// Lists the other sites that this one is linked with.
    #[serde(deny_unknown_fields)]
    pub struct ListSites {}
}

object! {
    /// The other sites that this one is linked with.
    pub struct Sites {
        /// One object for each.
        pub sites: Vec<Site>,
    }
}

object! {
    /// Another site, as the node that answers sees it.
    pub struct Site {
        /// What it drew when it was founded; no two linked sites have the same.
        pub number: u16,
        /// What its operator called it; commands take this name.
        pub name: String,
        /// How many of its nodes can be reached by other sites.
        pub nodes: u64,
        /// Those that are connected with the node that answers.
        pub connected: Vec<NodeId>,
        /// The round trip to the nearest of them, in milliseconds; `null` if none is connected.
        pub round_trip_ms: Option<u64>,
        /// How many buckets both sites have.
        pub buckets: u64,
        /// What the other site lacks of what was changed here in these buckets.
        pub behind: Lag,
        /// When both sites last had all changes of each other; `null`: never so far.
        pub in_step: Option<String>,
        /// Whether this site has all users, access keys and settings that the other one shares.
        pub has_directory: bool,
    }
}

object! {
    /// What another site lacks of this one's changes.
    pub struct Lag {
        /// For how long it has lacked the oldest of them, in seconds; `null` while it compares a bucket, and nobody can say.
        pub seconds: Option<u64>,
        /// How many they are: a hundred thousand for each bucket at most.
        pub changes: u64,
        /// The bytes of objects that it does not have yet.
        pub bytes: u64,
    }
}

impl Call for ListSites {
    type Answer = Sites;
    const METHOD: Method = Method::GET;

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
    /// Makes an invitation, by which one other site can link itself to this one.
    #[serde(deny_unknown_fields)]
    pub struct InviteSite {
        /// How long it can be used, in minutes: 1 to 10080 (a week), 60 by default.
        pub minutes: Option<u32>,
    }
}

object! {
    /// An invitation of another site.
    pub struct Invitation {
        /// What the operator of the other site gives to `mucuractl site accept`. Whoever has it can link a site.
        pub invitation: String,
        /// When it can no longer be used.
        pub expires: String,
        /// The SHA-256 of the certificate of this site's authority, which `mucuractl site accept` shows at the other site.
        pub fingerprint: Option<String>,
    }
}

impl Call for InviteSite {
    type Answer = Invitation;
    const METHOD: Method = Method::POST;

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
    /// Asks which site has made an invitation, and links the two sites if this is wanted.
    #[serde(deny_unknown_fields)]
    pub struct AcceptSite {
        /// What `mucuractl site invite` printed at the other site.
        pub invitation: String,
        /// Whether the sites are linked. By default the other site is only shown.
        pub link: Option<bool>,
    }
}

object! {
    /// The site that has made an invitation.
    pub struct InvitingSite {
        /// What it drew when it was founded; no two linked sites have the same.
        pub number: u16,
        /// What its operator called it.
        pub name: String,
        /// The SHA-256 of the certificate of its authority, which `mucuractl site invite` prints at the other site, too.
        pub fingerprint: String,
        /// Whether the sites are linked now.
        pub linked: bool,
    }
}

impl Call for AcceptSite {
    type Answer = InvitingSite;
    const METHOD: Method = Method::POST;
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
    /// Ends the link with another site. Its users and access keys no longer count here.
    #[serde(deny_unknown_fields)]
    pub struct CloseSite {
        /// The name or number of the other site.
        pub site: String,
        /// Whether the link ends though both sites have buckets in common: the copies of the other site's buckets stay
        /// here, detached and read-only.
        pub force: Option<bool>,
    }
}

object! {
    /// A site that is linked no more.
    pub struct ClosedSite {
        /// What it drew when it was founded; no two linked sites have the same.
        pub number: u16,
        /// What its operator called it.
        pub name: String,
    }
}

impl Call for CloseSite {
    type Answer = ClosedSite;
    const METHOD: Method = Method::POST;

    fn example() -> (Self, ClosedSite) {
        let name = "beijing".to_owned();
        (Self { site: name.clone(), force: Some(false) }, ClosedSite { number: 31_337, name })
    }
}

object! {
    /// Makes this site the home of all buckets that it has of another one, which cannot be reached.
    #[serde(deny_unknown_fields)]
    pub struct TakeOverSite {
        /// The name or number of the other site.
        pub site: String,
        /// Whether the other site will never come back: the link ends, and its users are managed here from now on.
        pub lost: Option<bool>,
        /// Whether to do it though the other site is connected.
        pub force: Option<bool>,
    }
}

object! {
    /// A site whose buckets have their home here by now.
    pub struct TakenOver {
        /// What it drew when it was founded; no two linked sites have the same.
        pub number: u16,
        /// What its operator called it.
        pub name: String,
        /// How many buckets got their home here.
        pub buckets: u64,
        /// When both sites were last in sync; `null` if they never were. Later changes of the other site may be missing.
        pub in_step: Option<String>,
    }
}

impl Call for TakeOverSite {
    type Answer = TakenOver;
    const METHOD: Method = Method::POST;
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
                in_step: Some("2026-12-23T19:00:00.000Z".to_owned()),
            },
        )
    }
}

object! {
    /// Lists what was exchanged with other sites after each time in which they could not be reached for over a minute.
    #[serde(deny_unknown_fields)]
    pub struct ListReturns {}
}

object! {
    /// The returns of other sites.
    pub struct Returns {
        /// One object for each, the latest first.
        pub returns: Vec<Return>,
        /// One sentence for each site that is out of sync now. Its return is listed once it is in sync again.
        #[serde(default)]
        pub pending: Vec<String>,
    }
}

object! {
    /// The return of another site.
    pub struct Return {
        /// The name of the other site.
        pub site: String,
        /// When both sites last had all changes of each other before.
        pub from: String,
        /// When they had them again.
        pub until: String,
        /// What this site took from the other one.
        pub taken: Exchanged,
        /// What the other one took from this site.
        pub given: Exchanged,
    }
}

object! {
    /// What a site took from another one.
    pub struct Exchanged {
        /// How many versions came, delete markers among them.
        pub versions: u64,
        /// The bytes of these.
        pub bytes: u64,
        /// How many versions were removed, because the other site had removed them.
        pub removed: u64,
        /// How many versions were replaced by somebody who had not seen them. `ListConflicts` shows them.
        pub conflicts: u64,
        /// How many versions stay though one site had removed them, because the other had changed them meanwhile.
        pub kept: u64,
    }
}

impl Call for ListReturns {
    type Answer = Returns;
    const METHOD: Method = Method::GET;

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
    /// Asks every node of another site some questions, to see how the line is.
    #[serde(deny_unknown_fields)]
    pub struct CheckSite {
        /// The name or number of the other site.
        pub site: String,
    }
}

object! {
    /// The lines from the node that answers to those of another site.
    pub struct Lines {
        /// One object for each node of the other site.
        pub lines: Vec<Line>,
    }
}

object! {
    /// The line to a node of another site.
    pub struct Line {
        /// The number of the node at its site.
        pub node: NodeId,
        /// Where it is reached, as its site says.
        pub address: String,
        /// The shortest time of an answer, in milliseconds; `null` if there was none.
        pub least_ms: Option<u64>,
        /// The longest time of an answer, in milliseconds; `null` if there was none.
        pub most_ms: Option<u64>,
        /// The longest datagrams that pass, in bytes; `null` if the node is not connected.
        pub mtu: Option<u16>,
        /// How many datagrams were sent on the present connections.
        pub sent: u64,
        /// How many of these were lost.
        pub lost: u64,
        /// Why the node did not answer; `null` if it did.
        pub failure: Option<String>,
    }
}

impl Call for CheckSite {
    type Answer = Lines;
    const METHOD: Method = Method::POST;
    /// Each node is asked twenty times.
    const PATIENCE: Duration = Duration::from_secs(120);

    fn example() -> (Self, Lines) {
        let line = Line {
            node: NodeId(1),
            address: "n1.beijing.example.org:7500".to_owned(),
            least_ms: Some(250),
            most_ms: Some(263),
            mtu: Some(1452),
            sent: 18_000,
            lost: 21,
            failure: None,
        };
        (Self { site: "beijing".to_owned() }, Lines { lines: vec![line] })
    }
}

object! {
    /// Tells what this site still gets back from others, after its disks were set back to an old state. It begins by itself.
    #[serde(deny_unknown_fields)]
    pub struct RejoinSites {
        /// Whether to go on with what is here, though not all came back: the other sites are gone, or were set back too.
        pub alone: Option<bool>,
    }
}

object! {
    /// What has not come back yet. Nothing is listed if the site is whole.
    pub struct Rejoining {
        /// The names of the sites from which users, access keys and settings are still taken back.
        pub sites: Vec<String>,
        /// The names of the buckets that are still compared with other sites.
        pub buckets: Vec<String>,
    }
}

impl Call for RejoinSites {
    type Answer = Rejoining;
    const METHOD: Method = Method::POST;

    fn example() -> (Self, Rejoining) {
        (Self { alone: Some(false) }, Rejoining { sites: Vec::new(), buckets: vec!["runs".to_owned()] })
    }
}

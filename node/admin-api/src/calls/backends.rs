//! Calls about external back ends.

use std::time::Duration;

use http::Method;
use mucura_types::NodeId;

use crate::call::{Call, Declaration, Role};
use crate::calls::placement::MovePlan;
use crate::description::{choice, object};

pub(super) const CALLS: &[Declaration] = &[
    Declaration::of::<ListBackends>(),
    Declaration::of::<AddBackend>(),
    Declaration::of::<UpdateBackend>(),
    Declaration::of::<DrainBackend>(),
    Declaration::of::<RemoveBackend>(),
    Declaration::of::<ClaimBackend>(),
    Declaration::of::<GiveUpBackend>(),
    Declaration::of::<SweepBackend>(),
];

object! {
    /// Lists the back ends, as all nodes see them.
    #[serde(deny_unknown_fields)]
    pub struct ListBackends {}
}

object! {
    /// All back ends of the site.
    pub struct Backends {
        /// The back ends, in the order in which they were added.
        pub backends: Vec<Backend>,
    }
}

choice! {
    /// The state of a back end: the worst that any node has seen.
    pub enum BackendState {
        /// It is read and written.
        Up = "up",
        /// It lacks this site's owner marker, or rejects uploads.
        ReadOnly = "read-only",
        /// At least one node cannot reach it. Its objects get 503 there.
        Down = "down",
        /// An operator has declared it lost.
        GivenUp = "given up",
    }
}

object! {
    /// One back end, without its secret.
    pub struct Backend {
        /// The name of the back end.
        pub name: String,
        /// `directory`, `s3` or `swift`.
        pub kind: String,
        /// Its path or URL.
        pub address: String,
        /// The folder there that has all blobs of this site.
        pub folder: String,
        /// Whether the nodes can read and write it.
        pub state: BackendState,
        /// Why nodes cannot use it.
        pub faults: Vec<BackendFault>,
        /// What is wrong with it although it responds, such as a lifecycle rule that would delete its blobs.
        #[serde(default)]
        pub warnings: Vec<String>,
        /// The storage classes that are stored there.
        pub classes: Vec<String>,
        /// The number of its blobs, including those of deleted objects that are still kept.
        pub blobs: u64,
        /// The bytes of object data in these blobs.
        pub bytes: u64,
        /// The bytes that are queued to go there.
        pub queued_bytes: u64,
        /// Blobs that were missing, corrupt or unreadable when they were last read.
        pub damaged_blobs: u64,
        /// Those of the damaged blobs that count as lost.
        pub lost_blobs: u64,
        /// Blobs without a record that the last scrub left for `SweepBackend`, because they were so many or may hold data.
        pub orphans: u64,
        /// When the scrub last compared its listing with the metadata.
        pub compared: Option<String>,
        /// When the scrub last finished reading all its blobs.
        pub verified: Option<String>,
    }
}

object! {
    /// Why a node cannot use a back end.
    pub struct BackendFault {
        /// The node that has seen the fault.
        pub node: NodeId,
        /// What went wrong when the node last tried.
        pub reason: String,
    }
}

impl Backend {
    fn example() -> Self {
        Self {
            name: "archive".to_owned(),
            kind: "s3".to_owned(),
            address: "https://s3.example.org/mucura".to_owned(),
            folder: "mucura-4711-19b6a2c4f00/archive".to_owned(),
            state: BackendState::Up,
            faults: Vec::new(),
            warnings: Vec::new(),
            classes: vec!["GLACIER".to_owned()],
            blobs: 9000,
            bytes: 250 << 30,
            queued_bytes: 0,
            damaged_blobs: 0,
            lost_blobs: 0,
            orphans: 0,
            compared: Some("2026-03-01T12:00:00.000Z".to_owned()),
            verified: None,
        }
    }
}

impl Call for ListBackends {
    type Answer = Backends;
    const METHOD: Method = Method::GET;
    const ROLE: Role = Role::Auditor;

    fn example() -> (Self, Backends) {
        (Self {}, Backends { backends: vec![Backend::example()] })
    }
}

object! {
    /// Where a back end is. Give exactly one of `directory`, `s3_url` and `swift_auth_url`.
    #[serde(deny_unknown_fields)]
    pub struct BackendAddress {
        /// An absolute path at which every node has mounted the same directory.
        pub directory: Option<String>,
        /// The URL of a bucket, such as `https://s3.example.org/mucura`. `https://*.s3.example.org/mucura` selects
        /// virtual-hosted addressing.
        pub s3_url: Option<String>,
        /// The URL of Keystone, or of Swift's own authentication.
        pub swift_auth_url: Option<String>,
        /// For Swift, the container.
        pub container: Option<String>,
        /// For Swift, the project at Keystone. Without it, Swift's own authentication is used.
        pub project: Option<String>,
        /// For Swift, the domain at Keystone; by default `Default`.
        pub domain: Option<String>,
        /// The region for which S3 requests are signed, by default `us-east-1`; or the region in Keystone's catalogue.
        pub region: Option<String>,
        /// The access key for S3, or the user name for Swift.
        pub access_key: Option<String>,
        /// The secret key for S3, or the password for Swift.
        pub secret_key: Option<String>,
        /// CA certificates in PEM, up to 16 KiB, which are trusted in addition to those of the machines.
        pub ca_certificates: Option<String>,
    }
}

impl BackendAddress {
    fn example() -> Self {
        Self {
            directory: None,
            s3_url: Some("https://s3.example.org/mucura".to_owned()),
            swift_auth_url: None,
            container: None,
            project: None,
            domain: None,
            region: None,
            access_key: Some("the-access-key".to_owned()),
            secret_key: Some("the-secret".to_owned()),
            ca_certificates: None,
        }
    }
}

object! {
    /// Adds a back end, after every node has run the conformance suite against it.
    #[serde(deny_unknown_fields)]
    pub struct AddBackend {
        /// 1 to 32 lower-case letters, digits and `- _`. The name must be unique, and cannot be changed.
        pub name: String,
        /// Where it is.
        pub address: BackendAddress,
    }
}

impl Call for AddBackend {
    type Answer = Backend;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;
    const PATIENCE: Duration = Duration::from_secs(300);

    fn example() -> (Self, Backend) {
        (Self { name: "archive".to_owned(), address: BackendAddress::example() }, Backend::example())
    }
}

object! {
    /// Gives a back end another address or other credentials. Its blobs must be there.
    #[serde(deny_unknown_fields)]
    pub struct UpdateBackend {
        /// The name of the back end.
        pub name: String,
        /// Where it is now.
        pub address: BackendAddress,
        /// Whether a new address is accepted although it lacks some blobs, whose objects then cannot be read.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub accept_missing: Option<bool>,
    }
}

impl Call for UpdateBackend {
    type Answer = Backend;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;
    const PATIENCE: Duration = Duration::from_secs(4 * 3600);

    fn example() -> (Self, Backend) {
        let request =
            Self { name: "archive".to_owned(), address: BackendAddress::example(), accept_missing: None };
        (request, Backend::example())
    }
}

object! {
    /// Returns all classes of a back end to the default pool, and moves its objects.
    #[serde(deny_unknown_fields)]
    pub struct DrainBackend {
        /// The name of the back end.
        pub name: String,
        /// Whether only the plan is returned, and nothing is changed.
        pub dry_run: Option<bool>,
        /// Whether the change is made although the plan has objections.
        pub accept_risk: Option<bool>,
    }
}

impl Call for DrainBackend {
    type Answer = MovePlan;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Operator;
    const PATIENCE: Duration = Duration::from_secs(3600);

    fn example() -> (Self, MovePlan) {
        (Self { name: "archive".to_owned(), dry_run: None, accept_risk: None }, MovePlan::example())
    }
}

object! {
    /// Removes a back end that holds no data, and deletes what interrupted moves have left there.
    #[serde(deny_unknown_fields)]
    pub struct RemoveBackend {
        /// The name of the back end.
        pub name: String,
    }
}

object! {
    /// A back end that was removed.
    pub struct BackendRemoved {
        /// The name of the back end.
        pub name: String,
        /// Why its folder could not be cleaned up.
        pub warning: Option<String>,
    }
}

impl Call for RemoveBackend {
    type Answer = BackendRemoved;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;
    const PATIENCE: Duration = Duration::from_secs(3600);

    fn example() -> (Self, BackendRemoved) {
        (Self { name: "archive".to_owned() }, BackendRemoved { name: "archive".to_owned(), warning: None })
    }
}

object! {
    /// Makes this site the only one that writes and deletes on a back end. This is needed after a metadata
    /// rebuild. It also takes back `GiveUpBackend`.
    #[serde(deny_unknown_fields)]
    pub struct ClaimBackend {
        /// The name of the back end.
        pub name: String,
    }
}

impl Call for ClaimBackend {
    type Answer = Backend;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;
    const PATIENCE: Duration = Duration::from_secs(300);

    fn example() -> (Self, Backend) {
        (Self { name: "archive".to_owned() }, Backend::example())
    }
}

object! {
    /// Declares that a drained back end will not come back. Its objects are fetched from linked sites if possible.
    #[serde(deny_unknown_fields)]
    pub struct GiveUpBackend {
        /// The name of the back end.
        pub name: String,
    }
}

impl Call for GiveUpBackend {
    type Answer = Backend;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;

    fn example() -> (Self, Backend) {
        (
            Self { name: "archive".to_owned() },
            Backend { state: BackendState::GivenUp, classes: Vec::new(), ..Backend::example() },
        )
    }
}

object! {
    /// Deletes the blobs of this site that no metadata record names, whatever their age and number.
    #[serde(deny_unknown_fields)]
    pub struct SweepBackend {
        /// The name of the back end.
        pub name: String,
        /// Whether they are only counted.
        pub dry_run: Option<bool>,
    }
}

object! {
    /// The result of a sweep.
    pub struct BackendSwept {
        /// The number of blobs that were deleted, or would be.
        pub orphans: u64,
        /// The number of blobs without a record that are kept, because they may be the only copy of some data.
        #[serde(default)]
        pub kept: u64,
    }
}

impl Call for SweepBackend {
    type Answer = BackendSwept;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;
    const PATIENCE: Duration = Duration::from_secs(3600);

    fn example() -> (Self, BackendSwept) {
        (Self { name: "archive".to_owned(), dry_run: Some(true) }, BackendSwept { orphans: 3, kept: 0 })
    }
}

//! The call that says what a change of drives, nodes or profile would mean.

use std::time::Duration;

use http::Method;
use mucura_types::{DriveId, NodeId};

use crate::call::{Call, Declaration, Role};
use crate::description::object;

pub(super) const CALLS: &[Declaration] = &[Declaration::of::<PlanChange>()];

object! {
    /// Calculates the effect of one change without making it. Give one field, or both fields that drain.
    #[serde(deny_unknown_fields)]
    pub struct PlanChange {
        /// The drives to drain.
        pub drain_drives: Option<Vec<DriveId>>,
        /// The nodes whose drives are all to be drained.
        pub drain_nodes: Option<Vec<NodeId>>,
        /// A node to remove without draining it.
        pub remove: Option<NodeId>,
        /// The drives to add.
        pub add: Option<NewDrives>,
        /// A new erasure code, as a value of the setting `storage.profile`.
        pub profile: Option<String>,
    }
}

object! {
    /// New drives of one size.
    #[serde(deny_unknown_fields)]
    pub struct NewDrives {
        /// The number of drives, 1 to 255.
        pub drives: u32,
        /// The size of each drive, in bytes.
        pub drive_bytes: u64,
        /// The node that gets the drives; `null` for a new node.
        pub node: Option<NodeId>,
        /// The rack of the new node.
        pub rack: Option<String>,
    }
}

object! {
    /// The effect of a change on the site. It includes data movements that are already pending.
    pub struct Plan {
        /// The number of shards that move.
        pub shards: u64,
        /// The size of these shards in bytes.
        pub bytes: u64,
        /// The most bytes that any one drive reads or writes. This determines the duration.
        pub busiest_bytes: u64,
        /// The fewest shards that any chunk can still lose during the move; `null` if there is no data.
        pub least_spare_shards: Option<u64>,
        /// The drives whose usage increases.
        pub space: Vec<SpaceNeeded>,
        /// The current erasure code of new data, as k+m; `null` if there is none.
        pub profile: Option<String>,
        /// The erasure code of new data afterwards.
        pub profile_after: Option<String>,
        /// The reasons why the change is unsafe; empty if it is safe.
        pub objections: Vec<String>,
    }
}

object! {
    /// The space that a change needs on one drive.
    pub struct SpaceNeeded {
        /// The number of the drive; `null` for one that the change adds.
        pub drive: Option<DriveId>,
        /// The node of the drive; `null` for a drive that the change adds.
        pub node: Option<NodeId>,
        /// The net increase of the drive's usage, in bytes.
        pub bytes: u64,
        /// The drive's free space in bytes; `null` if it is unreachable.
        pub room_bytes: Option<u64>,
    }
}

impl PlanChange {
    /// A request in which the caller still has to name the change.
    pub const NOTHING: Self =
        Self { drain_drives: None, drain_nodes: None, remove: None, add: None, profile: None };
}

impl Call for PlanChange {
    type Answer = Plan;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Auditor;
    /// The node looks at every chunk of the site.
    const PATIENCE: Duration = Duration::from_secs(3600);

    fn example() -> (Self, Plan) {
        let (bytes, room_bytes) = (3_440_193_640_448, Some(9_120_513_376_256));
        let space =
            |drive| SpaceNeeded { drive: Some(DriveId(drive)), node: Some(NodeId(1)), bytes, room_bytes };
        let plan = Plan {
            shards: 210_344,
            bytes: 2 * bytes,
            busiest_bytes: bytes,
            least_spare_shards: Some(3),
            space: vec![space(1), space(2)],
            profile: Some("8+3".to_owned()),
            profile_after: Some("8+3".to_owned()),
            objections: Vec::new(),
        };
        (Self { drain_nodes: Some(vec![NodeId(4)]), ..Self::NOTHING }, plan)
    }
}

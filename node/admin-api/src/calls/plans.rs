//! The call that says what a change of drives, nodes or profile would mean.

use std::time::Duration;

use http::Method;
use mucura_types::{DriveId, NodeId};

use crate::call::{Call, Declaration};
use crate::description::object;

pub(super) const CALLS: &[Declaration] = &[Declaration::of::<PlanChange>()];

object! {
    /// Plans one change, and changes nothing. Give one field, or both of those that drain.
    #[serde(deny_unknown_fields)]
    pub struct PlanChange {
        /// Drives that are emptied.
        pub drain_drives: Option<Vec<DriveId>>,
        /// Nodes all of whose drives are emptied.
        pub drain_nodes: Option<Vec<NodeId>>,
        /// A node that is removed with all that it holds.
        pub remove: Option<NodeId>,
        /// Drives that are added.
        pub add: Option<NewDrives>,
        /// Another value of the setting `storage.profile`.
        pub profile: Option<String>,
    }
}

object! {
    /// Empty drives of one size.
    #[serde(deny_unknown_fields)]
    pub struct NewDrives {
        /// How many there are, 1 to 255.
        pub drives: u32,
        /// The size of each, in bytes.
        pub drive_bytes: u64,
        /// The node that gets them; `null` for a new one.
        pub node: Option<NodeId>,
        /// The rack of the new node.
        pub rack: Option<String>,
    }
}

object! {
    /// What a change means for the site. Moves that are due already are part of it.
    pub struct Plan {
        /// How many shards move.
        pub shards: u64,
        /// How many bytes they have.
        pub bytes: u64,
        /// The most bytes that one drive reads or writes for this. It decides how long it takes.
        pub busiest_bytes: u64,
        /// The fewest shards that any chunk could still lose on the way; `null` if there is no data.
        pub least_spare_shards: Option<u64>,
        /// The drives that get fuller.
        pub space: Vec<SpaceNeeded>,
        /// The erasure code of new data now, as k+m; `null` if there is none.
        pub profile: Option<String>,
        /// The erasure code of new data afterwards.
        pub profile_after: Option<String>,
        /// What speaks against it; empty if it is safe.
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
        /// The bytes that it gets beyond what it gives away.
        pub bytes: u64,
        /// The bytes that it can still take; `null` if it does not answer.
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

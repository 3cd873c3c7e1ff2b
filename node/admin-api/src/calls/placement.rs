//! Calls about drive pools, storage classes and re-encoding.

use std::time::Duration;

use http::Method;
use mucura_types::DriveId;

use crate::call::{Call, Declaration, Role};
use crate::calls::plans::{Plan, PlanChange};
use crate::description::object;

pub(super) const CALLS: &[Declaration] = &[
    Declaration::of::<GetPlacement>(),
    Declaration::of::<SetPool>(),
    Declaration::of::<SetClass>(),
    Declaration::of::<StartReencoding>(),
    Declaration::of::<StopReencoding>(),
];

object! {
    /// Shows the pools, the placed storage classes, and what is being moved.
    #[serde(deny_unknown_fields)]
    pub struct GetPlacement {}
}

object! {
    /// Where the site stores objects.
    pub struct SitePlacement {
        /// The pools, beginning with `default`.
        pub pools: Vec<Pool>,
        /// The classes that an operator has placed. All others use the default pool.
        pub classes: Vec<PlacedClass>,
        /// The erasure code of new data in those other classes, such as `4+2`.
        pub default_code: Option<String>,
        /// What the mover has left to do.
        pub moves: Moves,
    }
}

object! {
    /// A set of drives.
    pub struct Pool {
        /// The name of the pool.
        pub name: String,
        /// The numbers of the drives in the pool.
        pub drives: Vec<DriveId>,
        /// The raw size of the drives that respond.
        pub total_bytes: u64,
        /// The raw free space of the drives that respond.
        pub free_bytes: u64,
    }
}

object! {
    /// Where the objects of a storage class are stored.
    pub struct PlacedClass {
        /// The name of the class.
        pub name: String,
        /// Its pool, if it is on drives.
        pub pool: Option<String>,
        /// Its erasure code, if it is on drives.
        pub code: Option<String>,
        /// The code of its new data, which is narrower while the pool has too few drives.
        pub code_in_use: Option<String>,
        /// Its back end, if it has one.
        pub backend: Option<String>,
        /// Whether locked versions are stored there too.
        pub takes_locked: bool,
    }
}

object! {
    /// The progress of the mover.
    pub struct Moves {
        /// Whether all objects that can be moved are where they belong.
        pub settled: bool,
        /// The lost blobs of back ends that are being drained. Their objects cannot be moved.
        #[serde(default)]
        pub stranded_blobs: u64,
        /// The versions in the queues.
        pub queued_versions: u64,
        /// The bytes that are known to need moving.
        pub left_bytes: u64,
        /// The bytes that needed moving after the last change, at least `left_bytes`.
        pub total_bytes: u64,
        /// The erasure code to which data is being re-encoded.
        pub reencoding: Option<String>,
    }
}

impl Call for GetPlacement {
    type Answer = SitePlacement;
    const METHOD: Method = Method::GET;
    const ROLE: Role = Role::Auditor;

    fn example() -> (Self, SitePlacement) {
        let pool = Pool {
            name: "default".to_owned(),
            drives: (1..=6).map(DriveId).collect(),
            total_bytes: 96 << 40,
            free_bytes: 40 << 40,
        };
        let class = PlacedClass {
            name: "GLACIER".to_owned(),
            pool: None,
            code: None,
            code_in_use: None,
            backend: Some("archive".to_owned()),
            takes_locked: false,
        };
        let moves = Moves {
            settled: false,
            stranded_blobs: 0,
            queued_versions: 120,
            left_bytes: 30 << 30,
            total_bytes: 50 << 30,
            reencoding: None,
        };
        (
            Self {},
            SitePlacement {
                pools: vec![pool],
                classes: vec![class],
                default_code: Some("4+2".to_owned()),
                moves,
            },
        )
    }
}

object! {
    /// Puts drives into a pool. Their shards move to the other drives of their former pool.
    #[serde(deny_unknown_fields)]
    pub struct SetPool {
        /// 1 to 32 lower-case letters, digits and `- _`. The name `default` takes drives out of their pool.
        pub pool: String,
        /// The numbers of the drives that go into the pool.
        pub drives: Vec<DriveId>,
        /// Whether only the plan is returned, and nothing is changed.
        pub dry_run: Option<bool>,
        /// Whether the change is made although the plan has objections.
        pub accept_risk: Option<bool>,
    }
}

impl Call for SetPool {
    type Answer = Plan;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Operator;
    const PATIENCE: Duration = Duration::from_secs(3600);

    fn example() -> (Self, Plan) {
        (
            Self { pool: "ssd".to_owned(), drives: vec![DriveId(7)], dry_run: None, accept_risk: None },
            PlanChange::example().1,
        )
    }
}

object! {
    /// Sets where a storage class is stored, and moves its objects there. Without a pool, a code or a back end,
    /// the class returns to the default pool.
    #[serde(deny_unknown_fields)]
    pub struct SetClass {
        /// A class of AWS, or one that `s3.storage_classes` names.
        pub class: String,
        /// The pool. With only a code, it is `default`.
        pub pool: Option<String>,
        /// The erasure code, such as `4+2`. By default the site chooses one for the pool.
        pub code: Option<String>,
        /// The back end, instead of a pool and a code.
        pub backend: Option<String>,
        /// Whether locked versions go to the back end too, where its administrator could delete them.
        pub allow_locked: Option<bool>,
        /// Whether only the plan is returned, and nothing is changed.
        pub dry_run: Option<bool>,
        /// Whether the change is made although the plan has objections.
        pub accept_risk: Option<bool>,
    }
}

object! {
    /// What has to be moved after a change, including what had to be before.
    pub struct MovePlan {
        /// The places that receive objects.
        pub targets: Vec<MoveTarget>,
        /// What speaks against the change.
        pub objections: Vec<String>,
    }
}

object! {
    /// A place that receives objects.
    pub struct MoveTarget {
        /// The pool, if it is on drives.
        pub pool: Option<String>,
        /// The erasure code, if it is on drives.
        pub code: Option<String>,
        /// The back end, if it is one.
        pub backend: Option<String>,
        /// The number of versions.
        pub versions: u64,
        /// The bytes that have to be moved there.
        pub bytes: u64,
    }
}

impl MovePlan {
    pub(super) fn example() -> Self {
        let target = MoveTarget {
            pool: Some("default".to_owned()),
            code: Some("4+2".to_owned()),
            backend: None,
            versions: 1200,
            bytes: 300 << 30,
        };
        Self { targets: vec![target], objections: Vec::new() }
    }
}

impl Call for SetClass {
    type Answer = MovePlan;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Operator;
    const PATIENCE: Duration = Duration::from_secs(3600);

    fn example() -> (Self, MovePlan) {
        (
            Self {
                class: "STANDARD_IA".to_owned(),
                pool: None,
                code: Some("4+2".to_owned()),
                backend: None,
                allow_locked: None,
                dry_run: Some(true),
                accept_risk: None,
            },
            MovePlan::example(),
        )
    }
}

object! {
    /// Gives the stored data of unplaced classes the erasure code that new data gets.
    #[serde(deny_unknown_fields)]
    pub struct StartReencoding {
        /// Whether only the plan is returned, and nothing is changed.
        pub dry_run: Option<bool>,
        /// Whether the change is made although the plan has objections.
        pub accept_risk: Option<bool>,
    }
}

impl Call for StartReencoding {
    type Answer = MovePlan;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Operator;
    const PATIENCE: Duration = Duration::from_secs(3600);

    fn example() -> (Self, MovePlan) {
        (Self { dry_run: None, accept_risk: None }, MovePlan::example())
    }
}

object! {
    /// Ends a re-encoding. Data that was re-encoded stays so.
    #[serde(deny_unknown_fields)]
    pub struct StopReencoding {}
}

impl Call for StopReencoding {
    type Answer = Moves;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Operator;

    fn example() -> (Self, Moves) {
        (Self {}, GetPlacement::example().1.moves)
    }
}

//! Calls about background work: what the nodes do by themselves.

use http::Method;
use mucura_types::NodeId;

use crate::call::{Call, Declaration, Role};
use crate::description::{choice, object};

pub(super) const CALLS: &[Declaration] = &[
    Declaration::of::<ListWorks>(),
    Declaration::of::<PauseWork>(),
    Declaration::of::<ResumeWork>(),
    Declaration::of::<RunWork>(),
];

object! {
    /// Lists the background jobs of all nodes, such as repair, scrub and lifecycle.
    #[serde(deny_unknown_fields)]
    pub struct ListWorks {}
}

object! {
    /// The background jobs of all nodes.
    pub struct Works {
        /// The jobs, by node and name.
        pub works: Vec<Work>,
        /// The unreachable nodes, whose jobs are not listed.
        pub silent_nodes: Vec<NodeId>,
    }
}

choice! {
    /// The current state of a background job.
    pub enum WorkState {
        /// The job is running, possibly with a rate limit.
        Running = "running",
        /// The job has failed, and will retry after a delay.
        Resting = "resting",
        /// The job has nothing to do now.
        Waiting = "waiting",
        /// An operator has paused the job.
        Paused = "paused",
        /// The job runs only on the leader, which is another node.
        Elsewhere = "elsewhere",
        /// The job runs only once, and has finished.
        Finished = "finished",
    }
}

object! {
    /// One background job of one node.
    pub struct Work {
        /// The name of the job, which is the same on all nodes.
        pub name: String,
        /// The node that runs the job.
        pub node: NodeId,
        /// The current state of the job.
        pub state: WorkState,
        /// The progress of the current or last run; `null` if the job does not count its progress.
        pub progress: Option<WorkProgress>,
        /// When the job last completed a full run, in milliseconds since 1970; `null` if the job never ends,
        /// or if the node does not know.
        pub completed_ms: Option<u64>,
        /// Number of failures since the node started. Each is followed by a retry.
        pub failures: u64,
        /// The last failure since the node started.
        pub last_failure: Option<WorkFailure>,
        /// The job's actions since the node started.
        pub actions: Vec<WorkAction>,
    }
}

object! {
    /// The progress of a background job.
    pub struct WorkProgress {
        /// Number of units that are done.
        pub done: u64,
        /// Total number of units, possibly estimated; `null` if it is unknown.
        pub total: Option<u64>,
        /// What is counted, such as `shards`.
        pub unit: String,
        /// Units done per hour, at the speed so far.
        pub per_hour: Option<u64>,
        /// Estimated seconds until the job is complete.
        pub left_s: Option<u64>,
    }
}

object! {
    /// A failure of a background job.
    pub struct WorkFailure {
        /// The error message.
        pub reason: String,
        /// The time of the failure, in milliseconds since 1970.
        pub at_ms: u64,
    }
}

object! {
    /// A counter of one type of action of a background job.
    pub struct WorkAction {
        /// The action, such as `expire_object`.
        pub action: String,
        /// How often the job has performed the action.
        pub count: u64,
    }
}

impl Call for ListWorks {
    type Answer = Works;
    const METHOD: Method = Method::GET;
    const ROLE: Role = Role::Auditor;

    fn example() -> (Self, Works) {
        let progress = WorkProgress {
            done: 84_130,
            total: Some(210_344),
            unit: "shards".to_owned(),
            per_hour: Some(292),
            left_s: Some(1_556_063),
        };
        let scrub = Work {
            name: "scrub".to_owned(),
            node: NodeId(1),
            state: WorkState::Running,
            progress: Some(progress),
            completed_ms: Some(1_790_000_000_000),
            failures: 0,
            last_failure: None,
            actions: Vec::new(),
        };
        (Self {}, Works { works: vec![scrub], silent_nodes: Vec::new() })
    }
}

object! {
    /// Pauses a background job on all nodes until it is resumed, also across restarts. A running step has a
    /// few seconds to finish. Jobs that the site needs to stay available cannot be paused.
    #[serde(deny_unknown_fields)]
    pub struct PauseWork {
        /// The name of the job.
        pub name: String,
    }
}

object! {
    /// The job that was paused or resumed.
    pub struct WorkNamed {
        /// The name of the job.
        pub name: String,
    }
}

impl Call for PauseWork {
    type Answer = WorkNamed;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Operator;

    fn example() -> (Self, WorkNamed) {
        (Self { name: "scrub".to_owned() }, WorkNamed { name: "scrub".to_owned() })
    }
}

object! {
    /// Resumes a paused background job.
    #[serde(deny_unknown_fields)]
    pub struct ResumeWork {
        /// The name of the job.
        pub name: String,
    }
}

impl Call for ResumeWork {
    type Answer = WorkNamed;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Operator;

    fn example() -> (Self, WorkNamed) {
        (Self { name: "scrub".to_owned() }, WorkNamed { name: "scrub".to_owned() })
    }
}

object! {
    /// Starts a background job now. A job that has its own rate limit runs at full speed.
    #[serde(deny_unknown_fields)]
    pub struct RunWork {
        /// The name of the job.
        pub name: String,
    }
}

object! {
    /// A background job that was started.
    pub struct WorkBegun {
        /// The name of the job.
        pub name: String,
        /// The nodes that have started the job. Unreachable nodes are not listed.
        pub nodes: Vec<NodeId>,
    }
}

impl Call for RunWork {
    type Answer = WorkBegun;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Operator;

    fn example() -> (Self, WorkBegun) {
        let nodes = vec![NodeId(1), NodeId(2), NodeId(3)];
        (Self { name: "scrub".to_owned() }, WorkBegun { name: "scrub".to_owned(), nodes })
    }
}

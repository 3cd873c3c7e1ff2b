//! The interface between background works and the runner that calls them.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinError;
use tokio::time::Instant;

use crate::error::StoreError;
use crate::work::status::Journal;

/// A background work of a node. To add one, implement this trait for a type and hand that to the runner.
pub trait Work: Send + 'static {
    /// What the runner must know before it makes the work.
    const KIND: WorkKind;

    /// Does a part of the work that takes seconds rather than minutes, so that
    /// pausing it takes effect soon.
    fn step(&mut self, run: &WorkRun) -> impl Future<Output = Result<Next, StepFailed>> + Send;
}

#[derive(Clone, Copy, Debug)]
pub struct WorkKind {
    /// What operators call it.
    pub name: &'static str,
    pub runs_on: RunsOn,
    pub pausing: Pausing,
    /// The longest rest after steps that failed one after another. It is cut
    /// short when a drive returns.
    pub rest_max: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RunsOn {
    /// The node that leads the metadata log, and no other.
    Leader,
    EveryNode,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pausing {
    Allowed,
    /// The site would not stay safe or usable without this work.
    Never {
        because: &'static str,
    },
}

/// What follows a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Next {
    /// There is more to do. The next step begins at this moment; works set it to keep their pace.
    More(Instant),
    /// All is done for now. The next step begins at this moment, or when
    /// somebody rings the work's bell.
    Idle(Instant),
    /// Nothing is left to do until the node restarts or the job is requested.
    Finished,
}

impl Next {
    /// There is more to do, without a pause.
    pub fn now() -> Self {
        Self::More(Instant::now())
    }

    /// All is done for now. The next step begins after `wait`, or when somebody rings the work's bell.
    pub fn after(wait: Duration) -> Self {
        Self::Idle(Instant::now() + wait)
    }
}

/// A step could not do all that it should. The runner logs the reason, shows it to operators and calls the
/// next step after a rest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StepFailed(String);

impl StepFailed {
    pub fn new(reason: impl std::fmt::Display) -> Self {
        Self(reason.to_string())
    }

    pub fn reason(&self) -> &str {
        &self.0
    }
}

impl From<StoreError> for StepFailed {
    fn from(error: StoreError) -> Self {
        Self::new(error)
    }
}

impl From<JoinError> for StepFailed {
    fn from(error: JoinError) -> Self {
        Self::new(error)
    }
}

/// What a step learns from the runner, and how it reports to it. Clones report on the same work.
#[derive(Clone)]
pub struct WorkRun {
    journal: Arc<Journal>,
    requested: bool,
}

impl WorkRun {
    pub(super) fn new(journal: Arc<Journal>, requested: bool) -> Self {
        Self { journal, requested }
    }

    /// Whether an operator asked for the work to be done now.
    pub fn is_requested(&self) -> bool {
        self.requested
    }

    /// Begins to count progress, of which `done` was made before, perhaps by
    /// another node. `total` is none if it cannot be known.
    pub fn begin(&self, unit: &'static str, done: u64, total: Option<u64>) {
        self.journal.begin_progress(unit, done, total);
    }

    /// Adds units that are still to be done.
    pub fn expect(&self, units: u64) {
        self.journal.expect(units);
    }

    /// Adds units that are done.
    pub fn advance(&self, units: u64) {
        self.journal.advance(units);
    }

    /// Notes that the work has done all there was to do, at this time in milliseconds since 1970.
    pub fn completed(&self, at_ms: u64) {
        self.journal.completed(at_ms);
    }

    /// Returns when the work had last done all there was to do; none if it never reported that.
    pub fn completed_ms(&self) -> Option<u64> {
        self.journal.completed_ms()
    }

    /// Notes a failure that the work handles itself, by trying again, while the step goes on.
    pub fn note_failure(&self, reason: impl std::fmt::Display) {
        let reason = reason.to_string();
        tracing::info!(reason, "a step of a background job failed; retrying soon");
        self.journal.failed(&reason);
    }

    /// Counts something that the work did, for metrics.
    pub fn count(&self, action: &'static str) {
        self.journal.count(action);
    }
}

//! The runner: calls the steps of all background works of a node, each in a task of its own.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::AssertUnwindSafe;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use mucura_runtime::Clock;
use mucura_types::NodeId;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::error::StoreError;
use crate::work::Bell;
use crate::work::permit::Permit;
use crate::work::rests::Rests;
use crate::work::status::{Journal, WorkState, WorkStatus};
use crate::work::step::{Next, RunsOn, StepFailed, Work, WorkKind, WorkRun};

/// How long a work that panicked rests before it begins anew.
const PANIC_REST: Duration = Duration::from_secs(5);
/// How long a step may go on after its work was paused, or its node stopped
/// leading, before it is dropped.
const STEP_END: Duration = Duration::from_secs(10);
/// Time between two tries of a new leader to read what was committed before its term.
const CATCH_UP_RETRY: Duration = Duration::from_secs(1);
/// A reason that stays the same is logged again only after this time.
const SAME_REASON_PERIOD: Duration = Duration::from_secs(60);
/// Time between two readings of the rows that say which works are paused.
const PAUSES_PERIOD: Duration = Duration::from_secs(1);
/// The same until these rows were read for the first time after the start.
const PAUSES_FIRST_PERIOD: Duration = Duration::from_millis(100);

/// What the runner needs of the metadata log. A trait, so that the runner is
/// tested without one.
pub(crate) trait Log: Send + Sync + 'static {
    fn own_node(&self) -> NodeId;

    /// The node that leads the metadata log, and every change of it.
    fn leader(&self) -> watch::Receiver<Option<NodeId>>;

    /// Waits until this node has applied everything that was committed before the call.
    fn catch_up(&self) -> BoxFuture<'_, Result<(), StoreError>>;

    /// The names of the paused works, as far as this node has applied the log.
    fn paused(&self) -> BoxFuture<'_, Result<BTreeSet<String>, StoreError>>;
}

/// All background works of a node.
#[derive(Clone)]
pub(crate) struct Works(Arc<Shared>);

struct Shared {
    log: Arc<dyn Log>,
    clock: Arc<dyn Clock>,
    /// Changes whenever a drive can be read again.
    returns: watch::Receiver<u64>,
    /// The names of the paused works; none until they were read once.
    paused: watch::Sender<Option<BTreeSet<String>>>,
    /// Whether this node has applied everything that was committed before it started. Until then many works
    /// cannot run yet, which is no failure of theirs.
    caught_up: watch::Sender<bool>,
    entries: Mutex<BTreeMap<&'static str, Arc<Entry>>>,
    cancel: CancellationToken,
    tasks: TaskTracker,
}

/// What the runner holds of a work, whether it runs already or not.
#[derive(Default)]
struct Entry {
    kind: OnceLock<WorkKind>,
    bell: Bell,
    journal: Arc<Journal>,
    steps_begun: AtomicU64,
    /// The number of the last step that ended.
    steps_done: watch::Sender<u64>,
}

/// Wakes one job and waits for its step, without access to any other job.
pub(crate) struct StepWaiter(Arc<Entry>);

impl StepWaiter {
    /// Wakes the job and waits, at most for `limit`, until a step has ended that began after this call.
    pub(crate) async fn next_step(&self, limit: Duration) {
        let entry = &self.0;
        let next = entry.steps_begun.load(Ordering::Relaxed) + 1;
        let mut done = entry.steps_done.subscribe();
        entry.bell.ring();
        timeout(limit, done.wait_for(|step| *step >= next)).await.ok();
    }
}

/// A [`Work`] whose type is erased, so that the runner is compiled once and not for each job.
trait BoxedWork: Send {
    fn boxed_step<'a>(&'a mut self, run: &'a WorkRun) -> BoxFuture<'a, Result<Next, StepFailed>>;
}

impl<W: Work> BoxedWork for W {
    fn boxed_step<'a>(&'a mut self, run: &'a WorkRun) -> BoxFuture<'a, Result<Next, StepFailed>> {
        Box::pin(self.step(run))
    }
}

type MakeWork = Box<dyn Fn() -> Box<dyn BoxedWork> + Send + Sync>;

/// Why the steps of a work end.
enum End {
    Finished,
    /// The work was paused, or another node leads.
    Forbidden,
}

impl Works {
    pub(crate) fn new(log: Arc<dyn Log>, clock: Arc<dyn Clock>, returns: watch::Receiver<u64>) -> Self {
        let works = Self(Arc::new(Shared {
            log,
            clock,
            returns,
            paused: watch::Sender::default(),
            caught_up: watch::Sender::default(),
            entries: Mutex::default(),
            cancel: CancellationToken::new(),
            tasks: TaskTracker::new(),
        }));
        let shared = works.0.clone();
        works.0.spawn(Box::pin(async move { shared.follow_pauses().await }));
        let shared = works.0.clone();
        works.0.spawn(Box::pin(async move { shared.catch_up_after_start().await }));
        works
    }

    /// Runs a work until the store ends. `make` makes it: at first, and again
    /// after a panic, after a pause and for each term of leadership.
    pub(crate) fn run<W: Work>(&self, make: impl Fn() -> W + Send + Sync + 'static) {
        self.run_boxed(W::KIND, Box::new(move || Box::new(make())));
    }

    fn run_boxed(&self, kind: WorkKind, make: MakeWork) {
        let (shared, entry) = (self.0.clone(), self.entry(kind.name));
        // An error means that it was set by an earlier call, to the same value.
        entry.kind.set(kind).ok();
        self.0.spawn(Box::pin(async move { shared.run(&entry, kind, make).await }));
    }

    /// The bell that ends the waiting of a work, which need not run yet.
    pub(crate) fn bell(&self, name: &'static str) -> Bell {
        self.entry(name).bell.clone()
    }

    /// Rings for a work and waits until a step has ended that began after this
    /// call, but no longer than `limit`.
    pub(crate) async fn next_step(&self, name: &'static str, limit: Duration) {
        self.waiter(name).next_step(limit).await;
    }

    /// A handle that waits for the steps of one job, which need not run yet.
    pub(crate) fn waiter(&self, name: &'static str) -> StepWaiter {
        StepWaiter(self.entry(name))
    }

    pub(crate) fn status(&self) -> Vec<WorkStatus> {
        let now_ms = self.0.clock.now_ms();
        let entries = self.0.entries.lock().unwrap_or_else(PoisonError::into_inner);
        entries.iter().filter_map(|(name, entry)| entry.journal.status(name, now_ms)).collect()
    }

    /// Returns the kind of the work with this name, and its bell.
    pub(crate) fn find(&self, name: &str) -> Option<(WorkKind, Bell)> {
        let entries = self.0.entries.lock().unwrap_or_else(PoisonError::into_inner);
        let entry = entries.get(name)?;
        Some((*entry.kind.get()?, entry.bell.clone()))
    }

    /// Ends all works. Returns whether they ended before the deadline.
    pub(crate) async fn end(&self, deadline: Instant) -> bool {
        self.0.cancel.cancel();
        self.0.tasks.close();
        tokio::time::timeout_at(deadline, self.0.tasks.wait()).await.is_ok()
    }

    fn entry(&self, name: &'static str) -> Arc<Entry> {
        let mut entries = self.0.entries.lock().unwrap_or_else(PoisonError::into_inner);
        entries.entry(name).or_default().clone()
    }
}

impl Shared {
    fn spawn(&self, task: BoxFuture<'static, ()>) {
        let cancel = self.cancel.clone();
        self.tasks.spawn(async move {
            cancel.run_until_cancelled_owned(task).await;
        });
    }

    /// Follows the pauses that operators set, through whatever node.
    async fn follow_pauses(&self) {
        loop {
            // If the rows cannot be read now, the pauses last read stay in force.
            self.read_pauses().await.ok();
            let is_known = self.paused.borrow().is_some();
            sleep(if is_known { PAUSES_PERIOD } else { PAUSES_FIRST_PERIOD }).await;
        }
    }

    async fn read_pauses(&self) -> Result<(), StoreError> {
        let names = Some(self.log.paused().await?);
        self.paused.send_if_modified(|known| {
            let is_new = *known != names;
            *known = names;
            is_new
        });
        Ok(())
    }

    async fn catch_up_after_start(&self) {
        while let Err(error) = self.catch_up().await {
            tracing::debug!(%error, "background job is waiting until the metadata has caught up");
            sleep(CATCH_UP_RETRY).await;
        }
    }

    async fn run(&self, entry: &Entry, kind: WorkKind, make: MakeWork) {
        let mut permit = Permit {
            kind,
            own_node: self.log.own_node(),
            leader: self.log.leader(),
            paused: self.paused.subscribe(),
        };
        loop {
            self.allowed(entry, &mut permit).await;
            let steps = async { self.steps(entry, &mut permit, make()).await };
            match AssertUnwindSafe(steps).catch_unwind().await {
                Ok(End::Finished) => {
                    entry.journal.set_state(WorkState::Finished);
                    entry.bell.requested().await;
                }
                Ok(End::Forbidden) => {}
                Err(_) => {
                    tracing::error!(work = kind.name, "background job panicked; restarting it");
                    entry.journal.failed("the job panicked; this is a bug");
                    entry.journal.set_state(WorkState::Resting);
                    sleep(PANIC_REST).await;
                }
            }
        }
    }

    /// Waits until the work may be done on this node.
    async fn allowed(&self, entry: &Entry, permit: &mut Permit) {
        loop {
            permit.granted(&entry.journal).await;
            if permit.kind.runs_on == RunsOn::EveryNode {
                return;
            }
            // A new leader may not have applied all that was committed before its term: what the last leader
            // noted, and which works are paused.
            match self.catch_up().await {
                Ok(()) if permit.obstacle().is_none() => return,
                Ok(()) => {}
                Err(error) => {
                    tracing::debug!(work = permit.kind.name, %error, "the new leader is catching up");
                    sleep(CATCH_UP_RETRY).await;
                }
            }
        }
    }

    async fn catch_up(&self) -> Result<(), StoreError> {
        self.log.catch_up().await?;
        self.caught_up.send_replace(true);
        self.read_pauses().await
    }

    /// Calls one step after another while the work may be done.
    async fn steps(&self, entry: &Entry, permit: &mut Permit, mut work: Box<dyn BoxedWork>) -> End {
        let kind = permit.kind;
        let mut returns = self.returns.clone();
        returns.mark_unchanged();
        let caught_up = self.caught_up.subscribe();
        let mut waits = Waits { entry, rests: Rests::new(kind.rest_max, returns), caught_up };
        let mut failures = FailureLog { work: kind.name, last: None };
        loop {
            entry.journal.set_state(WorkState::Running);
            let run = WorkRun::new(entry.journal.clone(), entry.bell.take_request());
            let could_run = *self.caught_up.borrow();
            let number = entry.steps_begun.fetch_add(1, Ordering::Relaxed) + 1;
            let step = tokio::select! {
                biased;
                step = work.boxed_step(&run) => step,
                () = async { permit.lost().await; sleep(STEP_END).await } => return End::Forbidden,
            };
            entry.steps_done.send_replace(number);
            let wait = match &step {
                Ok(Next::Finished) => return End::Finished,
                Ok(next) => Wait::Until(*next),
                Err(failure) if could_run => {
                    entry.journal.failed(failure.reason());
                    failures.log(failure);
                    Wait::Rest
                }
                Err(failure) => {
                    tracing::debug!(work = kind.name, reason = failure.reason(), "the job cannot run yet");
                    Wait::CatchUp
                }
            };
            tokio::select! {
                biased;
                () = permit.lost() => return End::Forbidden,
                () = waits.wait(wait) => {}
            }
        }
    }
}

/// What a work waits for after a step.
enum Wait {
    Until(Next),
    /// The step failed.
    Rest,
    /// The step began before this node had caught up with the metadata, and could not do its work yet.
    CatchUp,
}

/// The time between the steps of a work.
struct Waits<'a> {
    entry: &'a Entry,
    rests: Rests,
    caught_up: watch::Receiver<bool>,
}

impl Waits<'_> {
    async fn wait(&mut self, wait: Wait) {
        let Entry { bell, journal, .. } = self.entry;
        match wait {
            Wait::Until(next) => {
                self.rests.went_well();
                match next {
                    // A timer would take a millisecond even for a moment that has passed.
                    Next::More(at) if at <= Instant::now() => tokio::task::yield_now().await,
                    Next::More(at) => {
                        tokio::select! { () = sleep_until(at) => {}, () = bell.requested() => {} }
                    }
                    Next::Idle(at) => {
                        journal.set_state(WorkState::Waiting);
                        tokio::select! { () = sleep_until(at) => {}, () = bell.rung() => {} }
                    }
                    Next::Finished => {}
                }
            }
            Wait::Rest => {
                journal.set_state(WorkState::Resting);
                tokio::select! { () = self.rests.rest() => {}, () = bell.requested() => {} }
            }
            Wait::CatchUp => {
                journal.set_state(WorkState::Waiting);
                tokio::select! {
                    () = self.rests.rest() => {}
                    () = bell.requested() => {}
                    // The sender lives as long as the runner, so this ends only when the node has caught up.
                    _ = self.caught_up.wait_for(|caught_up| *caught_up) => self.rests.went_well(),
                }
            }
        }
    }
}

/// Logs failures. One that repeats for the same reason is logged only once in `SAME_REASON_PERIOD`.
struct FailureLog {
    work: &'static str,
    last: Option<(StepFailed, Instant)>,
}

impl FailureLog {
    fn log(&mut self, failure: &StepFailed) {
        let is_known =
            |(last, at): &(StepFailed, Instant)| last == failure && at.elapsed() < SAME_REASON_PERIOD;
        if !self.last.as_ref().is_some_and(is_known) {
            let reason = failure.reason();
            tracing::info!(work = self.work, reason, "background job failed; retrying soon");
            self.last = Some((failure.clone(), Instant::now()));
        }
    }
}

#[cfg(test)]
#[path = "runner_tests.rs"]
mod tests;

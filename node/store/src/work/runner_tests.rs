//! Tests the runner without a store, in simulated time.

use std::sync::atomic::{AtomicUsize, Ordering};

use mucura_runtime::SystemClock;

use super::*;
use crate::work::step::Pausing;

const OWN: NodeId = NodeId(1);
const OTHER: NodeId = NodeId(2);
const PERIOD: Duration = Duration::from_secs(1);

/// A metadata log that knows only who leads and what is paused.
struct FakeLog {
    leader: watch::Sender<Option<NodeId>>,
    paused: Mutex<BTreeSet<String>>,
    caught_up: AtomicUsize,
    /// How often this node still fails to catch up.
    lags: AtomicUsize,
}

impl Log for FakeLog {
    fn own_node(&self) -> NodeId {
        OWN
    }

    fn leader(&self) -> watch::Receiver<Option<NodeId>> {
        self.leader.subscribe()
    }

    fn catch_up(&self) -> BoxFuture<'_, Result<(), StoreError>> {
        let lags = self.lags.try_update(Ordering::Relaxed, Ordering::Relaxed, |lags| lags.checked_sub(1));
        if lags.is_ok() {
            return async { Err(StoreError::unavailable("no leader")) }.boxed();
        }
        self.caught_up.fetch_add(1, Ordering::Relaxed);
        async { Ok(()) }.boxed()
    }

    fn paused(&self) -> BoxFuture<'_, Result<BTreeSet<String>, StoreError>> {
        let paused = self.paused.lock().unwrap().clone();
        async { Ok(paused) }.boxed()
    }
}

type Behaviour = fn(number: usize, &WorkRun) -> Result<Next, StepFailed>;

/// A work that counts its steps.
struct Counted<const OF_LEADER: bool> {
    steps: Arc<AtomicUsize>,
    behaviour: Behaviour,
    takes: Duration,
}

impl<const OF_LEADER: bool> Work for Counted<OF_LEADER> {
    const KIND: WorkKind = WorkKind {
        name: if OF_LEADER { "of-leader" } else { "of-every-node" },
        runs_on: if OF_LEADER { RunsOn::Leader } else { RunsOn::EveryNode },
        pausing: if OF_LEADER { Pausing::Allowed } else { Pausing::Never { because: "of a test" } },
        rest_max: Duration::from_secs(8),
    };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        let number = self.steps.fetch_add(1, Ordering::Relaxed);
        sleep(self.takes).await;
        (self.behaviour)(number, run)
    }
}

struct Fixture {
    log: Arc<FakeLog>,
    works: Works,
}

impl Fixture {
    fn new(leader: NodeId) -> Self {
        Self::lagging(leader, 0)
    }

    /// A node that cannot catch up with the metadata the first `lags` times that it tries.
    fn lagging(leader: NodeId, lags: usize) -> Self {
        let leader = watch::Sender::new(Some(leader));
        let log = Arc::new(FakeLog {
            leader,
            paused: Mutex::default(),
            caught_up: AtomicUsize::new(0),
            lags: AtomicUsize::new(lags),
        });
        let works = Works::new(log.clone(), Arc::new(SystemClock), watch::channel(0).1);
        Self { log, works }
    }

    fn run<const OF_LEADER: bool>(&self, takes: Duration, behaviour: Behaviour) -> Arc<AtomicUsize> {
        let steps = Arc::new(AtomicUsize::new(0));
        let counter = steps.clone();
        self.works.run(move || Counted::<OF_LEADER> { steps: counter.clone(), behaviour, takes });
        steps
    }

    fn pause(&self, is_paused: bool) {
        let mut paused = self.log.paused.lock().unwrap();
        *paused = if is_paused { BTreeSet::from(["of-leader".to_owned()]) } else { BTreeSet::new() };
    }

    fn status(&self, name: &str) -> WorkStatus {
        self.works.status().into_iter().find(|work| work.name == name).unwrap()
    }
}

/// Counts the steps that a work makes in this time.
async fn steps_in(steps: &AtomicUsize, time: Duration) -> usize {
    let before = steps.load(Ordering::Relaxed);
    sleep(time).await;
    steps.load(Ordering::Relaxed) - before
}

fn idle(_: usize, _: &WorkRun) -> Result<Next, StepFailed> {
    Ok(Next::after(PERIOD))
}

#[tokio::test(start_paused = true)]
async fn a_work_of_the_leader_is_done_by_no_other_node_and_only_after_it_has_caught_up() {
    let site = Fixture::new(OTHER);
    let of_leader = site.run::<true>(Duration::ZERO, idle);
    let of_every_node = site.run::<false>(Duration::ZERO, idle);
    assert_eq!(steps_in(&of_leader, 10 * PERIOD).await, 0);
    assert!(of_every_node.load(Ordering::Relaxed) >= 10);
    assert_eq!(site.status("of-leader").state, WorkState::Elsewhere);
    let at_start = site.log.caught_up.load(Ordering::Relaxed);
    for term in 1..4 {
        site.log.leader.send_replace(Some(OWN));
        assert!(steps_in(&of_leader, 10 * PERIOD).await >= 9);
        assert_eq!(site.log.caught_up.load(Ordering::Relaxed), at_start + term);
        site.log.leader.send_replace(None);
        assert_eq!(steps_in(&of_leader, 10 * PERIOD).await, 0);
    }
}

#[tokio::test(start_paused = true)]
async fn rests_grow_while_steps_fail_and_the_last_failure_is_shown() {
    let site = Fixture::new(OWN);
    let fails: Behaviour = |number, _| match number {
        0..6 => Err(StepFailed::new(format_args!("failure {number}"))),
        _ => Ok(Next::after(PERIOD)),
    };
    let steps = site.run::<false>(Duration::ZERO, fails);
    // The rests last 2, 4, 8, 8 and 8 seconds.
    for (time, expected) in [(1, 1), (2, 1), (4, 1), (8, 1), (8, 1), (8, 1)] {
        assert_eq!(steps_in(&steps, Duration::from_secs(time)).await, expected);
    }
    let status = site.status("of-every-node");
    assert_eq!((status.state, status.failures), (WorkState::Resting, 6));
    assert_eq!(status.last_failure.unwrap().reason, "failure 5");
    assert!(steps_in(&steps, Duration::from_secs(20)).await > 10);
    assert_eq!(site.status("of-every-node").state, WorkState::Waiting);
}

#[tokio::test(start_paused = true)]
async fn a_work_that_cannot_run_before_its_node_has_caught_up_has_not_failed() {
    let site = Fixture::lagging(OWN, 20);
    let fails: Behaviour = |_, _| Err(StepFailed::new("as planned"));
    let steps = site.run::<false>(Duration::ZERO, fails);
    assert!(steps_in(&steps, 15 * PERIOD).await > 1);
    let status = site.status("of-every-node");
    assert_eq!((status.state, status.failures, status.last_failure), (WorkState::Waiting, 0, None));
    // As soon as the node has caught up, the work is tried again, and a failure counts.
    sleep(6 * PERIOD).await;
    let status = site.status("of-every-node");
    assert!(status.failures > 0 && status.state == WorkState::Resting, "{status:?}");
}

#[tokio::test(start_paused = true)]
async fn a_work_that_panics_begins_anew() {
    let site = Fixture::new(OWN);
    let panics: Behaviour =
        |number, _| if number == 0 { panic!("as planned") } else { Ok(Next::after(PERIOD)) };
    let steps = site.run::<true>(Duration::ZERO, panics);
    assert_eq!(steps_in(&steps, PERIOD).await, 1);
    assert_eq!(site.status("of-leader").state, WorkState::Resting);
    assert!(steps_in(&steps, PANIC_REST + 5 * PERIOD).await >= 5);
}

#[tokio::test(start_paused = true)]
async fn a_paused_work_does_nothing_until_it_is_resumed_also_under_a_new_leader() {
    let site = Fixture::new(OTHER);
    let steps = site.run::<true>(Duration::ZERO, idle);
    sleep(PERIOD / 2).await;
    // Before it has caught up, the rows of the new leader lack the pause.
    site.pause(true);
    site.log.leader.send_replace(Some(OWN));
    assert_eq!(steps_in(&steps, 60 * PERIOD).await, 0);
    assert_eq!(site.status("of-leader").state, WorkState::Paused);
    site.pause(false);
    assert!(steps_in(&steps, 10 * PERIOD).await > 5);
    site.pause(true);
    sleep(2 * PERIOD).await;
    assert_eq!(steps_in(&steps, 60 * PERIOD).await, 0);
}

#[tokio::test(start_paused = true)]
async fn a_long_step_is_dropped_some_time_after_its_work_was_paused() {
    let site = Fixture::new(OWN);
    site.run::<true>(Duration::from_secs(3600), |_, _| panic!("it was not dropped"));
    sleep(PERIOD).await;
    assert_eq!(site.status("of-leader").state, WorkState::Running);
    site.pause(true);
    sleep(STEP_END + 2 * PERIOD).await;
    assert_eq!(site.status("of-leader").state, WorkState::Paused);
    sleep(Duration::from_secs(3600)).await;
    assert_eq!(site.status("of-leader").failures, 0);
}

#[tokio::test(start_paused = true)]
async fn a_request_ends_waits_and_rests_and_the_next_step_knows_of_it() {
    let site = Fixture::new(OWN);
    let counts: Behaviour = |number, run| {
        if run.is_requested() {
            run.count("requested");
        }
        match number % 3 {
            0 => Ok(Next::after(Duration::from_secs(1000))),
            1 => Ok(Next::More(Instant::now() + Duration::from_secs(1000))),
            _ => Err(StepFailed::new("as planned")),
        }
    };
    let steps = site.run::<false>(Duration::ZERO, counts);
    sleep(PERIOD).await;
    for expected in 1..=3 {
        site.works.bell("of-every-node").request();
        assert_eq!(steps_in(&steps, PERIOD).await, 1);
        assert_eq!(site.status("of-every-node").actions["requested"], expected);
    }
}

#[tokio::test(start_paused = true)]
async fn who_waits_for_the_next_step_gets_one_that_began_after_the_call() {
    let site = Fixture::new(OWN);
    let steps = site.run::<false>(Duration::from_secs(3), |_, _| Ok(Next::after(Duration::from_secs(1000))));
    sleep(PERIOD).await;
    let begun = Instant::now();
    site.works.next_step("of-every-node", Duration::from_secs(100)).await;
    // The call waits for the rest of the first step, and for the whole second one.
    assert_eq!((begun.elapsed().as_secs(), steps.load(Ordering::Relaxed)), (5, 2));
}

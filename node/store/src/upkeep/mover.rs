//! The background job of every node that moves the queued versions between pools, erasure codes and back ends.
//!
//! The nodes divide the queues among those that they are connected to. If two move the same body, one of the swaps is
//! rejected.

mod version_move;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt as _};
use mucura_mesh::Mesh;
use mucura_metadata::FinishMoves;
use mucura_metadata::placement::{Destination, MoveKey, QueuedMove, move_sums, queued_moves};
use mucura_types::Backoff;
use tokio::time::{Instant, timeout};
use tokio_util::task::AbortOnDropHandle;

use crate::error::StoreError;
use crate::objects::Objects;
use crate::upkeep::mover::version_move::VersionMover;
use crate::work::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Versions that a node moves to one destination at once. Each may hold a blob in memory.
const AT_ONCE: usize = 3;
const PAGE: usize = 256;
/// The pause before a queue is read again after a move has failed.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), RETRY_DELAY_MAX);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(30);
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(10);

type Item = (MoveKey, QueuedMove);

pub(crate) struct Mover {
    versions: Arc<VersionMover>,
    mesh: Mesh,
    lanes: BTreeMap<Destination, Lane>,
    tasks: FuturesUnordered<AbortOnDropHandle<(Item, Result<(), StoreError>)>>,
    finished: Vec<Item>,
}

/// This node's way through the queue of one destination.
#[derive(Default)]
struct Lane {
    running: BTreeSet<MoveKey>,
    waiting: VecDeque<Item>,
    /// The last item that was read in this round.
    last: Option<MoveKey>,
    has_failed: bool,
    failed_rounds: u32,
    next_round: Option<Instant>,
}

impl Lane {
    fn end_round(&mut self) {
        let delay;
        (delay, self.failed_rounds) = match std::mem::take(&mut self.has_failed) {
            true => (BACKOFF.delay(self.failed_rounds), self.failed_rounds.saturating_add(1)),
            false => (Duration::ZERO, 0),
        };
        (self.last, self.next_round) = (None, Some(Instant::now() + delay));
    }
}

impl Mover {
    pub(crate) fn new(objects: Arc<Objects>, mesh: Mesh) -> Self {
        let versions = Arc::new(VersionMover::new(objects));
        Self { versions, mesh, lanes: BTreeMap::new(), tasks: FuturesUnordered::new(), finished: Vec::new() }
    }

    /// Starts moves to a destination until enough are running. Returns whether its queue has more pages to read.
    async fn fill(&mut self, destination: Destination) -> Result<bool, StoreError> {
        let metadata = &self.versions.objects.metadata;
        let lane = self.lanes.entry(destination).or_default();
        if lane.waiting.is_empty() && lane.next_round.is_none_or(|at| at <= Instant::now()) {
            if let Err(error) = self.versions.check_destination(destination) {
                lane.has_failed = true;
                lane.end_round();
                return Err(error);
            }
            let last = lane.last.clone();
            let page =
                metadata.read(move |view| queued_moves(view, destination, last.as_ref(), PAGE)).await?;
            lane.last = page.get(PAGE - 1).map(|(item, _)| item.clone());
            if lane.last.is_none() {
                lane.end_round();
            }
            let peers: Vec<_> = self.mesh.peers().into_iter().filter(|peer| peer.connected).collect();
            let rank = peers.iter().filter(|peer| peer.node < metadata.node).count() as u64;
            let is_ours = |(item, _): &Item| {
                item.order.sequence % (peers.len() as u64 + 1) == rank && !lane.running.contains(item)
            };
            lane.waiting = page.into_iter().filter(is_ours).collect();
        }
        while lane.running.len() < AT_ONCE
            && let Some(item) = lane.waiting.pop_front()
        {
            lane.running.insert(item.0.clone());
            let versions = self.versions.clone();
            self.tasks.push(AbortOnDropHandle::new(tokio::spawn(async move {
                let moved = versions.move_version(&item.0).await;
                (item, moved)
            })));
        }
        Ok(lane.waiting.is_empty() && lane.last.is_some())
    }

    /// Waits for up to `limit` until a move has ended, and takes the results of all that have.
    async fn collect(&mut self, mut limit: Duration, run: &WorkRun) -> Result<(), StepFailed> {
        while let Ok(Some(ended)) = timeout(std::mem::take(&mut limit), self.tasks.next()).await {
            let (item, result) = ended.inspect_err(|_| self.lanes.clear())?;
            let lane = self.lanes.entry(item.0.destination).or_default();
            lane.running.remove(&item.0);
            match result {
                Ok(()) => {
                    run.count("move_version");
                    self.finished.push(item);
                }
                // One failure in a round is reported. The others often have the same cause.
                Err(error) if !std::mem::replace(&mut lane.has_failed, true) => run.note_failure(error),
                Err(_) => {}
            }
        }
        Ok(())
    }
}

impl Work for Mover {
    const KIND: WorkKind = WorkKind {
        name: "move",
        runs_on: RunsOn::EveryNode,
        pausing: Pausing::Allowed,
        rest_max: RETRY_DELAY_MAX,
    };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        let metadata = self.versions.objects.metadata.clone();
        if !metadata.topology.last().has_placement || metadata.looks_for_shards().await? {
            return Ok(Next::after(POLL_INTERVAL));
        }
        if !self.finished.is_empty() {
            let items = std::mem::take(&mut self.finished);
            metadata.gateway.repeatable(FinishMoves { items }, Instant::now() + PROPOSE_TIMEOUT).await?;
            // The next page must not list them again.
            metadata.consensus.linearize(PROPOSE_TIMEOUT).await.map_err(StoreError::unavailable)?;
        }
        if run.is_requested() {
            self.lanes.values_mut().for_each(|lane| lane.next_round = None);
        }
        let (queues, mut has_more) = (metadata.read(move_sums).await?, false);
        for destination in queues.keys() {
            match self.fill(*destination).await {
                Ok(more) => has_more |= more,
                Err(error) => run.note_failure(error),
            }
        }
        if self.tasks.is_empty() && !has_more {
            if queues.is_empty() {
                self.lanes.clear();
                run.completed(metadata.clock.now_ms());
            }
            return Ok(Next::after(POLL_INTERVAL));
        }
        self.collect(if has_more { Duration::ZERO } else { POLL_INTERVAL }, run).await?;
        // Without a success, the next round must not begin at once.
        Ok(if self.finished.is_empty() && !has_more {
            Next::More(Instant::now() + POLL_INTERVAL / 10)
        } else {
            Next::now()
        })
    }
}

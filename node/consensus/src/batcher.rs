//! Packs commands that wait into proposals to the Raft log.

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use mucura_metadata::{Batch, Envelope, Outcome};
use openraft::Raft;
use openraft::errors::{ClientWriteError, RaftError};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::time::{Instant, sleep_until};

use crate::clocks::Clocks;
use crate::error::ConsensusError;
use crate::machine::Machine;
use crate::raft_types::{Proposal, Replies, Types};

/// The most commands in one proposal.
const COMMANDS_MAX: usize = 256;
/// The most bytes that the commands of one proposal may have.
pub const PROPOSAL_BYTES_MAX: usize = 512 << 10;
/// How many proposals may be in progress at the same time.
const IN_FLIGHT_MAX: usize = 4;
/// How long after a proposal the next one waits for it to end, unless that one is full. Most of the cost of a write is per log
/// entry, and the log syncs only one frame at a time anyway.
const GATHER: Duration = Duration::from_millis(10);
/// How many submissions may wait.
const QUEUE_MAX: usize = 1024;
/// How many bytes the submissions that wait or are in progress may have.
const QUEUE_BYTES: u32 = 64 << 20;

/// The result of a submission.
#[derive(Clone, Debug)]
pub(crate) enum Submitted {
    /// The commands were applied at this log index.
    Applied { index: u64, outcomes: Vec<Outcome> },
    /// This node is not the leader, or no longer, or its clock is wrong.
    /// Whether the commands were applied is unknown.
    NotLeader { hint: Option<u64> },
    /// The log has stopped on this node. Whether the commands were applied is
    /// unknown.
    Stopped,
}

struct Submission {
    commands: Vec<Envelope>,
    bytes: usize,
    answer: oneshot::Sender<Submitted>,
    _room: OwnedSemaphorePermit,
}

/// Packs waiting commands into proposals. If no proposal is in progress, a command is proposed at once. Commands that
/// arrive during a proposal share the next one.
#[derive(Clone)]
pub(crate) struct Batcher {
    queue: mpsc::Sender<Submission>,
    room: Arc<Semaphore>,
}

/// The encoded size of `commands`, or an error if they do not fit one proposal.
pub(crate) fn measure(commands: &[Envelope]) -> Result<usize, ConsensusError> {
    let bytes = commands.iter().map(Envelope::encoded_len).sum();
    if commands.len() > COMMANDS_MAX || bytes > PROPOSAL_BYTES_MAX {
        return Err(ConsensusError::TooLarge { commands: commands.len(), bytes });
    }
    Ok(bytes)
}

impl Batcher {
    /// Returns the handle and the task that does the work, which the caller
    /// must run.
    pub(crate) fn new(
        raft: Raft<Types, Machine>,
        clocks: Arc<Clocks>,
    ) -> (Self, impl Future<Output = ()> + Send + 'static) {
        let (queue, waiting) = mpsc::channel(QUEUE_MAX);
        let batcher = Self { queue, room: Arc::new(Semaphore::new(QUEUE_BYTES as usize)) };
        (batcher, async move { run(waiting, |packed| propose(&raft, &clocks, packed)).await })
    }

    /// Proposes `commands` in one log entry and waits until they are applied.
    /// The caller sets a deadline by dropping this future.
    pub(crate) async fn submit(&self, commands: Vec<Envelope>, bytes: usize) -> Submitted {
        let permits = u32::try_from(bytes).unwrap_or(QUEUE_BYTES).min(QUEUE_BYTES);
        let Ok(room) = self.room.clone().acquire_many_owned(permits).await else { return Submitted::Stopped };
        let (answer, answered) = oneshot::channel();
        let submission = Submission { commands, bytes, answer, _room: room };
        if self.queue.send(submission).await.is_err() {
            return Submitted::Stopped;
        }
        answered.await.unwrap_or(Submitted::Stopped)
    }
}

/// The submissions of the next proposal.
#[derive(Default)]
struct Gathered {
    packed: Vec<Submission>,
    commands: usize,
    bytes: usize,
    /// The submission that did not fit. The proposal is full if there is one.
    left_over: Option<Submission>,
}

impl Gathered {
    fn add(&mut self, next: Submission) {
        let (commands, bytes) = (self.commands + next.commands.len(), self.bytes + next.bytes);
        if !self.packed.is_empty() && (commands > COMMANDS_MAX || bytes > PROPOSAL_BYTES_MAX) {
            self.left_over = Some(next);
        } else {
            (self.commands, self.bytes) = (commands, bytes);
            self.packed.push(next);
        }
    }

    fn is_full(&self) -> bool {
        self.left_over.is_some()
    }

    /// Takes the submissions whose callers still wait, and begins the next proposal.
    fn take(&mut self) -> Vec<Submission> {
        let Self { mut packed, left_over, .. } = std::mem::take(self);
        left_over.into_iter().for_each(|next| self.add(next));
        packed.retain(|submission| !submission.answer.is_closed());
        packed
    }
}

async fn run<F: Future<Output = ()>>(
    mut waiting: mpsc::Receiver<Submission>,
    propose: impl Fn(Vec<Submission>) -> F,
) {
    let mut in_flight = FuturesUnordered::new();
    let mut next = Gathered::default();
    let mut due = Instant::now();
    loop {
        while !next.is_full()
            && let Ok(submission) = waiting.try_recv()
        {
            next.add(submission);
        }
        let may_propose = !next.packed.is_empty() && in_flight.len() < IN_FLIGHT_MAX;
        if may_propose && (in_flight.is_empty() || next.is_full() || Instant::now() >= due) {
            let packed = next.take();
            if !packed.is_empty() {
                in_flight.push(propose(packed));
                due = Instant::now() + GATHER;
            }
            continue;
        }
        tokio::select! {
            Some(()) = in_flight.next() => {}
            received = waiting.recv(), if !next.is_full() => match received {
                Some(submission) => next.add(submission),
                None => return,
            },
            () = sleep_until(due), if may_propose => {}
        }
    }
}

async fn propose(raft: &Raft<Types, Machine>, clocks: &Clocks, mut packed: Vec<Submission>) {
    let Some(clock) = clocks.reading() else {
        refuse(packed, &Submitted::NotLeader { hint: None });
        return;
    };
    let mut commands = Vec::new();
    let mut counts = Vec::with_capacity(packed.len());
    for submission in &mut packed {
        counts.push(submission.commands.len());
        commands.append(&mut submission.commands);
    }
    let batch = Batch { clock, commands };
    let failed = match raft.client_write(Proposal(batch.encode())).await {
        Ok(response) => {
            let Replies(outcomes) = response.data;
            let index = response.log_id.index();
            let mut outcomes = outcomes.into_iter();
            for (submission, count) in packed.into_iter().zip(counts) {
                let outcomes = outcomes.by_ref().take(count).collect();
                // Fails only if the caller is gone.
                drop(submission.answer.send(Submitted::Applied { index, outcomes }));
            }
            return;
        }
        Err(RaftError::APIError(
            ClientWriteError::ForwardToLeader(forward) | ClientWriteError::LogEntryDiscarded(forward),
        )) => Submitted::NotLeader { hint: forward.leader_id },
        Err(RaftError::APIError(error)) => {
            tracing::error!(%error, "openraft refused a proposal for an unexpected reason");
            Submitted::NotLeader { hint: None }
        }
        Err(RaftError::Fatal(_)) => Submitted::Stopped,
    };
    refuse(packed, &failed);
}

fn refuse(packed: Vec<Submission>, why: &Submitted) {
    for submission in packed {
        // Fails only if the caller is gone.
        drop(submission.answer.send(why.clone()));
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use mucura_metadata::EndSession;
    use mucura_types::SessionId;
    use tokio::time::sleep;

    use super::*;

    /// Submits, for each of `arrivals`, that many commands at that millisecond. A proposal takes `takes_ms`. Returns when each
    /// proposal began, and its number of commands.
    async fn proposals(arrivals: &[(u64, usize)], takes_ms: u64) -> Vec<(u128, usize)> {
        let (queue, waiting) = mpsc::channel(QUEUE_MAX);
        let batcher = Batcher { queue, room: Arc::new(Semaphore::new(QUEUE_BYTES as usize)) };
        let (start, begun) = (Instant::now(), Mutex::new(Vec::new()));
        let propose = async |packed: Vec<Submission>| {
            let commands = packed.iter().map(|submission| submission.commands.len()).sum();
            begun.lock().unwrap().push((start.elapsed().as_millis(), commands));
            sleep(Duration::from_millis(takes_ms)).await;
            refuse(packed, &Submitted::Stopped);
        };
        let submit = async |&(at_ms, commands): &(u64, usize)| {
            sleep(Duration::from_millis(at_ms)).await;
            batcher
                .submit(vec![Envelope::repeatable(EndSession { session: SessionId(1) }); commands], 1)
                .await
        };
        tokio::select! {
            () = run(waiting, propose) => unreachable!(),
            _ = futures_util::future::join_all(arrivals.iter().map(submit)) => {}
        }
        begun.into_inner().unwrap()
    }

    #[tokio::test(start_paused = true)]
    async fn a_lone_command_never_waits_and_commands_during_a_proposal_share_the_next() {
        assert_eq!(proposals(&[(0, 1), (6, 1)], 5).await, [(0, 1), (6, 1)]);
        assert_eq!(proposals(&[(0, 1), (1, 1), (2, 1), (4, 1)], 5).await, [(0, 1), (5, 3)]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_proposal_holds_up_the_next_only_briefly_and_a_full_one_not_at_all() {
        assert_eq!(proposals(&[(0, 1), (1, 1), (2, 1)], 1000).await, [(0, 1), (10, 2)]);
        assert_eq!(proposals(&[(0, 1), (1, 200), (2, 100)], 1000).await, [(0, 1), (2, 200), (12, 100)]);
    }

    #[tokio::test(start_paused = true)]
    async fn at_most_four_proposals_are_in_progress() {
        let arrivals = [0, 20, 40, 60, 80, 100].map(|at_ms| (at_ms, 1));
        assert_eq!(proposals(&arrivals, 1000).await, [(0, 1), (20, 1), (40, 1), (60, 1), (1000, 2)]);
    }
}

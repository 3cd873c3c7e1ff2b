//! The metadata log as the rest of the node uses it: proposing, reading,
//! membership, shutdown.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;
use mucura_metadata::{ClockReading, FIRST_LEVEL, View};
use mucura_runtime::{AnyResult, BoxFuture, Clock, Runtime, Space, Typed};
use mucura_types::{NodeId, PlantedBug, is_planted};
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::RaftError;
use openraft::{BasicNode, ServerState};
use tokio::sync::watch;
use tokio::time::{Instant, timeout, timeout_at};

use crate::clocks::{ClockStatus, read_clock};
use crate::config::ConsensusConfig;
use crate::counted_view::CountedView;
use crate::error::{ConsensusError, FatalError};
use crate::incoming::Incoming;
use crate::long_read::ReadError;
use crate::message::{MemberChange, Method, ReadIndex, ReadIndexReply};
use crate::rounds::Rounds;
use crate::running::Running;
use crate::shared::{Phase, Shared};
use crate::status::{Status, space_of, status_of};
use crate::supervisor::{Supervisor, open_parts};
use crate::transport::{HandleError, Transport};
use crate::verification::verify;

/// How long one round of a linearizable read waits for the leader. Callers with
/// a later deadline join the next round.
const READ_ROUND: Duration = Duration::from_secs(2);
/// How long a shutdown waits for another node to become leader.
const TRANSFER: Duration = Duration::from_secs(2);

/// The index of an entry in the log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogIndex(pub u64);

/// How many rows a read looks at, which decides the thread that runs it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ReadSize {
    LookUp,
    Short,
    Long,
}

/// A caller's read with its types erased, so that the code which runs it is compiled once.
type BoxedRead = Box<dyn FnOnce(&dyn View, LogIndex) -> AnyResult + Send>;

fn erase<T: Send + 'static>(read: impl FnOnce(&dyn View, LogIndex) -> T + Send + 'static) -> BoxedRead {
    Box::new(move |view, index| Box::new(read(view, index)))
}

/// The metadata log on this node. Clones share it. If the last one is dropped
/// without [`Consensus::shutdown`], the log ends as if the process had been
/// killed.
#[derive(Clone)]
pub struct Consensus {
    pub(crate) shared: Arc<Shared>,
    pub(crate) supervisor: Arc<Supervisor>,
    read_rounds: Rounds<Result<u64, ConsensusError>>,
    /// The highest format version that the site was seen to have enabled.
    pub(crate) format_version: Arc<AtomicU32>,
}

impl Consensus {
    /// Opens the log in the configured directory, rebuilds the state if needed,
    /// and takes part in the group if this node is a member.
    ///
    /// # Errors
    /// [`FatalError`]: the node cannot run. The text says what to do.
    pub fn open(
        config: ConsensusConfig,
        runtime: Runtime,
        transport: Arc<dyn Transport>,
    ) -> BoxFuture<'static, Result<Self, FatalError>> {
        Box::pin(async move {
            let (parts, lock) = open_parts(config, runtime, transport).await?;
            let started = Running::start(&parts, false).await?;
            let phase = watch::Sender::new(Phase::Running(started.running.clone()));
            let shared = Arc::new(Shared { parts, phase, incoming: Incoming::default() });
            let reader = Arc::downgrade(&shared);
            let (read_rounds, reading) = Rounds::new(move || {
                let reader = reader.upgrade();
                async move {
                    match reader {
                        Some(shared) => shared.read_index(Instant::now() + READ_ROUND).await,
                        None => Err(ConsensusError::Stopped),
                    }
                }
                .boxed()
            });
            let supervisor = Arc::new(Supervisor::spawn(shared.clone(), started, reading, lock));
            Ok(Self { shared, supervisor, read_rounds, format_version: Arc::new(FIRST_LEVEL.into()) })
        })
    }

    /// The size and free space of the disk that holds log and state; none if it cannot be read.
    pub fn space(&self) -> BoxFuture<'_, Option<Space>> {
        Box::pin(async move { space_of(&self.shared).await })
    }

    /// Answers a call that another node made with [`Transport::call`].
    ///
    /// # Errors
    /// [`HandleError`].
    pub fn handle(
        &self,
        from: NodeId,
        method: u16,
        payload: Bytes,
    ) -> BoxFuture<'_, Result<Bytes, HandleError>> {
        Box::pin(self.shared.handle(from, method, payload))
    }

    /// Sets up a new group with these members. Call it on one node, once in the
    /// life of the group.
    ///
    /// # Errors
    /// `CannotInitialise`, `NotReady`, `Stopped`.
    pub fn initialize(&self, members: Vec<(NodeId, String)>) -> BoxFuture<'_, Result<(), ConsensusError>> {
        Box::pin(async move {
            let running = self.shared.require_running()?;
            let members: BTreeMap<u64, BasicNode> =
                members.into_iter().map(|(node, addr)| (node.0, BasicNode { addr })).collect();
            running.raft.initialize(members).await.map_err(|error| match error {
                RaftError::APIError(error) => ConsensusError::CannotInitialise(error.to_string()),
                RaftError::Fatal(_) => ConsensusError::Stopped,
            })
        })
    }

    /// Makes a node a voter once it has caught up with the log. Until then it
    /// follows the log without a vote. Works through any node, and may be repeated.
    ///
    /// # Errors
    /// `Timeout`: the node has not caught up within `limit`, and goes on
    /// following; `MembersRefused`, `NoLeader`, `Stopped`.
    pub async fn add_voter(
        &self,
        node: NodeId,
        address: String,
        limit: Duration,
    ) -> Result<(), ConsensusError> {
        self.change_members(MemberChange::AddVoter { node: node.0, address }, limit).await
    }

    /// Has a node follow the log without a vote. It then has all rows, and reads and writes as voters do. Works through any
    /// node, and may be repeated.
    ///
    /// # Errors
    /// `MembersRefused`, `NoLeader`, `Timeout`, `Stopped`.
    pub async fn add_learner(
        &self,
        node: NodeId,
        address: String,
        limit: Duration,
    ) -> Result<(), ConsensusError> {
        self.change_members(MemberChange::AddLearner { node: node.0, address }, limit).await
    }

    /// Takes a node's vote, and has it go on following the log. Works through any node, and may be repeated.
    ///
    /// # Errors
    /// `MembersRefused`, `NoLeader`, `Timeout`, `Stopped`.
    pub async fn take_vote(&self, node: NodeId, limit: Duration) -> Result<(), ConsensusError> {
        self.change_members(MemberChange::TakeVote { node: node.0 }, limit).await
    }

    /// Removes a node from the group, whether it votes or not. Works through any node, and may be
    /// repeated.
    ///
    /// # Errors
    /// `MembersRefused`, `NoLeader`, `Timeout`, `Stopped`.
    pub async fn remove_member(&self, node: NodeId, limit: Duration) -> Result<(), ConsensusError> {
        self.change_members(MemberChange::Remove { node: node.0 }, limit).await
    }

    /// Leaves a joint configuration, in which every decision needs a majority of the old voters and one of the new.
    /// Releases before 0.21 changed voters through one, and stayed in it if the leader failed meanwhile.
    ///
    /// # Errors
    /// `MembersRefused`: the change is still under way; `NoLeader`, `Timeout`, `Stopped`.
    pub async fn finish_change(&self, limit: Duration) -> Result<(), ConsensusError> {
        self.change_members(MemberChange::Finish, limit).await
    }

    fn change_members(
        &self,
        change: MemberChange,
        limit: Duration,
    ) -> BoxFuture<'_, Result<(), ConsensusError>> {
        Box::pin(async move { self.shared.ask_leader(&change, Instant::now() + limit).await? })
    }

    /// Waits until the rows of this node contain everything that any node
    /// acknowledged before this call, and returns the log index that they must
    /// have reached for this.
    ///
    /// # Errors
    /// `NoLeader`, `Timeout`, `Stopped`.
    pub fn linearize(&self, limit: Duration) -> BoxFuture<'_, Result<LogIndex, ConsensusError>> {
        Box::pin(async move {
            let deadline = Instant::now() + limit;
            if is_planted(PlantedBug::StaleRead) {
                let applied = self.shared.require_running()?.state.applied().index();
                return Ok(LogIndex(applied.unwrap_or(0)));
            }
            loop {
                match timeout_at(deadline, self.read_rounds.join()).await {
                    Err(_) => return Err(ConsensusError::Timeout),
                    Ok(None) => return Err(ConsensusError::Stopped),
                    Ok(Some(Ok(index))) => {
                        let running = self.shared.applied(index, deadline).await?;
                        running.recovered.send_if_modified(|recovered| !std::mem::replace(recovered, true));
                        return Ok(LogIndex(index));
                    }
                    Ok(Some(Err(ConsensusError::Stopped))) => return Err(ConsensusError::Stopped),
                    Ok(Some(Err(error))) if Instant::now() >= deadline => return Err(error),
                    Ok(Some(Err(_))) => {}
                }
            }
        })
    }

    /// Waits until the rows of this node have reached `index`, such as that of
    /// an earlier proposal.
    ///
    /// # Errors
    /// `Timeout`, `Stopped`.
    pub fn wait_applied(
        &self,
        index: LogIndex,
        limit: Duration,
    ) -> BoxFuture<'_, Result<(), ConsensusError>> {
        Box::pin(async move { self.shared.applied(index.0, Instant::now() + limit).await.map(drop) })
    }

    /// Reads rows of this node. All are as of one log index, which `read` gets
    /// as its second argument, and which is at least that of the last
    /// [`Consensus::linearize`]. `read` runs on a blocking thread. Changes are
    /// applied while it runs, if it reads more than a few hundred rows. If the
    /// caller drops the future, a long read ends early.
    ///
    /// # Errors
    /// `NotReady`, `Overtaken`, `Stopped`. The caller must then ignore what
    /// `read` has seen.
    pub fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&dyn View, LogIndex) -> T + Send + 'static,
    ) -> Typed<'_, T, ConsensusError> {
        Typed::new(self.read_on(ReadSize::Short, erase(read)))
    }

    /// As [`Consensus::read`], for a read of a few rows on the path of a request. It may run on the calling thread.
    ///
    /// # Errors
    /// As [`Consensus::read`].
    pub fn look_up<T: Send + 'static>(
        &self,
        read: impl FnOnce(&dyn View, LogIndex) -> T + Send + 'static,
    ) -> Typed<'_, T, ConsensusError> {
        Typed::new(self.read_on(ReadSize::LookUp, erase(read)))
    }

    /// As [`Consensus::read`], for reads that may look at thousands of rows. They
    /// have threads of their own, so that the others do not wait for them.
    ///
    /// # Errors
    /// As [`Consensus::read`].
    pub fn scan<T: Send + 'static>(
        &self,
        read: impl FnOnce(&dyn View, LogIndex) -> T + Send + 'static,
    ) -> Typed<'_, T, ConsensusError> {
        Typed::new(self.read_on(ReadSize::Long, erase(read)))
    }

    fn read_on(&self, size: ReadSize, read: BoxedRead) -> BoxFuture<'_, Result<AnyResult, ConsensusError>> {
        Box::pin(async move {
            let running = self.shared.require_running()?;
            if !*running.recovered.borrow() {
                return Err(ConsensusError::NotReady(
                    "it has not caught up with the other nodes since it started".into(),
                ));
            }
            let state = running.state.clone();
            drop(running);
            let may_run_inline = size == ReadSize::LookUp && !state.is_being_written();
            // It is dropped with this future, by which the read knows that nobody
            // waits for it any more.
            let caller = Arc::new(());
            let waiting = Arc::downgrade(&caller);
            let counter = self.shared.parts.config.records_read.clone();
            let work = move || {
                let is_wanted = || waiting.strong_count() > 0;
                state.read(&is_wanted, |view, index| match &counter {
                    Some(records) => read(&CountedView { view, records }, LogIndex(index.unwrap_or(0))),
                    None => read(view, LogIndex(index.unwrap_or(0))),
                })
            };
            let readers = &self.shared.parts.readers;
            let done = match if may_run_inline { readers.inline.try_run(work) } else { Err(work) } {
                Ok(result) => Ok(result),
                Err(work) if size == ReadSize::Long => readers.long.run(work).await,
                Err(work) => readers.short.run(work).await,
            };
            match done {
                Ok(Err(ReadError::Overtaken)) => Err(ConsensusError::Overtaken),
                Ok(result) => result.map_err(|e| ConsensusError::NotReady(e.to_string())),
                Err(error) => {
                    tracing::error!(%error, "a read of metadata records panicked or was cancelled");
                    Err(ConsensusError::NotReady(error.to_string()))
                }
            }
        })
    }

    /// A hash over all replicated rows, and their log index. All nodes have the
    /// same hash at the same index. It is always up to date, so this call is
    /// cheap.
    ///
    /// # Errors
    /// `NotReady`, `Stopped`.
    pub fn digest(&self) -> Result<(Option<LogIndex>, [u8; 32]), ConsensusError> {
        let (index, hash) = self.shared.require_running()?.state.digest();
        Ok((index.map(LogIndex), hash))
    }

    /// Reads every row of this node and compares the rows with their hash. A
    /// damaged store is deleted and rebuilt.
    ///
    /// # Errors
    /// `NotReady`, also when the rows were damaged; `Stopped`.
    pub fn verify(&self) -> BoxFuture<'_, Result<(), ConsensusError>> {
        Box::pin(async move {
            let state = self.shared.require_running()?.state.clone();
            verify(&state, &self.shared.parts.runtime.blocking, 0).await.map_err(ConsensusError::NotReady)
        })
    }

    /// Follows the current leader, as far as this node knows it.
    pub fn leader(&self) -> watch::Receiver<Option<NodeId>> {
        self.shared.parts.leader.subscribe()
    }

    /// The time by the clocks of the voters. None while the clock of this node
    /// is wrong, or was not compared yet: nothing may then be removed because of
    /// its age.
    pub fn clock_reading(&self) -> Option<ClockReading> {
        self.shared.parts.clocks.reading()
    }

    /// Whether this node was rolled back to an earlier state, and has not caught up yet.
    pub fn is_rolled_back(&self) -> bool {
        self.shared.parts.rollback.is_rolled_back()
    }

    #[cfg(test)]
    pub(crate) fn rollback(&self) -> &crate::rollback::Rollback {
        &self.shared.parts.rollback
    }

    /// How often this node was found to be rolled back since it started.
    pub fn rollbacks(&self) -> u64 {
        self.shared.parts.rollback.count()
    }

    pub fn clock_status(&self) -> ClockStatus {
        self.shared.parts.clocks.status()
    }

    /// A clock that gives the right time even if the clock of this node is
    /// wrong, as far as the clocks of the voters tell it.
    pub fn clock(&self) -> Arc<dyn Clock> {
        self.shared.parts.clocks.clone()
    }

    /// The state of the log on this node.
    pub fn status(&self) -> BoxFuture<'_, Status> {
        Box::pin(async move { status_of(&self.shared).await })
    }

    /// Waits until the log fails on this node, and returns why. The process
    /// should then stop.
    pub fn fatal(&self) -> impl Future<Output = FatalError> + Send + 'static {
        let mut phase = self.shared.phase.subscribe();
        async move {
            loop {
                if let Phase::Fatal(error) = &*phase.borrow_and_update() {
                    return error.clone();
                }
                if phase.changed().await.is_err() {
                    std::future::pending::<()>().await;
                }
            }
        }
    }

    /// Shuts down in order. If this node is the leader, it first hands over
    /// leadership, so that the others need not wait for an election.
    ///
    /// # Errors
    /// `Stopped`: the log has stopped, but not in order. No data is lost.
    pub fn shutdown(&self, limit: Duration) -> BoxFuture<'_, Result<(), ConsensusError>> {
        Box::pin(async move {
            let deadline = Instant::now() + limit;
            if *self.leader().borrow() == Some(self.shared.parts.config.node)
                && let Err(error) = self.transfer_leader(None, limit.min(TRANSFER)).await
            {
                tracing::info!(%error, "could not transfer the leadership before the shutdown");
            }
            timeout_at(deadline, self.supervisor.stop()).await.unwrap_or(Err(ConsensusError::Stopped))
        })
    }

    /// Hands over leadership to the voter `to`, or to the one with the longest
    /// log that can lead, and waits until that is done. Does nothing if this
    /// node is not the leader.
    ///
    /// # Errors
    /// `CannotTransfer`, `Silent`, `WrongClock`, `Timeout`, `NotReady`, `Stopped`.
    pub fn transfer_leader(
        &self,
        to: Option<NodeId>,
        limit: Duration,
    ) -> BoxFuture<'_, Result<(), ConsensusError>> {
        Box::pin(async move {
            let running = self.shared.require_running()?;
            let me = self.shared.parts.config.node;
            let metrics = running.raft.metrics().borrow_watched().clone();
            if metrics.state != ServerState::Leader {
                return Ok(());
            }
            let replicated = metrics.replication.unwrap_or_default();
            let is_wanted =
                |node: NodeId| to.map_or_else(|| self.shared.parts.clocks.can_lead(node), |to| to == node);
            let voters = metrics.membership_config.voter_ids().map(NodeId);
            let mut candidates: Vec<NodeId> = voters.filter(|node| *node != me && is_wanted(*node)).collect();
            candidates.sort_by_key(|node| replicated.get(&node.0).cloned().flatten());
            let transfer = async {
                let mut successor = Err(ConsensusError::CannotTransfer { to: to.unwrap_or(me) });
                while successor.is_err()
                    && let Some(node) = candidates.pop()
                {
                    successor = self.check_successor(node).await.map(|()| node);
                }
                let mut leader = self.leader();
                running
                    .raft
                    .trigger()
                    .transfer_leader(successor?.0)
                    .await
                    .map_err(|_| ConsensusError::Stopped)?;
                let moved = leader.wait_for(|leader| leader.is_some_and(|leader| leader != me));
                match (to, *moved.await.map_err(|_| ConsensusError::Stopped)?) {
                    (Some(to), Some(leader)) if leader != to => Err(ConsensusError::CannotTransfer { to }),
                    _ => Ok(()),
                }
            };
            timeout(limit, transfer).await.unwrap_or(Err(ConsensusError::Timeout))
        })
    }

    /// Asks the node anew, as it may have died or restarted with another clock since it answered last. If it then refused the
    /// lead, the site would have no leader until an election.
    async fn check_successor(&self, to: NodeId) -> Result<(), ConsensusError> {
        // A node tells its time even while it starts, but answers a call for the read index only once its log runs.
        let request = ReadIndex { timeout_ms: 0 };
        let log_runs = self.shared.call::<_, ReadIndexReply>(to, Method::ReadIndex, &request, TRANSFER / 2);
        if !matches!(tokio::join!(read_clock(&self.shared, to), log_runs), (true, Ok(_))) {
            return Err(ConsensusError::Silent { to });
        }
        if !self.shared.parts.clocks.is_right(to) {
            return Err(ConsensusError::WrongClock { to });
        }
        Ok(())
    }
}

#[cfg(test)]
impl Consensus {
    /// Ends as after `kill -9`: nothing more is written.
    pub(crate) async fn kill(self) {
        self.supervisor.kill();
        if let Some(running) = self.shared.running() {
            self.shared.phase.send_replace(Phase::Stopped);
            running.raft.shutdown().await.unwrap();
        }
    }
}

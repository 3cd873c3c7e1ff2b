//! Starts openraft over the state and the log, and notices when it must end.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use mucura_runtime::{Blocking, LongWaits, Runtime};
use mucura_types::NodeId;
use openraft::Raft;
use openraft::async_runtime::watch::WatchReceiver;
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::batcher::Batcher;
use crate::check_quorum::CheckQuorum;
use crate::clocks::Clocks;
use crate::config::ConsensusConfig;
use crate::error::FatalError;
use crate::inline_reads::InlineReads;
use crate::leadership::LeadershipCache;
use crate::log_store::LogStore;
use crate::machine::Machine;
use crate::network::Network;
use crate::raft_types::Types;
use crate::read_index::{Confirmer, LeaderRead};
use crate::rollback::Rollback;
use crate::rounds::Rounds;
use crate::shortage::is_shortage;
use crate::snapshots::{Snapshots, SnapshotsError};
use crate::state::State;
use crate::state_dir::StateDir;
use crate::transport::Transport;
use crate::wal::Wal;

/// How long openraft may take to shut down.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);
/// How long the application of entries may take after that.
const APPLY_TIMEOUT: Duration = Duration::from_secs(5);

/// What stays the same when the state is rebuilt.
pub(crate) struct Parts {
    pub(crate) config: ConsensusConfig,
    pub(crate) runtime: Runtime,
    pub(crate) readers: Readers,
    /// Whether log or snapshots wait for open files or memory.
    pub(crate) disk_waits: LongWaits,
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) wal: Wal,
    pub(crate) snapshots: Arc<Snapshots>,
    pub(crate) state_dir: StateDir,
    pub(crate) leader: watch::Sender<Option<NodeId>>,
    pub(crate) clocks: Arc<Clocks>,
    pub(crate) rollback: Rollback,
}

/// Threads that read rows. They are not those that apply entries, or many reads would hold up all writes.
pub(crate) struct Readers {
    /// For reads of a few rows.
    pub(crate) short: Blocking,
    /// For listings, which would hold up the others.
    pub(crate) long: Blocking,
    pub(crate) inline: InlineReads,
}

/// openraft and the state store that it applies entries to. Both are replaced
/// when the state is rebuilt.
pub(crate) struct Running {
    pub(crate) raft: Raft<Types, Machine>,
    pub(crate) state: Arc<State>,
    pub(crate) batcher: Batcher,
    pub(crate) leadership: Arc<LeadershipCache>,
    pub(crate) leader_reads: Rounds<LeaderRead>,
    /// Whether the state has caught up with what was committed before this
    /// start. Until then no reads are answered.
    pub(crate) recovered: watch::Sender<bool>,
    cannot_apply: watch::Receiver<Option<String>>,
}

/// A running log and its tasks, which the supervisor owns.
pub(crate) struct Started {
    pub(crate) running: Arc<Running>,
    pub(crate) tasks: JoinSet<()>,
}

/// Why a running log has to end.
#[derive(Debug)]
pub(crate) enum Ended {
    /// The state store failed. It can be rebuilt.
    StoreBad(String),
    /// The node cannot continue.
    Fatal(FatalError),
}

impl Running {
    /// Opens the state, rebuilds it if needed, and starts openraft.
    pub(crate) async fn start(parts: &Parts, discard: bool) -> Result<Started, FatalError> {
        let state = open_state(parts, discard).await?;
        let (cannot_apply, cannot_apply_seen) = watch::channel(None);
        let machine = Machine {
            runtime: parts.runtime.clone(),
            state: state.clone(),
            snapshots: parts.snapshots.clone(),
            cannot_apply,
        };
        let raft_config = parts.config.raft().map_err(|e| FatalError::Config(e.to_string()))?;
        let timing = parts.config.timing;
        let check_quorum = CheckQuorum::new(timing.election_max, timing.stillness());
        let network = Network {
            me: parts.config.node,
            group: parts.config.group,
            runtime: parts.runtime.clone(),
            transport: parts.transport.clone(),
            snapshots: parts.snapshots.clone(),
            check_quorum: check_quorum.clone(),
        };
        let log = LogStore { wal: parts.wal.clone(), group: parts.config.group };
        let raft = Raft::new(parts.config.node.0, Arc::new(raft_config), network, log, machine)
            .await
            .map_err(|e| FatalError::Internal(e.to_string()))?;

        let mut tasks = JoinSet::new();
        let (batcher, batching) = Batcher::new(raft.clone(), parts.clocks.clone());
        tasks.spawn(batching);
        let leadership = LeadershipCache::new(raft.clone(), parts);
        let confirmer = Confirmer::new(raft.clone(), leadership.clone(), parts);
        let (leader_reads, reading) = Rounds::new(move || confirmer.clone().round().boxed());
        tasks.spawn(reading);
        tasks.spawn(follow_group(raft.clone(), parts.leader.clone(), check_quorum));
        let recovered = watch::Sender::new(false);
        let running = Self {
            raft,
            state,
            batcher,
            leadership,
            leader_reads,
            recovered,
            cannot_apply: cannot_apply_seen,
        };
        Ok(Started { running: Arc::new(running), tasks })
    }

    /// Waits until something fails, and returns what.
    pub(crate) async fn ended(&self, tasks: &mut JoinSet<()>, wal: &Wal) -> Ended {
        let mut bad = self.state.watch_bad();
        let mut cannot_apply = self.cannot_apply.clone();
        let raft_stopped = async {
            // The full metrics change with every message. These seldom do, and their channel closes when the task ends.
            let mut server = self.raft.server_metrics();
            while server.changed().await.is_ok() {}
            match &self.raft.metrics().borrow_watched().running_state {
                Err(fatal) => fatal.to_string(),
                Ok(()) => "the Raft task has ended".to_owned(),
            }
        };
        let task_ended = async {
            // These tasks only end when openraft ends, or when they panic.
            match tasks.join_next().await {
                Some(Err(error)) if error.is_panic() => format!("a task panicked: {error}"),
                _ => std::future::pending().await,
            }
        };
        let stopped = tokio::select! {
            biased;
            error = wal.poisoned() => return Ended::Fatal(FatalError::Log(error.to_string())),
            Ok(text) = cannot_apply.wait_for(Option::is_some) => {
                return Ended::Fatal(FatalError::CannotApply(text.clone().unwrap_or_default()));
            }
            Ok(text) = bad.wait_for(Option::is_some) => {
                return Ended::StoreBad(text.clone().unwrap_or_default());
            }
            stopped = raft_stopped => stopped,
            stopped = task_ended => stopped,
        };
        // openraft most likely stopped because of one of the failures above,
        // which is the better reason to report.
        if let Some(text) = self.state.watch_bad().borrow().clone() {
            return Ended::StoreBad(text);
        }
        if let Some(text) = self.cannot_apply.borrow().clone() {
            return Ended::Fatal(FatalError::CannotApply(text));
        }
        match wal.poisoned().now_or_never() {
            Some(error) => Ended::Fatal(FatalError::Log(error.to_string())),
            None => Ended::Fatal(FatalError::Internal(stopped)),
        }
    }

    /// Stops openraft and all tasks, but leaves the state store open. Nothing is applied to it any more.
    pub(crate) async fn stop(&self, tasks: &mut JoinSet<()>) {
        match tokio::time::timeout(STOP_TIMEOUT, self.raft.shutdown()).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => tracing::error!(%error, "openraft did not shut down cleanly"),
            Err(_) => tracing::error!("openraft does not shut down"),
        }
        tasks.shutdown().await;
        // openraft's worker first applies the entries that it was given before. Its machine, which has the
        // sender of this channel, is dropped when it ends.
        let mut machine = self.cannot_apply.clone();
        if tokio::time::timeout(APPLY_TIMEOUT, machine.wait_for(|_| false)).await.is_err() {
            tracing::info!("entries are still being applied to the state store that is about to be closed");
        }
    }
}

/// Opens the state, and restores it from a snapshot if the log no longer
/// reaches back to it.
async fn open_state(parts: &Parts, discard: bool) -> Result<Arc<State>, FatalError> {
    let state = match restored(parts, discard).await {
        Err(SnapshotsError::Store(error)) if !is_shortage(&error.to_string()) => {
            tracing::error!(%error, "state store is corrupt; rebuilding it");
            restored(parts, true).await
        }
        other => other,
    };
    let state = state.map_err(|e| FatalError::Io(e.to_string()))?;
    let log = parts.wal.state(parts.config.group);
    let purged = log.purged.map(|(index, _)| index);
    let applied = state.applied().index();
    if applied < purged {
        let at = |index: Option<u64>| index.map_or("nothing".into(), |index| format!("entry {index}"));
        return Err(FatalError::NoSource(format!(
            "the newest intact snapshot contains {}, and the log no longer has {}. Join this machine as a \
             new node with an empty node directory: see docs/runbooks/dead-machine.md",
            at(applied),
            at(purged),
        )));
    }
    // If no snapshot and no log entry on this node covers the state, the state
    // store is its only copy. Make a snapshot, because the state store may be
    // lost at any time.
    let covered = parts.snapshots.newest().and_then(|snapshot| snapshot.index());
    if covered < purged || (applied > log.last.max(purged) && covered < applied) {
        parts.snapshots.create(&state).await.map_err(|e| FatalError::Io(e.to_string()))?;
    }
    Ok(state)
}

async fn restored(parts: &Parts, discard: bool) -> Result<Arc<State>, SnapshotsError> {
    let (dir, snapshots) = (parts.state_dir.clone(), parts.snapshots.clone());
    let work = move || {
        let state = dir.open(discard)?;
        snapshots.restore(&state)?;
        Ok(Arc::new(state))
    };
    parts.runtime.blocking.run(work).await?
}

/// Passes on every change of the leader and of the voters.
async fn follow_group(
    raft: Raft<Types, Machine>,
    leader: watch::Sender<Option<NodeId>>,
    check_quorum: CheckQuorum,
) {
    let mut metrics = raft.server_metrics();
    loop {
        let now = {
            let metrics = metrics.borrow_watched();
            check_quorum.set_voters(metrics.membership_config.membership().get_joint_config().clone());
            metrics.current_leader.map(NodeId)
        };
        leader.send_if_modified(|known| std::mem::replace(known, now) != now);
        if metrics.changed().await.is_err() {
            return;
        }
    }
}

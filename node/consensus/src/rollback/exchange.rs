//! Exchanges log positions with the other nodes, and keeps a rollback on disk until the node has caught up.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use mucura_runtime::{Disk, read_file, replace_file};
use mucura_types::NodeId;
use openraft::storage::RaftLogStorage;
use tokio::time::{Instant, timeout};

use super::{Ballot, Position, Progress};
use crate::encoding::{self, WireLogId};
use crate::log_store::LogStore;
use crate::message::Method;
use crate::network::flatten;
use crate::running::{Parts, Running};
use crate::shared::Shared;
use crate::transport::TransportError;

const INTERVAL: Duration = Duration::from_secs(1);
/// The interval until the first node has answered. This node cannot stand for election before.
const FIRST_INTERVAL: Duration = Duration::from_millis(50);
/// After a start, a voter that is down delays elections and replication by this much.
const TIMEOUT: Duration = Duration::from_millis(400);
/// This file exists in the metadata directory while the node is rolled back.
const MARK_FILE: &str = "rolled-back";

/// Returns the forgotten vote, if the node was rolled back and stopped before it had caught up.
pub(crate) fn read_mark(disk: &dyn Disk, dir: &Path) -> io::Result<Option<Ballot>> {
    match read_file(disk, &dir.join(MARK_FILE), 64) {
        Ok(bytes) => Ok(Some(encoding::decode("rollback mark", &bytes).unwrap_or_else(|error| {
            tracing::warn!(%error, "the rollback mark is corrupt; this node does not vote until it has caught up");
            Ballot::default()
        }))),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

/// Runs as long as the metadata log does.
pub(crate) async fn guard_against_rollback(shared: Arc<Shared>, running: Arc<Running>) {
    let rollback = &shared.parts.rollback;
    let mut marked = None;
    loop {
        let forgotten = rollback.known().forgotten;
        if forgotten.is_some() && forgotten != marked && write_mark(&shared.parts, forgotten).await {
            marked = forgotten;
        }
        exchange_with_all(&shared, &running).await;
        // The others were told of the rollback in this exchange, so they will not report it again.
        if forgotten.is_some() && has_caught_up(&shared).await && write_mark(&shared.parts, None).await {
            (rollback.known().forgotten, marked) = (None, None);
            tracing::info!("this node has caught up after its rollback, and votes again");
        }
        let interval = if rollback.known().is_checked { INTERVAL } else { FIRST_INTERVAL };
        // An error means that the interval is over.
        timeout(interval, rollback.wake.notified()).await.ok();
    }
}

/// Records the position of the node `from`, and returns that of this node.
pub(crate) async fn answer_position(parts: &Parts, from: NodeId, position: Position) -> io::Result<Position> {
    note(parts, from, position)?;
    own_position(parts, from).await
}

async fn exchange_with_all(shared: &Shared, running: &Running) {
    let rollback = &shared.parts.rollback;
    let voters = running.raft.with_raft_state(|state| {
        state.membership_state.effective().voter_ids().map(NodeId).collect::<BTreeSet<_>>()
    });
    // An error means that the log has stopped, which the supervisor notices.
    let Ok(voters) = voters.await else { return };
    let callers = rollback.known().callers.clone();
    let others: Vec<NodeId> = voters.union(&callers).copied().filter(|node| *node != rollback.me).collect();
    rollback.known().voters = voters;
    let answers = join_all(others.iter().map(|node| exchange(shared, *node))).await;
    let answered: Vec<NodeId> =
        others.iter().zip(answers).filter_map(|(node, answered)| answered.then_some(*node)).collect();
    {
        let mut known = rollback.known();
        known.is_checked |= others.is_empty() || !answered.is_empty();
        known.callers.retain(|caller| !callers.contains(caller));
    }
    // A caller that this node cannot reach is let through: its entries may hold the address that is missing here.
    rollback.asked.send_modify(|asked| asked.extend(answered.into_iter().chain(callers)));
}

/// Returns whether the node has answered.
async fn exchange(shared: &Shared, node: NodeId) -> bool {
    let Ok(own) = own_position(&shared.parts, node).await else { return false };
    match shared.call::<Position, Position>(node, Method::Position, &own, TIMEOUT).await {
        Ok(position) => note(&shared.parts, node, position).is_ok(),
        // The node has just started and remembers nothing, or runs a release without this method.
        Err(TransportError::Refused { .. }) => true,
        Err(TransportError::Timeout { .. } | TransportError::Unreachable { .. }) => false,
    }
}

fn note(parts: &Parts, from: NodeId, position: Position) -> io::Result<()> {
    let group = parts.config.group;
    let log = parts.wal.state(group);
    let last = log.last.max(log.purged.map(|(index, _)| index));
    parts.rollback.note(from, position, ballot(parts.wal.vote(group).as_deref())?, last);
    Ok(())
}

async fn own_position(parts: &Parts, receiver: NodeId) -> io::Result<Position> {
    let mut log = LogStore { wal: parts.wal.clone(), group: parts.config.group };
    let last = log.get_log_state().await?.last_log_id;
    // In this order: conflicting entries are removed from the disk before their successors count as committed.
    let committed = log.read_committed().await?.map(|id| id.index());
    let (vote, synced) = parts.wal.synced(parts.config.group);
    let progress = Progress { vote: ballot(vote.as_deref())?, committed: committed.min(synced) };
    let mut known = parts.rollback.known();
    known.own_last = last;
    Ok(Position {
        progress,
        last: last.as_ref().map(WireLogId::from),
        is_rolled_back: known.forgotten.is_some(),
        receiver_had: known.highest.get(&receiver).copied().unwrap_or_default(),
    })
}

fn ballot(encoded: Option<&[u8]>) -> io::Result<Ballot> {
    let vote = encoded.map(encoding::decode_vote).transpose()?;
    Ok(vote.as_ref().map(Ballot::from).unwrap_or_default())
}

/// Whether this node has everything that the current leader has committed.
async fn has_caught_up(shared: &Shared) -> bool {
    let deadline = Instant::now() + INTERVAL;
    let Ok(index) = shared.read_index(deadline).await else { return false };
    let group = shared.parts.config.group;
    shared.applied(index, deadline).await.is_ok() && shared.parts.wal.synced(group).1 >= Some(index)
}

/// Writes the mark, or removes it. Returns whether that has succeeded.
async fn write_mark(parts: &Parts, forgotten: Option<Ballot>) -> bool {
    let (disk, path) = (parts.runtime.disk.clone(), parts.config.dir.join(MARK_FILE));
    let written = parts.runtime.blocking.run(move || match forgotten {
        Some(vote) => replace_file(&*disk, &path, &encoding::encode(&vote)),
        // If a power cut brings the mark back, the node merely catches up once more.
        None if disk.exists(&path)? => disk.remove_file(&path),
        None => Ok(()),
    });
    let written = flatten(written.await);
    written.inspect_err(|error| tracing::warn!(%error, "update the mark of a rollback")).is_ok()
}

//! The state of the metadata log on this node, for operators and metrics.

use std::collections::BTreeMap;

use mucura_runtime::Space;
use mucura_types::NodeId;
use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver;

use crate::config::StoreKind;
use crate::consensus::LogIndex;
use crate::raft_types::{LogId, StoredMembership};
use crate::shared::Shared;

/// A Raft term, in which there is at most one leader.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Term(pub u64);

/// The role of a node in the group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Orders the log and replicates it.
    Leader,
    /// Votes, and follows the leader.
    Follower,
    /// Is asking the others for their votes.
    Candidate,
    /// Follows the leader without a vote. A node that is not a member yet is a
    /// learner too.
    Learner,
    /// The log is not running, because the state is being rebuilt or the log
    /// has stopped.
    Stopped,
}

/// A member of the group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    pub node: NodeId,
    /// The address that was given when the node became a member.
    pub address: String,
    pub voter: bool,
}

/// The state of the metadata log on one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Status {
    pub node: NodeId,
    pub role: Role,
    /// The newest term that the node knows.
    pub term: Term,
    /// The current leader, if the node knows it.
    pub leader: Option<NodeId>,
    /// The last entry in the node's log.
    pub last_log: Option<LogIndex>,
    /// The last entry that is known to be on a majority of the voters.
    pub committed: Option<LogIndex>,
    /// The last entry that was applied to the rows.
    pub applied: Option<LogIndex>,
    /// The last entry that the newest snapshot covers.
    pub snapshot: Option<LogIndex>,
    /// The last entry that was removed from the log.
    pub purged: Option<LogIndex>,
    /// The members of the group, ordered by node.
    pub members: Vec<Member>,
    /// On the leader: the last entry that each member is known to have in its log.
    pub replicated: BTreeMap<NodeId, LogIndex>,
    /// Whether the voters are being changed. Every decision then needs a majority of the old voters and one of
    /// the new.
    pub is_changing: bool,
    /// The size of the log on disk, in bytes.
    pub log_bytes: u64,
    /// The number of rows in the newest snapshot.
    pub snapshot_rows: Option<u64>,
    /// The engine of the state store.
    pub store: StoreKind,
    /// The size of the state store, in bytes.
    pub state_bytes: Option<u64>,
    /// The disk that holds log and state.
    pub space: Option<Space>,
}

pub(crate) async fn status_of(shared: &Shared) -> Status {
    let parts = &shared.parts;
    let log = parts.wal.state(parts.config.group);
    let newest = parts.snapshots.newest();
    let space = space_of(shared).await;
    let mut status = Status {
        node: parts.config.node,
        role: Role::Stopped,
        term: Term::default(),
        leader: *parts.leader.borrow(),
        last_log: log.last.map(LogIndex),
        committed: None,
        applied: None,
        snapshot: newest.as_ref().and_then(|s| s.index()).map(LogIndex),
        purged: log.purged.map(|(index, _)| LogIndex(index)),
        members: Vec::new(),
        replicated: BTreeMap::new(),
        is_changing: false,
        log_bytes: log.bytes_on_disk,
        snapshot_rows: newest.map(|s| s.rows()),
        store: parts.config.store,
        state_bytes: None,
        space,
    };
    let Some(running) = shared.running() else { return status };
    let index = |id: &LogId| LogIndex(id.index());
    {
        let metrics = running.raft.metrics();
        let metrics = metrics.borrow_watched();
        status.role = match metrics.state {
            ServerState::Leader => Role::Leader,
            ServerState::Follower => Role::Follower,
            ServerState::Candidate => Role::Candidate,
            ServerState::Learner => Role::Learner,
            ServerState::Shutdown => Role::Stopped,
        };
        status.term = Term(metrics.current_term);
        status.committed = metrics.cluster_committed.as_ref().map(index);
        status.members = members(&metrics.membership_config);
        let replicated = metrics.replication.iter().flatten();
        status.replicated =
            replicated.filter_map(|(node, id)| Some((NodeId(*node), index(id.as_ref()?)))).collect();
        status.is_changing = metrics.membership_config.membership().get_joint_config().len() > 1;
    }
    status.applied = running.state.applied().index().map(LogIndex);
    let state = running.state.clone();
    // A store that returns an error here has failed, which the supervisor
    // notices too.
    status.state_bytes = parts.runtime.blocking.run(move || state.size().ok()).await.ok().flatten();
    status
}

pub(crate) async fn space_of(shared: &Shared) -> Option<Space> {
    let (disk, dir) = (shared.parts.runtime.disk.clone(), shared.parts.config.dir.clone());
    shared.parts.runtime.blocking.run(move || disk.space(&dir).ok()).await.ok().flatten()
}

fn members(membership: &StoredMembership) -> Vec<Member> {
    let voters: Vec<u64> = membership.voter_ids().collect();
    let member = |(id, node): (&u64, &openraft::BasicNode)| Member {
        node: NodeId(*id),
        address: node.addr.clone(),
        voter: voters.contains(id),
    };
    membership.nodes().map(member).collect()
}

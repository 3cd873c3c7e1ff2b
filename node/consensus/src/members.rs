//! Adds voters to the group and removes them.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::{ClientWriteError, RaftError};
use openraft::{BasicNode, ChangeMembers as Change, ServerState};
use tokio::time::timeout;

use crate::error::ConsensusError;
use crate::leader_call::{Attempt, LeaderRequest};
use crate::message::{ChangeMembers, ChangeMembersReply, MemberChange, Method};
use crate::raft_types::Types;
use crate::running::Running;
use crate::transport::HandleError;

/// A node that is at most this many entries behind the leader has caught up. Under steady writes no node is
/// ever at the very end of the log.
const LAG_MAX: u64 = 100;
/// What becomes of a voter that loses its vote.
const KEEPS_FOLLOWING: bool = true;
const LEAVES: bool = false;

/// Answers a request to change the members. The sender believes that this node
/// is the leader.
pub(crate) async fn change_here(
    running: &Running,
    request: ChangeMembers,
) -> Result<ChangeMembersReply, HandleError> {
    let limit = Duration::from_millis(u64::from(request.timeout_ms));
    match timeout(limit, change(running, request.change)).await {
        Err(_) => Ok(ChangeMembersReply::Timeout),
        Ok(Ok(())) => Ok(ChangeMembersReply::Done),
        Ok(Err(RaftError::APIError(error))) => Ok(match error {
            ClientWriteError::ForwardToLeader(forward) | ClientWriteError::LogEntryDiscarded(forward) => {
                ChangeMembersReply::NotLeader { hint: forward.leader_id }
            }
            other => ChangeMembersReply::Refused { reason: other.to_string() },
        }),
        Ok(Err(RaftError::Fatal(_))) => Err(HandleError::NotRunning),
    }
}

/// Carries out a change of members. Repeating it is harmless: a step that is
/// done already does nothing.
async fn change(
    running: &Running,
    change: MemberChange,
) -> Result<(), RaftError<Types, ClientWriteError<Types>>> {
    let raft = &running.raft;
    let voters: BTreeSet<u64> = raft.voter_ids().collect();
    let is_member = |node: u64| {
        let metrics = raft.metrics();
        let metrics = metrics.borrow_watched();
        metrics.membership_config.nodes().any(|(id, _)| *id == node)
    };
    match change {
        MemberChange::AddLearner { node, .. } if is_member(node) => {}
        MemberChange::AddLearner { node, address } => {
            raft.add_learner(node, BasicNode { addr: address }, false).await?;
        }
        MemberChange::AddVoter { node, .. } if voters.contains(&node) => {}
        MemberChange::AddVoter { node, address } => {
            if !is_member(node) {
                raft.add_learner(node, BasicNode { addr: address }, false).await?;
            }
            // As a voter the node would count for the majority before it can help to reach it.
            until_caught_up(running, node).await;
            raft.change_membership(Change::AddVoterIds(BTreeSet::from([node])), LEAVES).await?;
        }
        MemberChange::TakeVote { node } if voters.contains(&node) => {
            raft.change_membership(Change::RemoveVoters(BTreeSet::from([node])), KEEPS_FOLLOWING).await?;
        }
        MemberChange::TakeVote { .. } => {}
        MemberChange::Remove { node } if voters.contains(&node) => {
            raft.change_membership(Change::RemoveVoters(BTreeSet::from([node])), LEAVES).await?;
        }
        MemberChange::Remove { node } if is_member(node) => {
            raft.change_membership(Change::RemoveNodes(BTreeSet::from([node])), false).await?;
        }
        MemberChange::Remove { .. } => {}
        // openraft goes on to the last set of voters of the joint configuration.
        MemberChange::Finish => {
            raft.change_membership(Change::AddVoterIds(BTreeSet::new()), LEAVES).await?;
        }
    }
    Ok(())
}

/// Waits until the log of a node reaches nearly as far as that of this leader. openraft's own wait ends as soon
/// as the lag is below the threshold at which it sends a snapshot, and that is infinite here. Returns also when
/// this node no longer leads: the change that follows is then refused.
async fn until_caught_up(running: &Running, node: u64) {
    let mut metrics = running.raft.metrics();
    loop {
        {
            let now = metrics.borrow_and_update();
            let replicated = now.replication.as_ref().and_then(|replicated| replicated.get(&node));
            let reached = replicated.and_then(Option::as_ref).map(|id| id.index());
            let last = now.last_log_index.unwrap_or(0);
            if now.state != ServerState::Leader
                || reached.is_some_and(|reached| last.saturating_sub(reached) <= LAG_MAX)
            {
                return;
            }
        }
        if metrics.changed().await.is_err() {
            return;
        }
    }
}

impl LeaderRequest for MemberChange {
    const METHOD: Method = Method::ChangeMembers;
    type Message = ChangeMembers;
    type Reply = ChangeMembersReply;
    type Output = Result<(), ConsensusError>;

    fn message(&self, timeout_ms: u32) -> ChangeMembers {
        ChangeMembers { change: self.clone(), timeout_ms }
    }

    fn answer_here(
        running: Arc<Running>,
        message: ChangeMembers,
    ) -> BoxFuture<'static, Result<ChangeMembersReply, HandleError>> {
        async move { change_here(&running, message).await }.boxed()
    }

    fn attempt(reply: ChangeMembersReply) -> Attempt<Self::Output> {
        match reply {
            ChangeMembersReply::Done => Attempt::Done(Ok(())),
            ChangeMembersReply::Refused { reason } => {
                Attempt::Done(Err(ConsensusError::MembersRefused(reason)))
            }
            ChangeMembersReply::NotLeader { hint } => Attempt::NotLeader { hint },
            ChangeMembersReply::Timeout => Attempt::Unknown,
        }
    }
}

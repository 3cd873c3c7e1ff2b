//! What a leader knows of its own term, for the read index.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

use mucura_types::{GroupId, NodeId, PlantedBug, is_planted};
use openraft::{Raft, RaftState, ServerState};

use crate::encoding;
use crate::machine::Machine;
use crate::raft_types::Types;
use crate::rollback::Ballot;
use crate::running::Parts;
use crate::wal::Wal;

/// The state of a leader at one moment.
pub(crate) struct Leadership {
    pub(crate) node: NodeId,
    vote: Ballot,
    pub(crate) committed: u64,
    /// One set, or two while the voters are being changed.
    pub(crate) voters: Vec<BTreeSet<u64>>,
}

impl Leadership {
    /// `None` unless this node leads and has committed an entry of its own term. Until then its commit index may be
    /// behind that of the leader before it.
    fn in_state(state: &RaftState<Types>) -> Option<Self> {
        let (vote, committed) = (state.vote_ref(), state.local_committed()?);
        let knows_all_commits = committed.leader_id == vote.leader_id;
        (state.server_state == ServerState::Leader && vote.committed && knows_all_commits).then(|| Self {
            node: NodeId(vote.leader_id.node_id),
            vote: vote.into(),
            committed: committed.index(),
            voters: state.membership_state.effective().membership().get_joint_config().clone(),
        })
    }

    /// Whether the leader, and those of `others` whose vote is for it, are a majority of each set of voters.
    pub(crate) fn is_confirmed_by(&self, others: &[(NodeId, Ballot)]) -> bool {
        let confirms =
            |voter: &&u64| **voter == self.node.0 || others.contains(&(NodeId(**voter), self.vote));
        if is_planted(PlantedBug::ReadIndexWithoutMajority) && !others.is_empty() {
            return true;
        }
        self.voters.iter().all(|voters| voters.iter().filter(confirms).count() > voters.len() / 2)
    }
}

/// Gives the current [`Leadership`] of this node, and asks openraft's task for it only after the log has changed.
///
/// A vote is in the log before it is granted, and an entry before it is replicated. So while the log has the same vote and ends
/// at the commit index, this node has voted for no other leader, has committed nothing further, and has the same voters.
pub(crate) struct LeadershipCache {
    raft: Raft<Types, Machine>,
    wal: Wal,
    group: GroupId,
    last: Mutex<Option<Arc<Leadership>>>,
}

impl LeadershipCache {
    pub(crate) fn new(raft: Raft<Types, Machine>, parts: &Parts) -> Arc<Self> {
        Arc::new(Self { raft, wal: parts.wal.clone(), group: parts.config.group, last: Mutex::default() })
    }

    /// The state at some moment during this call. `None` as for [`Leadership::in_state`].
    pub(crate) async fn current(&self) -> Option<Arc<Leadership>> {
        let last = || self.last.lock().unwrap_or_else(PoisonError::into_inner);
        let cached = last().clone();
        if let Some(lead) = cached.filter(|lead| self.matches_log(lead)) {
            return Some(lead);
        }
        let lead = self.raft.with_raft_state(Leadership::in_state).await.ok().flatten().map(Arc::new);
        last().clone_from(&lead);
        lead
    }

    fn matches_log(&self, lead: &Leadership) -> bool {
        // The vote is read last: votes only increase, so it was the same when the end of the log was read.
        let ends_at_commit = self.wal.state(self.group).last == Some(lead.committed);
        let vote = self.wal.vote(self.group).and_then(|vote| encoding::decode_vote(&vote).ok());
        ends_at_commit && vote.as_ref().map(Ballot::from) == Some(lead.vote)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft_types::Vote;

    #[test]
    fn only_current_votes_of_a_majority_of_each_set_of_voters_confirm_a_leader() {
        let ballot = |term, node| Ballot::from(&Vote::new(term, node));
        let is_confirmed = |voters: &[&[u64]], others: &[(u64, Ballot)]| {
            let voters = voters.iter().map(|set| set.iter().copied().collect()).collect();
            let lead = Leadership { node: NodeId(1), vote: ballot(5, 1), committed: 0, voters };
            lead.is_confirmed_by(
                &others.iter().map(|(node, vote)| (NodeId(*node), *vote)).collect::<Vec<_>>(),
            )
        };
        let ours = ballot(5, 1);
        assert!(is_confirmed(&[&[1]], &[]));
        assert!(is_confirmed(&[&[1, 2, 3]], &[(2, ours)]));
        assert!(is_confirmed(&[&[1, 2, 3, 4, 5]], &[(2, ours), (5, ours)]));
        assert!(!is_confirmed(&[&[1, 2, 3]], &[(2, ballot(6, 3))]), "a later term");
        assert!(!is_confirmed(&[&[1, 2, 3]], &[(2, ballot(5, 3))]), "another candidate");
        assert!(!is_confirmed(&[&[1, 2, 3]], &[(4, ours)]), "a learner");
        assert!(!is_confirmed(&[&[1, 2, 3, 4]], &[(2, ours), (2, ours)]), "half of the voters");
        assert!(!is_confirmed(&[&[1, 2, 3], &[1, 3, 4]], &[(2, ours)]), "only the old voters");
        assert!(!is_confirmed(&[&[2, 3, 4]], &[(2, ours)]), "a leader that has lost its vote");
    }
}

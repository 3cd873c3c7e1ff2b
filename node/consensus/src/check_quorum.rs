//! Silences a leader that has lost contact with the majority, so that another
//! can be elected.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use mucura_types::NodeId;
use tokio::time::Instant;

use crate::raft_types::Vote;

/// Decides whether a leader may send entries. A leader whose messages arrive
/// but that gets no answers from a majority could stay leader for ever without
/// committing anything, because followers take every repeated entry as a sign
/// of life. openraft therefore pauses its heartbeats for alternating periods;
/// this does the same for entries.
#[derive(Clone)]
pub(crate) struct CheckQuorum {
    lease: Duration,
    period: Duration,
    contacts: Arc<Mutex<Contacts>>,
}

struct Contacts {
    /// The vote under which this node leads, and since when.
    vote: Option<Vote>,
    since: Instant,
    /// When each of the other nodes last answered.
    answers: BTreeMap<NodeId, Instant>,
    /// The current voters: one set, or two while they are being changed.
    voters: Vec<BTreeSet<u64>>,
}

impl CheckQuorum {
    /// A leader that has had no answers from a majority for `lease` is silent
    /// for `period`, then tries for as long, and so on.
    pub(crate) fn new(lease: Duration, period: Duration) -> Self {
        let contacts =
            Contacts { vote: None, since: Instant::now(), answers: BTreeMap::new(), voters: Vec::new() };
        Self { lease, period, contacts: Arc::new(Mutex::new(contacts)) }
    }

    /// Only the answers of these nodes count. Learners and removed nodes are no part of a majority.
    pub(crate) fn set_voters(&self, voters: Vec<BTreeSet<u64>>) {
        self.contacts.lock().unwrap_or_else(PoisonError::into_inner).voters = voters;
    }

    /// Whether the leader with this vote may send entries now.
    pub(crate) fn may_send(&self, vote: &Vote) -> bool {
        let mut contacts = self.contacts.lock().unwrap_or_else(PoisonError::into_inner);
        if contacts.vote.as_ref() != Some(vote) {
            (contacts.vote, contacts.since) = (Some(*vote), Instant::now());
            contacts.answers.clear();
        }
        let age = contacts.majority_at(vote.leader_id.node_id).elapsed();
        match age.checked_sub(self.lease) {
            None => true,
            Some(over) => over.as_millis() / self.period.as_millis().max(1) % 2 == 1,
        }
    }

    /// Records that a node has answered the leader with this vote.
    pub(crate) fn answered(&self, vote: &Vote, by: NodeId) {
        let mut contacts = self.contacts.lock().unwrap_or_else(PoisonError::into_inner);
        if contacts.vote.as_ref() == Some(vote) {
            contacts.answers.insert(by, Instant::now());
        }
    }
}

impl Contacts {
    /// When `leader` last had answers from a majority of each set of voters, or when it became leader, if that is later.
    fn majority_at(&self, leader: u64) -> Instant {
        let now = Instant::now();
        let heard = |voter: &u64| match self.answers.get(&NodeId(*voter)) {
            _ if *voter == leader => now,
            Some(at) => *at,
            None => self.since,
        };
        let majority_at = |voters: &BTreeSet<u64>| {
            let mut times: Vec<Instant> = voters.iter().map(heard).collect();
            times.sort_unstable_by(|a, b| b.cmp(a));
            times.get(voters.len() / 2).copied()
        };
        self.voters.iter().filter_map(majority_at).min().unwrap_or(now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::advance;

    const LEASE: Duration = Duration::from_secs(1);
    const PERIOD: Duration = Duration::from_secs(3);

    #[tokio::test(start_paused = true)]
    async fn a_leader_that_hears_no_majority_is_still_for_a_while_and_then_tries() {
        let check = CheckQuorum::new(LEASE, PERIOD);
        let vote = Vote::new(1, 1);
        check.set_voters(vec![[1, 2, 3].into()]);
        let sends = || check.may_send(&vote);
        assert!(sends());
        for _ in 0..10 {
            advance(LEASE / 2).await;
            check.answered(&vote, NodeId(3));
            assert!(sends(), "one of two others is a majority with this one");
        }
        advance(LEASE).await;
        assert!(!sends());
        advance(PERIOD).await;
        assert!(sends());
        advance(PERIOD).await;
        assert!(!sends());
        check.answered(&vote, NodeId(2));
        assert!(sends());
        advance(LEASE).await;
        assert!(!sends());
        assert!(check.may_send(&Vote::new(2, 1)), "a new term begins anew");
    }

    #[tokio::test(start_paused = true)]
    async fn only_current_voters_count_for_the_majority() {
        let sends = async |voters: &[&[u64]], answering: &[u64]| {
            let (check, vote) = (CheckQuorum::new(LEASE, PERIOD), Vote::new(1, 1));
            check.may_send(&vote);
            (2..=7).for_each(|node| check.answered(&vote, NodeId(node)));
            check.set_voters(voters.iter().map(|set| set.iter().copied().collect()).collect());
            advance(2 * LEASE).await;
            answering.iter().for_each(|node| check.answered(&vote, NodeId(*node)));
            check.may_send(&vote)
        };
        assert!(sends(&[&[1, 2, 3]], &[2]).await, "nodes 4 to 7 were removed");
        assert!(!sends(&[&[1, 2, 3]], &[4, 5, 6, 7]).await, "only learners answer");
        assert!(sends(&[&[1]], &[]).await, "the only voter");
        assert!(!sends(&[&[1, 2, 3], &[1, 4, 5]], &[2, 3]).await, "the new voters do not answer");
        assert!(sends(&[&[1, 2, 3], &[1, 4, 5]], &[2, 5]).await);
    }
}

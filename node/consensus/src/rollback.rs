//! Recognises that the log of this node has gone back in time, as after the restore of a VM snapshot or a backup.
//!
//! Such a node has forgotten entries that it acknowledged, and perhaps a vote. Its own files cannot show this, so the
//! nodes tell each other every second how far their logs are on stable storage, and remember what they were told. A
//! node that is behind what it once reported neither votes nor stands for election until it has caught up.
//!
//! The nodes remember in memory only. If all that knew have restarted, one rule still protects acknowledged entries: no
//! node votes for a candidate that lacks an entry which a reachable node knows to be committed.

mod exchange;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use mucura_types::NodeId;
use serde::{Deserialize, Serialize};
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

pub(crate) use self::exchange::{answer_position, guard_against_rollback, read_mark};
use crate::encoding::WireLogId;
use crate::raft_types::{LogId, Vote};

/// How long the position that a node has reported counts as current.
const POSITION_LIFETIME: Duration = Duration::from_secs(3);

/// A vote, in the order in which votes follow each other.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Ballot {
    term: u64,
    node: u64,
}

impl From<&Vote> for Ballot {
    fn from(vote: &Vote) -> Self {
        Self { term: vote.leader_id.term, node: vote.leader_id.node_id }
    }
}

/// What a node has on stable storage. Unless the node is rolled back, neither field ever decreases.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Progress {
    vote: Ballot,
    /// The last committed entry.
    committed: Option<u64>,
}

/// What two nodes tell each other. The request and the response have the same form.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Position {
    progress: Progress,
    last: Option<WireLogId>,
    is_rolled_back: bool,
    /// The highest progress that the receiver has reported to the sender.
    receiver_had: Progress,
}

/// Whether this node was rolled back, and what it knows about the logs of the others.
pub(crate) struct Rollback {
    me: NodeId,
    known: Mutex<Known>,
    /// The nodes that were asked for their position since this node started, with or without success.
    asked: watch::Sender<BTreeSet<NodeId>>,
    /// Starts the next exchange early.
    wake: Notify,
}

#[derive(Default)]
struct Known {
    /// While this node is rolled back: the highest vote that it is known to have given.
    forgotten: Option<Ballot>,
    /// How often this node was found to be rolled back since it started.
    rollbacks: u64,
    voters: BTreeSet<NodeId>,
    /// Nodes whose calls wait until they have been asked.
    callers: BTreeSet<NodeId>,
    /// Whether another node has answered, or there is no other voter.
    is_checked: bool,
    own_last: Option<LogId>,
    highest: BTreeMap<NodeId, Progress>,
    positions: BTreeMap<NodeId, (Instant, Position)>,
}

impl Rollback {
    /// `forgotten` is what [`read_mark`] has found.
    pub(crate) fn new(me: NodeId, forgotten: Option<Ballot>) -> Self {
        let known = Mutex::new(Known { forgotten, ..Known::default() });
        Self { me, known, asked: watch::Sender::default(), wake: Notify::new() }
    }

    pub(crate) fn is_rolled_back(&self) -> bool {
        self.known().forgotten.is_some()
    }

    pub(crate) fn count(&self) -> u64 {
        self.known().rollbacks
    }

    /// The highest committed entry that `node` has reported to this node.
    #[cfg(test)]
    pub(crate) fn reported_by(&self, node: NodeId) -> Option<u64> {
        self.known().highest.get(&node)?.committed
    }

    /// Waits until `caller` and the voters have had the chance to tell this node that it was rolled back.
    pub(crate) async fn wait_until_asked(&self, caller: NodeId) {
        if self.asked.borrow().contains(&caller) {
            return;
        }
        self.known().callers.insert(caller);
        self.wake.notify_one();
        // The sender is a field of `self`, so this cannot fail.
        self.asked.subscribe().wait_for(|asked| asked.contains(&caller)).await.ok();
    }

    /// Whether this node is a voter that knows its last vote, so that it can confirm `leader` for a read.
    pub(crate) fn may_confirm(&self, leader: NodeId) -> bool {
        let was_asked = self.asked.borrow().contains(&leader);
        let known = self.known();
        was_asked && known.forgotten.is_none() && known.voters.contains(&self.me)
    }

    /// If this node has forgotten a vote that deposed the leader with the vote `leader`: a vote above both.
    pub(crate) fn vote_against(&self, leader: &Vote) -> Option<Vote> {
        let forgotten = self.known().forgotten.filter(|forgotten| *forgotten > Ballot::from(leader))?;
        // No node has the number 0, so nobody takes this vote for an election that it has started.
        Some(Vote::new(forgotten.term.saturating_add(1), 0))
    }

    /// Whether this node may vote for a candidate whose log ends at `last`.
    pub(crate) fn may_vote_for(&self, last: Option<LogId>) -> bool {
        let known = self.known();
        let committed = known.current().filter_map(|(_, position)| position.progress.committed).max();
        last.map(|id| id.index()) >= committed
            && (known.forgotten.is_none() || known.is_last_resort(self.me, last))
    }

    pub(crate) fn may_stand_for_election(&self) -> bool {
        let known = self.known();
        known.is_checked && (known.forgotten.is_none() || known.is_last_resort(self.me, known.own_last))
    }

    /// Records the position of another node. `vote` and `last` are those of this node, read after the position arrived.
    fn note(&self, from: NodeId, position: Position, vote: Ballot, last: Option<u64>) {
        let mut known = self.known();
        known.is_checked = true;
        let had = position.receiver_had;
        if vote < had.vote || last < had.committed {
            if known.forgotten.is_none() {
                tracing::warn!(
                    reported_by = %from, last_entry = last, acknowledged_entry = had.committed,
                    "this node was rolled back to an earlier state; it does not vote until it has caught up"
                );
                known.rollbacks += 1;
                self.wake.notify_one();
            }
            known.forgotten = known.forgotten.max(Some(had.vote));
        }
        let before = known.positions.insert(from, (Instant::now(), position));
        if position.is_rolled_back {
            // The node knows it now, and starts again from where it is.
            known.highest.remove(&from);
            if before.is_none_or(|(_, before)| !before.is_rolled_back) {
                tracing::warn!(node = %from, "a node was rolled back to an earlier state, and is catching up");
            }
        } else {
            let highest = known.highest.entry(from).or_default();
            highest.vote = highest.vote.max(position.progress.vote);
            highest.committed = highest.committed.max(position.progress.committed);
        }
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Known {
    fn current(&self) -> impl Iterator<Item = (NodeId, &Position)> {
        let recent = self.positions.iter().filter(|(_, (heard, _))| heard.elapsed() < POSITION_LIFETIME);
        recent.map(|(node, (_, position))| (*node, position))
    }

    /// Whether no leader can be elected without rolled-back voters, all voters are reachable, and no log is newer than
    /// one that ends at `last`. Such a log has every committed entry that still exists, so waiting would gain nothing.
    fn is_last_resort(&self, me: NodeId, last: Option<LogId>) -> bool {
        let others: Vec<&Position> = self
            .current()
            .filter(|(node, _)| self.voters.contains(node))
            .map(|(_, position)| position)
            .collect();
        let intact = others.iter().filter(|position| !position.is_rolled_back).count();
        others.len() == self.voters.iter().filter(|voter| **voter != me).count()
            && intact <= self.voters.len() / 2
            && others.iter().all(|position| position.last.map(LogId::from) <= last)
    }
}

//! Background work of the leader that has all nodes follow the metadata log, and gives some of them a vote.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use mucura_consensus::{Consensus, ConsensusError, LogIndex};
use mucura_mesh::Mesh;
use mucura_metadata::{ExecuteError, NodeRecord, node_labels, nodes, removed_nodes};
use mucura_store::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};
use mucura_types::NodeId;

use super::choice_of_voters::{Candidate, VoteChange, next_change};

/// For how many looks in a row a voter must not answer before another node gets its vote. That is about ten minutes: a machine
/// that only starts anew keeps its vote.
const SILENT_LOOKS: u32 = 600;
/// A node that lacks what was committed so many looks ago counts as silent, even if it is connected: its disk may hang.
const LAG_LOOKS: usize = 5;
const CHANGE: Duration = Duration::from_secs(10);
const LOOK: Duration = Duration::from_secs(1);
/// The longest rest after a node could not be made a voter.
const REST_MAX: Duration = Duration::from_secs(5);
/// How long one step waits for a node that joined to catch up. A node that takes longer goes on catching up,
/// and a later step gives it its vote.
const CATCH_UP: Duration = Duration::from_secs(2);
/// How many looks in a row must find a single node before the operator is warned. A new site has one only
/// while it is set up.
const ALONE_LOOKS: u32 = 10;

/// Has reachable nodes that joined follow the log, takes the vote from nodes that an operator removed, and moves votes, one at
/// a time, to the nodes that should have them.
#[derive(Clone)]
pub(crate) struct VotersKeeper {
    consensus: Consensus,
    mesh: Mesh,
    /// For how many looks in a row the site has had one node.
    alone: u32,
    silent: Silent,
    /// How far the log was committed at the last looks, the newest first.
    committed: VecDeque<Option<LogIndex>>,
    /// Whether the last look found the voters being changed. That takes a moment; when it takes longer, the leader
    /// that began it has failed.
    was_changing: bool,
}

impl VotersKeeper {
    pub(crate) fn new(consensus: Consensus, mesh: Mesh) -> Self {
        Self {
            consensus,
            mesh,
            alone: 0,
            silent: Silent::default(),
            committed: VecDeque::new(),
            was_changing: false,
        }
    }

    /// Gives a vote to the first of these nodes that has caught up.
    async fn give_vote(&self, nodes: Vec<(&NodeId, &NodeRecord)>) -> Result<Next, StepFailed> {
        for (node, record) in nodes {
            match self.consensus.add_voter(*node, record.mesh.clone(), CATCH_UP).await {
                Ok(()) => {
                    tracing::info!(%node, "node is now a voter");
                    return Ok(Next::now());
                }
                Err(ConsensusError::Timeout) => tracing::debug!(%node, "node has not caught up yet"),
                Err(error) => return Err(StepFailed::new(format_args!("make node {node} a voter: {error}"))),
            }
        }
        Ok(Next::after(LOOK))
    }

    async fn finish_change(&self) -> Result<(), StepFailed> {
        match self.consensus.finish_change(CHANGE).await {
            Ok(()) => tracing::info!("finished a change of the voters that another leader began"),
            // This leader itself began it, and it takes long.
            Err(ConsensusError::MembersRefused(reason)) => tracing::debug!(reason, "voters are changing"),
            Err(error) => return Err(StepFailed::new(format_args!("finish a change of voters: {error}"))),
        }
        Ok(())
    }
}

/// For how many looks in a row each voter has not answered.
#[derive(Clone, Default)]
struct Silent(BTreeMap<NodeId, u32>);

impl Silent {
    /// Notes who does not answer now, and gives the voters that have not for long.
    fn look(&mut self, silent: impl Iterator<Item = NodeId>) -> Vec<NodeId> {
        let looks = |node| self.0.get(&node).map_or(1, |looks| looks.saturating_add(1));
        self.0 = silent.map(|node| (node, looks(node))).collect();
        self.0.iter().filter(|(_, looks)| **looks >= SILENT_LOOKS).map(|(node, _)| *node).collect()
    }
}

impl Work for VotersKeeper {
    const KIND: WorkKind = WorkKind {
        name: "voters",
        runs_on: RunsOn::Leader,
        pausing: Pausing::Never { because: "the metadata would not be on enough nodes" },
        rest_max: REST_MAX,
    };

    async fn step(&mut self, _: &WorkRun) -> Result<Next, StepFailed> {
        let status = self.consensus.status().await;
        if status.is_changing {
            if std::mem::replace(&mut self.was_changing, true) {
                self.finish_change().await?;
            }
            return Ok(Next::after(LOOK));
        }
        self.was_changing = false;
        let voters: BTreeSet<_> = status.members.iter().filter(|m| m.voter).map(|m| m.node).collect();
        let read = self
            .consensus
            .read(|view, _| Ok::<_, ExecuteError>((nodes(view)?, removed_nodes(view)?, node_labels(view)?)));
        let (known, removed, labels) = read.await.map_err(StepFailed::new)?.map_err(StepFailed::new)?;
        for node in status.members.iter().map(|member| member.node).filter(|node| removed.contains_key(node))
        {
            let gone = self.consensus.remove_member(node, CHANGE).await;
            gone.map_err(|error| {
                StepFailed::new(format_args!("remove node {node} from the voters: {error}"))
            })?;
            tracing::info!(%node, "a removed node is no longer a voter");
        }
        self.alone = if known.len() == 1 { self.alone.saturating_add(1) } else { 0 };
        if self.alone == ALONE_LOOKS {
            tracing::warn!("the metadata has one copy: this node is the only one of its site");
        }
        let waiting: Vec<_> =
            known.iter().filter(|(id, _)| !voters.contains(id) && self.mesh.is_reachable(**id)).collect();
        for (node, record) in waiting {
            if status.members.iter().all(|member| member.node != *node) {
                let followed = self.consensus.add_learner(*node, record.mesh.clone(), CHANGE).await;
                followed.map_err(|error| {
                    StepFailed::new(format_args!("add node {node} as a learner: {error}"))
                })?;
            }
        }
        self.committed.push_front(status.committed);
        self.committed.truncate(LAG_LOOKS);
        let keeps_up =
            |node| status.replicated.get(&node).copied() >= self.committed.back().copied().flatten();
        // A node that has only just begun to follow is waited for when it is given its vote.
        let is_new = |node| status.members.iter().all(|member| member.node != node);
        let answers = |node: NodeId| {
            node == status.node || (self.mesh.is_reachable(node) && (keeps_up(node) || is_new(node)))
        };
        let gone = self.silent.look(voters.iter().copied().filter(|node| !answers(*node)));
        let candidate = |&node: &NodeId| Candidate {
            node,
            labels: labels.get(&node).cloned().unwrap_or_default(),
            votes: voters.contains(&node),
            answers: answers(node),
            is_gone: gone.contains(&node),
        };
        match next_change(&known.keys().map(candidate).collect::<Vec<_>>(), status.node) {
            Some(VoteChange::Give(nodes)) => {
                self.give_vote(known.iter().filter(|(id, _)| nodes.contains(id)).collect()).await
            }
            Some(VoteChange::Take(node)) if node == status.node => {
                // The next leader takes the vote.
                self.consensus.transfer_leader(None, CHANGE).await.map_err(StepFailed::new)?;
                Ok(Next::after(LOOK))
            }
            Some(VoteChange::Take(node)) => {
                let taken = self.consensus.take_vote(node, CHANGE).await;
                taken.map_err(|error| {
                    StepFailed::new(format_args!("remove node {node} from the voters: {error}"))
                })?;
                tracing::info!(%node, "node is no longer a voter");
                Ok(Next::now())
            }
            None => Ok(Next::after(LOOK)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_voter_that_is_away_all_the_time_loses_its_vote() {
        let (mut silent, [dead, flapping]) = (Silent::default(), [NodeId(2), NodeId(3)]);
        for look in 1..SILENT_LOOKS {
            let away = [Some(dead), (look % 100 != 0).then_some(flapping)];
            assert_eq!(silent.look(away.into_iter().flatten()), []);
        }
        assert_eq!(silent.look([dead, flapping].into_iter()), [dead]);
        assert_eq!(silent.look([flapping].into_iter()), []);
    }
}

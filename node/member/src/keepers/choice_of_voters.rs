//! Chooses which nodes should vote, and the one change that comes next on the way there.

use mucura_metadata::{NodeLabels, VotePreference};
use mucura_types::NodeId;

/// The most voters: two of them may fail. With more, each write would wait for more disks.
const VOTERS_MAX: usize = 5;
/// The voters of a site that cannot have five. A fourth would not let more of them fail.
const VOTERS_FEW: usize = 3;

/// A node as the leader sees it.
#[derive(Clone, Debug)]
pub(super) struct Candidate {
    pub(super) node: NodeId,
    pub(super) labels: NodeLabels,
    pub(super) votes: bool,
    /// Whether it is connected and keeps up with the log.
    pub(super) answers: bool,
    /// Whether it is a voter that has not answered for long.
    pub(super) is_gone: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum VoteChange {
    /// The first of these nodes that has caught up with the log gets a vote.
    Give(Vec<NodeId>),
    Take(NodeId),
}

/// None if the right nodes vote, or if no change is safe now. A voter is replaced by giving a vote first and taking one
/// then, so that as many may fail in between as before.
pub(super) fn next_change(nodes: &[Candidate], leader: NodeId) -> Option<VoteChange> {
    let (wanted, rest) = choose(nodes, leader);
    let voters = || nodes.iter().filter(|node| node.votes);
    if voters().count() <= wanted.len() {
        let new: Vec<NodeId> = wanted.iter().filter(|node| !node.votes).map(|node| node.node).collect();
        return (!new.is_empty()).then_some(VoteChange::Give(new));
    }
    let spare =
        rest.iter().filter(|node| node.votes).min_by_key(|node| (node.answers, node.node == leader))?;
    // While a voter is away, those that answer may all be needed.
    (!spare.answers || voters().all(|node| node.answers)).then_some(VoteChange::Take(spare.node))
}

/// The nodes that should vote, and the others that could. The wishes of operators come before the spread over racks,
/// and among equals whoever votes goes on doing so.
fn choose(nodes: &[Candidate], leader: NodeId) -> (Vec<&Candidate>, Vec<&Candidate>) {
    let mut rest: Vec<&Candidate> = nodes.iter().filter(|node| node.votes || node.answers).collect();
    let willing = rest.iter().filter(|node| node.labels.vote != VotePreference::Avoid).count();
    let mut wanted: Vec<&Candidate> = Vec::new();
    for _ in 0..if willing >= VOTERS_MAX { VOTERS_MAX } else { VOTERS_FEW } {
        let rank = |(_, node): &(usize, &&Candidate)| {
            let NodeLabels { rack, vote } = &node.labels;
            let beside = wanted.iter().filter(|other| rack.is_some() && other.labels.rack == *rack).count();
            let is_needless = *vote == VotePreference::Avoid && wanted.len() >= VOTERS_FEW;
            (
                is_needless,
                node.is_gone,
                *vote,
                beside,
                !node.votes,
                !node.answers,
                node.node != leader,
                node.node,
            )
        };
        let Some((best, _)) = rest.iter().enumerate().min_by_key(rank) else { break };
        wanted.push(rest.remove(best));
    }
    (wanted, rest)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Nodes 1, 2 and so on, in racks named by one letter each, of which the first few vote.
    fn site(racks: &str, voters: u64) -> Vec<Candidate> {
        let node = |(rack, id): (char, u64)| {
            let labels =
                NodeLabels { rack: (rack != '-').then(|| rack.to_string()), ..NodeLabels::default() };
            Candidate { node: NodeId(id), labels, votes: id <= voters, answers: true, is_gone: false }
        };
        racks.chars().zip(1..).map(node).collect()
    }

    /// Makes changes until none is due, and gives the voters. No change may cost the site its majority.
    fn settle(nodes: &mut [Candidate]) -> Vec<u64> {
        for _ in 0..20 {
            let voters = || nodes.iter().filter(|node| node.votes);
            assert!(2 * voters().filter(|node| node.answers).count() > voters().count(), "{nodes:?}");
            let (changed, votes) = match next_change(nodes, voters().find(|node| node.answers).unwrap().node)
            {
                None => return voters().map(|node| node.node.0).collect(),
                Some(VoteChange::Give(any)) => (*any.last().unwrap(), true),
                Some(VoteChange::Take(node)) => (node, false),
            };
            nodes.iter_mut().find(|node| node.node == changed).unwrap().votes = votes;
        }
        panic!("the voters change for ever: {nodes:?}");
    }

    #[test]
    fn three_or_five_nodes_vote_in_as_many_racks_as_there_are() {
        let counts = (1..=7).map(|nodes| settle(&mut site(&"-".repeat(nodes), 1)).len());
        assert!(counts.eq([1, 2, 3, 3, 5, 5, 5]));
        assert_eq!(settle(&mut site("-------", 7)), [1, 2, 3, 4, 5]);
        assert_eq!(settle(&mut site("aabc", 3)), [1, 3, 4]);
        assert_eq!(settle(&mut site("aaaabbbbcccc", 5)), [1, 2, 5, 6, 9]);
    }

    #[test]
    fn operators_override_the_choice_but_three_nodes_always_vote() {
        let mut nodes = site("abcdea", 5);
        nodes[5].labels.vote = VotePreference::Prefer;
        assert_eq!(settle(&mut nodes), [2, 3, 4, 5, 6]);
        nodes[..5].iter_mut().for_each(|node| node.labels.vote = VotePreference::Avoid);
        assert_eq!(settle(&mut nodes), [2, 3, 6]);
    }

    #[test]
    fn a_voter_is_replaced_when_it_is_gone_and_not_when_it_restarts() {
        let mut nodes = site("----", 3);
        nodes[1].answers = false;
        assert_eq!(settle(&mut nodes), [1, 2, 3]);
        nodes[1].is_gone = true;
        assert_eq!(settle(&mut nodes), [1, 3, 4]);
    }

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, cases: 5000, ..ProptestConfig::default() })]

        #[test]
        fn changes_end_and_never_cost_the_majority(racks in "[abc-]{1,9}", voters in 1..8u64, dice: [(u8, u8); 9]) {
            let mut nodes = site(&racks, voters);
            let mut may_fail = (nodes.iter().filter(|node| node.votes).count() - 1) / 2;
            for (node, (wish, state)) in nodes.iter_mut().zip(dice) {
                node.labels.vote = [VotePreference::Prefer, VotePreference::Auto, VotePreference::Avoid][usize::from(wish % 3)];
                if state < 80 && may_fail > 0 {
                    (node.answers, node.is_gone, may_fail) = (false, node.votes && state < 40, may_fail - 1);
                }
            }
            settle(&mut nodes);
        }
    }
}

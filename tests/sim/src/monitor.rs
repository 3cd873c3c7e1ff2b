//! Checks what must hold of the metadata log at every moment, whatever clients see: nodes at the same index
//! have equal rows, and nobody votes twice.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use mucura_consensus::{Consensus, Role};
use tokio::time::sleep;

use crate::history::History;
use crate::node::name;

/// How often the status of a node is read.
const LOOK: Duration = Duration::from_millis(20);
/// How often the status of a node is read until the node has loaded its log.
const SOON: Duration = Duration::from_millis(1);
/// The RPC method by which a node asks another for its vote (docs/formats/consensus.md).
const VOTE: u16 = 2;
/// The length of the format version that stands before each message.
const FORMAT_BYTES: usize = 1;

/// Watches the metadata log of every node. Clones share what they know.
#[derive(Clone)]
pub(crate) struct Monitor {
    inner: Arc<Mutex<Inner>>,
    history: History,
}

#[derive(Default)]
struct Inner {
    /// For each index of the log, the node whose rows were first seen there, and the digest of these rows.
    digests: BTreeMap<u64, (usize, [u8; 32])>,
    /// The last vote that each node gave: term and candidate.
    votes: BTreeMap<usize, (u64, u64)>,
    /// A node that was rolled back. It has forgotten its last vote, and still must not contradict it.
    rolled_back: Option<usize>,
    votes_given: u64,
    voter: Option<usize>,
    /// The latest term in which a leader was seen, and that leader.
    leader: Option<(u64, usize)>,
    changes_of_leader: u64,
    has_wrong_clock: bool,
    /// The highest format version that the metadata of any node has shown.
    format_version: u32,
}

impl Monitor {
    pub(crate) fn new(history: History) -> Self {
        Self { inner: Arc::default(), history }
    }

    /// Watches a node until its process ends. Must be called before the node answers any call.
    pub(crate) fn watch(self, node: usize, consensus: Consensus) -> impl Future<Output = ()> + Send {
        // The last vote is read now, as the node may vote again before its status is known.
        let vote = {
            let inner = self.inner.lock().unwrap();
            inner.votes.get(&node).copied().filter(|_| inner.rolled_back != Some(node))
        };
        async move {
            let mut known = false;
            loop {
                let status = consensus.status().await;
                let term = status.term.0;
                if !known && term > 0 {
                    known = true;
                    self.knows(node, term, vote);
                }
                if status.role == Role::Leader {
                    self.leads(node, term);
                }
                if let Ok((Some(index), digest)) = consensus.digest() {
                    self.rows(node, index.0, digest);
                }
                sleep(if known { LOOK } else { SOON }).await;
            }
        }
    }

    fn leads(&self, node: usize, term: u64) {
        let mut inner = self.inner.lock().unwrap();
        // A leader that is cut off may still believe that it leads in an older term.
        if inner.leader.is_none_or(|(latest, leader)| latest <= term && leader != node) {
            inner.changes_of_leader += u64::from(inner.leader.is_some());
            inner.leader = Some((term, node));
        }
    }

    fn rows(&self, node: usize, index: u64, digest: [u8; 32]) {
        let mut inner = self.inner.lock().unwrap();
        let (first, expected) = *inner.digests.entry(index).or_insert((node, digest));
        if expected != digest {
            inner.digests.insert(index, (node, digest));
            drop(inner);
            let (a, b) = (name(first), name(node));
            self.wrong(format!("the rows of {a} and {b} differ at entry {index} of the log"));
        }
    }

    /// Takes note of a call that a node has answered. If the node gave its vote, that must not contradict its
    /// last one.
    pub(crate) fn answered(&self, node: usize, method: u16, request: &Bytes, answer: &Bytes) {
        // A request for a vote has group, term and candidate; an answer has term and node, whether these are
        // final, and whether the vote is granted.
        type VoteRequest = (u32, u64, u64);
        type VoteAnswer = (u64, u64, bool, bool);
        if method != VOTE {
            return;
        }
        let (Some(request), Some(answer)) = (request.get(FORMAT_BYTES..), answer.get(FORMAT_BYTES..)) else {
            return;
        };
        let (Ok(((_, term, candidate), _)), Ok(((_, _, _, true), _))) = (
            postcard::take_from_bytes::<VoteRequest>(request),
            postcard::take_from_bytes::<VoteAnswer>(answer),
        ) else {
            return;
        };
        let mut inner = self.inner.lock().unwrap();
        inner.votes_given += 1;
        inner.voter = Some(node);
        let before = inner.votes.insert(node, (term, candidate));
        drop(inner);
        // Within one term, a vote may pass on to a candidate with a greater number, but never back.
        if let Some((last, other)) = before
            && (term, candidate) < (last, other)
        {
            self.wrong(format!(
                "{} votes for node{candidate} in term {term} after it gave its vote to node{other} in term {last}",
                name(node)
            ));
        }
    }

    /// Checks that a node that has started still knows the term in which it voted last.
    fn knows(&self, node: usize, term: u64, vote: Option<(u64, u64)>) {
        if let Some((last, candidate)) = vote
            && term < last
        {
            self.wrong(format!(
                "{} gave its vote to node{candidate} in term {last} and came back knowing of term {term} only: it \
                 may vote twice, and what one leader acknowledges the other does not know",
                name(node)
            ));
        }
    }

    /// Forgets what the nodes had, because their disks were set back to an old state.
    pub(crate) fn set_back(&self) {
        let mut inner = self.inner.lock().unwrap();
        let Inner { leader, changes_of_leader, has_wrong_clock, .. } = *inner;
        *inner = Inner { leader, changes_of_leader, has_wrong_clock, ..Inner::default() };
    }

    pub(crate) fn roll_back(&self, node: usize) {
        self.inner.lock().unwrap().rolled_back = Some(node);
    }

    /// How many votes were given so far, and which node gave the last.
    pub(crate) fn votes_given(&self) -> (u64, Option<usize>) {
        let inner = self.inner.lock().unwrap();
        (inner.votes_given, inner.voter)
    }

    /// The node that was last seen to lead.
    pub(crate) fn leader(&self) -> Option<usize> {
        self.inner.lock().unwrap().leader.map(|(_, node)| node)
    }

    /// How often a new leader was seen.
    pub(crate) fn changes_of_leader(&self) -> u64 {
        self.inner.lock().unwrap().changes_of_leader
    }

    /// Notes that a clock is wrong from now on, so that the site's times say nothing about durations.
    pub(crate) fn distrust_clocks(&self) {
        self.inner.lock().unwrap().has_wrong_clock = true;
    }

    pub(crate) fn trusts_clocks(&self) -> bool {
        !self.inner.lock().unwrap().has_wrong_clock
    }

    pub(crate) fn note_format_version(&self, version: u32) {
        let mut inner = self.inner.lock().unwrap();
        inner.format_version = inner.format_version.max(version);
    }

    pub(crate) fn format_version(&self) -> u32 {
        self.inner.lock().unwrap().format_version
    }

    pub(crate) fn wrong(&self, what: String) {
        self.history.wrong(format!("{what}; operations under way: {}", self.history.under_way()));
    }
}

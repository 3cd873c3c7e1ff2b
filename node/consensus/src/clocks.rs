//! The clocks of the voters. Every node compares its clock with theirs each second. A node whose clock is wrong
//! does not lead, and stamps no batch.
//!
//! Invariant: as long as a majority of the voters answers, one of them may lead, however their clocks differ.

mod compare;
mod judgement;
mod leadership;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use mucura_metadata::ClockReading;
use mucura_runtime::Clock;
use mucura_types::{NodeId, PlantedBug, Timestamp, is_planted};
use tokio::sync::Notify;
use tokio::time::Instant;

pub(crate) use compare::{compare_clocks, read_clock};
use judgement::{Judgement, Offset, judge};
pub(crate) use leadership::guard_leadership;

/// A voter that has not told its time for so long counts as silent.
const SILENT: Duration = Duration::from_secs(5);

/// The clock of one node, compared with those of the voters.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClockStatus {
    /// Whether the node may lead and serve clients by its clock.
    pub is_right: bool,
    /// By how much the node's clock is ahead of the right time; negative if it is behind. None until it was
    /// compared with those of a majority of the voters.
    pub ahead_ms: Option<i64>,
    /// By how much the two middle clocks of the voters differ. Nobody can say which of them is right.
    pub disputed_ms: u64,
    /// By how much the clock of each other voter is ahead of this node's.
    pub others_ahead_ms: BTreeMap<NodeId, i64>,
}

/// What this node knows of the clocks of all voters.
pub(crate) struct Clocks {
    own_node: NodeId,
    own: Arc<dyn Clock>,
    /// Clocks are compared by how much they are ahead of the time since this moment, which no clock can change.
    start: Instant,
    known: Mutex<Known>,
    /// Has the clocks compared at once, as the node cannot stamp anything before it knows those of a majority.
    voters_changed: Notify,
}

struct Known {
    /// When a leader last sent entries or a sign of life.
    leader_heard: Instant,
    voters: BTreeSet<NodeId>,
    readings: BTreeMap<NodeId, Reading>,
}

/// The clock of another node, as it answered last.
#[derive(Clone, Copy)]
struct Reading {
    /// The wall clock less the time since `start`.
    lead_ms: i64,
    /// Half the time that the answer took: how wrong `lead_ms` may be.
    error_ms: i64,
    answered: Instant,
}

impl Clocks {
    pub(crate) fn new(own_node: NodeId, own: Arc<dyn Clock>) -> Self {
        let start = Instant::now();
        let known = Known { leader_heard: start, voters: BTreeSet::new(), readings: BTreeMap::new() };
        Self { own_node, own, start, known: Mutex::new(known), voters_changed: Notify::new() }
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn set_voters(&self, voters: BTreeSet<NodeId>) {
        let mut known = self.known();
        if known.voters != voters {
            known.readings.retain(|node, _| voters.contains(node));
            known.voters = voters;
            self.voters_changed.notify_one();
        }
    }

    /// Notes that there is a leader at this moment.
    pub(crate) fn hear_leader(&self) {
        self.known().leader_heard = Instant::now();
    }

    /// The voters that this node has to ask for their time.
    fn others(&self) -> Vec<NodeId> {
        self.known().voters.iter().copied().filter(|node| *node != self.own_node).collect()
    }

    /// Notes the time that a node gave in answer to a question of the moment `asked`.
    fn note(&self, node: NodeId, time: Timestamp, asked: Instant) {
        let answered = Instant::now();
        let error = answered.duration_since(asked) / 2;
        let lead_ms = milliseconds(time.0).saturating_sub(self.since_start(asked + error));
        let reading = Reading { lead_ms, error_ms: duration_ms(error), answered };
        self.known().readings.insert(node, reading);
    }

    fn since_start(&self, moment: Instant) -> i64 {
        duration_ms(moment.saturating_duration_since(self.start))
    }

    /// By how much the clocks of the voters are ahead of this node's clock at this moment. What the answers may
    /// be wrong by counts in favour of the clocks. A node that is silent now keeps its last reading.
    fn each_offset(&self, known: &Known, own_ms: i64) -> impl Iterator<Item = (NodeId, Offset)> {
        let now = Instant::now();
        let own_lead_ms = own_ms.saturating_sub(self.since_start(now));
        let others =
            known.readings.iter().filter(|(node, _)| **node != self.own_node).map(move |(node, reading)| {
                let answers = now.saturating_duration_since(reading.answered) < SILENT;
                if is_planted(PlantedBug::ClockNotCompared) {
                    return (*node, Offset { ahead_ms: 0, answers });
                }
                let ahead_ms = reading.lead_ms.saturating_sub(own_lead_ms);
                let ahead_ms = ahead_ms.signum() * (ahead_ms.saturating_abs() - reading.error_ms).max(0);
                (*node, Offset { ahead_ms, answers })
            });
        let own = (self.own_node, Offset { ahead_ms: 0, answers: true });
        others.chain(known.voters.contains(&self.own_node).then_some(own))
    }

    fn offsets(&self, own_ms: i64) -> BTreeMap<NodeId, Offset> {
        self.each_offset(&self.known(), own_ms).collect()
    }

    /// This runs several times for each request.
    fn judge(&self, own_ms: i64) -> Option<Judgement> {
        let known = self.known();
        let offsets: Vec<Offset> = self.each_offset(&known, own_ms).map(|(_, offset)| offset).collect();
        judge(&offsets, known.voters.len())
    }

    fn own_ms(&self) -> i64 {
        milliseconds(self.own.now_ms())
    }

    /// What a batch says of the time. None while this node's clock is wrong, or was not compared yet.
    pub(crate) fn reading(&self) -> Option<ClockReading> {
        let own_ms = self.own_ms();
        self.judge(own_ms)?.reading(own_ms)
    }

    /// Whether the clock of this voter is right, by what this node knows.
    pub(crate) fn is_right(&self, node: NodeId) -> bool {
        let own_ms = self.own_ms();
        let offset = self.offsets(own_ms).get(&node).copied();
        offset.zip(self.judge(own_ms)).is_some_and(|(offset, judgement)| judgement.is_right(offset.ahead_ms))
    }

    /// Whether this voter can take over the lead: it answers, and its clock is right.
    pub(crate) fn can_lead(&self, node: NodeId) -> bool {
        let answers = self.offsets(self.own_ms()).get(&node).is_some_and(|offset| offset.answers);
        answers && self.is_right(node)
    }

    pub(crate) fn status(&self) -> ClockStatus {
        let own_ms = self.own_ms();
        let judgement = self.judge(own_ms);
        let others = self.offsets(own_ms).into_iter().filter(|(node, _)| *node != self.own_node);
        ClockStatus {
            is_right: judgement.is_some_and(|judgement| judgement.is_right(0)),
            ahead_ms: judgement.map(|judgement| judgement.ahead_ms(0)),
            disputed_ms: judgement.map_or(0, |judgement| judgement.disputed_ms()),
            others_ahead_ms: others.map(|(node, offset)| (node, offset.ahead_ms)).collect(),
        }
    }
}

/// Gives the right time, as far as the clocks of the voters tell it, even if the clock of this node is wrong.
impl Clock for Clocks {
    fn now_ms(&self) -> u64 {
        let own_ms = self.own_ms();
        let (offset_ms, _) = self.judge(own_ms).map_or((0, None), Judgement::times);
        u64::try_from(own_ms.saturating_add(offset_ms)).unwrap_or(0)
    }

    fn other_ms(&self) -> Option<u64> {
        let own_ms = self.own_ms();
        let (_, other) = self.judge(own_ms)?.times();
        u64::try_from(own_ms.saturating_add(other?)).ok()
    }
}

fn milliseconds(ms: u64) -> i64 {
    i64::try_from(ms).unwrap_or(i64::MAX)
}

fn duration_ms(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}

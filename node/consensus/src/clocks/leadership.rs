//! Keeps a node from leading while its clock is wrong or its log waits for open files, and tells the operator.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use mucura_types::NodeId;
use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver;
use tokio::time::{Instant, sleep};

use super::judgement::WRONG_MS;
use super::{ClockStatus, Clocks};
use crate::running::Running;
use crate::shared::Shared;

const LOOK: Duration = Duration::from_millis(100);
/// The same until the clock was compared, as the node cannot lead before.
const FIRST_LOOK: Duration = Duration::from_millis(10);
/// If the site has had no leader for so long, a node with a wrong clock stands for election too: it may be the
/// only one with the newest entries of the log. It stamps no batch, and gives the lead away once another node
/// has these entries.
const LEADERLESS_MAX: Duration = Duration::from_secs(5);
/// How long another node may take to take over, before the lead is given away once more.
const HAND_OVER: Duration = Duration::from_secs(3);
/// The operator is warned of a difference from this on.
const DRIFT_MS: u64 = 1000;
/// A state of the clock is logged once it has lasted so long, so that a slow answer causes no warning.
const LASTING: Duration = Duration::from_secs(3);

/// Allows and forbids this node to lead, by its clock, its disk and a rollback, as long as the metadata log runs.
pub(crate) async fn guard_leadership(shared: Arc<Shared>, running: Arc<Running>) {
    let clocks = &shared.parts.clocks;
    let mut handed_over: Option<Instant> = None;
    let mut report = Report { logged: Grade::Right, other: None };
    loop {
        clocks.set_voters(running.raft.voter_ids().map(NodeId).collect());
        let status = clocks.status();
        report.update(&status);
        let leaderless = clocks.known().leader_heard.elapsed();
        let is_needed = status.ahead_ms.is_some() && leaderless > LEADERLESS_MAX;
        let is_stuck = shared.parts.disk_waits.are_there();
        let may_lead =
            (status.is_right || is_needed) && !is_stuck && shared.parts.rollback.may_stand_for_election();
        running.raft.runtime_config().elect(may_lead);
        let is_wrong = status.ahead_ms.is_some() && !status.is_right;
        if (is_wrong || is_stuck)
            && handed_over.is_none_or(|at| at.elapsed() > HAND_OVER)
            && let Some(to) = successor(&running, clocks)
        {
            let why = if is_stuck {
                "its log is waiting for file descriptors or memory"
            } else {
                "its clock is wrong"
            };
            tracing::info!(%to, why, "this node is transferring its leadership");
            // An error means that the log has stopped, which the supervisor notices.
            running.raft.trigger().transfer_leader(to.0).await.ok();
            handed_over = Some(Instant::now());
        }
        sleep(if status.ahead_ms.is_some() { LOOK } else { FIRST_LOOK }).await;
    }
}

/// If this node leads, gives a voter that can take over: it answers, its clock is right, and it has the whole log.
fn successor(running: &Running, clocks: &Clocks) -> Option<NodeId> {
    let metrics = running.raft.metrics();
    let metrics = metrics.borrow_watched();
    if metrics.state != ServerState::Leader {
        return None;
    }
    let replicated: BTreeMap<_, _> = metrics.replication.clone().unwrap_or_default();
    let has_all = |id: &u64| {
        let last = replicated.get(id).cloned().flatten().map(|id| id.index());
        last.is_some() && last >= metrics.last_log_index
    };
    let voters = metrics.membership_config.voter_ids().filter(|id| *id != metrics.id);
    voters.filter(has_all).map(NodeId).find(|node| clocks.can_lead(*node))
}

/// How good the clock of this node is, for the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Grade {
    Right,
    Drifting,
    /// The clocks differ, and nobody can say which is right.
    Disputed,
    Wrong,
}

/// Logs each lasting change of the clock's grade once.
struct Report {
    logged: Grade,
    /// Another grade than the one that was logged, and since when the clock has it.
    other: Option<(Grade, Instant)>,
}

impl Report {
    fn update(&mut self, status: &ClockStatus) {
        let Some(ahead_ms) = status.ahead_ms else { return };
        let grade = match ahead_ms.unsigned_abs() {
            _ if !status.is_right => Grade::Wrong,
            _ if status.disputed_ms >= WRONG_MS.unsigned_abs() => Grade::Disputed,
            ahead_ms if ahead_ms.max(status.disputed_ms) >= DRIFT_MS => Grade::Drifting,
            _ => Grade::Right,
        };
        match self.other {
            _ if grade == self.logged => self.other = None,
            Some((other, since)) if other == grade => {
                if since.elapsed() >= LASTING {
                    (self.logged, self.other) = (grade, None);
                    log(grade, ahead_ms, status.disputed_ms);
                }
            }
            _ => self.other = Some((grade, Instant::now())),
        }
    }
}

fn log(grade: Grade, ahead_ms: i64, disputed_ms: u64) {
    match grade {
        Grade::Right => tracing::info!("the clock of this node agrees with those of the others again"),
        Grade::Drifting => {
            tracing::warn!(ahead_ms, disputed_ms, "the clock of this node differs from those of the others");
        }
        Grade::Disputed => {
            tracing::warn!(disputed_ms, "the clocks of the nodes differ, and none of them has a majority");
        }
        Grade::Wrong => {
            tracing::error!(
                ahead_ms,
                "the clock of this node is wrong: the node cannot be the leader and is not ready until its \
                 clock is corrected"
            );
        }
    }
}

//! What a node knows of each background work: its state, how far it came, and what went wrong last.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::time::Instant;

/// The speed of a work is that since the oldest of so many marks of its progress, so that the time left follows when
/// clients come or an operator changes the pace.
const MARKS: usize = 12;
/// The least time between two marks. A slow work has them further apart, as only progress sets one.
const MARK_PERIOD: Duration = Duration::from_secs(10);

/// A background work of one node, as operators see it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkStatus {
    pub name: String,
    pub state: WorkState,
    /// The progress of the present run, or of the last one; none if the work counts nothing.
    pub progress: Option<WorkProgress>,
    /// When the work had last done all there was to do, milliseconds since 1970; none if it has no end or
    /// this node does not know.
    pub completed_ms: Option<u64>,
    /// Steps that failed since the node started.
    pub failures: u64,
    pub last_failure: Option<WorkFault>,
    /// How often the work did each kind of action since the node started.
    pub actions: BTreeMap<String, u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum WorkState {
    /// It is doing something, perhaps at a bounded pace.
    Running,
    /// Something failed. It tries again after a rest.
    Resting,
    /// There is nothing to do now.
    Waiting,
    /// An operator paused it.
    Paused,
    /// Only the leader does this work, and another node leads.
    Elsewhere,
    /// Nothing is left to do until the node starts anew.
    Finished,
}

impl fmt::Display for WorkState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Running => "running",
            Self::Resting => "resting",
            Self::Waiting => "waiting",
            Self::Paused => "paused",
            Self::Elsewhere => "elsewhere",
            Self::Finished => "finished",
        })
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkProgress {
    pub done: u64,
    /// None if it cannot be known.
    pub total: Option<u64>,
    /// What is counted, in the plural.
    pub unit: String,
    /// Units in an hour, at the speed of the last minutes; none until a speed can be told.
    pub per_hour: Option<u64>,
    /// Seconds until all units are done at this speed.
    pub left_s: Option<u64>,
}

/// A step that failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkFault {
    pub reason: String,
    /// Milliseconds since 1970.
    pub at_ms: u64,
}

/// Where a work and its runner record what [`WorkStatus`] shows.
#[derive(Default)]
pub(super) struct Journal(Mutex<Notes>);

#[derive(Default)]
struct Notes {
    state: Option<WorkState>,
    progress: Option<Progress>,
    completed_ms: Option<u64>,
    failures: u64,
    last_failure: Option<(String, Instant)>,
    actions: BTreeMap<&'static str, u64>,
}

struct Progress {
    unit: &'static str,
    done: u64,
    total: Option<u64>,
    /// Recent moments, the newest first, and how many units were done by then.
    marks: VecDeque<(Instant, u64)>,
}

impl Journal {
    pub(super) fn set_state(&self, state: WorkState) {
        self.notes().state = Some(state);
    }

    pub(super) fn begin_progress(&self, unit: &'static str, done: u64, total: Option<u64>) {
        self.notes().progress = Some(Progress { unit, done, total, marks: [(Instant::now(), done)].into() });
    }

    pub(super) fn expect(&self, units: u64) {
        if let Some(progress) = &mut self.notes().progress {
            progress.total = Some(progress.total.unwrap_or(0).saturating_add(units));
        }
    }

    pub(super) fn advance(&self, units: u64) {
        if let Some(progress) = &mut self.notes().progress {
            progress.done = progress.done.saturating_add(units);
            if units > 0 && progress.marks.front().is_none_or(|(at, _)| at.elapsed() >= MARK_PERIOD) {
                progress.marks.push_front((Instant::now(), progress.done));
                progress.marks.truncate(MARKS);
            }
        }
    }

    pub(super) fn completed(&self, at_ms: u64) {
        self.notes().completed_ms = Some(at_ms);
    }

    pub(super) fn completed_ms(&self) -> Option<u64> {
        self.notes().completed_ms
    }

    pub(super) fn count(&self, action: &'static str) {
        *self.notes().actions.entry(action).or_default() += 1;
    }

    pub(super) fn failed(&self, reason: &str) {
        let mut notes = self.notes();
        notes.failures += 1;
        notes.last_failure = Some((reason.to_owned(), Instant::now()));
    }

    /// Returns none if this node does not run the work. `now_ms` is the time in milliseconds since 1970.
    pub(super) fn status(&self, name: &str, now_ms: u64) -> Option<WorkStatus> {
        let notes = self.notes();
        let state = notes.state?;
        // If another node leads now, what this one counted while it led is out of date.
        let is_here = state != WorkState::Elsewhere;
        Some(WorkStatus {
            name: name.to_owned(),
            state,
            progress: notes
                .progress
                .as_ref()
                .filter(|now| is_here && now.total != Some(0))
                .map(Progress::status),
            completed_ms: notes.completed_ms.filter(|_| is_here),
            failures: notes.failures,
            last_failure: notes.last_failure.as_ref().map(|(reason, at)| WorkFault {
                reason: reason.clone(),
                at_ms: now_ms.saturating_sub(u64::try_from(at.elapsed().as_millis()).unwrap_or(u64::MAX)),
            }),
            actions: notes.actions.iter().map(|(action, count)| ((*action).to_owned(), *count)).collect(),
        })
    }

    fn notes(&self) -> MutexGuard<'_, Notes> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Progress {
    fn status(&self) -> WorkProgress {
        let (elapsed_s, before) =
            self.marks.back().map_or((0, 0), |(at, done)| (at.elapsed().as_secs(), *done));
        let by_now = self.done.saturating_sub(before);
        let per_hour = by_now.saturating_mul(3600).checked_div(elapsed_s).filter(|speed| *speed > 0);
        let left = self.total.map(|total| total.saturating_sub(self.done));
        let left_s = match (left, per_hour) {
            (Some(0), _) => Some(0),
            (Some(left), Some(per_hour)) => left.saturating_mul(3600).checked_div(per_hour),
            _ => None,
        };
        WorkProgress { done: self.done, total: self.total, unit: self.unit.to_owned(), per_hour, left_s }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_time_left_follows_a_change_of_pace_within_minutes() {
        let journal = Journal::default();
        journal.set_state(WorkState::Running);
        journal.begin_progress("shards", 0, Some(361_180));
        for (seconds, per_second) in [(3600, 100), (180, 1)] {
            for _ in 0..seconds {
                tokio::time::advance(Duration::from_secs(1)).await;
                journal.advance(per_second);
            }
        }
        assert_eq!(journal.status("w", 0).unwrap().progress.unwrap().left_s, Some(1000));
    }

    #[tokio::test(start_paused = true)]
    async fn the_time_left_follows_from_the_speed_since_this_node_took_over() {
        let journal = Journal::default();
        journal.set_state(WorkState::Running);
        journal.begin_progress("versions", 600, Some(1000));
        let progress = || journal.status("w", 0).unwrap().progress.unwrap();
        assert_eq!((progress().per_hour, progress().left_s), (None, None));
        tokio::time::advance(Duration::from_secs(10)).await;
        journal.advance(100);
        assert_eq!((progress().done, progress().per_hour, progress().left_s), (700, Some(36_000), Some(30)));
        journal.advance(300);
        assert_eq!(progress().left_s, Some(0));
        journal.set_state(WorkState::Elsewhere);
        assert_eq!(journal.status("w", 0).unwrap().progress, None);
    }
}

//! How large the simulated site is, and how fast its machines work.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use mucura_runtime::Blocking;

use crate::choices::Choices;
use crate::world::elapsed;

/// The size of the site in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Shape {
    pub(crate) nodes: usize,
    /// Drives in each node.
    pub(crate) drives: usize,
    /// After so many bytes of log a node makes a snapshot: so few that a run has many snapshots.
    pub(crate) snapshot_log_bytes: u64,
    /// The size of a file of the log: so small that a run fills several.
    pub(crate) log_segment_bytes: u64,
    /// Whether the bucket keeps versions, so that deletions leave delete markers.
    pub(crate) keeps_versions: bool,
}

impl Shape {
    pub(crate) fn of(seed: u64) -> Self {
        let mut choices = Choices::new(seed, "shape");
        let (nodes, drives) = match choices.below(20) {
            0..11 => (3, 2),  // 2+1
            11..14 => (3, 1), // 1+1
            14..18 => (5, 1), // 2+1, five voters
            _ => (4, 2),      // 4+2
        };
        let snapshot_log_bytes = choices.within(2..24) << 10;
        let keeps_versions = choices.below(2) == 0;
        Self { nodes, drives, snapshot_log_bytes, log_segment_bytes: 256 << 10, keeps_versions }
    }
}

/// How long blocking work on a machine takes. Faults change it during the run.
#[derive(Clone, Default)]
pub(crate) struct Pace {
    /// The longest extra delay of a slow machine, ms. Each piece of work has two, one before it begins and
    /// one before its result is known, each at least half as long as this. 0: the machine is not slow.
    slow_ms: Arc<AtomicU64>,
    /// A drive on which no work is done, and the time of the run until which that lasts.
    hung: Arc<Mutex<Option<(PathBuf, Duration)>>>,
}

impl Pace {
    pub(crate) fn set_slow(&self, most: Duration) {
        let most = u64::try_from(most.as_millis()).unwrap_or(u64::MAX);
        self.slow_ms.store(most, Ordering::Relaxed);
    }

    pub(crate) fn hang(&self, drive: PathBuf, until: Duration) {
        *self.hung.lock().unwrap() = Some((drive, until));
    }

    /// Runs blocking work at this pace. Most of it is done at once and some after a few milliseconds, so that
    /// other work comes in between.
    pub(crate) fn blocking(&self, seed: u64, part: &str) -> Blocking {
        let (slow_ms, choices) = (self.slow_ms.clone(), Mutex::new(Choices::new(seed, part)));
        let delay = move || {
            let mut choices = choices.lock().unwrap();
            let usual = match choices.below(64) {
                0..54 => 0,
                54..62 => choices.within(1..3),
                _ => choices.within(3..20),
            };
            let slow = slow_ms.load(Ordering::Relaxed);
            let slow = if slow == 0 { 0 } else { choices.within(slow / 2..slow) };
            Duration::from_millis(usual + slow)
        };
        let hung = self.hung.clone();
        Blocking::paced(move |dir| {
            let hung = hung.lock().unwrap();
            let hung = hung.as_ref().filter(|(drive, _)| dir.is_some_and(|dir| dir == drive));
            let wait = hung.map(|(_, until)| until.saturating_sub(elapsed())).unwrap_or_default();
            mucura_runtime::Pace { before: delay() + wait, after: delay() }
        })
    }
}

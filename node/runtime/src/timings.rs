//! Counts operations by kind, with their failures and the time that they took, for metrics.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

/// The sums over all operations of one kind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Timing {
    pub count: u64,
    pub failures: u64,
    pub time: Duration,
}

/// The kinds must come from a closed set, as none is ever forgotten.
#[derive(Debug, Default)]
pub struct Timings<K>(Mutex<BTreeMap<K, Timing>>);

impl<K: Copy + Ord> Timings<K> {
    pub fn add(&self, kind: K, took: Duration, failed: bool) {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let timing = all.entry(kind).or_default();
        timing.count += 1;
        timing.failures += u64::from(failed);
        timing.time = timing.time.saturating_add(took);
    }

    /// Counts an operation that has just ended with this result, and passes the result on.
    pub fn ended<T, E>(&self, kind: K, begun: Instant, result: Result<T, E>) -> Result<T, E> {
        self.add(kind, begun.elapsed(), result.is_err());
        result
    }

    pub fn all(&self) -> BTreeMap<K, Timing> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

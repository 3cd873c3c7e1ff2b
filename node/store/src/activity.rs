//! What the clients of this node do: their traffic for the usage reports, the last seconds for `mucuractl top`, and
//! slow or failed requests for `mucuractl trace`.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use mucura_metadata::TrafficItem;
use mucura_metadata::usage::Traffic;
use mucura_types::{BucketId, Timestamp, UserId};
use tokio::time::Instant;

/// A request that takes at least this long is kept for `mucuractl trace`.
pub const SLOW_REQUEST: Duration = Duration::from_millis(100);
/// How many slow or failed requests a node keeps.
const NOTABLE_MAX: usize = 1000;
/// Beyond this many pairs of a user and a bucket, further requests are counted only for their user.
const PAIRS_MAX: usize = 100_000;
/// The recent requests are those of the running window and of the one before it.
const WINDOW: Duration = Duration::from_secs(5);

/// Who made a request, and to which bucket.
pub type Party = (UserId, Option<BucketId>);

/// The recent requests of one party.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    pub traffic: Traffic,
    pub failures: u64,
    /// The number of requests by their duration in microseconds, which is rounded up by at most a quarter.
    pub durations: BTreeMap<u64, u64>,
}

impl Tally {
    pub fn add(&mut self, other: &Self) {
        self.traffic = self.traffic.plus(other.traffic);
        self.failures += other.failures;
        other
            .durations
            .iter()
            .for_each(|(duration, count)| *self.durations.entry(*duration).or_default() += count);
    }
}

/// A request that was slow or has failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NotableRequest {
    pub ended: Timestamp,
    pub request_id: String,
    pub user: Option<String>,
    pub operation: &'static str,
    pub bucket: Option<BucketId>,
    pub path: String,
    pub status: u16,
    pub error: Option<&'static str>,
    pub has_failed: bool,
    pub duration: Duration,
    pub traffic: Traffic,
}

/// The requests that this node has served.
pub struct Activity(Mutex<State>);

struct State {
    unsaved: BTreeMap<Party, Traffic>,
    /// The previous and the running window, each with its start.
    windows: [(Instant, BTreeMap<Party, Tally>); 2],
    notable: VecDeque<NotableRequest>,
    notable_count: u64,
}

impl Default for Activity {
    fn default() -> Self {
        let windows = [(); 2].map(|()| (Instant::now(), BTreeMap::new()));
        Self(Mutex::new(State {
            unsaved: BTreeMap::new(),
            windows,
            notable: VecDeque::new(),
            notable_count: 0,
        }))
    }
}

fn slot<T: Default>(map: &mut BTreeMap<Party, T>, party: Party) -> &mut T {
    let is_full = map.len() >= PAIRS_MAX && !map.contains_key(&party);
    map.entry(if is_full { (party.0, None) } else { party }).or_default()
}

impl Activity {
    fn lock(&self) -> MutexGuard<'_, State> {
        let (mut state, now) = (self.0.lock().unwrap_or_else(PoisonError::into_inner), Instant::now());
        let age = now - state.windows[1].0;
        if age >= WINDOW {
            state.windows[0] = std::mem::replace(&mut state.windows[1], (now, BTreeMap::new()));
        }
        if age >= 2 * WINDOW {
            state.windows[0] = (now - WINDOW, BTreeMap::new());
        }
        state
    }

    /// Counts a request that has ended.
    pub fn note(&self, party: Party, traffic: Traffic, duration: Duration, has_failed: bool) {
        let micros = u64::try_from(duration.as_micros()).unwrap_or(u64::MAX >> 1);
        let shift = (u64::BITS - micros.leading_zeros()).saturating_sub(3);
        let state = &mut *self.lock();
        let unsaved = slot(&mut state.unsaved, party);
        *unsaved = unsaved.plus(traffic);
        let tally = slot(&mut state.windows[1].1, party);
        tally.traffic = tally.traffic.plus(traffic);
        tally.failures += u64::from(has_failed);
        *tally.durations.entry(((micros >> shift) + 1) << shift).or_default() += 1;
    }

    pub fn keep(&self, request: NotableRequest) {
        let mut state = self.lock();
        if state.notable.len() == NOTABLE_MAX {
            state.notable.pop_front();
        }
        state.notable.push_back(request);
        state.notable_count += 1;
    }

    /// The requests of the last five to ten seconds, and the length of that time. A party can appear twice.
    pub fn recent(&self) -> (Duration, Vec<(Party, Tally)>) {
        let state = self.lock();
        (
            state.windows[0].0.elapsed(),
            state.windows.iter().flat_map(|(_, tallies)| tallies.clone()).collect(),
        )
    }

    /// The last slow or failed requests, the oldest first, and how many there have been since the node started.
    pub fn notable(&self) -> (Vec<NotableRequest>, u64) {
        let state = self.lock();
        (state.notable.iter().cloned().collect(), state.notable_count)
    }

    pub(crate) fn has_unsaved(&self) -> bool {
        !self.lock().unsaved.is_empty()
    }

    /// Takes up to `max` items of the traffic that is not in the metadata yet.
    pub(crate) fn take_unsaved(&self, max: usize) -> Vec<TrafficItem> {
        let mut state = self.lock();
        let item = |((user, bucket), traffic)| TrafficItem { user, bucket, traffic };
        std::iter::from_fn(|| state.unsaved.pop_first()).take(max).map(item).collect()
    }
}

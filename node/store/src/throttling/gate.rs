//! A token bucket with a queue, and the division of a limit among nodes.

#![allow(
    clippy::cast_precision_loss,
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "rates are approximate"
)]

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep};

/// The first in the queue looks this often whether the rate has changed.
const RECHECK: Duration = Duration::from_millis(200);
/// A node that could use more than it did gets this many times as much.
const HEADROOM: f64 = 1.25;
/// The part of a limit that every node keeps, so that a first request does not wait for the next round.
const FLOOR: f64 = 1.0 / 32.0;

/// How much a node would let pass per second.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Demand(f64);

impl Demand {
    pub(super) const NONE: Self = Self(0.0);
    /// The demand of a node at which traffic has had to wait.
    pub(super) const UNMET: Self = Self(f64::INFINITY);

    /// This node's portion of a limit. Small demands are met, and the larger ones get equal portions of the rest.
    pub(super) fn portion(self, limit: u64, others: impl Iterator<Item = Self>) -> f64 {
        let mut demands: Vec<f64> =
            others.map(|other| other.0).filter(|other| *other > 0.0).chain([self.0]).collect();
        demands.sort_by(f64::total_cmp);
        let (mut left, floor) = (limit as f64, limit as f64 * FLOOR);
        for (place, demand) in demands.iter().enumerate() {
            let equal = left / (demands.len() - place) as f64;
            if *demand >= equal {
                return self.0.min(equal).max(floor);
            }
            left -= demand;
        }
        (self.0 + left / demands.len() as f64).max(floor)
    }
}

/// Lets traffic pass at a rate, in the order of its arrival. It saves up for one second.
pub(super) struct Gate {
    /// Its holder is the first in the queue.
    turn: Semaphore,
    waiting: AtomicUsize,
    bucket: Mutex<Bucket>,
}

struct Bucket {
    /// `None` lets everything pass.
    rate: Option<f64>,
    /// Negative after more has passed than was saved up.
    tokens: f64,
    filled: Instant,
    round_began: Instant,
    used: f64,
    has_delayed: bool,
}

impl Default for Gate {
    fn default() -> Self {
        let now = Instant::now();
        let bucket = Bucket {
            rate: None,
            tokens: f64::MAX,
            filled: now,
            round_began: now,
            used: 0.0,
            has_delayed: false,
        };
        Self { turn: Semaphore::new(1), waiting: AtomicUsize::new(0), bucket: Mutex::new(bucket) }
    }
}

/// Counts a caller as waiting until it is dropped, which a timeout can do at any moment.
struct Waiting<'a>(&'a AtomicUsize);

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Gate {
    /// The bucket with the tokens that have accrued until now.
    fn filled(&self) -> MutexGuard<'_, Bucket> {
        let (mut bucket, now) = (self.bucket.lock().unwrap_or_else(PoisonError::into_inner), Instant::now());
        let seconds = (now - std::mem::replace(&mut bucket.filled, now)).as_secs_f64();
        bucket.tokens = bucket.rate.map_or(f64::MAX, |rate| (bucket.tokens + rate * seconds).min(rate));
        bucket
    }

    pub(super) fn waiting(&self) -> usize {
        self.waiting.load(Ordering::Relaxed)
    }

    pub(super) fn rate(&self) -> Option<u64> {
        self.filled().rate.map(|rate| rate as u64)
    }

    pub(super) fn set_rate(&self, rate: Option<f64>) {
        self.filled().rate = rate;
    }

    /// The demand since the last call.
    pub(super) fn take_demand(&self) -> Demand {
        let mut bucket = self.filled();
        let seconds = std::mem::replace(&mut bucket.round_began, Instant::now()).elapsed().as_secs_f64();
        let (used, has_delayed) = (std::mem::take(&mut bucket.used), std::mem::take(&mut bucket.has_delayed));
        if has_delayed { Demand::UNMET } else { Demand(HEADROOM * used / seconds.max(0.1)) }
    }

    /// Waits until what passed before has been paid for, and then charges `cost`. Returns whether it had to wait.
    pub(super) async fn pass(&self, cost: u64) -> bool {
        self.waiting.fetch_add(1, Ordering::Relaxed);
        let _waiting = Waiting(&self.waiting);
        let (_turn, mut has_waited) = match self.turn.try_acquire() {
            Ok(turn) => (Some(turn), false),
            Err(_) => (self.turn.acquire().await.ok(), true),
        };
        while let Some(wait) = self.try_charge(cost as f64) {
            has_waited = true;
            sleep(wait).await;
        }
        has_waited
    }

    /// Returns how long to wait before the next attempt, unless the cost was charged.
    fn try_charge(&self, cost: f64) -> Option<Duration> {
        let mut bucket = self.filled();
        let rate = bucket.rate?;
        if bucket.tokens < 0.0 {
            bucket.has_delayed = true;
            let wait = Duration::try_from_secs_f64(-bucket.tokens / rate).unwrap_or(RECHECK);
            return Some(wait.clamp(Duration::from_millis(1), RECHECK));
        }
        bucket.tokens -= cost;
        bucket.used += cost;
        None
    }
}

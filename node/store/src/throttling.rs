//! Limits the requests and the bandwidth of users, groups and buckets across all nodes.
//!
//! Each node lets traffic pass at its portion of a limit. Once a second the nodes tell each other their demand, and
//! each works out the portions in the same way. No request waits for another node.

mod gate;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use mucura_metadata::usage::{Consumer, Rate, Rates};
use mucura_types::NodeId;
use tokio::time::{Instant, timeout};

use gate::{Demand, Gate};

/// How long a request is delayed at most before it is rejected.
const DELAY_MAX: Duration = Duration::from_secs(10);
/// How many requests of one consumer may wait at a node.
const WAITING_MAX: usize = 1024;
/// While this many transfers of a consumer wait for bandwidth, new requests queue up behind them.
const TRANSFERS_MAX: usize = 32;
/// What another node has reported counts for this long.
const REPORT_LIFE: Duration = Duration::from_millis(2500);
/// A consumer without traffic is forgotten after this many rounds.
const IDLE_ROUNDS_MAX: u32 = 60;
/// Keeps a report within the size of a message.
const REPORTED_MAX: usize = 10_000;

/// The demand of each active consumer at one node, for requests and for bytes.
pub(crate) type Report = BTreeMap<Consumer, [Demand; 2]>;

/// The gates of one consumer, for requests and for bytes.
type Gates = Arc<[Gate; 2]>;

/// The limits on traffic as one node enforces them.
#[derive(Default)]
pub struct RateLimits(Mutex<State>);

#[derive(Default)]
struct State {
    rates: Rates,
    /// Each with the number of rounds for which it has been idle.
    active: BTreeMap<Consumer, (Gates, u32)>,
    reports: BTreeMap<NodeId, (Instant, Report)>,
}

/// A request has waited for as long as it may, or too many wait already.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Throttled;

/// A request that may go on.
#[derive(Clone, Default)]
pub struct Admitted {
    pub was_delayed: bool,
    /// `None` if the bandwidth is not limited.
    pub pacer: Option<Pacer>,
}

/// Holds the bodies of a request to the limits on bandwidth.
#[derive(Clone)]
pub struct Pacer(Arc<[Gates]>);

impl RateLimits {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether the site has no limit at all, so that a request need not find out whom it is charged to.
    pub fn is_off(&self) -> bool {
        self.lock().rates.is_empty()
    }

    /// Waits until all these consumers may make another request.
    pub async fn admit(&self, consumers: &[Consumer]) -> Result<Admitted, Throttled> {
        let mut all: Vec<Gates> = {
            let mut state = self.lock();
            consumers.iter().filter_map(|consumer| state.gates(*consumer)).collect()
        };
        let pass = async {
            let mut was_delayed = false;
            for [requests, bytes] in all.iter().map(|gates| &**gates) {
                if requests.waiting() + bytes.waiting() >= WAITING_MAX {
                    return Err(Throttled);
                }
                was_delayed |= requests.pass(1).await;
                was_delayed |= bytes.waiting() >= TRANSFERS_MAX && bytes.pass(0).await;
            }
            Ok(was_delayed)
        };
        let was_delayed = timeout(DELAY_MAX, pass).await.unwrap_or(Err(Throttled))?;
        all.retain(|gates| gates[1].rate().is_some());
        Ok(Admitted { was_delayed, pacer: (!all.is_empty()).then(|| Pacer(all.into())) })
    }

    pub(crate) fn heard(&self, node: NodeId, report: Report) {
        self.lock().reports.insert(node, (Instant::now(), report));
    }

    /// Ends a round: applies the limits as they are now, and returns what the other nodes must be told.
    pub(crate) fn next_round(&self, rates: Option<Rates>) -> Report {
        let (state, mut report) = (&mut *self.lock(), Report::new());
        if let Some(rates) = rates {
            state.rates = rates;
        }
        state.reports.retain(|_, (at, _)| at.elapsed() < REPORT_LIFE);
        let mut active = std::mem::take(&mut state.active);
        active.retain(|consumer, (gates, idle_rounds)| {
            let demands = [gates[0].take_demand(), gates[1].take_demand()];
            state.apportion(*consumer, gates, demands);
            let is_idle = demands == [Demand::NONE; 2];
            if !is_idle && report.len() < REPORTED_MAX {
                report.insert(*consumer, demands);
            }
            *idle_rounds = if is_idle { idle_rounds.saturating_add(1) } else { 0 };
            *idle_rounds < IDLE_ROUNDS_MAX || Arc::strong_count(gates) > 1
        });
        state.active = active;
        report
    }
}

impl State {
    /// `None` if nothing limits this consumer.
    fn gates(&mut self, consumer: Consumer) -> Option<Gates> {
        if self.rates.of(consumer) == Rate::default() {
            return None;
        }
        if let Some((gates, _)) = self.active.get(&consumer) {
            return Some(gates.clone());
        }
        let gates = Gates::default();
        self.apportion(consumer, &gates, [Demand::UNMET; 2]);
        self.active.insert(consumer, (gates.clone(), 0));
        Some(gates)
    }

    fn apportion(&self, consumer: Consumer, gates: &Gates, own: [Demand; 2]) {
        let Rate { requests_per_s, bytes_per_s } = self.rates.of(consumer);
        for (index, limit) in [requests_per_s, bytes_per_s].into_iter().enumerate() {
            let others = self.reports.values().filter_map(|(_, report)| Some(report.get(&consumer)?[index]));
            gates[index].set_rate(limit.map(|limit| own[index].portion(limit, others)));
        }
    }
}

impl Pacer {
    /// Waits until `bytes` more may be transferred.
    pub async fn pass(&self, bytes: u64) {
        for gates in self.0.iter() {
            gates[1].pass(bytes).await;
        }
    }

    /// How much of an upload to let through between two waits. An upload that pauses after every few bytes would be
    /// stored as many small chunks.
    pub fn upload_step(&self) -> u64 {
        let slowest = self.0.iter().filter_map(|gates| gates[1].rate()).min().unwrap_or(u64::MAX);
        (slowest / 8).clamp(16 << 10, 64 << 20)
    }
}

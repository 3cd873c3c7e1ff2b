//! Keeps the S3 traffic of the last hour in memory, for the charts of the console.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use mucura_admin_api::calls::history::{TrafficHistory, TrafficPeriod};
use mucura_runtime::Clock;
use mucura_telemetry::Metrics;

const PERIOD_MS: u64 = 10_000;
const PERIODS_MAX: usize = 360;

/// The periods that have ended, the oldest first. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct RecentTraffic(Arc<Mutex<VecDeque<TrafficPeriod>>>);

impl RecentTraffic {
    pub(crate) fn history(&self) -> TrafficHistory {
        let periods = self.0.lock().unwrap_or_else(PoisonError::into_inner).iter().cloned().collect();
        TrafficHistory { period_ms: PERIOD_MS, periods }
    }

    /// Adds a period at every multiple of its length, so that those of all nodes can be added up. It never returns.
    pub(super) async fn record(self, metrics: Arc<Metrics>, clock: Arc<dyn Clock>) {
        let mut before = metrics.s3.traffic();
        loop {
            let now_ms = clock.now_ms();
            let start_ms = now_ms - now_ms % PERIOD_MS;
            tokio::time::sleep(Duration::from_millis(start_ms + PERIOD_MS - now_ms)).await;
            let now = metrics.s3.traffic();
            let mut periods = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            if periods.len() == PERIODS_MAX {
                periods.pop_front();
            }
            periods.push_back(TrafficPeriod {
                start_ms,
                requests: now.requests - before.requests,
                failures: now.failures - before.failures,
                received_bytes: now.received_bytes - before.received_bytes,
                sent_bytes: now.sent_bytes - before.sent_bytes,
            });
            before = now;
        }
    }
}

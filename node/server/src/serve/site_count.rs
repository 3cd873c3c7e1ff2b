//! The background job that counts the stripes at risk, the waiting events and the nearly full quotas of the site, for the metrics.

use std::sync::{Arc, PoisonError};
use std::time::Duration;

use mucura_identity::quotas;
use mucura_store::{DataSafety, Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};
use mucura_telemetry::SiteSample;
use tokio::time::Instant;

use crate::serve::node::Node;

/// Time between two counts. It is long because a count may read every chunk record.
const LONG_PAUSE: Duration = Duration::from_secs(30);
/// Time between two counts while the last result is probably out of date.
const SHORT_PAUSE: Duration = Duration::from_secs(4);
/// How long after its own start a node expects other nodes and drives to be starting too.
const STARTUP: Duration = Duration::from_secs(60);

pub(super) struct CountSite {
    node: Arc<Node>,
    started: Instant,
}

impl CountSite {
    pub(super) fn new(node: Arc<Node>) -> Self {
        Self { node, started: Instant::now() }
    }
}

impl Work for CountSite {
    const KIND: WorkKind = WorkKind {
        name: "site-count",
        runs_on: RunsOn::EveryNode,
        pausing: Pausing::Never { because: "the metrics would show outdated figures" },
        rest_max: LONG_PAUSE,
    };

    async fn step(&mut self, _: &WorkRun) -> Result<Next, StepFailed> {
        let status = self.node.store.status().await;
        let near = self
            .node
            .store
            .read_accounts(|accounts| quotas::near_limit(accounts, quotas::WARNING_PERCENT))
            .await;
        let quotas_near_limit = near.ok().and_then(Result::ok).map_or(0, |near| near.len() as u64);
        let counted = status.as_ref().ok().map(|status| SiteSample {
            stripes_at_risk: status.stripes_at_risk,
            unreadable_stripes: status.safety.unreadable,
            stripes_by_spare: status.safety.by_spare.clone(),
            bytes_waiting: status.safety.bytes_waiting,
            slow_drives: status.drives.iter().filter(|drive| drive.slow).count() as u64,
            events_waiting: status.events_waiting,
            events_lost: status.events_lost,
            clock_jumped: status.clock_jumped,
            quotas_near_limit,
        });
        // After a failed count the metrics lack these figures; old ones would hide that they are not known.
        *self.node.counted.write().unwrap_or_else(PoisonError::into_inner) = counted;
        Ok(Next::after(pause_after(&status?.safety, self.started.elapsed())))
    }
}

/// When a whole site starts, the first count finds drives missing that are back a moment later.
fn pause_after(safety: &DataSafety, uptime: Duration) -> Duration {
    let may_be_starting = uptime < STARTUP && safety.at_risk > 0;
    if safety.is_outdated || may_be_starting { SHORT_PAUSE } else { LONG_PAUSE }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stripes_at_risk_are_counted_again_soon_only_while_the_site_may_be_starting() {
        let at_risk = DataSafety { at_risk: 5, unreadable: 5, ..DataSafety::default() };
        assert_eq!(pause_after(&at_risk, Duration::ZERO), SHORT_PAUSE);
        assert_eq!(pause_after(&at_risk, STARTUP), LONG_PAUSE);
        assert_eq!(pause_after(&DataSafety::default(), Duration::ZERO), LONG_PAUSE);
    }

    #[test]
    fn an_unfinished_count_continues_soon() {
        let unfinished = DataSafety { is_outdated: true, ..DataSafety::default() };
        assert_eq!(pause_after(&unfinished, STARTUP), SHORT_PAUSE);
    }
}

//! Slows background work on shards down while clients use the site.

use std::sync::Arc;
use std::time::Duration;

use crate::site::load::ClientLoad;
use crate::site::metadata::SiteMetadata;
use crate::site::settings::REPAIR_PERCENT;
use crate::work::WorkRun;

/// The longest rest after work on one shard.
const MAKE_WAY_MAX: Duration = Duration::from_secs(60);

/// Decides how long background jobs rest while clients use the site.
#[derive(Clone)]
pub(crate) struct Throttle {
    pub(crate) metadata: Arc<SiteMetadata>,
    pub(crate) clients: Arc<ClientLoad>,
}

impl Throttle {
    /// How long a work must rest after a piece that took so long, for clients to get their part of the drives.
    pub(crate) async fn rest_for_clients(&self, took: Duration, run: &WorkRun) -> Duration {
        if !self.clients.is_anywhere() {
            return Duration::ZERO;
        }
        let percent = self.metadata.settings().await.unwrap_or_default().get(&REPAIR_PERCENT);
        if percent < 100 {
            run.count("make_way");
        }
        rest(took, percent)
    }
}

/// How long to rest after work that took some time, to come to this percentage of full speed.
fn rest(took: Duration, percent: u64) -> Duration {
    let percent = u32::try_from(percent.clamp(1, 100)).unwrap_or(100);
    (took * (100 - percent) / percent).min(MAKE_WAY_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn work_at_a_quarter_of_the_speed_rests_three_quarters_of_the_time() {
        let took = Duration::from_millis(100);
        assert_eq!(rest(took, 25), Duration::from_millis(300));
        assert_eq!(rest(took, 100), Duration::ZERO);
        assert_eq!(rest(Duration::from_secs(10), 1), MAKE_WAY_MAX);
    }
}

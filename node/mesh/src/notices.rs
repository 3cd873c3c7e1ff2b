//! Keeps the log short while peers that are refused try again and again.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Mutex;
use std::time::Duration;

use mucura_types::NodeId;
use tokio::time::Instant;

use crate::shared::lock;

/// The same is logged again only after this time.
const PERIOD: Duration = Duration::from_secs(60);
/// How many notices of addresses are logged in one period. Senders of datagrams
/// can forge their addresses.
const ADDRESSES_MAX: usize = 16;

/// What a line in the log is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Notice {
    /// A connection from this address was refused.
    Accepted(IpAddr),
    /// This node refused the connection, or another one answered at its address.
    Dialled(NodeId),
    /// The certificate of this node is not valid by its dates.
    Dates(NodeId),
}

/// The notices that have occurred within the last period.
#[derive(Default)]
pub(crate) struct Notices {
    grace: Duration,
    recent: Mutex<BTreeMap<Notice, Occurrence>>,
}

struct Occurrence {
    first: Instant,
    is_logged: bool,
}

impl Notices {
    /// A refusal is logged only if it still occurs after `grace`.
    pub(crate) fn with_grace(grace: Duration) -> Self {
        Self { grace, ..Self::default() }
    }

    /// Whether to log a notice now. The caller then does so.
    pub(crate) fn is_due(&self, notice: Notice) -> bool {
        let now = Instant::now();
        let mut recent = lock(&self.recent);
        recent.retain(|_, occurrence| now.duration_since(occurrence.first) < PERIOD);
        let is_address = |notice: &Notice| matches!(notice, Notice::Accepted(_));
        let too_many =
            is_address(&notice) && recent.keys().filter(|key| is_address(key)).count() >= ADDRESSES_MAX;
        if too_many && !recent.contains_key(&notice) {
            return false;
        }
        let occurrence = recent.entry(notice).or_insert(Occurrence { first: now, is_logged: false });
        let has_lasted =
            matches!(notice, Notice::Dates(_)) || now.duration_since(occurrence.first) >= self.grace;
        has_lasted && !std::mem::replace(&mut occurrence.is_logged, true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::Ipv4Addr;

    #[tokio::test(start_paused = true)]
    async fn each_notice_is_logged_once_a_minute_and_forged_addresses_do_not_fill_the_log() {
        let notices = Notices::default();
        let dialled = |node| notices.is_due(Notice::Dialled(NodeId(node)));
        assert!(dialled(1) && !dialled(1) && dialled(2));
        tokio::time::advance(PERIOD / 2).await;
        assert!(!dialled(1));
        let accepted = |n: u32| notices.is_due(Notice::Accepted(Ipv4Addr::from(n).into()));
        assert_eq!((0..1000).filter(|n| accepted(*n)).count(), ADDRESSES_MAX);
        tokio::time::advance(PERIOD / 2).await;
        assert!(dialled(1) && !accepted(7) && dialled(3));
    }

    #[tokio::test(start_paused = true)]
    async fn a_refusal_is_logged_only_if_it_outlasts_the_grace_period() {
        let notices = Notices::with_grace(PERIOD / 6);
        let dialled = || notices.is_due(Notice::Dialled(NodeId(1)));
        assert!(!dialled() && !dialled() && notices.is_due(Notice::Dates(NodeId(1))));
        tokio::time::advance(PERIOD / 6).await;
        assert!(dialled() && !dialled());
    }
}

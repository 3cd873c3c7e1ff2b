//! Asks the other voters for their time, again and again.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use mucura_types::{NodeId, Timestamp};
use tokio::time::{Instant, timeout_at};

use crate::message::Method;
use crate::shared::Shared;

/// The time from one round of questions to the next.
const PERIOD: Duration = Duration::from_secs(1);
/// The same until a majority has answered, as the node cannot lead before.
const FIRST_PERIOD: Duration = Duration::from_millis(50);
/// How long a node may take to answer. An answer that took longer would say little.
const TIMEOUT: Duration = Duration::from_secs(1);

/// Compares the clock of this node with those of the voters as long as the metadata log runs.
pub(crate) async fn compare_clocks(shared: Arc<Shared>) {
    loop {
        let begun = Instant::now();
        join_all(shared.parts.clocks.others().into_iter().map(|node| read_clock(&shared, node))).await;
        let clocks = &shared.parts.clocks;
        let is_judged = clocks.status().ahead_ms.is_some();
        let next = begun + if is_judged { PERIOD } else { FIRST_PERIOD };
        // An error means that the time has come.
        timeout_at(next, clocks.voters_changed.notified()).await.ok();
    }
}

/// Notes the time of another node. False if that node does not answer, in which case it keeps its last reading.
pub(crate) async fn read_clock(shared: &Shared, node: NodeId) -> bool {
    let asked = Instant::now();
    let answer = shared.call::<(), Timestamp>(node, Method::Clock, &(), TIMEOUT).await;
    answer.map(|time| shared.parts.clocks.note(node, time, asked)).is_ok()
}

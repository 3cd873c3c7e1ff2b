//! Asks the nodes of other sites one after the other, without waiting long for one that is unreachable.

use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt as _};
use tokio::time::{Instant, timeout, timeout_at};

/// How long a node may take to respond.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
/// After this time without a response, the next node is asked too.
const STAGGER: Duration = Duration::from_secs(1);

/// Returns the first positive response. An attempt starts only when the previous one has failed or is late.
pub(crate) async fn first_response<T>(attempts: Vec<impl Future<Output = Option<T>>>) -> Option<T> {
    let mut running = FuturesUnordered::new();
    for attempt in attempts {
        running.push(timeout(RESPONSE_TIMEOUT, attempt));
        let next_start = Instant::now() + STAGGER;
        while let Ok(Some(result)) = timeout_at(next_start, running.next()).await {
            match result {
                Ok(Some(response)) => return Some(response),
                Ok(None) => break,
                Err(_) => {}
            }
        }
    }
    while let Some(result) = running.next().await {
        if let Ok(Some(response)) = result {
            return Some(response);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    const NEVER: (u64, bool) = (1_000_000, true);

    /// Each node has a delay in milliseconds, and says whether it has the data. Returns the chosen node and the time.
    async fn ask(nodes: &[(u64, bool)]) -> (Option<usize>, u128) {
        let begun = Instant::now();
        let attempts = nodes.iter().enumerate().map(async |(node, (delay, has_data))| {
            tokio::time::sleep(Duration::from_millis(*delay)).await;
            has_data.then_some(node)
        });
        (first_response(attempts.collect()).await, begun.elapsed().as_millis())
    }

    #[tokio::test(start_paused = true)]
    async fn an_unreachable_node_costs_one_second_and_a_slow_one_still_counts() {
        assert_eq!(ask(&[(250, true), (1, true)]).await, (Some(0), 250));
        assert_eq!(ask(&[(250, false), (250, true)]).await, (Some(1), 500));
        assert_eq!(ask(&[NEVER, (250, true)]).await, (Some(1), 1250));
        assert_eq!(ask(&[(4000, true), (250, false)]).await, (Some(0), 4000));
        assert_eq!(ask(&[NEVER; 12]).await, (None, 16_000));
    }
}

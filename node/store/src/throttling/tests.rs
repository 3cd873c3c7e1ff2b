//! Several nodes divide one limit, in simulated time.

use std::sync::atomic::{AtomicU64, Ordering};

use mucura_types::{SiteId, UserId};
use proptest::prelude::*;
use tokio::time::sleep;

use super::*;

const SITE: SiteId = SiteId(2);

fn user(number: u64) -> UserId {
    UserId::new(SITE, number)
}

/// Nodes that limit the first user, and exchange their demand once a second, each at its own moment.
fn start_nodes(count: u64, rate: Rate) -> Vec<Arc<RateLimits>> {
    let rates = Rates { site: SITE, owners: [(user(1), rate)].into(), ..Rates::default() };
    let nodes: Vec<Arc<RateLimits>> = (0..count).map(|_| Arc::default()).collect();
    for (number, node) in (0..).zip(nodes.clone()) {
        node.next_round(Some(rates.clone()));
        let all = nodes.clone();
        tokio::spawn(async move {
            sleep(Duration::from_millis(number * 310 % 1000)).await;
            loop {
                let report = node.next_round(None);
                for other in all.iter().filter(|other| !Arc::ptr_eq(other, &node)) {
                    other.heard(NodeId(number), report.clone());
                }
                sleep(Duration::from_secs(1)).await;
            }
        });
    }
    nodes
}

/// Starts a client of the first user, who pauses between requests and transfers `bytes` in each.
fn start_client(node: &Arc<RateLimits>, pause_ms: u64, bytes: u64, served: &Arc<AtomicU64>) {
    let (node, served) = (node.clone(), served.clone());
    tokio::spawn(async move {
        loop {
            if let Ok(admitted) = node.admit(&[Consumer::User(user(1))]).await {
                if let Some(pacer) = admitted.pacer {
                    pacer.pass(bytes).await;
                }
                served.fetch_add(1, Ordering::Relaxed);
            }
            sleep(Duration::from_millis(pause_ms)).await;
        }
    });
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(100) })]

    #[test]
    fn after_five_seconds_a_flood_gets_its_limit_through_one_node_or_all(
        limit in 20..400u64,
        is_bandwidth in any::<bool>(),
        flooding in 1..20usize,
        // For each further node, the pauses of its clients.
        others in prop::collection::vec(prop::collection::vec(prop_oneof![Just(2u64), 50..2000u64], 0..4), 0..6),
    ) {
        const BYTES: u64 = 64 << 10;
        let rate = match is_bandwidth {
            true => Rate { requests_per_s: None, bytes_per_s: Some(limit * BYTES) },
            false => Rate { requests_per_s: Some(limit), bytes_per_s: None },
        };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
        let per_second = runtime.block_on(async {
            let (nodes, served) = (start_nodes(1 + others.len() as u64, rate), Arc::<AtomicU64>::default());
            for (node, pauses) in nodes.iter().zip([vec![1; flooding]].iter().chain(&others)) {
                pauses.iter().for_each(|pause_ms| start_client(node, *pause_ms, BYTES, &served));
            }
            sleep(Duration::from_secs(5)).await;
            served.store(0, Ordering::Relaxed);
            sleep(Duration::from_secs(5)).await;
            served.load(Ordering::Relaxed) / 5
        });
        prop_assert!(per_second.abs_diff(limit) <= limit / 5, "{per_second} per second, limit {limit}");
    }
}

#[tokio::test(start_paused = true)]
async fn requests_are_delayed_before_any_is_rejected_and_other_users_never_wait() {
    let node = start_nodes(1, Rate { requests_per_s: Some(10), bytes_per_s: None }).remove(0);
    let began = Instant::now();
    let request = |number| {
        let node = node.clone();
        tokio::spawn(async move {
            (node.admit(&[Consumer::User(user(number))]).await.map(|it| it.was_delayed), began.elapsed())
        })
    };
    let flood = Vec::from_iter((0..WAITING_MAX + 100).map(|_| request(1)));
    assert_eq!(request(2).await.unwrap(), (Ok(false), Duration::ZERO));

    let outcomes = futures_util::future::try_join_all(flood).await.unwrap();
    let count = |outcome, is_at_once: bool| {
        outcomes.iter().filter(|(found, after)| *found == outcome && after.is_zero() == is_at_once).count()
    };
    let (at_once, delayed) = (count(Ok(false), true), count(Ok(true), false));
    assert!(
        (10..=11).contains(&at_once) && (95..=105).contains(&delayed),
        "{at_once} at once, {delayed} later"
    );
    assert_eq!(count(Err(Throttled), true), 100 - at_once, "those beyond the queue are rejected at once");
    assert!(outcomes.iter().all(|(found, after)| found.is_ok() || after.is_zero() || *after == DELAY_MAX));
}

#[tokio::test(start_paused = true)]
async fn lifting_a_limit_frees_a_transfer_that_is_waiting() {
    let node = start_nodes(1, Rate { requests_per_s: None, bytes_per_s: Some(10_000) }).remove(0);
    let pacer = node.admit(&[Consumer::User(user(1))]).await.unwrap().pacer.unwrap();
    pacer.pass(1 << 30).await;
    assert!(timeout(Duration::from_secs(60), pacer.pass(1)).await.is_err());
    node.next_round(Some(Rates::default()));
    assert!(timeout(Duration::from_secs(1), pacer.pass(1)).await.is_ok());
}

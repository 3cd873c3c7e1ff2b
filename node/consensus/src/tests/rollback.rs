//! Nodes whose disks are put back to an earlier state.

use std::time::Duration;

use mucura_runtime::{DiskImage, SimDisk};
use mucura_types::NodeId;
use tokio::time::sleep;

use super::cluster::{Cluster, Machine, until};
use crate::message::Method;

/// Simulated time in which a wrong election or a second report of the rollback would have happened.
const SETTLE: Duration = Duration::from_secs(20);

fn disk(cluster: &Cluster, node: u64) -> &SimDisk {
    let Machine::Simulated(machine) = &cluster.nodes[&node].machine else { panic!("a real disk") };
    &machine.disk
}

async fn backed_up(nodes: u64) -> (Cluster, Vec<DiskImage>) {
    let mut cluster = Cluster::simulated(nodes, 1);
    cluster.begin().await;
    cluster.agree().await;
    let images = (1..=nodes).map(|node| disk(&cluster, node).image()).collect();
    let mut last = None;
    for number in 0..10 {
        let (index, outcome) = cluster.put(1, &format!("bucket-{number}")).await;
        outcome.unwrap();
        last = Some(index.0);
    }
    for (number, node) in cluster.running() {
        for other in (1..=nodes).filter(|other| *other != number) {
            until(|| (node.rollback().reported_by(NodeId(other)) >= last).then_some(())).await;
        }
    }
    (cluster, images)
}

async fn restore(cluster: &mut Cluster, images: &[DiskImage], node: u64) {
    cluster.kill(node).await;
    disk(cluster, node).put_back(&images[usize::try_from(node).unwrap() - 1]);
    cluster.start(node).await;
}

async fn assert_recovered(cluster: &Cluster) {
    until(|| cluster.running().all(|(_, node)| !node.is_rolled_back()).then_some(())).await;
    cluster.agree().await;
    assert!(cluster.sees(1, "bucket-9").await);
}

#[tokio::test(start_paused = true)]
async fn any_rolled_back_node_is_recognised_and_catches_up() {
    for (nodes, node) in [(2, 1), (2, 2), (3, 1), (3, 2), (3, 3), (5, 4)] {
        let (mut cluster, images) = backed_up(nodes).await;
        restore(&mut cluster, &images, node).await;
        until(|| (cluster.node(node).rollbacks() == 1).then_some(())).await;
        assert_recovered(&cluster).await;
        sleep(SETTLE).await;
        assert_eq!(cluster.running().map(|(_, node)| node.rollbacks()).sum::<u64>(), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn a_rolled_back_node_does_not_vote_before_it_has_caught_up_even_after_a_restart() {
    let (mut cluster, images) = backed_up(3).await;
    let leader = cluster.leader().await;
    let rolled_back = cluster.follower().await;
    let lagging = 6 - leader - rolled_back;
    cluster.network.isolate(&[lagging]);
    cluster.put(leader, "acknowledged").await.1.unwrap();
    cluster.kill(leader).await;
    cluster.network.heal();
    restore(&mut cluster, &images, rolled_back).await;
    for _ in 0..2 {
        sleep(SETTLE).await;
        assert!(cluster.node(rolled_back).is_rolled_back());
        assert_ne!(cluster.node(lagging).status().await.role, crate::Role::Leader);
        for node in [rolled_back, lagging] {
            cluster.kill(node).await;
            cluster.start(node).await;
        }
    }
    cluster.start(leader).await;
    assert_recovered(&cluster).await;
    assert!(cluster.sees(rolled_back, "acknowledged").await);
}

#[tokio::test(start_paused = true)]
async fn the_one_intact_node_leads_if_the_majority_was_rolled_back() {
    for intact in 1..=3 {
        let (mut cluster, images) = backed_up(3).await;
        cluster.network.isolate(&[intact]);
        for node in (1..=3).filter(|node| *node != intact) {
            cluster.kill(node).await;
            disk(&cluster, node).put_back(&images[usize::try_from(node).unwrap() - 1]);
        }
        cluster.network.heal();
        for node in (1..=3).filter(|node| *node != intact) {
            cluster.start(node).await;
        }
        until(|| cluster.running().all(|(n, node)| n == intact || node.rollbacks() == 1).then_some(())).await;
        assert_recovered(&cluster).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_committed_entry_survives_a_rollback_that_no_node_remembers() {
    for intact in 1..=3 {
        let (mut cluster, images) = backed_up(3).await;
        for node in 1..=3 {
            cluster.kill(node).await;
        }
        cluster.start(intact).await;
        for node in (1..=3).filter(|node| *node != intact) {
            disk(&cluster, node).put_back(&images[usize::try_from(node).unwrap() - 1]);
            cluster.start(node).await;
        }
        assert_recovered(&cluster).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_leader_is_elected_among_nodes_that_exchange_no_positions() {
    let mut cluster = Cluster::simulated(3, 1);
    cluster.network.refuse(Method::Position.number());
    cluster.begin().await;
    let leader = cluster.leader().await;
    cluster.kill(leader).await;
    let next = cluster.leader().await;
    cluster.put(next, "bucket").await.1.unwrap();
}

//! Linearizable reads: how many calls they take, and that a deposed leader serves none.

use std::sync::Arc;
use std::time::Duration;

use openraft::raft::AppendEntriesRequest;

use super::cluster::{Cluster, LONG};
use crate::ConsensusError;
use crate::message::Method;
use crate::raft_types::Vote;

const READS: u64 = 20;
const METHODS: [Method; 3] = [Method::ReadIndexWithVote, Method::CurrentVote, Method::ReadIndex];

/// A group in which all nodes have exchanged their positions, which they do once a second.
async fn settled(nodes: u64, seed: u64) -> Cluster {
    let mut cluster = Cluster::simulated(nodes, seed);
    cluster.begin().await;
    tokio::time::sleep(Duration::from_secs(3)).await;
    cluster
}

/// The calls of each of [`METHODS`] for reads through `node`, one after the other.
async fn calls_of_reads(cluster: &Cluster, node: u64) -> [u64; 3] {
    cluster.node(node).linearize(LONG).await.unwrap();
    let calls = |method: Method| cluster.network.calls(method.number());
    let (before, heartbeats) = (METHODS.map(calls), calls(Method::Append));
    for _ in 0..READS {
        cluster.node(node).linearize(LONG).await.unwrap();
    }
    assert!(calls(Method::Append) - heartbeats < READS / 2, "reads send no heartbeats");
    std::array::from_fn(|index| calls(METHODS[index]) - before[index])
}

#[tokio::test(start_paused = true)]
async fn with_three_voters_a_read_takes_one_call() {
    let cluster = settled(3, 70).await;
    assert_eq!(calls_of_reads(&cluster, cluster.follower().await).await, [READS, 0, 0]);
    assert_eq!(calls_of_reads(&cluster, cluster.leader().await).await, [0, READS, 0]);
}

#[tokio::test(start_paused = true)]
async fn with_five_voters_the_leader_asks_two() {
    let cluster = settled(5, 71).await;
    assert_eq!(calls_of_reads(&cluster, cluster.follower().await).await, [READS, 2 * READS, 0]);
}

#[tokio::test(start_paused = true)]
async fn the_leader_reads_on_when_the_voter_that_it_asks_stops_responding() {
    let cluster = settled(3, 72).await;
    let leader = cluster.leader().await;
    for follower in (1..=3).filter(|node| *node != leader) {
        cluster.node(leader).linearize(LONG).await.unwrap();
        cluster.network.isolate(&[follower]);
        cluster.node(leader).linearize(Duration::from_millis(100)).await.unwrap();
        cluster.network.heal();
    }
}

#[tokio::test(start_paused = true)]
async fn a_leader_and_a_follower_in_the_minority_serve_no_stale_read() {
    let cluster = settled(5, 73).await;
    let minority = [cluster.leader().await, cluster.follower().await];
    cluster.network.isolate(&minority);
    let in_majority = (1..=5).find(|node| !minority.contains(node)).unwrap();
    cluster.put(in_majority, "new").await.1.unwrap();
    for node in minority {
        let read = cluster.node(node).linearize(Duration::from_secs(3)).await;
        assert!(matches!(read, Err(ConsensusError::Timeout | ConsensusError::NoLeader)), "{read:?}");
    }
    cluster.network.heal();
    assert!(cluster.sees(minority[1], "new").await);
}

#[tokio::test(start_paused = true)]
async fn reads_work_with_nodes_of_an_earlier_release() {
    let cluster = settled(3, 74).await;
    cluster.network.refuse(Method::ReadIndexWithVote.number());
    cluster.network.refuse(Method::CurrentVote.number());
    for node in 1..=3 {
        let name = format!("bucket-{node}");
        cluster.put(node % 3 + 1, &name).await.1.unwrap();
        assert!(cluster.sees(node, &name).await);
    }
}

#[tokio::test(start_paused = true)]
async fn the_leader_reuses_its_state_until_its_log_gets_an_entry_or_another_vote() {
    let cluster = settled(3, 75).await;
    let (leader, rival) = (cluster.leader().await, cluster.follower().await);
    let running = cluster.node(leader).shared.running().unwrap();
    let first = running.leadership.current().await.unwrap();
    assert!(Arc::ptr_eq(&first, &running.leadership.current().await.unwrap()));

    let (index, _) = cluster.put(rival, "bucket").await;
    assert_eq!(running.leadership.current().await.unwrap().committed, index.0);

    // A heartbeat of a later term changes the vote, and adds no entry.
    cluster.network.isolate(&[leader]);
    let vote = Vote::new_committed(1000, rival);
    let heartbeat =
        AppendEntriesRequest { vote, prev_log_id: None, entries: Vec::new(), leader_commit: None };
    running.raft.append_entries(heartbeat).await.unwrap().unwrap();
    assert!(running.leadership.current().await.is_none());
}

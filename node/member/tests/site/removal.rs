//! Tests that a dead node is removed for good, and that the site then bears the loss of another.

use std::time::Duration;

use bytes::Bytes;
use mucura_log_check::ExpectedError;
use mucura_mesh::{CallError, Refused};
use mucura_metadata::{Origin, Rejection};
use mucura_store::{DriveServiceState, Removal, RemovalError, StoreError};
use mucura_types::{BucketId, NodeId};

use crate::harness::{Site, bytes, deadline, deletion, wait_for};

const MINUTE: Duration = Duration::from_secs(60);

fn removal(node: NodeId, accept_loss: bool) -> Removal {
    Removal { node, accept_loss, alive: false }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_site_bears_the_loss_of_one_node_after_another() {
    let mut site = Site::start(4, 1).await;
    let bucket = site.bucket("data").await;
    let bodies: Vec<_> = (0..12).map(|n| bytes(n, 100_000)).collect();
    for (n, body) in bodies.iter().enumerate() {
        site.put(n % 4, bucket, &format!("k{n}"), body).await.unwrap();
    }
    let alive = site.store(0).remove_node(removal(NodeId(4), true)).await;
    assert!(matches!(alive, Err(RemovalError::Alive(NodeId(4)))), "{alive:?}");
    site.kill(3).await;
    site.leader().await;
    assert!(site.at_risk().await > 0);
    assert_eq!(site.store(0).remove_node(removal(NodeId(4), false)).await.unwrap(), 0);
    let again = site.store(1).remove_node(removal(NodeId(4), false)).await;
    assert!(
        matches!(again, Err(RemovalError::Store(StoreError::Rejected(Rejection::NoSuchNode)))),
        "{again:?}"
    );
    wait_for("all shards are on the nodes that are left", Duration::from_secs(60), || async {
        site.at_risk().await == 0 && site.shard_files_on(&[0, 1, 2]) == 36
    })
    .await;
    let status = site.store(0).status().await.unwrap();
    assert_eq!((status.nodes.len(), status.drives.len(), status.placed_drives), (3, 3, 3));
    let old = site.shard_files_on(&[3]);
    let refused = site.store(0).add_drive(&site.node_dir(3).path().join("drive0")).await.unwrap_err();
    assert!(refused.to_string().contains("removed from the site"), "{refused}");
    assert!(old > 0 && site.shard_files_on(&[3]) == old, "the disk of the dead node is left as it is");
    wait_for("the removed node no longer votes", Duration::from_secs(20), || async {
        let members = site.members(0).await;
        members.len() == 3 && !members.contains(&NodeId(4))
    })
    .await;

    site.kill(2).await;
    for (n, body) in bodies.iter().enumerate() {
        wait_for("an object is read", Duration::from_secs(20), || async {
            site.try_get(n % 2, bucket, &format!("k{n}")).await.is_some_and(|read| &read == body)
        })
        .await;
    }
    wait_for("a write succeeds", Duration::from_secs(20), || async {
        site.put(0, bucket, "after", &bodies[0]).await.is_ok()
    })
    .await;
    site.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_node_that_comes_back_is_refused_by_all_others() {
    let mut site = Site::start(3, 1).await;
    site.kill(2).await;
    site.leader().await;
    site.store(0).remove_node(removal(NodeId(3), true)).await.unwrap();
    site.restart(2).await;
    for other in [1, 2] {
        wait_for("the removed node is told so", Duration::from_secs(10), || async {
            let greeting = site.mesh(2).call(NodeId(other), u16::MAX, Bytes::new(), deadline()).await;
            greeting == Err(CallError::Refused(Refused::Removed))
        })
        .await;
    }
    for node in 0..2 {
        assert!(!site.mesh(node).is_reachable(NodeId(3)));
    }
    site.stop().await;
}

/// A site whose node 3 is dead, and in which some of the objects `k0` to `k23` are unreadable without it.
async fn site_with_unreadable_objects() -> (Site, BucketId) {
    let mut site = Site::start(3, 1).await;
    let bucket = site.bucket("data").await;
    for n in 0..24 {
        site.put(0, bucket, &format!("k{n}"), &bytes(n, 100_000)).await.unwrap();
    }
    // Each chunk has two shards on three drives. A third of them are on the two drives that are lost.
    let _loss = ExpectedError::new("drive out of service");
    std::fs::remove_dir_all(site.node_dir(1).path().join("drive0")).unwrap();
    site.kill(2).await;
    site.leader().await;
    wait_for("the loss of the drive is noticed", Duration::from_secs(20), || async {
        let drives = site.store(0).status().await.unwrap().drives;
        drives.iter().filter_map(|drive| drive.health.as_ref()).any(|h| h.state == DriveServiceState::Failed)
    })
    .await;
    (site, bucket)
}

#[tokio::test(flavor = "multi_thread")]
async fn deleted_data_does_not_block_the_removal_of_a_node() {
    let (site, bucket) = site_with_unreadable_objects().await;
    for n in 0..24 {
        let delete = deletion(bucket, &format!("k{n}"));
        site.store(0).delete_object(delete, Origin::default(), deadline()).await.unwrap();
    }
    wait_for("the node is removed without a loss", MINUTE, || async {
        matches!(site.store(0).remove_node(removal(NodeId(3), false)).await, Ok(0))
    })
    .await;
    site.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_whose_loss_would_lose_data_is_removed_only_if_that_is_accepted() {
    let (site, _) = site_with_unreadable_objects().await;
    let refused = site.store(0).remove_node(removal(NodeId(3), false)).await;
    assert!(matches!(refused, Err(RemovalError::LosesData { chunks: 1..24 })), "{refused:?}");
    assert_eq!(site.store(0).status().await.unwrap().nodes.len(), 3, "nothing was removed");
    let lost = site.store(0).remove_node(removal(NodeId(3), true)).await.unwrap();
    assert!(lost > 0);
    site.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_machine_that_joins_for_a_dead_one_makes_all_chunks_bear_a_loss_again() {
    let mut site = Site::start(3, 2).await;
    let bucket = site.bucket("data").await;
    let bodies: Vec<_> = (0..24).map(|n| bytes(n, 100_000)).collect();
    for (n, body) in bodies.iter().enumerate() {
        site.put(n % 3, bucket, &format!("k{n}"), body).await.unwrap();
    }
    site.kill(2).await;
    site.leader().await;
    site.store(0).remove_node(removal(NodeId(3), false)).await.unwrap();
    // Each chunk has three shards and needs two, so one of the two nodes that are left has to hold two.
    wait_for("all is rebuilt, and the loss of one node would still cost data", MINUTE, || async {
        site.shard_files_on(&[0, 1]) == 72 && site.at_risk().await == 24
    })
    .await;
    site.join(0).await;
    wait_for("all is safe, and the new node votes", MINUTE, || async {
        site.at_risk().await == 0 && site.members(0).await.len() == 3
    })
    .await;

    for lost in [0, 1, 3] {
        let other = if lost == 0 { 1 } else { 0 };
        site.kill(lost).await;
        for (n, body) in bodies.iter().enumerate() {
            wait_for("an object is read", Duration::from_secs(20), || async {
                site.try_get(other, bucket, &format!("k{n}")).await.is_some_and(|read| &read == body)
            })
            .await;
        }
        wait_for("a write succeeds", Duration::from_secs(20), || async {
            site.put(other, bucket, "after", &bodies[0]).await.is_ok()
        })
        .await;
        site.restart(lost).await;
        wait_for("all is safe again", MINUTE, || async { site.at_risk().await == 0 }).await;
    }
    site.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn what_the_first_node_of_a_site_held_alone_is_spread_when_another_joins() {
    let mut site = Site::start(1, 2).await;
    let bucket = site.bucket("data").await;
    for n in 0..12 {
        site.put(0, bucket, &format!("k{n}"), &bytes(n, 100_000)).await.unwrap();
    }
    assert_eq!((site.shard_files_on(&[0]), site.at_risk().await), (24, 0));
    site.join(0).await;
    wait_for("each node holds a shard of each chunk", MINUTE, || async {
        site.at_risk().await == 0 && site.shard_files_on(&[0]) == 12 && site.shard_files_on(&[1]) == 12
    })
    .await;
    site.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_is_dead_if_no_other_hears_it_even_if_another_machine_has_its_address() {
    let mut site = Site::start(3, 1).await;
    site.disconnect(0, 2);
    let refused = site.store(0).remove_node(removal(NodeId(3), true)).await;
    assert!(matches!(refused, Err(RemovalError::Alive(NodeId(3)))), "another node hears it: {refused:?}");
    site.kill(2).await;
    site.leader().await;
    site.wait_for_socket(2).await;
    site.join_at(site.addr(2), 0).await;
    assert_eq!(site.store(0).remove_node(removal(NodeId(3), false)).await.unwrap(), 0);
    site.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_runs_is_removed_if_its_machine_was_stolen_and_the_others_can_go_on() {
    let stolen = |node| Removal { node: NodeId(node), accept_loss: true, alive: true };
    let site = Site::start(2, 1).await;
    let refused = site.store(0).remove_node(stolen(2)).await;
    assert!(matches!(refused, Err(RemovalError::NoMajority(NodeId(2)))), "{refused:?}");
    site.stop().await;

    let site = Site::start(3, 1).await;
    let bucket = site.bucket("data").await;
    site.store(0).remove_node(stolen(3)).await.unwrap();
    let is_refused = || async {
        let answer = site.mesh(2).call(NodeId(1), 1, Bytes::new(), deadline()).await;
        matches!(answer, Err(CallError::Refused(Refused::Removed)))
    };
    wait_for("the others refuse it", MINUTE, is_refused).await;
    wait_for("it has no vote", MINUTE, || async { site.members(0).await.len() == 2 }).await;
    site.put(0, bucket, "k", b"after").await.unwrap();
    site.stop().await;
}

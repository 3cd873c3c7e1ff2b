//! Tests that drives are emptied without any data at risk, and that drives which join get their share of what is there.

use std::collections::BTreeSet;
use std::time::Duration;

use mucura_store::{Change, LeavingError, Plan};
use mucura_types::{BucketId, DriveId, NodeId};

use crate::harness::{Site, bytes, wait_for};

const MINUTE: Duration = Duration::from_secs(60);

/// Stores objects whose chunks are spread over all drives. Gives their keys and bodies.
async fn fill(site: &Site, bucket: BucketId, count: u64) -> Vec<(String, Vec<u8>)> {
    let objects: Vec<_> = (0..count).map(|n| (format!("k{n}"), bytes(n, 100_000))).collect();
    for (key, body) in &objects {
        site.put(0, bucket, key, body).await.unwrap();
    }
    objects
}

async fn check(site: &Site, through: usize, bucket: BucketId, objects: &[(String, Vec<u8>)]) {
    for (key, body) in objects {
        assert_eq!(site.try_get(through, bucket, key).await.as_ref(), Some(body), "{key}");
    }
}

/// The drives share their file system with other tests, so their free space changes at any time.
fn without_free_space(mut plan: Plan) -> Plan {
    for growth in &mut plan.growth {
        growth.room_bytes = None;
    }
    plan
}

#[tokio::test(flavor = "multi_thread")]
async fn the_removal_of_a_draining_drive_waits_for_its_last_shards() {
    let site = Site::start(4, 1).await;
    let bucket = site.bucket("data").await;
    let objects = fill(&site, bucket, 24).await;
    let drives = site.store(1).drives_of(&[NodeId(4)]).await.unwrap();
    assert!(site.shard_files_on(&[3]) > 0);
    site.store(1).empty_drives(&drives, false).await.unwrap();

    site.store(0).remove_drive(*drives.first().unwrap()).await.unwrap();

    assert_eq!(site.at_risk().await, 0);
    check(&site, 0, bucket, &objects).await;
    site.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_is_emptied_while_all_data_stays_safe() {
    let mut site = Site::start(4, 1).await;
    let bucket = site.bucket("data").await;
    let objects = fill(&site, bucket, 24).await;
    let drives = site.store(1).drives_of(&[NodeId(4)]).await.unwrap();
    let plan = site.store(1).plan(&Change::Drain(drives.clone())).await.unwrap();
    assert_eq!(plan.objections(), Vec::<String>::new());
    let started = site.store(1).empty_drives(&drives, false).await.unwrap();
    assert_eq!(without_free_space(started), without_free_space(plan.clone()));
    wait_for("the node holds nothing", MINUTE, || async {
        assert_eq!(site.at_risk().await, 0, "a shard that moves can be read all the time");
        site.shard_files_on(&[3]) == 0
    })
    .await;
    let status = site.store(0).status().await.unwrap();
    assert_eq!(status.placed_drives, 3);
    assert!(plan.shards > 0 && plan.shards <= site.shard_files_on(&[0, 1, 2]) as u64);

    let drive = *drives.first().unwrap();
    let other = *site.store(0).drives_of(&[NodeId(1)]).await.unwrap().first().unwrap();
    let early = site.store(0).remove_drive(other).await;
    assert!(matches!(early, Err(LeavingError::NotEmpty { .. })), "{early:?}");
    site.store(0).remove_drive(drive).await.unwrap();
    wait_for("its node lets go of it", MINUTE, || async { site.store(3).own_drives().await.is_empty() })
        .await;
    site.kill(3).await;
    site.leader().await;
    check(&site, 0, bucket, &objects).await;
    site.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn drives_are_not_emptied_if_the_next_failure_would_then_cost_data() {
    let site = Site::start(3, 1).await;
    let bucket = site.bucket("data").await;
    let objects = fill(&site, bucket, 12).await;
    let two = site.store(0).drives_of(&[NodeId(2), NodeId(3)]).await.unwrap();
    let refused = site.store(0).empty_drives(&two, false).await;
    assert!(matches!(refused, Err(LeavingError::Unsafe(_))), "{refused:?}");
    assert!(site.store(0).status().await.unwrap().drives.iter().all(|drive| !drive.leaves));
    let all = BTreeSet::from([1, 2, 3].map(DriveId));
    assert!(matches!(site.store(0).empty_drives(&all, true).await, Err(LeavingError::Store(_))));
    // An operator who changes his mind gets back what was there.
    let one = site.store(0).drives_of(&[NodeId(3)]).await.unwrap();
    site.store(0).empty_drives(&one, false).await.unwrap();
    wait_for("the drive is empty", MINUTE, || async { site.shard_files_on(&[2]) == 0 }).await;
    site.store(0).keep_drives(&one).await.unwrap();
    wait_for("the drive has its share again", MINUTE, || async { site.shard_files_on(&[2]) > 0 }).await;
    check(&site, 2, bucket, &objects).await;
    site.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_machine_that_joins_takes_its_share_of_old_data() {
    let mut site = Site::start(3, 1).await;
    let bucket = site.bucket("data").await;
    let objects = fill(&site, bucket, 40).await;
    let all = site.shard_files_on(&[0, 1, 2]);
    site.join(0).await;
    wait_for("the new node has about a quarter", MINUTE, || async {
        let has = site.shard_files_on(&[3]);
        has > all / 8 && site.shard_files_on(&[0, 1, 2, 3]) == all && site.at_risk().await == 0
    })
    .await;
    check(&site, 3, bucket, &objects).await;
    site.stop().await;
}

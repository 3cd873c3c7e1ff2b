//! Lost nodes, drives and shards: what is read meanwhile, and that the site becomes whole again.

use std::time::Duration;

use futures_util::StreamExt;
use mucura_log_check::ExpectedError;
use mucura_metadata::{EmptyTrash, all_trash};
use mucura_store::{DriveServiceState, StoreError};
use mucura_types::DriveId;

use crate::harness::{Plan, Site, bytes, deadline, deletion, sibling, wait_for};
use crate::{MIB, short_sessions};

#[tokio::test(flavor = "multi_thread")]
async fn a_shard_that_rots_or_vanishes_is_never_served_and_is_rebuilt() {
    let site = Site::start(3, 2).await;
    let bucket = site.bucket("data").await;
    let body = bytes(2, 6 * MIB);
    site.put(0, bucket, "k", &body).await.unwrap();
    let files = site.shard_paths();
    assert_eq!(files.len(), 3);
    // One shard is damaged, and later another is deleted: the erasure code survives the loss of one at a
    // time.
    site.flip(&files[0], 5000);
    for node in 0..3 {
        assert!(site.get(node, bucket, "k", 0..u64::MAX).await.unwrap().1 == body);
    }
    site.scrub().await;
    wait_for("the rotten shard is rebuilt", Duration::from_secs(30), || async {
        site.shard_paths() == files && site.at_risk().await == 0 && !site.is_flipped(&files[0])
    })
    .await;
    std::fs::remove_file(&files[1]).unwrap();
    site.scrub().await;
    for node in 0..3 {
        assert!(site.get(node, bucket, "k", 0..u64::MAX).await.unwrap().1 == body);
    }
    wait_for("the lost shard is rebuilt", Duration::from_secs(30), || async {
        site.shard_paths() == files && site.at_risk().await == 0
    })
    .await;
    site.stop().await;
}

/// The leader collects garbage by its own clock, so a node cannot tell whether a missing shard of it was collected.
#[tokio::test(flavor = "multi_thread")]
async fn a_missing_shard_counts_against_its_drive_only_if_it_is_not_garbage() {
    let site = Site::start_as(Plan { gc_grace_s: 3600, ..Plan::default() }).await;
    let bucket = site.bucket("data").await;
    for key in ["deleted", "kept"] {
        let before = site.shard_paths();
        site.put(0, bucket, key, &bytes(1, 6 * MIB)).await.unwrap();
        let shard = site.shard_paths().into_iter().find(|path| !before.contains(path)).unwrap();
        std::fs::remove_file(shard).unwrap();
    }
    let left = site.shard_files();
    site.store(0).delete_object(deletion(bucket, "deleted"), Default::default(), deadline()).await.unwrap();
    let trash = site.store(0).read_accounts(|it| all_trash(it.view, None, 1).unwrap()).await.unwrap();
    site.propose(0, EmptyTrash { bucket, places: vec![trash[0].1.clone()] }).await;
    for node in 0..3 {
        site.fresh(node).await;
    }

    site.scrub().await;

    wait_for("both are rebuilt", Duration::from_secs(30), || async { site.shard_files() == left + 2 }).await;
    wait_for("the scrub has ended", Duration::from_secs(30), || async {
        let scrubs = site.store(0).drive_scrubs(None).await.unwrap();
        scrubs.len() == site.store(0).status().await.unwrap().drives.len()
            && scrubs.values().all(|it| it.completed_ms.is_some())
    })
    .await;
    let scrubs = site.store(0).drive_scrubs(None).await.unwrap();
    assert_eq!(scrubs.values().map(|it| it.corrupt_shards).sum::<u64>(), 1);
    site.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_missed_writes_becomes_whole_again() {
    let mut site = Site::start(3, 2).await;
    let bucket = site.bucket("data").await;
    site.kill(2).await;
    let bodies: Vec<_> = (0..6).map(|n| bytes(n, MIB + 17)).collect();
    for (n, body) in bodies.iter().enumerate() {
        wait_for("a write succeeds", Duration::from_secs(20), || async {
            site.put(n % 2, bucket, &format!("k{n}"), body).await.is_ok()
        })
        .await;
    }
    assert!(site.at_risk().await > 0);
    site.restart(2).await;
    wait_for("nothing is at risk", Duration::from_secs(60), || async { site.at_risk().await == 0 }).await;
    wait_for("no hand-off is left", Duration::from_secs(60), || async { site.shard_files() == 18 }).await;
    for down in 0..3 {
        site.kill(down).await;
        for (n, body) in bodies.iter().enumerate() {
            let through = (down + 1) % 3;
            wait_for("a read succeeds", Duration::from_secs(20), || async {
                site.try_get(through, bucket, &format!("k{n}")).await.is_some_and(|read| &read == body)
            })
            .await;
        }
        site.restart(down).await;
        wait_for("nothing is at risk", Duration::from_secs(60), || async { site.at_risk().await == 0 }).await;
    }
    site.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_site_takes_writes_as_soon_as_its_drives_are_back() {
    let mut site = Site::start(3, 1).await;
    let bucket = site.bucket("data").await;
    for node in 0..3 {
        site.kill(node).await;
    }
    for node in 0..3 {
        site.restart(node).await;
    }
    for node in 0..3 {
        wait_for("its drives are in service", Duration::from_secs(30), || async {
            let store = site.store(node);
            let drives = store.own_drives().await;
            store.fresh(deadline()).await.is_ok()
                && drives.iter().any(|drive| drive.state == DriveServiceState::Online)
        })
        .await;
    }
    for node in 0..3 {
        site.put(node, bucket, "k", &bytes(1, MIB)).await.unwrap();
    }
    site.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replaced_drive_is_filled_again() {
    let site = Site::start(3, 2).await;
    let bucket = site.bucket("data").await;
    for n in 0..8 {
        site.put(0, bucket, &format!("k{n}"), &bytes(n, 100_000)).await.unwrap();
    }
    let before = site.shard_paths();
    let dir = site.drive_dir(DriveId(1)).await;
    let _loss = ExpectedError::new("drive out of service");
    std::fs::remove_dir_all(&dir).unwrap();
    wait_for("the loss is noticed", Duration::from_secs(20), || async { site.at_risk().await > 0 }).await;
    site.store(0).replace_drive(DriveId(1), None).await.unwrap();
    wait_for("the drive is filled", Duration::from_secs(30), || async {
        site.shard_paths() == before && site.at_risk().await == 0
    })
    .await;
    site.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn deleted_bytes_come_back_from_every_drive_that_answers() {
    let mut site = Site::start(3, 2).await;
    let bucket = site.bucket("data").await;
    for n in 0..6 {
        site.put(0, bucket, &format!("k{n}"), &bytes(n, 100_000)).await.unwrap();
    }
    site.kill(2).await;
    let store = site.store(0);
    for n in 0..6 {
        wait_for("a delete succeeds", Duration::from_secs(20), || async {
            store
                .delete_object(deletion(bucket, &format!("k{n}")), Default::default(), deadline())
                .await
                .is_ok()
        })
        .await;
    }
    let held = site.shard_paths_of(2).len();
    assert!(held > 0);
    wait_for("the nodes that run hold nothing", Duration::from_secs(30), || async {
        site.shard_files() == held
    })
    .await;
    site.restart(2).await;
    wait_for("the last bytes come back", Duration::from_secs(60), || async { site.shard_files() == 0 }).await;
    site.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn what_cannot_be_repaired_is_told_at_once_and_keeps_nothing_else_from_repair() {
    let site = Site::start(3, 1).await;
    let bucket = site.bucket("data").await;
    // Twelve objects are more than the repair tries at once.
    for n in 0..12 {
        site.put(0, bucket, &format!("lost{n}"), &bytes(n, 100_000)).await.unwrap();
    }
    let lost = site.shard_paths();
    site.put(0, bucket, "hurt", &bytes(99, 100_000)).await.unwrap();
    let hurt: Vec<_> = site.shard_paths().into_iter().filter(|path| !lost.contains(path)).collect();
    assert_eq!((lost.len(), hurt.len()), (24, 2), "1+1 on three drives");
    for path in lost.iter().chain(&hurt[..1]) {
        std::fs::remove_file(path).unwrap();
    }
    // The read must fail when it is opened, not after it has returned a part of the object.
    let fresh = site.fresh(0).await;
    let info = fresh.object(bucket, "lost0", None).await.unwrap().unwrap();
    let reader = fresh.reader(bucket, "lost0", &info, None).unwrap();
    let error = reader.open(0..u64::MAX).await.err().expect("nothing can be read");
    assert!(matches!(error, StoreError::NotEnoughShards { .. }), "{error}");
    site.scrub().await;
    wait_for("the other is rebuilt", Duration::from_secs(60), || async { hurt[0].exists() }).await;
    site.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_goes_on_while_its_shards_are_brought_home() {
    let mut site = Site::start(3, 2).await;
    let bucket = site.bucket("data").await;
    let body = bytes(1, 40 * MIB);
    site.kill(2).await;
    wait_for("a write succeeds", Duration::from_secs(20), || async {
        site.put(0, bucket, "k", &body).await.is_ok()
    })
    .await;
    let fresh = site.fresh(1).await;
    let info = fresh.object(bucket, "k", None).await.unwrap().unwrap();
    let reader = fresh.reader(bucket, "k", &info, None).unwrap();
    let mut stream = reader.open(0..u64::MAX).await.unwrap();
    let mut read = stream.next().await.unwrap().unwrap().to_vec();
    site.restart(2).await;
    wait_for("no hand-off is left", Duration::from_secs(60), || async {
        site.at_risk().await == 0 && site.shard_files() == 3
    })
    .await;
    while let Some(piece) = stream.next().await {
        read.extend_from_slice(&piece.unwrap());
    }
    assert!(read == body);
    drop(stream);
    site.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn what_a_gateway_left_behind_goes_when_its_session_ends() {
    let mut site = Site::start_as(short_sessions()).await;
    let bucket = site.bucket("data").await;
    let body = bytes(1, 200_000);
    site.put(0, bucket, "k", &body).await.unwrap();
    let stored = site.shard_paths();
    // Puts a shard on a drive as if another write of the same session had left it there without a commit. The
    // drive's node finds it when it starts.
    let (node, shard) = (1..3).find_map(|n| Some((n, site.shard_paths_of(n).pop()?))).unwrap();
    let left = sibling(&shard);
    std::fs::copy(&shard, &left).unwrap();
    site.kill(node).await;
    site.restart(node).await;
    wait_for("it is gone", Duration::from_secs(60), || async { !left.exists() }).await;
    assert_eq!(site.shard_paths(), stored);
    assert!(site.try_get(0, bucket, "k").await.is_some_and(|read| read == body));
    site.stop().await;
}

//! Drives that fail and are mended while their node runs.

use std::path::Path;
use std::time::Duration;

use mucura_log_check::ExpectedError;
use mucura_store::DriveServiceState;
use mucura_types::{DriveId, SiteId};

use crate::harness::{Plan, Site, bytes, deadline, wait_for};

const MINUTE: Duration = Duration::from_secs(60);

/// How many files below a directory this process has open.
fn open_files(dir: &Path) -> usize {
    let open = std::fs::read_dir("/proc/self/fd").unwrap().flatten();
    open.filter(|file| std::fs::read_link(file.path()).is_ok_and(|path| path.starts_with(dir))).count()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_drive_that_failed_is_let_go_of_and_comes_back_once_it_is_mended() {
    let site = Site::start(3, 1).await;
    let bucket = site.bucket("data").await;
    let bodies: Vec<_> = (0..12).map(|n| bytes(n, 100_000)).collect();
    for (n, body) in bodies.iter().enumerate() {
        site.put(n % 3, bucket, &format!("k{n}"), body).await.unwrap();
        assert_eq!(site.try_get(1, bucket, &format!("k{n}")).await.as_ref(), Some(body));
    }
    let (dir, away) = (site.node_dir(1).path().join("drive0"), site.node_dir(1).path().join("away"));
    assert!(open_files(&dir) > 0);
    let state = async || {
        let drives = site.store(1).status().await.unwrap().drives;
        let drive = drives.into_iter().find(|drive| Path::new(&drive.path) == dir).unwrap();
        (drive.id, drive.health.map(|health| health.state))
    };

    let failure = ExpectedError::new("drive out of service");
    std::fs::rename(&dir, &away).unwrap();
    wait_for("the drive is out of service", MINUTE, || async {
        state().await.1 == Some(DriveServiceState::Failed)
    })
    .await;
    wait_for("none of its files is open", MINUTE, || async { open_files(&away) == 0 }).await;
    site.put(0, bucket, "meanwhile", &bodies[0]).await.unwrap();
    std::fs::rename(&away, &dir).unwrap();
    let id = state().await.0;
    // The node may already have taken the drive back.
    let expected = [format!("the directory is drive {id}"), format!("drive {id}, which is in service")];
    for refused in
        [site.store(1).add_drive(&dir).await.map(drop), site.store(0).replace_drive(id, None).await]
    {
        assert!(
            refused.as_ref().is_err_and(|error| expected.iter().any(|text| error.to_string().contains(text))),
            "{refused:?}"
        );
    }
    wait_for("the drive is back and all is safe", MINUTE, || async {
        state().await.1 == Some(DriveServiceState::Online) && site.at_risk().await == 0
    })
    .await;
    drop(failure);
    for (n, body) in bodies.iter().enumerate() {
        assert_eq!(site.try_get(1, bucket, &format!("k{n}")).await.as_ref(), Some(body));
    }
    site.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_drive_of_another_site_with_the_same_number_is_no_replacement() {
    let site = Site::start(1, 1).await;
    let other = Site::start_as(Plan { site: SiteId(3), nodes: 1, ..Plan::default() }).await;
    let (own, foreign) = (site.drive_dir(DriveId(1)).await, other.drive_dir(DriveId(1)).await);
    let refused = site.store(0).replace_drive(DriveId(1), Some(foreign)).await;
    assert_eq!(site.drive_dir(DriveId(1)).await, own);
    assert!(refused.as_ref().is_err_and(|error| error.to_string().contains("another site")), "{refused:?}");
    other.stop().await;
    site.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_disk_is_taken_into_service_while_the_node_keeps_trying_to_open_its_directory() {
    let mut site = Site::start(1, 10).await;
    let mut emptied = Vec::new();
    for drive in (3..=10).map(DriveId) {
        emptied.push((drive, site.drive_dir(drive).await));
    }
    site.kill(0).await;
    site.wait_for_socket(0).await;
    emptied.iter().for_each(|(_, dir)| std::fs::remove_dir_all(dir).unwrap());
    site.restart(0).await;

    let store = site.store(0);
    wait_for("the node has caught up", MINUTE, || async { store.fresh(deadline()).await.is_ok() }).await;
    let keep_trying = async {
        loop {
            store.run_work("open-drives", deadline()).await.ok();
            tokio::task::yield_now().await;
        }
    };
    let take_into_service = async {
        let (replaced, added) = emptied.split_at(4);
        for (drive, _) in replaced {
            store.replace_drive(*drive, None).await.unwrap();
        }
        for (_, dir) in added {
            store.add_drive(dir).await.unwrap();
        }
    };
    tokio::select! {
        () = keep_trying => {}
        () = take_into_service => {}
    }

    wait_for("ten drives are online", MINUTE, || async {
        let states = store.status().await.unwrap().drives.into_iter().filter_map(|drive| drive.health);
        states.filter(|health| health.state == DriveServiceState::Online).count() == 10
    })
    .await;
    site.stop().await;
}

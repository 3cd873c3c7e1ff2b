//! A node remembers the disk of a failed drive.

use std::fs;

use serde_json::{Value, json};

use crate::harness::{Site, wait_for};

async fn last_disk(site: &Site) -> Value {
    // A node that has just started refuses the call.
    site.try_admin("ListDisks", json!({})).await.json()["disks"][1].clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_size_and_the_time_of_a_failure_survive_a_restart() {
    let mut site = Site::start().await;
    wait_for("the disk is known", async || last_disk(&site).await["bytes_total"].is_u64()).await;
    let working = last_disk(&site).await;
    assert_eq!(working["failed_ms"], Value::Null);
    let drives = site.admin("ListDrives", json!({})).await;

    site.stop_node(0).await;
    fs::remove_dir_all(drives["drives"][1]["path"].as_str().unwrap()).unwrap();
    site.launch(0).await;
    wait_for("the failure is noticed", async || last_disk(&site).await["failed_ms"].is_u64()).await;
    let failed = last_disk(&site).await;
    assert_eq!(failed["bytes_total"], working["bytes_total"]);

    site.stop_node(0).await;
    site.launch(0).await;
    wait_for("the disk is listed", async || !last_disk(&site).await.is_null()).await;
    assert_eq!(last_disk(&site).await, failed);
}

//! The sites of this harness use no network socket and no child process.

use std::fs;

use serde_json::json;

use crate::harness::{Site, World, wait_for};

/// The TCP and UDP sockets that this process has open.
fn network_sockets() -> Vec<String> {
    let tables = ["tcp", "tcp6", "udp", "udp6"].map(|kind| fs::read_to_string(format!("/proc/net/{kind}")));
    let lines = tables.iter().flatten().flat_map(|table| table.lines());
    let all: Vec<String> = lines
        .filter_map(|line| line.split_whitespace().nth(9))
        .map(|inode| format!("socket:[{inode}]"))
        .collect();
    let open =
        fs::read_dir("/proc/self/fd").unwrap().filter_map(|entry| fs::read_link(entry.ok()?.path()).ok());
    open.map(|target| target.display().to_string()).filter(|target| all.contains(target)).collect()
}

fn child_processes() -> String {
    let threads = fs::read_dir("/proc/self/task").unwrap();
    threads.filter_map(|thread| fs::read_to_string(thread.ok()?.path().join("children")).ok()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn linked_sites_replicate_without_sockets_or_child_processes() {
    let world = World::default();
    let lyon = Site::start_in(&world, "lyon", 1, |_| {}).await;
    let beijing = Site::start_in(&world, "beijing", 1, |_| {}).await;
    lyon.link(&beijing).await;
    lyon.root().create_bucket("runs").await;
    lyon.root().put("/runs/a", "from lyon").await;
    lyon.admin("ReplicateBucket", json!({ "bucket": "runs", "to": ["beijing"] })).await;
    wait_for("the object arrives", async || beijing.root().s3("GET", "/runs/a").await.status == 200).await;
    assert_eq!(beijing.root().get("/runs/a").await, b"from lyon");

    assert_eq!(network_sockets(), [""; 0]);
    assert_eq!(child_processes(), "");
}

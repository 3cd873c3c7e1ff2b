//! A restore never replaces a file by a version whose data cannot be read.

use serde_json::{Value, json};

use crate::harness::{OtherStore, Site, User, is_blob, noise, wait_for};

const PATHS: [&str; 2] = ["/user-alice/overwritten", "/user-alice/deleted"];

fn body(name: &str) -> Vec<u8> {
    noise(name, 300_000)
}

/// Stores both files, and has their data moved to a back end if there is one.
async fn store_files(site: &Site, store: Option<&OtherStore>) -> User {
    let alice = User::invite(site, "alice").await;
    site.set("storage.gc_grace_s", 0).await;
    if let Some(store) = store {
        store.serve(&site.world, "store.test");
        let address =
            json!({ "s3_url": "http://store.test/old", "access_key": "key", "secret_key": "secret" });
        site.admin("AddBackend", json!({ "name": "archive", "address": address })).await;
        site.admin("SetClass", json!({ "class": "STANDARD", "backend": "archive" })).await;
    }
    for path in PATHS {
        alice.client.put(path, body(path)).await;
    }
    if let Some(store) = store {
        wait_for("the files have moved", async || blobs(store) == 2 && site.shard_files() == 0).await;
    }
    alice
}

fn blobs(store: &OtherStore) -> usize {
    store.contents().keys.keys().filter(|name| is_blob(name)).count()
}

async fn remove_files(alice: &User) {
    alice.client.put(PATHS[0], "current").await;
    alice.client.s3("DELETE", PATHS[1]).await.expect(204);
}

/// Goes back to the beginning, and returns how many objects were restored and how many were unreadable.
async fn go_back(site: &Site, is_dry_run: bool) -> [u64; 2] {
    let mut request =
        json!({ "bucket": "user-alice", "minutes": 60, "replaced": true, "dry_run": is_dry_run });
    let mut counts = [0; 2];
    loop {
        let page = site.admin("Undelete", request.clone()).await;
        for (count, name) in counts.iter_mut().zip(["restored", "unreadable"]) {
            *count += page[name].as_u64().unwrap_or(0);
        }
        request["place"] = page["place"].clone();
        if request["place"] == Value::Null {
            return counts;
        }
    }
}

async fn check_trash_that_was_emptied_since_the_backup(store: Option<&OtherStore>) {
    let mut site = Site::start().await;
    let alice = store_files(&site, store).await;
    remove_files(&alice).await;
    alice.client.put("/user-alice/small", "in the metadata").await;
    alice.client.s3("DELETE", "/user-alice/small").await.expect(204);
    let backup = site.back_up().await;
    site.set("trash.max_days", 0).await;
    wait_for("the data is deleted", async || site.shard_files() + store.map_or(0, blobs) == 0).await;
    drop(alice);
    site.rebuild(&backup).await;
    site.findings().await;

    for is_dry_run in [true, false] {
        assert_eq!(go_back(&site, is_dry_run).await, [1, 2]);
    }
    assert_eq!(site.root().keys("user-alice").await, ["overwritten", "small"]);
    assert_eq!(site.root().get(PATHS[0]).await, b"current");
}

#[tokio::test(flavor = "multi_thread")]
async fn versions_whose_shards_were_deleted_since_the_backup_are_skipped() {
    check_trash_that_was_emptied_since_the_backup(None).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn versions_whose_blobs_were_deleted_since_the_backup_are_skipped() {
    check_trash_that_was_emptied_since_the_backup(Some(&OtherStore::default())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_version_that_is_out_of_reach_returns_to_a_free_name_and_replaces_a_file_only_later() {
    let (site, store) = (Site::start().await, OtherStore::default());
    let alice = store_files(&site, Some(&store)).await;
    remove_files(&alice).await;
    site.world.remove_host("store.test");
    let state = async || site.admin("ListBackends", json!({})).await["backends"][0]["state"].clone();
    wait_for("the back end is down", async || state().await == "down").await;

    let refused = alice.restore("user-alice", "overwritten").await;
    assert!(refused.status == 409 && refused.text().contains("cannot be read now"), "{refused:?}");
    assert_eq!(go_back(&site, false).await, [1, 1]);
    assert_eq!(alice.client.get(PATHS[0]).await, b"current");

    store.serve(&site.world, "store.test");
    wait_for("the back end is up", async || state().await != "down").await;
    alice.restore("user-alice", "overwritten").await.expect(200);
    for path in PATHS {
        assert!(alice.client.get(path).await == body(path));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn data_that_has_vanished_unnoticed_does_not_replace_a_file() {
    for store in [None, Some(OtherStore::default())] {
        let site = Site::start().await;
        let alice = store_files(&site, store.as_ref()).await;
        remove_files(&alice).await;
        match &store {
            Some(store) => store.contents().keys.retain(|name, _| !is_blob(name)),
            None => site.remove_shard_files(),
        }

        let refused = alice.restore("user-alice", "overwritten").await;
        assert!(refused.status == 409 && refused.text().contains("cannot find the data"), "{refused:?}");
        assert_eq!(alice.client.get(PATHS[0]).await, b"current");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn during_the_hold_of_a_rebuild_a_version_that_is_out_of_reach_stays_in_the_trash() {
    let (mut site, store) = (Site::start().await, OtherStore::default());
    remove_files(&store_files(&site, Some(&store)).await).await;
    let backup = site.back_up().await;
    site.rebuild(&backup).await;
    site.findings().await;
    site.world.remove_host("store.test");
    assert_eq!(go_back(&site, false).await, [0, 2]);

    store.serve(&site.world, "store.test");
    wait_for("the back end answers", async || go_back(&site, true).await == [2, 0]).await;
}

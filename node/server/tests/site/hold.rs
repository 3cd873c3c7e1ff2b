//! Nothing from before a rebuild, a rollback or a claim is deleted until an operator has ended the hold.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

use serde_json::{Value, json};

use crate::harness::{OtherStore, Site, User, World, is_blob, noise, wait_for};
use crate::renames::with_key;

const EXPIRY: &str = "<LifecycleConfiguration><Rule><ID>all</ID><Status>Enabled</Status><Filter></Filter>\
                      <Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>";

fn body(name: &str) -> Vec<u8> {
    noise(name, 300_000)
}

async fn trash(site: &Site, bucket: &str) -> Vec<String> {
    let listed = site.admin("ListTrash", json!({ "bucket": bucket })).await;
    listed["versions"].as_array().unwrap().iter().map(|it| it["key"].as_str().unwrap().to_owned()).collect()
}

async fn causes(site: &Site) -> Vec<Value> {
    site.hold().await["causes"].as_array().into_iter().flatten().map(|cause| cause["event"].clone()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hold_keeps_trash_expired_versions_and_shards_until_it_ends() {
    let mut site =
        Site::start_in(&World::default(), "lyon", 1, |settings| settings.lifecycle.day_s = 1).await;
    let root = site.root();
    root.create_bucket("runs").await;
    root.put("/runs/restored", body("restored")).await;
    root.s3("DELETE", "/runs/restored").await.expect(204);
    root.put("/runs/expired", body("expired")).await;
    let backup = site.back_up().await;
    site.undelete("runs").await;
    assert_eq!(root.keys("runs").await, ["expired", "restored"]);
    with_key(7, root.s3("PUT", "/runs/unrecovered")).body(body("unrecovered")).await.expect(200);
    drop(root);
    site.rebuild(&backup).await;
    site.findings().await;
    let (root, shards) = (site.root(), site.shard_files());
    assert_eq!(shards, 6);
    let status = site.admin("GetStatus", json!({})).await;
    assert_eq!(status["hold"]["causes"][0]["event"], "rebuild");
    assert!(status["summary"]["reasons"].to_string().contains("deletions are on hold"));

    // An object from after the rebuild expires, leaves the trash and loses its shards. So all these jobs have run.
    site.set("storage.gc_grace_s", 0).await;
    root.put("/runs/later", body("later")).await;
    root.s3("PUT", "/runs?lifecycle").body(EXPIRY).await.expect(200);
    wait_for("the later object is gone", async || site.shard_files() <= shards).await;
    assert_eq!(
        (root.keys("runs").await, trash(&site, "runs").await),
        (vec!["expired".into()], vec!["restored".into()])
    );
    assert_eq!(site.shard_files(), shards);

    let outdated = site.try_admin("EndHold", json!({ "since_ms": 1 })).await;
    assert!(outdated.status >= 400 && site.hold().await.is_object(), "{outdated:?}");
    site.end_hold().await;
    assert_eq!(site.admin("GetStatus", json!({})).await["hold"], Value::Null);
    wait_for("the old objects are gone", async || site.shard_files() == 0).await;
    assert_eq!((root.keys("runs").await, trash(&site, "runs").await), (vec![], vec![]));
}

#[tokio::test(flavor = "multi_thread")]
async fn held_trash_does_not_count_towards_the_ceiling() {
    let site = Site::start().await;
    site.set("storage.gc_grace_s", 0).await;
    let alice = User::invite(&site, "alice").await.client;
    site.admin("SetQuota", json!({ "kind": "user", "name": "alice", "set": { "bytes": 700_000 } })).await;
    let discard = async |name: &str| {
        alice.put(&format!("/user-alice/{name}"), body(name)).await;
        alice.s3("DELETE", &format!("/user-alice/{name}")).await.expect(204);
    };
    discard("held-1").await;
    discard("held-2").await;
    site.admin("StartHold", json!({})).await;
    assert_eq!(causes(&site).await, ["operator"]);
    for name in ["new-1", "new-2", "new-3"] {
        discard(name).await;
    }
    wait_for("the trash is trimmed", async || trash(&site, "user-alice").await.len() < 5).await;
    assert_eq!(trash(&site, "user-alice").await, ["held-1", "held-2", "new-2", "new-3"]);

    site.end_hold().await;
    wait_for("the held trash counts again", async || trash(&site, "user-alice").await == ["new-2", "new-3"])
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rollback_that_a_linked_site_reveals_starts_a_hold() {
    let mut lyon = Site::start().await;
    let beijing = Site::start_in(&lyon.world, "beijing", 1, |_| {}).await;
    lyon.link(&beijing).await;
    lyon.root().create_bucket("runs").await;
    lyon.admin("ReplicateBucket", json!({ "bucket": "runs", "to": ["beijing"] })).await;
    let snapshot = lyon.take_snapshot().await;
    lyon.root().put("/runs/later", "after the snapshot").await;
    wait_for("it arrives", async || beijing.root().s3("GET", "/runs/later").await.status == 200).await;
    assert_eq!(lyon.hold().await, Value::Null);

    lyon.swap_with(&snapshot).await;
    wait_for("the hold starts", async || causes(&lyon).await == ["rollback"]).await;
    assert_eq!(beijing.hold().await, Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stale_copy_neither_writes_nor_deletes_on_a_back_end() {
    let (mut site, store) = (Site::start().await, OtherStore::default());
    store.serve(&site.world, "store.test");
    site.set("storage.gc_grace_s", 0).await;
    site.root().create_bucket("runs").await;
    let address = json!({ "s3_url": "http://store.test/old", "access_key": "key", "secret_key": "secret" });
    site.admin("AddBackend", json!({ "name": "archive", "address": address })).await;
    site.admin("SetClass", json!({ "class": "STANDARD", "backend": "archive" })).await;
    let blobs = || store.contents().keys.keys().filter(|name| is_blob(name)).count();
    let steps = || {
        store.contents().keys.iter().find(|(name, _)| name.ends_with("/live/owner")).map(|it| it.1[0].number)
    };
    site.root().put("/runs/shared", body("shared")).await;
    wait_for("the object has moved", async || blobs() == 1 && site.shard_files() == 0).await;
    let other = site.take_snapshot().await;
    for name in ["newer-1", "newer-2"] {
        let before = steps();
        site.root().put(&format!("/runs/{name}"), body(name)).await;
        wait_for("the marker advances", async || steps() > before && site.shard_files() == 0).await;
    }

    let (changes, probes) = (Arc::new(AtomicUsize::new(0)), Arc::new(AtomicUsize::new(0)));
    site.swap_with(&other).await;
    let counted = [changes.clone(), probes.clone()];
    store.intercept(move |call| {
        counted[0].fetch_add((call.method != "GET").into(), SeqCst);
        counted[1].fetch_add(call.key.ends_with("/owner").into(), SeqCst);
        None
    });
    wait_for("the copy notices", async || causes(&site).await == ["stale-copy"]).await;
    assert!(site.root().get("/runs/shared").await == body("shared"));
    site.end_hold().await;
    site.root().s3("DELETE", "/runs/shared").await.expect(204);
    site.root().put("/runs/trial", body("trial")).await;
    site.admin("RunWork", json!({ "name": "backend-scrub" })).await;
    wait_for("the trash is empty", async || trash(&site, "runs").await.is_empty()).await;
    let before = probes.load(SeqCst);
    wait_for("the jobs have had their turn", async || probes.load(SeqCst) >= before + 6).await;
    assert_eq!(site.admin("ListBackends", json!({})).await["backends"][0]["state"], "read-only");
    assert_eq!((changes.load(SeqCst), blobs()), (0, 3));

    // After a claim, the copy writes again. The claim starts a hold, so it still deletes nothing.
    site.admin("ClaimBackend", json!({ "name": "archive" })).await;
    assert_eq!(causes(&site).await, ["claim"]);
    wait_for("the copy moves its object", async || blobs() == 4).await;
    assert!(site.try_admin("SweepBackend", json!({ "name": "archive" })).await.text().contains("hold"));

    site.swap_with(&other).await;
    wait_for("the other one is the stale copy now", async || causes(&site).await == ["stale-copy"]).await;
    for name in ["shared", "newer-1", "newer-2"] {
        assert!(site.root().get(&format!("/runs/{name}")).await == body(name));
    }
}

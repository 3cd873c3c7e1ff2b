//! A site that is rebuilt from an outdated backup reverts no later change, and reports all that it finds.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use mucura_runtime::{Clock as _, SystemClock};
use mucura_s3_wire::checksum::{BodyHasher, BodyPlan};
use serde_json::json;

use crate::harness::{Client, OtherStore, Site, User, is_blob, noise, wait_for};

const BODY_BYTES: usize = 140_000;

fn body(name: &str) -> Vec<u8> {
    noise(name, BODY_BYTES)
}

fn md5(data: &[u8]) -> String {
    let mut hasher = BodyHasher::new(BodyPlan::default());
    hasher.update(data);
    BASE64_STANDARD.encode(hasher.finish().md5.unwrap())
}

async fn has(client: &Client, path: &str, name: &str) -> bool {
    let response = client.s3("GET", path).await;
    response.status == 200 && response.bytes() == body(name)
}

/// The names of the bodies of a key's versions, newest first.
async fn history<'a>(client: &Client, bucket: &str, key: &str, names: &[&'a str]) -> Vec<&'a str> {
    let mut found = Vec::new();
    for id in
        client.s3("GET", &format!("/{bucket}?versions&prefix={key}")).await.expect(200).elements("VersionId")
    {
        let response = client.s3("GET", &format!("/{bucket}/{key}?versionId={id}")).await;
        found.push(names.iter().find(|name| response.bytes() == body(name)).map_or("marker", |name| *name));
    }
    found
}

/// Adds a back end that is down. A search waits until the test serves it again as `gate.test`.
async fn close_gate(site: &Site) -> OtherStore {
    let store = OtherStore::default();
    store.serve(&site.world, "gate.test");
    let address = json!({ "s3_url": "http://gate.test/old", "access_key": "key", "secret_key": "secret" });
    site.admin("AddBackend", json!({ "name": "gate", "address": address })).await;
    site.world.remove_host("gate.test");
    store
}

#[tokio::test(flavor = "multi_thread")]
async fn a_recovered_file_suspends_only_the_links_over_it() {
    let mut site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    for folder in ["plots", "paper"] {
        alice.client.put(&format!("/user-alice/{folder}/old"), "public").await;
    }
    let (plots, paper) = (alice.link("user-alice", "plots/").await, alice.link("user-alice", "paper/").await);
    let backup = site.back_up().await;
    alice.client.move_to("/user-alice/plots/", "/user-alice/figures/").await.expect(201);
    alice.client.put("/user-alice/plots/private", body("private")).await;
    drop(alice);
    site.rebuild(&backup).await;
    site.findings().await;
    assert!(has(&site.root(), "/user-alice/plots/private", "private").await);
    site.follow("GET", &(plots + "private")).await.expect(404);
    site.follow("GET", &(paper + "old")).await.expect(200);
    assert_eq!(
        site.admin("ListShares", json!({ "owner": "alice" })).await["suspended"][0]["suspended"],
        "recovered"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rebuild_reverts_nothing_that_a_linked_site_knows() {
    let mut lyon = Site::start().await;
    let beijing = Site::start_in(&lyon.world, "beijing", 1, |_| {}).await;
    lyon.link(&beijing).await;
    let alice = User::invite(&lyon, "alice").await;
    alice.client.put("/user-alice/old", "in the backup").await;
    let link = alice.call("CreateLink", json!({ "bucket": "user-alice", "path": "old" })).await;
    let leaked = lyon.admin("CreateKey", json!({ "user": "alice" })).await;
    lyon.admin("ReplicateBucket", json!({ "bucket": "user-alice", "to": ["beijing"] })).await;
    let key = json!({ "access_key": alice.client.key.access_key, "secret_key": alice.client.key.secret_key });
    let there = beijing.client(&key);
    wait_for("beijing has the bucket", async || there.s3("GET", "/user-alice/old").await.status == 200).await;
    let backup = lyon.back_up().await;

    alice.call("RevokeOwnShare", json!({ "id": link["link"]["id"] })).await;
    lyon.admin("DeleteKey", json!({ "access_key": leaked["access_key"] })).await;
    for name in ["deleted", "overwritten", "untouched"] {
        alice.client.put(&format!("/user-alice/{name}"), body(name)).await;
        wait_for("it arrives", async || has(&there, &format!("/user-alice/{name}"), name).await).await;
    }
    there.put("/user-alice/overwritten", body("newer")).await;
    for name in ["old", "deleted"] {
        there.s3("DELETE", &format!("/user-alice/{name}")).await.expect(204);
    }
    drop(alice);
    lyon.rebuild(&backup).await;

    let findings = lyon.findings().await;
    let leaked_line = format!("{}: removed-again access-key", leaked["access_key"].as_str().unwrap());
    for line in [
        "deleted: in-trash removed-elsewhere",
        "old: removed-again object",
        "old: removed-again share",
        &leaked_line,
    ] {
        assert!(findings.iter().any(|finding| finding == line), "{line} is not in {findings:?}");
    }
    lyon.search_again().await;
    let here = lyon.client(&key);
    here.put("/user-alice/last", body("last")).await;
    wait_for("all changes arrive", async || has(&there, "/user-alice/last", "last").await).await;
    for client in [&here, &there] {
        assert_eq!(client.keys("user-alice").await, ["last", "overwritten", "untouched"]);
        assert_eq!(history(client, "user-alice", "overwritten", &["overwritten", "newer"]).await, ["newer"]);
        assert_eq!(history(client, "user-alice", "untouched", &["untouched"]).await, ["untouched"]);
    }
    lyon.client(&leaked).s3("GET", "/").await.expect(403);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rebuilt_site_lists_a_replicated_bucket_completely_or_not_at_all() {
    let mut lyon = Site::start().await;
    let mut beijing = Site::start_in(&lyon.world, "beijing", 1, |_| {}).await;
    lyon.link(&beijing).await;
    lyon.root().create_bucket("local").await;
    lyon.root().create_bucket("runs").await;
    lyon.root().put("/runs/earlier", "in the backup").await;
    lyon.admin("ReplicateBucket", json!({ "bucket": "runs", "to": ["beijing"] })).await;
    let backup = lyon.back_up().await;
    lyon.root().put("/runs/later", "after the backup").await;
    wait_for("it arrives", async || beijing.root().s3("GET", "/runs/later").await.status == 200).await;
    beijing.stop_node(0).await;
    lyon.rebuild(&backup).await;

    let root = lyon.root();
    for path in ["/runs", "/runs?list-type=2", "/runs?versions", "/runs/later"] {
        root.s3("GET", path).await.expect(503);
    }
    for path in ["/local", "/runs/earlier"] {
        root.s3("GET", path).await.expect(200);
    }
    beijing.start_node(0).await;
    wait_for("the bucket is recovered", async || root.s3("GET", "/runs").await.status == 200).await;
    assert_eq!(root.keys("runs").await, ["earlier", "later"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn found_versions_keep_their_place_however_often_the_search_runs() {
    let mut site = Site::start().await;
    let root = site.root();
    root.create_bucket("plain").await;
    root.s3("PUT", "/locked").header("x-amz-bucket-object-lock-enabled", "true").await.expect(200);
    root.put("/locked/ledger", body("first")).await;
    let gate = close_gate(&site).await;
    let backup = site.back_up().await;

    let put = root.s3("PUT", "/locked/ledger").header("x-amz-object-lock-mode", "COMPLIANCE");
    let put = put.header("x-amz-object-lock-retain-until-date", "2099-01-01T00:00:00Z");
    put.header("content-md5", &md5(&body("second"))).body(body("second")).await.expect(200);
    root.put("/locked/ledger", body("third")).await;
    for name in ["deleted", "overwritten", "untouched"] {
        root.put(&format!("/plain/{name}"), body(name)).await;
    }
    let upload = root.s3("POST", "/plain/parts?uploads").await.expect(200).elements("UploadId").remove(0);
    root.put(&format!("/plain/parts?partNumber=2&uploadId={upload}"), body("part")).await;
    root.create_bucket("newer").await;
    root.put("/newer/homeless", body("homeless")).await;
    drop(root);
    site.rebuild(&backup).await;

    let root = site.root();
    root.put("/locked/ledger", body("fourth")).await;
    root.put("/plain/overwritten", "small and newer").await;
    root.s3("DELETE", "/plain/deleted").await.expect(204);
    let too_early = site.try_admin("EndHold", json!({ "since_ms": site.hold().await["since_ms"] })).await;
    assert!(too_early.status >= 400 && too_early.text().contains("search"), "{too_early:?}");
    gate.serve(&site.world, "gate.test");

    for _ in 0..2 {
        let mut findings = site.findings().await;
        findings.sort();
        let expected = [
            "deleted: in-trash superseded",
            "homeless: lost-and-found no-bucket",
            "ledger: recovered older",
            "ledger: recovered older",
            "overwritten: in-trash superseded",
            "parts: lost-and-found unverified",
            "untouched: recovered current",
        ];
        assert_eq!(findings, expected);
        let names = ["fourth", "third", "second", "first"];
        assert_eq!(history(&root, "locked", "ledger", &names).await, names);
        assert_eq!(root.keys("plain").await, ["overwritten", "untouched"]);
        assert_eq!(root.get("/plain/overwritten").await, b"small and newer");
        assert!(has(&root, "/plain/untouched", "untouched").await);
        site.search_again().await;
    }
    let locked = &root.s3("GET", "/locked?versions").await.elements("VersionId")[2];
    root.s3("DELETE", &format!("/locked/ledger?versionId={locked}")).await.expect(403);
    site.undelete("plain").await;
    assert!(has(&root, "/plain/deleted", "deleted").await);
}

#[tokio::test(flavor = "multi_thread")]
async fn uploads_that_began_before_the_backup_are_recovered_in_their_order() {
    let mut site = Site::start().await;
    let root = site.root();
    root.create_bucket("plain").await;
    root.create_bucket("versioned").await;
    root.enable_versioning("versioned").await;
    let mut uploads = Vec::new();
    for name in ["first", "second"] {
        for path in ["/plain/key", "/versioned/key"] {
            uploads.push(root.s3("PUT", path).body(body(name)).begin().await);
        }
        // The next uploads, and the last change of the backup, get later dates.
        let begun_ms = SystemClock.now_ms();
        wait_for("the clock advances", async || SystemClock.now_ms() > begun_ms + 1).await;
        root.put("/plain/other", name).await;
    }
    let backup = site.back_up().await;
    for upload in uploads {
        upload.await.expect(200);
    }
    drop(root);
    site.rebuild(&backup).await;

    let mut findings = site.findings().await;
    assert_eq!(findings.pop().unwrap(), "key: lost-and-found overwritten");
    assert_eq!(findings, ["key: recovered current"; 4]);
    let (root, names) = (site.root(), ["second", "first"]);
    assert!(has(&root, "/plain/key", "second").await);
    assert_eq!(history(&root, "versioned", "key", &names).await, names);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_multipart_upload_that_was_completed_after_the_backup_is_reported() {
    let mut site = Site::start().await;
    let root = site.root();
    root.create_bucket("runs").await;
    let create = async |root: &Client, key: &str| {
        root.s3("POST", &format!("/runs/{key}?uploads")).await.expect(200).elements("UploadId").remove(0)
    };
    // The uploads without parts fill the first page of the search.
    for _ in 0..100 {
        create(&root, "empty").await;
    }
    let upload = create(&root, "whole").await;
    let part =
        root.s3("PUT", &format!("/runs/whole?partNumber=1&uploadId={upload}")).body(body("part")).await;
    let part = format!("<Part><PartNumber>1</PartNumber><ETag>{}</ETag></Part>", part.header("etag"));
    let list = format!("<CompleteMultipartUpload>{part}</CompleteMultipartUpload>");
    let backup = site.back_up().await;
    let complete = format!("/runs/whole?uploadId={upload}");
    root.s3("POST", &complete).body(&list).await.expect(200);
    drop(root);
    site.rebuild(&backup).await;
    assert_eq!(site.findings().await, ["whole: lost-and-found unverified"]);
    let root = site.root();
    let newer = create(&root, "newer").await;
    root.put(&format!("/runs/newer?partNumber=1&uploadId={newer}"), body("part")).await;
    site.search_again().await;
    let findings = site.admin("ListFindings", json!({})).await;
    let [finding] = &findings["findings"].as_array().unwrap()[..] else { panic!("{findings}") };
    assert!(has(&root, &format!("/{}", finding["location"].as_str().unwrap()), "part").await);
}

#[tokio::test(flavor = "multi_thread")]
async fn archived_objects_are_recovered_on_their_back_end_also_if_the_backup_lacks_it() {
    let (mut site, store) = (Site::start().await, OtherStore::default());
    site.set("storage.gc_grace_s", 0).await;
    site.root().create_bucket("runs").await;
    site.root().put("/runs/known", body("known").repeat(2)).await;
    let backup = site.back_up().await;
    store.serve(&site.world, "store.test");
    let address = json!({ "s3_url": "http://store.test/old", "access_key": "key", "secret_key": "secret" });
    let add = json!({ "name": "archive", "address": address });
    site.admin("AddBackend", add.clone()).await;
    site.admin("SetClass", json!({ "class": "STANDARD", "backend": "archive" })).await;
    site.root().put("/runs/newer", body("newer").repeat(2)).await;
    let blobs = || store.contents().keys.keys().filter(|name| is_blob(name)).count();
    wait_for("the objects have left the drives", async || blobs() == 2 && site.shard_files() == 0).await;

    site.rebuild(&backup).await;
    assert_eq!(site.findings().await, [""; 0]);
    for job in ["move", "repair"] {
        site.admin("PauseWork", json!({ "name": job })).await;
    }
    site.admin("AddBackend", add).await;
    wait_for("the back end is searched", async || site.findings().await == ["newer: recovered current"])
        .await;
    for name in ["known", "newer"] {
        assert!(site.root().get(&format!("/runs/{name}")).await == body(name).repeat(2));
    }
    assert_eq!((blobs(), site.shard_files()), (2, 0));
}

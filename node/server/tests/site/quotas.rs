//! Quotas and rate limits hold for parts, drop boxes, other sites and WebDAV.

use serde_json::json;

use crate::harness::{Site, User, wait_for};

#[tokio::test(flavor = "multi_thread")]
async fn small_parts_count_as_objects_and_large_ones_do_not() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    site.set_quota("user", Some("alice"), json!({ "objects": 3 })).await;
    let id = alice.client.s3("POST", "/user-alice/file?uploads").await.elements("UploadId").concat();
    let part =
        |number| alice.client.s3("PUT", &format!("/user-alice/file?uploadId={id}&partNumber={number}"));

    for number in [1, 2, 3, 3] {
        part(number).await.expect(200);
    }
    part(4).await.expect_error(403, "QuotaExceeded");
    part(4).body(vec![0; 5 << 20]).await.expect(200);

    let recount = site.admin("RecountBucket", json!({ "bucket": "user-alice" })).await;
    assert_eq!(
        (&recount["counter"], &recount["recount"]["uploads"]["objects"]),
        (&recount["recount"], &json!(3))
    );
    alice.client.delete(&format!("/user-alice/file?uploadId={id}")).await;
    assert_eq!(
        site.admin("RecountBucket", json!({ "bucket": "user-alice" })).await["counter"]["total"]["objects"],
        0
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_drop_box_does_not_lift_the_default_quota_of_buckets() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    site.set_quota("bucket", None, json!({ "bytes": 1000, "objects": 1 })).await;

    let refusal = alice.try_call("CreateDropBox", json!({ "bucket": "inbox", "bytes": 1001 })).await;
    assert!(refusal.expect(400).text().contains("at most 1.00 kB"));

    alice.call("CreateDropBox", json!({ "bucket": "inbox", "bytes": 1000 })).await;
    alice.client.put("/inbox/first", "").await;
    alice.client.s3("PUT", "/inbox/second").await.expect_error(403, "QuotaExceeded");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_quota_of_a_user_covers_her_writes_at_another_site() {
    let lyon = Site::start().await;
    let beijing = Site::start_in(&lyon.world, "beijing", 1, |_| {}).await;
    lyon.link(&beijing).await;
    let alice = User::invite(&lyon, "alice").await;
    lyon.set_quota("user", Some("alice"), json!({ "bytes": 10_000 })).await;
    alice.client.create_bucket("local").await;
    alice.client.put("/local/file", [0; 6000]).await;
    lyon.admin("ReplicateBucket", json!({ "bucket": "user-alice", "to": ["beijing"] })).await;
    let there = beijing.client_like(&alice.client);
    let available = async || {
        let response = there.dav("PROPFIND", "/user-alice/").header("depth", "0").body(SPACE).await;
        if response.status == 207 {
            response.elements("quota-available-bytes").concat()
        } else {
            String::new()
        }
    };
    wait_for("beijing knows the quota", async || available().await == "4000").await;

    wait_for("beijing takes writes", async || {
        there.s3("PUT", "/user-alice/a").body([0; 4000]).await.status == 200
    })
    .await;
    let refusal = there.s3("PUT", "/user-alice/b").body("x").await;
    assert!(refusal.expect(403).text().contains("of the user alice at the site lyon"), "{refusal:?}");

    alice.client.delete("/local/file").await;
    wait_for("beijing knows of the free space", async || available().await == "6000").await;
    let mut statuses = Vec::new();
    for _ in 0..9 {
        statuses.push(there.s3("PUT", "/user-alice/a").body([0; 4000]).await.status);
    }
    assert_eq!(
        statuses[5..],
        [200, 403, 403, 403],
        "the trash of both buckets counts towards the ceiling there"
    );
    lyon.admin("SetQuota", json!({ "kind": "user", "name": "alice", "set": {}, "unlimited": ["bytes"] }))
        .await;
    wait_for("beijing knows that the quota is lifted", async || {
        there.s3("PUT", "/user-alice/b").await.status == 200
    })
    .await;
}

const SPACE: &str = r#"<propfind xmlns="DAV:"><prop><quota-available-bytes/></prop></propfind>"#;

#[tokio::test(flavor = "multi_thread")]
async fn the_steps_of_a_folder_operation_wait_for_the_rate_limit() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    for number in 0..12 {
        alice.client.put(&format!("/user-alice/folder/{number}"), "").await;
    }
    site.set_quota("user", Some("alice"), json!({ "requests_per_s": 4 })).await;
    wait_for("the limit delays requests", async || {
        alice.client.keys("user-alice").await;
        site.delayed_requests().await > 0
    })
    .await;
    let before = site.delayed_requests().await;

    alice.client.dav("DELETE", "/user-alice/folder/").await.expect(204);

    assert!(site.delayed_requests().await > before + 1);
}

//! S3 requests, from the signature down to the drives.

use serde_json::json;

use crate::harness::{Site, World, noise, wait_for};

#[tokio::test(flavor = "multi_thread")]
async fn an_object_is_read_through_every_node_and_after_the_loss_of_one() {
    let mut site = Site::start_in(&World::default(), "lyon", 3, |_| {}).await;
    let body = noise("run", 1_500_000);
    site.root().create_bucket("runs").await;
    site.root().put("/runs/a", &body).await;
    for node in 0..3 {
        assert!(site.root_at(node).get("/runs/a").await == body, "through node {node}");
    }
    site.stop_node(0).await;
    wait_for("a node leads", async || site.root().s3("HEAD", "/runs/a").await.status == 200).await;
    let range = site.root().s3("GET", "/runs/a").header("range", "bytes=1000000-").await;
    assert!(range.expect(206).bytes() == &body[1_000_000..]);
}

#[tokio::test(flavor = "multi_thread")]
async fn versions_and_delete_markers_survive_a_restart() {
    let mut site = Site::start().await;
    site.root().create_bucket("runs").await;
    site.root().enable_versioning("runs").await;
    let body = noise("first", 100_000);
    let first = site.root().s3("PUT", "/runs/a").body(&body).await;
    site.root().s3("DELETE", "/runs/a").await.expect(204);

    site.stop_node(0).await;
    site.start_node(0).await;
    site.root().s3("GET", "/runs/a").await.expect_error(404, "NoSuchKey");
    let version = first.expect(200).header("x-amz-version-id");
    assert!(site.root().get(&format!("/runs/a?versionId={version}")).await == body);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_owner_with_the_right_secret_reads_an_object() {
    let site = Site::start().await;
    let mut alice = site.client(&site.admin("CreateUser", json!({ "name": "alice" })).await);
    let bob = site.client(&site.admin("CreateUser", json!({ "name": "bob" })).await);
    alice.create_bucket("runs").await;
    alice.put("/runs/a", "private").await;
    assert_eq!(alice.get("/runs/a").await, b"private");

    bob.s3("GET", "/runs/a").await.expect_error(403, "AccessDenied");
    bob.anonymous("GET", "/runs/a").await.expect_error(403, "AccessDenied");
    alice.key.secret_key = bob.key.secret_key;
    alice.s3("GET", "/runs/a").await.expect_error(403, "SignatureDoesNotMatch");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_options_of_current_sdks_that_would_have_no_effect_are_refused() {
    let site = Site::start().await;
    let root = site.root();
    let create = |namespace| {
        root.s3("PUT", "/runs")
            .header("x-amz-bucket-namespace", namespace)
            .header("x-amz-bucket-object-lock-enabled", "true")
    };
    create("account-regional").await.expect_error(501, "NotImplemented");
    create("global").await.expect(200);

    let upload = root.s3("POST", "/runs/a?uploads").await.elements("UploadId").remove(0);
    let part = root.s3("PUT", &format!("/runs/a?partNumber=1&uploadId={upload}")).body("data").await;
    let part = format!("<Part><PartNumber>1</PartNumber><ETag>{}</ETag></Part>", part.header("etag"));
    let list = format!("<CompleteMultipartUpload>{part}</CompleteMultipartUpload>");
    let complete = || root.s3("POST", &format!("/runs/a?uploadId={upload}")).body(&list);
    for name in ["sha512", "md5", "xxhash64", "xxhash3", "xxhash128"] {
        complete()
            .header(&format!("x-amz-checksum-{name}"), "AAAA")
            .await
            .expect_error(400, "InvalidRequest");
    }
    complete().await.expect(200);

    let default = "<ObjectLockConfiguration><Rule><DefaultRetention><DefaultEventHold/></DefaultRetention></Rule></ObjectLockConfiguration>";
    let retention = "<Retention><EventHold>ON</EventHold></Retention>";
    for (path, body) in [("/runs?object-lock", default), ("/runs/a?retention", retention)] {
        root.s3("PUT", path).body(body).checked().await.expect_error(501, "NotImplemented");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_policy_can_demand_a_condition_of_every_write_that_creates_an_object() {
    let site = Site::start().await;
    let alice = crate::harness::User::invite(&site, "alice").await.client;
    let condition =
        json!({ "Null": { "s3:if-none-match": "true" }, "Bool": { "s3:ObjectCreationOperation": "true" } });
    alice
        .deny("user-alice", json!({ "Action": "s3:PutObject", "Resource": "{}/*", "Condition": condition }))
        .await;
    alice.s3("PUT", "/user-alice/a").await.expect(403);
    alice.s3("PUT", "/user-alice/a").header("if-none-match", "*").await.expect(200);
    alice.move_to("/user-alice/a", "/user-alice/b").await.expect(403);

    let upload = alice.s3("POST", "/user-alice/b?uploads").await.expect(200).elements("UploadId").remove(0);
    let part = format!("/user-alice/b?partNumber=1&uploadId={upload}");
    alice.s3("PUT", &part).body("data").await.expect(200);
    alice.dav("MOVE", &part.replace("/b?", "/a?")).header("destination", "/user-alice/b").await.expect(403);
    alice.s3("POST", &format!("/user-alice/b?uploadId={upload}")).await.expect(403);
}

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

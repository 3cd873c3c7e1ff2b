//! Imports of a bucket from the S3 endpoint of another site.

use serde_json::{Value, json};

use crate::harness::{Site, noise, wait_for};

fn import_request(source: &Site) -> Value {
    let key = source.root().key;
    json!({ "bucket": "runs", "from": source.s3_url(), "access_key": key.access_key, "secret_key": key.secret_key })
}

/// Runs a pass to its end, and returns its counters.
async fn run_pass(site: &Site, source: &Site) -> Value {
    site.admin("StartImport", import_request(source)).await;
    let report = async || site.admin("GetImport", json!({ "bucket": "runs" })).await;
    wait_for("the pass ends", async || report().await["import"]["state"] == "copied").await;
    let report = report().await;
    assert_eq!(report["problems"], json!([]));
    report["import"].clone()
}

/// The key, ETag and date of every version, in the order of the listing.
async fn history(site: &Site) -> [Vec<String>; 3] {
    let listing = site.root().s3("GET", "/runs?versions").await;
    ["Key", "ETag", "LastModified"].map(|name| listing.expect(200).elements(name))
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_copies_the_history_and_takes_writes_only_once_it_is_finished() {
    let site = Site::start().await;
    let source = Site::start_in(&site.world, "old", 1, |_| {}).await;
    let body = noise("second", 200_000);
    source.root().create_bucket("runs").await;
    source.root().enable_versioning("runs").await;
    source.root().put("/runs/a", "first").await;
    source.root().put("/runs/a", &body).await;
    source.root().put("/runs/b", "deleted").await;
    source.root().s3("DELETE", "/runs/b").await.expect(204);

    assert_eq!(run_pass(&site, &source).await["copied"], 4);
    assert_eq!(history(&site).await, history(&source).await);
    assert!(site.root().get("/runs/a").await == body);
    site.root().s3("PUT", "/runs/c").await.expect_error(403, "AccessDenied");

    source.root().put("/runs/late", "written during the import").await;
    let second = run_pass(&site, &source).await;
    assert_eq!(second["copied"], 1);
    site.admin("FinishImport", json!({ "bucket": "runs", "pass": second["pass"] })).await;
    site.root().put("/runs/c", "new").await;
    assert_eq!(site.root().keys("runs").await, ["a", "c", "late"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_with_a_wrong_secret_names_the_cause_and_creates_no_bucket() {
    let site = Site::start().await;
    let source = Site::start_in(&site.world, "old", 1, |_| {}).await;
    source.root().create_bucket("runs").await;
    let mut request = import_request(&source);
    request["secret_key"] = "wrong".into();

    let refused = site.try_admin("StartImport", request).await;
    assert!(refused.status >= 400 && refused.text().contains("SignatureDoesNotMatch"), "{refused:?}");
    site.root().s3("GET", "/runs").await.expect_error(404, "NoSuchBucket");
}

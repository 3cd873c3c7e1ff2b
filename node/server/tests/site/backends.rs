//! Storage classes on back ends: a directory, and the S3 endpoint of another site.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use crate::harness::{Site, noise, wait_for};

/// Stores an object of the class GLACIER, and waits until it has moved to a new back end. Returns its bytes.
async fn archive(site: &Site, address: Value) -> Vec<u8> {
    let body = noise("cold", 300_000);
    site.root().create_bucket("runs").await;
    site.root().s3("PUT", "/runs/a").header("x-amz-storage-class", "GLACIER").body(&body).await.expect(200);
    site.admin("AddBackend", json!({ "name": "archive", "address": address })).await;
    site.admin("SetClass", json!({ "class": "GLACIER", "backend": "archive" })).await;
    wait_for("the object has moved", async || {
        site.admin("ListBackends", json!({})).await["backends"][0]["blobs"] == 1
            && site.admin("GetPlacement", json!({})).await["moves"]["settled"] == true
    })
    .await;
    body
}

fn s3_address(store: &Site, bucket: &str) -> Value {
    let key = store.root().key;
    let url = format!("{}/{bucket}", store.s3_url());
    json!({ "s3_url": url, "access_key": key.access_key, "secret_key": key.secret_key })
}

fn contents_below(path: &Path) -> Vec<Vec<u8>> {
    match fs::read_dir(path) {
        Ok(entries) => entries.flat_map(|entry| contents_below(&entry.unwrap().path())).collect(),
        Err(_) => vec![fs::read(path).unwrap()],
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_directory_holds_an_object_encrypted_and_is_removed_only_after_a_drain() {
    let site = Site::start().await;
    let directory = site.dir().join("lustre");
    fs::create_dir(&directory).unwrap();
    let body = archive(&site, json!({ "directory": directory })).await;

    assert!(site.root().get("/runs/a").await == body);
    let blob = contents_below(&directory).into_iter().max_by_key(Vec::len).unwrap();
    assert!(blob.len() >= body.len());
    assert!(!blob.windows(32).any(|window| window == &body[..32]));

    site.try_admin("RemoveBackend", json!({ "name": "archive" })).await.expect(409);
    site.admin("DrainBackend", json!({ "name": "archive" })).await;
    let is_back = async || site.admin("GetPlacement", json!({})).await["moves"]["settled"] == true;
    wait_for("the object is on the drives again", is_back).await;
    fs::remove_dir_all(&directory).unwrap();
    assert!(site.root().get("/runs/a").await == body);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_object_on_an_unreachable_s3_back_end_is_unavailable_but_not_missing() {
    let site = Site::start().await;
    let store = Site::start_in(&site.world, "store", 1, |_| {}).await;
    store.root().create_bucket("blobs").await;
    let body = archive(&site, s3_address(&store, "blobs")).await;
    assert!(site.root().get("/runs/a").await == body);

    site.world.remove_host(&store.host());
    site.root().s3("GET", "/runs/a").await.expect(503);
    site.root().s3("HEAD", "/runs/a").await.expect(200);

    store.serve_to_world();
    wait_for("the back end is back", async || site.root().s3("GET", "/runs/a").await.status == 200).await;
    assert!(site.root().get("/runs/a").await == body);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bucket_with_versioning_is_refused_as_a_back_end() {
    let site = Site::start().await;
    let store = Site::start_in(&site.world, "store", 1, |_| {}).await;
    store.root().create_bucket("blobs").await;
    store.root().enable_versioning("blobs").await;

    let refused = site
        .try_admin("AddBackend", json!({ "name": "archive", "address": s3_address(&store, "blobs") }))
        .await;
    assert!(refused.status >= 400 && refused.text().contains("version"), "{refused:?}");
    assert_eq!(site.admin("ListBackends", json!({})).await["backends"], json!([]));
}

//! Renames that meet lifecycle rules, imports and rebuilds.

use serde_json::json;

use crate::harness::{Client, Site, World, noise, wait_for};

fn body(name: &str) -> Vec<u8> {
    noise(name, 140_000)
}

async fn put_encrypted(client: &Client, path: &str, name: &str) {
    let upload = client.s3("PUT", path).header("x-amz-server-side-encryption", "AES256");
    upload.body(body(name)).await.expect(200);
}

async fn has(client: &Client, path: &str, name: &str) -> bool {
    let response = client.s3("GET", path).await;
    response.status == 200 && response.bytes() == body(name)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_lifecycle_rules_of_the_new_name_apply() {
    let site = Site::start_in(&World::default(), "lyon", 1, |settings| settings.lifecycle.day_s = 1).await;
    let root = site.root();
    root.create_bucket("runs").await;
    root.put("/runs/tmp/wanted/file", body("wanted")).await;
    root.put("/runs/kept/unwanted/file", body("unwanted")).await;
    root.move_to("/runs/tmp/wanted/", "/runs/kept/wanted/").await.expect(201);
    root.move_to("/runs/kept/unwanted/", "/runs/tmp/unwanted/").await.expect(201);

    let rules = "<LifecycleConfiguration><Rule><ID>tmp</ID><Status>Enabled</Status><Filter><Prefix>tmp/</Prefix>\
                 </Filter><Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>";
    root.s3("PUT", "/runs?lifecycle").body(rules).await.expect(200);

    wait_for("only one file has expired", async || root.keys("runs").await == ["kept/wanted/file"]).await;
    assert!(has(&root, "/runs/kept/wanted/file", "wanted").await);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_imported_bucket_takes_renames_only_once_the_import_is_finished() {
    let site = Site::start().await;
    let source = Site::start_in(&site.world, "old", 1, |_| {}).await;
    source.root().create_bucket("runs").await;
    source.root().put("/runs/old/file", body("imported")).await;
    let (root, key) = (site.root(), source.root().key);
    let request = json!({
        "bucket": "runs", "from": source.s3_url(), "access_key": key.access_key, "secret_key": key.secret_key,
    });
    site.admin("StartImport", request).await;
    let import = async || site.admin("GetImport", json!({ "bucket": "runs" })).await["import"].clone();
    wait_for("the pass ends", async || import().await["state"] == "copied").await;

    root.move_to("/runs/old/", "/runs/new/").await.expect(403);
    root.move_to("/runs/old/file", "/runs/file").await.expect(403);
    assert_eq!(root.keys("runs").await, ["old/file"]);

    site.admin("FinishImport", json!({ "bucket": "runs", "pass": import().await["pass"] })).await;
    root.move_to("/runs/old/", "/runs/new/").await.expect(201);
    assert!(has(&root, "/runs/new/file", "imported").await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rebuild_forgets_later_renames_and_keeps_their_data() {
    let mut site = Site::start().await;
    let root = site.root();
    root.create_bucket("runs").await;
    put_encrypted(&root, "/runs/a/known", "known").await;
    root.move_to("/runs/a/", "/runs/b/").await.expect(201);
    let backup = site.back_up().await;
    put_encrypted(&root, "/runs/b/later", "later").await;
    root.move_to("/runs/b/", "/runs/c/").await.expect(201);
    drop(root);

    site.rebuild(&backup).await;
    site.findings().await;

    let root = site.root();
    assert_eq!(root.keys("runs").await, ["b/known", "b/later"]);
    assert!(has(&root, "/runs/b/known", "known").await && has(&root, "/runs/b/later", "later").await);
}

/// The other site knows the new name, and only the shards of the rebuilt site hold the data, under the old name.
#[tokio::test(flavor = "multi_thread")]
async fn a_rebuild_keeps_a_renamed_file_whose_data_has_not_reached_the_other_site() {
    let mut lyon = Site::start().await;
    let beijing = Site::start_in(&lyon.world, "beijing", 1, |_| {}).await;
    lyon.link(&beijing).await;
    let (here, there) = (lyon.root(), beijing.root());
    here.create_bucket("runs").await;
    lyon.admin("ReplicateBucket", json!({ "bucket": "runs", "to": ["beijing"] })).await;
    beijing.pause("site-bytes").await;
    put_encrypted(&here, "/runs/old/known", "known").await;
    let backup = lyon.back_up().await;
    put_encrypted(&here, "/runs/old/later", "later").await;
    here.move_to("/runs/old/", "/runs/new/").await.expect(201);
    wait_for("the other site knows the new names", async || {
        there.s3("GET", "/runs").await.elements("Key") == ["new/known", "new/later"]
    })
    .await;
    drop(here);

    lyon.rebuild(&backup).await;
    let findings = lyon.findings().await;
    beijing.admin("ResumeWork", json!({ "name": "site-bytes" })).await;

    assert!(!findings.iter().any(|finding| finding.contains("in-trash")), "{findings:?}");
    for client in [&lyon.root(), &there] {
        for name in ["known", "later"] {
            wait_for(name, async || has(client, &format!("/runs/new/{name}"), name).await).await;
        }
        assert_eq!(client.keys("runs").await, ["new/known", "new/later"]);
    }
}

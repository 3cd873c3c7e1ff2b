//! The status of a file tells which sites can read it, and a site fetches what it has lost from its peer.

use serde_json::{Value, json};

use crate::harness::{Client, Site, noise, wait_for};
use crate::share_bounds::two_sites;

async fn status(client: &Client, path: &str) -> [String; 2] {
    let response = client.s3("HEAD", path).await;
    ["x-amz-replication-status", "x-mucura-stored-at"].map(|name| response.header(name).to_owned())
}

async fn locate(site: &Site, path: &str) -> Value {
    site.admin("LocateFiles", json!({ "bucket": "user-alice", "path": path })).await["files"].clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_is_complete_although_an_earlier_upload_has_not_arrived() {
    let (lyon, beijing, alice) = two_sites().await;
    let (there, output) = (beijing.client_like(&alice.client), noise("output", 3_000_000));
    tokio::join!(lyon.pause("site-repair"), beijing.pause("site-bytes"));
    alice.client.put("/user-alice/work/output", &output).await;
    // Beijing cannot get this file, however long it tries.
    lyon.destroy_shards(&output);
    alice.client.put("/user-alice/work/thesis", noise("thesis", 50_000)).await;
    alice.client.put("/user-alice/work/note", "inline").await;
    let is_complete =
        async |name: &str| status(&alice.client, &format!("/user-alice/work/{name}")).await[0] == "COMPLETED";
    wait_for("the note is complete", async || is_complete("note").await).await;
    assert_eq!(status(&alice.client, "/user-alice/work/thesis").await, ["PENDING", "lyon"]);
    assert_eq!(status(&there, "/user-alice/work/thesis").await, ["REPLICA", "lyon"]);

    beijing.admin("ResumeWork", json!({ "name": "site-bytes" })).await;

    wait_for("the thesis is complete", async || is_complete("thesis").await).await;
    assert_eq!(status(&there, "/user-alice/work/thesis").await, ["REPLICA", "beijing, lyon"]);
    for site in [&lyon, &beijing] {
        let files = locate(site, "work").await;
        let pending =
            Vec::from_iter(files.as_array().unwrap().iter().map(|it| json!([it["key"], it["pending"]])));
        assert_eq!(
            json!(pending),
            json!([["work/note", []], ["work/output", ["beijing"]], ["work/thesis", []]])
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn either_site_reports_lost_data_reads_it_from_its_peer_and_repairs_it() {
    let (lyon, beijing, alice) = two_sites().await;
    for (name, damaged, intact) in [("beijing", &beijing, &lyon), ("lyon", &lyon, &beijing)] {
        let (data, client) = (noise(name, 3_000_000), damaged.client_like(&alice.client));
        let (first, path) = (format!("/user-alice/{name}-draft"), format!("/user-alice/{name}"));
        alice.client.put(&first, &data).await;
        wait_for("both sites have it", async || status(&alice.client, &first).await[0] == "COMPLETED").await;
        damaged.pause("move").await;
        damaged.destroy_shards(&data);

        assert!(client.get(&first).await == data);
        let is_damaged = async |site, key: &str| locate(site, key).await[0]["damaged_at"] == json!([name]);
        wait_for("the peer knows", async || is_damaged(intact, &format!("{name}-draft")).await).await;
        assert_eq!(alice.client.s3("GET", &first).await.header("x-amz-replication-status"), "PENDING");
        alice.client.move_to(&first, &path).await.expect(201);
        assert_eq!(status(&alice.client, &path).await[0], "PENDING");
        wait_for("the new name is damaged too", async || is_damaged(&beijing, name).await).await;

        damaged.admin("ResumeWork", json!({ "name": "move" })).await;
        wait_for("it is repaired", async || status(&alice.client, &path).await[0] == "COMPLETED").await;
        intact.pause("site-repair").await;
        intact.destroy_shards(&data);
        assert!(client.get(&path).await == data);
        intact.admin("ResumeWork", json!({ "name": "site-repair" })).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_that_both_sites_have_lost_is_kept_and_reported() {
    let (lyon, beijing, alice) = two_sites().await;
    let (data, path) = (noise("lost", 3_000_000), "/user-alice/lost");
    alice.client.put(path, &data).await;
    wait_for("both sites have it", async || status(&alice.client, path).await[0] == "COMPLETED").await;
    [&lyon, &beijing].into_iter().for_each(|site| site.destroy_shards(&data));

    alice.client.s3("GET", path).await.expect_error(503, "ServiceUnavailable");

    let has_none = async || locate(&lyon, "lost").await[0]["damaged_at"] == json!(["lyon", "beijing"]);
    wait_for("both sites report the damage", has_none).await;
    assert_eq!(status(&alice.client, path).await, ["PENDING", ""]);
}

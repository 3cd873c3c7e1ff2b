//! A replica shows only states that its peer has had, and a new home site works as soon as the move returns.

use serde_json::json;

use crate::harness::{Client, Site, User, wait_for};
use crate::share_bounds::{is_paused, two_sites};

/// Writes more than one page of the feed holds.
async fn write_output(client: &Client, folder: &str) {
    for number in 0..100 {
        client.put(&format!("{folder}/{number:03}"), [7; 8000]).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_jobs_last_marker_is_not_shown_before_its_output() {
    let (lyon, beijing, alice) = two_sites().await;
    let there = beijing.client_like(&alice.client);
    for number in 0..9 {
        alice.client.put(&format!("/user-alice/old/{number}"), "old").await;
    }
    wait_for("the old files arrive", async || there.s3("GET", "/user-alice/old/8").await.status == 200).await;
    beijing.pause("sites").await;
    alice.client.put("/user-alice/cube/state", "running").await;
    alice.client.put("/user-alice/cube/lock", "").await;
    write_output(&alice.client, "/user-alice/cube/c").await;
    // The mass deletion stops Beijing in the middle of the backlog.
    alice.client.dav("DELETE", "/user-alice/old/").await.expect(204);
    alice.client.put("/user-alice/cube/c/last", "output").await;
    alice.client.put("/user-alice/cube/state", "complete").await;
    alice.client.delete("/user-alice/cube/lock").await;
    beijing.admin("ResumeWork", json!({ "name": "sites" })).await;
    wait_for("the bucket is paused", async || is_paused(&beijing).await).await;
    let status = async || lyon.admin("GetStatus", json!({})).await.to_string();
    wait_for("lyon's operator sees the pause", async || status().await.contains("Site beijing has paused"))
        .await;

    there.s3("GET", "/user-alice/cube/c/last").await.expect(404);
    for path in ["/cube/state", "/cube/lock", "?prefix=cube/", "?list-type=2", "?versions"] {
        there.s3("GET", &format!("/user-alice{path}")).await.expect_error(503, "ServiceUnavailable");
    }
    assert!(there.dav("PROPFIND", "/user-alice/cube/").header("depth", "1").await.body.is_err());
    for path in ["/plots/mass", "/cube/c/000", "?prefix=plots/", "?delimiter=/"] {
        there.s3("GET", &format!("/user-alice{path}")).await.expect(200);
    }

    beijing.admin("ReleaseBucket", json!({ "bucket": "user-alice" })).await;
    wait_for("the lock is gone", async || there.s3("GET", "/user-alice/cube/lock").await.status == 404).await;
    assert_eq!(there.get("/user-alice/cube/state").await, b"complete");
    assert_eq!(there.keys("user-alice").await, alice.client.keys("user-alice").await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_replica_lists_all_of_a_folder_or_nothing() {
    let (lyon, beijing, alice) = two_sites().await;
    alice.client.create_bucket("runs").await;
    write_output(&alice.client, "/runs/events").await;
    lyon.admin("ReplicateBucket", json!({ "bucket": "runs", "to": ["beijing"] })).await;
    let there = beijing.client_like(&alice.client);
    let listing = async || there.s3("GET", "/runs?prefix=events/").await;
    wait_for("the bucket can be listed", async || listing().await.status == 200).await;
    assert_eq!(listing().await.elements("Key").len(), 100);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_new_home_site_accepts_writes_when_the_move_returns() {
    let (lyon, beijing, alice) = two_sites().await;
    for (from, to, name) in [(&lyon, &beijing, "beijing"), (&beijing, &lyon, "lyon")] {
        from.admin("MoveBucket", json!({ "bucket": "user-alice", "to": name })).await;
        let client = to.client_like(&alice.client);
        client.s3("PUT", &format!("/user-alice/{name}")).header("if-none-match", "*").await.expect(200);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_share_works_at_the_second_site_while_the_third_is_down() {
    let (lyon, mut beijing, alice) = two_sites().await;
    let paris = Site::start_in(&lyon.world, "paris", 1, |_| {}).await;
    lyon.link(&paris).await;
    beijing.link(&paris).await;
    lyon.admin("ReplicateBucket", json!({ "bucket": "user-alice", "to": ["beijing", "paris"] })).await;
    let bob = paris.client_like(&User::invite(&lyon, "bob").await.client);
    let in_beijing = beijing.client_like(&alice.client);
    let wait_until_stored = async |client: &Client, name: &str, sites: &str| {
        wait_for(&format!("{name} is at {sites}"), async || {
            let response = client.s3("HEAD", &format!("/user-alice/plots/{name}")).await;
            sites.split(", ").all(|site| response.header("x-mucura-stored-at").contains(site))
        })
        .await;
    };
    wait_until_stored(&in_beijing, "mass", "beijing, lyon, paris").await;
    // Both sites get Beijing's last change of the bucket, but Lyon gets it after a change that does not concern the bucket.
    lyon.pause("sites").await;
    in_beijing.put("/user-alice/plots/width", "2.5").await;
    wait_until_stored(&in_beijing, "width", "beijing, paris").await;
    paris.pause("sites").await;
    User::invite(&beijing, "chen").await;
    lyon.admin("ResumeWork", json!({ "name": "sites" })).await;
    wait_until_stored(&in_beijing, "width", "beijing, lyon, paris").await;
    alice.client.put("/user-alice/plots/spin", "1").await;
    wait_until_stored(&alice.client, "spin", "beijing, lyon").await;
    beijing.stop_node(0).await;
    paris.admin("ResumeWork", json!({ "name": "sites" })).await;

    alice.share("user-alice", "plots/", "bob", false).await;

    wait_for("the share works", async || bob.s3("GET", "/user-alice/plots/width").await.status == 200).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn nobody_can_take_the_name_of_a_visitors_personal_bucket() {
    let (lyon, beijing, alice) = two_sites().await;
    let visitor = beijing.client_like(&User::invite(&lyon, "bob").await.client);
    wait_for("beijing knows the visitor", async || visitor.s3("GET", "/").await.status == 200).await;
    beijing.client_like(&alice.client).s3("PUT", "/user-bob").await.expect_error(409, "BucketAlreadyExists");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_that_was_saved_and_renamed_at_a_lost_site_falls_back_to_its_previous_version() {
    let (mut lyon, beijing, alice) = two_sites().await;
    let (there, old) = (beijing.client_like(&alice.client), vec![1; 200_000]);
    alice.client.put("/user-alice/draft/thesis", old.clone()).await;
    let status = async || alice.client.s3("HEAD", "/user-alice/draft/thesis").await;
    wait_for("beijing has the data", async || {
        status().await.header("x-amz-replication-status") == "COMPLETED"
    })
    .await;
    beijing.pause("site-bytes").await;
    alice.client.put("/user-alice/draft/thesis", vec![2; 200_001]).await;
    alice.client.move_to("/user-alice/draft/", "/user-alice/final/").await.expect(201);
    wait_for("beijing has the name", async || {
        there.s3("HEAD", "/user-alice/final/thesis").await.status == 200
    })
    .await;
    lyon.stop_node(0).await;
    beijing.admin("ResumeWork", json!({ "name": "site-bytes" })).await;
    beijing.admin("TakeOverSite", json!({ "site": "lyon", "lost": true, "force": true })).await;
    wait_for("the file is back", async || there.s3("HEAD", "/user-alice/draft/thesis").await.status == 200)
        .await;
    assert!(there.get("/user-alice/draft/thesis").await == old);
}

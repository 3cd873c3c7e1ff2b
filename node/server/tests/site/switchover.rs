//! A site hands everything to another one and gets it back, and each knows the buckets of the other.

use serde_json::{Value, json};

use crate::harness::{Site, User, wait_for};
use crate::share_bounds::two_sites;

/// Returns the buckets that have moved.
pub(crate) async fn switch_over(site: &Site, to: &str, failback: bool) -> Vec<Value> {
    let (mut moved, mut place) = (Vec::new(), Value::Null);
    loop {
        let step = site.admin("SwitchOver", json!({ "to": to, "failback": failback, "place": place })).await;
        assert_eq!(step["delayed"], json!([]));
        moved.extend(step["moved"].as_array().unwrap().clone());
        place = step["place"].clone();
        if place.is_null() {
            return moved;
        }
    }
}

async fn suspends(site: &Site, suspended: bool) -> bool {
    site.try_admin("SuspendUser", json!({ "user": "alice", "suspended": suspended })).await.status == 200
}

#[tokio::test(flavor = "multi_thread")]
async fn everybody_works_at_the_other_site_as_soon_as_a_switchover_returns_and_a_failback_undoes_only_that() {
    let (mut lyon, beijing, alice) = two_sites().await;
    User::invite(&lyon, "bob").await;
    beijing.root().create_bucket("lhaaso").await;
    beijing.admin("ReplicateBucket", json!({ "bucket": "lhaaso", "to": ["lyon"] })).await;
    alice.client.create_bucket("archive").await;
    lyon.admin("ReplicateBucket", json!({ "bucket": "archive", "to": ["beijing"], "writes": "home" })).await;
    let plan = lyon.admin("PlanSwitchover", json!({ "to": "beijing" })).await;
    assert_eq!(
        [&plan["buckets"], &plan["unreplicated"], &plan["accounts"]],
        [&json!(["archive", "user-alice"]), &json!(["user-bob"]), &json!(["lyon"])]
    );

    assert_eq!(switch_over(&lyon, "beijing", false).await, ["archive", "user-alice"]);
    assert!(switch_over(&lyon, "beijing", false).await.is_empty());
    assert!(!suspends(&lyon, true).await);
    let there = beijing.client_like(&alice.client);
    drop(alice);
    lyon.stop_node(0).await;
    there.s3("PUT", "/user-alice/lock").header("if-none-match", "*").await.expect(200);
    there.put("/archive/run", "data").await;
    assert!(suspends(&beijing, true).await);
    beijing.try_admin("SwitchOver", json!({ "to": "lyon", "failback": true })).await.expect(409);

    lyon.start_node(0).await;
    let here = lyon.client_like(&there);
    wait_for("lyon has the suspension", async || here.s3("GET", "/archive/run").await.status == 403).await;
    wait_for("beijing reaches lyon", async || {
        beijing.admin("ListSites", json!({})).await["sites"][0]["connected"] != json!([])
    })
    .await;
    assert_eq!(switch_over(&beijing, "lyon", true).await, ["archive", "user-alice"]);
    assert!(!suspends(&beijing, false).await);
    assert!(suspends(&lyon, false).await);
    here.put("/archive/next", "data").await;
    assert_eq!(here.get("/archive/run").await, b"data");
    assert_ne!(there.s3("PUT", "/archive/refused").await.status, 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failback_after_a_takeover_leaves_a_bucket_that_an_operator_has_moved_for_good() {
    let (lyon, beijing, alice) = two_sites().await;
    for bucket in ["moved", "taken"] {
        alice.client.create_bucket(bucket).await;
        lyon.admin("ReplicateBucket", json!({ "bucket": bucket, "to": ["beijing"] })).await;
    }
    lyon.admin("MoveBucket", json!({ "bucket": "moved", "to": "beijing" })).await;
    assert_eq!(
        beijing.admin("TakeOverSite", json!({ "site": "lyon", "force": true })).await["steward"],
        "beijing"
    );
    assert_eq!(
        beijing.admin("PlanSwitchover", json!({ "failback": true })).await["accounts"],
        json!(["lyon"])
    );
    assert_eq!(switch_over(&beijing, "lyon", true).await, ["taken", "user-alice"]);
    assert!(suspends(&lyon, true).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unreplicated_bucket_is_known_at_the_other_site() {
    let (mut lyon, beijing, alice) = two_sites().await;
    let bob = User::invite(&beijing, "bob").await;
    let visitor = lyon.client_like(&bob.client);
    wait_for("lyon knows bob", async || visitor.s3("GET", "/").await.status == 200).await;
    visitor.create_bucket("visit").await;
    alice.client.create_bucket("notes").await;
    alice.share("notes", "plots/", "bob", false).await;
    let received = async || bob.call("ListOwnShares", json!({})).await["received"][0].clone();
    wait_for("beijing lists the share", async || received().await["site"] == "lyon").await;

    let missing = bob.client.s3("GET", "/notes/plots/mass").await;
    assert!(missing.elements("Message")[0].contains("at the site lyon"));
    assert!(
        !beijing.visit("GET", &format!("{}/notes/x", beijing.s3_url())).await.elements("Message")[0]
            .contains("lyon")
    );
    bob.client.s3("PUT", "/notes").await.expect_error(409, "BucketAlreadyExists");
    bob.client.s3("PUT", "/visit").await.expect_error(409, "BucketAlreadyOwnedByYou");

    let leave = json!({ "user": "bob", "to": "alice" });
    assert_eq!(beijing.admin("HandOverUser", leave.clone()).await["elsewhere"], json!(["visit at lyon"]));
    beijing.try_admin("DeleteUser", json!({ "user": "bob" })).await.expect(409);
    wait_for("lyon can hand over", async || {
        lyon.try_admin("HandOverUser", leave.clone()).await.status == 200
    })
    .await;
    wait_for("bob can be deleted", async || {
        beijing.try_admin("DeleteUser", json!({ "user": "bob" })).await.status == 200
    })
    .await;

    lyon.stop_node(0).await;
    beijing.admin("TakeOverSite", json!({ "site": "lyon", "lost": true, "force": true })).await;
    let lost = ["notes", "visit"].map(|bucket| json!({ "bucket": bucket, "owner": "alice", "site": "lyon" }));
    assert_eq!(beijing.admin("ListLosses", json!({})).await["buckets"], json!(lost));
    beijing.client_like(&alice.client).create_bucket("notes").await;
}

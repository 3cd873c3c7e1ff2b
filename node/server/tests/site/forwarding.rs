//! A request that needs the home site is forwarded to it, and its client reads its own write.

use futures_util::future::join_all;
use serde_json::{Value, json};

use crate::harness::{Client, Request, User, noise, wait_for};
use crate::share_bounds::two_sites;

fn create(client: &Client, key: &str) -> Request {
    client.s3("PUT", &format!("/user-alice/{key}")).header("if-none-match", "*")
}

#[tokio::test(flavor = "multi_thread")]
async fn one_of_fifty_clients_at_two_sites_creates_a_key_and_all_read_its_write() {
    let (lyon, beijing, alice) = two_sites().await;
    let clients = [&lyon, &beijing].map(|site| site.client_like(&alice.client));
    let race = (0..50).map(async |number| {
        let client = &clients[number % 2];
        let status = create(client, "lock").body(number.to_string()).await.status;
        (number, status, client.get("/user-alice/lock").await)
    });
    let outcomes = join_all(race).await;
    let winners: Vec<_> = outcomes.iter().filter(|(_, status, _)| *status == 200).collect();
    assert_eq!(winners.len(), 1, "{outcomes:?}");
    for (_, status, read) in &outcomes {
        assert!(
            [200, 409, 412].contains(status) && *read == winners[0].0.to_string().as_bytes(),
            "{outcomes:?}"
        );
    }
    for (first, second, key) in [(0, 1, "of-lyon"), (1, 0, "of%20beijing%2B%25//x")] {
        create(&clients[first], key).body(key).await.expect(200);
        assert_eq!(clients[first].get(&format!("/user-alice/{key}")).await, key.as_bytes());
        create(&clients[second], key).await.expect_error(412, "PreconditionFailed");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_condition_sees_what_its_client_has_just_written_at_its_own_site() {
    let (_lyon, beijing, alice) = two_sites().await;
    let (there, large) = (beijing.client_like(&alice.client), noise("state", 3 << 20));
    let etag = async |key: &str| {
        there.s3("PUT", &format!("/user-alice/{key}")).body(key).await.expect(200).header("etag").to_owned()
    };
    there
        .s3("PUT", "/user-alice/state")
        .header("if-match", &etag("state").await)
        .body(&large)
        .await
        .expect(200);
    assert_eq!(there.get("/user-alice/state").await, large);

    there.s3("DELETE", "/user-alice/lock").header("if-match", &etag("lock").await).await.expect(204);
    there.s3("HEAD", "/user-alice/lock").await.expect(404);

    etag("source").await;
    create(&there, "copy").header("x-amz-copy-source", "user-alice/source").await.expect(200);
    create(&there, "moved?renameObject").header("x-amz-rename-source", "/user-alice/copy").await.expect(200);
    there.dav("PUT", "/user-alice/drive").header("if-none-match", "*").body("drive").await.expect(201);
    assert_eq!(there.keys("user-alice").await, ["drive", "moved", "plots/mass", "source", "state"]);

    let wrong_md5 = create(&there, "damaged").header("content-md5", "1B2M2Y8AsgTpgAmY7PhCfg==").body("x");
    wrong_md5.await.expect_error(400, "BadDigest");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_home_site_applies_its_own_bans_and_quotas_and_the_limits_of_the_key() {
    let (lyon, beijing, alice) = two_sites().await;
    let scope = json!([{ "bucket": "user-alice", "prefix": "out/", "read": true, "write": true }]);
    let job = beijing.client(&alice.call("CreateOwnKey", json!({ "name": "job", "scope": scope })).await);
    wait_for("the key works", async || create(&job, "out/a").await.status == 200).await;
    create(&job, "beside").await.expect_error(403, "AccessDenied");

    lyon.set_quota("bucket", Some("user-alice"), json!({ "bytes": 100 })).await;
    create(&job, "out/large").body([0; 200]).await.expect_error(403, "QuotaExceeded");
    lyon.admin("BanUser", json!({ "user": "alice", "banned": true })).await;
    create(&job, "out/b").await.expect_error(403, "AccessDenied");
    job.put("/user-alice/out/b", "").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn both_sites_audit_a_forwarded_request_under_one_id() {
    let (lyon, beijing, alice) = two_sites().await;
    let response = beijing.client_like(&alice.client).s3("DELETE", "/user-alice?policy").await;
    let id = response.expect(204).header("x-amz-request-id");
    for (site, forwarded_by) in [(&lyon, json!("beijing")), (&beijing, Value::Null)] {
        let entry = || {
            let log = std::fs::read_to_string(site.dir().join("node1/audit/requests.jsonl")).ok()?;
            serde_json::from_str::<Value>(log.lines().find(|line| line.contains(id))?).ok()
        };
        wait_for("the request is logged", async || entry().is_some()).await;
        let entry = entry().unwrap();
        assert_eq!((&entry["user"], &entry["forwarded_by"]), (&json!("alice"), &forwarded_by));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn root_customer_keys_and_objects_of_a_bucket_with_one_writing_site_are_not_forwarded() {
    let (lyon, beijing, alice) = two_sites().await;
    let there = beijing.client_like(&alice.client);
    create(&beijing.root(), "of-root").await.expect_error(503, "ServiceUnavailable");
    create(&there, "secret")
        .header("x-amz-server-side-encryption-customer-algorithm", "AES256")
        .header("x-amz-server-side-encryption-customer-key", "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=")
        .header("x-amz-server-side-encryption-customer-key-md5", "cLyPS3KoaSFGi/joRB3OUQ==")
        .await
        .expect_error(503, "ServiceUnavailable");

    lyon.admin("ReplicateBucket", json!({ "bucket": "user-alice", "to": ["beijing"], "writes": "home" }))
        .await;
    there.enable_versioning("user-alice").await;
    assert_eq!(there.s3("GET", "/user-alice?versioning").await.elements("Status"), ["Enabled"]);
    create(&there, "lock").await.expect_error(503, "ServiceUnavailable");
    assert_eq!(alice.client.keys("user-alice").await, ["plots/mass"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_gets_503_if_either_site_cannot_catch_up_or_the_home_site_is_down() {
    let (mut lyon, beijing, alice) = two_sites().await;
    let there = beijing.client_like(&alice.client);
    lyon.pause("sites").await;
    there.put("/user-alice/lock", "unseen at lyon").await;
    there.delete("/user-alice/plots/mass").await;
    create(&there, "lock").await.expect_error(503, "ServiceUnavailable");
    assert_eq!(alice.client.keys("user-alice").await, ["plots/mass"]);

    lyon.stop_node(0).await;
    let refused = create(&there, "other").await;
    assert!(refused.expect(503).text().contains("lyon"), "{}", refused.text());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_manager_changes_her_group_and_her_bucket_at_the_other_site() {
    let (lyon, beijing, alice) = two_sites().await;
    let bob = User::invite(&lyon, "bob").await;
    lyon.admin("CreateGroup", json!({ "name": "juno", "manager": "alice", "replicate": false })).await;
    let there = beijing.client_like(&alice.client);
    // The forwarded request also brings all of Lyon's accounts.
    create(&there, "first").await.expect(200);
    let (alice, bob) = (alice.sign_in_at(&beijing, "alice").await, bob.sign_in_at(&beijing, "bob").await);

    let add = |user| json!({ "group": "juno", "user": user, "role": "writer" });
    bob.try_call("SetManagedMember", add("bob")).await.expect(403);
    alice.call("SetManagedMember", add("bob")).await;
    assert!(alice.call("ListManagedGroups", json!({})).await.to_string().contains("bob"));
    alice.call("CreateManagedBucket", json!({ "group": "juno", "bucket": "juno-raw" })).await;
    lyon.client_like(&bob.client).put("/juno-raw/a", "").await;

    let usage =
        alice.call("SetOwnTrashPeriod", json!({ "bucket": "user-alice", "days": 77 })).await.to_string();
    assert!(usage.contains(":77"), "{usage}");
    assert!(alice.call("GetOwnUsage", json!({})).await.to_string().contains(":77"));
    alice.browser("PUT", "/s3/user-alice/first").header("if-none-match", "*").await.expect(412);
}

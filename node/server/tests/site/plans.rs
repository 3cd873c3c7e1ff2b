//! A plan says who gains or loses access by a move or a copy.

use serde_json::{Value, json};

use crate::harness::{Response, Site, User};
use crate::operations::request;

async fn ask(user: &User, from: &str, to: &str, is_move: bool) -> Response {
    user.try_call(
        "PlanOperation",
        json!({ "request": request(if is_move { "move" } else { "copy" }, from, to) }),
    )
    .await
}

/// What the plan says about access, without its empty fields, and with only the IDs of shares.
async fn plan(user: &User, from: &str, to: &str, is_move: bool) -> Value {
    fn prune(value: &mut Value) -> bool {
        match value {
            Value::Object(fields) => fields.retain(|_, field| prune(field)),
            Value::Array(shares) => shares.iter_mut().for_each(|share| *share = share["id"].take()),
            _ => {}
        }
        ![json!(null), json!(false), json!([]), json!({})].contains(value)
    }
    let plan = ask(user, from, to, is_move).await.expect(200).json();
    let mut access = json!({ "gains": plan["gains"], "losses": plan["losses"], "ending": plan["ending"] });
    prune(&mut access);
    access
}

async fn users_with_files(site: &Site) -> [User; 3] {
    let [alice, bob, carol] = [
        User::invite(site, "alice").await,
        User::invite(site, "bob").await,
        User::invite(site, "carol").await,
    ];
    for key in ["plots/mass", "plots/old/width", "diary"] {
        alice.client.put(&format!("/user-alice/{key}"), [0; 1000]).await;
    }
    bob.client.put("/user-bob/report", [0; 1000]).await;
    [alice, bob, carol]
}

#[tokio::test(flavor = "multi_thread")]
async fn an_owner_is_told_which_shares_begin_or_cease_to_reach_a_file() {
    let site = Site::start().await;
    let [alice, ..] = users_with_files(&site).await;
    let id = alice.share("user-alice", "plots/", "bob", false).await["id"].clone();
    let within = async |from: &str, to: &str, is_move| {
        plan(&alice, &format!("user-alice/{from}"), &format!("user-alice/{to}"), is_move).await
    };
    for is_move in [true, false] {
        assert_eq!(within("diary", "plots/diary", is_move).await, json!({ "gains": { "shares": [id] } }));
    }
    assert_eq!(within("plots/old/", "old/", true).await, json!({ "losses": { "shares": [id] } }));
    for (from, to) in [("plots/mass", "plots/old/mass"), ("plots/", "figures/"), ("diary", "plots-2/diary")] {
        assert_eq!(within(from, to, true).await, json!({}), "{from}");
    }
    assert_eq!(within("plots/mass", "mass", false).await, json!({}));

    site.admin("CreateGroup", json!({ "name": "juno", "manager": "alice", "replicate": false })).await;
    let to_group = plan(&alice, "user-alice/plots/", "group-juno/plots/", true).await;
    assert_eq!(to_group, json!({ "gains": { "group": "juno" }, "ending": [id] }));
    alice.client.put("/group-juno/gain", "x").await;
    let from_group = plan(&alice, "group-juno/gain", "user-alice/gain", true).await;
    assert_eq!(from_group, json!({ "losses": { "group": "juno" } }));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_recipient_learns_that_there_are_other_readers_and_a_stranger_nothing() {
    let site = Site::start().await;
    let [alice, bob, carol] = users_with_files(&site).await;
    alice.share("user-alice", "plots/", "bob", true).await;
    let into = async |to: &str| plan(&bob, "user-bob/report", &format!("user-alice/{to}"), true).await;
    assert_eq!(into("plots/report").await, json!({ "gains": { "user": "alice" } }));

    carol.client.put("/user-carol/file", "x").await;
    alice.link("user-alice", "plots/").await;
    site.set_quota("user", Some("alice"), json!({ "bytes": 1 })).await;
    for name in ["plots/mass", "plots/nothing", "plots/"] {
        let other = format!("user-alice/{name}");
        ask(&carol, &other, "user-carol/new", true).await.expect(403);
        let refused = ask(&carol, "user-carol/file", &other, true).await;
        assert_eq!(refused.expect(403).json()["message"], "Access Denied", "{name}");
    }

    site.set_quota("user", Some("alice"), json!({ "bytes": 10_000 })).await;
    alice.share("user-alice", "plots/", "carol", false).await;
    let all = json!({ "gains": { "user": "alice", "by_link": true, "others": true } });
    assert_eq!(into("plots/report").await, all);
    ask(&bob, "user-bob/report", "user-alice/report", true).await.expect(403);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_policy_counts_also_with_a_condition_or_for_a_part_of_a_folder() {
    let site = Site::start().await;
    let [alice, ..] = users_with_files(&site).await;
    alice.client.create_bucket("web").await;
    alice.client.s3("DELETE", "/web?publicAccessBlock").await.expect(204);
    let statement = json!({
        "Effect": "Allow",
        "Principal": "*",
        "Action": "s3:GetObject",
        "Resource": "arn:aws:s3:::web/open/*.png",
        "Condition": { "IpAddress": { "aws:SourceIp": "192.0.2.0/24" } },
    });
    alice
        .client
        .s3("PUT", "/web?policy")
        .body(json!({ "Statement": statement }).to_string())
        .await
        .expect(204);
    alice.client.put("/web/open/a.png", "x").await;

    let by_policy = json!({ "by_policy": true });
    for (from, to, expected) in [
        ("user-alice/plots/", "web/open/plots/", json!({ "gains": by_policy })),
        ("user-alice/diary", "web/open/diary.png", json!({ "gains": by_policy })),
        ("user-alice/diary", "web/open/diary", json!({})),
        ("user-alice/plots/", "web/closed/", json!({})),
        ("web/open/a.png", "web/open/b.png", json!({})),
        ("web/open/a.png", "web/a.png", json!({ "losses": by_policy })),
    ] {
        assert_eq!(plan(&alice, from, to, true).await, expected, "{from} to {to}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn copies_that_exceed_a_quota_and_malformed_plans_are_refused() {
    let site = Site::start().await;
    let [alice, ..] = users_with_files(&site).await;
    alice.client.create_bucket("archive").await;
    site.admin("CreateGroup", json!({ "name": "juno", "manager": "alice", "replicate": false })).await;
    site.set_quota("user", Some("alice"), json!({ "bytes": 4500 })).await;
    site.set_quota("group", Some("juno"), json!({ "bytes": 1500 })).await;

    for (to, is_move) in [("group-juno/plots/", true), ("archive/plots/", false)] {
        assert!(ask(&alice, "user-alice/plots/", to, is_move).await.text().contains("QuotaFull"), "{to}");
    }
    ask(&alice, "user-alice/plots/", "archive/plots/", true).await.expect(200);
    ask(&alice, "user-alice/diary", "group-juno/diary", true).await.expect(200);
    ask(&alice, "user-alice/diary", "nowhere/diary", true).await.expect(404);
    for paths in [json!([]), json!([""]), json!(["k".repeat(1025)])] {
        let request = json!({ "action": "delete", "bucket": "user-alice", "paths": paths });
        alice.try_call("PlanOperation", json!({ "request": request })).await.expect(400);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_plan_of_a_hand_over_gives_the_size_the_quota_and_the_links() {
    let site = Site::start().await;
    let [alice, ..] = users_with_files(&site).await;
    alice.link("user-alice", "plots/").await;
    alice.share("user-alice", "plots/", "carol", false).await;
    site.set_quota("user", Some("bob"), json!({ "bytes": 3200 })).await;

    for dry_run in [true, false] {
        let plan =
            site.admin("HandOverUser", json!({ "user": "alice", "to": "bob", "dry_run": dry_run })).await;
        assert_eq!([&plan["bytes"], &plan["shares"], &plan["quota_percent"]], [3000, 2, 125]);
    }
}

//! Shares of single files, suggested recipients, and what the console's list says about other people.

use serde_json::{Value, json};

use crate::harness::{Site, User, wait_for};

async fn listing(user: &User, folder: &str) -> Value {
    let path = format!("/s3/user-alice?x-mucura-list=folder&prefix={folder}");
    user.browser("GET", &path).await.expect(200).json()
}

fn column<'a>(list: &'a Value, name: &str) -> Vec<&'a str> {
    list.as_array().unwrap().iter().map(|item| item[name].as_str().unwrap_or("?")).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shared_file_opens_no_longer_name_at_either_site_and_its_share_follows_a_rename() {
    let lyon = Site::start().await;
    let beijing = Site::start_in(&lyon.world, "beijing", 1, |_| {}).await;
    lyon.link(&beijing).await;
    let (alice, bob) = (User::invite(&lyon, "alice").await, User::invite(&lyon, "bob").await);
    for key in ["d/fit.old", "d/fit2/inner", "d/fit"] {
        alice.client.put(&format!("/user-alice/{key}"), key).await;
    }
    lyon.admin("ReplicateBucket", json!({ "bucket": "user-alice", "to": ["beijing"] })).await;
    assert_eq!(alice.share("user-alice", "d/fit", "bob", true).await["path"], "d/fit");
    let there = beijing.client_like(&bob.client);
    wait_for("the share has arrived", async || there.s3("GET", "/user-alice/d/fit").await.status == 200)
        .await;

    for client in [&bob.client, &there] {
        for prefix in ["", "d/", "d/fit"] {
            assert_eq!(
                client.s3("GET", &format!("/user-alice?prefix={prefix}")).await.elements("Key"),
                ["d/fit"]
            );
        }
        for query in ["versions", "uploads"] {
            client.s3("GET", &format!("/user-alice?{query}&prefix=d/fit")).await.expect(403);
        }
        for method in ["GET", "PUT", "DELETE"] {
            client.s3(method, "/user-alice/d/fit.old").await.expect(403);
            client.s3(method, "/user-alice/d/fit/inner").await.expect(403);
        }
    }
    bob.client.put("/user-alice/d/fit", "better").await;
    assert_eq!(alice.client.get("/user-alice/d/fit").await, b"better");
    bob.client.move_to("/user-alice/d/fit", "/user-alice/d/fit.old").await.expect(403);

    alice.client.move_to("/user-alice/d/fit", "/user-alice/final").await.expect(201);
    alice.client.put("/user-alice/d/fit", "private").await;
    assert_eq!(bob.client.keys("user-alice").await, ["final"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_own_groups_and_their_members_are_suggested() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    for (user, group) in [("bob", "juno"), ("boris", "bes")] {
        site.admin("CreateUser", json!({ "name": user })).await;
        site.admin("CreateGroup", json!({ "name": group, "manager": user })).await;
    }
    site.admin("SetGroupMember", json!({ "group": "juno", "user": "alice", "role": "reader" })).await;
    for (text, names) in [("", &["bob", "juno"][..]), (" B", &["bob"]), ("boris", &[])] {
        let found = alice.call("FindColleagues", json!({ "text": text })).await;
        assert_eq!(column(&found["colleagues"], "name"), names);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_writer_of_a_file_survives_a_rename_and_the_trash_and_is_hidden_from_s3_and_visitors() {
    let site = Site::start().await;
    let (alice, bob) = (User::invite(&site, "alice").await, User::invite(&site, "bob").await);
    alice.share("user-alice", "d/", "bob", true).await;
    bob.client.put("/user-alice/d/new", "x").await;
    alice.client.move_to("/user-alice/d/new", "/user-alice/d/a").await.expect(201);
    alice.client.delete("/user-alice/d/a").await;
    alice.restore("user-alice", "d/a").await.expect(200);
    for (user, from, to) in [(&alice, "a", "b"), (&bob, "b", "c")] {
        let copy = user.client.s3("PUT", &format!("/user-alice/d/{to}"));
        copy.header("x-amz-copy-source", &format!("/user-alice/d/{from}")).await.expect(200);
    }
    for user in [&alice, &bob] {
        assert_eq!(column(&listing(user, "d/").await["files"], "writer"), ["bob", "alice", "bob"]);
    }
    assert!(!alice.client.s3("GET", "/user-alice").await.expect(200).text().contains(">bob<"));
    let page = site.visit("GET", &alice.link("user-alice", "d/").await).await.expect(200).text();
    assert!(!page.contains("&quot;bob"), "{page}");
}

#[tokio::test(flavor = "multi_thread")]
async fn what_a_policy_or_an_acl_opens_to_everybody_is_listed_as_public() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    for key in ["www/index", "private/diary", "note"] {
        alice.client.put(&format!("/user-alice/{key}"), "x").await;
    }
    alice.client.s3("PUT", "/user-alice/poster").header("x-amz-acl", "public-read").await.expect(200);
    let statement = json!({ "Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::user-alice/www/*" });
    alice
        .client
        .s3("PUT", "/user-alice?policy")
        .body(json!({ "Statement": [statement] }).to_string())
        .await
        .expect(204);
    assert_eq!(listing(&alice, "").await["public"], json!(["poster", "www/"]));
}

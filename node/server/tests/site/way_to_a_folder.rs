//! Every credential that is limited to a folder gets past the probes of S3 clients, and gains nothing else by them.

use serde_json::json;

use crate::harness::{Client, Site, User};

async fn key_for(site: &Site, user: &User, prefix: &str, write: bool) -> Client {
    let scope = json!([{ "bucket": "user-alice", "prefix": prefix, "read": true, "write": write }]);
    site.client(&user.call("CreateOwnKey", json!({ "name": "job", "scope": scope })).await)
}

async fn session_for(site: &Site, user: &User, resource: &str) -> Client {
    let policy = json!({
        "Version": "2012-10-17",
        "Statement": { "Effect": "Allow", "Action": "s3:*", "Resource": format!("arn:aws:s3:::{resource}") },
    });
    site.session(&user.client, &policy).await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_way_to_a_permitted_folder_looks_the_same_whatever_is_there_and_does_not_change() {
    let site = Site::start().await;
    let (alice, bob) = (User::invite(&site, "alice").await, User::invite(&site, "bob").await);
    alice.client.put("/user-alice/a/b/c/file", "data").await;
    alice.share("user-alice", "a/b/c/", "bob", true).await;
    let link = site.open_link(&alice.link("user-alice", "a/b/c/").await).await.0;
    let clients = [
        ("share", &bob.client, true),
        ("scope", &key_for(&site, &alice, "a/b/c/", true).await, true),
        ("read-only scope", &key_for(&site, &alice, "a/b/c/", false).await, false),
        ("scope around a share", &key_for(&site, &bob, "a/", true).await, true),
        ("session policy", &session_for(&site, &alice, "user-alice/a/b/c/*").await, true),
        ("link", &link, false),
    ];
    let private = ["a", "a/", "a/b/", "a/b/c", "a/b/cd", "a/other/"];
    for has_files in [false, true] {
        for key in private.iter().filter(|_| has_files) {
            alice.client.put(&format!("/user-alice/{key}"), "private").await;
        }
        let keys = alice.client.keys("user-alice").await;
        for (name, client, may_write) in clients {
            let status =
                async |method, key: &str| client.s3(method, &format!("/user-alice{key}")).await.status;
            let marker = if may_write { 200 } else { 403 };
            for (method, key, expected) in [
                ("HEAD", "", 200),
                ("HEAD", "/a", 404),
                ("GET", "/a/b/", 404),
                ("HEAD", "/a/b/c", 404),
                ("PUT", "/a/", marker),
                ("PUT", "/a/b/", marker),
                ("HEAD", "/a/b/cd", 403),
                ("PUT", "/a/b", 403),
                ("PUT", "/a/other/", 403),
                ("DELETE", "/a/b/", 403),
            ] {
                assert_eq!(status(method, key).await, expected, "{name}: {method} {key}");
            }
            client.s3("PUT", "/user-alice/a/").body("data").await.expect(403);
            client.s3("PUT", "/user-alice/a/").header("if-none-match", "*").await.expect(403);
        }
        assert_eq!(alice.client.keys("user-alice").await, keys);
    }
    assert_eq!(alice.client.get("/user-alice/a/b/").await, b"private");
}

#[tokio::test(flavor = "multi_thread")]
async fn there_is_no_way_to_a_folder_that_is_denied_or_that_only_the_scope_names() {
    let site = Site::start().await;
    let (alice, bob) = (User::invite(&site, "alice").await, User::invite(&site, "bob").await);
    let denied = key_for(&site, &alice, "a/b/", true).await;
    let statement =
        json!({ "Action": ["s3:ListBucket", "s3:GetObject", "s3:PutObject"], "Resource": ["{}", "{}/a/"] });
    alice.client.deny("user-alice", statement).await;
    for client in [denied, session_for(&site, &bob, "user-alice/a/b/*").await] {
        for (method, path) in [("HEAD", ""), ("HEAD", "/a/"), ("PUT", "/a/")] {
            client.s3(method, &format!("/user-alice{path}")).await.expect(403);
        }
    }
}

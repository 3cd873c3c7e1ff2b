//! A change of an account reaches its personal bucket, its invitations and its locks.

use serde_json::json;

use crate::harness::{Site, Tree, User};
use crate::request_limits::lock_request;

#[tokio::test(flavor = "multi_thread")]
async fn a_renamed_heir_keeps_her_personal_bucket() {
    let site = Site::start().await;
    let (_, alice) = (User::invite(&site, "bob").await, User::invite(&site, "alice").await);
    site.admin("RenameUser", json!({ "user": "alice", "name": "alice-2" })).await;
    site.admin("HandOverUser", json!({ "user": "bob", "to": "alice-2" })).await;
    Tree::of(&site, &alice.client).sync("PUT", "/diary").body("private").await.expect(201);
    assert_eq!(alice.client.keys("user-alice").await, ["diary"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_address_has_one_open_account_and_a_new_address_ends_the_invitation() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    let invite = async |name: &str, email: &str| {
        site.try_admin("InviteUser", json!({ "name": name, "email": email })).await
    };
    let invited = invite("bob", "typo@example.org").await.json();
    let open = async || site.visit("GET", invited["url"].as_str().unwrap()).await.status;
    assert_eq!(open().await, 200);
    site.admin("SetUserEmail", json!({ "user": "bob", "email": "bob@example.org" })).await;
    assert_eq!(open().await, 404);

    invite("bob-2", "Bob@example.org").await.expect(409);
    site.admin("HandOverUser", json!({ "user": "bob", "to": "alice" })).await;
    alice.try_call("CreateShare", json!({ "bucket": "user-alice", "recipient": "bob" })).await.expect(409);
    invite("bob-2", "bob@example.org").await.expect(200);
    assert_eq!(alice.share("user-alice", "", "bob@example.org", false).await["recipient"], "bob-2");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lock_counts_only_where_and_while_its_holder_may_write() {
    let site = Site::start().await;
    let (alice, bob) = (User::invite(&site, "alice").await, User::invite(&site, "bob").await);
    alice.client.put("/user-alice/p/doc", "1").await;
    let share = alice.share("user-alice", "p/", "bob", true).await;
    let statement = json!({
        "Effect": "Deny", "Principal": { "AWS": "arn:aws:iam:::user/bob" },
        "Action": "s3:PutObject", "Resource": "arn:aws:s3:::user-alice/p/own",
    });
    alice
        .client
        .s3("PUT", "/user-alice?policy")
        .body(json!({ "Statement": [statement] }).to_string())
        .await
        .expect(204);
    bob.client.dav("LOCK", "/user-alice/p/").body(lock_request("exclusive")).await.expect(200);
    alice.client.dav("PUT", "/user-alice/p/doc").body("2").await.expect(423);
    alice.client.dav("PUT", "/user-alice/p/own").body("2").await.expect(201);
    alice.call("RevokeOwnShare", json!({ "id": share["id"] })).await;
    assert!(alice.client.dav("PUT", "/user-alice/p/doc").body("2").await.status < 300);
    alice.client.dav("LOCK", "/user-alice/p/doc").body(lock_request("exclusive")).await.expect(200);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_chunked_upload_follows_its_share_and_no_other_key_takes_it_away() {
    let site = Site::start().await;
    let (alice, bob) = (User::invite(&site, "alice").await, User::invite(&site, "bob").await);
    alice.client.put("/user-alice/p/doc", "1").await;
    alice.share("user-alice", "p/", "bob", true).await;
    let desktop = Tree::of(&site, &bob.client);
    for (name, path) in [("/one", "/Shared/p%20(alice)/big"), ("/two", "/in/big")] {
        desktop.upload("MKCOL", name).header("destination", &desktop.url_of(path)).await.expect(201);
    }
    alice.client.move_to("/user-alice/p/", "/user-alice/q/").await.expect(201);
    desktop.upload("PUT", "/one/1").body("chunk").await.expect(201);
    desktop
        .upload("MOVE", "/one/.file")
        .header("destination", &desktop.url_of("/Shared/q%20(alice)/big"))
        .await
        .expect(201);

    desktop.upload("PUT", "/two/1").body("private").await.expect(201);
    bob.client.put("/user-bob/out/", "").await;
    let part = |prefix: &str, read: bool| json!({ "bucket": "user-bob", "prefix": prefix, "read": read, "write": true });
    let key = bob
        .call("CreateOwnKey", json!({ "name": "job", "scope": [part("in/", false), part("out/", true)] }))
        .await;
    let job = Tree::of(&site, &site.client(&key));
    job.upload("MOVE", "/two/.file").header("destination", &job.url_of("/out/big")).await.expect(403);
}

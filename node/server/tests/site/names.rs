//! All ways of naming a user or a group follow the same rules.

use serde_json::{Value, json};

use crate::harness::{Site, User};

fn import(name: &str, keys: &[Value]) -> Value {
    json!({ "former_id": name, "name": name, "keys": keys })
}

#[tokio::test(flavor = "multi_thread")]
async fn no_way_of_naming_a_user_takes_a_reserved_name_or_one_whose_bucket_is_taken() {
    let site = Site::start().await;
    let eve = User::invite(&site, "eve").await;
    site.admin("CreateUser", json!({ "name": "mallory" })).await;
    for bucket in ["user-bob", "group-bob", "user-uploads"] {
        eve.client.create_bucket(bucket).await;
    }

    for (name, status, reason) in [
        ("root", 400, "reserved"),
        ("anonymous", 400, "reserved"),
        ("bob", 409, "-bob belongs to somebody else"),
    ] {
        for (call, request) in [
            ("CreateUser", json!({ "name": name })),
            ("InviteUser", json!({ "name": name })),
            ("RenameUser", json!({ "user": "mallory", "name": name })),
            ("ImportUser", import(name, &[])),
            ("CreateGroup", json!({ "name": name, "replicate": false })),
        ] {
            assert!(
                site.try_admin(call, request).await.expect(status).text().contains(reason),
                "{call} {name}"
            );
        }
    }

    site.admin("RenameUser", json!({ "user": "eve", "name": "bob" })).await;
    site.root().create_bucket("user-carol").await;
    site.admin("CreateUser", json!({ "name": "carol" })).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_does_not_take_over_a_key_that_a_user_or_an_operator_has() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    let admin_key = site.admin("GrantRole", json!({ "user": "alice", "role": "auditor" })).await;

    for access_key in [json!(alice.client.key.access_key), admin_key["access_key"].clone()] {
        let key = json!({ "access_key": access_key, "secret_key": "another-secret", "enabled": true });
        site.try_admin("ImportUser", import("imported", &[key])).await.expect(409);
    }

    alice.client.keys("user-alice").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_address_never_means_the_user_who_is_named_like_it() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    site.admin("CreateGroup", json!({ "name": "juno", "manager": "alice", "replicate": false })).await;
    let namesake = site.admin("CreateUser", json!({ "name": "bob@example.org" })).await;
    let share = json!({ "bucket": "user-alice", "recipient": "Bob@example.org" });
    let member = json!({ "group": "juno", "user": "bob@example.org", "role": "reader" });
    alice.try_call("CreateShare", share.clone()).await.expect(404);
    alice.try_call("SetManagedMember", member.clone()).await.expect(404);

    site.admin("CreateUser", json!({ "name": "bob", "email": "bob@example.org" })).await;

    assert_eq!(alice.call("CreateShare", share).await["recipient"], "bob");
    assert_eq!(alice.call("SetManagedMember", member).await["members"][1]["user"], "bob");
    assert_eq!(
        alice.share("user-alice", "", namesake["id"].as_str().unwrap(), false).await["recipient"],
        "bob@example.org"
    );
}

//! Policies restrict the trash, sharing and the actions on versions, and WebDAV reveals nothing without a grant.

use serde_json::{Value, json};

use crate::harness::{Site, User};

/// The group `juno` with its manager and a writer.
async fn group(site: &Site) -> (User, User) {
    let (alice, bob) = (User::invite(site, "alice").await, User::invite(site, "bob").await);
    site.admin("CreateGroup", json!({ "name": "juno", "manager": "alice", "replicate": false })).await;
    alice.call("SetManagedMember", json!({ "group": "juno", "user": "bob", "role": "writer" })).await;
    (alice, bob)
}

async fn explain(site: &Site, mut question: Value, action: &str, resource: &str) -> (bool, String) {
    (question["action"], question["resource"]) = (action.into(), resource.into());
    let explained = site.admin("ExplainAccess", question).await;
    (explained["allowed"] == true, explained["reason"].as_str().unwrap().to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_policy_denies_each_action_on_the_trash_and_on_sharing_but_grants_none() {
    let site = Site::start().await;
    let (alice, bob) = (User::invite(&site, "alice").await, User::invite(&site, "bob").await);
    alice.client.put("/user-alice/a/kept", "x").await;
    alice.client.put("/user-alice/a/gone", "x").await;
    alice.client.delete("/user-alice/a/gone").await;
    let id = alice.call("ListOwnTrash", json!({ "bucket": "user-alice" })).await["versions"][0]["id"].clone();
    let cases = [
        ("s3:ListTrash", "", "ListOwnTrash", json!({})),
        ("s3:PutTrashPeriod", "", "SetOwnTrashPeriod", json!({ "days": 9 })),
        ("s3:RestoreFromTrash", "/a/gone", "RestoreOwnVersion", json!({ "key": "a/gone", "id": id })),
        ("s3:CreateShare", "/a/", "CreateShare", json!({ "folder": "a", "recipient": "bob" })),
        ("s3:CreateLink", "/a/", "CreateLink", json!({ "path": "a" })),
    ];
    let allow = json!({ "Effect": "Allow", "Principal": { "AWS": "arn:aws:iam:::user/bob" }, "Action": "s3:*", "Resource": ["arn:aws:s3:::user-alice", "arn:aws:s3:::user-alice/*"] });

    let scope = json!([{ "bucket": "user-alice", "prefix": "b/", "read": true, "write": true }]);
    let scoped = alice.call("CreateOwnKey", json!({ "name": "job", "scope": scope })).await;
    let only_reads = json!(
        json!({ "Statement": { "Effect": "Allow", "Action": "s3:Get*", "Resource": "*" } }).to_string()
    );

    for (action, path, call, mut request) in cases {
        request["bucket"] = "user-alice".into();
        let resource = format!("user-alice{path}");
        alice.client.deny("user-alice", json!({ "Action": action, "Resource": ["{}", "{}/a/*"] })).await;
        assert!(
            alice.try_call(call, request.clone()).await.expect(403).text().contains("denied by statement 1")
        );
        assert!(
            explain(&site, json!({ "user": "alice" }), action, &resource)
                .await
                .1
                .starts_with("denied by statement 1")
        );

        alice
            .client
            .s3("PUT", "/user-alice?policy")
            .body(json!({ "Statement": allow }).to_string())
            .await
            .expect(204);
        bob.try_call(call, request.clone()).await.expect(403);
        assert!(!explain(&site, json!({ "user": "bob" }), action, &resource).await.0);
        let with_key = json!({ "user": "alice", "access_key": alice.client.key.access_key });
        assert!(explain(&site, with_key, action, &resource).await.1.contains("needs a login"));
        for (field, limit, reason) in [
            ("access_key", &scoped["access_key"], "scope"),
            ("session_policy", &only_reads, "session policy"),
        ] {
            assert!(
                explain(&site, json!({ "user": "alice", field: limit }), action, &resource)
                    .await
                    .1
                    .contains(reason)
            );
        }
        assert!(explain(&site, json!({ "user": "alice" }), action, &resource).await.0);
        alice.call(call, request).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_is_denied_where_a_put_is_and_restores_the_rest() {
    let site = Site::start().await;
    let (alice, bob) = group(&site).await;
    for key in ["frozen/a", "open/b"] {
        bob.client.put(&format!("/group-juno/{key}"), "x").await;
        bob.client.delete(&format!("/group-juno/{key}")).await;
    }
    alice.client.enable_versioning("group-juno").await;
    bob.client.put("/group-juno/frozen/hidden", "x").await;
    bob.client.delete("/group-juno/frozen/hidden").await;
    alice.client.deny("group-juno", json!({ "Action": "s3:PutObject", "Resource": "{}/frozen/*" })).await;

    alice.restore("group-juno", "frozen/a").await.expect(403);
    let markers = bob.call("RestoreOwnObjects", json!({ "bucket": "group-juno" })).await;
    let removed =
        bob.call("RestoreOwnObjects", json!({ "bucket": "group-juno", "place": markers["place"] })).await;

    assert_eq!(
        [&markers["restored"], &markers["denied"], &removed["restored"], &removed["denied"]],
        [0, 1, 1, 1]
    );
    assert_eq!(bob.client.keys("group-juno").await, ["open/b"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_policy_that_requires_encryption_lets_only_encrypted_versions_be_restored() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    alice.client.put("/user-alice/plain", "x").await;
    alice
        .client
        .s3("PUT", "/user-alice/encrypted")
        .header("x-amz-server-side-encryption", "AES256")
        .body("x")
        .await
        .expect(200);
    let is_plain = json!({ "Null": { "s3:x-amz-server-side-encryption": "true" } });
    alice
        .client
        .deny("user-alice", json!({ "Action": "s3:PutObject", "Resource": "{}/*", "Condition": is_plain }))
        .await;

    for (key, status) in [("plain", 403), ("encrypted", 200)] {
        alice.client.delete(&format!("/user-alice/{key}")).await;
        alice.restore("user-alice", key).await.expect(status);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn naming_a_version_does_not_get_a_recipient_or_a_member_past_a_deny() {
    let site = Site::start().await;
    let (alice, bob) = group(&site).await;
    let carol = User::invite(&site, "carol").await;
    alice.client.put("/group-juno/data/file", "x").await;
    alice.share("group-juno", "data/", "carol", true).await;
    let requests = [
        ("GET", "/data/file?versionId=null"),
        ("GET", "?versions&prefix=data/"),
        ("GET", "/data/file?tagging&versionId=null"),
        ("DELETE", "/data/file?versionId=null"),
    ];
    carol.client.get("/group-juno/data/file?versionId=null").await;

    let actions = ["s3:GetObject", "s3:ListBucket", "s3:GetObjectTagging", "s3:DeleteObject"];
    alice.client.deny("group-juno", json!({ "Action": actions, "Resource": ["{}", "{}/*"] })).await;

    for (method, path) in requests {
        for user in [&bob, &carol] {
            user.client.s3(method, &format!("/group-juno{path}")).await.expect_error(403, "AccessDenied");
        }
        assert!(alice.client.s3(method, &format!("/group-juno{path}")).await.status < 300);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn webdav_tells_nobody_what_exists_where_they_may_not_look() {
    let site = Site::start().await;
    let (alice, bob) = (User::invite(&site, "alice").await, User::invite(&site, "bob").await);
    let carol = User::invite(&site, "carol").await;
    carol.client.put("/user-carol/jobs/offer", "x").await;
    alice.share("user-alice", "empty/", "bob", false).await;
    let copy = |to: &str| {
        bob.client.dav("COPY", "/user-alice/empty/").header("destination", &format!("{}{to}", site.s3_url()))
    };

    for key in ["jobs/offer", "jobs", "jobs/missing"] {
        copy(&format!("/user-carol/{key}")).await.expect_error(403, "AccessDenied");
    }
    copy("/user-bob/copy").await.expect(201);
    assert_eq!(bob.client.keys("user-bob").await, ["copy/"]);

    // This key may list the folders `offer/` and `missing/`, but may not know of a file with the name of either.
    let part = |prefix| json!({ "bucket": "user-carol", "prefix": prefix, "read": true, "write": false });
    let scoped = site.client(
        &carol
            .call(
                "CreateOwnKey",
                json!({ "name": "job", "scope": [part("jobs/offer/"), part("jobs/missing/")] }),
            )
            .await,
    );
    for key in ["jobs/offer", "jobs/missing"] {
        scoped.dav("PROPFIND", &format!("/user-carol/{key}")).header("depth", "0").await.expect(404);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn enabling_acls_in_the_bucket_of_a_group_lifts_no_member_above_their_role() {
    let site = Site::start().await;
    let [manager, writer, reader] = [
        User::invite(&site, "alice").await,
        User::invite(&site, "writer").await,
        User::invite(&site, "reader").await,
    ];
    site.admin("CreateGroup", json!({ "name": "juno", "manager": "alice", "replicate": false })).await;
    for role in ["writer", "reader"] {
        manager.call("SetManagedMember", json!({ "group": "juno", "user": role, "role": role })).await;
    }
    manager.client.put("/group-juno/gain", "x").await;
    manager.client.s3("DELETE", "/group-juno?ownershipControls").await.expect(204);

    for method in ["PUT", "DELETE"] {
        reader.client.s3(method, "/group-juno/gain").await.expect(403);
    }
    for (member, status) in [(&reader, 403), (&writer, 403), (&manager, 200)] {
        for path in ["/group-juno?acl", "/group-juno/gain?acl"] {
            member.client.s3("PUT", path).header("x-amz-acl", "private").await.expect(status);
        }
    }
    assert_eq!(reader.client.get("/group-juno/gain").await, b"x");
    writer.client.delete("/group-juno/gain").await;
}

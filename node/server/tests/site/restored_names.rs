//! Restores follow renamed folders, undo renames, and ask before they give a file new readers.

use std::time::{SystemTime, UNIX_EPOCH};

use serde_json::{Value, json};

use crate::harness::{Site, User, wait_for};

/// A time after all changes so far, and before all later ones.
#[allow(clippy::disallowed_methods, reason = "these nodes use the real clock")]
async fn now_ms() -> u128 {
    let now = || SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis();
    let time = now() + 5;
    wait_for("the clock advances", async || now() > time + 5).await;
    time
}

/// Returns how many objects were restored, and how many were withheld.
async fn restore(user: &User, mut request: Value) -> [u64; 2] {
    let mut counts = [0; 2];
    request["bucket"] = "user-alice".into();
    loop {
        let page = user.call("RestoreOwnObjects", request.clone()).await;
        counts = [
            counts[0] + page["restored"].as_u64().unwrap(),
            counts[1] + page["withheld"].as_u64().unwrap_or(0),
        ];
        if page["place"].is_null() {
            return counts;
        }
        request["place"] = page["place"].clone();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_encrypted_file_returns_to_its_renamed_folder_and_only_with_consent_into_a_later_share() {
    let site = Site::start().await;
    let (alice, bob) = (User::invite(&site, "alice").await, User::invite(&site, "bob").await);
    alice.client.put("/user-alice/review/notes", "1").await;
    alice
        .client
        .s3("PUT", "/user-alice/review/old/ranking")
        .header("x-amz-server-side-encryption", "AES256")
        .body("private")
        .await
        .expect(200);
    alice.client.dav("DELETE", "/user-alice/review/old/").await.expect(204);
    alice.client.move_to("/user-alice/review/", "/user-alice/2026/review/").await.expect(201);
    alice.client.move_to("/user-alice/2026/", "/user-alice/archive/").await.expect(201);
    alice.share("user-alice", "review/", "bob", false).await;
    assert_eq!(restore(&alice, json!({})).await, [1, 0]);
    let path = "/user-alice/archive/review/old/ranking";
    assert_eq!(alice.client.get(path).await, b"private");

    alice.client.delete(path).await;
    now_ms().await;
    alice.share("user-alice", "archive/", "bob", false).await;
    alice.restore("user-alice", "archive/review/old/ranking").await.expect(409);
    assert_eq!(restore(&alice, json!({})).await, [0, 1]);
    assert_eq!(restore(&alice, json!({ "allow_new_readers": true })).await, [1, 0]);
    assert_eq!(bob.client.get(path).await, b"private");
}

#[tokio::test(flavor = "multi_thread")]
async fn going_back_in_time_undoes_chains_swaps_and_renames_onto_one_name() {
    for keeps_versions in [false, true] {
        let site = Site::start().await;
        let alice = User::invite(&site, "alice").await;
        if keeps_versions {
            alice.client.enable_versioning("user-alice").await;
        }
        let keys = ["a", "b", "c", "d", "e", "f/1", "target"];
        for key in keys {
            alice.client.put(&format!("/user-alice/{key}"), key).await;
        }
        let request = json!({ "since_ms": now_ms().await, "replaced": true });
        for (from, to) in
            [("a", "x"), ("b", "a"), ("x", "b"), ("c", "target"), ("d", "target"), ("e", "y"), ("f/", "g/")]
        {
            assert!(
                alice
                    .client
                    .move_to(&format!("/user-alice/{from}"), &format!("/user-alice/{to}"))
                    .await
                    .status
                    < 300
            );
        }
        alice.client.delete("/user-alice/y").await;
        restore(&alice, request.clone()).await;
        assert_eq!(alice.client.keys("user-alice").await, keys, "with versions: {keeps_versions}");
        for key in keys {
            assert_eq!(alice.client.get(&format!("/user-alice/{key}")).await, key.as_bytes());
        }
        assert_eq!(restore(&alice, request).await, [0, 0]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_undone_rename_uncovers_a_replaced_file_in_a_later_share_only_with_consent() {
    let site = Site::start().await;
    let (alice, bob) = (User::invite(&site, "alice").await, User::invite(&site, "bob").await);
    let path = "/user-alice/p/report";
    alice.client.enable_versioning("user-alice").await;
    alice.client.put(path, "private").await;
    alice.client.put("/user-alice/edited", "public").await;
    let mut request = json!({ "since_ms": now_ms().await, "replaced": true });
    alice.client.move_to("/user-alice/edited", path).await.expect(204);
    alice.share("user-alice", "p/", "bob", false).await;
    assert_eq!(restore(&alice, request.clone()).await, [0, 1]);
    assert_eq!(bob.client.get(path).await, b"public");
    request["allow_new_readers"] = true.into();
    assert_eq!(restore(&alice, request).await, [1, 0]);
    assert_eq!(bob.client.get(path).await, b"private");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_link_that_cannot_follow_is_suspended_and_its_owner_resumes_it_at_the_right_path() {
    let site = Site::start().await;
    let (alice, bob) = (User::invite(&site, "alice").await, User::invite(&site, "bob").await);
    alice.client.put("/user-alice/plots/mass", "91").await;
    let (link, since) = (alice.link("user-alice", "plots/").await + "mass", now_ms().await);
    alice.client.move_to("/user-alice/plots/", "/user-alice/figures/").await.expect(201);
    restore(&alice, json!({ "since_ms": since, "replaced": true })).await;
    alice.client.put("/user-alice/figures/mass", "private").await;
    site.follow("GET", &link).await.expect(404);

    let share = &alice.call("ListOwnShares", json!({})).await["suspended"][0];
    assert_eq!(share["suspended"], "departed");
    let at = |path: &str| json!({ "id": share["id"], "path": path });
    bob.try_call("PreviewOwnShare", at("plots")).await.expect(404);
    for wrong in ["", "typo", "plots/mass"] {
        alice.try_call("ReinstateOwnShare", at(wrong)).await.expect(404);
    }
    assert_eq!(alice.call("PreviewOwnShare", at("plots")).await["keys"], json!(["plots/mass"]));
    alice.call("ReinstateOwnShare", at("plots")).await;
    assert_eq!(site.follow("GET", &link).await.expect(200).bytes(), b"91");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rename_whose_copies_exceed_the_quota_changes_nothing() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    alice.client.s3("PUT", "/archive").header("x-amz-bucket-object-lock-enabled", "true").await.expect(200);
    for path in ["/archive/raw/1", "/archive/raw/2"] {
        alice
            .client
            .s3("PUT", path)
            .header("x-amz-object-lock-legal-hold", "ON")
            .body([0; 1000])
            .checked()
            .await
            .expect(200);
    }
    site.set_quota("bucket", Some("archive"), json!({ "bytes": 3500 })).await;
    assert!(alice.client.move_to("/archive/raw/", "/archive/new/").await.text().contains("QuotaExceeded"));
    assert_eq!(alice.client.keys("archive").await, ["raw/1", "raw/2"]);
    site.set_quota("bucket", Some("archive"), json!({ "bytes": 4000 })).await;
    alice.client.move_to("/archive/raw/", "/archive/new/").await.expect(201);
}

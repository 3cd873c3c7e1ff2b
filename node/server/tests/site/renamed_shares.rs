//! Shares and links belong to their folder or file, and not to its name.

use serde_json::json;

use crate::harness::{Site, User, wait_for};

/// Alice has shared her folder `plots/` with Bob. Also returns a link to it.
async fn shared_folder(site: &Site, write: bool) -> (User, User, String) {
    let (alice, bob) = (User::invite(site, "alice").await, User::invite(site, "bob").await);
    alice.client.put("/user-alice/2026/plots/mass", "91").await;
    alice.share("user-alice", "2026/plots/", "bob", write).await;
    let link = alice.link("user-alice", "2026/plots/").await + "mass";
    (alice, bob, link)
}

#[tokio::test(flavor = "multi_thread")]
async fn shares_and_links_follow_a_rename_and_do_not_open_a_new_folder_of_the_old_name() {
    let site = Site::start().await;
    let (alice, bob, link) = shared_folder(&site, false).await;
    let of_file = alice.link("user-alice", "2026/plots/mass").await;

    alice.client.move_to("/user-alice/2026/", "/user-alice/archive/").await.expect(201);
    alice.client.put("/user-alice/2026/plots/mass", "private").await;

    assert_eq!(bob.client.get("/user-alice/archive/plots/mass").await, b"91");
    bob.client.s3("GET", "/user-alice/2026/plots/mass").await.expect(403);
    assert_eq!(site.follow("GET", &link).await.expect(200).bytes(), b"91");
    alice.client.move_to("/user-alice/archive/plots/mass", "/user-alice/z-mass").await.expect(201);
    assert_eq!(site.follow("GET", &of_file).await.expect(200).bytes(), b"91");
    bob.client.s3("GET", "/user-alice/z-mass").await.expect(403);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_share_survives_s3_deletions_ends_with_its_folder_and_comes_back_on_request() {
    let site = Site::start().await;
    let (alice, bob, link) = shared_folder(&site, false).await;
    let path = "/user-alice/2026/plots/mass";
    alice.client.delete(path).await;
    alice.client.put(path, "refilled").await;
    assert_eq!(bob.client.get(path).await, b"refilled");

    alice.client.dav("DELETE", "/user-alice/2026/").await.expect(204);
    alice.restore("user-alice", "2026/plots/mass").await.expect(200);

    bob.client.s3("GET", path).await.expect(403);
    site.follow("GET", &link).await.expect(404);
    assert_eq!(alice.call("ListOwnShares", json!({})).await["given"], json!([]));
    let ended = alice.call("ListOwnEndedShares", json!({})).await["given"].as_array().unwrap().clone();
    assert_eq!(ended.len(), 2);
    for share in ended {
        bob.try_call("ReinstateOwnShare", json!({ "id": share["id"] })).await.expect(404);
        alice.call("ReinstateOwnShare", json!({ "id": share["id"] })).await;
    }
    assert_eq!(bob.client.get(path).await, b"refilled");
    site.follow("GET", &link).await.expect(200);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_recipient_cannot_take_a_share_to_another_place() {
    let site = Site::start().await;
    let (alice, bob, _) = shared_folder(&site, true).await;

    bob.client.move_to("/user-alice/2026/plots/", "/user-alice/private/").await.expect(403);
    bob.client.move_to("/user-alice/2026/plots/mass", "/user-alice/mass").await.expect(403);
    bob.client.move_to("/user-alice/2026/plots/mass", "/user-alice/2026/plots/z").await.expect(201);

    assert_eq!(alice.client.keys("user-alice").await, ["2026/plots/z"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_link_of_a_file_survives_each_way_in_which_editors_save() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    alice.client.put("/user-alice/doc", "first").await;
    let link = alice.link("user-alice", "doc").await;
    for steps in [
        "PUT tmp, MOVE tmp doc",
        "PUT tmp, DELETE doc, MOVE tmp doc",
        "PUT tmp, MOVE doc backup, MOVE tmp doc, DELETE backup",
        "MOVE doc backup, PUT doc, DELETE backup",
        "MOVE doc doc~, PUT doc",
    ] {
        for step in steps.split(", ") {
            let words = Vec::from_iter(step.split(' '));
            let path = |word: usize| format!("/user-alice/{}", words[word]);
            let response = match words[0] {
                "MOVE" => alice.client.move_to(&path(1), &path(2)).await,
                "PUT" => alice.client.dav("PUT", &path(1)).body(steps).await,
                method => alice.client.dav(method, &path(1)).await,
            };
            assert!(response.status < 300, "{step}: {response:?}");
        }
        assert_eq!(site.follow("GET", &link).await.text(), steps);
    }

    alice.client.dav("DELETE", "/user-alice/doc").await.expect(204);
    alice.client.put("/user-alice/doc", "another file").await;
    site.follow("GET", &link).await.expect(404);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_share_follows_a_rename_at_the_other_site() {
    let lyon = Site::start().await;
    let beijing = Site::start_in(&lyon.world, "beijing", 1, |_| {}).await;
    lyon.link(&beijing).await;
    let (alice, bob, _) = shared_folder(&lyon, false).await;
    lyon.admin("ReplicateBucket", json!({ "bucket": "user-alice", "to": ["beijing"] })).await;
    let (owner, recipient) = (beijing.client_like(&alice.client), beijing.client_like(&bob.client));
    let old = "/user-alice/2026/plots/mass";
    wait_for("the share has arrived", async || recipient.s3("GET", old).await.status == 200).await;

    owner.move_to("/user-alice/2026/plots/", "/user-alice/figures/").await.expect(201);
    owner.put(old, "private").await;

    for client in [&recipient, &bob.client] {
        wait_for("it follows", async || client.s3("GET", "/user-alice/figures/mass").await.status == 200)
            .await;
        client.s3("GET", old).await.expect(403);
    }
}

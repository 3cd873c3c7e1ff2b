//! What researchers do in the console: keys, shares, links, the trash, and files in the browser.

use mucura_runtime::{Clock as _, SystemClock};
use serde_json::json;

use crate::harness::{Site, User, noise, wait_for};

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_key_stops_working_and_signing_out_ends_the_session() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    let job = site.client(&alice.call("CreateOwnKey", json!({ "name": "grid jobs" })).await);
    job.put("/user-alice/result", "42").await;

    alice.call("DeleteOwnKey", json!({ "access_key": job.key.access_key })).await;
    job.s3("GET", "/user-alice/result").await.expect_error(403, "InvalidAccessKeyId");
    assert_eq!(alice.client.get("/user-alice/result").await, b"42");

    alice.call("SignOut", json!({})).await;
    alice.try_call("GetAccount", json!({})).await.expect(401);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_share_opens_one_folder_for_reading_until_it_is_revoked() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    let bob = User::invite(&site, "bob").await;
    alice.client.put("/user-alice/plots/mass", "91").await;
    alice.client.put("/user-alice/diary", "private").await;
    let request = json!({ "bucket": "user-alice", "folder": "plots/", "recipient": "bob" });
    bob.try_call("CreateShare", request.clone()).await.expect(403);
    let share = alice.call("CreateShare", request).await;

    assert_eq!(bob.call("ListOwnShares", json!({})).await["received"][0]["id"], share["id"]);
    assert_eq!(bob.client.get("/user-alice/plots/mass").await, b"91");
    bob.client.s3("GET", "/user-alice/diary").await.expect_error(403, "AccessDenied");
    bob.client.s3("PUT", "/user-alice/plots/mass").await.expect_error(403, "AccessDenied");

    alice.call("RevokeOwnShare", json!({ "id": share["id"] })).await;
    bob.client.s3("GET", "/user-alice/plots/mass").await.expect_error(403, "AccessDenied");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_link_downloads_its_file_without_an_account_until_it_is_revoked() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    alice.client.put("/user-alice/thesis.pdf", "the thesis").await;
    let created = alice.call("CreateLink", json!({ "bucket": "user-alice", "path": "thesis.pdf" })).await;

    let opened = site.visit("GET", created["url"].as_str().unwrap()).await;
    let download = || site.visit("GET", opened.expect(307).header("location"));
    assert_eq!(download().await.expect(200).text(), "the thesis");

    alice.call("RevokeOwnShare", json!({ "id": created["link"]["id"] })).await;
    assert_eq!(download().await.status / 100, 4);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_file_is_restored_from_the_trash_by_its_owner_alone() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    let bob = User::invite(&site, "bob").await;
    let body = noise("thesis", 100_000);
    alice.client.put("/user-alice/thesis", &body).await;
    alice.client.s3("DELETE", "/user-alice/thesis").await.expect(204);

    let trash = alice.call("ListOwnTrash", json!({ "bucket": "user-alice" })).await;
    let restore = json!({ "bucket": "user-alice", "key": "thesis", "id": trash["versions"][0]["id"] });
    bob.try_call("RestoreOwnVersion", restore.clone()).await.expect(403);
    assert_eq!(alice.client.keys("user-alice").await, [""; 0]);
    assert_eq!(alice.call("RestoreOwnVersion", restore).await["restored"], 1);
    assert!(alice.client.get("/user-alice/thesis").await == body);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_browser_gets_stored_html_only_as_a_download_and_other_origins_cannot_write() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    let upload =
        |body| alice.browser("PUT", "/s3/user-alice/a.html").header("content-type", "text/html").body(body);
    upload("<script></script>").await.expect(200);
    upload("forged").header("origin", "https://other.test").await.expect(403);

    let download = alice.browser("GET", "/s3/user-alice/a.html?x-mucura-inline=1").await;
    assert_eq!(download.expect(200).text(), "<script></script>");
    assert_eq!(download.header("content-type"), "application/octet-stream");
    assert!(download.header("content-disposition").starts_with("attachment"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_version_that_lost_a_conflict_is_restored_from_the_trash_after_the_next_write() {
    let lyon = Site::start().await;
    let beijing = Site::start_in(&lyon.world, "beijing", 1, |_| {}).await;
    lyon.link(&beijing).await;
    let alice = User::invite(&lyon, "alice").await;
    lyon.admin("ReplicateBucket", json!({ "bucket": "user-alice", "to": ["beijing"] })).await;
    let key = &alice.client.key;
    let there = beijing.client(&json!({ "access_key": key.access_key, "secret_key": key.secret_key }));
    wait_for("beijing takes writes", async || there.s3("PUT", "/user-alice/first").await.status == 200).await;

    beijing.pause("sites").await;
    alice.client.put("/user-alice/k", "loser").await;
    // Within one millisecond, the numbers of the sites would decide which version wins.
    let written_ms = SystemClock.now_ms();
    wait_for("the clock advances", async || SystemClock.now_ms() > written_ms + 1).await;
    there.put("/user-alice/k", "winner").await;
    beijing.admin("ResumeWork", json!({ "name": "sites" })).await;
    let sizes = async || alice.client.s3("GET", "/user-alice?versions&prefix=k").await.elements("Size");
    wait_for("the conflict is there", async || sizes().await == ["6", "5"]).await;
    alice.client.put("/user-alice/k", "next save").await;

    let trash = alice.call("ListOwnTrash", json!({ "bucket": "user-alice", "prefix": "k" })).await;
    let loser = trash["versions"].as_array().unwrap().iter().find(|version| version["size"] == 5).unwrap();
    alice.call("RestoreOwnVersion", json!({ "bucket": "user-alice", "key": "k", "id": loser["id"] })).await;
    assert_eq!(alice.client.get("/user-alice/k").await, b"loser");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_console_with_a_public_address_refuses_the_sign_in_link_of_a_demo() {
    let site = Site::start().await;
    User::invite(&site, "alice").await;
    let until = mucura_types::Timestamp(SystemClock.now_ms() + 3_600_000);
    let link = mucura_console::researcher_link(&site.console_url(), "secret-of-lyon", "alice", until);
    site.visit("GET", &link).await.expect(404);
}

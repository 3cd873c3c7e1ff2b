//! Locks, empty folders and search words have bounds, and errors stay well-formed.

use serde_json::json;

use crate::harness::{Site, Tree, User, wait_for};

pub(crate) fn lock_request(scope: &str) -> String {
    format!(
        "<lockinfo xmlns='DAV:'><lockscope><{scope}/></lockscope><locktype><write/></locktype></lockinfo>"
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_beyond_a_bound_are_refused() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    alice.client.put("/user-alice/runs/1", "").await;
    for number in 1..=17 {
        alice
            .client
            .dav("LOCK", "/user-alice/runs/")
            .body(lock_request("shared"))
            .await
            .expect(if number <= 16 { 200 } else { 400 });
    }
    for (words, status) in [(32, 200), (33, 400)] {
        let path = format!("/s3/user-alice?x-mucura-list=tree&x-mucura-search={}", "a%20".repeat(words));
        alice.browser("GET", &path).await.expect(status);
    }
    alice.client.put("/user-alice/a%01", "").await;
    let conflict = alice.client.dav("PUT", "/user-alice/a%01/b").body("1").await;
    assert!(!conflict.expect(409).text().contains("&#x1;"), "{}", conflict.text());
}

#[tokio::test(flavor = "multi_thread")]
async fn the_quota_of_objects_bounds_the_empty_folders_and_the_newest_stay() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    site.set_quota("user", Some("alice"), json!({ "objects": 10 })).await;
    let desktop = Tree::of(&site, &alice.client);
    desktop.names("").await;
    alice.client.put("/user-alice/0/state", "").await;
    for step in 0..110 {
        let rename = alice.client.s3("PUT", &format!("/user-alice/{}/state?renameObject", step + 1));
        rename.header("x-amz-rename-source", &format!("/user-alice/{step}/state")).await.expect(200);
    }
    wait_for("the oldest are gone", async || desktop.names("").await.len() < 100).await;
    desktop.sync("PROPFIND", "109").header("depth", "0").await.expect(207);
}

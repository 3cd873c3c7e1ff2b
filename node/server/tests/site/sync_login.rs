//! The browser login of a sync client.

use serde_json::json;

use crate::harness::{Site, Tree, User};

#[tokio::test(flavor = "multi_thread")]
async fn an_approved_login_gives_its_client_one_named_key_until_that_is_deleted() {
    let site = Site::start().await;
    let (alice, console) = (User::invite(&site, "alice").await, site.console_url());
    let begin = site.visit("POST", &format!("{console}/index.php/login/v2"));
    let flow = begin.header("user-agent", "<b>laptop</b>").await.expect(200).json();
    let [login, endpoint, token] =
        [&flow["login"], &flow["poll"]["endpoint"], &flow["poll"]["token"]].map(|it| it.as_str().unwrap());
    let (page, request) = (&login[console.len()..], login.split_once('=').unwrap().1);
    let poll = |token: &str| site.visit("POST", endpoint).body(format!("token={token}"));
    let approve = || alice.browser("POST", "/sync-login").body(format!("request={request}"));

    assert_eq!(site.visit("GET", login).await.expect(303).header("location"), "/sign-in?next=sync-login");
    let shown = alice.browser("GET", page).await.expect(200).text();
    assert!(shown.contains("&lt;b&gt;laptop") && shown.contains("127.0.0.1"), "{shown}");
    approve().header("origin", "https://pages.test").await.expect(403);
    poll(token).await.expect(404);
    approve().await.expect(200);
    poll(request).await.expect(404);
    let issued = poll(token).await.expect(200).json();
    poll(token).await.expect(404);
    approve().await.expect(410);

    let key = site.client(&json!({ "access_key": issued["loginName"], "secret_key": issued["appPassword"] }));
    let tree = Tree::of(&site, &key);
    assert_eq!(tree.api("GET", "/ocs/v1.php/cloud/user").await.json()["ocs"]["data"]["id"], "alice");
    tree.sync("PUT", "/thesis").await.expect(201);
    assert!(
        alice.call("ListOwnKeys", json!({})).await.to_string().contains("Sync: <b>laptop</b> at 127.0.0.1")
    );
    Tree::of(&site, &alice.client).api("DELETE", "/ocs/v2.php/core/apppassword").await.expect(403);
    tree.api("DELETE", "/ocs/v2.php/core/apppassword").await.expect(200);
    tree.listing("/").await.expect(401);
    tree.api("GET", "/ocs/v1.php/cloud/user").await.expect(401);
}

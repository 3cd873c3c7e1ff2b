//! Replays the requests of the Nextcloud apps for Android and iOS, and checks what their parsers need.

use std::collections::BTreeSet;

use serde_json::json;

use crate::harness::{Site, Tree, User};

const ANDROID: &str = "Mozilla/5.0 (Android) Nextcloud-android/33.0.0";
const IOS: &str = "Mozilla/5.0 (iOS) Nextcloud-iOS/33.0.0";
const PROPERTIES: &str = "<d:propfind xmlns:d='DAV:' xmlns:oc='http://owncloud.org/ns' xmlns:nc='http://nextcloud.org/ns'>\
    <d:prop><d:resourcetype/><d:getcontenttype/><oc:fileid/><oc:favorite/><nc:has-preview/></d:prop></d:propfind>";

#[tokio::test(flavor = "multi_thread")]
async fn the_apps_sign_in_upload_a_photo_and_browse() {
    let site = Site::start().await;
    let (alice, console) = (User::invite(&site, "alice").await, site.console_url());
    let probe = site.visit("HEAD", &format!("{console}/remote.php/dav")).header("user-agent", ANDROID).await;
    assert!(probe.expect(401).header("www-authenticate").starts_with("Basic"));
    let flow =
        site.visit("POST", &format!("{console}/index.php/login/v2")).header("user-agent", IOS).await.json();
    let [login, endpoint, token] =
        [&flow["login"], &flow["poll"]["endpoint"], &flow["poll"]["token"]].map(|it| it.as_str().unwrap());
    let request = login.split_once('=').unwrap().1;
    alice.browser("POST", "/sync-login").body(format!("request={request}")).await.expect(200);
    let issued = site.visit("POST", &format!("{endpoint}?token={token}")).await.expect(200).json();
    let key = site.client(&json!({ "access_key": issued["loginName"], "secret_key": issued["appPassword"] }));
    let tree = Tree::of(&site, &key);
    let ios = |method, path| tree.dav(method, path).header("user-agent", IOS);
    tree.api("HEAD", "/remote.php/dav").header("user-agent", ANDROID).await.expect(200);
    assert!(alice.call("ListOwnComputers", json!({})).await.to_string().contains("Sync: iOS at"));

    let data = tree.api("GET", "/ocs/v2.php/cloud/capabilities").await.json()["ocs"]["data"].clone();
    for field in ["version/edition", "version/extendedSupport", "capabilities/files_sharing/resharing"] {
        assert!(data.pointer(&format!("/{field}")).is_some(), "{field}");
    }
    assert!(["slogan", "color"].iter().all(|name| data["capabilities"]["theming"][name].is_string()));

    let photo = || ios("PUT", "/Photos/2027/a.jpg").header("content-type", "image/jpeg").body("photo");
    photo().await.expect(409);
    photo().header("x-nc-webdav-auto-mkcol", "1").await.expect(201);
    let root = ios("PROPFIND", "/").body(PROPERTIES).await;
    let ids = BTreeSet::from_iter(root.elements("fileid").iter().filter_map(|id| id.parse::<i64>().ok()));
    assert!(ids.len() == 3 && ids.iter().all(|id| *id > 0), "{ids:?}");
    let listing = ios("PROPFIND", "/Photos/2027").body(PROPERTIES).await.expect(207).text();
    for literal in [
        "<d:multistatus ",
        "<d:response><d:href>",
        "<d:resourcetype><d:collection/>",
        "<d:getcontenttype>image/jpeg<",
        "<oc:fileid>",
        "<nc:has-preview>false<",
    ] {
        assert!(listing.contains(literal), "{literal} is not in {listing}");
    }
}

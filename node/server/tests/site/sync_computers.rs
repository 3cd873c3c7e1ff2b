//! What the site remembers for a computer: its mounts, its recovery and its refusals.

use serde_json::{Value, json};

use crate::harness::{Site, Tree, User};
use crate::sync_tree::person;

const PLOTS: &str = "/Shared/plots%20(alice)";

/// The only computer of a user.
pub(crate) async fn computer(user: &User) -> Value {
    let computers = user.call("ListOwnComputers", json!({})).await["computers"].clone();
    assert_eq!(computers.as_array().unwrap().len(), 1, "{computers}");
    computers[0].clone()
}

pub(crate) async fn change(user: &User, mut request: Value) {
    request["access_key"] = computer(user).await["access_key"].clone();
    user.call("ChangeOwnComputer", request).await;
}

async fn folder_id(user: &User, name: &str) -> Value {
    let folders = computer(user).await["folders"].clone();
    folders.as_array().unwrap().iter().find(|folder| folder["name"] == name).unwrap()["id"].clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mount_that_has_lost_its_access_stays_listed_and_keeps_its_ids_when_access_returns() {
    let site = Site::start().await;
    let ((alice, _), (bob, tree)) = (person(&site, "alice").await, person(&site, "bob").await);
    alice.client.put("/user-alice/plots/z/mass", "91").await;
    let share = alice.share("user-alice", "plots/", "bob", true).await;
    site.admin("CreateGroup", json!({ "name": "juno", "manager": "bob", "replicate": false })).await;
    bob.client.create_bucket("runs").await;
    let (ids, names) = (tree.listing(PLOTS).await.elements("id"), tree.names("/Shared").await);

    alice.call("RevokeOwnShare", json!({ "id": share["id"] })).await;
    bob.call("SetManagedMember", json!({ "group": "juno", "user": "alice", "role": "manager" })).await;
    alice.call("SetManagedMember", json!({ "group": "juno", "user": "bob", "role": null })).await;
    bob.client.s3("DELETE", "/runs").await.expect(204);

    assert_eq!(tree.names("/Shared").await, names);
    assert!(tree.drive_names("/Shared").await.is_empty());
    for mount in [PLOTS, "/Shared/group-juno", "/Shared/runs"] {
        assert!(tree.listing(mount).await.expect(403).text().contains("sign in"));
        tree.sync("GET", &format!("{mount}/z/mass")).await.expect(403);
        tree.sync("PUT", &format!("{mount}/new")).await.expect(403);
    }
    assert_eq!(computer(&bob).await["refusal"]["path"], "Shared/plots (alice)");

    // Another folder of that name must not get the files that the computer has kept.
    alice.share("user-alice", "other/plots/", "bob", true).await;
    tree.listing(PLOTS).await.expect(403);
    alice.client.move_to("/user-alice/plots/", "/user-alice/final/").await.expect(201);
    alice.share("user-alice", "final/", "bob", true).await;
    assert_eq!(tree.listing("/Shared/final%20(alice)").await.elements("id"), ids);
    tree.listing(PLOTS).await.expect(404);

    change(&bob, json!({ "hide": [folder_id(&bob, "runs").await] })).await;
    assert!(!tree.names("/Shared").await.contains(&"runs/".to_owned()));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_chooses_the_mounts_of_each_computer_at_its_login_and_later() {
    let site = Site::start().await;
    let (alice, console) = (User::invite(&site, "alice").await, site.console_url());
    for name in ["atlas", "juno"] {
        site.admin("CreateGroup", json!({ "name": name, "manager": "alice", "replicate": false })).await;
    }
    let flow = site.visit("POST", &format!("{console}/index.php/login/v2")).await.json();
    let login = flow["login"].as_str().unwrap();
    let page = alice.browser("GET", &login[console.len()..]).await.expect(200).text();
    let groups = page.split_once("name=\"groups\" value=\"").unwrap().1.split_once('"').unwrap().0;
    let (request, juno) = (login.split_once('=').unwrap().1, groups.split_once(' ').unwrap().1);
    let form = format!("request={request}&groups={}&{juno}=on", groups.replace(' ', "+"));
    alice.browser("POST", "/sync-login").body(form).await.expect(200);
    let poll = site.visit("POST", flow["poll"]["endpoint"].as_str().unwrap());
    let issued = poll.body(format!("token={}", flow["poll"]["token"].as_str().unwrap())).await.json();
    let key = site.client(&json!({ "access_key": issued["loginName"], "secret_key": issued["appPassword"] }));
    let tree = Tree::of(&site, &key);
    assert_eq!(computer(&alice).await["last_contact"], Value::Null);
    assert_eq!(tree.names("/Shared").await, ["group-juno/"]);
    assert!(computer(&alice).await["last_contact"].is_string());

    let etag = tree.property("/", "getetag").await;
    change(&alice, json!({ "show": [folder_id(&alice, "group-atlas").await], "hide": [juno] })).await;
    assert_eq!(tree.names("/Shared").await, ["group-atlas/"]);
    assert_ne!(tree.property("/", "getetag").await, etag);
    let only_etag = "<propfind xmlns='DAV:'><prop><getetag/></prop></propfind>";
    let polled = tree.sync("PROPFIND", "/").header("depth", "0").body(only_etag).await;
    assert_eq!(polled.expect(207).elements("getetag"), tree.listing("/").await.elements("getetag")[..1]);

    let request = json!({ "access_key": issued["loginName"], "show": [juno] });
    User::invite(&site, "bob").await.try_call("ChangeOwnComputer", request).await.expect(404);
    let twice = json!({ "access_key": issued["loginName"], "show": [juno], "hide": [juno] });
    alice.try_call("ChangeOwnComputer", twice).await.expect(400);
}

#[tokio::test(flavor = "multi_thread")]
async fn each_run_of_a_recovery_gets_another_fingerprint_and_a_lost_share_stays_as_a_closed_mount() {
    let site = Site::start().await;
    let ((alice, _), (bob, tree)) = (person(&site, "alice").await, person(&site, "bob").await);
    let first = tree.begin_run().await;
    tree.sync("MKCOL", PLOTS).await.expect(403);
    assert!(tree.begin_run().await == first && tree.names("/Shared").await.is_empty());

    site.admin("StartHold", json!({})).await;
    let (second, etag) = (tree.begin_run().await, tree.property("/", "getetag").await);
    crate::harness::wait_for("the fingerprint changes again", async || tree.begin_run().await != second)
        .await;
    assert!(second != first && tree.property("/", "getetag").await == etag);
    assert!(computer(&bob).await["recovery_until"].is_string());

    tree.sync("MKCOL", PLOTS).await.expect(403);
    assert_eq!(tree.names("/Shared").await, ["plots (alice)/"]);
    alice.share("user-alice", "plots/", "bob", true).await;
    tree.sync("PUT", &format!("{PLOTS}/kept")).await.expect(201);

    change(&bob, json!({ "end_recovery": true })).await;
    assert_eq!(tree.begin_run().await, tree.fingerprint().await);
}

//! Operations on files run on the server, survive crashes, and can be undone.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use serde_json::{Value, json};

use crate::harness::{Site, User, World, noise, wait_for};

const HOME: &str = "user-alice";
const GROUP: &str = "group-juno";
/// More than one step of an operation.
const MANY: usize = 300;

pub(crate) fn request(action: &str, from: &str, to: &str) -> Value {
    let ((bucket, path), (to_bucket, to)) =
        (from.split_once('/').unwrap(), to.split_once('/').unwrap_or_default());
    let (folder, name) = to.trim_end_matches('/').rsplit_once('/').unwrap_or(("", to.trim_end_matches('/')));
    match action {
        "move" | "copy" => {
            json!({ "action": action, "bucket": bucket, "paths": [path], "to_bucket": to_bucket, "to_folder": folder, "new_name": name })
        }
        _ => json!({ "action": action, "bucket": bucket, "paths": [path] }),
    }
}

fn about(action: &str, operation: &Value) -> Value {
    json!({ "action": action, "operation": operation["id"] })
}

async fn plan(user: &User, request: &Value) -> Value {
    user.call("PlanOperation", json!({ "request": request })).await
}

async fn start(user: &User, request: &Value) -> Value {
    user.call(
        "StartOperation",
        json!({ "request": request, "consent": plan(user, request).await["consent"] }),
    )
    .await
}

pub(crate) async fn end_of(user: &User, mut operation: Value) -> Value {
    wait_for("the operation ends", async || {
        operation = user.call("GetOperation", json!({ "id": operation["id"] })).await;
        operation["state"] != "running"
    })
    .await;
    operation
}

pub(crate) async fn perform(user: &User, request: &Value) -> Value {
    end_of(user, start(user, request).await).await
}

/// The contents and the identity of each file in the buckets of these tests.
async fn files(site: &Site) -> BTreeMap<String, (Vec<u8>, String)> {
    let (root, mut found) = (site.root(), BTreeMap::new());
    for bucket in [HOME, GROUP] {
        for key in root.keys(bucket).await.into_iter().filter(|key| !key.ends_with('/')) {
            let path = format!("/{bucket}/{}", key.replace(' ', "%20"));
            found.insert(path.clone(), (root.get(&path).await, root.property(&path, "oc:fileid").await));
        }
    }
    found
}

async fn alice_in_group(site: &Site) -> User {
    let alice = User::invite(site, "alice").await;
    site.admin("CreateGroup", json!({ "name": "juno", "manager": "alice", "replicate": false })).await;
    alice
}

async fn fill(user: &User, folder: &str, count: usize) {
    let paths = Vec::from_iter((0..count).map(|number| format!("/{folder}{}/{number:03}", number % 3)));
    for some in paths.chunks(64) {
        join_all(
            some.iter().map(|path| {
                user.client.put(path, noise(path, if path.ends_with("77") { 20_000 } else { 9 }))
            }),
        )
        .await;
    }
}

/// Limits the files that the operations of alice handle in a second.
async fn slow_down(site: &Site, alice: &User, rate: usize) {
    site.set_quota("user", Some("alice"), json!({ "requests_per_s": rate })).await;
    wait_for("the limit applies", async || {
        join_all((0..2 * rate).map(|_| alice.client.s3("HEAD", "/group-juno").into_future())).await;
        site.delayed_requests().await > 0
    })
    .await;
}

/// Pauses the job whenever the operation has made some progress. That ends its step wherever it is, as a crash does.
/// Returns the result, and how often the operation was interrupted half-way.
async fn perform_with_crashes(site: &Site, user: &User, request: &Value) -> (Value, usize) {
    let latest = async || user.call("ListOwnOperations", json!({})).await["operations"][0].clone();
    site.pause("operations").await;
    let (mut operation, mut crashes) = (start(user, request).await, 0);
    while operation["state"] == "running" {
        crashes += usize::from(operation["files"] != 0);
        site.admin("ResumeWork", json!({ "name": "operations" })).await;
        let is_unchanged = |now: Value| now["files"] == operation["files"] && now["state"] == "running";
        let progress = async { while is_unchanged(latest().await) {} };
        tokio::time::timeout(Duration::from_secs(60), progress).await.unwrap();
        site.pause("operations").await;
        operation = latest().await;
    }
    (operation, crashes)
}

#[tokio::test(flavor = "multi_thread")]
async fn crashes_change_no_result_of_an_operation_or_of_its_undo() {
    let site = Site::start().await;
    let alice = alice_in_group(&site).await;
    fill(&alice, "user-alice/runs/", MANY).await;
    let (before, mut crashes) = (files(&site).await, 0);
    slow_down(&site, &alice, 150).await;
    let mut perform = async |request: Value| {
        let (done, count) = perform_with_crashes(&site, &alice, &request).await;
        assert_eq!(
            json!([done["state"], done["files"], done["skipped"]]),
            json!(["done", MANY, 0]),
            "{request}"
        );
        crashes += count;
        done
    };

    let moved = perform(request("move", "user-alice/runs/", "group-juno/runs/")).await;
    let expected = before.iter().map(|(path, file)| (path.replace(HOME, GROUP), file.clone()));
    assert!(files(&site).await == expected.collect());
    assert_eq!(alice.trash(GROUP).await, [""; 0], "a file was copied twice");
    perform(about("undo", &moved)).await;
    for (action, to, keys) in
        [("delete", "", 0), ("copy", "user-alice/copy/", 2 * MANY), ("move", "user-alice/new/", MANY)]
    {
        let done = perform(request(action, "user-alice/runs/", to)).await;
        assert_eq!(site.root().keys(HOME).await.len(), keys);
        perform(about("undo", &done)).await;
    }
    assert!(files(&site).await == before);
    assert!(crashes >= 3, "{crashes}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_crash_at_the_end_of_any_step_changes_no_result() {
    let site = Site::start().await;
    let alice = alice_in_group(&site).await;
    fill(&alice, "user-alice/runs/", MANY).await;
    let (before, mut steps) = (files(&site).await, site.files().intercept_steps());
    // Returns the operation, and whether it had a step of this number.
    let mut perform = async |request: Value, crashing_step: usize| {
        let mut has_crashed = false;
        let answer_steps = async {
            for number in 0..=usize::MAX {
                let step = steps.recv().await.unwrap();
                match number == crashing_step {
                    true => has_crashed = true,
                    false => step.send(()).unwrap(),
                }
            }
        };
        let done = tokio::select! {
            done = perform(&alice, &request) => done,
            () = answer_steps => unreachable!(),
        };
        let result = json!([done["state"], done["files"], done["skipped"]]);
        assert_eq!(result, json!(["done", MANY, 0]), "{request}");
        (done, has_crashed)
    };

    for (action, to, keys) in [
        ("move", "group-juno/runs/", [0, MANY]),
        ("copy", "group-juno/runs/", [MANY, MANY]),
        ("delete", "", [0, 0]),
        ("move", "user-alice/new/", [MANY, 0]),
    ] {
        // A rename takes the whole folder in one step.
        for step in 0..if to.starts_with(HOME) { 1 } else { 2 } {
            let trash = alice.trash(GROUP).await;
            let (done, has_crashed) = perform(request(action, "user-alice/runs/", to), step).await;
            assert!(has_crashed, "{action} {to} {step}");
            assert_eq!([site.root().keys(HOME).await.len(), site.root().keys(GROUP).await.len()], keys);
            assert_eq!(alice.trash(GROUP).await, trash, "a file was copied twice");
            assert!(perform(about("undo", &done), step).await.1 || step > 0);
        }
        assert!(files(&site).await == before, "{action} {to}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_step_runs_after_a_revocation_with_or_without_a_crash() {
    let site = Site::start().await;
    let alice = alice_in_group(&site).await;
    fill(&alice, "group-juno/runs/", MANY).await;
    let mut steps = site.files().intercept_steps();
    let mut next = request("copy", "group-juno/runs/", "group-juno/copy/");
    // The revocation comes at the end of a step, which then crashes or is recorded. Another manager resumes.
    for (name, crashes, copies) in [("bob", true, 250), ("carol", false, 250), ("dave", true, MANY)] {
        let user = User::invite(&site, name).await;
        alice.call("SetManagedMember", json!({ "group": "juno", "user": name, "role": "manager" })).await;
        let operation = start(&user, &next).await;
        let step = steps.recv().await.unwrap();
        user.call("RevokeOwnCredentials", json!({})).await;
        if crashes {
            drop(step);
        } else {
            step.send(()).unwrap();
        }
        next = about("resume", &operation);
        assert_eq!(end_of(&alice, operation).await["stop_reason"], "revoked");
        assert_eq!(alice.client.keys(GROUP).await.len(), MANY + copies);
    }
    drop(steps);
    assert_eq!(perform(&alice, &next).await["files"], MANY);
}

/// Two contents with the same length and Adler-32.
const TWINS: [&str; 2] = ["bbb", "c`c"];

#[tokio::test(flavor = "multi_thread")]
async fn an_undo_takes_a_file_for_the_original_only_if_it_has_the_same_bytes() {
    let site = Site::start().await;
    let alice = alice_in_group(&site).await;
    let client = &alice.client;
    client.enable_versioning(HOME).await;
    for (name, is_multipart, older) in [("a", false, 0), ("b", true, 0), ("c", false, 1), ("d", true, 1)] {
        let [home, group] = [HOME, GROUP].map(|bucket| format!("/{bucket}/{name}"));
        match is_multipart {
            true => client.put_as_part(&home, TWINS[older]).await,
            false => client.put(&home, TWINS[older]).await,
        }
        client.put(&home, TWINS[1]).await;
        let moved = perform(&alice, &request("move", &home[1..], &group[1..])).await;
        // The owner uncovers the older version.
        let versions =
            client.s3("GET", &format!("/{HOME}?versions&prefix={name}")).await.elements("VersionId");
        for version in &versions[..2] {
            client.delete(&format!("{home}?versionId={version}")).await;
        }

        let undone = perform(&alice, &about("undo", &moved)).await;
        assert_eq!(client.get(&home).await, TWINS[older].as_bytes());
        if older == 0 {
            assert_eq!(client.get(&group).await, TWINS[1].as_bytes());
            assert_eq!(undone["skipped_files"][0]["key"], name);
        } else {
            client.s3("HEAD", &group).await.expect(404);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_undo_restores_names_contents_and_identities_with_and_without_versioning() {
    for has_versions in [false, true] {
        let site = Site::start().await;
        let alice = alice_in_group(&site).await;
        if has_versions {
            alice.client.enable_versioning(HOME).await;
            alice.client.enable_versioning(GROUP).await;
        }
        for path in [
            "user-alice/a/old",
            "user-alice/a/1",
            "user-alice/a/b/2",
            "user-alice/x",
            "user-alice/x2",
            "user-alice/y",
            "group-juno/a/other",
        ] {
            alice.client.put(&format!("/{path}"), path).await;
        }
        alice.client.delete("/user-alice/a/old").await;
        let before = files(&site).await;
        for (action, from, to) in [
            ("move", "user-alice/a/", "user-alice/c/d/"),
            ("move", "user-alice/x", "user-alice/a/x"),
            ("move", "user-alice/x", "user-alice/y"),
            ("move", "user-alice/a", "group-juno/a/"),
            ("move", "user-alice/x", "group-juno/x"),
            ("copy", "user-alice/a/", "user-alice/a/"),
            ("copy", "user-alice/x", "group-juno/a/x"),
            ("delete", "user-alice/a/", ""),
            ("delete", "user-alice/x", ""),
        ] {
            let done = perform(&alice, &request(action, from, to)).await;
            assert!(files(&site).await != before && done["skipped"] == 0, "{done}");
            let undone = perform(&alice, &about("undo", &done)).await;
            assert_eq!(files(&site).await, before, "{action} {from} {to}, versioning: {has_versions}");
            assert_eq!([&undone["files"], &undone["skipped"]], [&done["files"], &json!(0)], "{undone}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_undo_leaves_what_has_changed_since_and_says_so() {
    let site = Site::start().await;
    let alice = alice_in_group(&site).await;
    for name in ["edited", "gone", "same", "taken"] {
        alice.client.put(&format!("/user-alice/a/{name}"), name).await;
    }
    let moved = perform(&alice, &request("move", "user-alice/a/", "group-juno/a/")).await;
    alice.client.put("/group-juno/a/edited", "newer").await;
    alice.client.delete("/group-juno/a/gone").await;
    alice.client.put("/user-alice/a/taken", "TAKEN").await;

    let skipped =
        json!([{ "key": "a/edited", "reason": "changed" }, { "key": "a/taken", "reason": "name-taken" }]);
    let planned = plan(&alice, &about("undo", &moved)).await;
    assert_eq!(
        json!([planned["files"], planned["missing"], planned["skipped_files"]]),
        json!([1, 1, skipped])
    );
    assert_eq!(perform(&alice, &about("undo", &moved)).await["skipped_files"], skipped);
    assert_eq!(alice.client.keys(GROUP).await, ["a/edited", "a/taken"]);
    assert_eq!(alice.client.get("/user-alice/a/taken").await, b"TAKEN");

    let id = alice.share(HOME, "a/", "juno", false).await["id"].clone();
    alice.client.move_to("/user-alice/a/", "/user-alice/b/").await.expect(201);
    alice.client.put("/user-alice/b/new", "new").await;
    let renamed = alice.call("ListOwnOperations", json!({})).await["operations"][0].clone();
    assert_eq!(plan(&alice, &about("undo", &renamed)).await["carried"], 1);
    perform(&alice, &about("undo", &renamed)).await;
    assert_eq!(alice.client.keys(HOME).await, ["a/new", "a/same", "a/taken"]);
    let share = &alice.call("ListOwnShares", json!({})).await["given"][0];
    assert_eq!([&share["id"], &share["path"]], [&id, &json!("a/")]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_that_is_refused_or_outdated_changes_nothing() {
    let site = Site::start().await;
    let (alice, bob) = (alice_in_group(&site).await, User::invite(&site, "bob").await);
    for path in ["a/1", "a/secret", "file", "other"] {
        alice.client.put(&format!("/user-alice/{path}"), path).await;
    }
    let (before, to_group) = (files(&site).await, request("move", "user-alice/a/", "group-juno/in/a/"));
    let refused = async |request: &Value, consent: &Value, status| {
        alice
            .try_call("StartOperation", json!({ "request": request, "consent": consent }))
            .await
            .expect(status);
        assert_eq!(files(&site).await, before, "{request}");
    };
    let consent = plan(&alice, &to_group).await["consent"].clone();
    alice.link(GROUP, "").await;
    refused(&to_group, &consent, 409).await;
    refused(&request("move", "user-alice/a/", "user-alice/file"), &Value::Null, 409).await;
    refused(&request("move", "user-alice/a/", "user-alice/a/b/"), &Value::Null, 403).await;
    refused(&request("delete", "user-alice/nothing", ""), &Value::Null, 404).await;

    alice.share(HOME, "a/", "bob", true).await;
    let lock =
        "<lockinfo xmlns='DAV:'><lockscope><exclusive/></lockscope><locktype><write/></locktype></lockinfo>";
    let token = bob
        .client
        .dav("LOCK", "/user-alice/a/1")
        .body(lock)
        .await
        .expect(200)
        .header("lock-token")
        .to_owned();
    refused(&to_group, &Value::Null, 409).await;
    bob.client.dav("UNLOCK", "/user-alice/a/1").header("lock-token", &token).await.expect(204);
    alice.client.deny(HOME, json!({ "Action": "s3:DeleteObject", "Resource": "{}/a/secret" })).await;
    refused(&to_group, &Value::Null, 403).await;
    refused(&request("delete", "user-alice/a/", ""), &Value::Null, 403).await;

    let unconfirmed = alice
        .call("StartOperation", json!({ "request": request("move", "user-alice/file", "user-alice/other") }))
        .await;
    assert_eq!(
        end_of(&alice, unconfirmed).await["skipped_files"],
        json!([{ "key": "file", "reason": "name-taken" }])
    );
    let deletion = request("delete", "user-alice/file", "");
    let consent = plan(&alice, &deletion).await["consent"].clone();
    alice.client.put("/user-alice/file", "written after the plan").await;
    let spared = alice.call("StartOperation", json!({ "request": deletion, "consent": consent })).await;
    assert_eq!(
        end_of(&alice, spared).await["skipped_files"],
        json!([{ "key": "file", "reason": "changed" }])
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_link_a_full_quota_and_a_revocation_stop_an_operation_until_a_manager_resumes_it() {
    let site = Site::start().await;
    let (alice, bob) = (alice_in_group(&site).await, User::invite(&site, "bob").await);
    alice.call("SetManagedMember", json!({ "group": "juno", "user": "bob", "role": "writer" })).await;
    fill(&alice, "group-juno/runs/", 30).await;
    let copy = request("copy", "group-juno/runs/", "group-juno/open/runs/");
    alice.client.put("/group-juno/open/", "").await;
    let stop_reason = async |operation: Value| {
        site.admin("ResumeWork", json!({ "name": "operations" })).await;
        let reason = end_of(&alice, operation).await["stop_reason"].clone();
        site.pause("operations").await;
        (reason, alice.client.keys(GROUP).await.len())
    };
    site.pause("operations").await;

    let operation = start(&bob, &copy).await;
    assert_eq!(start(&bob, &copy).await["id"], operation["id"], "a repeated request joins the operation");
    alice
        .try_call("StartOperation", json!({ "request": request("delete", "group-juno/runs/1/", "") }))
        .await
        .expect(409);
    alice.link(GROUP, "open/").await;
    assert_eq!(stop_reason(operation.clone()).await, (json!("new-readers"), 31));

    let resume = about("resume", &operation);
    assert_eq!(plan(&bob, &resume).await["gains"]["shares"][0]["path"], "open/");
    start(&bob, &resume).await;
    bob.call("RevokeOwnCredentials", json!({})).await;
    assert_eq!(stop_reason(operation.clone()).await, (json!("revoked"), 31));

    start(&alice, &resume).await;
    site.set_quota("group", Some("juno"), json!({ "objects": 40 })).await;
    assert_eq!(stop_reason(operation.clone()).await, (json!("quota"), 40));
    site.set_quota("group", Some("juno"), json!({ "objects": 100 })).await;
    start(&alice, &resume).await;
    assert_eq!(stop_reason(operation).await, (Value::Null, 61));
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_changes_after_a_stop_and_a_half_done_move_can_be_undone() {
    let site = Site::start().await;
    let alice = alice_in_group(&site).await;
    fill(&alice, "user-alice/runs/", 150).await;
    let before = files(&site).await;
    slow_down(&site, &alice, 10).await;
    let operation = start(&alice, &request("move", "user-alice/runs/", "group-juno/runs/")).await;
    let stopped = alice.call("StopOperation", json!({ "id": operation["id"] })).await;
    assert_eq!(stopped["stop_reason"], "requested");
    site.set_quota("user", Some("alice"), json!({ "requests_per_s": 10_000 })).await;
    files(&site).await;
    assert_eq!(json!(150 - site.root().keys(HOME).await.len()), stopped["files"]);

    perform(&alice, &about("undo", &stopped)).await;
    assert!(files(&site).await == before);
    alice.try_call("PlanOperation", json!({ "request": about("resume", &stopped) })).await.expect(409);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_selection_of_many_long_names_is_one_operation() {
    let site = Site::start().await;
    let alice = alice_in_group(&site).await;
    let paths = Vec::from_iter((0..90).map(|number| format!("{number}{}", "n".repeat(900))));
    for path in paths.iter().map(String::as_str).chain(["unselected"]) {
        alice.client.put(&format!("/{HOME}/{path}"), "x").await;
    }
    let moved =
        perform(&alice, &json!({ "action": "move", "bucket": HOME, "paths": paths, "to_bucket": GROUP }))
            .await;
    assert_eq!((&moved["files"], alice.client.keys(HOME).await), (&json!(90), vec!["unselected".to_owned()]));
    perform(&alice, &about("undo", &moved)).await;
    assert_eq!(alice.client.keys(HOME).await.len(), 91);
}

#[tokio::test(flavor = "multi_thread")]
async fn operations_work_away_from_the_home_site_of_a_bucket() {
    let lyon = Site::start_in(&World::default(), "lyon", 1, |_| {}).await;
    let beijing = Site::start_in(&lyon.world, "beijing", 1, |_| {}).await;
    lyon.link(&beijing).await;
    let alice = User::invite(&beijing, "alice").await;
    wait_for("lyon knows alice", async || {
        lyon.admin("ListUsers", json!({})).await.to_string().contains("alice")
    })
    .await;
    lyon.admin("CreateGroup", json!({ "name": "juno", "manager": "alice", "replicate": false })).await;
    lyon.admin("ReplicateBucket", json!({ "bucket": GROUP, "to": ["beijing"] })).await;
    wait_for("beijing has the group", async || {
        alice.try_call("ListOwnTrash", json!({ "bucket": GROUP })).await.text().contains("versions")
    })
    .await;
    alice.client.put("/user-alice/a/1", "one").await;

    let moved = perform(&alice, &request("move", "user-alice/a/", "group-juno/a/")).await;
    wait_for("lyon has the file", async || lyon.root().keys(GROUP).await == ["a/1"]).await;
    perform(&alice, &about("undo", &moved)).await;
    wait_for("the file has left lyon", async || lyon.root().keys(GROUP).await.is_empty()).await;
    assert_eq!(alice.client.get("/user-alice/a/1").await, b"one");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_folder_operations_of_a_network_drive_outlast_their_request_and_can_be_undone() {
    let site = Site::start().await;
    let alice = alice_in_group(&site).await;
    fill(&alice, "user-alice/runs/", 9).await;
    let latest = async || alice.call("ListOwnOperations", json!({})).await["operations"][0].clone();
    let (before, to_group) =
        (files(&site).await, || alice.client.move_to("/user-alice/runs/", "/group-juno/runs/"));

    site.pause("operations").await;
    tokio::select! {
        response = to_group().into_future() => panic!("{response:?}"),
        () = wait_for("the move has begun", async || latest().await["state"] == "running") => {}
    }
    site.admin("ResumeWork", json!({ "name": "operations" })).await;
    let moved = end_of(&alice, latest().await).await;
    assert_eq!([alice.client.keys(HOME).await.len(), alice.client.keys(GROUP).await.len()], [0, 9]);
    perform(&alice, &about("undo", &moved)).await;

    alice.client.dav("DELETE", "/user-alice/runs/").await.expect(204);
    perform(&alice, &about("undo", &latest().await)).await;
    assert_eq!(files(&site).await, before);
}

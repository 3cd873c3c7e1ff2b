//! The activity of a bucket, its trash and the history of a file say who did what.

use serde_json::{Value, json};

use crate::harness::{Site, User};
use crate::operations::{perform, request};

async fn manager_and_member(site: &Site) -> (User, User) {
    let (alice, bob) = (User::invite(site, "alice").await, User::invite(site, "bob").await);
    site.admin("CreateGroup", json!({ "name": "juno", "manager": "alice", "replicate": false })).await;
    alice.call("SetManagedMember", json!({ "group": "juno", "user": "bob", "role": "writer" })).await;
    (alice, bob)
}

fn columns(rows: &Value, names: &[&str]) -> Value {
    rows.as_array()
        .unwrap()
        .iter()
        .map(|row| Value::from_iter(names.iter().map(|name| row[name].clone())))
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_activity_names_the_person_whichever_client_was_used_and_hides_private_paths() {
    let site = Site::start().await;
    let ((alice, bob), carol) = (manager_and_member(&site).await, User::invite(&site, "carol").await);
    for key in ["by-drive/1", "by-job/1", "by-job/sub/2", "by-s3", "by-console/1", "old-name/1"] {
        alice.client.put(&format!("/group-juno/{key}"), "x").await;
    }
    bob.client.put("/user-bob/private-name/1", "x").await;
    for key in ["by-job/1", "by-job/sub/2"] {
        bob.client.delete(&format!("/group-juno/{key}")).await;
    }
    bob.client.dav("DELETE", "/group-juno/by-drive/").await.expect(204);
    alice.client.delete("/group-juno/by-s3").await;
    perform(&bob, &request("delete", "group-juno/by-console/", "")).await;
    bob.client.move_to("/group-juno/old-name/", "/group-juno/new-name/").await.expect(201);
    let moved = perform(&bob, &request("move", "user-bob/private-name/", "group-juno/results/")).await;
    bob.client.put("/group-juno/notes", "x").await;
    alice.share("group-juno", "results/", "carol", false).await;

    let activity = alice.call("ListBucketActivity", json!({ "bucket": "group-juno" })).await;
    let place = |key| json!({ "bucket": "group-juno", "key": key });
    let operations = json!([
        ["bob", "move", null, place("results/"), false],
        ["bob", "move", place("old-name/"), place("new-name/"), true],
        ["bob", "delete", place("by-console/"), null, true],
        ["bob", "delete", place("by-drive/"), null, true],
    ]);
    assert_eq!(columns(&activity["operations"], &["author", "action", "from", "to", "can_undo"]), operations);
    let mut events = columns(&activity["events"], &["user", "kind", "path", "files"]);
    events.as_array_mut().unwrap().sort_by_key(Value::to_string);
    let expected = json!([
        ["alice", "deleted", "by-s3", 1],
        ["alice", "shared", "results/", 0],
        ["alice", "written", "new-name/1", 1],
        ["bob", "deleted", "by-job/", 2],
        ["bob", "written", "notes", 1],
    ]);
    assert_eq!(events, expected);

    let deleted = alice.call("ListOwnTrash", json!({ "bucket": "group-juno" })).await;
    let removers =
        json!([["alice", "bob"], ["alice", "bob"], ["alice", "bob"], ["alice", "bob"], ["alice", "alice"]]);
    assert_eq!(columns(&deleted["versions"], &["written_by", "removed_by"]), removers);
    alice
        .try_call("PlanOperation", json!({ "request": { "action": "undo", "operation": moved["id"] } }))
        .await
        .expect(409);
    carol.try_call("GetOperation", json!({ "id": moved["id"] })).await.expect(404);
    carol.try_call("ListBucketActivity", json!({ "bucket": "group-juno" })).await.expect(403);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_trash_of_a_file_follows_it_through_renames_and_restores_to_its_present_name() {
    let site = Site::start().await;
    let (alice, bob) = manager_and_member(&site).await;
    alice.client.put("/group-juno/code/fit", "1").await;
    bob.client.put("/group-juno/code/fit", "22").await;
    bob.client.move_to("/group-juno/code/", "/group-juno/analysis/").await.expect(201);
    bob.client.move_to("/group-juno/analysis/fit", "/group-juno/final").await.expect(201);
    alice.client.put("/group-juno/final", "333").await;
    alice.client.put("/group-juno/code/fit", "another file").await;
    alice.client.delete("/group-juno/code/fit").await;

    let history = alice.call("ListOwnTrash", json!({ "bucket": "group-juno", "history_of": "final" })).await;
    let expected = json!([["final", 2, "bob", "alice"], ["code/fit", 1, "alice", "bob"]]);
    assert_eq!(columns(&history["versions"], &["key", "size", "written_by", "removed_by"]), expected);
    let restore = |to| json!({ "bucket": "group-juno", "key": "code/fit", "id": history["versions"][1]["id"], "to": to });
    alice.try_call("RestoreOwnVersion", restore("elsewhere")).await.expect(409);
    alice.call("RestoreOwnVersion", restore("final")).await;
    assert_eq!(alice.client.get("/group-juno/final").await, b"1");
}

#[tokio::test(flavor = "multi_thread")]
async fn in_a_group_the_help_desk_undoes_only_the_deletions_of_the_user_who_asks() {
    for has_versions in [false, true] {
        let site = Site::start().await;
        let (alice, bob) = manager_and_member(&site).await;
        if has_versions {
            alice.client.enable_versioning("group-juno").await;
        }
        for (user, path) in [(&alice, "/group-juno/on-purpose"), (&bob, "/group-juno/by-mistake")] {
            alice.client.put(path, "x").await;
            user.client.delete(path).await;
        }
        let restore = async |place: Value| {
            site.admin(
                "RestoreForUser",
                json!({ "user": "bob", "bucket": "group-juno", "minutes": 5, "place": place }),
            )
            .await["place"]
                .take()
        };
        assert_eq!(restore(restore(Value::Null).await).await, Value::Null);
        assert_eq!(alice.client.keys("group-juno").await, ["by-mistake"]);
    }
}

//! What a deletion or a move leaves for the computers that have the folder.

use futures_util::future::join_all;
use serde_json::json;

use crate::harness::{Site, Tree, User};
use crate::sync_computers::{change, computer};
use crate::sync_tree::person;

pub(crate) const PLOTS: &str = "/Shared/plots%20(alice)";

/// Alice shares a folder with these files with Bob, whose computer has listed it.
pub(crate) async fn shared(site: &Site, names: impl IntoIterator<Item = String>) -> [(User, Tree); 2] {
    let ((alice, own), (bob, tree)) = (person(site, "alice").await, person(site, "bob").await);
    join_all(
        names.into_iter().map(async |name| alice.client.put(&format!("/user-alice/plots/{name}"), "x").await),
    )
    .await;
    alice.share("user-alice", "plots/", "bob", true).await;
    tree.names(PLOTS).await;
    [(alice, own), (bob, tree)]
}

async fn another_key(site: &Site, user: &User) -> Tree {
    Tree::of(site, &site.client(&user.call("CreateOwnKey", json!({ "name": "other" })).await))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_folder_that_leaves_a_computers_view_in_any_way_stays_there_empty() {
    let site = Site::start().await;
    let names = ["deleted", "moved", "private", "renamed"];
    let [(alice, own), (bob, tree)] = shared(&site, names.map(|name| format!("{name}/sub/file"))).await;
    alice.client.create_bucket("runs").await;

    own.dav("DELETE", "/plots/deleted").await.expect(204);
    for (name, to) in [("moved", "/Shared/runs/moved"), ("private", "/private"), ("renamed", "/plots/new")] {
        own.move_to(&format!("/plots/{name}"), to).await.expect(201);
    }

    assert_eq!(tree.names(PLOTS).await, ["deleted/", "moved/", "new/", "private/"]);
    assert_eq!(own.names("/plots").await, ["deleted/", "moved/", "new/"]);
    assert_eq!(tree.drive_names(PLOTS).await, ["new/"]);
    assert_eq!(another_key(&site, &bob).await.names(PLOTS).await, ["new/"]);
    own.move_to("/plots/deleted", "/back").await.expect(404);
    tree.sync("PUT", &format!("{PLOTS}/private/sub/unsent")).await.expect(201);
    tree.sync("PUT", &format!("{PLOTS}/moved")).body("a file now").await.expect(201);
    tree.sync("DELETE", &format!("{PLOTS}/deleted")).await.expect(204);
    assert_eq!(tree.names(PLOTS).await, ["moved", "new/", "private/"]);
    assert_eq!(own.names("/plots").await, ["(escaped file) moved", "deleted/", "moved/", "new/", "private/"]);

    own.dav("MKCOL", "/plots/deleted").await.expect(201);
    assert!(tree.names(&format!("{PLOTS}/deleted")).await.is_empty());
    assert_eq!(own.names("/plots/deleted").await, ["sub/"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_old_name_stays_whenever_a_computer_cannot_follow_a_rename() {
    let site = Site::start().await;
    let [(_alice, own), (bob, tree)] = shared(&site, ["a/file", "b/file"].map(str::to_owned)).await;
    let rename =
        async |from: &str, to: &str| own.move_to(&format!("/plots/{from}"), &format!("/plots/{to}")).await;
    let id = tree.property(&format!("{PLOTS}/a"), "oc:id").await;
    rename("a", "c").await.expect(201);
    rename("c", "a").await.expect(201);
    assert_eq!(tree.property(&format!("{PLOTS}/a"), "oc:id").await, id);

    rename("a", "c").await.expect(201);
    rename("b", "a").await.expect(201);
    assert_eq!(tree.names(PLOTS).await, ["a/", "b/", "c/"]);

    bob.client.put("/user-bob/mine/sub/file", "x").await;
    let to = tree.url_of(&format!("{PLOTS}/mine"));
    tree.sync("MOVE", "/mine").header("destination", &to).await.expect(201);
    rename("mine", "ours").await.expect(201);
    assert_eq!(tree.names(&format!("{PLOTS}/mine")).await, ["sub/"]);
    rename("ours", "final").await.expect(201);
    assert_eq!(tree.names(PLOTS).await, ["a/", "b/", "c/", "final/", "mine/"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_that_may_have_missed_a_moved_folder_fails_visibly() {
    let site = Site::start().await;
    let (alice, tree) = person(&site, "alice").await;
    alice.client.put("/user-alice/b/run/out", "x").await;
    tree.begin_run().await;
    let is_complete = async || tree.listing("/b").await.expect(207).text().ends_with("</d:multistatus>\n");
    assert!(is_complete().await);
    // The move must fall into a later millisecond than the beginning of the run.
    alice.client.put("/user-alice/a/large", vec![0; 1 << 20]).await;

    alice.client.move_to("/user-alice/b/run/", "/user-alice/a/run/").await.expect(201);

    assert!(!is_complete().await);
    tree.begin_run().await;
    assert!(is_complete().await);
}

#[tokio::test(flavor = "multi_thread")]
async fn deleting_a_folder_spares_the_files_that_have_arrived_since_the_last_run() {
    let site = Site::start().await;
    let (alice, tree) = person(&site, "alice").await;
    for key in ["run/sub/known", "run/sub/edited", "moved"] {
        alice.client.put(&format!("/user-alice/{key}"), "x").await;
    }
    tree.begin_run().await;
    tree.sync("PUT", "/run/sub/uploaded").await.expect(201);
    alice.client.put("/user-alice/large", vec![0; 1 << 20]).await;
    for key in ["run/sub/edited", "run/sub/new"] {
        alice.client.put(&format!("/user-alice/{key}"), "y").await;
    }
    alice.client.move_to("/user-alice/moved", "/user-alice/run/sub/moved").await.expect(201);

    tree.begin_run().await;
    tree.names("/run/sub").await;
    tree.sync("MOVE", "/run").header("destination", &tree.url_of("/old")).await.expect(201);
    tree.sync("DELETE", "/old/sub").await.expect(204);

    assert_eq!(tree.names("/old/sub").await, ["edited", "moved", "new"]);
    tree.begin_run().await;
    tree.sync("DELETE", "/old").await.expect(204);
    assert_eq!(alice.client.keys("user-alice").await, ["large"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deletion_spares_the_new_files_of_a_folder_that_earlier_runs_have_not_finished() {
    let site = Site::start().await;
    let (alice, tree) = person(&site, "alice").await;
    let put = async |keys: &[&str]| {
        // The files must fall into another millisecond than the runs before and after them.
        alice.client.put("/user-alice/large", vec![0; 1 << 20]).await;
        join_all(keys.iter().map(async |key| alice.client.put(&format!("/user-alice/{key}"), "x").await))
            .await;
        alice.client.put("/user-alice/large", vec![1; 1 << 20]).await;
    };
    let run = async |listed: &[&str]| {
        tree.begin_run().await;
        join_all(listed.iter().map(|folder| tree.names(folder))).await;
    };
    put(&["first/new", "stuck/sub/old", "stuck-not/old"]).await;
    run(&["/first", "/stuck", "/stuck/sub", "/stuck-not"]).await;
    run(&["/first"]).await;
    tree.sync("DELETE", "/first").await.expect(204);
    run(&["/first"]).await;
    put(&["other"]).await;
    tree.begin_run().await;
    tree.sync("GET", "/other").await.expect(200);

    put(&["stuck/sub/new", "stuck-not/new"]).await;
    run(&["/stuck", "/stuck/sub", "/stuck-not"]).await;
    run(&["/stuck", "/stuck/sub"]).await;
    run(&[]).await;
    put(&["stuck/latest"]).await;
    run(&["/stuck", "/stuck/sub"]).await;
    for folder in ["/stuck", "/stuck-not"] {
        tree.sync("DELETE", folder).await.expect(204);
    }

    let kept = ["first/new", "large", "other", "stuck/latest", "stuck/sub/new"];
    assert_eq!(alice.client.keys("user-alice").await, kept);
    run(&["/stuck", "/stuck/sub"]).await;
    run(&[]).await;
    for folder in ["/first", "/stuck"] {
        tree.sync("DELETE", folder).await.expect(204);
    }
    assert_eq!(alice.client.keys("user-alice").await, ["large", "other"]);
}

/// A node that crashes forgets the transfers of the last minute, which may be all that a new computer has made.
#[tokio::test(flavor = "multi_thread")]
async fn without_a_known_transfer_a_deletion_spares_the_files_that_are_newer_than_the_key() {
    let site = Site::start().await;
    let (alice, _) = person(&site, "alice").await;
    for (folder, has_begun_run) in [("here", true), ("elsewhere", false)] {
        alice.client.put(&format!("/user-alice/{folder}/known"), "x").await;
        // The key must fall into another millisecond than either file.
        alice.client.put("/user-alice/large", vec![0; 1 << 20]).await;
        let tree =
            Tree::of(&site, &site.client(&alice.call("CreateOwnKey", json!({ "name": folder })).await));
        alice.client.put("/user-alice/large", vec![1; 1 << 20]).await;
        alice.client.put(&format!("/user-alice/{folder}/new"), "x").await;
        if has_begun_run {
            tree.begin_run().await;
        }

        tree.sync("DELETE", &format!("/{folder}")).await.expect(204);
    }

    assert_eq!(alice.client.keys("user-alice").await, ["elsewhere/new", "here/new", "large"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn more_than_half_of_a_share_waits_for_a_decision_whichever_way_it_is_removed() {
    let site = Site::start().await;
    let [(alice, _), (bob, tree)] = shared(&site, (0..10).map(|number| format!("all/{number}"))).await;
    let count = async || alice.client.keys("user-alice").await.len();
    let delete = |name: String| tree.dav("DELETE", &format!("{PLOTS}/all/{name}"));
    for _ in 0..6 {
        tree.dav("PUT", &format!("{PLOTS}/all/own")).await.expect(201);
        delete("own".to_owned()).await.expect(204);
    }
    for number in 0..5 {
        delete(number.to_string()).await.expect(204);
    }

    assert!(delete("5".to_owned()).await.expect(403).text().contains("Computers"));
    delete(String::new()).await.expect(403);
    tree.move_to(&format!("{PLOTS}/all"), "/taken").await.expect(403);
    tree.dav("MKCOL", "/empty").await.expect(201);
    tree.move_to("/empty", &format!("{PLOTS}/all")).header("overwrite", "T").await.expect(403);
    assert_eq!(count().await, 5);
    let held = json!([{ "folder": "plots (alice)", "files": 6, "out_of": 10 }]);
    assert_eq!(computer(&bob).await["held_deletions"], held);

    let etag = tree.property(&format!("{PLOTS}/all"), "getetag").await;
    change(&bob, json!({ "allow_deletions": false })).await;
    assert_eq!(tree.entries(&format!("{PLOTS}/all")).await[0], "5 MGW");
    assert_ne!(tree.property(&format!("{PLOTS}/all"), "getetag").await, etag);
    delete("5".to_owned()).await.expect(403);
    assert_eq!(count().await, 5);
}

#[tokio::test(flavor = "multi_thread")]
async fn parallel_deletions_stop_at_100_files_of_others_until_the_user_allows_them() {
    let site = Site::start().await;
    let [(alice, own), (bob, tree)] =
        shared(&site, (0..300).map(|number| format!("{}/{number}", number / 150))).await;
    let mut deleted = 0;
    for first in (0..150).step_by(30) {
        let deletions =
            (first..first + 30).map(async |number| tree.sync("DELETE", &format!("{PLOTS}/0/{number}")).await);
        let responses = join_all(deletions).await;
        assert!(responses.iter().all(|response| [204, 403].contains(&response.status)));
        deleted += responses.iter().filter(|response| response.status == 204).count();
    }
    assert!((90..=100).contains(&deleted), "{deleted}");

    change(&bob, json!({ "allow_deletions": true })).await;
    tree.sync("DELETE", &format!("{PLOTS}/0")).await.expect(204);
    own.dav("DELETE", "/plots/1").await.expect(204);
    assert_eq!(alice.client.keys("user-alice").await, ["plots/"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_permission_covers_only_the_files_that_were_in_the_affected_folder() {
    let site = Site::start().await;
    let folders = ["runs/1", "runs/2", "runs/3", "paper"];
    let names = |folder: &'static str| (0..101).map(move |number| format!("{folder}/{number}"));
    let [(alice, _), (bob, tree)] = shared(&site, folders.into_iter().flat_map(names)).await;
    let delete = |folder: &str| tree.dav("DELETE", &format!("{PLOTS}/{folder}"));
    let allow = || change(&bob, json!({ "allow_deletions": true }));

    delete("runs/1").await.expect(403);
    delete("runs/2").await.expect(403);
    allow().await;
    delete("runs/1").await.expect(204);
    delete("paper").await.expect(403);
    delete("runs/2").await.expect(204);

    allow().await;
    delete("runs/3").await.expect(204);
    // The new files must fall into a later millisecond than the permission.
    alice.client.put("/user-alice/large", vec![0; 1 << 20]).await;
    join_all(
        names("paper").map(async |name| alice.client.put(&format!("/user-alice/plots/{name}"), "y").await),
    )
    .await;
    delete("paper").await.expect(403);
    assert_eq!(tree.drive_names(&format!("{PLOTS}/paper")).await.len(), 101);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_recipient_does_not_learn_the_names_of_folders_that_were_removed_before_they_were_shared() {
    let site = Site::start().await;
    let [(alice, own), (_bob, tree)] = shared(&site, ["file".to_owned()]).await;
    own.names("/").await;
    for folder in ["later", "dragged"] {
        for name in ["deleted", "moved", "kept"] {
            alice.client.put(&format!("/user-alice/{folder}/{name}/file"), "x").await;
        }
        own.dav("DELETE", &format!("/{folder}/deleted")).await.expect(204);
        own.move_to(&format!("/{folder}/moved"), &format!("/{folder}-private")).await.expect(201);
    }

    own.move_to("/dragged", "/plots/dragged").await.expect(201);
    own.move_to("/plots/dragged", "/plots/renamed").await.expect(201);
    alice.share("user-alice", "later/", "bob", false).await;

    for folder in ["/Shared/later%20(alice)", "/Shared/plots%20(alice)/renamed"] {
        assert_eq!(tree.names(folder).await, ["kept/"]);
    }
    assert_eq!(own.names("/plots/renamed").await, ["deleted/", "kept/"]);
}

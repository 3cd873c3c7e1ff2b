//! The old name of a renamed folder is listed for one run, to find the computers that would delete it.

use crate::harness::{Site, Tree};
use crate::sync_deletions::{PLOTS, shared};
use crate::sync_tree::person;

async fn unreadable_names(tree: &Tree, path: &str) -> Vec<String> {
    let entries = tree.entries(path).await;
    let all = entries.iter().map(|entry| entry.rsplit_once(' ').unwrap());
    all.filter(|(_, letters)| !letters.contains('G')).map(|(name, _)| name.to_owned()).collect()
}

/// Begins a run, and returns the old names that it is offered in a folder.
async fn offered_in_next_run(tree: &Tree, path: &str) -> Vec<String> {
    tree.begin_run().await;
    unreadable_names(tree, path).await
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_client_that_may_have_the_folder_and_can_check_is_offered_its_old_name_once() {
    let site = Site::start().await;
    let [(alice, own), (_, tree)] = shared(&site, ["a/file", "b/file"].map(str::to_owned)).await;
    own.sync("MOVE", "/plots/a").header("destination", &own.url_of("/plots/c")).await.expect(201);
    own.move_to("/plots/b", "/plots/d").await.expect(201);
    alice.client.put("/user-alice/plots/b", "a file has the name now").await;
    let (_, later) = person(&site, "carol").await;
    alice.share("user-alice", "plots/", "carol", false).await;

    for (agent, is_offered) in [
        ("mirall/3.7.3git", false),
        ("mirall/33.0.4", false),
        ("Nextcloud-android/3.33.0", false),
        ("mirall/33.0.5-1", true),
    ] {
        let listing = tree.dav("PROPFIND", PLOTS).header("depth", "1").header("user-agent", agent).await;
        let has_old_name = listing.expect(207).elements("href").iter().any(|href| href.ends_with("/a/"));
        assert_eq!(has_old_name, is_offered, "{agent}");
    }
    assert_eq!(unreadable_names(&tree, PLOTS).await, ["a/"]);
    tree.sync("PROPFIND", &format!("{PLOTS}/a")).header("depth", "0").await.expect(404);
    for (tree, path) in [(&tree, PLOTS), (&own, "/plots"), (&later, PLOTS)] {
        assert_eq!(offered_in_next_run(tree, path).await, [""; 0]);
        assert_eq!(tree.names(path).await, ["b", "c/", "d/"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_computer_that_lists_offered_names_keeps_any_number_of_them() {
    let site = Site::start().await;
    let names = Vec::from_iter((10..30).map(|number| format!("old{number}/")));
    let [(_, own), (_, tree)] = shared(&site, names.iter().map(|name| format!("{name}sub/file"))).await;
    for name in &names {
        own.move_to(&format!("/plots/{name}"), &format!("/plots/{}", name.replace("old", "new")))
            .await
            .expect(201);
    }
    assert_eq!(offered_in_next_run(&tree, PLOTS).await, names);
    let etag = async || tree.listing(PLOTS).await.elements("getetag").remove(0);
    let first_etag = etag().await;

    let (first, others) = names.split_first().unwrap();
    // The later half lies within a period that is known already, and must be refused all the same.
    for name in others.iter().step_by(2).chain(others.iter().skip(1).step_by(2)) {
        let listing = tree.listing(&format!("{PLOTS}/{name}")).await;
        assert!(listing.expect(404).text().contains("was renamed"), "{name}");
    }

    assert_ne!(etag().await, first_etag);
    assert_eq!(offered_in_next_run(&tree, PLOTS).await, [""; 0]);
    let kept = tree.names(PLOTS).await;
    assert!(kept.ends_with(others) && !kept.contains(first), "{kept:?}");
    assert_eq!(own.names("/plots").await.len(), names.len());
    tree.sync("PUT", &format!("{PLOTS}/{}sub/unsent", others[0])).await.expect(201);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_that_meets_a_rename_half_way_can_still_follow_it() {
    let site = Site::start().await;
    let [(_, own), (_, tree)] = shared(&site, ["a/file".to_owned()]).await;
    assert_eq!(offered_in_next_run(&tree, PLOTS).await, [""; 0]);
    own.move_to("/plots/a", "/plots/b").await.expect(201);

    tree.listing(&format!("{PLOTS}/a")).await.expect(404);

    assert_eq!(offered_in_next_run(&tree, PLOTS).await, ["a/"]);
    assert_eq!(tree.names(PLOTS).await, ["b/"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unfollowed_rename_is_shown_while_a_later_one_is_still_being_checked() {
    let site = Site::start().await;
    let [(_, own), (_, tree)] = shared(&site, ["a/file", "b/file"].map(str::to_owned)).await;
    own.move_to("/plots/a", "/plots/c").await.expect(201);
    assert_eq!(offered_in_next_run(&tree, PLOTS).await, ["a/"]);
    own.move_to("/plots/b", "/plots/d").await.expect(201);
    assert_eq!(unreadable_names(&tree, PLOTS).await, ["a/", "b/"]);
    for name in ["a", "b"] {
        tree.listing(&format!("{PLOTS}/{name}")).await.expect(404);
    }

    assert_eq!(offered_in_next_run(&tree, PLOTS).await, ["b/"]);
    assert_eq!(tree.names(PLOTS).await, ["a/", "c/", "d/"]);
    assert_eq!(offered_in_next_run(&tree, PLOTS).await, [""; 0]);
    assert_eq!(tree.names(PLOTS).await, ["a/", "b/", "c/", "d/"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_that_was_offered_an_old_name_leaves_the_deletion_of_shares_to_the_next() {
    let site = Site::start().await;
    let files = ["a/file", "parent/shared/file", "shared-file", "private"].map(str::to_owned);
    let [(alice, own), (_, tree)] = shared(&site, files).await;
    person(&site, "carol").await;
    for path in ["plots/parent/shared/", "plots/shared-file"] {
        alice.share("user-alice", path, "carol", false).await;
    }
    own.move_to("/plots/a", "/plots/b").await.expect(201);
    let delete = async |name: &str| tree.sync("DELETE", &format!("{PLOTS}/{name}")).await;

    assert_eq!(offered_in_next_run(&tree, PLOTS).await, ["a/"]);
    for (name, status) in [("parent", 423), ("parent/shared", 423), ("shared-file", 423), ("private", 204)] {
        delete(name).await.expect(status);
    }

    assert_eq!(offered_in_next_run(&tree, PLOTS).await, [""; 0]);
    for name in ["parent", "shared-file"] {
        delete(name).await.expect(204);
    }
}

//! A share opens only what was shared: no older versions, no denied subfolder, and no other file of its name.

use serde_json::{Value, json};

use crate::harness::{Client, Site, User, wait_for};

#[tokio::test(flavor = "multi_thread")]
async fn a_recipient_cannot_read_list_copy_delete_or_uncover_versions_from_before_the_share() {
    let site = Site::start().await;
    let (alice, bob) = (User::invite(&site, "alice").await, User::invite(&site, "bob").await);
    alice.client.enable_versioning("user-alice").await;
    for key in ["old/gone", "moved", "moved", "plan", "plan"] {
        alice.client.put(&format!("/user-alice/p/{key}"), key).await;
    }
    alice.client.delete("/user-alice/p/old/gone").await;
    alice.client.move_to("/user-alice/p/moved", "/user-alice/private").await.expect(201);
    alice.share("user-alice", "p/", "bob", true).await;

    let listing = "/user-alice?versions&prefix=p/";
    assert_eq!(bob.client.s3("GET", listing).await.elements("Key"), ["p/plan"; 2]);
    assert_eq!(
        bob.client.s3("GET", &format!("{listing}&max-keys=1")).await.elements("NextKeyMarker"),
        ["p/plan"]
    );
    assert_eq!(bob.client.s3("GET", &format!("{listing}&delimiter=/")).await.elements("Prefix"), ["p/"]);
    let all = alice.client.s3("GET", listing).await;
    assert_eq!(all.elements("Key").len(), 6);
    for (key, id) in all.elements("Key").into_iter().zip(all.elements("VersionId")) {
        let (path, is_open) = (format!("/user-alice/{key}?versionId={id}"), key == "p/plan");
        let copy = bob.client.s3("PUT", "/user-bob/copy").header("x-amz-copy-source", &path).await;
        assert_eq!(
            [bob.client.s3("GET", &path).await.status, copy.status],
            [if is_open { 200 } else { 403 }; 2],
            "{path}"
        );
        if !is_open {
            bob.client.s3("DELETE", &path).await.expect(403);
        }
    }

    // A closed version needs consent although it reaches the trash after the share was made.
    let gone = alice.client.s3("GET", &format!("{listing}old/")).await.elements("VersionId");
    for id in gone.iter().rev() {
        alice.client.s3("DELETE", &format!("/user-alice/p/old/gone?versionId={id}")).await.expect(204);
    }
    assert_eq!(site.undelete("user-alice").await, 1);

    // A version from the time of the share stays open after its deletion.
    bob.client.put("/user-alice/p/new", "1").await;
    let marker = bob.client.s3("DELETE", "/user-alice/p/new").await.header("x-amz-version-id").to_owned();
    bob.client.s3("DELETE", &format!("/user-alice/p/new?versionId={marker}")).await.expect(204);
    assert_eq!(bob.client.get("/user-alice/p/new").await, b"1");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rename_waits_until_the_deny_also_has_the_new_name() {
    let site = Site::start().await;
    let (alice, bob) = (User::invite(&site, "alice").await, User::invite(&site, "bob").await);
    alice.client.put("/user-alice/paper/draft", "open").await;
    alice.share("user-alice", "paper/", "bob", false).await;
    let deny = async |folders: &[&str]| {
        let resources =
            Vec::from_iter(folders.iter().map(|it| format!("arn:aws:s3:::user-alice/{it}/referees/*")));
        let statement = json!({
            "Effect": "Deny", "Principal": { "AWS": "arn:aws:iam:::user/bob" },
            "Action": "s3:GetObject", "Resource": resources,
        });
        alice
            .client
            .s3("PUT", "/user-alice?policy")
            .body(json!({ "Statement": [statement] }).to_string())
            .await
            .expect(204);
    };
    deny(&["paper"]).await;
    alice
        .client
        .move_to("/user-alice/paper/", "/user-alice/final/")
        .await
        .expect_error(409, "InvalidBucketState");
    alice.client.put("/user-alice/paper/referees/report", "private").await;
    alice.share("user-alice", "paper/referees/report", "bob", false).await;
    alice.client.move_to("/user-alice/paper/referees/report", "/user-alice/report").await.expect(409);
    alice.client.move_to("/user-alice/paper/referees/", "/user-alice/paper/other/").await.expect(409);

    deny(&["paper", "final"]).await;
    alice.client.move_to("/user-alice/paper/", "/user-alice/final/").await.expect(201);
    assert_eq!(bob.client.get("/user-alice/final/draft").await, b"open");
    bob.client.s3("GET", "/user-alice/final/referees/report").await.expect(403);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_recipient_can_empty_a_shared_folder_but_not_move_or_end_it() {
    let site = Site::start().await;
    let (alice, bob) = (User::invite(&site, "alice").await, User::invite(&site, "bob").await);
    alice.client.put("/user-alice/top/paper/draft", "1").await;
    for folder in ["top/paper/", "inbox/"] {
        alice.share("user-alice", folder, "bob", true).await;
    }
    for (from, to) in [
        ("top/paper/", "/user-bob/paper/"),
        ("top/", "/user-bob/top/"),
        ("top/paper/", "/user-alice/inbox/paper/"),
    ] {
        bob.client.move_to(&format!("/user-alice/{from}"), to).await.expect(403);
    }
    assert_eq!(alice.client.keys("user-alice").await, ["top/paper/draft"]);
    bob.client.dav("DELETE", "/user-alice/top/paper/").await.expect(204);
    bob.browser("DELETE", "/s3/user-alice/top/paper/?x-mucura-vacate=1").await.expect(204);
    alice.client.put("/user-alice/top/paper/draft", "2").await;
    assert_eq!(bob.client.get("/user-alice/top/paper/draft").await, b"2");
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_manager_declines_a_share_for_a_group() {
    let site = Site::start().await;
    let (alice, bob) = (User::invite(&site, "alice").await, User::invite(&site, "bob").await);
    let carol = User::invite(&site, "carol").await;
    site.admin("CreateGroup", json!({ "name": "juno", "manager": "alice" })).await;
    alice.call("SetManagedMember", json!({ "group": "juno", "user": "carol", "role": "writer" })).await;
    let request = json!({ "id": bob.share("user-bob", "unwanted/", "juno", false).await["id"] });
    carol.try_call("RevokeOwnShare", request.clone()).await.expect(404);
    alice.call("RevokeOwnShare", request).await;
    assert_eq!(carol.call("ListOwnShares", json!({})).await["received"], json!([]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_link_goes_to_another_file_only_through_the_steps_of_one_editor() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    let other = site.client(&alice.call("CreateOwnKey", json!({ "name": "job" })).await);
    for (folder, client, status) in [
        ("renamed", &alice.client, 200),
        ("left", &alice.client, 200),
        ("console", &alice.client, 404),
        ("key", &other, 404),
        ("interrupted", &alice.client, 404),
    ] {
        let path = format!("/user-alice/{folder}/doc");
        alice.client.put(&path, "public").await;
        let link = alice.link("user-alice", &format!("{folder}/doc")).await;
        let response = match folder {
            "renamed" => alice.client.move_to("/user-alice/renamed/", "/user-alice/published/").await,
            "left" => alice.client.move_to(&path, "/user-alice/doc").await,
            "console" => {
                alice.client.delete(&path).await;
                alice.browser("DELETE", &format!("/s3{path}?x-mucura-vacate=1")).await
            }
            "interrupted" => {
                alice.client.put("/user-alice/interrupted/other", "1").await;
                alice.client.dav("DELETE", &path).await.expect(204);
                alice.client.move_to("/user-alice/interrupted/", "/user-alice/archive/").await
            }
            _ => alice.client.dav("DELETE", &path).await,
        };
        assert!(response.status < 300, "{response:?}");
        client.put(&format!("{path}.part"), "private").await;
        client.move_to(&format!("{path}.part"), &path).await.expect(201);
        assert_ne!(site.follow("GET", &link).await.expect(status).bytes(), b"private");
        alice.call("RevokeOwnShare", json!({ "id": link })).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_link_returns_from_a_kept_backup_only_with_the_upload_of_the_same_editor() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    let other = site.client(&alice.call("CreateOwnKey", json!({ "name": "job" })).await);
    for (writer, expected) in [
        ("editor", "new"),
        ("editor-with-s3", "new"),
        ("console", "public"),
        ("other-key", "public"),
        ("other-key-renames", "public"),
        ("restore", "public"),
    ] {
        let path = format!("/user-alice/{writer}");
        alice.client.put(&path, "private").await;
        alice.client.put(&path, "public").await;
        let link = alice.link("user-alice", writer).await;
        alice.client.move_to(&path, &format!("{path}~")).await.expect(201);
        let response = match writer {
            "editor" => alice.client.dav("PUT", &path).body("new").await,
            "editor-with-s3" => alice.client.s3("PUT", &path).body("new").await,
            "console" => alice.browser("PUT", &format!("/s3{path}")).body("new").await,
            "other-key" => other.dav("PUT", &path).body("new").await,
            "other-key-renames" => {
                other.put("/user-alice/part", "new").await;
                other.move_to("/user-alice/part", &path).await
            }
            _ => alice.restore("user-alice", writer).await,
        };
        assert!(response.status < 300, "{writer}: {response:?}");
        assert_eq!(site.follow("GET", &link).await.expect(200).text(), expected, "{writer}");
    }

    // The next save replaces the backup.
    let link = alice.link("user-alice", "editor").await;
    alice.client.move_to("/user-alice/editor", "/user-alice/editor~").await.expect(204);
    alice.client.dav("PUT", "/user-alice/editor").body("newer").await.expect(201);
    assert_eq!(site.follow("GET", &link).await.text(), "newer");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_listing_breaks_off_when_a_private_folder_takes_the_shared_name() {
    let site = Site::start().await;
    let (alice, bob) = (User::invite(&site, "alice").await, User::invite(&site, "bob").await);
    alice.client.put("/user-alice/p/open", "1").await;
    alice.client.put("/user-alice/private/diary", "2").await;
    alice.share("user-alice", "p/", "bob", false).await;
    let listing = bob.client.dav("PROPFIND", "/user-alice/p/").header("depth", "1").head().await;
    alice.client.move_to("/user-alice/p/", "/user-alice/q/").await.expect(201);
    alice.client.move_to("/user-alice/private/", "/user-alice/p/").await.expect(201);
    let listing = listing.await;
    assert!(listing.status == 207 && listing.body.is_err(), "{listing:?}");
}

pub(crate) async fn is_paused(site: &Site) -> bool {
    site.admin("GetStatus", json!({})).await.to_string().contains("is paused")
}

async fn suspended(user: &User) -> Value {
    user.call("ListOwnShares", json!({})).await["suspended"][0].clone()
}

/// Both sites have Alice's file `plots/mass`.
pub(crate) async fn two_sites() -> (Site, Site, User) {
    let lyon = Site::start().await;
    let beijing = Site::start_in(&lyon.world, "beijing", 1, |_| {}).await;
    lyon.link(&beijing).await;
    tokio::join!(lyon.set("replication.young_content_s", 0), beijing.set("replication.young_content_s", 0));
    let alice = User::invite(&lyon, "alice").await;
    alice.client.put("/user-alice/plots/mass", "91").await;
    lyon.admin("ReplicateBucket", json!({ "bucket": "user-alice", "to": ["beijing"], "deletions_max": 2 }))
        .await;
    let there = beijing.client_like(&alice.client);
    wait_for("the file has arrived", async || there.s3("GET", "/user-alice/plots/mass").await.status == 200)
        .await;
    (lyon, beijing, alice)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_share_waits_at_a_site_that_has_paused_before_the_deletion_of_private_files() {
    let (lyon, beijing, alice) = two_sites().await;
    let bob = beijing.client_like(&User::invite(&lyon, "bob").await.client);
    for number in 0..9 {
        alice.client.put(&format!("/user-alice/data/{number}"), "private").await;
    }
    alice.share("user-alice", "plots/", "bob", false).await;
    wait_for("the share works", async || bob.s3("GET", "/user-alice/plots/mass").await.status == 200).await;
    alice.client.dav("DELETE", "/user-alice/data/").await.expect(204);
    alice.client.move_to("/user-alice/plots/", "/user-alice/data/").await.expect(201);
    let waits = async || {
        let status = bob.s3("GET", "/user-alice/data/8").await.status;
        assert_ne!(status, 200);
        status == 503 && is_paused(&beijing).await
    };
    wait_for("the share waits", waits).await;
    beijing.admin("ReleaseBucket", json!({ "bucket": "user-alice" })).await;
    wait_for("the share works again", async || bob.s3("GET", "/user-alice/data/mass").await.status == 200)
        .await;
    assert_eq!(suspended(&alice).await, Value::Null);

    // These files reached the trash of this site only after the share had moved.
    assert_eq!(beijing.undelete("user-alice").await, 9);
}

#[tokio::test(flavor = "multi_thread")]
async fn each_file_that_a_rename_replaces_counts_for_the_limit_on_deletions() {
    let (_lyon, beijing, alice) = two_sites().await;
    let there = beijing.client_like(&alice.client);
    let has_archive = async |text: &str| there.s3("GET", "/user-alice/archive").await.text() == text;
    // Saves through a temporary name do not count.
    for text in ["a", "b", "c", "d", "e"] {
        alice.client.put("/user-alice/part", text).await;
        assert!(alice.client.move_to("/user-alice/part", "/user-alice/archive").await.status < 300);
        wait_for("the save has arrived", async || has_archive(text).await).await;
    }
    for number in 0..6 {
        alice.client.put(&format!("/user-alice/{number}"), number.to_string()).await;
    }
    wait_for("the files have arrived", async || there.s3("GET", "/user-alice/5").await.status == 200).await;
    for number in 0..6 {
        alice.client.move_to(&format!("/user-alice/{number}"), "/user-alice/archive").await.expect(204);
        wait_for("the rename has arrived", async || {
            has_archive(&number.to_string()).await || is_paused(&beijing).await
        })
        .await;
    }
    assert_eq!(there.get("/user-alice/4").await, b"4");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_deny_must_cover_the_new_name_of_a_folder_that_another_site_has_renamed() {
    let (lyon, beijing, alice) = two_sites().await;
    let (bob, there) = (User::invite(&lyon, "bob").await, beijing.client_like(&alice.client));
    for number in 0..9 {
        alice.client.put(&format!("/user-alice/data/{number}"), "1").await;
    }
    alice.share("user-alice", "plots/", "bob", false).await;
    let visitor = beijing.client_like(&bob.client);
    wait_for("the share works", async || visitor.s3("GET", "/user-alice/plots/mass").await.status == 200)
        .await;
    // The deletion pauses the home site, which then has the departure but not the renamed files.
    lyon.pause("sites").await;
    there.dav("DELETE", "/user-alice/data/").await.expect(204);
    there.move_to("/user-alice/plots/", "/user-alice/figures/").await.expect(201);
    lyon.admin("ResumeWork", json!({ "name": "sites" })).await;
    let deny = async |folders: &[&str]| {
        let resources = Vec::from_iter(folders.iter().map(|it| format!("arn:aws:s3:::user-alice/{it}/mass")));
        let statement = json!({
            "Effect": "Deny", "Principal": { "AWS": "arn:aws:iam:::user/bob" },
            "Action": "s3:GetObject", "Resource": resources,
        });
        alice
            .client
            .s3("PUT", "/user-alice?policy")
            .body(json!({ "Statement": [statement] }).to_string())
            .await
    };
    let waits = async || {
        bob.client.s3("GET", "/user-alice/figures/mass").await.status == 503 && is_paused(&lyon).await
    };
    wait_for("the share waits", waits).await;
    assert_eq!(alice.client.get("/user-alice/plots/mass").await, b"91");
    deny(&["plots"]).await.expect_error(409, "InvalidBucketState");
    deny(&["plots", "figures"]).await.expect(204);
    lyon.admin("ReleaseBucket", json!({ "bucket": "user-alice" })).await;
    wait_for("the share works", async || {
        bob.client.s3("GET", "/user-alice?prefix=figures/").await.status == 200
    })
    .await;
    bob.client.s3("GET", "/user-alice/figures/mass").await.expect(403);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_into_a_share_at_a_second_site_suspends_it_at_no_third() {
    let lyon = Site::start().await;
    let beijing = Site::start_in(&lyon.world, "beijing", 1, |_| {}).await;
    let paris = Site::start_in(&lyon.world, "paris", 1, |_| {}).await;
    for (one, other) in [(&lyon, &beijing), (&lyon, &paris), (&beijing, &paris)] {
        one.link(other).await;
    }
    let (alice, bob) = (User::invite(&lyon, "alice").await, User::invite(&lyon, "bob").await);
    let path = "/user-alice/plots/mass";
    alice.client.enable_versioning("user-alice").await;
    alice.client.put(path, "91").await;
    lyon.admin("ReplicateBucket", json!({ "bucket": "user-alice", "to": ["beijing", "paris"] })).await;
    let all_respond = async |client: &Client, status: u16| {
        for site in [&lyon, &beijing, &paris] {
            let client = site.client_like(client);
            wait_for("the change has arrived", async || client.s3("GET", path).await.status == status).await;
        }
    };
    all_respond(&alice.client, 200).await;
    alice.share("user-alice", "plots/", "bob", false).await;
    all_respond(&bob.client, 200).await;
    let there = beijing.client_like(&alice.client);
    let marker = there.s3("DELETE", path).await.header("x-amz-version-id").to_owned();
    all_respond(&bob.client, 404).await;
    there.s3("DELETE", &format!("{path}?versionId={marker}")).await.expect(204);
    all_respond(&bob.client, 200).await;
    assert_eq!(suspended(&alice).await, Value::Null);
}

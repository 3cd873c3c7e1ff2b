//! What the sync endpoint shows, and what it never hides.

use futures_util::StreamExt as _;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use serde_json::json;

use crate::harness::{Site, Tree, User, wait_for};

const PLOTS: &str = "/Shared/plots%20(alice)";

pub(crate) async fn person(site: &Site, name: &str) -> (User, Tree) {
    let user = User::invite(site, name).await;
    let tree = Tree::of(site, &user.client);
    (user, tree)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_tree_has_shares_and_groups_with_the_permissions_that_requests_get() {
    let site = Site::start().await;
    let ((alice, _), (_bob, tree)) = (person(&site, "alice").await, person(&site, "bob").await);
    for key in ["2026/plots/mass", "2026/plots/secret", "2026/diary"] {
        alice.client.put(&format!("/user-alice/{key}"), "91").await;
    }
    site.admin("CreateGroup", json!({ "name": "juno", "manager": "bob", "replicate": false })).await;
    alice.share("user-alice", "2026/plots/", "bob", false).await;
    // A single file is no mount.
    alice.share("user-alice", "2026/diary", "bob", false).await;

    assert_eq!(tree.entries("/").await, ["Shared/ GCK"]);
    assert_eq!(tree.entries("/Shared").await, ["group-juno/ MGCK", "plots (alice)/ MGCK"]);
    assert_eq!(tree.entries(PLOTS).await, ["mass MG", "secret MG"]);
    tree.sync("PUT", &format!("{PLOTS}/new")).await.expect(403);
    tree.sync("GET", &format!("{PLOTS}/%2E%2E/diary")).await.expect(400);

    let mut etags = vec![tree.property("/", "getetag").await];
    alice.share("user-alice", "2026/plots/", "bob", true).await;
    etags.push(tree.property("/", "getetag").await);
    let denied = json!({ "Action": ["s3:GetObject", "s3:DeleteObject"], "Resource": "{}/*/secret" });
    alice.client.deny("user-alice", denied).await;
    etags.push(tree.property("/", "getetag").await);
    assert_eq!(tree.entries(PLOTS).await, ["mass MGDNVW", "secret MW"]);
    tree.sync("GET", &format!("{PLOTS}/secret")).await.expect(403);
    tree.edit(&format!("{PLOTS}/mass"), "125").await;
    etags.push(tree.property("/", "getetag").await);
    alice.client.put("/user-alice/2026/diary", "not shared").await;
    etags.push(tree.property("/", "getetag").await);
    assert_eq!(Vec::from_iter(etags.windows(2).map(|pair| pair[0] != pair[1])), [true, true, true, false]);

    for fixed in ["/", "/Shared", "/Shared/group-juno", PLOTS] {
        tree.sync("DELETE", fixed).await.expect(403);
        tree.move_to(fixed, "/mine").await.expect(403);
    }
    tree.sync("MKCOL", "/Shared/new").await.expect(403);
    assert_eq!(alice.client.get("/user-alice/2026/plots/mass").await, b"125");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mount_keeps_its_ids_through_a_rename_and_namesakes_are_told_apart() {
    let site = Site::start().await;
    let ((alice, _), (bob, tree)) = (person(&site, "alice").await, person(&site, "bob").await);
    alice.client.put("/user-alice/plots/z/mass", "91").await;
    alice.share("user-alice", "plots/", "bob", true).await;
    let before = tree.listing(PLOTS).await.elements("id");

    alice.client.move_to("/user-alice/plots/", "/user-alice/final/").await.expect(201);
    assert_eq!(tree.listing("/Shared/final%20(alice)").await.elements("id"), before);

    alice.share("user-alice", "old/Final/", "bob", false).await;
    bob.client.put("/user-bob/Shared/mine", "x").await;
    assert_eq!(tree.names("/").await, ["Shared/"]);
    let names = tree.names("/Shared").await;
    assert!(names[0].starts_with("Final (alice) ") && names[2] == "final (alice)/", "{names:?}");
    assert_eq!(tree.names("/Shared/Shared%20(bob)").await, ["mine"]);
    assert!(tree.names(&format!("/Shared/{}", names[0].replace(' ', "%20"))).await.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_key_with_a_scope_sees_only_that_and_an_account_without_a_personal_bucket_has_its_others() {
    let site = Site::start().await;
    let (alice, whole) = person(&site, "alice").await;
    alice.client.put("/user-alice/jobs/out", "x").await;
    alice.client.create_bucket("private").await;
    let scope = json!([{ "bucket": "user-alice", "prefix": "jobs/", "read": true, "write": false }]);
    let tree = Tree::of(
        &site,
        &site.client(&alice.call("CreateOwnKey", json!({ "name": "job", "scope": scope })).await),
    );

    assert_eq!(tree.entries("/jobs").await, ["out G"]);
    tree.listing("/").await.expect(403);
    assert!(tree.names("/Shared").await.is_empty());
    assert_ne!(tree.property("/jobs", "oc:data-fingerprint").await, whole.fingerprint().await);

    site.root().create_bucket("runs").await;
    let root = Tree::of(&site, &site.root());
    assert_eq!(root.names("/Shared").await, ["runs/"]);
    assert!(root.sync("PUT", "/file").await.expect(403).text().contains("no personal bucket"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_folder_that_s3_has_emptied_stays_until_the_computer_renames_or_deletes_it() {
    let site = Site::start().await;
    let (alice, tree) = person(&site, "alice").await;
    for key in ["run/sub/out", "log/out"] {
        alice.client.put(&format!("/user-alice/{key}"), "x").await;
    }
    let id = tree.property("/run/sub", "oc:id").await;
    alice.client.delete("/user-alice/run/sub/out").await;
    alice.client.delete("/user-alice/log/out").await;
    alice.client.put("/user-alice/log", "a file now").await;

    assert_eq!(tree.names("/").await, ["(escaped file) log", "Shared/", "log/", "run/"]);
    assert_eq!(tree.drive_names("/").await, ["Shared/", "log", "run/"]);
    assert_eq!(tree.dav("GET", "/log").await.expect(200).text(), "a file now");
    tree.sync("DELETE", "/log").await.expect(204);
    tree.move_to("/run", "/old").await.expect(201);
    assert_eq!(tree.property("/old/sub", "oc:id").await, id);
    tree.sync("PUT", "/run/sub/late").await.expect(409);
    tree.sync("DELETE", "/old").await.expect(204);
    assert_eq!(tree.names("/").await, ["Shared/", "log"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_listing_has_each_readable_file_once_at_any_length_and_depth() {
    let site = Site::start().await;
    let (alice, tree) = person(&site, "alice").await;
    let deep = "/d".repeat(18);
    let mut keys = ["/odd//x", "/odd/./x", "/odd/both", "/odd/both/x"].map(str::to_owned).to_vec();
    keys.extend([format!("{deep}/file"), format!("{deep}/sub/file")]);
    keys.extend((0..600).map(|number| format!("/long/{number}{}", ["", "/x"][number % 2])));
    for batch in keys.chunks(100) {
        join_all(batch.iter().map(async |key| alice.client.put(&format!("/user-alice{key}"), "x").await))
            .await;
    }
    let encrypted = alice.client.s3("PUT", "/user-alice/odd/customer");
    let encrypted = encrypted
        .header("x-amz-server-side-encryption-customer-algorithm", "AES256")
        .header("x-amz-server-side-encryption-customer-key", "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=")
        .header("x-amz-server-side-encryption-customer-key-md5", "cLyPS3KoaSFGi/joRB3OUQ==");
    encrypted.await.expect(200);

    let odd = ["(escaped file) both", "(escaped folder) %252E/", "(escaped folder)/", "both/"];
    assert_eq!(tree.names("/odd").await, odd);
    for path in ["(escaped%20file)%20both", "(escaped%20folder)%20%252E/x", "(escaped%20folder)/x"] {
        tree.edit(&format!("/odd/{path}"), path).await;
    }
    assert_eq!(alice.client.get("/user-alice/odd//x").await, b"(escaped%20folder)/x");
    assert_eq!(alice.client.get("/user-alice/odd/both").await, b"(escaped%20file)%20both");
    assert_eq!(tree.names("/odd/both").await, ["x"]);
    assert_eq!(tree.names(&deep).await, ["file", "sub/"]);
    assert_eq!(tree.names("/long").await.len(), 600);

    tree.dav("DELETE", "/odd").await.expect(204);
    assert_eq!(alice.client.s3("GET", "/user-alice?prefix=odd").await.elements("Key"), ["odd/customer"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_listing_that_meets_the_rename_of_its_folder_is_broken_and_not_empty() {
    let site = Site::start().await;
    let (alice, tree) = person(&site, "alice").await;
    alice.client.put("/user-alice/run/sub/out", "x").await;
    let body = "<propfind xmlns='DAV:'><allprop/></propfind>";
    let listing = tree.sync("PROPFIND", "/run").body(body).begin().await;

    tree.move_to("/run", "/moved").await.expect(201);

    assert!(listing.await.body.is_err());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rate_limit_gives_a_sync_client_unfinished_xml() {
    let site = Site::start().await;
    let (alice, tree) = person(&site, "alice").await;
    alice.client.put("/user-alice/run/out", "x").await;
    tree.names("/run").await;
    site.set_quota("user", Some("alice"), json!({ "requests_per_s": 1 })).await;

    wait_for("a listing is refused", async || {
        let mut listings = FuturesUnordered::from_iter((0..100).map(|_| tree.listing("/run")));
        while let Some(listing) = listings.next().await {
            if !listing.expect(207).text().contains("/run/out") {
                assert!(!listing.text().contains("</d:multistatus>"));
                return true;
            }
        }
        false
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bucket_is_not_listed_during_its_first_count_and_its_etag_changes_afterwards() {
    let site = Site::start().await;
    let (alice, tree) = person(&site, "alice").await;
    alice.client.create_bucket("runs").await;
    site.pause("folders").await;
    for first in (0..1100).step_by(100) {
        join_all(
            (first..first + 100).map(async |number| alice.client.put(&format!("/runs/{number}/x"), "").await),
        )
        .await;
    }

    tree.listing("/Shared/runs").await.expect(503);
    let etag = tree.property("/", "getetag").await;
    site.admin("ResumeWork", json!({ "name": "folders" })).await;

    wait_for("the ETag changes", async || tree.property("/", "getetag").await != etag).await;
    assert_eq!(tree.names("/Shared/runs").await.len(), 1100);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_fingerprint_changes_with_a_hold_and_a_rebuild_and_not_with_a_restart() {
    let mut site = Site::start().await;
    let fingerprint = async |site: &Site| Tree::of(site, &site.root()).fingerprint().await;
    let (first, backup) = (fingerprint(&site).await, site.back_up().await);
    site.stop_node(0).await;
    site.start_node(0).await;
    assert_eq!(fingerprint(&site).await, first);

    site.admin("StartHold", json!({})).await;
    let second = fingerprint(&site).await;
    site.end_hold().await;
    assert_eq!(fingerprint(&site).await, second);
    site.rebuild(&backup).await;
    site.findings().await;
    let third = fingerprint(&site).await;

    assert!(first != second && third != first && third != second);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stored_page_cannot_run_at_the_address_of_the_console_whose_cookie_opens_nothing() {
    let site = Site::start().await;
    let (alice, tree) = person(&site, "alice").await;
    let page = alice.client.s3("PUT", "/user-alice/page.html").header("content-type", "text/html");
    page.header("content-encoding", "gzip").body("<script>").await.expect(200);

    let download = tree.dav("GET", "/page.html?response-content-type=text/html").await;
    assert_eq!(download.expect(200).header("content-type"), "application/octet-stream");
    assert!(download.header("content-disposition").starts_with("attachment"));
    assert!(download.header("content-security-policy").contains("sandbox"));
    assert!(!download.headers.contains_key("content-encoding"));
    alice.browser("GET", "/remote.php/webdav/page.html").await.expect(401);
    tree.dav("DELETE", "/page.html").header("origin", "https://pages.test").await.expect(401);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_folder_that_differs_from_shared_only_in_case_is_escaped_and_sizes_include_the_mounts() {
    let site = Site::start().await;
    let ((alice, _), (bob, tree)) = (person(&site, "alice").await, person(&site, "bob").await);
    alice.client.put("/user-alice/plots/mass", "12345").await;
    alice.share("user-alice", "plots/", "bob", false).await;
    bob.client.put("/user-bob/shared/a", "12").await;
    tree.names(PLOTS).await;

    assert_eq!(tree.names("/").await, ["(escaped folder) shared/", "Shared/"]);
    assert_eq!(tree.names("/(escaped%20folder)%20shared").await, ["a"]);
    assert_eq!(tree.drive_names("/").await, ["Shared/", "shared/"]);
    assert_eq!([tree.property("/", "oc:size").await, tree.property("/Shared", "oc:size").await], ["7", "5"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_date_is_one_that_its_client_accepts() {
    let site = Site::start().await;
    let (_alice, tree) = person(&site, "alice").await;
    for (seconds, of_drive, is_kept_for_desktop) in [
        ("0", "Thu, 01 Jan 1970 00:00:00 GMT", false),
        ("-86400.5", "Wed, 31 Dec 1969 00:00:00 GMT", false),
        ("4294967295", "Sun, 07 Feb 2106 06:28:14 GMT", true),
    ] {
        tree.dav("PUT", "/a").header("x-oc-mtime", seconds).await.expect(201);
        assert_eq!(tree.property("/a", "getlastmodified").await, of_drive);
        let of_desktop = tree.sync("PROPFIND", "/a").await.elements("getlastmodified");
        assert_eq!(of_desktop == [of_drive], is_kept_for_desktop);
    }
}

//! With one space, the names of a bucket are at every site, and its data is at its keeper and wherever it is marked.

use serde_json::{Value, json};

use crate::harness::{Client, Response, Site, User, noise, wait_for};
use crate::operations::perform;
use crate::switchover::switch_over;

pub(crate) const HOME: &str = "user-alice";
/// Larger than a file that travels with its record, and than a shard that shares its file with others.
pub(crate) const SIZE: usize = 400_000;
pub(crate) const FILES: [&str; 3] = ["jobs/a", "jobs/b", "thesis/text"];

/// Alice's account and bucket belong to Lyon. `visitor` is Alice in Beijing.
pub(crate) struct Space {
    pub(crate) lyon: Site,
    pub(crate) beijing: Site,
    pub(crate) alice: User,
    pub(crate) visitor: User,
}

pub(crate) fn path(key: &str) -> String {
    format!("/{HOME}/{key}")
}

pub(crate) fn data(key: &str) -> Vec<u8> {
    noise(key, SIZE)
}

pub(crate) async fn agree(site: &Site, other: &str) {
    site.admin("SetOneSpace", json!({ "site": other, "enabled": true })).await;
}

async fn lists(client: &Client, bucket: &str, keys: &[&str]) -> bool {
    let response = client.s3("GET", &format!("/{bucket}?list-type=2")).await;
    response.status == 200 && response.elements("Key") == keys
}

pub(crate) async fn wait_for_keys(client: &Client, keys: &[&str]) {
    wait_for(&format!("the bucket has {keys:?}"), async || lists(client, HOME, keys).await).await;
}

/// A far file gives 503 until the sites have connected again.
pub(crate) async fn wait_for_data(client: &Client, key: &str, content: &str) {
    wait_for(&format!("{key} is readable"), async || client.s3("GET", &path(key)).await.status != 503).await;
    assert!(client.get(&path(key)).await == data(content), "{key}");
}

pub(crate) async fn wait_until_stored(client: &Client, key: &str, sites: &str) {
    wait_for(&format!("{key} is stored at {sites}"), async || {
        let response = client.s3("HEAD", &path(key)).await;
        response.status == 200 && response.header("x-mucura-stored-at") == sites
    })
    .await;
}

pub(crate) async fn status(client: &Client, key: &str) -> Option<String> {
    let response = client.s3("HEAD", &path(key)).await;
    Some(response.expect(200).headers.get("x-amz-replication-status")?.to_str().unwrap().to_owned())
}

pub(crate) async fn keep(user: &User, folder: &str, kept: bool) {
    user.call("KeepFolder", json!({ "bucket": HOME, "folder": folder, "kept": kept })).await;
}

async fn keeping(user: &User) -> Value {
    user.call("GetKeeping", json!({ "bucket": HOME, "folder": "" })).await
}

pub(crate) async fn state(site: &Site) -> Value {
    let buckets = site.admin("GetOneSpace", json!({})).await["buckets"].clone();
    buckets.as_array().unwrap().iter().find(|it| it["bucket"] == HOME).cloned().unwrap_or_default()
}

pub(crate) async fn put_rules(client: &Client, bucket: &str, prefixes: &[&str]) -> Response {
    let rule = |prefix: &&str| {
        format!(
            "<Rule><Status>Enabled</Status><Filter><Prefix>{prefix}</Prefix></Filter>\
             <Destination><Bucket>arn:aws:s3:::beijing</Bucket></Destination></Rule>"
        )
    };
    let rules = String::from_iter(prefixes.iter().map(rule));
    let document = format!("<ReplicationConfiguration><Role>any</Role>{rules}</ReplicationConfiguration>");
    client.s3("PUT", &format!("/{bucket}?replication")).body(document).await
}

impl Space {
    /// Two linked sites whose operators have not enabled one space. They have no cache.
    pub(crate) async fn linked() -> Self {
        let lyon = Site::start().await;
        let beijing = Site::start_in(&lyon.world, "beijing", 1, |_| {}).await;
        Self::link(lyon, beijing).await
    }

    pub(crate) async fn link(lyon: Site, beijing: Site) -> Self {
        lyon.link(&beijing).await;
        tokio::join!(
            lyon.set("replication.young_content_s", 0),
            beijing.set("replication.young_content_s", 0),
            lyon.set("replication.cache_bytes", 0),
            beijing.set("replication.cache_bytes", 0)
        );
        let alice = User::invite(&lyon, "alice").await;
        for key in FILES {
            let upload = alice.client.s3("PUT", &path(key)).header("x-amz-server-side-encryption", "AES256");
            upload.body(data(key)).await.expect(200);
        }
        let there = beijing.client_like(&alice.client);
        wait_for("the account has arrived", async || there.s3("GET", "/").await.status == 200).await;
        let visitor = alice.sign_in_at(&beijing, "alice").await;
        Self { lyon, beijing, alice, visitor }
    }

    pub(crate) async fn start() -> Self {
        Self::linked().await.agreed().await
    }

    pub(crate) async fn agreed(self) -> Self {
        tokio::join!(agree(&self.lyon, "beijing"), agree(&self.beijing, "lyon"));
        wait_for_keys(&self.visitor.client, &FILES).await;
        self
    }

    /// Stops Lyon, and drops the clients that hold its node.
    pub(crate) async fn without_lyon(self) -> (Site, Site, User) {
        let Self { mut lyon, beijing, alice, visitor } = self;
        drop(alice);
        lyon.stop_node(0).await;
        (lyon, beijing, visitor)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_sent_until_both_operators_agree_and_a_restricted_bucket_stays() {
    let Space { lyon, beijing, alice, visitor } = &Space::linked().await;
    for bucket in ["patients", "whole"] {
        alice.client.create_bucket(bucket).await;
    }
    lyon.root().create_bucket("of-root").await;
    lyon.admin("RestrictBucket", json!({ "bucket": "patients", "restricted": true })).await;
    put_rules(&alice.client, "whole", &[""]).await.expect(200);
    agree(lyon, "beijing").await;

    put_rules(&alice.client, HOME, &["thesis/"]).await.expect_error(501, "NotImplemented");
    alice
        .try_call("KeepFolder", json!({ "bucket": HOME, "folder": "thesis", "kept": true }))
        .await
        .expect(409);
    assert_eq!(state(lyon).await, Value::Null);

    agree(beijing, "lyon").await;
    wait_for_keys(&visitor.client, &FILES).await;
    let kept = lyon.admin("GetOneSpace", json!({})).await["buckets"].clone();
    assert_eq!(Vec::from_iter(kept.as_array().unwrap().iter().map(|it| &it["bucket"])), [HOME]);
    put_rules(&alice.client, "patients", &[""]).await.expect_error(403, "AccessDenied");
    lyon.try_admin("ReplicateBucket", json!({ "bucket": "patients", "to": ["beijing"] })).await.expect(409);
    visitor.client.s3("GET", "/patients").await.expect(404);

    alice.client.put("/whole/file", data("whole")).await;
    let is_complete = async || {
        alice.client.s3("HEAD", "/whole/file").await.header("x-amz-replication-status") == "COMPLETED"
    };
    wait_for("a bucket that was replicated is still kept whole", is_complete).await;

    lyon.admin("RestrictBucket", json!({ "bucket": "patients", "restricted": false })).await;
    wait_for("the bucket arrives", async || lists(&visitor.client, "patients", &[]).await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_marked_folder_is_stored_and_the_rest_stays_listed_without_the_keeper() {
    let space = Space::start().await;
    let (alice, there) = (&space.alice, &space.visitor.client);
    assert!(there.get(&path("jobs/a")).await == data("jobs/a"));
    let link =
        alice.link(HOME, "jobs/b").await.replace(&space.lyon.console_url(), &space.beijing.console_url());
    let has_link = async || {
        let response = space.beijing.follow("GET", &link).await;
        response.status == 200 && response.bytes() == data("jobs/b")
    };
    wait_for("the link works in Beijing", has_link).await;
    assert_eq!((space.beijing.shard_files(), status(&alice.client, "thesis/text").await), (0, None));

    space.beijing.pause("site-bytes").await;
    keep(alice, "thesis", true).await;
    assert_eq!(status(&alice.client, "thesis/text").await.unwrap(), "PENDING");
    let progress = keeping(alice).await;
    assert_eq!([&progress["files"], &progress["safe_files"]], [1, 0]);
    space.beijing.admin("ResumeWork", json!({ "name": "site-bytes" })).await;
    wait_for("the folder is safe", async || keeping(alice).await["safe_bytes"] == SIZE).await;

    assert_eq!(status(&alice.client, "thesis/text").await.unwrap(), "COMPLETED");
    assert_eq!(status(&alice.client, "jobs/a").await, None);
    wait_until_stored(&alice.client, "jobs/a", "lyon").await;
    let stored = state(&space.beijing).await;
    assert_eq!([&stored["stored_bytes"], &stored["absent_bytes"]], [SIZE, 2 * SIZE]);

    let (mut lyon, _beijing, visitor) = space.without_lyon().await;
    let there = &visitor.client;
    assert_eq!(there.keys(HOME).await, FILES);
    assert!(there.get(&path("thesis/text")).await == data("thesis/text"));
    there.s3("GET", &path("jobs/a")).await.expect_error(503, "ServiceUnavailable");
    there.move_to(&path("jobs/b"), &path("jobs/c")).await.expect(503);
    there.put(&path("jobs/new"), data("new")).await;
    keep(&visitor, "jobs", true).await;

    lyon.start_node(0).await;
    for key in ["jobs/a", "jobs/b", "jobs/new"] {
        wait_until_stored(there, key, "beijing, lyon").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn shares_and_links_open_far_files_and_a_link_is_changed_at_either_site() {
    let Space { lyon, beijing, alice, visitor } = Space::start().await;
    let colleague = User::invite(&beijing, "wei").await;
    let request = json!({ "bucket": HOME, "folder": "jobs/", "recipient": "wei", "write": false });
    wait_for("Lyon knows him", async || alice.try_call("CreateShare", request.clone()).await.status == 200)
        .await;
    let link = alice.link(HOME, "jobs/a").await;
    let link_there = link.replace(&lyon.console_url(), &beijing.console_url());

    wait_for("the link has arrived", async || beijing.follow("GET", &link_there).await.status == 200).await;
    assert!(beijing.follow("GET", &link_there).await.bytes() == data("jobs/a"));
    assert!(colleague.client.get(&path("jobs/b")).await == data("jobs/b"));
    colleague.client.s3("GET", &path("thesis/text")).await.expect(403);

    let shares = visitor.call("ListOwnShares", json!({})).await["given"].clone();
    let id = &shares.as_array().unwrap().iter().find(|it| it["path"] == "jobs/a").unwrap()["id"];
    let change = json!({ "id": id, "password": "twelve-letters" });
    colleague.try_call("ChangeOwnLink", change.clone()).await.expect(404);
    assert_eq!(visitor.call("ChangeOwnLink", change).await["password"], true);
    lyon.visit("GET", &link).await.expect(403);
    beijing.visit("GET", &link_there).await.expect(403);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replication_configuration_sets_the_marks_and_reads_them_back() {
    let Space { alice, visitor, .. } = &Space::start().await;
    let read = async || alice.client.s3("GET", &format!("/{HOME}?replication")).await;
    read().await.expect_error(404, "ReplicationConfigurationNotFoundError");

    put_rules(&visitor.client, HOME, &["jobs/a", "thesis/"]).await.expect(200);
    wait_until_stored(&alice.client, "jobs/a", "lyon, beijing").await;
    assert_eq!(read().await.elements("Prefix"), ["jobs/a", "thesis/"]);
    keep(alice, "jobs/a", false).await;
    assert_eq!(read().await.elements("Prefix"), ["thesis/"]);

    let many = Vec::from_iter((0..=100).map(|number| format!("{number}/")));
    let many = Vec::from_iter(many.iter().map(String::as_str));
    put_rules(&alice.client, HOME, &many).await.expect_error(400, "InvalidRequest");
    assert_eq!(read().await.elements("Prefix"), ["thesis/"]);

    alice.client.delete(&format!("/{HOME}?replication")).await;
    read().await.expect(404);
    alice.client.put(&path("thesis/z"), data("z")).await;
    wait_for_keys(&visitor.client, &["jobs/a", "jobs/b", "thesis/text", "thesis/z"]).await;
    assert_eq!(status(&visitor.client, "thesis/z").await, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_somebody_who_may_configure_the_replication_marks_a_folder() {
    let Space { lyon, alice, .. } = &Space::start().await;
    let bob = User::invite(lyon, "bob").await;
    alice.share(HOME, "jobs/", "bob", true).await;
    keep(alice, "thesis", true).await;

    bob.try_call("KeepFolder", json!({ "bucket": HOME, "folder": "jobs", "kept": true })).await.expect(403);
    bob.try_call("GetKeeping", json!({ "bucket": HOME })).await.expect(403);
    alice
        .try_call("KeepFolder", json!({ "bucket": HOME, "folder": "jobs/a", "kept": true }))
        .await
        .expect(400);
    assert_eq!(keeping(alice).await["marks"], json!([{ "path": "thesis/", "kept": true }]));

    alice.client.deny(HOME, json!({ "Action": "s3:ListBucket", "Resource": "{}" })).await;
    alice.try_call("GetKeeping", json!({ "bucket": HOME, "folder": "thesis" })).await.expect(403);
    alice
        .try_call("KeepFolder", json!({ "bucket": HOME, "folder": "jobs/a", "kept": true }))
        .await
        .expect(403);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mark_follows_its_folder_at_either_site() {
    let Space { alice, visitor, .. } = &Space::start().await;
    keep(alice, "thesis", true).await;
    wait_until_stored(&visitor.client, "thesis/text", "beijing, lyon").await;

    for (user, other, from, to) in [(alice, visitor, "thesis/", "book/"), (visitor, alice, "book/", "final/")]
    {
        user.client.move_to(&path(from), &path(to)).await.expect(201);
        let marks = json!([{ "path": to, "kept": true }]);
        wait_for("the other site has the mark", async || keeping(other).await["marks"] == marks).await;
        let key = format!("{to}more");
        alice.client.put(&path(&key), data(&key)).await;
        wait_until_stored(&visitor.client, &key, "beijing, lyon").await;
        wait_until_stored(&visitor.client, &format!("{to}text"), "beijing, lyon").await;
    }

    alice.client.move_to(&path("jobs/a"), &path("final/a")).await.expect(201);
    wait_until_stored(&visitor.client, "final/a", "beijing, lyon").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_keeper_renames_and_restores_for_a_site_that_lacks_the_data() {
    let Space { beijing, alice, visitor, .. } = &Space::start().await;
    let (there, id) = (&visitor.client, alice.client.property(&path("jobs/a"), "oc:id").await);

    there.move_to(&path("jobs/a"), &path("jobs/c")).await.expect(201);
    there.move_to(&path("jobs/"), &path("runs/")).await.expect(201);
    assert_eq!(there.keys(HOME).await, ["runs/b", "runs/c", "thesis/text"]);
    assert_eq!(alice.client.property(&path("runs/c"), "oc:id").await, id);
    assert_eq!(visitor.trash(HOME).await, [""; 0]);

    there.delete(&path("runs/c")).await;
    assert_eq!(visitor.trash(HOME).await, ["runs/c"]);
    visitor.restore(HOME, "runs/c").await.expect(200);
    assert!(there.get(&path("runs/c")).await == data("jobs/a"));
    assert_eq!([visitor.trash(HOME).await, alice.trash(HOME).await], [[""; 0]; 2]);

    let moving = json!({ "action": "move", "bucket": HOME, "paths": ["runs/b"], "to_bucket": HOME, "to_folder": "thesis/" });
    for request in [moving, json!({ "action": "delete", "bucket": HOME, "paths": ["runs/"] })] {
        let done = perform(visitor, &request).await;
        assert_eq!(done["state"], "done", "{done}");
        assert_ne!(there.keys(HOME).await, ["runs/b", "runs/c", "thesis/text"]);
        let undone = perform(visitor, &json!({ "action": "undo", "operation": done["id"] })).await;
        assert_eq!(there.keys(HOME).await, ["runs/b", "runs/c", "thesis/text"], "{done} {undone}");
    }
    assert!(alice.client.get(&path("runs/b")).await == data("jobs/b"));
    assert_eq!(beijing.shard_files(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_keeper_locks_a_version_for_a_site_that_lacks_its_data() {
    let Space { alice, visitor, .. } = &Space::start().await;
    alice.client.s3("PUT", "/ledger").header("x-amz-bucket-object-lock-enabled", "true").await.expect(200);
    let put = alice.client.s3("PUT", "/ledger/2026").body(data("ledger")).await;
    wait_for("the name has arrived", async || lists(&visitor.client, "ledger", &["2026"]).await).await;

    let hold = visitor.client.s3("PUT", "/ledger/2026?legal-hold");
    hold.body("<LegalHold><Status>ON</Status></LegalHold>").await.expect(200);

    let version = format!("/ledger/2026?versionId={}", put.header("x-amz-version-id"));
    for client in [&alice.client, &visitor.client] {
        client.s3("DELETE", &version).await.expect_error(403, "AccessDenied");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_guest_quota_counts_only_the_stored_files() {
    let Space { beijing, alice, visitor, .. } = &Space::start().await;
    beijing.set_quota("user", Some("alice"), json!({ "bytes": SIZE * 3 / 2 })).await;
    visitor.client.put(&path("note"), "fits, although the bucket is larger than the quota").await;

    keep(alice, "jobs", true).await;
    wait_for("the rest waits", async || {
        let progress = keeping(alice).await;
        progress["quota_full_at"] == json!(["beijing"]) && progress["safe_files"] == 1
    })
    .await;
    assert!(state(beijing).await["stored_bytes"].as_u64().unwrap() <= SIZE as u64 * 3 / 2);
    for key in FILES {
        assert!(visitor.client.get(&path(key)).await == data(key));
    }

    beijing.set_quota("user", Some("alice"), json!({ "bytes": SIZE * 3 })).await;
    wait_for("the folder is safe", async || keeping(alice).await["safe_files"] == 2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_files_of_a_lost_keeper_are_reported_and_stay_until_they_are_purged() {
    let space = Space::start().await;
    keep(&space.alice, "thesis", true).await;
    wait_until_stored(&space.visitor.client, "thesis/text", "beijing, lyon").await;
    let purge = |remove: bool| json!({ "bucket": HOME, "remove": remove });
    assert_eq!(space.beijing.admin("PurgeLostFiles", purge(true)).await["versions"], 0);

    let (_lyon, beijing, visitor) = space.without_lyon().await;
    beijing.admin("TakeOverSite", json!({ "site": "lyon", "lost": true, "force": true })).await;

    let reported = beijing.admin("ListLosses", json!({})).await["incomplete"][0].clone();
    assert_eq!(
        json!([reported["owner"], reported["keeper"], reported["absent_versions"]]),
        json!(["alice", "beijing", 2])
    );
    assert_eq!(beijing.admin("PurgeLostFiles", purge(false)).await["bytes"], 2 * SIZE);
    assert_eq!(visitor.client.keys(HOME).await, FILES);
    visitor.client.s3("GET", &path("jobs/a")).await.expect(503);

    assert_eq!(beijing.admin("PurgeLostFiles", purge(true)).await["versions"], 2);
    assert_eq!(visitor.client.keys(HOME).await, ["thesis/text"]);
    assert!(visitor.client.get(&path("thesis/text")).await == data("thesis/text"));
    assert_eq!(beijing.admin("ListLosses", json!({})).await["incomplete"], json!([]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_keeper_that_was_taken_for_lost_returns_with_all_its_files() {
    let (mut lyon, beijing, visitor) = Space::start().await.without_lyon().await;
    beijing.admin("TakeOverSite", json!({ "site": "lyon", "lost": true, "force": true })).await;
    visitor.client.put(&path("z"), data("z")).await;

    lyon.start_node(0).await;
    beijing.link(&lyon).await;
    beijing.admin("ReplicateBucket", json!({ "bucket": HOME, "to": ["lyon"] })).await;

    let here = lyon.client_like(&visitor.client);
    wait_for_keys(&here, &["jobs/a", "jobs/b", "thesis/text", "z"]).await;
    for key in FILES {
        wait_until_stored(&visitor.client, key, "beijing, lyon").await;
        assert!(here.get(&path(key)).await == data(key) && visitor.client.get(&path(key)).await == data(key));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_site_leaves_a_bucket_only_when_another_one_has_all_its_data() {
    let Space { lyon, beijing, alice, visitor } = &Space::start().await;
    let restrict =
        async || lyon.try_admin("RestrictBucket", json!({ "bucket": HOME, "restricted": true })).await;
    let move_keeper = async |to: &str| lyon.admin("MoveKeeper", json!({ "bucket": HOME, "to": to })).await;
    lyon.pause("site-bytes").await;
    visitor.client.put(&path("z"), data("z")).await;

    move_keeper("beijing").await;
    for key in FILES {
        wait_until_stored(&alice.client, key, "beijing").await;
    }
    assert_eq!(state(beijing).await["is_keeper"], true);
    assert!(restrict().await.expect(409).text().contains("beijing is the keeper"));

    move_keeper("lyon").await;
    lyon.admin("ResumeWork", json!({ "name": "site-bytes" })).await;
    assert_eq!(restrict().await.expect(200).json()["detached"], json!(["beijing"]));
    assert!(alice.client.get(&path("z")).await == data("z"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_switchover_moves_no_data_and_names_the_buckets_that_are_partly_kept() {
    let Space { lyon, beijing, visitor, .. } = &Space::start().await;
    let request = json!({ "to": "beijing" });
    wait_for("the plan has the bucket", async || {
        lyon.admin("PlanSwitchover", request.clone()).await["partly_kept"] == json!([HOME])
    })
    .await;

    assert_eq!(switch_over(lyon, "beijing", false).await, [HOME]);

    assert!(visitor.client.get(&path("jobs/a")).await == data("jobs/a"));
    assert_eq!((&state(beijing).await["keeper"], beijing.shard_files()), (&json!("lyon"), 0));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_owner_deletes_an_empty_bucket_that_was_sent_by_itself() {
    let Space { alice, visitor, .. } = &Space::start().await;
    alice.client.create_bucket("scratch").await;
    alice.client.put("/scratch/file", data("file")).await;
    wait_for("the name has arrived", async || lists(&visitor.client, "scratch", &["file"]).await).await;
    alice.client.s3("DELETE", "/scratch").await.expect_error(409, "BucketNotEmpty");

    visitor.client.delete("/scratch/file").await;
    wait_for("the deletion has arrived", async || lists(&alice.client, "scratch", &[]).await).await;
    alice.client.delete("/scratch").await;

    wait_for("the bucket is gone", async || visitor.client.s3("GET", "/scratch").await.status == 404).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn either_site_is_rebuilt_without_losing_a_file_or_a_mark() {
    for is_keeper in [true, false] {
        let Space { mut lyon, mut beijing, alice, visitor } = Space::start().await;
        let backup = if is_keeper { lyon.back_up().await } else { beijing.back_up().await };
        keep(&alice, "thesis", true).await;
        alice.client.put(&path("jobs/c"), data("jobs/c")).await;
        visitor.client.put(&path("jobs/d"), data("jobs/d")).await;
        alice.client.move_to(&path("jobs/a"), &path("jobs/e")).await.expect(201);
        let keys = ["jobs/b", "jobs/c", "jobs/d", "jobs/e", "thesis/text"];
        wait_for_keys(&visitor.client, &keys).await;
        wait_until_stored(&alice.client, "thesis/text", "lyon, beijing").await;
        drop((alice, visitor));

        let rebuilt = if is_keeper { &mut lyon } else { &mut beijing };
        rebuilt.rebuild(&backup).await;
        rebuilt.findings().await;

        for client in [lyon.root(), beijing.root()] {
            wait_for_keys(&client, &keys).await;
            for key in keys {
                wait_for_data(&client, key, &key.replace("/e", "/a")).await;
            }
        }
        wait_until_stored(&lyon.root(), "thesis/text", "lyon, beijing").await;
        wait_for("each site stores its part", async || {
            state(&lyon).await["absent_versions"] == 0 && state(&beijing).await["absent_versions"] == 3
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_keeper_that_is_rolled_back_gets_back_what_was_marked_and_reports_the_rest() {
    let Space { mut lyon, beijing, alice, visitor } = Space::start().await;
    drop(alice);
    let snapshot = lyon.take_snapshot().await;
    let here = lyon.client_like(&visitor.client);
    keep(&visitor, "thesis", true).await;
    for key in ["jobs/lost", "thesis/z"] {
        here.put(&path(key), data(key)).await;
    }
    wait_until_stored(&here, "thesis/z", "lyon, beijing").await;
    drop(here);

    lyon.swap_with(&snapshot).await;

    for client in [lyon.root(), beijing.root()] {
        wait_for_keys(&client, &["jobs/a", "jobs/b", "thesis/text", "thesis/z"]).await;
    }
    wait_until_stored(&lyon.root(), "thesis/z", "lyon, beijing").await;
    assert_eq!(lyon.admin("ListLosses", json!({})).await["objects"][0]["key"], "jobs/lost");
}

#[tokio::test(flavor = "multi_thread")]
async fn with_three_sites_a_lost_keeper_returns_with_its_files_and_the_next_one_has_the_survivors_uploads() {
    let space = Space::start().await;
    let paris = Site::start_in(&space.lyon.world, "paris", 1, |_| {}).await;
    for (site, name) in [(&space.lyon, "lyon"), (&space.beijing, "beijing")] {
        site.link(&paris).await;
        tokio::join!(agree(site, "paris"), agree(&paris, name));
    }
    let third = paris.client_like(&space.alice.client);
    wait_for_keys(&third, &FILES).await;
    let (mut lyon, beijing, visitor) = space.without_lyon().await;
    third.put(&path("z"), data("z")).await;

    for site in [&beijing, &paris] {
        let request = json!({ "site": "lyon", "lost": true, "force": true });
        wait_for("lyon is declared lost", async || {
            site.try_admin("TakeOverSite", request.clone()).await.status == 200
        })
        .await;
    }
    let keys = ["jobs/a", "jobs/b", "thesis/text", "z"];
    wait_until_stored(&visitor.client, "z", "beijing").await;
    wait_for("the new keeper has asked all sites for the rest", async || {
        beijing.admin("PurgeLostFiles", json!({ "bucket": HOME })).await["versions"] == FILES.len()
    })
    .await;
    assert_eq!([visitor.client.keys(HOME).await, third.keys(HOME).await], [keys; 2]);

    lyon.start_node(0).await;
    beijing.link(&lyon).await;
    paris.link(&lyon).await;
    beijing.admin("ReplicateBucket", json!({ "bucket": HOME, "to": ["lyon", "paris"] })).await;
    for key in keys {
        wait_for_data(&third, key, key).await;
    }
    wait_for("the keeper has all files", async || state(&beijing).await["absent_versions"] == 0).await;
}

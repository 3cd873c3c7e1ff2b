//! Renames through WebDAV and RenameObject, with quotas, encryption, locks, policies and a second site.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use mucura_s3_wire::checksum::{BodyHasher, BodyPlan};
use serde_json::json;

use crate::harness::{Client, OtherStore, Request, Site, Tree, User, files_below, noise, wait_for};

fn rename(client: &Client, from: &str, to: &str) -> Request {
    client.s3("PUT", &format!("/user-alice/{to}?renameObject")).header("x-amz-rename-source", from)
}

/// Adds a customer's key that consists of this byte.
pub(crate) fn with_key(byte: u8, request: Request) -> Request {
    let mut hasher = BodyHasher::new(BodyPlan::default());
    hasher.update(&[byte; 32]);
    let [key, md5] =
        [&[byte; 32][..], &hasher.finish().md5.unwrap()].map(|bytes| BASE64_STANDARD.encode(bytes));
    request
        .header("x-amz-server-side-encryption-customer-algorithm", "AES256")
        .header("x-amz-server-side-encryption-customer-key", &key)
        .header("x-amz-server-side-encryption-customer-key-md5", &md5)
}

async fn header_of(client: &Client, path: &str, name: &str) -> String {
    client.s3("HEAD", path).await.expect(200).header(name).to_owned()
}

/// The sizes of the files on the drives that are large enough to hold shards.
fn shard_files(site: &Site) -> Vec<(std::path::PathBuf, u64)> {
    let files = files_below(site.dir()).into_iter().filter(|path| path.to_string_lossy().contains("drive"));
    let mut files =
        Vec::from_iter(files.filter_map(|path| Some((path.clone(), path.metadata().ok()?.len()))));
    files.retain(|(_, bytes)| *bytes > 100_000);
    files.sort();
    files
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rename_moves_no_data_needs_no_quota_and_keeps_the_identity_and_the_dates() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    let (client, body) = (&alice.client, noise("run", 900_000));
    let upload = client.dav("PUT", "/user-alice/raw/run").header("x-amz-server-side-encryption", "AES256");
    upload.header("x-oc-mtime", "1000000000").body(&body).await.expect(201);
    let id = client.property("/user-alice/raw/run", "oc:id").await;
    let uploaded = header_of(client, "/user-alice/raw/run", "last-modified").await;
    site.set_quota("user", Some("alice"), json!({ "bytes": 1000 })).await;
    let shards = shard_files(&site);

    client.move_to("/user-alice/raw/run", "/user-alice/raw/first").await.expect(201);
    rename(client, "raw/first", "raw/second").await.expect(200);
    rename(client, "/user-alice/raw/second", "raw/third").await.expect(200);
    client.move_to("/user-alice/raw/", "/user-alice/2026/").await.expect(201);

    let path = "/user-alice/2026/third";
    assert_eq!(client.keys("user-alice").await, ["2026/third"]);
    assert!(client.get(path).await == body);
    assert!(!shards.is_empty() && shard_files(&site) == shards);
    assert_eq!(alice.trash("user-alice").await, [""; 0]);
    assert_eq!(header_of(client, path, "last-modified").await, uploaded);
    assert_eq!(header_of(client, path, "x-amz-meta-mtime").await, "1000000000");
    assert_eq!(client.property(path, "getlastmodified").await, "Sun, 09 Sep 2001 01:46:40 GMT");
    assert_eq!(client.property(path, "oc:id").await, id);
    site.set_quota("user", Some("alice"), json!({ "bytes": 1_000_000 })).await;
    client.put(path, "").await;
    assert_eq!(client.property(path, "oc:id").await, id);
    client.put("/user-alice/raw/run", "").await;
    assert_ne!(client.property("/user-alice/raw/run", "oc:id").await, id);
}

#[tokio::test(flavor = "multi_thread")]
async fn rename_object_checks_its_conditions_and_can_be_repeated() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    let client = &alice.client;
    for key in ["a", "b", "c"] {
        client.put(&format!("/user-alice/{key}"), key).await;
    }
    let (a, b) =
        (header_of(client, "/user-alice/a", "etag").await, header_of(client, "/user-alice/b", "etag").await);

    for (name, value) in [
        ("if-none-match", "*"),
        ("if-match", &a),
        ("x-amz-rename-source-if-match", &b),
        ("x-amz-rename-source-if-none-match", &a),
        ("x-amz-rename-source-if-unmodified-since", "Sun, 09 Sep 2001 01:46:40 GMT"),
    ] {
        rename(client, "a", "b").header(name, value).await.expect_error(412, "PreconditionFailed");
    }
    rename(client, "missing", "b").await.expect_error(404, "NoSuchKey");
    rename(client, "a", "folder/").await.expect_error(400, "InvalidRequest");
    let with_token =
        |from| rename(client, from, "b").header("x-amz-client-token", "once").header("if-match", &b);
    for _ in 0..2 {
        with_token("a").await.expect(200);
    }
    with_token("c").await.expect_error(400, "IdempotencyParameterMismatch");

    assert_eq!(client.keys("user-alice").await, ["b", "c"]);
    assert_eq!(client.get("/user-alice/b").await, b"a");
    assert_eq!(alice.trash("user-alice").await, ["b"]);

    // The token outlives the file that it has renamed.
    rename(client, "c", "d").header("x-amz-client-token", "late").await.expect(200);
    client.put("/user-alice/c", "newer source").await;
    client.put("/user-alice/d", "newer destination").await;
    rename(client, "c", "d").header("x-amz-client-token", "late").await.expect(200);
    assert_eq!(client.get("/user-alice/d").await, b"newer destination");
    let elsewhere = rename(client, "c", "e").header("x-amz-client-token", "late");
    elsewhere.await.expect_error(400, "IdempotencyParameterMismatch");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_folder_replaces_nothing_and_is_not_replaced() {
    let site = Site::start().await;
    let root = site.root();
    root.create_bucket("runs").await;
    let keys = ["a/1", "a/sub/1", "b/2", "file"];
    for key in keys {
        root.put(&format!("/runs/{key}"), key).await;
    }

    for (from, to, status) in [
        ("a/", "b/", 412),
        ("a/", "file", 412),
        ("a/sub/", "a/", 412),
        ("file", "b", 412),
        ("a/", "file/below/", 409),
        ("b/2", "file/below", 409),
        ("a/", "a/sub/deeper/", 403),
    ] {
        let moved =
            root.move_to(&format!("/runs/{from}"), &format!("/runs/{to}")).header("overwrite", "T").await;
        assert_eq!(moved.status, status, "{from} to {to}: {}", moved.text());
    }
    root.move_to("/runs/a/", &format!("/runs/{}/", "x".repeat(1020))).await.expect(400);
    assert_eq!(root.keys("runs").await, keys);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rename_evades_no_deny_on_either_name() {
    let site = Site::start().await;
    let client = User::invite(&site, "alice").await.client;
    for key in ["in/plain", "in/secret"] {
        client.put(&format!("/user-alice/{key}"), key).await;
    }
    for (action, key) in
        [("GetObject", "in/secret"), ("DeleteObject", "in/secret"), ("PutObject", "out/secret")]
    {
        client
            .deny(
                "user-alice",
                json!({ "Action": format!("s3:{action}"), "Resource": format!("{{}}/{key}") }),
            )
            .await;

        rename(&client, "in/secret", "out/secret").await.expect_error(403, "AccessDenied");
        client.move_to("/user-alice/in/secret", "/user-alice/out/secret").await.expect(403);
        client.move_to("/user-alice/in/", "/user-alice/out/").await.expect(403);
        assert_eq!(client.keys("user-alice").await, ["in/plain", "in/secret"], "{action}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_with_a_customers_key_moves_only_with_that_key() {
    let site = Site::start().await;
    let client = User::invite(&site, "alice").await.client;
    with_key(7, client.s3("PUT", "/user-alice/in/file")).body("private").await.expect(200);
    let id = client.property("/user-alice/in/file", "oc:id").await;
    let move_folder = || client.move_to("/user-alice/in/", "/user-alice/out/");

    for without_key in [rename(&client, "in/file", "out"), move_folder()] {
        assert!(without_key.await.expect(400).text().contains("in/file is encrypted with a customer"));
    }
    with_key(8, move_folder()).await.expect_error(400, "InvalidRequest");
    assert_eq!(client.keys("user-alice").await, ["in/file"]);

    with_key(7, move_folder()).await.expect(201);
    with_key(7, client.move_to("/user-alice/out/file", "/user-alice/moved")).await.expect(201);
    client.move_to("/user-alice/out/", "/user-alice/emptied/").await.expect(201);

    assert_eq!(client.keys("user-alice").await, ["emptied/", "moved"]);
    assert_eq!(client.property("/user-alice/moved", "oc:id").await, id);
    client.s3("GET", "/user-alice/moved").await.expect(400);
    assert_eq!(with_key(7, client.s3("GET", "/user-alice/moved")).await.expect(200).bytes(), b"private");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_move_with_a_customers_key_encrypts_the_destination() {
    let site = Site::start().await;
    let root = site.root();
    root.create_bucket("runs").await;
    root.put("/runs/in/plain", "1").await;
    let upload = root.s3("PUT", "/runs/in/site-key").header("x-amz-server-side-encryption", "AES256");
    upload.body("1").await.expect(200);

    with_key(7, root.move_to("/runs/in/", "/runs/out/")).await.expect(201);

    for path in ["/runs/out/plain", "/runs/out/site-key"] {
        root.s3("GET", path).await.expect(400);
        assert_eq!(with_key(7, root.s3("GET", path)).await.expect(200).bytes(), b"1");
    }
}

async fn create_locked_bucket(client: &Client) {
    client.s3("PUT", "/runs").header("x-amz-bucket-object-lock-enabled", "true").await.expect(200);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_locked_version_stays_and_its_copy_keeps_the_identity() {
    let site = Site::start().await;
    let root = site.root();
    create_locked_bucket(&root).await;
    let held = root
        .s3("PUT", "/runs/old/held")
        .header("x-amz-object-lock-legal-hold", "ON")
        .body("1")
        .checked()
        .await;
    root.put("/runs/old/free", "2").await;
    let id = root.property("/runs/old/held", "oc:id").await;

    root.move_to("/runs/old/", "/runs/new/").await.expect(201);

    assert_eq!(root.keys("runs").await, ["new/free", "new/held"]);
    assert_eq!(root.property("/runs/new/held", "oc:id").await, id);
    assert_eq!(
        root.get(&format!("/runs/old/held?versionId={}", held.header("x-amz-version-id"))).await,
        b"1"
    );
}

async fn set_holds(client: &Client, status: &str) {
    for path in ["/runs/a/held?legal-hold", "/runs/b/held?legal-hold"] {
        client
            .s3("PUT", path)
            .body(format!("<LegalHold><Status>{status}</Status></LegalHold>"))
            .checked()
            .await
            .expect(200);
    }
}

/// The rename is interrupted because it must copy a locked file from a back end that is down.
#[tokio::test(flavor = "multi_thread")]
async fn an_interrupted_folder_rename_completes_after_a_restart_with_the_permissions_of_that_time() {
    let mut site = Site::start().await;
    let (alice, archive) = (User::invite(&site, "alice").await.client, OtherStore::default());
    archive.serve(&site.world, "archive.test");
    let address = json!({ "s3_url": "http://archive.test/old", "access_key": "key", "secret_key": "secret" });
    site.admin("AddBackend", json!({ "name": "archive", "address": address })).await;
    site.admin("SetClass", json!({ "class": "GLACIER", "backend": "archive" })).await;
    create_locked_bucket(&alice).await;
    let revoked = site.admin("CreateKey", json!({ "user": "alice" })).await;
    for folder in ["a", "b"] {
        let cold = alice.s3("PUT", &format!("/runs/{folder}/held")).header("x-amz-storage-class", "GLACIER");
        cold.body(noise("cold", 300_000)).await.expect(200);
        alice.put(&format!("/runs/{folder}/plain"), "1").await;
        alice.put(&format!("/runs/{folder}/secret"), "2").await;
    }
    wait_for("the objects have moved", async || {
        site.admin("ListBackends", json!({})).await["backends"][0]["blobs"] == 2
            && site.admin("GetPlacement", json!({})).await["moves"]["settled"] == true
    })
    .await;
    set_holds(&alice, "ON").await;
    site.world.remove_host("archive.test");
    let renames =
        [alice.move_to("/runs/a/", "/runs/c/"), site.client(&revoked).move_to("/runs/b/", "/runs/d/")];
    for response in futures_util::future::join_all(renames.map(IntoFuture::into_future)).await {
        response.expect(503);
    }
    // A sync client must not see a folder under both names, and goes on with its other folders.
    let tree = Tree::of(&site, &alice);
    tree.listing("/Shared/runs").await.expect(503);
    tree.dav("PROPFIND", "/Shared/runs").await.expect(207);
    assert_eq!(tree.names("/").await, ["Shared/"]);
    drop(tree);

    alice.deny("runs", json!({ "Action": "s3:GetObject", "Resource": "{}/a/secret" })).await;
    site.admin("DeleteKey", json!({ "access_key": revoked["access_key"] })).await;
    set_holds(&alice, "OFF").await;
    drop(alice);
    site.stop_node(0).await;
    site.start_node(0).await;

    // Each of these waits for the interrupted rename that overlaps it.
    let root = site.root();
    let (repeated, other) =
        tokio::join!(root.move_to("/runs/a/", "/runs/c/"), root.move_to("/runs/b/", "/runs/e/"));
    // The status is 412 if the rename was over before the request arrived.
    assert!([409, 412].contains(&repeated.status), "a file was left, but the response is {repeated:?}");
    other.expect(201);
    assert_eq!(root.keys("runs").await, ["a/secret", "c/held", "c/plain", "e/held", "e/plain", "e/secret"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn another_site_renames_its_own_copy_of_the_data_and_counts_no_deletion() {
    let mut lyon = Site::start().await;
    let beijing = Site::start_in(&lyon.world, "beijing", 1, |_| {}).await;
    lyon.link(&beijing).await;
    let (here, there) = (lyon.root(), beijing.root());
    here.create_bucket("runs").await;
    beijing.set("replication.young_content_s", 0).await;
    lyon.admin("ReplicateBucket", json!({ "bucket": "runs", "to": ["beijing"], "deletions_max": 1 })).await;
    let sizes = [10, 1000, 300_000, 300_001];
    for size in sizes {
        let upload =
            here.s3("PUT", &format!("/runs/old/{size}")).header("x-amz-server-side-encryption", "AES256");
        upload.body(noise("run", size)).await.expect(200);
    }
    wait_for("the data has arrived", async || {
        for size in sizes {
            let head = here.s3("HEAD", &format!("/runs/old/{size}")).await;
            if head.header("x-amz-replication-status") != "COMPLETED" {
                return false;
            }
        }
        true
    })
    .await;
    let (id, shards) = (here.property("/runs/old/1000", "oc:id").await, shard_files(&beijing));

    here.move_to("/runs/old/", "/runs/between/").await.expect(201);
    here.move_to("/runs/between/", "/runs/new/").await.expect(201);
    let renamed = sizes.map(|size| format!("new/{size}"));
    wait_for("the rename has arrived", async || there.keys("runs").await == renamed).await;
    drop(here);
    lyon.stop_node(0).await;

    for size in sizes {
        assert!(there.get(&format!("/runs/new/{size}")).await == noise("run", size));
    }
    assert_eq!(shard_files(&beijing), shards);
    assert_eq!(there.property("/runs/new/1000", "oc:id").await, id);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_console_shows_folder_records_and_the_versions_under_earlier_names() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    let client = &alice.client;
    client.enable_versioning("user-alice").await;
    for (key, content) in [("drafts/v/thesis", "1"), ("drafts/v/thesis", "22"), ("other/file", "333")] {
        client.put(&format!("/user-alice/{key}"), content).await;
    }
    let browse = async |query: &str| {
        alice.browser("GET", &format!("/s3/user-alice?x-mucura-list={query}")).await.expect(200).json()
    };
    let before = browse("folder").await["folder_facts"].clone();
    assert_eq!([&before["drafts/"]["files"], &before["drafts/"]["bytes"]], [1, 2]);

    client.move_to("/user-alice/drafts/", "/user-alice/final/").await.expect(201);
    let renamed = browse("folder").await["folder_facts"].clone();
    client.put("/user-alice/final/v/thesis", "4444").await;
    let after = browse("folder").await["folder_facts"].clone();

    assert_eq!(after["final/"]["id"], before["drafts/"]["id"]);
    assert_ne!(after["final/"]["etag"], renamed["final/"]["etag"]);
    assert_eq!(after["other/"], before["other/"]);
    assert_eq!(client.property("/user-alice/", "oc:size").await, "7");
    assert!(
        client
            .property("/user-alice/final/", "getetag")
            .await
            .contains(after["final/"]["etag"].as_str().unwrap())
    );
    let history = browse("history&prefix=final/v/thesis").await;
    assert_eq!(
        [&history[0]["key"], &history[0]["size"], &history[1]],
        [&json!("drafts/v/thesis"), &json!(1), &json!(null)]
    );

    // The recipient of the new folder learns nothing about the old one.
    let bob = User::invite(&site, "bob").await;
    alice.share("user-alice", "final/", "bob", false).await;
    let listed = bob.browser("GET", "/s3/user-alice?x-mucura-list=history&prefix=final/v/thesis").await;
    assert_eq!(listed.expect(200).json(), json!([]));
    let root_size = bob.client.dav("PROPFIND", "/user-alice/").header("depth", "0").await;
    assert!(!root_size.text().contains(">7<"), "{}", root_size.text());
}

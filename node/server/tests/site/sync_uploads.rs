//! Uploads to the sync endpoint, whole and in chunks.

use serde_json::json;

use crate::harness::{Request, Site, Tree, noise};
use crate::sync_tree::person;

const CHUNK_BYTES: usize = 20_000;
const ENCRYPTION: &str = "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256\
    </SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>";

/// Sends the chunks as version 3.7 of the client does, and returns the request that completes the upload.
pub(crate) async fn send_chunks(tree: &Tree, name: &str, data: &[u8], to: &str) -> Request {
    tree.upload("MKCOL", name).await.expect(201);
    for (number, chunk) in data.chunks(CHUNK_BYTES).enumerate() {
        tree.upload("PUT", &format!("{name}/{number:016}")).body(chunk).await.expect(201);
    }
    completion(tree, name, to).header("oc-total-length", &data.len().to_string())
}

fn completion(tree: &Tree, name: &str, to: &str) -> Request {
    tree.upload("MOVE", &format!("{name}/.file")).header("destination", &tree.url_of(to))
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_keeps_its_date_and_is_verified() {
    let site = Site::start().await;
    let (alice, tree) = person(&site, "alice").await;
    let put = |checksum| {
        tree.sync("PUT", "/a").header("x-oc-mtime", "1600000000").header("oc-checksum", checksum).body("a")
    };
    for wrong in ["Adler32:620063", "MD5:00000000000000000000000000000000", "SHA1:00", "CRC:1"] {
        put(wrong).await.expect(400);
    }
    tree.sync("PUT", "/a-chunking-1-2-0").header("oc-chunked", "1").await.expect(400);
    assert!(alice.client.keys("user-alice").await.is_empty());

    let stored = put("Adler32:620062 SHA1:86f7e437faa5a7fce15d1ddcb9eaeaea377667b8").await;

    assert_eq!(stored.expect(201).header("oc-fileid"), tree.property("/a", "oc:id").await);
    assert_eq!(tree.sync("MKCOL", "/b").await.header("oc-fileid"), tree.property("/b", "oc:id").await);
    let download = tree.sync("GET", "/a").await;
    assert_eq!(download.header("oc-checksum"), "MD5:0cc175b9c0f1b6a831c399e269772661 Adler32:620062");
    assert_eq!(download.header("last-modified"), "Sun, 13 Sep 2020 12:26:40 GMT");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sync_client_never_replaces_a_file_that_it_has_not_seen() {
    let site = Site::start().await;
    let (alice, tree) = person(&site, "alice").await;
    tree.sync("PUT", "/mine").body("mine").await.expect(201);
    let running = tree.sync("PUT", "/out").body("mine").begin().await;
    alice.client.put("/user-alice/out", "job").await;

    running.await.expect(412);
    tree.sync("MOVE", "/mine").header("destination", &tree.url_of("/out")).await.expect(412);
    send_chunks(&tree, "/1", b"mine", "/out").await.await.expect(412);
    let tagged = |etag: &str| {
        completion(&tree, "/1", "/out").header("if", &format!("<{}> ([{etag}])", tree.url_of("/out")))
    };
    tagged("\"old\"").await.expect(412);
    tree.sync("PUT", "/gone").header("if-match", "\"old\"").await.expect(412);
    assert_eq!(alice.client.get("/user-alice/out").await, b"job");

    let id = tree.property("/out", "oc:id").await;
    assert_eq!(tagged(&tree.property("/out", "getetag").await).await.expect(201).header("oc-fileid"), id);
    tree.dav("PUT", "/out").body("rclone sets no condition").await.expect(201);
}

#[tokio::test(flavor = "multi_thread")]
async fn chunks_become_a_file_of_another_owner_with_its_encryption_and_quota() {
    let site = Site::start().await;
    let ((alice, _), (_bob, tree)) = (person(&site, "alice").await, person(&site, "bob").await);
    alice.client.s3("PUT", "/user-alice?encryption").body(ENCRYPTION).checked().await.expect(200);
    site.set_quota("user", Some("alice"), json!({ "bytes": 50_000 })).await;
    let (data, to) = (noise("run", 41_000), "/Shared/in%20(alice)/run");
    let unencrypted = send_chunks(&tree, "/0", &data, to).await;
    alice.share("user-alice", "in/", "bob", true).await;
    unencrypted.await.expect(400);

    send_chunks(&tree, "/1", &data, to).await.header("x-oc-mtime", "7").await.expect(201);

    let stored = alice.client.s3("GET", "/user-alice/in/run").await;
    assert!(stored.expect(200).bytes() == data);
    assert_eq!(
        [stored.header("x-amz-server-side-encryption"), stored.header("x-amz-meta-mtime")],
        ["AES256", "7"]
    );
    assert_eq!(tree.property("/", "quota-used-bytes").await, "0");
    assert_eq!(alice.client.property("/user-alice/", "quota-used-bytes").await, "41000");
    let second = format!("{to}2");
    send_chunks(&tree, "/2", &data, &second).await.await.expect(507);
    tree.sync("PUT", &second).body(&data).await.expect(507);
    let announced = tree.upload("MKCOL", "/3").header("destination", &tree.url_of(&second));
    announced.header("oc-total-length", "6000000000").await.expect(507);
    alice.share("user-alice", "in/", "bob", false).await;
    completion(&tree, "/2", &second).await.expect(403);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_resumes_for_its_user_alone_and_ends_if_its_chunks_are_wrong() {
    let site = Site::start().await;
    let ((alice, tree), (_bob, other)) = (person(&site, "alice").await, person(&site, "bob").await);
    let data = noise("run", 30_000);
    let complete = send_chunks(&tree, "/1", &data, "/run").await;
    assert_eq!(tree.upload("PROPFIND", "/1").await.elements("getcontentlength"), ["20000", "10000"]);
    completion(&other, "/1", "/stolen").await.expect(404);
    for name in ["10000", "x", "5-9"] {
        tree.upload("PUT", &format!("/1/{name}")).await.expect(400);
    }

    complete.header("oc-checksum", "Adler32:1").await.expect(400);
    send_chunks(&tree, "/1", &data, "/run").await.header("oc-total-length", "30001").await.expect(400);
    let complete = send_chunks(&tree, "/1", &data, "/run").await;
    tree.upload("PUT", "/1/3").await.expect(201);
    complete.await.expect(400);
    drop(send_chunks(&tree, "/1", &data, "/run").await);
    tree.upload("DELETE", "/1").await.expect(204);

    assert_eq!(tree.property("/", "quota-used-bytes").await, "0");
    tree.upload("MKCOL", "/rclone").await.expect(201);
    for (range, chunk) in [("000-001", "ab"), ("002-003", "xx"), ("002-003", "cd")] {
        tree.upload("PUT", &format!("/rclone/{range}")).body(chunk).await.expect(201);
    }
    completion(&tree, "/rclone", "/run").await.expect(201);
    assert_eq!(alice.client.get("/user-alice/run").await, b"abcd");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bucket_with_a_default_retention_takes_files_with_a_checksum_and_locks_them() {
    let site = Site::start().await;
    let (alice, tree) = person(&site, "alice").await;
    alice.client.s3("PUT", "/raw").header("x-amz-bucket-object-lock-enabled", "true").await.expect(200);
    let rule = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>\
                <Mode>GOVERNANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>";
    alice.client.s3("PUT", "/raw?object-lock").body(rule).checked().await.expect(200);

    tree.sync("PUT", "/Shared/raw/whole").body("a").await.expect(400);
    send_chunks(&tree, "/1", b"a", "/Shared/raw/parts").await.await.expect(400);
    for upload in [
        tree.sync("PUT", "/Shared/raw/whole").body("a"),
        send_chunks(&tree, "/1", b"a", "/Shared/raw/parts").await,
    ] {
        upload.header("oc-checksum", "Adler32:620062").await.expect(201);
    }

    assert_eq!(alice.client.s3("HEAD", "/raw/parts").await.header("x-amz-object-lock-mode"), "GOVERNANCE");
    let patched = tree.dav("PROPPATCH", "/Shared/raw/whole").body(crate::network_drives::SET_TIME).await;
    assert_eq!(patched.elements("status"), ["HTTP/1.1 403 Forbidden"]);
}

fn announce(tree: &Tree, name: &str, to: &str, bytes: usize) -> Request {
    let request = tree.upload("MKCOL", name).header("destination", &tree.url_of(to));
    request.header("oc-total-length", &bytes.to_string())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_reserves_its_size_and_one_in_a_bucket_may_count_on_the_file_that_it_replaces() {
    let site = Site::start().await;
    let (alice, tree) = person(&site, "alice").await;
    site.set_quota("user", Some("alice"), json!({ "bytes": 10_000_000 })).await;
    let used = async || tree.property("/", "quota-used-bytes").await;
    announce(&tree, "/1", "/run", 6_000_000).await.expect(201);
    announce(&tree, "/2", "/other", 6_000_000).await.expect(507);
    tree.upload("MKCOL", "/2").header("oc-total-length", "6000000").await.expect(507);
    tree.sync("PUT", "/other").body(vec![1; 4_000_001]).await.expect(507);
    tree.upload("PUT", "/1/1").body(vec![1; 6_000_000]).await.expect(201);
    assert_eq!(used().await, "6000000");
    completion(&tree, "/1", "/run").await.expect(201);

    announce(&tree, "/3", "/run", 5_000_000).await.expect(201);
    announce(&tree, "/4", "/run", 5_000_000).await.expect(507);
    tree.upload("PUT", "/3/1").body(vec![2; 5_000_000]).await.expect(201);
    completion(&tree, "/3", "/elsewhere").await.expect(507);
    let condition = format!("<{}> ([{}])", tree.url_of("/run"), tree.property("/run", "getetag").await);
    completion(&tree, "/3", "/run").header("if", &condition).await.expect(201);
    assert_eq!((used().await, alice.client.get("/user-alice/run").await[0]), ("5000000".to_owned(), 2));

    announce(&tree, "/5", "/run", 9_000_000).await.expect(201);
    tree.upload("DELETE", "/5").await.expect(204);
    assert_eq!(used().await, "5000000");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_md5_of_chunks_is_verified_whether_or_not_they_are_encrypted() {
    let site = Site::start().await;
    let (alice, tree) = person(&site, "alice").await;
    let (data, mut name) = (noise("run", 50_000), "/plain");
    alice.client.put("/user-alice/whole", &data).await;
    let md5 = format!("MD5:{}", tree.property("/whole", "getetag").await.trim_matches('"'));
    for _ in 0..2 {
        let other = send_chunks(&tree, "/1", &noise("other", 50_000), name).await;
        assert!(other.header("oc-checksum", &md5).await.expect(400).text().contains("mismatch"));
        send_chunks(&tree, "/1", &data, name).await.header("oc-checksum", &md5).await.expect(201);
        alice.client.s3("PUT", "/user-alice?encryption").body(ENCRYPTION).checked().await.expect(200);
        name = "/encrypted";
    }
}

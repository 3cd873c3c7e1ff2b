//! WebDAV locks and PROPPATCH, and the requests by which the Finder, Explorer and Office save a file.
//!
//! The sequences follow published traces and descriptions. None of these programs was run.

use serde_json::json;

use crate::harness::{Client, Request, Site, Tree, User, World, noise, wait_for};

const FINDER: &str = "WebDAVFS/3.0.0 (03008000) Darwin/23.1.0 (arm64)";
const EXPLORER: &str = "Microsoft-WebDAV-MiniRedir/10.0.19045";
const OFFICE: &str = "Microsoft Office Word 2014";
pub(crate) const SET_TIME: &str = "<propertyupdate xmlns='DAV:'><set><prop><lastmodified>1600000000</lastmodified></prop></set></propertyupdate>";
const WINDOWS_TIMES: &str = "\u{feff}<?xml version=\"1.0\" encoding=\"utf-8\" ?><D:propertyupdate xmlns:D=\"DAV:\" \
    xmlns:Z=\"urn:schemas-microsoft-com:\"><D:set><D:prop><Z:Win32CreationTime>Mon, 30 Nov 2026 09:00:00 GMT\
    </Z:Win32CreationTime><Z:Win32LastModifiedTime>Tue, 01 Dec 2026 10:00:00 GMT</Z:Win32LastModifiedTime>\
    <Z:Win32FileAttributes>00000020</Z:Win32FileAttributes></D:prop></D:set></D:propertyupdate>";

fn lock(request: Request, scope: &str) -> Request {
    request.body(format!(
        "<D:lockinfo xmlns:D='DAV:'><D:lockscope><D:{scope}/></D:lockscope><D:locktype><D:write/></D:locktype>\
         <D:owner><D:href>LAB\\R&amp;D</D:href></D:owner></D:lockinfo>"
    ))
}

/// Takes an exclusive lock, and returns its token and the `If` header for it.
async fn locked(request: Request, status: u16) -> (String, String) {
    let token = lock(request, "exclusive").await.expect(status).header("lock-token").to_owned();
    (token.clone(), format!("({token})"))
}

/// Runs a sequence in a folder of the S3 endpoint, and in one of the sync endpoint.
async fn at_both_endpoints(sequence: impl AsyncFn(&Client, &str)) {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    for (client, folder) in [(&alice.client, "/user-alice/one/"), (&Tree::of(&site, &alice.client), "/two/")]
    {
        client.dav("MKCOL", folder).await.expect(201);
        sequence(client, folder).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_finder_mounts_for_writing_and_copies_a_file() {
    at_both_endpoints(async |client, folder| {
        let send =
            |method, name: &str| client.dav(method, &format!("{folder}{name}")).header("user-agent", FINDER);
        assert_eq!(
            client.anonymous("OPTIONS", folder).header("user-agent", FINDER).await.header("dav"),
            "1, 2"
        );
        for name in ["plot.pdf", "._plot.pdf"] {
            send("PROPFIND", name).header("depth", "0").await.expect(404);
            send("PUT", name).await.expect(201);
            let (token, held) =
                locked(send("LOCK", name).header("depth", "0").header("timeout", "Second-600"), 200).await;
            let put = || send("PUT", name).header("if", &held).header("x-expected-entity-length", "4");
            put().header("transfer-encoding", "chunked").body("%PDF").await.expect(201);
            // A proxy has dropped the body, or a part of it.
            put().await.expect(400);
            put().header("transfer-encoding", "chunked").body("%P").await.expect(400);
            send("UNLOCK", name).header("lock-token", &token).await.expect(204);
            assert_eq!(send("GET", name).await.text(), "%PDF");
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn explorer_is_asked_for_its_password_and_copies_a_file_with_its_date() {
    at_both_endpoints(async |client, folder| {
        let file = format!("{folder}report.docx");
        for method in ["GET", "HEAD", "PUT", "DELETE", "PROPFIND", "PROPPATCH", "LOCK", "UNLOCK"] {
            let refused = client.anonymous(method, &file).header("user-agent", EXPLORER).await;
            assert!(refused.expect(401).header("www-authenticate").starts_with("Basic"));
        }
        let send = |method| client.dav(method, &file).header("user-agent", EXPLORER).header("translate", "f");
        send("PUT").await.expect(201);
        let (token, held) = locked(send("LOCK").header("timeout", "Second-3600"), 200).await;
        send("PROPPATCH").header("if", &held).body(WINDOWS_TIMES).await.expect(207);
        send("HEAD").await.expect(200);
        send("PUT").header("if", &held).body("text").await.expect(201);
        let patched = send("PROPPATCH").header("if", &held).body(WINDOWS_TIMES).await;
        assert_eq!(patched.elements("status"), ["HTTP/1.1 200 OK"; 3]);
        send("UNLOCK").header("lock-token", token.trim_matches(['<', '>'])).await.expect(204);
        assert_eq!(client.property(&file, "getlastmodified").await, "Tue, 01 Dec 2026 10:00:00 GMT");
        assert_eq!(send("GET").await.text(), "text");

        let (_, held) = locked(send("LOCK"), 200).await;
        send("DELETE").header("if", &held).await.expect(204);
        send("PUT").await.expect(201);
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn office_opens_refreshes_and_saves_a_document_that_a_second_editor_finds_locked() {
    at_both_endpoints(async |client, folder| {
        let options = client.anonymous("OPTIONS", folder).header("user-agent", OFFICE).await;
        assert_eq!(options.expect(200).header("ms-author-via"), "DAV");
        let send =
            |method, name: &str| client.dav(method, &format!("{folder}{name}")).header("user-agent", OFFICE);
        send("HEAD", "").await.expect(200);
        let (token, held) = locked(send("LOCK", "a.docx").header("timeout", "Second-180"), 201).await;
        assert_eq!(send("GET", "a.docx").await.expect(200).text(), "");
        lock(send("LOCK", "a.docx"), "exclusive").await.expect(423);
        let listed = send("PROPFIND", "").await;
        assert_eq!(listed.elements("owner"), ["<D:href>LAB\\R&amp;D</D:href>"]);
        assert!(listed.elements("supportedlock")[1].contains("exclusive"));
        let refreshed =
            send("LOCK", "a.docx").header("if", &held).header("timeout", "Infinite, Second-4100000000").await;
        assert_eq!(refreshed.expect(200).elements("timeout"), ["Second-3600"]);
        send("PUT", "a.docx").header("if", &held).body("text").await.expect(201);
        send("PROPPATCH", "a.docx").body(WINDOWS_TIMES).await.expect(207);
        send("UNLOCK", "a.docx").header("lock-token", &token).await.expect(204);
        send("LOCK", "a.docx").header("if", &held).await.expect(412);
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lock_binds_the_webdav_clients_of_all_nodes_and_no_s3_client() {
    let site = Site::start_in(&World::default(), "lyon", 3, |_| {}).await;
    let (alice, bob) = (User::invite(&site, "alice").await, User::invite(&site, "bob").await);
    let (file, other, tree) = ("/user-alice/in/doc", site.root_at(2), Tree::of(&site, &alice.client));
    alice.client.put("/user-alice/free", "x").await;
    alice.share("user-alice", "in/", "bob", true).await;
    let (token, held) =
        locked(Tree::of(&site, &bob.client).dav("LOCK", "/Shared/in%20(alice)/doc"), 201).await;

    for change in [
        other.dav("PUT", file),
        other.dav("PUT", file).header("if", &held),
        other.dav("PROPPATCH", file).header("user-agent", OFFICE).body(SET_TIME),
        other.dav("DELETE", "/user-alice/in"),
        other.move_to("/user-alice/in", "/user-alice/out"),
        other.move_to("/user-alice/free", file),
        other.dav("COPY", file).header("source", "https://source.test/file"),
        lock(other.dav("LOCK", "/user-alice/in"), "shared"),
        tree.sync("DELETE", "/in/doc"),
        crate::sync_uploads::send_chunks(&tree, "/1", b"x", "/in/doc").await,
    ] {
        change.await.expect(423);
    }
    alice.client.put(file, "a job").await;
    other.anonymous("PUT", file).await.expect(403);
    other.dav("PUT", "/user-alice/in/doc2").await.expect(201);
    alice.client.dav("UNLOCK", file).header("lock-token", &token).await.expect(204);

    let (token, _) = locked(alice.client.dav("LOCK", "/user-alice/in").header("depth", "0"), 200).await;
    bob.client.dav("UNLOCK", "/user-alice/in").header("lock-token", &token).await.expect(403);
    bob.client.dav("PUT", "/user-alice/in/new").await.expect(423);
    locked(bob.client.dav("LOCK", file).header("timeout", "Second-1"), 200).await;
    wait_for("the lock expires", async || other.dav("PUT", file).await.status == 201).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_date_copies_nothing_and_is_refused_together_with_any_other_property() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    let (client, file, data) = (&alice.client, "/user-alice/run", noise("run", 300_000));
    client.enable_versioning("user-alice").await;
    client.put(file, "old").await;
    client.s3("PUT", file).header("x-amz-server-side-encryption", "AES256").body(&data).await.expect(200);
    site.set_quota("user", Some("alice"), json!({ "bytes": 1 })).await;
    let id = client.property(file, "oc:id").await;

    let refused = client
        .dav("PROPPATCH", file)
        .body(SET_TIME.replace("</prop>", "<colour xmlns='urn:x'/></prop>"))
        .await;
    assert_eq!(refused.elements("status"), ["HTTP/1.1 424 Failed Dependency", "HTTP/1.1 403 Forbidden"]);
    assert!(!client.s3("HEAD", file).await.headers.contains_key("x-amz-meta-mtime"));
    client.dav("PROPPATCH", file).body(SET_TIME).await.expect(207);

    let read = client.s3("GET", file).await;
    assert!(read.bytes() == data && read.header("x-amz-meta-mtime") == "1600000000");
    assert_eq!(client.s3("GET", "/user-alice?versions").await.elements("Size"), ["300000", "3"]);
    assert_eq!((client.property(file, "oc:id").await, alice.trash("user-alice").await), (id, vec![]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_folder_is_replaced_only_on_request_and_goes_to_the_trash() {
    let site = Site::start().await;
    let (alice, tree) = crate::sync_tree::person(&site, "alice").await;
    alice.client.put("/user-alice/new/a", "new").await;
    alice.client.put("/user-alice/old/b", "old").await;

    tree.move_to("/new", "/old").await.expect(412);
    tree.move_to("/missing", "/old").header("overwrite", "T").await.expect(404);
    tree.move_to("/old/b", "/old").header("overwrite", "T").await.expect(403);
    assert_eq!(alice.client.keys("user-alice").await, ["new/a", "old/b"]);
    tree.move_to("/new", "/old").header("overwrite", "T").await.expect(204);

    assert_eq!(alice.client.keys("user-alice").await, ["old/a"]);
    assert_eq!(alice.trash("user-alice").await, ["old/b"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_folder_replaces_an_empty_one_without_the_header_overwrite() {
    let site = Site::start().await;
    let (alice, tree) = crate::sync_tree::person(&site, "alice").await;
    alice.client.put("/user-alice/first/a", "a").await;
    for folder in ["/second", "/third"] {
        tree.dav("MKCOL", folder).await.expect(201);
    }
    tree.move_to("/first", "/second").header("overwrite", "F").await.expect(412);
    tree.move_to("/first", "/second").await.expect(204);
    alice.client.move_to("/user-alice/second/", "/user-alice/third/").await.expect(204);
    assert_eq!(alice.client.keys("user-alice").await, ["third/a"]);
}

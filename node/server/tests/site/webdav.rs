//! WebDAV requests, and what S3 clients see of them.

use serde_json::json;

use crate::harness::{Client, Request, Site, User, noise};

fn transfer(site: &Site, client: &Client, method: &str, from: &str, to: &str) -> Request {
    client.dav(method, from).header("destination", &format!("{}{to}", site.s3_url()))
}

#[tokio::test(flavor = "multi_thread")]
async fn folders_are_created_listed_moved_and_deleted() {
    let site = Site::start().await;
    let root = site.root();
    let body = noise("mass", 200_000);
    root.create_bucket("runs").await;
    root.dav("MKCOL", "/runs/plots").await.expect(201);
    root.dav("MKCOL", "/runs/plots").await.expect(405);
    root.dav("PUT", "/runs/plots/mass").body(&body).await.expect(201);
    root.put("/runs/plots/old/width", "2").await;

    let listing = root.dav("PROPFIND", "/runs/plots/").header("depth", "1").await;
    let mut entries = listing.expect(207).elements("href");
    entries.sort();
    assert_eq!(entries, ["/runs/plots/", "/runs/plots/mass", "/runs/plots/old/"]);

    transfer(&site, &root, "MOVE", "/runs/plots/", "/runs/figures/").await.expect(201);
    assert_eq!(root.keys("runs").await, ["figures/", "figures/mass", "figures/old/width"]);
    assert!(root.get("/runs/figures/mass").await == body);

    root.dav("DELETE", "/runs/figures/").await.expect(204);
    assert_eq!(root.keys("runs").await, [""; 0]);
    root.dav("DELETE", "/runs/figures/").await.expect(404);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_replaces_a_file_only_if_the_client_allows_it() {
    let site = Site::start().await;
    let root = site.root();
    root.create_bucket("runs").await;
    root.put("/runs/new", "new").await;
    root.put("/runs/old", "old").await;
    let copy = || transfer(&site, &root, "COPY", "/runs/new", "/runs/old");

    copy().header("overwrite", "F").await.expect(412);
    assert_eq!(root.get("/runs/old").await, b"old");
    copy().await.expect(204);
    assert_eq!(root.get("/runs/old").await, b"new");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reader_of_a_shared_folder_can_copy_from_it_but_not_move() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    let bob = User::invite(&site, "bob").await;
    alice.client.put("/user-alice/plots/mass", "91").await;
    alice
        .call("CreateShare", json!({ "bucket": "user-alice", "folder": "plots/", "recipient": "bob" }))
        .await;
    let take = |method| transfer(&site, &bob.client, method, "/user-alice/plots/mass", "/user-bob/mass");

    take("MOVE").await.expect_error(403, "AccessDenied");
    assert_eq!(bob.client.keys("user-bob").await, [""; 0]);
    take("COPY").await.expect(201);
    assert_eq!(bob.client.get("/user-bob/mass").await, b"91");
    assert_eq!(alice.client.keys("user-alice").await, ["plots/mass"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_stored_that_a_listing_cannot_show() {
    let site = Site::start().await;
    let root = site.root();
    root.create_bucket("runs").await;
    for key in ["file", "folder/1", "odd//name"] {
        root.put(&format!("/runs/{key}"), key).await;
    }

    for (method, path) in [("PUT", "new/"), ("PUT", "folder"), ("PUT", "file/below"), ("MKCOL", "file/below")]
    {
        let body = if method == "PUT" { "data" } else { "" };
        root.dav(method, &format!("/runs/{path}")).body(body).await.expect_error(409, "PathConflict");
    }
    transfer(&site, &root, "COPY", "/runs/folder/1", "/runs/file/below").await.expect(409);
    root.dav("PUT", "//runs//folder///2").body("2").await.expect(201);
    root.move_to("/runs/folder//1", "/runs//folder//3").await.expect(201);

    assert_eq!(root.keys("runs").await, ["file", "folder/2", "folder/3", "odd//name"]);
    assert_eq!(root.dav("GET", "/runs/odd//name").await.expect(200).bytes(), b"odd//name");
    root.dav("GET", "/runs/folder").await.expect(200);
}

#[tokio::test(flavor = "multi_thread")]
async fn every_method_honours_its_conditions() {
    let site = Site::start().await;
    let root = site.root();
    root.create_bucket("runs").await;
    root.put("/runs/folder/file", "first").await;
    let etag = root.s3("HEAD", "/runs/folder/file").await.header("etag").to_owned();
    let request = |method: &str, path: &str| match method {
        "COPY" | "MOVE" => transfer(&site, &root, method, path, "/runs/other"),
        "PROPFIND" => root.dav(method, path).header("depth", "0"),
        _ => root.dav(method, path),
    };

    for (name, value) in
        [("if-match", "\"stale\""), ("if", "([\"stale\"])"), ("if", "(<opaquelocktoken:none>)")]
    {
        for method in ["GET", "HEAD", "PROPFIND", "PUT", "DELETE", "COPY", "MOVE"] {
            request(method, "/runs/folder/file").header(name, value).await.expect(412);
        }
        for method in ["GET", "PROPFIND", "DELETE", "MOVE"] {
            request(method, "/runs/folder/").header(name, value).await.expect(412);
        }
        request("MKCOL", "/runs/new").header(name, value).await.expect(412);
    }
    assert_eq!(root.keys("runs").await, ["folder/file"]);
    assert_eq!(root.get("/runs/folder/file").await, b"first");

    request("COPY", "/runs/folder/file").header("if-match", &etag).await.expect(201);
    let of_destination = format!("<{}/runs/other> ([{etag}])", site.s3_url());
    request("MOVE", "/runs/folder/file").header("if", &of_destination).await.expect(204);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_webdav_client_may_announce_more_than_5_gib() {
    let site = Site::start().await;
    let root = site.root();
    root.create_bucket("runs").await;
    for (request, bytes, code) in [
        (root.s3("PUT", "/runs/file"), 6_u64 << 30, "EntityTooLarge"),
        (root.dav("PUT", "/runs/file"), 6 << 30, "IncompleteBody"),
        (root.dav("PUT", "/runs/file"), 50 << 40, "EntityTooLarge"),
    ] {
        request.header("content-length", &bytes.to_string()).await.expect_error(400, code);
    }
}

//! The conditions of HTTP agree with the ETag and the date that each endpoint sends.

use mucura_runtime::Runtime;
use mucura_s3_wire::time::parse_http_date;

use crate::harness::{Request, Site, Tree, User, wait_for};

const LONG_AGO: &str = "Sun, 09 Sep 2001 01:46:40 GMT";

async fn wait_until_after(date: &str) {
    let (clock, next_second_ms) = (Runtime::real(1).clock, parse_http_date(date).unwrap() + 1000);
    wait_for("the next second begins", async || clock.now_ms() >= next_second_ms).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_download_resumes_while_its_validator_matches_and_a_replaced_file_is_never_unmodified() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    let (client, tree) = (&alice.client, Tree::of(&site, &alice.client));
    let endpoints: [(&str, &dyn Fn() -> Request); 4] = [
        ("S3", &|| client.s3("GET", "/user-alice/report")),
        ("WebDAV", &|| client.dav("GET", "/user-alice/report")),
        ("sync", &|| tree.sync("GET", "/report")),
        ("console", &|| alice.browser("GET", "/s3/user-alice/report")),
    ];
    let mut known = Vec::new();
    for (name, text, mtime) in [("approved", "the text", "1500000000"), ("report", "a draft", "1600000000")] {
        let path = format!("/user-alice/{name}");
        client.dav("PUT", &path).header("x-oc-mtime", mtime).body(text).await.expect(201);
        wait_until_after(client.s3("HEAD", &path).await.header("last-modified")).await;
    }
    for round in 0..2 {
        for (number, (name, get)) in endpoints.iter().enumerate() {
            let whole = get().await;
            let [etag, date] = ["etag", "last-modified"].map(|name| whole.header(name).to_owned());
            let status = async |header, value: &str| get().header(header, value).await.status;
            let resumed =
                async |value: &str| get().header("range", "bytes=2-").header("if-range", value).await;
            assert_eq!(resumed(&etag).await.expect(206).bytes(), &whole.bytes()[2..], "{name}");
            // The sync endpoint shows the date that the uploader has stated, which proves nothing.
            let [by_date, revalidated] = if *name == "sync" { [200, 200] } else { [206, 304] };
            assert_eq!(
                [resumed(&date).await.status, resumed(&format!("W/{etag}")).await.status],
                [by_date, 200]
            );
            assert_eq!(
                [status("if-modified-since", &date).await, status("if-unmodified-since", &date).await],
                [revalidated, 200],
                "{name}"
            );
            if round == 0 {
                known.push((etag, date));
                continue;
            }
            let (etag, date) = &known[number];
            assert_eq!([resumed(etag).await.text(), resumed(date).await.text()], ["the text"; 2], "{name}");
            assert_eq!(
                [status("if-modified-since", date).await, status("if-unmodified-since", date).await],
                [200, 412],
                "{name}"
            );
        }
        if round == 0 {
            let rename = |date| {
                client
                    .move_to("/user-alice/approved", "/user-alice/report")
                    .header("if-unmodified-since", date)
            };
            rename(LONG_AGO).await.expect(412);
            let listed = client.property("/user-alice/approved", "getlastmodified").await;
            rename(&listed).await.expect(204);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_network_drive_gets_the_version_that_a_deletion_has_uncovered() {
    let site = Site::start().await;
    let (root, path) = (site.root(), "/docs/report");
    root.create_bucket("docs").await;
    root.enable_versioning("docs").await;
    root.put(path, "first").await;
    wait_until_after(root.s3("HEAD", path).await.header("last-modified")).await;
    root.put(path, "second").await;
    let second = root.s3("HEAD", path).await;
    root.delete(&format!("{path}?versionId={}", second.header("x-amz-version-id"))).await;
    let again = root.dav("GET", path).header("if-modified-since", second.header("last-modified")).await;
    assert_eq!(again.text(), "first");
}

//! One table of cases, which a network drive, the sync endpoint and the console must treat alike.

use serde_json::json;

use crate::harness::{Request, Site, Tree, User};
use crate::operations;

const BUCKET: &str = "user-alice";
const BEFORE: [&str; 4] = ["data/a", "data/sub/b", "notes", "other"];

/// A request, and the keys that it removes and adds. One without a change must be refused.
const CASES: [(&str, &str); 21] = [
    ("write new", "+new"),
    ("write data/new", "+data/new"),
    ("write data", ""),
    ("write notes/below", ""),
    ("mkdir new/", "+new/"),
    ("mkdir notes/", ""),
    ("mkdir notes/below/", ""),
    ("copy notes new", "+new"),
    ("copy data/ new/", "+new/a +new/sub/b"),
    ("copy data/ data/sub/inside/", ""),
    ("copy notes other/below", ""),
    ("move notes data/notes", "-notes +data/notes"),
    ("move notes other", ""),
    ("move notes data", ""),
    ("move notes other/below", ""),
    ("move data/ new/", "-data/a -data/sub/b +new/a +new/sub/b"),
    ("move data/ notes/", ""),
    ("delete notes", "-notes"),
    ("delete data/sub/", "-data/sub/b"),
    ("delete nothing", ""),
    ("move data/ data/sub/inside/", ""),
];

#[derive(Clone, Copy, Debug)]
enum FrontEnd {
    Drive,
    Sync,
    Console,
}

/// The request of a client that does not want to replace anything.
fn request(site: &Site, user: &User, front_end: FrontEnd, (verb, from, to): (&str, &str, &str)) -> Request {
    let method = match verb {
        "write" => "PUT",
        "mkdir" => "MKCOL",
        "copy" => "COPY",
        "delete" => "DELETE",
        _ => "MOVE",
    };
    let (tree, source) = (Tree::of(site, &user.client), format!("/{BUCKET}/{from}"));
    let in_console = |key: &str| user.browser("PUT", &format!("/s3/{BUCKET}/{key}"));
    let request = match (front_end, verb) {
        (FrontEnd::Drive, _) => user
            .client
            .dav(method, &source)
            .header("destination", &format!("{}/{BUCKET}/{to}", site.s3_url())),
        // A sync client's deletion would spare the files that it has not fetched.
        (FrontEnd::Sync, "delete") => tree.dav(method, &format!("/{from}")),
        (FrontEnd::Sync, _) => {
            tree.sync(method, &format!("/{from}")).header("destination", &tree.url_of(&format!("/{to}")))
        }
        (FrontEnd::Console, _) => in_console(from),
    };
    request.header("overwrite", "F").body(if verb == "write" { "new" } else { "" })
}

/// The console uploads through S3, and has operations for the rest.
async fn has_worked(
    site: &Site,
    user: &User,
    front_end: FrontEnd,
    case @ (verb, from, to): (&str, &str, &str),
) -> bool {
    if matches!(front_end, FrontEnd::Console) && !["write", "mkdir"].contains(&verb) {
        let request = operations::request(verb, &format!("{BUCKET}/{from}"), &format!("{BUCKET}/{to}"));
        let started = user.try_call("StartOperation", json!({ "request": request })).await;
        assert!(started.status < 500, "{started:?}");
        return started.status == 200 && operations::end_of(user, started.json()).await["skipped"] == 0;
    }
    let response = request(site, user, front_end, case).await;
    assert!([2, 4].contains(&(response.status / 100)), "{response:?}");
    response.status / 100 == 2
}

#[tokio::test(flavor = "multi_thread")]
async fn all_front_ends_have_the_same_rules_for_names() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    for (number, (case, changes)) in CASES.into_iter().enumerate() {
        for front_end in [FrontEnd::Drive, FrontEnd::Sync, FrontEnd::Console] {
            let folder = format!("{front_end:?}{number}/");
            for key in BEFORE {
                alice.client.put(&format!("/{BUCKET}/{folder}{key}"), key).await;
            }
            let words = Vec::from_iter(case.split(' '));
            let [from, to] = [words[1], words[words.len() - 1]].map(|path| format!("{folder}{path}"));

            let has_worked = has_worked(&site, &alice, front_end, (words[0], &from, &to)).await;

            assert_eq!(has_worked, !changes.is_empty(), "{case} at {front_end:?}");
            let mut expected = Vec::from(BEFORE);
            expected.retain(|key| !changes.split(' ').any(|change| change.strip_prefix('-') == Some(key)));
            expected.extend(changes.split(' ').filter_map(|change| change.strip_prefix('+')));
            expected.sort_unstable();
            let keys = alice.client.keys(BUCKET).await;
            let found = Vec::from_iter(keys.iter().filter_map(|key| key.strip_prefix(&folder)));
            assert_eq!(found, expected, "{case} at {front_end:?}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_in_parts_cannot_hide_a_folder_that_has_appeared_meanwhile() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    let begin = async || alice.browser("POST", "/s3/user-alice/run?uploads").await;
    let path = format!("/s3/user-alice/run?uploadId={}", begin().await.expect(200).elements("UploadId")[0]);
    let part = alice.browser("PUT", &format!("{path}&partNumber=1")).body("data").await;
    alice.client.put("/user-alice/run/log", "x").await;

    let part = format!("<PartNumber>1</PartNumber><ETag>{}</ETag>", part.expect(200).header("etag"));
    let parts = format!("<CompleteMultipartUpload><Part>{part}</Part></CompleteMultipartUpload>");
    alice.browser("POST", &path).body(parts).await.expect(409);
    begin().await.expect(409);
    assert_eq!(alice.client.keys(BUCKET).await, ["run/log"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_of_a_folder_that_exceeds_the_quota_changes_nothing() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    let keys = ["data/1", "data/2", "data/3", "large/1", "large/2", "large/3", "small/1"];
    for key in keys {
        alice.client.put(&format!("/{BUCKET}/{key}"), [0; 1000]).await;
    }
    site.set_quota("user", Some("alice"), json!({ "bytes": 8500 })).await;
    for front_end in [FrontEnd::Drive, FrontEnd::Sync] {
        request(&site, &alice, front_end, ("copy", "data/", "new/")).await.expect(507);
    }
    let tree = Tree::of(&site, &alice.client);
    let replace =
        |to| tree.dav("COPY", "/data").header("destination", &tree.url_of(to)).header("overwrite", "T");
    replace("/small").await.expect(507);
    assert_eq!(alice.client.keys(BUCKET).await, keys);

    replace("/large").await.expect(204);
}

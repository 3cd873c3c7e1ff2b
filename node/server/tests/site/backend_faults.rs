//! Back ends that fail for single blobs, and locations that cannot keep the data.

use std::collections::BTreeSet;
use std::fs;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

use futures_util::future::{join_all, select_all};
use serde_json::{Value, json};

use crate::harness::{Call, OtherStore, Reply, Site, copy_files, is_blob, noise, wait_for};

const VERSIONING: &str = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";

fn body(key: &str) -> Vec<u8> {
    noise(key, 140_000)
}

fn s3_address(url: &str) -> Value {
    json!({ "s3_url": url, "access_key": "key", "secret_key": "secret" })
}

async fn backend(site: &Site) -> Value {
    site.admin("ListBackends", json!({})).await["backends"][0].clone()
}

async fn use_backend(site: &Site, address: Value) {
    site.root().create_bucket("runs").await;
    site.admin("AddBackend", json!({ "name": "archive", "address": address })).await;
    site.admin("SetClass", json!({ "class": "GLACIER", "backend": "archive" })).await;
}

async fn site_with_store() -> (Site, OtherStore) {
    let (site, store) = (Site::start().await, OtherStore::default());
    store.serve(&site.world, "store.test");
    use_backend(&site, s3_address("http://store.test/old")).await;
    (site, store)
}

async fn put_cold(site: &Site, key: &str) {
    let put = site.root().s3("PUT", &format!("/runs/{key}")).header("x-amz-storage-class", "GLACIER");
    put.body(body(key)).await.expect(200);
}

/// Stores objects, and waits until the back end has `blobs` in all.
async fn archive(site: &Site, keys: &[&str], blobs: u64) {
    join_all(keys.iter().map(|key| put_cold(site, key))).await;
    wait_for("the objects have moved", async || backend(site).await["blobs"] == blobs).await;
}

/// The names of the blobs, in the order in which the scrub reads them.
fn blobs(store: &OtherStore) -> Vec<String> {
    store.contents().keys.keys().filter(|name| is_blob(name)).cloned().collect()
}

async fn doctor(site: &Site) -> Value {
    let findings = site.admin("ExamineNode", json!({})).await["findings"].clone();
    findings
        .as_array()
        .unwrap()
        .iter()
        .find(|finding| finding["subject"] == "back end archive")
        .unwrap()
        .clone()
}

async fn scrub(site: &Site) {
    site.admin("RunWork", json!({ "name": "backend-scrub" })).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_scrub_goes_on_past_a_blob_and_a_folder_that_keep_failing() {
    let (site, store) = site_with_store().await;
    archive(&site, &["a", "b", "c"], 3).await;
    let [refused, _intact, corrupt] = blobs(&store).try_into().unwrap();
    store.contents().add(&corrupt, Some(&body("other")));
    store.intercept(move |call| {
        let lists_first_folder = call.query.get("prefix").is_some_and(|prefix| prefix.ends_with("/00/"));
        (call.key == refused || lists_first_folder).then(|| Reply::error(503, "SlowDownRead"))
    });
    scrub(&site).await;

    wait_for("both blobs are damaged", async || backend(&site).await["damaged_blobs"] == 2).await;
    let unreadable = site.admin("ListUnreadable", json!({})).await;
    for key in ["a", "b", "c"] {
        let is_listed = unreadable["objects"].as_array().unwrap().iter().any(|object| object["key"] == key);
        site.root().s3("GET", &format!("/runs/{key}")).await.expect(if is_listed { 503 } else { 200 });
    }
    assert_eq!(backend(&site).await["state"], "up");
    assert_eq!(doctor(&site).await["severity"], "FAULT");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_store_that_throttles_every_request_once_fails_no_download_and_no_move() {
    let (site, store) = site_with_store().await;
    let (mut throttled, probes) = (BTreeSet::new(), Arc::new(AtomicUsize::new(0)));
    let counted = probes.clone();
    store.intercept(move |call| {
        counted.fetch_add(call.key.ends_with("archive/owner").into(), SeqCst);
        let request = (call.method.clone(), call.key.clone());
        let is_first = !throttled.remove(&request) && throttled.insert(request);
        (is_first && !call.key.is_empty()).then(|| Reply::error(503, "SlowDown"))
    });
    archive(&site, &["a"], 1).await;
    let before = probes.load(SeqCst);
    wait_for("the back end was probed again", async || {
        assert!(site.root().get("/runs/a").await == body("a"));
        probes.load(SeqCst) >= before + 3
    })
    .await;
    assert_eq!(backend(&site).await["damaged_blobs"], 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_blob_that_hangs_takes_few_requests_and_leaves_the_back_end_up() {
    let (site, store) = site_with_store().await;
    archive(&site, &["hangs"], 1).await;
    let (hung, requests) = (blobs(&store).remove(0), Arc::new(AtomicUsize::new(0)));
    archive(&site, &["healthy"], 2).await;
    let counted = requests.clone();
    store
        .intercept(move |call| (call.key == hung).then(|| counted.fetch_add(1, SeqCst)).map(|_| Reply::Hang));

    let readers: Vec<_> =
        (0..20).map(|_| tokio::spawn(site.root().s3("GET", "/runs/hangs").into_future())).collect();
    wait_for("the readers hang", async || requests.load(SeqCst) >= 4).await;
    assert!(site.root().get("/runs/healthy").await == body("healthy"));
    assert!(!readers.iter().any(tokio::task::JoinHandle::is_finished));

    let (first, _, others) = select_all(readers).await;
    first.unwrap().expect(503);
    assert!(site.root().get("/runs/healthy").await == body("healthy"));
    wait_for("the blob is damaged", async || backend(&site).await["damaged_blobs"] == 1).await;
    assert_eq!(site.admin("ListUnreadable", json!({})).await["count"], 1);
    others.iter().for_each(tokio::task::JoinHandle::abort);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_site_itself_and_a_bucket_that_expires_objects_are_refused_but_a_virtual_host_works() {
    let (site, store) = (Site::start().await, OtherStore::default());
    let add =
        async |address| site.try_admin("AddBackend", json!({ "name": "archive", "address": address })).await;
    site.root().create_bucket("old").await;
    let key = site.root().key;
    let own = format!("{}/old", site.s3_url());
    let refused =
        add(json!({ "s3_url": own, "access_key": key.access_key, "secret_key": key.secret_key })).await;
    assert!(refused.status >= 400 && refused.text().contains("belongs to this site"), "{refused:?}");
    assert_eq!(site.root().keys("old").await, [""; 0]);

    let rule = "<Rule><ID>purge</ID><Status>Enabled</Status><Expiration><Days>30</Days></Expiration></Rule>";
    let rules = format!("<LifecycleConfiguration>{rule}</LifecycleConfiguration>");
    store.serve(&site.world, "old.obs.test").contents().documents.insert("lifecycle", rules);
    let refused = add(s3_address("http://*.obs.test/old")).await;
    assert!(refused.status >= 400 && refused.text().contains("lifecycle rule"), "{refused:?}");

    // This site's own bucket has the same name, and is not mistaken for the back end.
    store.contents().documents.clear();
    use_backend(&site, s3_address("http://*.obs.test/old")).await;
    archive(&site, &["a"], 1).await;
    assert!(site.root().get("/runs/a").await == body("a"));
}

#[tokio::test(flavor = "multi_thread")]
async fn versioning_that_is_turned_on_later_and_rejected_uploads_are_reported() {
    let (site, store) = site_with_store().await;
    assert_eq!(doctor(&site).await["severity"], "fine");
    store.contents().documents.insert("versioning", VERSIONING.to_owned());
    assert!(doctor(&site).await["text"].as_str().unwrap().contains("versioning"));
    scrub(&site).await;
    wait_for("it is noticed", async || backend(&site).await["warnings"].to_string().contains("versioning"))
        .await;
    let reasons = site.admin("GetStatus", json!({})).await["summary"]["reasons"].to_string();
    assert!(reasons.contains("1 back end is set up in a way that can lose data"), "{reasons}");

    store.contents().documents.clear();
    store.intercept(|call| (call.method == "PUT").then(|| Reply::error(403, "AccessDenied")));
    put_cold(&site, "a").await;
    wait_for("it is read-only", async || backend(&site).await["state"] == "read-only").await;
    store.intercept(|_| None);
    scrub(&site).await;
    wait_for("all is well", async || backend(&site).await["warnings"] == json!([])).await;
    assert_eq!(backend(&site).await["state"], "up");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_incomplete_copy_is_refused_and_an_empty_mount_point_is_unreadable() {
    let site = Site::start().await;
    let [old, new, away] = ["old", "new", "away"].map(|name| site.dir().join(name));
    fs::create_dir(&old).unwrap();
    use_backend(&site, json!({ "directory": old })).await;
    archive(&site, &["copied"], 1).await;
    copy_files(&old, &new);
    archive(&site, &["later"], 2).await;

    let mut update = json!({ "name": "archive", "address": { "directory": new } });
    let refused = site.try_admin("UpdateBackend", update.clone()).await;
    assert!(refused.status >= 400 && refused.text().contains("is incomplete"), "{refused:?}");
    assert!(site.root().get("/runs/later").await == body("later"));

    fs::rename(&old, &away).unwrap();
    fs::create_dir(&old).unwrap();
    wait_for("it is down", async || backend(&site).await["state"] == "down").await;
    assert_eq!(site.admin("ListUnreadable", json!({})).await["count"], 2);

    update["accept_missing"] = true.into();
    site.admin("UpdateBackend", update).await;
    wait_for("the scrub finds the gap", async || backend(&site).await["damaged_blobs"] == 1).await;
    assert_eq!(site.admin("ListUnreadable", json!({})).await["objects"][0]["key"], "later");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_orphan_whose_key_the_site_lacks_is_never_deleted() {
    let (site, store) = site_with_store().await;
    archive(&site, &["a"], 1).await;
    // These are old blobs of a session that never existed, with the key of the real blob and with an unknown one.
    let real = blobs(&store).remove(0);
    let (folder, name) = real.rsplit_once('/').unwrap();
    let [session, counter, number, key, _]: [&str; 5] = Vec::from_iter(name.split('-')).try_into().unwrap();
    let orphan = |key: &str| {
        format!("{folder}/{}-{counter}-{number}-{key}-{:032}", "f".repeat(session.len().max(8)), 0)
    };
    for name in [orphan(key), orphan("77")] {
        store.contents().add(&name, Some(b"blob"));
    }
    scrub(&site).await;
    wait_for("the scrub has swept", async || backend(&site).await["orphans"] == 1).await;
    assert_eq!(
        site.admin("SweepBackend", json!({ "name": "archive" })).await,
        json!({ "orphans": 0, "kept": 1 })
    );
    assert_eq!(BTreeSet::from_iter(blobs(&store)), [orphan("77"), real.clone()].into());
}

/// Answers as a Swift whose listings lag, and leaves the objects to the store. Returns `None` for those.
fn swift(call: &Call, names: &mut BTreeSet<String>, listings: &mut u32) -> Option<Reply> {
    match (call.method.as_str(), call.key.as_str()) {
        ("HEAD", "") => Some(Reply::Send(204, vec![("x-versions-enabled", "False".to_owned())], "".into())),
        ("GET", "") => {
            *listings += 1;
            let is_listed = |name: &&String| {
                *listings > 3 && name.starts_with(&call.query["prefix"]) && **name > call.query["marker"]
            };
            let page = names.iter().filter(is_listed).take(call.query["limit"].parse().unwrap());
            Some(Reply::ok(Value::from_iter(page.map(|name| json!({ "name": name }))).to_string()))
        }
        ("PUT", name) => {
            names.insert(name.to_owned());
            None
        }
        _ => None,
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_swift_may_list_late_and_a_rejected_password_is_not_tried_again_at_once() {
    let (site, store) = (Site::start().await, OtherStore::default());
    let (mut names, mut listings) = (BTreeSet::new(), 0);
    store.serve(&site.world, "swift.test").intercept(move |call| match call.key.as_str() {
        "/auth" => {
            let headers =
                vec![("x-auth-token", "t".to_owned()), ("x-storage-url", "http://swift.test".to_owned())];
            Some(Reply::Send(200, headers, "".into()))
        }
        _ => swift(call, &mut names, &mut listings),
    });
    let address = json!({ "swift_auth_url": "http://swift.test/auth", "container": "old", "access_key": "a", "secret_key": "s" });
    use_backend(&site, address).await;
    archive(&site, &["a"], 1).await;

    let logins = Arc::new(AtomicUsize::new(0));
    let counted = logins.clone();
    store.intercept(move |call| {
        counted.fetch_add((call.key == "/auth").into(), SeqCst);
        Some(Reply::error(401, "Unauthorized"))
    });
    for response in join_all((0..8).map(|_| site.root().s3("GET", "/runs/a").into_future())).await {
        response.expect(503);
    }
    wait_for("it is down", async || backend(&site).await["state"] == "down").await;
    assert_eq!(logins.load(SeqCst), 1);
}

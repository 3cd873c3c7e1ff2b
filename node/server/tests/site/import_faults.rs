//! Imports from stores that list in another order, throttle, send wrong bytes, or have settings that Mucura lacks.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::Instant;

use crate::harness::{OtherStore, Reply, Site, wait_for};

/// A site, and a source whose versioning document has these `options`, or that has no versioning.
async fn start(options: Option<&str>) -> (Site, OtherStore) {
    let (site, source) = (Site::start().await, OtherStore::default());
    let document = |options| {
        format!("<VersioningConfiguration><Status>Enabled</Status>{options}</VersioningConfiguration>")
    };
    source
        .serve(&site.world, "source.test")
        .contents()
        .documents
        .extend(options.map(|options| ("versioning", document(options))));
    (site, source)
}

/// Runs a pass to its end, and returns its report.
async fn run_pass(site: &Site, bucket: &str) -> Value {
    let request =
        json!({ "bucket": bucket, "from": "http://source.test/old", "access_key": "a", "secret_key": "s" });
    site.admin("StartImport", request).await;
    let report = async || site.admin("GetImport", json!({ "bucket": bucket })).await;
    wait_for("the pass ends", async || report().await["import"]["state"] == "copied").await;
    report().await
}

/// Each problem as `KIND KEY: REASON`.
fn problems(report: &Value) -> Vec<String> {
    let text = |problem: &Value| {
        let [kind, key, reason] = ["kind", "key", "reason"].map(|name| problem[name].as_str().unwrap_or("-"));
        format!("{kind} {key}: {reason}")
    };
    report["problems"].as_array().unwrap().iter().map(text).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn delete_markers_that_are_listed_as_a_group_get_their_place_also_across_pages() {
    let (site, source) = start(Some("")).await;
    for (key, data) in [
        ("deleted", Some("old")),
        ("deleted", None),
        ("live", Some("old")),
        ("live", None),
        ("live", Some("new")),
    ] {
        source.contents().add(key, data.map(str::as_bytes));
    }
    for (bucket, lists_markers_last, page_max) in
        [("first", false, 100), ("last", true, 100), ("paged", true, 3)]
    {
        source.contents().lists_markers_last = lists_markers_last;
        source.contents().page_max = Some(page_max);
        let report = run_pass(&site, bucket).await;
        assert_eq!((problems(&report), &report["import"]["copied"]), (vec![], &json!(5)), "{bucket}");
        site.root().s3("GET", &format!("/{bucket}/deleted")).await.expect(404);
        assert_eq!(site.root().get(&format!("/{bucket}/live")).await, b"new");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_archived_version_holds_back_no_other_and_no_key_serves_outdated_bytes() {
    let (site, source) = start(Some("")).await;
    let add = |key, data: &str| source.contents().add(key, Some(data.as_bytes())).number.to_string();
    let [_, gap, _] = ["oldest", "archived", "current"].map(|data| add("gap", data));
    let [_, top] = ["outdated", "archived"].map(|data| add("top", data));
    source.intercept(move |call| {
        let is_archived = call.query.get("versionId").is_some_and(|id| [&gap, &top].contains(&id));
        (is_archived && call.method == "GET" && call.query.len() == 1)
            .then(|| Reply::error(403, "InvalidObjectState"))
    });
    // The second pass replaces only the delete marker.
    for copied in [4, 1] {
        let report = run_pass(&site, "runs").await;
        assert_eq!(
            problems(&report),
            [
                "not copied gap: it is archived: restore it at the source, and run another pass",
                "not copied top: it is archived: restore it at the source, and run another pass",
                "differs top: a delete marker hides the older versions of its key",
            ]
        );
        assert_eq!(report["import"]["copied"], copied);
        assert_eq!(site.root().get("/runs/gap").await, b"current");
        site.root().s3("GET", "/runs/top").await.expect(404);
    }

    source.intercept(|_| None);
    assert_eq!(problems(&run_pass(&site, "runs").await), [""; 0]);
    let listing = site.root().s3("GET", "/runs?versions").await;
    assert_eq!(listing.elements("Key"), ["gap", "gap", "gap", "top", "top"]);
    assert_eq!(listing.elements("Size"), ["7", "8", "6", "8", "8"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn wrong_bytes_are_downloaded_again_also_if_the_source_encrypts() {
    let (site, source) = start(None).await;
    for key in ["plain", "sse-s3", "sse-kms", "never-the-same"] {
        let mut contents = source.contents();
        let version = contents.add(key, Some(b"right bytes"));
        version
            .headers
            .extend((key != "plain").then(|| ("x-amz-server-side-encryption", "AES256".to_owned())));
        if key == "sse-kms" {
            version.etag = "0".repeat(32);
        }
    }
    let mut downloads = BTreeMap::<String, u32>::new();
    source.intercept(move |call| {
        if call.method != "GET" || !call.query.is_empty() {
            return None;
        }
        let count = *downloads.entry(call.key.clone()).and_modify(|count| *count += 1).or_insert(1);
        (count == 1 || call.key == "never-the-same").then(|| Reply::ok(format!("wrong one {count}")))
    });

    let found = problems(&run_pass(&site, "runs").await);
    assert!(
        matches!(&found[..], [never, kms]
        if never.starts_with("not copied never-the-same") && kms.starts_with("differs sse-kms")),
        "{found:?}"
    );
    assert_eq!(site.root().keys("runs").await, ["plain", "sse-kms", "sse-s3"]);
    for key in site.root().keys("runs").await {
        assert_eq!(site.root().get(&format!("/runs/{key}")).await, b"right bytes");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_throttled_pass_slows_down_and_copies_everything() {
    let (site, source) = start(None).await;
    for number in 0..40 {
        source.contents().add(&format!("raw/{number}"), Some(b"data"));
    }
    let (mut first, throttled) = (None, Arc::new(AtomicUsize::new(0)));
    let counted = throttled.clone();
    // This is longer than a request that merely fails is repeated.
    source.intercept(move |call| {
        let is_throttled = call.key.starts_with("raw/")
            && first.get_or_insert_with(Instant::now).elapsed() < Duration::from_secs(5);
        counted.fetch_add(is_throttled.into(), SeqCst);
        is_throttled.then(|| Reply::error(503, "SlowDown"))
    });
    let report = run_pass(&site, "runs").await;
    assert_eq!((problems(&report), &report["import"]["copied"]), (vec![], &json!(40)));
    assert!(throttled.load(SeqCst) <= 4 * 16, "sixteen keys at once, after 0, 0.5, 1.5 and 3.5 s");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_options_and_rules_that_mucura_lacks_are_named_and_the_others_are_kept() {
    let options = "<MfaDelete>Enabled</MfaDelete><ExcludedPrefixes><Prefix>tmp/</Prefix></ExcludedPrefixes>\
                   <ExcludeFolders>false</ExcludeFolders>";
    let (site, source) = start(Some(options)).await;
    let rule = |id, action| format!("<Rule><ID>{id}</ID><Status>Enabled</Status><Filter/>{action}</Rule>");
    let rules = [
        rule(
            "all",
            "<Expiration><Days>9</Days><ExpiredObjectAllVersions>true</ExpiredObjectAllVersions></Expiration>",
        ),
        rule("kept", "<Expiration><Days>9000</Days></Expiration>"),
        rule("tier", "<Transition><Days>1</Days><StorageClass>WARM-MINIO</StorageClass></Transition>"),
    ];
    source
        .contents()
        .documents
        .insert("lifecycle", format!("<LifecycleConfiguration>{}</LifecycleConfiguration>", rules.concat()));
    for data in [b"first", b"later"] {
        source.contents().add("a", Some(data));
    }

    let report = run_pass(&site, "runs").await;
    let found = problems(&report);
    assert_eq!(found.len(), 4, "{found:?}");
    for (problem, name) in
        found.iter().zip(["ExcludedPrefixes", "MfaDelete", "rule \"all\"", "rule \"tier\""])
    {
        assert!(
            problem.starts_with("not copied") && problem.contains(name) && !problem.contains("XML"),
            "{problem}"
        );
    }
    assert_eq!(report["import"]["copied"], 2);
    assert_eq!(site.root().s3("GET", "/runs?lifecycle").await.elements("ID"), ["kept"]);
    site.admin("FinishImport", json!({ "bucket": "runs", "pass": 1 })).await;

    source.intercept(|call| call.query.contains_key("versioning").then(|| Reply::error(403, "AccessDenied")));
    let report = run_pass(&site, "unknown").await;
    assert!(
        matches!(&problems(&report)[..], [only] if only.starts_with("blocking -: versioning")),
        "{report}"
    );
}

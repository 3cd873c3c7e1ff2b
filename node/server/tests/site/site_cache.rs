//! A site caches the files that it reads from their keeper, and drops a copy only if the keeper has the data.

use std::fs;

use serde_json::{Value, json};

use crate::harness::{Client, Site, files_below, noise, wait_for};
use crate::one_space::{
    FILES, HOME, SIZE, Space, agree, data, keep, path, put_rules, state, status, wait_for_data,
    wait_for_keys, wait_until_stored,
};

/// Ten files fit, and eviction leaves eight.
const CACHE_BYTES: usize = 10 * SIZE;

async fn with_cache() -> Space {
    let space = Space::start().await;
    let request = json!({ "name": "replication.cache_bytes", "value": "4 MB" });
    space.beijing.admin("ChangeSetting", request).await;
    space
}

async fn cache(site: &Site) -> Value {
    site.admin("GetOneSpace", json!({})).await["cache"].clone()
}

/// Waits until a site stores and caches as much as these numbers of files.
async fn wait_for_files(site: &Site, stored: usize, cached: usize) {
    wait_for(&format!("{stored} files are stored, and {cached} cached"), async || {
        let state = state(site).await;
        state["stored_bytes"] == stored * SIZE && state["cached_bytes"] == cached * SIZE
    })
    .await;
}

/// Whether the last failure of any job has this reason.
async fn has_failed(site: &Site, reason: &str) -> bool {
    site.admin("ListWorks", json!({})).await["works"].to_string().contains(reason)
}

/// Uploads two encrypted parts, of which the second is small enough to be stored in the metadata.
async fn put_in_parts(client: &Client, key: &str) -> Vec<u8> {
    let begin =
        client.s3("POST", &format!("{}?uploads", path(key))).header("x-amz-server-side-encryption", "AES256");
    let upload = format!("{}?uploadId={}", path(key), begin.await.expect(200).elements("UploadId")[0]);
    let (bytes, mut list) = (noise(key, (5 << 20) + 100), String::new());
    for (number, part) in (1..).zip(bytes.chunks(5 << 20)) {
        let response = client.s3("PUT", &format!("{upload}&partNumber={number}")).body(part).await;
        let etag = response.expect(200).header("etag");
        list += &format!("<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>");
    }
    let complete = format!("<CompleteMultipartUpload>{list}</CompleteMultipartUpload>");
    client.s3("POST", &upload).body(complete).await.expect(200);
    bytes
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cached_file_is_readable_without_the_keeper_and_counts_neither_as_safe_nor_for_a_quota() {
    let space = with_cache().await;
    let (beijing, there) = (&space.beijing, &space.visitor.client);
    beijing.set_quota("user", Some("alice"), json!({ "bytes": SIZE * 3 / 2 })).await;
    let read_range = async |key| {
        there.s3("GET", &path(key)).header("range", "bytes=5-9").await.expect(206).bytes().to_vec()
    };

    read_range("thesis/text").await;
    read_range("jobs/a").await;
    read_range("jobs/a").await;
    there.get(&path("jobs/b")).await;
    wait_for_files(beijing, 0, 2).await;

    assert_eq!(read_range("jobs/a").await, data("jobs/a")[5..10]);
    wait_for("the reads are counted", async || {
        cache(beijing).await
            == json!({ "limit_bytes": CACHE_BYTES, "used_bytes": 2 * SIZE, "hits": 1, "misses": 4 })
    })
    .await;
    wait_until_stored(there, "jobs/b", "lyon").await;
    let (_lyon, _beijing, visitor) = space.without_lyon().await;
    let there = &visitor.client;
    assert!(there.get(&path("jobs/b")).await == data("jobs/b"));
    assert_eq!(there.s3("HEAD", &path("jobs/b")).await.header("x-mucura-stored-at"), "lyon");
    there.s3("GET", &path("thesis/text")).await.expect(503);
    there.put(&path("jobs/new"), data("new")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_cache_keeps_its_limit_and_drops_the_oldest_files_also_from_the_trash() {
    let space = with_cache().await;
    let Space { beijing, alice, visitor, .. } = &space;
    let keys = Vec::from_iter((10..60).map(|number| format!("runs/{number}")));
    for key in &keys {
        alice.client.put(&path(key), data(key)).await;
    }
    alice.client.put(&path("too-large"), noise("large", SIZE + 1)).await;
    wait_for("the names have arrived", async || {
        visitor.client.s3("HEAD", &path("too-large")).await.status == 200
    })
    .await;
    visitor.client.get(&path("too-large")).await;
    visitor.client.get(&path("jobs/a")).await;
    wait_for_files(beijing, 0, 1).await;
    visitor.client.delete(&path("jobs/a")).await;
    wait_for_files(beijing, 0, 1).await;

    for key in &keys {
        assert!(visitor.client.get(&path(key)).await == data(key));
        assert!(cache(beijing).await["used_bytes"].as_u64().unwrap() <= CACHE_BYTES as u64);
    }
    wait_for("the cache has free space again", async || {
        cache(beijing).await["used_bytes"].as_u64() <= Some(9 * SIZE as u64)
    })
    .await;

    beijing.set("replication.cache_bytes", 0).await;
    beijing.set("storage.gc_grace_s", 0).await;
    wait_for("the drives are empty", async || beijing.shard_files() == 0).await;
    assert_eq!(cache(beijing).await["used_bytes"], 0);
    visitor.restore(HOME, "jobs/a").await.expect(200);
    assert!(visitor.client.get(&path("jobs/a")).await == data("jobs/a"));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_leaves_its_site_when_the_keeper_has_it_and_is_pending_if_it_is_marked_later() {
    let Space { lyon, beijing, alice, visitor } = &Space::start().await;
    lyon.pause("site-bytes").await;
    visitor.client.put(&path("out/a"), data("out/a")).await;
    keep(alice, "jobs", true).await;
    wait_for_files(beijing, 3, 0).await;

    // The job has passed the upload by the time that it drops these files.
    keep(alice, "jobs", false).await;
    wait_for_files(beijing, 1, 0).await;
    wait_until_stored(&alice.client, "out/a", "beijing").await;
    lyon.admin("ResumeWork", json!({ "name": "site-bytes" })).await;
    wait_for_files(beijing, 0, 0).await;
    assert!(visitor.client.get(&path("out/a")).await == data("out/a"));

    beijing.pause("site-bytes").await;
    for key in ["out/a", "jobs/a"] {
        keep(alice, key.split_once('/').unwrap().0, true).await;
        assert_eq!(alice.client.s3("HEAD", &path(key)).await.header("x-mucura-stored-at"), "lyon");
    }
    assert_eq!(status(&alice.client, "jobs/a").await.unwrap(), "PENDING");
    beijing.admin("ResumeWork", json!({ "name": "site-bytes" })).await;
    wait_until_stored(&alice.client, "out/a", "lyon, beijing").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_stays_if_the_keeper_has_lost_its_shards_unnoticed() {
    let Space { lyon, beijing, alice, visitor } = &Space::start().await;
    keep(alice, "", true).await;
    wait_for_files(beijing, 3, 0).await;
    tokio::join!(lyon.pause("site-repair"), lyon.pause("repair"));
    lyon.remove_shard_files();
    alice.client.put(&path("z"), data("z")).await;
    wait_for_files(beijing, 4, 0).await;

    keep(alice, "", false).await;

    wait_for_files(beijing, 3, 0).await;
    for key in FILES {
        assert!(visitor.client.get(&path(key)).await == data(key));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_former_keeper_drops_what_is_not_marked_after_the_new_one_has_fetched_it() {
    let Space { lyon, beijing, alice, .. } = &Space::start().await;
    keep(alice, "thesis", true).await;

    lyon.admin("MoveKeeper", json!({ "bucket": HOME, "to": "beijing" })).await;

    wait_for_files(lyon, 1, 0).await;
    assert_eq!(state(beijing).await["absent_versions"], 0);
    assert!(alice.client.get(&path("jobs/a")).await == data("jobs/a"));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_cache_becomes_kept_data_when_the_keeper_is_lost() {
    let space = with_cache().await;
    space.visitor.client.get(&path("jobs/a")).await;
    space.visitor.client.put(&path("z"), data("z")).await;
    wait_for_files(&space.beijing, 0, 2).await;
    let (_lyon, beijing, visitor) = space.without_lyon().await;
    beijing.set("replication.cache_bytes", 0).await;

    beijing.admin("TakeOverSite", json!({ "site": "lyon", "lost": true, "force": true })).await;

    wait_for_files(&beijing, 2, 0).await;
    beijing.admin("PurgeLostFiles", json!({ "bucket": HOME, "remove": true })).await;
    assert_eq!(visitor.client.keys(HOME).await, ["jobs/a", "z"]);
    assert!(visitor.client.get(&path("jobs/a")).await == data("jobs/a"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rebuilt_keeper_finds_the_uploads_that_their_writer_has_dropped() {
    let Space { mut lyon, beijing, alice, visitor } = Space::start().await;
    let backup = lyon.back_up().await;
    for key in ["out/a", "out/b", "out/c"] {
        visitor.client.put(&path(key), data(key)).await;
    }
    let parts = put_in_parts(&visitor.client, "out/parts").await;
    alice.client.put_as_part(&path("own"), "a small part").await;
    wait_for_files(&beijing, 0, 0).await;
    visitor.client.move_to(&path("out/b"), &path("out/renamed")).await.expect(201);
    visitor.client.delete(&path("out/c")).await;
    visitor.restore(HOME, "out/c").await.expect(200);
    drop(alice);

    lyon.rebuild(&backup).await;
    let findings = lyon.findings().await;

    let here = lyon.client_like(&visitor.client);
    assert_eq!(findings.len(), 5, "{findings:?}");
    assert_eq!(here.get(&path("own")).await, b"a small part");
    for (key, content) in [("out/a", "out/a"), ("out/renamed", "out/b"), ("out/c", "out/c")] {
        wait_for_data(&here, key, content).await;
    }
    assert!(here.get(&path("out/parts")).await == parts);
    assert_eq!(state(&lyon).await["absent_versions"], 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rebuilt_keeper_finds_the_uploads_that_were_deleted_or_restored_since_its_backup() {
    let Space { mut lyon, beijing, alice, visitor } = Space::start().await;
    let there = &visitor.client;
    lyon.pause("site-bytes").await;
    there.put(&path("listed"), data("listed")).await;
    wait_for_keys(&alice.client, &["jobs/a", "jobs/b", "listed", "thesis/text"]).await;
    let backup = lyon.back_up().await;
    lyon.admin("ResumeWork", json!({ "name": "site-bytes" })).await;
    there.put(&path("overwritten"), data("overwritten")).await;
    let (deleted, restored) = (put_in_parts(there, "deleted").await, put_in_parts(there, "restored").await);
    wait_for_files(&beijing, 0, 0).await;
    there.put(&path("overwritten"), "").await;
    for key in ["listed", "deleted", "restored"] {
        there.delete(&path(key)).await;
    }
    wait_for_keys(&alice.client, &["jobs/a", "jobs/b", "overwritten", "thesis/text"]).await;
    visitor.restore(HOME, "restored").await.expect(200);
    there.move_to(&path("restored"), &path("renamed")).await.expect(201);
    drop(alice);

    lyon.rebuild(&backup).await;
    let mut findings = lyon.findings().await;

    findings.retain(|finding| finding != "listed: removed-again object");
    findings.sort();
    let trashed = |key| format!("{key}: in-trash superseded");
    let completed = "renamed: recovered completed".to_owned();
    assert_eq!(findings, [trashed("deleted"), trashed("listed"), trashed("overwritten"), completed]);
    lyon.end_hold().await;
    let here = lyon.client_like(there);
    wait_for_data(there, "jobs/a", "jobs/a").await;
    for key in ["listed", "deleted"] {
        visitor.restore(HOME, key).await.expect(200);
    }
    wait_for_data(&here, "listed", "listed").await;
    assert!(here.get(&path("deleted")).await == deleted);
    assert!(here.get(&path("renamed")).await == restored);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rebuilt_keeper_finds_the_files_that_it_had_dropped_and_fetched_again() {
    let Space { lyon, mut beijing, alice, visitor } = Space::start().await;
    beijing.pause("cache-drop").await;
    visitor.client.put(&path("out/a"), data("out/a")).await;
    let parts = put_in_parts(&visitor.client, "out/parts").await;
    drop(visitor);
    let backup = beijing.back_up().await;
    beijing.admin("ResumeWork", json!({ "name": "cache-drop" })).await;
    beijing.set("storage.gc_grace_s", 0).await;
    wait_for("the drives are empty", async || beijing.shard_files() == 0).await;
    lyon.admin("MoveKeeper", json!({ "bucket": HOME, "to": "beijing" })).await;
    wait_for_files(&lyon, 0, 0).await;

    beijing.rebuild(&backup).await;
    beijing.findings().await;

    assert_eq!(beijing.admin("GetMetadata", json!({})).await["rebuilt"]["lost_chunks"], 0);
    let there = beijing.client_like(&alice.client);
    wait_for_data(&there, "out/a", "out/a").await;
    assert!(there.get(&path("out/parts")).await == parts);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_found_copy_replaces_one_on_a_back_end_only_if_it_is_intact() {
    let Space { lyon, mut beijing, alice, visitor } = Space::start().await;
    let archive = beijing.dir().join("archive");
    fs::create_dir(&archive).unwrap();
    beijing.pause("cache-drop").await;
    let files = [("blob-is-gone", noise("gone", 2 * SIZE)), ("shards-rot", noise("rot", SIZE))];
    for (key, body) in &files {
        let put = visitor.client.s3("PUT", &path(key)).header("x-amz-storage-class", "GLACIER");
        put.body(body).await.expect(200);
    }
    drop(visitor);
    beijing.admin("AddBackend", json!({ "name": "archive", "address": { "directory": archive } })).await;
    beijing.admin("SetClass", json!({ "class": "GLACIER", "backend": "archive" })).await;
    wait_for("both files have moved", async || {
        beijing.admin("ListBackends", json!({})).await["backends"][0]["blobs"] == 2
            && beijing.admin("GetPlacement", json!({})).await["moves"]["settled"] == true
    })
    .await;
    let backup = beijing.back_up().await;
    beijing.pause("move").await;
    beijing.admin("ResumeWork", json!({ "name": "cache-drop" })).await;
    wait_for_files(&beijing, 0, 0).await;
    lyon.admin("MoveKeeper", json!({ "bucket": HOME, "to": "beijing" })).await;
    wait_for_files(&lyon, 0, 0).await;
    let blobs = files_below(&archive).into_iter();
    fs::remove_file(blobs.max_by_key(|blob| blob.metadata().unwrap().len()).unwrap()).unwrap();
    for file in beijing.paths_of_shards() {
        let mut shard = fs::read(&file).unwrap();
        if shard.windows(10).any(|name| name == b"shards-rot") {
            let middle = shard.len() / 2;
            shard[middle] ^= 1;
            fs::write(file, shard).unwrap();
        }
    }

    beijing.rebuild(&backup).await;
    let findings = beijing.findings().await;

    assert!(findings.contains(&"shards-rot: not-stored failed".to_owned()), "{findings:?}");
    for (key, body) in &files {
        assert!(beijing.client_like(&alice.client).get(&path(key)).await == *body, "{key}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rebuilt_former_keeper_finds_the_files_that_the_next_one_has_not_fetched() {
    let Space { mut lyon, beijing, alice, visitor } = Space::start().await;
    let backup = lyon.back_up().await;
    visitor.client.put(&path("out/a"), data("out/a")).await;
    alice.client.put(&path("own"), data("own")).await;
    wait_for_files(&beijing, 0, 0).await;
    beijing.pause("site-bytes").await;
    lyon.admin("MoveKeeper", json!({ "bucket": HOME, "to": "beijing" })).await;
    wait_for("beijing is the keeper", async || state(&beijing).await["is_keeper"] == true).await;
    wait_for_keys(&visitor.client, &["jobs/a", "jobs/b", "out/a", "own", "thesis/text"]).await;
    drop(alice);

    lyon.rebuild(&backup).await;
    lyon.findings().await;
    lyon.end_hold().await;

    beijing.admin("ResumeWork", json!({ "name": "site-bytes" })).await;
    wait_for_files(&beijing, 5, 0).await;
    for key in ["out/a", "own"] {
        wait_for_data(&visitor.client, key, key).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rebuilt_site_does_not_take_the_copies_that_it_has_dropped_for_lost() {
    let Space { lyon, mut beijing, alice, visitor } = with_cache().await;
    beijing.set("replication.cache_bytes", 100_000_000).await;
    let parts = put_in_parts(&alice.client, "parts").await;
    wait_for_keys(&visitor.client, &["jobs/a", "jobs/b", "parts", "thesis/text"]).await;
    for key in ["jobs/a", "parts"] {
        visitor.client.get(&path(key)).await;
    }
    wait_for("both are cached", async || state(&beijing).await["cached_bytes"] == SIZE + parts.len()).await;
    assert!(visitor.client.get(&path("parts")).await == parts);
    beijing.pause("cache-drop").await;
    visitor.client.put(&path("z"), data("z")).await;
    let backup = beijing.back_up().await;
    beijing.admin("ResumeWork", json!({ "name": "cache-drop" })).await;
    tokio::join!(beijing.set("replication.cache_bytes", 0), beijing.set("storage.gc_grace_s", 0));
    wait_for("the drives are empty", async || beijing.shard_files() == 0).await;
    drop(visitor);

    beijing.rebuild(&backup).await;
    beijing.findings().await;

    assert_eq!(beijing.admin("GetMetadata", json!({})).await["rebuilt"]["lost_chunks"], 0);
    wait_for_files(&beijing, 0, 0).await;
    wait_for_data(&beijing.client_like(&alice.client), "z", "z").await;
    assert_eq!(state(&lyon).await["absent_versions"], 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_keeper_whose_metadata_is_rolled_back_searches_its_drives_before_it_gives_up_a_file() {
    for snapshot_knows_the_keeper in [true, false] {
        let space = if snapshot_knows_the_keeper { Space::start().await } else { Space::linked().await };
        let Space { mut lyon, beijing, alice, visitor } = space;
        drop(alice);
        lyon.root().create_bucket("local").await;
        let snapshot = lyon.take_snapshot().await;
        tokio::join!(agree(&lyon, "beijing"), agree(&beijing, "lyon"));
        wait_for_keys(&visitor.client, &FILES).await;
        let here = lyon.client_like(&visitor.client);
        here.put(&path("own"), data("own")).await;
        here.move_to(&path("own"), &path("renamed")).await.expect(201);
        let parts = put_in_parts(&here, "parts").await;
        lyon.root().put("/local/unsent", data("unsent")).await;
        visitor.client.put(&path("visit"), data("visit")).await;
        let keys = ["jobs/a", "jobs/b", "parts", "renamed", "thesis/text", "visit"];
        wait_for_keys(&visitor.client, &keys).await;
        wait_for_files(&beijing, 0, 0).await;
        drop(here);

        lyon.roll_back_metadata(&snapshot).await;

        let here = lyon.client_like(&visitor.client);
        wait_for_keys(&here, &keys).await;
        wait_for_data(&here, "renamed", "own").await;
        let mut findings = lyon.findings().await;
        findings.sort();
        let completed = |key| format!("{key}: recovered completed");
        let unsent = "unsent: lost-and-found rolled-back".to_owned();
        assert_eq!(findings, [completed("parts"), completed("renamed"), unsent, completed("visit")]);
        assert_eq!(lyon.hold().await["causes"], json!([{ "event": "rollback", "backend": null }]));
        assert_eq!(lyon.admin("GetMetadata", json!({})).await["rebuilt"]["rolled_back"], true);
        lyon.end_hold().await;
        lyon.root().s3("GET", "/local/unsent").await.expect(404);
        wait_for_data(&visitor.client, "visit", "visit").await;
        assert!(visitor.client.get(&path("parts")).await == parts);
        assert_eq!(lyon.admin("ListLosses", json!({})).await["objects"], json!([]));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_keeper_that_has_only_fetched_data_since_its_snapshot_notices_a_rollback() {
    let Space { mut lyon, beijing, alice, visitor } = Space::start().await;
    // These jobs would make other changes at Lyon, and so would the folder records of a personal bucket.
    for job in ["key-use", "home-quotas"] {
        tokio::join!(lyon.pause(job), beijing.pause(job));
    }
    alice.client.create_bucket("plain").await;
    drop(alice);
    wait_for("the bucket has arrived", async || visitor.client.s3("GET", "/plain").await.status == 200).await;
    let snapshot = lyon.take_live_snapshot();
    beijing.set("storage.gc_grace_s", 0).await;
    visitor.client.put("/plain/visit", data("visit")).await;
    wait_for("the writer's drives are empty", async || beijing.shard_files() == 0).await;

    lyon.roll_back_metadata(&snapshot).await;

    let read = async || visitor.client.s3("GET", "/plain/visit").await;
    wait_for("the keeper serves or has removed the file", async || read().await.status != 503).await;
    assert!(read().await.expect(200).bytes() == data("visit"));
    assert_eq!(lyon.findings().await, ["visit: recovered completed"]);
    assert_eq!(lyon.admin("ListLosses", json!({})).await["objects"], json!([]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_site_that_is_rolled_back_to_before_a_bucket_had_a_keeper_gives_up_no_file() {
    let resume = async |site: &Site, job: &str| site.admin("ResumeWork", json!({ "name": job })).await;
    let Space { mut lyon, beijing, alice, visitor } = Space::linked().await;
    put_rules(&alice.client, HOME, &[""]).await.expect(200);
    tokio::join!(agree(&lyon, "beijing"), agree(&beijing, "lyon"));
    wait_for_keys(&visitor.client, &FILES).await;
    // Paused jobs cannot reveal the rollback before Lyon asks for the data.
    for job in ["key-use", "home-quotas"] {
        tokio::join!(lyon.pause(job), beijing.pause(job));
    }
    lyon.pause("site-bytes").await;
    visitor.client.put(&path("visit"), data("visit")).await;
    wait_for_keys(&alice.client, &[&FILES[..], &["visit"]].concat()).await;
    lyon.pause("sites").await;
    let snapshot = lyon.take_live_snapshot();
    tokio::join!(resume(&lyon, "sites"), resume(&lyon, "site-bytes"));
    let is_accepted = async || put_rules(&alice.client, HOME, &["thesis/"]).await.status == 200;
    wait_for("the bucket is kept by folder", is_accepted).await;
    wait_until_stored(&visitor.client, "visit", "lyon").await;
    wait_for_files(&beijing, 1, 0).await;
    beijing.pause("sites").await;
    drop(alice);

    lyon.roll_back_metadata(&snapshot).await;
    resume(&lyon, "site-bytes").await;

    let losses = async || lyon.admin("ListLosses", json!({})).await["objects"].clone();
    let has_decided = async || !lyon.hold().await.is_null() || losses().await != json!([]);
    wait_for("Lyon has noticed the rollback or given up the file", has_decided).await;
    assert_eq!(losses().await, json!([]));
    // The operator ends the recovery and the hold before Lyon has heard of the keeper.
    lyon.admin("RejoinSites", json!({ "alone": true })).await;
    lyon.end_hold().await;
    let waits = async || has_failed(&lyon, "latest bucket settings").await;
    wait_for("Lyon waits or has given up the file", async || waits().await || losses().await != json!([]))
        .await;
    assert_eq!(losses().await, json!([]));
    tokio::join!(resume(&lyon, "sites"), resume(&beijing, "sites"));
    wait_for_data(&visitor.client, "visit", "visit").await;
    assert_eq!(lyon.findings().await, ["visit: recovered completed"]);
    assert_eq!(lyon.hold().await["causes"], json!([{ "event": "rollback", "backend": null }]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_keeper_that_is_rolled_back_to_before_the_link_keeps_its_shards_until_it_is_linked_again() {
    let mut lyon = Site::start().await;
    let beijing = Site::start_in(&lyon.world, "beijing", 1, |_| {}).await;
    let snapshot = lyon.take_live_snapshot();
    let Space { mut lyon, beijing, alice, visitor } = Space::link(lyon, beijing).await.agreed().await;
    drop(alice);
    visitor.client.put(&path("visit"), data("visit")).await;
    wait_until_stored(&visitor.client, "visit", "lyon").await;
    wait_for_files(&beijing, 0, 0).await;
    let shards = lyon.shard_files();

    lyon.roll_back_metadata(&snapshot).await;

    let has_audited =
        async || has_failed(&lyon, "newer than the metadata").await || lyon.shard_files() < shards;
    wait_for("Lyon has compared its drives with the metadata", has_audited).await;
    assert_eq!(lyon.shard_files(), shards);
    lyon.link(&beijing).await;
    wait_for_data(&visitor.client, "visit", "visit").await;
    for key in FILES {
        wait_for_data(&visitor.client, key, key).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_site_whose_metadata_is_rolled_back_does_not_count_on_the_copies_that_it_has_dropped() {
    let Space { lyon, mut beijing, alice, visitor } = Space::start().await;
    beijing.pause("cache-drop").await;
    visitor.client.put(&path("out/a"), data("out/a")).await;
    wait_for("the keeper has it", async || state(&lyon).await["stored_bytes"] == 4 * SIZE).await;
    drop(visitor);
    let snapshot = beijing.take_live_snapshot();
    beijing.admin("ResumeWork", json!({ "name": "cache-drop" })).await;
    beijing.set("storage.gc_grace_s", 0).await;
    wait_for("the drives are empty", async || beijing.shard_files() == 0).await;
    // Lyon confirms this file only after another exchange with Beijing, by which it learns of the first drop.
    keep(&alice, "thesis", true).await;
    wait_for_files(&beijing, 1, 0).await;
    keep(&alice, "thesis", false).await;
    wait_for("the drives are empty again", async || beijing.shard_files() == 0).await;

    beijing.roll_back_metadata(&snapshot).await;

    wait_for_files(&beijing, 0, 0).await;
    keep(&alice, "out", true).await;
    wait_until_stored(&alice.client, "out/a", "lyon, beijing").await;
    assert!(beijing.shard_files() > 0);
}

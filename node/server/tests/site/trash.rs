//! The trash survives a script with an access key, and keeps what people want back.

use futures_util::future::join_all;
use serde_json::json;
use tokio::time::Instant;

use crate::harness::{Site, User, wait_for};

const BUCKET: &str = "user-alice";

/// Rewrites a file until the site refuses that. Returns how often it was written.
async fn run_away(user: &User, path: &str, len: usize) -> usize {
    for written in 0..100 {
        let response = user.client.s3("PUT", path).body(vec![0; len]).await;
        if response.status != 200 {
            response.expect_error(403, "QuotaExceeded");
            return written;
        }
    }
    panic!("nothing has stopped the job");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bucket_deletion_that_races_with_that_of_the_last_object_leaves_the_trash() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;

    for _ in 0..30 {
        alice.client.put("/user-alice/last", "x").await;
        let (_, of_bucket) = tokio::join!(
            alice.client.delete("/user-alice/last"),
            alice.client.s3("DELETE", "/user-alice").into_future()
        );
        of_bucket.expect_error(409, "BucketNotEmpty");
    }

    assert!(
        alice.client.s3("DELETE", "/user-alice").await.text().contains("mucuractl trash keep user-alice 0")
    );
    site.root().delete("/user-alice").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_trash_stops_writes_but_no_restore_that_fits_the_quota() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    site.set_quota("user", Some("alice"), json!({ "bytes": 10_000 })).await;
    alice.client.put("/user-alice/thesis", [1; 1000]).await;
    alice.client.delete("/user-alice/thesis").await;
    assert_eq!(run_away(&alice, "/user-alice/checkpoint", 7000).await, 5);
    alice.client.delete("/user-alice/checkpoint").await;

    alice.restore(BUCKET, "thesis").await.expect(200);

    assert_eq!(alice.client.get("/user-alice/thesis").await, [1; 1000]);
    site.set_quota("user", Some("alice"), json!({ "bytes": 7500 })).await;
    assert!(alice.restore(BUCKET, "checkpoint").await.expect(409).text().contains("would exceed the quota"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_trash_above_its_ceiling_drops_the_versions_of_a_runaway_job_and_keeps_a_deleted_file() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    alice.client.put("/user-alice/thesis", [1; 1000]).await;
    alice.client.delete("/user-alice/thesis").await;
    // The trash of a deleted bucket counts for the owner, but must not push out that of the others.
    alice.client.create_bucket("scratch").await;
    alice.client.put("/scratch/junk", vec![0; 20_000]).await;
    alice.client.delete("/scratch/junk").await;
    alice.client.delete("/scratch").await;
    for _ in 0..6 {
        alice.client.put("/user-alice/checkpoint", [0; 4000]).await;
    }
    site.set("storage.gc_grace_s", 3).await;

    site.set_quota("user", Some("alice"), json!({ "bytes": 10_000 })).await;

    wait_for("the trash fits its ceiling", async || alice.trash(BUCKET).await.len() <= 3).await;
    assert_eq!(alice.trash(BUCKET).await, ["checkpoint", "checkpoint", "thesis"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_trash_of_several_pages_keeps_a_long_lived_version_before_files_that_were_deleted_at_once() {
    const GRACE_S: u64 = 4;
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    alice.client.put("/user-alice/notes", "good").await;
    let written = Instant::now();
    wait_for("the file is older than the grace period", async || written.elapsed().as_secs() > GRACE_S).await;
    alice.client.put("/user-alice/notes", "overwritten").await;
    let job = async |number| {
        let path = format!("/user-alice/scratch/{number}");
        for _ in 0..60 {
            alice.client.put(&path, "").await;
            alice.client.delete(&path).await;
        }
    };
    join_all((0..10).map(job)).await;
    site.set("storage.gc_grace_s", GRACE_S).await;

    site.set_quota("user", Some("alice"), json!({ "objects": 8 })).await;

    wait_for("the trash fits its ceiling", async || alice.trash(BUCKET).await.len() <= 8).await;
    let kept = alice.trash(BUCKET).await;
    assert_eq!((kept.len(), kept[0].as_str()), (8, "notes"), "{kept:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn every_quota_of_objects_bounds_the_records_in_the_trash() {
    let site = Site::start().await;
    let (alice, bob) = (User::invite(&site, "alice").await, User::invite(&site, "bob").await);
    site.set_quota("user", Some("alice"), json!({ "objects": 4 })).await;
    site.set_quota("bucket", Some("user-bob"), json!({ "objects": 4 })).await;

    let owners = [(&alice, BUCKET), (&bob, "user-bob")];
    for (user, bucket) in owners {
        assert_eq!(run_away(user, &format!("/{bucket}/alive"), 0).await, 13);
    }

    site.set("storage.gc_grace_s", 1).await;
    for (user, bucket) in owners {
        wait_for("the trash fits its ceiling", async || user.trash(bucket).await.len() == 4).await;
        user.client.put(&format!("/{bucket}/alive"), "").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_recipient_of_a_share_is_stopped_before_the_owner_is_and_learns_no_figures() {
    let site = Site::start().await;
    let (alice, bob) = (User::invite(&site, "alice").await, User::invite(&site, "bob").await);
    site.set_quota("user", Some("alice"), json!({ "bytes": 10_000 })).await;
    for bucket in ["first", "second"] {
        alice.client.create_bucket(bucket).await;
        alice.share(bucket, "", "bob", true).await;
    }

    // The last file fills the whole quota, and reaches the trash when no write is accepted any more.
    assert_eq!(run_away(&bob, "/first/file", 5000).await, 4);
    bob.client.put("/second/file", [0; 5000]).await;
    bob.client.delete("/first/file").await;
    bob.client.delete("/second/file").await;

    let refusal = bob.client.s3("PUT", "/second/file").await.expect(403).text();
    assert!(refusal.contains("Tell its owner") && !refusal.contains("alice"), "{refusal}");
    alice.client.put("/user-alice/note", "x").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_version_gets_the_default_retention_and_loses_a_blocked_public_acl() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    alice.client.s3("PUT", "/user-alice/file").header("x-amz-acl", "public-read").body("x").await.expect(200);
    alice.client.delete("/user-alice/file").await;
    alice.client.enable_versioning(BUCKET).await;
    let lock = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>\
                <Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>";
    let block = "<PublicAccessBlockConfiguration><BlockPublicAcls>true</BlockPublicAcls></PublicAccessBlockConfiguration>";
    alice.client.s3("PUT", "/user-alice?object-lock").body(lock).checked().await.expect(200);
    alice.client.s3("PUT", "/user-alice?publicAccessBlock").body(block).checked().await.expect(200);

    alice.restore(BUCKET, "file").await.expect(200);

    assert_eq!(
        alice.client.s3("HEAD", "/user-alice/file").await.header("x-amz-object-lock-mode"),
        "COMPLIANCE"
    );
    alice.client.anonymous("GET", "/user-alice/file").await.expect(403);
}

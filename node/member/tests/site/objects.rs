//! What clients store through one node, and read through every other.

use std::time::Duration;

use mucura_metadata::{ListQuery, Rejection, WriteCondition};
use mucura_store::{BodySize, CompleteRequest, PutPartRequest, StoreError};

use crate::harness::{MemoryBody, OWNER, Site, bytes, deadline, deletion, upload, wait_for};
use crate::{MIB, short_sessions};

#[tokio::test(flavor = "multi_thread")]
async fn what_one_node_stored_every_node_gives_back() {
    let site = Site::start(3, 2).await;
    let bucket = site.bucket("data").await;
    for (number, size) in
        [0, 1, 100, 8 * 1024, 8 * 1024 + 1, 300_000, 5 * MIB + 7, 67 * MIB].into_iter().enumerate()
    {
        let (key, body) = (format!("k{number}"), bytes(number as u64, size));
        let stored = site.put(number % 3, bucket, &key, &body).await.unwrap();
        for node in 0..3 {
            let (info, read) = site.get(node, bucket, &key, 0..u64::MAX).await.unwrap();
            assert_eq!(info.record.summary.etag, stored.etag);
            assert!(read == body, "{size} bytes through node {node}");
        }
        let (from, to) = (size / 3, size - size / 4);
        let (_, part) = site.get(0, bucket, &key, from as u64..to as u64).await.unwrap();
        assert!(part == body[from..to], "range of {size} bytes");
    }
    let listed =
        site.fresh(1).await.list_objects(bucket, ListQuery { max: 100, ..Default::default() }).await.unwrap();
    assert_eq!(listed.objects.len(), 8);
    site.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_body_of_unknown_size_is_stored_as_it_came() {
    let site = Site::start(3, 2).await;
    let bucket = site.bucket("data").await;
    for (number, size) in
        [0, 1, 8 * 1024, 8 * 1024 + 1, 3 * MIB, 4 * MIB, 4 * MIB + 1, 13 * MIB + 7, 67 * MIB]
            .into_iter()
            .enumerate()
    {
        let (key, body) = (format!("k{number}"), bytes(number as u64, size));
        let mut sent = MemoryBody::whole(&body).unmeasured(70 * MIB);
        site.put_body(number % 3, bucket, &key, &mut sent).await.unwrap();
        let (info, read) = site.get(0, bucket, &key, 0..u64::MAX).await.unwrap();
        assert_eq!(info.record.summary.size, size as u64);
        assert!(read == body, "{size} bytes");
        let (from, to) = (size / 3, size - size / 4);
        let (_, part) = site.get(1, bucket, &key, from as u64..to as u64).await.unwrap();
        assert!(part == body[from..to], "range of {size} bytes");
    }
    site.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_body_of_unknown_size_that_fails_leaves_nothing() {
    let site = Site::start(3, 2).await;
    let bucket = site.bucket("data").await;
    let body = bytes(1, 9 * MIB);
    for len in [0, 100, 5 * MIB, 8 * MIB, 9 * MIB] {
        let mut cut = MemoryBody::cut(&body, len).unmeasured(20 * MIB);
        let error = site.put_body(0, bucket, "cut", &mut cut).await.unwrap_err();
        assert!(matches!(error, StoreError::Body), "{error}");
    }
    for most in [100, 8 * MIB, 9 * MIB - 1] {
        let mut long = MemoryBody::whole(&body).unmeasured(most);
        let error = site.put_body(0, bucket, "long", &mut long).await.unwrap_err();
        assert!(matches!(error, StoreError::Body), "{error}");
    }
    assert!(site.fresh(1).await.object(bucket, "cut", None).await.unwrap().is_none());
    wait_for("all shards are gone", Duration::from_secs(20), || async { site.shard_files() == 0 }).await;
    site.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_that_ends_early_leaves_nothing() {
    let site = Site::start(3, 2).await;
    let bucket = site.bucket("data").await;
    let body = bytes(1, 9 * MIB);
    let error = site.put_body(0, bucket, "cut", &mut MemoryBody::cut(&body, 5 * MIB)).await.unwrap_err();
    assert!(matches!(error, StoreError::Body), "{error}");
    // The client sends more than it declared: a part of a piece too much, and a whole piece.
    for declared in [4 * MIB, 4_000_000] {
        let mut long = MemoryBody::declared(&body, declared);
        let error = site.put_body(0, bucket, "long", &mut long).await.unwrap_err();
        assert!(matches!(error, StoreError::Body), "{error}");
    }
    let wrong = WriteCondition { if_match: Some(vec![]), if_none_match: None };
    let error = site.put_if(0, bucket, "refused", &body, wrong).await.unwrap_err();
    assert!(matches!(error, StoreError::Rejected(Rejection::NoSuchKey)), "{error}");
    assert!(site.fresh(1).await.object(bucket, "cut", None).await.unwrap().is_none());
    wait_for("all shards are gone", Duration::from_secs(20), || async { site.shard_files() == 0 }).await;
    site.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn parts_become_an_object_and_deleted_bytes_come_back() {
    let site = Site::start(3, 1).await;
    let bucket = site.bucket("data").await;
    let store = site.store(0);
    let upload = store.create_upload(upload(bucket, "big"), deadline()).await.unwrap();
    let bodies = [bytes(1, 5 * MIB), bytes(2, 5 * MIB + 3), bytes(3, 11)];
    let mut parts = Vec::new();
    for (number, body) in (1u16..).zip(&bodies) {
        let request = PutPartRequest {
            is_chunk: false,
            bucket,
            key: "big".into(),
            owner: OWNER,
            upload,
            number,
            size: BodySize::Exact(body.len() as u64),
            encryption: None,
            customer_key: None,
        };
        let mut body = MemoryBody::whole(body);
        let part = site.store(usize::from(number) % 3).put_part(request, &mut body).await;
        parts.push((number, part.unwrap().etag.md5));
    }
    let request = CompleteRequest {
        bucket,
        key: "big".into(),
        upload,
        parts,
        etag: mucura_metadata::ETag { md5: [1; 16], parts: Some(3) },
        checksum: None,
        condition: WriteCondition::default(),
        origin: Default::default(),
    };
    let done = store.complete_upload(request.clone()).await.unwrap();
    assert_eq!(site.store(1).complete_upload(request).await.unwrap(), done);
    let whole = bodies.concat();
    assert!(site.get(2, bucket, "big", 0..u64::MAX).await.unwrap().1 == whole);
    let (from, to) = (5 * MIB - 10, 10 * MIB + 5);
    assert!(site.get(1, bucket, "big", from as u64..to as u64).await.unwrap().1 == whole[from..to]);
    store.delete_object(deletion(bucket, "big"), Default::default(), deadline()).await.unwrap();
    wait_for("the bytes come back", Duration::from_secs(30), || async { site.shard_files() == 0 }).await;
    site.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_pauses_longer_than_a_drive_may_is_served() {
    let site = Site::start_as(short_sessions()).await;
    let bucket = site.bucket("data").await;
    // The client pauses for six seconds within the second chunk. Meanwhile sessions are replaced and drives
    // are compared with the metadata. The shards of the first chunk, which no object refers to yet, must
    // stay.
    let body = bytes(1, 67 * MIB);
    let mut slow = MemoryBody::pausing(&body, Duration::from_secs(6));
    site.put_body(0, bucket, "k", &mut slow).await.unwrap();
    assert!(site.get(1, bucket, "k", 0..u64::MAX).await.unwrap().1 == body);
    site.stop().await;
}

//! Bodies that are larger than a part, at a site with small parts.

use std::time::Duration;

use mucura_metadata::sync::chunked::{IDLE_UPLOAD_MS, chunked_uploads};
use mucura_metadata::{ChecksumAlgorithm, Rejection, UploadQuery, WriteCondition};
use mucura_runtime::{Clock as _, SystemClock};
use mucura_s3_wire::checksum::BodyHasher;
use mucura_store::{
    BodyPlan, BodySize, FileOptions, PutObjectRequest, SealWith, StoreError, checksum_record,
};
use mucura_types::{BucketId, Timestamp};

use crate::harness::{MemoryBody, OWNER, Plan, Site, bytes, wait_for};

const PART: usize = 250_000;
const ALL_DIGESTS: BodyPlan = BodyPlan {
    bytes: mucura_store::BodyBytes::AsSent,
    checks_md5: true,
    sha256: true,
    checksum: Some(ChecksumAlgorithm::Sha1),
};

async fn start() -> (Site, BucketId) {
    let site =
        Site::start_as(Plan { nodes: 1, drives: 3, part_bytes_max: PART as u64, ..Plan::default() }).await;
    wait_for("the format version is enabled", Duration::from_secs(30), || async {
        site.fresh(0).await.can_sync().await.unwrap()
    })
    .await;
    let bucket = site.bucket("runs").await;
    (site, bucket)
}

async fn open_uploads(site: &Site, bucket: BucketId) -> usize {
    let query = UploadQuery { max: 10, ..UploadQuery::default() };
    site.fresh(0).await.list_uploads(bucket, query).await.unwrap().uploads.len()
}

#[tokio::test(flavor = "multi_thread")]
async fn every_length_reads_back_with_the_checksums_of_the_whole_file() {
    let (site, bucket) = start().await;
    for len in [0, 1, PART - 1, PART, PART + 1, 2 * PART, 3 * PART + 77_777] {
        let data = bytes(len as u64, len);
        let sums = BodyHasher::digests(BodyPlan::default(), &data).sums.unwrap();
        for case in 0..8 {
            let [is_measured, is_encrypted, is_stated] = [1, 2, 4].map(|bit| case & bit != 0);
            let mut body = MemoryBody::whole(&data);
            let stated = is_stated.then(|| BodyHasher::digests(ALL_DIGESTS, &data));
            body.stated = stated.clone().map(|digests| (ALL_DIGESTS, digests));
            let mut body = if is_measured { body } else { body.unmeasured(100 * PART) };
            let seal = is_encrypted.then_some(SealWith::Site);
            let stored = site.put_sealed(0, bucket, "file", &mut body, <_>::default(), seal).await.unwrap();

            let (info, read) = site.get(0, bucket, "file", 0..u64::MAX).await.unwrap();
            let summary = &info.record.summary;
            assert!(read == data, "{len} {case}");
            assert_eq!((stored.size, summary.adler32), (Some(len as u64), sums.adler32));
            assert_eq!(summary.etag.parts.map(usize::from), (len > PART).then(|| len.div_ceil(PART)));
            let checksum = stated.and_then(|digests| digests.checksum).unwrap_or(sums.into());
            assert_eq!(summary.checksum, Some(checksum_record(&checksum)), "{len} {case}");
            assert_eq!(info.record.attributes.encryption.is_some(), is_encrypted);
        }
    }
    assert_eq!(open_uploads(&site, bucket).await, 0);
    site.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_file_leaves_the_old_one_and_no_parts() {
    let (site, bucket) = start().await;
    site.put(0, bucket, "file", b"old").await.unwrap();
    let data = bytes(1, 3 * PART);
    let mut mismatch = MemoryBody::whole(&data);
    mismatch.stated = Some((ALL_DIGESTS, BodyHasher::digests(ALL_DIGESTS, &data[..PART])));
    let faulty = [
        mismatch,
        MemoryBody::cut(&data, PART),
        MemoryBody::cut(&data, 2 * PART + 9),
        MemoryBody::cut(&data, 2 * PART).unmeasured(100 * PART),
        MemoryBody::declared(&data[..PART], data.len()),
        MemoryBody::declared(&data[..2 * PART], data.len()),
        MemoryBody::declared(&data, 2 * PART),
        MemoryBody::whole(&data).unmeasured(2 * PART),
    ];
    for (case, mut body) in faulty.into_iter().enumerate() {
        let result = site.put_body(0, bucket, "file", &mut body).await;
        assert!(matches!(result, Err(StoreError::Body)), "{case}: {result:?}");
    }
    let result = site
        .put_if(0, bucket, "file", &data, WriteCondition { if_match: None, if_none_match: Some(Vec::new()) })
        .await;
    assert!(matches!(result, Err(StoreError::Rejected(Rejection::PreconditionFailed))), "{result:?}");

    assert_eq!(site.try_get(0, bucket, "file").await.unwrap(), b"old");
    assert_eq!(open_uploads(&site, bucket).await, 0);
    site.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_parts_of_an_interrupted_file_count_as_abandoned_after_three_days() {
    let (site, bucket) = start().await;
    let mut body = MemoryBody::pausing(&bytes(1, 3 * PART), Duration::from_secs(3600));
    let has_part = || async {
        let (fresh, query) = (site.fresh(0).await, UploadQuery { max: 1, ..UploadQuery::default() });
        let Some(upload) = fresh.list_uploads(bucket, query).await.unwrap().uploads.pop() else {
            return false;
        };
        !fresh.parts(upload.id, 0, 1).await.unwrap().parts.is_empty()
    };
    tokio::select! {
        result = site.put_body(0, bucket, "file", &mut body) => panic!("{result:?}"),
        () = wait_for("a part is committed", Duration::from_secs(30), has_part) => {}
    }
    for (idle_ms, is_abandoned) in [(0, false), (IDLE_UPLOAD_MS + 60_000, true)] {
        let now = Timestamp(SystemClock.now_ms() + idle_ms);
        let listed = site
            .member(0)
            .consensus
            .read(move |view, _| chunked_uploads(view, None, 9, now))
            .await
            .unwrap()
            .unwrap();
        assert_eq!((listed.len(), listed[0].1), (1, is_abandoned));
    }
    site.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_network_drive_creates_an_encrypted_file_only_once() {
    let (site, bucket) = start().await;
    for (seed, is_stored) in [(1, true), (2, false)] {
        let request = PutObjectRequest {
            bucket,
            key: "file".into(),
            owner: OWNER,
            size: BodySize::Exact(2 * PART as u64),
            attributes: <_>::default(),
            condition: WriteCondition { if_match: None, if_none_match: Some(Vec::new()) },
            origin: <_>::default(),
            seal: Some(SealWith::Site),
        };
        let options = FileOptions { moved_file: None, decides_locally: true };
        let result =
            site.store(0).put_file(request, options, &mut MemoryBody::whole(&bytes(seed, 2 * PART))).await;
        assert_eq!(result.is_ok(), is_stored, "{result:?}");
    }
    assert!(site.try_get(0, bucket, "file").await == Some(bytes(1, 2 * PART)));
    assert_eq!(open_uploads(&site, bucket).await, 0);
    site.stop().await;
}

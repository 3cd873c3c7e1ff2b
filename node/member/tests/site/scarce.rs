//! Clients that are slow leave memory, drives and turns to others, and end well.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::future::{join, join_all};
use mucura_metadata::{Checksum, Origin};
use mucura_store::{Body, BodyFailed, BodyPlan, BodySize, Digests, PutObjectRequest, StoreError};
use tokio::sync::watch;

use crate::MIB;
use crate::harness::{OWNER, Site, bytes, deadline, deletion, wait_for};

/// More uploads than may write a chunk at once, and far more than there is memory for.
const MANY: usize = 80;
/// What the connections of a node of these tests may hold together, instead of copies.
const LENT_BYTES: usize = 3 * MIB;
/// The size of the pieces that a slow client gets.
const COPY_BYTES: usize = 128 << 10;

/// The body of a client that sends all but its last bytes, and those only when it is told to.
struct PausedBody {
    pieces: Vec<Bytes>,
    paused: Arc<AtomicUsize>,
    go_on: watch::Receiver<bool>,
}

impl Body for PausedBody {
    fn next(&mut self) -> Pin<Box<dyn Future<Output = Result<Option<Bytes>, BodyFailed>> + Send + '_>> {
        Box::pin(async {
            if self.pieces.len() == 1 {
                self.paused.fetch_add(1, Ordering::Relaxed);
                self.go_on.wait_for(|go_on| *go_on).await.map_err(|_| BodyFailed)?;
            }
            Ok(self.pieces.pop())
        })
    }

    fn plan(&self) -> BodyPlan {
        BodyPlan::default()
    }

    fn check(&mut self, _: &Digests) -> Result<Option<Checksum>, BodyFailed> {
        Ok(None)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn clients_that_pause_in_their_uploads_do_not_keep_others_from_uploading() {
    let site = Site::start(3, 1).await;
    let bucket = site.bucket("data").await;
    let body = bytes(1, 3 * MIB + 5);
    let (tell, go_on) = watch::channel(false);
    let paused = Arc::<AtomicUsize>::default();
    let keys: Vec<String> = (0..MANY).map(|number| format!("paused{number}")).collect();
    let uploads = keys.iter().map(|key| {
        let pieces = body.chunks(100_000).rev().map(Bytes::copy_from_slice).collect();
        let mut sent = PausedBody { pieces, paused: paused.clone(), go_on: go_on.clone() };
        let request = PutObjectRequest {
            bucket,
            key: key.clone(),
            owner: OWNER,
            size: BodySize::Exact(body.len() as u64),
            attributes: Default::default(),
            condition: Default::default(),
            origin: Default::default(),
            seal: None,
        };
        let store = site.store(0);
        async move { store.put_object(request, &mut sent).await }
    });
    let other = async {
        let all_pause = || async { paused.load(Ordering::Relaxed) == MANY };
        wait_for("all clients pause", Duration::from_secs(90), all_pause).await;
        site.put(0, bucket, "other", &bytes(2, 20 * MIB)).await.unwrap();
        tell.send_replace(true);
    };
    let (uploaded, ()) = join(join_all(uploads), other).await;
    for (key, stored) in keys.iter().zip(uploaded) {
        stored.unwrap();
        assert!(site.try_get(1, bucket, key).await.unwrap() == body, "{key}");
    }
    site.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn clients_that_pause_in_their_downloads_hold_only_a_fixed_part_of_the_memory() {
    let site = Site::start(3, 1).await;
    let bucket = site.bucket("data").await;
    let body = bytes(1, 9 * MIB + 5);
    site.put(0, bucket, "k", &body).await.unwrap();
    let fresh = site.fresh(0).await;
    let info = fresh.object(bucket, "k", None).await.unwrap().unwrap();
    let reader = fresh.reader(bucket, "k", &info, None).unwrap();
    let (from, to) = (100_000, body.len() - 7);
    let mut stalled = Vec::new();
    for _ in 0..3 {
        stalled.push(reader.open_for_client(0..body.len() as u64).await.unwrap());
    }
    let mut stream = reader.open_for_client(from as u64..to as u64).await.unwrap();
    let mut read = Vec::new();
    while let Some(piece) = stream.next().await {
        read.extend_from_slice(&piece.unwrap());
        if (MIB..2 * MIB).contains(&read.len()) {
            let little_memory = || async { site.store(0).buffers().0 <= LENT_BYTES };
            wait_for("what was read ahead is given back", Duration::from_secs(10), little_memory).await;
        }
    }
    assert!(read == body[from..to]);
    site.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_download_outlasts_a_shortage_of_memory() {
    let site = Site::start(3, 1).await;
    let bucket = site.bucket("data").await;
    let body = bytes(1, 9 * MIB + 5);
    site.put(0, bucket, "k", &body).await.unwrap();
    let fresh = site.fresh(0).await;
    let info = fresh.object(bucket, "k", None).await.unwrap().unwrap();
    let reader = fresh.reader(bucket, "k", &info, None).unwrap();
    let mut download = reader.open_for_client(0..body.len() as u64).await.unwrap();
    // The client pauses until it gets copies instead of cells. Otherwise it would end the shortage by freeing its cells.
    let mut read = Vec::new();
    loop {
        let piece = download.next().await.unwrap().unwrap();
        read.extend_from_slice(&piece);
        if piece.len() <= COPY_BYTES {
            break;
        }
        drop(piece);
        let little_memory = || async { site.store(0).buffers().0 <= LENT_BYTES };
        wait_for("what was read ahead is given back", Duration::from_secs(10), little_memory).await;
    }
    let no_memory = || async { site.store(0).buffers().0 == 0 };
    wait_for("the download holds no memory", Duration::from_secs(10), no_memory).await;
    // Readers that take nothing hold all memory, until there is none for another.
    let mut idle = Vec::new();
    while let Ok(stream) = reader.open(0..60_000).await {
        idle.push(stream);
    }
    let download = tokio::spawn(async move {
        while let Some(piece) = download.next().await {
            read.extend_from_slice(&piece?);
        }
        Ok::<_, StoreError>(read)
    });
    // Two others in turn are refused meanwhile, each after it has waited.
    for _ in 0..2 {
        assert!(matches!(reader.open(0..60_000).await, Err(StoreError::Busy)));
    }
    drop(idle);
    assert!(download.await.unwrap().unwrap() == body);
    site.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_with_nearly_full_metadata_disks_read_and_delete_but_store_nothing() {
    const SOON: Duration = Duration::from_secs(20);
    let mut site = Site::start(3, 1).await;
    let bucket = site.bucket("data").await;
    let bodies = [bytes(1, 100), bytes(2, 100_000)];
    for (n, body) in bodies.iter().enumerate() {
        site.put(0, bucket, &format!("k{n}"), body).await.unwrap();
    }
    // These nodes want more free space than any disk has.
    site.plan.metadata_reserve_bytes = Some(u64::MAX);
    let is_full = async |site: &Site, node| {
        let small = site.put(node, bucket, "more", &bodies[0]).await;
        let large = site.put(node, bucket, "more", &bodies[1]).await;
        [small, large].iter().all(|put| matches!(put, Err(StoreError::MetadataFull)))
    };
    site.kill(0).await;
    site.restart(0).await;
    wait_for("the first node stores nothing", SOON, || is_full(&site, 0)).await;
    let obstacles = site.store(0).obstacles(deadline()).await;
    assert!(obstacles.iter().any(|reason| reason.contains("nearly full")), "{obstacles:?}");
    wait_for("another does", SOON, || async { site.put(2, bucket, "more", &bodies[1]).await.is_ok() }).await;
    site.kill(1).await;
    site.restart(1).await;
    wait_for("no node stores anything", SOON, || is_full(&site, 2)).await;
    for node in 0..3 {
        wait_for("objects are read", SOON, || async {
            site.try_get(node, bucket, "k1").await.as_ref() == Some(&bodies[1])
        })
        .await;
        site.store(node).delete_object(deletion(bucket, "k0"), Origin::default(), deadline()).await.unwrap();
    }
    site.stop().await;
}

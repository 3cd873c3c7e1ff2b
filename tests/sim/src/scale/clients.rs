//! Clients that read the loaded objects and write new ones.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::TryStreamExt;
use futures_util::future::BoxFuture;
use mucura_metadata::Checksum;
use mucura_store::{
    Body, BodyFailed, BodyPlan, BodySize, Digests, PutObjectRequest, ROOT_USER, Store, StoreError,
};
use mucura_types::BucketId;
use tokio::time::{Instant, sleep_until};

use crate::choices::Choices;

use crate::scale::loader::{key, object_bytes};
use crate::scale::site::{CALL_TIMEOUT, Site};

#[derive(Clone, Copy, Debug)]
pub(crate) enum Operation {
    Get,
    Put,
}

/// Counts the requests of some clients. They stop when this is dropped.
#[derive(Default)]
pub(crate) struct Clients {
    pub(crate) done: AtomicU64,
    pub(crate) failed: AtomicU64,
}

impl Site {
    /// Starts clients on every node. Each begins a request once in `period`, or when its last one has ended.
    pub(crate) fn start_clients(
        &mut self,
        operation: Operation,
        per_node: usize,
        period: Duration,
    ) -> Result<Arc<Clients>, String> {
        let (clients, bucket, objects) = (Arc::new(Clients::default()), self.bucket, self.objects);
        let bytes = object_bytes(self.table()?.profile);
        for (node, number) in
            (0..self.plan.nodes).flat_map(|node| (0..per_node).map(move |number| (node, number)))
        {
            let mut choices =
                Choices::new(number as u64, &format!("{operation:?} on {node} at {:?}", self.now()));
            let counts = Arc::downgrade(&clients);
            self.spawn(node, async move |member| {
                let mut next = Instant::now() + period.mul_f64(choices.below(100) as f64 / 100.0);
                loop {
                    sleep_until(next).await;
                    next = Instant::now() + period;
                    let result = match operation {
                        Operation::Get => get(&member.store, bucket, key(choices.within(0..objects))).await,
                        Operation::Put => {
                            put(&member.store, bucket, format!("new-{}", choices.number()), bytes).await
                        }
                    };
                    let Some(counts) = counts.upgrade() else { return };
                    if result.is_ok() { &counts.done } else { &counts.failed }
                        .fetch_add(1, Ordering::Relaxed);
                    if result.is_err() {
                        next = next.max(Instant::now() + Duration::from_millis(100));
                    }
                }
            });
        }
        Ok(clients)
    }

    /// The load beside which background jobs are measured. With chunks of 15 MB, clients read 83 MB/s and write 17 MB/s
    /// through each node.
    pub(crate) fn start_usual_clients(&mut self) -> Result<[Arc<Clients>; 2], String> {
        Ok([
            self.start_clients(Operation::Get, 4, Duration::from_millis(720))?,
            self.start_clients(Operation::Put, 1, Duration::from_millis(900))?,
        ])
    }
}

pub(crate) async fn get(store: &Store, bucket: BucketId, key: String) -> Result<(), StoreError> {
    let fresh = store.fresh(Instant::now() + CALL_TIMEOUT).await?;
    let Some(info) = fresh.object(bucket, &key, None).await? else { return Ok(()) };
    let reader = fresh.reader(bucket, &key, &info, None)?;
    reader.open(0..info.record.summary.size).await?.try_for_each(async |_| Ok(())).await
}

pub(crate) async fn put(
    store: &Store,
    bucket: BucketId,
    key: String,
    bytes: usize,
) -> Result<(), StoreError> {
    put_at(store, bucket, key, bytes, f64::INFINITY).await
}

/// Uploads zeros at a rate in bytes per second.
pub(crate) async fn put_at(
    store: &Store,
    bucket: BucketId,
    key: String,
    bytes: usize,
    rate: f64,
) -> Result<(), StoreError> {
    let request = PutObjectRequest {
        bucket,
        key,
        owner: ROOT_USER,
        size: BodySize::Exact(bytes as u64),
        attributes: Default::default(),
        condition: Default::default(),
        seal: None,
        origin: Default::default(),
    };
    store.put_object(request, &mut Zeros { left: bytes, rate, due: Instant::now() }).await.map(drop)
}

struct Zeros {
    left: usize,
    rate: f64,
    due: Instant,
}

impl Body for Zeros {
    fn next(&mut self) -> BoxFuture<'_, Result<Option<Bytes>, BodyFailed>> {
        static PIECE: [u8; 1 << 16] = [0; _];
        Box::pin(async {
            let len = self.left.min(PIECE.len());
            if self.rate.is_finite() {
                // A client that had to wait makes up for no more than its socket buffers hold.
                self.due = self.due.max(Instant::now() - Duration::from_millis(100))
                    + Duration::from_secs_f64(len as f64 / self.rate);
                sleep_until(self.due).await;
            }
            self.left -= len;
            Ok((len > 0).then(|| Bytes::from_static(&PIECE[..len])))
        })
    }

    fn plan(&self) -> BodyPlan {
        BodyPlan::default()
    }

    fn check(&mut self, _: &Digests) -> Result<Option<Checksum>, BodyFailed> {
        Ok(None)
    }
}

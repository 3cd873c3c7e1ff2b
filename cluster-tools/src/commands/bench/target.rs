//! One store under test: it gets the test objects, is measured in one or more rounds, and is cleaned up.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::{Context as _, ensure};
use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::commands::bench::arguments::{BenchArguments, Workload};
use crate::commands::bench::cpu;
use crate::commands::bench::meter::{Meter, Operation, Progress};
use crate::commands::bench::pattern::Pattern;
use crate::commands::bench::report::Report;
use crate::commands::bench::s3_client::S3Client;
use crate::units::{counted, to_f64};

const DEFAULT_SECONDS: u32 = 10;
/// How long a client waits after a failure, so that a store that refuses requests is not flooded.
const AFTER_FAILURE: Duration = Duration::from_millis(50);

pub(super) struct Target {
    arguments: Arc<BenchArguments>,
    /// The prefix of all keys of this run.
    prefix: String,
    /// One client for each endpoint; at least one.
    clients: Vec<S3Client>,
    pattern: Pattern,
    pids: Vec<u32>,
    /// The number of the next object to upload.
    next_object: AtomicU64,
    /// Differs from run to run, so that runs over the same objects do not find them all in a cache.
    first_read: u64,
}

impl Target {
    pub(super) fn new(
        arguments: Arc<BenchArguments>,
        clients: Vec<S3Client>,
        pattern: Pattern,
        pids: &[u32],
    ) -> anyhow::Result<Arc<Self>> {
        ensure!(!clients.is_empty(), "the site has no S3 endpoint");
        cpu::used(pids)?;
        let prefix =
            arguments.existing.clone().unwrap_or_else(|| format!("bench-{:x}/", crate::clock::now_ms()));
        let (pids, next_object) = (pids.to_vec(), AtomicU64::new(0));
        let first_read = crate::clock::now_ms() % (1 << 20) * 4099;
        Ok(Arc::new(Self { arguments, prefix, clients, pattern, pids, next_object, first_read }))
    }

    /// Creates the bucket, and stores the objects that are to be fetched or listed.
    pub(super) async fn prepare(&self) -> anyhow::Result<()> {
        if self.arguments.existing.is_some() {
            return Ok(());
        }
        self.client(0).make_bucket().await.context("create the bucket")?;
        let uploads = stream::iter(0..self.prepared()).map(|lane| self.put(self.client(lane)));
        let uploaded = uploads.buffer_unordered(self.concurrency()).try_collect::<()>().await;
        uploaded.context("upload the objects for the measurement")
    }

    /// Runs one round. `label` is shown before its progress bar.
    pub(super) async fn measure(self: &Arc<Self>, label: String) -> anyhow::Result<Report> {
        let arguments = &self.arguments;
        let seconds = Duration::from_secs(u64::from(arguments.duration.unwrap_or(DEFAULT_SECONDS)));
        let (count, meter) = (arguments.count, Arc::new(Meter::default()));
        let (begun, cpu) = (Instant::now(), cpu::used(&self.pids)?);
        let end = count.is_none().then(|| begun + seconds);
        let progress = Progress::show(label, meter.clone(), move |elapsed, done| match count {
            Some(count) => to_f64(done) / to_f64(count.max(1)),
            None => elapsed.as_secs_f64() / seconds.as_secs_f64().max(0.001),
        });
        // Like an S3 client, this uploads one multipart object at a time, with several parts in flight.
        let lanes = if arguments.workload == Workload::Multipart { 1 } else { arguments.concurrency };
        let mut tasks = JoinSet::new();
        for lane in 0..u64::from(lanes) {
            let (target, meter) = (self.clone(), meter.clone());
            tasks.spawn(async move { target.work(&meter, lane, end).await });
        }
        while let Some(done) = tasks.join_next().await {
            done.context("a benchmark client failed")?;
        }
        drop(progress);
        let used = cpu::used(&self.pids)?.saturating_sub(cpu);
        Ok(Report {
            figures: meter.figures(),
            took: begun.elapsed(),
            cpu: (!self.pids.is_empty()).then_some(used),
            size: arguments.size,
            concurrency: arguments.concurrency,
            kept_prefix: arguments.keep.then(|| self.prefix.clone()),
        })
    }

    /// Deletes the objects of the run, unless they are to be kept. It stops at the first failure and warns.
    pub(super) async fn clean_up(&self) {
        if self.arguments.keep {
            return;
        }
        let objects = self.next_object.load(Ordering::Relaxed);
        let deletions = stream::iter(0..objects)
            .map(|object| async move { self.client(object).delete(&self.key(object)).await });
        if let Err(error) = deletions.buffer_unordered(self.concurrency()).try_collect::<()>().await {
            let (objects, bucket) = (counted(objects, "test object"), &self.arguments.bucket);
            let (endpoint, prefix) = (self.client(0).endpoint(), &self.prefix);
            eprintln!("mucuractl: up to {objects} remain at {endpoint}/{bucket}/{prefix}: {error:#}");
        }
    }

    /// Runs one client, which sends one request after the other.
    async fn work(&self, meter: &Meter, lane: u64, end: Option<Instant>) {
        while end.is_none_or(|end| Instant::now() < end) {
            let Some(number) = meter.begin(self.arguments.count) else { return };
            let operation = operation(self.arguments.workload, number);
            let begun = Instant::now();
            match self.request(self.client(lane), operation, number).await {
                Ok(bytes) => meter.done(operation, begun.elapsed(), bytes),
                Err(error) => {
                    meter.failed(format!("{}: {error:#}", operation.name()));
                    tokio::time::sleep(AFTER_FAILURE).await;
                }
            }
        }
    }

    /// Carries out request `number`, and returns how many bytes of objects it moved.
    async fn request(&self, client: &S3Client, operation: Operation, number: u64) -> anyhow::Result<u64> {
        let size = self.arguments.size;
        let number = self.first_read.wrapping_add(number);
        let object = shuffled(number, self.prepared());
        let expected = self.arguments.verify.then_some((&self.pattern, object));
        match operation {
            Operation::Put => self.put(client).await.map(|()| size),
            Operation::Multipart => self.put_in_parts().await.map(|()| size),
            Operation::Get | Operation::Range => {
                let len = self.arguments.range_size.min(size);
                let start = shuffled(number / self.prepared().max(1), size - len + 1);
                let range = (operation == Operation::Range).then_some(start..start + len);
                let wanted = if range.is_some() { len } else { size };
                let got = client.get(&self.key(object), range, expected).await?;
                ensure!(got == wanted, "{got} bytes instead of {wanted}");
                Ok(got)
            }
            Operation::Head => {
                let reported = client.head(&self.key(object)).await?;
                ensure!(reported == Some(size), "a size of {reported:?} instead of {size}");
                Ok(0)
            }
            Operation::List => {
                let (keys, wanted) = (client.list(&self.prefix).await?, self.prepared().min(1000));
                ensure!(keys >= wanted, "{keys} keys instead of {wanted}");
                Ok(0)
            }
        }
    }

    async fn put(&self, client: &S3Client) -> anyhow::Result<()> {
        let object = self.next_object.fetch_add(1, Ordering::Relaxed);
        client.put(&self.key(object), self.pattern.body(object, 0..self.arguments.size)).await
    }

    async fn put_in_parts(&self) -> anyhow::Result<()> {
        let object = self.next_object.fetch_add(1, Ordering::Relaxed);
        let (client, key) = (self.client(object), &self.key(object));
        let (size, part_size) = (self.arguments.size, self.arguments.part_size);
        let upload = &client.begin_upload(key).await?;
        let parts = stream::iter(0..size.div_ceil(part_size).max(1)).map(|part| async move {
            let bytes = part * part_size..size.min((part + 1).saturating_mul(part_size));
            let etag = client.put_part(key, upload, part + 1, self.pattern.body(object, bytes)).await?;
            anyhow::Ok((part + 1, etag))
        });
        let uploaded = async {
            let parts = parts.buffer_unordered(self.concurrency()).try_collect().await?;
            client.complete_upload(key, upload, &parts).await
        };
        let Err(error) = uploaded.await else { return Ok(()) };
        match client.abort_upload(key, upload).await {
            Ok(()) => Err(error),
            Err(_) => Err(error.context("the unfinished upload remains in the bucket")),
        }
    }

    /// The number of objects that are stored before the measurement.
    fn prepared(&self) -> u64 {
        match self.arguments.workload {
            Workload::Put | Workload::Multipart => 0,
            _ => self.arguments.objects.into(),
        }
    }

    fn concurrency(&self) -> usize {
        usize::try_from(self.arguments.concurrency).unwrap_or(1)
    }

    fn key(&self, object: u64) -> String {
        format!("{}{object:010}", self.prefix)
    }

    fn client(&self, lane: u64) -> &S3Client {
        &self.clients[usize::try_from(lane % self.clients.len() as u64).unwrap_or(0)]
    }
}

/// Picks objects in another order than the one in which they were stored.
fn shuffled(number: u64, objects: u64) -> u64 {
    number.wrapping_mul(2_654_435_761) % objects.max(1)
}

fn operation(workload: Workload, number: u64) -> Operation {
    match (workload, number % 10) {
        (Workload::Put, _) | (Workload::Mixed, 1 | 4 | 7) => Operation::Put,
        (Workload::Multipart, _) => Operation::Multipart,
        (Workload::Range, _) => Operation::Range,
        (Workload::Head, _) => Operation::Head,
        (Workload::List, _) | (Workload::Mixed, 9) => Operation::List,
        (Workload::Get | Workload::Mixed, _) => Operation::Get,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mixed_run_fetches_most_and_lists_least() {
        let count = |wanted| (0..100).filter(|n| operation(Workload::Mixed, *n) == wanted).count();
        assert_eq!((count(Operation::Get), count(Operation::Put), count(Operation::List)), (60, 30, 10));
        assert!((0..100).all(|n| operation(Workload::Put, n) == Operation::Put));
    }
}

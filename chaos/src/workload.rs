//! The clients of a drill: one at each node. They begin operations at a fixed rate, whether or not earlier ones are answered.

mod body;
mod buckets;
mod client;
mod mix;
mod s3;
mod team;

use std::cell::{Cell, Ref, RefCell};
use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::stream::{FuturesUnordered, iter};
use futures_util::{FutureExt as _, StreamExt as _};
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use tokio::time::{Instant, sleep, sleep_until};

use self::body::Body;
pub(crate) use self::client::Client;
use self::s3::{Call, S3};
pub(crate) use self::team::{Impact, Team};
use crate::deployment::{Deployment, Machine, Site};
use crate::request::{Bucket, Phase, Request, Verb};
use crate::timing::Clock;

pub(crate) const BUCKET_PREFIX: &str = "mucura-drill-";
/// The most operations of one client that may wait for answers.
const UNDER_WAY_MAX: usize = 64;
/// Requests at once when many objects are stored, read or deleted in one go.
const AT_ONCE: usize = 6;
/// How many of its newest objects are looked for at the other site when a site goes away.
const PROBES: usize = 30;
/// An object of this size is too large for the metadata, and gets one chunk.
pub(crate) const SHARDED_BYTES: usize = 40_000;

pub(crate) struct Workload<'a> {
    deployment: &'a Deployment,
    pub(crate) clock: Clock,
    /// The names of all buckets of this run begin with it.
    pub(crate) prefix: String,
    s3: S3,
    /// All bodies that were sent, by ETag.
    bodies: RefCell<HashMap<String, Body>>,
    archive: RefCell<Vec<Archived>>,
    history: RefCell<Vec<Request>>,
    last_id: Cell<u64>,
    is_paused: Cell<bool>,
    /// What the clients of one site must not do.
    restriction: Cell<Option<(usize, Restriction)>>,
    /// The operations that the clients of each site have begun and not finished, by their numbers.
    under_way: RefCell<BTreeSet<(usize, u64)>>,
    /// The longest that an operation began after its time, because the drill itself got no processor.
    pub(crate) delay_max: Cell<Duration>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Restriction {
    /// They leave the buckets alone that only their site has.
    ReplicatedBuckets,
    Paused,
}

/// An object that a site has acknowledged, and that nobody changes or deletes.
#[derive(Clone)]
struct Archived {
    site: usize,
    bucket: Bucket,
    key: String,
    size: usize,
}

impl<'a> Workload<'a> {
    /// The clients are paused at first.
    pub(crate) fn new(deployment: &'a Deployment, clock: Clock) -> anyhow::Result<Self> {
        let prefix = format!("{BUCKET_PREFIX}{:08x}", deployment.run_id);
        let (bodies, archive, history, last_id, under_way, delay_max) = Default::default();
        Ok(Self {
            deployment,
            clock,
            prefix,
            s3: S3::new()?,
            bodies,
            archive,
            history,
            last_id,
            is_paused: true.into(),
            restriction: None.into(),
            under_way,
            delay_max,
        })
    }

    /// Runs for as long as it is polled. Each client begins `rate` operations a second, on average.
    pub(crate) async fn run(&self, seed: u64, rate: u16) {
        let sites = self.deployment.sites.iter().enumerate();
        let machines =
            sites.flat_map(|(number, site)| site.machines.iter().map(move |machine| (number, machine)));
        join_all(machines.map(|(site, machine)| self.run_client(site, machine, seed, rate))).await;
    }

    async fn run_client(&self, site: usize, machine: &Machine, seed: u64, rate: u16) {
        let bucket = Bucket { site: Some(site), is_versioned: false };
        let client = Client { workload: self, site, machine, bucket, phase: Phase::Load };
        let mut random = crate::seed::stream(seed, &format!("client of {} at site {site}", machine.name));
        let (mut operations, mut due) = (FuturesUnordered::new(), Instant::now());
        loop {
            tokio::select! {
                Some(operation) = operations.next() => drop(self.under_way.borrow_mut().remove(&operation)),
                () = sleep_until(due) => {
                    let is_paused = self.is_paused.get() || self.is_restricted(site, Restriction::Paused);
                    if !is_paused && machine.is_member.get() {
                        self.delay_max.update(|max| max.max(due.elapsed()));
                        if operations.len() < UNDER_WAY_MAX {
                            let operation = (site, self.next_id());
                            self.under_way.borrow_mut().insert(operation);
                            let act = mix::act(client, SmallRng::from_rng(&mut random));
                            operations.push(Box::pin(act.map(move |()| operation)));
                        } else {
                            client.skip();
                        }
                    }
                    due += Duration::from_secs_f64(random.random_range(0.0..2.0) / f64::from(rate));
                }
            }
        }
    }

    pub(crate) fn resume(&self) {
        self.is_paused.set(false);
    }

    /// Returns once no operation is under way, which the time limit of each request bounds.
    pub(crate) async fn pause(&self) {
        self.is_paused.set(true);
        self.await_operations(|_| true).await;
    }

    /// Returns once the operations have ended that the site's clients began before.
    pub(crate) async fn restrict(&self, site: usize, restriction: Restriction) {
        self.restriction.set(Some((site, restriction)));
        let now = self.next_id();
        self.await_operations(|(of, id)| *of == site && *id < now).await;
    }

    /// Replaces the restriction by a weaker one.
    pub(crate) fn relax(&self, restriction: Option<(usize, Restriction)>) {
        self.restriction.set(restriction);
    }

    fn is_restricted(&self, site: usize, restriction: Restriction) -> bool {
        self.restriction.get() == Some((site, restriction))
    }

    async fn await_operations(&self, is_meant: impl Fn(&(usize, u64)) -> bool) {
        while self.under_way.borrow().iter().any(&is_meant) {
            sleep(Duration::from_millis(50)).await;
        }
    }

    pub(crate) fn history(&self) -> Ref<'_, Vec<Request>> {
        self.history.borrow()
    }

    pub(crate) fn take_history(&self) -> Vec<Request> {
        self.history.take()
    }

    /// Forgets the unreplicated buckets of a site that is destroyed.
    pub(crate) fn forget_buckets_of(&self, site: usize) {
        self.history.borrow_mut().retain(|request| request.bucket.site != Some(site));
        self.archive.borrow_mut().retain(|object| object.bucket.site != Some(site));
    }

    pub(crate) fn acknowledged_writes(&self, site: usize) -> u64 {
        let counts = |request: &Request| request.site == site && request.verb.writes() && request.is_done();
        self.history.borrow().iter().map(|request| u64::from(counts(request))).sum()
    }

    /// The keys of the objects of a site whose shards must stay until the end of the drill.
    pub(crate) fn archive_keys(&self, site: usize) -> BTreeSet<String> {
        self.archive
            .borrow()
            .iter()
            .filter(|object| object.site == site)
            .map(|object| object.key.clone())
            .collect()
    }

    /// Stores some more such objects now, so that a fault does not depend on what the clients happen to do.
    pub(crate) async fn extend_archive(&self, site: usize, bucket: Bucket) {
        let store = |_| self.add_to_archive(self.client(site, bucket, Phase::Fill), SHARDED_BYTES);
        join_all((0..AT_ONCE).map(store)).await;
    }

    /// Adds over 500 KiB to the metadata log of a site, and little to what the site holds. It changes tags, because
    /// overwritten objects would stay in the trash, and a larger state delays the next snapshot.
    pub(crate) async fn grow_log(&self, site: usize) {
        let bucket = Bucket { site: Some(site), is_versioned: false };
        let store = async |number| {
            let (client, key) = (self.client(site, bucket, Phase::Fill), format!("padding/{number}"));
            client.put(&key, 100).await;
            for filler in ['a', 'b', 'c'] {
                // The caller repeats this until it has the effect, so a failure does not matter.
                client.set_largest_tags(&key, filler).await.ok();
            }
        };
        iter(0..50).for_each_concurrent(4 * AT_ONCE, store).await;
    }

    /// Reads some of the objects that stay now, so that clients meet a fault on the drives for sure. Gives how many reads failed.
    pub(crate) async fn read_archive(&self, site: usize, is_wanted: impl Fn(&str) -> bool) -> usize {
        let objects = self.newest(|object| {
            object.site == site && object.size <= mix::WHOLE_READ_BYTES_MAX && is_wanted(&object.key)
        });
        let reads =
            iter(&objects).map(|object| self.client(site, object.bucket, Phase::Load).get(&object.key));
        reads.buffer_unordered(AT_ONCE).filter(|read| std::future::ready(read.has_failed())).count().await
    }

    /// Asks the other site for what `origin` has stored last. What it cannot give would be lost if `origin` never came back.
    pub(crate) async fn probe_replicas(&self, origin: usize) {
        let objects = self.newest(|object| object.site == origin && object.bucket.site.is_none());
        let probe = async |object: &Archived| {
            self.client(origin, object.bucket, Phase::Probe).head(&object.key).await;
            let read = async || self.client(1 - origin, object.bucket, Phase::Probe).get(&object.key).await;
            // A busy site answers with the same 503 as one that lacks the bytes.
            if read().await.has_failed() {
                sleep(Duration::from_secs(2)).await;
                read().await;
            }
        };
        join_all(objects.iter().map(probe)).await;
    }

    /// Fails if a node gives no answer at all, not even an error.
    pub(crate) async fn ensure_answers(&self, site: &Site, machine: &Machine) -> anyhow::Result<()> {
        Ok(self.s3.send(site, machine, Call::new(http::Method::OPTIONS, "/")).await.map(drop)?)
    }

    /// Fails unless a node gives a listing, for which it needs its metadata.
    pub(crate) async fn ensure_serves(&self, site: usize, machine: &Machine) -> anyhow::Result<()> {
        let bucket = Bucket { site: Some(site), is_versioned: false };
        let client = Client { workload: self, site, machine, bucket, phase: Phase::Fill };
        client.list(Verb::List, "", 1000).await.error.map_or(Ok(()), |error| Err(anyhow::anyhow!(error)))
    }

    async fn add_to_archive(&self, client: Client<'_>, size: usize) {
        let stored = client.put(&format!("archive/{}", self.next_id()), size).await;
        if stored.is_done() {
            self.archive.borrow_mut().push(Archived {
                site: stored.site,
                bucket: stored.bucket,
                key: stored.key,
                size,
            });
        }
    }

    fn newest(&self, is_wanted: impl Fn(&Archived) -> bool) -> Vec<Archived> {
        self.archive.borrow().iter().rev().filter(|object| is_wanted(object)).take(PROBES).cloned().collect()
    }

    /// The clients of the nodes that no fault has hit take turns.
    pub(crate) fn client(&self, site: usize, bucket: Bucket, phase: Phase) -> Client<'_> {
        let machines = &self.deployment.sites[site].machines;
        let turn = crate::seed::stream(self.next_id(), "turn").random_range(0..machines.len());
        let in_turn = machines[turn..].iter().chain(machines);
        let machine = in_turn.min_by_key(|machine| (!machine.is_member.get(), machine.is_hit.get()));
        Client { workload: self, site, machine: machine.unwrap_or(&machines[turn]), bucket, phase }
    }

    pub(crate) fn bucket_name(&self, bucket: Bucket) -> String {
        format!("{}-{bucket}", self.prefix)
    }

    pub(crate) fn next_id(&self) -> u64 {
        self.last_id.update(|id| id + 1);
        self.last_id.get()
    }

    fn record(&self, request: &Request) {
        self.history.borrow_mut().push(request.clone());
    }
}

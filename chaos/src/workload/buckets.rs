//! Makes the buckets of a drill, reads all that they hold at its end, and removes them.

use std::cell::Cell;

use anyhow::{Context as _, ensure};
use futures_util::StreamExt as _;
use futures_util::future::join_all;
use futures_util::stream::iter;
use http::Method;

use super::client::Client;
use super::s3::{Call, Failure};
use super::{AT_ONCE, Workload, body};
use crate::request::{Bucket, Entry, Phase, Request, Verb};
use crate::testbed::{PATIENCE, insist};
use crate::timing::wait_until;

const VERSIONING: &str = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const OBJECT_LOCK: &str =
    "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>";
/// A site that trusts a wrong clock deletes all objects by this rule, which the audit then reports.
const LIFECYCLE: &str = "<LifecycleConfiguration><Rule><ID>drill</ID><Filter/><Status>Enabled</Status>\
    <Expiration><Days>30</Days></Expiration></Rule></LifecycleConfiguration>";
const PAGE_KEYS: usize = 100;
/// An audit repeats a read that fails, as lost data and a busy machine give the same 503.
const TRIES: usize = 4;
/// After so many objects that cannot be read, the audit has its result and stops.
const UNREADABLE_MAX: usize = 20;

impl Workload<'_> {
    /// Fails at once for a wrong URL or key, which the making of buckets would try for minutes.
    pub(crate) async fn ensure_access(&self) -> anyhow::Result<()> {
        let client = self.client(0, Bucket::default(), Phase::Fill);
        let listed = manage(client, Call::new(Method::GET, "/"), "ServiceUnavailable").await;
        listed.with_context(|| format!("list the buckets at {}", client.machine.name))
    }

    pub(crate) async fn create_buckets(&self) -> anyhow::Result<()> {
        self.create_buckets_if(|_| true).await
    }

    pub(crate) async fn create_buckets_if(&self, is_wanted: impl Fn(&Bucket) -> bool) -> anyhow::Result<()> {
        for bucket in self.buckets().filter(is_wanted) {
            let client = self.client(bucket.site.unwrap_or(0), bucket, Phase::Load);
            let create = async || {
                manage(client, client.call(Method::PUT, ""), "BucketAlreadyOwnedByYou").await?;
                let set = |name, xml| manage(client, client.call(Method::PUT, "").setting(name, xml), "");
                set("lifecycle", LIFECYCLE).await?;
                if bucket.is_versioned {
                    set("versioning", VERSIONING).await?;
                }
                if bucket.is_versioned && bucket.site.is_none() {
                    set("object-lock", OBJECT_LOCK).await?;
                }
                Ok(())
            };
            wait_until("a bucket is created", PATIENCE, create).await?;
            if let (None, [home, other]) = (bucket.site, self.deployment.sites.as_slice()) {
                insist(
                    home,
                    &format!(
                        "bucket replicate {} --to {} --deletions-max 100000000",
                        self.bucket_name(bucket),
                        other.name
                    ),
                )
                .await?;
            }
        }
        Ok(())
    }

    /// Stores objects of all sizes at which a site changes how it stores, for the first fault to damage.
    pub(crate) async fn fill_buckets(&self) -> anyhow::Result<()> {
        for site in 0..self.deployment.sites.len() {
            let bucket = Bucket { site: Some(site), is_versioned: false };
            let store = |size| self.add_to_archive(self.client(site, bucket, Phase::Fill), size);
            iter(body::first_sizes()).for_each_concurrent(AT_ONCE, store).await;
        }
        Ok(wait_until("both sites have the replicated buckets", PATIENCE, async || {
            self.ensure_replicated(0).await
        })
        .await?)
    }

    /// Fails if a site has lacked a change of the other for longer than so many seconds. With 0, it may lack nothing.
    pub(crate) async fn ensure_replicated(&self, lag_s: u64) -> anyhow::Result<()> {
        let count = self.buckets().filter(|bucket| bucket.site.is_none()).count();
        for site in self.deployment.sites.iter().filter(|_| count > 0) {
            let (buckets, name) = (site.shared_buckets(&self.prefix).await?, &site.name);
            ensure!(buckets.len() == count, "{name} lacks a replicated bucket");
            for shared in buckets {
                let Some(seconds) = shared.behind.seconds else {
                    anyhow::bail!("a bucket of {name} is being synchronised")
                };
                ensure!(seconds <= lag_s, "the other site is {seconds} s behind {name}");
                ensure!(
                    lag_s > 0 || shared.behind.changes + shared.missing == 0,
                    "{name} is still replicating changes or data"
                );
            }
        }
        Ok(())
    }

    /// Lists every bucket through every node that should serve it, and reads every version.
    pub(crate) async fn audit(&self, phase: Phase) {
        let unreadable = &Cell::new(0);
        let of_site = async |site| {
            for bucket in self.buckets().filter(|bucket| bucket.site.is_none_or(|own| own == site)) {
                let client = || self.client(site, bucket, phase);
                let (mut current, mut versions) = (Vec::new(), Vec::new());
                for machine in
                    self.deployment.sites[site].members().into_iter().filter(|machine| !machine.is_hit.get())
                {
                    let list = async |verb| {
                        persist(unreadable, async || {
                            Client { machine, ..client() }.list(verb, "", PAGE_KEYS).await
                        })
                        .await
                        .listing
                    };
                    (current, versions) = (list(Verb::List).await, list(Verb::ListVersions).await);
                }
                let read = async |entry: Entry| {
                    let found = current.binary_search_by(|other| other.key.cmp(&entry.key));
                    if found.is_ok_and(|place| current[place].etag == entry.etag) {
                        persist(unreadable, async || client().get(&entry.key).await).await;
                    } else {
                        persist(unreadable, async || client().get_version(&entry).await).await;
                    }
                };
                let versions = versions
                    .into_iter()
                    .filter(|entry| entry.etag.is_some() && unreadable.get() < UNREADABLE_MAX);
                iter(versions).for_each_concurrent(AT_ONCE, |entry| Box::pin(read(entry))).await;
            }
        };
        join_all((0..self.deployment.sites.len()).map(of_site)).await;
    }

    /// Removes the buckets that were made so far, with all that they hold. None of this is recorded.
    pub(crate) async fn remove_buckets(&self) -> anyhow::Result<()> {
        for bucket in self.buckets() {
            let mut home = bucket.site.unwrap_or(0);
            let name = self.bucket_name(bucket);
            let remove = async || {
                let sites = &self.deployment.sites;
                if bucket.site.is_none()
                    && let Some(shared) =
                        sites[home].shared_buckets(&name).await?.iter().find(|shared| shared.bucket == name)
                {
                    home = sites.iter().position(|site| site.name == shared.home).unwrap_or(home);
                    // When the replication ends, another site keeps its copy unless that is empty.
                    empty(self.client(home, bucket, Phase::Fill)).await;
                    for (number, site) in sites.iter().enumerate() {
                        let left = versions(self.client(number, bucket, Phase::Fill)).await?.len();
                        ensure!(left == 0, "{} still has {left} versions", site.name);
                    }
                    sites[home].command(&format!("bucket replicate {name}")).await?;
                }
                let client = self.client(home, bucket, Phase::Fill);
                empty(client).await;
                Ok(manage(client, client.call(Method::DELETE, ""), "NoSuchBucket").await?)
            };
            wait_until(&format!("the bucket {name} is removed"), PATIENCE, remove).await?;
        }
        Ok(())
    }

    fn buckets(&self) -> impl Iterator<Item = Bucket> {
        let sites = self.deployment.sites.len();
        let owners = (0..sites).map(Some).chain((sites > 1).then_some(None));
        owners.flat_map(|site| [false, true].map(|is_versioned| Bucket { site, is_versioned }))
    }
}

/// It takes several passes: a hold must be lifted first, and of two conflicting versions one gets another id when the other goes.
async fn empty(client: Client<'_>) {
    let delete = async |entry: &Entry| {
        if let Err(Failure::Error { status: 403, .. }) =
            manage(client, client.call_version(Method::DELETE, entry), "").await
        {
            manage(client, client.call_hold(entry, "OFF"), "").await.ok();
        }
    };
    let mut before = usize::MAX;
    loop {
        // Whatever fails here or in a deletion makes the removal of the bucket fail, too.
        let listing = versions(client).await.unwrap_or_default();
        if !(1..before).contains(&listing.len()) {
            break;
        }
        before = listing.len();
        iter(&listing).for_each_concurrent(AT_ONCE, &delete).await;
    }
}

/// A site that does not have the bucket has no versions of it.
async fn versions(client: Client<'_>) -> Result<Vec<Entry>, Failure> {
    let mut listed = client.begin(Verb::ListVersions, "");
    match client.list_pages(&mut listed, 1000).await {
        Err(Failure::Error { code, .. }) if code == "NoSuchBucket" => Ok(Vec::new()),
        result => result.map(|()| listed.listing),
    }
}

/// Sends a call that is no part of the history. The error `harmless` counts as success.
async fn manage(client: Client<'_>, call: Call, harmless: &str) -> Result<(), Failure> {
    match client.send(&mut Request::default(), call).await {
        Err(Failure::Error { code, .. }) if !code.is_empty() && code == harmless => Ok(()),
        result => result.map(drop),
    }
}

async fn persist(unreadable: &Cell<usize>, read: impl AsyncFn() -> Request) -> Request {
    for _ in 0..TRIES {
        let request = Box::pin(read()).await;
        if request.is_done() {
            return request;
        }
        tokio::time::sleep(std::time::Duration::from_secs(2)).await;
    }
    unreadable.update(|count| count + 1);
    Request::default()
}

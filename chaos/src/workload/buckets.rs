//! Makes the buckets of a drill, reads all that they hold at its end, and removes them.

use std::cell::Cell;

use anyhow::ensure;
use futures_util::StreamExt as _;
use futures_util::future::join_all;
use futures_util::stream::iter;
use http::Method;

use super::client::Client;
use super::s3::{Call, Failure};
use super::{AT_ONCE, Workload, body};
use crate::request::{Bucket, Phase, Request, Verb};
use crate::testbed::{PATIENCE, insist};
use crate::timing::wait_until;

const VERSIONING: &str = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const PAGE_KEYS: usize = 100;
/// An audit repeats a read that fails, as lost data and a busy machine give the same 503.
const TRIES: usize = 4;
/// After so many objects that cannot be read, the audit has its result and stops.
const UNREADABLE_MAX: usize = 20;

impl Workload<'_> {
    pub(crate) async fn create_buckets(&self) -> anyhow::Result<()> {
        for bucket in self.buckets() {
            let client = self.client(bucket.site.unwrap_or(0), bucket, Phase::Load);
            let create = async || {
                manage(client, client.call(Method::PUT, ""), "BucketAlreadyOwnedByYou").await?;
                if bucket.is_versioned {
                    manage(client, client.call(Method::PUT, "").query("versioning", "").body(VERSIONING), "")
                        .await?;
                }
                Ok(())
            };
            wait_until("a bucket is made", PATIENCE, create).await?;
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
        for site in 0..self.deployment.sites.len() {
            let bucket = Bucket { site: Some(site), is_versioned: false };
            let store = |size| self.add_to_archive(self.client(site, bucket, Phase::Fill), size);
            iter(body::first_sizes()).for_each_concurrent(AT_ONCE, store).await;
        }
        Ok(wait_until("both sites have the shared buckets", PATIENCE, async || {
            self.ensure_replicated(0).await
        })
        .await?)
    }

    /// Fails if a site has lacked a change of the other for longer than so many seconds. With 0, it may lack nothing.
    pub(crate) async fn ensure_replicated(&self, lag_s: u64) -> anyhow::Result<()> {
        let count = self.buckets().filter(|bucket| bucket.site.is_none()).count();
        for site in self.deployment.sites.iter().filter(|_| count > 0) {
            let (buckets, name) = (site.shared_buckets(&self.prefix).await?, &site.name);
            ensure!(buckets.len() == count, "{name} lacks a shared bucket");
            for shared in buckets {
                let Some(seconds) = shared.behind.seconds else {
                    anyhow::bail!("a bucket of {name} is being compared")
                };
                ensure!(seconds <= lag_s, "the other site is {seconds} s behind {name}");
                ensure!(
                    lag_s > 0 || shared.behind.changes + shared.missing == 0,
                    "{name} still exchanges changes or bytes"
                );
            }
        }
        Ok(())
    }

    /// Lists every bucket at every site that has it, and reads every version.
    pub(crate) async fn audit(&self, phase: Phase) {
        let unreadable = &Cell::new(0);
        let of_site = async |site| {
            for bucket in self.buckets().filter(|bucket| bucket.site.is_none_or(|own| own == site)) {
                let client = || self.client(site, bucket, phase);
                let list = async |verb| {
                    persist(unreadable, async || client().list(verb, "", PAGE_KEYS).await).await.listing
                };
                let (current, versions) = (list(Verb::List).await, list(Verb::ListVersions).await);
                let read = async |entry: crate::request::Entry| {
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
                    sites[home].command(&format!("bucket replicate {name}")).await?;
                }
                Ok(empty_and_remove(self.client(home, bucket, Phase::Fill)).await?)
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

async fn empty_and_remove(client: Client<'_>) -> Result<(), Failure> {
    let mut listed = client.begin(Verb::ListVersions, "");
    // Whatever fails here or in a deletion makes the removal of the bucket fail, too.
    client.list_pages(&mut listed, 1000).await.ok();
    let deletions =
        iter(&listed.listing).map(|entry| manage(client, client.call_version(Method::DELETE, entry), ""));
    deletions.buffer_unordered(AT_ONCE).count().await;
    manage(client, client.call(Method::DELETE, ""), "NoSuchBucket").await
}

/// Sends a call that is no part of the history. The error `done_before` says that an earlier try has succeeded.
async fn manage(client: Client<'_>, call: Call, done_before: &str) -> Result<(), Failure> {
    match client.send(&mut Request::default(), call).await {
        Err(Failure::Error { code, .. }) if !code.is_empty() && code == done_before => Ok(()),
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

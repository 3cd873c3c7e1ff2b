//! The handle by which a node tells and follows other sites.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock, PoisonError, Weak};
use std::time::Duration;

use futures_util::future::BoxFuture;
use mucura_consensus::Consensus;
use mucura_mesh::Mesh;
use mucura_metadata as metadata;
use mucura_metadata::{
    COUNTED_CHANGES_MAX, ClosePeer, ConflictVersion, ExecuteError, Lag, LinkEnd, PeerRecord, Rejection,
    VersionPlace, View, conflicts, exchange, followed_directory, is_accepted_by, lag, nodes, peers,
    shared_with, site,
};
use mucura_runtime::{AnyResult, Runtime, Typed};
use mucura_store::{ForwardedRequests, Store, StoreError};
use mucura_types::{NodeId, SiteId, Timestamp};
use tokio::sync::Semaphore;

use crate::address_book::KeepAddresses;
use crate::audits::AuditBuckets;
use crate::cache::{CacheUse, FillCache};
use crate::error::SitesError;
use crate::fetch::FetchBodies;
use crate::follow::FollowSites;
use crate::limit_feed::LimitFeeds;
use crate::link::LinkHandler;
use crate::pace::{HourlyLimit, Pace};
use crate::protocol::AboutSite;
use crate::serve::{ServeSites, UNDER_WAY_KIB};
use crate::spare_copies::DropSpareCopies;

/// How long a request about other sites may take at this one.
pub(crate) const PROPOSE: Duration = Duration::from_secs(10);

/// How many versions one read of the metadata looks at.
const SCANNED: usize = 5000;

/// A read of the metadata whose types are erased, so that the code which runs it is compiled once.
type Query = Box<dyn FnOnce(&dyn View) -> Result<AnyResult, ExecuteError> + Send>;

/// A node's part in the exchange with other sites. Clones share it.
#[derive(Clone)]
pub struct Sites(Arc<Inner>);

pub(crate) struct Inner {
    pub(crate) site: SiteId,
    pub(crate) node: NodeId,
    pub(crate) runtime: Runtime,
    pub(crate) consensus: Consensus,
    pub(crate) store: Store,
    pub(crate) mesh: Mesh,
    pub(crate) pace: Pace,
    pub(crate) cache: CacheUse,
    /// The reference is weak, because the front ends hold this.
    pub(crate) forwarded: OnceLock<Weak<dyn ForwardedRequests>>,
    under_way: Mutex<BTreeMap<SiteId, Arc<Semaphore>>>,
}

/// What a site knows of another one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerStatus {
    pub site: SiteId,
    pub record: PeerRecord,
    /// The nodes of the other site that are connected with this node.
    pub connected: Vec<NodeId>,
    /// The round trip to the nearest of them.
    pub round_trip: Option<Duration>,
    /// The buckets that both sites have.
    pub buckets: usize,
    /// What the other one lacks of this site's changes in these buckets.
    pub behind: Lag,
    /// When both sites last had all changes of each other; none: never so far.
    pub in_step: Option<Timestamp>,
    /// Whether all users, keys and settings of the other site were taken at least once.
    pub has_directory: bool,
}

impl Sites {
    /// Answers other sites through a mesh between sites, and follows them while this node leads.
    pub fn start(
        (site, node): (SiteId, NodeId),
        runtime: &Runtime,
        consensus: Consensus,
        store: Store,
        mesh: Mesh,
    ) -> Self {
        let sites = Self(Arc::new(Inner {
            site,
            node,
            runtime: runtime.clone(),
            consensus,
            store,
            mesh,
            pace: Pace::default(),
            cache: CacheUse::default(),
            forwarded: OnceLock::new(),
            under_way: Mutex::default(),
        }));
        // The mesh holds this until it shuts down.
        let served = Arc::new(sites.clone());
        sites.0.store.read_through(&served);
        sites.0.mesh.serve(Arc::new(ServeSites(served)));
        sites.0.mesh.serve_joins(Arc::new(LinkHandler(sites.clone())));
        let keeper = KeepAddresses { sites: sites.clone(), told: None, rounds: 0 };
        sites.0.store.run(move || keeper.clone());
        let follower = sites.clone();
        sites.0.store.run(move || FollowSites::new(follower.clone()));
        let merger = sites.clone();
        sites.0.store.run(move || crate::stewards::MergeWhilePaused { sites: merger.clone(), turn: 0 });
        let fetcher = sites.clone();
        sites.0.store.run(move || FetchBodies::new(fetcher.clone()));
        let spreader = sites.clone();
        sites.0.store.run(move || crate::spread::SpreadNames::new(spreader.clone()));
        let filler = sites.clone();
        sites.0.store.run(move || FillCache::new(filler.clone()));
        let dropper = sites.clone();
        sites.0.store.run(move || DropSpareCopies::new(dropper.clone()));
        let limiter = sites.clone();
        sites.0.store.run(move || LimitFeeds(limiter.clone()));
        let auditor = sites.clone();
        sites.0.store.run(move || AuditBuckets::new(auditor.clone()));
        sites
    }

    /// The number of this node at its site.
    pub(crate) fn node(&self) -> NodeId {
        self.0.node
    }

    pub(crate) fn inner(&self) -> &Inner {
        &self.0
    }

    /// Limits from now on how fast this node gets the bytes of objects from other sites.
    pub fn limit(&self, limits: Vec<HourlyLimit>) {
        self.0.pace.set(limits);
    }

    /// Permits for the KiB of objects that are on their way to another site. Each has its own, so that a slow line does not
    /// hold up the others.
    pub(crate) fn under_way(&self, peer: SiteId) -> Arc<Semaphore> {
        let mut all = self.0.under_way.lock().unwrap_or_else(PoisonError::into_inner);
        all.entry(peer).or_insert_with(|| Arc::new(Semaphore::new(UNDER_WAY_KIB))).clone()
    }

    pub fn mesh(&self) -> &Mesh {
        &self.0.mesh
    }

    /// Reads this node's copy of the metadata, which may lag behind what was committed.
    pub(crate) fn read<T, R>(&self, read: R) -> Typed<'_, T, SitesError>
    where
        T: Send + 'static,
        R: FnOnce(&dyn View) -> Result<T, ExecuteError> + Send + 'static,
    {
        Typed::new(self.run_read(Box::new(move |view| Ok(Box::new(read(view)?)))))
    }

    /// As [`Sites::read`], for reads that may look at thousands of rows.
    pub(crate) fn scan<T, R>(&self, read: R) -> Typed<'_, T, SitesError>
    where
        T: Send + 'static,
        R: FnOnce(&dyn View) -> Result<T, ExecuteError> + Send + 'static,
    {
        Typed::new(self.run_scan(Box::new(move |view| Ok(Box::new(read(view)?)))))
    }

    fn run_read(&self, query: Query) -> BoxFuture<'_, Result<AnyResult, SitesError>> {
        Box::pin(async move { Ok(self.0.consensus.read(move |view, _| query(view)).await??) })
    }

    fn run_scan(&self, query: Query) -> BoxFuture<'_, Result<AnyResult, SitesError>> {
        Box::pin(async move { Ok(self.0.consensus.scan(move |view, _| query(view)).await??) })
    }

    /// What other sites are to know of this one.
    pub(crate) fn about(&self) -> BoxFuture<'_, Result<AboutSite, SitesError>> {
        Box::pin(async move {
            let (site, nodes) = self.read(|view| Ok((site(view)?, nodes(view)?))).await?;
            let site = site.ok_or(SitesError::NoSuchSite)?;
            let reachable = nodes.into_iter().filter(|(_, node)| !node.sites.is_empty());
            Ok(AboutSite {
                site: site.site,
                record: PeerRecord {
                    name: site.name,
                    ca_certificates: vec![site.ca_certificate],
                    nodes: reachable.map(|(id, node)| (id, node.sites)).collect(),
                },
            })
        })
    }

    /// Ends the link with another site, which is named by its name or number. Its users and access keys no longer count here.
    ///
    /// # Errors
    /// `NoSuchSite`; `Store`: both have buckets in common, and `is_forced` is not set. Else copies of the other site's
    /// buckets are detached.
    pub fn close<'a>(
        &'a self,
        wanted: &'a str,
        is_forced: bool,
    ) -> BoxFuture<'a, Result<(SiteId, String), SitesError>> {
        Box::pin(async move {
            let known = self.read(peers).await?;
            let (site, peer) = find(&known, wanted)?;
            let end = if is_forced { LinkEnd::Forced } else { LinkEnd::InOrder };
            self.propose(ClosePeer { site, end }).await?;
            self.give_up_soon();
            tracing::info!(%site, name = peer.name, "the link with another site was ended");
            Ok((site, peer.name.clone()))
        })
    }

    /// The names of this site and of those that it is linked with.
    ///
    /// # Errors
    /// `Store`.
    pub async fn names(&self) -> Result<BTreeMap<SiteId, String>, SitesError> {
        let (own, peers) = self.read(|view| Ok((site(view)?, peers(view)?))).await?;
        let peers = peers.into_iter().map(|(site, peer)| (site, peer.name));
        Ok(own.map(|site| (site.site, site.name)).into_iter().chain(peers).collect())
    }

    /// The versions of a bucket that somebody replaced without having seen them, about `max` from a place on, and where to go
    /// on; none at the end.
    ///
    /// # Errors
    /// `Store`: there is no such bucket.
    pub fn conflicts<'a>(
        &'a self,
        bucket: &'a str,
        mut start: Option<VersionPlace>,
        max: usize,
    ) -> BoxFuture<'a, Result<(Vec<ConflictVersion>, Option<VersionPlace>), SitesError>> {
        Box::pin(async move {
            let name = bucket.to_owned();
            let bucket = self.read(move |view| metadata::bucket(view, &name)).await?;
            let bucket = bucket.ok_or(StoreError::Rejected(Rejection::NoSuchBucket))?.id;
            let mut all = Vec::new();
            loop {
                let from = start.take();
                let page = self.read(move |view| conflicts(view, bucket, from.as_ref(), SCANNED)).await?;
                all.extend(page.0);
                start = page.1;
                if start.is_none() || all.len() >= max {
                    return Ok((all, start));
                }
            }
        })
    }

    /// All other sites that this one is linked with.
    ///
    /// # Errors
    /// `Store`.
    pub fn peers(&self) -> BoxFuture<'_, Result<Vec<PeerStatus>, SitesError>> {
        Box::pin(async move {
            let known = self.read(move |view| {
                let mut found = Vec::new();
                for (site, record) in peers(view)? {
                    let has_directory = followed_directory(view, site)?.is_some_and(|of| of.next.is_none());
                    let in_step =
                        Some(exchange(view, site)?.in_step).filter(|at| *at != Timestamp::default());
                    found.push((site, record, shared_with(view, site)?.len(), has_directory, in_step));
                }
                Ok(found)
            });
            let connections = self.0.mesh.peers();
            let mut found = Vec::new();
            for (site, record, buckets, has_directory, in_step) in known.await? {
                let of_site =
                    connections.iter().filter(|peer| peer.connected && peer.node.site_and_node().0 == site);
                found.push(PeerStatus {
                    site,
                    record,
                    connected: of_site.clone().map(|peer| peer.node.site_and_node().1).collect(),
                    round_trip: of_site.filter_map(|peer| peer.rtt).min(),
                    buckets,
                    behind: self.behind(site, COUNTED_CHANGES_MAX).await?,
                    in_step,
                    has_directory,
                });
            }
            Ok(found)
        })
    }

    /// What another site lacks of this one's changes, in all buckets that both have. In each, at most `max` changes are counted.
    pub(crate) async fn behind(&self, peer: SiteId, max: u64) -> Result<Lag, SitesError> {
        let read = move |view: &dyn View| {
            let mut sum = Lag::default();
            for (bucket, _) in shared_with(view, peer)? {
                // Otherwise one bucket that waits for approval would keep the sites from ever being in sync.
                if is_accepted_by(view, peer, bucket)? {
                    sum = sum.and(lag(view, bucket, peer, max)?);
                }
            }
            Ok(sum)
        };
        self.scan(read).await
    }

    pub(crate) fn now(&self) -> Timestamp {
        Timestamp(self.0.consensus.clock().now_ms())
    }
}

pub(crate) fn find<'a>(
    known: &'a BTreeMap<SiteId, PeerRecord>,
    wanted: &str,
) -> Result<(SiteId, &'a PeerRecord), SitesError> {
    let is_wanted = |(site, peer): &(&SiteId, &PeerRecord)| peer.name == wanted || site.to_string() == wanted;
    known.iter().find(is_wanted).map(|(site, peer)| (*site, peer)).ok_or(SitesError::NoSuchSite)
}

//! What operators decide about one space: the links that have it, and the keepers and restrictions of buckets.

use std::collections::BTreeMap;

use futures_util::stream::{self, StreamExt as _};
use mucura_metadata as metadata;
use mucura_metadata::cache::{Reads, cache_size, recent_reads, spare_sums};
use mucura_metadata::keeping::{self, KeepingChange, SiteChoice, absent, has_enabled, purgeable};
use mucura_metadata::usage::{Amount, bucket_usage};
use mucura_metadata::{
    BucketRecord, ChangeKeeping, ChooseSites, PeerRecord, PurgeVersion, Rejection, SetOneSpace, VersionPlace,
    View, buckets_from, lost_sites, peers, site_name, user,
};
use mucura_store::StoreError;
use mucura_types::SiteId;

use crate::error::SitesError;
use crate::share::{ANSWER, Shared, Sharing};
use crate::sites::{Sites, find};

const PURGED_AT_ONCE: usize = 32;

/// Which of two operators have enabled one space for their link.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Consent {
    pub site: String,
    pub here: bool,
    pub there: bool,
}

/// A bucket that has a keeper, as this site stores it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeptBucket {
    pub name: String,
    /// `None` for root, or a user who was deleted since.
    pub owner: Option<String>,
    pub keeper: String,
    pub is_keeper: bool,
    pub marks: usize,
    /// The bytes of the versions whose data is here, apart from the cache.
    pub stored_bytes: u64,
    /// With the trash.
    pub cached_bytes: u64,
    pub absent: Amount,
    /// Whether this site has taken the place of a lost keeper, and still lacks data.
    pub has_losses: bool,
}

/// The cache of this site for the files that it does not keep.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CacheStatus {
    pub limit_bytes: u64,
    /// With the files that are being fetched.
    pub used_bytes: u64,
    /// The reads of today and yesterday.
    pub reads: Reads,
}

impl Sites {
    pub async fn cache_status(&self) -> Result<CacheStatus, SitesError> {
        let (limit_bytes, now) = (self.inner().store.cache_limit().await?.bytes, self.now());
        self.read(move |view| {
            Ok(CacheStatus {
                limit_bytes,
                used_bytes: cache_size(view)?.used(),
                reads: recent_reads(view, now)?,
            })
        })
        .await
    }

    /// # Errors
    /// `NoSuchSite`, `Store`.
    pub async fn set_one_space(&self, wanted: &str, is_enabled: bool) -> Result<Consent, SitesError> {
        let peer = find(&self.read(peers).await?, wanted)?.0;
        self.propose(SetOneSpace { peer, is_enabled }).await?;
        tracing::info!(site = %peer, is_enabled, "an operator has decided about one space with another site");
        Ok(Consent {
            here: is_enabled,
            ..self.consents().await?.remove(&peer).ok_or(SitesError::NoSuchSite)?
        })
    }

    pub async fn consents(&self) -> Result<BTreeMap<SiteId, Consent>, SitesError> {
        let own = self.inner().site;
        self.read(move |view| {
            let consent = |(peer, record): (SiteId, PeerRecord)| {
                let (here, there) = (has_enabled(view, own, peer)?, has_enabled(view, peer, own)?);
                Ok((peer, Consent { site: record.name, here, there }))
            };
            peers(view)?.into_iter().map(consent).collect()
        })
        .await
    }

    async fn bucket_named(&self, name: &str) -> Result<BucketRecord, SitesError> {
        self.inner().consensus.linearize(ANSWER).await?;
        let name = name.to_owned();
        Ok(self
            .read(move |view| metadata::bucket(view, &name))
            .await?
            .ok_or(StoreError::from(Rejection::NoSuchBucket))?)
    }

    /// Forbids that a bucket goes to another site and ends its replication, or lifts that restriction.
    ///
    /// # Errors
    /// As [`Sites::share`]. No further site gets the bucket then, but the present ones stay.
    pub async fn restrict(&self, name: &str, is_restricted: bool) -> Result<Vec<String>, SitesError> {
        let bucket = self.bucket_named(name).await?;
        let choice = if is_restricted { SiteChoice::Restricted } else { SiteChoice::Automatic };
        self.propose(ChooseSites { bucket: bucket.id, choice, by_operator: true }).await?;
        // The background job may have sent the bucket just before.
        if !is_restricted || !self.bucket_named(name).await?.replication.is_some_and(|it| it.has_peers()) {
            return Ok(Vec::new());
        }
        let Shared { detached, .. } = self.share(Sharing::to(name.to_owned(), Vec::new())).await?;
        Ok(detached)
    }

    /// Makes a site of the bucket its keeper, which then fetches all its data. Returns the name of that site.
    ///
    /// # Errors
    /// `NoSuchSite`; `Store`: this is not the home site, or that site has no replica.
    pub async fn move_keeper(&self, name: &str, to: &str) -> Result<String, SitesError> {
        let is_meant = |(site, name): &(SiteId, String)| name == to || site.to_string() == to;
        let (site, keeper) = self.names().await?.into_iter().find(is_meant).ok_or(SitesError::NoSuchSite)?;
        let bucket = self.bucket_named(name).await?.id;
        self.propose(ChangeKeeping { bucket, change: KeepingChange::Keeper(site) }).await?;
        tracing::info!(bucket = name, keeper, "an operator has chosen the keeper of a bucket");
        Ok(keeper)
    }

    /// All buckets that have a keeper, by name.
    pub async fn kept_buckets(&self) -> Result<Vec<KeptBucket>, SitesError> {
        let own = self.inner().site;
        let read = move |view: &dyn View| {
            let (mut found, has_lost_site) = (Vec::new(), !lost_sites(view)?.is_empty());
            for (name, bucket) in buckets_from(view, "", usize::MAX)? {
                let Some(replication) = bucket.replication.as_ref().filter(|it| !it.is_detached()) else {
                    continue;
                };
                let Some(keeping) = keeping::keeping(view, bucket.id)? else { continue };
                let (absent, is_keeper) = (absent(view, bucket.id)?.total(), keeping.keeper == own);
                let usage = bucket_usage(view, bucket.id)?.map(|it| it.usage.total()).unwrap_or_default();
                let spare = spare_sums(view, bucket.id)?;
                let may_be_lost = keeping.epoch > 0 && (has_lost_site || !replication.has_peers());
                found.push(KeptBucket {
                    name,
                    owner: user(view, bucket.owner)?.map(|owner| owner.name),
                    keeper: site_name(view, keeping.keeper)?,
                    is_keeper,
                    marks: keeping.marks().filter(|(_, is_kept)| *is_kept).count(),
                    stored_bytes: usage.minus(absent).minus(spare.cached).bytes,
                    cached_bytes: spare.cached.plus(spare.cached_trash).bytes,
                    absent,
                    has_losses: is_keeper && may_be_lost && absent.objects > 0,
                });
            }
            Ok(found)
        };
        self.scan(read).await
    }

    /// Removes the versions in one page of a bucket whose data none of its sites has, or only counts them. Returns them, and
    /// where the next page begins.
    pub async fn purge(
        &self,
        name: &str,
        start: Option<VersionPlace>,
        is_dry_run: bool,
    ) -> Result<(Amount, Option<VersionPlace>), SitesError> {
        let (own, record) = (self.inner().site, self.bucket_named(name).await?);
        let bucket = record.id;
        let (versions, next) = self.scan(move |view| purgeable(view, own, &record, start)).await?;
        let purge = |(version, size): (VersionPlace, u64)| async move {
            if is_dry_run {
                Ok(size)
            } else {
                self.propose(PurgeVersion { bucket, version }).await.map(|()| size)
            }
        };
        let (mut results, mut sum) =
            (stream::iter(versions).map(purge).buffered(PURGED_AT_ONCE), Amount::default());
        while let Some(result) = results.next().await {
            match result {
                Ok(size) => sum = sum.plus(Amount::object(size)),
                Err(SitesError::Store(StoreError::Rejected(Rejection::NoSuchVersion))) => {}
                Err(error) => return Err(error),
            }
        }
        Ok((sum, next))
    }
}

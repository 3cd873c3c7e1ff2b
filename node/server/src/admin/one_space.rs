//! Handlers of the calls about one space.

use mucura_admin_api::calls::one_space::{
    GetOneSpace, KeptBucket, MoveKeeper, MovedKeeper, OneSpace, OneSpaceLink, PurgeLostFiles, PurgedFiles,
    RestrictBucket, RestrictedBucket, SetOneSpace, SiteCache,
};
use mucura_sites::{CacheStatus, Consent};
use tokio::time::Instant;

use crate::admin::buckets::{place, place_text};
use crate::admin::error::AdminError;
use crate::admin::handler::{Handler, Route};
use crate::admin::sites::sites;
use crate::serve::Node;

pub(super) const ROUTES: &[Route] = &[
    Route::to::<GetOneSpace>(),
    Route::to::<SetOneSpace>(),
    Route::to::<RestrictBucket>(),
    Route::to::<MoveKeeper>(),
    Route::to::<PurgeLostFiles>(),
];

fn describe_link(Consent { site, here, there }: Consent) -> OneSpaceLink {
    OneSpaceLink { site, enabled_here: here, enabled_there: there }
}

pub(super) fn describe_bucket(bucket: mucura_sites::KeptBucket) -> KeptBucket {
    KeptBucket {
        bucket: bucket.name,
        owner: bucket.owner,
        keeper: bucket.keeper,
        is_keeper: bucket.is_keeper,
        marked_folders: bucket.marks as u64,
        stored_bytes: bucket.stored_bytes,
        cached_bytes: bucket.cached_bytes,
        absent_versions: bucket.absent.objects,
        absent_bytes: bucket.absent.bytes,
    }
}

impl Handler for GetOneSpace {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<OneSpace, AdminError> {
        let Some(sites) = &node.member.sites else {
            return Ok(OneSpace { links: Vec::new(), buckets: Vec::new(), cache: None });
        };
        let CacheStatus { limit_bytes, used_bytes, reads } = sites.cache_status().await?;
        Ok(OneSpace {
            cache: Some(SiteCache { limit_bytes, used_bytes, hits: reads.hits, misses: reads.misses }),
            links: sites.consents().await?.into_values().map(describe_link).collect(),
            buckets: sites.kept_buckets().await?.into_iter().map(describe_bucket).collect(),
        })
    }
}

impl Handler for SetOneSpace {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<OneSpaceLink, AdminError> {
        Ok(describe_link(sites(node)?.set_one_space(&self.site, self.enabled).await?))
    }
}

impl Handler for RestrictBucket {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<RestrictedBucket, AdminError> {
        Ok(RestrictedBucket { detached: sites(node)?.restrict(&self.bucket, self.restricted).await? })
    }
}

impl Handler for MoveKeeper {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<MovedKeeper, AdminError> {
        Ok(MovedKeeper { keeper: sites(node)?.move_keeper(&self.bucket, &self.to).await? })
    }
}

impl Handler for PurgeLostFiles {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<PurgedFiles, AdminError> {
        let (sum, next) =
            sites(node)?.purge(&self.bucket, place(self.place.as_deref())?, !self.remove).await?;
        Ok(PurgedFiles { versions: sum.objects, bytes: sum.bytes, place: next.as_ref().map(place_text) })
    }
}

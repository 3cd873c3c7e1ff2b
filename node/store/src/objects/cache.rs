//! What the cache of other sites' files needs from the store: its limit, and the keeper's check of its drives.

use futures_util::future::BoxFuture;
use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use mucura_metadata::VersionRecord;
use tokio::time::Instant;

use crate::error::StoreError;
use crate::site::settings::CACHE_BYTES;
use crate::store::Store;

const VERIFIED_AT_ONCE: usize = 16;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CacheLimit {
    /// What the operator has set.
    pub bytes: u64,
    /// The limit for new files. It is 0 while a drive is nearly full, because clients need the space more.
    pub admitted_bytes: u64,
}

impl Store {
    pub async fn cache_limit(&self) -> Result<CacheLimit, StoreError> {
        let (bytes, health) =
            (self.metadata().settings().await?.get(&CACHE_BYTES), &self.objects().chunks.health);
        let topology = self.metadata().topology.last();
        let writable = topology.targets().filter(|target| health.writable(*target));
        let has_room =
            writable.filter_map(|target| health.health(target)).all(|report| report.has_headroom());
        Ok(CacheLimit { bytes, admitted_bytes: if has_room { bytes } else { 0 } })
    }

    /// Tells for each version whether this site has its data as safely as after an upload. One that is not checked by the
    /// deadline counts as missing.
    pub fn verify_versions(
        &self,
        versions: Vec<Option<VersionRecord>>,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<Vec<bool>, StoreError>> {
        let verify = move |version: Option<VersionRecord>| async move {
            match version {
                Some(version) => self.objects().has_write_quorum(version, deadline).await,
                None => Ok(false),
            }
        };
        Box::pin(stream::iter(versions).map(verify).buffered(VERIFIED_AT_ONCE).try_collect())
    }
}

//! The handler of the call that tells which sites have a file.

use bytes::Bytes;
use mucura_admin_api::calls::locations::{FileLocation, FileLocations, LocateFiles, UnreachableSite};
use mucura_metadata::Rejection;
use mucura_s3_wire::time::iso8601;
use mucura_store::{Copies, StoreError};
use tokio::time::Instant;

use crate::admin::error::AdminError;
use crate::admin::handler::{Handler, Route};
use crate::admin::sites::sites;
use crate::serve::Node;

pub(super) const ROUTES: &[Route] = &[Route::to::<LocateFiles>()];

impl Handler for LocateFiles {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<FileLocations, AdminError> {
        let fresh = node.store.fresh(deadline).await?;
        let Some(bucket) = fresh.bucket(&self.bucket).await? else {
            return Err(match fresh.site_with_bucket(self.bucket.clone()).await? {
                Some(site) => {
                    AdminError::not_found(format!("the bucket {} is only at the site {site}", self.bucket))
                }
                None => StoreError::from(Rejection::NoSuchBucket).into(),
            });
        };
        let mut unreachable = Vec::new();
        if let (Some(replication), Ok(sites)) = (&bucket.replication, sites(node)) {
            for (site, name, in_sync) in sites.unreachable().await? {
                let found = UnreachableSite { site: name, in_sync: in_sync.map(|time| iso8601(time.0)) };
                unreachable.extend(replication.includes(site).then_some(found));
            }
        }
        let page = fresh.locate(bucket, self.path, self.place.unwrap_or_default().into()).await?;
        let text = |key: &Bytes| String::from_utf8_lossy(key).into_owned();
        let describe = |(key, bytes, copies): (Bytes, u64, Copies)| {
            let Copies { stored_at, mut pending, paused_at, quota_full_at, damaged_at, is_arriving, .. } =
                copies;
            pending.extend(is_arriving.then(|| page.site.clone()));
            FileLocation { key: text(&key), bytes, stored_at, pending, paused_at, quota_full_at, damaged_at }
        };
        let place = page.last.as_ref().map(text);
        Ok(FileLocations { files: page.files.into_iter().map(describe).collect(), unreachable, place })
    }
}

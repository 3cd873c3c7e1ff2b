//! Reports what was lost with another site, or by a takeover.

use mucura_metadata::merge::Dot;
use mucura_metadata::{
    LossRecord, LostVersion, bucket_name, losses, lost_versions, remote_buckets, site_name, user,
};
use mucura_types::BucketId;
use tokio::task::JoinHandle;

use crate::error::SitesError;
use crate::sites::Sites;

/// A version that was removed because no site could send its data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LostObject {
    pub bucket: String,
    /// Where the next page begins, if this is the last object of a page.
    pub place: (BucketId, Dot),
    pub lost: LostVersion,
}

/// A bucket of a lost site, of which this site had no replica.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LostBucket {
    pub name: String,
    /// `None` for root, or a user who was deleted since.
    pub owner: Option<String>,
    pub site: String,
}

impl Sites {
    /// # Errors
    /// `Store`.
    pub async fn lost_buckets(&self) -> Result<Vec<LostBucket>, SitesError> {
        self.scan(|view| {
            let mut found = Vec::new();
            for bucket in remote_buckets::lost(view)? {
                let owner = user(view, bucket.owner)?.map(|owner| owner.name);
                found.push(LostBucket { name: bucket.name, owner, site: site_name(view, bucket.site)? });
            }
            Ok(found)
        })
        .await
    }

    /// The losses other than object versions, oldest first.
    ///
    /// # Errors
    /// `Store`.
    pub async fn losses(&self) -> Result<Vec<LossRecord>, SitesError> {
        self.scan(losses).await
    }

    /// Up to `max` lost versions after a place.
    ///
    /// # Errors
    /// `Store`.
    pub async fn lost_objects(
        &self,
        after: Option<(BucketId, Dot)>,
        max: usize,
    ) -> Result<Vec<LostObject>, SitesError> {
        self.scan(move |view| {
            let mut found = Vec::new();
            for (id, lost) in lost_versions(view, after, max)? {
                let bucket = bucket_name(view, id)?.unwrap_or_else(|| id.to_string());
                found.push(LostObject { bucket, place: (id, Dot::of(lost.order)), lost });
            }
            Ok(found)
        })
        .await
    }

    /// Starts to remove the versions whose data can no longer arrive. If that fails, the background job `trash` does it later.
    pub(crate) fn give_up_soon(&self) -> JoinHandle<()> {
        let store = self.inner().store.clone();
        tokio::spawn(async move {
            match store.give_up_lost_versions().await {
                Ok(0) => {}
                Ok(versions) => {
                    tracing::warn!(versions, "removed object versions whose data can no longer arrive")
                }
                Err(error) => tracing::info!(%error, "could not yet remove object versions without data"),
            }
        })
    }
}

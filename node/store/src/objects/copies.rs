//! Tells for each object of a listing which sites have it.

use bytes::Bytes;
use mucura_metadata::{
    BucketRecord, Replication, Scope, acknowledged, has_conflict, peers, stewards, version_at,
};
use mucura_types::{Order, SiteId};
use serde::Serialize;

use crate::body::remote::Location;
use crate::error::StoreError;
use crate::fresh::Fresh;

/// What this site knows about the copies of a version. Sites are given by their names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Copies {
    /// `None` if it was written at this site. Only that site knows which others have it.
    pub written_at: Option<String>,
    /// The other sites that do not have all of it yet.
    pub pending: Vec<String>,
    /// Those of them that have paused the bucket's replication after a mass deletion.
    pub paused_at: Vec<String>,
    /// Whether its bytes are still on their way to this site.
    pub is_arriving: bool,
    /// Whether another site wrote the key at the same time, and that version is kept too.
    pub has_conflict: bool,
}

impl Fresh {
    /// The copies of these current versions, in their order. `None` if no other site has the bucket.
    ///
    /// # Errors
    /// `Unavailable`, `Internal`.
    pub async fn copies(
        &self,
        bucket: &BucketRecord,
        versions: Vec<(Bytes, Order)>,
    ) -> Result<Option<Vec<Copies>>, StoreError> {
        let Some(replication) = bucket.replication.clone().filter(Replication::has_peers) else {
            return Ok(None);
        };
        let (own, bucket) = (self.store.config().site, bucket.id);
        let scan = self.store.metadata().scan(move |view| {
            let known = peers(view)?;
            let name =
                |site: SiteId| known.get(&site).map_or_else(|| site.to_string(), |peer| peer.name.clone());
            let mut reached = Vec::new();
            for site in replication.sites.into_iter().filter(|site| *site != own) {
                let confirmed = acknowledged(view, Scope::Bucket(bucket), site)?;
                let is_paused = stewards::is_paused_at(view, site, bucket)?;
                reached.push((site, confirmed.context.last(own).min(confirmed.whole), is_paused));
            }
            let mut all = Vec::with_capacity(versions.len());
            for (key, order) in versions {
                let mut copies =
                    Copies { has_conflict: has_conflict(view, bucket, &key, order)?, ..Copies::default() };
                if order.site == own {
                    let behind = reached.iter().filter(|(_, sequence, _)| *sequence < order.sequence);
                    copies.pending = behind.clone().map(|(site, ..)| name(*site)).collect();
                    copies.paused_at =
                        behind.filter(|(.., is_paused)| *is_paused).map(|(site, ..)| name(*site)).collect();
                } else {
                    copies.written_at = Some(name(order.site));
                    copies.is_arriving = version_at(view, bucket, &key, order)?
                        .is_some_and(|version| !Location::of(&version.body).is_held());
                }
                all.push(copies);
            }
            Ok(Some(all))
        });
        scan.await
    }
}

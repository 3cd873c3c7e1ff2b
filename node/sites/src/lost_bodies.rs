//! Finds out that no site has the bytes of a version: the one that made it was set back to an old state, or lost, before it had
//! sent them.

use mucura_mesh::CallError;
use mucura_metadata::keeping::keeping;
use mucura_metadata::{
    GiveUpBody, PeerRecord, Replication, VersionPlace, View, bucket_by_id, is_searching, lost_sites,
};
use mucura_types::{BucketId, NodeId, SiteId};
use tokio::time::Instant;

use crate::error::SitesError;
use crate::fetch::in_turn;
use crate::protocol::{AskVersion, LACKS_BODY, decode, encode};
use crate::share::ANSWER;
use crate::sites::Sites;

impl Sites {
    /// Ends the wait for the bytes of a version, if each of the other sites with the bucket waits for them, too. Bytes only go
    /// from a site with their version, so nobody can have got them since that site was asked.
    pub(crate) async fn give_up(
        &self,
        bucket: BucketId,
        version: VersionPlace,
        others: &[(SiteId, PeerRecord)],
    ) -> Result<(), SitesError> {
        let (own, maker) = (self.inner().site, version.order.site);
        let asked: Vec<SiteId> = others.iter().map(|(site, _)| *site).collect();
        let known = asked.clone();
        let read = move |view: &dyn View| {
            let replication = bucket_by_id(view, bucket)?.and_then(|bucket| bucket.replication);
            let Some(Replication { sites, home, .. }) = replication else { return Ok(false) };
            let decider = keeping(view, bucket)?.map_or(home, |it| it.keeper);
            // Only the keeper or else the home removes a version. What a lost site may still have is noted by each site for itself.
            let may_decide = decider == own || !sites.contains(&maker) || !lost_sites(view)?.is_empty();
            // A rebuilt site may still find the bytes on its drives.
            Ok(may_decide
                && !is_searching(view)?
                && sites.iter().all(|site| *site == own || known.contains(site)))
        };
        let mut is_lost = self.read(read).await?;
        for (site, peer) in others {
            is_lost = is_lost && self.lacks_body(*site, peer, (bucket, &version)).await?;
        }
        if !is_lost {
            return Err(SitesError::Unreachable(CallError::Unreachable {
                reason: "no site has it".to_owned(),
            }));
        }
        let key = String::from_utf8_lossy(&version.key).into_owned();
        tracing::warn!(%bucket, key, version = %version.order, "no site has the data of an object any more");
        self.propose(GiveUpBody { bucket, version, asked }).await
    }

    async fn lacks_body(
        &self,
        site: SiteId,
        peer: &PeerRecord,
        (bucket, VersionPlace { key, order }): (BucketId, &VersionPlace),
    ) -> Result<bool, SitesError> {
        let request = encode(&AskVersion { bucket, key: key.clone(), order: *order });
        let mut last = CallError::Unreachable { reason: "the site advertises no node".to_owned() };
        for node in in_turn(peer, *order).map(|node| NodeId::at_site(site, node)) {
            match self.mesh().call(node, LACKS_BODY, request.clone(), Instant::now() + ANSWER).await {
                Ok(answer) => {
                    let lacks_body = decode(&answer)?;
                    // A site that has started from old metadata may have the only copy on its own drives, and may not
                    // know that the bucket has a keeper.
                    if lacks_body {
                        self.check_for_rollback(site, node).await?;
                    }
                    return Ok(lacks_body);
                }
                Err(error) => last = error,
            }
        }
        Err(SitesError::Unreachable(last))
    }
}

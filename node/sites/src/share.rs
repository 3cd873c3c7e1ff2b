//! Shares buckets with other sites, and ends that without a loss.

use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use mucura_metadata as metadata;
use mucura_metadata::{
    BucketChange, ChangeBucket, Completion, PeerRecord, REPLICATION_DOCUMENT_BYTES_MAX, RecallVersions,
    Rejection, Replication, ReplicationDocument, SetReplicationDocument, WritingSites, bucket_by_id,
    format_version, is_handed_over, last_directory_change, peers, recallable_versions,
};
use mucura_store::StoreError;
use mucura_types::{BucketId, NodeId, SiteId};
use tokio::time::{Instant, sleep};

use crate::error::SitesError;
use crate::protocol::{AskHandedOver, HANDED_OVER, decode, encode};
use crate::sites::{PROPOSE, Sites, find};

/// How long other sites may take to hand over what was written there, before the operator is told to come back.
const HAND_OVER: Duration = Duration::from_secs(20);
pub(crate) const ANSWER: Duration = Duration::from_secs(5);
/// How many keys another site may empty within ten minutes, if the operator says nothing.
const DELETIONS_MAX: u64 = 10_000;
/// The background job that gives up lost versions may remove them again while they are put back.
const RECALL_ATTEMPTS: usize = 5;
/// The pause between two questions.
pub(crate) const REST: Duration = Duration::from_millis(200);

/// How an operator wants a bucket to be shared.
#[derive(Clone, Debug)]
pub struct Sharing {
    pub bucket: String,
    /// The names or numbers of all other sites that are to have the bucket. If it is empty and another setting is
    /// given, the bucket keeps its sites.
    pub to: Vec<String>,
    /// Whether clients write at all of them. None: as before; at all, if the bucket was not shared.
    pub writes_anywhere: Option<bool>,
    /// Whether changes may be lost that a site made which is to write no more, and that are not here.
    pub loses_changes: bool,
    /// How many keys another site may empty within ten minutes before an operator is asked. None: as before.
    pub deletions_max: Option<u64>,
    /// The replication configuration in which a client asks for this, to be read back as it is.
    pub document: Option<Bytes>,
}

/// How a bucket is shared.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shared {
    /// The names of the other sites that have the bucket.
    pub to: Vec<String>,
    pub writes_anywhere: bool,
    /// The names of the sites that no longer get the bucket. They keep a detached copy.
    pub detached: Vec<String>,
}

impl Sites {
    /// Has other sites share a bucket. Those that are left out keep a detached copy. Where clients may write no
    /// more, all that they wrote is brought here first; until then they can write at this site alone.
    ///
    /// # Errors
    /// `NoSuchSite`; `NotHandedOver`; `Store`: there is no such bucket, or it belongs to another site.
    pub fn share(&self, wanted: Sharing) -> BoxFuture<'_, Result<Shared, SitesError>> {
        Box::pin(async move {
            let sites = self.clone();
            self.finish(Box::pin(async move { sites.share_now(&wanted).await })).await
        })
    }

    /// Carries out a task to its end, also if who asked for it goes away: a bucket must not be left half-way.
    pub(crate) async fn finish<T: Send + 'static>(
        &self,
        task: BoxFuture<'static, Result<T, SitesError>>,
    ) -> Result<T, SitesError> {
        tokio::spawn(task).await.map_err(|_| SitesError::Malformed)?
    }

    async fn share_now(&self, wanted: &Sharing) -> Result<Shared, SitesError> {
        let name = wanted.bucket.clone();
        let (known, record) =
            self.read(move |view| Ok((peers(view)?, metadata::bucket(view, &name)?))).await?;
        let record = record.ok_or(StoreError::Rejected(Rejection::NoSuchBucket))?;
        let home = self.inner().site;
        let had = record.replication.as_ref().map(|before| before.sites.clone()).unwrap_or_default();
        let mut sites = vec![home];
        for wanted in &wanted.to {
            sites.push(find(&known, wanted)?.0);
        }
        if wanted.to.is_empty() && (wanted.writes_anywhere.is_some() || wanted.deletions_max.is_some()) {
            sites.extend(&had);
        }
        // The answer names the sites in the order in which they were given.
        let names = |sites: &[SiteId]| -> Vec<String> {
            sites.iter().filter_map(|site| known.get(site)).map(|peer| peer.name.clone()).collect()
        };
        let to = names(&sites);
        let detached = names(&had.iter().copied().filter(|site| !sites.contains(site)).collect::<Vec<_>>());
        sites.sort_unstable();
        sites.dedup();
        let before = record.replication.filter(|before| before.has_peers() && before.home == home);
        let before = before.map(|before| Replication { writes: before.writes.without_move(), ..before });
        let deletions_max = wanted
            .deletions_max
            .or(before.as_ref().map(|before| before.deletions_max))
            .unwrap_or(DELETIONS_MAX);
        // As before, also if a change of the sites has begun and was not finished.
        let could = before.as_ref().is_none_or(|before| {
            matches!(before.writes, WritingSites::Any | WritingSites::Returning { writes_anywhere: true })
        });
        let writes_anywhere = wanted.writes_anywhere.unwrap_or(could);
        if let Some(before) = before
            && before.writes != WritingSites::Home
            && !wanted.loses_changes
        {
            let ends = |site: &SiteId| *site != home && !(writes_anywhere && sites.contains(site));
            let ending: Vec<SiteId> = before.sites.iter().copied().filter(ends).collect();
            if !ending.is_empty() {
                self.collect_writes(record.id, before, could, &ending).await?;
            }
        }
        let writes = if writes_anywhere { WritingSites::Any } else { WritingSites::Home };
        let text = wanted.document.clone().filter(|text| text.len() <= REPLICATION_DOCUMENT_BYTES_MAX);
        let document = text.map(|text| ReplicationDocument { sites: sites.clone(), text });
        let is_document_outdated = wanted.document.is_some() || sites != had;
        self.change_sites(record.id, Replication { sites, home, epoch: 0, writes, deletions_max }).await?;
        if is_document_outdated && self.read(format_version).await? >= 2 {
            self.propose(SetReplicationDocument { bucket: record.id, document }).await?;
        }
        if !detached.is_empty() {
            self.give_up_soon();
        }
        Ok(Shared { to, writes_anywhere, detached })
    }

    /// Stops the writes at other sites, and waits until those of the sites `ending` have arrived. If they do not,
    /// the other sites take writes again, provided that they `could` before.
    async fn collect_writes(
        &self,
        bucket: BucketId,
        before: Replication,
        could: bool,
        ending: &[SiteId],
    ) -> Result<(), SitesError> {
        let during = Replication { writes: WritingSites::Returning { writes_anywhere: could }, ..before };
        self.change_sharing(bucket, during.clone()).await?;
        let collected = self.wait_for_changes(bucket, ending).await;
        if collected.is_err() && could {
            let now = self.read(move |view| bucket_by_id(view, bucket)).await?;
            // Another request may have changed the replication in the meantime.
            if now.and_then(|now| now.replication).as_ref() == Some(&during) {
                self.change_sharing(bucket, Replication { writes: WritingSites::Any, ..during }).await?;
            }
        }
        collected
    }

    /// Sets the sites of a bucket, after putting back the lost versions that they may have the data of.
    async fn change_sites(&self, bucket: BucketId, new: Replication) -> Result<(), SitesError> {
        for _ in 0..RECALL_ATTEMPTS {
            match self.change_sharing(bucket, new.clone()).await {
                Err(SitesError::Store(StoreError::Rejected(Rejection::OutOfTurn))) => {}
                done => return done,
            }
            for &site in &new.sites {
                if !self.scan(move |view| recallable_versions(view, bucket, site, 1)).await?.is_empty() {
                    let (store, recall) = (&self.inner().store, RecallVersions { bucket, site });
                    while store.about_sites(recall.clone(), Instant::now() + PROPOSE).await?
                        == Completion::More
                    {}
                }
            }
        }
        Err(SitesError::Recovering)
    }

    pub(crate) async fn change_sharing(&self, bucket: BucketId, new: Replication) -> Result<(), SitesError> {
        let change = BucketChange::Replication(new);
        self.propose(ChangeBucket { bucket, change }).await
    }

    /// Waits until all sites have what these wrote to a bucket that takes no more writes there.
    pub(crate) async fn wait_for_changes(&self, bucket: BucketId, of: &[SiteId]) -> Result<(), SitesError> {
        let deadline = Instant::now() + HAND_OVER;
        for site in of {
            let mut turn = 0;
            while !self.is_handed_over(bucket, *site, turn).await {
                if Instant::now() >= deadline {
                    let name = self.read(peers).await?.remove(site).map(|peer| peer.name);
                    return Err(SitesError::NotHandedOver { site: name.unwrap_or_else(|| site.to_string()) });
                }
                turn += 1;
                sleep(REST).await;
            }
        }
        Ok(())
    }

    /// Whether all sites have what was written at one. Of another site a node is asked. If it does not answer, it has not said
    /// so.
    async fn is_handed_over(&self, bucket: BucketId, site: SiteId, turn: usize) -> bool {
        let own = self.inner().site;
        let read = self.read(move |view| {
            let replication = bucket_by_id(view, bucket)?.and_then(|bucket| bucket.replication);
            // This node may lag behind what was committed.
            let is_known = replication.is_some_and(|now| {
                matches!(now.writes, WritingSites::Returning { .. } | WritingSites::Moving { .. })
            });
            let is_handed_over = site == own && is_known && is_handed_over(view, bucket, 0)?;
            let change = is_known.then_some(last_directory_change(view)?);
            Ok((is_handed_over, change, peers(view)?.remove(&site)))
        });
        let (change, nodes) = match read.await {
            Ok((true, ..)) => return true,
            Ok((_, Some(change), Some(PeerRecord { nodes, .. }))) => (change, nodes),
            _ => return false,
        };
        let Some((node, _)) = nodes.get(turn % nodes.len().max(1)) else { return false };
        let request = encode(&AskHandedOver { bucket, change });
        let (node, deadline) = (NodeId::at_site(site, *node), Instant::now() + ANSWER);
        let answer = self.mesh().call(node, HANDED_OVER, request, deadline).await;
        answer.is_ok_and(|answer| decode(&answer).unwrap_or(false))
    }
}

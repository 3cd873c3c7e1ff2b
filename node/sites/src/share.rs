//! Shares buckets with other sites, and ends that without a loss.

use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use mucura_metadata as metadata;
use mucura_metadata::keeping::{
    KeepingChange, KeepingRefusal, SiteChoice, agreed_sites, is_complete_at_keeper, keeping, site_choice,
};
use mucura_metadata::stewards::statement_of;
use mucura_metadata::{
    BucketChange, ChangeBucket, ChangeKeeping, ChooseSites, Command, Completion, PeerRecord,
    REPLICATION_DOCUMENT_BYTES_MAX, RecallVersions, Rejection, Replication, ReplicationDocument,
    SetReplicationDocument, View, WritingSites, bucket_by_id, format_version, is_handed_over,
    last_directory_change, peers, recallable_versions, site_name,
};
use mucura_store::{OwnersSharing, StoreError};
use mucura_types::{BucketId, NodeId, SiteId};
use tokio::time::{Instant, sleep};

use crate::error::SitesError;
use crate::protocol::{AskHandedOver, HANDED_OVER, decode, encode};
use crate::sites::{PROPOSE, Sites, find};

/// How long other sites may take to hand over what was written there, before the operator is told to come back.
const HAND_OVER: Duration = Duration::from_secs(20);
pub(crate) const ANSWER: Duration = Duration::from_secs(5);
/// How many keys another site may empty within ten minutes, if the operator says nothing.
pub(crate) const DELETIONS_MAX: u64 = 10_000;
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
    /// The prefixes that the sites `to` are to keep, in place of the present marks; `None` for the whole bucket.
    pub prefixes: Option<Vec<Bytes>>,
}

impl Sharing {
    /// Gives the whole bucket to these sites, and changes no other setting.
    pub fn to(bucket: String, to: Vec<String>) -> Self {
        Self {
            bucket,
            to,
            writes_anywhere: None,
            loses_changes: false,
            deletions_max: None,
            document: None,
            prefixes: None,
        }
    }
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

fn refused(refusal: KeepingRefusal) -> SitesError {
    StoreError::from(Rejection::Keeping(refusal)).into()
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
        let (name, home) = (wanted.bucket.clone(), self.inner().site);
        let (known, agreed, record) = self
            .read(move |view| Ok((peers(view)?, agreed_sites(view, home)?, metadata::bucket(view, &name)?)))
            .await?;
        let record = record.ok_or(StoreError::Rejected(Rejection::NoSuchBucket))?;
        // The names of the sites and their agreement are those that the home site knows, so the request goes there first.
        if let Some(other) = record.replication.as_ref().filter(|it| it.home != home) {
            let (other, is_detached) = (other.home, other.is_detached());
            let home = self.read(move |view| site_name(view, other)).await?;
            let refusal =
                if is_detached { Rejection::Detached } else { Rejection::ManagedElsewhere { home } };
            return Err(StoreError::from(refusal).into());
        }
        if wanted.prefixes.is_some() && agreed.is_empty() {
            return Err(refused(KeepingRefusal::NoAgreement));
        }
        let had = record.replication.as_ref().map(|before| before.sites.clone()).unwrap_or_default();
        let mut sites = vec![home];
        for wanted in &wanted.to {
            sites.push(find(&known, wanted)?.0);
        }
        if let Some(site) = sites[1..].iter().find(|site| wanted.prefixes.is_some() && !agreed.contains(site))
        {
            let site = known.get(site).map(|peer| peer.name.clone()).unwrap_or_default();
            return Err(refused(KeepingRefusal::NotAgreed { site }));
        }
        let keeps_sites =
            wanted.to.is_empty() && (wanted.writes_anywhere.is_some() || wanted.deletions_max.is_some());
        if keeps_sites {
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
        let before = record.replication.filter(|before| before.has_peers());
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
        if before.is_some() && !detached.is_empty() && !wanted.loses_changes {
            self.wait_for_keeper(record.id, &sites).await?;
        }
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
        let is_document_outdated = wanted.document.is_some() || wanted.prefixes.is_some() || sites != had;
        let (bucket, has_all_agreed) = (record.id, agreed.iter().all(|site| sites.contains(site)));
        let choose = |choice| self.propose(ChooseSites { bucket, choice, by_operator: false });
        if !keeps_sites && !has_all_agreed {
            // This comes first, or the background job would add the other sites again.
            choose(SiteChoice::Listed).await?;
        }
        let added = Vec::from_iter(sites.iter().copied().filter(|site| *site != home && !had.contains(site)));
        if !added.is_empty() {
            self.set_marks(bucket, wanted).await?;
            self.wait_for_formats(bucket, added).await?;
        }
        let change = BucketChange::Replication(Replication {
            sites: sites.clone(),
            home,
            epoch: 0,
            writes,
            deletions_max,
        });
        self.change_sites(bucket, sites, ChangeBucket { bucket, change }.into()).await?;
        // Also after the change, because the background job may have given the bucket a keeper meanwhile.
        self.set_marks(bucket, wanted).await?;
        if !keeps_sites && has_all_agreed && !agreed.is_empty() {
            choose(SiteChoice::Automatic).await?;
        }
        if is_document_outdated && self.read(format_version).await? >= 2 {
            self.propose(SetReplicationDocument { bucket: record.id, document }).await?;
        }
        if !detached.is_empty() {
            self.give_up_soon();
        }
        Ok(Shared { to, writes_anywhere, detached })
    }

    async fn set_marks(&self, bucket: BucketId, wanted: &Sharing) -> Result<(), SitesError> {
        let change = match &wanted.prefixes {
            _ if wanted.to.is_empty() => return Ok(()),
            Some(prefixes) => KeepingChange::Only(prefixes.clone()),
            None => {
                self.inner().consensus.linearize(ANSWER).await?;
                if self.read(move |view| keeping(view, bucket)).await?.is_none() {
                    return Ok(());
                }
                KeepingChange::Mark { prefix: Bytes::new(), is_kept: true }
            }
        };
        self.propose(ChangeKeeping { bucket, change }).await
    }

    /// A site that was linked just now has not yet shown that it knows keepers. One that never does is refused afterwards.
    async fn wait_for_formats(&self, bucket: BucketId, sites: Vec<SiteId>) -> Result<(), SitesError> {
        let deadline = Instant::now() + HAND_OVER;
        for site in sites {
            let is_unknown = move |view: &dyn View| {
                Ok(keeping(view, bucket)?.is_some() && statement_of(view, site)?.is_none())
            };
            while Instant::now() < deadline && self.read(is_unknown).await? {
                sleep(REST).await;
            }
        }
        Ok(())
    }

    /// Waits until the keeper has all data, because the sites that leave may have the only copy of some.
    async fn wait_for_keeper(&self, bucket: BucketId, staying: &[SiteId]) -> Result<(), SitesError> {
        let (own, deadline) = (self.inner().site, Instant::now() + HAND_OVER);
        self.inner().consensus.linearize(ANSWER).await?;
        let Some(keeper) = self.read(move |view| keeping(view, bucket)).await?.map(|it| it.keeper) else {
            return Ok(());
        };
        let site = self.read(move |view| site_name(view, keeper)).await?;
        if !staying.contains(&keeper) {
            return Err(refused(KeepingRefusal::KeeperLeaves { site }));
        }
        while !self.read(move |view| is_complete_at_keeper(view, own, bucket)).await? {
            if Instant::now() >= deadline {
                return Err(SitesError::KeeperLacksData { site });
            }
            sleep(REST).await;
        }
        Ok(())
    }

    /// What the owner's replication configuration asks for. With one space, a bucket without one has its names at all sites.
    pub(crate) async fn share_for_owner(&self, wanted: OwnersSharing) -> Result<Shared, SitesError> {
        let (OwnersSharing { bucket, mut sites, mut prefixes, document }, own) = (wanted, self.inner().site);
        if sites.is_empty() {
            let name = bucket.clone();
            let agreed = self.read(move |view| match metadata::bucket(view, &name)? {
                Some(it)
                    if it.owner.site() != SiteId(0)
                        && site_choice(view, own, it.id)? != SiteChoice::Restricted =>
                {
                    agreed_sites(view, own)
                }
                _ => Ok(Vec::new()),
            });
            sites.extend(agreed.await?.iter().map(SiteId::to_string));
            prefixes = (!sites.is_empty()).then(Vec::new);
        }
        self.share(Sharing { document, prefixes, ..Sharing::to(bucket, sites) }).await
    }

    /// Has a bucket accept writes at all its sites, or only here once every site has all changes.
    pub(crate) async fn set_writes_now(&self, bucket: BucketId, is_anywhere: bool) -> Result<(), SitesError> {
        self.inner().consensus.linearize(ANSWER).await?;
        let record = self.read(move |view| bucket_by_id(view, bucket)).await?;
        let Some(before) = record.and_then(|record| record.replication) else { return Ok(()) };
        if !is_anywhere {
            self.collect_writes(bucket, before.clone(), true, &before.sites).await?;
        }
        let writes = if is_anywhere { WritingSites::Any } else { WritingSites::Home };
        self.change_sharing(bucket, Replication { writes, ..before }).await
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

    /// Executes a command that gives a bucket these sites, after putting back the lost versions that they may have the data of.
    pub(crate) async fn change_sites(
        &self,
        bucket: BucketId,
        sites: Vec<SiteId>,
        command: Command,
    ) -> Result<(), SitesError> {
        for _ in 0..RECALL_ATTEMPTS {
            match self.inner().store.about_sites(command.clone(), Instant::now() + PROPOSE).await {
                Err(StoreError::Rejected(Rejection::OutOfTurn)) => {}
                done => return Ok(done.map(drop)?),
            }
            for &site in &sites {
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

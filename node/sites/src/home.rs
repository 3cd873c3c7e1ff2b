//! Moves the homes of buckets to another site: in order, or because the old one is gone.

use std::time::Duration;

use futures_util::future::{BoxFuture, join_all};
use mucura_mesh::CallError;
use mucura_metadata as metadata;
use mucura_metadata::{
    BucketRecord, ClosePeer, Completion, LinkEnd, NoteHomeMove, PeerRecord, Rejection, Replication, Scope,
    TakeOver, WritingSites, acknowledged, bucket_by_id, exchange, format_version, last_directory_change,
    peers, shared_with, stewards,
};
use mucura_store::StoreError;
use mucura_types::{BucketId, NodeId, SiteId, Timestamp};
use tokio::time::{Instant, sleep, timeout};

use crate::error::SitesError;
use crate::protocol::{AskHandedOver, HANDED_OVER, encode};
use crate::share::{ANSWER, REST};
use crate::sites::{PROPOSE, Sites, find};

/// How long `site lost` waits until the versions without data are removed.
const GIVE_UP_WAIT: Duration = Duration::from_secs(10);
/// How long the new home site of a bucket may take to confirm a move.
const CONFIRMATION_WAIT: Duration = Duration::from_secs(10);

/// A site whose buckets have their home here by now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TakenOver {
    pub site: SiteId,
    pub name: String,
    pub buckets: usize,
    /// The name of the site that manages its users and groups now.
    pub steward: String,
    /// When both sites last had all changes of each other; none: never.
    pub in_step: Option<Timestamp>,
}

impl Sites {
    /// Makes this site the home of all buckets that it has of another one, and the steward of that site's accounts. If
    /// `is_lost`, the link ends.
    ///
    /// # Errors
    /// `NoSuchSite`; `StillThere`: the other site is connected, and `is_forced` is not set; `Store`.
    pub fn take_over<'a>(
        &'a self,
        wanted: &'a str,
        is_lost: bool,
        is_forced: bool,
    ) -> BoxFuture<'a, Result<TakenOver, SitesError>> {
        Box::pin(async move {
            let known = self.read(peers).await?;
            let (site, peer) = find(&known, wanted)?;
            let name = peer.name.clone();
            let is_there = self.answers(site, peer).await;
            if is_there && !is_forced {
                return Err(SitesError::StillThere { site: name });
            }
            let buckets = self.read(move |view| {
                let mut count = 0;
                for (bucket, _) in shared_with(view, site)? {
                    let replication = bucket_by_id(view, bucket)?.and_then(|bucket| bucket.replication);
                    count += usize::from(replication.is_some_and(|replication| replication.home == site));
                }
                Ok(count)
            });
            let buckets = buckets.await?;
            let in_step = self.read(move |view| exchange(view, site)).await?.in_step;
            let in_step = Some(in_step).filter(|at| *at != Timestamp::default());
            let store = &self.inner().store;
            while store.about_sites(TakeOver { site }, Instant::now() + PROPOSE).await? == Completion::More {}
            if is_lost {
                self.propose(ClosePeer { site, end: LinkEnd::Lost }).await?;
                // With very many versions in flight, the answer does not wait for all of them.
                timeout(GIVE_UP_WAIT, self.give_up_soon()).await.ok();
            }
            tracing::info!(%site, name, buckets, is_lost, "took over the buckets of another site");
            let own = self.inner().site;
            self.inner().consensus.linearize(ANSWER).await?;
            let steward = self
                .read(move |view| metadata::site_name(view, stewards::managing_site(view, own, site)?))
                .await?;
            Ok(TakenOver { site, name, buckets, steward, in_step })
        })
    }

    /// Whether any node of another site answers.
    pub(crate) async fn answers(&self, site: SiteId, peer: &PeerRecord) -> bool {
        self.ping(site, peer).await.iter().any(|answer| matches!(answer, Ok(_) | Err(CallError::Refused(_))))
    }

    /// Asks each known node of another site a question that changes nothing.
    pub(crate) async fn ping(&self, site: SiteId, peer: &PeerRecord) -> Vec<Result<bytes::Bytes, CallError>> {
        let request = encode(&AskHandedOver { bucket: BucketId(0), change: 0 });
        let deadline = Instant::now() + ANSWER;
        let ask = |(node, _): &(NodeId, String)| {
            self.mesh().call(NodeId::at_site(site, *node), HANDED_OVER, request.clone(), deadline)
        };
        join_all(peer.nodes.iter().map(ask)).await
    }

    /// Makes another site the home of a bucket, once it has everything that was written at this one. Until then clients of this
    /// site cannot write to the bucket. Gives the name of the other site.
    ///
    /// # Errors
    /// `NoSuchSite`; `NotHandedOver`: something did not come in time, and all is as before; `NotConfirmed`; `Store`.
    pub fn move_home(&self, bucket: String, wanted: String) -> BoxFuture<'_, Result<String, SitesError>> {
        Box::pin(async move {
            let sites = self.clone();
            self.finish(Box::pin(async move { sites.move_home_now(&bucket, &wanted).await })).await
        })
    }

    async fn move_home_now(&self, bucket: &str, wanted: &str) -> Result<String, SitesError> {
        let name = bucket.to_owned();
        let (known, record) =
            self.read(move |view| Ok((peers(view)?, metadata::bucket(view, &name)?))).await?;
        let record = record.ok_or(StoreError::Rejected(Rejection::NoSuchBucket))?;
        let (own, names) = (self.inner().site, self.names().await?);
        if names.get(&own).is_some_and(|name| name == wanted) || own.to_string() == wanted {
            let home = record.replication.map_or(own, |replication| replication.home);
            let name = names.get(&home).cloned().unwrap_or_else(|| home.to_string());
            return match home == own {
                true => Ok(name),
                false => Err(SitesError::AskHome { site: wanted.to_owned(), home: name }),
            };
        }
        let (home, peer) = find(&known, wanted)?;
        let before = record.replication.as_ref().filter(|before| before.includes(home));
        let before = before.ok_or(StoreError::Rejected(Rejection::NotShared))?;
        if before.home == home {
            // Whoever asked did not get the answer.
            return self.wait_for_confirmation(home, &peer.name).await;
        }
        let usual = NoteHomeMove { bucket: record.id, to: home, is_temporary: false };
        if self.read(format_version).await? >= stewards::FORMAT_VERSION {
            self.propose(usual).await?;
        }
        self.move_homes(&[record], home).await?.into_iter().try_for_each(|moved| moved)?;
        self.wait_for_confirmation(home, &peer.name).await
    }

    /// Moves the homes of replicated buckets together, or goes on with moves that were interrupted. Returns for each whether
    /// its changes reached all its sites in time. If not, it is as it was before.
    pub(crate) async fn move_homes(
        &self,
        buckets: &[BucketRecord],
        home: SiteId,
    ) -> Result<Vec<Result<(), SitesError>>, SitesError> {
        let settled = |bucket: &BucketRecord| {
            let before = bucket.replication.clone()?;
            Some((bucket.id, Replication { writes: before.writes.without_move(), ..before }))
        };
        let buckets: Vec<(BucketId, Replication)> = buckets.iter().filter_map(settled).collect();
        let stopped = join_all(buckets.iter().map(|(id, before)| {
            let writes = WritingSites::Moving { writes_anywhere: before.writes == WritingSites::Any };
            self.change_sharing(*id, Replication { writes, ..before.clone() })
        }));
        let stopped = stopped.await;
        // The results are applied together, because each of them is a change of the directory that the others would wait for.
        let arrived = join_all(buckets.iter().zip(stopped).map(|((id, before), stopped)| async move {
            stopped?;
            // Other sites that take writes go on meanwhile: no home knows all of these when it decides.
            let of = if before.writes == WritingSites::Any { &[before.home][..] } else { &before.sites };
            Ok::<_, SitesError>(self.wait_for_changes(*id, of).await)
        }));
        let ended = join_all(buckets.iter().zip(arrived.await).map(|((id, before), arrived)| async move {
            let arrived = arrived?;
            let after = match before.writes {
                _ if arrived.is_err() => before.clone(),
                WritingSites::Returning { writes_anywhere: false } => {
                    Replication { home, writes: WritingSites::Home, ..before.clone() }
                }
                _ => Replication { home, ..before.clone() },
            };
            self.change_sharing(*id, after).await.map(|()| arrived)
        }));
        ended.await.into_iter().collect()
    }

    /// Waits until the new home site has applied this site's directory as it is now. Returns that site's name.
    pub(crate) async fn wait_for_confirmation(&self, home: SiteId, name: &str) -> Result<String, SitesError> {
        // This node may lag behind what was committed.
        self.inner().consensus.linearize(ANSWER).await?;
        let change = self.read(last_directory_change).await?;
        if !self.wait_until_received(home, change, Instant::now() + CONFIRMATION_WAIT).await? {
            return Err(SitesError::NotConfirmed { site: name.to_owned() });
        }
        Ok(name.to_owned())
    }

    /// Whether `peer` has applied this site's directory up to the number `change` before the deadline.
    pub(crate) async fn wait_until_received(
        &self,
        peer: SiteId,
        change: u64,
        deadline: Instant,
    ) -> Result<bool, SitesError> {
        let own = self.inner().site;
        while self.read(move |view| acknowledged(view, Scope::Directory, peer)).await?.context.last(own)
            < change
        {
            if Instant::now() >= deadline {
                return Ok(false);
            }
            sleep(REST).await;
        }
        Ok(true)
    }
}

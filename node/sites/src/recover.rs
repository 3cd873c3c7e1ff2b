//! Gets back from other sites what this one has lost, because its disks were set back to an old state.

use std::time::Duration;

use futures_util::future::BoxFuture;
use mucura_metadata::{
    DirectoryRange, EndRecovery, NoteReturned, NoteSetBack, Replication, Scope, TakeBack, View, bucket_by_id,
    buckets_from, directory_of, followed_directory, last_start, lost_sites, peers, recovery, scope,
    site_clock, was_set_back,
};
use mucura_types::{NodeId, SiteId, Timestamp};
use tokio::time::Instant;

use crate::error::SitesError;
use crate::protocol::{
    AskDirectory, AskOwnDirectory, DIRECTORY, DirectoryNews, OWN_DIRECTORY, OwnDirectory, ROOM_MAX, decode,
    encode,
};
use crate::share::ANSWER;
use crate::sites::Sites;

/// A site with several peers tells them nothing for so long after it has started. Meanwhile each of them asks, by which the site
/// learns whether it was set back: one that has heard less than the others would else take what it missed for removed.
const LISTEN: Duration = Duration::from_secs(15);

/// What a site has not got back yet since it was set back to an old state.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Recovery {
    /// The names of the sites from which users, access keys and settings are still to be taken back.
    pub sites: Vec<String>,
    /// The names of the buckets that are still compared with other sites.
    pub buckets: Vec<String>,
}

impl Sites {
    /// Refuses to tell other sites anything while this one may lack what they have heard of it. `seen` are the last changes of
    /// this site that the caller knows.
    pub(crate) async fn check_whole(&self, seen: Vec<u64>) -> Result<(), SitesError> {
        let newest = seen.iter().copied().max().unwrap_or(0);
        if self.read(|view| Ok(site_clock(view)?.sequence)).await? < newest {
            // Another node of this site has told more than this one knows.
            self.inner().consensus.linearize(ANSWER).await?;
        }
        let now = self.now();
        let read = move |view: &dyn View| {
            let mut unknown = None;
            for change in seen {
                unknown = unknown.or(was_set_back(view, change)?.then_some(change));
            }
            // The clock may have been ahead at the start, and right since.
            let is_recent = |at: Timestamp| u128::from(now.0.abs_diff(at.0)) < LISTEN.as_millis();
            let listens = peers(view)?.len() > 1 && last_start(view)?.is_some_and(is_recent);
            Ok((unknown, listens || !recovery(view)?.pending.is_empty()))
        };
        match self.read(read).await? {
            (Some(seen), _) => {
                self.propose(NoteSetBack { seen }).await?;
                tracing::warn!(
                    seen,
                    "this site was rolled back to an earlier state, and is recovering from other sites"
                );
                Err(SitesError::Recovering)
            }
            (None, true) => Err(SitesError::Recovering),
            (None, false) => Ok(()),
        }
    }

    /// Fails if `peer` has heard of a change that this site lacks, and then starts the recovery. It also fails until this site has
    /// the peer's directory, because only that tells a rolled-back site which buckets have a keeper.
    pub(crate) async fn check_for_rollback(&self, peer: SiteId, node: NodeId) -> Result<(), SitesError> {
        let followed = self.read(move |view| followed_directory(view, peer)).await?;
        let request = encode(&AskDirectory { followed, wait_ms: 0, room: ROOM_MAX });
        let response = self.mesh().call(node, DIRECTORY, request, Instant::now() + 4 * ANSWER).await;
        let news: DirectoryNews = decode(&response.map_err(SitesError::Unreachable)?)?;
        self.check_whole(news.acknowledged.into_iter().collect()).await?;
        let has_all = news.changes.items.is_empty() && news.changes.range.is_none();
        if has_all { Ok(()) } else { Err(SitesError::DirectoryPending) }
    }

    /// Takes back what another site knows of this one's users, access keys and buckets, if that is needed.
    pub(crate) async fn take_back(&self, from: SiteId, node: NodeId) -> Result<(), SitesError> {
        let mut start = None;
        while self.read(move |view| Ok(recovery(view)?.pending.contains(&from))).await? {
            let request = encode(&AskOwnDirectory { start: start.clone(), room: ROOM_MAX / 2 });
            let answer = self.mesh().call(node, OWN_DIRECTORY, request, Instant::now() + 4 * ANSWER).await;
            let OwnDirectory { through, mut items, end } = decode(&answer.map_err(SitesError::Unreachable)?)?;
            self.inner().store.seal_secrets(&mut items)?;
            let range = DirectoryRange { start, end: end.clone() };
            self.propose(TakeBack { from, through, items, range }).await?;
            start = end;
        }
        Ok(())
    }

    /// What this site knows of the directory of another one, for that site.
    pub(crate) async fn own_directory(
        &self,
        of: SiteId,
        request: AskOwnDirectory,
    ) -> Result<OwnDirectory, SitesError> {
        // An old copy would bring back access keys that were disabled since.
        self.inner().consensus.linearize(ANSWER).await?;
        let room = usize::try_from(request.room.min(ROOM_MAX)).unwrap_or(0);
        let read = move |view: &dyn View| {
            let followed = followed_directory(view, of)?.filter(|followed| followed.next.is_none());
            let (items, end) = directory_of(view, of, request.start.as_ref(), room)?;
            let through = match lost_sites(view)?.contains_key(&of) {
                // This site has managed the other one's users since, so that its copy is the latest.
                true => u64::MAX,
                false => followed.map_or(0, |followed| followed.through),
            };
            Ok(OwnDirectory { through, items, end })
        };
        let mut answer = self.read(read).await?;
        self.inner().store.open_secrets(&mut answer.items)?;
        if answer.through == u64::MAX && answer.end.is_none() {
            self.propose(NoteReturned { site: of }).await?;
        }
        Ok(answer)
    }

    /// What this site has not got back yet; nothing if it was not set back.
    ///
    /// # Errors
    /// `Store`.
    pub fn recovery(&self) -> BoxFuture<'_, Result<Recovery, SitesError>> {
        Box::pin(async move {
            let names = self.names().await?;
            self.read(move |view| {
                let pending = recovery(view)?.pending;
                let sites = pending
                    .into_iter()
                    .map(|site| names.get(&site).cloned().unwrap_or_else(|| site.to_string()));
                let mut buckets = Vec::new();
                for (name, bucket) in buckets_from(view, "", usize::MAX)? {
                    let replication = bucket_by_id(view, bucket.id)?.and_then(|bucket| bucket.replication);
                    let is_shared = replication.as_ref().is_some_and(Replication::has_peers);
                    if is_shared && scope(view, Scope::Bucket(bucket.id))?.lost_through > 0 {
                        buckets.push(name);
                    }
                }
                Ok(Recovery { sites: sites.collect(), buckets })
            })
            .await
        })
    }

    /// Goes on with what this site has, though it could not get back all that it has lost.
    ///
    /// # Errors
    /// `Store`.
    pub async fn end_recovery(&self) -> Result<(), SitesError> {
        self.propose(EndRecovery).await
    }
}

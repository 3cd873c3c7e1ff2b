//! The background job that asks keepers about spare copies, to take them into the cache or to drop them, and the keeper's answer.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{join, join_all};
use mucura_metadata::cache::{
    HoldsRequest, SpareCopy, abandoned_fills, cache_size, copies_by_time, held_versions, holds_request,
};
use mucura_metadata::{AdvanceSequence, DropBodies, EndFill, Rejection, View, site_clock};
use mucura_store::{Next, Pausing, RunsOn, StepFailed, StoreError, Work, WorkKind, WorkRun};
use mucura_types::{BucketId, SiteId, Timestamp};
use tokio::time::Instant;

use crate::error::SitesError;
use crate::protocol::{HOLDS, decode, encode};
use crate::share::ANSWER;
use crate::sites::Sites;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The pause before a new pass if the last one could not make room.
const STUCK_PAUSE: Duration = Duration::from_secs(10);
/// The most copies in one step, so that one command holds them with their keys, and about their most bytes.
const PAGE: usize = 200;
const PAGE_BYTES: u64 = 64 << 30;
const VERIFY_TIMEOUT: Duration = Duration::from_secs(20);
/// Eviction begins above the first share of the limit, and ends at the second.
const HIGH_PERCENT: u64 = 90;
const LOW_PERCENT: u64 = 80;

/// A pass through the cached or the unconfirmed copies, in the order of their time.
struct Pass {
    is_cached: bool,
    /// `None` between two passes.
    position: Option<(SpareCopy, Timestamp)>,
    begun: Instant,
    not_before: Instant,
}

pub(crate) struct DropSpareCopies {
    sites: Sites,
    passes: [Pass; 2],
    is_evicting: bool,
    /// Chooses the keeper's node.
    turn: usize,
}

impl DropSpareCopies {
    pub(crate) fn new(sites: Sites) -> Self {
        let now = Instant::now();
        let passes =
            [true, false].map(|is_cached| Pass { is_cached, position: None, begun: now, not_before: now });
        Self { sites, passes, is_evicting: false, turn: 0 }
    }

    /// Handles the next copies of a pass, up to about `bytes` of them.
    async fn advance(&mut self, pass: usize, bytes: u64, now: Timestamp) -> Result<(), SitesError> {
        let Pass { is_cached, position, begun, not_before } = &mut self.passes[pass];
        let (is_cached, (last, until)) = (*is_cached, position.take().unzip());
        if bytes == 0 || Instant::now() < *not_before {
            return Ok(());
        }
        // A copy that has to wait gets a later time, so each pass ends.
        let until = until.unwrap_or_else(|| {
            *begun = Instant::now();
            now
        });
        let read = move |view: &dyn View| copies_by_time(view, is_cached, (last.as_ref(), until), PAGE);
        let (mut left, mut buckets) = (bytes.min(PAGE_BYTES), BTreeMap::<BucketId, Vec<SpareCopy>>::new());
        for copy in self.sites.scan(read).await? {
            if left > 0 {
                left = left.saturating_sub(copy.bytes);
                *position = Some((copy.clone(), until));
                buckets.entry(copy.bucket).or_default().push(copy);
            }
        }
        if buckets.is_empty() {
            // In a long partition, every pass reads all waiting copies in vain.
            let pause = if is_cached { STUCK_PAUSE } else { POLL_INTERVAL };
            *not_before = Instant::now() + pause.max(begun.elapsed().min(STUCK_PAUSE * 6));
        }
        self.turn += 1;
        let settle = |(bucket, copies)| self.sites.settle_copies(bucket, copies, now, self.turn);
        join_all(Vec::from_iter(buckets.into_iter().map(settle))).await.into_iter().collect()
    }

    async fn run(&mut self) -> Result<Next, SitesError> {
        let (sites, clock) = (&self.sites, self.sites.now());
        let read = move |view: &dyn View| {
            // Commands are dated by the site's clock, which does not go back.
            let now = site_clock(view)?.last.timestamp().max(clock);
            Ok((now, cache_size(view)?.used(), abandoned_fills(view, now)?))
        };
        let (now, used, abandoned) = sites.read(read).await?;
        for fill in abandoned {
            sites.propose(EndFill { bucket: fill.bucket, order: fill.order, node: fill.node }).await?;
        }
        let limit = sites.inner().store.cache_limit().await?.bytes;
        let [high, low] = [HIGH_PERCENT, LOW_PERCENT].map(|percent| limit / 100 * percent);
        self.is_evicting = used > if self.is_evicting { low } else { high };
        self.advance(0, if self.is_evicting { used - low } else { 0 }, now).await?;
        self.advance(1, u64::MAX, now).await?;
        let has_more = self.passes.iter().any(|pass| pass.position.is_some());
        Ok(if has_more { Next::now() } else { Next::after(POLL_INTERVAL) })
    }
}

impl Work for DropSpareCopies {
    const KIND: WorkKind = WorkKind {
        name: "cache-drop",
        runs_on: RunsOn::Leader,
        pausing: Pausing::Allowed,
        rest_max: STUCK_PAUSE,
    };

    async fn step(&mut self, _: &WorkRun) -> Result<Next, StepFailed> {
        self.run().await.map_err(StepFailed::new)
    }
}

impl Sites {
    /// Asks the keeper about copies of one bucket, and acts on its answer. They stay as they are while there is none.
    async fn settle_copies(
        &self,
        bucket: BucketId,
        copies: Vec<SpareCopy>,
        asked: Timestamp,
        turn: usize,
    ) -> Result<(), SitesError> {
        let (own, listed) = (self.inner().site, copies.clone());
        let read = move |view: &dyn View| holds_request(view, own, (bucket, &listed), asked);
        let Some((keeper, request)) = self.scan(read).await? else { return Ok(()) };
        let held = match keeper {
            Some(keeper) => self.ask_keeper(keeper, &request, turn).await,
            None => Some(vec![false; copies.len()]),
        };
        let Some(held) = held.filter(|held| held.len() == copies.len()) else { return Ok(()) };
        let confirmed =
            request.versions.into_iter().zip(held).map(|((_, dots), it)| if it { dots } else { Vec::new() });
        let cache_bytes = self.inner().store.cache_limit().await?.admitted_bytes;
        let copies = copies.into_iter().zip(confirmed).collect();
        match self.propose(DropBodies { bucket, keeping: request.keeping, asked, cache_bytes, copies }).await
        {
            Err(SitesError::Store(StoreError::Rejected(Rejection::OutOfTurn))) => Ok(()),
            result => result,
        }
    }

    /// The job that follows the keeper reports why it is unreachable.
    async fn ask_keeper(&self, keeper: SiteId, request: &HoldsRequest, turn: usize) -> Option<Vec<bool>> {
        let connections = self.mesh().peers().into_iter().filter(|peer| peer.connected);
        let nodes =
            Vec::from_iter(connections.map(|peer| peer.node).filter(|node| node.site_and_node().0 == keeper));
        let (node, deadline) =
            (*nodes.get(turn % nodes.len().max(1))?, Instant::now() + VERIFY_TIMEOUT + 2 * ANSWER);
        decode(&self.mesh().call(node, HOLDS, encode(request), deadline).await.ok()?).ok()?
    }

    pub(crate) async fn answer_holds(&self, peer: SiteId, request: &[u8]) -> Result<Bytes, SitesError> {
        let (request, own): (HoldsRequest, _) = (decode(request)?, self.inner().site);
        if request.versions.len() > PAGE {
            return Err(SitesError::Malformed);
        }
        self.check_shared(request.bucket, peer).await?;
        // This node may not know yet that its site has stopped being the keeper.
        self.inner().consensus.linearize(ANSWER).await?;
        let Some(versions) = self.scan(move |view| held_versions(view, own, &request)).await? else {
            return Ok(encode(&None::<Vec<bool>>));
        };
        let (deadline, has_any) = (Instant::now() + VERIFY_TIMEOUT, versions.iter().any(Option::is_some));
        let announce = async { if has_any { self.announce_state(peer, deadline).await } else { Ok(true) } };
        let (held, is_announced) =
            join(self.inner().store.verify_versions(versions, deadline), announce).await;
        Ok(encode(&is_announced?.then_some(held?)))
    }

    /// Whether `peer` has received a change that is later than all that this site has stored. Fetching data is no change, so the
    /// peer could otherwise not reveal a rollback to metadata that lacks the only copy of a file.
    async fn announce_state(&self, peer: SiteId, deadline: Instant) -> Result<bool, SitesError> {
        self.propose(AdvanceSequence).await?;
        self.inner().consensus.linearize(ANSWER).await?;
        let change = self.read(site_clock).await?.sequence;
        self.wait_until_received(peer, change, deadline).await
    }
}

//! Carries a request to the home site and its response back (`docs/formats/sites.md#forwarded-requests`).
//!
//! Invariants:
//! - A request is executed at most once: it goes to a second node only if the first has declined it.
//! - Each site applies the other's changes before it goes on, so conditions see the client's earlier writes, and the client
//!   reads its own write.

use std::pin::pin;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::pending;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use mucura_consensus::LogIndex;
use mucura_mesh::{BulkRecv, BulkSend};
use mucura_metadata::{LastChanges, is_shared, peers, site_name};
use mucura_store::{
    BodyFailed, ForwardedApi, ForwardedBody, ForwardedRequest, ForwardedRequests, ForwardedResponse,
    StoreError,
};
use mucura_types::{BucketId, NodeId, SiteId};
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;
use tokio::time::{Instant, interval, timeout, timeout_at};

use crate::error::SitesError;
use crate::protocol::{FORWARD, decode, encode};
use crate::read_through::bytes_of;
use crate::share::ANSWER;
use crate::sites::{Sites, find};

/// How long either site waits for the changes of the other.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(5);
/// The same for the changes that the keeper has made for this site, which may be the rename of a large folder.
const KEEPER_CATCH_UP_TIMEOUT: Duration = Duration::from_secs(60);
/// How long the home site may take to confirm that it has the request.
const FIRST_MESSAGE_TIMEOUT: Duration = Duration::from_secs(5);
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(2);
const SILENCE_TIMEOUT: Duration = Duration::from_secs(15);
/// This allows for an upload of 5 GiB at 1 Mbit/s.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(12 * 3600);
const MESSAGE_BYTES_MAX: usize = 8 << 20;

#[derive(Serialize, Deserialize)]
struct Ask {
    request: ForwardedRequest,
    changes: LastChanges,
}

/// What the home site sends. The last two end the call.
#[derive(Serialize, Deserialize)]
enum Message {
    Working,
    WantsBody,
    /// Nothing was done, and no body was requested.
    Declined,
    Done {
        response: ForwardedResponse,
        changes: LastChanges,
    },
}

impl Sites {
    /// Serves the requests of other sites for as long as the caller holds `handler`.
    pub fn serve_forwarded(&self, handler: &Arc<dyn ForwardedRequests>) {
        self.inner().forwarded.get_or_init(|| Arc::downgrade(handler));
    }

    pub(crate) async fn forward_to(
        &self,
        (home, buckets): (&str, Vec<BucketId>),
        request: ForwardedRequest,
        mut body: ForwardedBody<'_>,
    ) -> Result<ForwardedResponse, StoreError> {
        let is_for_keeper = request.api == ForwardedApi::Keeper;
        let (site, changes) = self.prepare_forward(home, buckets, is_for_keeper).await.map_err(|error| {
            tracing::debug!(home, %error, "a request cannot be forwarded");
            StoreError::Elsewhere
        })?;
        let patience = if is_for_keeper { KEEPER_CATCH_UP_TIMEOUT } else { CATCH_UP_TIMEOUT };
        let ask = encode(&Ask { request, changes });
        let (accepted_by, deadline) =
            (Instant::now() + FIRST_MESSAGE_TIMEOUT, Instant::now() + REQUEST_TIMEOUT);
        for node in self.connected_nodes(site) {
            let opening = timeout_at(accepted_by, self.mesh().open(node, FORWARD, ask.clone(), deadline));
            let Ok((send, mut recv)) = opening.await.map_err(|_| StoreError::Elsewhere)? else { continue };
            match timeout_at(accepted_by, next_message(&mut recv)).await {
                Ok(Some(Message::Working)) => {}
                Ok(Some(Message::Declined)) => continue,
                _ => break,
            }
            match self.exchange(site, (send, recv), &mut body).await {
                Some(Message::Declined) => {}
                Some(Message::Done { response, changes }) => {
                    let is_applied = self.wait_until_applied(site, changes, patience).await.unwrap_or(false);
                    // A refusal has changed nothing, so it stands in any case.
                    return if is_applied || response.status >= 400 {
                        Ok(response)
                    } else {
                        Err(StoreError::TimedOut)
                    };
                }
                _ => return Err(StoreError::TimedOut),
            }
        }
        Err(StoreError::Elsewhere)
    }

    async fn prepare_forward(
        &self,
        home: &str,
        buckets: Vec<BucketId>,
        is_for_keeper: bool,
    ) -> Result<(SiteId, LastChanges), SitesError> {
        let (own, site) = (self.inner().site, find(&self.read(peers).await?, home)?.0);
        self.check_can_forward(site, buckets.clone()).await?;
        let changes = self.read(move |view| {
            let changes = LastChanges::read(view, &buckets)?;
            // The keeper must rename the files that the client has seen here, and not those that a third site has replaced.
            if is_for_keeper { changes.with_third_sites(view, [own, site]) } else { Ok(changes) }
        });
        Ok((site, changes.await?))
    }

    async fn check_can_forward(&self, peer: SiteId, buckets: Vec<BucketId>) -> Result<(), SitesError> {
        let are_shared = self.read(move |view| {
            buckets.iter().try_fold(true, |all, bucket| Ok(all && is_shared(view, *bucket, peer)?))
        });
        match are_shared.await? && self.has_anchors().await? {
            true => Ok(()),
            false => Err(StoreError::Elsewhere.into()),
        }
    }

    /// Successive calls begin with different nodes.
    fn connected_nodes(&self, site: SiteId) -> Vec<NodeId> {
        let all = self.mesh().peers().into_iter();
        let of_site = all.filter(|peer| peer.connected && peer.node.site_and_node().0 == site);
        let mut nodes: Vec<NodeId> = of_site.map(|peer| peer.node).collect();
        let turn = usize::try_from(self.now().0).unwrap_or(0).checked_rem(nodes.len());
        nodes.rotate_left(turn.unwrap_or(0));
        nodes
    }

    /// Sends the body when it is requested, and returns the last message. `None` if the stream breaks or falls silent.
    async fn exchange(
        &self,
        site: SiteId,
        (mut send, mut recv): (BulkSend, BulkRecv),
        body: &mut ForwardedBody<'_>,
    ) -> Option<Message> {
        let wanted = Notify::new();
        let upload = async {
            wanted.notified().await;
            // The home site learns of a failure from the reset, and still responds.
            if self.send_forwarded_body(site, body, &mut send).await.is_none() {
                send.reset();
            }
            pending().await
        };
        let listen = async {
            loop {
                match timeout(SILENCE_TIMEOUT, next_message(&mut recv)).await.ok()?? {
                    Message::Working => {}
                    Message::WantsBody => wanted.notify_one(),
                    last => return Some(last),
                }
            }
        };
        tokio::select! {
            biased;
            last = listen => last,
            never = upload => never,
        }
    }

    async fn send_forwarded_body(
        &self,
        site: SiteId,
        body: &mut ForwardedBody<'_>,
        send: &mut BulkSend,
    ) -> Option<()> {
        send.hurry();
        while let Some(bytes) = body.next().await {
            self.send_pieces(site, &bytes.ok()?, send).await.ok()?;
        }
        send.finish().ok()
    }

    /// Returns false if the changes have not arrived in time.
    async fn wait_until_applied(
        &self,
        from: SiteId,
        changes: LastChanges,
        patience: Duration,
    ) -> Result<bool, SitesError> {
        let (consensus, deadline) = (&self.inner().consensus, Instant::now() + patience);
        loop {
            let wanted = changes.clone();
            let (is_applied, index) =
                consensus.read(move |view, index| (wanted.are_applied(view, from), index)).await?;
            if is_applied? {
                return Ok(true);
            }
            let left = deadline.saturating_duration_since(Instant::now());
            if left.is_zero() || consensus.wait_applied(LogIndex(index.0 + 1), left).await.is_err() {
                return Ok(false);
            }
        }
    }

    /// Serves the call at the home site.
    pub(crate) async fn take_forwarded(
        &self,
        peer: SiteId,
        header: &[u8],
        send: &mut BulkSend,
        recv: BulkRecv,
    ) -> Result<(), SitesError> {
        let wanted = Arc::new(Notify::new());
        let polled = wanted.clone();
        let body = stream::once(async move {
            polled.notify_one();
            bytes_of(recv).map_err(|_| BodyFailed)
        });
        let mut serving = pin!(self.serve_request(peer, decode(header)?, body.flatten().boxed()));
        let mut heartbeats = interval(HEARTBEAT_INTERVAL);
        send.hurry();
        let mut message = Message::Working;
        heartbeats.reset();
        loop {
            send.send_message(&encode(&message)).await.map_err(SitesError::Unreachable)?;
            if matches!(message, Message::Declined | Message::Done { .. }) {
                return send.finish().map_err(SitesError::Unreachable);
            }
            message = tokio::select! {
                biased;
                last = &mut serving => last?,
                () = wanted.notified() => Message::WantsBody,
                _ = heartbeats.tick() => Message::Working,
            };
        }
    }

    async fn serve_request(
        &self,
        peer: SiteId,
        ask: Ask,
        body: ForwardedBody<'static>,
    ) -> Result<Message, SitesError> {
        let (Ask { request, changes }, handler) = (ask, self.inner().forwarded.get().and_then(Weak::upgrade));
        let buckets = changes.buckets();
        if self.check_can_forward(peer, buckets.clone()).await.is_err() {
            return Ok(Message::Declined);
        }
        if !self.wait_until_applied(peer, changes, CATCH_UP_TIMEOUT).await? {
            // Any other node would wait as long, so the call ends here.
            return Err(SitesError::NotInStep);
        }
        let from = self.read(move |view| site_name(view, peer)).await?;
        let response = match (request.api, &buckets[..], handler) {
            (ForwardedApi::Keeper, [bucket], _) => {
                Some(Box::pin(self.inner().store.serve_as_keeper(*bucket, body)).await)
            }
            (ForwardedApi::Keeper, ..) | (_, _, None) => None,
            (_, _, Some(handler)) => handler.serve(from, request, body).await,
        };
        let Some(response) = response else { return Ok(Message::Declined) };
        // The leader may have replied before this node has applied the change.
        self.inner().consensus.linearize(ANSWER).await?;
        let changes = self.read(move |view| LastChanges::read(view, &buckets)).await?;
        Ok(Message::Done { response, changes })
    }
}

async fn next_message(recv: &mut BulkRecv) -> Option<Message> {
    decode(&recv.recv_message(MESSAGE_BYTES_MAX).await.ok()??).ok()
}

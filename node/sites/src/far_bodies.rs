//! The bytes of a version as another site sends them.

use std::collections::VecDeque;
use std::pin::Pin;
use std::time::Duration;

use bytes::Bytes;
use mucura_mesh::{BulkRecv, CallError};
use mucura_metadata::{Checksum, peers};
use mucura_store::{Body, BodyBytes, BodyFailed, BodyPlan, Digests, Purpose, SentBody};
use mucura_types::{NodeId, PlantedBug, is_planted};
use tokio::time::{Instant, sleep};

use crate::error::SitesError;
use crate::protocol::{AskBody, BODY, CACHE_BODY, decode, encode};
use crate::sites::Sites;

/// How long the bytes of a version may take. A line on which nothing comes is given up much earlier.
const BODY_TIMEOUT: Duration = Duration::from_secs(24 * 3600);
/// If a line stays broken for longer, what came of a body is dropped, so that it does not keep memory from others.
const BROKEN_MAX: Duration = Duration::from_secs(5 * 60);
/// The pause before a broken stream is asked for again.
const RETRY: Duration = Duration::from_millis(500);
/// Bytes that are handed to the store at once.
const PIECE_BYTES: usize = 256 << 10;
/// The longest list of the parts of a version.
const LIST_BYTES_MAX: usize = 4 << 20;

/// The bodies of a version, one after the other. When the line breaks or the other node ends, they go on where they were,
/// from any node of that site.
pub(crate) struct FarBodies<'a> {
    sites: &'a Sites,
    /// The next one to be asked is the first.
    nodes: VecDeque<NodeId>,
    /// What to ask for if the stream breaks now.
    request: AskBody,
    method: u16,
    recv: BulkRecv,
}

impl<'a> FarBodies<'a> {
    /// Asks the nodes of a site, one after the other, for the bodies of a version. It has none if the site does not have
    /// the bytes either.
    pub(crate) async fn open(
        sites: &'a Sites,
        nodes: Vec<NodeId>,
        request: AskBody,
        purpose: Purpose,
    ) -> Result<(Self, Vec<SentBody>), SitesError> {
        let mut nodes = VecDeque::from(nodes);
        let method = if purpose == Purpose::Cache { CACHE_BODY } else { BODY };
        let (recv, bodies) = ask(sites, &mut nodes, method, &request).await?;
        Ok((Self { sites, nodes, request, method, recv }, bodies))
    }

    /// The next body, whose MD5 must be this one; none if it is encrypted.
    pub(crate) fn body(&mut self, sent: SentBody, md5: Option<[u8; 16]>) -> FarBody<'_, 'a> {
        FarBody { bodies: self, sent, md5 }
    }

    /// Notes that a body is stored. The next one follows in the same stream.
    pub(crate) fn has(&mut self, sent: &SentBody) {
        let after = sent.part.as_ref().map_or(self.request.after, |(number, _)| *number);
        (self.request.after, self.request.start) = (after, 0);
    }

    async fn receive(&mut self, len: usize, of: &SentBody) -> Result<Bytes, BodyFailed> {
        let (mut piece, begun) = (vec![0; len], Instant::now());
        while self.recv.recv_into(&mut piece).await.is_err() {
            self.go_on(of, begun + BROKEN_MAX).await?;
        }
        self.request.start += len as u64;
        Ok(piece.into())
    }

    /// Opens another stream in the place of one that broke.
    async fn go_on(&mut self, of: &SentBody, deadline: Instant) -> Result<(), BodyFailed> {
        while Instant::now() < deadline && self.has_known_node().await {
            sleep(RETRY).await;
            if let Ok((recv, bodies)) = ask(self.sites, &mut self.nodes, self.method, &self.request).await {
                // The version may have been deleted there.
                let is_same = bodies.first() == Some(of);
                self.recv = recv;
                return if is_same { Ok(()) } else { Err(BodyFailed) };
            }
        }
        Err(BodyFailed)
    }

    /// A rebuild of the other site gives all its nodes new numbers.
    async fn has_known_node(&self) -> bool {
        let Ok(peers) = self.sites.read(peers).await else { return true };
        let mut known = peers
            .iter()
            .flat_map(|(site, peer)| peer.nodes.iter().map(|(node, _)| NodeId::at_site(*site, *node)));
        known.any(|node| self.nodes.contains(&node))
    }
}

async fn ask(
    sites: &Sites,
    nodes: &mut VecDeque<NodeId>,
    method: u16,
    request: &AskBody,
) -> Result<(BulkRecv, Vec<SentBody>), SitesError> {
    let mut last = CallError::Unreachable { reason: "the site advertises no node".to_owned() };
    for _ in 0..nodes.len() {
        let Some(node) = nodes.front().copied() else { break };
        nodes.rotate_left(1);
        match ask_node(sites, node, method, request).await {
            Ok((recv, Some(list))) => return Ok((recv, decode(&list)?)),
            Ok((_, None)) => last = CallError::PeerClosed,
            Err(error) => last = error,
        }
    }
    Err(SitesError::Unreachable(last))
}

pub(crate) async fn ask_node(
    sites: &Sites,
    node: NodeId,
    method: u16,
    request: &AskBody,
) -> Result<(BulkRecv, Option<Vec<u8>>), CallError> {
    let (_send, mut recv) =
        sites.mesh().open(node, method, encode(request), Instant::now() + BODY_TIMEOUT).await?;
    let list = recv.recv_message(LIST_BYTES_MAX).await?;
    Ok((recv, list))
}

/// One of the bodies, for the store.
pub(crate) struct FarBody<'a, 'b> {
    bodies: &'a mut FarBodies<'b>,
    sent: SentBody,
    md5: Option<[u8; 16]>,
}

impl Body for FarBody<'_, '_> {
    fn next(&mut self) -> Pin<Box<dyn Future<Output = Result<Option<Bytes>, BodyFailed>> + Send + '_>> {
        Box::pin(async {
            let left = self.sent.stored.saturating_sub(self.bodies.request.start);
            let len = usize::try_from(left).unwrap_or(usize::MAX).min(PIECE_BYTES);
            if len == 0 {
                return Ok(None);
            }
            let sites = self.bodies.sites;
            sites.inner().pace.pass(len, sites.now().0).await;
            self.bodies.receive(len, &self.sent).await.map(Some)
        })
    }

    fn plan(&self) -> BodyPlan {
        let bytes = if self.md5.is_some() { BodyBytes::AsSent } else { BodyBytes::Encrypted };
        BodyPlan { bytes, ..BodyPlan::default() }
    }

    fn check(&mut self, digests: &Digests) -> Result<Option<Checksum>, BodyFailed> {
        if is_planted(PlantedBug::PeerBytesUnchecked) {
            return Ok(None);
        }
        if self.md5.is_some() && digests.md5 != self.md5 {
            let AskBody { bucket, key, .. } = &self.bodies.request;
            tracing::warn!(
                ?bucket,
                ?key,
                "another site sent data that does not match its MD5; requesting it again"
            );
            return Err(BodyFailed);
        }
        Ok(None)
    }
}

//! What clients want of other sites: objects whose bytes are not here yet, and that a bucket is shared.

use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream;
use mucura_mesh::{BoxFuture, BulkRecv};
use mucura_metadata::Rejection;
use mucura_store::{
    FarRead, ForwardedBody, ForwardedRequest, ForwardedResponse, ObjectStream, OtherSites, OwnersSharing,
    SentBody, StoreError, TakenVersion,
};
use mucura_types::{BucketId, NodeId, Order, WriteId};
use tokio::time::Instant;

use crate::error::SitesError;
use crate::far_bodies::ask_node;
use crate::fetch::{in_turn, likely_holders};
use crate::first_response::first_response;
use crate::protocol::{AskBody, AskRead, BODY, READ, decode, encode};
use crate::sites::Sites;

/// How long a client may take for one range.
const READ_TIMEOUT: Duration = Duration::from_secs(3600);
const ANSWER_BYTES_MAX: usize = 16;

impl OtherSites for Sites {
    fn read(
        &self,
        version: TakenVersion,
        range: Range<u64>,
    ) -> BoxFuture<'_, Result<ObjectStream, StoreError>> {
        Box::pin(async move {
            let TakenVersion { bucket, key, order, .. } = version;
            let request = encode(&AskRead { bucket, key, order, start: range.start, end: range.end });
            let nodes = self.nodes_to_read_from(bucket, order).await?;
            let attempts = nodes.into_iter().map(|node| self.open_range(node, request.clone())).collect();
            first_response(attempts).await.map(bytes_of).ok_or(StoreError::Elsewhere)
        })
    }

    fn read_stored(
        &self,
        version: TakenVersion,
        after: u16,
        start: u64,
    ) -> BoxFuture<'_, Result<(Vec<SentBody>, ObjectStream), StoreError>> {
        Box::pin(async move {
            let TakenVersion { bucket, key, order, .. } = version;
            let request = AskBody { bucket, key, order, after, start };
            let nodes = self.nodes_to_read_from(bucket, order).await?;
            let attempts = nodes.into_iter().map(|node| self.open_stored(node, &request)).collect();
            first_response(attempts).await.ok_or(StoreError::Elsewhere)
        })
    }

    fn note_local_read(&self, body: WriteId) {
        self.inner().cache.note_local(body);
    }

    fn note_far_read<'a>(&'a self, version: &'a TakenVersion, read: FarRead) -> BoxFuture<'a, bool> {
        // A read goes on without the cache if that fails.
        Box::pin(async move { self.use_far_version(version, read).await.unwrap_or(false) })
    }

    fn forward<'a>(
        &'a self,
        to: (&'a str, Vec<BucketId>),
        request: ForwardedRequest,
        body: ForwardedBody<'a>,
    ) -> BoxFuture<'a, Result<ForwardedResponse, StoreError>> {
        Box::pin(self.forward_to(to, request, body))
    }

    fn share(&self, wanted: OwnersSharing) -> BoxFuture<'_, Result<(), StoreError>> {
        Box::pin(async move { self.share_for_owner(wanted).await.map(drop).map_err(for_client) })
    }

    fn set_writes(&self, bucket: BucketId, is_anywhere: bool) -> BoxFuture<'_, Result<(), StoreError>> {
        let sites = self.clone();
        let task = Box::pin(async move { sites.set_writes_now(bucket, is_anywhere).await });
        Box::pin(async move { self.finish(task).await.map_err(for_client) })
    }
}

fn for_client(error: SitesError) -> StoreError {
    match error {
        SitesError::Store(error) => error,
        SitesError::NoSuchSite => Rejection::NoSuchPeer.into(),
        SitesError::NotHandedOver { site } => StoreError::NotHandedOver { site },
        error => StoreError::Unavailable { reason: error.to_string() },
    }
}

impl Sites {
    /// The nodes of the bucket's other sites. The sites take turns, because all nodes of one that lacks the data say so.
    async fn nodes_to_read_from(&self, bucket: BucketId, order: Order) -> Result<Vec<NodeId>, StoreError> {
        let known = Sites::read(self, move |view| likely_holders(view, bucket, order)).await;
        let mut nodes = Vec::new();
        for (site, record) in &known.map_err(|_| StoreError::Elsewhere)? {
            nodes.extend(in_turn(record, order).map(|node| NodeId::at_site(*site, node)).enumerate());
        }
        nodes.sort_by_key(|(rank, _)| *rank);
        Ok(nodes.into_iter().map(|(_, node)| node).collect())
    }

    async fn open_stored(&self, node: NodeId, request: &AskBody) -> Option<(Vec<SentBody>, ObjectStream)> {
        let (recv, list) = ask_node(self, node, BODY, request).await.ok()?;
        let bodies = decode::<Vec<SentBody>>(&list?).ok().filter(|bodies| !bodies.is_empty())?;
        Some((bodies, bytes_of(recv)))
    }

    /// None if the node cannot be reached, or does not have the bytes.
    async fn open_range(&self, node: NodeId, request: Bytes) -> Option<BulkRecv> {
        let deadline = Instant::now() + READ_TIMEOUT;
        let (_send, mut recv) = self.mesh().open(node, READ, request, deadline).await.ok()?;
        let answer = recv.recv_message(ANSWER_BYTES_MAX).await.ok()??;
        decode::<bool>(&answer).ok()?.then_some(recv)
    }
}

pub(crate) fn bytes_of(recv: BulkRecv) -> ObjectStream {
    Box::pin(stream::unfold(Some(recv), |recv| async {
        let mut recv = recv?;
        match recv.recv().await {
            Ok(None) => None,
            Ok(Some(bytes)) => Some((Ok(bytes), Some(recv))),
            Err(_) => Some((Err(StoreError::Elsewhere), None)),
        }
    }))
}

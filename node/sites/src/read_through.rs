//! What clients want of other sites: objects whose bytes are not here yet, and that a bucket is shared.

use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream;
use mucura_mesh::{BoxFuture, BulkRecv};
use mucura_metadata::{Rejection, peers};
use mucura_store::{
    ForwardedBody, ForwardedRequest, ForwardedResponse, ObjectStream, OtherSites, SentBody, StoreError,
    TakenVersion,
};
use mucura_types::{BucketId, NodeId, Order};
use tokio::time::{Instant, timeout};

use crate::error::SitesError;
use crate::far_bodies::ask_node;
use crate::fetch::in_turn;
use crate::protocol::{AskBody, AskRead, READ, decode, encode};
use crate::share::Sharing;
use crate::sites::Sites;

/// How long a client may take for one range.
const READ_TIMEOUT: Duration = Duration::from_secs(3600);
/// How long a site may take until it says whether it has the bytes. Clients wait that long for an error.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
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
            for node in self.nodes_to_read_from(order).await? {
                if let Ok(Some(recv)) = timeout(ANSWER_TIMEOUT, self.open_range(node, request.clone())).await
                {
                    return Ok(bytes_of(recv));
                }
            }
            Err(StoreError::Elsewhere)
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
            for node in self.nodes_to_read_from(order).await? {
                if let Ok(Ok((recv, Some(list)))) =
                    timeout(ANSWER_TIMEOUT, ask_node(self, node, &request)).await
                    && let Some(bodies) =
                        decode::<Vec<SentBody>>(&list).ok().filter(|bodies| !bodies.is_empty())
                {
                    return Ok((bodies, bytes_of(recv)));
                }
            }
            Err(StoreError::Elsewhere)
        })
    }

    fn forward<'a>(
        &'a self,
        to: (&'a str, Vec<BucketId>),
        request: ForwardedRequest,
        body: ForwardedBody<'a>,
    ) -> BoxFuture<'a, Result<ForwardedResponse, StoreError>> {
        Box::pin(self.forward_to(to, request, body))
    }

    fn share(
        &self,
        bucket: String,
        to: Vec<String>,
        document: Option<Bytes>,
    ) -> BoxFuture<'_, Result<(), StoreError>> {
        Box::pin(async move {
            let wanted = Sharing {
                bucket,
                to,
                writes_anywhere: None,
                loses_changes: false,
                deletions_max: None,
                document,
            };
            match Sites::share(self, wanted).await {
                Ok(_) => Ok(()),
                Err(SitesError::Store(error)) => Err(error),
                Err(SitesError::NoSuchSite) => Err(Rejection::NoSuchPeer.into()),
                Err(SitesError::NotHandedOver { site }) => Err(StoreError::NotHandedOver { site }),
                Err(error) => Err(StoreError::Unavailable { reason: error.to_string() }),
            }
        })
    }
}

impl Sites {
    /// The nodes of all other sites, beginning with those of the site that wrote the version.
    async fn nodes_to_read_from(&self, order: Order) -> Result<Vec<NodeId>, StoreError> {
        let mut known = Vec::from_iter(Sites::read(self, peers).await.map_err(|_| StoreError::Elsewhere)?);
        known.sort_by_key(|(site, _)| *site != order.site);
        let nodes = known
            .iter()
            .map(|(site, record)| in_turn(record, order).map(|node| NodeId::at_site(*site, node)));
        Ok(nodes.flatten().collect())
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

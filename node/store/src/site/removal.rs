//! Takes a node that will never come back off the books.

use std::time::Duration;

use futures_util::future::{BoxFuture, join, join_all};
use mucura_mesh::{CallError, Refused};
use mucura_metadata::{Rejection, RemoveNode, nodes};
use mucura_types::NodeId;
use tokio::time::Instant;

use crate::error::StoreError;
use crate::shards::{Method, decode, encode};
use crate::site::nodes::Nodes;
use crate::site::survey::Survey;
use crate::store::Store;

/// How long the node may take to show that it is alive.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);
/// How long another node may take to find out whether the node answers it.
const HEARSAY_TIMEOUT: Duration = Duration::from_secs(5);
const READ_TIMEOUT: Duration = Duration::from_secs(10);
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(10);

/// Why a node is not removed.
#[derive(Debug, thiserror::Error)]
pub enum RemovalError {
    #[error("node {0} is running: stop it first. Its data is then rebuilt from the other nodes")]
    Alive(NodeId),
    #[error(
        "{chunks} chunks cannot currently be read from the other nodes, and would be lost. Bring back the \
         nodes and drives that are down, wait until replaced or restarted drives are repaired, or accept \
         the loss with --force"
    )]
    LosesData { chunks: u64 },
    #[error(
        "without node {0}, the site would lose its quorum. Add another node or start the nodes that are \
         down, or stop node {0} before you remove it"
    )]
    NoMajority(NodeId),
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// The removal of a node, as the operator wants it.
#[derive(Clone, Copy, Debug)]
pub struct Removal {
    pub node: NodeId,
    /// Whether the node is removed even if chunks are lost by that.
    pub accept_loss: bool,
    /// Whether the node is removed even if it answers others.
    pub alive: bool,
}

impl Store {
    /// Removes a node for good: it never votes again, its number is refused, and what it held is rebuilt
    /// on other nodes. Returns how many chunks are lost. This looks at every chunk, which takes minutes on a large site.
    ///
    /// # Errors
    /// [`RemovalError`].
    pub fn remove_node(&self, removal: Removal) -> BoxFuture<'_, Result<u64, RemovalError>> {
        Box::pin(async move {
            let Removal { node, accept_loss, alive } = removal;
            self.fresh(Instant::now() + READ_TIMEOUT).await?;
            self.nodes().check_dead(node, alive).await?;
            let chunks = self.survey().count_lost_without(node).await?;
            if chunks > 0 && !accept_loss {
                return Err(RemovalError::LosesData { chunks });
            }
            // The node may have come back meanwhile.
            self.nodes().check_dead(node, alive).await?;
            self.metadata().gateway.repeatable(RemoveNode { node }, Instant::now() + PROPOSE_TIMEOUT).await?;
            match chunks {
                0 => tracing::info!(%node, "an operator removed a node"),
                _ => {
                    tracing::warn!(
                        %node,
                        lost_chunks = chunks,
                        "an operator removed a node, and accepted a loss of data"
                    )
                }
            }
            Ok(chunks)
        })
    }
}

impl Nodes {
    /// Returns an error if the node is not known, is this one, or answers any node of the site, unless it may be `alive`.
    async fn check_dead(&self, node: NodeId, alive: bool) -> Result<(), RemovalError> {
        let known = self.metadata.read(nodes).await?;
        if !known.contains_key(&node) {
            return Err(StoreError::from(Rejection::NoSuchNode).into());
        }
        if alive && node != self.metadata.node {
            return self.check_majority_without(node).await;
        }
        let others = known.into_keys().filter(|other| *other != node && *other != self.metadata.node);
        let hearsay = join_all(others.map(|other| self.hears(other, node)));
        let (is_heard_here, hearsay) = join(self.answers(node), hearsay).await;
        match node == self.metadata.node || is_heard_here || hearsay.contains(&true) {
            true => Err(RemovalError::Alive(node)),
            false => Ok(()),
        }
    }

    /// Returns an error unless most voters answer besides this node. From its removal on, the others refuse it, and could not
    /// take its vote without it.
    async fn check_majority_without(&self, node: NodeId) -> Result<(), RemovalError> {
        let members = self.metadata.consensus.status().await.members;
        let voters: Vec<NodeId> =
            members.iter().filter(|member| member.voter).map(|member| member.node).collect();
        let others = voters.iter().filter(|voter| **voter != node);
        let answers =
            join_all(others.map(async |voter| *voter == self.metadata.node || self.answers(*voter).await));
        let answering = answers.await.into_iter().filter(|answers| *answers).count();
        match answering > voters.len() / 2 {
            true => Ok(()),
            false => Err(RemovalError::NoMajority(node)),
        }
    }

    /// Whether `other` says that the node answers it.
    async fn hears(&self, other: NodeId, node: NodeId) -> bool {
        let deadline = Instant::now() + HEARSAY_TIMEOUT;
        let answer = self.mesh.call(other, Method::Hears as u16, encode(&node).into(), deadline).await;
        answer.is_ok_and(|answer| decode(&answer).unwrap_or(false))
    }

    /// Whether the node answers this one.
    pub(crate) async fn answers(&self, node: NodeId) -> bool {
        let deadline = Instant::now() + ANSWER_TIMEOUT;
        let answer = self.mesh.call(node, Method::NodeStatus as u16, Vec::new().into(), deadline).await;
        match answer {
            Err(CallError::Unreachable { .. } | CallError::Timeout | CallError::PeerClosed) => false,
            // Another machine has its address, or the machine was wiped.
            Err(CallError::Refused(refused)) => {
                let is_another = matches!(
                    refused,
                    Refused::Certificate { .. }
                        | Refused::WrongNode
                        | Refused::WrongStore
                        | Refused::WrongKey
                        | Refused::WrongSite
                );
                !is_another
            }
            Ok(_) | Err(CallError::Busy | CallError::TooLarge) => true,
        }
    }
}

impl Survey {
    /// Counts the chunks of which too few shards can be read on the other nodes now. Of a drive that is not compared
    /// with the metadata yet, or that lacks shards, it is not known which ones can be read.
    ///
    /// Deleted data whose grace period is over does not count. It is never repaired, and its records stay until the node
    /// is removed, so it would block the removal for ever.
    async fn count_lost_without(&self, node: NodeId) -> Result<u64, StoreError> {
        let (mut lost, mut after) = (0, None);
        loop {
            let rows = self.metadata.chunk_rows(after).await?;
            for (chunk, record) in &rows.chunks {
                let left = (0..record.profile.shards())
                    .filter_map(|position| rows.topology.location(*chunk, record, position))
                    .filter(|target| target.node != node && self.health.is_whole(*target))
                    .count();
                if left < record.profile.data() && self.metadata.wanted_chunk(*chunk).await?.is_some() {
                    lost += 1;
                }
            }
            after = rows.next();
            if after.is_none() {
                return Ok(lost);
            }
        }
    }
}

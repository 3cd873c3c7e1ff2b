//! The trait that carries calls to the metadata logs of other nodes.

use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use mucura_types::NodeId;

/// Carries calls to the other nodes. In production this is the mesh.
pub trait Transport: Send + Sync + 'static {
    /// Sends a call to node `to`, where [`crate::Consensus::handle`] answers
    /// it. Payloads and answers have at most 5 MiB.
    ///
    /// # Errors
    /// [`TransportError`]. Except after `Unreachable`, the call may have been
    /// carried out.
    fn call(
        &self,
        to: NodeId,
        method: u16,
        payload: Bytes,
        timeout: Duration,
    ) -> BoxFuture<'static, Result<Bytes, TransportError>>;
}

/// Why a call got no answer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TransportError {
    /// There was no connection to the node, so it did not get the call.
    #[error("node {node} is unreachable: {reason}")]
    Unreachable { node: NodeId, reason: String },
    /// There was no answer in time. Whether the call was carried out is
    /// unknown.
    #[error("node {node} did not respond in time")]
    Timeout { node: NodeId },
    /// The node answered that it cannot handle the call, or not now.
    #[error("node {node} refused: {reason}")]
    Refused { node: NodeId, reason: String },
}

/// Why a call from another node could not be answered.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HandleError {
    /// The call could not be decoded, or is for another group.
    #[error("malformed call: {0}")]
    Malformed(String),
    /// The node is starting, rebuilding its state, or shutting down.
    #[error("the metadata log is not running on this node")]
    NotRunning,
}

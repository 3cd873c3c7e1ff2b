//! The traits that a node implements to serve its peers and joining machines.

use std::net::SocketAddr;

use bytes::Bytes;
use mucura_runtime::BoxFuture;
use mucura_types::NodeId;
use serde::{Deserialize, Serialize};

use crate::bulk::{BulkRecv, BulkSend};

/// Why a service refused or failed a call. The order of the variants is part of
/// the protocol: add new ones at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Refusal {
    /// Too many calls are in progress.
    Busy,
    /// The node is starting and serves nothing yet.
    Starting,
    /// The service has no method of this number.
    UnknownMethod,
    /// The payload could not be decoded.
    Malformed,
    /// The message is larger than this node accepts.
    TooLarge,
    /// The deadline passed while the call was being served.
    TimedOut,
    /// Any other failure, as text for people; cut to 512 bytes on the wire.
    Failed(String),
}

/// What a node does for its peers. The returned futures are dropped, at any
/// await, when the deadline passes or the caller is gone. Work that must not
/// stop half-way has to run in a task of the service's own.
pub trait Service: Send + Sync + 'static {
    /// Answers a call of node `from`.
    fn call(&self, from: NodeId, method: u16, payload: Bytes) -> BoxFuture<'_, Result<Bytes, Refusal>>;

    /// Serves a bulk stream of node `from`. Dropping `send` before
    /// [`BulkSend::finish`] tells the peer that it did not get everything.
    fn bulk(
        &self,
        from: NodeId,
        method: u16,
        header: Bytes,
        send: BulkSend,
        recv: BulkRecv,
    ) -> BoxFuture<'_, ()>;
}

/// Decides which machines may join the site. Anybody who reaches the port can
/// send such a request, so the handler must check the token in it.
pub trait JoinHandler: Send + Sync + 'static {
    /// Answers a request to join, which has at most 64 KiB.
    fn join(&self, from: SocketAddr, request: Bytes) -> BoxFuture<'_, Result<Bytes, Refusal>>;
}

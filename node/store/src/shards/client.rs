//! Writes, reads and removes shards on any drive of the site: directly on this node, through the mesh on
//! others.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use mucura_chunks::{BufferPool, ShardHeader, ShardWrite, WriteKind};
use mucura_mesh::{BulkRecv, BulkSend, CallError, Mesh};
use mucura_types::NodeId;
use tokio::time::{Instant, timeout};

use super::keeper::Keeper;
use super::protocol::{
    DriveRef, Method, ReadHeader, RemoveRequest, ShardFault, ShardNames, ShardRef, WriteHeader, WritePart,
    decode, encode,
};
use crate::site::topology::Target;

/// The longest answer to a request about a shard, bytes.
const ANSWER_BYTES_MAX: usize = 64;

/// How long the answer of a peer that refuses a shard may take.
const REASON_TIMEOUT: Duration = Duration::from_secs(1);

/// Writes, reads and removes shards wherever they are.
#[derive(Clone)]
pub(crate) struct ShardClient {
    node: NodeId,
    keeper: Arc<Keeper>,
    mesh: Mesh,
}

/// A shard that is being written to a drive. If it is dropped before [`ShardSink::finish`], nothing of it
/// stays on the drive.
pub(crate) enum ShardSink {
    Own(Box<ShardWrite>),
    Peer { send: Box<BulkSend>, recv: Box<BulkRecv> },
}

impl ShardClient {
    pub(crate) fn new(node: NodeId, keeper: Arc<Keeper>, mesh: Mesh) -> Self {
        Self { node, keeper, mesh }
    }

    /// Begins to write a shard. The whole of it must be written before `deadline`. The header has the longest
    /// length that the chunk may get. Only uploads write to other nodes, so `kind` is not sent.
    pub(crate) fn write(
        &self,
        target: Target,
        header: ShardHeader,
        kind: WriteKind,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<ShardSink, ShardFault>> {
        Box::pin(async move {
            let drive = DriveRef { drive: target.drive, store: target.store };
            if target.node == self.node {
                let drive = self.keeper.drive(drive)?;
                let write = drive.begin_write_as(header, kind).await.map_err(|e| ShardFault::from(&e))?;
                return Ok(ShardSink::Own(Box::new(write)));
            }
            let head = encode(&WriteHeader::new(drive, &header));
            // The futures of the mesh are boxed because they are large and many are held at once.
            let opening = Box::pin(self.mesh.open(target.node, Method::Write as u16, head.into(), deadline));
            let (send, recv) = opening.await?;
            Ok(ShardSink::Peer { send: Box::new(send), recv: Box::new(recv) })
        })
    }

    /// Reads a range of a shard into memory of `pool`. The node that has the drive checks the bytes against
    /// their hashes.
    pub(crate) fn read<'a>(
        &'a self,
        target: Target,
        shard: ShardRef,
        range: Range<u64>,
        pool: &'a BufferPool,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<Bytes, ShardFault>> {
        Box::pin(async move {
            let drive = DriveRef { drive: target.drive, store: target.store };
            if target.node == self.node {
                return self.keeper.read(drive, shard, range, pool, deadline).await;
            }
            let len = usize::try_from(range.end - range.start).map_err(|_| ShardFault::Malformed)?;
            // Get the memory before sending the request: bytes that were requested must not pile up unread.
            let mut buffer = pool.acquire(len, deadline).await.map_err(|_| ShardFault::Busy)?;
            let head = ReadHeader { drive, shard, offset: range.start, len: range.end - range.start };
            let opening =
                Box::pin(self.mesh.open(target.node, Method::Read as u16, encode(&head).into(), deadline));
            let (mut send, mut recv) = opening.await?;
            send.finish()?;
            let answer = recv.recv_message(ANSWER_BYTES_MAX).await?.ok_or(ShardFault::Unreachable)?;
            decode::<Result<(), ShardFault>>(&answer)??;
            recv.recv_into(&mut buffer).await?;
            Ok(buffer.freeze())
        })
    }

    /// The header of a shard: its layout, and the object that it belongs to.
    pub(crate) fn header(
        &self,
        target: Target,
        shard: ShardRef,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<ShardHeader, ShardFault>> {
        Box::pin(async move {
            let drive = DriveRef { drive: target.drive, store: target.store };
            if target.node == self.node {
                return self.keeper.header(drive, shard).await?.shard_header();
            }
            let payload = encode(&(drive, shard));
            let answer = self.mesh.call(target.node, Method::Header as u16, payload.into(), deadline).await?;
            decode::<Result<WriteHeader, ShardFault>>(&answer)??.shard_header()
        })
    }

    /// Reads the header and one hash group of a shard that may be in quarantine.
    pub(crate) async fn salvage(
        &self,
        target: Target,
        shard: ShardRef,
        group: u32,
        deadline: Instant,
    ) -> Result<(WriteHeader, Bytes), ShardFault> {
        let drive = DriveRef { drive: target.drive, store: target.store };
        if target.node == self.node {
            return self.keeper.salvage(drive, shard, group).await;
        }
        let payload = encode(&(drive, shard, group));
        decode(&self.mesh.call(target.node, Method::Salvage as u16, payload.into(), deadline).await?)?
    }

    /// The names of shards on a drive, in order, from behind `after` on, and the name after which the next page begins.
    pub(crate) fn list(
        &self,
        target: Target,
        after: Option<ShardRef>,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<ShardNames, ShardFault>> {
        Box::pin(async move {
            let drive = DriveRef { drive: target.drive, store: target.store };
            if target.node == self.node {
                return self.keeper.list(drive, after).await;
            }
            let payload = encode(&(drive, after));
            let answer = self.mesh.call(target.node, Method::List as u16, payload.into(), deadline).await?;
            decode::<Result<ShardNames, ShardFault>>(&answer)?
        })
    }

    /// The shards that a drive should hold and does not, in order, from behind `after` on.
    pub(crate) fn missing(
        &self,
        target: Target,
        after: Option<ShardRef>,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<ShardNames, ShardFault>> {
        Box::pin(async move {
            let drive = DriveRef { drive: target.drive, store: target.store };
            if target.node == self.node {
                return self.keeper.missing(drive, after);
            }
            let payload = encode(&(drive, after));
            let answer =
                self.mesh.call(target.node, Method::Missing as u16, payload.into(), deadline).await?;
            decode::<Result<ShardNames, ShardFault>>(&answer)?
        })
    }

    /// Tells the node of a drive that other drives have taken over these shards.
    pub(crate) fn release(
        &self,
        target: Target,
        shards: Vec<ShardRef>,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<(), ShardFault>> {
        Box::pin(async move {
            let drive = DriveRef { drive: target.drive, store: target.store };
            let request = RemoveRequest { drive, shards };
            if target.node == self.node {
                return self.keeper.release(&request);
            }
            let payload = encode(&request).into();
            let answer = self.mesh.call(target.node, Method::Release as u16, payload, deadline).await?;
            decode::<Result<(), ShardFault>>(&answer)?
        })
    }

    /// Removes shards from one drive; those that are not there count as
    /// removed.
    pub(crate) fn remove(
        &self,
        target: Target,
        shards: Vec<ShardRef>,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<(), ShardFault>> {
        Box::pin(async move {
            let drive = DriveRef { drive: target.drive, store: target.store };
            let request = RemoveRequest { drive, shards };
            if target.node == self.node {
                return self.keeper.remove(&request).await;
            }
            let payload = encode(&request);
            let answer = self.mesh.call(target.node, Method::Remove as u16, payload.into(), deadline).await?;
            decode::<Result<(), ShardFault>>(&answer)?
        })
    }
}

impl ShardSink {
    /// Adds the next cell of the shard.
    pub(crate) fn push(&mut self, cell: Bytes) -> BoxFuture<'_, Result<(), ShardFault>> {
        Box::pin(async move {
            match self {
                Self::Own(write) => write.write(cell).await.map_err(|e| ShardFault::from(&e)),
                Self::Peer { send, recv } => {
                    let len = u32::try_from(cell.len()).map_err(|_| ShardFault::Malformed)?;
                    let part = encode(&WritePart::Cells { len });
                    let sent = match send.send_message(&part).await {
                        Ok(()) => send.send(cell).await,
                        Err(error) => Err(error),
                    };
                    match sent {
                        Ok(()) => Ok(()),
                        Err(error) => Err(reason(recv, error).await),
                    }
                }
            }
        })
    }

    /// Finishes the shard of a chunk that has `chunk_len` bytes. The shard is on stable storage when this
    /// returns `Ok`.
    pub(crate) fn finish(self, chunk_len: u64) -> BoxFuture<'static, Result<(), ShardFault>> {
        Box::pin(async move {
            match self {
                Self::Own(mut write) => {
                    write.shorten(chunk_len).await.map_err(|e| ShardFault::from(&e))?;
                    write.finish().await.map_err(|e| ShardFault::from(&e))
                }
                Self::Peer { mut send, mut recv } => {
                    if let Err(error) = send.send_message(&encode(&WritePart::End { chunk_len })).await {
                        return Err(reason(&mut recv, error).await);
                    }
                    send.finish()?;
                    let answer = recv.recv_message(ANSWER_BYTES_MAX).await?.ok_or(ShardFault::Unreachable)?;
                    decode::<Result<(), ShardFault>>(&answer)?
                }
            }
        })
    }
}

/// Why a peer takes no more of a shard. It stops reading when it refuses the shard, and its answer says why: it
/// may merely be short of memory or space, and must not be taken for a node that is gone.
async fn reason(recv: &mut BulkRecv, error: CallError) -> ShardFault {
    if error != CallError::PeerClosed {
        return error.into();
    }
    match timeout(REASON_TIMEOUT, recv.recv_message(ANSWER_BYTES_MAX)).await {
        Ok(Ok(Some(answer))) => match decode::<Result<(), ShardFault>>(&answer) {
            Ok(Err(fault)) => fault,
            _ => error.into(),
        },
        _ => error.into(),
    }
}

impl From<CallError> for ShardFault {
    fn from(error: CallError) -> Self {
        match error {
            CallError::Busy => Self::Busy,
            CallError::TooLarge => Self::Malformed,
            CallError::Unreachable { .. }
            | CallError::Timeout
            | CallError::Refused(_)
            | CallError::PeerClosed => Self::Unreachable,
        }
    }
}

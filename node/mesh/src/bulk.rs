//! Bulk streams: bytes in volume between two nodes, with flow control and
//! deadlines.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use mucura_runtime::BoxFuture;
use mucura_types::NodeId;
use quinn::VarInt;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, timeout_at};

use crate::call::find_peer;
use crate::codes::{self, connect_error};
use crate::error::CallError;
use crate::frame::{CallHeader, header, message, remaining_ms, with_deadline};
use crate::hello::Kind;
use crate::shared::Shared;
use crate::stream::{Input, Output};
use crate::trace::current_trace;
use crate::{dial, tcp};

/// The longest header that opens a bulk stream, in bytes.
pub(crate) const BULK_HEADER_BYTES_MAX: usize = 64 << 10;

pub(crate) async fn open(
    shared: &Arc<Shared>,
    to: NodeId,
    method: u16,
    head: Bytes,
    deadline: Instant,
) -> Result<(BulkSend, BulkRecv), CallError> {
    let len = match u32::try_from(head.len()) {
        Ok(len) if head.len() <= BULK_HEADER_BYTES_MAX => len,
        _ => return Err(CallError::TooLarge),
    };
    let peer = find_peer(shared, to)?;
    let permit = peer.bulk_streams.clone().try_acquire_owned().map_err(|_| CallError::Busy)?;
    let (send, recv) = match timeout_at(deadline, tcp::open(shared, to)).await {
        Ok(Some((send, recv))) => (Output::Tcp(send), Input::Tcp(recv)),
        _ => {
            let connection = dial::connection(shared, &peer, Kind::Bulk, peer.next_lane(), deadline).await?;
            let opening = async { connection.open_bi().await.map_err(|e| connect_error(&e)) };
            let (send, recv) = with_deadline(deadline, opening).await?;
            (Output::Quic(send), Input::quic(recv))
        }
    };
    let time = StreamLimits { deadline, stall: shared.limits.stall_timeout };
    let (mut send, recv) = stream_halves(send, recv, time, permit);
    let fields = CallHeader { method, deadline_ms: remaining_ms(deadline), trace: current_trace(), len };
    send.send_all(&mut [header(&fields), head]).await?;
    Ok((send, recv))
}

/// Wraps the two halves of a stream. They share one permit, which is released
/// when both are dropped.
pub(crate) fn stream_halves(
    send: Output,
    recv: Input,
    time: StreamLimits,
    permit: OwnedSemaphorePermit,
) -> (BulkSend, BulkRecv) {
    let permit = Arc::new(permit);
    let send = BulkSend { stream: send, time, ended: false, _permit: permit.clone() };
    (send, BulkRecv { stream: recv, time, ended: false, _permit: permit })
}

/// The deadline of a stream, and how long it may make no progress.
#[derive(Clone, Copy)]
pub(crate) struct StreamLimits {
    pub(crate) deadline: Instant,
    pub(crate) stall: Duration,
}

impl StreamLimits {
    async fn bound<T>(self, work: impl Future<Output = Result<T, CallError>>) -> Result<T, CallError> {
        with_deadline(self.deadline.min(Instant::now() + self.stall), work).await
    }
}

/// The sending half of a bulk stream. If it is dropped before
/// [`BulkSend::finish`], the stream is reset, so that the peer gets
/// [`CallError::PeerClosed`] and never takes the part that it has for the
/// whole.
pub struct BulkSend {
    stream: Output,
    pub(crate) time: StreamLimits,
    ended: bool,
    _permit: Arc<OwnedSemaphorePermit>,
}

/// The receiving half of a bulk stream. Dropping it before the end tells the
/// peer to stop sending.
pub struct BulkRecv {
    stream: Input,
    pub(crate) time: StreamLimits,
    ended: bool,
    _permit: Arc<OwnedSemaphorePermit>,
}

impl BulkSend {
    /// Sends bytes, and waits while the peer's
    /// flow-control window is full. When this returns, the bytes may still be
    /// on their way.
    ///
    /// # Errors
    /// [`CallError::Timeout`] past the deadline, or if the peer takes nothing
    /// for too long; [`CallError::Busy`] if the peer did not accept the stream;
    /// [`CallError::PeerClosed`] if the peer or the connection ended it.
    pub async fn send(&mut self, bytes: Bytes) -> Result<(), CallError> {
        self.send_all(&mut [bytes]).await
    }

    /// Sends one message, which the peer reads with [`BulkRecv::recv_message`].
    ///
    /// # Errors
    /// As [`BulkSend::send`].
    pub async fn send_message(&mut self, body: &[u8]) -> Result<(), CallError> {
        if u32::try_from(body.len()).is_err() {
            return Err(CallError::TooLarge);
        }
        self.send_all(&mut [message(body)]).await
    }

    /// Sends these bytes before those of other streams of the connection.
    pub fn hurry(&mut self) {
        self.stream.hurry();
    }

    /// Marks the end of the stream. Only an answer of the peer tells whether it
    /// received everything.
    ///
    /// # Errors
    /// [`CallError::PeerClosed`] if the peer ended the stream before.
    pub fn finish(&mut self) -> Result<(), CallError> {
        self.ended = true;
        self.stream.finish()
    }

    /// Aborts the stream. The peer gets [`CallError::PeerClosed`].
    pub fn reset(&mut self) {
        self.abort(codes::STREAM_CANCELLED);
    }

    pub(crate) fn abort(&mut self, code: VarInt) {
        self.ended = true;
        self.stream.reset(code);
    }

    pub(crate) fn send_all<'a>(
        &'a mut self,
        pieces: &'a mut [Bytes],
    ) -> BoxFuture<'a, Result<(), CallError>> {
        Box::pin(async move {
            // The stall time-out holds for each part of 1 MiB: a large piece needs
            // many windows of the peer, and may take longer.
            for piece in pieces {
                while !piece.is_empty() {
                    let part = piece.split_to(piece.len().min(SEND_STEP));
                    self.time.bound(self.stream.send(part)).await?;
                }
            }
            Ok(())
        })
    }
}

/// The peer must take this many bytes within the stall time-out.
const SEND_STEP: usize = 1 << 20;

impl Drop for BulkSend {
    fn drop(&mut self) {
        if !self.ended {
            self.abort(codes::STREAM_CANCELLED);
        }
    }
}

impl BulkRecv {
    /// Returns the next bytes as they arrived, or `None` at the end of the
    /// stream. Dropping this future loses nothing. Pieces share receive buffers
    /// of up to 64 KiB, so copy what is kept for long.
    ///
    /// # Errors
    /// As [`BulkSend::send`].
    pub async fn recv(&mut self) -> Result<Option<Bytes>, CallError> {
        Ok(self.has_more().await?.then(|| self.stream.take_piece()))
    }

    /// Waits until more bytes have come, and leaves them to be read. Returns `false` at the end of the
    /// stream. After a time-out it can be called again: nothing is lost.
    ///
    /// # Errors
    /// As [`BulkSend::send`].
    pub async fn has_more(&mut self) -> Result<bool, CallError> {
        if self.stream.has_pieces() {
            return Ok(true);
        }
        if !self.ended {
            self.ended = !self.wait_for_bytes().await?;
        }
        Ok(!self.ended)
    }

    fn wait_for_bytes(&mut self) -> BoxFuture<'_, Result<bool, CallError>> {
        Box::pin(self.time.bound(self.stream.has_more()))
    }

    /// Reads exactly `bytes.len()` bytes.
    ///
    /// # Errors
    /// As [`BulkSend::send`]; [`CallError::PeerClosed`] if the stream ends first.
    pub fn recv_into<'a>(&'a mut self, mut bytes: &'a mut [u8]) -> BoxFuture<'a, Result<(), CallError>> {
        Box::pin(async move {
            while !bytes.is_empty() {
                if !self.has_more().await? {
                    return Err(CallError::PeerClosed);
                }
                let filled = self.stream.take_into(bytes);
                bytes = &mut bytes[filled..];
            }
            Ok(())
        })
    }

    /// Reads one message that was sent with [`BulkSend::send_message`], of at
    /// most `max` bytes. Returns `None` if the stream ended before it.
    ///
    /// # Errors
    /// As [`BulkRecv::recv_into`]; [`CallError::TooLarge`] past `max`.
    pub fn recv_message(&mut self, max: usize) -> BoxFuture<'_, Result<Option<Vec<u8>>, CallError>> {
        Box::pin(async move {
            if !self.has_more().await? {
                return Ok(None);
            }
            let mut len = [0; 4];
            self.recv_into(&mut len).await?;
            let len = usize::try_from(u32::from_be_bytes(len)).unwrap_or(usize::MAX);
            if len > max {
                return Err(CallError::TooLarge);
            }
            let mut body = vec![0; len];
            self.recv_into(&mut body).await?;
            Ok(Some(body))
        })
    }

    /// Tells the peer to stop sending.
    pub fn stop(&mut self) {
        self.abort(codes::STREAM_CANCELLED);
    }

    pub(crate) fn abort(&mut self, code: VarInt) {
        self.ended = true;
        self.stream.stop(code);
    }
}

impl Drop for BulkRecv {
    fn drop(&mut self) {
        if !self.ended {
            self.abort(codes::STREAM_CANCELLED);
        }
    }
}

//! One TCP connection, shared by the two halves of its current stream and by the task that owns it.

use std::future::pending;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use quinn::VarInt;
use tokio::net::TcpStream;
use tokio::sync::Notify;
use tokio::task::coop::consume_budget;
use tokio::time::timeout;

use super::frames::Frames;
use super::wire::Wire;
use crate::error::CallError;
use crate::shared::lock;

/// The payload of a frame is still in the processor's cache when the kernel copies it.
const FRAME_BYTES: usize = 256 << 10;

pub(super) struct Channel {
    socket: Arc<TcpStream>,
    frames: Mutex<Frames>,
    /// Any of the three tasks may read what another is waiting for.
    changed: Notify,
    released: Notify,
}

/// Closes the connection when it is dropped, also while a stream is using it.
pub(super) struct Owner(pub(super) Arc<Channel>);

/// Held by both halves of a stream.
struct Lease(Arc<Channel>);

pub(crate) struct TcpSend(Arc<Lease>);

pub(crate) struct TcpRecv(Arc<Lease>);

impl Owner {
    pub(super) fn new(socket: TcpStream, tls: rustls::Connection) -> Self {
        let socket = Arc::new(socket);
        let frames = Mutex::new(Frames::new(Wire::new(socket.clone(), tls)));
        Self(Arc::new(Channel { socket, frames, changed: Notify::new(), released: Notify::new() }))
    }

    /// Waits until a stream has begun and both its halves are dropped, and then at most `limit` for the peer to end it.
    /// Returns whether the connection can carry another stream.
    pub(super) async fn complete_stream(&self, limit: Duration) -> bool {
        // While it waits, this writes the last frames of a stream that the socket did not take at once.
        let closed = self.0.wait(|frames| frames.wire.is_closed().then_some(()));
        tokio::select! {
            () = closed => return false,
            () = self.0.released.notified() => {}
        }
        let drained = self.0.wait(|frames| match frames.drain() {
            true => Some(true),
            false => frames.wire.is_closed().then_some(false),
        });
        timeout(limit, drained).await.unwrap_or(false)
    }
}

impl Channel {
    pub(super) fn begin_stream(self: Arc<Self>) -> (TcpSend, TcpRecv) {
        lock(&self.frames).begin_stream();
        let lease = Arc::new(Lease(self));
        (TcpSend(lease.clone()), TcpRecv(lease))
    }

    /// Whether a connection between two streams is still open.
    pub(super) fn is_usable(&self) -> bool {
        self.turn(Frames::drain)
    }

    pub(super) fn close(&self) {
        self.turn(|frames| frames.wire.close());
    }

    fn turn<T>(&self, step: impl FnOnce(&mut Frames) -> T) -> T {
        let mut frames = lock(&self.frames);
        let before = (frames.events, frames.wire.is_closed());
        frames.wire.begin_turn();
        let result = step(&mut frames);
        let has_changed = before != (frames.events, frames.wire.is_closed());
        drop(frames);
        if has_changed {
            self.changed.notify_waiters();
        }
        result
    }

    /// A turn whose caller does not wait until its frames are written.
    fn last_turn<T>(&self, step: impl FnOnce(&mut Frames) -> T) -> T {
        self.turn(|frames| {
            let result = step(frames);
            frames.events += u64::from(!frames.wire.is_flushed());
            result
        })
    }

    /// Repeats `step` whenever the connection may have made progress, until it returns a result.
    async fn wait<T>(&self, mut step: impl FnMut(&mut Frames) -> Option<T>) -> T {
        loop {
            consume_budget().await;
            let changed = self.changed.notified();
            let interest = match self.turn(|frames| step(frames).ok_or_else(|| frames.wire.interest())) {
                Ok(result) => return result,
                Err(interest) => interest,
            };
            let ready = async {
                match interest {
                    Some(interest) => self.socket.ready(interest).await,
                    None => pending().await,
                }
            };
            tokio::select! {
                ready = ready => if ready.is_err() { self.close() },
                () = changed => {}
            }
        }
    }
}

impl TcpSend {
    /// Returns when the kernel has all bytes. If this future is dropped, a part of them may have been sent.
    pub(crate) async fn send(&mut self, bytes: &[u8]) -> Result<(), CallError> {
        let mut parts = bytes.chunks(FRAME_BYTES);
        let step = |frames: &mut Frames| {
            while frames.wire.is_flushed() && !frames.wire.is_closed() {
                let Some(part) = parts.next() else { return Some(Ok(())) };
                match frames.check_output() {
                    Ok(()) => frames.write_data(part),
                    Err(error) => return Some(Err(error)),
                }
            }
            frames.check_output().err().map(Err)
        };
        self.0.0.wait(step).await
    }

    pub(crate) fn finish(&mut self) -> Result<(), CallError> {
        self.0.0.last_turn(|frames| {
            frames.end_output(None);
            if frames.wire.is_closed() { Err(CallError::PeerClosed) } else { Ok(()) }
        })
    }

    pub(crate) fn reset(&mut self, code: VarInt) {
        self.0.0.last_turn(|frames| frames.end_output(Some(code)));
    }
}

impl TcpRecv {
    pub(crate) async fn has_more(&mut self) -> Result<bool, CallError> {
        self.0.0.wait(Frames::has_more).await
    }

    /// Copies the bytes that have arrived, and returns their number.
    pub(crate) fn take_into(&mut self, bytes: &mut [u8]) -> usize {
        self.0.0.turn(|frames| frames.take_into(bytes))
    }

    pub(crate) fn stop(&mut self, code: VarInt) {
        self.0.0.last_turn(|frames| frames.stop_input(code));
    }
}

impl Drop for Owner {
    fn drop(&mut self) {
        self.0.close();
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        self.0.released.notify_one();
    }
}

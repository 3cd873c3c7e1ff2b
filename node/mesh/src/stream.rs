//! The two directions of a bulk stream on either transport, without deadlines.

use std::collections::VecDeque;

use bytes::{Buf as _, Bytes};
use quinn::{RecvStream, SendStream, VarInt};

use crate::error::CallError;
use crate::frame::{read_error, write_error};
use crate::tcp::{TcpRecv, TcpSend};

/// How many pieces are taken from quinn in one call.
const PIECES: usize = 128;
/// The longest piece that is copied from a TCP connection.
const PIECE_BYTES: usize = 64 << 10;

pub(crate) enum Output {
    Quic(SendStream),
    Tcp(TcpSend),
}

pub(crate) enum Input {
    Quic { stream: RecvStream, pieces: VecDeque<Bytes> },
    Tcp(TcpRecv),
}

impl Output {
    pub(crate) async fn send(&mut self, bytes: Bytes) -> Result<(), CallError> {
        match self {
            Self::Quic(stream) => stream.write_chunk(bytes).await.map_err(write_error),
            Self::Tcp(stream) => stream.send(&bytes).await,
        }
    }

    pub(crate) fn hurry(&mut self) {
        // A TCP connection has no other streams.
        if let Self::Quic(stream) = self {
            // This fails only if the stream has ended.
            stream.set_priority(1).ok();
        }
    }

    pub(crate) fn finish(&mut self) -> Result<(), CallError> {
        match self {
            Self::Quic(stream) => stream.finish().map_err(|_| CallError::PeerClosed),
            Self::Tcp(stream) => stream.finish(),
        }
    }

    pub(crate) fn reset(&mut self, code: VarInt) {
        match self {
            // This fails only if the stream has ended.
            Self::Quic(stream) => stream.reset(code).unwrap_or_default(),
            Self::Tcp(stream) => stream.reset(code),
        }
    }
}

impl Input {
    pub(crate) fn quic(stream: RecvStream) -> Self {
        Self::Quic { stream, pieces: VecDeque::new() }
    }

    /// Whether `has_more` is known to return `true` at once.
    pub(crate) fn has_pieces(&self) -> bool {
        matches!(self, Self::Quic { pieces, .. } if !pieces.is_empty())
    }

    /// Waits until bytes can be taken, or the stream has ended in order. Dropping this future loses nothing.
    pub(crate) async fn has_more(&mut self) -> Result<bool, CallError> {
        match self {
            Self::Quic { stream, pieces } => {
                let mut bufs = [const { Bytes::new() }; PIECES];
                let count = stream.read_chunks(&mut bufs).await.map_err(read_error)?;
                pieces.extend(bufs.into_iter().take(count.unwrap_or(0)));
                Ok(count.is_some())
            }
            Self::Tcp(stream) => stream.has_more().await,
        }
    }

    /// Takes some of the bytes that have arrived.
    pub(crate) fn take_piece(&mut self) -> Bytes {
        match self {
            Self::Quic { pieces, .. } => pieces.pop_front().unwrap_or_default(),
            Self::Tcp(stream) => {
                let mut piece = vec![0; PIECE_BYTES];
                let len = stream.take_into(&mut piece);
                Bytes::from(piece).split_to(len)
            }
        }
    }

    /// Copies the bytes that have arrived, and returns their number.
    pub(crate) fn take_into(&mut self, bytes: &mut [u8]) -> usize {
        let pieces = match self {
            Self::Quic { pieces, .. } => pieces,
            Self::Tcp(stream) => return stream.take_into(bytes),
        };
        let mut filled = 0;
        for piece in pieces.iter_mut() {
            let len = piece.len().min(bytes.len() - filled);
            piece.copy_to_slice(&mut bytes[filled..filled + len]);
            filled += len;
        }
        // Dropping a piece is an atomic operation, which waits for all earlier writes to memory. So it follows the last copy.
        while pieces.pop_front_if(|piece| piece.is_empty()).is_some() {}
        filled
    }

    pub(crate) fn stop(&mut self, code: VarInt) {
        match self {
            // This fails only if the stream has ended.
            Self::Quic { stream, .. } => stream.stop(code).unwrap_or_default(),
            Self::Tcp(stream) => stream.stop(code),
        }
    }
}

//! Turns the bytes of a TCP connection into one stream after another, each of which can be finished, reset or stopped.

use std::collections::VecDeque;
use std::io::Read as _;

use quinn::VarInt;

use super::wire::Wire;
use crate::codes::stream_error;
use crate::error::CallError;

/// A kind, an error code, and a number whose meaning depends on the kind.
const HEADER_BYTES: usize = 6;
/// The number is the length of the payload that follows.
const DATA: u8 = 0;
const FINISH: u8 = 1;
const RESET: u8 = 2;
/// The number is that of the stream, because this frame can arrive after the next stream has begun.
const STOP: u8 = 3;

/// A sender reads this far ahead of its receiving half, to find a `STOP` that follows a short response.
const READ_AHEAD_MAX: usize = 4 << 10;
/// A peer that sends more than the sockets can hold after a `STOP` has not read it, so its connection is closed.
const DISCARDED_MAX: usize = 16 << 20;

pub(super) struct Frames {
    pub(super) wire: Wire,
    /// The part of the next header that has arrived.
    header: Vec<u8>,
    /// The unread bytes of the current `DATA` frame.
    payload_left: usize,
    stream_number: u32,
    stream: Stream,
    /// Counts the changes that the other half of the stream may be waiting for.
    pub(super) events: u64,
}

#[derive(Default)]
struct Stream {
    read_ahead: VecDeque<u8>,
    /// How the peer has ended its direction.
    input_end: Option<Result<(), CallError>>,
    /// Set if the peer takes no more bytes.
    stopped: Option<CallError>,
    has_ended_output: bool,
    discarded: usize,
}

impl Frames {
    pub(super) fn new(wire: Wire) -> Self {
        let (header, stream) = (Vec::with_capacity(HEADER_BYTES), Stream::default());
        Self { wire, header, payload_left: 0, stream_number: 0, stream, events: 0 }
    }

    pub(super) fn begin_stream(&mut self) {
        self.stream_number = self.stream_number.wrapping_add(1);
        self.stream = Stream::default();
    }

    fn write(&mut self, kind: u8, code: VarInt, number: u32, payload: &[u8]) {
        let [a, b, c, d] = number.to_be_bytes();
        self.wire.write(&[kind, u8::try_from(code.into_inner()).unwrap_or(u8::MAX), a, b, c, d], payload);
    }

    pub(super) fn write_data(&mut self, payload: &[u8]) {
        match u32::try_from(payload.len()) {
            Ok(len) => self.write(DATA, VarInt::default(), len, payload),
            Err(_) => self.wire.close(),
        }
    }

    /// Ends this direction: in order, or with an error code.
    pub(super) fn end_output(&mut self, error: Option<VarInt>) {
        if !std::mem::replace(&mut self.stream.has_ended_output, true) {
            self.write(if error.is_some() { RESET } else { FINISH }, error.unwrap_or_default(), 0, &[]);
        }
    }

    pub(super) fn stop_input(&mut self, code: VarInt) {
        if self.has_payload() || self.stream.input_end.is_none() {
            self.write(STOP, code, self.stream_number, &[]);
        }
    }

    /// Fails if no more bytes can be sent.
    pub(super) fn check_output(&mut self) -> Result<(), CallError> {
        while self.stream.read_ahead.len() < READ_AHEAD_MAX && self.has_payload() {
            let max = self.payload_left.min(READ_AHEAD_MAX);
            self.payload_left -= self.wire.take(max, |bytes| self.stream.read_ahead.extend(bytes));
            self.events += 1;
        }
        match &self.stream.stopped {
            Some(error) => Err(error.clone()),
            None if self.stream.has_ended_output || self.wire.is_closed() => Err(CallError::PeerClosed),
            None => Ok(()),
        }
    }

    /// Whether the stream has more bytes. `None` if that is not known yet.
    pub(super) fn has_more(&mut self) -> Option<Result<bool, CallError>> {
        if !self.stream.read_ahead.is_empty() || self.has_payload() {
            return Some(Ok(true));
        }
        let end =
            self.stream.input_end.clone().or(self.wire.is_closed().then_some(Err(CallError::PeerClosed)));
        end.map(|end| end.map(|()| false))
    }

    /// Copies the bytes that have arrived, and returns their number.
    pub(super) fn take_into(&mut self, bytes: &mut [u8]) -> usize {
        let mut filled = self.stream.read_ahead.read(bytes).unwrap_or(0);
        while filled < bytes.len() && self.stream.read_ahead.is_empty() && self.has_payload() {
            let rest = &mut bytes[filled..];
            let max = self.payload_left.min(rest.len());
            let len = self.wire.take(max, |taken| rest[..taken.len()].copy_from_slice(taken));
            self.payload_left -= len;
            filled += len;
        }
        filled
    }

    /// Discards what the peer still sends in this stream. Returns whether the next stream can begin.
    pub(super) fn drain(&mut self) -> bool {
        while self.has_payload() {
            let len = self.wire.take(self.payload_left, |_| {});
            self.payload_left -= len;
            self.stream.discarded += len;
        }
        if self.stream.discarded > DISCARDED_MAX {
            self.wire.close();
        }
        self.stream.input_end.is_some() && self.wire.is_flushed() && !self.wire.is_closed()
    }

    /// Reads headers until a byte of payload is waiting.
    fn has_payload(&mut self) -> bool {
        while self.payload_left == 0 {
            let Ok(&[kind, code, number @ ..]) = <&[u8; HEADER_BYTES]>::try_from(&*self.header) else {
                if !self.wire.has_bytes() {
                    return false;
                }
                self.wire.take(HEADER_BYTES - self.header.len(), |bytes| self.header.extend(bytes));
                continue;
            };
            let (error, number) = (stream_error(code.into()), u32::from_be_bytes(number));
            match kind {
                STOP if number == self.stream_number => self.stream.stopped = Some(error),
                STOP => {}
                // This header belongs to the next stream.
                _ if self.stream.input_end.is_some() => return false,
                DATA => self.payload_left = usize::try_from(number).unwrap_or(usize::MAX),
                FINISH => self.stream.input_end = Some(Ok(())),
                RESET => self.stream.input_end = Some(Err(error)),
                _ => {
                    self.wire.close();
                    return false;
                }
            }
            self.events += u64::from(kind != DATA);
            self.header.clear();
        }
        self.wire.has_bytes()
    }
}

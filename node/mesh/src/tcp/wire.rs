//! Encrypts and decrypts the bytes of one TCP connection without ever waiting.

use std::io::{self, BufRead as _, ErrorKind, IoSlice, Write};
use std::net::Shutdown;
use std::sync::Arc;

use rustls::Connection;
use socket2::SockRef;
use tokio::io::Interest;
use tokio::net::TcpStream;

/// The size of one read from the socket. rustls would read each record with a system call of its own.
const READ_BYTES: usize = 64 << 10;
/// A turn ends after this many reads, so that a fast sender cannot occupy a thread.
const READS_PER_TURN: u32 = 32;

pub(super) struct Wire {
    socket: Arc<TcpStream>,
    tls: Connection,
    /// Bytes from the socket, of which rustls has taken the first `taken`.
    encrypted: Vec<u8>,
    taken: usize,
    reads_left: u32,
    /// Whether this turn has needed more bytes than it could read.
    wants_read: bool,
    is_closed: bool,
}

impl Wire {
    /// `tls` has completed its handshake.
    pub(super) fn new(socket: Arc<TcpStream>, mut tls: Connection) -> Self {
        // A frame is queued whole, and the next one only after it has been written.
        tls.set_buffer_limit(None);
        let encrypted = Vec::with_capacity(READ_BYTES);
        Self { socket, tls, encrypted, taken: 0, reads_left: 0, wants_read: false, is_closed: false }
    }

    /// Begins a series of calls by one task.
    pub(super) fn begin_turn(&mut self) {
        (self.reads_left, self.wants_read) = (READS_PER_TURN, false);
        self.flush();
    }

    /// What the socket must become ready for before another turn can get further.
    pub(super) fn interest(&self) -> Option<Interest> {
        let wanted = [(self.wants_read, Interest::READABLE), (!self.is_flushed(), Interest::WRITABLE)];
        let wanted = wanted.into_iter().filter(|(is_wanted, _)| *is_wanted && !self.is_closed);
        wanted.map(|(_, interest)| interest).reduce(Interest::add)
    }

    pub(super) fn is_closed(&self) -> bool {
        self.is_closed
    }

    pub(super) fn close(&mut self) {
        self.is_closed = true;
        // This fails only if the connection has already ended.
        SockRef::from(&*self.socket).shutdown(Shutdown::Both).ok();
    }

    pub(super) fn is_flushed(&self) -> bool {
        !self.tls.wants_write()
    }

    /// Encrypts both parts, and writes as much as the socket takes.
    pub(super) fn write(&mut self, header: &[u8], payload: &[u8]) {
        if self.is_closed {
            return;
        }
        match self.tls.writer().write_vectored(&[IoSlice::new(header), IoSlice::new(payload)]) {
            Ok(len) if len == header.len() + payload.len() => self.flush(),
            _ => self.close(),
        }
    }

    fn flush(&mut self) {
        while !self.is_closed && self.tls.wants_write() {
            match self.tls.write_tls(&mut Output(&self.socket)) {
                Ok(1..) => {}
                Err(error) if error.kind() == ErrorKind::WouldBlock => return,
                _ => self.close(),
            }
        }
    }

    /// Whether decrypted bytes are waiting, after reading from the socket if necessary.
    pub(super) fn has_bytes(&mut self) -> bool {
        loop {
            match self.tls.reader().fill_buf().map(<[u8]>::len) {
                Ok(1..) => return true,
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                _ => self.close(),
            }
            if self.is_closed || (self.taken == self.encrypted.len() && !self.read_socket()) {
                return false;
            }
            match self.tls.read_tls(&mut &self.encrypted[self.taken..]) {
                Ok(len @ 1..) if self.tls.process_new_packets().is_ok() => self.taken += len,
                _ => self.close(),
            }
        }
    }

    fn read_socket(&mut self) -> bool {
        self.encrypted.clear();
        self.taken = 0;
        if let Some(reads_left) = self.reads_left.checked_sub(1) {
            self.reads_left = reads_left;
            match self.socket.try_read_buf(&mut self.encrypted) {
                Ok(1..) => return true,
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                _ => self.close(),
            }
        }
        self.wants_read = true;
        false
    }

    /// Passes up to `max` of the waiting bytes to `sink`, and returns their number.
    pub(super) fn take(&mut self, max: usize, sink: impl FnOnce(&[u8])) -> usize {
        let mut reader = self.tls.reader();
        let waiting = reader.fill_buf().unwrap_or_default();
        let len = waiting.len().min(max);
        sink(&waiting[..len]);
        reader.consume(len);
        len
    }
}

struct Output<'a>(&'a TcpStream);

impl Write for Output<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.try_write(bytes)
    }

    fn write_vectored(&mut self, parts: &[IoSlice<'_>]) -> io::Result<usize> {
        self.0.try_write_vectored(parts)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

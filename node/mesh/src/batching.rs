//! Passes as many datagrams to the kernel in one system call as it takes.
//!
//! quinn passes at most ten, which is 14 kB on Ethernet, and its task yields after twenty. The kernel takes 64 kB, and most of its work is
//! the same for any size. So each task of quinn collects its datagrams in a [`Batch`], and sends the rest before it yields. No datagram
//! waits for a timer.

use std::cell::RefCell;
use std::future::poll_fn;
use std::io::{self, IoSliceMut};
use std::net::{SocketAddr, UdpSocket};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Instant;

use mucura_runtime::BoxFuture;
use quinn::udp::{RecvMeta, Transmit};
use quinn::{AsyncTimer, AsyncUdpSocket, Runtime, TokioRuntime, UdpPoller};

/// The longest payload of one call to send. The kernel also joins received datagrams up to about this size.
const CALL_BYTES_MAX: usize = 65_507;
/// quinn's `MAX_TRANSMIT_SEGMENTS` and `MAX_TRANSMIT_DATAGRAMS`. If they change, batches only become smaller.
const QUINN_DATAGRAMS_PER_CALL: usize = 10;
const QUINN_DATAGRAMS_PER_POLL: usize = 20;
/// A task yields after it has sent about this much, which takes some 200 µs.
const TURN_BYTES: usize = 480 << 10;

tokio::task_local! {
    static BATCH: RefCell<Batch>;
}

/// Consecutive datagrams of one size to one peer. The last one may be shorter.
#[derive(Default)]
struct Batch {
    bytes: Vec<u8>,
    /// Describes `bytes`, and has no contents itself.
    header: Option<Transmit<'static>>,
    /// The datagrams and the bytes that quinn has passed in its current poll.
    produced: (usize, usize),
}

impl Batch {
    fn can_append(&self, next: &Transmit<'_>) -> bool {
        let path = |transmit: &Transmit<'_>| (transmit.destination, transmit.ecn, transmit.src_ip);
        let Some(header @ Transmit { segment_size: Some(size), .. }) = &self.header else { return false };
        !self.bytes.is_empty()
            && self.bytes.len().is_multiple_of(*size)
            && path(header) == path(next)
            && next.segment_size.map_or(next.contents.len() <= *size, |next| next == *size)
    }

    /// With `all`, this also sends what does not fill a call. After an error, the batch still has what was not sent.
    fn send(&mut self, socket: &dyn AsyncUdpSocket, all: bool) -> io::Result<()> {
        let Some(header @ Transmit { segment_size: Some(size), .. }) = &self.header else { return Ok(()) };
        let full = size * datagrams_per_call(socket, *size);
        while self.bytes.len() >= if all { 1 } else { full } {
            let len = self.bytes.len().min(full);
            socket.try_send(&Transmit {
                contents: &self.bytes[..len],
                segment_size: (len > *size).then_some(*size),
                ..*header
            })?;
            self.bytes.drain(..len);
        }
        Ok(())
    }
}

fn datagrams_per_call(socket: &dyn AsyncUdpSocket, size: usize) -> usize {
    socket.max_transmit_segments().min(CALL_BYTES_MAX / size).max(1)
}

/// Both the socket and the runtime of one quinn endpoint.
#[derive(Debug)]
pub(crate) struct BatchingSocket {
    pub(crate) socket: Arc<dyn AsyncUdpSocket>,
    /// The longest datagram of any connection.
    pub(crate) mtu: u16,
}

impl BatchingSocket {
    /// After an error, nothing of `transmit` was taken, so quinn can pass it again.
    fn send_through(&self, batch: &mut Batch, transmit: &Transmit<'_>) -> io::Result<()> {
        let len = transmit.contents.len();
        let size = transmit.segment_size.unwrap_or(len).max(1);
        let continues = batch.can_append(transmit);
        batch.send(&*self.socket, !continues)?;
        if continues {
            batch.bytes.extend_from_slice(transmit.contents);
        } else if (self.max_transmit_segments()..datagrams_per_call(&*self.socket, size))
            .contains(&(len / size))
        {
            // quinn has stopped at its limit, so more is likely to follow, and the kernel accepts more in one call.
            batch.header = Some(Transmit { contents: &[], segment_size: Some(size), ..*transmit });
            batch.bytes.reserve(CALL_BYTES_MAX + len);
            batch.bytes.extend_from_slice(transmit.contents);
        } else {
            self.socket.try_send(transmit)?;
        }
        batch.produced = (batch.produced.0 + len.div_ceil(size), batch.produced.1 + len);
        Ok(())
    }
}

/// Runs a task of quinn, and sends its batch each time before it yields.
async fn drive(mut task: BoxFuture<'static, ()>, socket: Arc<dyn AsyncUdpSocket>) {
    let mut writable = socket.clone().create_io_poller();
    let turn = |cx: &mut Context<'_>| {
        let mut sent = 0;
        while sent < TURN_BYTES {
            if task.as_mut().poll(cx).is_ready() {
                return Poll::Ready(());
            }
            let (datagrams, bytes) = BATCH.with(|batch| std::mem::take(&mut batch.borrow_mut().produced));
            if datagrams < QUINN_DATAGRAMS_PER_POLL {
                break;
            }
            sent += bytes;
        }
        BATCH.with(|batch| {
            let mut batch = batch.borrow_mut();
            while batch.send(&*socket, true).is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock) {
                if ready!(writable.as_mut().poll_writable(cx)).is_err() {
                    break;
                }
            }
            // An idle connection holds no buffer. After an error, QUIC treats the rest as lost.
            *batch = Batch::default();
            Poll::Pending
        })
    };
    BATCH.scope(RefCell::default(), poll_fn(turn)).await;
}

impl Runtime for BatchingSocket {
    fn spawn(&self, task: BoxFuture<'static, ()>) {
        tokio::spawn(drive(task, self.socket.clone()));
    }

    fn new_timer(&self, at: Instant) -> Pin<Box<dyn AsyncTimer>> {
        TokioRuntime.new_timer(at)
    }

    fn wrap_udp_socket(&self, socket: UdpSocket) -> io::Result<Arc<dyn AsyncUdpSocket>> {
        TokioRuntime.wrap_udp_socket(socket)
    }

    fn now(&self) -> Instant {
        TokioRuntime.now()
    }
}

impl AsyncUdpSocket for BatchingSocket {
    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        self.socket.clone().create_io_poller()
    }

    fn try_send(&self, transmit: &Transmit<'_>) -> io::Result<()> {
        // The task that accepts connections sends its refusals itself, and has no batch.
        BATCH
            .try_with(|batch| self.send_through(&mut batch.borrow_mut(), transmit))
            .unwrap_or_else(|_| self.socket.try_send(transmit))
    }

    fn poll_recv(
        &self,
        cx: &mut Context<'_>,
        buffers: &mut [IoSliceMut<'_>],
        meta: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        self.socket.poll_recv(cx, buffers, meta)
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.socket.local_addr()
    }

    fn max_transmit_segments(&self) -> usize {
        datagrams_per_call(&*self.socket, self.mtu.into()).min(QUINN_DATAGRAMS_PER_CALL)
    }

    /// quinn allocates 32 buffers, each for this many of the longest datagrams.
    fn max_receive_segments(&self) -> usize {
        self.socket.max_receive_segments().min(usize::from(u16::MAX).div_ceil(self.mtu.into()))
    }

    fn may_fragment(&self) -> bool {
        self.socket.may_fragment()
    }
}

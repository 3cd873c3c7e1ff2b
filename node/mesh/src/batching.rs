//! Tells quinn how many datagrams fit into one call to the kernel.

use std::io::{self, IoSliceMut};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use quinn::udp::{RecvMeta, Transmit};
use quinn::{AsyncUdpSocket, UdpPoller};

/// The kernel splits or joins datagrams in batches of less than this many bytes.
const BATCH_BYTES: usize = 64 << 10;

/// A socket whose batches are sized for its longest datagrams. quinn would send ten of them at once, and allocate 32
/// receive buffers for 64 of them each.
#[derive(Debug)]
pub(crate) struct BatchingSocket {
    pub(crate) socket: Arc<dyn AsyncUdpSocket>,
    pub(crate) mtu: u16,
}

impl AsyncUdpSocket for BatchingSocket {
    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        self.socket.clone().create_io_poller()
    }

    fn try_send(&self, transmit: &Transmit<'_>) -> io::Result<()> {
        self.socket.try_send(transmit)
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
        self.socket.max_transmit_segments().min(BATCH_BYTES / usize::from(self.mtu))
    }

    fn max_receive_segments(&self) -> usize {
        self.socket.max_receive_segments().min(BATCH_BYTES.div_ceil(self.mtu.into()))
    }

    fn may_fragment(&self) -> bool {
        self.socket.may_fragment()
    }
}

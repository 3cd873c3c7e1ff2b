//! UDP in memory, over which the nodes speak QUIC.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind, IoSliceMut};
use std::net::{Ipv4Addr, SocketAddr};
use std::pin::Pin;
use std::sync::atomic::{AtomicU16, Ordering};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, ready};

use mucura_mesh::SocketFactory;
use mucura_mesh::datagrams::{AsyncUdpSocket, RecvMeta, Transmit, UdpPoller};
use tokio::sync::mpsc::{Receiver, Sender, channel};

/// Datagrams beyond this are dropped, as by a full socket buffer.
const QUEUE_DATAGRAMS_MAX: usize = 8192;
const FIRST_PORT: u16 = 61_000;

/// The sender's address, and the payload.
type Datagram = (SocketAddr, Vec<u8>);

/// Delivers datagrams by their destination address.
#[derive(Debug, Default)]
pub(super) struct Switch {
    queues: Mutex<BTreeMap<SocketAddr, Sender<Datagram>>>,
    ports_used: AtomicU16,
}

impl Switch {
    pub(super) fn new_address(&self) -> SocketAddr {
        (Ipv4Addr::LOCALHOST, FIRST_PORT + self.ports_used.fetch_add(1, Ordering::Relaxed)).into()
    }

    pub(super) fn sockets(self: &Arc<Self>) -> SocketFactory {
        let switch = self.clone();
        SocketFactory::simulated(move |address| Ok(Arc::new(switch.bind(address))))
            .with_names(|address| Ok(vec![address.parse().map_err(|_| ErrorKind::NotFound)?]))
    }

    /// A node that restarts takes over the address of its former socket.
    fn bind(self: &Arc<Self>, address: SocketAddr) -> Socket {
        let address = if address.port() == 0 { self.new_address() } else { address };
        let (sender, receiver) = channel(QUEUE_DATAGRAMS_MAX);
        self.queues.lock().unwrap().insert(address, sender);
        Socket { address, switch: self.clone(), received: Mutex::new(receiver) }
    }
}

#[derive(Debug)]
struct Socket {
    address: SocketAddr,
    switch: Arc<Switch>,
    received: Mutex<Receiver<Datagram>>,
}

impl AsyncUdpSocket for Socket {
    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        Box::pin(AlwaysWritable)
    }

    fn try_send(&self, transmit: &Transmit<'_>) -> io::Result<()> {
        if let Some(queue) = self.switch.queues.lock().unwrap().get(&transmit.destination) {
            queue.try_send((self.address, transmit.contents.to_vec())).ok();
        }
        Ok(())
    }

    fn poll_recv(
        &self,
        context: &mut Context<'_>,
        buffers: &mut [IoSliceMut<'_>],
        meta: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        let Some((addr, payload)) = ready!(self.received.lock().unwrap().poll_recv(context)) else {
            return Poll::Pending;
        };
        let len = payload.len();
        buffers[0][..len].copy_from_slice(&payload);
        meta[0] = RecvMeta { addr, len, stride: len, ..RecvMeta::default() };
        Poll::Ready(Ok(1))
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.address)
    }

    fn may_fragment(&self) -> bool {
        false
    }
}

#[derive(Debug)]
struct AlwaysWritable;

impl UdpPoller for AlwaysWritable {
    fn poll_writable(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}

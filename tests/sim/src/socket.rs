//! Datagram sockets of the simulated network, on which the mesh runs QUIC.

use std::future::Future;
use std::io::{self, ErrorKind, IoSliceMut};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};

use futures_util::FutureExt;
use mucura_mesh::SocketFactory;
use mucura_mesh::datagrams::{AsyncUdpSocket, RecvMeta, Transmit, UdpPoller};
use turmoil::net::UdpSocket;

use crate::choices::Choices;
use crate::trace::Trace;

type Readable = Pin<Box<dyn Future<Output = io::Result<()>> + Send>>;

/// The open sockets of a machine's process. They are closed from here when the process dies: the parts of a
/// process hold references to each other, so that its death does not drop the sockets.
#[derive(Clone)]
pub(crate) struct Plug {
    open: Arc<Mutex<Vec<Arc<SimSocket>>>>,
    loss: Arc<Mutex<Loss>>,
    is_resolver_away: Arc<AtomicBool>,
    trace: Trace,
}

/// Chooses which datagrams are lost on their way.
struct Loss {
    per_mille: u32,
    choices: Choices,
}

impl Plug {
    pub(crate) fn new(trace: Trace, choices: Choices) -> Self {
        Self {
            open: Arc::default(),
            is_resolver_away: Arc::default(),
            loss: Arc::new(Mutex::new(Loss { per_mille: 0, choices })),
            trace,
        }
    }

    /// From now on, so many in a thousand datagrams that the machine sends are lost.
    pub(crate) fn lose(&self, per_mille: u32) {
        self.loss.lock().unwrap().per_mille = per_mille;
    }

    pub(crate) fn set_resolver_away(&self, is_away: bool) {
        self.is_resolver_away.store(is_away, Ordering::Relaxed);
    }

    /// Closes the sockets of the process before. Must be called on the machine's simulated host.
    pub(crate) fn pull(&self) {
        for socket in self.open.lock().unwrap().drain(..) {
            *socket.readable.lock().unwrap() = None;
            *socket.socket.lock().unwrap() = None;
        }
    }

    /// Makes sockets of the simulated network. All that they send is part of the trace.
    pub(crate) fn sockets(&self) -> SocketFactory {
        let (plug, is_away) = (self.clone(), self.is_resolver_away.clone());
        SocketFactory::simulated(move |addr| {
            let bound = UdpSocket::bind(addr).now_or_never().unwrap_or(Err(ErrorKind::WouldBlock.into()))?;
            let socket = Arc::new(SimSocket {
                addr: bound.local_addr()?,
                socket: Mutex::new(Some(Arc::new(bound))),
                readable: Mutex::new(None),
                trace: plug.trace.clone(),
                loss: plug.loss.clone(),
            });
            plug.open.lock().unwrap().push(socket.clone());
            Ok(socket)
        })
        .with_names(move |host_and_port| {
            let (host, port) = host_and_port.rsplit_once(':').ok_or(ErrorKind::InvalidInput)?;
            let port = port.parse().map_err(|_| ErrorKind::InvalidInput)?;
            if is_away.load(Ordering::Relaxed) {
                return Err(io::Error::other("the resolver is away"));
            }
            // Each name also has an IPv6 address, which the machines cannot reach.
            let unreachable = SocketAddr::from(([0xfd00, 0, 0, 0, 0, 0, 0, 1], port));
            Ok(vec![
                unreachable,
                SocketAddr::new(host.parse().unwrap_or_else(|_| turmoil::lookup(host)), port),
            ])
        })
    }
}

/// A socket of the simulated network, as quinn needs it.
struct SimSocket {
    addr: SocketAddr,
    /// None once the socket is closed.
    socket: Mutex<Option<Arc<UdpSocket>>>,
    /// The wait for the next datagram, while none is there.
    readable: Mutex<Option<Readable>>,
    trace: Trace,
    loss: Arc<Mutex<Loss>>,
}

impl SimSocket {
    fn open(&self) -> io::Result<Arc<UdpSocket>> {
        self.socket.lock().unwrap().clone().ok_or_else(|| ErrorKind::NotConnected.into())
    }
}

impl std::fmt::Debug for SimSocket {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("SimSocket")
    }
}

/// A socket that can always be written to, as the simulated network takes everything at once.
#[derive(Debug)]
struct Always;

impl UdpPoller for Always {
    fn poll_writable(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}

impl AsyncUdpSocket for SimSocket {
    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        Box::pin(Always)
    }

    fn try_send(&self, transmit: &Transmit<'_>) -> io::Result<()> {
        self.trace.datagram(transmit.destination, transmit.contents);
        {
            let mut loss = self.loss.lock().unwrap();
            if loss.per_mille > 0 && loss.choices.within(0..1000) < u64::from(loss.per_mille) {
                return Ok(());
            }
        }
        match self.open()?.try_send_to(transmit.contents, transmit.destination) {
            // A simulated host that is down refuses datagrams. On a real network they would be lost without
            // an error.
            Err(error) if error.kind() == ErrorKind::ConnectionRefused => Ok(()),
            other => other.map(drop),
        }
    }

    fn poll_recv(
        &self,
        context: &mut Context<'_>,
        buffers: &mut [IoSliceMut<'_>],
        meta: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        let socket = self.open()?;
        let mut readable = self.readable.lock().unwrap();
        loop {
            if let Some(wait) = &mut *readable {
                std::task::ready!(wait.as_mut().poll(context))?;
                *readable = None;
            }
            let mut received = 0;
            for (buffer, meta) in buffers.iter_mut().zip(meta.iter_mut()) {
                match socket.try_recv_from(buffer) {
                    Ok((len, addr)) => {
                        *meta = RecvMeta { addr, len, stride: len, ..RecvMeta::default() };
                        received += 1;
                    }
                    Err(error) if error.kind() == ErrorKind::WouldBlock => break,
                    Err(error) => return Poll::Ready(Err(error)),
                }
            }
            if received > 0 {
                return Poll::Ready(Ok(received));
            }
            let socket = socket.clone();
            *readable = Some(Box::pin(async move { socket.readable().await }));
        }
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.addr)
    }

    fn may_fragment(&self) -> bool {
        false
    }
}

//! The TCP connections that this node has dialled to one peer.

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use quinn::Connection;
use rustls::pki_types::ServerName;
use tokio::net::{TcpSocket, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use tokio::time::{Instant, sleep, timeout};
use tokio_rustls::TlsConnector;
use tracing::info;

use super::channel::{Channel, Owner};
use super::{TcpStatus, configure, receive_probe, send_probe};
use crate::admission::{canonical_addr, read_certificate};
use crate::identity::{NodeCertificate, dns_name};
use crate::shared::{Shared, lock};

/// A burst of streams must not use up the peer's places for handshakes.
const HANDSHAKES_MAX: usize = 4;
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
const RETRY_DELAY: Duration = Duration::from_secs(5);

pub(super) struct Pool {
    control: Connection,
    certificate: NodeCertificate,
    handshakes: Semaphore,
    /// One permit for each connection that may still be opened.
    connections: Arc<Semaphore>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    status: Option<TcpStatus>,
    /// The connections without a stream, each with the end of its last one. The most recently used is last.
    idle: Vec<(Arc<Channel>, Instant)>,
}

impl Pool {
    pub(super) fn new(shared: &Shared, control: Connection, certificate: NodeCertificate) -> Self {
        let connections = Arc::new(Semaphore::new(shared.limits.bulk_streams));
        Self {
            control,
            certificate,
            handshakes: Semaphore::new(HANDSHAKES_MAX),
            connections,
            state: Mutex::default(),
        }
    }

    /// Keeps one spare connection, so that a node learns in the background when TCP stops or begins to work.
    pub(super) async fn maintain(self: Arc<Self>, shared: &Arc<Shared>) -> Infallible {
        loop {
            if !self.close_unused(shared.limits.unused_bulk_timeout) {
                self.add_connection(shared).await;
            }
            sleep(if self.is_connected() { CHECK_INTERVAL } else { RETRY_DELAY }).await;
        }
    }

    pub(super) fn status(&self) -> Option<TcpStatus> {
        lock(&self.state).status.clone()
    }

    fn is_connected(&self) -> bool {
        lock(&self.state).status == Some(TcpStatus::Connected)
    }

    /// An idle connection or a new one. `None` if TCP does not work, or all permitted connections are in use.
    pub(super) async fn take(self: &Arc<Self>, shared: &Arc<Shared>) -> Option<Arc<Channel>> {
        loop {
            match self.take_idle() {
                None if self.is_connected() => {}
                found => return found,
            }
            // The handshake has a task of its own. A caller that is not polled for a while would let it time out.
            let (pool, for_task, (done, added)) = (self.clone(), shared.clone(), oneshot::channel());
            shared.spawn(Box::pin(async move {
                let _handshake = pool.handshakes.acquire().await;
                let has_idle = !lock(&pool.state).idle.is_empty();
                // This fails if the caller has left.
                done.send(has_idle || (pool.is_connected() && pool.add_connection(&for_task).await)).ok();
            }));
            added.await.ok().filter(|has_added| *has_added)?;
        }
    }

    fn take_idle(&self) -> Option<Arc<Channel>> {
        loop {
            let (channel, _) = lock(&self.state).idle.pop()?;
            if channel.is_usable() {
                return Some(channel);
            }
            channel.close();
        }
    }

    fn put(&self, channel: Arc<Channel>) {
        let mut state = lock(&self.state);
        if state.status == Some(TcpStatus::Connected) {
            state.idle.push((channel, Instant::now()));
        } else {
            channel.close();
        }
    }

    /// Closes the idle connections that are broken, and all but one of those that no stream has needed for `period`.
    /// Returns whether any is left.
    fn close_unused(&self, period: Option<Duration>) -> bool {
        let idle = &mut lock(&self.state).idle;
        let newest = idle.last().map(|(channel, _)| channel.clone());
        let is_unused = |(channel, since): &mut (Arc<Channel>, Instant)| {
            let is_spare = newest.as_ref().is_some_and(|newest| Arc::ptr_eq(newest, channel));
            !channel.is_usable() || (!is_spare && period.is_some_and(|period| since.elapsed() >= period))
        };
        idle.extract_if(.., is_unused).for_each(|(channel, _)| channel.close());
        !idle.is_empty()
    }

    /// Opens an idle connection, and records whether TCP works.
    async fn add_connection(self: &Arc<Self>, shared: &Shared) -> bool {
        let Ok(permit) = self.connections.clone().try_acquire_owned() else { return false };
        let attempt = timeout(shared.limits.connect_timeout, self.dial(shared)).await;
        match attempt.unwrap_or_else(|_| Err(io::Error::other("the attempt timed out"))) {
            Ok(owner) => {
                self.set_status(TcpStatus::Connected);
                self.put(owner.0.clone());
                self.own(shared, owner, permit);
                true
            }
            Err(error) => {
                self.set_status(TcpStatus::Failed { reason: error.to_string() });
                false
            }
        }
    }

    fn set_status(&self, status: TcpStatus) {
        let (node, mut state) = (self.certificate.name.node, lock(&self.state));
        if state.status.as_ref() == Some(&status) {
            return;
        }
        match &status {
            TcpStatus::Connected => info!(%node, "shards for this peer use TCP"),
            TcpStatus::Failed { reason } => {
                info!(%node, reason, "cannot connect to this peer by TCP, so its shards use QUIC");
                state.idle.drain(..).for_each(|(channel, _)| channel.close());
            }
        }
        state.status = Some(status);
    }

    async fn dial(&self, shared: &Shared) -> io::Result<Owner> {
        let name = self.certificate.name;
        let server = ServerName::try_from(dns_name(name.site, name.node)).map_err(io::Error::other)?;
        let socket = connect_from(shared.endpoints[0].local_addr()?, self.control.remote_address()).await?;
        let connector = TlsConnector::from(shared.tls().tcp_client.clone());
        let (socket, tls) = connector.connect(server, socket).await?.into_inner();
        let found =
            read_certificate(tls.peer_certificates().unwrap_or_default()).map_err(io::Error::other)?;
        if (found.name, found.key) != (name, self.certificate.key) {
            return Err(io::Error::other("another node has this TCP port"));
        }
        let owner = Owner::new(socket, tls.into());
        let probe = async {
            let (mut send, mut recv) = owner.0.clone().begin_stream();
            send_probe(&mut send).await?;
            receive_probe(&mut recv).await
        };
        if probe.await.is_err() || !owner.complete_stream(shared.limits.stall_timeout).await {
            return Err(io::Error::other("the peer closed the connection after the TLS handshake"));
        }
        Ok(owner)
    }

    /// Starts the task that returns a connection to the pool after each stream.
    fn own(self: &Arc<Self>, shared: &Shared, owner: Owner, permit: OwnedSemaphorePermit) {
        let (pool, limit) = (self.clone(), shared.limits.stall_timeout);
        shared.spawn(Box::pin(async move {
            let reuse = async {
                while owner.complete_stream(limit).await {
                    pool.put(owner.0.clone());
                }
            };
            tokio::select! {
                () = reuse => {}
                _ = pool.control.closed() => {}
            }
            drop((owner, permit));
        }));
    }
}

/// Connects from the IP address of the UDP socket, for which the firewalls are open.
async fn connect_from(own: SocketAddr, peer: SocketAddr) -> io::Result<TcpStream> {
    let (mut own, peer) = (canonical_addr(own), canonical_addr(peer));
    let socket = if peer.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    if !own.ip().is_unspecified() {
        own.set_port(0);
        socket.bind(own)?;
    }
    let socket = socket.connect(peer).await?;
    configure(&socket)?;
    Ok(socket)
}

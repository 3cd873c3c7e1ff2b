//! Accepts the TCP connections of nodes that have a control connection with this one, and serves their streams.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use mucura_types::NodeId;
use quinn::Connection;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;
use tracing::debug;

use super::channel::Owner;
use super::{configure, receive_probe, send_probe};
use crate::admission::read_certificate;
use crate::places::Places;
use crate::serve::{log_panic, serve_bulk};
use crate::shared::{Shared, lock};
use crate::stream::{Input, Output};

const BACKLOG: u32 = 1024;
/// The pause after a failure to accept, such as a lack of file descriptors.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// What one peer may have open on all its TCP connections together.
struct Allowance {
    connections: Semaphore,
    streams: Arc<Semaphore>,
}

#[derive(Default)]
struct Allowances(Mutex<BTreeMap<NodeId, Weak<Allowance>>>);

impl Allowances {
    fn of(&self, node: NodeId, streams: usize) -> Arc<Allowance> {
        let mut all = lock(&self.0);
        all.get(&node).and_then(Weak::upgrade).unwrap_or_else(|| {
            // A peer may replace a connection before this node has seen the end of the old one.
            let connections = Semaphore::new(2 * streams);
            let allowance = Arc::new(Allowance { connections, streams: Arc::new(Semaphore::new(streams)) });
            all.retain(|_, other| other.strong_count() > 0);
            all.insert(node, Arc::downgrade(&allowance));
            allowance
        })
    }
}

pub(crate) fn listen(addr: SocketAddr) -> io::Result<TcpListener> {
    let socket = if addr.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    socket.set_reuseaddr(true)?;
    socket.bind(addr)?;
    socket.listen(BACKLOG)
}

/// Accepts connections until the mesh ends, and owns the tasks that serve them.
pub(crate) async fn accept_all(shared: Arc<Shared>, listener: TcpListener) {
    let (places, allowances, mut tasks) = (Places::new(), Arc::<Allowances>::default(), JoinSet::new());
    loop {
        tokio::select! {
            accepted = listener.accept() => match accepted {
                Ok((socket, from)) => {
                    if let Some(place) = places.take(shared.book.has_address(from.ip())) {
                        tasks.spawn(accept(shared.clone(), socket, from, place, allowances.clone()));
                    }
                }
                Err(error) => {
                    debug!(%error, "cannot accept a TCP connection");
                    sleep(RETRY_DELAY).await;
                }
            },
            Some(ended) = tasks.join_next() => log_panic(ended),
        }
    }
}

async fn accept(
    shared: Arc<Shared>,
    socket: TcpStream,
    from: SocketAddr,
    place: OwnedSemaphorePermit,
    allowances: Arc<Allowances>,
) {
    let (owner, node, control) = match timeout(shared.limits.connect_timeout, admit(&shared, socket)).await {
        Ok(Ok(admitted)) => admitted,
        Ok(Err(error)) => return debug!(%from, %error, "TCP connection refused"),
        Err(_) => return debug!(%from, "TLS handshake on TCP timed out"),
    };
    drop(place);
    let allowance = allowances.of(node, shared.limits.bulk_streams);
    let Ok(_permit) = allowance.connections.try_acquire() else {
        return debug!(%node, "the peer has too many TCP connections");
    };
    tokio::select! {
        () = serve(&shared, node, &owner, &allowance.streams) => {}
        _ = control.closed() => {}
    }
}

/// Admits a node whose control connection has been admitted with the same key, and returns that connection too.
async fn admit(shared: &Shared, socket: TcpStream) -> io::Result<(Owner, NodeId, Connection)> {
    configure(&socket)?;
    let (socket, tls) = TlsAcceptor::from(shared.tls().tcp_server.clone()).accept(socket).await?.into_inner();
    let certificate =
        read_certificate(tls.peer_certificates().unwrap_or_default()).map_err(io::Error::other)?;
    let control = shared.connections.accepted_control(&certificate);
    let control = control.ok_or_else(|| io::Error::other("the node is not connected by QUIC"))?;
    Ok((Owner::new(socket, tls.into()), certificate.name.node, control))
}

async fn serve(shared: &Arc<Shared>, node: NodeId, owner: &Owner, streams: &Arc<Semaphore>) {
    let limit = shared.limits.stall_timeout;
    let probe = async {
        let (mut send, mut recv) = owner.0.clone().begin_stream();
        receive_probe(&mut recv).await?;
        send_probe(&mut send).await
    };
    let mut is_usable = timeout(limit, probe).await == Ok(Ok(())) && owner.complete_stream(limit).await;
    while is_usable {
        let (send, mut recv) = owner.0.clone().begin_stream();
        // The connection is idle until the peer begins its stream. A failure shows again when the header is read.
        recv.has_more().await.ok();
        let stream = serve_bulk(shared.clone(), node, streams.clone(), Output::Tcp(send), Input::Tcp(recv));
        ((), is_usable) = tokio::join!(stream, owner.complete_stream(limit));
    }
}

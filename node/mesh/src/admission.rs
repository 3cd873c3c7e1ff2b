//! Accepts connections of other nodes, and refuses those that are not what they
//! claim to be.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{SelectAll, StreamExt as _, unfold};
use mucura_types::{NodeId, StoreId};
use quinn::crypto::rustls::HandshakeData;
use quinn::{Connection, ConnectionError, Incoming, TransportErrorCode};
use rustls::pki_types::CertificateDer;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, interval, timeout};
use tracing::{debug, error, info, warn};

use crate::codes;
use crate::config::BULK_CONNECTIONS_MAX;
use crate::connections::{PeerConnection, Registration};
use crate::error::{CallError, Refused};
use crate::frame::{message, read_message};
use crate::hello::{HELLO_BYTES_MAX, Hello, Kind, VERSIONS, Welcome, negotiate};
use crate::identity::NodeCertificate;
use crate::notices::Notice;
use crate::places::Places;
use crate::shared::Shared;
use crate::tls::ALPN_JOIN;
use crate::{join, serve};

/// How many machines may be joining at the same time.
const JOINERS_MAX: usize = 8;
/// How often the mesh checks which connections have received anything.
const SAMPLE_EVERY: Duration = Duration::from_millis(500);

/// Accepts connections until the mesh ends, and owns the tasks that serve them.
pub(crate) async fn run(shared: Arc<Shared>) {
    let _stopped = shared.stopped.clone().drop_guard();
    let places = Places::new();
    // Joining machines have a limit of their own: anybody can connect as one,
    // and must not keep nodes out.
    let joiners = Arc::new(Semaphore::new(JOINERS_MAX));
    let mut tasks = JoinSet::new();
    let mut sample = interval(SAMPLE_EVERY);
    sample.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut arrivals = SelectAll::new();
    for endpoint in &shared.endpoints {
        arrivals.push(Box::pin(unfold((), move |()| async move { Some((endpoint.accept().await, ())) })));
    }
    loop {
        tokio::select! {
            incoming = arrivals.next() => {
                let Some(incoming) = incoming.flatten() else { break };
                let is_known = shared.book.has_address(incoming.remote_address().ip());
                if let Some((incoming, place)) = places.admit(incoming, is_known) {
                    tasks.spawn(accept(shared.clone(), incoming, place, joiners.clone()));
                }
            }
            Some(ended) = tasks.join_next() => serve::log_panic(ended),
            _ = sample.tick() => shared.connections.sample(),
        }
    }
    if !shared.cancel.is_cancelled() {
        error!(
            "the UDP socket for traffic between nodes has failed, so this node cannot reach the others; \
                restart the node"
        );
    }
}

async fn accept(
    shared: Arc<Shared>,
    incoming: Incoming,
    place: OwnedSemaphorePermit,
    joiners: Arc<Semaphore>,
) {
    let from = incoming.remote_address();
    let config = Arc::new(shared.server_config(from));
    let handshake = async { incoming.accept_with(config)?.await };
    let connection = match timeout(shared.limits.connect_timeout, handshake).await {
        Err(_) => return debug!(%from, "TLS handshake timed out"),
        // The dialling node stopped waiting, or was shut down.
        Ok(Err(ConnectionError::ConnectionClosed(why)))
            if why.error_code == TransportErrorCode::APPLICATION_ERROR =>
        {
            return debug!(%from, "the peer closed the connection during the TLS handshake");
        }
        Ok(Err(error)) if shared.notices.is_due(Notice::Accepted(from.ip())) => {
            return warn!(%from, %error, "TLS handshake failed");
        }
        Ok(Err(error)) => return debug!(%from, %error, "TLS handshake failed again"),
        Ok(Ok(connection)) => connection,
    };
    if protocol(&connection).as_deref() == Some(ALPN_JOIN) {
        drop(place);
        return match joiners.try_acquire() {
            Ok(_permit) => join::serve(&shared, &connection).await,
            Err(_) => connection.close(codes::TOO_MANY, b"too many are joining"),
        };
    }
    let admitted = timeout(shared.limits.connect_timeout, admit(&shared, &connection)).await;
    let (hello, _registration) = match admitted {
        Err(_) => return connection.close(codes::MALFORMED, b"no hello"),
        Ok(Err(error)) => {
            let code = match &error {
                CallError::Refused(refused) => codes::close_code(refused),
                CallError::Busy => codes::TOO_MANY,
                _ => codes::MALFORMED,
            };
            if matches!(error, CallError::PeerClosed) {
                debug!(%from, "the peer disconnected before it was admitted");
            } else if shared.notices.is_due(Notice::Accepted(from.ip())) {
                warn!(%from, %error, "connection refused: the peer is not a valid node of this site");
            }
            return connection.close(code, error.to_string().as_bytes());
        }
        Ok(Ok(admitted)) => admitted,
    };
    drop(place);
    if let Some(peer) = shared.book.get(hello.node) {
        peer.reset_backoff();
    }
    info!(node = %hello.node, %from, kind = ?hello.kind, build = hello.build, "peer connected");
    let reason = serve::connection(&shared, hello.node, hello.kind, &connection).await;
    info!(node = %hello.node, %from, kind = ?hello.kind, %reason, "peer disconnected");
}

/// Reads the hello of a dialling node, checks it, and answers with a welcome.
async fn admit(shared: &Shared, connection: &Connection) -> Result<(Hello, Registration), CallError> {
    let certificate = peer_certificate(shared, connection)?;
    let (mut send, mut recv) = connection.accept_bi().await.map_err(|_| CallError::PeerClosed)?;
    let bytes = read_message(&mut recv, HELLO_BYTES_MAX).await?;
    let hello = Hello::decode(&bytes).ok_or(Refused::Malformed)?;
    shared.book.wait_for(hello.node, shared.limits.connect_timeout / 4 * 3).await;
    let version = check(shared, &certificate, &hello)?;
    let live = PeerConnection {
        node: hello.node,
        store: hello.store,
        certificate,
        kind: hello.kind,
        lane: hello.lane,
        accepted: true,
        connection: connection.clone(),
    };
    let id = shared.connections.insert(live).ok_or(CallError::Busy)?;
    let registration = Registration { connections: shared.connections.clone(), id };
    // Check again, because the address book may have changed before the
    // connection was in the table, where `close_refused` finds it.
    check(shared, &certificate, &hello)?;
    let welcome = Welcome {
        version,
        site: shared.site,
        node: shared.node,
        store: shared.store,
        build: shared.build.clone(),
    };
    send.write_chunk(message(&welcome.encode())).await.map_err(|_| CallError::PeerClosed)?;
    send.finish().map_err(|_| CallError::PeerClosed)?;
    Ok((hello, registration))
}

fn check(shared: &Shared, certificate: &NodeCertificate, hello: &Hello) -> Result<u16, Refused> {
    let name = certificate.name;
    // A mesh between sites does not connect nodes of this one.
    let is_own_site = name.site == shared.site;
    if hello.site != name.site || is_own_site == shared.authorities.is_some() {
        return Err(Refused::WrongSite);
    }
    // A node that claims the number of this one is refused too.
    if hello.node != shared.id_of(name) || hello.node == shared.node {
        return Err(Refused::WrongNode);
    }
    if hello.lane >= BULK_CONNECTIONS_MAX || (hello.kind == Kind::Control && hello.lane != 0) {
        return Err(Refused::Malformed);
    }
    check_peer(shared, hello.node, hello.store, certificate)?;
    negotiate(VERSIONS, hello.versions)
}

/// Checks that a peer is the node that the address book has under this number.
pub(crate) fn check_peer(
    shared: &Shared,
    node: NodeId,
    store: StoreId,
    certificate: &NodeCertificate,
) -> Result<(), Refused> {
    let now_ms = shared.runtime.clock.now_ms();
    shared.book.check(node, store, certificate, now_ms)?;
    if !certificate.validity.contains(now_ms) && shared.notices.is_due(Notice::Dates(node)) {
        warn!(
            %node,
            "the certificate of a node has expired or is not valid yet, or the clock of this node is wrong; \
             the node is admitted by its key"
        );
    }
    Ok(())
}

/// The certificate of the peer. TLS has already checked that the site's CA signed
/// it, or that the address book knows the node by this key.
pub(crate) fn peer_certificate(shared: &Shared, connection: &Connection) -> Result<NodeCertificate, Refused> {
    let refused = |reason: &str| Refused::Certificate { reason: reason.to_owned() };
    let chain = connection
        .peer_identity()
        .and_then(|any| any.downcast::<Vec<CertificateDer<'static>>>().ok())
        .unwrap_or_default();
    let certificate = read_certificate(&chain)?;
    if let Some((authorities, cert)) = shared.authorities().zip(chain.first()) {
        let site = certificate.name.site;
        if !authorities.has(site) {
            return Err(Refused::WrongSite);
        }
        if !authorities.signed(site, cert).map_err(|e| refused(&e.to_string()))? {
            return Err(refused("it was not signed by a CA of its site"));
        }
    }
    Ok(certificate)
}

pub(crate) fn read_certificate(chain: &[CertificateDer<'_>]) -> Result<NodeCertificate, Refused> {
    let refused = |reason: String| Refused::Certificate { reason };
    let cert = chain.first().ok_or_else(|| refused("the peer sent no certificate".to_owned()))?;
    NodeCertificate::read(cert).map_err(|e| refused(e.to_string()))
}

fn protocol(connection: &Connection) -> Option<Vec<u8>> {
    connection.handshake_data()?.downcast::<HandshakeData>().ok()?.protocol
}

/// Closes all connections with nodes that may no longer connect.
pub(crate) fn close_refused(shared: &Shared) {
    let now_ms = shared.runtime.clock.now_ms();
    shared.connections.close_where(|live| {
        let refused = shared.book.check(live.node, live.store, &live.certificate, now_ms).err()?;
        Some(codes::close_code(&refused))
    });
}

/// Writes an IPv4 address that a dual-stack socket reports as IPv6 in its usual
/// form.
pub(crate) fn canonical_addr(addr: SocketAddr) -> SocketAddr {
    SocketAddr::new(addr.ip().to_canonical(), addr.port())
}

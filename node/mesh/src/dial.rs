//! Dials other nodes when a connection to them is needed.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt as _};
use mucura_types::{Backoff, NodeId};
use quinn::{Connection, ConnectionError};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tracing::{debug, warn};

use crate::admission::{check_peer, peer_certificate};
use crate::book::Peer;
use crate::codes::{self, connect_error};
use crate::connections::{PeerConnection, Registration};
use crate::error::{CallError, Refused};
use crate::frame::{message, read_message};
use crate::hello::{HELLO_BYTES_MAX, Hello, Kind, VERSIONS, Welcome};
use crate::identity::{NodeCertificate, NodeName, dns_name};
use crate::link::{Attempt, Link, NextStep};
use crate::notices::Notice;
use crate::shared::Shared;

/// The next address of a name is dialled after this part of the timeout, so that the last still has half of it.
const DELAYS_PER_TIMEOUT: u32 = 16;

/// Returns the connection to a peer, and dials if there is none.
pub(crate) async fn connection(
    shared: &Arc<Shared>,
    peer: &Arc<Peer>,
    kind: Kind,
    lane: u8,
    deadline: Instant,
) -> Result<Connection, CallError> {
    let mut attempt = match peer.link(kind, lane).next_step() {
        NextStep::Use(connection) => return Ok(connection),
        NextStep::Fail(error) => return Err(error),
        NextStep::Wait(attempt) => attempt,
        NextStep::Dial(sender, attempt) => {
            shared.spawn(Box::pin(run(shared.clone(), peer.clone(), kind, lane, sender)));
            attempt
        }
    };
    let unreachable = |reason: &str| CallError::Unreachable { reason: reason.to_owned() };
    match timeout_at(deadline, attempt.wait_for(Option::is_some)).await {
        Err(_) => Err(unreachable("no connection before the deadline")),
        Ok(Err(_)) => Err(unreachable("the mesh is shutting down")),
        Ok(Ok(attempt)) => attempt.clone().unwrap_or_else(|| Err(unreachable("no connection"))),
    }
}

/// Dials a peer, tells the waiting calls how it went, and then keeps the
/// connection in the table until it ends.
async fn run(shared: Arc<Shared>, peer: Arc<Peer>, kind: Kind, lane: u8, outcome: watch::Sender<Attempt>) {
    let link = peer.link(kind, lane);
    let addresses = peer.info.addr.map(|addr| shared.resolver.with_alternatives(addr)).unwrap_or_default();
    let attempt = timeout(shared.limits.connect_timeout, dial(&shared, &peer, link, &addresses)).await;
    let timed_out = || {
        let tried = Vec::from_iter(addresses.iter().map(ToString::to_string)).join(" and ");
        CallError::Unreachable { reason: format!("connecting to {tried} timed out") }
    };
    match attempt.unwrap_or_else(|_| Err(timed_out())) {
        Err(error) => {
            match &error {
                CallError::Refused(_) if shared.notices.is_due(Notice::Dialled(peer.node)) => {
                    warn!(node = %peer.node, addr = ?peer.info.addr, %error, "peer refused the connection or is not the expected node")
                }
                _ => debug!(node = %peer.node, addr = ?peer.info.addr, %error, "peer is unreachable"),
            }
            link.failed(error.clone(), |failures| backoff(&shared, failures));
            outcome.send_replace(Some(Err(error)));
        }
        Ok((connection, certificate, welcome)) => {
            let live = PeerConnection {
                node: peer.node,
                store: welcome.store,
                certificate,
                kind,
                lane,
                accepted: false,
                connection: connection.clone(),
            };
            let Some(id) = shared.connections.insert(live) else { return };
            let _registration = Registration { connections: shared.connections.clone(), id };
            link.connected(&connection);
            outcome.send_replace(Some(Ok(connection.clone())));
            let closed = wait_until_closed(&shared, &peer, link, &connection);
            let reason = match shared.tcp_pools.as_ref().filter(|_| kind == Kind::Control) {
                Some(pools) => tokio::select! {
                    reason = closed => reason,
                    never = pools.keep_connected(&shared, &connection, certificate) => match never {},
                },
                None => closed.await,
            };
            debug!(node = %peer.node, ?kind, %reason, "connection ended");
        }
    }
}

/// Waits until a connection ends, and closes a bulk connection that is no longer used.
async fn wait_until_closed(
    shared: &Shared,
    peer: &Peer,
    link: &Link,
    connection: &Connection,
) -> ConnectionError {
    let Some(period) = shared.limits.unused_bulk_timeout.filter(|_| link.kind == Kind::Bulk) else {
        return connection.closed().await;
    };
    loop {
        let before = peer.ended_streams(&shared.limits);
        if let Ok(reason) = timeout(period, connection.closed()).await {
            return reason;
        }
        link.close_if(|| before.is_some() && before == peer.ended_streams(&shared.limits));
    }
}

/// Takes the first address that responds. Each begins a little after the one before it, as in RFC 8305.
async fn connect(shared: &Shared, peer: &Peer, addresses: &[SocketAddr]) -> Result<Connection, CallError> {
    let NodeName { site, node } = shared.name_of(peer.node);
    let name = dns_name(site, node);
    let attempt = async |(number, &addr): (u32, &SocketAddr)| {
        if number > 0 {
            sleep(shared.limits.connect_timeout / DELAYS_PER_TIMEOUT * number).await;
        }
        let connecting = shared
            .endpoint_for(addr)
            .connect_with(shared.client_config(addr), addr, &name)
            .map_err(|e| CallError::Unreachable { reason: e.to_string() })?;
        connecting.await.map_err(|e| connect_error(&e))
    };
    let mut attempts = FuturesUnordered::new();
    for numbered in (0..).zip(addresses) {
        attempts.push(attempt(numbered));
    }
    let mut last = CallError::Unreachable { reason: "its host name does not resolve".to_owned() };
    while let Some(result) = attempts.next().await {
        match result {
            Err(error @ CallError::Unreachable { .. }) => last = error,
            // A refusal tells more than the timeout of another address would.
            result => return result,
        }
    }
    Err(last)
}

async fn dial(
    shared: &Shared,
    peer: &Peer,
    link: &Link,
    addresses: &[SocketAddr],
) -> Result<(Connection, NodeCertificate, Welcome), CallError> {
    let connection = connect(shared, peer, addresses).await?;
    match exchange_hello(shared, peer, link, &connection).await {
        Ok((certificate, welcome)) => Ok((connection, certificate, welcome)),
        // The code with which the acceptor closed the connection tells more
        // than the broken stream.
        Err(error) => Err(match connection.close_reason() {
            Some(reason) => connect_error(&reason),
            None => {
                let code = match &error {
                    CallError::Refused(refused) => codes::close_code(refused),
                    _ => codes::MALFORMED,
                };
                connection.close(code, b"handshake");
                error
            }
        }),
    }
}

async fn exchange_hello(
    shared: &Shared,
    peer: &Peer,
    link: &Link,
    connection: &Connection,
) -> Result<(NodeCertificate, Welcome), CallError> {
    let certificate = peer_certificate(shared, connection)?;
    if shared.authorities().is_some() {
        check_name_at_other_site(shared, peer.node, &certificate)?;
    }
    let hello = Hello {
        versions: VERSIONS,
        site: shared.site,
        node: shared.node,
        store: shared.store,
        kind: link.kind,
        lane: link.lane,
        build: shared.build.clone(),
    };
    let (mut send, mut recv) = connection.open_bi().await.map_err(|e| connect_error(&e))?;
    send.write_chunk(message(&hello.encode())).await.map_err(|_| CallError::PeerClosed)?;
    send.finish().map_err(|_| CallError::PeerClosed)?;
    let bytes = match read_message(&mut recv, HELLO_BYTES_MAX).await {
        Ok(bytes) => bytes,
        Err(error) => {
            // The stream may break just before the connection is closed with a
            // code that explains it, so wait for that code.
            if timeout(Duration::from_millis(50), connection.closed()).await.is_err() {
                debug!(node = %peer.node, "the peer neither accepted nor rejected the connection");
            }
            return Err(error);
        }
    };
    let welcome = Welcome::decode(&bytes).ok_or(Refused::Malformed)?;
    check(shared, peer.node, &certificate, &welcome)?;
    Ok((certificate, welcome))
}

fn check_name_at_other_site(
    shared: &Shared,
    dialled: NodeId,
    certificate: &NodeCertificate,
) -> Result<(), Refused> {
    let (wanted, found) = (shared.name_of(dialled), certificate.name);
    if found == wanted {
        Ok(())
    } else if found.site != wanted.site {
        Err(Refused::WrongSite)
    } else if certificate.validity.contains(shared.runtime.clock.now_ms()) {
        Err(Refused::Replaced { by: found.node })
    } else {
        Err(Refused::WrongNode)
    }
}

fn check(
    shared: &Shared,
    node: NodeId,
    certificate: &NodeCertificate,
    welcome: &Welcome,
) -> Result<(), Refused> {
    if welcome.site != shared.name_of(node).site {
        return Err(Refused::WrongSite);
    }
    // TLS lets in every node whose key is known, whoever was dialled.
    if welcome.node != node || shared.id_of(certificate.name) != node {
        return Err(Refused::WrongNode);
    }
    check_peer(shared, node, welcome.store, certificate)?;
    if !(VERSIONS.0..=VERSIONS.1).contains(&welcome.version) {
        return Err(Refused::Version);
    }
    Ok(())
}

/// The pause before the next attempt. It doubles with each failure up to the
/// limit. Its second half is random, so that nodes that lost a peer at the same
/// time do not all dial it at the same time.
fn backoff(shared: &Shared, failures: u32) -> Duration {
    let limits = &shared.limits;
    let full = Backoff::new(limits.backoff_min, limits.backoff_max).delay(failures);
    let share = shared.runtime.entropy.number().unwrap_or(0) % 512;
    let share = u32::try_from(share).unwrap_or(0);
    full / 2 + full / 1024 * share
}

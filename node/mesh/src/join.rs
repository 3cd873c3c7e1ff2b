//! Lets machines without a certificate ask a node of the site to admit them.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;

use bytes::Bytes;
use mucura_runtime::Runtime;
use quinn::{Connection, Endpoint};
use tokio::time::{Instant, timeout, timeout_at};
use tracing::debug;

use crate::admission::canonical_addr;
use crate::batching::BatchingSocket;
use crate::call::exchange;
use crate::codes::{self, connect_error};
use crate::config::Limits;
use crate::endpoint::{Seeds, Transports};
use crate::error::{CallError, StartError};
use crate::join_token::JoinToken;
use crate::serve::{answer, read_header};
use crate::shared::Shared;
use crate::socket::SocketFactory;
use crate::tls;

/// The largest request to join, and the largest answer, in bytes.
const JOIN_BYTES_MAX: usize = 64 << 10;
/// The only method of the join protocol.
const JOIN_METHOD: u16 = 0;

/// Sends `request` to the node that the token names, and returns its answer.
/// The node must show a certificate of the CA whose fingerprint is in the
/// token. The mesh does not look into the request: it must hold the token, and
/// the [`JoinHandler`](crate::JoinHandler) on the other side checks it.
///
/// # Errors
/// [`CallError`]; [`crate::Refused::Certificate`] if the answering node does
/// not belong to the token's site.
pub async fn join(
    token: &JoinToken,
    request: Bytes,
    runtime: &Runtime,
    sockets: &SocketFactory,
    deadline: Instant,
) -> Result<Bytes, CallError> {
    let contact = token.contact().map_err(|e| CallError::Unreachable { reason: e.to_string() })?;
    let limits = Limits::default();
    let seeds = Seeds::draw(runtime.entropy.as_ref()).map_err(unready)?;
    let mut secret = [0; 32];
    runtime.entropy.fill(&mut secret).map_err(|e| unready(StartError::Entropy(e)))?;
    let any = match contact {
        SocketAddr::V4(_) => SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0)),
        SocketAddr::V6(_) => SocketAddr::from((Ipv6Addr::UNSPECIFIED, 0)),
    };
    let in_bind = |source| unready(StartError::Socket { addr: any, source });
    let socket = sockets.bind(any, limits.socket_buffer).map_err(in_bind)?;
    let config = seeds.endpoint(limits.mtu, &secret).map_err(unready)?;
    let socket = Arc::new(BatchingSocket { socket, mtu: limits.mtu });
    let endpoint =
        Endpoint::new_with_abstract_socket(config, None, socket.clone(), socket).map_err(in_bind)?;
    let transports = Transports::new(&limits, sockets.is_simulated()).map_err(unready)?;
    let stranger = Stranger { endpoint: &endpoint, seeds: &seeds, transports: &transports, runtime };
    let answer = stranger.ask(contact, token.ca_fingerprint(), request, deadline).await;
    endpoint.close(codes::SHUTDOWN, b"done");
    // Waits until the close has been sent. It does not matter whether it
    // arrives.
    timeout_at(deadline.min(Instant::now() + limits.connect_timeout), endpoint.wait_idle()).await.ok();
    answer
}

fn unready(error: StartError) -> CallError {
    CallError::Unreachable { reason: error.to_string() }
}

/// An endpoint that dials without a certificate.
pub(crate) struct Stranger<'a> {
    pub(crate) endpoint: &'a Endpoint,
    pub(crate) seeds: &'a Seeds,
    pub(crate) transports: &'a Transports,
    pub(crate) runtime: &'a Runtime,
}

impl Stranger<'_> {
    pub(crate) async fn ask(
        &self,
        contact: SocketAddr,
        ca_fingerprint: [u8; 32],
        request: Bytes,
        deadline: Instant,
    ) -> Result<Bytes, CallError> {
        let crypto =
            tls::joiner(ca_fingerprint, self.runtime.clock.clone()).map_err(|e| unready(e.into()))?;
        let mut client = self.seeds.client(crypto);
        client.transport_config(self.transports.towards(contact));
        let ask = async {
            // The name is not checked, because it is not known here; the
            // fingerprint is.
            let connecting = self
                .endpoint
                .connect_with(client, contact, "contact.mucura")
                .map_err(|e| CallError::Unreachable { reason: e.to_string() })?;
            let connection = connecting.await.map_err(|e| connect_error(&e))?;
            let answer = exchange(&connection, JOIN_METHOD, request, deadline, JOIN_BYTES_MAX).await;
            connection.close(codes::SHUTDOWN, b"done");
            answer
        };
        timeout_at(deadline, Box::pin(ask)).await.unwrap_or(Err(CallError::Timeout))
    }
}

/// Serves one request of a machine that has no certificate.
pub(crate) async fn serve(shared: &Shared, connection: &Connection) {
    let from = canonical_addr(connection.remote_address());
    let Some(handler) = shared.join_handler() else {
        return connection.close(codes::NOT_A_PEER, b"this node admits no machines");
    };
    let limits = &shared.limits;
    let one = async {
        let (send, mut recv) = connection.accept_bi().await.ok()?;
        let head = read_header(limits, &mut recv).await.ok()?;
        debug!(%from, "a machine asks to join the site");
        answer(limits, &head, send, recv, JOIN_BYTES_MAX, |request| handler.join(from, request)).await;
        // The joining machine closes the connection once it has the answer.
        connection.closed().await;
        Some(())
    };
    // Anybody can connect here, so the time is bounded whatever deadline the
    // request names.
    timeout(limits.stall_timeout, one).await.ok();
    connection.close(codes::SHUTDOWN, b"done");
}

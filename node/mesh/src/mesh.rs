//! A node's mesh endpoint: starting it, calling peers through it, and stopping
//! it.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, PoisonError, RwLock};

use bytes::Bytes;
use mucura_runtime::{BoxFuture, Runtime, Timing, Timings};
use mucura_types::{NodeId, SiteId};
use quinn::Endpoint;
use tokio::runtime::Handle;
use tokio::time::{Instant, timeout_at};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::authorities::Authorities;
use crate::batching::BatchingSocket;
use crate::book::{AddressBook, PeerInfo, Strangers};
use crate::bulk::{self, BulkRecv, BulkSend};
use crate::config::{BulkTransport, MeshConfig};
use crate::connections::{Connected, Connections, PeerState};
use crate::endpoint::{Seeds, Transports};
use crate::error::{CallError, IdentityError, Refused, StartError};
use crate::identity::{NodeIdentity, Validity};
use crate::join::Stranger;
use crate::notices::Notices;
use crate::resolver::Resolver;
use crate::service::{JoinHandler, Service};
use crate::shared::Shared;
use crate::socket::SocketFactory;
use crate::steering::sockets_for;
use crate::tls::Tls;
use crate::{admission, call, codes, tcp};

/// A node's mesh endpoint. Clones share it; it closes when the last one is
/// dropped.
#[derive(Clone)]
pub struct Mesh(Arc<Owner>);

struct Owner(Arc<Shared>);

impl Drop for Owner {
    fn drop(&mut self) {
        self.0.close();
    }
}

impl Mesh {
    /// Binds the port and begins to accept connections. Must be called within a
    /// tokio runtime.
    ///
    /// # Errors
    /// [`StartError`].
    pub fn start(config: MeshConfig, runtime: &Runtime, sockets: &SocketFactory) -> Result<Self, StartError> {
        let MeshConfig {
            site,
            node,
            store,
            listen,
            identity,
            between_sites,
            bulk_transport,
            mut build,
            limits,
        } = config;
        limits.check()?;
        check_name(&identity, site, node)?;
        let book = Arc::new(AddressBook::new());
        let authorities = between_sites.then(|| RwLock::new(Arc::<Authorities>::default()));
        let tls = Tls::new(&identity, runtime.clock.clone(), &book, None)?;
        let node = if between_sites { NodeId::at_site(site, node) } else { node };
        let seeds = Seeds::draw(runtime.entropy.as_ref())?;
        let in_bind = |source| StartError::Socket { addr: listen, source };
        let transports = Transports::new(&limits, sockets.is_simulated())?;
        let endpoint_config = seeds.endpoint(limits.mtu, identity.key_pem.as_bytes())?;
        let start_endpoint = |socket| {
            let socket = Arc::new(BatchingSocket { socket, mtu: limits.mtu });
            Endpoint::new_with_abstract_socket(
                endpoint_config.clone(),
                Some(seeds.server(&tls)),
                socket.clone(),
                socket,
            )
        };
        // One socket is enough for a node's share of a WAN link.
        let count = if between_sites { 1 } else { sockets_for(Handle::current().metrics().num_workers()) };
        let mut bound = sockets.bind_several(listen, limits.socket_buffer, count).map_err(in_bind)?;
        let endpoints =
            bound.iter().cloned().map(start_endpoint).collect::<Result<_, _>>().map_err(in_bind)?;
        let uses_tcp = bulk_transport == BulkTransport::Tcp && !between_sites && !sockets.is_simulated();
        let addr = bound[0].local_addr().map_err(in_bind)?;
        let listener = uses_tcp.then(|| tcp::listen(addr)).transpose();
        let listener = listener.map_err(|source| StartError::TcpSocket { addr, source })?;
        bound.retain(|socket| socket.max_transmit_segments() > 1);
        build.truncate(build.floor_char_boundary(64));
        let shared = Arc::new(Shared {
            site,
            authorities,
            node,
            store,
            build,
            runtime: runtime.clone(),
            endpoints,
            batching_sockets: bound,
            tcp_pools: uses_tcp.then(tcp::Pools::default),
            transports,
            seeds,
            tls: RwLock::new(Arc::new(tls)),
            book,
            connections: Arc::new(Connections::new(limits.connections)),
            resolver: Resolver::new(sockets.clone(), listen),
            notices: Notices::with_grace(limits.refusal_grace),
            timings: Timings::default(),
            limits,
            service: RwLock::default(),
            join_handler: RwLock::default(),
            tasks: TaskTracker::new(),
            cancel: CancellationToken::new(),
            stopped: CancellationToken::new(),
        });
        shared.spawn(Box::pin(admission::run(shared.clone())));
        if let Some(listener) = listener {
            shared.spawn(Box::pin(tcp::accept_all(shared.clone(), listener)));
        }
        Ok(Self(Arc::new(Owner(shared))))
    }

    /// Serves calls and streams of peers from now on. Until then they get
    /// [`CallError::Busy`].
    pub fn serve(&self, service: Arc<dyn Service>) {
        *self.shared().service.write().unwrap_or_else(PoisonError::into_inner) = Some(service);
    }

    /// Passes requests of machines that want to join to `handler` from now on.
    pub fn serve_joins(&self, handler: Arc<dyn JoinHandler>) {
        *self.shared().join_handler.write().unwrap_or_else(PoisonError::into_inner) = Some(handler);
    }

    /// Sends `request` to a node that does not know this one yet, and returns its answer. The node must show a certificate of
    /// the CA with this fingerprint. The request leaves from the port of this mesh, for which firewalls are open.
    ///
    /// # Errors
    /// As [`crate::join`].
    pub fn ask(
        &self,
        contact: SocketAddr,
        ca_fingerprint: [u8; 32],
        request: Bytes,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<Bytes, CallError>> {
        let Shared { endpoints, seeds, transports, runtime, .. } = &**self.shared();
        let stranger = Stranger { endpoint: &endpoints[0], seeds, transports, runtime };
        Box::pin(async move { stranger.ask(contact, ca_fingerprint, request, deadline).await })
    }

    /// Whether the kernel has refused to send several datagrams in one call. quinn then never tries that again.
    pub fn has_lost_batching(&self) -> bool {
        self.shared().batching_sockets.iter().any(|socket| socket.max_transmit_segments() == 1)
    }

    /// Returns the address of `HOST:PORT` that this mesh can dial. While DNS fails, this is the last good one.
    pub fn resolve<'a>(&'a self, host_and_port: &'a str) -> BoxFuture<'a, Option<SocketAddr>> {
        Box::pin(self.shared().resolver.resolve(host_and_port))
    }

    /// An address from [`Mesh::resolve`], and then the others of its name that this mesh can dial.
    pub fn with_alternatives(&self, address: SocketAddr) -> Vec<SocketAddr> {
        self.shared().resolver.with_alternatives(address)
    }

    /// The names for which the last call of [`Mesh::resolve`] got no address from DNS, each with the reason.
    pub fn unresolved_names(&self) -> BTreeMap<String, String> {
        self.shared().resolver.failures()
    }

    /// Replaces the address book. Closes connections with all nodes that may not
    /// connect by the new one. This node itself is left out. Until the first call
    /// nobody may connect.
    pub fn set_peers(&self, mut peers: BTreeMap<NodeId, PeerInfo>, strangers: Strangers) {
        let shared = self.shared();
        peers.remove(&shared.node);
        shared.book.replace(peers, strangers, &shared.limits);
        admission::close_refused(shared);
    }

    /// Uses another certificate, and checks peers against its CA, on new
    /// connections. Existing connections stay open.
    ///
    /// # Errors
    /// [`IdentityError`]: the certificate does not name this node. The old one
    /// stays in use.
    pub fn set_identity(&self, identity: &NodeIdentity) -> Result<(), IdentityError> {
        let shared = self.shared();
        let own = shared.name_of(shared.node);
        check_name(identity, own.site, own.node)?;
        let others = shared.authorities();
        let tls = Tls::new(identity, shared.runtime.clock.clone(), &shared.book, others.as_deref())?;
        *shared.tls.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(tls);
        Ok(())
    }

    /// Admits the nodes of these other sites alone, with certificates of the authorities that each has, in PEM. Does nothing
    /// in a mesh of one site.
    ///
    /// # Errors
    /// [`IdentityError`]: a certificate cannot be read. The sites stay as they were.
    pub fn set_sites(&self, sites: &BTreeMap<SiteId, Vec<String>>) -> Result<(), IdentityError> {
        let shared = self.shared();
        let Some(authorities) = &shared.authorities else { return Ok(()) };
        let new = Arc::new(Authorities::parse(sites)?);
        *authorities.write().unwrap_or_else(PoisonError::into_inner) = new.clone();
        self.set_identity(&shared.tls().identity)?;
        let refused = codes::close_code(&Refused::WrongSite);
        shared.connections.close_where(|live| (!new.has(live.certificate.name.site)).then_some(refused));
        Ok(())
    }

    /// The dates of this node's certificate.
    pub fn certificate_validity(&self) -> Validity {
        self.shared().tls().validity
    }

    /// Calls a method of a peer, and connects first if need be. Methods below
    /// [`crate::URGENT_METHODS`] have a limit of their own and are sent first.
    /// Dropping the future tells the peer to stop working on the call.
    ///
    /// # Errors
    /// [`CallError`], at the deadline at the latest.
    pub fn call(
        &self,
        to: NodeId,
        method: u16,
        payload: Bytes,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<Bytes, CallError>> {
        Box::pin(async move {
            let (shared, begun) = (self.shared(), Instant::now());
            shared.timings.ended(method, begun, call::call(shared, to, method, payload, deadline).await)
        })
    }

    /// Opens a bulk stream to a peer, with a header of at most 64 KiB. The
    /// deadline holds for the whole stream, at both ends. If the peer refuses
    /// the stream, the first use of it returns the error.
    ///
    /// # Errors
    /// [`CallError`], at the deadline at the latest.
    pub fn open(
        &self,
        to: NodeId,
        method: u16,
        header: Bytes,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<(BulkSend, BulkRecv), CallError>> {
        Box::pin(async move {
            let (shared, begun) = (self.shared(), Instant::now());
            shared.timings.ended(method, begun, bulk::open(shared, to, method, header, deadline).await)
        })
    }

    /// The calls that this node has made, by method. Of a bulk stream, only the opening counts.
    pub fn timings(&self) -> BTreeMap<u16, Timing> {
        self.shared().timings.all()
    }

    /// The state of all peers in the address book, and of other nodes that are
    /// connected, ordered by node.
    pub fn peers(&self) -> Vec<PeerState> {
        let shared = self.shared();
        let mut states = shared.connections.states(&shared.book.addrs());
        for state in &mut states {
            state.tcp = shared.tcp_pools.as_ref().and_then(|pools| pools.status(state.node));
        }
        states
    }

    /// Whether the address book has the node with a key. Others may be connected,
    /// too, as long as this node does not know who belongs to the site.
    pub fn knows_key_of(&self, node: NodeId) -> bool {
        self.shared().book.get(node).is_some_and(|peer| peer.info.key.is_some())
    }

    /// Whether there is a connection with the node now. `false` does not mean
    /// that the node is down, because connections are only made when they are
    /// needed.
    pub fn is_reachable(&self, node: NodeId) -> bool {
        self.shared().connections.is_connected(node)
    }

    /// Follows the set of connected nodes.
    pub fn watch_reachable(&self) -> Connected {
        self.shared().connections.watch()
    }

    /// The address that the mesh listens on, with the actual port.
    ///
    /// # Errors
    /// The operating system's.
    pub fn local_addr(&self) -> std::io::Result<SocketAddr> {
        self.shared().endpoints[0].local_addr()
    }

    /// Returns when this endpoint no longer accepts connections: after
    /// [`Mesh::shutdown`], or because its socket failed, which is logged.
    pub async fn stopped(&self) {
        self.shared().stopped.cancelled().await;
    }

    /// Closes all connections, so that peers notice at once, and ends all
    /// tasks. Waits for this until the deadline. Calls in progress fail.
    pub fn shutdown(&self, deadline: Instant) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let shared = self.shared();
            shared.close();
            shared.tasks.close();
            // These may hold clones of this mesh, which would otherwise never be
            // dropped.
            *shared.service.write().unwrap_or_else(PoisonError::into_inner) = None;
            *shared.join_handler.write().unwrap_or_else(PoisonError::into_inner) = None;
            let ended = async {
                shared.tasks.wait().await;
                for endpoint in &shared.endpoints {
                    endpoint.wait_idle().await;
                }
            };
            if timeout_at(deadline, ended).await.is_err() {
                tracing::debug!("not all peers confirmed the shutdown before its deadline");
            }
        })
    }

    pub(crate) fn shared(&self) -> &Arc<Shared> {
        &self.0.0
    }
}

fn check_name(identity: &NodeIdentity, site: SiteId, node: NodeId) -> Result<(), IdentityError> {
    let name = identity.name()?;
    if (name.site, name.node) != (site, node) {
        return Err(IdentityError::OtherNode { site: name.site, node: name.node });
    }
    Ok(())
}

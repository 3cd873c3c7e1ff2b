//! What all tasks of one mesh endpoint share.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};

use mucura_runtime::{BoxFuture, Runtime, Timings};
use mucura_types::{NodeId, SiteId, StoreId};
use quinn::Endpoint;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::authorities::Authorities;
use crate::book::AddressBook;
use crate::codes;
use crate::config::Limits;
use crate::connections::Connections;
use crate::endpoint::{Seeds, Transports};
use crate::identity::NodeName;
use crate::notices::Notices;
use crate::resolver::Resolver;
use crate::service::{JoinHandler, Service};
use crate::steering::socket_of;
use crate::tcp::Pools;
use crate::tls::Tls;

/// What all tasks of one mesh endpoint share.
pub(crate) struct Shared {
    pub(crate) site: SiteId,
    /// The authorities of other sites; none if the mesh connects the nodes of one site.
    pub(crate) authorities: Option<RwLock<Arc<Authorities>>>,
    pub(crate) node: NodeId,
    pub(crate) store: StoreId,
    pub(crate) build: String,
    pub(crate) limits: Limits,
    pub(crate) runtime: Runtime,
    /// One for each socket, and at least one.
    pub(crate) endpoints: Vec<Endpoint>,
    /// The sockets that could send several datagrams in one call when they were bound.
    pub(crate) batching_sockets: Vec<Arc<dyn quinn::AsyncUdpSocket>>,
    /// `None` if all bulk streams use QUIC.
    pub(crate) tcp_pools: Option<Pools>,
    pub(crate) transports: Transports,
    pub(crate) seeds: Seeds,
    pub(crate) tls: RwLock<Arc<Tls>>,
    pub(crate) book: Arc<AddressBook>,
    pub(crate) connections: Arc<Connections>,
    pub(crate) resolver: Arc<Resolver>,
    pub(crate) notices: Notices,
    pub(crate) timings: Timings<u16>,
    pub(crate) service: RwLock<Option<Arc<dyn Service>>>,
    pub(crate) join_handler: RwLock<Option<Arc<dyn JoinHandler>>>,
    pub(crate) tasks: TaskTracker,
    /// Cancelled when all tasks should end.
    pub(crate) cancel: CancellationToken,
    /// Cancelled when connections are no longer accepted, for whatever reason.
    pub(crate) stopped: CancellationToken,
}

impl Shared {
    /// Spawns a task that ends with the mesh.
    pub(crate) fn spawn(&self, work: BoxFuture<'static, ()>) {
        let cancel = self.cancel.clone();
        self.tasks.spawn(async move {
            // The result only says whether the work was cancelled, which does
            // not matter here.
            cancel.run_until_cancelled(work).await;
        });
    }

    /// Ends all tasks and connections.
    pub(crate) fn close(&self) {
        self.cancel.cancel();
        self.endpoints.iter().for_each(|endpoint| endpoint.close(codes::SHUTDOWN, b"shutdown"));
    }

    /// The endpoint at which the datagrams of `peer` arrive.
    pub(crate) fn endpoint_for(&self, peer: SocketAddr) -> &Endpoint {
        &self.endpoints[socket_of(peer.ip(), self.endpoints.len())]
    }

    pub(crate) fn authorities(&self) -> Option<Arc<Authorities>> {
        let authorities = self.authorities.as_ref()?;
        Some(authorities.read().unwrap_or_else(PoisonError::into_inner).clone())
    }

    /// The id by which this mesh knows a node.
    pub(crate) fn id_of(&self, name: NodeName) -> NodeId {
        if self.authorities.is_some() { NodeId::at_site(name.site, name.node) } else { name.node }
    }

    /// The inverse of [`Shared::id_of`].
    pub(crate) fn name_of(&self, id: NodeId) -> NodeName {
        let (site, node) = if self.authorities.is_some() { id.site_and_node() } else { (self.site, id) };
        NodeName { site, node }
    }

    pub(crate) fn tls(&self) -> Arc<Tls> {
        self.tls.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(crate) fn service(&self) -> Option<Arc<dyn Service>> {
        self.service.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(crate) fn join_handler(&self) -> Option<Arc<dyn JoinHandler>> {
        self.join_handler.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(crate) fn client_config(&self, peer: SocketAddr) -> quinn::ClientConfig {
        let mut config = self.seeds.client(self.tls().client.clone());
        config.transport_config(self.transports.towards(peer));
        config
    }

    pub(crate) fn server_config(&self, peer: SocketAddr) -> quinn::ServerConfig {
        let mut config = self.seeds.server(&self.tls());
        config.transport_config(self.transports.towards(peer));
        config
    }
}

/// Locks a mutex whose data stays consistent even if a holder of the lock
/// panicked.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

//! The ways in which a node reaches other machines.

use mucura_backends::Dialer;
use mucura_mesh::SocketFactory;

/// The network of a node. Tests replace it to run whole sites without sockets.
#[derive(Clone)]
pub struct Network {
    /// For the other nodes of this site and of linked sites.
    pub datagrams: SocketFactory,
    /// For back ends, the sources of imports, webhooks and identity providers.
    pub streams: Dialer,
}

impl Network {
    pub(super) fn of_machine() -> Self {
        Self { datagrams: SocketFactory::udp(), streams: Dialer::tcp() }
    }
}

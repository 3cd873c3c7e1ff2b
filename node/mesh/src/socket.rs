//! UDP sockets for the mesh: of the operating system, or of a simulation.

use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::sync::Arc;

use quinn::{AsyncUdpSocket, Runtime as _};
use rustix::net::sockopt;
use tracing::{info, warn};

use crate::steering;

/// The traits and types that a simulated socket implements and uses.
pub mod datagrams {
    pub use quinn::udp::{RecvMeta, Transmit};
    pub use quinn::{AsyncUdpSocket, UdpPoller};
}

/// Creates a simulated socket that is bound to the address.
type Make = dyn Fn(SocketAddr) -> io::Result<Arc<dyn AsyncUdpSocket>> + Send + Sync;

/// Returns the addresses of `HOST:PORT` in a simulation.
type Names = dyn Fn(&str) -> io::Result<Vec<SocketAddr>> + Send + Sync;

/// Creates the UDP sockets of the mesh, and looks up host names for them.
#[derive(Clone)]
pub struct SocketFactory(Kind, Option<Arc<Names>>);

#[derive(Clone)]
enum Kind {
    Udp,
    Simulated(Arc<Make>),
}

impl SocketFactory {
    /// Creates UDP sockets of the operating system.
    pub fn udp() -> Self {
        Self(Kind::Udp, None)
    }

    /// Creates sockets with `make`, which gets the address to bind. With these
    /// the mesh uses neither segmentation offload nor MTU discovery, and takes
    /// randomness only from the runtime.
    pub fn simulated<F>(make: F) -> Self
    where
        F: Fn(SocketAddr) -> io::Result<Arc<dyn AsyncUdpSocket>> + Send + Sync + 'static,
    {
        Self(Kind::Simulated(Arc::new(make)), None)
    }

    /// Looks up host names with `names` instead of the resolver of the operating system.
    #[must_use]
    pub fn with_names(
        self,
        names: impl Fn(&str) -> io::Result<Vec<SocketAddr>> + Send + Sync + 'static,
    ) -> Self {
        Self(self.0, Some(Arc::new(names)))
    }

    pub(crate) async fn look_up(&self, host_and_port: &str) -> io::Result<Vec<SocketAddr>> {
        match &self.1 {
            Some(names) => names(host_and_port),
            None => Ok(tokio::net::lookup_host(host_and_port).await?.collect()),
        }
    }

    pub(crate) fn is_simulated(&self) -> bool {
        matches!(self.0, Kind::Simulated(_))
    }

    /// Binds up to `count` sockets to one port, in the order of [`steering::socket_of`].
    pub(crate) fn bind_several(
        &self,
        addr: SocketAddr,
        buffer: usize,
        count: u32,
    ) -> io::Result<Vec<Arc<dyn AsyncUdpSocket>>> {
        if self.is_simulated() || count == 1 {
            return Ok(vec![self.bind(addr, buffer)?]);
        }
        let first = UdpSocket::bind(addr)?;
        size_buffers(&first, buffer)?;
        let others = steering::bind_beside(&first, count).unwrap_or_else(|error| {
            info!(%error, "this system cannot spread UDP traffic over several sockets, so one core receives all of it");
            Vec::new()
        });
        others.iter().try_for_each(|socket| request_buffers(socket, buffer))?;
        [first].into_iter().chain(others).map(|socket| quinn::TokioRuntime.wrap_udp_socket(socket)).collect()
    }

    pub(crate) fn bind(&self, addr: SocketAddr, buffer: usize) -> io::Result<Arc<dyn AsyncUdpSocket>> {
        match &self.0 {
            Kind::Simulated(make) => make(addr),
            Kind::Udp => {
                let socket = UdpSocket::bind(addr)?;
                size_buffers(&socket, buffer)?;
                quinn::TokioRuntime.wrap_udp_socket(socket)
            }
        }
    }
}

/// Sets the size of the socket's buffers, past the system's limit if this
/// process may. Buffers that overflow cost as much CPU as the transfer itself.
fn request_buffers(socket: &UdpSocket, bytes: usize) -> io::Result<()> {
    if sockopt::set_socket_recv_buffer_size_force(socket, bytes).is_err() {
        sockopt::set_socket_recv_buffer_size(socket, bytes)?;
    }
    if sockopt::set_socket_send_buffer_size_force(socket, bytes).is_err() {
        sockopt::set_socket_send_buffer_size(socket, bytes)?;
    }
    Ok(())
}

/// As [`request_buffers`], and warns if the system grants less.
fn size_buffers(socket: &UdpSocket, bytes: usize) -> io::Result<()> {
    request_buffers(socket, bytes)?;
    // Linux reports twice the size that was set, because it counts its own
    // overhead.
    let received = sockopt::socket_recv_buffer_size(socket)? / 2;
    let sent = sockopt::socket_send_buffer_size(socket)? / 2;
    if received < bytes {
        warn!(
            wanted = bytes,
            got = received,
            "UDP receive buffer is too small, which slows down transfers: set sysctl net.core.rmem_max={bytes}"
        );
    }
    if sent < bytes {
        warn!(
            wanted = bytes,
            got = sent,
            "UDP send buffer is too small, which slows down transfers: set sysctl net.core.wmem_max={bytes}"
        );
    }
    Ok(())
}

//! Carries the bulk streams within a site over TLS on TCP, which needs less CPU time than QUIC on Ethernet.
//!
//! A TCP connection carries one stream at a time, so the kernel does the flow control. It belongs to the QUIC control
//! connection of the same two nodes and ends with it. A node that is refused, removed or unreachable on QUIC therefore
//! loses its TCP connections at the same moment. `docs/formats/mesh.md` describes the frames.

mod channel;
mod frames;
mod listener;
mod pool;
mod wire;

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::io;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use mucura_runtime::BoxFuture;
use mucura_types::NodeId;
use quinn::Connection;
use socket2::{SockRef, TcpKeepalive};
use tokio::net::TcpStream;

pub(crate) use self::channel::{TcpRecv, TcpSend};
pub(crate) use self::listener::{accept_all, listen};
use self::pool::Pool;
use crate::error::CallError;
use crate::identity::NodeCertificate;
use crate::shared::{Shared, lock};

/// The first stream of a connection sends this many bytes in each direction. A path that drops long packets passes the
/// TLS handshake, but not this test.
const PROBE_BYTES: usize = 32 << 10;
/// The kernel holds at most this many unsent bytes of a connection whose receiver is slow.
const UNSENT_BYTES_MAX: u32 = 1 << 20;
/// With these settings the kernel notices within six seconds that a firewall has begun to drop a quiet connection.
const KEEPALIVE_AFTER: Duration = Duration::from_secs(3);
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(1);
const KEEPALIVE_PROBES: u32 = 3;

/// Whether this node's bulk streams to a peer use TCP.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TcpStatus {
    Connected,
    /// The last attempt to connect has failed, so the streams use QUIC.
    Failed {
        reason: String,
    },
}

/// The TCP connections that this node has dialled, by peer.
#[derive(Default)]
pub(crate) struct Pools(Mutex<BTreeMap<NodeId, Weak<Pool>>>);

impl Pools {
    fn get(&self, node: NodeId) -> Option<Arc<Pool>> {
        lock(&self.0).get(&node)?.upgrade()
    }

    /// Connects to the peer of a control connection. The caller drops this future when that connection ends.
    pub(crate) fn keep_connected<'a>(
        &self,
        shared: &'a Arc<Shared>,
        control: &Connection,
        certificate: NodeCertificate,
    ) -> BoxFuture<'a, Infallible> {
        let (pool, mut pools) = (Arc::new(Pool::new(shared, control.clone(), certificate)), lock(&self.0));
        pools.retain(|_, pool| pool.strong_count() > 0);
        pools.insert(certificate.name.node, Arc::downgrade(&pool));
        Box::pin(pool.maintain(shared))
    }

    /// `None` until the first attempt on the current control connection has ended.
    pub(crate) fn status(&self, node: NodeId) -> Option<TcpStatus> {
        self.get(node)?.status()
    }
}

/// Begins a stream to a peer, or returns `None` if it must use QUIC.
pub(crate) async fn open(shared: &Arc<Shared>, to: NodeId) -> Option<(TcpSend, TcpRecv)> {
    Some(shared.tcp_pools.as_ref()?.get(to)?.take(shared).await?.begin_stream())
}

fn configure(socket: &TcpStream) -> io::Result<()> {
    let keepalive = TcpKeepalive::new()
        .with_time(KEEPALIVE_AFTER)
        .with_interval(KEEPALIVE_INTERVAL)
        .with_retries(KEEPALIVE_PROBES);
    socket.set_nodelay(true)?;
    SockRef::from(socket).set_tcp_keepalive(&keepalive)?;
    SockRef::from(socket).set_tcp_notsent_lowat(UNSENT_BYTES_MAX)
}

async fn send_probe(send: &mut TcpSend) -> Result<(), CallError> {
    send.send(&vec![0; PROBE_BYTES]).await?;
    send.finish()
}

async fn receive_probe(recv: &mut TcpRecv) -> Result<(), CallError> {
    let mut bytes = vec![0; PROBE_BYTES];
    while recv.has_more().await? {
        recv.take_into(&mut bytes);
    }
    Ok(())
}

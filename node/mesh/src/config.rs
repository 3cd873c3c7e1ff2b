//! The configuration of a node's mesh endpoint, and its limits.

use std::net::SocketAddr;
use std::time::Duration;

use mucura_types::{MIB, NodeId, SiteId, StoreId};

use crate::error::StartError;
use crate::identity::NodeIdentity;

/// The longest IP packet that a node sends, in bytes.
pub const JUMBO_FRAME_MTU: u16 = 9000;
/// The largest UDP payload that may be used: a jumbo frame less IPv4 and UDP headers.
pub const MTU_MAX: u16 = JUMBO_FRAME_MTU - 28;

/// The largest UDP payload that fits every Ethernet: 1,500 bytes less IPv6 and
/// UDP headers.
pub(crate) const ETHERNET_MTU: u16 = 1452;
/// The UDP payload that every path for QUIC must carry.
pub(crate) const QUIC_MTU_MIN: u16 = 1200;

/// Methods below this number are urgent. They have a limit of their own, and
/// their bytes are sent first, so that consensus never waits behind other
/// calls.
pub const URGENT_METHODS: u16 = 256;

/// The identity of a node in the mesh, and the address it listens on.
#[derive(Clone)]
pub struct MeshConfig {
    pub site: SiteId,
    pub node: NodeId,
    /// The id of its metadata store. Peers refuse a node that they know with
    /// another one.
    pub store: StoreId,
    /// The UDP address to listen on and to dial from. Port 0 takes a free one.
    pub listen: SocketAddr,
    /// Its certificate, which must name this site and node.
    pub identity: NodeIdentity,
    /// Whether it connects nodes of this site with those of others, and not the nodes of this site. All nodes then have
    /// the ids of [`NodeId::at_site`].
    pub between_sites: bool,
    /// What carries the bulk streams. Between sites and on simulated sockets, it is always QUIC.
    pub bulk_transport: BulkTransport,
    /// The version of the program, for people to read; at most 64 bytes.
    pub build: String,
    /// Bounds and timing.
    pub limits: Limits,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum BulkTransport {
    #[default]
    Quic,
    /// TLS on TCP, at the address and port number of the UDP socket. Streams to a peer that TCP does not reach use QUIC.
    Tcp,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The largest request or answer, in bytes.
    pub message_bytes: usize,
    /// Calls in progress with one peer, in each direction. The peer answers
    /// further ones with [`crate::CallError::Busy`].
    pub calls: usize,
    /// As `calls`, but for methods below [`URGENT_METHODS`].
    pub urgent_calls: usize,
    /// Bulk streams in progress with one peer, in each direction.
    pub bulk_streams: usize,
    /// Bulk connections to each peer. One connection uses at most one core.
    pub bulk_connections: u8,
    /// Connections accepted from all peers together.
    pub connections: usize,
    /// How long dialling and handshake may take.
    pub connect_timeout: Duration,
    /// How long connections must keep being refused before that is logged as a warning.
    pub refusal_grace: Duration,
    /// A connection on which nothing arrives for this long is closed.
    pub idle_timeout: Duration,
    /// How often an idle connection sends a keep-alive packet.
    pub keep_alive: Duration,
    /// Bulk connections are closed when no stream has used them for this long, which saves their keep-alive packets.
    pub unused_bulk_timeout: Option<Duration>,
    /// How long a message or a bulk stream may make no progress.
    pub stall_timeout: Duration,
    /// The pause after the first failed attempt to connect. It doubles with
    /// each further failure.
    pub backoff_min: Duration,
    /// The longest pause between attempts to connect.
    pub backoff_max: Duration,
    /// The largest UDP payload that MTU discovery tries, at most [`MTU_MAX`].
    pub mtu: u16,
    /// Flow-control window of one stream, receiving, in bytes.
    pub stream_window: u32,
    /// Flow-control window of one connection, receiving, in bytes.
    pub connection_window: u32,
    /// Unacknowledged bytes that one connection may have sent.
    pub send_window: u32,
    /// The size of each of the UDP socket's two buffers, in bytes.
    pub socket_buffer: usize,
    /// Whether lines are long and lose datagrams that are not lost to congestion. Senders then go by the rate at which
    /// datagrams arrive, and not by their losses.
    pub long_lines: bool,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            message_bytes: 4 * MIB,
            calls: 256,
            urgent_calls: 64,
            bulk_streams: 128,
            bulk_connections: 2,
            connections: 1024,
            connect_timeout: Duration::from_secs(2),
            refusal_grace: Duration::ZERO,
            idle_timeout: Duration::from_millis(2300),
            // Nodes ask each other for the health of their drives every second, which makes keep-alive packets unnecessary.
            keep_alive: Duration::from_millis(1100),
            unused_bulk_timeout: Some(Duration::from_secs(30)),
            stall_timeout: Duration::from_secs(10),
            backoff_min: Duration::from_millis(50),
            backoff_max: Duration::from_secs(1),
            mtu: MTU_MAX,
            // quinn copies the unread bytes of a stream whenever they fill more than 2,048 packets. With a larger window, that would
            // happen to most bytes that wait for a drive.
            stream_window: 2 << 20,
            connection_window: 32 << 20,
            send_window: 16 << 20,
            socket_buffer: 8 * MIB,
            long_lines: false,
        }
    }
}

impl Limits {
    /// The limits of a mesh between sites, whose lines may take a quarter of a second in each direction.
    pub fn between_sites() -> Self {
        Self {
            bulk_connections: 4,
            connect_timeout: Duration::from_secs(10),
            // When two sites are linked, one learns of it first, and dials before the other trusts it.
            refusal_grace: Duration::from_secs(10),
            idle_timeout: Duration::from_secs(30),
            keep_alive: Duration::from_secs(5),
            // A new connection needs many round trips to reach its speed.
            unused_bulk_timeout: None,
            stall_timeout: Duration::from_secs(60),
            backoff_max: Duration::from_secs(5),
            mtu: ETHERNET_MTU,
            stream_window: 64 << 20,
            connection_window: 128 << 20,
            send_window: 128 << 20,
            long_lines: true,
            ..Self::default()
        }
    }

    pub(crate) fn check(&self) -> Result<(), StartError> {
        let wrong = |what| Err(StartError::Limits(what));
        if !(QUIC_MTU_MIN..=MTU_MAX).contains(&self.mtu) {
            return wrong("mtu is not between 1200 and 8972");
        }
        if !(1..=BULK_CONNECTIONS_MAX).contains(&self.bulk_connections) {
            return wrong("bulk_connections is not between 1 and 8");
        }
        if self.keep_alive * 2 > self.idle_timeout {
            return wrong("keep_alive is more than half of idle_timeout");
        }
        if !(1..=1 << 30).contains(&self.message_bytes) {
            return wrong("message_bytes is not between 1 and 1 GiB");
        }
        let counts = [self.calls, self.urgent_calls, self.bulk_streams, self.connections];
        if counts.iter().any(|n| !(1..=1 << 16).contains(n)) {
            return wrong("a count is not between 1 and 65536");
        }
        Ok(())
    }

    /// Streams that a peer may open on one connection. These are more than are
    /// served at once, so that the excess is answered with
    /// [`crate::CallError::Busy`] instead of waiting.
    pub(crate) fn open_streams(&self) -> u32 {
        let served = (self.calls + self.urgent_calls).max(self.bulk_streams);
        u32::try_from(2 * served + 16).unwrap_or(u32::MAX)
    }
}

/// The most bulk connections that a node accepts from one peer.
pub(crate) const BULK_CONNECTIONS_MAX: u8 = 8;

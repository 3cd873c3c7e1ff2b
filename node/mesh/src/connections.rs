//! The table of all established connections, and what is known of the peers
//! behind them.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use mucura_types::{NodeId, StoreId};
use quinn::{Connection, VarInt};
use tokio::sync::watch;
use tokio::time::Instant;

use crate::codes;
use crate::hello::Kind;
use crate::identity::NodeCertificate;
use crate::shared::lock;
use crate::tcp::TcpStatus;

/// quinn gives up a size of datagram after this many lost probes.
const PROBES_PER_SIZE: u64 = 3;

/// A connection whose handshake is complete, dialled or accepted.
pub(crate) struct PeerConnection {
    pub(crate) node: NodeId,
    pub(crate) store: StoreId,
    pub(crate) certificate: NodeCertificate,
    pub(crate) kind: Kind,
    pub(crate) lane: u8,
    pub(crate) accepted: bool,
    pub(crate) connection: Connection,
}

/// The state of a peer as this node sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerState {
    pub node: NodeId,
    /// Its address; `None` if it is not known.
    pub addr: Option<SocketAddr>,
    /// Whether there is a connection with it, in either direction.
    pub connected: bool,
    /// The estimated round-trip time, of a control connection if there is one.
    pub rtt: Option<Duration>,
    /// How long ago the last datagram from it arrived, accurate to half a
    /// second; `None` if it is not connected.
    pub silent_for: Option<Duration>,
    /// Bytes of UDP payload received from it since this node started.
    pub bytes_in: u64,
    /// Bytes of UDP payload sent to it since this node started.
    pub bytes_out: u64,
    /// The longest datagrams that reach it, in bytes; `None` if it is not connected.
    pub mtu: Option<u16>,
    /// The longest datagrams of its most limited connection, among those on which longer ones were tried and lost.
    pub limited_mtu: Option<u16>,
    /// The smallest UDP payload of the connections whose longer datagrams have stopped arriving. Idle ones do not notice that.
    pub shrunk_mtu: Option<u16>,
    /// Datagrams sent on its present connections, and how many of them were lost.
    pub sent: u64,
    pub lost: u64,
    /// `None` if this node uses only QUIC, or has not tried TCP yet.
    pub tcp: Option<TcpStatus>,
}

/// All established connections, and the set of nodes behind them.
pub(crate) struct Connections {
    table: Mutex<Table>,
    connected: watch::Sender<BTreeSet<NodeId>>,
    limit: usize,
}

#[derive(Default)]
struct Table {
    live: BTreeMap<u64, Entry>,
    next_id: u64,
    /// Bytes received and sent over connections that have ended, by node.
    past: BTreeMap<NodeId, (u64, u64)>,
}

struct Entry {
    live: PeerConnection,
    /// How many datagrams had arrived at the last check, and when that number
    /// was last seen to grow.
    datagrams: u64,
    last_received: Instant,
}

impl Connections {
    /// Allows at most `limit` accepted connections.
    pub(crate) fn new(limit: usize) -> Self {
        Self { table: Mutex::default(), connected: watch::Sender::new(BTreeSet::new()), limit }
    }

    /// Adds a connection; returns `None` if there are too many. An accepted one
    /// replaces the earlier one of the same peer, kind and lane, which must be
    /// dead: its dialler would not dial again otherwise.
    pub(crate) fn insert(&self, live: PeerConnection) -> Option<u64> {
        let mut table = lock(&self.table);
        if live.accepted {
            let same = |e: &Entry| {
                e.live.accepted
                    && (e.live.node, e.live.kind, e.live.lane) == (live.node, live.kind, live.lane)
            };
            if let Some(old) = table.live.values().find(|e| same(e)) {
                old.live.connection.close(codes::REPLACED, b"replaced");
            }
            if table.live.values().filter(|e| e.live.accepted).count() >= self.limit {
                return None;
            }
        }
        let id = table.next_id;
        table.next_id += 1;
        table.live.insert(id, Entry { live, datagrams: 0, last_received: Instant::now() });
        self.publish(&table);
        Some(id)
    }

    pub(crate) fn remove(&self, id: u64) {
        let mut table = lock(&self.table);
        if let Some(entry) = table.live.remove(&id) {
            let stats = entry.live.connection.stats();
            if table.past.len() < self.limit || table.past.contains_key(&entry.live.node) {
                let past = table.past.entry(entry.live.node).or_default();
                past.0 += stats.udp_rx.bytes;
                past.1 += stats.udp_tx.bytes;
            }
        }
        self.publish(&table);
    }

    /// Checks which connections have received anything since the last call.
    pub(crate) fn sample(&self) {
        let now = Instant::now();
        for entry in lock(&self.table).live.values_mut() {
            entry.check_received(now);
        }
    }

    /// Closes the connections for which `why` returns a code.
    pub(crate) fn close_where(&self, why: impl Fn(&PeerConnection) -> Option<VarInt>) {
        for entry in lock(&self.table).live.values() {
            if let Some(code) = why(&entry.live) {
                entry.live.connection.close(code, b"no longer a peer");
            }
        }
    }

    /// The open control connection that the owner of this certificate has dialled.
    pub(crate) fn accepted_control(&self, certificate: &NodeCertificate) -> Option<Connection> {
        let is_wanted = |live: &&PeerConnection| {
            (live.accepted, live.kind) == (true, Kind::Control)
                && (live.certificate.name, live.certificate.key) == (certificate.name, certificate.key)
                && live.connection.close_reason().is_none()
        };
        let table = lock(&self.table);
        table.live.values().map(|entry| &entry.live).find(is_wanted).map(|live| live.connection.clone())
    }

    pub(crate) fn watch(&self) -> watch::Receiver<BTreeSet<NodeId>> {
        self.connected.subscribe()
    }

    pub(crate) fn is_connected(&self, node: NodeId) -> bool {
        self.connected.borrow().contains(&node)
    }

    /// The states of all peers in the address book, and of other nodes that are
    /// connected.
    pub(crate) fn states(&self, addrs: &BTreeMap<NodeId, Option<SocketAddr>>) -> Vec<PeerState> {
        let now = Instant::now();
        let mut table = lock(&self.table);
        let mut states: BTreeMap<NodeId, PeerState> = BTreeMap::new();
        let blank = |node: NodeId, past: Option<&(u64, u64)>| PeerState {
            node,
            addr: addrs.get(&node).copied().flatten(),
            connected: false,
            rtt: None,
            silent_for: None,
            bytes_in: past.map_or(0, |p| p.0),
            bytes_out: past.map_or(0, |p| p.1),
            mtu: None,
            limited_mtu: None,
            shrunk_mtu: None,
            sent: 0,
            lost: 0,
            tcp: None,
        };
        for node in addrs.keys() {
            states.insert(*node, blank(*node, table.past.get(node)));
        }
        let Table { live, past, .. } = &mut *table;
        for entry in live.values_mut() {
            entry.check_received(now);
            let PeerConnection { node, connection, kind, .. } = &entry.live;
            let state = states.entry(*node).or_insert_with(|| blank(*node, past.get(node)));
            let stats = connection.stats();
            let age = now.saturating_duration_since(entry.last_received);
            state.connected |= connection.close_reason().is_none();
            state.silent_for = Some(state.silent_for.map_or(age, |least| least.min(age)));
            state.bytes_in += stats.udp_rx.bytes;
            state.bytes_out += stats.udp_tx.bytes;
            state.mtu = state.mtu.max(Some(stats.path.current_mtu));
            if stats.path.lost_plpmtud_probes >= PROBES_PER_SIZE {
                state.limited_mtu = Some(stats.path.current_mtu.min(state.limited_mtu.unwrap_or(u16::MAX)));
            }
            if stats.path.black_holes_detected > 0 {
                state.shrunk_mtu = Some(stats.path.current_mtu.min(state.shrunk_mtu.unwrap_or(u16::MAX)));
            }
            state.sent += stats.path.sent_packets;
            state.lost += stats.path.lost_packets;
            if state.rtt.is_none() || *kind == Kind::Control {
                state.rtt = Some(stats.path.rtt);
            }
        }
        states.into_values().collect()
    }

    fn publish(&self, table: &Table) {
        let now: BTreeSet<NodeId> = table.live.values().map(|e| e.live.node).collect();
        self.connected.send_if_modified(|before| {
            let changed = *before != now;
            *before = now;
            changed
        });
    }
}

impl Entry {
    fn check_received(&mut self, now: Instant) {
        let datagrams = self.live.connection.stats().udp_rx.datagrams;
        if datagrams != self.datagrams {
            self.datagrams = datagrams;
            self.last_received = now;
        }
    }
}

/// The set of connected nodes, for tasks that wait until it changes.
pub(crate) type Connected = watch::Receiver<BTreeSet<NodeId>>;

/// Removes a connection from the table when it is dropped, so also when the
/// connection's task is cancelled or panics.
pub(crate) struct Registration {
    pub(crate) connections: Arc<Connections>,
    pub(crate) id: u64,
}

impl Drop for Registration {
    fn drop(&mut self) {
        self.connections.remove(self.id);
    }
}

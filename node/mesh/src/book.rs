//! The address book: the peers that this node may call, the limits for each,
//! and who may connect.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use mucura_types::{NodeId, PublicKeyHash, StoreId};
use tokio::sync::{Semaphore, watch};
use tokio::time::timeout;

use crate::config::{Limits, URGENT_METHODS};
use crate::error::Refused;
use crate::hello::Kind;
use crate::identity::NodeCertificate;
use crate::link::Link;

/// The address of a peer, and the metadata store and key that it must have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerInfo {
    /// The UDP address of its mesh port; none while its host name does not
    /// resolve.
    pub addr: Option<SocketAddr>,
    /// Its metadata store. If set, the peer is refused when it comes with
    /// another one, because it was wiped.
    pub store: Option<StoreId>,
    /// The key of its certificate. A peer with this key may connect even if its
    /// certificate has expired or is of another authority. If none is set, the
    /// certificate must be valid.
    pub key: Option<PublicKeyHash>,
}

/// What becomes of nodes that are not in the address book.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Strangers {
    /// Nodes that were removed from the site. They are always refused.
    pub removed: BTreeSet<NodeId>,
    /// Whether other nodes may connect if their certificate is valid. A node that
    /// was off or cut off needs this: the nodes that it knew may have been
    /// replaced by others meanwhile.
    pub admitted: bool,
}

/// All tasks see changes of the book, and can wait for them.
pub(crate) struct AddressBook(watch::Sender<Book>);

#[derive(Default)]
struct Book {
    peers: BTreeMap<NodeId, Arc<Peer>>,
    strangers: Strangers,
}

/// A peer in the address book, with its connections and the permits for its
/// calls and streams.
pub(crate) struct Peer {
    pub(crate) node: NodeId,
    pub(crate) info: PeerInfo,
    pub(crate) calls: Arc<Semaphore>,
    pub(crate) urgent_calls: Arc<Semaphore>,
    pub(crate) bulk_streams: Arc<Semaphore>,
    control: Link,
    bulk: Vec<Link>,
    turn: AtomicUsize,
}

impl AddressBook {
    pub(crate) fn new() -> Self {
        Self(watch::Sender::default())
    }

    pub(crate) fn get(&self, node: NodeId) -> Option<Arc<Peer>> {
        self.0.borrow().peers.get(&node).cloned()
    }

    pub(crate) fn addrs(&self) -> BTreeMap<NodeId, Option<SocketAddr>> {
        self.0.borrow().peers.iter().map(|(node, peer)| (*node, peer.info.addr)).collect()
    }

    /// Whether a peer has this address.
    pub(crate) fn has_address(&self, ip: IpAddr) -> bool {
        let known = |peer: &Arc<Peer>| Some(peer.info.addr?.ip().to_canonical());
        self.0.borrow().peers.values().any(|peer| known(peer) == Some(ip.to_canonical()))
    }

    /// Whether a node is known by this key.
    pub(crate) fn knows(&self, node: NodeId, key: PublicKeyHash) -> bool {
        self.0.borrow().peers.get(&node).is_some_and(|peer| peer.info.key == Some(key))
    }

    /// Checks that a node belongs to the site, and has the store and the key by
    /// which it is known.
    pub(crate) fn check(
        &self,
        node: NodeId,
        store: StoreId,
        certificate: &NodeCertificate,
        now_ms: u64,
    ) -> Result<(), Refused> {
        let book = self.0.borrow();
        if book.strangers.removed.contains(&node) {
            return Err(Refused::Removed);
        }
        let key = match book.peers.get(&node).map(|peer| peer.info) {
            None if !book.strangers.admitted => return Err(Refused::Unknown),
            None => None,
            Some(info) if info.store.is_some_and(|known| known != store) => return Err(Refused::WrongStore),
            Some(info) => info.key,
        };
        match key {
            Some(key) if key != certificate.key => Err(Refused::WrongKey),
            None if !certificate.validity.contains(now_ms) => {
                Err(Refused::Certificate { reason: "it has expired, or is not valid yet".to_owned() })
            }
            _ => Ok(()),
        }
    }

    /// Waits, but no longer than `limit`, until the book says whether a node may
    /// connect. The site knows a node that has just joined before this node has
    /// read of it.
    pub(crate) async fn wait_for(&self, node: NodeId, limit: Duration) {
        let mut book = self.0.subscribe();
        let decides = |book: &Book| {
            let Strangers { removed, admitted } = &book.strangers;
            *admitted || removed.contains(&node) || book.peers.contains_key(&node)
        };
        timeout(limit, book.wait_for(decides)).await.ok();
    }

    /// Replaces all entries and closes the links of peers that were removed or
    /// changed.
    pub(crate) fn replace(&self, infos: BTreeMap<NodeId, PeerInfo>, strangers: Strangers, limits: &Limits) {
        self.0.send_modify(|book| {
            book.strangers = strangers;
            book.replace_peers(infos, limits);
        });
    }
}

impl Book {
    fn replace_peers(&mut self, infos: BTreeMap<NodeId, PeerInfo>, limits: &Limits) {
        let mut before = std::mem::take(&mut self.peers);
        for (node, info) in infos {
            let peer = match before.remove(&node) {
                Some(peer) if peer.info == info => peer,
                changed => {
                    before.extend(changed.map(|peer| (node, peer)));
                    Arc::new(Peer::new(node, info, limits))
                }
            };
            self.peers.insert(node, peer);
        }
        for peer in before.into_values() {
            peer.links().for_each(Link::retire);
        }
    }
}

impl Peer {
    fn new(node: NodeId, info: PeerInfo, limits: &Limits) -> Self {
        Self {
            node,
            info,
            calls: Arc::new(Semaphore::new(limits.calls)),
            urgent_calls: Arc::new(Semaphore::new(limits.urgent_calls)),
            bulk_streams: Arc::new(Semaphore::new(limits.bulk_streams)),
            control: Link::new(Kind::Control, 0),
            bulk: (0..limits.bulk_connections).map(|lane| Link::new(Kind::Bulk, lane)).collect(),
            turn: AtomicUsize::new(0),
        }
    }

    /// The permits for calls of `method`: urgent ones have their own.
    pub(crate) fn budget(&self, method: u16) -> &Arc<Semaphore> {
        if method < URGENT_METHODS { &self.urgent_calls } else { &self.calls }
    }

    pub(crate) fn link(&self, kind: Kind, lane: u8) -> &Link {
        match kind {
            Kind::Control => &self.control,
            Kind::Bulk => self.bulk.get(usize::from(lane)).unwrap_or(&self.control),
        }
    }

    /// Chooses the bulk connections in turn.
    pub(crate) fn next_lane(&self) -> u8 {
        let turn = self.turn.fetch_add(1, Ordering::Relaxed) % self.bulk.len().max(1);
        u8::try_from(turn).unwrap_or(0)
    }

    /// How many bulk streams were opened so far. `None` while any is open.
    pub(crate) fn ended_streams(&self, limits: &Limits) -> Option<usize> {
        (self.bulk_streams.available_permits() == limits.bulk_streams)
            .then(|| self.turn.load(Ordering::Relaxed))
    }

    /// Allows dialling the peer again at once, because it has just connected to
    /// this node.
    pub(crate) fn reset_backoff(&self) {
        self.links().for_each(Link::reset_backoff);
    }

    fn links(&self) -> impl Iterator<Item = &Link> {
        std::iter::once(&self.control).chain(&self.bulk)
    }
}

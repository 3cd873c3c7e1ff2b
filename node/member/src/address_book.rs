//! Resolves the `HOST:PORT` of nodes to the addresses that the mesh dials.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use mucura_mesh::{Mesh, PeerInfo};
use mucura_types::NodeId;

use crate::node_dir::KnownNode;

/// Returns what the mesh has to know of these nodes. A node whose host name has never resolved cannot be
/// called, but may connect.
pub(crate) async fn address_book(
    mesh: &Mesh,
    nodes: &BTreeMap<NodeId, KnownNode>,
) -> BTreeMap<NodeId, PeerInfo> {
    let addresses = join_all(nodes.values().map(|known| mesh.resolve(&known.mesh))).await;
    let info = |((id, known), addr): ((&NodeId, &KnownNode), _)| {
        (*id, PeerInfo { addr, store: known.store, key: known.key })
    };
    nodes.iter().zip(addresses).map(info).collect()
}

/// Returns the same without looking up host names. By this the mesh knows the nodes that connect while this one is
/// still starting.
pub(crate) fn unresolved(nodes: &BTreeMap<NodeId, KnownNode>) -> BTreeMap<NodeId, PeerInfo> {
    let info =
        |known: &KnownNode| PeerInfo { addr: known.mesh.parse().ok(), store: known.store, key: known.key };
    nodes.iter().map(|(id, known)| (*id, info(known))).collect()
}

/// Whether a text has the form `HOST:PORT`, with a port that can be dialled.
pub fn is_host_and_port(text: &str) -> bool {
    let port = |port: &str| port.parse::<u16>().is_ok_and(|port| port > 0);
    text.rsplit_once(':').is_some_and(|(host, given)| !host.is_empty() && !host.contains('/') && port(given))
}

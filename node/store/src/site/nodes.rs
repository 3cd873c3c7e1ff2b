//! The part of maintenance that reports on this node and asks other nodes for their state.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use mucura_mesh::Mesh;

use crate::encryption::node_keys::NodeKeys;
use crate::shards::Keeper;
use crate::site::metadata::SiteMetadata;

/// Finds out which nodes are alive, and whether they can serve clients.
pub(crate) struct Nodes {
    pub(crate) metadata: Arc<SiteMetadata>,
    pub(crate) mesh: Mesh,
    pub(crate) keys: Arc<NodeKeys>,
    pub(crate) keeper: Arc<Keeper>,
    /// Whether any drive is configured on this node.
    pub(crate) has_drives: bool,
    pub(crate) has_different_metadata: Arc<AtomicBool>,
}

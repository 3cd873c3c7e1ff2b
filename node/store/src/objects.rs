//! Object operations: objects, uploads, buckets, users and events.
//!
//! Invariant: this part is built on chunk I/O, and knows nothing of maintenance.

pub(crate) mod buckets;
pub(crate) mod cache;
mod classes;
pub(crate) mod commit;
pub(crate) mod copies;
pub(crate) mod events;
pub(crate) mod folder_rename;
pub(crate) mod forwarding;
pub(crate) mod imports;
pub(crate) mod keeper;
mod large_file;
pub(crate) mod object;
pub(crate) mod operations;
mod quota;
pub(crate) mod renames;
pub(crate) mod replicas;
mod restore_plan;
pub(crate) mod sync;
pub(crate) mod undelete;
pub(crate) mod uploads;
pub(crate) mod users;

use std::sync::Arc;

use crate::backends::Backends;
use crate::body::remote::RemoteSources;
use crate::chunk_io::ChunkIo;
use crate::encryption::node_keys::NodeKeys;
use crate::site::metadata::SiteMetadata;
use crate::work::Bell;

/// Stores, commits and reads the bodies of objects, encrypted or not.
pub(crate) struct Objects {
    pub(crate) metadata: Arc<SiteMetadata>,
    pub(crate) keys: Arc<NodeKeys>,
    pub(crate) chunks: Arc<ChunkIo>,
    pub(crate) backends: Arc<Backends>,
    pub(crate) remote: RemoteSources,
    /// Wakes the garbage collection.
    pub(crate) garbage: Bell,
}

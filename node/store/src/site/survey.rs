//! The part of maintenance that looks at all chunks: how safe they are, and what a change would move.

use std::sync::Arc;

use mucura_runtime::Blocking;

use crate::shards::ShardClient;
use crate::site::health::HealthBoard;
use crate::site::metadata::SiteMetadata;
use crate::site::safety::Counts;

/// Counts damage and plans changes of drives. It changes nothing.
pub(crate) struct Survey {
    pub(crate) metadata: Arc<SiteMetadata>,
    pub(crate) health: HealthBoard,
    pub(crate) shards: ShardClient,
    pub(crate) blocking: Blocking,
    /// Bytes that are left free on each drive; `None`: the default.
    pub(crate) drive_reserve_bytes: Option<u64>,
    /// How safe all chunks are. Only one caller counts at a time, and the others use its result.
    pub(crate) counted: tokio::sync::Mutex<Counts>,
}

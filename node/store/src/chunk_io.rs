//! Chunk I/O: erasure-codes bytes into shards on drives, reads them back, and reconstructs lost shards.
//!
//! Invariant: this part has no keys, and knows neither object operations nor maintenance.

mod hash_lane;
mod lane;
pub(crate) mod latency;
mod local_parity;
pub(crate) mod md5_batches;
mod open_chunk;
pub(crate) mod pools;
mod read;
pub(crate) mod rebuild;
mod received;
mod salvage;
pub(crate) mod stripe_span;
mod upload;
pub(crate) mod write;
pub(crate) mod written_shards;

use std::sync::Arc;
use std::time::Duration;

use mucura_runtime::Blocking;

use crate::chunk_io::latency::ReadLatency;
use crate::chunk_io::md5_batches::Md5Batches;
use crate::chunk_io::pools::Pools;
use crate::chunk_io::written_shards::Cleanup;
use crate::shards::ShardClient;
use crate::site::health::HealthBoard;
use crate::site::load::ClientLoad;
use crate::site::metadata::SiteMetadata;
use crate::work::StepWaiter;

/// How long a write waits for fresh reports: a round that is under way may have to end, and one more to
/// follow it.
const NEWS_TIMEOUT: Duration = Duration::from_secs(4);

/// Reads and writes chunks on the drives of the whole site.
pub(crate) struct ChunkIo {
    pub(crate) metadata: Arc<SiteMetadata>,
    pub(crate) blocking: Blocking,
    pub(crate) md5: Md5Batches,
    pub(crate) shards: ShardClient,
    pub(crate) health: HealthBoard,
    pub(crate) pools: Pools,
    pub(crate) clients: Arc<ClientLoad>,
    pub(crate) latency: ReadLatency,
    pub(crate) cleanup: Cleanup,
    /// The background job that refreshes `health`.
    pub(crate) health_poll: StepWaiter,
}

impl ChunkIo {
    /// Waits until all nodes have been polled again for the health of their drives, at most for
    /// `NEWS_TIMEOUT`. A write that finds too few drives calls this before it fails, as the last reports may
    /// be a second old.
    async fn news_of_drives(&self) {
        self.health_poll.next_step(NEWS_TIMEOUT).await;
        self.health.clear_outdated_suspicions();
    }
}

//! The part of maintenance that looks at all chunks: how safe they are, and what a change would move.

use std::sync::Arc;
use std::time::Duration;

use mucura_metadata::placement::DEFAULT_POOL;
use mucura_runtime::Blocking;
use tokio::time::{Instant, sleep};

use crate::error::StoreError;
use crate::shards::ShardClient;
use crate::site::health::HealthBoard;
use crate::site::metadata::SiteMetadata;
use crate::site::safety::Counts;
use crate::site::topology::Topology;
use crate::store::Store;

/// For this long after its start, a node does not take the silence of a drive for a failure.
const STARTUP: Duration = Duration::from_secs(10);
/// How long a status waits for the first reports of the drives.
const REPORT_WAIT: Duration = Duration::from_secs(4);
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(100);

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
    pub(crate) started: Instant,
}

impl Survey {
    pub(crate) fn is_starting(&self) -> bool {
        self.started.elapsed() < STARTUP
    }

    /// Lets a node that has just started hear from as many drives as a write needs, before it says that they are too few.
    pub(crate) async fn wait_for_first_reports(&self, topology: &Topology) {
        let needed = topology.table().map_or(0, |table| table.profile.write_quorum());
        let heard = || topology.targets().filter(|target| self.health.health(*target).is_some()).count();
        let until = Instant::now() + REPORT_WAIT;
        while self.is_starting() && heard() < needed && Instant::now() < until {
            sleep(POLL_INTERVAL).await;
        }
    }
}

impl Store {
    /// About how many bytes of objects fit into the free space of the default pool, with the erasure code of new data.
    pub async fn free_bytes(&self) -> Result<u64, StoreError> {
        let (topology, health) = (self.metadata().topology().await?, &self.survey().health);
        let drives = topology.targets().filter(|target| topology.pool_of_drive(target.drive) == DEFAULT_POOL);
        let free: u64 = drives.filter_map(|target| health.health(target)).map(|drive| drive.bytes_free).sum();
        let table = topology.current.and_then(|id| topology.tables.get(&id));
        Ok(table.map_or(0, |table| free / table.profile.shards() as u64 * table.profile.data() as u64))
    }
}

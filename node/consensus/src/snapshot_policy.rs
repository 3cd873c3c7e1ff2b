//! Decides when to make a snapshot, and how much of the log can be purged.

use std::sync::Arc;
use std::time::Duration;

use mucura_types::NodeId;
use openraft::async_runtime::watch::WatchReceiver;
use tokio::time::sleep;

use crate::raft_types::LogId;
use crate::running::{Parts, Running};
use crate::shared::Shared;
use crate::snapshots::SnapshotsError;

/// The pause after a snapshot that failed.
const PAUSE_AFTER_FAILURE: Duration = Duration::from_secs(30);

/// A large state gets a snapshot only after one log entry for so many of its records, so that the bytes of snapshots per
/// entry do not grow with the state.
const RECORDS_PER_ENTRY: u64 = 20;
/// That raises the configured number of entries by at most this factor, because each entry of the log takes memory.
const ENTRIES_FACTOR_MAX: u64 = 8;
/// The log is kept for a node that catches up while it has at most this many times the entries that make a snapshot due.
const KEPT_ENTRIES_FACTOR: u64 = 3;
/// And while one part in so many of its disk is free.
const FREE_SHARE_MIN: u64 = 10;

/// Makes a snapshot when the log since the last one has grown enough, and
/// purges the log up to the older of the two snapshots that are kept.
pub(crate) struct SnapshotPolicy {
    check: Duration,
    log_bytes: u64,
    shared: Arc<Shared>,
}

impl SnapshotPolicy {
    pub(crate) fn new(shared: Arc<Shared>) -> Self {
        let config = &shared.parts.config;
        Self { check: config.timing.snapshot_check, log_bytes: config.snapshot_log_bytes, shared }
    }

    /// Runs until the log stops.
    pub(crate) async fn run(self, running: Arc<Running>) {
        loop {
            sleep(self.check).await;
            if let Err(error) = self.check_once(&self.shared.parts, &running).await {
                tracing::error!(%error, "snapshot failed; the log grows until one succeeds");
                sleep(PAUSE_AFTER_FAILURE).await;
            }
        }
    }

    async fn check_once(&self, parts: &Parts, running: &Running) -> Result<(), SnapshotsError> {
        let snapshots = &parts.snapshots;
        let behind = snapshots.newest().and_then(|s| s.index()) < running.state.applied().index();
        if behind && self.is_due(parts, running).await? {
            let made = snapshots.create(&running.state).await?;
            tracing::info!(index = made.index(), rows = made.rows(), "created a snapshot");
        }
        let (announced, purged) = {
            let metrics = running.raft.metrics();
            let metrics = metrics.borrow_watched();
            (metrics.snapshot.as_ref().map(LogId::index), metrics.purged.as_ref().map(LogId::index))
        };
        // These calls fail only if openraft has stopped, which the supervisor
        // handles.
        if announced < snapshots.newest().and_then(|s| s.index()) {
            snapshots.announce();
            running.raft.trigger().snapshot().await.ok();
        }
        let needed = Self::kept_for_others(parts, running).await;
        if let Some(upto) = snapshots.may_purge().map(|upto| upto.min(needed.unwrap_or(u64::MAX)))
            && Some(upto) > purged
            && Some(upto) <= announced
        {
            running.raft.trigger().purge_log(upto).await.ok();
        }
        Ok(())
    }

    /// The index after which nodes that catch up need the log, unless the log has become too long or its disk too full.
    async fn kept_for_others(parts: &Parts, running: &Running) -> Option<u64> {
        let replication = running.raft.metrics().borrow_watched().replication.clone().unwrap_or_default();
        let replicated = |node: NodeId| replication.get(&node.0)?.as_ref().map(LogId::index);
        let newest = parts.snapshots.newest()?.index()?;
        let needed = parts.snapshots.catch_up.purge_limit(replicated, newest, parts.config.timing.install)?;
        let entries = running.state.applied().index().unwrap_or(0).saturating_sub(needed);
        let (disk, dir) = (parts.runtime.disk.clone(), parts.config.dir.clone());
        let space = parts.runtime.blocking.run(move || disk.space(&dir)).await.ok()?
.inspect_err(|error| tracing::warn!(%error, "cannot read the free space of the metadata disk; the log is not kept for nodes that catch up"))
.ok()?;
        (entries <= entries_max(parts).saturating_mul(KEPT_ENTRIES_FACTOR)
            && space.free > space.total / FREE_SHARE_MIN)
            .then_some(needed)
    }

    async fn is_due(&self, parts: &Parts, running: &Running) -> Result<bool, SnapshotsError> {
        let snapshots = &parts.snapshots;
        // After the leader has sent a snapshot, the log begins behind it. If that file were damaged before there is
        // another one, the node could not start again.
        let purged = parts.wal.state(parts.config.group).purged.map(|(index, _)| index);
        let covered = snapshots.newest().and_then(|snapshot| snapshot.index()).unwrap_or(0);
        let entries = running.state.applied().index().unwrap_or(0).saturating_sub(covered);
        if snapshots.may_purge() < purged || entries > entries_max(parts) {
            return Ok(true);
        }
        if snapshots.applied_bytes() <= self.log_bytes {
            return Ok(false);
        }
        let state = running.state.clone();
        let size = parts.runtime.blocking.run(move || state.size()).await??;
        Ok(snapshots.applied_bytes() > size / 2)
    }
}

/// After how many log entries a snapshot is due.
fn entries_max(parts: &Parts) -> u64 {
    let (least, records) =
        (parts.config.snapshot_log_entries, parts.snapshots.newest().map_or(0, |newest| newest.rows()));
    (records / RECORDS_PER_ENTRY).clamp(least, least.saturating_mul(ENTRIES_FACTOR_MAX))
}

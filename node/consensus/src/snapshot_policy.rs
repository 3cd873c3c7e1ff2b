//! Decides when to make a snapshot, and how much of the log can be purged.

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use tokio::time::sleep;

use crate::raft_types::LogId;
use crate::running::{Parts, Running};
use crate::shared::Shared;
use crate::snapshots::SnapshotsError;

/// The pause after a snapshot that failed.
const PAUSE_AFTER_FAILURE: Duration = Duration::from_secs(30);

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
        if let Some(upto) = snapshots.may_purge()
            && Some(upto) > purged
            && Some(upto) <= announced
        {
            running.raft.trigger().purge_log(upto).await.ok();
        }
        Ok(())
    }
    async fn is_due(&self, parts: &Parts, running: &Running) -> Result<bool, SnapshotsError> {
        let snapshots = &parts.snapshots;
        // After the leader has sent a snapshot, the log begins behind it. If that file were damaged before there is
        // another one, the node could not start again.
        let purged = parts.wal.state(parts.config.group).purged.map(|(index, _)| index);
        let covered = snapshots.newest().and_then(|snapshot| snapshot.index()).unwrap_or(0);
        let entries = running.state.applied().index().unwrap_or(0).saturating_sub(covered);
        if snapshots.may_purge() < purged || entries > parts.config.snapshot_log_entries {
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

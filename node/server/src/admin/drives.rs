//! Handlers of the calls about drives.

use std::collections::BTreeSet;
use std::path::Path;

use mucura_admin_api::calls::drives::{
    AddDrive, Disks, DrainDrives, Drive, DriveAdded, DriveRemoved, DriveReplaced, DriveState, DriveUsage,
    Drives, DrivesKept, ListDisks, ListDrives, RemoveDrive, ReplaceDrive, UndrainDrives,
};
use mucura_admin_api::calls::plans::Plan;
use mucura_store::{DriveServiceState, DriveStatus};
use mucura_types::{DriveId, NodeId};
use tokio::time::Instant;

use crate::admin::error::AdminError;
use crate::admin::handler::{Handler, Route};
use crate::admin::plans::plan_answer;
use crate::serve::Node;

pub(super) const ROUTES: &[Route] = &[
    Route::to::<ListDrives>(),
    Route::to::<ListDisks>(),
    Route::to::<AddDrive>(),
    Route::to::<ReplaceDrive>(),
    Route::to::<DrainDrives>(),
    Route::to::<UndrainDrives>(),
    Route::to::<RemoveDrive>(),
];

impl Handler for ListDrives {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Drives, AdminError> {
        let status = node.store.status().await?;
        Ok(Drives { drives: status.drives.into_iter().map(|drive| drive_answer(node, drive)).collect() })
    }
}

impl Handler for ListDisks {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Disks, AdminError> {
        Ok(Disks { disks: node.disks.list() })
    }
}

pub(super) fn drive_answer(node: &Node, drive: DriveStatus) -> Drive {
    let own_part = |bytes: u64| node.drives_per_disk.get().map_or(bytes, |drives| bytes / *drives);
    let hung = drive.details.is_some_and(|details| details.is_hung);
    let state = match drive.health.as_ref().map(|health| health.state) {
        None => DriveState::Unknown,
        Some(_) if hung => DriveState::Unknown,
        Some(DriveServiceState::Online) => DriveState::Online,
        Some(DriveServiceState::Full) => DriveState::Full,
        Some(DriveServiceState::Failed) => DriveState::Failed,
    };
    let usage = drive.health.map(|health| DriveUsage {
        bytes_total: own_part(health.bytes_total),
        bytes_free: own_part(health.bytes_free),
        shards: health.shards,
        missing_shards: health.missing,
        latency_ms: health.latency.and_then(|latency| latency.as_millis().try_into().ok()),
    });
    Drive {
        id: drive.id,
        node: drive.node,
        path: drive.path,
        state,
        draining: drive.leaves,
        given_up: drive.given_up,
        slow: drive.slow,
        scrubbed_ms: drive.scrub.and_then(|scrub| scrub.completed_ms),
        corrupt_shards: drive.scrub.map_or(0, |scrub| scrub.corrupt_shards),
        read_only: drive.is_read_only,
        hung,
        limited_by_inodes: drive.details.is_some_and(|details| details.is_limited_by_inodes),
        usage,
    }
}

impl Handler for AddDrive {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<DriveAdded, AdminError> {
        require_absolute(&self.path)?;
        let drive = node.store.add_drive(&self.path).await?;
        Ok(DriveAdded { drive, node: node.membership.node, path: self.path })
    }
}

impl Handler for ReplaceDrive {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<DriveReplaced, AdminError> {
        self.path.as_deref().map_or(Ok(()), require_absolute)?;
        node.store.replace_drive(self.drive, self.path.clone()).await?;
        Ok(DriveReplaced { drive: self.drive, path: self.path })
    }
}

impl Handler for DrainDrives {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Plan, AdminError> {
        let drives = named(node, self.drives, self.nodes).await?;
        Ok(plan_answer(node.store.empty_drives(&drives, self.accept_risk.unwrap_or(false)).await?))
    }
}

impl Handler for UndrainDrives {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<DrivesKept, AdminError> {
        let drives = named(node, self.drives, self.nodes).await?;
        node.store.keep_drives(&drives).await?;
        Ok(DrivesKept { drives: drives.into_iter().collect() })
    }
}

impl Handler for RemoveDrive {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<DriveRemoved, AdminError> {
        node.store.remove_drive(self.drive).await?;
        Ok(DriveRemoved { drive: self.drive })
    }
}

/// The drives of a request that names drives, nodes, or both.
pub(super) async fn named(
    node: &Node,
    drives: Option<Vec<DriveId>>,
    nodes: Option<Vec<NodeId>>,
) -> Result<BTreeSet<DriveId>, AdminError> {
    let mut named = node.store.drives_of(&nodes.unwrap_or_default()).await?;
    named.extend(drives.unwrap_or_default());
    match named.is_empty() {
        true => Err(AdminError::invalid("give at least one drive, or a node that has a drive")),
        false => Ok(named),
    }
}

/// Refuses relative paths, whose meaning would depend on the directory in which the node was started.
fn require_absolute(path: &Path) -> Result<(), AdminError> {
    match path.is_absolute() {
        true => Ok(()),
        false => Err(AdminError::invalid(format!("{} is not an absolute path", path.display()))),
    }
}

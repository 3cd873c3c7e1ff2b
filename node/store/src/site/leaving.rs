//! Has drives emptied, after a plan of what that means, and takes them off the books afterwards.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::BoxFuture;
use mucura_metadata::{Rejection, RemoveDrives, SetLeaving, nodes};
use mucura_types::{DriveId, NodeId};
use tokio::time::Instant;

use crate::error::StoreError;
use crate::site::chunk_records::{PAGE, expected_on};
use crate::site::metadata::SiteMetadata;
use crate::site::plan::{Change, Plan};
use crate::site::survey::Survey;
use crate::store::Store;

const READ_TIMEOUT: Duration = Duration::from_secs(10);
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a removal waits for a placement table without the drive. The leader delays a new table by 30 s while
/// another drive is offline.
const NEW_TABLE_TIMEOUT: Duration = Duration::from_secs(45);
const NEW_TABLE_POLL_INTERVAL: Duration = Duration::from_millis(200);
/// A drive that was shown as drained can still get the shards that were on their way to it. A removal waits this long for up to
/// so many of them to leave again.
const LAST_SHARDS_TIMEOUT: Duration = Duration::from_secs(45);
const LAST_SHARDS_MAX: u64 = 1000;

/// Why drives are not emptied, or not removed.
#[derive(Debug, thiserror::Error)]
pub enum LeavingError {
    #[error("{}", .0.join("; "))]
    Unsafe(Vec<String>),
    #[error(
        "drive {drive} still holds {shards} shards. Drain it first, and wait until `mucuractl drive list` \
         shows no shards"
    )]
    NotEmpty { drive: DriveId, shards: u64 },
    #[error(
        "drive {drive} is draining, but the placement table still uses it. Check the job `placement` with \
         `mucuractl work`, and try again"
    )]
    StillInTable { drive: DriveId },
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl Store {
    /// The drives of these nodes.
    ///
    /// # Errors
    /// Rejected: no such node.
    pub async fn drives_of(&self, wanted: &[NodeId]) -> Result<BTreeSet<DriveId>, StoreError> {
        self.fresh(Instant::now() + READ_TIMEOUT).await?;
        let known = self.metadata().read(nodes).await?;
        if wanted.iter().any(|node| !known.contains_key(node)) {
            return Err(Rejection::NoSuchNode.into());
        }
        let topology = self.metadata().topology().await?;
        let drives = topology.drives.iter().filter(|(_, record)| wanted.contains(&record.node));
        Ok(drives.map(|(&drive, _)| drive).collect())
    }

    /// Has drives emptied: their shards move to other drives, and new data is laid out without them. They go on to be read
    /// meanwhile. Gives the plan by which this is done.
    ///
    /// # Errors
    /// [`LeavingError`]. What is unsafe is done only if `accept_risk`.
    pub async fn empty_drives(
        &self,
        drives: &BTreeSet<DriveId>,
        accept_risk: bool,
    ) -> Result<Plan, LeavingError> {
        let plan = self.plan(&Change::Drain(drives.clone())).await?;
        let objections = plan.objections();
        if !objections.is_empty() && !accept_risk {
            return Err(LeavingError::Unsafe(objections));
        }
        self.metadata().set_leaving(drives, true).await?;
        tracing::info!(?drives, bytes = plan.bytes, "an operator started draining drives");
        Ok(plan)
    }

    /// Has drives take new data again that were being emptied. What has moved comes back, and nothing else moves.
    ///
    /// # Errors
    /// Rejected: no such drive.
    pub async fn keep_drives(&self, drives: &BTreeSet<DriveId>) -> Result<(), StoreError> {
        self.metadata().set_leaving(drives, false).await
    }

    /// Takes an empty drive off the books. Its node lets go of it.
    ///
    /// # Errors
    /// [`LeavingError`].
    pub fn remove_drive(&self, drive: DriveId) -> BoxFuture<'_, Result<(), LeavingError>> {
        Box::pin(async move {
            self.fresh(Instant::now() + READ_TIMEOUT).await?;
            // This comes before the count, because the drive can get new shards while the table uses it.
            let is_draining = self.wait_for_table_without(drive).await?;
            let deadline = Instant::now() + LAST_SHARDS_TIMEOUT;
            loop {
                match self.survey().count_shards_on(drive).await? {
                    0 => break,
                    1..=LAST_SHARDS_MAX if is_draining && Instant::now() < deadline => {
                        tokio::time::sleep(NEW_TABLE_POLL_INTERVAL).await;
                    }
                    shards => return Err(LeavingError::NotEmpty { drive, shards }),
                }
            }
            let command = RemoveDrives { drives: vec![drive] };
            self.metadata().gateway.repeatable(command, Instant::now() + PROPOSE_TIMEOUT).await?;
            tracing::info!(%drive, "an operator removed a drive");
            Ok(())
        })
    }

    /// Waits until the placement table for new data no longer uses a draining drive. A drive without shards looks
    /// drained before that. Returns `false` at once if the drive is not draining.
    async fn wait_for_table_without(&self, drive: DriveId) -> Result<bool, LeavingError> {
        let deadline = Instant::now() + NEW_TABLE_TIMEOUT;
        loop {
            let topology = self.metadata().topology().await?;
            let record = topology.drives.get(&drive).ok_or(StoreError::from(Rejection::NoSuchDrive))?;
            if !record.leaves || !topology.table().is_some_and(|table| table.made_for.contains(&drive)) {
                return Ok(record.leaves);
            }
            if Instant::now() >= deadline {
                return Err(LeavingError::StillInTable { drive });
            }
            tokio::time::sleep(NEW_TABLE_POLL_INTERVAL).await;
        }
    }
}

impl Survey {
    /// Counts the shards that the metadata places on a drive.
    async fn count_shards_on(&self, drive: DriveId) -> Result<u64, StoreError> {
        let (mut after, mut count) = (None, 0);
        loop {
            let rows = self.metadata.chunk_rows(after).await?;
            for (chunk, record) in &rows.chunks {
                let shards = expected_on(&rows.topology, *chunk, record, drive).len() as u64;
                // Of garbage, the rows stay as long as any drive that held some does not answer.
                if shards > 0 && self.metadata.wanted_chunk(*chunk).await?.is_some() {
                    count += shards;
                }
            }
            match rows.chunks.last() {
                Some((chunk, _)) if rows.chunks.len() == PAGE => after = Some(*chunk),
                _ => return Ok(count),
            }
        }
    }
}

impl SiteMetadata {
    pub(crate) async fn set_leaving(
        &self,
        drives: &BTreeSet<DriveId>,
        leaves: bool,
    ) -> Result<(), StoreError> {
        let command = SetLeaving { drives: drives.iter().copied().collect(), leaves };
        self.gateway.repeatable(command, Instant::now() + PROPOSE_TIMEOUT).await
    }
}

//! Background work of the leader that empties drives which stay much slower than the others. Such a disk delays every write
//! that touches it, and often dies soon.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use mucura_metadata::{Record, Version};
use mucura_types::DriveId;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::error::StoreError;
use crate::site::health::HealthBoard;
use crate::site::metadata::SiteMetadata;
use crate::site::plan::Change;
use crate::site::settings::SLOW_AFTER_S;
use crate::site::survey::Survey;
use crate::site::topology::Topology;
use crate::work::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

const PERIOD: Duration = Duration::from_secs(5);
/// At most one of so many drives is out of use for being slow. If more are slow, the cause is not in the disks, and emptying
/// them would overload the rest.
const ONE_OF: usize = 10;
/// A drive that lacks more shards than this is being filled.
const FILLED_SHARDS: u64 = 100;

pub(crate) struct EmptySlowDrives {
    metadata: Arc<SiteMetadata>,
    health: HealthBoard,
    survey: Arc<Survey>,
    slow_since: BTreeMap<DriveId, Instant>,
}

/// The drives that were drained because they were slow.
#[derive(Serialize, Deserialize)]
struct Drained(BTreeSet<DriveId>);

impl Record for Drained {
    const NAME: &str = "slow drives";
    const VERSIONS: &[Version<Self>] = &[Version::current(1)];
}

impl EmptySlowDrives {
    pub(crate) fn new(metadata: Arc<SiteMetadata>, health: HealthBoard, survey: Arc<Survey>) -> Self {
        Self { metadata, health, survey, slow_since: BTreeMap::new() }
    }

    /// Notes which drives are slow now, and returns one that has been for too long.
    async fn overdue(&mut self, topology: &Topology) -> Result<Option<DriveId>, StoreError> {
        let patience = self.metadata.settings().await?.seconds(&SLOW_AFTER_S);
        let (excused, health) = (self.metadata.maintained().await?, &self.health);
        let (before, mut overdue) = (std::mem::take(&mut self.slow_since), None);
        let watched = topology.seats().into_iter().filter(|seat| !excused.contains_key(&seat.node));
        for target in watched.filter_map(|seat| topology.target(seat.drive)) {
            let mut since = before.get(&target.drive).copied();
            // A drive that is being filled has much more to do than the others.
            let is_filled = health.health(target).is_some_and(|health| health.missing > FILLED_SHARDS);
            if health.is_slow(target) && !is_filled {
                if since.get_or_insert_with(Instant::now).elapsed() >= patience {
                    overdue = Some(target.drive);
                }
            } else if health.health(target).is_some() {
                // Only a good report clears a drive: a very slow one often gives none in time.
                since = None;
            }
            self.slow_since.extend(since.map(|since| (target.drive, since)));
        }
        Ok(overdue)
    }
}

impl Work for EmptySlowDrives {
    const KIND: WorkKind = WorkKind {
        name: "slow-drives",
        runs_on: RunsOn::Leader,
        pausing: Pausing::Allowed,
        rest_max: PERIOD,
    };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        let (topology, noted) = (self.metadata.topology().await?, emptied_as_slow(&self.metadata).await?);
        let leaves = |drive: &DriveId| topology.drives.get(drive).is_some_and(|record| record.leaves);
        let mut emptied: BTreeSet<DriveId> = noted.iter().copied().filter(leaves).collect();
        if emptied != noted {
            self.metadata.note(Self::KIND.name, &Drained(emptied.clone())).await?;
        }
        let Some(drive) = self.overdue(&topology).await? else { return Ok(Next::after(PERIOD)) };
        // A plan reads all chunks, so after a refusal the drive's time begins anew.
        self.slow_since.remove(&drive);
        let objections = if emptied.len() >= topology.drives.len().div_ceil(ONE_OF) {
            vec!["other slow drives are waiting to be removed".to_owned()]
        } else if self.metadata.looks_for_shards().await? {
            vec!["the site is being rebuilt".to_owned()]
        } else {
            let plan = self.survey.plan(&Change::Drain([drive].into())).await?;
            let crowded = (plan.crowded > 0).then(|| "chunks would have fewer drives than shards".to_owned());
            plan.objections().into_iter().chain(crowded).collect()
        };
        if !objections.is_empty() {
            return Err(StepFailed::new(format!(
                "drive {drive} is slow, and stays in use: {}",
                objections.join("; ")
            )));
        }
        emptied.insert(drive);
        self.metadata.note(Self::KIND.name, &Drained(emptied)).await?;
        self.metadata.set_leaving(&[drive].into(), true).await?;
        tracing::warn!(%drive, "a drive has been slow for too long; draining it");
        run.count("emptied");
        Ok(Next::after(PERIOD))
    }
}

/// The drives that the site has emptied for being slow. They get no work any more, so nothing else would show
/// it.
pub(crate) async fn emptied_as_slow(metadata: &SiteMetadata) -> Result<BTreeSet<DriveId>, StoreError> {
    Ok(metadata
        .noted_or_anew(EmptySlowDrives::KIND.name)
        .await?
        .map(|Drained(drives)| drives)
        .unwrap_or_default())
}

//! Background work of the leader that has the data of drives which have been silent for long moved to others, without an operator.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use mucura_metadata::{DriveRecord, GiveUpDrives, SetMaintenance};
use mucura_types::{DriveId, NodeId, Timestamp};
use tokio::time::Instant;

use crate::error::StoreError;
use crate::site::health::HealthBoard;
use crate::site::metadata::SiteMetadata;
use crate::site::plan::Change;
use crate::site::settings::LOST_AFTER_S;
use crate::site::survey::Survey;
use crate::site::topology::Target;
use crate::store::Store;
use crate::work::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

/// Time between two looks at the drives.
const PERIOD: Duration = Duration::from_secs(5);
/// Time between two looks whether there is space by now.
const PLAN_PERIOD: Duration = Duration::from_secs(1800);
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) struct GiveUpLostDrives {
    metadata: Arc<SiteMetadata>,
    health: HealthBoard,
    survey: Arc<Survey>,
    answers: Answers,
    refused: Option<Refused>,
}

/// Drives whose data could not be rebuilt for want of space. Each look at that reads all chunks, so it must be rare.
struct Refused {
    at: Instant,
    drives: BTreeSet<DriveId>,
    reason: String,
}

impl Refused {
    fn holds_for(&self, drives: &BTreeSet<DriveId>) -> bool {
        self.drives == *drives && self.at.elapsed() < PLAN_PERIOD
    }
}

/// How drives have answered, as far as this leader has seen.
#[derive(Default)]
struct Answers(BTreeMap<DriveId, Answer>);

#[derive(Default)]
struct Answer {
    /// None once the drive has answered for some time without a break. A dying disk answers now and then.
    silent_since: Option<Instant>,
    /// None while the drive is silent.
    answers_since: Option<Instant>,
}

impl Answers {
    /// Notes which of all drives are silent now, and returns those that have been for longer than `patience`. After
    /// a twelfth of that without a break, a drive counts as back.
    fn overdue(
        &mut self,
        all: &BTreeSet<DriveId>,
        silent: &BTreeSet<DriveId>,
        patience: Duration,
    ) -> BTreeSet<DriveId> {
        self.0.retain(|drive, _| all.contains(drive));
        for drive in all {
            let answer = self.0.entry(*drive).or_default();
            if silent.contains(drive) {
                answer.answers_since = None;
                answer.silent_since.get_or_insert_with(Instant::now);
            } else if answer.answers_since.get_or_insert_with(Instant::now).elapsed() >= patience / 12 {
                answer.silent_since = None;
            }
        }
        let is_overdue = |drive: &&DriveId| {
            self.0
                .get(drive)
                .and_then(|answer| answer.silent_since)
                .is_some_and(|since| since.elapsed() >= patience)
        };
        silent.iter().filter(is_overdue).copied().collect()
    }

    /// Whether a drive has answered for long enough to be used.
    fn is_back(&self, drive: DriveId) -> bool {
        self.0
            .get(&drive)
            .is_some_and(|answer| answer.answers_since.is_some() && answer.silent_since.is_none())
    }
}

impl GiveUpLostDrives {
    pub(crate) fn new(metadata: Arc<SiteMetadata>, health: HealthBoard, survey: Arc<Survey>) -> Self {
        Self { metadata, health, survey, answers: Answers::default(), refused: None }
    }

    /// The drives that have not answered for longer than `patience`, and that nobody has excused.
    async fn overdue(&mut self, patience: Duration) -> Result<BTreeSet<DriveId>, StoreError> {
        let (topology, excused) = (self.metadata.topology().await?, self.metadata.maintained().await?);
        let is_silent = |target: &Target| {
            (!self.health.responds(*target) || self.health.is_read_only(target.drive))
                && !excused.contains_key(&target.node)
        };
        let silent = topology.targets().filter(is_silent).map(|target| target.drive).collect();
        let mut overdue = self.answers.overdue(&topology.drives.keys().copied().collect(), &silent, patience);
        overdue.retain(|drive| topology.drives.get(drive).is_some_and(|record| !record.leaves));
        // A pool that is silent as a whole has no drive to rebuild on, and must not hold up the others.
        let left = topology.seats().into_iter().filter(|seat| !overdue.contains(&seat.drive));
        let pools: BTreeSet<&str> = left.map(|seat| topology.pool_of_drive(seat.drive)).collect();
        overdue
            .retain(|drive| topology.drive_pools.get(drive).is_none_or(|pool| pools.contains(pool.as_str())));
        Ok(overdue)
    }
}

impl Work for GiveUpLostDrives {
    const KIND: WorkKind = WorkKind {
        name: "lost-drives",
        runs_on: RunsOn::Leader,
        pausing: Pausing::Allowed,
        rest_max: Duration::from_secs(300),
    };

    async fn step(&mut self, _: &WorkRun) -> Result<Next, StepFailed> {
        // The machines of a rebuilt site may need days to join again, and their drives hold what the copy did not know.
        if self.metadata.looks_for_shards().await? {
            return Ok(Next::after(PERIOD));
        }
        let patience = self.metadata.settings().await?.seconds(&LOST_AFTER_S);
        let overdue = self.overdue(patience).await?;
        let drives = &self.metadata.topology().await?.drives;
        let is_back = |(id, record): &(&DriveId, &DriveRecord)| record.given_up && self.answers.is_back(**id);
        let back: Vec<DriveId> = drives.iter().filter(is_back).map(|(id, _)| *id).collect();
        if !back.is_empty() {
            tracing::info!(drives = ?back, "drives that were presumed lost are back, and are used again");
            self.give_up_drives(back, false).await?;
            return Ok(Next::after(PERIOD));
        }
        if overdue.is_empty() {
            return Ok(Next::after(PERIOD));
        }
        if let Some(refused) = self.refused.as_ref().filter(|refused| refused.holds_for(&overdue)) {
            return Err(StepFailed::new(refused.reason.clone()));
        }
        // Nothing but space speaks against it: chunks are less safe as they are now than on fewer nodes, and what cannot be read
        // stays where it is.
        let plan = self.survey.plan(&Change::Drain(overdue.clone())).await?;
        let shortages = plan.shortages();
        if !shortages.is_empty() {
            let drives: Vec<String> = overdue.iter().map(DriveId::to_string).collect();
            let reason = format!(
                "drives {} have been unreachable for too long, but their data cannot be rebuilt: {}",
                drives.join(", "),
                shortages.join("; ")
            );
            self.refused = Some(Refused { at: Instant::now(), drives: overdue, reason: reason.clone() });
            return Err(StepFailed::new(reason));
        }
        // The plan may have taken minutes, in which a drive came back.
        let overdue: BTreeSet<DriveId> =
            self.overdue(patience).await?.intersection(&overdue).copied().collect();
        if overdue.is_empty() {
            return Ok(Next::now());
        }
        tracing::warn!(drives = ?overdue, bytes = plan.bytes, "drives have been unreachable for too long; rebuilding their data on other drives");
        self.give_up_drives(overdue.into_iter().collect(), true).await?;
        Ok(Next::after(PERIOD))
    }
}

impl GiveUpLostDrives {
    async fn give_up_drives(&self, drives: Vec<DriveId>, given_up: bool) -> Result<(), StoreError> {
        let command = GiveUpDrives { drives, given_up };
        self.metadata.gateway.repeatable(command, Instant::now() + PROPOSE_TIMEOUT).await
    }
}

impl Store {
    /// Has nobody mind for some time that a node is down: its data is not moved meanwhile. No time at all ends it.
    ///
    /// # Errors
    /// Rejected: no such node.
    pub async fn set_maintenance(&self, node: NodeId, time: Duration) -> Result<Timestamp, StoreError> {
        let time_ms = u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        let until = Timestamp(self.metadata().consensus.clock().now_ms().saturating_add(time_ms));
        let command = SetMaintenance { node, until };
        self.metadata().gateway.repeatable(command, Instant::now() + PROPOSE_TIMEOUT).await?;
        Ok(until)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_drive_is_given_up_after_long_silence_and_back_once_it_answers_without_a_break() {
        let (mut answers, patience) = (Answers::default(), Duration::from_secs(120));
        let drives = |ids: &[u32]| ids.iter().copied().map(DriveId).collect::<BTreeSet<_>>();
        let all = drives(&[1, 2, 3]);
        assert_eq!(answers.overdue(&all, &drives(&[1, 2, 3]), patience), drives(&[]));
        // Drive 2 answers for a moment, drive 3 for long enough.
        tokio::time::advance(Duration::from_secs(60)).await;
        answers.overdue(&all, &drives(&[1]), patience);
        tokio::time::advance(Duration::from_secs(5)).await;
        answers.overdue(&all, &drives(&[1, 2]), patience);
        tokio::time::advance(Duration::from_secs(5)).await;
        answers.overdue(&all, &drives(&[1, 2]), patience);
        assert_eq!([1, 2, 3].map(|drive| answers.is_back(DriveId(drive))), [false, false, true]);
        tokio::time::advance(Duration::from_secs(50)).await;
        assert_eq!(answers.overdue(&all, &all, patience), drives(&[1, 2]));
    }
}

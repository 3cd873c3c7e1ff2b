//! The background job of the leader that scans all versions, and queues those that are not where they belong.
//!
//! It first counts them, so that operators see a total, and then feeds the queues. It repeats both until a count finds
//! nothing. A scan begins when classes, pools, back ends or placement tables have changed, and once a day.

use std::sync::Arc;
use std::time::Duration;

use mucura_metadata::placement::{DEFAULT_POOL, Destination, is_queued, move_sums, placement};
use mucura_metadata::{ExecuteError, LabelDrives, QueueMoves, Record, SetReencoding, Version, View};
use mucura_types::{TableId, Timestamp};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::error::StoreError;
use crate::site::metadata::SiteMetadata;
use crate::site::misplaced::{Rules, ScanPage, ScanPosition};
use crate::site::settings::LOOKS_PER_S;
use crate::site::topology::TopologyCache;
use crate::work::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

/// From this format version on, a site without storage classes is scanned too, for bodies with many small chunks.
const MERGING_FORMAT: u32 = 10;
const POLL_INTERVAL: Duration = Duration::from_secs(1);
const FULL_SCAN_INTERVAL_MS: u64 = 86_400_000;
const NOTE_INTERVAL: Duration = Duration::from_secs(5);
/// The scan adds nothing to a queue of this length.
const QUEUED_MAX: u64 = 10_000;
/// How long the scan waits for a full queue to shrink before it passes over the versions for that destination.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);
/// The pause before a scan is repeated that has passed over versions.
const RESCAN_DELAY: Duration = Duration::from_secs(600);
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(10);

/// The state of the site that a scan is valid for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Trigger {
    changes: u64,
    last_table: TableId,
}

impl Trigger {
    pub(crate) fn read(view: &dyn View, cache: &TopologyCache) -> Result<Self, ExecuteError> {
        let last_table = cache.of(view)?.tables.keys().next_back().copied().unwrap_or_default();
        Ok(Self { changes: placement(view)?.unwrap_or_default().changes, last_table })
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ScanProgress {
    pub(crate) trigger: Trigger,
    /// The bytes that were to be moved at the last count, and those of them that are not queued yet.
    pub(crate) total_bytes: u64,
    pub(crate) unqueued_bytes: u64,
    /// When a count last found nothing that was not queued.
    pub(crate) finished: Option<Timestamp>,
}

impl Record for ScanProgress {
    const NAME: &str = "move scan progress";
    const VERSIONS: &[Version<Self>] = &[Version::current(1)];
}

enum Stage {
    Idle,
    Counting { position: ScanPosition, bytes: u64 },
    Feeding { position: ScanPosition, waits_since: Option<Instant>, has_skipped: bool },
}

pub(crate) struct ScanForMoves {
    metadata: Arc<SiteMetadata>,
    progress: Option<ScanProgress>,
    stage: Stage,
    noted: Instant,
    /// The total and the done bytes that operators see.
    shown: (u64, u64),
}

impl ScanForMoves {
    pub(crate) fn new(metadata: Arc<SiteMetadata>) -> Self {
        Self { metadata, progress: None, stage: Stage::Idle, noted: Instant::now(), shown: (0, 0) }
    }

    /// Reads a page, without the versions that are queued already.
    async fn page(&self, position: ScanPosition) -> Result<(ScanPage, Next), StoreError> {
        let (cache, now) =
            (self.metadata.topology.clone(), Timestamp(self.metadata.consensus.clock().now_ms()));
        let read = move |view: &dyn View| {
            let mut page = Rules { view, topology: &*cache.of(view)?, now }.scan(position)?;
            for found in std::mem::take(&mut page.found) {
                page.found.extend((!is_queued(view, &found.0)?).then_some(found));
            }
            Ok(page)
        };
        let page = self.metadata.scan(read).await?;
        let rate = self.metadata.settings().await?.get(&LOOKS_PER_S).max(1);
        let next = Next::More(Instant::now() + Duration::from_micros(page.looked as u64 * 1_000_000 / rate));
        Ok((page, next))
    }

    async fn count(
        &mut self,
        position: ScanPosition,
        bytes: u64,
        progress: &mut ScanProgress,
    ) -> Result<Next, StoreError> {
        let (page, next) = self.page(position).await?;
        if !page.found.is_empty() {
            create_placement_record(&self.metadata).await?;
        }
        let bytes = bytes + page.found.iter().map(|(_, bytes, _)| (*bytes).max(1)).sum::<u64>();
        self.stage = match page.next {
            Some(position) => Stage::Counting { position, bytes },
            None => {
                progress.unqueued_bytes = bytes;
                progress.finished = (bytes == 0).then(|| Timestamp(self.metadata.consensus.clock().now_ms()));
                match bytes {
                    0 => Stage::Idle,
                    _ => Stage::Feeding {
                        position: ScanPosition::default(),
                        waits_since: None,
                        has_skipped: false,
                    },
                }
            }
        };
        Ok(next)
    }

    async fn feed(
        &mut self,
        position: ScanPosition,
        (waits_since, has_skipped): (Option<Instant>, bool),
        progress: &mut ScanProgress,
    ) -> Result<Next, StoreError> {
        let ((page, next), queues) =
            (self.page(position.clone()).await?, self.metadata.read(move_sums).await?);
        let has_room =
            |destination: Destination| queues.get(&destination).is_none_or(|sum| sum.versions < QUEUED_MAX);
        let found = page.found.into_iter().map(|(item, bytes, _)| (item, bytes));
        let (items, left): (Vec<_>, Vec<_>) = found.partition(|(item, _)| has_room(item.destination));
        let has_items = !items.is_empty();
        if has_items {
            let bytes = items.iter().map(|(_, bytes)| bytes).sum();
            self.metadata.gateway.repeatable(QueueMoves { items }, Instant::now() + PROPOSE_TIMEOUT).await?;
            progress.unqueued_bytes = progress.unqueued_bytes.saturating_sub(bytes);
        }
        let waits_since = if left.is_empty() {
            waits_since.filter(|_| has_skipped || !has_items)
        } else {
            waits_since.or(Some(Instant::now()))
        };
        if !left.is_empty() && waits_since.is_some_and(|since| since.elapsed() < STALL_TIMEOUT) {
            self.stage = Stage::Feeding { position, waits_since, has_skipped };
            return Ok(Next::More(Instant::now() + POLL_INTERVAL));
        }
        let has_skipped = has_skipped || !left.is_empty();
        let Some(position) = page.next else {
            self.stage = Stage::Counting { position: ScanPosition::default(), bytes: 0 };
            return Ok(if has_skipped { Next::after(RESCAN_DELAY) } else { next });
        };
        self.stage = Stage::Feeding { position, waits_since, has_skipped };
        Ok(next)
    }

    async fn end_reencoding(&self) -> Result<(), StoreError> {
        self.metadata
            .gateway
            .repeatable(SetReencoding { profile: None }, Instant::now() + PROPOSE_TIMEOUT)
            .await
    }

    /// Updates the total and the progress bar, and ends a re-encoding that has nothing left to move.
    async fn report(&mut self, progress: &mut ScanProgress, run: &WorkRun) -> Result<(), StoreError> {
        let queues = self.metadata.read(move_sums).await?;
        let left =
            progress.unqueued_bytes + queues.values().map(|sum| sum.bytes - sum.backlog_bytes).sum::<u64>();
        progress.total_bytes = progress.total_bytes.max(left);
        let (total, done) = (progress.total_bytes, progress.total_bytes - left);
        match done.checked_sub(self.shown.1).filter(|_| total == self.shown.0) {
            Some(more) => run.advance(more),
            None => run.begin("bytes", done, Some(total)),
        }
        self.shown = (total, done);
        if let Some(at) = progress.finished.filter(|_| left == 0) {
            run.completed(at.0);
        }
        if progress.finished.is_some()
            && self.metadata.topology.last().reencoding.is_some()
            && !queues.contains_key(&Destination::Drives)
        {
            self.end_reencoding().await?;
            tracing::info!("re-encoding has ended");
        }
        Ok(())
    }
}

/// Readers look for moved bodies only if this record exists. The command creates it and changes no setting, so it
/// cannot undo one that an operator makes at the same time.
pub(super) async fn create_placement_record(metadata: &SiteMetadata) -> Result<(), StoreError> {
    if metadata.read(placement).await?.is_some() {
        return Ok(());
    }
    let command = LabelDrives { drives: Vec::new(), pool: DEFAULT_POOL.to_owned() };
    metadata.gateway.repeatable(command, Instant::now() + PROPOSE_TIMEOUT).await
}

impl Work for ScanForMoves {
    const KIND: WorkKind = WorkKind {
        name: "move-scan",
        runs_on: RunsOn::Leader,
        pausing: Pausing::Allowed,
        rest_max: Duration::from_secs(30),
    };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        let topology = self.metadata.topology.last();
        if !topology.has_placement && topology.format_version < MERGING_FORMAT {
            return Ok(Next::after(POLL_INTERVAL));
        }
        let cache = self.metadata.topology.clone();
        let trigger = self.metadata.read(move |view| Trigger::read(view, &cache)).await?;
        let before = match self.progress {
            Some(progress) => progress,
            None => self.metadata.noted_or_anew(Self::KIND.name).await?.unwrap_or_default(),
        };
        let (mut progress, now) = (before, self.metadata.consensus.clock().now_ms());
        let is_due = run.is_requested()
            || progress.finished.is_none_or(|at| now.abs_diff(at.0) >= FULL_SCAN_INTERVAL_MS);
        if progress.trigger != trigger || (is_due && matches!(self.stage, Stage::Idle)) {
            progress = ScanProgress { trigger, ..ScanProgress::default() };
            self.stage = Stage::Counting { position: ScanPosition::default(), bytes: 0 };
        }
        let next = match &self.stage {
            Stage::Idle => Next::after(POLL_INTERVAL),
            Stage::Counting { position, bytes } => {
                self.count(position.clone(), *bytes, &mut progress).await?
            }
            Stage::Feeding { position, waits_since, has_skipped } => {
                self.feed(position.clone(), (*waits_since, *has_skipped), &mut progress).await?
            }
        };
        self.report(&mut progress, run).await?;
        let is_news = (progress.finished, progress.total_bytes) != (before.finished, before.total_bytes);
        if is_news || (progress != before && self.noted.elapsed() >= NOTE_INTERVAL) {
            self.metadata.note(Self::KIND.name, &progress).await?;
            self.noted = Instant::now();
        }
        self.progress = Some(progress);
        Ok(next)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_progress_keeps_its_bytes() {
        mucura_recorded::replay!("store", Postcard: ScanProgress);
    }
}

//! The background job of the leader that scrubs the back ends.
//!
//! For each back end, it reads damaged blobs again, compares the listing with the records once a day, and reads all
//! blobs in turn within a daily budget. A listing alone never marks a blob as damaged.

mod inspection;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use mucura_metadata::hold::hold;
use mucura_metadata::placement::{BlobRecord, blob, blobs_from, damaged_blobs};
use mucura_metadata::{BlobState, NoteBlob, Record, Version, is_searching};
use mucura_types::{BackendId, ChunkId, Endpoint, Timestamp};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::backends::Backends;
use crate::backends::handle::BackendHandle;
use crate::error::StoreError;
use crate::site::settings::{BLOB_LOST_AFTER_S, ORPHAN_DAYS, SCRUB_GIB, SiteSettings};
use crate::work::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};
use inspection::Inspection;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
const DAY_MS: u64 = 86_400_000;
const RECHECK_INTERVAL: Duration = Duration::from_secs(60);
const RETRY_DELAY: Duration = Duration::from_secs(30);
const NOTE_INTERVAL: Duration = Duration::from_secs(600);
/// More orphans than this suggest that the metadata is outdated, so an operator must delete them.
pub(crate) const ORPHANS_MAX: usize = 1000;
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ScrubProgress(pub(crate) BTreeMap<BackendId, Scrubbed>);

impl Record for ScrubProgress {
    const NAME: &str = "back end scrub progress";
    const VERSIONS: &[Version<Self>] = &[Version::current(1)];
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Scrubbed {
    /// When the listing was last compared, and how many orphans that left for an operator.
    pub(crate) compared: Option<Timestamp>,
    pub(crate) orphans_held: u64,
    /// When the last blob was last read, and the blob after which reading continues.
    pub(crate) verified: Option<Timestamp>,
    last_read: Option<ChunkId>,
}

pub(crate) struct ScrubBackends {
    backends: Arc<Backends>,
    scrubs: BTreeMap<BackendId, Scrub>,
    noted: Option<(ScrubProgress, Instant)>,
}

/// The scrub of one back end.
struct Scrub {
    progress: Scrubbed,
    inspection: Inspection,
    /// Where the back end was at the last step.
    endpoint: Option<Endpoint>,
    comparison: Option<Comparison>,
    /// The damaged blob after which the next is read again, and when.
    recheck: (Option<ChunkId>, Instant),
    next_read: Instant,
    /// Whether an operator has asked for all blobs to be read now.
    ignores_budget: bool,
    retry_at: Instant,
}

#[derive(Default)]
struct Comparison {
    next_folder: u8,
    orphans: Vec<String>,
    orphan_count: u64,
    /// Orphans that only an operator may delete, if anybody.
    held: u64,
    /// Whether a hold was in force. A search may then have given an orphan a record since it was listed.
    met_hold: bool,
    /// When a folder that could not be listed is tried again.
    retry_at: Option<Instant>,
}

/// What a step needs to scrub one back end.
struct Turn<'a> {
    backends: &'a Backends,
    backend: Arc<BackendHandle>,
    settings: &'a SiteSettings,
    now: Timestamp,
    run: &'a WorkRun,
}

impl Turn<'_> {
    /// Notes what a read has shown. Damage counts only while the owner marker can be read.
    async fn note(&self, blob: ChunkId, state: BlobState) -> Result<(), StoreError> {
        if state != BlobState::Intact {
            self.backend.check_mounted().await?;
        }
        let note = NoteBlob { backend: self.backend.id, blob, state };
        self.backends.metadata.gateway.repeatable(note, Instant::now() + PROPOSE_TIMEOUT).await
    }

    async fn verify(&self, id: ChunkId, record: &BlobRecord, len: u32) -> Result<(), StoreError> {
        if !self.backend.is_intact(id, record, 0..len.into()).await? {
            self.note(id, BlobState::Damaged).await?;
            self.run.count("damaged");
        }
        Ok(())
    }

    /// Reads the damaged blob after `last` again, and returns it.
    async fn recheck(&self, last: Option<ChunkId>) -> Result<Option<ChunkId>, StoreError> {
        let (metadata, backend) = (&self.backends.metadata, self.backend.id);
        let Some((id, damage)) =
            metadata.read(move |view| damaged_blobs(view, backend, last, 1)).await?.pop()
        else {
            return Ok(None);
        };
        let Some(record) = metadata.read(move |view| blob(view, backend, id)).await? else {
            return Ok(Some(id));
        };
        let is_overdue = Duration::from_millis(self.now.since_ms(damage.since))
            >= self.settings.seconds(&BLOB_LOST_AFTER_S);
        if self.backend.is_intact(id, &record, 0..record.len.into()).await? {
            self.note(id, BlobState::Intact).await?;
        } else if is_overdue && !damage.is_lost {
            self.note(id, BlobState::Lost).await?;
            tracing::error!(backend = self.backend.record.name, blob = %id, "a back end has lost a blob");
        }
        Ok(Some(id))
    }

    /// Compares the listing of a folder with its records.
    async fn compare(&self, comparison: &mut Comparison) -> Result<(), StoreError> {
        let (backend, folder) = (self.backend.id, comparison.next_folder);
        let (listed, mut last): (BTreeSet<String>, _) = (self.backend.list(folder).await?, None);
        loop {
            let unlisted;
            (unlisted, last) =
                self.backends.unlisted((backend, &self.backend), (folder, &listed), last).await?;
            for (id, record) in &unlisted {
                self.verify(*id, record, 1).await?;
            }
            if last.is_none() {
                break;
            }
        }
        comparison.met_hold |= self.backends.metadata.read(hold).await?.is_some();
        let age_ms = self.settings.get(&ORPHAN_DAYS).saturating_mul(DAY_MS);
        for (text, name) in self.backends.orphans(&self.backend, &listed).await? {
            if self.backends.predates_rebuild(name)
                || self.backends.may_be_needed(&self.backend, name).await?
            {
                comparison.held += 1;
            } else if self.now.since_ms(name.written()) >= age_ms {
                comparison.orphan_count += 1;
                comparison.orphans.extend((comparison.orphans.len() <= ORPHANS_MAX).then_some(text));
            }
        }
        Ok(())
    }

    /// Deletes the orphans of a whole comparison, and returns how many are left for an operator.
    async fn sweep(&self, comparison: Comparison) -> Result<u64, StoreError> {
        let metadata = &self.backends.metadata;
        // The search gives many of them a record.
        if metadata.read(is_searching).await? {
            return Ok(0);
        }
        let (mut left, is_held) =
            (comparison.held, comparison.met_hold || metadata.read(hold).await?.is_some());
        if is_held || comparison.orphans.is_empty() || comparison.orphans.len() > ORPHANS_MAX {
            return Ok(left + comparison.orphan_count);
        }
        self.backend.check_owner().await?;
        for name in comparison.orphans {
            if let Err(error) = self.backend.delete(&name).await {
                self.run.note_failure(error);
                left += 1;
                continue;
            }
            tracing::debug!(backend = self.backend.record.name, name, "orphaned blob deleted");
            self.run.count("remove_orphan");
        }
        Ok(left)
    }
}

impl Scrub {
    fn new(progress: Scrubbed) -> Self {
        let now = Instant::now();
        Self {
            progress,
            inspection: Inspection::default(),
            endpoint: None,
            comparison: None,
            recheck: (None, now),
            next_read: now,
            ignores_budget: false,
            retry_at: now,
        }
    }

    fn request(&mut self) {
        *self = Self {
            comparison: Some(Comparison::default()),
            ignores_budget: true,
            ..Self::new(self.progress)
        };
        self.progress.last_read = None;
    }

    /// Does the next piece of work, and returns whether there was one.
    async fn advance(&mut self, turn: &Turn<'_>) -> Result<bool, StoreError> {
        if self.recheck.1 <= Instant::now() {
            self.recheck.0 = turn.recheck(self.recheck.0).await?;
            if self.recheck.0.is_none() {
                self.recheck.1 =
                    Instant::now() + RECHECK_INTERVAL.min(turn.settings.seconds(&BLOB_LOST_AFTER_S));
            }
        }
        // The new location may lack what was written while the blobs were copied there.
        let endpoint = &turn.backend.record.endpoint;
        let has_moved = self.endpoint.replace(endpoint.clone()).is_some_and(|before| before != *endpoint);
        let is_due = self.progress.compared.is_none_or(|at| turn.now.0.abs_diff(at.0) >= DAY_MS);
        if has_moved || (self.comparison.is_none() && is_due) {
            self.comparison = Some(Comparison::default());
        }
        if let Some(comparison) = &mut self.comparison
            && comparison.retry_at.is_none_or(|at| at <= Instant::now())
        {
            if let Err(error) = turn.compare(comparison).await {
                // One folder must not keep the blobs from being read.
                turn.backend.check_mounted().await?;
                turn.run.note_failure(error);
                comparison.retry_at = Some(Instant::now() + RETRY_DELAY);
                return Ok(true);
            }
            comparison.next_folder = comparison.next_folder.wrapping_add(1);
            if let Some(whole) = self.comparison.take_if(|comparison| comparison.next_folder == 0) {
                self.progress.orphans_held = turn.sweep(whole).await?;
                self.progress.compared = Some(turn.now);
            }
            return Ok(true);
        }
        Ok(self.read_next(turn).await? || self.recheck.0.is_some())
    }

    async fn read_next(&mut self, turn: &Turn<'_>) -> Result<bool, StoreError> {
        let budget = turn.settings.get(&SCRUB_GIB) << 30;
        let has_rested = self.progress.verified.is_none_or(|at| turn.now.0.abs_diff(at.0) >= DAY_MS);
        if !(self.ignores_budget || (budget > 0 && has_rested && self.next_read <= Instant::now())) {
            return Ok(false);
        }
        let (backend, last) = (turn.backend.id, self.progress.last_read);
        let next = turn.backends.metadata.read(move |view| blobs_from(view, backend, last, 1)).await?.pop();
        match next {
            Some((id, record)) => {
                turn.verify(id, &record, record.len).await?;
                self.next_read = Instant::now()
                    + Duration::from_millis(u64::from(record.len) * DAY_MS / budget.max(1 << 30));
            }
            None => (self.progress.verified, self.ignores_budget) = (Some(turn.now), false),
        }
        self.progress.last_read = next.map(|(id, _)| id);
        Ok(true)
    }
}

impl ScrubBackends {
    pub(crate) fn new(backends: Arc<Backends>) -> Self {
        Self { backends, scrubs: BTreeMap::new(), noted: None }
    }
}

impl Work for ScrubBackends {
    const KIND: WorkKind = WorkKind {
        name: "backend-scrub",
        runs_on: RunsOn::Leader,
        pausing: Pausing::Allowed,
        rest_max: RETRY_DELAY,
    };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        let (backends, metadata) = (&*self.backends, &self.backends.metadata);
        if metadata.topology.last().backends.is_empty() && !run.is_requested() {
            return Ok(Next::after(POLL_INTERVAL));
        }
        let (topology, settings) = (metadata.topology().await?, metadata.settings().await?);
        let (noted, noted_at) = match &mut self.noted {
            Some(noted) => noted,
            none => none
                .insert((metadata.noted_or_anew(Self::KIND.name).await?.unwrap_or_default(), Instant::now())),
        };
        for id in topology.backends.keys() {
            let scrub = self
                .scrubs
                .entry(*id)
                .or_insert_with(|| Scrub::new(noted.0.get(id).copied().unwrap_or_default()));
            if run.is_requested() {
                scrub.request();
            }
        }
        self.scrubs.retain(|id, _| topology.backends.get(id).is_some_and(|record| !record.is_given_up));
        let (now, settings) = (Timestamp(metadata.consensus.clock().now_ms()), &settings);
        let turns = self.scrubs.iter_mut().map(|(id, scrub)| async move {
            let advanced = async {
                let turn = Turn { backends, backend: backends.get(*id)?, settings, now, run };
                scrub.inspection.update(backends, &turn.backend, run).await?;
                Ok::<_, StoreError>(scrub.retry_at <= Instant::now() && scrub.advance(&turn).await?)
            }
            .await;
            advanced.unwrap_or_else(|error| {
                run.note_failure(error);
                scrub.retry_at = Instant::now() + RETRY_DELAY;
                false
            })
        });
        let has_more = join_all(turns).await.contains(&true);
        let progress = ScrubProgress(self.scrubs.iter().map(|(id, scrub)| (*id, scrub.progress)).collect());
        let results =
            |all: &ScrubProgress| Vec::from_iter(all.0.values().map(|one| (one.compared, one.verified)));
        if results(&progress) != results(noted) || (progress != *noted && noted_at.elapsed() >= NOTE_INTERVAL)
        {
            metadata.note(Self::KIND.name, &progress).await?;
            (*noted, *noted_at) = (progress, Instant::now());
        }
        if let Some(Some(oldest)) = noted.0.values().map(|one| one.compared).min() {
            run.completed(oldest.0);
        }
        let next_read =
            self.scrubs.values().map(|scrub| scrub.next_read).filter(|at| *at > Instant::now()).min();
        Ok(if has_more {
            Next::now()
        } else {
            Next::Idle(next_read.into_iter().fold(Instant::now() + POLL_INTERVAL, Instant::min))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_progress_keeps_its_bytes() {
        mucura_recorded::replay!("store", Postcard: ScrubProgress);
    }
}

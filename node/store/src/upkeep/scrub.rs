//! The background job that reads and verifies every shard of this node once in the configured time, so that damage is
//! found also in data that nobody reads. All drives are scrubbed concurrently.

mod drive_results;
mod recent;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use mucura_chunks::{ChunkError, Drive, DriveState, ShardName};
use mucura_metadata::{Record, Version, garbage_of_write};
use mucura_types::DriveId;
use serde::{Deserialize, Serialize};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::shards::{DriveRef, Keeper, ShardRef};
use crate::site::chunk_records::{PAGE, expected_on};
use crate::site::metadata::SiteMetadata;
use crate::site::settings::SCRUB_DAYS;
use crate::upkeep::copies::WholeCopies;
use crate::upkeep::pace::Throttle;
use crate::work::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

pub use drive_results::DriveScrub;

/// The longest time between two shards of a drive. Without it, a drive with few shards would wait for days between them.
const WAIT_MAX: Duration = Duration::from_secs(60);
/// How much of a delay a drive makes up for by reading faster.
const CATCH_UP_MAX: Duration = Duration::from_secs(3600);
/// A pass is planned to take this share of `storage.scrub_days`, because drives fill meanwhile.
const PLANNED_PERCENT: u64 = 90;
/// How often the progress is saved in the metadata.
const NOTE_PERIOD: Duration = Duration::from_secs(60);
/// The most drives whose progress fits one note. Others begin again after a restart.
const NOTED_DRIVES_MAX: usize = 64;
const DAY_MS: u64 = 86_400_000;
const POLL_INTERVAL: Duration = Duration::from_secs(1);

pub(crate) struct Scrub {
    scrubber: Arc<Scrubber>,
    pass: Option<Pass>,
    copies: Arc<WholeCopies>,
    /// When the metadata copies were last verified. A pass may take a month, so they have a period of their own.
    copies_verified: Instant,
    /// The drives whose recent shards are being verified, and their tasks.
    verifying: BTreeSet<DriveId>,
    verifications: JoinSet<DriveId>,
}

struct Scrubber {
    metadata: Arc<SiteMetadata>,
    keeper: Arc<Keeper>,
    throttle: Throttle,
}

/// One pass over all shards of this node.
struct Pass {
    /// A pass that an operator has started goes as fast as the drives and the clients allow.
    is_paced: bool,
    cursors: Arc<Mutex<Cursors>>,
    /// The drives that have had a task in this pass.
    started: BTreeSet<DriveId>,
    /// The drives that went out of service during their task. They continue from their cursors when they are back.
    interrupted: BTreeSet<DriveId>,
    tasks: JoinSet<Result<(), Interrupted>>,
    begun: Instant,
    noted: Instant,
}

/// The drive cannot be read now.
struct Interrupted(DriveId);

/// How far a pass is. The node saves this in the metadata, to continue from there after a restart.
#[derive(Clone, Default, Serialize, Deserialize)]
struct Cursors {
    drives: BTreeMap<DriveId, Cursor>,
    verified: u64,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
enum Cursor {
    After(ShardRef),
    Done,
}

impl Record for Cursors {
    const NAME: &str = "scrub cursors";
    const VERSIONS: &[Version<Self>] = &[Version::current(1)];
}

/// What a node saves when it has finished a pass.
#[derive(Default, Serialize, Deserialize)]
struct Note {
    /// Milliseconds since 1970.
    completed_ms: Option<u64>,
    /// Only releases before 0.14.0 write this. They scrubbed one drive after another.
    place: Option<Place>,
}

impl Record for Note {
    const NAME: &str = "scrub progress";
    const VERSIONS: &[Version<Self>] = &[Version::current(1)];
}

#[derive(Serialize, Deserialize)]
struct Place {
    drive: DriveId,
    /// The last shard of the drive that was verified.
    after: ShardRef,
    /// Shards that were verified in this round.
    verified: u64,
}

impl Scrub {
    pub(crate) fn new(
        metadata: Arc<SiteMetadata>,
        keeper: Arc<Keeper>,
        throttle: Throttle,
        copies: Arc<WholeCopies>,
    ) -> Self {
        Self {
            scrubber: Arc::new(Scrubber { metadata, keeper, throttle }),
            pass: None,
            copies,
            copies_verified: Instant::now(),
            verifying: BTreeSet::new(),
            verifications: JoinSet::new(),
        }
    }

    fn verify_recent_shards(&mut self, drives: &[Drive], run: &WorkRun) -> Result<(), StepFailed> {
        while let Some(ended) = self.verifications.try_join_next() {
            self.verifying.remove(&ended?);
        }
        for drive in drives {
            let is_due = self
                .scrubber
                .keeper
                .with_audit_of(drive, |audit| audit.complete && audit.has_unverified_writes);
            let (scrubber, reference, run) = (self.scrubber.clone(), reference_to(drive), run.clone());
            if is_due == Some(true) && self.verifying.insert(reference.drive) {
                // After an interruption the drive is still due.
                self.verifications.spawn(async move {
                    scrubber.verify_recent(reference, &run).await.ok();
                    reference.drive
                });
            }
        }
        Ok(())
    }

    /// A pass is complete only if it has read every drive that is to stay.
    async fn end(&self, pass: Pass, run: &WorkRun) -> Result<(), StepFailed> {
        let (scrubber, topology) = (&self.scrubber, self.scrubber.metadata.topology().await?);
        let own =
            topology.drives.iter().filter(|(_, drive)| drive.node == scrubber.metadata.node && !drive.leaves);
        match own.map(|(id, _)| id).find(|id| !pass.started.contains(id) || pass.interrupted.contains(id)) {
            Some(drive) => {
                run.note_failure(format_args!("drive {drive} was not verified, because it is out of service"))
            }
            None => {
                let now_ms = scrubber.metadata.clock.now_ms();
                run.completed(now_ms);
                scrubber.save(self.note_name(), &Note { completed_ms: Some(now_ms), place: None }).await;
            }
        }
        scrubber.save(self.cursors_name(), &Cursors::default()).await;
        Ok(())
    }

    /// Begins a pass, or continues the one that the node was in when it stopped. A pass that an operator asked for always
    /// begins at the first shard.
    async fn begin(&self, run: &WorkRun) -> Pass {
        let metadata = &self.scrubber.metadata;
        let note: Note = metadata.noted_or_anew(&self.note_name()).await.ok().flatten().unwrap_or_default();
        note.completed_ms.into_iter().for_each(|at_ms| run.completed(at_ms));
        let saved = metadata.noted_or_anew(&self.cursors_name()).await.ok().flatten().or_else(|| {
            let Place { drive, after, verified } = note.place?;
            let done = self.scrubber.keeper.numbers().into_iter().filter(|other| *other < drive);
            let drives =
                done.map(|other| (other, Cursor::Done)).chain([(drive, Cursor::After(after))]).collect();
            Some(Cursors { drives, verified })
        });
        let cursors = saved.filter(|_| !run.is_requested()).unwrap_or_default();
        run.begin("shards", cursors.verified, Some(0));
        let (is_paced, now) = (!run.is_requested(), Instant::now());
        let cursors = Arc::new(Mutex::new(cursors));
        let (started, interrupted) = (BTreeSet::new(), BTreeSet::new());
        Pass { is_paced, cursors, started, interrupted, tasks: JoinSet::new(), begun: now, noted: now }
    }

    fn note_name(&self) -> String {
        format!("scrub of node {}", self.scrubber.metadata.node)
    }

    fn cursors_name(&self) -> String {
        format!("scrub cursors of node {}", self.scrubber.metadata.node)
    }
}

impl Work for Scrub {
    const KIND: WorkKind =
        WorkKind { name: "scrub", runs_on: RunsOn::EveryNode, pausing: Pausing::Allowed, rest_max: WAIT_MAX };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        let mut drives = self.scrubber.keeper.drives();
        drives.retain(|drive| !matches!(drive.state(), DriveState::Failed { .. }));
        if drives.is_empty() {
            self.pass = None;
            return Ok(Next::after(POLL_INTERVAL));
        }
        self.verify_recent_shards(&drives, run)?;
        let mut pass = match self.pass.take().filter(|_| !run.is_requested()) {
            Some(pass) => pass,
            None => self.begin(run).await,
        };
        if run.is_requested() || self.copies_verified.elapsed() >= Duration::from_millis(DAY_MS) {
            let copies = self.copies.clone();
            pass.tasks.spawn(async move {
                copies.scrub().await;
                Ok(())
            });
            self.copies_verified = Instant::now();
        }
        // A node opens its drives at different times.
        for drive in drives {
            let id = drive.identity().drive;
            if pass.started.insert(id) {
                run.expect(drive.shards());
            } else if !pass.interrupted.remove(&id) {
                continue;
            }
            let (scrubber, cursors, run, is_paced) =
                (self.scrubber.clone(), pass.cursors.clone(), run.clone(), pass.is_paced);
            pass.tasks.spawn(async move { scrubber.scrub_drive(drive, &cursors, is_paced, &run).await });
        }
        while let Ok(Some(ended)) = timeout(POLL_INTERVAL / 4, pass.tasks.join_next()).await {
            pass.interrupted.extend(ended?.err().map(|Interrupted(drive)| drive));
        }
        if pass.tasks.is_empty() {
            if !pass.is_paced {
                tracing::info!(seconds = pass.begun.elapsed().as_secs_f64(), "scrub finished");
            }
            self.end(pass, run).await?;
            return Ok(Next::after(WAIT_MAX));
        }
        if pass.noted.elapsed() >= NOTE_PERIOD {
            let mut cursors = pass.cursors.lock().unwrap_or_else(PoisonError::into_inner).clone();
            cursors.drives = cursors.drives.into_iter().take(NOTED_DRIVES_MAX).collect();
            self.scrubber.save(self.cursors_name(), &cursors).await;
            pass.noted = Instant::now();
        }
        let pause = if pass.is_paced { POLL_INTERVAL } else { Duration::ZERO };
        self.pass = Some(pass);
        Ok(Next::More(Instant::now() + pause))
    }
}

/// When the shard after one that was due at `due` is due. The time to read a shard is part of the interval.
fn next_due(due: Instant, days: u64, shards: u64) -> Instant {
    let interval_ms = days.saturating_mul(DAY_MS / 100 * PLANNED_PERCENT) / shards.max(1);
    let earliest = Instant::now().checked_sub(CATCH_UP_MAX).unwrap_or(due);
    due.max(earliest) + Duration::from_millis(interval_ms).min(WAIT_MAX)
}

fn reference_to(drive: &Drive) -> DriveRef {
    DriveRef { drive: drive.identity().drive, store: drive.identity().store }
}

impl Scrubber {
    /// If a note is lost, some shards are verified twice after a restart.
    async fn save(&self, name: String, note: &(impl Record + Sync)) {
        if let Err(error) = self.metadata.note(&name, note).await {
            tracing::debug!(%error, "save the progress of scrub");
        }
    }

    fn drive(&self, reference: DriveRef) -> Result<Drive, Interrupted> {
        self.keeper.drive(reference).map_err(|_| Interrupted(reference.drive))
    }

    /// Verifies the shards of a drive from its cursor on.
    async fn scrub_drive(
        &self,
        drive: Drive,
        cursors: &Mutex<Cursors>,
        is_paced: bool,
        run: &WorkRun,
    ) -> Result<(), Interrupted> {
        let id = drive.identity().drive;
        let cursors = || cursors.lock().unwrap_or_else(PoisonError::into_inner);

        // The task must not keep the files of a failed drive open while it waits.
        let reference = reference_to(&drive);
        drop(drive);
        self.record(reference, |_| ()).await;
        if is_paced {
            // Otherwise a pass could end before the node has opened its other drives.
            sleep(WAIT_MAX).await;
        }
        let cursor = cursors().drives.get(&id).copied();
        let mut after = match cursor {
            Some(Cursor::Done) => return Ok(()),
            Some(Cursor::After(shard)) => Some(shard.into()),
            None => None,
        };
        let (mut due, mut page) = (Instant::now(), VecDeque::new());
        loop {
            if due > Instant::now() {
                sleep_until(due).await;
            }
            let drive = self.drive(reference)?;
            let Some(shard) = page.pop_front() else {
                let listed = drive.list(after, PAGE).await.map_err(|_| Interrupted(id))?;
                if listed.shards.is_empty() && listed.next.is_none() {
                    self.record(reference, |scrub| scrub.completed_ms = Some(self.metadata.clock.now_ms()))
                        .await;
                    cursors().drives.insert(id, Cursor::Done);
                    return Ok(());
                }
                (after, page) = (listed.next.or(listed.shards.last().copied()), listed.shards.into());
                continue;
            };
            let begun = Instant::now();
            self.scrub_shard(&drive, shard).await?;
            run.advance(1);
            {
                let mut cursors = cursors();
                cursors.drives.insert(id, Cursor::After(shard.into()));
                cursors.verified += 1;
            }
            let (rest, shards) = (self.throttle.rest_for_clients(begun.elapsed(), run).await, drive.shards());
            drop(drive);
            if is_paced {
                due = next_due(
                    due,
                    self.metadata.settings().await.unwrap_or_default().get(&SCRUB_DAYS),
                    shards,
                );
            }
            if !rest.is_zero() {
                sleep(rest).await;
            }
        }
    }

    async fn scrub_shard(&self, drive: &Drive, shard: ShardName) -> Result<(), Interrupted> {
        let Err(error) = drive.verify(shard).await else { return Ok(()) };
        let id = drive.identity().drive;
        // This is read first, because the collector removes the garbage entry together with the chunk's record.
        let garbage = self.metadata.read(move |view| garbage_of_write(view, shard.chunk.write)).await;
        let is_wanted = self.metadata.wanted_chunk(shard.chunk).await.map(|found| {
            found.is_some_and(|(topology, record)| {
                expected_on(&topology, shard.chunk, &record, id).contains(&shard.into())
            })
        });
        match error {
            // The shard was collected as garbage, or has moved, since the drive listed it.
            ChunkError::NotFound { .. } if matches!(is_wanted, Ok(false)) => {}
            // The leader may have collected it, so the drive is not blamed. The repair asks the metadata again.
            ChunkError::NotFound { .. } if is_wanted.is_err() || !matches!(garbage, Ok(None)) => {
                self.request_repair(id, shard);
            }
            ChunkError::Corrupt { .. } | ChunkError::NotFound { .. } => {
                tracing::warn!(drive = %id, %error, "scrub found a corrupt shard; it will be rebuilt");
                self.request_repair(id, shard);
                self.record(reference_to(drive), |scrub| scrub.corrupt_shards += 1).await;
            }
            ChunkError::Failed { .. } => return Err(Interrupted(id)),
            other => tracing::info!(drive = %id, error = %other, "scrub a shard"),
        }
        Ok(())
    }

    fn request_repair(&self, drive: DriveId, shard: ShardName) {
        self.keeper.with_audit(drive, |audit| audit.missing.insert(ShardRef::from(shard)));
        self.keeper.found_damage.ring();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_pass_ends_in_time_although_reading_takes_most_of_it() {
        let (begun, shards) = (Instant::now(), 2_000);
        let mut due = begun;
        for shard in 0..shards {
            sleep_until(due).await;
            sleep(Duration::from_secs(if shard % 100 == 0 { 600 } else { 30 })).await;
            due = next_due(due, 1, shards);
        }
        assert!((20..24).contains(&(begun.elapsed().as_secs() / 3600)), "{:?}", begun.elapsed());
    }
}

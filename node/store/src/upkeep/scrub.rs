//! Background work that reads and verifies every shard of this node once in the configured time, so that
//! damage is found also in data that nobody reads.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use mucura_chunks::{ChunkError, Drive, DriveState, ShardName};
use mucura_metadata::{Record, Version};
use mucura_types::DriveId;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::shards::{Keeper, ShardRef};
use crate::site::chunk_records::expected_on;
use crate::site::metadata::SiteMetadata;
use crate::site::settings::SCRUB_DAYS;
use crate::upkeep::pace::Throttle;
use crate::work::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

/// Shards that a drive lists at once.
const PAGE: usize = 1024;
/// The longest wait between two shards. Without it, a node with few shards would wait for days between them.
const WAIT_MAX: Duration = Duration::from_secs(60);
/// Time between two notes in the metadata of how far the round is.
const NOTE_PERIOD: Duration = Duration::from_secs(60);
const DAY_MS: u64 = 86_400_000;
/// Time between two looks whether a drive is in service.
const NO_DRIVES_PERIOD: Duration = Duration::from_secs(1);

pub(crate) struct Scrub {
    metadata: Arc<SiteMetadata>,
    keeper: Arc<Keeper>,
    throttle: Throttle,
    round: Option<Round>,
    /// How many drives could be read at the last step.
    usable: usize,
}

/// One round over all shards of this node.
struct Round {
    /// The drive that is read now. Drives with lower numbers are done.
    drive: DriveId,
    /// Shards of this drive that were listed and not verified yet.
    page: VecDeque<ShardName>,
    /// The next page of the drive's shards begins after this one.
    after: Option<ShardName>,
    /// Whether the drive has listed its last page.
    is_listed: bool,
    /// How many shards the node had when the round began.
    shards: u64,
    /// Time between two shards. None if an operator asked for the round: then it goes as fast as the drives
    /// and the clients allow.
    pace: Option<Duration>,
    begun: Instant,
    verified: u64,
    /// When the metadata was last told how far the round is.
    noted: Instant,
}

/// What a node notes in the metadata, to continue from there after a restart.
#[derive(Default, Serialize, Deserialize)]
struct Note {
    /// When a round was last finished, milliseconds since 1970.
    completed_ms: Option<u64>,
    /// How far the present round is.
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
    pub(crate) fn new(metadata: Arc<SiteMetadata>, keeper: Arc<Keeper>, throttle: Throttle) -> Self {
        Self { metadata, keeper, throttle, round: None, usable: 0 }
    }

    /// Begins a round, or continues the one that the node was in when it stopped. A round that an operator
    /// asked for always begins at the first shard.
    async fn begin(&self, run: &WorkRun) -> Round {
        let noted: Option<Note> = self.metadata.noted_or_anew(&self.note_name()).await.ok().flatten();
        let note = noted.unwrap_or_default();
        note.completed_ms.into_iter().for_each(|at_ms| run.completed(at_ms));
        let place = note.place.filter(|_| !run.is_requested());
        let shards: u64 = self.keeper.health().await.iter().map(|drive| drive.shards).sum();
        let verified = place.as_ref().map_or(0, |place| place.verified);
        run.begin("shards", verified, Some(shards));

        let pace = self.pace(shards).await;
        Round {
            drive: place.as_ref().map_or(DriveId(0), |place| place.drive),
            page: VecDeque::new(),
            after: place.map(|place| place.after.into()),
            is_listed: false,
            shards,
            pace: (!run.is_requested()).then_some(pace),
            begun: Instant::now(),
            verified,
            noted: Instant::now(),
        }
    }

    /// The time between two shards with which a node that has so many verifies all of them in the time that the site sets.
    async fn pace(&self, shards: u64) -> Duration {
        let days = self.metadata.settings().await.unwrap_or_default().get(&SCRUB_DAYS);
        Duration::from_millis(days.saturating_mul(DAY_MS) / shards.max(1)).min(WAIT_MAX)
    }

    /// Notes how far the round is. If a note is lost, some shards are verified twice after a restart.
    async fn note(&self, note: Note) {
        if let Err(error) = self.metadata.note(&self.note_name(), &note).await {
            tracing::debug!(%error, "save the progress of scrub");
        }
    }

    /// Names the note after the node, as each node has a round of its own.
    fn note_name(&self) -> String {
        format!("scrub of node {}", self.metadata.node)
    }
}

impl Work for Scrub {
    const KIND: WorkKind =
        WorkKind { name: "scrub", runs_on: RunsOn::EveryNode, pausing: Pausing::Allowed, rest_max: WAIT_MAX };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        let drives = self.keeper.drives();
        let usable =
            drives.iter().filter(|drive| !matches!(drive.state(), DriveState::Failed { .. })).count();
        if usable == 0 {
            self.round = None;
            return Ok(Next::after(NO_DRIVES_PERIOD));
        }
        let is_ordered = run.is_requested() || self.round.as_ref().is_some_and(|round| round.pace.is_none());
        if std::mem::replace(&mut self.usable, usable) != usable && !is_ordered {
            // A node opens its drives one after another. A round that began before the last is there would have
            // the pace of too few shards, and would miss the drive on which the last round stopped.
            self.round = None;
            return Ok(Next::after(WAIT_MAX));
        }
        let Some(mut round) = self.round.take().filter(|_| !run.is_requested()) else {
            let round = self.round.insert(self.begin(run).await);
            return Ok(round.next(Duration::ZERO));
        };
        let Some((drive, shard)) = round.shard(&self.keeper).await else {
            if round.pace.is_none() {
                tracing::info!(seconds = round.begun.elapsed().as_secs_f64(), "scrub finished");
            }
            let now_ms = self.metadata.clock.now_ms();
            run.completed(now_ms);
            self.note(Note { completed_ms: Some(now_ms), place: None }).await;
            return Ok(Next::after(WAIT_MAX));
        };
        let begun = Instant::now();
        self.scrub_shard(&drive, shard).await;
        let rest = self.throttle.rest_for_clients(begun.elapsed(), run).await;
        run.advance(1);
        round.verified += 1;
        if round.pace.is_some() && round.noted.elapsed() >= NOTE_PERIOD {
            let place =
                Place { drive: drive.identity().drive, after: shard.into(), verified: round.verified };
            self.note(Note { completed_ms: run.completed_ms(), place: Some(place) }).await;
            round.noted = Instant::now();
            round.pace = Some(self.pace(round.shards).await);
        }
        let next = round.next(rest);
        self.round = Some(round);
        Ok(next)
    }
}

impl Round {
    fn next(&self, rest: Duration) -> Next {
        Next::More(Instant::now() + self.pace.unwrap_or_default().max(rest))
    }

    /// Returns the next shard to verify, and its drive; none if the round is over.
    async fn shard(&mut self, keeper: &Keeper) -> Option<(Drive, ShardName)> {
        loop {
            let drive = keeper.drives().into_iter().find(|drive| drive.identity().drive >= self.drive)?;
            let id = drive.identity().drive;
            if id != self.drive {
                self.begin_drive(id);
            }
            let is_done = self.page.is_empty() && self.is_listed;
            if is_done || matches!(drive.state(), DriveState::Failed { .. }) {
                self.begin_drive(DriveId(id.0.checked_add(1)?));
                continue;
            }
            if let Some(shard) = self.page.pop_front() {
                return Some((drive, shard));
            }
            match drive.list(self.after, PAGE).await {
                Ok(page) => {
                    self.page = page.shards.into();
                    self.is_listed = page.next.is_none();
                    self.after = page.next;
                }
                Err(_) => self.is_listed = true,
            }
        }
    }

    fn begin_drive(&mut self, drive: DriveId) {
        self.drive = drive;
        self.page.clear();
        (self.after, self.is_listed) = (None, false);
    }
}

impl Scrub {
    async fn scrub_shard(&self, drive: &Drive, shard: ShardName) {
        let Err(error) = drive.verify(shard).await else { return };
        let id = drive.identity().drive;
        let is_wanted = self.metadata.wanted_chunk(shard.chunk).await.map(|found| {
            found.is_some_and(|(topology, record)| {
                expected_on(&topology, shard.chunk, &record, id).contains(&shard.into())
            })
        });
        match error {
            // The shard was collected as garbage, or has moved, since the drive listed it.
            ChunkError::NotFound { .. } if matches!(is_wanted, Ok(false)) => {}
            ChunkError::Corrupt { .. } | ChunkError::NotFound { .. } => {
                tracing::warn!(drive = %id, %error, "scrub found a corrupt shard; it will be rebuilt");
                self.keeper.with_audit(id, |audit| audit.missing.insert(ShardRef::from(shard)));
                self.keeper.found_damage.ring();
            }
            other => tracing::info!(drive = %id, error = %other, "scrub a shard"),
        }
    }
}

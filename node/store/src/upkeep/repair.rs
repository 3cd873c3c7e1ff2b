//! The background job that keeps this node's drives as the metadata says: it rebuilds missing shards, fetches those that
//! move here, removes leftovers, and audits the drives. These activities run side by side, so none waits for another.

mod audit;
mod claims;
mod leftovers;
mod missing_window;
mod moves;
mod restore;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use mucura_chunks::{Drive, DriveState};
use mucura_metadata::hold::hold;
use mucura_metadata::{View, sessions};
use mucura_types::{SessionId, StoreId};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use crate::chunk_io::ChunkIo;
use crate::error::StoreError;
use crate::shards::{DriveAudit, Keeper, ShardRef};
use crate::site::metadata::SiteMetadata;
use crate::upkeep::pace::Throttle;
use crate::upkeep::repair::claims::Claims;
use crate::upkeep::repair::leftovers::NodeStart;
use crate::upkeep::repair::moves::FoundMoves;
use crate::work::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

/// How often the job looks for work. Damage that is found meanwhile wakes it at once.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// The same while shards are moving to this node.
const BUSY_INTERVAL: Duration = Duration::from_millis(100);
/// The search for shards that move here pauses so many times as long as it took.
const SEARCH_PAUSE_FACTOR: u32 = 4;
/// An audit that only looks for leftovers of moves waits so many times as long as the last audit took.
const AUDIT_PAUSE_FACTOR: u32 = 20;
/// Shards of a drive that are rebuilt at once.
const AT_ONCE: usize = 4;
/// Failed repairs of one activity that are logged one by one.
const LOGGED_MAX: usize = 8;
/// The longest pause after repairs have failed.
const REST_MAX: Duration = Duration::from_secs(60);
const NOT_NOW: &str = "some shards cannot be rebuilt now";
const DRIVES_ARE_NEWER: &str = "the drives are newer than the metadata, so leftover shards are kept: if the site was \
                                rolled back to before a link, link it again";
const READ_TIMEOUT: Duration = Duration::from_secs(10);

/// What the activities of the job share.
pub(crate) struct Repairer {
    metadata: Arc<SiteMetadata>,
    chunks: Arc<ChunkIo>,
    keeper: Arc<Keeper>,
    throttle: Throttle,
    /// The longest time between two audits of a drive.
    audit_period: Duration,
    claims: Claims,
    start: NodeStart,
}

impl Repairer {
    pub(crate) fn new(
        chunks: Arc<ChunkIo>,
        keeper: Arc<Keeper>,
        throttle: Throttle,
        audit_period: Duration,
    ) -> Self {
        Self {
            metadata: chunks.metadata.clone(),
            start: NodeStart::now(&chunks.metadata),
            chunks,
            keeper,
            throttle,
            audit_period,
            claims: Claims::default(),
        }
    }

    /// Reads or changes what is known about a drive, unless the drive was replaced.
    fn with_audit<T: Default>(&self, drive: &Drive, change: impl FnOnce(&mut DriveAudit) -> T) -> T {
        self.keeper.with_audit_of(drive, change).unwrap_or_default()
    }
}

/// How many repairs have succeeded, and how many have failed.
#[derive(Clone, Copy, Debug, Default)]
struct Repaired {
    done: usize,
    failed: usize,
}

/// Each drive has at most one task for each of these.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Activity {
    Audit,
    CheckSessions,
    Remove,
    Rebuild,
    Move,
}

enum Ended {
    Activity(Activity, Vec<(StoreId, Repaired)>),
    Search(Result<FoundMoves, StoreError>, Duration),
}

/// The parts of the metadata whose changes can make an audit necessary.
#[derive(PartialEq, Eq)]
struct SiteState {
    sessions: BTreeSet<SessionId>,
    is_held: bool,
    may_be_rolled_back: bool,
    epoch: u64,
}

pub(crate) struct RepairDrives {
    repairer: Arc<Repairer>,
    /// None until the metadata was read once.
    site: Option<SiteState>,
    /// When all drives were last made due for an audit.
    audited: Instant,
    next_search: Instant,
    /// Until then the job polls more often, because it has just had work.
    busy_until: Instant,
}

/// The tasks of one step.
#[derive(Default)]
struct Tasks {
    set: JoinSet<Ended>,
    running: BTreeSet<(StoreId, Activity)>,
    failed_at: BTreeMap<(StoreId, Activity), Instant>,
    is_searching: bool,
    has_found_moves: bool,
    total: Repaired,
}

impl Tasks {
    fn may_start(&self, drive: &Drive, activity: Activity) -> bool {
        let key = (drive.identity().store, activity);
        !self.running.contains(&key) && self.failed_at.get(&key).is_none_or(|at| at.elapsed() > REST_MAX)
    }

    fn start<F>(&mut self, drive: &Drive, activity: Activity, task: F)
    where
        F: Future<Output = Result<Repaired, StoreError>> + Send + 'static,
    {
        let (id, store) = (drive.identity().drive, drive.identity().store);
        self.running.insert((store, activity));
        self.set.spawn(async move {
            let repaired = task.await.unwrap_or_else(|error| {
                tracing::info!(drive = %id, ?activity, %error, "repair failed; retrying soon");
                Repaired { done: 0, failed: 1 }
            });
            Ended::Activity(activity, vec![(store, repaired)])
        });
    }
}

impl RepairDrives {
    pub(crate) fn new(repairer: Arc<Repairer>) -> Self {
        let now = Instant::now();
        Self { repairer, site: None, audited: now, next_search: now, busy_until: now }
    }

    /// Starts tasks as work appears, until none is left.
    async fn repair_drives(&mut self, run: &WorkRun) -> Result<Tasks, StepFailed> {
        let (mut tasks, mut next_poll, mut has_news) = (Tasks::default(), Instant::now(), true);
        loop {
            if next_poll <= Instant::now() {
                self.schedule_audits().await;
                (next_poll, has_news) = (Instant::now() + POLL_INTERVAL, true);
            }
            // A full drive can still be audited, and rid of leftovers.
            let mut drives = self.repairer.keeper.drives();
            drives.retain(|drive| !matches!(drive.state(), DriveState::Failed { .. }));
            if std::mem::take(&mut has_news) {
                self.start_tasks(&mut tasks, &drives, run);
            }
            // Other tasks may hang on disks that were replaced or removed.
            let is_in_service = |store: StoreId| drives.iter().any(|drive| drive.identity().store == store);
            if !tasks.is_searching && !tasks.running.iter().any(|(store, _)| is_in_service(*store)) {
                return Ok(tasks);
            }
            let is_search_due =
                tasks.has_found_moves && !tasks.is_searching && self.next_search > Instant::now();
            let wake = if is_search_due { next_poll.min(self.next_search) } else { next_poll };
            has_news = tokio::select! {
                biased;
                Some(ended) = tasks.set.join_next() => self.take_result(&mut tasks, ended?, &drives, run),
                () = self.repairer.keeper.found_damage.rung() => true,
                () = sleep_until(wake) => true,
            };
        }
    }

    /// Marks the drives whose audit has become due.
    async fn schedule_audits(&mut self) {
        let (repairer, topology) = (&self.repairer, self.repairer.metadata.topology.clone());
        let start = repairer.start;
        let read = move |view: &dyn View| {
            let may_be_rolled_back = start.may_be_rolled_back(view)?;
            let (sessions, is_held) = (sessions(view)?.into_keys().collect(), hold(view)?.is_some());
            Ok(SiteState { sessions, is_held, may_be_rolled_back, epoch: topology.of(view)?.epoch })
        };
        let Ok(now) = repairer.metadata.read(read).await else { return };
        let before = self.site.as_ref();
        // The shards that a hold has kept are removed when it ends.
        let is_due = before.is_none_or(|before| before.is_held != now.is_held)
            || self.audited.elapsed() > repairer.audit_period;
        if is_due {
            self.audited = Instant::now();
        }
        let has_new_epoch = before.is_some_and(|before| before.epoch != now.epoch);
        let has_new_sessions = before.is_some_and(|before| before.sessions != now.sessions);
        for drive in repairer.keeper.drives() {
            repairer.with_audit(&drive, |audit| {
                audit.may_have_leftovers |= has_new_epoch;
                // A node that crashes during a move does not have the old copy removed. Its restart begins a session.
                let has_paused =
                    audit.last.is_none_or(|(ended, took)| ended.elapsed() >= took * AUDIT_PAUSE_FACTOR);
                audit.due |= is_due || (has_new_sessions && audit.may_have_leftovers && has_paused);
            });
        }
        self.site = Some(now);
    }

    fn start_tasks(&mut self, tasks: &mut Tasks, drives: &[Drive], run: &WorkRun) {
        let repairer = &self.repairer;
        for drive in drives {
            repairer.take_reports(drive);
            let uses = || (repairer.clone(), drive.clone(), run.clone());
            let (has_missing, has_unwanted) =
                repairer.with_audit(drive, |audit| (!audit.missing.is_empty(), !audit.unwanted.is_empty()));
            if has_missing && tasks.may_start(drive, Activity::Rebuild) {
                let (repairer, own, run) = uses();
                tasks.start(
                    drive,
                    Activity::Rebuild,
                    async move { repairer.rebuild_missing(&own, &run).await },
                );
            }
            if has_unwanted && tasks.may_start(drive, Activity::Remove) {
                let (repairer, own, _) = uses();
                tasks.start(drive, Activity::Remove, async move { repairer.remove_unwanted(&own).await });
            }
            if let Some(site) = self.site.as_ref().filter(|_| tasks.may_start(drive, Activity::CheckSessions))
            {
                let ended: Vec<_> = repairer
                    .with_audit(drive, |audit| audit.sessions.difference(&site.sessions).copied().collect());
                if !ended.is_empty() && !site.may_be_rolled_back {
                    let (repairer, own, _) = uses();
                    tasks.start(drive, Activity::CheckSessions, async move {
                        repairer.check_sessions(&own, ended).await
                    });
                }
            }
        }
        let free = drives.iter().filter(|drive| tasks.may_start(drive, Activity::Audit));
        for group in repairer.due_audits(free) {
            tasks.running.extend(group.iter().map(|drive| (drive.identity().store, Activity::Audit)));
            let repairer = repairer.clone();
            tasks.set.spawn(async move { Ended::Activity(Activity::Audit, repairer.audit(group).await) });
        }
        let free: Vec<Drive> =
            drives.iter().filter(|drive| tasks.may_start(drive, Activity::Move)).cloned().collect();
        if !tasks.is_searching && !free.is_empty() && self.next_search <= Instant::now() {
            let (repairer, begun) = (repairer.clone(), Instant::now());
            tasks.is_searching = true;
            tasks.set.spawn(async move { Ended::Search(repairer.find_moves(&free).await, begun.elapsed()) });
        }
    }

    /// Notes the result of a task. Returns whether that may have led to more work.
    fn take_result(&mut self, tasks: &mut Tasks, ended: Ended, drives: &[Drive], run: &WorkRun) -> bool {
        match ended {
            Ended::Activity(activity, results) => {
                let mut has_news = matches!(activity, Activity::Audit);
                for (store, Repaired { done, failed }) in results {
                    tasks.running.remove(&(store, activity));
                    tasks
                        .failed_at
                        .extend((failed > 0 && done == 0).then(|| ((store, activity), Instant::now())));
                    tasks.total =
                        Repaired { done: tasks.total.done + done, failed: tasks.total.failed + failed };
                    has_news |= done > 0;
                }
                return has_news;
            }
            Ended::Search(found, took) => {
                tasks.is_searching = false;
                self.next_search = Instant::now() + BUSY_INTERVAL.max(took * SEARCH_PAUSE_FACTOR);
                let mut found = found.unwrap_or_else(|error| {
                    tracing::info!(%error, "search for shards that move to this node; retrying soon");
                    tasks.total.failed += 1;
                    FoundMoves::new()
                });
                for drive in drives {
                    if let Some(chunks) = found.remove(&drive.identity().store) {
                        let (repairer, own, run) = (self.repairer.clone(), drive.clone(), run.clone());
                        tasks.has_found_moves = true;
                        tasks.start(drive, Activity::Move, async move {
                            Ok(repairer.move_here(&own, chunks, &run).await)
                        });
                    }
                }
            }
        }
        false
    }
}

impl Work for RepairDrives {
    const KIND: WorkKind = WorkKind {
        name: "repair",
        runs_on: RunsOn::EveryNode,
        pausing: Pausing::Allowed,
        rest_max: REST_MAX,
    };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        run.begin("shards", 0, Some(0));
        // Without a known state, all drives are due for an audit.
        if self.repairer.metadata.looks_for_shards().await? {
            self.site = None;
            return Ok(Next::after(POLL_INTERVAL));
        }
        if run.is_requested() {
            (self.site, self.next_search) = (None, Instant::now());
            for drive in self.repairer.keeper.drives() {
                self.repairer.with_audit(&drive, |audit| audit.looks_for_files = true);
            }
        }
        let Repaired { done, failed } = self.repair_drives(run).await?.total;
        for drive in self.repairer.keeper.drives() {
            if self.repairer.with_audit(&drive, |audit| std::mem::take(&mut audit.is_newer_than_metadata)) {
                run.note_failure(DRIVES_ARE_NEWER);
            }
        }
        match (done, failed) {
            (0, 0) if Instant::now() < self.busy_until => Ok(Next::after(BUSY_INTERVAL)),
            (0, 0) => Ok(Next::after(POLL_INTERVAL)),
            (0, _) => Err(StepFailed::new(NOT_NOW)),
            _ => {
                // What cannot be repaired must not slow down the repair of everything else.
                if failed > 0 {
                    run.note_failure(NOT_NOW);
                }

                self.busy_until = Instant::now() + POLL_INTERVAL;
                Ok(Next::after(BUSY_INTERVAL))
            }
        }
    }
}

impl Repairer {
    /// Notes what a drive has found out by itself.
    fn take_reports(&self, drive: &Drive) {
        let reports = drive.take_reports();
        self.with_audit(drive, |audit| {
            audit.due |= reports.lost > 0;
            audit.missing.extend(reports.reports.iter().map(|report| ShardRef::from(report.shard)));
            audit.sessions.extend(drive.take_written_sessions());
        });
        for report in &reports.reports {
            let drive = drive.identity().drive;
            tracing::warn!(%drive, shard = %report.shard, kind = ?report.kind, "a shard was lost; it will be rebuilt if it is needed");
        }
    }
}

//! The background job that takes the configured drives into service, each as soon as it can be used, also after a failure.
//!
//! Each attempt is a task of its own, so a disk that hangs delays no other.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use mucura_metadata::Rejection;
use mucura_runtime::Runtime;
use mucura_types::DriveId;
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout, timeout_at};

use super::{IDENTIFY_TIMEOUT, LocalDrives, Rescue};
use crate::error::StoreError;
use crate::work::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

/// Time between two tries to take a drive into service.
const RETRY: Duration = Duration::from_millis(500);
/// How long a drive rests after its first failure. The rest doubles with each further one.
const FIRST_PAUSE: Duration = Duration::from_secs(2);
const PAUSE_MAX: Duration = Duration::from_secs(3600);
/// A drive that has served for so long has no earlier failures any more.
const GOOD_STRETCH: Duration = Duration::from_secs(6 * 3600);
/// Listing a full drive takes minutes. One that takes longer than this is reported.
const SLOW_OPENING: Duration = Duration::from_secs(1800);

pub(crate) struct ServeDrives {
    drives: Arc<LocalDrives>,
    /// The directories that were not in service yet. Each has one thread, on which a disk that hangs blocks all further attempts.
    waiting: BTreeMap<PathBuf, Runtime>,
    /// The failures of drives that were in service.
    failures: BTreeMap<DriveId, Failures>,
    attempts: JoinSet<(PathBuf, Result<(), StoreError>)>,
    running_since: BTreeMap<PathBuf, Instant>,
    /// Why the last attempt for a directory has failed.
    errors: BTreeMap<PathBuf, String>,
}

/// How often a drive has failed, without a good stretch in between, and when it did last.
struct Failures {
    count: u32,
    last: Instant,
}

impl Failures {
    /// When the drive may be tried again. A drive that only seems to work must not come and go all the time.
    fn retry_at(&self) -> Instant {
        let times = 2_u32.saturating_pow(self.count.saturating_sub(1));
        self.last + FIRST_PAUSE.saturating_mul(times).min(PAUSE_MAX)
    }
}

/// Makes new drives get their numbers in the configured order. The message is false if the site cannot give numbers yet.
struct Turn {
    previous: oneshot::Receiver<bool>,
    next: oneshot::Sender<bool>,
}

impl LocalDrives {
    async fn open_configured(
        &self,
        (dir, runtime): (&Path, Runtime),
        turn: Turn,
        rescue: Rescue,
    ) -> Result<(), StoreError> {
        let mut identity = self.identify(&runtime, dir).await?;
        if identity.drive == DriveId(0) {
            let numbered = match timeout(IDENTIFY_TIMEOUT, turn.previous).await {
                Ok(Ok(false)) => Err(Rejection::NoSuchNode.into()),
                _ => self.number(dir, &identity).await,
            };
            turn.next.send(!matches!(numbered, Err(StoreError::Rejected(Rejection::NoSuchNode)))).ok();
            identity = numbered?;
        } else {
            drop(turn);
        }
        self.serve(dir, &identity, rescue).await?;
        tracing::info!(drive = %identity.drive, dir = %dir.display(), "drive in service");
        Ok(())
    }
}

impl ServeDrives {
    pub(crate) fn new(drives: Arc<LocalDrives>) -> Self {
        let own_thread =
            || Runtime { blocking: drives.runtime.blocking.separate(1), ..drives.runtime.clone() };
        let waiting = drives.dirs.iter().map(|dir| (dir.clone(), own_thread())).collect();
        Self {
            drives,
            waiting,
            failures: BTreeMap::new(),
            attempts: JoinSet::new(),
            running_since: BTreeMap::new(),
            errors: BTreeMap::new(),
        }
    }

    fn open_waiting(&mut self, run: &WorkRun) {
        let rescue = if run.is_requested() { Rescue::AfterAnyDiskError } else { Rescue::IfMountedReadOnly };
        let (_, mut last) = oneshot::channel();
        for (dir, runtime) in self.waiting.clone() {
            if self.running_since.contains_key(&dir) {
                continue;
            }
            let Some(claim) = self.drives.claims.try_claim(&dir) else { continue };
            let (next, receiver) = oneshot::channel();
            let (drives, turn) =
                (self.drives.clone(), Turn { previous: std::mem::replace(&mut last, receiver), next });
            self.running_since.insert(dir.clone(), Instant::now());
            self.attempts.spawn(async move {
                let _claim = claim;
                (dir.clone(), drives.open_configured((&dir, runtime), turn, rescue).await)
            });
        }
    }

    /// A disk that has failed stays closed until it works, so that it can be unmounted. An operator can have it opened read-only.
    fn reopen_failed(&mut self, run: &WorkRun) {
        let now = Instant::now();
        for drive in self.drives.keeper.let_go_of_failed() {
            let failures =
                self.failures.entry(drive.identity.drive).or_insert(Failures { count: 0, last: now });
            let is_new = failures.last.elapsed() > GOOD_STRETCH;
            *failures = Failures { count: if is_new { 1 } else { failures.count + 1 }, last: now };
        }
        let rescue = if run.is_requested() { Rescue::AfterAnyDiskError } else { Rescue::Never };
        for failed in self.drives.keeper.failed_drives() {
            let (drives, drive) = (self.drives.clone(), failed.identity.drive);
            let is_due =
                run.is_requested() || self.failures.get(&drive).is_none_or(|it| it.retry_at() <= now);
            if is_due
                && !self.running_since.contains_key(&failed.dir)
                && let Some(claim) = drives.claims.try_claim(&failed.dir)
            {
                self.running_since.insert(failed.dir.clone(), now);
                self.attempts.spawn(async move {
                    let result = drives.reopen(&failed, rescue).await;
                    drop(claim);
                    if result.is_ok() {
                        tracing::info!(%drive, dir = %failed.dir.display(), "drive back in service");
                    }
                    (failed.dir, result)
                });
            }
        }
    }

    fn note_result(&mut self, (dir, result): (PathBuf, Result<(), StoreError>)) {
        self.running_since.remove(&dir);
        match result {
            Ok(()) => self.forget(&dir),
            // A node that starts may not have caught up with the metadata, and a new site does not list its nodes yet.
            Err(StoreError::TimedOut | StoreError::Rejected(Rejection::NoSuchNode)) => {}
            Err(error) => {
                let error = error.to_string();
                // Each reason is logged once, not at every try.
                if self.waiting.contains_key(&dir) && self.errors.get(&dir) != Some(&error) {
                    tracing::warn!(dir = %dir.display(), error, "drive not in service");
                }
                self.errors.insert(dir, error);
            }
        }
    }

    fn forget(&mut self, dir: &Path) {
        self.waiting.remove(dir);
        self.errors.remove(dir);
    }

    fn problem(&self) -> Option<String> {
        let failed =
            self.drives.keeper.failed_drives().into_iter().map(|failed| (failed.dir, Some(failed.reason)));
        self.waiting.keys().map(|dir| (dir.clone(), None)).chain(failed).find_map(|(dir, failure)| {
            let is_slow = self.running_since.get(&dir).is_some_and(|since| since.elapsed() > SLOW_OPENING);
            let slow = is_slow.then(|| "the disk hangs, or is very slow to open".to_owned());
            Some(format!("{}: {}", dir.display(), slow.or(self.errors.get(&dir).cloned()).or(failure)?))
        })
    }
}

impl Work for ServeDrives {
    const KIND: WorkKind = WorkKind {
        name: "open-drives",
        runs_on: RunsOn::EveryNode,
        pausing: Pausing::Never { because: "the node would not serve the data on its drives" },
        rest_max: RETRY,
    };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        // The metadata says which drives there are, so a node that starts must read it first.
        self.drives.metadata.topology().await?;
        // `drive replace` and `drive add` take a directory into service themselves.
        self.drives.keeper.drives().iter().for_each(|drive| self.forget(drive.dir()));
        self.open_waiting(run);
        self.reopen_failed(run);
        let until = Instant::now() + RETRY;
        while let Ok(Some(ended)) = timeout_at(until, self.attempts.join_next()).await {
            self.note_result(ended?);
        }
        if self.waiting.keys().all(|dir| self.errors.contains_key(dir)) {
            self.drives.keeper.finish_startup();
        }
        self.drives.let_go_of_removed().await?;
        self.drives.use_format_version(self.drives.keeper.drives()).await?;
        let left = (self.waiting.len() + self.drives.keeper.failed_drives().len()) as u64;
        let served = self.drives.keeper.drives().len() as u64;
        run.begin("drives", served, Some(served + left));
        let problem = self.problem();
        self.drives.problem.lock().unwrap_or_else(PoisonError::into_inner).clone_from(&problem);
        self.drives.update_paths().await?;
        problem.map_or(Ok(Next::Idle(until)), |reason| Err(StepFailed::new(reason)))
    }
}

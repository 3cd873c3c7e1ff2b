//! Formats, adds, opens and replaces the drives of this node.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all};
use mucura_chunks::{
    AbandonedWrites, ChunkError, Drive, DriveIdentity, DriveOptions, DriveState, PACKING_FORMAT,
    SINGLE_SYNC_FORMAT,
};
use mucura_mesh::{CallError, Mesh};
use mucura_metadata::{
    AddDrive, AdoptDrive, DriveRecord, Rejection, ReplaceDrive, WeighDrive, format_version, rebuild,
};
use mucura_runtime::Runtime;
use mucura_types::{DriveId, NodeId, SiteId};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::error::StoreError;
use crate::shards::{
    DriveAudit, DriveHealth, DriveServiceState, FailedDrive, Keeper, Method, NodeHealth, decode, encode,
};
use crate::site::metadata::SiteMetadata;
use crate::store::Store;
use crate::work::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

/// Levels of directories by which a new drive sorts its shard files.
const LEVELS: u8 = 1;
/// Time between two tries to take a drive into service.
const RETRY: Duration = Duration::from_millis(500);
/// How long a drive rests after its first failure. The rest doubles with each further one.
const FIRST_PAUSE: Duration = Duration::from_secs(2);
const PAUSE_MAX: Duration = Duration::from_secs(3600);
/// A drive that has served for so long has no earlier failures any more.
const GOOD_STRETCH: Duration = Duration::from_secs(6 * 3600);
const READ_TIMEOUT: Duration = Duration::from_secs(5);
const CLOSE_TIMEOUT: Duration = Duration::from_secs(10);
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a node may take to replace a drive. It makes all directories of the new one.
const REPLACE_TIMEOUT: Duration = Duration::from_secs(60);

/// Takes this node's drives into and out of service.
pub(crate) struct LocalDrives {
    pub(crate) metadata: Arc<SiteMetadata>,
    pub(crate) runtime: Runtime,
    pub(crate) mesh: Mesh,
    pub(crate) keeper: Arc<Keeper>,
    /// The configured directories of the drives.
    pub(crate) dirs: Vec<PathBuf>,
    /// Bytes that are left free on each drive; `None`: the default.
    pub(crate) reserve_bytes: Option<u64>,
    /// Whether the drives may pack small shards.
    pub(crate) packs: bool,
    /// Why one of the drives is not in service, as [`ServeDrives`] has last found.
    pub(crate) problem: Mutex<Option<String>>,
}

/// Asks the node of a drive to put another directory in its place.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ReplaceRequest {
    drive: DriveId,
    /// The new directory; none: the same as before.
    path: Option<PathBuf>,
}

impl Store {
    /// Formats a directory as a drive of the site, unless it is one already: then it keeps what it holds.
    ///
    /// # Errors
    /// `Unavailable`: the directory cannot be used, and why.
    pub async fn prepare_drive(
        runtime: &mucura_runtime::Runtime,
        site: SiteId,
        dir: &Path,
    ) -> Result<(), StoreError> {
        match Drive::identify(runtime, dir).await {
            Ok(found) if found.site == site => Ok(()),
            _ => Self::format_drive(runtime, site, dir).await.map(drop),
        }
    }

    /// Formats an empty directory as a drive of the site. The drive gets its number when a node first takes
    /// it into service. Until then, formatting it again changes nothing.
    ///
    /// # Errors
    /// `Unavailable`: the directory cannot be used, and why.
    pub async fn format_drive(
        runtime: &mucura_runtime::Runtime,
        site: SiteId,
        dir: &Path,
    ) -> Result<DriveIdentity, StoreError> {
        Drive::format(runtime, dir, site, DriveId(0), LEVELS).await.map_err(StoreError::unavailable)
    }

    /// Formats a directory of this node and takes it into service. If a first call failed, a second one
    /// continues where that broke off.
    ///
    /// # Errors
    /// `Unavailable`: the directory cannot be used, and why.
    pub fn add_drive<'a>(&'a self, dir: &'a Path) -> BoxFuture<'a, Result<DriveId, StoreError>> {
        Box::pin(async move {
            if let Err(error) = Self::format_drive(self.runtime(), self.config().site, dir).await {
                // An earlier call may have formatted the directory and failed before the drive was in
                // service.
                let found = Drive::identify(self.runtime(), dir).await.map_err(|_| error)?;
                self.local_drives().check_unused(&found)?;
            }
            self.local_drives().take_into_service(dir).await
        })
    }

    /// Replaces a drive of any node by an empty directory `dir` on that node, or, without `dir`, by the
    /// directory that the drive had. The shards that belong on the drive are then rebuilt there.
    ///
    /// # Errors
    /// Rejected: no such drive. `Unavailable`: the directory cannot be used,
    /// or the node cannot be reached.
    pub fn replace_drive(
        &self,
        drive: DriveId,
        dir: Option<PathBuf>,
    ) -> BoxFuture<'_, Result<(), StoreError>> {
        Box::pin(async move {
            let topology = self.metadata().topology().await?;
            let target = topology.target(drive).ok_or(Rejection::NoSuchDrive)?;
            let request = ReplaceRequest { drive, path: dir };
            let failed = |reason: String| {
                StoreError::unavailable(format!(
                    "cannot replace drive {drive} on node {}: {reason}",
                    target.node
                ))
            };
            if target.node == self.config().node {
                return self.local_drives().replace_own_drive(request).await.map_err(|error| match error {
                    StoreError::Unavailable { reason } => failed(reason),
                    error => error,
                });
            }
            let deadline = Instant::now() + REPLACE_TIMEOUT;
            let method = Method::ReplaceDrive as u16;
            let answer = self.nodes().mesh.call(target.node, method, encode(&request).into(), deadline).await;
            let answer = answer.map_err(|error| failed(error.to_string()))?;
            let answer: Result<(), String> = decode(&answer).map_err(StoreError::internal)?;
            answer.map_err(failed)
        })
    }
}

/// Background work that takes the configured drives into service, each as soon as it can be used, also if it
/// failed and was mended since.
pub(crate) struct ServeDrives {
    drives: Arc<LocalDrives>,
    /// The directories that were not in service yet, and the last reason; empty before the first.
    waiting: BTreeMap<PathBuf, String>,
    /// The failures of drives that were in service.
    failures: BTreeMap<DriveId, Failures>,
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

impl ServeDrives {
    pub(crate) fn new(drives: Arc<LocalDrives>) -> Self {
        let waiting = drives.dirs.iter().map(|dir| (dir.clone(), String::new())).collect();
        Self { drives, waiting, failures: BTreeMap::new() }
    }

    /// Lets go of drives that have failed, and takes back those that can be used again. Returns why one cannot.
    async fn take_back(&mut self, run: &WorkRun) -> Option<String> {
        for drive in self.drives.keeper.let_go_of_failed() {
            let now = Instant::now();
            let failures =
                self.failures.entry(drive.identity.drive).or_insert(Failures { count: 0, last: now });
            let is_new = failures.last.elapsed() > GOOD_STRETCH;
            *failures = Failures { count: if is_new { 1 } else { failures.count + 1 }, last: now };
        }
        let mut reason = None;
        for failed in self.drives.keeper.failed_drives() {
            let drive = failed.identity.drive;
            let retry_at = self.failures.get(&drive).map(Failures::retry_at);
            if retry_at.is_some_and(|at| Instant::now() < at) && !run.is_requested() {
                reason = Some(format!("{}: {}", failed.dir.display(), failed.reason));
                continue;
            }
            match self.drives.reopen(&failed).await {
                Ok(()) => tracing::info!(%drive, dir = %failed.dir.display(), "drive back in service"),
                Err(error) => reason = Some(format!("{}: {error}", failed.dir.display())),
            }
        }
        reason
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
        let served = self.drives.keeper.drives();
        self.waiting.retain(|dir, _| !served.iter().any(|drive| drive.dir() == dir));
        drop(served);
        for (dir, result) in self.drives.take_all_into_service(self.waiting.keys().cloned().collect()).await {
            match result {
                Ok(()) => {
                    self.waiting.remove(&dir);
                }
                // A node that starts may not have caught up with the metadata.
                Err(StoreError::TimedOut) => {}
                Err(error) => {
                    let error = error.to_string();
                    // Each reason is logged once, not at every try.
                    if self.waiting.get(&dir) != Some(&error) {
                        tracing::warn!(dir = %dir.display(), error, "drive not in service");
                        self.waiting.insert(dir, error);
                    }
                }
            }
        }
        if self.waiting.values().all(|reason| !reason.is_empty()) {
            self.drives.keeper.finish_startup();
        }
        self.drives.let_go_of_removed().await?;
        let failed = self.take_back(run).await;
        self.drives.use_format_version(self.drives.keeper.drives()).await?;
        let left = (self.waiting.len() + self.drives.keeper.failed_drives().len()) as u64;
        let served = self.drives.keeper.drives().len() as u64;
        run.begin("drives", served, Some(served + left));
        let waiting = self.waiting.iter().find(|(_, reason)| !reason.is_empty());
        let problem = waiting.map(|(dir, reason)| format!("{}: {reason}", dir.display())).or(failed);
        self.drives.problem.lock().unwrap_or_else(PoisonError::into_inner).clone_from(&problem);
        match problem {
            Some(reason) => Err(StepFailed::new(reason)),
            None => Ok(Next::after(RETRY)),
        }
    }
}

/// Whether a drive can be taken into service here.
enum Seat {
    /// The metadata says so.
    Here,
    /// Its disk came from a machine that no longer serves it.
    Free,
}

/// The share of the shards that a drive gets: its size in GiB.
pub(crate) fn weight_of(bytes: u64) -> u64 {
    (bytes >> 30).max(1)
}

impl LocalDrives {
    /// Opens drives concurrently, because listing a full one takes minutes. New ones get their numbers in order.
    async fn take_all_into_service(&self, dirs: Vec<PathBuf>) -> Vec<(PathBuf, Result<(), StoreError>)> {
        let mut numbered = Vec::new();
        for dir in dirs {
            match self.numbered(&dir).await {
                // In the first moments of a new site, the metadata does not list its nodes yet.
                Err(StoreError::Rejected(Rejection::NoSuchNode)) => break,
                identity => numbered.push((dir, identity)),
            }
        }
        let opens = numbered.into_iter().map(|(dir, identity)| async move {
            let opened = match identity {
                Ok(identity) => self.serve(&dir, &identity).await.inspect(|()| {
                    tracing::info!(drive = %identity.drive, dir = %dir.display(), "drive in service");
                }),
                Err(error) => Err(error),
            };
            (dir, opened)
        });
        join_all(opens).await
    }

    async fn take_into_service(&self, dir: &Path) -> Result<DriveId, StoreError> {
        let identity = self.numbered(dir).await?;
        self.serve(dir, &identity).await.map(|()| identity.drive)
    }

    /// Identifies a drive. If it is new, the site gives it a number first.
    fn numbered<'a>(&'a self, dir: &'a Path) -> BoxFuture<'a, Result<DriveIdentity, StoreError>> {
        Box::pin(async move {
            let unusable = |error: ChunkError| StoreError::unavailable(error);
            let mut identity = Drive::identify(&self.runtime, dir).await.map_err(unusable)?;
            if identity.site != self.metadata.site {
                return Err(StoreError::unavailable("the drive belongs to another site"));
            }
            if identity.drive == DriveId(0) {
                let space = self.runtime.disk.space(dir).map_err(StoreError::unavailable)?;
                let command = AddDrive {
                    node: self.metadata.node,
                    store: identity.store,
                    weight: weight_of(space.total),
                    path: dir.display().to_string(),
                };
                let number =
                    self.metadata.gateway.repeatable(command, Instant::now() + PROPOSE_TIMEOUT).await?;
                identity =
                    Drive::number(&self.runtime, dir, identity.store, number).await.map_err(unusable)?;
            }
            Ok(identity)
        })
    }

    fn serve<'a>(
        &'a self,
        dir: &'a Path,
        identity: &'a DriveIdentity,
    ) -> BoxFuture<'a, Result<(), StoreError>> {
        Box::pin(async move {
            match self.seat_of(identity).await? {
                Seat::Here => self.open_drive(dir, identity, AbandonedWrites::default()).await,
                Seat::Free => self.adopt_drive(dir, identity).await,
            }
        })
    }

    /// Takes over a drive with all it holds, whose disk was put into this machine.
    async fn adopt_drive(&self, dir: &Path, identity: &DriveIdentity) -> Result<(), StoreError> {
        // An open drive is locked, so that no other process of this machine has it.
        let drive = self.opened(dir, identity, AbandonedWrites::default()).await?;
        let space = self.runtime.disk.space(dir).map_err(StoreError::unavailable)?;
        let command = AdoptDrive {
            drive: identity.drive,
            store: identity.store,
            node: self.metadata.node,
            weight: weight_of(space.total),
            path: dir.display().to_string(),
        };
        self.metadata.gateway.repeatable(command, Instant::now() + PROPOSE_TIMEOUT).await?;
        tracing::info!(drive = %identity.drive, dir = %dir.display(), "the drive belongs to this node now");
        self.keeper.install(drive, DriveAudit::default());
        Ok(())
    }

    /// Takes drives out of service that an operator removed from the site, or that another node has taken over.
    async fn let_go_of_removed(&self) -> Result<(), StoreError> {
        let is_removed = |drives: &BTreeMap<DriveId, DriveRecord>| {
            let is_here = |id: &DriveId| drives.get(id).is_some_and(|drive| drive.node == self.metadata.node);
            self.keeper.numbers().into_iter().filter(|drive| !is_here(drive)).collect::<Vec<_>>()
        };
        if is_removed(&self.metadata.topology().await?.drives).is_empty() {
            return Ok(());
        }
        // The rows of this node may be older than the drive.
        self.metadata.consensus.linearize(READ_TIMEOUT).await.map_err(|_| StoreError::TimedOut)?;
        for id in is_removed(&self.metadata.topology().await?.drives) {
            tracing::info!(drive = %id, "the drive no longer belongs to this node, and is out of service");
            if let Some(drive) = self.keeper.forget(id)
                && let Ok(Err(error)) = tokio::time::timeout(CLOSE_TIMEOUT, drive.close()).await
            {
                tracing::info!(%error, "close the drive that was removed");
            }
        }
        Ok(())
    }

    /// Opens a drive again that failed. This fails as long as its disk does, and while a request from before still
    /// has files of it open.
    async fn reopen(&self, failed: &FailedDrive) -> Result<(), StoreError> {
        let Seat::Here = self.seat_of(&failed.identity).await? else {
            return Err(StoreError::unavailable("another node has taken it over"));
        };
        self.open_drive(&failed.dir, &failed.identity, failed.abandoned.clone()).await
    }

    /// Returns an error if a drive is in service, or will be by itself.
    fn check_unused(&self, found: &DriveIdentity) -> Result<(), StoreError> {
        let (drive, store) = (found.drive, found.store);
        let failed = self.keeper.failed_drives().into_iter().find(|failed| failed.identity.store == store);
        Err(StoreError::unavailable(match failed {
            Some(FailedDrive { reason, .. }) => format!(
                "the directory is drive {drive}, which is out of service ({reason}). The node uses it again \
                 automatically once it works. To replace it, use an empty directory"
            ),
            None if self.keeper.drives().iter().any(|drive| drive.identity().store == store) => {
                format!("the directory is already drive {drive}, which is in service")
            }
            None if found.site != self.metadata.site => "the directory is a drive of another site".to_owned(),
            None => return Ok(()),
        }))
    }

    /// Returns an error unless the drive is one of this node by the metadata, or can become one. What is on any other drive does
    /// not count, and would be removed as garbage.
    async fn seat_of(&self, identity: &DriveIdentity) -> Result<Seat, StoreError> {
        let mut topology = self.metadata.topology().await?;
        if !topology.drives.contains_key(&identity.drive) {
            // The rows of this node may be older than the drive.
            self.metadata.consensus.linearize(READ_TIMEOUT).await.map_err(|_| StoreError::TimedOut)?;
            topology = self.metadata.topology().await?;
        }
        let DriveIdentity { drive, store, .. } = identity;
        Err(StoreError::unavailable(match topology.drives.get(drive) {
            Some(record) if record.store != *store => "the drive was replaced by another".to_owned(),
            Some(record) if record.node != self.metadata.node => {
                if !self.is_served_by(record.node, *drive).await? {
                    return Ok(Seat::Free);
                }
                format!("it is drive {drive} of node {}, and is in service there", record.node)
            }
            Some(_) => return Ok(Seat::Here),
            // The site was rebuilt from a copy of its metadata, which may be older than the drive.
            None if self.metadata.read(rebuild).await?.is_some_and(|rebuild| rebuild.ended.is_none()) => {
                return Ok(Seat::Free);
            }
            None => format!(
                "it was drive {drive}, which was removed from the site, and its data is now on other \
                 drives. To reuse the disk, delete its contents first. Otherwise remove it from the \
                 configuration"
            ),
        }))
    }

    /// Whether another node has a drive in service, as it may if the disk was cloned.
    async fn is_served_by(&self, node: NodeId, drive: DriveId) -> Result<bool, StoreError> {
        if self.metadata.read(move |view| mucura_metadata::node(view, node)).await?.is_none() {
            return Ok(false);
        }
        let deadline = Instant::now() + READ_TIMEOUT;
        match self.mesh.call(node, Method::Health as u16, Vec::new().into(), deadline).await {
            Ok(answer) => {
                let health: NodeHealth = decode(&answer).map_err(StoreError::internal)?;
                let serves = |of: &DriveHealth| of.drive == drive && of.state != DriveServiceState::Failed;
                Ok(health.drives.iter().any(serves))
            }
            Err(error @ (CallError::Timeout | CallError::Busy | CallError::PeerClosed)) => {
                Err(StoreError::unavailable(format!("node {node} may have it in service: {error}")))
            }
            // It is down, or another machine has its address.
            Err(_) => Ok(false),
        }
    }

    async fn open_drive(
        &self,
        dir: &Path,
        identity: &DriveIdentity,
        abandoned: AbandonedWrites,
    ) -> Result<(), StoreError> {
        let begun = Instant::now();
        let drive = self.opened(dir, identity, abandoned).await?;
        self.keeper.install(drive, DriveAudit::after_opening(begun.elapsed()));
        Ok(())
    }

    async fn opened(
        &self,
        dir: &Path,
        identity: &DriveIdentity,
        abandoned: AbandonedWrites,
    ) -> Result<Drive, StoreError> {
        let (pool, reserve_bytes) = (self.keeper.pool().clone(), self.reserve_bytes);
        let options = DriveOptions {
            pool,
            reserve_bytes,
            abandoned,
            inventory_entries_max: mucura_chunks::INVENTORY_ENTRIES_MAX,
        };
        let drive = Drive::open(&self.runtime, dir, identity.store, options)
            .await
            .map_err(StoreError::unavailable)?;
        self.use_format_version(vec![drive.clone()]).await?;
        Ok(drive)
    }

    /// Makes drives write in newer ways once no node of the site can go back to a program that does not know them.
    async fn use_format_version(&self, mut drives: Vec<Drive>) -> Result<(), StoreError> {
        let version = self.metadata.look_up(format_version).await?;
        drives.iter().filter(|_| version >= SINGLE_SYNC_FORMAT).for_each(Drive::sync_shards_once);
        drives.retain(|drive| !drive.packs() && !drive.is_hung() && drive.state() == DriveState::Online);
        if !self.packs || version < PACKING_FORMAT {
            return Ok(());
        }
        for drive in drives {
            if let Ok(Err(error)) = tokio::time::timeout(READ_TIMEOUT, drive.begin_packing()).await {
                tracing::debug!(drive = %drive.identity().drive, %error, "the drive does not pack small shards yet");
            }
        }
        Ok(())
    }

    pub(crate) fn replace_own_drive(&self, request: ReplaceRequest) -> BoxFuture<'_, Result<(), StoreError>> {
        Box::pin(async move {
            let topology = self.metadata.topology().await?;
            let record =
                topology.drives.get(&request.drive).ok_or(mucura_metadata::Rejection::NoSuchDrive)?;
            if record.node != self.metadata.node {
                return Err(mucura_metadata::Rejection::NoSuchDrive.into());
            }
            let dir = request.path.unwrap_or_else(|| PathBuf::from(&record.path));
            // An earlier call may have formatted the directory and failed before it replaced the drive.
            let identity = match Drive::identify(&self.runtime, &dir).await {
                Ok(found) if found.site != self.metadata.site => {
                    return Err(StoreError::unavailable("the directory is a drive of another site"));
                }
                Ok(found) if found.drive == request.drive && found.store != record.store => found,
                Ok(found) if found.store == record.store => {
                    // An earlier call may have replaced the drive, or taken the old one out of service, and
                    // then failed.
                    self.check_unused(&found)?;
                    return self.open_drive(&dir, &found, AbandonedWrites::default()).await;
                }
                Ok(found) if found.drive != DriveId(0) => {
                    return Err(StoreError::unavailable(format!(
                        "the directory is already drive {}",
                        found.drive
                    )));
                }
                Ok(_) | Err(ChunkError::NotFormatted { .. }) => {
                    let formatted =
                        Drive::format(&self.runtime, &dir, self.metadata.site, request.drive, LEVELS).await;
                    formatted.map_err(StoreError::unavailable)?
                }
                Err(error) => return Err(StoreError::unavailable(error)),
            };
            let weight = weight_of(self.runtime.disk.space(&dir).map_err(StoreError::unavailable)?.total);
            if weight != record.weight {
                let command = WeighDrive { drive: request.drive, weight };
                self.metadata.gateway.repeatable(command, Instant::now() + PROPOSE_TIMEOUT).await?;
            }
            if let Some(old) = self.keeper.remove_drive(request.drive)
                // The old disk may hang, which must not keep the new one out.
                && let Ok(Err(error)) = tokio::time::timeout(CLOSE_TIMEOUT, old.close()).await
            {
                tracing::info!(%error, "close the drive that is replaced");
            }
            let path = dir.display().to_string();
            let replaces = record.store;
            let command = ReplaceDrive { drive: request.drive, replaces, store: identity.store, path };
            self.metadata.gateway.repeatable(command, Instant::now() + PROPOSE_TIMEOUT).await?;
            self.open_drive(&dir, &identity, AbandonedWrites::default()).await
        })
    }
}

//! Formats, adds, opens and replaces the drives of this node.

mod claims;
mod opening;

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::BoxFuture;
use mucura_chunks::{
    AbandonedWrites, ChunkError, Drive, DriveIdentity, DriveOptions, DriveState, PACKING_FORMAT,
    SINGLE_SYNC_FORMAT,
};
use mucura_mesh::{CallError, Mesh};
use mucura_metadata::{
    AddDrive, AdoptDrive, DriveRecord, Rejection, ReplaceDrive, WeighDrive, format_version, unended_rebuild,
};
use mucura_runtime::Runtime;
use mucura_types::{DriveId, NodeId, SiteId};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, timeout};

use crate::error::StoreError;
use crate::shards::{
    DriveAudit, DriveHealth, DriveServiceState, FailedDrive, Keeper, Method, NodeHealth, decode, encode,
};
use crate::site::metadata::SiteMetadata;
use crate::store::Store;

pub(crate) use claims::DirClaims;
pub(crate) use opening::ServeDrives;

/// Levels of directories by which a new drive sorts its shard files.
const LEVELS: u8 = 1;
const IDENTIFY_TIMEOUT: Duration = Duration::from_secs(10);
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
    pub(crate) claims: DirClaims,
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
            let _claim = self.local_drives().claims.wait_for_claim(dir).await;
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

/// Whether a drive can be taken into service here.
enum Seat {
    /// The metadata says so.
    Here,
    /// Its disk came from a machine that no longer serves it.
    Free,
    /// Another disk has its number in a site that is being rebuilt.
    Taken,
}

/// When a drive that cannot be opened in the usual way is opened read-only.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Rescue {
    Never,
    IfMountedReadOnly,
    AfterAnyDiskError,
}

/// The share of the shards that a drive gets: its size in GiB.
pub(crate) fn weight_of(bytes: u64) -> u64 {
    (bytes >> 30).max(1)
}

impl LocalDrives {
    async fn take_into_service(&self, dir: &Path) -> Result<DriveId, StoreError> {
        let found = self.identify(&self.runtime, dir).await?;
        // Only the operator knows whether the disk has shards that a rebuilt site needs, or was replaced for a reason.
        let needs_number = found.drive == DriveId(0) || matches!(self.seat_of(&found).await?, Seat::Taken);
        let identity = if needs_number { self.number(dir, &found).await? } else { found };
        self.serve(dir, &identity, Rescue::Never).await.map(|()| identity.drive)
    }

    async fn identify(&self, runtime: &Runtime, dir: &Path) -> Result<DriveIdentity, StoreError> {
        let read = timeout(IDENTIFY_TIMEOUT, Drive::identify(runtime, dir)).await;
        let identity = read
            .map_err(|_| StoreError::unavailable("the disk does not respond"))?
            .map_err(StoreError::unavailable)?;
        if identity.site != self.metadata.site {
            return Err(StoreError::unavailable("the drive belongs to another site"));
        }
        Ok(identity)
    }

    /// Has the site give a drive a new number.
    fn number<'a>(
        &'a self,
        dir: &'a Path,
        found: &'a DriveIdentity,
    ) -> BoxFuture<'a, Result<DriveIdentity, StoreError>> {
        Box::pin(async move {
            let space = self.runtime.disk.space(dir).map_err(StoreError::unavailable)?;
            let command = AddDrive {
                node: self.metadata.node,
                store: found.store,
                weight: weight_of(space.total),
                path: dir.display().to_string(),
            };
            let number = self.metadata.gateway.repeatable(command, Instant::now() + PROPOSE_TIMEOUT).await?;
            Drive::renumber(&self.runtime, dir, found.store, [found.drive, number])
                .await
                .map_err(StoreError::unavailable)
        })
    }

    fn serve<'a>(
        &'a self,
        dir: &'a Path,
        identity: &'a DriveIdentity,
        rescue: Rescue,
    ) -> BoxFuture<'a, Result<(), StoreError>> {
        Box::pin(async move {
            match self.seat_of(identity).await? {
                Seat::Here => self.open_drive(dir, identity, AbandonedWrites::default(), rescue).await,
                Seat::Free => self.adopt_drive(dir, identity, rescue).await,
                Seat::Taken => Err(StoreError::unavailable(format!(
                    "another disk is drive {} now. If the rebuilt site needs this one too, `mucuractl drive add` adopts it with its shards",
                    identity.drive
                ))),
            }
        })
    }

    /// Records where the drives were opened, because disks may change their mount points.
    async fn update_paths(&self) -> Result<(), StoreError> {
        let places = Vec::from_iter(
            self.keeper.drives().iter().map(|it| (it.identity().clone(), it.dir().display().to_string())),
        );
        for (DriveIdentity { drive, store, .. }, path) in places {
            let node = self.metadata.node;
            let has_moved =
                |record: &DriveRecord| (record.node, record.store) == (node, store) && record.path != path;
            if self.metadata.topology().await?.drives.get(&drive).is_some_and(has_moved)
                && self.metadata.consensus.linearize(READ_TIMEOUT).await.is_ok()
                && self.metadata.topology().await?.drives.get(&drive).is_some_and(has_moved)
            {
                let command = AdoptDrive { drive, store, node, weight: 0, path };
                self.metadata.gateway.repeatable(command, Instant::now() + PROPOSE_TIMEOUT).await?;
            }
        }
        Ok(())
    }

    /// Takes over a drive with all it holds, whose disk was put into this machine.
    async fn adopt_drive(
        &self,
        dir: &Path,
        identity: &DriveIdentity,
        rescue: Rescue,
    ) -> Result<(), StoreError> {
        // An open drive is locked, so that no other process of this machine has it.
        let drive = self.opened(dir, identity, AbandonedWrites::default(), rescue).await?;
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
    async fn reopen(&self, failed: &FailedDrive, rescue: Rescue) -> Result<(), StoreError> {
        let Seat::Here = self.seat_of(&failed.identity).await? else {
            return Err(StoreError::unavailable("another node has taken it over"));
        };
        self.open_drive(&failed.dir, &failed.identity, failed.abandoned.clone(), rescue).await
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
        let is_rebuilding = self.metadata.read(unended_rebuild).await?.is_some();
        Err(StoreError::unavailable(match topology.drives.get(drive) {
            // It may have replaced the disk that the metadata copy knows, unless a node has adopted that one.
            Some(&DriveRecord { node, store: known, .. }) if known != *store && is_rebuilding => {
                let owner = self.metadata.read(move |view| mucura_metadata::node(view, node)).await?;
                return Ok(if owner.is_some() { Seat::Taken } else { Seat::Free });
            }
            Some(record) if record.store != *store => "the drive was replaced by another".to_owned(),
            Some(record) if record.node != self.metadata.node => {
                if !self.is_served_by(record.node, *drive).await? {
                    return Ok(Seat::Free);
                }
                format!("it is drive {drive} of node {}, and is in service there", record.node)
            }
            Some(_) => return Ok(Seat::Here),
            // The site was rebuilt from a copy of its metadata, which may be older than the drive.
            None if is_rebuilding => {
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
        rescue: Rescue,
    ) -> Result<(), StoreError> {
        let begun = Instant::now();
        let drive = self.opened(dir, identity, abandoned, rescue).await?;
        // An operator may have replaced the drive while its disk was slow to open.
        let record = self.metadata.topology().await?.target(identity.drive);
        let is_successor = |other: &Drive| record.is_some_and(|it| it.store == other.identity().store);
        if self.keeper.drives().iter().any(is_successor) {
            return Err(StoreError::unavailable("the drive was replaced by another"));
        }
        self.keeper.install(drive, DriveAudit::after_opening(begun.elapsed()));
        Ok(())
    }

    async fn opened(
        &self,
        dir: &Path,
        identity: &DriveIdentity,
        abandoned: AbandonedWrites,
        rescue: Rescue,
    ) -> Result<Drive, StoreError> {
        let (pool, reserve_bytes) = (self.keeper.pool().clone(), self.reserve_bytes);
        let options = DriveOptions {
            pool,
            reserve_bytes,
            abandoned,
            inventory_entries_max: mucura_chunks::INVENTORY_ENTRIES_MAX,
        };
        let allows_rescue = |kind| {
            rescue == Rescue::AfterAnyDiskError
                || (rescue, kind) == (Rescue::IfMountedReadOnly, ErrorKind::ReadOnlyFilesystem)
        };
        let drive = match Drive::open(&self.runtime, dir, identity.store, options.clone()).await {
            Err(ChunkError::Io { source, .. }) if allows_rescue(source.kind()) => {
                let opened = Drive::open_as(&self.runtime, dir, identity.store, options, true).await;
                opened.inspect(|_| tracing::warn!(dir = %dir.display(), error = %source, "drive opened read-only; drain and replace it"))
            }
            opened => opened,
        };
        let drive = drive.map_err(StoreError::unavailable)?;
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
            let _claim = self.claims.wait_for_claim(&dir).await;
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
                    return self.open_drive(&dir, &found, AbandonedWrites::default(), Rescue::Never).await;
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
            self.open_drive(&dir, &identity, AbandonedWrites::default(), Rescue::Never).await
        })
    }
}

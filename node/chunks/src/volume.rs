//! The files of an open drive: its state, its free space, and the names that tasks have claimed.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use mucura_runtime::{Disk, Space};
use mucura_types::{SessionId, StoreId};

use crate::abandoned::AbandonedWrites;
use crate::bad_sectors::BadSectors;
use crate::error::ChunkError;
use crate::identity::{DriveIdentity, PACKING_FORMAT, quarantine_dir};
use crate::index_mark;
use crate::inventory::{Entry, Inventory};
use crate::listing::{Place, TEMPORARY_SUFFIX};
use crate::open_shards::OpenShards;
use crate::read_only::ReadOnlyDisk;
use crate::reports::ReportQueue;
use crate::segment::Record;
use crate::segments::{Segments, ignore_missing};
use crate::shard::ShardName;
use crate::shared_syncs::DirSyncs;
use crate::stop_mark::StopMark;

/// The process that uses the drive holds a lock on this file. Its contents mean nothing.
pub(crate) const LOCK_FILE: &str = "lock";

/// The state of a drive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DriveState {
    /// The drive is in service.
    Online,
    /// The drive accepts no shards, because its reserve of free space is
    /// reached. Reads and removals still work.
    Full,
    /// The drive is out of service, after an I/O error or because it was
    /// closed.
    Failed { reason: String },
}

/// The blocking part of a drive: everything that uses its files. All methods
/// must run on [`mucura_runtime::Blocking`].
pub(crate) struct Volume {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) dir: PathBuf,
    pub(crate) identity: DriveIdentity,
    pub(crate) reserve_bytes: Option<u64>,
    /// Whether the files found at the start may not be on stable storage yet,
    /// because the process was killed while the machine went on.
    pub(crate) unsynced_start: bool,
    pub(crate) was_closed_cleanly: bool,
    pub(crate) is_read_only: bool,
    /// Whether a shard that the metadata places on this drive is whole if its name exists.
    trusts_names: AtomicBool,
    /// Whether a shard is synced only after its trailer, and not also before.
    pub(crate) syncs_once: AtomicBool,
    /// The sessions of the uploads that were written since [`crate::Drive::take_written_sessions`].
    written_sessions: Mutex<BTreeSet<SessionId>>,
    pub(crate) dir_syncs: DirSyncs,
    pub(crate) segments: Arc<Segments>,
    /// Whether new small shards go into segments.
    packs: AtomicBool,
    /// Held while the id file is replaced.
    raising: Mutex<()>,
    pub(crate) bad_sectors: BadSectors,
    last_space: Mutex<Option<Space>>,
    inventory: Mutex<Inventory>,
    /// The number of shards, which can be read without waiting for the disk.
    pub(crate) shards: Arc<AtomicU64>,
    open: Mutex<OpenShards>,
    reports: Mutex<ReportQueue>,
    state: Mutex<DriveState>,
    /// The writes that [`Volume::sweep`] cleans up after.
    pub(crate) abandoned: AbandonedWrites,
    synced_dirs: Mutex<BTreeSet<PathBuf>>,
    /// Directories from which files were removed since their last sync.
    unsynced_removals: Mutex<BTreeSet<PathBuf>>,
    pub(crate) quarantined: Mutex<usize>,
    _lock: Box<dyn Send + Sync>,
}

/// How many bytes of a file system stay free if nothing else is configured: a drive takes no new shards beyond that.
pub fn default_reserve(total: u64) -> u64 {
    (total / 100).max((total / 20).min(1 << 30))
}

impl Volume {
    /// Locks the drive in `dir`, lists its shards and marks it as in use. Its
    /// id file must name `store`. The files of writes that were abandoned when
    /// the drive was open before are removed.
    pub(crate) fn open(
        disk: Arc<dyn Disk>,
        dir: &Path,
        store: StoreId,
        reserve_bytes: Option<u64>,
        abandoned: AbandonedWrites,
        inventory_entries_max: usize,
        is_read_only: bool,
    ) -> Result<Self, ChunkError> {
        let disk = if is_read_only { Arc::new(ReadOnlyDisk(disk)) } else { disk };
        let identity = DriveIdentity::read(&*disk, dir)?;
        if identity.store != store {
            let found =
                format!("drive {} of site {}, store {}", identity.drive, identity.site, identity.store);
            return Err(ChunkError::WrongDrive { path: dir.to_owned(), found });
        }
        let io = |op| move |source| ChunkError::Io { op, path: dir.to_owned(), source };
        let lock = disk.lock(&dir.join(LOCK_FILE)).map_err(|error| match error.kind() {
            io::ErrorKind::WouldBlock => ChunkError::InUse { path: dir.to_owned() },
            _ => io("lock drive")(error),
        })?;
        if !is_read_only {
            identity.restore_directories(&*disk, dir)?;
        }
        let unfinished = abandoned.names();
        for shard in &unfinished {
            ignore_missing(disk.remove_file(&identity.leaf_dir(dir, *shard).join(shard.to_string())))
                .map_err(io("remove an unfinished shard from"))?;
        }
        let boot = disk.boot_id().map_err(io("read boot id for"))?;
        let (mark, mut trusts_names) = StopMark::read(&*disk, dir, &boot).map_err(io("read stop mark of"))?;
        let saved = index_mark::take(&*disk, dir, &identity).map_err(io("read index mark of"))?;
        let quarantined = disk.list(&quarantine_dir(dir)).map_err(io("list quarantine of"))?.len();
        StopMark::write_in_use(&*disk, dir, &boot, trusts_names).map_err(io("write stop mark of"))?;
        let segments = Arc::new(Segments::open(disk.clone(), dir).map_err(io("list segments of"))?);
        let place = Place {
            disk: disk.clone(),
            dir: dir.to_owned(),
            identity: identity.clone(),
            segments: segments.clone(),
        };
        let mut inventory = Inventory::open(
            place,
            saved.filter(|_| !is_read_only),
            mark == StopMark::Clean,
            inventory_entries_max,
        )
        .map_err(io("list shards of"))?;
        for shard in unfinished {
            let removed = inventory.remove(shard).and_then(|entry| match entry {
                Some(Entry { record: Some(record), .. }) => ignore_missing(segments.remove(shard, record)),
                _ => Ok(()),
            });
            removed.map_err(io("remove an unfinished shard from"))?;
        }
        if !trusts_names && inventory.shared_len().load(Ordering::Relaxed) == 0 {
            trusts_names = true;
            StopMark::write_in_use(&*disk, dir, &boot, true).map_err(io("write stop mark of"))?;
        }
        abandoned.take();
        Ok(Self {
            disk,
            dir: dir.to_owned(),
            packs: (identity.format >= PACKING_FORMAT).into(),
            raising: Mutex::default(),
            segments,
            identity,
            reserve_bytes,
            unsynced_start: mark == StopMark::SameBoot && !is_read_only,
            was_closed_cleanly: mark == StopMark::Clean,
            is_read_only,
            trusts_names: trusts_names.into(),
            syncs_once: AtomicBool::default(),
            written_sessions: Mutex::default(),
            dir_syncs: DirSyncs::default(),
            bad_sectors: BadSectors::default(),
            last_space: Mutex::default(),
            shards: inventory.shared_len(),
            inventory: Mutex::new(inventory),
            open: Mutex::default(),
            reports: Mutex::default(),
            state: Mutex::new(if is_read_only { DriveState::Full } else { DriveState::Online }),
            abandoned,
            synced_dirs: Mutex::default(),
            unsynced_removals: Mutex::default(),
            quarantined: Mutex::new(quarantined),
            _lock: lock,
        })
    }

    /// Closes the drive. It is marked as cleanly closed if no write is open and
    /// every file is known to be a whole shard.
    pub(crate) fn close(&self) -> Result<(), ChunkError> {
        self.ready()?;
        self.sweep();
        *self.state.lock().unwrap_or_else(PoisonError::into_inner) =
            DriveState::Failed { reason: "the drive was closed".to_owned() };
        let certain = self.inventory().close();
        if certain {
            // Make removals durable first. Else an incomplete file that was
            // removed could be back after a power cut, and the clean mark would
            // make it count as a whole shard.
            self.sync_removals()
                .and_then(|()| StopMark::write_clean(&*self.disk, &self.dir))
                .map_err(|error| self.disk_error("close", error))?;
        }
        Ok(())
    }

    fn sync_removals(&self) -> io::Result<()> {
        let dirs =
            std::mem::take(&mut *self.unsynced_removals.lock().unwrap_or_else(PoisonError::into_inner));
        dirs.iter().try_for_each(|leaf| self.disk.sync_dir(leaf))?;
        self.segments.sync_removals()
    }

    pub(crate) fn trusts_names(&self) -> bool {
        self.trusts_names.load(Ordering::Acquire)
    }

    /// Makes every shard count as unchecked, also after the next start unless the drive is closed cleanly.
    pub(crate) fn distrust_names(&self) -> Result<(), ChunkError> {
        self.ready()?;
        self.trusts_names.store(false, Ordering::Release);
        let mark =
            self.disk.boot_id().and_then(|boot| StopMark::write_in_use(&*self.disk, &self.dir, &boot, false));
        mark.map_err(|error| self.disk_error("write stop mark", error))?;
        self.with_inventory(Inventory::forget_checks)
    }

    pub(crate) fn written_sessions(&self) -> MutexGuard<'_, BTreeSet<SessionId>> {
        self.written_sessions.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn packs(&self) -> bool {
        self.packs.load(Ordering::Acquire)
    }

    /// Raises the format version of the drive, and packs small shards from then on.
    pub(crate) fn begin_packing(&self) -> Result<(), ChunkError> {
        let Ok(_raising) = self.raising.try_lock() else {
            return Err(ChunkError::Busy { what: "another task is writing the ID file" });
        };
        if !self.packs() {
            self.check()?;
            let raised = self.identity.raise_to_packing(&*self.disk, &self.dir);
            raised.map_err(|error| self.disk_error("write drive id", error))?;
            self.packs.store(true, Ordering::Release);
        }
        Ok(())
    }

    pub(crate) fn inventory(&self) -> MutexGuard<'_, Inventory> {
        self.inventory.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Uses the inventory. If that fails, the drive is taken out of service.
    pub(crate) fn with_inventory<T>(
        &self,
        work: impl FnOnce(&mut Inventory) -> io::Result<T>,
    ) -> Result<T, ChunkError> {
        let result = work(&mut self.inventory());
        result.map_err(|error| self.disk_error("list shards", error))
    }

    pub(crate) fn open_shards(&self) -> MutexGuard<'_, OpenShards> {
        self.open.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn reports(&self) -> MutexGuard<'_, ReportQueue> {
        self.reports.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn state(&self) -> DriveState {
        self.state.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The directory that holds the file of `shard`.
    pub(crate) fn leaf(&self, shard: ShardName) -> PathBuf {
        self.identity.leaf_dir(&self.dir, shard)
    }

    pub(crate) fn path(&self, shard: ShardName) -> PathBuf {
        self.leaf(shard).join(shard.to_string())
    }

    /// The name of a shard's file while the shard is being rebuilt.
    pub(crate) fn temporary_path(&self, shard: ShardName) -> PathBuf {
        self.leaf(shard).join(format!("{shard}{TEMPORARY_SUFFIX}"))
    }

    /// Returns an error if the drive is out of service.
    pub(crate) fn ready(&self) -> Result<(), ChunkError> {
        match self.state() {
            DriveState::Failed { reason } => Err(ChunkError::Failed { path: self.dir.clone(), reason }),
            DriveState::Online | DriveState::Full => Ok(()),
        }
    }

    /// Turns an error of the operating system into one for the caller. Takes
    /// the drive out of service unless the cause is lack of space, memory or
    /// open files.
    pub(crate) fn disk_error(&self, op: &str, error: io::Error) -> ChunkError {
        // ENFILE and EMFILE: too many open files, which is not the disk's
        // fault.
        let out_of_files = matches!(error.raw_os_error(), Some(23 | 24));
        match error.kind() {
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => {
                self.set_full(true);
                ChunkError::NoSpace { path: self.dir.clone() }
            }
            io::ErrorKind::OutOfMemory => ChunkError::Busy { what: "the system is out of memory" },
            _ if out_of_files => ChunkError::Busy { what: "the system is out of open files" },
            _ => {
                let reason = self.fail(format!("{op}: {error}"));
                ChunkError::Failed { path: self.dir.clone(), reason }
            }
        }
    }

    /// Takes the drive out of service. Returns the reason, which is that of the
    /// first failure.
    fn fail(&self, reason: String) -> String {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        if let DriveState::Failed { reason } = &*state {
            return reason.clone();
        }
        tracing::error!(drive = %self.identity.drive, dir = %self.dir.display(), reason, "drive out of service until it works again or is replaced");
        *state = DriveState::Failed { reason: reason.clone() };
        reason
    }

    fn set_full(&self, full: bool) {
        let lacks_inodes = self.last_space().is_some_and(|space| space.is_limited_by_inodes());
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let next = if full { DriveState::Full } else { DriveState::Online };
        if !matches!(*state, DriveState::Failed { .. }) && *state != next {
            let drive = self.identity.drive;
            match full {
                true if lacks_inodes => tracing::warn!(%drive, "drive is full (no free inodes)"),
                true => tracing::warn!(%drive, "drive is full"),
                false => tracing::info!(%drive, "drive has free space again"),
            }
            *state = next;
        }
    }

    /// Checks that the drive is still there, and how full it is.
    pub(crate) fn check(&self) -> Result<Space, ChunkError> {
        self.ready()?;
        self.check_present()?;
        let space = self.measure_space()?;
        self.set_full(space.free < self.reserve(space).max(1));
        Ok(space)
    }

    /// Returns an error if a write of `bytes` would use the reserve of free
    /// space.
    pub(crate) fn check_room(&self, bytes: u64) -> Result<(), ChunkError> {
        let space = self.measure_space()?;
        let full = space.free < self.reserve(space).saturating_add(bytes);
        self.set_full(full);
        match full {
            true => Err(ChunkError::NoSpace { path: self.dir.clone() }),
            false => Ok(()),
        }
    }

    fn measure_space(&self) -> Result<Space, ChunkError> {
        let space = self.disk.space(&self.dir).map_err(|error| self.disk_error("read free space", error))?;
        *self.last_space.lock().unwrap_or_else(PoisonError::into_inner) = Some(space);
        Ok(space)
    }

    /// The free space as it was last measured. Does no I/O.
    pub(crate) fn last_space(&self) -> Option<Space> {
        *self.last_space.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn reserve(&self, space: Space) -> u64 {
        self.reserve_bytes.unwrap_or_else(|| default_reserve(space.total))
    }

    /// Checks that the drive is still there, after a file was missing. A
    /// directory that was unmounted or removed is a failed drive, not an empty
    /// one.
    pub(crate) fn check_present(&self) -> Result<(), ChunkError> {
        match DriveIdentity::read(&*self.disk, &self.dir) {
            Ok(found) if found.store == self.identity.store => Ok(()),
            Ok(_) => {
                Err(self
                    .disk_error("access drive", io::Error::other("the directory now contains another drive")))
            }
            Err(ChunkError::Io { source, .. }) => Err(self.disk_error("access drive", source)),
            Err(ChunkError::NotFormatted { .. }) => {
                let missing = io::Error::other("its ID file is missing; check that its disk is mounted");
                Err(self.disk_error("access drive", missing))
            }
            Err(error) => Err(self.disk_error("access drive", io::Error::other(error.to_string()))),
        }
    }

    /// Makes names that were found at the start survive a power cut. Each
    /// directory is synced only once.
    pub(crate) fn sync_found_dir(&self, leaf: PathBuf) -> io::Result<()> {
        let known = self.synced_dirs.lock().unwrap_or_else(PoisonError::into_inner).contains(&leaf);
        if !known {
            self.dir_syncs.sync(&*self.disk, &leaf)?;
            self.synced_dirs.lock().unwrap_or_else(PoisonError::into_inner).insert(leaf);
        }
        Ok(())
    }

    /// Claims a name, so that no other task writes or removes this shard, until
    /// the result is dropped.
    pub(crate) fn claim(&self, shard: ShardName) -> Result<Claim<'_>, ChunkError> {
        match self.inventory().claim(shard) {
            true => Ok(Claim { volume: self, shard, leave: false }),
            false => Err(ChunkError::Busy { what: "another task is using this shard" }),
        }
    }

    /// Records that the writer of a claimed name was dropped unfinished. Does
    /// no I/O, because it is called from `Drop`, which may run on any thread.
    pub(crate) fn abandon(&self, shard: ShardName) {
        self.abandoned.push(shard);
    }

    /// Removes the files of unfinished writes. On a drive that has failed this
    /// may do nothing, so it is repeated when the drive is opened again.
    pub(crate) fn sweep(&self) {
        let has_failed = self.ready().is_err();
        for shard in self.abandoned.take() {
            // If this fails, the next listing of the drive removes the file.
            drop(self.disk.remove_file(&self.temporary_path(shard)));
            if has_failed {
                drop(self.unlink(shard, None));
                self.abandoned.push(shard);
            } else {
                self.discard(shard, None);
                self.inventory().release(shard);
            }
        }
    }

    /// Removes a file, and only logs a failure: an incomplete file that stays
    /// does no harm.
    pub(crate) fn discard(&self, shard: ShardName, record: Option<Record>) {
        match self.unlink(shard, record) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                tracing::warn!(drive = %self.identity.drive, %shard, %error, "incomplete shard file could not be removed; this is harmless");
            }
            _ => {}
        }
    }

    /// Removes the record of a shard, or else its file. It may be back after a power cut.
    pub(crate) fn unlink(&self, shard: ShardName, record: Option<Record>) -> io::Result<()> {
        if let Some(record) = record {
            return self.segments.remove(shard, record);
        }
        self.note_removal(shard);
        self.disk.remove_file(&self.path(shard))
    }

    pub(crate) fn note_removal(&self, shard: ShardName) {
        self.unsynced_removals.lock().unwrap_or_else(PoisonError::into_inner).insert(self.leaf(shard));
    }
}

/// An exclusive claim on the name of a shard. Dropping it gives the name free.
pub(crate) struct Claim<'a> {
    volume: &'a Volume,
    shard: ShardName,
    leave: bool,
}

impl Claim<'_> {
    /// Leaves the name claimed after this value is gone, until
    /// [`Inventory::release`] or [`Volume::abandon`] is called.
    pub(crate) fn leave_claimed(mut self) {
        self.leave = true;
    }
}

impl Drop for Claim<'_> {
    fn drop(&mut self) {
        if !self.leave {
            self.volume.inventory().release(self.shard);
        }
    }
}

//! One drive as the rest of the node uses it: an async interface to its shards.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use mucura_runtime::{BoxFuture, DIRECT_IO_ALIGN, Runtime, Space, Timing};
use mucura_types::{CHUNK_BYTES_MAX, DriveId, HASH_GROUP_BYTES, MIB, SessionId, SiteId, StoreId};
use tokio::time::Instant;

use crate::abandoned::AbandonedWrites;
use crate::buffers::BufferPool;
use crate::error::ChunkError;
use crate::identity::DriveIdentity;
use crate::reads::ShardPage;
use crate::reports::Reports;
use crate::shard::{ShardHeader, ShardName};
use crate::shard_write::{ShardWrite, ShardWriter, WriteKind};
use crate::volume::{DriveState, Volume};
use crate::watchdog::Direction;
use crate::workers::{Workers, run};

/// The most bytes that one call of [`Drive::read`] may ask for.
pub const READ_BYTES_MAX: usize = 4 * MIB;

/// An open drive. Clones share it. Its directory stays locked until the last
/// clone and the last [`ShardWrite`] are dropped.
#[derive(Clone)]
pub struct Drive {
    volume: Arc<Volume>,
    workers: Workers,
    pool: BufferPool,
}

/// Settings for opening a drive.
#[derive(Clone, Debug)]
pub struct DriveOptions {
    /// The pool from which reads take their memory.
    pub pool: BufferPool,
    /// When less than this many bytes are free, the drive accepts no more
    /// shards. By default 1 % of the file system, but at least the lesser of 1
    /// GiB and 5 % of it.
    pub reserve_bytes: Option<u64>,
    /// What the drive had under way when it failed, if this process had it open
    /// before.
    pub abandoned: AbandonedWrites,
    /// How many names of shards are kept in memory. The others are in an index on the drive.
    pub inventory_entries_max: usize,
}

/// How a drive is and what it holds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DriveStats {
    pub state: DriveState,
    /// The number of shards on the drive.
    pub shards: u64,
    /// Size of the file system that holds the drive.
    pub space_total_bytes: u64,
    /// Free bytes of that file system. Other programs may use it too.
    pub space_free_bytes: u64,
    /// The number of damaged shards in quarantine.
    pub quarantined: u64,
}

impl Drive {
    /// Turns an empty directory (created if need be) into a drive, with
    /// `levels` levels of 256 subdirectories for the shards: 0 to 2, usually 1.
    ///
    /// # Errors
    /// `WrongDrive`: the directory is a drive already, or holds shards;
    /// `Invalid`: too many levels; `Io`.
    pub async fn format(
        runtime: &Runtime,
        dir: &Path,
        site: SiteId,
        drive: DriveId,
        levels: u8,
    ) -> Result<DriveIdentity, ChunkError> {
        let (machine, dir) = (runtime.clone(), dir.to_owned());
        run(&runtime.blocking, move || DriveIdentity::format(&machine, &dir, site, drive, levels)).await
    }

    /// Stores the number that the site assigned to a drive which was formatted
    /// with number 0. The drive must not be open.
    ///
    /// # Errors
    /// `NotFormatted`; `WrongDrive`: the directory holds another drive, or has
    /// another number; `Io`.
    pub async fn number(
        runtime: &Runtime,
        dir: &Path,
        store: StoreId,
        drive: DriveId,
    ) -> Result<DriveIdentity, ChunkError> {
        Self::renumber(runtime, dir, store, [DriveId(0), drive]).await
    }

    /// As [`Drive::number`], for a drive that has the first of these numbers. It keeps its shards.
    pub async fn renumber(
        runtime: &Runtime,
        dir: &Path,
        store: StoreId,
        numbers: [DriveId; 2],
    ) -> Result<DriveIdentity, ChunkError> {
        let (disk, dir) = (runtime.disk.clone(), dir.to_owned());
        run(&runtime.blocking, move || DriveIdentity::number(&*disk, &dir, store, numbers)).await
    }

    /// Reads the id file of a drive's directory.
    ///
    /// # Errors
    /// `NotFormatted`; `WrongDrive`: the id file is damaged; `Io`.
    pub async fn identify(runtime: &Runtime, dir: &Path) -> Result<DriveIdentity, ChunkError> {
        let (disk, dir) = (runtime.disk.clone(), dir.to_owned());
        run(&runtime.blocking, move || DriveIdentity::read(&*disk, &dir)).await
    }

    /// Opens the drive in `dir`, whose id file must name the store `expected`.
    ///
    /// # Errors
    /// `NotFormatted`, `WrongDrive`, `InUse`, `Io`.
    pub async fn open(
        runtime: &Runtime,
        dir: &Path,
        expected: StoreId,
        options: DriveOptions,
    ) -> Result<Self, ChunkError> {
        Self::open_as(runtime, dir, expected, options, false).await
    }

    /// As [`Drive::open`]. A drive that `is_read_only` writes nothing, counts as full, and skips unreadable directories.
    pub async fn open_as(
        runtime: &Runtime,
        dir: &Path,
        expected: StoreId,
        options: DriveOptions,
        is_read_only: bool,
    ) -> Result<Self, ChunkError> {
        let workers = Workers::new(&runtime.blocking, dir);
        let (disk, dir) = (runtime.disk.clone(), dir.to_owned());
        let DriveOptions { pool, reserve_bytes, abandoned, inventory_entries_max } = options;
        let open = move || {
            Volume::open(disk, &dir, expected, reserve_bytes, abandoned, inventory_entries_max, is_read_only)
        };
        let volume = workers.untimed(open).await?;
        Ok(Self { volume: Arc::new(volume), workers, pool })
    }

    /// The same drive, but reads through the result take their memory from
    /// `pool`.
    #[must_use]
    pub fn with_pool(&self, pool: BufferPool) -> Self {
        Self { pool, ..self.clone() }
    }

    /// Closes the drive. If no write is open, it marks the drive as cleanly
    /// closed, so that the next start need not check its files.
    ///
    /// # Errors
    /// `Failed`: the drive was out of service already, or failed during this
    /// call.
    pub async fn close(&self) -> Result<(), ChunkError> {
        self.run(|volume| volume.close()).await
    }

    /// Whether the drive packs new shards of up to [`crate::PACKED_BYTES_MAX`] into segments.
    pub fn packs(&self) -> bool {
        self.volume.packs()
    }

    /// Makes the drive pack small shards from now on, also after it was opened again. Programs older than
    /// [`crate::PACKING_FORMAT`] then reject it.
    ///
    /// # Errors
    /// `NoSpace`, `Failed`, `Busy`. The drive goes on writing files.
    pub async fn begin_packing(&self) -> Result<(), ChunkError> {
        self.timed("create", |volume| volume.begin_packing()).await
    }

    /// Makes the drive sync each new shard only once. The site must have [`crate::SINGLE_SYNC_FORMAT`].
    pub fn sync_shards_once(&self) {
        self.volume.syncs_once.store(true, Ordering::Relaxed);
    }

    /// Makes the drive check every shard again before it relies on it. This is for a disk that was restored from an
    /// image, in which committed shards may be incomplete.
    ///
    /// # Errors
    /// `Failed`, `Busy`.
    pub async fn distrust_names(&self) -> Result<(), ChunkError> {
        self.run(|volume| volume.distrust_names()).await
    }

    /// Returns the sessions whose uploads have stored shards here since the last call.
    pub fn take_written_sessions(&self) -> BTreeSet<SessionId> {
        std::mem::take(&mut self.volume.written_sessions())
    }

    pub fn is_read_only(&self) -> bool {
        self.volume.is_read_only
    }

    pub fn was_closed_cleanly(&self) -> bool {
        self.volume.was_closed_cleanly
    }

    /// The number of shards on the drive. Does no I/O.
    pub fn shards(&self) -> u64 {
        self.volume.shards.load(Ordering::Relaxed)
    }

    /// The id file as it was when the drive was opened.
    pub fn identity(&self) -> &DriveIdentity {
        &self.volume.identity
    }

    pub fn dir(&self) -> &Path {
        &self.volume.dir
    }

    /// The writes whose files are still to be removed, for the next one who
    /// opens the drive if it fails.
    pub fn abandoned(&self) -> AbandonedWrites {
        self.volume.abandoned.clone()
    }

    /// The state of the drive as of its last use.
    pub fn state(&self) -> DriveState {
        self.volume.state()
    }

    /// The operations on shards since the drive was opened: create, write, sync, read and remove.
    pub fn timings(&self) -> BTreeMap<&'static str, Timing> {
        self.workers.timings()
    }

    /// How long the slowest kind of operation has taken lately, on average and for up to 1 MiB; none if the drive was idle.
    pub fn latency(&self) -> Option<Duration> {
        self.workers.latency()
    }

    /// Returns the shards that were lost since the last call, so that the
    /// caller can repair them.
    pub fn take_reports(&self) -> Reports {
        self.volume.reports().take()
    }

    /// Begins to write a shard of an upload.
    ///
    /// # Errors
    /// `Exists`: the drive has the whole shard already; `NoSpace`; `Failed`;
    /// `Busy`: another task is writing or removing this shard; `Invalid`: the
    /// position is not in the profile, the key is too long, or the drive has
    /// another shard under this name.
    pub fn begin_write(&self, header: ShardHeader) -> BoxFuture<'_, Result<ShardWrite, ChunkError>> {
        self.begin_write_as(header, WriteKind::Upload)
    }

    /// As [`Drive::begin_write`], for any kind of write.
    ///
    /// # Errors
    /// As [`Drive::begin_write`].
    pub fn begin_write_as(
        &self,
        header: ShardHeader,
        kind: WriteKind,
    ) -> BoxFuture<'_, Result<ShardWrite, ChunkError>> {
        Box::pin(async move {
            let writer =
                self.timed("create", move |volume| ShardWriter::begin(volume, &header, kind)).await?;
            Ok(ShardWrite::new(writer, self.workers.clone()))
        })
    }

    /// Reads bytes of a shard and checks them against the hashes written with
    /// them. The memory goes back to the pool when the last slice of the result
    /// is dropped.
    ///
    /// # Errors
    /// `NotFound`; `Corrupt`: the shard was damaged and is now in quarantine;
    /// `Failed`; `Busy`: no memory came free before `deadline`; `Invalid`: the
    /// range is past the end of the shard, or longer than [`READ_BYTES_MAX`].
    pub fn read(
        &self,
        shard: ShardName,
        range: Range<u64>,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<Bytes, ChunkError>> {
        Box::pin(async move {
            const GROUP: u64 = HASH_GROUP_BYTES as u64;
            if range.start > range.end || range.end > CHUNK_BYTES_MAX as u64 {
                return Err(ChunkError::invalid("the range is outside the shard"));
            }
            if range.end - range.start > READ_BYTES_MAX as u64 {
                return Err(ChunkError::invalid("a read of more than 4 MiB"));
            }
            // The buffer must hold whole hash groups, because only these can be
            // checked.
            let touched = range.end.next_multiple_of(GROUP) - range.start / GROUP * GROUP;
            let len = usize::try_from(touched)
                .map_err(|_| ChunkError::invalid("the range is outside the shard"))?;
            let buffer = self.pool.acquire(len, deadline).await;
            let buffer = buffer.map_err(|_| ChunkError::Busy { what: "timed out waiting for a buffer" })?;
            self.read_timed(len, move |volume| volume.read(shard, range, buffer)).await
        })
    }

    /// Reads the header of a shard.
    ///
    /// # Errors
    /// `NotFound`, `Corrupt`, `Failed`, `Busy`.
    pub async fn header(&self, shard: ShardName) -> Result<ShardHeader, ChunkError> {
        self.run(move |volume| {
            volume.ready()?;
            Ok(volume.open_shard(shard)?.reader.header().clone())
        })
        .await
    }

    /// Reads and verifies one hash group of a shard, also if the shard is in quarantine for damage elsewhere.
    pub async fn salvage(&self, shard: ShardName, group: u32) -> Result<(ShardHeader, Bytes), ChunkError> {
        self.run(move |volume| volume.salvage(shard, group)).await
    }

    /// Whether the drive holds the whole shard on stable storage. Does not read
    /// its cells.
    ///
    /// # Errors
    /// `Failed`, `Corrupt`, `Busy`.
    pub async fn contains(&self, shard: ShardName) -> Result<bool, ChunkError> {
        self.run(move |volume| volume.contains(shard)).await
    }

    /// Returns those of `shards` that the drive does not hold as a whole.
    ///
    /// # Errors
    /// `Failed`, `Busy`.
    pub async fn lacking(&self, shards: Vec<ShardName>) -> Result<Vec<ShardName>, ChunkError> {
        self.lacking_by(shards, Volume::contains).await
    }

    /// As [`Drive::lacking`], for shards that the metadata places on this drive. It opens no files, even after a crash.
    ///
    /// # Errors
    /// `Failed`, `Busy`.
    pub async fn lacking_committed(&self, shards: Vec<ShardName>) -> Result<Vec<ShardName>, ChunkError> {
        self.lacking_by(shards, Volume::contains_committed).await
    }

    /// As [`Drive::lacking_committed`], but asks the file system for each file.
    pub async fn lacking_files(&self, shards: Vec<ShardName>) -> Result<Vec<ShardName>, ChunkError> {
        self.lacking_by(shards, Volume::contains_file).await
    }

    async fn lacking_by(
        &self,
        shards: Vec<ShardName>,
        contains: fn(&Volume, ShardName) -> Result<bool, ChunkError>,
    ) -> Result<Vec<ShardName>, ChunkError> {
        self.run(move |volume| {
            let mut lacking = Vec::new();
            for shard in shards {
                match contains(volume, shard) {
                    Ok(true) => {}
                    Ok(false) | Err(ChunkError::Corrupt { .. }) => lacking.push(shard),
                    Err(error) => return Err(error),
                }
            }
            Ok(lacking)
        })
        .await
    }

    /// Lists shards in order, beginning after `after`. The page covers the next
    /// `limit` names, but leaves out those whose files are not whole shards.
    ///
    /// # Errors
    /// `Failed`, `Busy`; `Invalid`: `limit` is 0.
    pub async fn list(&self, after: Option<ShardName>, limit: usize) -> Result<ShardPage, ChunkError> {
        if limit == 0 {
            return Err(ChunkError::invalid("the page size is 0"));
        }
        self.run(move |volume| volume.page(after, limit)).await
    }

    /// Removes a shard. Its file may be back after a power cut; garbage
    /// collection then removes it again.
    ///
    /// # Errors
    /// `NotFound`; `Failed`; `Busy`: another task is using the shard.
    pub async fn remove(&self, shard: ShardName) -> Result<(), ChunkError> {
        self.timed("remove", move |volume| volume.remove(shard)).await
    }

    /// Reads a whole shard and checks it, step by step, so that other work on
    /// the drive gets its turn in between.
    ///
    /// # Errors
    /// `NotFound`; `Corrupt`: now in quarantine and reported; `Failed`; `Busy`.
    pub fn verify(&self, shard: ShardName) -> BoxFuture<'_, Result<(), ChunkError>> {
        Box::pin(async move {
            let open = self
                .run(move |volume| {
                    volume.ready()?;
                    volume.reopen_shard(shard)
                })
                .await?;
            // With aligned memory the read bypasses the page cache, so it checks the disk and evicts nothing.
            let step =
                usize::try_from(open.reader.shard_len()).unwrap_or(usize::MAX).clamp(1, READ_BYTES_MAX);
            let mut memory = vec![0; step + DIRECT_IO_ALIGN];
            let aligned = memory.as_ptr().addr().wrapping_neg() % DIRECT_IO_ALIGN;
            for start in (0..open.reader.shard_len()).step_by(step) {
                let range = start..open.reader.shard_len().min(start + step as u64);
                let open = open.clone();
                memory = self
                    .read_timed(step, move |volume| {
                        volume.ready()?;
                        volume.read_checked(&open, &range, &mut memory[aligned..]).map(|_| memory)
                    })
                    .await?;
            }
            Ok(())
        })
    }

    /// Whether the drive's operations have neither finished nor failed for [`crate::HUNG_AFTER`].
    pub fn is_hung(&self) -> bool {
        self.workers.watchdog.is_hung()
    }

    /// The size and free space of the drive's file system, as they were last measured.
    pub fn space(&self) -> Option<Space> {
        self.volume.last_space()
    }

    /// Checks that the drive is still there and how full it is, and removes
    /// what unfinished writes left behind. The store calls this regularly.
    /// A drive that hangs gives its last figures.
    pub fn stats(&self) -> BoxFuture<'_, DriveStats> {
        Box::pin(async move {
            let space = if self.is_hung() {
                self.space()
            } else {
                let watched = self.workers.watchdog.watch(Direction::Read);
                let volume = self.volume.clone();
                let check = run(&self.workers.checks, move || {
                    // The check can be answered from caches, so its success does not show that reads work.
                    let _watched = watched;
                    volume.check().inspect(|_| volume.sweep())
                });
                check.await.ok()
            };
            DriveStats {
                state: self.volume.state(),
                shards: self.shards(),
                space_total_bytes: space.map_or(0, |space| space.total),
                space_free_bytes: space.map_or(0, |space| space.free),
                quarantined: self.volume.quarantined() as u64,
            }
        })
    }

    async fn run<T, W>(&self, work: W) -> Result<T, ChunkError>
    where
        T: Send + 'static,
        W: FnOnce(&Arc<Volume>) -> Result<T, ChunkError> + Send + 'static,
    {
        let volume = self.volume.clone();
        self.workers.untimed(move || work(&volume)).await
    }

    async fn read_timed<T, W>(&self, bytes: usize, work: W) -> Result<T, ChunkError>
    where
        T: Send + 'static,
        W: FnOnce(&Arc<Volume>) -> Result<T, ChunkError> + Send + 'static,
    {
        let (volume, mib) = (self.volume.clone(), u32::try_from(bytes / MIB).unwrap_or(u32::MAX));
        self.workers.timed("read", mib, move || work(&volume)).await
    }

    async fn timed<T, W>(&self, operation: &'static str, work: W) -> Result<T, ChunkError>
    where
        T: Send + 'static,
        W: FnOnce(&Arc<Volume>) -> Result<T, ChunkError> + Send + 'static,
    {
        let volume = self.volume.clone();
        self.workers.timed(operation, 1, move || work(&volume)).await
    }
}

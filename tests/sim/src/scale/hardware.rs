//! What the spinning disks and the processors of one machine charge for its work.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use mucura_runtime::{
    Blocking, DIRECT_IO_ALIGN, DirEntry, Disk, File, OpenMode, SimDisk, Space, read_exact_at,
};
use mucura_types::MIB;

use crate::scale::pieces::Blocks;
use crate::world::elapsed;

const SEEK: Duration = Duration::from_micros(6_700);
const TRANSFER_PER_MIB: Duration = Duration::from_micros(5_200);
const SYNC: Duration = Duration::from_millis(15);
const RECORD_READ: Duration = Duration::from_micros(1);
/// The names in one block of a directory. A listing costs a seek for each block.
const NAMES_PER_BLOCK: f64 = 80.0;
/// So many recently used files of a drive can be opened without a seek.
const CACHED_FILES: usize = 16;
/// The threads for blocking work that belongs neither to a drive nor to the metadata.
const THREADS: usize = 8;
/// Shorter reads and writes of a shard file are its hash table or its trailer.
const CELL_BYTES_MIN: usize = 1024;

/// How much more the simulated data costs than its size.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Scale {
    /// How many real bytes each byte of a shard stands for.
    pub(crate) bytes: f64,
    /// How many real ones each name in a listing and each metadata record stand for.
    pub(crate) entries: f64,
    /// Whether the sync of a directory takes time even if the sync of a file has just committed the journal.
    pub(crate) charges_every_sync: bool,
    /// Whether the bytes of shards are dropped, to save memory. They cannot be read then.
    pub(crate) discards_shards: bool,
    /// Whether the file system can allocate blocks before they are written.
    pub(crate) preallocates: bool,
}

/// What a drive has done. Opens, reads and syncs are those of shards and their directories.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Counts {
    pub(crate) opens: u64,
    pub(crate) reads: u64,
    pub(crate) file_syncs: u64,
    pub(crate) directory_syncs: u64,
    /// How often a shard has continued in a further piece.
    pub(crate) breaks: u64,
    pub(crate) busy: Duration,
}

#[derive(Default)]
struct Spindle {
    counts: Counts,
    /// When all operations in the queue will be done.
    free_at: Duration,
    cached: VecDeque<PathBuf>,
    /// The file and the range of the last transfer. One that continues it needs no seek.
    head: (PathBuf, std::ops::Range<u64>),
    /// Whether names have changed since the last sync.
    has_new_names: bool,
    blocks: Blocks,
}

struct State {
    scale: Scale,
    spindles: BTreeMap<PathBuf, Spindle>,
    /// When the disk operations of the current piece of blocking work will be done.
    work_ends_at: Duration,
    records_charged: u64,
    is_charging: bool,
}

/// The disks of one machine, each with one queue. The disk of the metadata is an SSD, and costs nothing.
#[derive(Clone)]
pub(crate) struct Hardware {
    disk: SimDisk,
    state: Arc<Mutex<State>>,
    pub(crate) records_read: Arc<AtomicU64>,
}

impl Hardware {
    pub(crate) fn new(disk: SimDisk, scale: Scale) -> Self {
        let (spindles, work_ends_at) = Default::default();
        let state = State { scale, spindles, work_ends_at, records_charged: 0, is_charging: false };
        Self { disk, state: Arc::new(Mutex::new(state)), records_read: Arc::default() }
    }

    /// Runs blocking work, and makes it wait for its disks and for the records that it has read.
    pub(crate) fn blocking(&self) -> Blocking {
        let hardware = self.clone();
        Blocking::charged(THREADS, move || {
            let (mut state, records) = (hardware.state(), hardware.records_read.load(Ordering::Relaxed));
            let new =
                u32::try_from(records - std::mem::replace(&mut state.records_charged, records)).unwrap();
            let cost = (RECORD_READ * new).mul_f64(state.scale.entries)
                + std::mem::take(&mut state.work_ends_at).saturating_sub(elapsed());
            // A timer would round this up to a millisecond.
            if cost < Duration::from_micros(500) { Duration::ZERO } else { cost }
        })
    }

    /// Operations are free until this is first called.
    pub(crate) fn charge(&self, scale: Scale) {
        let mut state = self.state();
        (state.scale, state.is_charging) = (scale, true);
    }

    /// The counts of each drive since the last call.
    pub(crate) fn take_counts(&self) -> Vec<Counts> {
        self.state().spindles.values_mut().map(|spindle| std::mem::take(&mut spindle.counts)).collect()
    }

    /// Lets a drive finish nothing before this time of the run.
    pub(crate) fn stall(&self, drive: PathBuf, until: Duration) {
        self.state().spindles.entry(drive).or_default().free_at = until;
    }

    /// Empties the caches and the queues, as a power cut does.
    pub(crate) fn reset(&self) {
        for spindle in self.state().spindles.values_mut() {
            *spindle = Spindle { blocks: std::mem::take(&mut spindle.blocks), ..Spindle::default() };
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    /// Queues an operation on the drive that has `path`.
    fn queue(&self, path: &Path, cost: impl FnOnce(&mut Spindle, Scale) -> Duration) {
        let is_drive =
            |dir: &&Path| dir.parent() == Some("/".as_ref()) && dir.to_string_lossy().starts_with("/drive");
        let (mut state, drive) = (self.state(), path.ancestors().find(is_drive));
        let Some(drive) = drive.filter(|_| state.is_charging) else { return };
        let State { scale, spindles, work_ends_at, .. } = &mut *state;
        let spindle = spindles.entry(drive.to_owned()).or_default();
        let cost = cost(spindle, *scale);
        if !cost.is_zero() {
            spindle.counts.busy += cost;
            spindle.free_at = spindle.free_at.max(elapsed()) + cost;
            *work_ends_at = spindle.free_at.max(*work_ends_at);
        }
    }
}

impl Spindle {
    /// The time to read the inode of a file, which is in the cache afterwards.
    fn look_up(&mut self, path: &Path) -> Duration {
        let was_cached = self.cached.iter().any(|cached| cached == path);
        if !was_cached {
            self.cached.push_front(path.to_owned());
            self.cached.truncate(CACHED_FILES);
        }
        if was_cached { Duration::ZERO } else { SEEK }
    }

    fn transfer(&mut self, path: &Path, offset: u64, len: usize, scale: Scale) -> Duration {
        let (file, last) = &self.head;
        // The read of a header ends somewhere in the first cell.
        let follows_header = last.start == 0 && offset <= last.end && is_cells(offset, len);
        let is_sequential = file == path && (last.end == offset || follows_header);
        self.head = (path.to_owned(), offset..offset + len as u64);
        let bytes = len as f64 * if is_cells(offset, len) { scale.bytes } else { 1.0 };
        // One seek is enough to reach a piece at which the transfer begins.
        let range = offset + u64::from(!is_sequential)..offset + len as u64;
        let seeks = self.blocks.breaks(path, range).count() + usize::from(!is_sequential);
        TRANSFER_PER_MIB.mul_f64(bytes / MIB as f64) + SEEK.mul_f64(seeks as f64)
    }
}

fn is_cells(offset: u64, len: usize) -> bool {
    offset > 0 && len >= CELL_BYTES_MIN
}

fn is_of_shards(path: &Path) -> bool {
    path.iter().any(|part| part == "shards")
}

impl Disk for Hardware {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        let (file, is_shard) = (self.disk.open(path, mode)?, is_of_shards(path));
        let is_new = matches!(mode, OpenMode::CreateNew | OpenMode::Truncate);
        if is_shard {
            self.queue(path, |spindle, _| {
                spindle.counts.opens += 1;
                spindle.has_new_names |= is_new;
                let cost = spindle.look_up(path);
                if is_new { Duration::ZERO } else { cost }
            });
        }
        Ok(Arc::new(ChargedFile { hardware: self.clone(), file, path: path.to_owned(), is_shard }))
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<DirEntry>> {
        let names = self.disk.list(dir)?;
        if is_of_shards(dir) {
            self.queue(dir, |_, scale| SEEK.mul_f64(names.len() as f64 * scale.entries / NAMES_PER_BLOCK));
        }
        Ok(names)
    }

    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        self.disk.create_dir_all(dir)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.queue(to, |spindle, _| {
            spindle.has_new_names = true;
            spindle.blocks.rename(from, to);
            Duration::ZERO
        });
        self.disk.rename(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.disk.remove_file(path)?;
        self.queue(path, |spindle, _| {
            spindle.has_new_names = true;
            spindle.blocks.remove(path);
            spindle.look_up(path)
        });
        Ok(())
    }

    fn remove_dir_all(&self, dir: &Path) -> io::Result<()> {
        self.disk.remove_dir_all(dir)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.queue(dir, |spindle, scale| {
            spindle.counts.directory_syncs += u64::from(is_of_shards(dir));
            if std::mem::take(&mut spindle.has_new_names) || scale.charges_every_sync {
                SYNC
            } else {
                Duration::ZERO
            }
        });
        self.disk.sync_dir(dir)
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        self.disk.exists(path)
    }

    fn space(&self, path: &Path) -> io::Result<Space> {
        self.disk.space(path)
    }

    fn boot_id(&self) -> io::Result<String> {
        self.disk.boot_id()
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn Send + Sync>> {
        self.disk.lock(path)
    }
}

struct ChargedFile {
    hardware: Hardware,
    file: Arc<dyn File>,
    path: PathBuf,
    is_shard: bool,
}

impl ChargedFile {
    fn allocate(&self, len: u64) {
        self.hardware.queue(&self.path, |spindle, _| {
            spindle.counts.breaks += u64::from(spindle.blocks.allocate(&self.path, len));
            Duration::ZERO
        });
    }
}

impl File for ChargedFile {
    fn read_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<usize> {
        let len = self.file.read_at(bytes, offset)?;
        if self.is_shard {
            self.hardware.queue(&self.path, |spindle, scale| {
                spindle.counts.reads += 1;
                spindle.transfer(&self.path, offset, len, scale)
            });
        }
        Ok(len)
    }

    fn try_read_direct(&self, bytes: &mut [u8], offset: u64) -> io::Result<bool> {
        if !bytes.len().is_multiple_of(DIRECT_IO_ALIGN) || !offset.is_multiple_of(DIRECT_IO_ALIGN as u64) {
            return Ok(false);
        }
        read_exact_at(self, bytes, offset).map(|()| true)
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        // The header and the trailer reach the disk with the sync.
        if self.is_shard && is_cells(offset, bytes.len()) {
            self.hardware
                .queue(&self.path, |spindle, scale| spindle.transfer(&self.path, offset, bytes.len(), scale));
        }
        if self.is_shard && self.hardware.state().scale.discards_shards {
            return Ok(());
        }
        self.file.write_at(bytes, offset)
    }

    fn write_uncached_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.allocate(offset + bytes.len() as u64);
        self.write_at(bytes, offset)
    }

    fn preallocate(&self, len: u64) -> bool {
        let is_supported = self.hardware.state().scale.preallocates;
        if is_supported {
            self.allocate(len);
        }
        is_supported
    }

    fn sync(&self) -> io::Result<()> {
        self.hardware.queue(&self.path, |spindle, _| {
            spindle.counts.file_syncs += u64::from(self.is_shard);
            spindle.has_new_names = false;
            SYNC
        });
        self.file.sync()
    }

    fn len(&self) -> io::Result<u64> {
        self.file.len()
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.file.set_len(len)
    }
}

//! The segments of a drive: appends small shards with shared syncs, finds them, and removes them.
//!
//! A slot and its pages are used only once, so a removed record leaves a hole and nothing is ever moved.

use std::collections::VecDeque;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use mucura_runtime::{Disk, File, OpenMode};
use mucura_types::{PlantedBug, is_planted};

use crate::bad_sectors::is_media_error;
use crate::identity::segments_dir;
use crate::segment::{ENTRY_BYTES, FIRST_PAGE, PAGE_BYTES, Record, RecordFile, SLOTS, TABLE_BYTES, Table};
use crate::shard::ShardName;
use crate::shared_syncs::SharedSync;

/// The most segments with removals that are not synced. Closing the drive must sync them all.
const UNSYNCED_MAX: usize = 64;

pub(crate) struct Segments {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    /// Held while a record or an entry of the active segment is written, and during the first sync of an atomic record.
    tail: Mutex<Tail>,
    /// The segments from which records were removed since their last sync, oldest first.
    unsynced: Mutex<VecDeque<u32>>,
}

/// Where the next record goes.
struct Tail {
    /// Never a segment of an earlier run, whose last writes may be lost or incomplete.
    active: Option<Arc<ActiveSegment>>,
    next_segment: u64,
    slot: u16,
    page: u16,
}

struct ActiveSegment {
    number: u32,
    file: Arc<dyn File>,
    syncs: SharedSync,
    /// A failed sync may have dropped the writes of all who wait, and the next sync would not report that.
    failure: OnceLock<io::ErrorKind>,
}

impl Segments {
    pub(crate) fn open(disk: Arc<dyn Disk>, drive: &Path) -> io::Result<Self> {
        let tail = Tail { active: None, next_segment: 0, slot: 0, page: FIRST_PAGE };
        let segments = Self { disk, dir: segments_dir(drive), tail: tail.into(), unsynced: Mutex::default() };
        segments.tail().next_segment = segments.numbers()?.last().map_or(1, |last| u64::from(*last) + 1);
        Ok(segments)
    }

    fn tail(&self) -> MutexGuard<'_, Tail> {
        self.tail.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn path(&self, number: u32) -> PathBuf {
        self.dir.join(file_name(number))
    }

    /// The numbers of all segments, oldest first.
    pub(crate) fn numbers(&self) -> io::Result<Vec<u32>> {
        if !self.disk.exists(&self.dir)? {
            return Ok(Vec::new());
        }
        let number =
            |name: &str| u32::from_str_radix(name, 16).ok().filter(|number| file_name(*number) == name);
        Ok(self
            .disk
            .list(&self.dir)?
            .iter()
            .filter(|file| !file.is_dir)
            .filter_map(|file| number(&file.name))
            .collect())
    }

    /// Lists the shards of a segment, and deletes the segment if it is empty. Shards whose entries cannot be read are
    /// left out, so that the repair rebuilds them.
    pub(crate) fn list(&self, number: u32) -> io::Result<Vec<(ShardName, Record)>> {
        let path = self.path(number);
        let read = || Table::read(&*self.disk.open(&path, OpenMode::Read)?, number);
        let table = match read() {
            Ok(table) => table,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            Err(error) if is_media_error(&error) => {
                tracing::warn!(path = %path.display(), %error, "segment is unreadable; its shards will be repaired");
                return Ok(Vec::new());
            }
            Err(error) => return Err(error),
        };
        let shards: Vec<_> = table.used_slots().filter_map(|slot| table.get(slot)).collect();
        let corrupt = table.used_slots().count() - shards.len();
        if corrupt > 0 {
            tracing::warn!(path = %path.display(), corrupt, "segment has corrupt entries; their shards will be repaired, but this file will not be deleted automatically");
        } else if shards.is_empty() {
            // A writer may have created it just now.
            let mut tail = self.tail();
            if read().is_ok_and(|table| table.used_slots().next().is_none()) {
                tail.active.take_if(|active| active.number == number);
                self.delete(number)?;
            }
        }
        Ok(shards)
    }

    /// Whether the table of its segment still lists a record, so that a listing of the drive would find it.
    pub(crate) fn is_listed(&self, shard: ShardName, record: Record) -> io::Result<bool> {
        let file = self.disk.open(&self.path(record.segment), OpenMode::Read)?;
        Ok(Table::read(&*file, record.segment)?.get(record.slot) == Some((shard, record)))
    }

    pub(crate) fn open_record(&self, record: Record) -> io::Result<Arc<dyn File>> {
        Ok(Arc::new(RecordFile {
            segment: self.disk.open(&self.path(record.segment), OpenMode::Read)?,
            record,
        }))
    }

    /// Stores `bytes` as the record of `shard`. Once this returns, the record survives a power cut. With
    /// `is_atomic`, a power cut never leaves the entry without the whole record.
    pub(crate) fn append(&self, shard: ShardName, mut bytes: Vec<u8>, is_atomic: bool) -> io::Result<Record> {
        let len = u32::try_from(bytes.len()).map_err(io::Error::other)?;
        let pages = u16::try_from(len.div_ceil(PAGE_BYTES)).map_err(io::Error::other)?;
        bytes.resize(bytes.len().next_multiple_of(PAGE_BYTES as usize), 0);
        let mut tail = self.tail();
        let active = self.active(&mut tail)?;
        let record = Record { segment: active.number, slot: tail.slot, page: tail.page, len };
        (tail.slot, tail.page) = (tail.slot + 1, tail.page + pages);
        let written = active
            .file
            .write_at(&bytes, record.offset())
            .and_then(|()| if is_atomic { active.sync() } else { Ok(()) })
            .and_then(|()| active.file.write_at(&record.encode_entry(shard), record.entry_offset()));
        drop(tail);
        written.and_then(|()| active.sync()).map(|()| record).inspect_err(|_| {
            // A failed drive removes the record when it is opened again. After any other error, such as a full disk,
            // the next listing finds the record, and it is handled like one that a power cut has left.
            if let Err(error) = self.remove(shard, record) {
                tracing::debug!(%shard, %error, "the record of a failed write could not be removed");
            }
        })
    }

    /// Returns the active segment, or begins a new one if that cannot take another record.
    fn active(&self, tail: &mut Tail) -> io::Result<Arc<ActiveSegment>> {
        // Writes to an open file still succeed after it was deleted, or its file system was detached.
        if let Some(active) = &tail.active
            && tail.slot < SLOTS
            && active.failure.get().is_none()
            && self.disk.exists(&self.path(active.number))?
        {
            return Ok(active.clone());
        }
        tail.active = None;
        let number =
            u32::try_from(tail.next_segment).map_err(|_| io::Error::other("no segment number is left"))?;
        tail.next_segment += 1;
        let file = self.disk.open(&self.path(number), OpenMode::CreateNew)?;
        // The zeros make the table contiguous on the disk.
        if let Err(error) =
            file.write_at(&vec![0; TABLE_BYTES], 0).and_then(|()| self.disk.sync_dir(&self.dir))
        {
            drop(self.delete(number));
            return Err(error);
        }
        (tail.slot, tail.page) = (0, FIRST_PAGE);
        let active = ActiveSegment { number, file, syncs: SharedSync::default(), failure: OnceLock::new() };
        Ok(tail.active.insert(Arc::new(active)).clone())
    }

    /// Removes a record and frees its space. After a power cut it may be back, whole or in part.
    pub(crate) fn remove(&self, shard: ShardName, record: Record) -> io::Result<()> {
        // Only the active segment can get an entry while its table is read.
        let mut tail = Some(self.tail())
            .filter(|tail| tail.active.as_ref().is_some_and(|active| active.number == record.segment));
        let file = self.disk.open(&self.path(record.segment), OpenMode::ReadWrite)?;
        if Table::read(&*file, record.segment)?.get(record.slot).is_some_and(|found| found != (shard, record))
        {
            // The file was replaced by another one.
            return Err(io::ErrorKind::NotFound.into());
        }
        file.write_at(&[0; ENTRY_BYTES], record.entry_offset())?;
        // Read again, because another task may have removed the last other record meanwhile.
        if Table::read(&*file, record.segment)?.used_slots().next().is_none() {
            if let Some(tail) = &mut tail {
                tail.active = None;
            }
            return self.delete(record.segment);
        }
        drop(tail);
        if let Err(error) = file.punch_hole(record.offset(), record.padded_len()) {
            tracing::debug!(%shard, %error, "the space of a packed shard stays in use until its segment is empty");
        }
        self.note_removal(record.segment)
    }

    fn delete(&self, number: u32) -> io::Result<()> {
        ignore_missing(self.disk.remove_file(&self.path(number)))
    }

    fn note_removal(&self, number: u32) -> io::Result<()> {
        let mut unsynced = self.unsynced.lock().unwrap_or_else(PoisonError::into_inner);
        if !unsynced.contains(&number) {
            unsynced.push_back(number);
        }
        let oldest = if unsynced.len() > UNSYNCED_MAX { unsynced.pop_front() } else { None };
        drop(unsynced);
        oldest.map_or(Ok(()), |oldest| self.sync(oldest))
    }

    /// Makes all removals so far survive a power cut.
    pub(crate) fn sync_removals(&self) -> io::Result<()> {
        let unsynced = std::mem::take(&mut *self.unsynced.lock().unwrap_or_else(PoisonError::into_inner));
        unsynced.into_iter().try_for_each(|number| self.sync(number))?;
        ignore_missing(self.disk.sync_dir(&self.dir))
    }

    fn sync(&self, number: u32) -> io::Result<()> {
        ignore_missing(self.disk.open(&self.path(number), OpenMode::Read).and_then(|file| file.sync()))
    }
}

impl ActiveSegment {
    fn sync(&self) -> io::Result<()> {
        if is_planted(PlantedBug::ShardAckBeforeSync) {
            return Ok(());
        }
        self.syncs.run(|| match self.failure.get() {
            Some(kind) => Err(io::Error::new(*kind, "an earlier sync of the segment has failed")),
            None => self.file.sync().inspect_err(|error| {
                self.failure.get_or_init(|| error.kind());
            }),
        })
    }
}

/// The names sort as the numbers do.
fn file_name(number: u32) -> String {
    format!("{number:08x}")
}

pub(crate) fn ignore_missing(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        other => other,
    }
}

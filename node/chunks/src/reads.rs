//! Finding, reading, listing and removing the shards of an open drive.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;

use crate::buffers::Buffer;
use crate::error::ChunkError;
use crate::inventory::Entry;
use crate::open_shards::OpenShard;
use crate::reports::{Report, ReportKind};
use crate::segment::Record;
use crate::shard::ShardName;
use crate::shard_reader::{ReadFault, ShardReader};
use crate::volume::Volume;

/// One page of a listing of a drive's shards, in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShardPage {
    /// Each of these is a whole shard on stable storage.
    pub shards: Vec<ShardName>,
    /// The name after which the next page begins; `None` on the last page.
    pub next: Option<ShardName>,
}

/// Operations on existing shards.
impl Volume {
    /// Reads `range` of a shard into `memory` and checks every byte.
    pub(crate) fn read(
        &self,
        shard: ShardName,
        range: Range<u64>,
        mut memory: Buffer,
    ) -> Result<Bytes, ChunkError> {
        self.ready()?;
        let entry = self.entry(shard)?.ok_or(ChunkError::NotFound { shard })?;
        let cached = self.open_shards().get(shard, entry.stamp);
        let open = match cached {
            Some(open) => open,
            None if range.start == 0 && entry.verified && entry.record.is_none() => {
                let (disk, path) = (&*self.disk, self.path(shard));
                let opened = self.read_with_retry(shard, || {
                    ShardReader::open_and_read(disk, &path, shard, range.end, &mut memory)
                });
                let (reader, is_read) = opened.map_err(|fault| self.drop_unreadable(shard, entry, fault))?;
                let open = OpenShard { shard, stamp: entry.stamp, reader: Arc::new(reader) };
                self.open_shards().put(open.clone());
                if is_read {
                    return Ok(memory.freeze().slice(..usize::try_from(range.end).unwrap_or(0)));
                }
                open
            }
            None => self.open_shard(shard)?,
        };
        if range.end > open.reader.shard_len() {
            return Err(ChunkError::invalid("the range is past the end of the shard"));
        }
        let at = self.read_checked(&open, &range, &mut memory)?;
        Ok(memory.freeze().slice(at))
    }

    /// Reads and checks `range` of an open shard. Returns where in `memory` the
    /// bytes of `range` are.
    pub(crate) fn read_checked(
        &self,
        open: &OpenShard,
        range: &Range<u64>,
        memory: &mut [u8],
    ) -> Result<Range<usize>, ChunkError> {
        self.read_with_retry(open.shard, || open.reader.read(range, memory)).map_err(|fault| match fault {
            ReadFault::Corrupt(what) => self.quarantine(open.shard, open.stamp, what),
            ReadFault::Missing => ChunkError::NotFound { shard: open.shard },
            ReadFault::Disk(error) => self.disk_error("read shard", error),
        })
    }

    pub(crate) fn entry(&self, shard: ShardName) -> Result<Option<Entry>, ChunkError> {
        self.with_inventory(|inventory| inventory.get(shard))
    }

    /// Opens a shard, or takes it from the cache. Its file is known to be a
    /// whole shard on stable storage after this.
    pub(crate) fn open_shard(&self, shard: ShardName) -> Result<OpenShard, ChunkError> {
        let entry = self.entry(shard)?.ok_or(ChunkError::NotFound { shard })?;
        if let Some(open) = self.open_shards().get(shard, entry.stamp) {
            return Ok(open);
        }
        let open = self.open_uncached(shard, entry)?;
        self.open_shards().put(open.clone());
        Ok(open)
    }

    /// Opens a shard as [`Volume::open_shard`] does, but always reads the
    /// file's header and trailer again, and the table entry of a packed shard.
    pub(crate) fn reopen_shard(&self, shard: ShardName) -> Result<OpenShard, ChunkError> {
        let entry = self.entry(shard)?.ok_or(ChunkError::NotFound { shard })?;
        let open = self.open_uncached(shard, entry)?;
        if let Some(record) = entry.record {
            let check = || match self.segments.is_listed(shard, record)? {
                true => Ok(()),
                false => Err(ReadFault::Corrupt("its entry in the table of the segment is damaged")),
            };
            let entry = Entry { verified: true, ..entry };
            self.read_with_retry(shard, check).map_err(|fault| self.drop_unreadable(shard, entry, fault))?;
        }
        Ok(open)
    }

    fn open_uncached(&self, shard: ShardName, entry: Entry) -> Result<OpenShard, ChunkError> {
        let reader = self.open_file(shard, entry.record, entry.verified);
        let reader = reader.map_err(|fault| self.drop_unreadable(shard, entry, fault))?;
        if !entry.verified {
            self.with_inventory(|inventory| inventory.set_verified(shard, entry.stamp))?;
        }
        Ok(OpenShard { shard, stamp: entry.stamp, reader: Arc::new(reader) })
    }

    /// Opens the file or the record of a shard. If it was not yet `verified` to be a whole shard on stable storage, this
    /// checks and syncs it.
    pub(crate) fn open_file(
        &self,
        shard: ShardName,
        record: Option<Record>,
        verified: bool,
    ) -> Result<ShardReader, ReadFault> {
        let reader = self.read_with_retry(shard, || match record {
            Some(record) => ShardReader::of_file(self.segments.open_record(record)?, shard),
            None => ShardReader::open(&*self.disk, &self.path(shard), shard),
        })?;
        if !verified {
            self.read_with_retry(shard, || reader.check_found_cells())?;
            if self.unsynced_start {
                reader.sync()?;
                // The name of a segment is synced before it gets its first record.
                if record.is_none() {
                    self.sync_found_dir(self.leaf(shard))?;
                }
            }
        }
        Ok(reader)
    }

    /// Whether the drive holds the whole shard.
    pub(crate) fn contains(&self, shard: ShardName) -> Result<bool, ChunkError> {
        self.ready()?;
        match self.entry(shard)? {
            None => Ok(false),
            Some(Entry { verified: true, .. }) => Ok(true),
            Some(_) => match self.open_shard(shard) {
                Ok(_) => Ok(true),
                Err(ChunkError::NotFound { .. }) => Ok(false),
                Err(error) => Err(error),
            },
        }
    }

    /// As [`Volume::contains`], for a shard that the metadata places on this drive. It was synced before the metadata
    /// said so, and a rebuilt one gets its name only when it is whole. So its file need not be opened.
    pub(crate) fn contains_committed(&self, shard: ShardName) -> Result<bool, ChunkError> {
        self.ready()?;
        match self.entry(shard)? {
            Some(Entry { verified: false, stamp, record }) if self.trusts_names() => {
                if self.unsynced_start && record.is_none() {
                    self.sync_found_dir(self.leaf(shard))
                        .map_err(|error| self.disk_error("sync shard", error))?;
                }
                self.with_inventory(|inventory| inventory.set_verified(shard, stamp)).map(|()| true)
            }
            Some(Entry { verified: true, .. }) => Ok(true),
            Some(_) => self.contains(shard),
            None => Ok(false),
        }
    }

    /// As [`Volume::contains_committed`], but also notices a file that has vanished since the drive was opened.
    pub(crate) fn contains_file(&self, shard: ShardName) -> Result<bool, ChunkError> {
        if !self.contains_committed(shard)? {
            return Ok(false);
        }
        let Some(entry) = self.entry(shard)? else { return Ok(false) };
        let path = entry.record.map_or_else(|| self.path(shard), |record| self.segments.path(record.segment));
        if !matches!(self.disk.exists(&path), Ok(false)) {
            return Ok(true);
        }
        match self.drop_unreadable(shard, entry, ReadFault::Missing) {
            ChunkError::NotFound { .. } => Ok(false),
            error => Err(error),
        }
    }

    /// Lists the whole shards among the next `limit` names after `after`.
    pub(crate) fn page(&self, after: Option<ShardName>, limit: usize) -> Result<ShardPage, ChunkError> {
        self.ready()?;
        let names = self.with_inventory(|inventory| inventory.page(after, limit))?;
        let next = names.last().map(|(shard, _)| *shard).filter(|_| names.len() == limit);
        let mut shards = Vec::with_capacity(names.len());
        for (shard, entry) in names {
            if entry.verified || self.contains(shard)? {
                shards.push(shard);
            }
        }
        Ok(ShardPage { shards, next })
    }

    /// Removes a shard. Its file may be back after a power cut.
    pub(crate) fn remove(&self, shard: ShardName) -> Result<(), ChunkError> {
        self.ready()?;
        self.sweep();
        let _claim = self.claim(shard)?;
        let known = self.with_inventory(|inventory| inventory.remove(shard))?;
        self.open_shards().remove(shard);
        let entry = known.ok_or(ChunkError::NotFound { shard })?;
        match self.unlink(shard, entry.record) {
            Ok(()) => Ok(()),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
                self.check_present()?;
                Err(ChunkError::NotFound { shard })
            }
            Err(error) => Err(self.disk_error("remove shard", error)),
        }
    }

    /// Handles a file in the inventory that could not be opened as a shard:
    /// removes it from the inventory, reports it, and returns the error for the
    /// caller.
    fn drop_unreadable(&self, shard: ShardName, entry: Entry, fault: ReadFault) -> ChunkError {
        let kind = match fault {
            ReadFault::Disk(error) => return self.disk_error("open shard", error),
            ReadFault::Corrupt(what) if entry.verified => return self.quarantine(shard, entry.stamp, what),
            ReadFault::Corrupt(_) => ReportKind::Torn,
            ReadFault::Missing => ReportKind::Missing,
        };
        if let Err(error) = self.check_present() {
            return error;
        }
        // If another task has claimed the name, it is removing the shard
        // already.
        if let Ok(_claim) = self.claim(shard) {
            let removed = self.with_inventory(|inventory| {
                Ok(inventory.get(shard)? == Some(entry) && inventory.remove(shard)?.is_some())
            });
            match removed {
                Err(error) => return error,
                Ok(false) => {}
                Ok(true) => {
                    self.discard(shard, entry.record);
                    tracing::warn!(drive = %self.identity.drive, %shard, ?kind, "shard file missing or incomplete");
                    self.reports().push(Report { shard, kind });
                }
            }
        }
        ChunkError::NotFound { shard }
    }
}

//! Takes corrupt shards out of service, and keeps some of them, because a repair may need their intact blocks.

use std::io;
use std::sync::PoisonError;

use bytes::Bytes;
use mucura_runtime::{OpenMode, read_exact_at};
use mucura_types::HASH_GROUP_BYTES;

use crate::error::ChunkError;
use crate::identity::quarantine_dir;
use crate::inventory::Entry;
use crate::reports::{Report, ReportKind};
use crate::segment::Record;
use crate::segments::ignore_missing;
use crate::shard::{ShardHeader, ShardName};
use crate::shard_reader::ShardReader;
use crate::volume::Volume;

/// How many damaged shards stay in quarantine. When it is full of shards that are not repaired yet, further ones are deleted.
const QUARANTINE_MAX: usize = 256;

impl Volume {
    /// Moves a damaged shard into quarantine and reports it. Does nothing if the shard with this `stamp` was removed or
    /// replaced meanwhile.
    pub(crate) fn quarantine(&self, shard: ShardName, stamp: u32, what: &'static str) -> ChunkError {
        let corrupt = ChunkError::Corrupt { shard, what };
        let current = || Ok(self.entry(shard)?.filter(|entry| entry.stamp == stamp));
        // The removal of a packed shard erases its bytes, also for a reader that has it open.
        match current() {
            Ok(Some(_)) => {}
            Ok(None) => return ChunkError::NotFound { shard },
            Err(error) => return error,
        }
        // Another task has claimed the name: it is removing the shard, or found
        // the same damage. Otherwise a later read finds it again.
        let Ok(_claim) = self.claim(shard) else { return corrupt };
        let removed = current().and_then(|entry| match entry {
            Some(_) => self.with_inventory(|inventory| inventory.remove(shard)),
            None => Ok(None),
        });
        let record = match removed {
            Ok(Some(Entry { record, .. })) => record,
            Ok(None) => return corrupt,
            Err(error) => return error,
        };
        self.open_shards().remove(shard);
        tracing::warn!(drive = %self.identity.drive, %shard, what, "corrupt shard moved to quarantine; it will be repaired");
        self.reports().push(Report { shard, kind: ReportKind::Corrupt });
        // A damaged shard that came back after a power cut would be trusted by its name.
        match self.move_to_quarantine(shard, record).and_then(|()| self.sync_quarantined(shard, record)) {
            Ok(()) => corrupt,
            Err(error) => self.disk_error("move shard into quarantine", error),
        }
    }

    fn move_to_quarantine(&self, shard: ShardName, record: Option<Record>) -> io::Result<()> {
        if self.is_read_only {
            return Ok(());
        }
        let mut count = self.quarantined.lock().unwrap_or_else(PoisonError::into_inner);
        if *count >= QUARANTINE_MAX {
            *count = self.evict_repaired()?;
        }
        match record {
            _ if *count >= QUARANTINE_MAX => ignore_missing(self.unlink(shard, record)),
            Some(record) => {
                // The copy fails for an unreadable sector, and on a full disk.
                *count += usize::from(self.copy_to_quarantine(shard, record).is_ok());
                ignore_missing(self.unlink(shard, Some(record)))
            }
            None => {
                self.note_removal(shard);
                self.disk.rename(&self.path(shard), &quarantine_dir(&self.dir).join(shard.to_string()))?;
                *count += 1;
                Ok(())
            }
        }
    }

    /// Deletes the files of the shards that the drive has again, and returns the number of the others.
    fn evict_repaired(&self) -> io::Result<usize> {
        let (dir, mut left) = (quarantine_dir(&self.dir), 0);
        for file in self.disk.list(&dir)? {
            match file.name.parse().is_ok_and(|shard| matches!(self.entry(shard), Ok(Some(_)))) {
                true => ignore_missing(self.disk.remove_file(&dir.join(file.name)))?,
                false => left += 1,
            }
        }
        Ok(left)
    }

    /// A group past the end of the shard is empty, so that the header can be read alone.
    pub(crate) fn salvage(&self, shard: ShardName, group: u32) -> Result<(ShardHeader, Bytes), ChunkError> {
        self.ready()?;
        let reader = match self.entry(shard)? {
            Some(entry) => self.open_file(shard, entry.record, true),
            None if self.is_read_only => self.open_file(shard, None, true),
            None => ShardReader::open(&*self.disk, &quarantine_dir(&self.dir).join(shard.to_string()), shard),
        };
        let read = reader.and_then(|reader| {
            let (start, mut memory) = (u64::from(group) * HASH_GROUP_BYTES as u64, vec![0; HASH_GROUP_BYTES]);
            let range = start..reader.shard_len().min(start + HASH_GROUP_BYTES as u64);
            let at = if range.is_empty() { 0..0 } else { reader.read(&range, &mut memory)? };
            Ok((reader.header().clone(), Bytes::from(memory).slice(at)))
        });
        read.map_err(|_| ChunkError::NotFound { shard })
    }

    fn sync_quarantined(&self, shard: ShardName, record: Option<Record>) -> io::Result<()> {
        ignore_missing(self.disk.sync_dir(&quarantine_dir(&self.dir)))?;
        match record {
            Some(_) => self.segments.sync_removals(),
            None => self.dir_syncs.sync(&*self.disk, &self.leaf(shard)),
        }
    }

    fn copy_to_quarantine(&self, shard: ShardName, record: Record) -> io::Result<()> {
        let mut bytes = vec![0; record.len as usize];
        read_exact_at(&*self.segments.open_record(record)?, &mut bytes, 0)?;
        let path = quarantine_dir(&self.dir).join(shard.to_string());
        let file = self.disk.open(&path, OpenMode::Truncate)?;
        file.write_at(&bytes, 0).and_then(|()| file.sync())
    }

    /// The number of shards in quarantine.
    pub(crate) fn quarantined(&self) -> usize {
        *self.quarantined.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

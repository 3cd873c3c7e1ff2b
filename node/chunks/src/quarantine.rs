//! Takes corrupt shards out of service, and keeps some of them for people to examine.

use std::io;
use std::sync::PoisonError;

use mucura_runtime::{OpenMode, read_exact_at};

use crate::error::ChunkError;
use crate::identity::quarantine_dir;
use crate::inventory::Entry;
use crate::reports::{Report, ReportKind};
use crate::segment::Record;
use crate::segments::ignore_missing;
use crate::shard::ShardName;
use crate::volume::Volume;

/// How many damaged shards stay in quarantine. When it is full, damaged shards are deleted instead.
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
        let mut count = self.quarantined.lock().unwrap_or_else(PoisonError::into_inner);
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

    fn sync_quarantined(&self, shard: ShardName, record: Option<Record>) -> io::Result<()> {
        match record {
            Some(_) => self.segments.sync_removals(),
            None => self.dir_syncs.sync(&*self.disk, &self.leaf(shard)),
        }
    }

    fn copy_to_quarantine(&self, shard: ShardName, record: Record) -> io::Result<()> {
        let mut bytes = vec![0; record.len as usize];
        read_exact_at(&*self.segments.open_record(record)?, &mut bytes, 0)?;
        let path = quarantine_dir(&self.dir).join(shard.to_string());
        self.disk.open(&path, OpenMode::Truncate)?.write_at(&bytes, 0)
    }

    /// The number of shards in quarantine.
    pub(crate) fn quarantined(&self) -> usize {
        *self.quarantined.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

//! Tells an unreadable sector, which costs one shard, from a failed drive.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use mucura_runtime::OpenMode;
use tokio::time::Instant;

use crate::shard::ShardName;
use crate::shard_reader::ReadFault;
use crate::volume::{LOCK_FILE, Volume};

/// A drive fails if more shards than this turn out to be unreadable within [`WINDOW`].
const UNREADABLE_SHARDS_MAX: usize = 8;
const WINDOW: Duration = Duration::from_secs(60);
/// What Linux returns for a bad sector or a wrong checksum of the file system: EIO, ENODATA, EBADMSG, EILSEQ, EUCLEAN.
const MEDIA_ERRORS: [i32; 5] = [5, 61, 74, 84, 117];

/// The shards of a drive that were recently found to be unreadable.
#[derive(Default)]
pub(crate) struct BadSectors(Mutex<BTreeMap<ShardName, Instant>>);

impl BadSectors {
    /// Returns false if the drive has too many of them.
    fn record(&self, shard: ShardName) -> bool {
        let mut recent = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        recent.retain(|_, found| found.elapsed() < WINDOW);
        recent.insert(shard, Instant::now());
        recent.len() <= UNREADABLE_SHARDS_MAX
    }
}

impl Volume {
    /// Runs `read`, and turns an I/O error into a corrupt shard if the rest of the drive works.
    ///
    /// The read must fail twice, with a successful write in between. A controller or a cable that fails for a moment
    /// affects several drives at once, and must not send good shards into quarantine.
    pub(crate) fn read_with_retry<T>(
        &self,
        shard: ShardName,
        mut read: impl FnMut() -> Result<T, ReadFault>,
    ) -> Result<T, ReadFault> {
        match read() {
            Err(ReadFault::Disk(error)) if is_media_error(&error) && self.responds() => {}
            other => return other,
        }
        match read() {
            Err(ReadFault::Disk(error))
                if is_media_error(&error) && (self.is_read_only || self.bad_sectors.record(shard)) =>
            {
                Err(ReadFault::Corrupt("a sector is unreadable"))
            }
            other => other,
        }
    }

    /// The id file may come from the page cache, so only a synced write shows that the device works.
    fn responds(&self) -> bool {
        let write = || {
            let file = self.disk.open(&self.dir.join(LOCK_FILE), OpenMode::ReadWrite)?;
            file.write_at(b"\n", 0)?;
            file.sync()
        };
        self.check_present().is_ok()
            && (self.is_read_only
                || write().err().is_none_or(|error| error.kind() == io::ErrorKind::StorageFull))
    }
}

pub(crate) fn is_media_error(error: &io::Error) -> bool {
    error.raw_os_error().is_some_and(|code| MEDIA_ERRORS.contains(&code))
}

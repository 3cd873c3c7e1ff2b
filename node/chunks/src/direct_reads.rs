//! Decides which reads of a shard bypass the page cache.
//!
//! Most large files are read far too seldom to stay in the cache, and filling it costs more CPU time than verifying the
//! bytes. A file that many clients read at once is the exception: its drives would become the bottleneck.

use std::io;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use mucura_runtime::File;
use mucura_types::CELL_BYTES;

/// A shard is popular once more direct reads than this wait for its drive. One download causes two.
const CONCURRENT_MAX: usize = 4;

/// The direct reads of one open shard.
#[derive(Default)]
pub(crate) struct DirectReads {
    in_progress: AtomicUsize,
    /// A popular shard uses the page cache for as long as it stays open.
    is_popular: AtomicBool,
}

impl DirectReads {
    /// Fills `memory` from the device, or returns `false` if the caller should read through the page cache.
    pub(crate) fn try_read(&self, file: &dyn File, memory: &mut [u8], offset: u64) -> io::Result<bool> {
        if memory.len() < CELL_BYTES || self.is_popular.load(Ordering::Relaxed) {
            return Ok(false);
        }
        let read = if self.in_progress.fetch_add(1, Ordering::Relaxed) < CONCURRENT_MAX {
            file.try_read_direct(memory, offset)
        } else {
            self.is_popular.store(true, Ordering::Relaxed);
            Ok(false)
        };
        self.in_progress.fetch_sub(1, Ordering::Relaxed);
        read
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A file whose direct read ends only after `others` further reads have begun and ended.
    struct SlowFile<'a> {
        reads: &'a DirectReads,
        others: usize,
    }

    impl File for SlowFile<'_> {
        fn try_read_direct(&self, bytes: &mut [u8], offset: u64) -> io::Result<bool> {
            if let Some(others) = self.others.checked_sub(1) {
                self.reads.try_read(&SlowFile { reads: self.reads, others }, bytes, offset)?;
            }
            Ok(true)
        }
        fn read_at(&self, _: &mut [u8], _: u64) -> io::Result<usize> {
            unreachable!()
        }
        fn write_at(&self, _: &[u8], _: u64) -> io::Result<()> {
            unreachable!()
        }
        fn sync(&self) -> io::Result<()> {
            unreachable!()
        }
        fn len(&self) -> io::Result<u64> {
            unreachable!()
        }
        fn set_len(&self, _: u64) -> io::Result<()> {
            unreachable!()
        }
    }

    #[test]
    fn whole_cells_bypass_the_cache_until_too_many_reads_wait_for_the_shard() {
        let reads = DirectReads::default();
        let is_direct =
            |len, others| reads.try_read(&SlowFile { reads: &reads, others }, &mut vec![0; len], 0).unwrap();
        assert!(!is_direct(CELL_BYTES / 2, 0));
        for _ in 0..3 {
            assert!(is_direct(CELL_BYTES, CONCURRENT_MAX - 1));
        }
        assert!(is_direct(CELL_BYTES, CONCURRENT_MAX));
        assert!(!is_direct(CELL_BYTES, 0));
    }
}

//! Hashes of a growing file in pieces of a fixed size, so that a read can be verified without knowing where frames begin.

use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use mucura_runtime::{Disk, OpenMode, read_exact_at};
use mucura_types::MIB;

use crate::error::SnapshotError;

const PIECE_BYTES: u64 = 4 * MIB as u64;

/// What a writer has written to its file. Clones share it. It takes 8 KiB of memory for each GiB.
#[derive(Clone, Default)]
pub struct PieceHashes(Arc<Mutex<Hashes>>);

#[derive(Default)]
struct Hashes {
    full: Vec<blake3::Hash>,
    open: blake3::Hasher,
    /// The length of the file when it was last complete, and the hash of its last piece at that time.
    complete: Option<(u64, blake3::Hash)>,
}

impl PieceHashes {
    fn lock(&self) -> MutexGuard<'_, Hashes> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn append(&self, mut bytes: &[u8]) {
        let Hashes { full, open, .. } = &mut *self.lock();
        while !bytes.is_empty() {
            let (now, rest) = bytes.split_at(bytes.len().min(index(PIECE_BYTES - open.count())));
            if open.update(now).count() == PIECE_BYTES {
                full.push(std::mem::take(open).finalize());
            }
            bytes = rest;
        }
    }

    pub(crate) fn mark_complete(&self, len: u64) {
        let mut hashes = self.lock();
        hashes.complete = Some((len, hashes.open.finalize()));
    }

    /// Returns the verified bytes from `offset` to the end of their piece, and the length of the complete file.
    pub fn read(&self, disk: &dyn Disk, path: &Path, offset: u64) -> Result<(Bytes, u64), SnapshotError> {
        let Some((len, last)) = self.lock().complete else { return Ok((Bytes::new(), 0)) };
        if offset >= len {
            return Ok((Bytes::new(), len));
        }
        let (number, start) = (offset / PIECE_BYTES, offset - offset % PIECE_BYTES);
        let expected = if number < len / PIECE_BYTES { self.lock().full[index(number)] } else { last };
        let mut piece = vec![0; index(PIECE_BYTES.min(len - start))];
        let file = disk.open(path, OpenMode::Read).map_err(SnapshotError::io("open", path))?;
        read_exact_at(&*file, &mut piece, start).map_err(SnapshotError::io("read", path))?;
        if blake3::hash(&piece) != expected {
            return Err(SnapshotError::damaged(path, start, "the next 4 MiB differ from what was written"));
        }
        Ok((Bytes::from(piece).slice(index(offset - start)..), len))
    }
}

fn index(number: u64) -> usize {
    usize::try_from(number).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use mucura_runtime::RealDisk;

    use super::*;

    #[test]
    fn reads_end_where_the_file_was_complete_and_notice_a_changed_byte() {
        let dir = tempfile::tempdir().unwrap();
        let (path, hashes) = (dir.path().join("copy"), PieceHashes::default());
        let file = RealDisk.open(&path, OpenMode::CreateNew).unwrap();
        let (bytes, len) = (b"0123456".repeat(index(PIECE_BYTES) / 3), PIECE_BYTES + 9);
        file.write_at(&bytes, 0).unwrap();
        hashes.append(&bytes[..index(len)]);
        hashes.mark_complete(len);
        hashes.append(&bytes[index(len)..]);
        for (offset, end) in [(5, PIECE_BYTES), (PIECE_BYTES + 2, len)] {
            let (read, complete) = hashes.read(&RealDisk, &path, offset).unwrap();
            assert!(read == bytes[index(offset)..index(end)] && complete == len);
            file.write_at(b"x", end - 1).unwrap();
            assert!(hashes.read(&RealDisk, &path, offset).is_err());
        }
        assert_eq!(hashes.read(&RealDisk, &path, u64::MAX).unwrap(), (Bytes::new(), len));
    }
}

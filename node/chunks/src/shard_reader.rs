//! Reads and checks the file of a shard.

use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use mucura_runtime::{Disk, File, OpenMode, read_exact_at};
use mucura_types::{HASH_GROUP_BYTES, PlantedBug, is_planted};

use crate::direct_reads::DirectReads;
use crate::hashing::hash_group;
use crate::shard::{HASH_BYTES, HEADER_BYTES_MAX, ShardHeader, ShardName};
use crate::shard_file::SINGLE_SYNC_BYTES_MAX;
use crate::trailer::FileLayout;

const GROUP: u64 = HASH_GROUP_BYTES as u64;
/// So many bytes are read at a time, and hashed while they are in the processor's cache.
const STEP_BYTES: usize = 4 * HASH_GROUP_BYTES;

/// An open shard file. Its header, hash table and trailer were checked when it
/// was opened; each read checks the cells against the table.
pub(crate) struct ShardReader {
    file: Arc<dyn File>,
    header: ShardHeader,
    layout: FileLayout,
    table: Vec<[u8; HASH_BYTES]>,
    direct: DirectReads,
}

/// Why a shard cannot be read.
#[derive(Debug)]
pub(crate) enum ReadFault {
    /// The file does not exist.
    Missing,
    /// The file is not the expected whole shard; the text says what is wrong.
    Corrupt(&'static str),
    Disk(io::Error),
}

impl From<io::Error> for ReadFault {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::NotFound => Self::Missing,
            io::ErrorKind::UnexpectedEof => Self::Corrupt("the file is truncated"),
            _ => Self::Disk(error),
        }
    }
}

impl ShardReader {
    /// Opens the file at `path`, whose header must name `shard`.
    pub(crate) fn open(disk: &dyn Disk, path: &Path, shard: ShardName) -> Result<Self, ReadFault> {
        Self::of_file(disk.open(path, OpenMode::Read)?, shard)
    }

    /// As [`ShardReader::open`], for a file that is open already.
    pub(crate) fn of_file(file: Arc<dyn File>, shard: ShardName) -> Result<Self, ReadFault> {
        let file_len = file.len()?;
        let mut head = vec![0; usize::try_from(file_len).unwrap_or(usize::MAX).min(HEADER_BYTES_MAX)];
        read_exact_at(&*file, &mut head, 0)?;
        let (header, header_len) = ShardHeader::decode(&head).map_err(ReadFault::Corrupt)?;
        if header.shard != shard {
            return Err(ReadFault::Corrupt("the file contains another shard"));
        }
        let layout = FileLayout { header_len, shard_len: header.layout.shard_len() };
        if layout.file_len() != file_len {
            return Err(ReadFault::Corrupt("the file has the wrong length for its shard"));
        }
        let mut header_hash = [0; HASH_BYTES];
        header_hash.copy_from_slice(&head[header_len - HASH_BYTES..header_len]);
        let mut tail = vec![0; layout.tail_len()];
        read_exact_at(&*file, &mut tail, layout.table_offset())?;
        let table = layout.decode_tail(&header_hash, &tail).map_err(ReadFault::Corrupt)?;
        Ok(Self { file, header, layout, table, direct: DirectReads::default() })
    }

    pub(crate) fn header(&self) -> &ShardHeader {
        &self.header
    }

    pub(crate) fn shard_len(&self) -> u64 {
        self.layout.shard_len
    }

    /// Makes the contents survive a power cut.
    pub(crate) fn sync(&self) -> io::Result<()> {
        self.file.sync()
    }

    /// Checks the cells of a short shard that was found after an unclean stop.
    /// The system may have written its trailer to the disk before its cells, so
    /// the trailer alone proves nothing. Longer shards were synced before their
    /// trailer was written.
    pub(crate) fn check_found_cells(&self) -> Result<(), ReadFault> {
        if self.layout.shard_len > SINGLE_SYNC_BYTES_MAX {
            return Ok(());
        }
        let mut memory = vec![0; index(self.layout.shard_len)];
        self.read(&(0..self.layout.shard_len), &mut memory).map(drop)
    }

    /// Reads every hash group that `range` touches into the front of `memory`
    /// and checks it. Returns where in `memory` the bytes of `range` are.
    /// `range` must lie within the shard, and `memory` must hold all of its
    /// groups.
    pub(crate) fn read(&self, range: &Range<u64>, memory: &mut [u8]) -> Result<Range<usize>, ReadFault> {
        let touched = touched(range, self.layout.shard_len);
        let start = index(range.start - touched.start);
        let memory = &mut memory[..index(touched.end - touched.start)];
        let is_filled =
            self.direct.try_read(&*self.file, memory, self.layout.cells_offset() + touched.start)?;
        for (offset, step) in (touched.start..).step_by(STEP_BYTES).zip(memory.chunks_mut(STEP_BYTES)) {
            if !is_filled {
                read_exact_at(&*self.file, step, self.layout.cells_offset() + offset)?;
            }
            if is_planted(PlantedBug::UncheckedCells) {
                continue;
            }
            let hashes = &self.table[index(offset / GROUP)..];
            let differs = |(group, hash): (&[u8], &[u8; HASH_BYTES])| hash_group(group).as_bytes() != hash;
            if step.chunks(HASH_GROUP_BYTES).zip(hashes).any(differs) {
                return Err(ReadFault::Corrupt("a cell does not match its hash"));
            }
        }
        Ok(start..start + index(range.end - range.start))
    }
}

/// The bytes of a shard that must be read to check `range`: whole hash groups.
pub(crate) fn touched(range: &Range<u64>, shard_len: u64) -> Range<u64> {
    range.start / GROUP * GROUP..range.end.next_multiple_of(GROUP).min(shard_len)
}

fn index(offset: u64) -> usize {
    usize::try_from(offset).unwrap_or(usize::MAX)
}

#[cfg(test)]
#[allow(clippy::cast_possible_truncation)]
pub(crate) mod tests {
    use super::*;
    use crate::shard::tests::{header, name};
    use crate::shard_file::ShardFile;
    use mucura_runtime::RealDisk;
    use proptest::prelude::*;
    use tempfile::TempDir;

    fn cells(len: u64) -> Vec<u8> {
        (0..len).map(|i| (i * 7 % 253) as u8).collect()
    }

    /// Writes a complete shard file, for a chunk of `chunk_len` bytes.
    pub(crate) fn sealed(dir: &TempDir, shard: ShardName, chunk_len: u64) -> std::path::PathBuf {
        let path = dir.path().join(shard.to_string());
        let header = header(shard, chunk_len);
        let file = RealDisk.open(&path, OpenMode::CreateNew).unwrap();
        let mut writer = ShardFile::begin(file, &header, &header.encode().unwrap()).ok().unwrap();
        for piece in cells(header.layout.shard_len()).chunks(50_000) {
            writer.write(piece).ok().unwrap();
        }
        writer.seal().ok().unwrap();
        path
    }

    fn bytes_of(path: &Path) -> Vec<u8> {
        mucura_runtime::read_file(&RealDisk, path, 1 << 24).unwrap()
    }

    fn put(path: &Path, bytes: &[u8]) {
        RealDisk.open(path, OpenMode::Truncate).unwrap().write_at(bytes, 0).unwrap();
    }

    fn read_all(path: &Path, shard: ShardName) -> Result<Vec<u8>, ReadFault> {
        let reader = ShardReader::open(&RealDisk, path, shard)?;
        let mut memory = vec![0; reader.shard_len() as usize];
        reader.read(&(0..reader.shard_len()), &mut memory)?;
        Ok(memory)
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(32))]

        #[test]
        fn any_range_reads_what_was_written(chunk_len in 1u64..1_400_000, from: u64, to: u64) {
            let dir = tempfile::tempdir().unwrap();
            let path = sealed(&dir, name(1, 0), chunk_len);
            let reader = ShardReader::open(&RealDisk, &path, name(1, 0)).unwrap();
            let len = reader.shard_len();
            let (from, to) = (from % (len + 1), to % (len + 1));
            let range = from.min(to)..from.max(to);
            let mut memory = vec![0; len as usize];
            let at = reader.read(&range, &mut memory).unwrap();
            prop_assert!(memory[at] == cells(len)[range.start as usize..range.end as usize]);
        }

        #[test]
        fn arbitrary_bytes_are_no_shard(bytes in proptest::collection::vec(any::<u8>(), 0..600)) {
            let dir = tempfile::tempdir().unwrap();
            let path = dir.path().join("file");
            put(&path, &bytes);
            prop_assert!(matches!(read_all(&path, name(1, 0)), Err(ReadFault::Corrupt(_))));
        }
    }

    #[test]
    fn every_flipped_bit_is_found() {
        let dir = tempfile::tempdir().unwrap();
        let path = sealed(&dir, name(1, 0), 500);
        let good = bytes_of(&path);
        assert!(read_all(&path, name(1, 0)).is_ok());
        for at in 0..good.len() {
            let mut bad = good.clone();
            bad[at] ^= 1 << (at % 8);
            put(&path, &bad);
            assert!(matches!(read_all(&path, name(1, 0)), Err(ReadFault::Corrupt(_))), "byte {at}");
        }
    }

    #[test]
    fn a_cut_or_extended_file_is_no_shard() {
        let dir = tempfile::tempdir().unwrap();
        let path = sealed(&dir, name(1, 0), 500);
        let good = bytes_of(&path);
        for len in 0..good.len() {
            put(&path, &good[..len]);
            assert!(matches!(read_all(&path, name(1, 0)), Err(ReadFault::Corrupt(_))), "length {len}");
        }
        for extra in [1, 32, 64, good.len()] {
            put(&path, &[good.clone(), good[good.len() - extra..].to_vec()].concat());
            assert!(matches!(read_all(&path, name(1, 0)), Err(ReadFault::Corrupt(_))), "{extra} more");
        }
    }

    #[test]
    fn a_shard_under_the_wrong_name_is_not_taken_for_the_right_one() {
        let dir = tempfile::tempdir().unwrap();
        let path = sealed(&dir, name(1, 0), 500);
        for wrong in [name(1, 1), name(2, 0)] {
            assert!(matches!(ShardReader::open(&RealDisk, &path, wrong), Err(ReadFault::Corrupt(_))));
        }
    }

    #[test]
    fn a_whole_cell_in_aligned_memory_is_verified_like_any_other_read() {
        const CELL: u64 = mucura_types::CELL_BYTES as u64;
        let dir = tempfile::tempdir().unwrap();
        let path = sealed(&dir, name(1, 0), 6 * CELL);
        let reader = ShardReader::open(&RealDisk, &path, name(1, 0)).unwrap();
        let mut memory = vec![0; 2 * CELL as usize];
        let start = memory.as_ptr().align_offset(mucura_runtime::DIRECT_IO_ALIGN);
        let mut second_cell =
            || reader.read(&(CELL..2 * CELL), &mut memory[start..]).map(|at| memory[start..][at].to_vec());
        assert!(second_cell().unwrap() == cells(2 * CELL)[CELL as usize..]);
        let file = RealDisk.open(&path, OpenMode::ReadWrite).unwrap();
        let last = reader.layout.cells_offset() + 2 * CELL - 1;
        file.write_at(&[0xff], last).unwrap();
        assert!(matches!(second_cell(), Err(ReadFault::Corrupt("a cell does not match its hash"))));
        file.set_len(last).unwrap();
        assert!(matches!(second_cell(), Err(ReadFault::Corrupt("the file is truncated"))));
    }

    #[test]
    fn a_rotten_group_is_found_and_the_others_still_read() {
        let dir = tempfile::tempdir().unwrap();
        let path = sealed(&dir, name(1, 0), 400_000);
        let file = RealDisk.open(&path, OpenMode::ReadWrite).unwrap();
        let reader = ShardReader::open(&RealDisk, &path, name(1, 0)).unwrap();
        file.write_at(&[0xff], reader.layout.cells_offset() + GROUP + 5).unwrap();
        let mut memory = vec![0; reader.shard_len() as usize];
        assert!(reader.read(&(0..GROUP), &mut memory).is_ok());
        assert!(reader.read(&(2 * GROUP..2 * GROUP + 1), &mut memory).is_ok());
        assert!(matches!(reader.read(&(0..GROUP + 1), &mut memory), Err(ReadFault::Corrupt(_))));
    }
}

//! Reads and checks the file of a shard.

use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use mucura_runtime::{Disk, File, OpenMode, read_exact_at};
use mucura_types::{CELL_BYTES, HASH_GROUP_BYTES, PlantedBug, is_planted};

use crate::direct_reads::DirectReads;
use crate::hashing::hash_group;
use crate::shard::{HASH_BYTES, HEADER_BYTES_MAX, ShardHeader, ShardName};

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
        let (mut reader, header_hash) = Self::read_header(file, shard)?;
        reader.read_table(&header_hash).map(|()| reader)
    }

    /// As [`ShardReader::open`]. If the shard has exactly `len` bytes, this also reads and checks all of them, and returns
    /// true. The file is then read from front to back, which saves a spinning disk two seeks.
    pub(crate) fn open_and_read(
        disk: &dyn Disk,
        path: &Path,
        shard: ShardName,
        len: u64,
        memory: &mut [u8],
    ) -> Result<(Self, bool), ReadFault> {
        let (mut reader, header_hash) = Self::read_header(disk.open(path, OpenMode::Read)?, shard)?;
        let is_whole = len == reader.shard_len();
        let hashes = if is_whole { reader.read_groups(&(0..len), memory)? } else { Vec::new() };
        reader.read_table(&header_hash)?;
        reader.check(0, &hashes).map(|()| (reader, is_whole))
    }

    /// Returns a reader without its hash table, and the hash of the header.
    fn read_header(file: Arc<dyn File>, shard: ShardName) -> Result<(Self, [u8; HASH_BYTES]), ReadFault> {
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
        Ok((Self { file, header, layout, table: Vec::new(), direct: DirectReads::default() }, header_hash))
    }

    fn read_table(&mut self, header_hash: &[u8; HASH_BYTES]) -> Result<(), ReadFault> {
        let mut tail = vec![0; self.layout.tail_len()];
        read_exact_at(&*self.file, &mut tail, self.layout.table_offset())?;
        self.table = self.layout.decode_tail(header_hash, &tail).map_err(ReadFault::Corrupt)?;
        Ok(())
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

    /// Checks the cells of a shard that was found after an unclean stop. The system may have written its trailer to the
    /// disk before its cells, so the trailer alone proves nothing.
    pub(crate) fn check_found_cells(&self) -> Result<(), ReadFault> {
        let len = self.layout.shard_len;
        let mut memory = vec![0; index(len).min(CELL_BYTES)];
        let mut starts = (0..len).step_by(CELL_BYTES);
        starts.try_for_each(|start| {
            self.read(&(start..len.min(start + CELL_BYTES as u64)), &mut memory).map(drop)
        })
    }

    /// Reads every hash group that `range` touches into the front of `memory`
    /// and checks it. Returns where in `memory` the bytes of `range` are.
    /// `range` must lie within the shard, and `memory` must hold all of its
    /// groups.
    pub(crate) fn read(&self, range: &Range<u64>, memory: &mut [u8]) -> Result<Range<usize>, ReadFault> {
        let touched = touched(range, self.layout.shard_len);
        let start = index(range.start - touched.start);
        self.check(touched.start, &self.read_groups(&touched, memory)?)?;
        Ok(start..start + index(range.end - range.start))
    }

    /// Reads whole hash groups into the front of `memory`, and returns their hashes.
    fn read_groups(&self, groups: &Range<u64>, memory: &mut [u8]) -> io::Result<Vec<[u8; HASH_BYTES]>> {
        let memory = &mut memory[..index(groups.end - groups.start)];
        let start = self.layout.cells_offset() + groups.start;
        let is_filled = self.direct.try_read(&*self.file, memory, start)?;
        let mut hashes = Vec::with_capacity(memory.len().div_ceil(HASH_GROUP_BYTES));
        for (offset, step) in (start..).step_by(STEP_BYTES).zip(memory.chunks_mut(STEP_BYTES)) {
            if !is_filled {
                read_exact_at(&*self.file, step, offset)?;
            }
            hashes.extend(step.chunks(HASH_GROUP_BYTES).map(|group| *hash_group(group).as_bytes()));
        }
        Ok(hashes)
    }

    /// Compares the hashes of the groups from `offset` on with the table.
    fn check(&self, offset: u64, hashes: &[[u8; HASH_BYTES]]) -> Result<(), ReadFault> {
        if is_planted(PlantedBug::UncheckedCells) {
            return Ok(());
        }
        match self.table.get(index(offset / GROUP)..).is_some_and(|table| table.starts_with(hashes)) {
            true => Ok(()),
            false => Err(ReadFault::Corrupt("a cell does not match its hash")),
        }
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
        writer.seal(true).ok().unwrap();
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
        let (len, mut memory) = (reader.shard_len(), vec![0; reader.shard_len() as usize]);
        let in_one_pass = ShardReader::open_and_read(&RealDisk, path, shard, len, &mut memory)
            .map(|(_, is_read)| (is_read, memory.clone()));
        memory.fill(0);
        let read = reader.read(&(0..len), &mut memory).map(|_| memory);
        assert!(in_one_pass.ok() == read.as_ref().ok().map(|bytes| (true, bytes.clone())));
        read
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

//! Writes the file of a shard: header, cells, hash table and trailer.

use std::io;
use std::sync::Arc;

use mucura_runtime::File;
use mucura_types::{HASH_GROUP_BYTES, PlantedBug, is_planted};

use crate::error::ChunkError;
use crate::hashing::hash_group;
use crate::layout::ChunkLayout;
use crate::shard::{HASH_BYTES, ShardHeader, UNCACHED_BYTES_MIN};
use crate::trailer::FileLayout;

/// The format version from which a shard is synced once. Older programs take the valid trailer of a shard that is longer
/// than [`SINGLE_SYNC_BYTES_MAX`] as proof of its cells, so for them it is also synced before its trailer is written.
pub const SINGLE_SYNC_FORMAT: u32 = 10;
const SINGLE_SYNC_BYTES_MAX: u64 = 256 << 10;

/// Writes one shard file from front to back. The file is not a shard before
/// [`ShardFile::seal`] has returned.
///
/// The hashes are computed here, just before the bytes are written, so that
/// they cover exactly what arrived at this node.
pub(crate) struct ShardFile {
    file: Arc<dyn File>,
    layout: FileLayout,
    header: ShardHeader,
    header_hash: [u8; HASH_BYTES],
    /// More than the final length of the file if the chunk was shortened.
    preallocated_len: u64,
    written: u64,
    group: blake3::Hasher,
    table: Vec<[u8; HASH_BYTES]>,
}

/// Why a write failed.
pub(crate) enum WriteFault {
    /// The caller wrote more or fewer bytes than the header says.
    Caller(ChunkError),
    Disk(io::Error),
}

impl ShardFile {
    /// Writes the encoded header to a new, empty file.
    pub(crate) fn begin(file: Arc<dyn File>, header: &ShardHeader, encoded: &[u8]) -> io::Result<Self> {
        let layout = FileLayout { header_len: encoded.len(), shard_len: header.layout.shard_len() };
        // A direct write gets its blocks at once, so concurrent shards would be interleaved on the disk.
        let is_preallocated = layout.shard_len >= UNCACHED_BYTES_MIN && file.preallocate(layout.file_len());
        let preallocated_len = if is_preallocated { layout.file_len() } else { 0 };
        file.write_at(encoded, 0)?;
        let header_hash = hash_of(encoded);
        let table = Vec::with_capacity(layout.groups());
        let header = header.clone();
        Ok(Self {
            file,
            layout,
            header,
            header_hash,
            preallocated_len,
            written: 0,
            group: blake3::Hasher::new(),
            table,
        })
    }

    pub(crate) fn chunk_len(&self) -> u64 {
        self.header.layout.len()
    }

    /// Replaces the header by one for a chunk of `chunk_len` bytes, fewer than the first header says.
    pub(crate) fn shorten(&mut self, chunk_len: u64) -> Result<(), WriteFault> {
        if chunk_len > self.header.layout.len() {
            return Err(WriteFault::Caller(ChunkError::invalid("the chunk is longer than announced")));
        }
        let layout = ChunkLayout::new(chunk_len, self.header.layout.profile()).map_err(WriteFault::Caller)?;
        self.header.layout = layout;
        self.layout.shard_len = layout.shard_len();
        let encoded = self.header.encode_to(self.layout.header_len).map_err(WriteFault::Caller)?;
        self.file.write_at(&encoded, 0).map_err(WriteFault::Disk)?;
        self.header_hash = hash_of(&encoded);
        Ok(())
    }

    /// Appends the next bytes of the shard.
    pub(crate) fn write(&mut self, bytes: &[u8]) -> Result<(), WriteFault> {
        if bytes.len() as u64 > self.layout.shard_len - self.written {
            return Err(WriteFault::Caller(ChunkError::invalid("more bytes than the shard has")));
        }
        self.hash(bytes);
        let offset = self.layout.cells_offset() + self.written;
        let written = match self.layout.shard_len >= UNCACHED_BYTES_MIN {
            true => self.file.write_uncached_at(bytes, offset),
            false => self.file.write_at(bytes, offset),
        };
        written.map_err(WriteFault::Disk)?;
        self.written += bytes.len() as u64;
        Ok(())
    }

    /// Appends hash table and trailer, and makes the contents survive a power
    /// cut. The caller must still sync the directory to make the name durable.
    pub(crate) fn seal(mut self, syncs_once: bool) -> Result<(), WriteFault> {
        if self.written != self.layout.shard_len {
            return Err(WriteFault::Caller(ChunkError::invalid("fewer bytes than the shard has")));
        }
        self.end_group();
        if !syncs_once && self.layout.shard_len > SINGLE_SYNC_BYTES_MAX {
            self.file.sync().map_err(WriteFault::Disk)?;
        }
        let tail = self.layout.encode_tail(&self.header_hash, &self.table);
        self.file.write_at(&tail, self.layout.table_offset()).map_err(WriteFault::Disk)?;
        if self.preallocated_len > self.layout.file_len() {
            self.file.set_len(self.layout.file_len()).map_err(WriteFault::Disk)?;
        }
        if is_planted(PlantedBug::ShardAckBeforeSync) {
            return Ok(());
        }
        self.file.sync().map_err(WriteFault::Disk)
    }

    fn hash(&mut self, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            let missing = HASH_GROUP_BYTES as u64 - self.group.count();
            let take = usize::try_from(missing).unwrap_or(usize::MAX).min(bytes.len());
            let (now, rest) = bytes.split_at(take);
            if take == HASH_GROUP_BYTES {
                self.table.push(*hash_group(now).as_bytes());
            } else {
                self.group.update(now);
            }
            if self.group.count() == HASH_GROUP_BYTES as u64 {
                self.end_group();
            }
            bytes = rest;
        }
    }

    fn end_group(&mut self) {
        if self.group.count() > 0 {
            self.table.push(*self.group.finalize().as_bytes());
            self.group.reset();
        }
    }
}

/// The hash that ends an encoded header.
fn hash_of(encoded: &[u8]) -> [u8; HASH_BYTES] {
    encoded.last_chunk().copied().unwrap_or([0; HASH_BYTES])
}

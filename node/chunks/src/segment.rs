//! The format of a segment, a file that holds many small shards: a table of contents, and one record for each shard.

use std::io;
use std::sync::Arc;

use mucura_runtime::File;

use crate::shard::{HEADER_BYTES_MAX, ShardName};

/// Shards of at most this many bytes are packed into segments.
pub const PACKED_BYTES_MAX: u64 = 64 << 10;
/// The most shards that one segment ever gets.
pub(crate) const SLOTS: u16 = 512;
/// Records begin at multiples of this many bytes. No write then touches a block of another record, and the blocks of
/// a removed record can be returned to the file system.
pub(crate) const PAGE_BYTES: u32 = 4096;
pub(crate) const ENTRY_BYTES: usize = 32;
pub(crate) const TABLE_BYTES: usize = SLOTS as usize * ENTRY_BYTES;
/// The first page after the table.
pub(crate) const FIRST_PAGE: u16 = 4;
const RECORD_BYTES_MAX: u64 = PACKED_BYTES_MAX + HEADER_BYTES_MAX as u64 + PAGE_BYTES as u64;
/// The fields of an entry before its checksum.
const FIELD_BYTES: usize = 27;

const _: () = assert!(FIRST_PAGE as usize * PAGE_BYTES as usize == TABLE_BYTES);
const _: () = assert!((SLOTS as u64 + 1) * RECORD_BYTES_MAX / (PAGE_BYTES as u64) < u16::MAX as u64);

/// The place of a packed shard. The bytes there are those that a file of the shard would have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Record {
    pub(crate) segment: u32,
    /// The number of its entry in the table.
    pub(crate) slot: u16,
    pub(crate) page: u16,
    pub(crate) len: u32,
}

impl Record {
    pub(crate) fn offset(self) -> u64 {
        u64::from(self.page) * u64::from(PAGE_BYTES)
    }

    pub(crate) fn padded_len(self) -> u64 {
        u64::from(self.len).next_multiple_of(PAGE_BYTES.into())
    }

    pub(crate) fn entry_offset(self) -> u64 {
        u64::from(self.slot) * ENTRY_BYTES as u64
    }

    pub(crate) fn encode_entry(self, shard: ShardName) -> [u8; ENTRY_BYTES] {
        let mut entry = [0; ENTRY_BYTES];
        entry[..21].copy_from_slice(&shard.to_bytes());
        entry[21..23].copy_from_slice(&self.page.to_be_bytes());
        entry[23..FIELD_BYTES].copy_from_slice(&self.len.to_be_bytes());
        let checksum = blake3::hash(&entry[..FIELD_BYTES]);
        entry[FIELD_BYTES..].copy_from_slice(&checksum.as_bytes()[..ENTRY_BYTES - FIELD_BYTES]);
        entry
    }
}

/// The table of contents of a segment. An entry of zeros is unused.
pub(crate) struct Table {
    segment: u32,
    bytes: Vec<u8>,
}

impl Table {
    /// A file that ends within its table has no entries from there on.
    pub(crate) fn read(file: &dyn File, segment: u32) -> io::Result<Self> {
        let (mut bytes, mut done) = (vec![0; TABLE_BYTES], 0);
        while done < TABLE_BYTES {
            match file.read_at(&mut bytes[done..], done as u64)? {
                0 => break,
                count => done += count,
            }
        }
        Ok(Self { segment, bytes })
    }

    /// The slots that are not zero, including corrupt ones.
    pub(crate) fn used_slots(&self) -> impl Iterator<Item = u16> {
        let entries = (0..SLOTS).zip(self.bytes.as_chunks::<ENTRY_BYTES>().0);
        entries.filter(|(_, entry)| **entry != [0; ENTRY_BYTES]).map(|(slot, _)| slot)
    }

    /// Returns `None` if the entry is unused or corrupt.
    pub(crate) fn get(&self, slot: u16) -> Option<(ShardName, Record)> {
        let entry = self.bytes.as_chunks::<ENTRY_BYTES>().0.get(usize::from(slot))?;
        let (name, rest) = entry.split_first_chunk()?;
        let (page, rest) = rest.split_first_chunk()?;
        let (page, len) = (u16::from_be_bytes(*page), u32::from_be_bytes(*rest.first_chunk()?));
        let (shard, record) =
            (ShardName::from_bytes(*name), Record { segment: self.segment, slot, page, len });
        let is_possible = page >= FIRST_PAGE && (1..=RECORD_BYTES_MAX).contains(&len.into());
        (is_possible && record.encode_entry(shard) == *entry).then_some((shard, record))
    }
}

/// A record as a read-only file of its own.
pub(crate) struct RecordFile {
    pub(crate) segment: Arc<dyn File>,
    pub(crate) record: Record,
}

impl File for RecordFile {
    fn read_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<usize> {
        let left = u64::from(self.record.len).saturating_sub(offset);
        let len = usize::try_from(left).unwrap_or(usize::MAX).min(bytes.len());
        self.segment.read_at(&mut bytes[..len], self.record.offset().saturating_add(offset))
    }

    fn write_at(&self, _: &[u8], _: u64) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn sync(&self) -> io::Result<()> {
        self.segment.sync()
    }

    fn len(&self) -> io::Result<u64> {
        Ok(self.record.len.into())
    }

    fn set_len(&self, _: u64) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shard::tests::name;

    const RECORD: Record = Record { segment: 7, slot: 0, page: 5, len: 4200 };

    fn table_with(entry: [u8; ENTRY_BYTES]) -> Table {
        Table { segment: 7, bytes: entry.to_vec() }
    }

    #[test]
    fn every_flipped_bit_of_an_entry_is_found() {
        let good = RECORD.encode_entry(name(1, 2));
        assert_eq!(table_with(good).get(0), Some((name(1, 2), RECORD)));
        for bit in 0..8 * ENTRY_BYTES {
            let mut bad = good;
            bad[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(table_with(bad).get(0), None, "bit {bit}");
            assert_eq!(table_with(bad).used_slots().count(), 1);
        }
    }

    #[test]
    fn a_record_cannot_cover_the_table_or_have_any_length() {
        for record in
            [Record { page: 3, ..RECORD }, Record { len: 0, ..RECORD }, Record { len: 1 << 20, ..RECORD }]
        {
            assert_eq!(table_with(record.encode_entry(name(1, 2))).get(0), None, "{record:?}");
        }
    }
}

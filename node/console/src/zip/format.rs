//! Writes a ZIP64 archive without compression, piece by piece, as PKWARE's APPNOTE describes it.
//!
//! The libraries for this keep several hundred bytes for each file. Here only the finished directory is kept.

use std::collections::VecDeque;

use bytes::{BufMut as _, Bytes, BytesMut};
use crc_fast::{CrcAlgorithm, Digest};
use mucura_s3_wire::time::amz_date;

/// ZIP64 needs version 4.5.
const VERSION: u16 = 45;
/// The high byte says that the attributes are those of Unix.
const MADE_BY: u16 = 3 << 8 | VERSION;
/// The checksum and the sizes follow the data, and names are UTF-8.
const FLAGS: u16 = 1 << 3 | 1 << 11;
const ZIP64_FIELD: u16 = 1;
/// The extra field with the time in UTC. The ordinary field has no time zone.
const UNIX_TIME_FIELD: u16 = 0x5455;
const DIRECTORY_PIECE_BYTES: usize = 64 << 10;

#[derive(Default)]
pub(super) struct Archive {
    /// The bytes that were sent before the directory.
    offset: u64,
    files: u64,
    current: Option<File>,
    directory: VecDeque<BytesMut>,
}

struct File {
    name: String,
    modified_ms: u64,
    offset: u64,
    size: u64,
    crc: Digest,
}

/// The size of a file's record in the directory.
pub(super) fn directory_bytes(name: &str) -> usize {
    46 + name.len() + 28 + 9
}

impl Archive {
    pub(super) fn begin_file(&mut self, name: String, modified_ms: u64) -> Bytes {
        let crc = Digest::new(CrcAlgorithm::Crc32IsoHdlc);
        let file = File { name, modified_ms, offset: self.offset, size: 0, crc };
        let mut header = BytesMut::new();
        header.put_slice(b"PK\x03\x04");
        file.put_description(&mut header, 0, 20 + 9);
        header.put_slice(file.name.as_bytes());
        file.put_extra_fields(&mut header, &[0, 0]);
        self.offset += header.len() as u64;
        self.current = Some(file);
        header.freeze()
    }

    pub(super) fn add_bytes(&mut self, bytes: &[u8]) {
        if let Some(file) = &mut self.current {
            file.crc.update(bytes);
            file.size += bytes.len() as u64;
        }
    }

    /// Returns the data descriptor of the file, and adds the file to the directory.
    pub(super) fn end_file(&mut self) -> Bytes {
        let Some(file) = self.current.take() else { return Bytes::new() };
        let crc = u32::try_from(file.crc.finalize()).unwrap_or_default();
        let mut descriptor = BytesMut::new();
        descriptor.put_slice(b"PK\x07\x08");
        descriptor.put_u32_le(crc);
        descriptor.put_u64_le(file.size);
        descriptor.put_u64_le(file.size);
        self.offset += file.size + descriptor.len() as u64;
        self.files += 1;

        let last = self
            .directory
            .pop_back_if(|piece| piece.len() + directory_bytes(&file.name) <= DIRECTORY_PIECE_BYTES);
        let mut record = last.unwrap_or_else(|| BytesMut::with_capacity(DIRECTORY_PIECE_BYTES));
        record.put_slice(b"PK\x01\x02");
        record.put_u16_le(MADE_BY);
        file.put_description(&mut record, crc, 28 + 9);
        // It has no comment, is on the first disk, and is not marked as text.
        record.put_bytes(0, 6);
        record.put_u32_le(if file.name.ends_with('/') { 0o040_755 << 16 | 0x10 } else { 0o100_644 << 16 });
        record.put_u32_le(u32::MAX);
        record.put_slice(file.name.as_bytes());
        file.put_extra_fields(&mut record, &[file.size, file.size, file.offset]);
        self.directory.push_back(record);
        descriptor.freeze()
    }

    /// Adds the records that end the directory.
    pub(super) fn finish(&mut self) {
        let size: u64 = self.directory.iter().map(|piece| piece.len() as u64).sum();
        let mut end = BytesMut::new();
        // Some programs do not take an empty archive in the format ZIP64.
        if self.files > 0 {
            end.put_slice(b"PK\x06\x06");
            end.put_u64_le(44);
            end.put_u16_le(MADE_BY);
            end.put_u16_le(VERSION);
            end.put_bytes(0, 8);
            [self.files, self.files, size, self.offset].into_iter().for_each(|value| end.put_u64_le(value));
            end.put_slice(b"PK\x06\x07\0\0\0\0");
            end.put_u64_le(self.offset + size);
            end.put_u32_le(1);
        }
        end.put_slice(b"PK\x05\x06\0\0\0\0");
        end.put_bytes(if self.files > 0 { 0xff } else { 0 }, 12);
        end.put_u16_le(0);
        self.directory.push_back(end);
    }

    pub(super) fn next_of_directory(&mut self) -> Option<Bytes> {
        self.directory.pop_front().map(BytesMut::freeze)
    }
}

impl File {
    /// The fields that the local header and the directory have in common. The sizes are in the ZIP64 field.
    fn put_description(&self, out: &mut BytesMut, crc: u32, extra_bytes: u16) {
        let date = amz_date(self.modified_ms);
        let [year, month, day, hour, minute, second] = [0..4, 4..6, 6..8, 9..11, 11..13, 13..15]
            .map(|digits| date.get(digits).and_then(|text| text.parse::<u16>().ok()).unwrap_or_default());
        let (time, day) = (
            hour << 11 | minute << 5 | (second / 2),
            (year.clamp(1980, 2107) - 1980) << 9 | month << 5 | day,
        );
        [VERSION, FLAGS, 0, time, day].into_iter().for_each(|value| out.put_u16_le(value));
        [crc, u32::MAX, u32::MAX].into_iter().for_each(|value| out.put_u32_le(value));
        // A key has at most 1,024 bytes, so its name fits.
        out.put_u16_le(u16::try_from(self.name.len()).unwrap_or(u16::MAX));
        out.put_u16_le(extra_bytes);
    }

    fn put_extra_fields(&self, out: &mut BytesMut, zip64: &[u64]) {
        out.put_u16_le(ZIP64_FIELD);
        out.put_u16_le(u16::try_from(8 * zip64.len()).unwrap_or_default());
        zip64.iter().for_each(|value| out.put_u64_le(*value));
        out.put_u16_le(UNIX_TIME_FIELD);
        out.put_u16_le(5);
        out.put_u8(1);
        out.put_u32_le(u32::try_from(self.modified_ms / 1000).unwrap_or(u32::MAX));
    }
}

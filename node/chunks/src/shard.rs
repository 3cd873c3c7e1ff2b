//! The name of a shard and the header of its file.

use std::fmt;
use std::str::FromStr;

use bytes::Bytes;
use mucura_runtime::DIRECT_IO_ALIGN;
use mucura_types::{BucketId, ChunkId, ParseIdError, Profile, UserId};

use crate::error::ChunkError;
use crate::layout::ChunkLayout;

/// The longest object key that a header holds, in bytes.
pub const KEY_BYTES_MAX: usize = 4096;
/// The longest note that a header holds, in bytes.
pub const NOTE_BYTES_MAX: usize = 3072;
/// The longest header, in bytes.
pub(crate) const HEADER_BYTES_MAX: usize = 8192;
/// The length of a blake3 hash.
pub(crate) const HASH_BYTES: usize = 32;

const MAGIC: [u8; 8] = *b"MUCSHARD";
const VERSION: u16 = 1;
/// The length of the fields before the key.
const FIXED_BYTES: usize = 68;
/// The length of the field that tells the length of the note.
const NOTE_LENGTH_BYTES: usize = 2;
/// Headers are padded to a multiple of this length, so that cells begin
/// aligned.
const ALIGN: usize = 64;
/// Shards of at least this many bytes are written without the page cache, so their headers are padded to whole
/// pages. So are those of all chunks with several stripes.
pub(crate) const UNCACHED_BYTES_MIN: u64 = 256 << 10;

/// Names one shard by its chunk and its position in the chunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ShardName {
    pub chunk: ChunkId,
    /// 0 to k - 1 hold data, k to k + m - 1 parity.
    pub position: u8,
}

impl ShardName {
    /// Encodes the name in big-endian order, so that the bytes sort as the
    /// names do.
    pub(crate) fn to_bytes(self) -> [u8; 21] {
        let mut bytes = [self.position; 21];
        bytes[..20].copy_from_slice(&self.chunk.to_bytes());
        bytes
    }

    pub(crate) fn from_bytes(bytes: [u8; 21]) -> Self {
        let mut chunk = [0; 20];
        chunk.copy_from_slice(&bytes[..20]);
        Self { chunk: ChunkId::from_bytes(chunk), position: bytes[20] }
    }
}

/// This text is also the name of the shard's file.
impl fmt::Display for ShardName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.chunk, self.position)
    }
}

impl FromStr for ShardName {
    type Err = ParseIdError;

    fn from_str(text: &str) -> Result<Self, ParseIdError> {
        text.rsplit_once('.')
            .and_then(|(chunk, position)| {
                Some(Self { chunk: chunk.parse().ok()?, position: position.parse().ok()? })
            })
            // Each shard has one name, so refuse leading zeros and signs.
            .filter(|name| name.to_string() == text)
            .ok_or_else(|| ParseIdError { what: "a shard name", text: text.to_owned() })
    }
}

/// The header of a shard's file. It tells to whom and to what object the bytes
/// belong, even if all metadata is lost.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShardHeader {
    pub shard: ShardName,
    /// The layout and code of the chunk.
    pub layout: ChunkLayout,
    /// The bucket of the object.
    pub bucket: BucketId,
    /// The user who owns the object.
    pub owner: UserId,
    /// The object's key at the time of writing.
    pub key: String,
    /// What else the writer says of the object, in its own format.
    pub note: Bytes,
}

impl ShardHeader {
    /// Encodes the header. Its last 32 bytes are the blake3 hash of the rest.
    ///
    /// # Errors
    /// `Invalid`: the key is too long, or the profile has no such position.
    pub(crate) fn encode(&self) -> Result<Vec<u8>, ChunkError> {
        if usize::from(self.shard.position) >= self.layout.profile().shards() {
            return Err(ChunkError::invalid("the erasure code has no such position"));
        }
        if self.key.len() > KEY_BYTES_MAX || self.note.len() > NOTE_BYTES_MAX {
            return Err(ChunkError::invalid("the key or the note is too long for a shard header"));
        }
        let is_long = self.layout.stripes() > 1 || self.layout.shard_len() >= UNCACHED_BYTES_MIN;
        let align = if is_long { DIRECT_IO_ALIGN } else { ALIGN };
        self.encode_to((self.bytes() + HASH_BYTES).next_multiple_of(align))
    }

    /// The length of all fields.
    fn bytes(&self) -> usize {
        FIXED_BYTES + self.key.len() + NOTE_LENGTH_BYTES + self.note.len()
    }

    /// Encodes the header in exactly `len` bytes, which must have room for it.
    pub(crate) fn encode_to(&self, len: usize) -> Result<Vec<u8>, ChunkError> {
        let too_long = || ChunkError::invalid("the key is too long for a shard header");
        if len < self.bytes() + HASH_BYTES {
            return Err(too_long());
        }
        let mut bytes = Vec::with_capacity(len);
        bytes.extend_from_slice(&MAGIC);
        bytes.extend_from_slice(&VERSION.to_be_bytes());
        bytes.extend_from_slice(&u32::try_from(len).map_err(|_| too_long())?.to_be_bytes());
        bytes.extend_from_slice(&self.shard.to_bytes());
        bytes.extend_from_slice(&[self.layout.profile().data, self.layout.profile().parity, 0]);
        bytes.extend_from_slice(
            &u32::try_from(self.layout.cell_bytes()).map_err(|_| too_long())?.to_be_bytes(),
        );
        bytes.extend_from_slice(&self.layout.len().to_be_bytes());
        bytes.extend_from_slice(&self.bucket.0.to_be_bytes());
        bytes.extend_from_slice(&self.owner.0.to_be_bytes());
        bytes.extend_from_slice(&u16::try_from(self.key.len()).map_err(|_| too_long())?.to_be_bytes());
        bytes.extend_from_slice(self.key.as_bytes());
        bytes.extend_from_slice(&u16::try_from(self.note.len()).map_err(|_| too_long())?.to_be_bytes());
        bytes.extend_from_slice(&self.note);
        bytes.resize(len - HASH_BYTES, 0);
        let hash = blake3::hash(&bytes);
        bytes.extend_from_slice(hash.as_bytes());
        Ok(bytes)
    }

    /// Decodes the header at the beginning of a file, and returns it with its
    /// length. The error says what is wrong with it.
    pub(crate) fn decode(bytes: &[u8]) -> Result<(Self, usize), &'static str> {
        let mut fields = Fields(bytes);
        if fields.take()? != MAGIC {
            return Err("the file is not a shard");
        }
        if u16::from_be_bytes(fields.take()?) != VERSION {
            return Err("the format version is unknown");
        }
        let len = u32::from_be_bytes(fields.take()?) as usize;
        let body_len = len.checked_sub(HASH_BYTES).ok_or("the header has an invalid length")?;
        let hash = bytes.get(body_len..len).ok_or("the header has an invalid length")?;
        if blake3::hash(&bytes[..body_len]).as_bytes() != hash {
            return Err("the header does not match its checksum");
        }
        // The checksum matches, so some program wrote exactly these bytes. It
        // may still have written values that this one never would, so each is
        // checked.
        let mut fields = Fields(bytes.get(14..body_len).ok_or("the header has an invalid length")?);
        let shard = ShardName::from_bytes(fields.take()?);
        let [data, parity, _reserved] = fields.take()?;
        let cell_bytes = u32::from_be_bytes(fields.take()?) as usize;
        let chunk_len = u64::from_be_bytes(fields.take()?);
        let layout = ChunkLayout::with_cell(chunk_len, Profile::new(data, parity), cell_bytes)
            .map_err(|_| "the header has an invalid layout")?;
        if usize::from(shard.position) >= layout.profile().shards() {
            return Err("the header has an invalid position");
        }
        let bucket = BucketId(u64::from_be_bytes(fields.take()?));
        let owner = UserId(u64::from_be_bytes(fields.take()?));
        let key_len = usize::from(u16::from_be_bytes(fields.take()?));
        let key = fields.0.get(..key_len).ok_or("the key in the header has an invalid length")?;
        let key =
            std::str::from_utf8(key).map_err(|_| "the key in the header is not valid UTF-8")?.to_owned();
        fields.0 = &fields.0[key_len..];
        let note_len = usize::from(u16::from_be_bytes(fields.take()?));
        let note = fields.0.get(..note_len).ok_or("the note in the header has an invalid length")?;
        let note = Bytes::copy_from_slice(note);
        Ok((Self { shard, layout, bucket, owner, key, note }, len))
    }
}

/// Splits off fields of fixed length, front to back.
struct Fields<'a>(&'a [u8]);

impl Fields<'_> {
    fn take<const N: usize>(&mut self) -> Result<[u8; N], &'static str> {
        let (field, rest) = self.0.split_first_chunk::<N>().ok_or("the header is truncated")?;
        self.0 = rest;
        Ok(*field)
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use mucura_types::{SessionId, WriteId};
    use proptest::prelude::*;

    pub(crate) fn name(counter: u64, position: u8) -> ShardName {
        let write = WriteId { session: SessionId(0x1a), counter };
        ShardName { chunk: ChunkId { write, number: 0 }, position }
    }

    pub(crate) fn header(shard: ShardName, chunk_len: u64) -> ShardHeader {
        ShardHeader {
            shard,
            layout: ChunkLayout::new(chunk_len, Profile::new(2, 1)).unwrap(),
            bucket: BucketId(7),
            owner: UserId(0xfeed),
            key: "a/key".to_owned(),
            note: Bytes::from_static(b"a note"),
        }
    }

    proptest! {
        #[test]
        fn headers_survive_bytes(
            ids in any::<(u64, u64, u32)>(), bucket: u64, owner: u64, len in 1u64..=64 << 20,
            k in 1u8..12, m in 0u8..5, position: u8, key in "\\PC{0,40}",
            note in proptest::collection::vec(any::<u8>(), 0..100),
        ) {
            let write = WriteId { session: SessionId(ids.0), counter: ids.1 };
            let header = ShardHeader {
                shard: ShardName { chunk: ChunkId { write, number: ids.2 }, position: position % (k + m) },
                layout: ChunkLayout::new(len, Profile::new(k, m)).unwrap(),
                bucket: BucketId(bucket),
                owner: UserId(owner),
                key,
                note: note.into(),
            };
            let bytes = header.encode().unwrap();
            prop_assert!(bytes.len().is_multiple_of(64));
            prop_assert_eq!(ShardHeader::decode(&bytes).unwrap(), (header.clone(), bytes.len()));
            prop_assert_eq!(header.shard.to_string().parse::<ShardName>().unwrap(), header.shard);
            prop_assert_eq!(ShardName::from_bytes(header.shard.to_bytes()), header.shard);
        }

        #[test]
        fn no_text_but_its_own_is_a_shard_name(text in "[0-9a-f+.-]{0,12}") {
            if let Ok(name) = text.parse::<ShardName>() {
                prop_assert_eq!(name.to_string(), text);
            }
        }

        /// Arbitrary bytes with a correct checksum, which get past the first
        /// check.
        #[test]
        fn no_header_makes_the_reader_panic(body in proptest::collection::vec(any::<u8>(), 0..200), whole: bool) {
            let mut bytes = body;
            if whole && bytes.len() > 14 {
                let len = u32::try_from(bytes.len() + HASH_BYTES).unwrap();
                bytes[..8].copy_from_slice(&MAGIC);
                bytes[8..10].copy_from_slice(&VERSION.to_be_bytes());
                bytes[10..14].copy_from_slice(&len.to_be_bytes());
                let hash = blake3::hash(&bytes);
                bytes.extend_from_slice(hash.as_bytes());
            }
            drop(ShardHeader::decode(&bytes));
        }
    }

    #[test]
    fn the_longest_header_fits_its_limit() {
        let mut longest = header(name(1, 0), 64 << 20);
        longest.key = "k".repeat(KEY_BYTES_MAX);
        longest.note = vec![1; NOTE_BYTES_MAX].into();
        assert!(longest.encode().unwrap().len() <= HEADER_BYTES_MAX);
        longest.key.push('k');
        assert!(longest.encode().is_err());
        assert!(header(name(1, 3), 100).encode().is_err());
    }
}

//! Writes, reads and verifies blobs. The plaintext of a blob is the length of its header, the header, and a piece of a body.

use std::ops::Range;

use bytes::Bytes;
use mucura_backends::BackendError;
use mucura_metadata::placement::BlobRecord;
use mucura_metadata::{Record, Version, decode, encode_single_version};
use mucura_types::{BucketId, ChunkId, UserId};
use serde::{Deserialize, Serialize};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{sleep, timeout};

use crate::backends::blob_name::BlobName;
use crate::backends::breaker::BackendState;
use crate::backends::handle::{BACKOFF, BackendHandle, RETRIES, TIMEOUT};
use crate::encryption::SealedLayout;
use crate::encryption::blob_key::BlobKey;
use crate::error::StoreError;

/// The most bytes of a body in one blob. A blob is held in memory, and written with a single request.
pub(crate) const BLOB_BYTES: u64 = 32 << 20;
/// The most bytes that one request reads.
pub(crate) const READ_BYTES: u64 = 4 << 20;

/// What a rebuilt site needs to know of a blob that its metadata lacks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct BlobHeader {
    pub(crate) bucket: BucketId,
    pub(crate) owner: UserId,
    pub(crate) key: String,
    /// The encoded note, as in the header of a shard.
    pub(crate) note: Bytes,
    pub(crate) start: u64,
    pub(crate) len: u32,
}

impl Record for BlobHeader {
    const NAME: &str = "blob header";
    const VERSIONS: &[Version<Self>] = &[Version::current(1)];
}

impl BlobHeader {
    /// The beginning of the blob's plaintext, with room for the rest of the blob.
    pub(crate) fn begin_blob(&self) -> Result<Vec<u8>, StoreError> {
        let header = encode_single_version(self);
        let len = 4 + header.len() + self.len as usize;
        let mut plain = Vec::with_capacity(len + BlobKey::overhead(len));
        plain.extend_from_slice(&u32::try_from(header.len()).map_err(StoreError::internal)?.to_be_bytes());
        plain.extend_from_slice(&header);
        Ok(plain)
    }
}

enum ReadFault {
    /// The back end responds, but the blob is missing or corrupt.
    Damaged(&'static str),
    /// The request has failed or timed out. If the owner marker can be read, the cause is this blob: a store with checksums
    /// refuses to send corrupt data.
    Unreadable(StoreError),
    /// The cause is not the blob.
    Failed(StoreError),
}

/// Bytes that count for the memory of their back end until they are dropped.
struct Counted {
    bytes: Vec<u8>,
    _permit: Option<OwnedSemaphorePermit>,
}

impl AsRef<[u8]> for Counted {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Cuts a range into those of single requests.
pub(crate) fn read_steps(mut left: Range<u64>) -> impl Iterator<Item = Range<u64>> + Send {
    std::iter::from_fn(move || {
        let boundary = (left.start - left.start % READ_BYTES).saturating_add(READ_BYTES);
        let range = left.start..left.end.min(boundary);
        left.start = range.end;
        (range.start < range.end).then_some(range)
    })
}

impl BackendHandle {
    /// Whether the site has the key with which a blob was encrypted.
    pub(crate) fn has_key_of(&self, name: BlobName) -> bool {
        self.key_of(name).is_ok()
    }

    fn key_of(&self, name: BlobName) -> Result<BlobKey, StoreError> {
        BlobKey::derive(&self.keys.site_keys(), name.site_key, name.id, name.salt)
    }

    /// Encrypts and stores a blob. `plain` began with [`BlobHeader::begin_blob`].
    pub(crate) async fn write_blob(
        &self,
        name: BlobName,
        header: &BlobHeader,
        plain: Vec<u8>,
    ) -> Result<BlobRecord, StoreError> {
        let header_len = u32::try_from(plain.len()).ok().and_then(|len| len.checked_sub(header.len));
        let header_len =
            header_len.ok_or_else(|| StoreError::internal("a body is shorter than its metadata says"))?;
        let key = self.key_of(name)?;
        let sealed = self.blocking.run(move || key.seal(plain)).await.map_err(StoreError::internal)??;
        self.put(&name.at(self), sealed.into()).await.map_err(|error| self.error(error))?;
        Ok(BlobRecord {
            start: header.start,
            len: header.len,
            header_len,
            site_key: name.site_key,
            salt: name.salt,
        })
    }

    /// Reads at most [`READ_BYTES`] of the piece of a body that a blob holds.
    pub(crate) async fn read_blob(
        &self,
        id: ChunkId,
        record: &BlobRecord,
        range: Range<u64>,
    ) -> Result<Vec<Bytes>, StoreError> {
        self.check_reachable().map_err(|error| self.error(error))?;
        let len = u32::try_from(range.end - range.start).map_err(StoreError::internal)?;
        let memory = timeout(TIMEOUT, self.memory.clone().acquire_many_owned(len)).await;
        let mut memory = memory.map_err(|_| StoreError::Busy)?.map_err(StoreError::internal)?;
        let pieces = self.read_patiently(id, record, range).await.map_err(|fault| match fault {
            ReadFault::Failed(error) => error,
            ReadFault::Unreadable(error) => {
                if self.check_reachable().is_ok() {
                    self.suspect(id);
                }
                error
            }
            ReadFault::Damaged(how) => {
                self.suspect(id);
                self.error(format_args!("blob {id} is {how}"))
            }
        })?;
        Ok(pieces
            .into_iter()
            .map(|bytes| Bytes::from_owner(Counted { _permit: memory.split(bytes.len()), bytes }))
            .collect())
    }

    /// Reads a range of a blob, and returns whether it is intact. Fails if the back end is down or busy.
    pub(crate) async fn is_intact(
        &self,
        id: ChunkId,
        record: &BlobRecord,
        range: Range<u64>,
    ) -> Result<bool, StoreError> {
        for step in read_steps(range) {
            match self.read_patiently(id, record, step).await {
                Ok(_) => {}
                Err(ReadFault::Damaged(_) | ReadFault::Failed(StoreError::NoKey { .. })) => return Ok(false),
                Err(ReadFault::Unreadable(error)) => {
                    let is_down = self.check_reachable().is_err()
                        || matches!(self.probe().await, BackendState::Down { .. });
                    return if is_down { Err(error) } else { Ok(false) };
                }
                Err(ReadFault::Failed(error)) => return Err(error),
            }
        }
        Ok(true)
    }

    /// A back end with eventual consistency may hide a blob for a moment.
    async fn read_patiently(
        &self,
        id: ChunkId,
        record: &BlobRecord,
        range: Range<u64>,
    ) -> Result<Vec<Vec<u8>>, ReadFault> {
        for delay in BACKOFF.retries(RETRIES) {
            match self.read_once(id, record, range.clone()).await {
                Err(ReadFault::Damaged(_)) => sleep(delay).await,
                done => return done,
            }
        }
        self.read_once(id, record, range).await
    }

    async fn read_once(
        &self,
        id: ChunkId,
        record: &BlobRecord,
        range: Range<u64>,
    ) -> Result<Vec<Vec<u8>>, ReadFault> {
        let (name, skipped) = (BlobName::of(id, record), u64::from(record.header_len));
        let layout = SealedLayout::of_plain(skipped + u64::from(record.len));
        let span = layout.and_then(|layout| layout.span(skipped + range.start..skipped + range.end));
        let span = span.ok_or_else(|| {
            ReadFault::Failed(StoreError::internal("a range is beyond the end of its blob"))
        })?;
        let key = self.key_of(name).map_err(ReadFault::Failed)?;
        let sealed = self.get(&name.at(self), span.sealed()).await.map_err(|error| match error {
            BackendError::NotFound => ReadFault::Damaged("missing"),
            BackendError::Busy => ReadFault::Failed(self.error(error)),
            _ => ReadFault::Unreadable(self.error(error)),
        })?;
        let opened = self.blocking.compute(sealed.len(), move || key.open(&span, sealed.into())).await;
        opened
            .map_err(|error| ReadFault::Failed(StoreError::internal(error)))?
            .ok_or(ReadFault::Damaged("corrupt"))
    }

    /// Reads the header of a blob that the metadata does not know. `None` if it is missing or cannot be decrypted.
    pub(crate) async fn read_header(
        &self,
        name: BlobName,
    ) -> Result<Option<(BlobHeader, BlobRecord)>, StoreError> {
        let sealed = match self.get(&name.at(self), 0..BlobKey::PROBE_BYTES).await {
            Err(BackendError::NotFound) => return Ok(None),
            other => other.map_err(|error| self.error(error))?,
        };
        let read = || {
            let plain = self.key_of(name).ok()?.open_first_segment(sealed.into())?;
            let (len, rest) = plain.split_first_chunk()?;
            let len = u32::from_be_bytes(*len);
            let header: BlobHeader = decode(rest.get(..len as usize)?).ok()?;
            let BlobName { site_key, salt, .. } = name;
            let record =
                BlobRecord { start: header.start, len: header.len, header_len: 4 + len, site_key, salt };
            Some((header, record))
        };
        Ok(read())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn headers_keep_their_bytes() {
        mucura_recorded::replay!("store", Postcard: BlobHeader);
    }
}

//! The names of blobs. A name has all that is needed to derive the blob's key from the site keys.

use mucura_metadata::placement::{BlobRecord, folder_of};
use mucura_runtime::Entropy;
use mucura_types::{ChunkId, Timestamp};

use crate::backends::handle::BackendHandle;
use crate::error::StoreError;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct BlobName {
    pub(crate) id: ChunkId,
    pub(crate) site_key: u32,
    /// Six bytes of the time of the attempt, by the site's clock, and ten random bytes.
    pub(crate) salt: [u8; 16],
}

impl BlobName {
    /// A name that no earlier attempt has used, so that a late upload overwrites nothing.
    pub(crate) fn new(
        id: ChunkId,
        site_key: u32,
        now: Timestamp,
        entropy: &dyn Entropy,
    ) -> Result<Self, StoreError> {
        let mut salt = (u128::from(now.0) << 80).to_be_bytes();
        entropy.fill(&mut salt[6..]).map_err(StoreError::internal)?;
        Ok(Self { id, site_key, salt })
    }

    pub(crate) fn of(id: ChunkId, record: &BlobRecord) -> Self {
        Self { id, site_key: record.site_key, salt: record.salt }
    }

    /// Reads a name from a listing, also that of a directory's unfinished file.
    pub(crate) fn parse(name: &str) -> Option<Self> {
        let name = name.rsplit('/').next()?;
        let (rest, salt) = name.strip_suffix(".part").unwrap_or(name).rsplit_once('-')?;
        let (id, site_key) = rest.rsplit_once('-')?;
        let salt = hex::decode(salt).ok()?.try_into().ok()?;
        Some(Self { id: id.parse().ok()?, site_key: u32::from_str_radix(site_key, 16).ok()?, salt })
    }

    pub(crate) fn written(self) -> Timestamp {
        Timestamp(u64::try_from(u128::from_be_bytes(self.salt) >> 80).unwrap_or(u64::MAX))
    }

    pub(crate) fn at(self, backend: &BackendHandle) -> String {
        let folder = backend.folder(folder_of(self.id.write));
        format!("{folder}/{}-{:x}-{}", self.id, self.site_key, hex::encode(self.salt))
    }
}

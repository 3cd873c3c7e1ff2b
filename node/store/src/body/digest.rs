//! The digests that are stored with a body.

use bytes::Bytes;
use mucura_metadata::{Checksum as ChecksumRecord, ChecksumKind};
use mucura_s3_wire::checksum::{Checksum, Digests};
use mucura_types::BodySums;

use crate::error::StoreError;

/// What is stored with every body besides its bytes.
pub(crate) struct Sums {
    /// The entity tag.
    pub(crate) md5: [u8; 16],
    pub(crate) sums: BodySums,
    pub(crate) checksum: ChecksumRecord,
}

impl Sums {
    /// Takes them from the digests of a body. `asked` is the checksum that the client asked for; without one it is
    /// CRC64NVME, as on AWS.
    ///
    /// # Errors
    /// `Internal` if the plan of the body did not ask for them.
    pub(crate) fn of(digests: &Digests, asked: Option<ChecksumRecord>) -> Result<Self, StoreError> {
        let (Some(md5), Some(sums)) = (digests.md5, digests.sums) else {
            return Err(StoreError::internal("an object was stored without its checksums"));
        };
        Ok(Self { md5, sums, checksum: asked.unwrap_or_else(|| checksum_record(&sums.into())) })
    }
}

/// The record of a checksum over all bytes of an object or part.
pub fn checksum_record(checksum: &Checksum) -> ChecksumRecord {
    let value = Bytes::copy_from_slice(checksum.as_bytes());
    ChecksumRecord { algorithm: checksum.algorithm(), kind: ChecksumKind::FullObject, value }
}

//! The digests that are stored with a body.

use bytes::Bytes;
use mucura_metadata::{Checksum as ChecksumRecord, ChecksumKind, ETag};
use mucura_s3_wire::checksum::{Checksum, Digests, Md5};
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

/// The ETag of an object in parts: the MD5 of their MD5s, and their number.
pub fn multipart_etag(parts: &[(u16, [u8; 16])]) -> ETag {
    let mut md5 = Md5::default();
    for (_, part) in parts {
        md5.update(part);
    }
    // A list has 10,000 parts at most.
    ETag { md5: md5.finish(), parts: Some(u16::try_from(parts.len()).unwrap_or(u16::MAX)) }
}

/// The record of a checksum over all bytes of an object or part.
pub fn checksum_record(checksum: &Checksum) -> ChecksumRecord {
    let value = Bytes::copy_from_slice(checksum.as_bytes());
    ChecksumRecord { algorithm: checksum.algorithm(), kind: ChecksumKind::FullObject, value }
}

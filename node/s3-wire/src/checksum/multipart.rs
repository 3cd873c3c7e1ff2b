//! The checksum of an object that was uploaded in parts, worked out from those of the parts.

use crc_fast::checksum_combine;
use mucura_types::{BodySums, ChecksumAlgorithm, ChecksumType};

use crate::checksum::algorithm::{Checksum, ChecksumHasher, crc_of};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartChecksum {
    pub checksum: Checksum,
    /// The length of the part in bytes.
    pub len: u64,
}

/// The checksum of a stored object, as responses carry it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ObjectChecksum {
    pub value: Checksum,
    /// Whether the value covers the bytes of the object or the checksums of its parts.
    pub kind: ChecksumType,
    /// The number of parts, which is written after a composite value.
    pub parts: u32,
}

impl ObjectChecksum {
    /// The form that headers and XML have: base64, followed by `-` and the number of parts if it is
    /// composite.
    pub fn to_text(&self) -> String {
        match self.kind {
            ChecksumType::FullObject => self.value.to_base64(),
            ChecksumType::Composite => format!("{}-{}", self.value.to_base64(), self.parts),
        }
    }
}

/// The composite checksum: that of the parts' checksums, in order. `None` if a part has another algorithm.
pub fn composite(algorithm: ChecksumAlgorithm, parts: &[PartChecksum]) -> Option<Checksum> {
    let mut hasher = ChecksumHasher::new(algorithm);
    for part in parts {
        if part.checksum.algorithm() != algorithm {
            return None;
        }
        hasher.update(part.checksum.as_bytes());
    }
    Some(hasher.finish())
}

/// The checksum of the object's bytes, worked out from those of its parts. Only CRCs allow this: `None` for
/// another algorithm, and if the parts do not all have this one.
pub fn combine(algorithm: ChecksumAlgorithm, parts: &[PartChecksum]) -> Option<Checksum> {
    let crc = crc_of(algorithm)?;
    let mut whole = ChecksumHasher::new(algorithm).finish().crc_value();
    for part in parts {
        if part.checksum.algorithm() != algorithm {
            return None;
        }
        if part.len > 0 {
            whole = checksum_combine(crc, whole, part.checksum.crc_value(), part.len);
        }
    }
    Some(Checksum::from_crc(algorithm, whole))
}

/// The sums of a body that is followed by a part of `len` bytes.
pub fn append_sums(body: BodySums, part: BodySums, len: u64) -> BodySums {
    if len == 0 {
        return body;
    }
    BodySums {
        crc64nvme: checksum_combine(crc_fast::CrcAlgorithm::Crc64Nvme, body.crc64nvme, part.crc64nvme, len),
        adler32: body.adler32.followed_by(part.adler32, len),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn combined_parts_have_the_checksum_of_the_whole(parts in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..60), 0..6)) {
            for &algorithm in ChecksumAlgorithm::ALL {
                let checksums: Vec<_> = parts
                    .iter()
                    .map(|part| PartChecksum {
                        checksum: ChecksumHasher::checksum(algorithm, part),
                        len: part.len() as u64,
                    })
                    .collect();
                let whole = ChecksumHasher::checksum(algorithm, &parts.concat());
                let expected = algorithm.is_crc().then_some(whole);
                prop_assert_eq!(combine(algorithm, &checksums), expected);

                let values: Vec<u8> =
                    checksums.iter().flat_map(|part| part.checksum.as_bytes().to_vec()).collect();
                let over_values = ChecksumHasher::checksum(algorithm, &values);
                prop_assert_eq!(composite(algorithm, &checksums), Some(over_values));
            }
        }
    }

    #[test]
    fn parts_of_another_algorithm_do_not_combine() {
        let part =
            PartChecksum { checksum: ChecksumHasher::checksum(ChecksumAlgorithm::Crc32, b"a"), len: 1 };
        assert_eq!(combine(ChecksumAlgorithm::Crc32c, &[part]), None);
        assert_eq!(composite(ChecksumAlgorithm::Sha1, &[part]), None);
    }
}

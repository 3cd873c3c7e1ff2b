//! Checksums of objects and parts, between the records that store them and the wire.

use bytes::Bytes;
use mucura_metadata::{Checksum as ChecksumRecord, ChecksumKind, PartRecord, VersionSummary};
use mucura_s3_wire::checksum::{Checksum, ObjectChecksum, PartChecksum, combine, composite};
use mucura_s3_wire::dav::KnownChecksums;
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_store::checksum_record;
use mucura_types::{ChecksumAlgorithm, ChecksumType};

/// A stored checksum as answers have it; none if its length is wrong.
pub(crate) fn to_wire(record: &ChecksumRecord) -> Option<ObjectChecksum> {
    let value = Checksum::from_bytes(record.algorithm, &record.value)?;
    let (kind, parts) = match record.kind {
        ChecksumKind::FullObject => (ChecksumType::FullObject, 0),
        ChecksumKind::Composite(parts) => (ChecksumType::Composite, u32::from(parts)),
    };
    Some(ObjectChecksum { value, kind, parts })
}

/// The checksums of all bytes of a version. A multipart object has no MD5.
pub fn known(summary: &VersionSummary) -> KnownChecksums {
    let whole = summary.checksum.as_ref().filter(|record| record.kind == ChecksumKind::FullObject);
    KnownChecksums {
        adler32: Some(summary.adler32),
        md5: summary.etag.parts.is_none().then_some(summary.etag.md5),
        sha256: None,
        of_s3: whole.and_then(to_wire).map(|checksum| checksum.value),
    }
}

/// Algorithm and type, which are all that listings have of a checksum.
pub(crate) fn kind_of(record: &ChecksumRecord) -> (ChecksumAlgorithm, ChecksumType) {
    let kind = match record.kind {
        ChecksumKind::FullObject => ChecksumType::FullObject,
        ChecksumKind::Composite(_) => ChecksumType::Composite,
    };
    (record.algorithm, kind)
}

/// The checksum of an object made of `parts`, of the kind that its upload was begun with: without one, CRC64NVME
/// as on AWS. None if a part has no checksum of that algorithm.
pub fn of_parts(
    kind: Option<(ChecksumAlgorithm, ChecksumType)>,
    parts: &[PartRecord],
) -> Option<ChecksumRecord> {
    let Some((algorithm, kind)) = kind else {
        let sums = parts.iter().map(|part| PartChecksum { checksum: part.sums.into(), len: part.size });
        let whole = combine(ChecksumAlgorithm::Crc64Nvme, &sums.collect::<Vec<_>>())?;
        return Some(checksum_record(&whole));
    };
    let sums: Option<Vec<PartChecksum>> = parts
        .iter()
        .map(|part| {
            let record = part.checksum.as_ref().filter(|record| record.algorithm == algorithm)?;
            Some(PartChecksum { checksum: Checksum::from_bytes(algorithm, &record.value)?, len: part.size })
        })
        .collect();
    let sums = sums?;
    let (value, kind) = match kind {
        ChecksumType::FullObject => (combine(algorithm, &sums)?, ChecksumKind::FullObject),
        ChecksumType::Composite => {
            let parts = u16::try_from(sums.len()).ok()?;
            (composite(algorithm, &sums)?, ChecksumKind::Composite(parts))
        }
    };
    Some(ChecksumRecord { algorithm, kind, value: Bytes::copy_from_slice(value.as_bytes()) })
}

/// A part must be sent with the algorithm that its upload was begun with, or
/// with none: then we compute it.
pub(crate) fn check_part_algorithm(
    upload: Option<ChecksumAlgorithm>,
    sent: Option<ChecksumAlgorithm>,
) -> Result<(), S3Error> {
    match (upload, sent) {
        (Some(upload), Some(sent)) if upload != sent => Err(S3Error::with_message(
            ErrorCode::InvalidRequest,
            format!(
                "Checksum Type mismatch occurred, expected checksum Type: {}, actual checksum Type: {}",
                upload.as_str().to_ascii_lowercase(),
                sent.as_str().to_ascii_lowercase()
            ),
        )),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use mucura_metadata::Body;
    use mucura_s3_wire::checksum::{BodyHasher, BodyPlan, ChecksumHasher};
    use mucura_types::{BodySums, Timestamp, WriteId};

    fn crc64nvme(bytes: &[u8]) -> u64 {
        BodyHasher::digests(BodyPlan::default(), bytes).sums.unwrap().crc64nvme
    }

    fn part(bytes: &[u8], algorithm: ChecksumAlgorithm) -> PartRecord {
        let value = ChecksumHasher::checksum(algorithm, bytes);
        PartRecord {
            size: bytes.len() as u64,
            md5: [0; 16],
            modified: Timestamp(0),
            checksum: Some(checksum_record(&value)),
            sums: BodySums { crc64nvme: crc64nvme(bytes), ..BodySums::default() },
            body: Body::Chunks(WriteId::default()),
            seal: None,
        }
    }

    #[test]
    fn the_parts_give_the_checksum_of_the_object() {
        for &algorithm in ChecksumAlgorithm::ALL {
            let parts = [part(b"1234", algorithm), part(b"", algorithm), part(b"56789", algorithm)];
            let whole = of_parts(Some((algorithm, ChecksumType::FullObject)), &parts)
                .map(|sum| to_wire(&sum).unwrap());
            let expected =
                algorithm.is_crc().then(|| ChecksumHasher::checksum(algorithm, b"123456789").to_base64());
            assert_eq!(whole.map(|sum| sum.to_text()), expected, "{algorithm:?}");
            let sums: Vec<u8> =
                parts.iter().flat_map(|part| part.checksum.clone().unwrap().value.to_vec()).collect();
            let composite =
                to_wire(&of_parts(Some((algorithm, ChecksumType::Composite)), &parts).unwrap()).unwrap();
            let expected = format!("{}-3", ChecksumHasher::checksum(algorithm, &sums).to_base64());
            assert_eq!(composite.to_text(), expected);
        }
    }

    #[test]
    fn a_part_of_another_algorithm_leaves_the_object_without() {
        let parts = [part(b"1", ChecksumAlgorithm::Crc32), part(b"2", ChecksumAlgorithm::Sha1)];
        assert_eq!(of_parts(Some((ChecksumAlgorithm::Crc32, ChecksumType::Composite)), &parts), None);
        let whole = ChecksumHasher::checksum(ChecksumAlgorithm::Crc64Nvme, b"12");
        assert_eq!(of_parts(None, &parts), Some(checksum_record(&whole)), "the upload asked for none");
    }

    #[test]
    fn a_part_is_sent_with_the_algorithm_of_its_upload_or_with_none() {
        let crc = Some(ChecksumAlgorithm::Crc32);
        assert!(check_part_algorithm(crc, Some(ChecksumAlgorithm::Crc32)).is_ok());
        assert!(check_part_algorithm(crc, None).is_ok());
        assert!(check_part_algorithm(None, Some(ChecksumAlgorithm::Sha1)).is_ok());
        let refused = check_part_algorithm(crc, Some(ChecksumAlgorithm::Sha1)).unwrap_err();
        assert_eq!(refused.code, ErrorCode::InvalidRequest);
    }
}

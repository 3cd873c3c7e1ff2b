//! The end of a multipart upload: its parts become an object.

use mucura_metadata::{Checksum, ETag, PartRecord, UploadRecord};
use mucura_s3_wire::checksum as wire;
use mucura_s3_wire::request::CompleteMultipartUpload;
use mucura_s3_wire::xml::{self, CompletedPart, parse_complete};
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_store::{CompleteRequest, multipart_etag};
use mucura_types::ChecksumAlgorithm;

use crate::access::grant::{Granted, Key};
use crate::answer::Answer;
use crate::body::document::read_document;
use crate::body::payload::Payload;
use crate::bucket::lifecycle::{Current, Lifecycle};
use crate::errors::Failure;
use crate::object::{checksums, conditions, encryption, put_object};
use crate::request::call::Call;
use crate::request::ids::parse_upload_id;
use crate::upload::uploads;

pub(crate) async fn complete(
    call: &Call<'_>,
    key: Granted<Key>,
    request: CompleteMultipartUpload,
    payload: &mut Payload,
) -> Result<Answer, Failure> {
    let bucket = &key.bucket;
    let id = parse_upload_id(&request.upload_id)?;
    put_object::allow_condition(call, &key, &request.condition).await?;
    let listed = read_document(call, request.body.clone(), payload, parse_complete).await?;
    let parts = listed.iter().map(tag_of).collect::<Result<Vec<_>, S3Error>>()?;
    let etag = multipart_etag(&parts);
    let mut encrypted = None;
    // None if the upload is over: then the store answers as it did the first time, and the object tells the rest.
    let mut size_and_attributes = None;
    let checksum = match key.find_upload(&call.fresh, id).await? {
        None => None,
        Some(upload) => {
            uploads::check_who_continues(call, bucket, &upload)?;
            encrypted = upload.attributes.encryption.clone();
            let has_checksum = upload.checksum.is_some();
            let customer = encryption::of_completion(&call.facts.head, encrypted.as_ref(), has_checksum)?;
            if let (Some(encryption), Some(customer)) = (&encrypted, &customer) {
                call.fresh.check_key(bucket.record.id, &request.key, encryption, Some(customer))?;
            }
            let numbers = parts.iter().map(|(number, _)| *number).collect();
            let stored = call.fresh.parts_named(id, numbers).await?;
            let size = stored.iter().flatten().map(|part| part.size).sum::<u64>();
            let checksum = verify(&request, &upload, &listed, stored)?;
            size_and_attributes = Some((size, upload.attributes));
            checksum
        }
    };
    let lifecycle = Lifecycle::of(call, bucket).await?;
    let complete = CompleteRequest {
        bucket: bucket.record.id,
        key: request.key.clone(),
        upload: id,
        parts,
        etag,
        checksum,
        condition: conditions::of_write(call, &key, &request.condition),
        origin: call.origin(),
    };
    let stored = call.store().complete_upload(complete).await;
    let stored = stored.map_err(|error| conditions::explain(call, &key, error.into()))?;
    call.complete_save(bucket.record.id, request.key.clone(), stored.order).await;
    let checksum = stored.checksum.as_ref().and_then(checksums::to_wire);
    let etag = stored.etag.to_string();
    let document = xml::complete_multipart_upload(
        &call.incoming.url(),
        &request.bucket,
        &request.key,
        &etag,
        checksum.as_ref(),
    );
    let mut answer = Answer::xml(document);
    bucket.show_new_version(stored.version, &mut answer.headers);
    if size_and_attributes.is_none()
        && let Some(object) = key.find(&call.fresh, Some(stored.version)).await?
        && object.order == stored.order
    {
        let record = object.record;
        encrypted = record.attributes.encryption.clone();
        size_and_attributes = Some((record.summary.size, record.attributes));
    }
    if let Some((size, attributes)) = &size_and_attributes {
        let (key, modified_ms) = (&request.key, stored.modified.0);
        let current = Current { key, size: *size, modified_ms, attributes };
        lifecycle.show_expiration(&current, &mut answer.headers);
    }
    encryption::show(encrypted.as_ref(), &mut answer.headers);
    Ok(answer)
}

/// Number and MD5 of a part of the list; `InvalidPart` for an ETag that no part
/// can have.
fn tag_of(part: &CompletedPart) -> Result<(u16, [u8; 16]), S3Error> {
    match part.etag.parse::<ETag>() {
        Ok(ETag { md5, parts: None }) => Ok((part.part_number, md5)),
        _ => Err(invalid_part(part.part_number)),
    }
}

fn invalid_part(number: u16) -> S3Error {
    S3Error::new(ErrorCode::InvalidPart).field("PartNumber", number.to_string())
}

/// Compares the client's list with the stored parts, as far as the state machine
/// does not, and computes the checksum of the object.
fn verify(
    request: &CompleteMultipartUpload,
    upload: &UploadRecord,
    listed: &[CompletedPart],
    stored: Vec<Option<PartRecord>>,
) -> Result<Option<Checksum>, S3Error> {
    let mut parts = Vec::with_capacity(stored.len());
    for (listed, stored) in listed.iter().zip(stored) {
        let part = stored.ok_or_else(|| invalid_part(listed.part_number))?;
        // Another upload replaced the part: its size and checksum are not the listed one's.
        if tag_of(listed)?.1 != part.md5 {
            return Err(invalid_part(listed.part_number));
        }
        let stored = part.checksum.as_ref().and_then(checksums::to_wire).map(|checksum| checksum.value);
        let differs = |expected: wire::Checksum| match stored {
            Some(stored) if stored.algorithm() == expected.algorithm() => stored != expected,
            // Nobody computed this checksum. In an upload with an algorithm the list must name that one.
            _ => upload.checksum.is_some(),
        };
        if listed.checksum.is_some_and(differs) {
            return Err(invalid_part(listed.part_number));
        }
        parts.push(part);
    }
    if request.object_len.is_some_and(|expected| expected != parts.iter().map(|part| part.size).sum::<u64>())
    {
        return Err(S3Error::with_message(
            ErrorCode::InvalidRequest,
            "The provided 'x-amz-mp-object-size' header value does not match what was computed.",
        ));
    }
    if let (Some(expected), Some(kind)) = (request.checksum_type, upload.checksum)
        && expected != kind.1
    {
        return Err(S3Error::with_message(
            ErrorCode::InvalidRequest,
            "The checksum type of the upload differs from x-amz-checksum-type.",
        ));
    }
    let checksum = checksums::of_parts(upload.checksum, &parts);
    let algorithm = upload.checksum.map(|(algorithm, _)| algorithm);
    checksums::check_part_algorithm(algorithm, request.checksum.map(|expected| expected.algorithm()))?;
    // As with AWS, an upload that was begun without an algorithm has no checksum of others to compare with.
    let known = algorithm.unwrap_or(ChecksumAlgorithm::Crc64Nvme);
    if let Some(expected) = request.checksum.filter(|expected| expected.algorithm() == known)
        && checksum.as_ref().and_then(checksums::to_wire).map(|checksum| checksum.value) != Some(expected)
    {
        return Err(S3Error::with_message(
            ErrorCode::BadDigest,
            format!(
                "The {} you specified did not match the calculated checksum.",
                expected.algorithm().as_str()
            ),
        ));
    }
    Ok(checksum)
}

#[cfg(test)]
mod tests {
    use md5::{Digest, Md5};

    use super::*;
    use mucura_metadata::{Attributes, Body};
    use mucura_s3_wire::checksum::{BodyHasher, BodyPlan, ChecksumHasher};
    use mucura_s3_wire::conditions::WriteCondition;
    use mucura_s3_wire::request::{BodyLen, RequestBody};
    use mucura_s3_wire::sigv4::PayloadMode;
    use mucura_store::checksum_record;
    use mucura_types::{ChecksumType, Timestamp, UserId, WriteId};

    fn crc(bytes: &[u8]) -> wire::Checksum {
        ChecksumHasher::checksum(ChecksumAlgorithm::Crc32, bytes)
    }

    fn stored(bytes: &[u8]) -> Option<PartRecord> {
        Some(PartRecord {
            size: bytes.len() as u64,
            md5: Md5::digest(bytes).into(),
            modified: Timestamp(0),
            checksum: Some(checksum_record(&crc(bytes))),
            sums: BodyHasher::digests(BodyPlan::default(), bytes).sums.unwrap(),
            body: Body::Chunks(WriteId::default()),
            seal: None,
        })
    }

    fn listed(number: u16, bytes: &[u8], checksum: Option<wire::Checksum>) -> CompletedPart {
        CompletedPart { part_number: number, etag: hex::encode(Md5::digest(bytes)), checksum }
    }

    fn request() -> CompleteMultipartUpload {
        CompleteMultipartUpload {
            bucket: "b".to_owned(),
            key: "k".to_owned(),
            upload_id: "1-1".to_owned(),
            condition: WriteCondition::default(),
            checksum: None,
            checksum_type: None,
            object_len: None,
            body: RequestBody {
                len: BodyLen::Exactly(0),
                payload: PayloadMode::Unsigned,
                md5: None,
                checksum: None,
            },
        }
    }

    fn verified(
        change: impl FnOnce(&mut CompleteMultipartUpload, &mut Vec<CompletedPart>),
    ) -> Result<String, ErrorCode> {
        let mut request = request();
        let mut list = vec![listed(1, b"ab", Some(crc(b"ab"))), listed(3, b"c", None)];
        change(&mut request, &mut list);
        let upload = UploadRecord {
            created: Timestamp(0),
            initiator: UserId(1),
            owner: UserId(1),
            attributes: Attributes::default(),
            checksum: Some((ChecksumAlgorithm::Crc32, ChecksumType::FullObject)),
        };
        verify(&request, &upload, &list, vec![stored(b"ab"), stored(b"c")])
            .map(|sum| checksums::to_wire(&sum.unwrap()).unwrap().to_text())
            .map_err(|error| error.code)
    }

    #[test]
    fn the_tag_is_the_md5_of_the_md5s_and_their_number() {
        let parts = [(1, Md5::digest(b"a").into()), (7, Md5::digest(b"b").into())];
        let joined = [Md5::digest(b"a"), Md5::digest(b"b")].concat();
        assert_eq!(multipart_etag(&parts).to_string(), format!("{}-2", hex::encode(Md5::digest(joined))));
    }

    #[test]
    fn a_tag_that_no_part_has_is_an_invalid_part() {
        for etag in ["", "x", "0123-1", "d41d8cd98f00b204e9800998ecf8427e-1"] {
            let part = CompletedPart { part_number: 1, etag: etag.to_owned(), checksum: None };
            assert_eq!(tag_of(&part).unwrap_err().code, ErrorCode::InvalidPart, "{etag}");
        }
        assert!(tag_of(&listed(1, b"x", None)).is_ok());
    }

    #[test]
    fn what_the_client_says_of_parts_and_object_must_be_so() {
        assert_eq!(verified(|_, _| {}), Ok(crc(b"abc").to_base64()));
        assert_eq!(verified(|_, list| list[0].checksum = Some(crc(b"xx"))), Err(ErrorCode::InvalidPart));
        let replaced = |_: &mut _, list: &mut Vec<CompletedPart>| list[1] = listed(3, b"d", None);
        assert_eq!(verified(replaced), Err(ErrorCode::InvalidPart));
        assert_eq!(verified(|request, _| request.object_len = Some(3)), Ok(crc(b"abc").to_base64()));
        assert_eq!(verified(|request, _| request.object_len = Some(4)), Err(ErrorCode::InvalidRequest));
        assert_eq!(verified(|request, _| request.checksum = Some(crc(b"abc"))), Ok(crc(b"abc").to_base64()));
        assert_eq!(verified(|request, _| request.checksum = Some(crc(b"abd"))), Err(ErrorCode::BadDigest));
        assert_eq!(
            verified(|request, _| request.checksum_type = Some(ChecksumType::Composite)),
            Err(ErrorCode::InvalidRequest)
        );
    }

    #[test]
    fn a_checksum_that_nobody_computed_is_not_taken_for_a_wrong_one() {
        let mut request = request();
        request.checksum = Some(ChecksumHasher::checksum(ChecksumAlgorithm::Sha256, b"ab"));
        let sha = Some(ChecksumHasher::checksum(ChecksumAlgorithm::Sha256, b"ab"));
        let mut upload = UploadRecord {
            created: Timestamp(0),
            initiator: UserId(1),
            owner: UserId(1),
            attributes: Attributes::default(),
            checksum: None,
        };
        let crc64 = |bytes| ChecksumHasher::checksum(ChecksumAlgorithm::Crc64Nvme, bytes);
        let by_default = Ok(Some(checksum_record(&crc64(b"ab"))));
        let verify = |upload: &UploadRecord, listed| {
            verify(&request, upload, &[listed], vec![stored(b"ab")]).map_err(|error| error.code)
        };
        assert_eq!(verify(&upload, listed(1, b"ab", sha)), by_default);
        assert_eq!(verify(&upload, listed(1, b"ab", Some(crc(b"ab")))), by_default);
        assert_eq!(verify(&upload, listed(1, b"ab", Some(crc(b"xx")))), Err(ErrorCode::InvalidPart));
        upload.checksum = Some((ChecksumAlgorithm::Crc32, ChecksumType::FullObject));
        assert_eq!(verify(&upload, listed(1, b"ab", None)), Err(ErrorCode::InvalidRequest));
        assert_eq!(verify(&upload, listed(1, b"ab", sha)), Err(ErrorCode::InvalidPart));

        upload.checksum = None;
        let wrong = CompleteMultipartUpload { checksum: Some(crc64(b"xx")), ..self::request() };
        let refused = super::verify(&wrong, &upload, &[listed(1, b"ab", None)], vec![stored(b"ab")]);
        assert_eq!(
            refused.map_err(|error| error.code),
            Err(ErrorCode::BadDigest),
            "this one is always computed"
        );
    }

    #[test]
    fn a_part_that_is_not_there_is_an_invalid_part() {
        let upload = UploadRecord {
            created: Timestamp(0),
            initiator: UserId(1),
            owner: UserId(1),
            attributes: Attributes::default(),
            checksum: None,
        };
        let refused = verify(&request(), &upload, &[listed(9, b"x", None)], vec![None]).unwrap_err();
        assert_eq!(refused.code, ErrorCode::InvalidPart);
    }
}

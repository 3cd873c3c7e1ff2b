//! Multipart uploads: begun, sent in parts, listed and aborted.

use bytes::Bytes;
use http::{HeaderMap, HeaderName, header};
use mucura_metadata::{Lock, UploadQuery, UploadRecord};
use mucura_s3_wire::request::{CreateMultipartUpload, ListMultipartUploads, ListParts, UploadPart};
use mucura_s3_wire::xml::{self, ListedPart, ListedUpload, UploadPage};
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_store::{BodySize, NewUpload, PutPartRequest, ROOT_USER};
use mucura_types::{GroupRole, UserId, WriteId};

use crate::access::grant::{Granted, Key, Upload};
use crate::answer::headers::CHECKSUM_TYPE;
use crate::answer::{Answer, quoted, set};
use crate::body::payload::Payload;
use crate::body::upload_body;
use crate::bucket::Bucket;
use crate::bucket::lifecycle::Lifecycle;
use crate::bucket::listing::text;
use crate::errors::Failure;
use crate::object::locked_body::check_digest;
use crate::object::new_object::NewObject;
use crate::object::{checksums, encryption, put_object, storage_class};
use crate::request::call::Call;
use crate::request::ids::parse_upload_id;

const ALGORITHM: HeaderName = HeaderName::from_static("x-amz-checksum-algorithm");

pub(crate) async fn create(
    call: &Call<'_>,
    key: Granted<Key>,
    request: CreateMultipartUpload,
) -> Result<Answer, Failure> {
    let bucket = &key.bucket;
    let new = NewObject::prepare(call, &key, Some(&request.attributes), &request.settings).await?;
    let mut headers = HeaderMap::new();
    encryption::show_new(new.seal.as_ref(), &mut headers);
    let now_ms = call.shared.runtime.clock.now_ms();
    Lifecycle::of(call, bucket).await?.show_abort(&key.name, now_ms, &mut headers);
    let begun = NewUpload {
        bucket: bucket.record.id,
        key: key.name.clone(),
        initiator: call.user,
        owner: new.owner,
        attributes: new.attributes,
        checksum: request.checksum,
        seal: new.seal,
    };
    let upload = call.store().create_upload(begun, call.deadline()).await?;
    let document = xml::create_multipart_upload(&request.bucket, &request.key, &upload.to_string());
    let mut answer = Answer::xml(document);
    answer.headers.extend(headers);
    if let Some((algorithm, kind)) = request.checksum {
        set(&mut answer.headers, ALGORITHM, algorithm.as_str());
        set(&mut answer.headers, CHECKSUM_TYPE, kind.as_str());
    }
    Ok(answer)
}

pub(crate) async fn put_part(
    call: &Call<'_>,
    key: Granted<Key>,
    request: UploadPart,
    payload: &mut Payload,
) -> Result<Answer, Failure> {
    let upload = find(call, &key, &request.upload_id).await?;
    let is_locked = upload.record.attributes.lock != Lock::default();
    check_digest(&key.bucket, is_locked, &request.body, "Put Part")?;
    let algorithm = upload.record.checksum.map(|(algorithm, _)| algorithm);
    checksums::check_part_algorithm(algorithm, request.body.checksum.map(|sent| sent.algorithm))?;
    let part = new_part(call, &key, upload, request.part_number, upload_body::size_of(&request.body))?;
    let mut answer = Answer::ok();
    encryption::show(part.encryption.as_ref(), &mut answer.headers);
    let mut body = call.upload(request.body, payload)?.wanting(algorithm);
    let stored = match call.store_part(part, &mut body).await {
        Ok(stored) => stored,
        Err(error) => return Err(body.explain(error)),
    };
    answer = answer.with(header::ETAG, &quoted(stored.etag));
    put_object::show_checksum(&stored.checksum, &mut answer.headers);
    answer.headers.remove(CHECKSUM_TYPE);
    Ok(answer)
}

/// The request to store a part of an upload, except for its bytes.
pub(crate) fn new_part(
    call: &Call<'_>,
    key: &Granted<Key>,
    upload: UploadToContinue,
    number: u16,
    size: BodySize,
) -> Result<PutPartRequest, Failure> {
    let UploadToContinue { id, record } = upload;
    Ok(PutPartRequest {
        is_chunk: false,
        bucket: key.bucket.record.id,
        key: key.name.clone(),
        owner: record.owner,
        upload: id,
        number,
        size,
        customer_key: encryption::of_part(&call.facts.head, record.attributes.encryption.as_ref())?,
        encryption: record.attributes.encryption,
    })
}

pub(crate) async fn abort(call: &Call<'_>, upload: Granted<Upload>) -> Result<Answer, Failure> {
    let bucket = upload.bucket.record.id;
    call.store().abort_upload(bucket, &upload.key, upload.id, call.deadline()).await?;
    Ok(Answer::no_content())
}

pub(crate) async fn list_parts(
    call: &Call<'_>,
    granted: Granted<Upload>,
    request: ListParts,
) -> Result<Answer, Failure> {
    let upload = granted.record.clone().ok_or(ErrorCode::NoSuchUpload)?;
    let after = u16::try_from(request.part_number_marker).unwrap_or(u16::MAX);
    let max = usize::try_from(request.max_parts).unwrap_or(usize::MAX);
    let page = call.fresh.parts(granted.id, after, max).await?;
    let parts: Vec<ListedPart> = page
        .parts
        .iter()
        .map(|(number, part)| ListedPart {
            part_number: *number,
            last_modified_ms: part.modified.0,
            etag: hex::encode(part.md5),
            size: part.size,
            checksum: part.checksum.as_ref().and_then(checksums::to_wire).map(|checksum| checksum.value),
        })
        .collect();
    let next = parts.last().filter(|_| page.truncated).map(|part| part.part_number);
    let (initiator, owner) = (call.owner(upload.initiator).await?, call.owner(upload.owner).await?);
    let checksum = upload.checksum;
    let class = storage_class::listed(upload.attributes.storage_class);
    let mut answer =
        Answer::xml(xml::list_parts(&request, &initiator, &owner, &class, checksum, &parts, next));
    let lifecycle = Lifecycle::of(call, &granted.bucket).await?;
    lifecycle.show_abort(&granted.key, upload.created.0, &mut answer.headers);
    Ok(answer)
}

pub(crate) async fn list(
    call: &Call<'_>,
    bucket: Granted<Bucket>,
    request: ListMultipartUploads,
) -> Result<Answer, Failure> {
    let after_id =
        match &request.upload_id_marker[..] {
            "" => None,
            _ if request.key_marker.is_empty() => None,
            marker => Some(marker.parse::<WriteId>().map_err(|_| {
                S3Error::invalid_argument("Invalid uploadId marker", "upload-id-marker", marker)
            })?),
        };
    let query = UploadQuery {
        prefix: Bytes::from(request.prefix.clone()),
        delimiter: Bytes::from(request.delimiter.clone().unwrap_or_default()),
        after: Bytes::from(request.key_marker.clone()),
        after_id,
        max: usize::try_from(request.max_uploads).unwrap_or(usize::MAX),
    };
    let found = bucket.uploads(&call.fresh, query).await?;
    let users = found.uploads.iter().flat_map(|upload| [upload.record.initiator, upload.record.owner]);
    let users = call.owners(users).await?;
    let uploads: Vec<ListedUpload> = found
        .uploads
        .into_iter()
        .map(|upload| ListedUpload {
            initiator: users.of(upload.record.initiator),
            owner: users.of(upload.record.owner),
            key: text(&upload.key),
            upload_id: upload.id.to_string(),
            initiated_ms: upload.record.created.0,
            storage_class: storage_class::listed(upload.record.attributes.storage_class),
            checksum: upload.record.checksum,
        })
        .collect();
    let common_prefixes: Vec<String> = found.common_prefixes.iter().map(text).collect();
    let next = found.truncated.then(|| last_of(&uploads, &common_prefixes));
    let page = UploadPage { uploads, common_prefixes, next };
    Ok(Answer::xml(xml::list_multipart_uploads(&request, &page)))
}

/// The last row of a page: an upload, or a common prefix, which has no id.
fn last_of(uploads: &[ListedUpload], common_prefixes: &[String]) -> (String, String) {
    let upload = uploads.last().map(|upload| (upload.key.clone(), upload.upload_id.clone()));
    let prefix = common_prefixes.last().map(|prefix| (prefix.clone(), String::new()));
    upload.into_iter().chain(prefix).max().unwrap_or_default()
}

/// An upload that is under way and that the caller may add parts to.
pub(crate) struct UploadToContinue {
    id: WriteId,
    pub(crate) record: UploadRecord,
}

pub(crate) async fn find(call: &Call<'_>, key: &Granted<Key>, id: &str) -> Result<UploadToContinue, Failure> {
    let id = parse_upload_id(id)?;
    let record = key.find_upload(&call.fresh, id).await?;
    let record = record.ok_or(ErrorCode::NoSuchUpload)?;
    check_who_continues(call, &key.bucket, &record)?;
    Ok(UploadToContinue { id, record })
}

/// `AccessDenied` unless the caller may add parts to an upload and complete it,
/// provided that they may write there at all.
pub(crate) fn check_who_continues(
    call: &Call<'_>,
    bucket: &Bucket,
    upload: &UploadRecord,
) -> Result<(), Failure> {
    let is_manager = call.requester().role_in(bucket.record.owner) == Some(GroupRole::Manager);
    // The visitor of a drop box has a folder of its own.
    if is_manager || call.is_link_visitor() || may_continue(call.user, upload, bucket.record.owner) {
        return Ok(());
    }
    tracing::debug!("deny: another began the upload");
    Err(ErrorCode::AccessDenied.into())
}

/// The user who began it, the owner of the bucket, and operators: an object
/// made of anyone else's parts would belong to the user who began it.
fn may_continue(user: UserId, upload: &UploadRecord, bucket_owner: UserId) -> bool {
    [upload.initiator, bucket_owner, ROOT_USER].contains(&user)
}

#[cfg(test)]
mod tests {
    use super::*;
    use mucura_metadata::Attributes;
    use mucura_s3_wire::xml::Owner;
    use mucura_store::ANONYMOUS_USER;
    use mucura_types::Timestamp;

    #[test]
    fn a_page_of_uploads_ends_with_whatever_sorts_last() {
        let upload = |key: &str| ListedUpload {
            key: key.to_owned(),
            upload_id: "1-2".to_owned(),
            initiated_ms: 0,
            initiator: Owner { id: String::new(), display_name: String::new() },
            owner: Owner { id: String::new(), display_name: String::new() },
            storage_class: "STANDARD".into(),
            checksum: None,
        };
        let pair = |key: &str, id: &str| (key.to_owned(), id.to_owned());
        assert_eq!(last_of(&[upload("b")], &["a/".to_owned()]), pair("b", "1-2"));
        assert_eq!(last_of(&[upload("a")], &["b/".to_owned()]), pair("b/", ""));
        assert_eq!(last_of(&[], &["b/".to_owned()]), pair("b/", ""));
    }

    #[test]
    fn an_upload_is_continued_by_who_began_it() {
        let upload = UploadRecord {
            created: Timestamp(0),
            initiator: UserId(8),
            owner: UserId(9),
            attributes: Attributes::default(),
            checksum: None,
        };
        let may = |user| may_continue(user, &upload, UserId(7));
        assert!(may(UserId(8)) && may(UserId(7)) && may(ROOT_USER));
        assert!(!may(UserId(9)) && !may(UserId(10)) && !may(ANONYMOUS_USER));
    }
}

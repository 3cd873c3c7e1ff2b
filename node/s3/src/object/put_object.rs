//! PutObject, and what other uploads share with it.

use http::{HeaderMap, HeaderName, header};
use mucura_metadata::Checksum;
use mucura_s3_wire::conditions::WriteCondition;
use mucura_s3_wire::config::lock::LockHeaders;
use mucura_s3_wire::dav::StatedChecksums;
use mucura_s3_wire::request::PutObject;
use mucura_store::PutObjectRequest;

use crate::access::grant::{Granted, Key};
use crate::answer::headers::CHECKSUM_TYPE;
use crate::answer::{Answer, quoted, set};
use crate::body::payload::Payload;
use crate::body::upload_body;
use crate::bucket::lifecycle::Lifecycle;
use crate::errors::Failure;
use crate::object::locked_body::check_digest;
use crate::object::new_object::NewObject;
use crate::object::{checksums, conditions, encryption};
use crate::request::call::Call;

/// `stated` has the checksums of a WebDAV client.
pub async fn put(
    call: &Call<'_>,
    key: Granted<Key>,
    (request, stated): (PutObject, StatedChecksums),
    payload: &mut Payload,
) -> Result<Answer, Failure> {
    let bucket = &key.bucket;
    let is_locked = request.settings.lock != LockHeaders::default();
    if stated.is_empty() {
        check_digest(bucket, is_locked, &request.body, "Put Object")?;
    }
    let put = prepare(call, &key, &request).await?;
    let lifecycle = Lifecycle::of(call, bucket).await?;
    let attributes = put.attributes.clone();
    let mut answer = Answer::ok();
    encryption::show_new(put.seal.as_ref(), &mut answer.headers);
    let mut body = call.upload(request.body, payload)?.expecting(stated)?;
    let stored = match call.store_object(put, &mut body).await {
        Ok(stored) => stored,
        Err(error) => return Err(conditions::explain(call, &key, body.explain(error))),
    };
    answer = answer.with(header::ETAG, &quoted(stored.etag));
    if let Some(checksum) = &stored.checksum {
        show_checksum(checksum, &mut answer.headers);
    }
    bucket.show_new_version(stored.version, &mut answer.headers);
    lifecycle.show_new(&key.name, &stored, &attributes, &mut answer.headers);
    Ok(answer)
}

/// Checks all that the head of an upload asks for, and describes the object to the store.
pub async fn prepare(
    call: &Call<'_>,
    key: &Granted<Key>,
    request: &PutObject,
) -> Result<PutObjectRequest, Failure> {
    let new = NewObject::prepare(call, key, Some(&request.attributes), &request.settings).await?;
    check_early(call, key, &request.condition).await?;
    Ok(PutObjectRequest {
        bucket: key.bucket.record.id,
        key: key.name.clone(),
        owner: new.owner,
        size: upload_body::size_of(&request.body),
        attributes: new.attributes,
        condition: conditions::of_write(call, key, &request.condition),
        origin: call.origin(),
        seal: new.seal,
    })
}

/// Answers a condition that does not hold now before the body is read. One
/// that holds is decided again with the write.
pub async fn check_early(
    call: &Call<'_>,
    key: &Granted<Key>,
    condition: &WriteCondition,
) -> Result<(), Failure> {
    if *condition == WriteCondition::default() {
        return Ok(());
    }
    call.fresh.check_write(&key.bucket.record, !call.incoming.options.decides_locally).await?;
    let object = key.find(&call.fresh, None).await?;
    if condition.asks_for_tag() {
        call.require_read(key, object.as_ref())?;
    }
    let etag = object.map(|object| object.record.summary.etag.to_string());
    Ok(condition.check(etag.as_deref())?)
}

/// Asks for the right to read the object if the condition is one on its ETag,
/// as the outcome tells what the object is.
pub(crate) async fn allow_condition(
    call: &Call<'_>,
    key: &Granted<Key>,
    condition: &WriteCondition,
) -> Result<(), Failure> {
    if !condition.asks_for_tag() {
        return Ok(());
    }
    let object = key.find(&call.fresh, None).await?;
    call.require_read(key, object.as_ref())
}

/// Sets the headers for a checksum.
pub(crate) fn show_checksum(checksum: &Checksum, headers: &mut HeaderMap) {
    if let Some(checksum) = checksums::to_wire(checksum) {
        set(headers, HeaderName::from_static(checksum.value.algorithm().header()), &checksum.to_text());
        set(headers, CHECKSUM_TYPE, checksum.kind.as_str());
    }
}

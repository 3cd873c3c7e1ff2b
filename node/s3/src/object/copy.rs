//! The operations CopyObject and UploadPartCopy.

use std::sync::Arc;

use http::{HeaderMap, HeaderName};
use mucura_access::policy::Action;
use mucura_metadata::{Origin, Versioning, operations};
use mucura_s3_wire::range::ByteSpan;
use mucura_s3_wire::request::{self as wire, OBJECT_PART_LEN_MAX, UploadPartCopy};
use mucura_s3_wire::xml::{self, CopyResult};
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_store::encryption::CustomerKey;
use mucura_store::{BodySize, CopySource, PutObjectRequest, StoreError};
use mucura_types::ChecksumAlgorithm;

use crate::access::actions::{READ, READ_TAGS};
use crate::access::grant::{Granted, Key, Object};
use crate::answer::{Answer, set};
use crate::bucket::Bucket;
use crate::bucket::lifecycle::{Current, Lifecycle};
use crate::errors::Failure;
use crate::object::new_object::NewObject;
use crate::object::put_object::check_early;
use crate::object::{checksums, conditions, encryption, writer};
use crate::request::call::Call;
use crate::request::ids::parse_version;
use crate::upload::uploads;

const COPY_SOURCE_VERSION: HeaderName = HeaderName::from_static("x-amz-copy-source-version-id");

pub(crate) async fn copy_object(
    call: &Call<'_>,
    key: Granted<Key>,
    request: wire::CopyObject,
) -> Result<Answer, Failure> {
    let bucket = &key.bucket;
    let source = find_source(call, &request.source).await?;
    let new = NewObject::prepare(call, &key, request.attributes.as_ref(), &request.settings).await?;
    check_early(call, &key, &request.condition).await?;
    let record = &source.object.info.record;
    let span = ByteSpan { start: 0, end: record.summary.size };
    let algorithm =
        request.checksum_algorithm.or(record.summary.checksum.as_ref().map(|checksum| checksum.algorithm));
    let mut attributes = new.attributes;
    if request.attributes.is_none() {
        attributes.user.clone_from(&record.attributes.user);
        let redirect = std::mem::take(&mut attributes.headers);
        attributes.headers.clone_from(&record.attributes.headers);
        // A redirect is of its own object, not of those made from it.
        attributes.headers.retain(|(name, _)| !name.starts_with("x-amz-"));
        attributes.headers.extend(redirect);
        writer::note(&mut attributes, call.user, new.owner);
    }
    if let Some(id) = call.incoming.options.origin.operation() {
        operations::mark(&mut attributes, call.store().site(), id);
    }
    if request.settings.tags.is_none() && !record.attributes.tags.is_empty() {
        call.require_on_object(&source.object, READ_TAGS.for_version(source.object.version))?;
        call.require_on_new_object(&key, Action::PutObjectTagging, new.owner)?;
        attributes.tags.clone_from(&record.attributes.tags);
    }
    let lifecycle = Lifecycle::of(call, bucket).await?;
    let size = check_len(span, call.object_len_max)?;
    let put = PutObjectRequest {
        bucket: bucket.record.id,
        key: key.name.clone(),
        owner: new.owner,
        size: BodySize::Exact(size),
        attributes: attributes.clone(),
        condition: conditions::of_write(call, &key, &request.condition),
        origin: Origin { kind: call.incoming.options.origin.of_copy(), ..call.origin() },
        seal: new.seal,
    };
    let mut headers = HeaderMap::new();
    encryption::show_new(put.seal.as_ref(), &mut headers);
    let in_place = match source.can_keep_its_data(&key, request.checksum_algorithm) {
        true => Box::pin(call.store().replace_metadata(&put, &source.object.info, call.deadline())).await,
        false => Ok(None),
    };
    let stored = match in_place.map_err(|error| conditions::explain(call, &key, error.into()))? {
        Some(stored) => stored,
        None => {
            let mut body = open(call, &source, span, algorithm).await?;
            let stored = call.store_object(put, &mut body).await;
            stored.map_err(|error| conditions::explain(call, &key, explain(error, body)))?
        }
    };
    let document = xml::copy_object_result(&CopyResult {
        last_modified_ms: stored.modified.0,
        etag: stored.etag.to_string(),
        checksum: stored.checksum.as_ref().and_then(checksums::to_wire),
    });
    let mut answer = Answer::xml(document);
    answer.headers.extend(headers);
    source.show(&mut answer.headers);
    bucket.show_new_version(stored.version, &mut answer.headers);
    let modified_ms = stored.modified.0;
    let current = Current { key: &key.name, size, modified_ms, attributes: &attributes };
    lifecycle.show_expiration(&current, &mut answer.headers);
    Ok(answer)
}

pub(crate) async fn copy_part(
    call: &Call<'_>,
    key: Granted<Key>,
    request: UploadPartCopy,
) -> Result<Answer, Failure> {
    let source = find_source(call, &request.source).await?;
    let upload = uploads::find(call, &key, &request.upload_id).await?;
    let size = source.object.info.record.summary.size;
    let span = request.source_range.unwrap_or(ByteSpan { start: 0, end: size });
    if span.end > size {
        return Err(S3Error::new(ErrorCode::InvalidRange).field("ActualObjectSize", size.to_string()).into());
    }
    let algorithm = upload.record.checksum.map(|(algorithm, _)| algorithm);
    let size = BodySize::Exact(check_len(span, OBJECT_PART_LEN_MAX)?);
    let part = uploads::new_part(call, &key, upload, request.part_number, size)?;
    let mut headers = HeaderMap::new();
    encryption::show(part.encryption.as_ref(), &mut headers);
    let mut body = open(call, &source, span, algorithm).await?;
    let stored = match call.store_part(part, &mut body).await {
        Ok(stored) => stored,
        Err(error) => return Err(explain(error, body)),
    };
    let document = xml::copy_part_result(&CopyResult {
        last_modified_ms: call.shared.runtime.clock.now_ms(),
        etag: stored.etag.to_string(),
        checksum: checksums::to_wire(&stored.checksum),
    });
    let mut answer = Answer::xml(document);
    answer.headers.extend(headers);
    source.show(&mut answer.headers);
    Ok(answer)
}

struct Source {
    object: Granted<Object>,
    /// The client's own key, if the object is encrypted with one.
    customer: Option<CustomerKey>,
}

impl Source {
    /// Whether the copy replaces this source, and asks for no checksum that would have to be computed.
    fn can_keep_its_data(&self, destination: &Key, wanted: Option<ChecksumAlgorithm>) -> bool {
        let Object { bucket, key, info, .. } = &*self.object;
        let summary = &info.record.summary;
        let whole = summary.checksum.as_ref().filter(|_| summary.etag.parts.is_none());
        (bucket.record.id, key) == (destination.bucket.record.id, &destination.name)
            && bucket.record.versioning != Versioning::Enabled
            && wanted.is_none_or(|wanted| whole.is_some_and(|checksum| checksum.algorithm == wanted))
    }

    /// Sets the header for the version that was copied.
    fn show(&self, headers: &mut HeaderMap) {
        if self.object.bucket.keeps_versions() {
            set(headers, COPY_SOURCE_VERSION, &self.object.info.version_id().to_string());
        }
    }
}

/// Finds the object to copy, if the caller may read it and the conditions of
/// the request hold for it.
async fn find_source(call: &Call<'_>, source: &wire::CopySource) -> Result<Source, Failure> {
    let mut version = source.version.clone();
    call.translate_version(&source.bucket, &source.key, &mut version).await?;
    let version = parse_version(version.as_deref())?;
    let bucket = Bucket::find(call, &source.bucket, source.expected_bucket_owner.as_deref()).await?;
    let object = call.grant_object(&Arc::new(bucket), READ, source.key.clone(), version).await;
    let object = object.map_err(|failure| match failure {
        Failure::DeleteMarker { error, .. } if version.is_some() => S3Error {
            code: ErrorCode::InvalidRequest,
            message:
                "The source of a copy request may not specifically refer to a delete marker by version id."
                    .into(),
            ..error
        }
        .into(),
        other => other,
    })?;
    let summary = &object.info.record.summary;
    source.conditions.check_source(&summary.etag.to_string(), conditions::dates_of(&object.info.record))?;
    let encryption = object.info.record.attributes.encryption.as_ref();
    let customer = encryption::of_copy_source(&call.facts.head, encryption)?;
    Ok(Source { object, customer })
}

/// A copy is one PUT, and may be no larger.
fn check_len(span: ByteSpan, max_len: u64) -> Result<u64, S3Error> {
    match span.byte_len() {
        len if len > max_len => Err(S3Error::with_message(
            ErrorCode::InvalidRequest,
            format!(
                "The specified copy source is larger than the maximum allowable size for a copy source: \
                 {max_len}"
            ),
        )),
        len => Ok(len),
    }
}

async fn open(
    call: &Call<'_>,
    source: &Source,
    span: ByteSpan,
    algorithm: Option<ChecksumAlgorithm>,
) -> Result<CopySource, Failure> {
    let Object { bucket, key, info, .. } = &*source.object;
    let reader = call.fresh.reader_with_replicas(&bucket.record, key, info, source.customer.as_ref())?;
    let stream = reader.open(span.start..span.end).await?;
    Ok(CopySource::new(stream, algorithm))
}

/// A copy fails on either side: a failure to read is known to the source.
fn explain(error: StoreError, mut source: CopySource) -> Failure {
    match error {
        StoreError::Body => source.take_error().unwrap_or(StoreError::Body).into(),
        error => error.into(),
    }
}

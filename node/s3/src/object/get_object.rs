//! The operations GetObject and HeadObject.

use http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header};
use mucura_access::policy::Action;
use mucura_s3_wire::conditions::{Dates, if_range_holds};
use mucura_s3_wire::range::{ByteSpan, ResolvedRange, resolve};
use mucura_s3_wire::request::GetObject;
use mucura_s3_wire::time::{http_date, iso8601};
use mucura_s3_wire::{ErrorCode, S3Error, encode_uri};
use mucura_store::{ObjectInfo, ObjectReader, ReplicationStatus};

use crate::access::actions::READ_TAGS;
use crate::access::grant::{Granted, Object};
use crate::answer::headers::CHECKSUM_TYPE;
use crate::answer::{Answer, Content, quoted, set};
use crate::bucket::lifecycle::{Current, Lifecycle};
use crate::errors::Failure;
use crate::object::byte_ranges::ByteRanges;
use crate::object::part_span::part_span;
use crate::object::put_object::show_checksum;
use crate::object::{attributes, checksums, conditions, encryption, storage_class};
use crate::request::call::Call;

const PARTS_COUNT: HeaderName = HeaderName::from_static("x-amz-mp-parts-count");
const TAGGING_COUNT: HeaderName = HeaderName::from_static("x-amz-tagging-count");
const REPLICATION_STATUS: HeaderName = HeaderName::from_static("x-amz-replication-status");
const STORED_AT: HeaderName = HeaderName::from_static("x-mucura-stored-at");
const LOCK_MODE: HeaderName = HeaderName::from_static("x-amz-object-lock-mode");
const RETAIN_UNTIL: HeaderName = HeaderName::from_static("x-amz-object-lock-retain-until-date");
const LEGAL_HOLD: HeaderName = HeaderName::from_static("x-amz-object-lock-legal-hold");

/// `InvalidRequest` for `response-*` parameters that nobody signed: they would
/// let a link of anyone's make up the headers of an answer.
pub(crate) fn check_overrides(call: &Call<'_>, request: &GetObject) -> Result<(), S3Error> {
    if call.signer.is_some() || request.overrides.is_empty() {
        return Ok(());
    }
    Err(S3Error::with_message(
        ErrorCode::InvalidRequest,
        "Request specific response headers cannot be used for anonymous GET requests.",
    ))
}

pub async fn get(call: &Call<'_>, object: Granted<Object>, request: GetObject) -> Result<Answer, Failure> {
    show(call, &object, &request).await?.with_bytes().await
}

pub async fn head(call: &Call<'_>, object: Granted<Object>, request: GetObject) -> Result<Answer, Failure> {
    Ok(show(call, &object, &request).await?.answer)
}

/// An object that may be read, the headers of the answer, and the bytes that are
/// requested.
pub(crate) struct Found {
    reader: ObjectReader,
    /// Without a body, as HEAD is answered.
    pub(crate) answer: Answer,
    spans: Spans,
}

enum Spans {
    One(ByteSpan),
    Several(ByteRanges),
}

impl Found {
    /// The answer to GET.
    pub(crate) async fn with_bytes(self) -> Result<Answer, Failure> {
        let Self { reader, mut answer, spans } = self;
        if answer.status == StatusCode::NOT_MODIFIED {
            return Ok(answer);
        }
        answer.content = match spans {
            // Also opened for no bytes at all: a wrong key must be refused.
            Spans::One(span) => {
                Content::Stream(reader.open_for_client(span.start..span.end).await?, span.byte_len())
            }
            Spans::Several(ranges) => {
                let len = ranges.byte_len();
                Content::Stream(ranges.open(reader).await?, len)
            }
        };
        Ok(answer)
    }
}

/// The answer for an object, whose bytes are not read yet.
pub(crate) async fn show(
    call: &Call<'_>,
    granted: &Granted<Object>,
    request: &GetObject,
) -> Result<Found, Failure> {
    let Object { bucket, key, info: object, .. } = &**granted;
    let encryption = object.record.attributes.encryption.as_ref();
    let customer = encryption::of_read(&call.facts.head, encryption)?;
    let reader = call.fresh.reader_with_replicas(&bucket.record, key, object, customer.as_ref())?;
    let summary = &object.record.summary;
    let whole = ByteSpan { start: 0, end: summary.size };
    let mut dates = conditions::dates_of(&object.record);
    dates.shown_ms = request.last_modified_ms.unwrap_or(dates.shown_ms);
    let (etag, mut headers) = (summary.etag.to_string(), identity(object, dates));
    encryption::show(encryption, &mut headers);
    bucket.show_version(object.version_id(), &mut headers);
    if let Err(error) = request.conditions.check(&etag, dates) {
        if error.code == ErrorCode::NotModified {
            let answer = Answer { headers, ..Answer::bare(StatusCode::NOT_MODIFIED) };
            return Ok(Found { reader, answer, spans: Spans::One(whole) });
        }
        return Err(error.into());
    }
    let mut part_checksum = None;
    let is_known = request.if_range.as_ref().is_none_or(|value| if_range_holds(value, &etag, dates));
    let (partial, spans) = match (&request.part_number, request.range.as_ref().filter(|_| is_known)) {
        (Some(number), _) => {
            let part = part_span(call, object, &reader, *number).await?;
            if let Some(count) = part.count {
                headers.insert(PARTS_COUNT, HeaderValue::from(count));
            }
            part_checksum = part.checksum;
            let none = ByteSpan { start: 0, end: 0 };
            (part.span.is_some(), Spans::One(part.span.unwrap_or(none)))
        }
        (None, Some(ranges)) => match resolve(ranges, summary.size)? {
            ResolvedRange::Whole => (false, Spans::One(whole)),
            ResolvedRange::Spans(spans) => match spans[..] {
                [span] => (true, Spans::One(span)),
                _ => (true, Spans::Several(ByteRanges::new(spans, &object.record, call.shared.boundary()))),
            },
        },
        (None, None) => (false, Spans::One(whole)),
    };
    attributes::show(&object.record.attributes, &mut headers);
    storage_class::show(summary.storage_class.as_deref(), &mut headers);
    show_replication(call, granted, &mut headers).await?;
    if request.version.is_none() {
        let attributes = &object.record.attributes;
        let current = Current { key, size: summary.size, modified_ms: summary.modified.0, attributes };
        Lifecycle::of(call, bucket).await?.show_expiration(&current, &mut headers);
    }
    show_lock(call, granted, &mut headers);
    show_tag_count(call, granted, &mut headers);
    headers.insert(header::ACCEPT_RANGES, HeaderValue::from_static("bytes"));
    for (name, value) in &request.overrides {
        headers.insert(name, value.clone());
    }
    describe_bytes(&spans, partial, summary.size, &mut headers);
    if request.checksum_mode {
        match (&part_checksum, &summary.checksum) {
            (Some(of_part), of_object) => {
                show_checksum(of_part, &mut headers);
                // The type is that of the whole object, whose checksum is made of its parts'.
                if let Some(of_object) = of_object {
                    set(&mut headers, CHECKSUM_TYPE, checksums::kind_of(of_object).1.as_str());
                }
            }
            // Clients would compare the checksum of the whole object with a range of it.
            (None, Some(checksum)) if !partial => show_checksum(checksum, &mut headers),
            _ => {}
        }
    }
    for (name, value) in checksums::known(summary).answer(call.facts.head.headers) {
        set(&mut headers, name, &value);
    }
    let status = if partial { StatusCode::PARTIAL_CONTENT } else { StatusCode::OK };
    let answer = Answer { headers, ..Answer::bare(status) };
    Ok(Found { reader, answer, spans })
}

/// Sets the headers for the bytes that the answer has.
fn describe_bytes(spans: &Spans, partial: bool, size: u64, headers: &mut HeaderMap) {
    let len = match spans {
        Spans::One(span) => {
            if partial {
                set(headers, header::CONTENT_RANGE, &span.content_range(size));
            }
            span.byte_len()
        }
        Spans::Several(ranges) => {
            set(headers, header::CONTENT_TYPE, &ranges.content_type());
            ranges.byte_len()
        }
    };
    headers.insert(header::CONTENT_LENGTH, HeaderValue::from(len));
}

/// Only HEAD names the sites, which costs a few more records.
async fn show_replication(call: &Call<'_>, object: &Object, headers: &mut HeaderMap) -> Result<(), Failure> {
    let (bucket, version) = (&object.bucket.record, &object.info);
    let status = if call.facts.head.method != Method::HEAD {
        call.fresh.replication_status(bucket, &object.key, version).await?
    } else if let Some(copies) = call.fresh.copies_of(bucket, &object.key, version).await? {
        let names = Vec::from_iter(copies.stored_at.iter().map(|name| encode_uri(name.as_bytes(), false)));
        set(headers, STORED_AT, &names.join(", "));
        copies.status()
    } else {
        None
    };
    let text = status.map(|status| match status {
        ReplicationStatus::Pending => "PENDING",
        ReplicationStatus::Completed => "COMPLETED",
        ReplicationStatus::Replica => "REPLICA",
    });
    headers.extend(text.map(|text| (REPLICATION_STATUS, HeaderValue::from_static(text))));
    Ok(())
}

/// Sets the headers for the lock of a version, for those who may know it.
fn show_lock(call: &Call<'_>, object: &Object, headers: &mut HeaderMap) {
    let lock = &object.info.record.attributes.lock;
    let may = |action| call.require_on_object(object, action).is_ok();
    if let Some(retention) = lock.retention
        && may(Action::GetObjectRetention)
    {
        set(headers, LOCK_MODE, retention.mode.as_str());
        set(headers, RETAIN_UNTIL, &iso8601(retention.until.0));
    }
    if let Some(hold) = lock.legal_hold
        && may(Action::GetObjectLegalHold)
    {
        set(headers, LEGAL_HOLD, hold.as_str());
    }
}

/// Sets the header for the number of tags, for those who may read them.
fn show_tag_count(call: &Call<'_>, object: &Object, headers: &mut HeaderMap) {
    let count = object.info.record.attributes.tags.len();
    if count > 0 && call.require_on_object(object, READ_TAGS.for_version(object.version)).is_ok() {
        headers.insert(TAGGING_COUNT, HeaderValue::from(count));
    }
}

/// The headers that identify an object: a 304 has no others.
fn identity(object: &ObjectInfo, dates: Dates) -> HeaderMap {
    let summary = &object.record.summary;
    let mut headers = HeaderMap::new();
    set(&mut headers, header::ETAG, &quoted(summary.etag));
    set(&mut headers, header::LAST_MODIFIED, &http_date(dates.shown_ms));
    headers
}

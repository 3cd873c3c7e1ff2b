//! Parameters of the operations that create, read and delete buckets and objects.

use http::{HeaderName, HeaderValue, header};
use mucura_types::Ownership;

use crate::acl::AclRequest;
use crate::checksum::BodyChecksum;
use crate::conditions::{ReadConditions, WriteCondition};
use crate::config::attributes::AttributesRequest;
use crate::error::{ErrorCode, S3Error};
use crate::header_text::to_header_text;
use crate::range::{RangeSpec, parse_range};
use crate::request::upload::UploadSettings;
use crate::request::{ObjectAttributes, RequestBody, Target};
use crate::xml::{BUCKET_CONFIGURATION_LEN_MAX, DELETE_LEN_MAX};

const NAMESPACE: &str = "x-amz-bucket-namespace";

/// The body may hold a configuration; [`crate::xml::parse_bucket_configuration`] reads it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateBucket {
    pub bucket: String,
    pub acl: AclRequest,
    /// Who owns the objects that other users write into the bucket.
    pub ownership: Option<Ownership>,
    /// Whether versions in the bucket can be locked against deletion.
    pub object_lock: bool,
    pub body: RequestBody,
}

impl CreateBucket {
    pub(super) fn parse(target: Target<'_>) -> Result<Self, S3Error> {
        let checksum = BodyChecksum::from_head(target.head)?;
        let body = RequestBody::of_document(&target, checksum, BUCKET_CONFIGURATION_LEN_MAX)?;
        let head = target.head;
        if head.filled_header(NAMESPACE)?.is_some_and(|namespace| namespace != "global") {
            return Err(S3Error::header_not_implemented(NAMESPACE));
        }
        let lock = head.header("x-amz-bucket-object-lock-enabled")?;
        let ownership = head.header("x-amz-object-ownership")?.map(|name| {
            name.parse().map_err(|_| {
                S3Error::invalid_argument(
                    "Invalid x-amz-object-ownership header",
                    "x-amz-object-ownership",
                    name,
                )
            })
        });
        Ok(Self {
            acl: AclRequest::from_headers(head.headers)?,
            ownership: ownership.transpose()?,
            object_lock: lock.is_some_and(|value| value.eq_ignore_ascii_case("true")),
            body,
            bucket: target.bucket,
        })
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PutObject {
    pub bucket: String,
    pub key: String,
    pub attributes: ObjectAttributes,
    pub settings: UploadSettings,
    /// The condition on the object that is replaced, evaluated when the new one is committed.
    pub condition: WriteCondition,
    pub body: RequestBody,
}

impl PutObject {
    pub(super) fn parse(target: Target<'_>, max_len: u64) -> Result<Self, S3Error> {
        Ok(Self {
            attributes: ObjectAttributes::from_head(target.head)?,
            settings: UploadSettings::parse(&target)?,
            condition: WriteCondition::from_head(target.head)?,
            body: RequestBody::of_upload(&target, max_len)?,
            bucket: target.bucket,
            key: target.key,
        })
    }
}

/// The parameters of `GetObject` and `HeadObject`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetObject {
    pub bucket: String,
    pub key: String,
    pub version: Option<String>,
    /// The requested ranges; [`crate::range::resolve`] turns them into bytes of the object.
    pub range: Option<Vec<RangeSpec>>,
    /// The range counts only if the object has this ETag or date.
    pub if_range: Option<String>,
    /// The number of the part to read. Never together with `range`.
    pub part_number: Option<u16>,
    pub conditions: ReadConditions,
    /// The `Last-Modified` of a front end that shows another date than the time of the upload.
    pub last_modified_ms: Option<u64>,
    /// Whether the response is to include the stored checksum.
    pub checksum_mode: bool,
    /// Headers of the response that replace the stored ones. The caller must refuse them in anonymous
    /// requests (`InvalidRequest`).
    pub overrides: Vec<(HeaderName, HeaderValue)>,
}

impl GetObject {
    /// Reads the whole current version, without conditions.
    pub fn plain(bucket: String, key: String) -> Self {
        Self {
            bucket,
            key,
            version: None,
            range: None,
            if_range: None,
            last_modified_ms: None,
            part_number: None,
            conditions: ReadConditions::default(),
            checksum_mode: false,
            overrides: Vec::new(),
        }
    }

    pub(super) fn parse(target: Target<'_>) -> Result<Self, S3Error> {
        let head = target.head;
        let range = head.header("range")?.and_then(parse_range);
        let part_number = target.query.has("partNumber").then(|| target.part_number()).transpose()?;
        if range.is_some() && part_number.is_some() {
            return Err(S3Error::with_message(
                ErrorCode::InvalidRequest,
                "Cannot specify both Range header and partNumber query parameter",
            ));
        }
        let mode = head.header("x-amz-checksum-mode")?;
        Ok(Self {
            range,
            if_range: head.filled_header("if-range")?.map(str::to_owned),
            last_modified_ms: None,
            part_number,
            conditions: ReadConditions::from_head(head, "", target.now_ms)?,
            checksum_mode: mode.is_some_and(|mode| mode.eq_ignore_ascii_case("ENABLED")),
            overrides: overrides(&target)?,
            version: target.version()?,
            bucket: target.bucket,
            key: target.key,
        })
    }
}

fn overrides(target: &Target<'_>) -> Result<Vec<(HeaderName, HeaderValue)>, S3Error> {
    let mut found = Vec::new();
    for (parameter, name) in [
        ("response-cache-control", header::CACHE_CONTROL),
        ("response-content-disposition", header::CONTENT_DISPOSITION),
        ("response-content-encoding", header::CONTENT_ENCODING),
        ("response-content-language", header::CONTENT_LANGUAGE),
        ("response-content-type", header::CONTENT_TYPE),
        ("response-expires", header::EXPIRES),
    ] {
        let Some(value) = target.query.filled(parameter) else { continue };
        let fault = || S3Error::invalid_argument("The value does not fit into a header", parameter, value);
        if value.contains(char::is_control) {
            return Err(fault());
        }
        let value =
            HeaderValue::from_bytes(to_header_text(name.as_str(), value).as_bytes()).map_err(|_| fault())?;
        found.push((name, value));
    }
    Ok(found)
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteObject {
    pub bucket: String,
    pub key: String,
    pub version: Option<String>,
    /// Whether to delete the version despite a retention of mode `GOVERNANCE`.
    pub bypass_governance: bool,
    /// The condition on the object, evaluated when the delete is committed.
    pub condition: WriteCondition,
}

impl DeleteObject {
    pub(super) fn parse(target: Target<'_>) -> Result<Self, S3Error> {
        let condition = WriteCondition::from_head(target.head)?;
        if condition.if_none_match.is_some() {
            return Err(S3Error::header_not_implemented("If-None-Match"));
        }
        Ok(Self {
            condition,
            version: target.version()?,
            bypass_governance: target.bypass_governance()?,
            bucket: target.bucket,
            key: target.key,
        })
    }
}

/// Deletes the objects that the body lists; [`crate::xml::parse_delete`] reads it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteObjects {
    pub bucket: String,
    /// Whether to delete versions despite retentions of mode `GOVERNANCE`.
    pub bypass_governance: bool,
    /// The body, which always has an MD5 or a checksum to compare with.
    pub body: RequestBody,
}

impl DeleteObjects {
    pub(super) fn parse(target: Target<'_>) -> Result<Self, S3Error> {
        let checksum = BodyChecksum::from_head(target.head)?;
        let body = RequestBody::of_document(&target, checksum, DELETE_LEN_MAX)?;
        if body.md5.is_none() && body.checksum.is_none() {
            return Err(S3Error::with_message(
                ErrorCode::InvalidRequest,
                "Missing required header for this request: Content-MD5 OR x-amz-checksum-*",
            ));
        }
        Ok(Self { body, bypass_governance: target.bypass_governance()?, bucket: target.bucket })
    }
}

/// Reads selected properties of an object, such as its size and parts, without its bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetObjectAttributes {
    pub bucket: String,
    pub key: String,
    pub version: Option<String>,
    /// The properties to return.
    pub wanted: AttributesRequest,
    pub conditions: ReadConditions,
}

impl GetObjectAttributes {
    pub(super) fn parse(target: Target<'_>) -> Result<Self, S3Error> {
        Ok(Self {
            version: target.version()?,
            wanted: AttributesRequest::from_head(target.head)?,
            conditions: ReadConditions::from_head(target.head, "", target.now_ms)?,
            bucket: target.bucket,
            key: target.key,
        })
    }
}

//! The upload that an HTML form requests, after the form was checked against its policy.

use http::{HeaderMap, HeaderName, HeaderValue, Method, Uri};

use crate::checksum::{BodyChecksum, ContentMd5};
use crate::config::tagging::{TagSet, Tagged};
use crate::error::{ErrorCode, S3Error};
use crate::form::{Form, LengthRange, Success, Verified, missing};
use crate::head::RequestHead;
use crate::request::{
    ObjectAttributes, OperationName, UploadSettings, check_new_key, refuse_what_we_would_ignore,
};

/// Fields with the name and the meaning of a header of `PutObject`.
const HEADERS: &[&str] = &[
    "cache-control",
    "content-disposition",
    "content-encoding",
    "content-language",
    "content-md5",
    "content-type",
    "expires",
    "x-amz-storage-class",
    "x-amz-website-redirect-location",
];
const HEADER_PREFIXES: &[&str] =
    &["x-amz-checksum-", "x-amz-grant-", "x-amz-meta-", "x-amz-object-lock-", "x-amz-server-side-encryption"];
/// Fields with the meaning of a header that has another name.
const RENAMED: &[(&str, &str)] =
    &[("acl", "x-amz-acl"), ("x-amz-checksum-algorithm", "x-amz-sdk-checksum-algorithm")];
/// Fields that only the signature needs.
const SIGNATURE: &[&str] =
    &["x-amz-algorithm", "x-amz-credential", "x-amz-date", "x-amz-security-token", "x-amz-signature"];

/// An upload by form: what to store, what the file must be like, and how to respond.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PostObject {
    pub bucket: String,
    pub key: String,
    /// The standard headers and the user metadata to store with the object.
    pub attributes: ObjectAttributes,
    /// The MD5 that the file must have.
    pub md5: Option<ContentMd5>,
    /// The checksum that the file must have. Its value is known from the start, because forms have no
    /// trailers.
    pub checksum: Option<BodyChecksum>,
    /// The ACL, tags, object lock and other settings of the new object.
    pub settings: UploadSettings,
    /// The fields as the headers that a `PutObject` would have, including the tags. The conditions of the
    /// bucket's policy are checked against them.
    pub headers: HeaderMap,
    /// How long the file may be.
    pub length: LengthRange,
    pub success: Success,
}

impl PostObject {
    /// Checks a form that was sent to `bucket`, and returns the upload that it requests. `signer` is the
    /// verified claim of the form, or `None` for a form without one: then the caller must check that
    /// everybody may write to the bucket.
    ///
    /// Fails with the errors of [`Policy::parse`](crate::form::Policy::parse) and
    /// [`Policy::check`](crate::form::Policy::check), and with those of the headers of a
    /// `PutObject` and the document of a `PutObjectTagging`; `InvalidArgument` without a key.
    pub fn accept(
        form: &Form,
        bucket: &str,
        signer: Option<&Verified>,
        now_ms: u64,
    ) -> Result<Self, S3Error> {
        let key = form.get("key").ok_or_else(|| missing("key"))?;
        if key.is_empty() {
            return Err(S3Error::invalid_argument("User key must have a length greater than 0.", "key", ""));
        }
        check_new_key(key)?;
        // The form would pass unchecked if the caller gave the claim of another form, or none although the
        // form has a policy.
        if form.get("policy") != signer.map(|signer| signer.policy.as_str()) {
            return Err(ErrorCode::AccessDenied.into());
        }
        let length = match signer {
            Some(signer) => signer.policy()?.check(form, bucket, now_ms)?,
            None => LengthRange::UP_TO_LARGEST,
        };
        let mut headers = headers_of(form)?;
        if let Some(document) = form.filled("tagging") {
            let tags = TagSet::parse(document.as_bytes(), Tagged::Object)?.to_header();
            let value = HeaderValue::from_bytes(tags.as_bytes()).map_err(|_| ErrorCode::InternalError)?;
            headers.insert("x-amz-tagging", value);
        }
        let head = RequestHead { method: &Method::PUT, uri: &Uri::default(), headers: &headers };
        refuse_what_we_would_ignore(OperationName::PostObject, &head)?;
        Ok(Self {
            bucket: bucket.to_owned(),
            key: key.to_owned(),
            attributes: ObjectAttributes::from_head(&head)?,
            md5: ContentMd5::from_head(&head)?,
            checksum: BodyChecksum::from_head(&head)?,
            settings: UploadSettings::from_head(&head, now_ms)?,
            length,
            success: Success::of(form),
            headers,
        })
    }
}

/// The fields as the headers of a `PutObject`.
///
/// Fails with `NotImplemented` for an unknown field that begins with `x-amz-`: if it were ignored, the client
/// would get something else than it requested. Other unknown fields have no meaning and are ignored.
fn headers_of(form: &Form) -> Result<HeaderMap, S3Error> {
    let mut headers = HeaderMap::new();
    for (field, value) in form.fields() {
        let renamed = RENAMED.iter().find(|(name, _)| *name == field).map(|(_, header)| *header);
        let same = HEADERS.contains(&field) || HEADER_PREFIXES.iter().any(|prefix| field.starts_with(prefix));
        let Some(header) = renamed.or(same.then_some(field)) else {
            if field.starts_with("x-amz-") && !SIGNATURE.contains(&field) {
                return Err(S3Error::header_not_implemented(field));
            }
            continue;
        };
        let fault = || S3Error::invalid_argument("The value does not fit into a header", field, value);
        let header = HeaderName::from_bytes(header.as_bytes()).map_err(|_| fault())?;
        headers.insert(header, HeaderValue::from_bytes(value.as_bytes()).map_err(|_| fault())?);
    }
    Ok(headers)
}

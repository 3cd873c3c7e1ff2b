//! Refuses headers and parameters that would change what a request does, but are not served.
//!
//! To ignore one would report a success that is not one: the client would believe that a condition was
//! checked, or that an option took effect.

use http::Method;

use crate::error::S3Error;
use crate::head::RequestHead;
use crate::request::OperationName;
use crate::uri::Query;

const REFUSED: &[&str] = &[
    "x-amz-if-match-initiated-time",
    "x-amz-if-match-last-modified-time",
    "x-amz-if-match-size",
    // Asks Snowball and MinIO to store the files of an archive as objects.
    "x-amz-meta-snowball-auto-extract",
    "x-amz-mfa",
    "x-amz-write-offset-bytes",
    "x-minio-extract",
    "x-minio-force-delete",
];

/// Only `RenameObject` takes headers with this prefix.
const RENAME_PREFIX: &str = "x-amz-rename-source";

/// Any other header with this prefix asks for a protection that the object would not get, such as an event hold.
const LOCK_PREFIX: &str = "x-amz-object-lock-";
const KNOWN_LOCK_HEADERS: &[&str] = &["mode", "retain-until-date", "legal-hold"];

/// Conditions on the object that is there.
const CONDITIONS: &[&str] = &["if-match", "if-none-match", "if-modified-since", "if-unmodified-since"];

/// Fails with `NotImplemented` if a request has a header that this store would have to ignore.
pub(crate) fn refuse_what_we_would_ignore(
    operation: OperationName,
    head: &RequestHead<'_>,
) -> Result<(), S3Error> {
    for name in head.headers.keys() {
        let name = name.as_str();
        let is_unknown_lock =
            name.strip_prefix(LOCK_PREFIX).is_some_and(|rest| !KNOWN_LOCK_HEADERS.contains(&rest));
        if is_unknown_lock
            || REFUSED.contains(&name)
            || (name.starts_with(RENAME_PREFIX) && operation != OperationName::RenameObject)
        {
            return Err(S3Error::header_not_implemented(name));
        }
    }
    Ok(())
}

/// Fails with `NotImplemented` if the request that brings a form has headers which the upload would have to ignore, such
/// as conditions.
pub fn refuse_what_has_no_effect(head: &RequestHead<'_>) -> Result<(), S3Error> {
    refuse_what_we_would_ignore(OperationName::PostObject, head)?;
    refuse_conditions(OperationName::PostObject, head)
}

/// Fails with `NotImplemented` if a request that changes something has a condition, but its operation has
/// none: the change would be made whether the condition holds or not.
pub(super) fn refuse_conditions(name: OperationName, head: &RequestHead<'_>) -> Result<(), S3Error> {
    use OperationName as O;
    let has_conditions = matches!(
        name,
        O::PutObject | O::CopyObject | O::CompleteMultipartUpload | O::DeleteObject | O::RenameObject
    );
    if has_conditions || matches!(*head.method, Method::GET | Method::HEAD) {
        return Ok(());
    }
    for condition in CONDITIONS {
        if head.filled_header(condition)?.is_some() {
            return Err(S3Error::header_not_implemented(condition));
        }
    }
    Ok(())
}

/// Fails with `InvalidArgument` if a request names a range of bytes, but its operation works on all of them:
/// the client would take the whole object for the part, or the part for the whole object.
pub(super) fn refuse_range(name: OperationName, head: &RequestHead<'_>) -> Result<(), S3Error> {
    let ranges: &[&str] = match name {
        OperationName::CopyObject => &["range", "x-amz-copy-source-range"],
        OperationName::UploadPartCopy => &["range"],
        OperationName::PutObject | OperationName::UploadPart => &["content-range"],
        _ => &[],
    };
    for range in ranges {
        if let Some(value) = head.filled_header(range)? {
            return Err(S3Error::invalid_argument(
                format!(
                    "{name} operates on whole objects and does not support this header",
                    name = name.as_str()
                ),
                range,
                value,
            ));
        }
    }
    Ok(())
}

/// Fails with `InvalidArgument` if a request names a version, but its operation is on none. Conditions of
/// policies on `s3:VersionId` would otherwise see a version that the operation does not touch.
pub(super) fn refuse_version(name: OperationName, query: &Query) -> Result<(), S3Error> {
    use OperationName as O;
    let writes = matches!(
        name,
        O::PutObject
            | O::CopyObject
            | O::RenameObject
            | O::DeleteObjects
            | O::CreateMultipartUpload
            | O::UploadPart
            | O::UploadPartCopy
            | O::CompleteMultipartUpload
            | O::AbortMultipartUpload
            | O::ListParts
    );
    match query.get("versionId").filter(|_| writes) {
        Some(version) => Err(S3Error::invalid_argument(
            "This operation does not accept a version-id.",
            "versionId",
            version,
        )),
        None => Ok(()),
    }
}

//! Parameters of the operations on multipart uploads, except those that list or copy.

use mucura_types::{ChecksumAlgorithm, ChecksumType};

use crate::checksum::{Checksum, header_checksums, parse_header};
use crate::conditions::WriteCondition;
use crate::error::{ErrorCode, S3Error};
use crate::head::RequestHead;
use crate::request::upload::UploadSettings;
use crate::request::{ObjectAttributes, RequestBody, Target};
use crate::xml::COMPLETE_LEN_MAX;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateMultipartUpload {
    pub bucket: String,
    pub key: String,
    pub attributes: ObjectAttributes,
    pub settings: UploadSettings,
    /// The algorithm of the parts' checksums, and what the object's checksum is computed over.
    pub checksum: Option<(ChecksumAlgorithm, ChecksumType)>,
}

impl CreateMultipartUpload {
    pub(super) fn parse(target: Target<'_>) -> Result<Self, S3Error> {
        let algorithm = checksum_algorithm(target.head)?;
        let kind = checksum_type(target.head)?;
        let checksum = match (algorithm, kind) {
            (None, None) => None,
            (None, Some(_)) => {
                return Err(S3Error::with_message(
                    ErrorCode::InvalidRequest,
                    "The x-amz-checksum-type header can only be used with the x-amz-checksum-algorithm header.",
                ));
            }
            (Some(algorithm), kind) => {
                let kind = kind.unwrap_or(ChecksumType::default_of(algorithm));
                if !kind.fits(algorithm) {
                    return Err(S3Error::with_message(
                        ErrorCode::InvalidRequest,
                        format!(
                            "The {} checksum type cannot be used with the {} checksum algorithm.",
                            kind.as_str(),
                            algorithm.as_str()
                        ),
                    ));
                }
                Some((algorithm, kind))
            }
        };
        let attributes = ObjectAttributes::from_head(target.head)?;
        let settings = UploadSettings::parse(&target)?;
        Ok(Self { attributes, settings, checksum, bucket: target.bucket, key: target.key })
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UploadPart {
    pub bucket: String,
    pub key: String,
    pub upload_id: String,
    /// From 1 to 10,000.
    pub part_number: u16,
    pub body: RequestBody,
}

impl UploadPart {
    pub(super) fn parse(target: Target<'_>) -> Result<Self, S3Error> {
        Ok(Self {
            upload_id: target.upload_id()?,
            part_number: target.part_number()?,
            body: RequestBody::of_upload(&target, super::OBJECT_PART_LEN_MAX)?,
            bucket: target.bucket,
            key: target.key,
        })
    }
}

/// Makes an object of the parts that the body lists; [`crate::xml::parse_complete`] reads it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CompleteMultipartUpload {
    pub bucket: String,
    pub key: String,
    pub upload_id: String,
    /// The condition on the object that is replaced, evaluated when the new one is committed.
    pub condition: WriteCondition,
    /// The checksum that the object must have; `BadDigest` if it has another.
    pub checksum: Option<Checksum>,
    /// The type of the checksum, which must be the one that the upload was created with.
    pub checksum_type: Option<ChecksumType>,
    /// The size in bytes that the object must have; `InvalidRequest` if it has another.
    pub object_len: Option<u64>,
    pub body: RequestBody,
}

impl CompleteMultipartUpload {
    pub(super) fn parse(target: Target<'_>) -> Result<Self, S3Error> {
        let head = target.head;
        let object_len = head
            .header("x-amz-mp-object-size")?
            .map(|text| {
                text.parse().map_err(|_| {
                    let message = "The value of the header x-amz-mp-object-size is not a size in bytes.";
                    S3Error::with_message(ErrorCode::InvalidRequest, message)
                })
            })
            .transpose()?;
        Ok(Self {
            upload_id: target.upload_id()?,
            condition: WriteCondition::from_head(head)?,
            checksum: object_checksum(head)?,
            checksum_type: checksum_type(head)?,
            object_len,
            // In this operation the checksum headers are about the object, not about the body.
            body: RequestBody::of_document(&target, None, COMPLETE_LEN_MAX)?,
            bucket: target.bucket,
            key: target.key,
        })
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AbortMultipartUpload {
    pub bucket: String,
    pub key: String,
    pub upload_id: String,
}

impl AbortMultipartUpload {
    pub(super) fn parse(target: Target<'_>) -> Result<Self, S3Error> {
        Ok(Self { upload_id: target.upload_id()?, bucket: target.bucket, key: target.key })
    }
}

/// Reads `x-amz-checksum-algorithm`, in upper or lower case. `InvalidRequest` for an unknown algorithm.
pub(super) fn checksum_algorithm(head: &RequestHead<'_>) -> Result<Option<ChecksumAlgorithm>, S3Error> {
    let Some(name) = head.header("x-amz-checksum-algorithm")? else { return Ok(None) };
    name.to_ascii_uppercase().parse().map(Some).map_err(|_| {
        S3Error::with_message(
            ErrorCode::InvalidRequest,
            "Checksum algorithm provided is unsupported. Please try again with any of the valid types: \
             [CRC32, CRC32C, CRC64NVME, SHA1, SHA256]",
        )
    })
}

fn checksum_type(head: &RequestHead<'_>) -> Result<Option<ChecksumType>, S3Error> {
    let Some(name) = head.header("x-amz-checksum-type")? else { return Ok(None) };
    name.to_ascii_uppercase().parse().map(Some).map_err(|_| {
        S3Error::with_message(ErrorCode::InvalidRequest, "Value for x-amz-checksum-type header is invalid.")
    })
}

/// The checksum of a whole object. A composite one ends in `-` and the number of parts, which is ignored.
fn object_checksum(head: &RequestHead<'_>) -> Result<Option<Checksum>, S3Error> {
    let mut found = None;
    for algorithm in header_checksums(head)? {
        let Some(text) = head.header(algorithm.header())? else { continue };
        let value = text.split_once('-').map_or(text, |(value, _)| value);
        if found.replace(parse_header(algorithm, value)?).is_some() {
            return Err(S3Error::with_message(
                ErrorCode::InvalidRequest,
                "Expecting a single x-amz-checksum- header. Multiple checksum Types are not allowed.",
            ));
        }
    }
    Ok(found)
}

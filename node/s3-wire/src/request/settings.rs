//! Parameters of the operations that read, set and delete settings of buckets and objects, such as `?cors`.

use crate::acl::AclRequest;
use crate::checksum::BodyChecksum;
use crate::config::lifecycle::{LifecycleConfiguration, MINIMUM_SIZE_HEADER, MinimumSize};
use crate::error::{ErrorCode, S3Error};
use crate::request::name::OperationName::{self, *};
use crate::request::{RequestBody, Target};
use crate::sigv4::PayloadMode;

/// The longest document of a setting other than the lifecycle rules and the policy, in bytes.
const DOCUMENT_LEN_MAX: usize = 256 << 10;
/// The longest policy, in bytes. As at AWS, white space outside of strings does not count.
pub const POLICY_LEN_MAX: usize = 20 << 10;
/// The longest policy with its white space, in bytes.
const POLICY_BODY_LEN_MAX: usize = 200 << 10;

/// The error for a policy beyond [`POLICY_LEN_MAX`].
pub fn policy_too_long() -> S3Error {
    let message = format!("Your policy exceeds the maximum allowed document size of {POLICY_LEN_MAX} bytes");
    S3Error::with_message(ErrorCode::MalformedPolicy, message)
        .field("MaxSizeAllowed", POLICY_LEN_MAX.to_string())
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BucketSetting {
    Acl,
    Cors,
    Encryption,
    Lifecycle,
    Location,
    Logging,
    Notification,
    ObjectLock,
    OwnershipControls,
    Policy,
    PolicyStatus,
    PublicAccessBlock,
    Replication,
    RequestPayment,
    Tagging,
    Versioning,
    Website,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ObjectSetting {
    Acl,
    LegalHold,
    Retention,
    Tagging,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    Get,
    Put,
    Delete,
}

/// The setting that an operation is on, and whether it reads, sets or deletes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SettingOperation {
    Bucket(BucketSetting, Access),
    Object(ObjectSetting, Access),
}

/// The parameters of reading or deleting a setting of a bucket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BucketSettingRequest {
    pub bucket: String,
    pub setting: BucketSetting,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PutBucketSetting {
    pub bucket: String,
    pub setting: BucketSetting,
    /// The access control list that the headers set; [`AclRequest::None`] for every other setting.
    pub acl: AclRequest,
    /// Only with lifecycle rules.
    pub minimum_size: Option<MinimumSize>,
    /// The body with the setting's document. It may be empty.
    pub body: RequestBody,
}

/// The parameters of reading or deleting a setting of an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObjectSettingRequest {
    pub bucket: String,
    pub key: String,
    pub version: Option<String>,
    pub setting: ObjectSetting,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PutObjectSetting {
    pub of: ObjectSettingRequest,
    /// The access control list that the headers set; [`AclRequest::None`] for every other setting.
    pub acl: AclRequest,
    /// Whether to shorten or remove a retention of mode `GOVERNANCE`.
    pub bypass_governance: bool,
    /// The body with the setting's document. It may be empty.
    pub body: RequestBody,
}

impl PutBucketSetting {
    pub(super) fn parse(target: Target<'_>, setting: BucketSetting) -> Result<Self, S3Error> {
        let head = target.head;
        let acl = match setting {
            BucketSetting::Acl => AclRequest::from_headers(head.headers)?,
            _ => AclRequest::None,
        };
        let body = match setting {
            BucketSetting::Lifecycle => document(&target, LifecycleConfiguration::LEN_MAX)?,
            BucketSetting::Policy => {
                document(&target, POLICY_BODY_LEN_MAX).map_err(|error| match error.code {
                    ErrorCode::MaxMessageLengthExceeded => policy_too_long(),
                    _ => error,
                })?
            }
            _ => document(&target, DOCUMENT_LEN_MAX)?,
        };
        let minimum_size =
            head.filled_header(MINIMUM_SIZE_HEADER)?.filter(|_| setting == BucketSetting::Lifecycle);
        let minimum_size = minimum_size.map(MinimumSize::parse).transpose()?;
        if matches!(setting, BucketSetting::ObjectLock | BucketSetting::Lifecycle) {
            require_digest(&body)?;
        }
        Ok(Self { acl, minimum_size, body, bucket: target.bucket, setting })
    }
}

impl ObjectSettingRequest {
    pub(super) fn parse(target: Target<'_>, setting: ObjectSetting) -> Result<Self, S3Error> {
        let version = target.version()?;
        Ok(Self { bucket: target.bucket, key: target.key, version, setting })
    }
}

impl PutObjectSetting {
    pub(super) fn parse(target: Target<'_>, setting: ObjectSetting) -> Result<Self, S3Error> {
        let acl = match setting {
            ObjectSetting::Acl => AclRequest::from_headers(target.head.headers)?,
            _ => AclRequest::None,
        };
        let body = document(&target, DOCUMENT_LEN_MAX)?;
        if matches!(setting, ObjectSetting::Retention | ObjectSetting::LegalHold) {
            require_digest(&body)?;
        }
        Ok(Self {
            acl,
            bypass_governance: target.bypass_governance()?,
            body,
            of: ObjectSettingRequest::parse(target, setting)?,
        })
    }
}

fn document(target: &Target<'_>, max_len: usize) -> Result<RequestBody, S3Error> {
    RequestBody::of_document(target, BodyChecksum::from_head(target.head)?, max_len)
}

/// Fails with `InvalidRequest` if nothing tells whether a document arrives as it was sent. A year that was damaged on its way
/// could lock an object for decades, or delete it.
fn require_digest(body: &RequestBody) -> Result<(), S3Error> {
    let is_signed = matches!(body.payload, PayloadMode::Signed(_)) || body.payload.needs_signature();
    if is_signed || body.md5.is_some() || body.checksum.is_some() {
        return Ok(());
    }
    Err(S3Error::with_message(
        ErrorCode::InvalidRequest,
        "Missing required header for this request: Content-MD5 OR x-amz-checksum-*",
    ))
}

/// The setting that an operation reads, sets or deletes; `None` if it does something else.
pub fn setting_of(name: OperationName) -> Option<SettingOperation> {
    use Access::{Delete, Get, Put};
    let bucket = |setting, access| Some(SettingOperation::Bucket(setting, access));
    let object = |setting, access| Some(SettingOperation::Object(setting, access));
    match name {
        GetBucketAcl => bucket(BucketSetting::Acl, Get),
        PutBucketAcl => bucket(BucketSetting::Acl, Put),
        GetBucketCors => bucket(BucketSetting::Cors, Get),
        PutBucketCors => bucket(BucketSetting::Cors, Put),
        DeleteBucketCors => bucket(BucketSetting::Cors, Delete),
        GetBucketEncryption => bucket(BucketSetting::Encryption, Get),
        PutBucketEncryption => bucket(BucketSetting::Encryption, Put),
        DeleteBucketEncryption => bucket(BucketSetting::Encryption, Delete),
        GetBucketLifecycleConfiguration => bucket(BucketSetting::Lifecycle, Get),
        PutBucketLifecycleConfiguration => bucket(BucketSetting::Lifecycle, Put),
        DeleteBucketLifecycle => bucket(BucketSetting::Lifecycle, Delete),
        GetBucketLocation => bucket(BucketSetting::Location, Get),
        GetBucketLogging => bucket(BucketSetting::Logging, Get),
        PutBucketLogging => bucket(BucketSetting::Logging, Put),
        GetBucketNotificationConfiguration => bucket(BucketSetting::Notification, Get),
        PutBucketNotificationConfiguration => bucket(BucketSetting::Notification, Put),
        GetObjectLockConfiguration => bucket(BucketSetting::ObjectLock, Get),
        PutObjectLockConfiguration => bucket(BucketSetting::ObjectLock, Put),
        GetBucketOwnershipControls => bucket(BucketSetting::OwnershipControls, Get),
        PutBucketOwnershipControls => bucket(BucketSetting::OwnershipControls, Put),
        DeleteBucketOwnershipControls => bucket(BucketSetting::OwnershipControls, Delete),
        GetBucketPolicy => bucket(BucketSetting::Policy, Get),
        PutBucketPolicy => bucket(BucketSetting::Policy, Put),
        DeleteBucketPolicy => bucket(BucketSetting::Policy, Delete),
        GetBucketPolicyStatus => bucket(BucketSetting::PolicyStatus, Get),
        GetPublicAccessBlock => bucket(BucketSetting::PublicAccessBlock, Get),
        PutPublicAccessBlock => bucket(BucketSetting::PublicAccessBlock, Put),
        DeletePublicAccessBlock => bucket(BucketSetting::PublicAccessBlock, Delete),
        GetBucketReplication => bucket(BucketSetting::Replication, Get),
        PutBucketReplication => bucket(BucketSetting::Replication, Put),
        DeleteBucketReplication => bucket(BucketSetting::Replication, Delete),
        GetBucketRequestPayment => bucket(BucketSetting::RequestPayment, Get),
        PutBucketRequestPayment => bucket(BucketSetting::RequestPayment, Put),
        GetBucketTagging => bucket(BucketSetting::Tagging, Get),
        PutBucketTagging => bucket(BucketSetting::Tagging, Put),
        DeleteBucketTagging => bucket(BucketSetting::Tagging, Delete),
        GetBucketVersioning => bucket(BucketSetting::Versioning, Get),
        PutBucketVersioning => bucket(BucketSetting::Versioning, Put),
        GetBucketWebsite => bucket(BucketSetting::Website, Get),
        PutBucketWebsite => bucket(BucketSetting::Website, Put),
        DeleteBucketWebsite => bucket(BucketSetting::Website, Delete),
        GetObjectAcl => object(ObjectSetting::Acl, Get),
        PutObjectAcl => object(ObjectSetting::Acl, Put),
        GetObjectLegalHold => object(ObjectSetting::LegalHold, Get),
        PutObjectLegalHold => object(ObjectSetting::LegalHold, Put),
        GetObjectRetention => object(ObjectSetting::Retention, Get),
        PutObjectRetention => object(ObjectSetting::Retention, Put),
        GetObjectTagging => object(ObjectSetting::Tagging, Get),
        PutObjectTagging => object(ObjectSetting::Tagging, Put),
        DeleteObjectTagging => object(ObjectSetting::Tagging, Delete),
        _ => None,
    }
}

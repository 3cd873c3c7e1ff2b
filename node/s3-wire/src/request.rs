//! Reads what a request asks for: the operation, by method, host, path and query, and then its parameters.
//!
//! Every operation of S3 has a name here. One that is not served becomes [`Operation::Unsupported`], which is
//! answered `NotImplemented`. A header or parameter that is not served, but would change what a served
//! operation does, is refused with the same error.

mod address;
mod attributes;
mod body;
mod copy;
mod error_fields;
mod hoisted;
mod list;
mod multipart;
mod name;
mod object;
mod refused;
mod rename;
mod route;
mod settings;
mod upload;
mod website;

pub use address::{
    Address, bucket_of_host, check_bucket_name, check_key, check_new_key, with_one_leading_slash,
};
pub use attributes::ObjectAttributes;
pub use body::{BodyLen, FILE_LEN_MAX, OBJECT_PART_LEN_MAX, RequestBody};
pub use copy::{CopyObject, CopySource, SourcePath, UploadPartCopy};
pub use error_fields::with_request_fields;
pub(crate) use hoisted::hoisted;
pub use hoisted::with_hoisted;
pub use list::{
    ListBuckets, ListMultipartUploads, ListObjectVersions, ListObjects, ListObjectsV2, ListParts,
};
pub use multipart::{AbortMultipartUpload, CompleteMultipartUpload, CreateMultipartUpload, UploadPart};
pub use name::OperationName;
pub use object::{CreateBucket, DeleteObject, DeleteObjects, GetObject, GetObjectAttributes, PutObject};
pub use refused::refuse_what_has_no_effect;
pub(crate) use refused::refuse_what_we_would_ignore;
pub use rename::RenameObject;
#[cfg(test)]
pub(crate) use route::served_sub_resources;
pub use route::{Route, route};
pub use settings::{
    Access, BucketSetting, BucketSettingRequest, ObjectSetting, ObjectSettingRequest, POLICY_LEN_MAX,
    PutBucketSetting, PutObjectSetting, SettingOperation, policy_too_long, setting_of,
};
pub use upload::UploadSettings;
pub use website::WebsiteHost;

use http::Method;

use crate::error::{ErrorCode, S3Error};
use crate::head::RequestHead;
use crate::uri::Query;

/// A request whose operation is known and whose parameters are valid.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    pub name: OperationName,
    /// The account that must own the bucket, if the client names one (`x-amz-expected-bucket-owner`).
    pub expected_bucket_owner: Option<String>,
    /// The `versionId` of the query, for operations on one version.
    pub version: Option<String>,
    /// The `uploadId` of the query, for operations on a multipart upload.
    pub upload_id: Option<String>,
    pub operation: Operation,
}

/// The operations that are served, with their parameters.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Operation {
    ListBuckets(ListBuckets),
    CreateBucket(CreateBucket),
    HeadBucket {
        bucket: String,
    },
    DeleteBucket {
        bucket: String,
    },
    GetBucketSetting(BucketSettingRequest),
    /// Reads a setting that no bucket has here, such as its inventory.
    GetAbsentSetting,
    PutBucketSetting(PutBucketSetting),
    DeleteBucketSetting(BucketSettingRequest),
    ListObjects(ListObjects),
    ListObjectsV2(ListObjectsV2),
    ListObjectVersions(ListObjectVersions),
    PutObject(PutObject),
    GetObject(GetObject),
    HeadObject(GetObject),
    GetObjectAttributes(GetObjectAttributes),
    GetObjectTorrent,
    GetObjectSetting(ObjectSettingRequest),
    PutObjectSetting(PutObjectSetting),
    DeleteObjectSetting(ObjectSettingRequest),
    DeleteObject(DeleteObject),
    DeleteObjects(DeleteObjects),
    CopyObject(CopyObject),
    RenameObject(RenameObject),
    CreateMultipartUpload(CreateMultipartUpload),
    UploadPart(UploadPart),
    UploadPartCopy(UploadPartCopy),
    CompleteMultipartUpload(CompleteMultipartUpload),
    AbortMultipartUpload(AbortMultipartUpload),
    ListParts(ListParts),
    ListMultipartUploads(ListMultipartUploads),
    /// An operation that is not served: answer `NotImplemented`. Also `PostObject` and `CorsPreflight`, which
    /// have no parameters here: [`crate::form`] and [`crate::config::cors`] read them.
    Unsupported,
}

impl Route {
    /// Reads the parameters of the operation. `head` must include the headers that the query carries: see
    /// [`with_hoisted`]. `now_ms` is the time since 1970.
    pub fn parse(self, head: &RequestHead<'_>, now_ms: u64) -> Result<Request, S3Error> {
        self.parse_up_to(head, now_ms, OBJECT_PART_LEN_MAX)
    }

    /// As [`Route::parse`], with another limit for the body of `PutObject`.
    pub fn parse_up_to(
        self,
        head: &RequestHead<'_>,
        now_ms: u64,
        object_len_max: u64,
    ) -> Result<Request, S3Error> {
        let name = self.name;
        if !name.is_served() {
            let operation = Operation::Unsupported;
            return Ok(Request {
                name,
                expected_bucket_owner: None,
                version: None,
                upload_id: None,
                operation,
            });
        }
        let query = Query::parse(head.query())?;
        refused::refuse_what_we_would_ignore(name, head)?;
        refused::refuse_version(name, &query)?;
        refused::refuse_conditions(name, head)?;
        refused::refuse_range(name, head)?;
        let expected_bucket_owner = head.header("x-amz-expected-bucket-owner")?.map(str::to_owned);
        let bucket = self.bucket.unwrap_or_default();
        let key = self.key.unwrap_or_default();
        let target = Target { head, query: &query, bucket, key, now_ms };
        let operation = match name {
            OperationName::ListBuckets => Operation::ListBuckets(ListBuckets::parse(&target)?),
            OperationName::CreateBucket => Operation::CreateBucket(CreateBucket::parse(target)?),
            OperationName::HeadBucket => Operation::HeadBucket { bucket: target.bucket },
            OperationName::DeleteBucket => Operation::DeleteBucket { bucket: target.bucket },
            OperationName::ListObjects => Operation::ListObjects(ListObjects::parse(target)?),
            OperationName::ListObjectsV2 => Operation::ListObjectsV2(ListObjectsV2::parse(target)?),
            OperationName::ListObjectVersions => {
                Operation::ListObjectVersions(ListObjectVersions::parse(target)?)
            }
            OperationName::GetObjectAttributes => {
                Operation::GetObjectAttributes(GetObjectAttributes::parse(target)?)
            }
            OperationName::GetObjectTorrent => Operation::GetObjectTorrent,
            OperationName::PutObject => Operation::PutObject(PutObject::parse(target, object_len_max)?),
            OperationName::GetObject => Operation::GetObject(GetObject::parse(target)?),
            OperationName::HeadObject => Operation::HeadObject(GetObject::parse(target)?),
            OperationName::DeleteObject => Operation::DeleteObject(DeleteObject::parse(target)?),
            OperationName::DeleteObjects => Operation::DeleteObjects(DeleteObjects::parse(target)?),
            OperationName::CopyObject => Operation::CopyObject(CopyObject::parse(target)?),
            OperationName::RenameObject => Operation::RenameObject(RenameObject::parse(target)?),
            OperationName::CreateMultipartUpload => {
                Operation::CreateMultipartUpload(CreateMultipartUpload::parse(target)?)
            }
            OperationName::UploadPart => Operation::UploadPart(UploadPart::parse(target)?),
            OperationName::UploadPartCopy => Operation::UploadPartCopy(UploadPartCopy::parse(target)?),
            OperationName::CompleteMultipartUpload => {
                Operation::CompleteMultipartUpload(CompleteMultipartUpload::parse(target)?)
            }
            OperationName::AbortMultipartUpload => {
                Operation::AbortMultipartUpload(AbortMultipartUpload::parse(target)?)
            }
            OperationName::ListParts => Operation::ListParts(ListParts::parse(target)?),
            OperationName::ListMultipartUploads => {
                Operation::ListMultipartUploads(ListMultipartUploads::parse(target)?)
            }
            name => match setting_of(name) {
                Some(setting) => parse_setting(setting, target)?,
                None if *head.method == Method::GET => Operation::GetAbsentSetting,
                None => Operation::Unsupported,
            },
        };
        let parameter = |name| query.get(name).map(str::to_owned);
        let (version, upload_id) = (parameter("versionId"), parameter("uploadId"));
        Ok(Request { name, expected_bucket_owner, version, upload_id, operation })
    }
}

fn parse_setting(operation: SettingOperation, target: Target<'_>) -> Result<Operation, S3Error> {
    Ok(match operation {
        SettingOperation::Bucket(setting, Access::Put) => {
            Operation::PutBucketSetting(PutBucketSetting::parse(target, setting)?)
        }
        SettingOperation::Bucket(setting, access) => {
            let of = BucketSettingRequest { bucket: target.bucket, setting };
            match access {
                Access::Delete => Operation::DeleteBucketSetting(of),
                _ => Operation::GetBucketSetting(of),
            }
        }
        SettingOperation::Object(setting, Access::Put) => {
            Operation::PutObjectSetting(PutObjectSetting::parse(target, setting)?)
        }
        SettingOperation::Object(setting, access) => {
            let of = ObjectSettingRequest::parse(target, setting)?;
            match access {
                Access::Delete => Operation::DeleteObjectSetting(of),
                _ => Operation::GetObjectSetting(of),
            }
        }
    })
}

/// What the parameters are read from. Bucket and key are empty if the request has none.
struct Target<'a> {
    head: &'a RequestHead<'a>,
    query: &'a Query,
    bucket: String,
    key: String,
    /// The current time, in milliseconds since 1970.
    now_ms: u64,
}

impl Target<'_> {
    /// The `versionId` of the query: `InvalidArgument` if it is empty.
    fn version(&self) -> Result<Option<String>, S3Error> {
        match self.query.get("versionId") {
            Some("") => {
                Err(S3Error::invalid_argument("Version id cannot be the empty string", "versionId", ""))
            }
            version => Ok(version.map(str::to_owned)),
        }
    }

    /// Whether the request is to succeed despite a retention of mode `GOVERNANCE`.
    fn bypass_governance(&self) -> Result<bool, S3Error> {
        let value = self.head.header("x-amz-bypass-governance-retention")?;
        Ok(value.is_some_and(|value| value.eq_ignore_ascii_case("true")))
    }

    /// The `uploadId` of the query. `NoSuchUpload` if it is missing or longer than any id.
    fn upload_id(&self) -> Result<String, S3Error> {
        match self.query.filled("uploadId") {
            Some(id) if id.len() <= 1_024 => Ok(id.to_owned()),
            _ => Err(ErrorCode::NoSuchUpload.into()),
        }
    }

    /// The `partNumber` of the query: `InvalidArgument` if it is not one from 1 to 10,000.
    fn part_number(&self) -> Result<u16, S3Error> {
        let text = self.query.get("partNumber").unwrap_or("");
        parse_part_number(text).ok_or_else(|| {
            S3Error::invalid_argument(
                "Part number must be an integer between 1 and 10000, inclusive",
                "partNumber",
                text,
            )
        })
    }
}

/// Reads a part number; `None` if it is not one from 1 to 10,000.
pub(crate) fn parse_part_number(text: &str) -> Option<u16> {
    text.parse().ok().filter(|number| (1..=10_000).contains(number) && !text.starts_with('+'))
}

#[cfg(test)]
mod tests;

//! Which handler serves each operation.

use futures_util::future::BoxFuture;
use mucura_s3_wire::request::{Operation, OperationName, Request};
use mucura_s3_wire::{ErrorCode, sts};

use crate::access::grant::Target;
use crate::access::way;
use crate::answer::Answer;
use crate::body::payload::Payload;
use crate::bucket::{absent_settings, bucket_settings, buckets, listing, versions};
use crate::errors::Failure;
use crate::object::{copy, delete, get_object, object_attributes, object_settings, put_object, torrent};
use crate::rename::operation::rename_object;
use crate::request::call::Call;
use crate::upload::{complete, uploads};
use crate::website::VISIT;

/// The names that requests are counted under, for
/// [`mucura_telemetry::Metrics::new`].
pub fn operation_names() -> Vec<&'static str> {
    let served = OperationName::ALL.iter().filter(|name| name.is_served()).map(|name| name.as_str());
    served.chain([VISIT]).chain(sts::Action::ALL.map(sts::Action::as_str)).collect()
}

/// Finds what the request names, checks the right to it, and performs the operation.
pub fn perform<'a>(
    call: &'a Call<'_>,
    request: Request,
    target: Target,
    payload: &'a mut Payload,
) -> BoxFuture<'a, Result<Answer, Failure>> {
    Box::pin(dispatch(call, request, target, payload, false))
}

/// As [`perform`], for a step of another request. A step must really happen, also on the way to a permitted folder.
pub(crate) fn perform_step<'a>(
    call: &'a Call<'_>,
    request: Request,
    target: Target,
    payload: &'a mut Payload,
) -> BoxFuture<'a, Result<Answer, Failure>> {
    Box::pin(dispatch(call, request, target, payload, true))
}

async fn dispatch(
    call: &Call<'_>,
    request: Request,
    target: Target,
    payload: &mut Payload,
    is_step: bool,
) -> Result<Answer, Failure> {
    if let Operation::GetObject(get) | Operation::HeadObject(get) = &request.operation {
        get_object::check_overrides(call, get)?;
    }
    let subject = match call.grant(request.name, target).await {
        Err(denial) if denial.is_denial() && !is_step => {
            return Box::pin(way::answer(call, &request.operation, denial)).await;
        }
        granted => granted?,
    };
    match request.operation {
        Operation::ListBuckets(request) => buckets::list(call, subject.caller()?, request).await,
        Operation::CreateBucket(request) => buckets::create(call, subject.caller()?, request, payload).await,
        Operation::HeadBucket { .. } => buckets::head(call, subject.bucket()?).await,
        Operation::DeleteBucket { .. } => buckets::delete(call, subject.bucket()?).await,
        Operation::GetBucketSetting(request) => bucket_settings::get(call, subject.bucket()?, request).await,
        Operation::GetAbsentSetting => absent_settings::get(subject.bucket()?, request.name),
        Operation::PutBucketSetting(request) => {
            bucket_settings::put(call, subject.bucket()?, request, payload).await
        }
        Operation::DeleteBucketSetting(request) => {
            bucket_settings::delete(call, subject.bucket()?, request).await
        }
        Operation::ListObjects(request) => listing::list_objects(call, subject.bucket()?, request).await,
        Operation::ListObjectsV2(request) => listing::list_objects_v2(call, subject.bucket()?, request).await,
        Operation::ListObjectVersions(request) => versions::list(call, subject.bucket()?, request).await,
        Operation::PutObject(request) => {
            put_object::put(call, subject.key()?, (request, Default::default()), payload).await
        }
        Operation::GetObject(request) => get_object::get(call, subject.object()?, request).await,
        Operation::HeadObject(request) => get_object::head(call, subject.object()?, request).await,
        Operation::GetObjectAttributes(request) => {
            object_attributes::get(call, subject.object()?, request).await
        }
        Operation::GetObjectTorrent => Box::pin(torrent::get(call, subject.object()?)).await,
        Operation::GetObjectSetting(request) => object_settings::get(call, subject.object()?, request).await,
        Operation::PutObjectSetting(request) => {
            object_settings::put(call, subject.object_to_change()?, request, payload).await
        }
        Operation::DeleteObjectSetting(_) => object_settings::delete(call, subject.object_to_change()?).await,
        Operation::DeleteObject(request) => delete::delete(call, subject.key()?, request).await,
        Operation::DeleteObjects(request) => {
            delete::delete_many(call, subject.keys()?, request, payload).await
        }
        Operation::CopyObject(request) => copy::copy_object(call, subject.key()?, request).await,
        Operation::RenameObject(request) => Box::pin(rename_object(call, request)).await,
        Operation::CreateMultipartUpload(request) => uploads::create(call, subject.key()?, request).await,
        Operation::UploadPart(request) => uploads::put_part(call, subject.key()?, request, payload).await,
        Operation::UploadPartCopy(request) => copy::copy_part(call, subject.key()?, request).await,
        Operation::CompleteMultipartUpload(request) => {
            complete::complete(call, subject.key()?, request, payload).await
        }
        Operation::AbortMultipartUpload(_) => uploads::abort(call, subject.upload()?).await,
        Operation::ListParts(request) => uploads::list_parts(call, subject.upload()?, request).await,
        Operation::ListMultipartUploads(request) => uploads::list(call, subject.bucket()?, request).await,
        Operation::Unsupported => Err(ErrorCode::NotImplemented.into()),
    }
}

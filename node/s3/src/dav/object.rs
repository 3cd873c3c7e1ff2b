//! The methods GET, HEAD, PUT and DELETE, which mean more to a WebDAV client than the S3 operations do.

use http::{HeaderName, StatusCode, header};
use mucura_metadata::MTIME_METADATA;
use mucura_s3_wire::conditions::{EtagMatch, WriteCondition};
use mucura_s3_wire::dav::stated_mtime;
use mucura_s3_wire::request::{BodyLen, Operation, OperationName, Request};
use mucura_s3_wire::{ErrorCode, S3Error};

use super::change::{self, keep_parent, vacate};
use super::conditions::{Checked, Tested};
use super::resource::Path;
use crate::access::grant::Target;
use crate::answer::Answer;
use crate::body::payload::Payload;
use crate::errors::Failure;
use crate::object::put_object;
use crate::operations;
use crate::request::call::Call;
use crate::request::step::Step;

const MTIME: HeaderName = HeaderName::from_static("x-oc-mtime");
const FOLDER_TEXT: &str = "This is a folder. List it with PROPFIND.\n";

/// Performs an operation of S3 for a WebDAV client.
pub(crate) async fn perform(
    call: &Call<'_>,
    request: Request,
    target: Target,
    payload: &mut Payload,
) -> Result<Answer, Failure> {
    use OperationName::{DeleteObject, GetObject, HeadObject, PutObject};
    let is_plain = call.facts.head.query().is_empty();
    if !is_plain || !matches!(request.name, GetObject | HeadObject | PutObject | DeleteObject) {
        return operations::perform(call, request, target, payload).await;
    }
    let path = Path { bucket: target.bucket.clone(), key: target.key.clone() }.resolved(call).await?;
    let target = Target { key: path.key.clone(), ..target };
    match request.name {
        PutObject => Box::pin(put(call, &path, request, target, payload)).await,
        DeleteObject => Box::pin(delete(call, &path, request, target, payload)).await,
        _ => read(call, &path, request, target, payload).await,
    }
}

async fn read(
    call: &Call<'_>,
    path: &Path,
    request: Request,
    target: Target,
    payload: &mut Payload,
) -> Result<Answer, Failure> {
    Box::pin(Checked::of(call, path, false)).await?;
    match operations::perform(call, request, target, payload).await {
        Err(failure) if failure.is_missing() || failure.is_denial() => {
            let is_head = call.facts.head.method == http::Method::HEAD;
            // A client must not take the text of a folder for a file that it may not read.
            if !is_head && failure.is_denial() && !Box::pin(is_listable_folder(call, path)).await? {
                return Err(failure);
            }
            Box::pin(path.folder_or(call, failure)).await?;
            if call.facts.head.headers.contains_key(header::IF_MATCH) {
                Box::pin(Checked::of(call, path, true)).await?;
            }
            Ok(if is_head { Answer::ok() } else { Answer::typed("text/plain", FOLDER_TEXT) })
        }
        result => result,
    }
}

/// Whether the path cannot be a file, and the caller may list it.
async fn is_listable_folder(call: &Call<'_>, path: &Path) -> Result<bool, Failure> {
    match Step::listing(call, &path.bucket, &path.prefix(), false)?.authorise().await {
        Err(failure) if !failure.is_denial() => Err(failure),
        listed => Ok(listed.is_ok() && path.is_folder()),
    }
}

/// The condition that makes a write atomic with an `If` header.
fn unchanged(tested: Option<&Tested>) -> Option<WriteCondition> {
    match tested? {
        Tested::File { etag, .. } => Some(WriteCondition::matches(EtagMatch::OneOf(vec![etag.clone()]))),
        Tested::Missing => Some(WriteCondition { if_match: None, if_none_match: Some(EtagMatch::Any) }),
        Tested::Folder(_) => None,
    }
}

async fn put(
    call: &Call<'_>,
    path: &Path,
    request: Request,
    target: Target,
    payload: &mut Payload,
) -> Result<Answer, Failure> {
    let key = call.grant(request.name, target).await?.key()?;
    let Operation::PutObject(mut put) = request.operation else {
        return Err(ErrorCode::InternalError.into());
    };
    if path.key.is_empty() || (path.is_folder() && put.body.len != BodyLen::Exactly(0)) {
        let message = "The URL ends with a slash, so it names a folder. Add the name of the file.";
        return Err(S3Error::with_message(ErrorCode::PathConflict, message).into());
    }
    path.check_new(call, &key).await?;
    if let Some(condition) = unchanged(Checked::of(call, path, false).await?.at(path)) {
        put_object::check_early(call, &key, &put.condition).await?;
        put.condition = condition;
    }
    let mtime = stated_mtime(&call.facts.head)?;
    if let Some(mtime) = mtime {
        let metadata = &mut put.attributes.metadata;
        metadata.retain(|(name, _)| name != MTIME_METADATA);
        metadata.push((MTIME_METADATA.to_owned(), mtime.to_owned()));
        metadata.sort();
    }
    let answer = Answer { status: StatusCode::CREATED, ..put_object::put(call, key, put, payload).await? };
    Ok(if mtime.is_some() { answer.with(MTIME, "accepted") } else { answer })
}

async fn delete(
    call: &Call<'_>,
    path: &Path,
    mut request: Request,
    target: Target,
    payload: &mut Payload,
) -> Result<Answer, Failure> {
    let deleted = match change::delete_folder(call, path).await? {
        Some(deleted) => deleted,
        None => {
            let checked = Checked::of(call, path, false).await?;
            if let (Operation::DeleteObject(delete), Some(Tested::File { etag, .. })) =
                (&mut request.operation, checked.at(path))
            {
                delete.condition.check(Some(etag))?;
                delete.condition = WriteCondition::matches(EtagMatch::OneOf(vec![etag.clone()]));
            }
            let deleted = operations::perform(call, request, target, payload).await?;
            vacate(call, &path.bucket, &path.key).await?;
            deleted
        }
    };
    Box::pin(keep_parent(call, path)).await;
    Ok(deleted)
}

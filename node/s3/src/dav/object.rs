//! The methods GET, HEAD, PUT and DELETE, which mean more to a WebDAV client than the S3 operations do.

use http::{HeaderName, StatusCode, header};
use mucura_metadata::MTIME_METADATA;
use mucura_s3_wire::conditions::{EtagMatch, WriteCondition};
use mucura_s3_wire::dav::{StatedChecksums, stated_mtime};
use mucura_s3_wire::request::{BodyLen, Operation, OperationName, Request};
use mucura_s3_wire::{ErrorCode, S3Error};

use super::change::{self, Deletion, keep_parent, vacate};
use super::conditions::{Checked, Tested};
use super::locks::{self, Change};
use super::resource::Path;
use crate::access::grant::Target;
use crate::answer::Answer;
use crate::body::payload::Payload;
use crate::errors::Failure;
use crate::object::delete::delete_and_report;
use crate::object::put_object;
use crate::operations;
use crate::request::call::Call;
use crate::request::step::Step;

const MTIME: HeaderName = HeaderName::from_static("x-oc-mtime");
const EXPECTED_LENGTH: HeaderName = HeaderName::from_static("x-expected-entity-length");
const CHECKSUM_HEADERS: [&str; 4] = ["digest", "repr-digest", "content-digest", "oc-checksum"];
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
    call.incoming.sender.uses_webdav();
    perform_at(call, &Path::new(&target.bucket, &target.key).resolved(call).await?, request, payload).await
}

pub(super) async fn perform_at(
    call: &Call<'_>,
    path: &Path,
    request: Request,
    payload: &mut Payload,
) -> Result<Answer, Failure> {
    let target = Target::key(&path.bucket, &path.key);
    match request.name {
        OperationName::PutObject => Box::pin(put(call, path, request, target, payload)).await,
        OperationName::DeleteObject => Box::pin(delete(call, path, request, target)).await,
        _ => read(call, path, request, target, payload).await,
    }
}

/// The response to GET or HEAD of a folder.
pub(super) fn folder_answer(call: &Call<'_>) -> Answer {
    if call.facts.head.method == http::Method::HEAD {
        Answer::ok()
    } else {
        Answer::typed("text/plain", FOLDER_TEXT)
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
            Ok(folder_answer(call))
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
pub(super) fn unchanged(tested: Option<&Tested>) -> Option<WriteCondition> {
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
    locks::check(call, path, Change::Write).await?;
    set_mtime(call, &mut put.attributes.metadata)?;
    let stated = StatedChecksums::of_request(call.facts.head.headers, &CHECKSUM_HEADERS)?;
    // The Finder announces the length of a chunked body in a header of its own, and some proxies then drop the body.
    if let Some(length) =
        call.facts.head.headers.get(EXPECTED_LENGTH).and_then(|it| it.to_str().ok()?.parse().ok())
    {
        put.body.len = match put.body.len {
            BodyLen::UpTo(most) if length > most => return Err(ErrorCode::EntityTooLarge.into()),
            BodyLen::Exactly(sent) if length != sent => return Err(ErrorCode::IncompleteBody.into()),
            _ => BodyLen::Exactly(length),
        };
    }
    let answer = put_object::put(call, key, (put, stated), payload).await?;
    Ok(accepting_mtime(call, Answer { status: StatusCode::CREATED, ..answer }))
}

/// Adds the time in `X-OC-Mtime` to the user metadata of a new object.
pub(super) fn set_mtime(call: &Call<'_>, metadata: &mut Vec<(String, String)>) -> Result<(), S3Error> {
    if let Some(mtime) = stated_mtime(&call.facts.head)? {
        metadata.retain(|(name, _)| name != MTIME_METADATA);
        metadata.push((MTIME_METADATA.to_owned(), mtime.to_owned()));
        metadata.sort();
    }
    Ok(())
}

pub(super) fn accepting_mtime(call: &Call<'_>, answer: Answer) -> Answer {
    if matches!(stated_mtime(&call.facts.head), Ok(Some(_))) {
        answer.with(MTIME, "accepted")
    } else {
        answer
    }
}

async fn delete(call: &Call<'_>, path: &Path, request: Request, target: Target) -> Result<Answer, Failure> {
    let deleted = match change::delete_folder(call, path).await? {
        Deletion::Done => Answer::no_content(),
        Deletion::OfFile { is_visible } => {
            let deleted = delete_file(call, path, request, target, is_visible).await?;
            vacate(call, &path.bucket, &path.key, call.editor()).await?;
            deleted
        }
    };
    locks::release(call, path).await?;
    Box::pin(keep_parent(call, path)).await;
    Ok(deleted)
}

async fn delete_file(
    call: &Call<'_>,
    path: &Path,
    mut request: Request,
    target: Target,
    is_visible: bool,
) -> Result<Answer, Failure> {
    let checked = Checked::of(call, path, call.incoming.is_sync).await?;
    locks::check(call, path, Change::Remove).await?;
    if let (Operation::DeleteObject(delete), Some(Tested::File { etag, order })) =
        (&mut request.operation, checked.at(path))
    {
        if call.incoming.is_sync {
            let step = Step::new(call, request.name, &path.bucket, &path.key).only_of_version(*order);
            return step.perform().await.map(|()| Answer::no_content());
        }
        delete.condition.check(Some(etag))?;
        delete.condition = WriteCondition::matches(EtagMatch::OneOf(vec![etag.clone()]));
    }
    let key = Box::pin(call.grant(request.name, target)).await?.key()?;
    let Operation::DeleteObject(delete) = request.operation else {
        return Err(ErrorCode::InternalError.into());
    };
    match delete_and_report(call, key, delete).await? {
        // Another request has deleted the file since it was looked up.
        (_, false) if is_visible => Err(S3Error::new(ErrorCode::NoSuchKey).field("Key", &path.key).into()),
        (answer, _) => Ok(answer),
    }
}

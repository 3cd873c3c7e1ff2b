//! The methods GET, HEAD, PUT and DELETE, which mean more to a WebDAV client than the S3 operations do.

use http::{HeaderMap, HeaderName, StatusCode, header};
use md5::{Digest as _, Md5};
use mucura_files::locks::{Change, release};
use mucura_files::{Files, Path, Resource, Tested, keep_parent, vacate};
use mucura_metadata::MTIME_METADATA;
use mucura_s3::front_end::conditions::dates_of;
use mucura_s3::front_end::{
    Answer, Call, Failure, Payload, Step, Target, delete_and_report, get_object, put_object,
};
use mucura_s3_wire::checksum::ContentMd5;
use mucura_s3_wire::conditions::{EtagMatch, WriteCondition};
use mucura_s3_wire::dav::{StatedChecksums, stated_mtime};
use mucura_s3_wire::request::{BodyLen, Operation, OperationName, Request};
use mucura_s3_wire::time::parse_http_date;
use mucura_s3_wire::{ErrorCode, S3Error};

use crate::endpoint::Endpoint;
use crate::sync::describe_download;
use crate::{conditions, locks};

const MTIME: HeaderName = HeaderName::from_static("x-oc-mtime");
const EXPECTED_LENGTH: HeaderName = HeaderName::from_static("x-expected-entity-length");
const CHECKSUM_HEADERS: [&str; 4] = ["digest", "repr-digest", "content-digest", "oc-checksum"];
const FOLDER_TEXT: &str = "This is a folder. List it with PROPFIND.\n";

pub(crate) async fn perform(
    files: &Files,
    call: &Call<'_>,
    endpoint: Endpoint,
    path: &Path,
    request: Request,
    payload: &mut Payload,
) -> Result<Answer, Failure> {
    match request.name {
        OperationName::PutObject => Box::pin(put(call, endpoint, path, request, payload)).await,
        OperationName::DeleteObject => Box::pin(delete(files, call, endpoint, path, request)).await,
        _ => read(call, endpoint, path, request).await,
    }
}

/// The response to GET or HEAD of a folder.
pub(crate) fn folder_answer(call: &Call<'_>) -> Answer {
    if call.facts.head.method == http::Method::HEAD {
        Answer::ok()
    } else {
        Answer::typed("text/plain", FOLDER_TEXT)
    }
}

async fn read_file(
    call: &Call<'_>,
    endpoint: Endpoint,
    path: &Path,
    request: Request,
) -> Result<Answer, Failure> {
    let object = call.authorise(request.name, Target::key(&path.bucket, &path.key)).await?.object()?;
    let mut headers = HeaderMap::new();
    let (Operation::GetObject(mut get) | Operation::HeadObject(mut get)) = request.operation else {
        return Err(ErrorCode::InternalError.into());
    };
    let mut dates = dates_of(&object.info.record);
    if endpoint == Endpoint::Sync {
        dates.shown_ms = describe_download(&object.info.record, &mut headers);
        // Another content can have the same stated date, so only the ETag resumes a download.
        get.range.take_if(|_| get.if_range.as_deref().and_then(parse_http_date).is_some());
    }
    get.last_modified_ms = Some(dates.shown_ms);
    // A later date may be that of a deleted version, and macOS would save its outdated copy back.
    get.conditions.if_modified_since_ms.take_if(|date_ms| !dates.shows(*date_ms));
    let mut answer = match request.name {
        OperationName::HeadObject => get_object::head(call, object, get).await?,
        _ => get_object::get(call, object, get).await?,
    };
    answer.headers.extend(headers);
    Ok(answer)
}

async fn read(call: &Call<'_>, endpoint: Endpoint, path: &Path, request: Request) -> Result<Answer, Failure> {
    Box::pin(conditions::check(call, endpoint, path, false)).await?;
    match Box::pin(read_file(call, endpoint, path, request)).await {
        Err(failure) if failure.is_missing() || failure.is_denial() => {
            let is_head = call.facts.head.method == http::Method::HEAD;
            // A client must not take the text of a folder for a file that it may not read.
            if !is_head && failure.is_denial() && !Box::pin(is_listable_folder(call, path)).await? {
                return Err(failure);
            }
            Box::pin(path.folder_or(call, failure)).await?;
            if call.facts.head.headers.contains_key(header::IF_MATCH) {
                Box::pin(conditions::check(call, endpoint, path, true)).await?;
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
pub(crate) fn unchanged(tested: Option<&Tested>) -> Option<WriteCondition> {
    match tested? {
        Tested::File { etag, .. } => Some(WriteCondition::matches(EtagMatch::OneOf(vec![etag.clone()]))),
        Tested::Missing => Some(WriteCondition { if_match: None, if_none_match: Some(EtagMatch::Any) }),
        Tested::Folder(_) => None,
    }
}

async fn put(
    call: &Call<'_>,
    endpoint: Endpoint,
    path: &Path,
    request: Request,
    payload: &mut Payload,
) -> Result<Answer, Failure> {
    let key = call.authorise(request.name, Target::key(&path.bucket, &path.key)).await?.key()?;
    let Operation::PutObject(mut put) = request.operation else {
        return Err(ErrorCode::InternalError.into());
    };
    if path.key.is_empty() || (path.is_folder() && put.body.len != BodyLen::Exactly(0)) {
        let message = "The URL ends with a slash, so it names a folder. Add the name of the file.";
        return Err(S3Error::with_message(ErrorCode::PathConflict, message).into());
    }
    path.check_new(call, &key).await?;
    if let Some(condition) = unchanged(conditions::check(call, endpoint, path, false).await?.at(path)) {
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
    // Sync clients state no checksum for an empty file, but a bucket with a default retention needs one.
    if endpoint == Endpoint::Sync && put.body.len.most() == 0 {
        put.body.md5.get_or_insert(ContentMd5(Md5::digest([]).into()));
    }
    let answer = put_object::put(call, key, (put, stated), payload).await?;
    Ok(accepting_mtime(call, Answer { status: StatusCode::CREATED, ..answer }))
}

/// Adds the time in `X-OC-Mtime` to the user metadata of a new object.
pub(crate) fn set_mtime(call: &Call<'_>, metadata: &mut Vec<(String, String)>) -> Result<(), S3Error> {
    if let Some(mtime) = stated_mtime(&call.facts.head)? {
        metadata.retain(|(name, _)| name != MTIME_METADATA);
        metadata.push((MTIME_METADATA.to_owned(), mtime.to_owned()));
        metadata.sort();
    }
    Ok(())
}

pub(crate) fn accepting_mtime(call: &Call<'_>, answer: Answer) -> Answer {
    if matches!(stated_mtime(&call.facts.head), Ok(Some(_))) {
        answer.with(MTIME, "accepted")
    } else {
        answer
    }
}

enum Deletion {
    Done,
    /// The path is to be deleted as a single object. A caller who may not read it must not learn whether it exists.
    OfFile {
        is_visible: bool,
    },
}

/// Deletes the tree at this path if it is a folder, and fails if nothing is there.
async fn delete_folder(
    files: &Files,
    call: &Call<'_>,
    endpoint: Endpoint,
    path: &Path,
) -> Result<Deletion, Failure> {
    let may_delete =
        Step::new(call, OperationName::DeleteObject, &path.bucket, &path.key).authorise().await.map(drop);
    match path.find(call).await {
        Ok(Resource::Folder(_)) => {}
        Err(failure) if !failure.is_denial() => return may_delete.and(Err(failure)),
        // A key that may write but not read can still delete.
        found => return Ok(Deletion::OfFile { is_visible: found.is_ok() }),
    }
    conditions::check(call, endpoint, path, true).await?;
    locks::check(call, path, Change::Remove).await?;
    files.delete_tree(call, path, endpoint == Endpoint::Sync).await?;
    Ok(Deletion::Done)
}

async fn delete(
    files: &Files,
    call: &Call<'_>,
    endpoint: Endpoint,
    path: &Path,
    request: Request,
) -> Result<Answer, Failure> {
    let deleted = match delete_folder(files, call, endpoint, path).await? {
        Deletion::Done => Answer::no_content(),
        Deletion::OfFile { is_visible } => {
            let deleted = delete_file(call, endpoint, path, request, is_visible).await?;
            vacate(call, &path.bucket, &path.key, call.editor()).await?;
            deleted
        }
    };
    release(call, path).await?;
    Box::pin(keep_parent(call, path)).await;
    Ok(deleted)
}

async fn delete_file(
    call: &Call<'_>,
    endpoint: Endpoint,
    path: &Path,
    mut request: Request,
    is_visible: bool,
) -> Result<Answer, Failure> {
    let checked = conditions::check(call, endpoint, path, endpoint == Endpoint::Sync).await?;
    locks::check(call, path, Change::Remove).await?;
    if let (Operation::DeleteObject(delete), Some(Tested::File { etag, order })) =
        (&mut request.operation, checked.at(path))
    {
        if endpoint == Endpoint::Sync {
            let step = Step::new(call, request.name, &path.bucket, &path.key).only_of_version(*order);
            return step.perform().await.map(|()| Answer::no_content());
        }
        delete.condition.check(Some(etag))?;
        delete.condition = WriteCondition::matches(EtagMatch::OneOf(vec![etag.clone()]));
    }
    let key = call.authorise(request.name, Target::key(&path.bucket, &path.key)).await?.key()?;
    let Operation::DeleteObject(delete) = request.operation else {
        return Err(ErrorCode::InternalError.into());
    };
    match delete_and_report(call, key, delete).await? {
        // Another request has deleted the file since it was looked up.
        (_, false) if is_visible => Err(S3Error::new(ErrorCode::NoSuchKey).field("Key", &path.key).into()),
        (answer, _) => Ok(answer),
    }
}

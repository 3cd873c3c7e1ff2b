//! The methods LOCK and UNLOCK, and the lock tokens of other requests.

use bytes::Bytes;
use http::{HeaderName, StatusCode};
use mucura_files::locks::{self, Change, HeldLocks, Locks};
use mucura_files::{Path, Resource, empty_object, failed_condition, invalid};
use mucura_identity::buckets::acts_for;
use mucura_metadata::sync::locks::{DavLock, LOCKS_PER_PATH_MAX};
use mucura_s3::front_end::{Answer, Bucket, Call, Failure, Payload};
use mucura_s3_wire::dav::{
    ActiveLock, DavConditions, LockRequest, lock_response, lock_seconds, lock_token_text, parse_lock_token,
};
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_store::{ROOT_USER, StoreError};
use mucura_types::{GroupRole, Timestamp};

use crate::endpoint::{XML, check_format_version, read_body};

const LOCK_TOKEN: HeaderName = HeaderName::from_static("lock-token");

/// The property `lockdiscovery` of the file or folder with this key and this path in its URL.
pub(crate) fn discovery(around: &Locks, key: &str, href: &str) -> String {
    let name = key.trim_end_matches('/');
    around
        .locks
        .iter()
        .filter(|lock| lock.covers(name))
        .take(LOCKS_PER_PATH_MAX)
        .map(|lock| describe(lock, name, href, around.now))
        .collect()
}

/// The locks whose tokens are in the `If` header.
pub(crate) fn held(call: &Call<'_>) -> Result<HeldLocks, Failure> {
    Ok(HeldLocks { tokens: DavConditions::of(&call.facts.head)?.tokens(), all_of_user: false })
}

/// Fails if a lock that the request does not hold forbids the change.
pub(crate) async fn check(call: &Call<'_>, path: &Path, change: Change) -> Result<(), Failure> {
    locks::check(call, path, change, &held(call)?).await
}

fn describe(lock: &DavLock, name: &str, href: &str, now: Timestamp) -> String {
    let below = name.get(lock.path.len()..).unwrap_or_default().trim_start_matches('/');
    let root = href.trim_end_matches('/').strip_suffix(below).filter(|_| !below.is_empty()).unwrap_or(href);
    let request =
        LockRequest { is_exclusive: lock.is_exclusive, is_deep: lock.is_deep, owner: lock.owner.clone() };
    ActiveLock { request, token: lock.token, seconds_left: lock.expires.since_ms(now).div_ceil(1000), root }
        .to_xml()
}

pub(crate) async fn lock(
    call: &Call<'_>,
    path: &Path,
    href: &str,
    payload: &mut Payload,
) -> Result<Answer, Failure> {
    call.principal().ok_or(ErrorCode::AccessDenied)?;
    check_format_version(call).await?;
    let (key, is_new) = match path.find(call).await {
        Ok(Resource::Folder(_)) => (path.prefix(), false),
        Ok(Resource::File(_)) => (path.key.clone(), false),
        Err(failure) if failure.is_missing() && !path.is_folder() => (path.key.clone(), true),
        Err(failure) => return Err(failure),
    };
    let create = empty_object(call, &path.bucket, &key).overwriting(false);
    let key = create.authorise().await?.2.key()?;
    call.fresh.check_write(&key.bucket.record, false).await?;
    let (head, now, bucket) =
        (&call.facts.head, Timestamp(call.shared.runtime.clock.now_ms()), key.bucket.record.id);
    let expires = Timestamp(now.0.saturating_add(lock_seconds(head)? * 1000));
    let request = LockRequest::parse(head, &read_body(call, payload).await?)?;
    let (is_refresh, creates) = (request.is_none(), is_new && request.is_some());
    let lock = match request {
        Some(request) => new_lock(call, path, request, expires)?,
        None => DavLock { expires, ..submitted_lock(call, path).await? },
    };
    if creates {
        path.check_new(call, &key).await?;
        check(call, path, Change::Write).await?;
    }
    locks::put(call, path, bucket, &lock, is_refresh).await?;
    if creates && let Err(failure) = create.perform().await {
        locks::remove(call, bucket, vec![lock.token]).await?;
        return Err(failure);
    }
    let status = if creates { StatusCode::CREATED } else { StatusCode::OK };
    let answer =
        Answer { status, ..Answer::typed(XML, lock_response(&describe(&lock, path.name(), href, now))) };
    Ok(answer.with(LOCK_TOKEN, &format!("<{}>", lock_token_text(lock.token))))
}

fn new_lock(
    call: &Call<'_>,
    path: &Path,
    request: LockRequest,
    expires: Timestamp,
) -> Result<DavLock, Failure> {
    let (LockRequest { is_exclusive, is_deep, owner }, mut token) = (request, [0; 16]);
    call.shared
        .runtime
        .entropy
        .fill(&mut token)
        .map_err(|error| StoreError::Internal { detail: error.to_string() })?;
    Ok(DavLock {
        path: path.name().to_owned(),
        token,
        user: call.user,
        owner,
        is_exclusive,
        is_deep,
        expires,
        requester: Bytes::new(),
    })
}

/// The caller's lock whose token is in the `If` header.
async fn submitted_lock(call: &Call<'_>, path: &Path) -> Result<DavLock, Failure> {
    let tokens = held(call)?.tokens;
    let is_submitted =
        |lock: &DavLock| lock.covers(path.name()) && lock.user == call.user && tokens.contains(&lock.token);
    Ok(Locks::around(call, path).await?.locks.into_iter().find(is_submitted).ok_or_else(failed_condition)?)
}

/// The owner of a bucket can also remove the locks of others.
pub(crate) async fn unlock(call: &Call<'_>, path: &Path) -> Result<Answer, Failure> {
    let caller = call.principal().ok_or(ErrorCode::AccessDenied)?;
    // What was locked may be gone, so it is not known whether it was a file or a folder.
    if empty_object(call, &path.bucket, &path.key).authorise().await.is_err() {
        empty_object(call, &path.bucket, &path.prefix()).authorise().await?;
    }
    let text = call
        .facts
        .head
        .headers
        .get(LOCK_TOKEN)
        .ok_or_else(|| invalid("UNLOCK needs the header Lock-Token."))?;
    let token = text.to_str().ok().and_then(parse_lock_token);
    let mut locks = Locks::around(call, path).await?.locks.into_iter();
    let Some(lock) = locks.find(|lock| Some(lock.token) == token && lock.covers(path.name())) else {
        let message = "No lock on this file or folder has the token. The lock may have expired.";
        return Err(S3Error::with_message(ErrorCode::OperationAborted, message).into());
    };
    let bucket = Bucket::find(call, &path.bucket, None).await?.record;
    let manages_bucket = call.user == ROOT_USER || acts_for(caller, bucket.owner, GroupRole::Manager);
    if lock.user != call.user && !manages_bucket {
        return Err(ErrorCode::AccessDenied.into());
    }
    locks::remove(call, bucket.id, vec![lock.token]).await?;
    Ok(Answer::no_content())
}

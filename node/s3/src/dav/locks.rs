//! The methods LOCK and UNLOCK, and the check that keeps other WebDAV clients from changing what is locked.

use bytes::Bytes;
use http::{HeaderName, StatusCode};
use mucura_identity::buckets::acts_for;
use mucura_metadata::sync::locks::{DavLock, LOCKS_PER_PATH_MAX, is_within};
use mucura_metadata::{PutDavLock, PutDavLockV2, Rejection, RemoveDavLocks};
use mucura_s3_wire::dav::{
    ActiveLock, DavConditions, LockRequest, is_office, lock_response, lock_seconds, lock_token_text,
    parse_lock_token,
};
use mucura_s3_wire::request::OperationName;
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_store::{ROOT_USER, StoreError};
use mucura_types::{BucketId, GroupRole, Timestamp};

use super::change::empty_object;
use super::conditions::failed;
use super::resource::{Path, Resource};
use super::{XML, check_format_version, invalid, read_body};
use crate::answer::Answer;
use crate::body::payload::Payload;
use crate::bucket::Bucket;
use crate::errors::Failure;
use crate::rename::requester::{StoredRequester, may_write};
use crate::request::call::Call;
use crate::request::step::Step;

const LOCK_TOKEN: HeaderName = HeaderName::from_static("lock-token");

/// The locks at, above and below a path.
#[derive(Default)]
pub(super) struct Locks {
    locks: Vec<DavLock>,
    now: Timestamp,
}

impl Locks {
    pub(super) async fn around(call: &Call<'_>, path: &Path) -> Result<Self, Failure> {
        let Some(bucket) = call.fresh.bucket(&path.bucket).await? else { return Ok(Self::default()) };
        Ok(Self { locks: call.fresh.dav_locks(bucket.id, path.name()).await?, now: now(call) })
    }

    pub(super) fn tokens(&self) -> Vec<[u8; 16]> {
        self.locks.iter().map(|lock| lock.token).collect()
    }

    /// The property `lockdiscovery` of the file or folder with this key and this path in its URL.
    pub(super) fn describe(&self, key: &str, href: &str) -> String {
        let name = key.trim_end_matches('/');
        self.locks
            .iter()
            .filter(|lock| lock.covers(name))
            .take(LOCKS_PER_PATH_MAX)
            .map(|lock| describe(lock, name, href, self.now))
            .collect()
    }
}

fn now(call: &Call<'_>) -> Timestamp {
    Timestamp(call.shared.runtime.clock.now_ms())
}

fn describe(lock: &DavLock, name: &str, href: &str, now: Timestamp) -> String {
    let below = name.get(lock.path.len()..).unwrap_or_default().trim_start_matches('/');
    let root = href.trim_end_matches('/').strip_suffix(below).filter(|_| !below.is_empty()).unwrap_or(href);
    let request =
        LockRequest { is_exclusive: lock.is_exclusive, is_deep: lock.is_deep, owner: lock.owner.clone() };
    ActiveLock { request, token: lock.token, seconds_left: lock.expires.since_ms(now).div_ceil(1000), root }
        .to_xml()
}

/// What a request does at a path.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Change {
    /// It creates or changes the resource itself.
    Write,
    /// It changes properties. Office sends no token for that, so the locks of its user do not stop it.
    Properties,
    /// It removes the resource with everything below it.
    Remove,
}

/// Fails unless the caller holds a lock on everything locked that the change affects, and has sent its token.
pub(super) async fn check(call: &Call<'_>, path: &Path, change: Change) -> Result<(), Failure> {
    let Locks { mut locks, .. } = Locks::around(call, path).await?;
    let (name, parent) = (path.name(), path.name().rsplit_once('/').unwrap_or_default().0);
    let is_on_parent = |lock: &DavLock| lock.path == parent;
    let changes_parent = change == Change::Remove
        || (locks.iter().any(is_on_parent) && Box::pin(path.find(call)).await.is_err());
    locks.retain(|lock| {
        lock.covers(name)
            || (change == Change::Remove && is_within(&lock.path, name))
            || (changes_parent && is_on_parent(lock))
    });
    let tokens = DavConditions::of(&call.facts.head)?.tokens();
    let needs_no_token = change == Change::Properties && is_office(&call.facts.head);
    let (held, others): (Vec<_>, Vec<_>) = locks
        .iter()
        .partition(|lock| lock.user == call.user && (needs_no_token || tokens.contains(&lock.token)));
    // Locks that overlap are shared ones, of which one is enough.
    let is_shared = |lock: &DavLock| {
        let affected = if lock.covers(name) { name } else { &lock.path };
        !lock.is_exclusive && held.iter().any(|own| own.covers(affected))
    };
    let others: Vec<&DavLock> = others.into_iter().filter(|lock| !is_shared(lock)).collect();
    if others.is_empty() || Box::pin(void_locks(call, path, &others, 1)).await?.len() == others.len() {
        return Ok(());
    }
    // Only those who could make the change learn of the lock.
    let operation =
        if change == Change::Remove { OperationName::DeleteObject } else { OperationName::PutObject };
    Step::new(call, operation, &path.bucket, &path.key).authorise().await?;
    Err(ErrorCode::Locked.into())
}

/// The tokens of those locks whose holders may not write at the path now. The search ends at the `enough`th that counts.
async fn void_locks(
    call: &Call<'_>,
    path: &Path,
    locks: &[&DavLock],
    enough: usize,
) -> Result<Vec<[u8; 16]>, Failure> {
    let bucket = call.fresh.bucket(&path.bucket).await?.ok_or(ErrorCode::NoSuchBucket)?.id;
    let mut void = Vec::new();
    for (checked, lock) in locks.iter().enumerate() {
        if checked - void.len() == enough {
            break;
        }
        let keys = match is_within(&lock.path, path.name()) {
            // A lock does not say whether its path is that of a file or a folder.
            true => vec![lock.path.clone(), format!("{}/", lock.path)],
            false => vec![path.key.clone()],
        };
        if !lock.requester.is_empty() && !may_write(call.shared, &lock.requester, bucket, &keys).await? {
            void.push(lock.token);
        }
    }
    Ok(void)
}

/// Ends the locks of what was deleted or moved away.
pub(super) async fn release(call: &Call<'_>, path: &Path) -> Result<(), Failure> {
    let mut found = Locks::around(call, path).await?;
    found.locks.retain(|lock| is_within(&lock.path, path.name()));
    if found.locks.is_empty() {
        return Ok(());
    }
    remove(call, Bucket::find(call, &path.bucket, None).await?.record.id, found.tokens()).await
}

async fn remove(call: &Call<'_>, bucket: BucketId, tokens: Vec<[u8; 16]>) -> Result<(), Failure> {
    Ok(call.store().remove_dav_locks(RemoveDavLocks { bucket, tokens }, call.deadline()).await?)
}

pub(super) async fn lock(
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
    let (head, now, bucket) = (&call.facts.head, now(call), key.bucket.record.id);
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
    let held = Locks::around(call, path).await?.locks;
    let rivals =
        Vec::from_iter(held.iter().filter(|it| !is_refresh && (it.excludes(&lock) || it.covers(&lock.path))));
    let ignored = Box::pin(void_locks(call, path, &rivals, LOCKS_PER_PATH_MAX)).await?;
    let (put, requester) =
        (PutDavLock { bucket, lock: lock.clone(), is_refresh }, StoredRequester::of(call).encode());
    match call.store().put_dav_lock(PutDavLockV2 { put, requester, ignored }, call.deadline()).await {
        Err(StoreError::Rejected(Rejection::Locked)) => return Err(ErrorCode::Locked.into()),
        result => result?,
    }
    if creates && let Err(failure) = create.perform().await {
        remove(call, bucket, vec![lock.token]).await?;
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
    let tokens = DavConditions::of(&call.facts.head)?.tokens();
    let is_submitted =
        |lock: &DavLock| lock.covers(path.name()) && lock.user == call.user && tokens.contains(&lock.token);
    Ok(Locks::around(call, path).await?.locks.into_iter().find(is_submitted).ok_or_else(failed)?)
}

/// The owner of a bucket can also remove the locks of others.
pub(super) async fn unlock(call: &Call<'_>, path: &Path) -> Result<Answer, Failure> {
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
    remove(call, bucket.id, vec![lock.token]).await?;
    Ok(Answer::no_content())
}

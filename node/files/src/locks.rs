//! Keeps clients from changing what another one has locked.
//!
//! A lock counts only where and while its user may write, and ends with its path.

use mucura_metadata::sync::locks::{DavLock, LOCKS_PER_PATH_MAX, is_within};
use mucura_metadata::{PutDavLock, PutDavLockV2, Rejection, RemoveDavLocks};
use mucura_s3::front_end::{Bucket, Call, Failure, Step};
use mucura_s3_wire::request::OperationName;
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_store::StoreError;
use mucura_types::{BucketId, Timestamp};

use crate::path::Path;
use crate::requester::{StoredRequester, may_write};

/// The locks at, above and below a path.
#[derive(Default)]
pub struct Locks {
    pub locks: Vec<DavLock>,
    pub now: Timestamp,
}

impl Locks {
    pub async fn around(call: &Call<'_>, path: &Path) -> Result<Self, Failure> {
        let Some(bucket) = call.fresh.bucket(&path.bucket).await? else { return Ok(Self::default()) };
        let now = Timestamp(call.shared.runtime.clock.now_ms());
        Ok(Self { locks: call.fresh.dav_locks(bucket.id, path.name()).await?, now })
    }

    pub fn tokens(&self) -> Vec<[u8; 16]> {
        self.locks.iter().map(|lock| lock.token).collect()
    }
}

/// The locks of the caller that do not stop a request.
#[derive(Default)]
pub struct HeldLocks {
    pub tokens: Vec<[u8; 16]>,
    /// Whether all locks of the user count, also without their tokens.
    pub all_of_user: bool,
}

/// What a request does at a path.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Change {
    /// It creates or changes the resource itself.
    Write,
    /// It removes the resource with everything below it.
    Remove,
}

/// Fails unless the caller holds a lock on everything locked that the change affects, and has sent its token.
pub async fn check(call: &Call<'_>, path: &Path, change: Change, held: &HeldLocks) -> Result<(), Failure> {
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
    let (held, others): (Vec<_>, Vec<_>) = locks
        .iter()
        .partition(|lock| lock.user == call.user && (held.all_of_user || held.tokens.contains(&lock.token)));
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
    Err(S3Error::new(ErrorCode::Locked).because("FileLocked", "").into())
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
pub async fn release(call: &Call<'_>, path: &Path) -> Result<(), Failure> {
    let mut found = Locks::around(call, path).await?;
    found.locks.retain(|lock| is_within(&lock.path, path.name()));
    if found.locks.is_empty() {
        return Ok(());
    }
    remove(call, Bucket::find(call, &path.bucket, None).await?.record.id, found.tokens()).await
}

pub async fn remove(call: &Call<'_>, bucket: BucketId, tokens: Vec<[u8; 16]>) -> Result<(), Failure> {
    Ok(call.store().remove_dav_locks(RemoveDavLocks { bucket, tokens }, call.deadline()).await?)
}

/// Stores a new or refreshed lock, unless one that still counts excludes it.
pub async fn put(
    call: &Call<'_>,
    path: &Path,
    bucket: BucketId,
    lock: &DavLock,
    is_refresh: bool,
) -> Result<(), Failure> {
    let held = Locks::around(call, path).await?.locks;
    let rivals =
        Vec::from_iter(held.iter().filter(|it| !is_refresh && (it.excludes(lock) || it.covers(&lock.path))));
    let ignored = Box::pin(void_locks(call, path, &rivals, LOCKS_PER_PATH_MAX)).await?;
    let (put, requester) =
        (PutDavLock { bucket, lock: lock.clone(), is_refresh }, StoredRequester::of(call).encode());
    match call.store().put_dav_lock(PutDavLockV2 { put, requester, ignored }, call.deadline()).await {
        Err(StoreError::Rejected(Rejection::Locked)) => Err(ErrorCode::Locked.into()),
        result => Ok(result?),
    }
}

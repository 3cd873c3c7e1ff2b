//! The write locks of WebDAV (RFC 4918). They bind only WebDAV clients, so no other command reads them.

use std::ops::ControlFlow;

use bytes::Bytes;
use mucura_types::{BucketId, Timestamp, UserId};
use serde::{Deserialize, Serialize};

use crate::codec::{Extended, decode};
use crate::command::{PutDavLock, RemoveDavLocks};
use crate::decide::Decided;
use crate::keys::{DAV_LOCK, all, key};
use crate::overlay::Overlay;
use crate::query::{self, Found, each};
use crate::reply::{MalformedCommand, Rejection};
use crate::site_clock::Stamps;
use crate::view::View;

pub const LOCKS_PER_BUCKET_MAX: usize = 2000;
/// The most locks that one user holds in one bucket.
pub const LOCKS_PER_USER_MAX: usize = 500;
/// The most shared locks that cover one path. A listing repeats them for each entry.
pub const LOCKS_PER_PATH_MAX: usize = 16;
const REQUESTER_BYTES_MAX: usize = 8192;
const TEXT_BYTES_MAX: usize = 4096;
/// Ends a path in the key of a record. No UTF-8 text has this byte.
const PATH_END: &[u8] = &[0xff];

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DavLock {
    /// The file or folder, without a slash at its end. It is empty for the bucket.
    pub path: String,
    pub token: [u8; 16],
    pub user: UserId,
    /// How the client has described itself, as XML.
    pub owner: String,
    pub is_exclusive: bool,
    /// Whether the lock also covers everything below the path.
    pub is_deep: bool,
    pub expires: Timestamp,
    /// What the front end needs to decide whether the holder may still write. It is empty before format version 15.
    #[serde(skip)]
    pub requester: Bytes,
}

impl Extended for DavLock {
    type Extension = Bytes;

    fn extension(&self) -> &Bytes {
        &self.requester
    }

    fn set_extension(&mut self, requester: Bytes) {
        self.requester = requester;
    }
}

/// Whether a path is this folder or lies below it. Neither ends with a slash.
pub fn is_within(path: &str, folder: &str) -> bool {
    folder.is_empty()
        || path.strip_prefix(folder).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

impl DavLock {
    pub fn covers(&self, path: &str) -> bool {
        self.path == path || (self.is_deep && is_within(path, &self.path))
    }

    pub fn excludes(&self, other: &Self) -> bool {
        (self.is_exclusive || other.is_exclusive) && (self.covers(&other.path) || other.covers(&self.path))
    }

    fn key(&self, bucket: BucketId) -> Vec<u8> {
        [prefix(bucket, &self.path, PATH_END), self.token.to_vec()].concat()
    }
}

fn prefix(bucket: BucketId, path: &str, end: &[u8]) -> Vec<u8> {
    key(DAV_LOCK, &[&bucket.0.to_be_bytes(), path.as_bytes(), end])
}

fn read(view: &dyn View, prefix: &[u8], max: usize) -> Found<Vec<DavLock>> {
    let mut found = Vec::new();
    each(view, all(prefix), |_, value| {
        found.push(decode(value)?);
        Ok(if found.len() < max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    Ok(found)
}

/// The unexpired locks of a path, of the folders above it, and of everything below it.
pub fn locks_around(view: &dyn View, bucket: BucketId, path: &str, now: Timestamp) -> Found<Vec<DavLock>> {
    let max = if path.is_empty() { LOCKS_PER_BUCKET_MAX } else { 1 };
    let mut found = read(view, &prefix(bucket, "", &[]), max)?;
    if !path.is_empty() && !found.is_empty() {
        found = read(view, &prefix(bucket, path, b"/"), LOCKS_PER_BUCKET_MAX)?;
        let ends = path.match_indices('/').map(|(end, _)| end).filter(|end| *end > 0);
        for above in ends.chain([0, path.len()]).filter_map(|end| path.get(..end)) {
            found.extend(read(view, &prefix(bucket, above, PATH_END), LOCKS_PER_BUCKET_MAX)?);
        }
    }
    found.retain(|lock| lock.expires > now);
    Ok(found)
}

/// Removes the expired locks of a bucket, and returns the others.
fn without_expired(bucket: BucketId, stamps: &Stamps, rows: &Overlay<'_>) -> Found<Vec<DavLock>> {
    let all = read(rows, &prefix(bucket, "", &[]), LOCKS_PER_BUCKET_MAX)?;
    let (active, expired): (Vec<_>, Vec<_>) =
        all.into_iter().partition(|lock| lock.expires > stamps.timestamp());
    expired.iter().for_each(|lock| rows.delete(lock.key(bucket)));
    Ok(active)
}

pub(crate) fn put(
    put: &PutDavLock,
    (requester, ignored): (&Bytes, &[[u8; 16]]),
    stamps: &Stamps,
    rows: &Overlay<'_>,
) -> Decided {
    let PutDavLock { bucket, lock, is_refresh } = put;
    if lock.path.len() + lock.owner.len() > TEXT_BYTES_MAX || requester.len() > REQUESTER_BYTES_MAX {
        return Err(Rejection::Malformed(MalformedCommand::TextLength).into());
    }
    query::bucket_by_id(rows, *bucket)?.ok_or(Rejection::NoSuchBucket)?;
    let active = without_expired(*bucket, stamps, rows)?;
    let lock = &DavLock { requester: requester.clone(), ..lock.clone() };
    let mut binding = active.iter().filter(|held| !ignored.contains(&held.token));
    let is_path_full = rows.format_version() >= crate::shares::FORMAT_VERSION
        && binding.clone().filter(|held| held.covers(&lock.path)).count() >= LOCKS_PER_PATH_MAX;
    if *is_refresh {
        if !active.iter().any(|held| {
            DavLock { expires: lock.expires, requester: requester.clone(), ..held.clone() } == *lock
        }) {
            return Err(Rejection::PreconditionFailed.into());
        }
    } else if binding.any(|held| held.excludes(lock)) {
        return Err(Rejection::Locked.into());
    } else if is_path_full
        || active.len() >= LOCKS_PER_BUCKET_MAX
        || active.iter().filter(|held| held.user == lock.user).count() >= LOCKS_PER_USER_MAX
    {
        return Err(Rejection::TooManyLocks.into());
    }
    rows.put(lock.key(*bucket), lock);
    Ok(())
}

pub(crate) fn remove(remove: &RemoveDavLocks, stamps: &Stamps, rows: &Overlay<'_>) -> Decided {
    for lock in without_expired(remove.bucket, stamps, rows)? {
        if remove.tokens.contains(&lock.token) {
            rows.delete(lock.key(remove.bucket));
        }
    }
    Ok(())
}

//! Brings back objects that were deleted by mistake from buckets which several sites have.

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::{self, StreamExt as _};
use mucura_metadata as metadata;
use mucura_metadata::{
    Command, DeleteCondition, DeleteObject, Rejection, RestoreVersion, TrashPlace, VersionId, hiding_markers,
    last_removed,
};
use mucura_types::{BucketId, Timestamp};
use tokio::time::Instant;

use crate::error::StoreError;
use crate::objects::users::ROOT_USER;
use crate::store::Store;

/// Versions that one page looks at.
const PAGE: usize = 1000;
/// Objects that come back side by side.
const AT_ONCE: usize = 32;

/// Which objects are to come back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Undelete {
    pub bucket: String,
    /// Only keys that begin with this.
    pub prefix: String,
    /// Only what was deleted at this time or later.
    pub since: Timestamp,
    /// Where to go on, as the page before said.
    pub place: UndeletePlace,
}

/// How far the objects of a bucket have come back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UndeletePlace {
    /// Delete markers behind this key go first: what they hide is still there.
    Markers { after: Option<Bytes> },
    /// Then removed objects behind this key come back, if nothing stands at their keys.
    Removed { after: Option<Bytes> },
}

impl Store {
    /// Brings back some objects, and tells how many, and where to go on; none at the end.
    ///
    /// # Errors
    /// `Rejected`: there is no such bucket, or it is written at another site; `Unavailable`, `TimedOut`.
    pub fn undelete<'a>(
        &'a self,
        wanted: &'a Undelete,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<(u64, Option<UndeletePlace>), StoreError>> {
        Box::pin(async move {
            let name = wanted.bucket.clone();
            let bucket = self.metadata().read(move |view| metadata::bucket(view, &name)).await?;
            let bucket = bucket.ok_or(StoreError::Rejected(Rejection::NoSuchBucket))?.id;
            let (prefix, since) = (Bytes::from(wanted.prefix.clone()), wanted.since);
            let (commands, next) = match wanted.place.clone() {
                UndeletePlace::Markers { after } => {
                    let read = move |view: &dyn metadata::View| {
                        hiding_markers(view, bucket, &prefix, after.as_deref(), since, PAGE)
                    };
                    let (markers, next) = self.metadata().scan(read).await?;
                    let next = match next {
                        Some(key) => UndeletePlace::Markers { after: Some(key) },
                        None => UndeletePlace::Removed { after: None },
                    };
                    let commands =
                        markers.into_iter().map(|(key, version)| remove_marker(bucket, key, version));
                    (commands.collect::<Vec<_>>(), Some(next))
                }
                UndeletePlace::Removed { after } => {
                    let read = move |view: &dyn metadata::View| {
                        last_removed(view, bucket, &prefix, after.as_deref(), PAGE)
                    };
                    let removed = self.metadata().scan(read).await?;
                    let last =
                        removed.last().filter(|_| removed.len() == PAGE).map(|(place, _)| place.key.clone());
                    let due = removed.into_iter().filter(|(_, trashed)| trashed.removed >= since);
                    let restore =
                        |(place, _): (TrashPlace, _)| Command::from(RestoreVersion { bucket, place });
                    (due.map(restore).collect(), last.map(|key| UndeletePlace::Removed { after: Some(key) }))
                }
            };
            let mut done = stream::iter(commands)
                .map(|command| self.metadata().gateway.repeatable(command, deadline))
                .buffer_unordered(AT_ONCE);
            let mut count = 0;
            while let Some(result) = done.next().await {
                match result {
                    Ok(_) => count += 1,
                    // Something stands at the key, or somebody else was faster.
                    Err(StoreError::Rejected(Rejection::PreconditionFailed | Rejection::NoSuchVersion)) => {}
                    Err(error) => return Err(error),
                }
            }
            Ok((count, next))
        })
    }
}

fn remove_marker(bucket: BucketId, key: Bytes, version: VersionId) -> Command {
    Command::from(DeleteObject {
        bucket,
        key,
        version: Some(version),
        by: ROOT_USER,
        bypass: false,
        condition: DeleteCondition::default(),
    })
}

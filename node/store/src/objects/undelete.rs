//! Restores objects that were deleted or overwritten by mistake.

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::{self, StreamExt as _};
use mucura_identity::ROOT_USER;
use mucura_metadata as metadata;
use mucura_metadata::{
    Command, DeleteCondition, DeleteObject, Rejection, ReplacedVersion, RestoreOver, RestoreVersion,
    TrashPlace, VersionId, Versioning, View, current_version, hiding_markers, last_removed,
    replaced_versions,
};
use mucura_types::{BucketId, Timestamp};
use tokio::time::Instant;

use crate::error::StoreError;
use crate::store::Store;

/// Versions that one page looks at.
const PAGE: usize = 1000;
/// Objects that come back side by side.
const AT_ONCE: usize = 32;

/// Which objects are to come back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Undelete {
    pub bucket: BucketId,
    /// Only keys that begin with this.
    pub prefix: String,
    /// Only what was deleted at this time or later.
    pub since: Timestamp,
    /// Whether versions that were overwritten or deleted by id also come back, in place of the current ones.
    pub replaced: bool,
    /// Whether the objects are only counted.
    pub is_dry_run: bool,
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

impl UndeletePlace {
    /// Reads the text of [`UndeletePlace::to_token`]; without one, this is the beginning.
    pub fn parse(token: Option<&str>) -> Option<Self> {
        let (phase, key) = token.unwrap_or("hidden:").split_once(':')?;
        let after = (!key.is_empty()).then(|| Bytes::copy_from_slice(key.as_bytes()));
        match phase {
            "hidden" => Some(Self::Markers { after }),
            "removed" => Some(Self::Removed { after }),
            _ => None,
        }
    }

    pub fn to_token(&self) -> String {
        let (phase, after) = match self {
            Self::Markers { after } => ("hidden", after),
            Self::Removed { after } => ("removed", after),
        };
        format!("{phase}:{}", String::from_utf8_lossy(after.as_deref().unwrap_or_default()))
    }
}

impl Store {
    /// Makes one version in the trash the current one of its key. Without versioning, the version that is current now
    /// goes to the trash.
    pub async fn restore_version(
        &self,
        bucket: BucketId,
        place: TrashPlace,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        let key = place.key.clone();
        let current = self.metadata().read(move |view| current_version(view, bucket, &key)).await?;
        let restore = RestoreOver { bucket, place, current: current.map(|(order, _)| order) };
        self.metadata().gateway.once(restore, deadline).await.map(drop)
    }

    /// Brings back some objects, and tells how many, and where to go on; none at the end.
    ///
    /// # Errors
    /// `Rejected`: there is no such bucket, it is written at another site, or it keeps nothing that could come back
    /// (`NotShared`); `Unavailable`, `TimedOut`.
    pub fn undelete<'a>(
        &'a self,
        wanted: &'a Undelete,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<(u64, Option<UndeletePlace>), StoreError>> {
        Box::pin(async move {
            let id = wanted.bucket;
            let bucket = self.metadata().read(move |view| metadata::bucket_by_id(view, id)).await?;
            let record = bucket.ok_or(StoreError::Rejected(Rejection::NoSuchBucket))?;
            let has_trash = record.replication.is_some()
                || self.metadata().read(metadata::format_version).await? >= metadata::usage::FORMAT_VERSION;
            if !has_trash && (wanted.replaced || record.versioning == Versioning::Never) {
                return Err(Rejection::NotShared.into());
            }
            let bucket = record.id;
            let (prefix, since) = (Bytes::from(wanted.prefix.clone()), wanted.since);
            let (commands, next) = match wanted.place.clone() {
                UndeletePlace::Markers { after } => {
                    let read = move |view: &dyn View| {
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
                    let find = if wanted.replaced { restore_replaced } else { restore_deleted };
                    let read = move |view: &dyn View| find(view, bucket, &prefix, after.as_deref(), since);
                    let (commands, last) = self.metadata().scan(read).await?;
                    (commands, last.map(|key| UndeletePlace::Removed { after: Some(key) }))
                }
            };
            if wanted.is_dry_run {
                return Ok((commands.len() as u64, next));
            }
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

/// The commands for one page of keys, and the last key of the page unless it is the last page.
type Page = Result<(Vec<Command>, Option<Bytes>), metadata::ExecuteError>;

fn restore_deleted(
    view: &dyn View,
    bucket: BucketId,
    prefix: &[u8],
    after: Option<&[u8]>,
    since: Timestamp,
) -> Page {
    let removed = last_removed(view, bucket, prefix, after, PAGE)?;
    let last = removed.last().filter(|_| removed.len() == PAGE).map(|(place, _)| place.key.clone());
    let mut commands = Vec::new();
    for (place, trashed) in removed {
        if trashed.removed >= since && current_version(view, bucket, &place.key)?.is_none() {
            commands.push(RestoreVersion { bucket, place }.into());
        }
    }
    Ok((commands, last))
}

fn restore_replaced(
    view: &dyn View,
    bucket: BucketId,
    prefix: &[u8],
    after: Option<&[u8]>,
    since: Timestamp,
) -> Page {
    let (found, last) = replaced_versions(view, bucket, prefix, after, since, PAGE)?;
    let restore = |ReplacedVersion { place, current }| Command::from(RestoreOver { bucket, place, current });
    Ok((found.into_iter().map(restore).collect(), last))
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

//! Restores objects that were deleted or overwritten by mistake.

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::{self, StreamExt as _};
use mucura_identity::trash::TrashGrant;
use mucura_identity::{AccountError, ROOT_USER};
use mucura_metadata as metadata;
use mucura_metadata::{
    Command, DeleteCondition, DeleteObject, HiddenVersion, Rejection, ReplacedVersion, RestoreOver,
    RestoreVersion, TrashPlace, VersionId, Versioning, View, current_version, hiding_markers, last_removed,
    replaced_versions, trashed,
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
#[derive(Clone, Debug)]
pub struct Undelete {
    /// Names the bucket and the prefix of the keys, and decides about each key.
    pub grant: TrashGrant,
    /// Only what was deleted at this time or later.
    pub since: Timestamp,
    /// Whether versions that were overwritten or deleted by id also come back, in place of the current ones.
    pub replaced: bool,
    /// Whether the objects are only counted.
    pub is_dry_run: bool,
    /// Where to go on, as the page before said.
    pub place: UndeletePlace,
}

/// The result of one page of a restore.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UndeletedPage {
    pub restored: u64,
    /// The objects that the bucket's policy does not let the caller restore.
    pub denied: u64,
    /// Where to go on; `None` at the end.
    pub next: Option<UndeletePlace>,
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
    /// goes to the trash. The inner error says why the caller may not do that.
    pub async fn restore_version(
        &self,
        grant: TrashGrant,
        place: TrashPlace,
        only_if_deleted: bool,
        deadline: Instant,
    ) -> Result<Result<(), AccountError>, StoreError> {
        let prepare = move |view: &dyn View| {
            let current = current_version(view, grant.bucket(), &place.key)?.map(|(order, _)| order);
            let allowed = check(view, &grant, &place, current.is_some())?;
            if allowed.is_ok() && only_if_deleted && current.is_some() {
                return Ok(Err(AccountError::Conflict("another file has this name now".to_owned())));
            }
            Ok(allowed.map(|()| RestoreOver { bucket: grant.bucket(), place, current }))
        };
        match self.metadata().scan(prepare).await? {
            Ok(restore) => self.metadata().gateway.once(restore, deadline).await.map(|_| Ok(())),
            Err(denial) => Ok(Err(denial)),
        }
    }

    /// Restores one page of objects.
    ///
    /// # Errors
    /// `Rejected`: there is no such bucket, it is written at another site, or it keeps nothing that could come back
    /// (`NotShared`); `Unavailable`, `TimedOut`.
    pub fn undelete<'a>(
        &'a self,
        wanted: &'a Undelete,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<UndeletedPage, StoreError>> {
        Box::pin(async move {
            let id = wanted.grant.bucket();
            let bucket = self.metadata().read(move |view| metadata::bucket_by_id(view, id)).await?;
            let record = bucket.ok_or(StoreError::Rejected(Rejection::NoSuchBucket))?;
            let has_trash = record.replication.is_some()
                || self.metadata().read(metadata::format_version).await? >= metadata::usage::FORMAT_VERSION;
            if !has_trash && (wanted.replaced || record.versioning == Versioning::Never) {
                return Err(Rejection::NotShared.into());
            }
            let (grant, since) = (wanted.grant.clone(), wanted.since);
            let (found, next) = match wanted.place.clone() {
                UndeletePlace::Markers { after } => {
                    let read = move |view: &dyn View| remove_markers(view, &grant, after.as_deref(), since);
                    let (found, last) = self.metadata().scan(read).await?;
                    let next = match last {
                        Some(key) => UndeletePlace::Markers { after: Some(key) },
                        None => UndeletePlace::Removed { after: None },
                    };
                    (found, Some(next))
                }
                UndeletePlace::Removed { after } => {
                    let find = if wanted.replaced { restore_replaced } else { restore_deleted };
                    let read = move |view: &dyn View| find(view, &grant, after.as_deref(), since);
                    let (found, last) = self.metadata().scan(read).await?;
                    (found, last.map(|key| UndeletePlace::Removed { after: Some(key) }))
                }
            };
            let denied = found.iter().filter(|command| command.is_none()).count() as u64;
            let commands: Vec<Command> = found.into_iter().flatten().collect();
            if wanted.is_dry_run {
                return Ok(UndeletedPage { restored: commands.len() as u64, denied, next });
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
            Ok(UndeletedPage { restored: count, denied, next })
        })
    }
}

/// The commands for one page of keys, with `None` for each that the caller may not restore, and the last key of the page
/// unless it is the last page.
type Page = Result<(Vec<Option<Command>>, Option<Bytes>), metadata::ExecuteError>;

/// Whether the caller may restore the version at this place. If it is gone, the command will be rejected.
fn check(
    view: &dyn View,
    grant: &TrashGrant,
    place: &TrashPlace,
    is_replaced: bool,
) -> Result<Result<(), AccountError>, metadata::ExecuteError> {
    let found = trashed(view, grant.bucket(), place)?;
    Ok(found.map_or(Ok(()), |found| grant.check_restore(&place.key, &found.version, is_replaced)))
}

fn restore_deleted(view: &dyn View, grant: &TrashGrant, after: Option<&[u8]>, since: Timestamp) -> Page {
    let bucket = grant.bucket();
    let removed = last_removed(view, bucket, grant.prefix().as_bytes(), after, PAGE)?;
    let last = removed.last().filter(|_| removed.len() == PAGE).map(|(place, _)| place.key.clone());
    let mut commands = Vec::new();
    for (place, trashed) in removed {
        if trashed.removed >= since && current_version(view, bucket, &place.key)?.is_none() {
            let allowed = grant.check_restore(&place.key, &trashed.version, false);
            commands.push(allowed.ok().map(|()| RestoreVersion { bucket, place }.into()));
        }
    }
    Ok((commands, last))
}

fn restore_replaced(view: &dyn View, grant: &TrashGrant, after: Option<&[u8]>, since: Timestamp) -> Page {
    let (bucket, mut commands) = (grant.bucket(), Vec::new());
    let (found, last) = replaced_versions(view, bucket, grant.prefix().as_bytes(), after, since, PAGE)?;
    for ReplacedVersion { place, current } in found {
        let allowed = check(view, grant, &place, current.is_some())?;
        commands.push(allowed.ok().map(|()| RestoreOver { bucket, place, current }.into()));
    }
    Ok((commands, last))
}

fn remove_markers(view: &dyn View, grant: &TrashGrant, after: Option<&[u8]>, since: Timestamp) -> Page {
    let (bucket, mut commands) = (grant.bucket(), Vec::new());
    let (hidden, last) = hiding_markers(view, bucket, grant.prefix().as_bytes(), after, since, PAGE)?;
    for HiddenVersion { key, markers, version } in hidden {
        match grant.check_restore(&key, &version, false) {
            Ok(()) => commands
                .extend(markers.into_iter().map(|marker| Some(remove_marker(bucket, key.clone(), marker)))),
            Err(_) => commands.push(None),
        }
    }
    Ok((commands, last))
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

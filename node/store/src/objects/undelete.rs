//! Restores objects that were deleted or overwritten by mistake.

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use mucura_identity::AccountError;
use mucura_identity::trash::TrashGrant;
use mucura_metadata::operations::{OperationId, SkipReason};
use mucura_metadata::{self as metadata, Command, Origin, OriginKind, Rejection, TrashPlace, Versioning};
use mucura_types::{Timestamp, UserId};
use tokio::time::Instant;

use super::restore_plan::{Change, RestorePlan, Step};
use crate::body::presence::{Presence, Probe};
use crate::body::remote::Location;
use crate::error::StoreError;
use crate::objects::keeper::Keeper;
use crate::store::Store;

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
    /// Whether objects also come back where they get new readers.
    pub has_consent: bool,
    /// Where to go on, as the page before said.
    pub place: UndeletePlace,
    pub selection: RestoreSelection,
}

/// What a restore that is a step of an operation knows besides its prefix.
#[derive(Clone, Copy, Debug, Default)]
pub struct RestoreSelection {
    /// Whether the prefix is the whole key of one file.
    pub is_one_key: bool,
    /// Only what this operation has removed comes back.
    pub removed_by: Option<OperationId>,
    /// Only what this user is known to have removed comes back.
    pub of_user: Option<UserId>,
    /// The kind of the commands' origin.
    pub origin: OriginKind,
}

/// How one version is restored.
#[derive(Clone, Debug)]
pub struct RestoreOptions {
    /// The key that the version's file has now, if that was renamed.
    pub to: Option<Bytes>,
    /// Whether the restore fails if another file has the name.
    pub only_if_deleted: bool,
    /// As in [`Undelete`].
    pub has_consent: bool,
}

/// The result of one page of a restore.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UndeletedPage {
    pub restored: u64,
    /// The objects that the bucket's policy does not let the caller restore.
    pub denied: u64,
    /// The objects that were skipped because they would get new readers.
    pub withheld: u64,
    /// The objects that were skipped because their data cannot be read.
    pub unreadable: u64,
    /// The keys that have come back or would, and those that were skipped, with the reason.
    pub keys: Vec<(Bytes, Option<SkipReason>)>,
    /// Where to go on; `None` at the end.
    pub next: Option<UndeletePlace>,
}

/// How far the objects of a bucket have come back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UndeletePlace {
    /// Going back in time first returns the renamed versions after this key to their earlier keys.
    Renamed { after: Option<Bytes> },
    /// Then it does the same for those in the trash.
    RenamedInTrash { after: Option<Bytes> },
    /// Delete markers behind this key go first: what they hide is still there.
    Markers { after: Option<Bytes> },
    /// Then removed objects behind this key come back, if nothing stands at their keys.
    Removed { after: Option<Bytes> },
}

impl UndeletePlace {
    /// Reads the text of [`UndeletePlace::to_token`]; without one, this is the beginning.
    pub fn parse(token: Option<&str>) -> Option<Self> {
        let (phase, key) = token.unwrap_or("renamed:").split_once(':')?;
        let after = (!key.is_empty()).then(|| Bytes::copy_from_slice(key.as_bytes()));
        match phase {
            "renamed" => Some(Self::Renamed { after }),
            "renamed-trash" => Some(Self::RenamedInTrash { after }),
            "hidden" => Some(Self::Markers { after }),
            "removed" => Some(Self::Removed { after }),
            _ => None,
        }
    }

    pub fn to_token(&self) -> String {
        let (phase, after) = match self {
            Self::Renamed { after } => ("renamed", after),
            Self::RenamedInTrash { after } => ("renamed-trash", after),
            Self::Markers { after } => ("hidden", after),
            Self::Removed { after } => ("removed", after),
        };
        format!("{phase}:{}", String::from_utf8_lossy(after.as_deref().unwrap_or_default()))
    }
}

/// Probes may take half of a request's time, so that the rest remains for its commands.
fn halfway_to(deadline: Instant) -> Instant {
    let now = Instant::now();
    now + deadline.saturating_duration_since(now) / 2
}

impl Store {
    /// Returns the command of a change with the size of its file if the keeper must execute it, or why it must not be sent. A version that is out of reach may return to a free
    /// key, because it could otherwise expire before its drives are back. Nothing expires during the hold after a rebuild.
    async fn check_data(
        &self,
        change: Change,
        keeper: Option<&Keeper>,
        deadline: Instant,
    ) -> Result<Result<(Command, Option<u64>), &'static str>, StoreError> {
        let Change { command, version, replaces_file } = change;
        let Some(version) = version else { return Ok(Ok((command, None))) };
        if !Location::of(&version.body).is_held() {
            let elsewhere = "the data of this version is only at another site, so restore it there";
            return Ok(keeper.map(|_| (command, Some(version.summary.size))).ok_or(elsewhere));
        }
        let probe = if replaces_file { Probe::AtLeastOneChunk } else { Probe::DoubtfulChunks };
        Ok(match self.objects().presence(version, probe, deadline).await? {
            Presence::Lost => Err("this site cannot find the data of this version, so it is not restored"),
            Presence::OutOfReach if replaces_file => Err(
                "the data of this version cannot be read now, so it does not replace the current file; try again later",
            ),
            Presence::OutOfReach if self.metadata().read(metadata::unended_rebuild).await?.is_some() => {
                Err("the data of this version has not been found since the site was rebuilt; try again later")
            }
            Presence::OutOfReach | Presence::Present => Ok((command, None)),
        })
    }

    /// Makes one version in the trash the current one of its key. Without versioning, the version that is current now
    /// goes to the trash. The inner error says why the caller may not do that.
    pub async fn restore_version(
        &self,
        grant: TrashGrant,
        place: TrashPlace,
        options: RestoreOptions,
        deadline: Instant,
    ) -> Result<Result<(), AccountError>, StoreError> {
        let origin = Origin { user: Some(grant.user()), ..Origin::default() };
        let keeper = self.keeper(grant.bucket(), &origin).await?;
        let plan = RestorePlan {
            keys: self.node_keys().clone(),
            now: Timestamp(self.metadata().clock.now_ms()),
            grant,
            selection: RestoreSelection::default(),
            since: Timestamp(0),
            has_consent: options.has_consent,
        };
        let conflict = |text: String| Ok(Err(AccountError::Conflict(text.into())));
        match self.metadata().scan(move |view| plan.one_version(view, place, options)).await? {
            Step::Send(change) => {
                match self.check_data(*change, keeper.as_ref(), halfway_to(deadline)).await? {
                    Ok((command, Some(size))) if let Some(keeper) = &keeper => {
                        self.at_keeper(keeper, &origin, (command, size)).await.map(|_| Ok(()))
                    }
                    Ok((command, _)) => {
                        self.metadata().gateway.once_from(origin, command, deadline).await.map(|_| Ok(()))
                    }
                    Err(reason) => conflict(reason.to_owned()),
                }
            }
            Step::Denied(denial) => Ok(Err(denial)),
            Step::Failed(error) => Err(error),
            Step::Occupied => conflict("another file has this name now".to_owned()),
            Step::Withheld(key) => conflict(format!(
                "restoring {} would open it to people who could not read it before; \
                 to confirm that, use --allow-new-readers",
                String::from_utf8_lossy(&key)
            )),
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
            let (grant, place, replaced) = (wanted.grant.clone(), wanted.place.clone(), wanted.replaced);
            let plan = RestorePlan {
                keys: self.node_keys().clone(),
                now: Timestamp(self.metadata().clock.now_ms()),
                grant,
                since: wanted.since,
                selection: wanted.selection,
                has_consent: wanted.has_consent,
            };
            let (steps, next) = self.metadata().scan(move |view| plan.page(view, place, replaced)).await?;
            let (mut page, mut changes) = (UndeletedPage { next, ..UndeletedPage::default() }, Vec::new());
            for (key, step) in steps {
                match step {
                    Step::Send(change) => changes.push((key, *change)),
                    Step::Denied(_) => page.add(key, Some(SkipReason::Denied)),
                    Step::Withheld(_) => page.add(key, Some(SkipReason::NewReaders)),
                    Step::Occupied => page.add(key, Some(SkipReason::NameTaken)),
                    Step::Failed(error) => return Err(error),
                }
            }
            let origin = Origin {
                kind: wanted.selection.origin,
                user: Some(wanted.grant.user()),
                ..Origin::default()
            };
            let (keeper, mut far) = (self.keeper(id, &origin).await?, Vec::new());
            let (checks_end, (keys, changes)) =
                (halfway_to(deadline), changes.into_iter().unzip::<_, _, Vec<_>, Vec<_>>());
            let checks = stream::iter(changes)
                .map(|change| self.check_data(change, keeper.as_ref(), checks_end))
                .buffered(AT_ONCE);
            let (checked, mut commands): (Vec<_>, _) = (checks.try_collect().await?, Vec::new());
            for (key, checked) in keys.into_iter().zip(checked) {
                match checked {
                    Ok(_) if wanted.is_dry_run => page.add(key, None),
                    Ok((command, None)) => commands.push((key, command)),
                    Ok((command, Some(size))) => far.push((key, (command, size))),
                    Err(_) => page.add(key, Some(SkipReason::Unreadable)),
                }
            }
            let (keys, commands): (Vec<_>, Vec<_>) = commands.into_iter().unzip();
            let mut done = stream::iter(commands)
                .map(|command| self.metadata().gateway.repeatable_from(origin.clone(), command, deadline))
                .buffered(AT_ONCE)
                .zip(stream::iter(keys));
            while let Some((result, key)) = done.next().await {
                page.add_result(key, result.map(drop))?;
            }
            if let Some(keeper) = &keeper {
                let (keys, commands): (Vec<_>, Vec<_>) = far.into_iter().unzip();
                let outcomes = match self.all_at_keeper(keeper, &origin, commands).await {
                    Err(StoreError::Elsewhere) => vec![Err(Rejection::BytesElsewhere); keys.len()],
                    outcomes => outcomes?,
                };
                for (key, outcome) in keys.into_iter().zip(outcomes) {
                    match outcome {
                        // The keeper's trash may have expired, or it never got the data.
                        Err(
                            Rejection::NoSuchVersion | Rejection::BytesElsewhere | Rejection::NotRenamable,
                        ) => {
                            page.add(key, Some(SkipReason::Unreadable));
                        }
                        outcome => page.add_result(key, outcome.map(drop).map_err(StoreError::from))?,
                    }
                }
            }
            Ok(page)
        })
    }
}

impl UndeletedPage {
    fn add_result(&mut self, key: Bytes, result: Result<(), StoreError>) -> Result<(), StoreError> {
        match result {
            Ok(()) => self.add(key, None),
            Err(StoreError::Rejected(Rejection::PreconditionFailed)) => {
                self.add(key, Some(SkipReason::NameTaken))
            }
            // Somebody else was faster.
            Err(StoreError::Rejected(Rejection::NoSuchVersion)) => {}
            Err(error) => return Err(error),
        }
        Ok(())
    }

    fn add(&mut self, key: Bytes, skipped: Option<SkipReason>) {
        match skipped {
            None => self.restored += 1,
            Some(SkipReason::Denied) => self.denied += 1,
            Some(SkipReason::NewReaders) => self.withheld += 1,
            Some(SkipReason::Unreadable) => self.unreadable += 1,
            Some(_) => {}
        }
        self.keys.push((key, skipped));
    }
}

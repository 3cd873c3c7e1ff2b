//! Works out the commands of a restore: where each version goes, and whether the caller may put it there.

use std::ops::ControlFlow;
use std::sync::Arc;

use bytes::Bytes;
use mucura_identity::trash::TrashGrant;
use mucura_identity::{AccountError, ROOT_USER};
use mucura_metadata::operations::{is_made_by, remover};
use mucura_metadata::rename::Obstacle;
use mucura_metadata::shares::Removal;
use mucura_metadata::{
    Command, DeleteCondition, DeleteObject, ExecuteError, HiddenVersion, Rejection, ReplacedVersion,
    RestoreOver, RestoreTo, RestoreVersion, TrashPlace, TrashedVersion, UndoRename, VersionId, VersionPlace,
    VersionRecord, VersionSource, View, current_version, format_version, hiding_markers, last_removed,
    places, replaced_versions, shares, trashed, version_at, visit_trash, visit_versions,
};
use mucura_types::{BucketId, HybridTime, Order, SiteId, Timestamp};

use super::undelete::{RestoreOptions, RestoreSelection, UndeletePlace};
use crate::encryption::node_keys::NodeKeys;
use crate::error::StoreError;

/// How many versions one page looks at.
const PAGE: usize = 1000;
/// The same in the search for renamed versions, which are few and can be anywhere in the bucket.
const SEARCHED_PAGE: usize = 10_000;

/// What a restore does about one version.
pub(super) enum Step {
    Send(Box<Change>),
    Denied(AccountError),
    /// It would get new readers at this key.
    Withheld(Bytes),
    Occupied,
    Failed(StoreError),
}

/// A command of a restore, with what decides whether it is safe to send.
pub(super) struct Change {
    pub(super) command: Command,
    /// The version that it takes out of the trash or moves to another key.
    pub(super) version: Option<VersionRecord>,
    pub(super) replaces_file: bool,
}

impl Step {
    fn send(command: impl Into<Command>, version: Option<&VersionRecord>, replaces_file: bool) -> Self {
        Self::Send(Box::new(Change { command: command.into(), version: version.cloned(), replaces_file }))
    }
}

/// The steps for one page of keys, and its last key unless it is the last page.
type Page = Result<(Steps, Option<Bytes>), ExecuteError>;
/// Each step with the key of its version.
type Steps = Vec<(Bytes, Step)>;

pub(super) struct RestorePlan {
    pub(super) keys: Arc<NodeKeys>,
    pub(super) now: Timestamp,
    pub(super) grant: TrashGrant,
    pub(super) since: Timestamp,
    pub(super) has_consent: bool,
    pub(super) selection: RestoreSelection,
}

impl RestorePlan {
    pub(super) fn one_version(
        &self,
        view: &dyn View,
        place: TrashPlace,
        RestoreOptions { to, only_if_deleted, .. }: RestoreOptions,
    ) -> Result<Step, ExecuteError> {
        let Some(found) = trashed(view, self.grant.bucket(), &place)? else {
            return Ok(Step::Failed(Rejection::NoSuchVersion.into()));
        };
        let is_named = to.is_some();
        let to = to.map_or_else(|| self.grant.folder_moves(view)?.destination(&place, &found), Ok)?;
        let current = current_version(view, self.grant.bucket(), &to)?;
        if is_named
            && current.as_ref().is_none_or(|(order, it)| it.file(*order) != found.version.file(place.order))
        {
            return Ok(Step::Denied(AccountError::Conflict(
                "the version is not one of the file with that name".into(),
            )));
        }
        let current = current.map(|(order, _)| order);
        Ok(match self.restore((place, &found), to, current) {
            Step::Send(_) | Step::Withheld(_) if only_if_deleted && current.is_some() => Step::Occupied,
            step => step,
        })
    }

    /// The steps of one page, and where the restore goes on.
    pub(super) fn page(
        &self,
        view: &dyn View,
        place: UndeletePlace,
        goes_back: bool,
    ) -> Result<(Steps, Option<UndeletePlace>), ExecuteError> {
        use UndeletePlace::{Markers, Removed, Renamed, RenamedInTrash};
        let undoes_renames = goes_back && format_version(view)? >= shares::FORMAT_VERSION;
        let (steps, last) = match &place {
            Renamed { .. } | RenamedInTrash { .. } if !undoes_renames => {
                return self.page(view, Markers { after: None }, goes_back);
            }
            Renamed { after } => self.renamed(view, after.as_deref(), false)?,
            RenamedInTrash { after } => self.renamed(view, after.as_deref(), true)?,
            Markers { after } => self.hidden(view, after.as_deref())?,
            Removed { after } if goes_back => self.replaced(view, after.as_deref())?,
            Removed { after } => self.deleted(view, after.as_deref())?,
        };
        let next = match (place, last.filter(|_| !self.selection.is_one_key)) {
            (Renamed { .. }, after @ Some(_)) => Some(Renamed { after }),
            (Renamed { .. }, after) | (RenamedInTrash { .. }, after @ Some(_)) => {
                Some(RenamedInTrash { after })
            }
            (RenamedInTrash { .. }, after) | (Markers { .. }, after @ Some(_)) => Some(Markers { after }),
            (Markers { .. }, after) | (Removed { .. }, after @ Some(_)) => Some(Removed { after }),
            (Removed { .. }, None) => None,
        };
        Ok((steps, next))
    }

    fn page_len(&self) -> usize {
        if self.selection.is_one_key { 1 } else { PAGE }
    }

    fn selects(&self, key: &[u8]) -> bool {
        !self.selection.is_one_key || key == self.grant.prefix().as_bytes()
    }

    /// Why a version may not go from the first key to the second, if it may not.
    fn objection(
        &self,
        keys: [&Bytes; 2],
        version: &VersionRecord,
        is_replaced: bool,
        needs_consent: bool,
    ) -> Option<Step> {
        let allowed = keys.iter().try_for_each(|key| self.grant.check_restore(key, version, is_replaced));
        let withheld = (needs_consent && !self.has_consent).then(|| Step::Withheld(keys[1].clone()));
        allowed.err().map(Step::Denied).or(withheld)
    }

    fn wrap(&self, version: &VersionRecord, keys: [&[u8]; 2]) -> Result<Option<Bytes>, StoreError> {
        let wrap = |encryption| self.keys.wrap_for(encryption, self.grant.bucket(), keys);
        version.attributes.encryption.as_ref().map(wrap).transpose()
    }

    fn restore(
        &self,
        (place, found): (TrashPlace, &TrashedVersion),
        to: Bytes,
        current: Option<Order>,
    ) -> Step {
        let (bucket, needs_consent) =
            (self.grant.bucket(), self.grant.trashed_needs_consent((&place, found), &to));
        let send = |command: Command| Step::send(command, Some(&found.version), current.is_some());
        match self.objection([&place.key, &to], &found.version, current.is_some(), needs_consent) {
            Some(objection) => objection,
            None if to != place.key => match self.wrap(&found.version, [&place.key, &to]) {
                Ok(wrapped_key) => send(RestoreTo { bucket, place, to, current, wrapped_key }.into()),
                Err(error) => Step::Failed(error),
            },
            None if current.is_none() => send(RestoreVersion { bucket, place }.into()),
            None => send(RestoreOver { bucket, place, current }.into()),
        }
    }

    fn deleted(&self, view: &dyn View, after: Option<&[u8]>) -> Page {
        let (bucket, mut moves, mut steps) =
            (self.grant.bucket(), self.grant.folder_moves(view)?, Vec::new());
        let removed = last_removed(view, bucket, self.grant.prefix().as_bytes(), after, self.page_len())?;
        let last = removed.get(PAGE - 1).map(|(place, _)| place.key.clone());
        for (place, found) in removed.into_iter().filter(|(_, found)| found.removed >= self.since) {
            let (key, RestoreSelection { removed_by: wanted, of_user, .. }) =
                (place.key.clone(), self.selection);
            let by = remover(view, bucket, &place)?;
            let is_of_operation = wanted.is_none() || by.and_then(|it| it.operation) == wanted;
            if !self.selects(&key)
                || !is_of_operation
                || (of_user.is_some() && by.map(|it| it.user) != of_user)
            {
                continue;
            }
            let to = moves.destination(&place, &found)?;
            if current_version(view, bucket, &to)?.is_none() {
                steps.push((key, self.restore((place, &found), to, None)));
            } else if wanted.is_some() {
                steps.push((key, Step::Occupied));
            }
        }
        Ok((steps, last))
    }

    /// These versions keep their keys, because the renames of their folders have been undone too.
    fn replaced(&self, view: &dyn View, after: Option<&[u8]>) -> Page {
        let (bucket, mut steps) = (self.grant.bucket(), Vec::new());
        let (versions, last) =
            replaced_versions(view, bucket, self.grant.prefix().as_bytes(), after, self.since, PAGE)?;
        for ReplacedVersion { place, current } in versions {
            let to = place.key.clone();
            steps.extend(
                trashed(view, bucket, &place)?
                    .map(|found| (to.clone(), self.restore((place, &found), to, current))),
            );
        }
        Ok((steps, last))
    }

    fn hidden(&self, view: &dyn View, after: Option<&[u8]>) -> Page {
        let (bucket, mut steps) = (self.grant.bucket(), Vec::new());
        let (hidden, last) =
            hiding_markers(view, bucket, self.grant.prefix().as_bytes(), after, self.since, self.page_len())?;
        for file in hidden.into_iter().filter(|file| self.selects(&file.key)) {
            let (RestoreSelection { removed_by, of_user, .. }, (order, _)) = (self.selection, file.hidden_by);
            let is_wanted = |marker: VersionRecord| {
                removed_by.is_none_or(|id| is_made_by(&marker, order.site, id))
                    && of_user.is_none_or(|user| user == marker.summary.owner)
            };
            if !version_at(view, bucket, &file.key, order)?.is_some_and(is_wanted) {
                continue;
            }
            let needs_consent = self.grant.hidden_needs_consent(&file);
            let HiddenVersion { key, markers, version, .. } = file;
            match self.objection([&key; 2], &version, false, needs_consent) {
                Some(objection) => steps.push((key, objection)),
                None => steps.extend(markers.into_iter().map(|id| {
                    (key.clone(), Step::send(remove_marker(bucket, key.clone(), id), None, false))
                })),
            }
        }
        Ok((steps, last))
    }

    fn renamed(&self, view: &dyn View, after: Option<&[u8]>, is_trash: bool) -> Page {
        let (mut found, mut count, mut last, mut next) = (Vec::new(), 0, Bytes::new(), None);
        let mut visit = |key: Bytes, source: VersionSource, version: VersionRecord| {
            if (count >= SEARCHED_PAGE || found.len() >= PAGE) && key != last {
                next = Some(last.clone());
                return ControlFlow::Break(());
            }
            (count, last) = (count + 1, key.clone());
            let is_wanted =
                |former: &Bytes| *former != key && former.starts_with(self.grant.prefix().as_bytes());
            if version.former_key_at(self.since).is_some_and(|former| is_wanted(&former.key)) {
                found.push((key, source, version));
            }
            ControlFlow::Continue(())
        };
        if is_trash {
            visit_trash(view, self.grant.bucket(), after, |place, it| {
                visit(place.key.clone(), VersionSource::Trashed(place), it.version)
            })?;
        } else {
            let oldest = Order { time: HybridTime(0), site: SiteId(0), sequence: 0 };
            visit_versions(view, self.grant.bucket(), after.map(|key| (key, oldest)), |it| {
                visit(
                    it.key.clone(),
                    VersionSource::Stored(VersionPlace { key: it.key, order: it.order }),
                    it.version,
                )
            })?;
        }
        let mut steps = Vec::new();
        for (key, source, version) in found {
            let step = self.undo_rename(view, &key, source, &version)?;
            // A version that is back at its key already is not worth a report.
            if !matches!(step, Step::Occupied) {
                steps.push((key, step));
            }
        }
        Ok((steps, next))
    }

    fn undo_rename(
        &self,
        view: &dyn View,
        from: &Bytes,
        source: VersionSource,
        version: &VersionRecord,
    ) -> Result<Step, ExecuteError> {
        let (Self { grant, since, .. }, bucket) = (self, self.grant.bucket());
        let Some(former) = version.former_key_at(*since) else { return Ok(Step::Occupied) };
        let (to, current) = (&former.key, current_version(view, bucket, &former.key)?);
        if current.as_ref().is_some_and(|(_, it)| it.key_at(to, *since) == Some(to)) {
            return Ok(Step::Occupied);
        }
        if Obstacle::at_any_site(version, self.now).is_some() {
            return Ok(Step::Denied(AccountError::Conflict("the version cannot be renamed".into())));
        }
        if let (VersionSource::Stored(_), Err(denial)) = (&source, grant.check_removal(from)) {
            return Ok(Step::Denied(denial));
        }
        if let VersionSource::Stored(place) = &source
            && !self.has_consent
            && self.uncovers_closed_version(view, place, version)?
        {
            return Ok(Step::Withheld(from.clone()));
        }
        let needs_consent = grant.renamed_needs_consent([from, to], former.left);
        let objection = self.objection([from, to], version, current.is_some(), needs_consent);
        Ok(objection.unwrap_or_else(|| match self.wrap(version, [from, to]) {
            Ok(wrapped_key) => {
                let command = UndoRename { bucket, source, to: to.clone(), since: *since, wrapped_key };
                Step::send(command, Some(version), current.is_some())
            }
            Err(error) => Step::Failed(error),
        }))
    }

    /// Whether the version that a rename has replaced would get new readers if the renamed one left this place.
    fn uncovers_closed_version(
        &self,
        view: &dyn View,
        VersionPlace { key, order }: &VersionPlace,
        renamed: &VersionRecord,
    ) -> Result<bool, ExecuteError> {
        let bucket = self.grant.bucket();
        // The versions above it may leave in the same restore, so it need not be the newest.
        let [_, below] = places(view, bucket, key, Some(*order), 2)?[..] else { return Ok(false) };
        let removal = Removal::Below(*order, renamed.arrived());
        Ok(version_at(view, bucket, key, below)?.is_some_and(|version| {
            !version.summary.delete_marker && self.grant.needs_consent([key, key], (below, &version), removal)
        }))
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

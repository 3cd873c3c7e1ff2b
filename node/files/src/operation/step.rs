//! Carries out the next part of an operation. A step that is repeated after a failure changes nothing twice.

use std::collections::BTreeSet;

use futures_util::stream::{FuturesUnordered, StreamExt as _};
use mucura_metadata::operations::{
    Action, Entry, OperationId, Position, SkipReason, Skips, StopReason, Task, Via,
};
use mucura_metadata::{OriginKind, Rejection};
use mucura_s3::front_end::{BodyFacts, Call, Failure, Incoming, Options, Step, s3_error};
use mucura_s3_wire::ErrorCode;
use mucura_s3_wire::request::OperationName;
use mucura_store::{FolderFile, StoreError};

use super::restore::{Restoring, add_skips};
use super::survey::check_locks;
use super::transfer::{FolderRenamed, is_gone};
use super::walk::{Choice, Walk, is_folder, new_key};
use crate::delete::vacate;
use crate::files::Files;
use crate::folders::keep_parent;
use crate::locks;
use crate::path::Path;
use crate::readers::AccessChange;

/// A step ends after this many files, or with the file that brings its copies to this many bytes.
const STEP_FILES: usize = 250;
const STEP_BYTES: u64 = 1 << 30;
const COPIES_AT_ONCE: usize = 8;
/// Deletions and renames move no data, and share their log entries.
const CHANGES_AT_ONCE: usize = 32;

/// One step of an operation.
pub(super) struct Work<'a> {
    pub(super) files: &'a Files,
    /// `None` if the operation has no record.
    pub(super) id: Option<OperationId>,
    pub(super) task: &'a Task,
    /// The page of entries that the position is in.
    pub(super) entries: &'a [Entry],
    pub(super) position: Position,
    /// As in [`mucura_metadata::operations::OperationGrant`].
    pub(super) readers: Option<&'a [u64]>,
}

#[derive(Default)]
pub(super) struct Progress {
    /// `None` at the end of the operation.
    pub(super) next: Option<Position>,
    pub(super) renamed: u64,
    pub(super) skips: Skips,
}

/// Why a step has not ended.
#[derive(Debug)]
pub(super) enum Interruption {
    Stop(StopReason, Failure),
    /// Another attempt may succeed.
    Retry(Failure),
}

impl From<Failure> for Interruption {
    fn from(failure: Failure) -> Self {
        match code_of(&failure) {
            ErrorCode::QuotaExceeded => Self::Stop(StopReason::Quota, failure),
            ErrorCode::OperationAborted | ErrorCode::ConditionalRequestConflict => Self::Retry(failure),
            code if code.status().is_server_error() => Self::Retry(failure),
            _ => Self::Stop(StopReason::Denied, failure),
        }
    }
}

pub(super) fn code_of(failure: &Failure) -> ErrorCode {
    match failure {
        Failure::Store(error) => s3_error(error).code,
        Failure::S3(error)
        | Failure::DeleteMarker { error, .. }
        | Failure::MissingHere { error, .. }
        | Failure::Challenge { error, .. } => error.code,
    }
}

/// Decides whether a failure concerns one file alone. `None` means that the file is gone.
fn skip_reason(failure: Failure) -> Result<Option<SkipReason>, Interruption> {
    let is_unreadable = matches!(
        failure,
        Failure::Store(
            StoreError::Elsewhere
                | StoreError::NotEnoughShards { .. }
                | StoreError::Rejected(Rejection::BytesElsewhere)
        )
    );
    Ok(Some(match (code_of(&failure), Interruption::from(failure)) {
        _ if is_unreadable => SkipReason::Unreadable,
        (ErrorCode::NoSuchKey, _) => return Ok(None),
        (ErrorCode::PreconditionFailed, _) => SkipReason::Changed,
        (ErrorCode::PathConflict, _) => SkipReason::NameTaken,
        (ErrorCode::AccessDenied | ErrorCode::Locked, _) => SkipReason::Denied,
        (code, Interruption::Stop(StopReason::Denied, _)) if code != ErrorCode::NoSuchBucket => {
            SkipReason::Rejected
        }
        (_, interruption) => return Err(interruption),
    }))
}

/// The files of one step.
#[derive(Default)]
struct Batch<'a> {
    files: Vec<(&'a Entry, FolderFile)>,
    /// The entries whose last file is among them.
    completed: Vec<&'a Entry>,
}

impl<'a> Work<'a> {
    pub(super) async fn run(mut self, call: &Call<'_>) -> Result<Progress, Interruption> {
        let (walk, mut progress) = (Walk::of(call, self.task).await?, Progress::default());
        if matches!(walk.action, Action::Restore { .. }) {
            self.restore(&walk, &mut progress).await?;
        } else if !Box::pin(self.rename_folder(&walk, &mut progress)).await? {
            let batch = self.collect(&walk, &mut progress.skips).await?;
            let mut entries = Vec::from_iter(batch.files.iter().map(|(entry, _)| *entry));
            entries.dedup_by_key(|entry| &entry.from);
            self.check(&walk, entries).await?;
            Box::pin(self.change_files(&walk, &batch.files, &mut progress.skips)).await?;
            Box::pin(self.complete(&walk, &batch.completed, &mut progress.skips)).await?;
        }
        if self.entry().is_none() {
            self.position = Position { page: self.position.page + 1, ..Position::default() };
        }
        Ok(Progress { next: (self.position.page < self.task.pages).then_some(self.position), ..progress })
    }

    fn entry(&self) -> Option<&'a Entry> {
        self.entries.get(self.position.entry as usize)
    }

    /// Goes on after this key or token, or else with the next entry.
    fn advance(&mut self, after: Option<String>) {
        self.position.entry += u32::from(after.is_none());
        self.position.after = after.unwrap_or_default();
    }

    fn origin(&self) -> OriginKind {
        self.id.map_or(OriginKind::Plain, OriginKind::Operation)
    }

    fn restoring(&self) -> Restoring {
        Restoring::For { origin: self.origin(), has_consent: self.readers.is_some() }
    }

    /// Stops the operation if these entries have new locks, or readers that the plan did not show.
    async fn check(&self, walk: &Walk<'_>, entries: Vec<&Entry>) -> Result<(), Interruption> {
        for entry in &entries {
            check_locks(walk, entry).await?;
        }
        let Some(known) = self.readers.filter(|_| walk.is_transfer() && !entries.is_empty()) else {
            return Ok(());
        };
        let entries = Vec::from_iter(entries.into_iter().cloned());
        let access =
            AccessChange::of(walk.call, walk.action, [&walk.source, &walk.destination], &entries).await?;
        match access.gains.hashes().iter().all(|reader| known.contains(reader)) {
            true => Ok(()),
            false => Err(Interruption::Stop(StopReason::NewReaders, ErrorCode::OperationAborted.into())),
        }
    }

    async fn restore(&mut self, walk: &Walk<'_>, progress: &mut Progress) -> Result<(), Failure> {
        let mut handled = 0;
        while let Some(entry) = self.entry().filter(|_| handled < STEP_FILES) {
            let page = walk.restore_page(&entry.from, &self.position.after, self.restoring()).await?;
            add_skips(&page, &mut progress.skips);
            handled += page.keys.len().max(2);
            self.advance(page.next.map(|place| place.to_token()));
        }
        Ok(())
    }

    /// Returns whether the next entry was a folder that has been renamed as a whole.
    async fn rename_folder(
        &mut self,
        walk: &Walk<'_>,
        progress: &mut Progress,
    ) -> Result<bool, Interruption> {
        let is_due =
            |entry: &&Entry| walk.is_rename() && is_folder(&entry.from) && self.position.after.is_empty();
        let Some(entry) = self.entry().filter(is_due) else { return Ok(false) };
        // An earlier attempt may have begun the rename, and has then moved the folder's own shares already.
        let prefixes = [entry.from.as_str(), &entry.to];
        walk.call.store().await_renames(walk.source.record.id, prefixes).await.map_err(Failure::from)?;
        if !walk.list(entry, "", 1).await?.0.is_empty() {
            self.check(walk, vec![entry]).await?;
        }
        walk.source.check_keeps_denials(prefixes).map_err(Failure::from)?;
        let FolderRenamed::Yes(files) = walk.rename_folder(self.files, entry).await? else {
            return Ok(false);
        };
        progress.renamed = files;
        let path = Path::new(&walk.source.name, &entry.from);
        locks::release(walk.call, &path).await?;
        if walk.undoes.is_none() {
            keep_parent(walk.call, &path).await;
        }
        self.advance(None);
        Ok(true)
    }

    async fn collect(&mut self, walk: &Walk<'_>, skips: &mut Skips) -> Result<Batch<'a>, Failure> {
        let (mut batch, mut listed, mut bytes) = (Batch::default(), 0, 0);
        while let Some(entry) = self.entry().filter(|_| listed < STEP_FILES && bytes < STEP_BYTES) {
            if listed > 0 && walk.is_rename() && is_folder(&entry.from) {
                break;
            }
            let (files, mut next) = walk.list(entry, &self.position.after, STEP_FILES - listed).await?;
            listed += files.len().max(1);
            let mut files = files.into_iter().peekable();
            while let Some(file) = files.next() {
                let (choice, key) = (walk.choose(entry, &file), file.key.clone());
                if let Choice::Skip(reason) = choice {
                    skips.add(&key, reason);
                } else if choice == Choice::Take {
                    bytes += if walk.is_transfer() { file.info.record.summary.size } else { 0 };
                    batch.files.push((entry, file));
                }
                if bytes >= STEP_BYTES && files.peek().is_some() {
                    next = Some(key);
                    break;
                }
            }
            batch.completed.extend(next.is_none().then_some(entry));
            self.advance(next);
        }
        Ok(batch)
    }

    /// After a failure no further file begins, but those that have begun are finished.
    async fn change_files(
        &self,
        walk: &Walk<'_>,
        files: &[(&Entry, FolderFile)],
        skips: &mut Skips,
    ) -> Result<(), Interruption> {
        let call = walk.call;
        // A copy must replace nothing. Away from the bucket's home site, only this site's own versions can be checked.
        let is_away = call.fresh.check_write(&walk.destination.record, true).await.is_err();
        let decides_locally =
            (is_away || self.task.via == Via::Sync) && call.fresh.can_sync().await.map_err(Failure::from)?;
        let options = Options { origin: self.origin(), decides_locally, ..call.incoming.options };
        let own = Call::new(
            Incoming { options, ..call.incoming },
            call.fresh.fork(call.deadline()),
            call.signer.clone(),
            call.facts.head,
        );
        let at_once = if walk.is_transfer() { COPIES_AT_ONCE } else { CHANGES_AT_ONCE };
        let (mut waiting, mut running, mut result) = (files.iter(), FuturesUnordered::new(), Ok(()));
        loop {
            while result.is_ok()
                && running.len() < at_once
                && let Some((entry, file)) = waiting.next()
            {
                running.push(self.change_file(walk, &own, entry, file));
            }
            match running.next().await {
                None => return result,
                Some(Ok(Some((key, reason)))) if !is_folder(key) => skips.add(key, reason),
                Some(Ok(_)) => {}
                Some(Err(interruption)) => result = result.and(Err(interruption)),
            }
        }
    }

    /// Returns the key if the file is skipped.
    async fn change_file<'f>(
        &self,
        walk: &Walk<'_>,
        own: &Call<'_>,
        entry: &Entry,
        file: &'f FolderFile,
    ) -> Result<Option<(&'f str, SkipReason)>, Interruption> {
        Step::new(own, OperationName::PutObject, &walk.destination.name, &file.key).await_turn().await?;
        let _permit =
            if walk.is_transfer() && !walk.is_rename() { self.files.copy_permit().await } else { None };
        let failure = match Box::pin(walk.change_file(own, entry, file)).await {
            Ok(()) => return Ok(None),
            Err(failure) if failure.is_missing() || is_gone(&failure) => return Ok(None),
            // A protocol that waits within its request can report the very error.
            Err(failure) if self.id.is_none() && self.task.via != Via::Api => return Err(failure.into()),
            Err(failure) => failure,
        };
        let (to, reason) = (new_key(entry, &file.key), skip_reason(failure)?);
        if reason == Some(SkipReason::Changed) {
            // For a protocol, the write has simply come after the deletion.
            if !walk.is_transfer() && self.task.via != Via::Api {
                return Ok(None);
            }
            // Another node may be running the same step.
            let now = walk.list(&Entry { from: file.key.clone(), ..Entry::default() }, "", 1).await?.0;
            if now.is_empty() {
                return Ok(None);
            }
            if walk.is_transfer() && walk.is_in_the_way(file, &to, self.id).await? {
                return Ok(Some((&file.key, SkipReason::NameTaken)));
            }
        }
        Ok(reason.map(|reason| (file.key.as_str(), reason)))
    }

    /// Ends the shares and locks of entries that are gone, and keeps the folders that they have left.
    async fn complete(
        &self,
        walk: &Walk<'_>,
        entries: &[&Entry],
        skips: &mut Skips,
    ) -> Result<(), Interruption> {
        if walk.action == Action::Copy || entries.is_empty() {
            return Ok(());
        }
        let (call, mut parents) = (&walk.call.refreshed(BodyFacts::None).await?, BTreeSet::new());
        for entry in entries {
            let path = Path::new(&walk.source.name, &entry.from);
            // The rename of a file has taken its shares along.
            if !walk.is_rename() || is_folder(&entry.from) {
                vacate(call, &path.bucket, &path.key, None).await?;
            }
            locks::release(call, &path).await?;
            if walk.undoes.is_none()
                && parents.insert(path.name().rsplit_once('/').map(|(parent, _)| parent.to_owned()))
            {
                keep_parent(call, &path).await;
            }
            if walk.undoes.is_some()
                && entry.replaces
                && let Err(failure) = walk.uncover_replaced(&entry.from, self.restoring()).await
            {
                skip_reason(failure)?.into_iter().for_each(|reason| skips.add(&entry.from, reason));
            }
        }
        Ok(())
    }
}

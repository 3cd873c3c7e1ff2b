//! Copies, moves or deletes one file, or renames one folder, so that a repetition does no harm.

use mucura_metadata::operations::{Action, Entry, OperationId, is_made_by};
use mucura_s3::front_end::{
    BodyFacts, Call, Failure, FileMove, Step, check_destination, destination_exists, have_same_bytes,
    may_have_same_bytes,
};
use mucura_s3_wire::ErrorCode;
use mucura_s3_wire::request::OperationName;
use mucura_store::{FolderFile, ObjectInfo};

use super::restore::Restoring;
use super::walk::{Walk, is_folder, item, new_key};
use crate::files::{Files, PAGE_OBJECTS};
use crate::rename::folder::FolderMove;

/// What has become of an attempt to rename a folder as a whole.
pub(super) enum FolderRenamed {
    /// The folder has this many files under its new name.
    Yes(u64),
    /// Its files must be moved one by one.
    No,
}

impl Walk<'_> {
    /// Whether `found`, at the destination, may be what would be copied there. That is so if an interrupted step of the
    /// operation `id` has copied it, or if the move that is being undone never came to delete it.
    fn may_be_there(&self, file: &ObjectInfo, found: &ObjectInfo, id: Option<OperationId>) -> bool {
        let is_copy = found.order > file.order
            && id.is_some_and(|id| is_made_by(&found.record, self.call.store().site(), id));
        let is_original =
            self.undoes.is_some_and(|undone| found.record.arrived() < undone.started && !self.is_rename());
        (is_copy || is_original) && may_have_same_bytes([file, found])
    }

    /// Whether the file needs no copy. Unlike a plan, this may read all of it.
    async fn is_there(&self, own: &Call<'_>, file: &FolderFile, to: &str) -> Result<bool, Failure> {
        let Some(found) = own.destination_of_move(&self.destination, to).await? else { return Ok(false) };
        if is_folder(to) && file.info.record.summary.size == 0 {
            return Ok(true);
        }
        let versions = [(&self.source, file.key.as_str(), &file.info), (&self.destination, to, &found)];
        Ok(self.may_be_there(&file.info, &found, own.incoming.options.origin.operation())
            && have_same_bytes(own, versions).await?)
    }

    /// Whether another file or a folder has the name that this file is to get, as far as the metadata tells.
    pub(super) async fn is_in_the_way(
        &self,
        file: &FolderFile,
        to: &str,
        id: Option<OperationId>,
    ) -> Result<bool, Failure> {
        Ok(match self.call.destination_of_move(&self.destination, to).await? {
            Some(found) => !self.may_be_there(&file.info, &found, id),
            None => self.call.name_clash(&self.destination, to).await?.is_some(),
        })
    }

    /// `own` is the call whose commands belong to the operation.
    pub(super) async fn change_file(
        &self,
        own: &Call<'_>,
        entry: &Entry,
        file: &FolderFile,
    ) -> Result<(), Failure> {
        if !self.is_transfer() {
            return self.deletion(own, file).perform().await;
        }
        let (to, item, is_move) = (new_key(entry, &file.key), item(entry, file), self.action == Action::Move);
        let is_there = self.is_there(own, file, &to).await?;
        if !is_there && self.is_rename() && !is_folder(&to) {
            return self.rename_file(own, entry, [&file.key, &to]).await;
        }
        if !is_there {
            match own.name_clash(&self.destination, &to).await? {
                None => item.copy(own, self.buckets(), is_move).overwriting(false).perform().await?,
                clash => check_destination(clash).and(Err(destination_exists()))?,
            }
        }
        if is_move { item.deletion(own, &self.source.name).perform().await } else { Ok(()) }
    }

    async fn rename_file(&self, own: &Call<'_>, entry: &Entry, [from, to]: [&str; 2]) -> Result<(), Failure> {
        let file = FileMove {
            bucket: &self.source.name,
            from,
            to,
            may_overwrite: entry.replaces && self.undoes.is_none(),
            conditions: None,
            reveals_destination: false,
            sees_folders: true,
            decides_locally: true,
            token: None,
        };
        file.perform(own).await.map(drop)
    }

    /// Brings back the file that a rename had replaced, after that rename was undone.
    pub(super) async fn uncover_replaced(&self, key: &str, how: Restoring) -> Result<(), Failure> {
        let call = &self.call.refreshed(BodyFacts::None).await?;
        let deletion = || Step::new(call, OperationName::DeleteObject, &self.source.name, key);
        if let Some(marker) = deletion().authorise().await?.2.key()?.marker_of_rename(&call.fresh).await? {
            return deletion().on_version(marker).perform().await;
        }
        let mut next = Some(String::new());
        while let Some(token) = next {
            next = self.restore_page(key, &token, how).await?.next.map(|place| place.to_token());
        }
        Ok(())
    }

    pub(super) async fn rename_folder(&self, files: &Files, entry: &Entry) -> Result<FolderRenamed, Failure> {
        let (call, Entry { from, to, .. }) = (self.call, entry);
        if !call.fresh.can_rename().await? {
            return Ok(FolderRenamed::No);
        }
        let folder = FolderMove { bucket: &self.source.name, from, to, is_conditional: false, stamp: None };
        match Box::pin(folder.perform(files, call)).await {
            Ok(()) => {}
            // It has more files that need a copy than a rename takes, or some have kept their names.
            Err(Failure::S3(error))
                if [ErrorCode::InvalidRequest, ErrorCode::PathConflict].contains(&error.code) =>
            {
                return Ok(FolderRenamed::No);
            }
            // An empty source was renamed by an earlier attempt, or else by somebody else.
            Err(failure) if failure.is_failed_condition() || failure.is_missing() || is_gone(&failure) => {
                if !self.list(entry, "", 1).await?.0.is_empty() {
                    return Ok(FolderRenamed::No);
                }
            }
            Err(failure) => return Err(failure),
        }
        self.count_renamed(entry).await.map(FolderRenamed::Yes)
    }

    /// Counts after the rename, so that a repeated step finds the same number.
    async fn count_renamed(&self, entry: &Entry) -> Result<u64, Failure> {
        let call = &self.call.refreshed(BodyFacts::None).await?;
        let walk = Walk::between(call, Action::Copy, None, self.buckets()).await?;
        let (renamed, mut next, mut count) =
            (Entry { from: entry.to.clone(), ..Entry::default() }, Some(String::new()), 0);
        while let Some(after) = next {
            let files;
            (files, next) = match walk.list(&renamed, &after, PAGE_OBJECTS).await {
                Err(failure) if failure.is_denial() => break,
                page => page?,
            };
            count += files.iter().filter(|file| !is_folder(&file.key)).count() as u64;
        }
        Ok(count)
    }
}

pub(super) fn is_gone(failure: &Failure) -> bool {
    matches!(
        failure,
        Failure::Store(mucura_store::StoreError::Rejected(mucura_metadata::Rejection::NoSuchKey))
    )
}

//! Copies and moves for network drives and sync clients. A single file is handled here, and a folder by an operation.

use mucura_access::Intent;
use mucura_metadata::operations::Action;
use mucura_metadata::usage::Amount;
use mucura_s3::front_end::{
    Bucket, Call, Failure, Item, Step, check_destination, destination_exists, intent,
};
use mucura_s3_wire::S3Error;
use mucura_s3_wire::request::OperationName;
use mucura_store::ObjectInfo;

use crate::delete::vacate;
use crate::facts::facts_of;
use crate::files::Files;
use crate::folders::{keep_parent, marker};
use crate::locks::{self, Change, HeldLocks};
use crate::operation::FolderTask;
use crate::path::{Path, Resource, denied};
use crate::rename::is_rename;
use crate::tested::{Checked, Tested, failed_condition};

const ATTEMPTS_MAX: u32 = 8;

/// Checks a single file before it is copied.
pub type FileCheck = Box<dyn Fn(&ObjectInfo) -> Result<(), S3Error> + Send + Sync>;

/// What a copy or a move is to do.
pub struct Transfer<'a> {
    pub from: &'a Path,
    /// It has no slash at its end.
    pub to: &'a Path,
    pub is_move: bool,
    pub may_overwrite: bool,
    /// Whether a folder is copied without its contents.
    pub is_shallow: bool,
    pub checked: &'a Checked,
    pub held: HeldLocks,
    pub check_file: FileCheck,
}

impl Files {
    /// Copies or moves a file or folder. Returns whether a file was replaced.
    pub async fn transfer(&self, call: &Call<'_>, transfer: &Transfer<'_>) -> Result<bool, Failure> {
        let Transfer { from, to, ref held, .. } = *transfer;
        check_paths(from, to)?;
        locks::check(call, to, Change::Write, held).await?;
        if !transfer.is_move {
            return Box::pin(self.copy_current(call, transfer)).await;
        }
        locks::check(call, from, Change::Remove, held).await?;
        let is_replaced = match is_rename(call, from, to).await? {
            true => Box::pin(self.rename(call, transfer)).await?,
            false => Box::pin(self.copy_objects(call, transfer)).await?,
        };
        locks::release(call, from).await?;
        Ok(is_replaced)
    }

    /// Whether this is the move of a folder onto an empty one, which file systems allow.
    pub async fn replaces_empty_folder(
        &self,
        call: &Call<'_>,
        transfer: &Transfer<'_>,
    ) -> Result<bool, Failure> {
        let Transfer { from, to, is_move, may_overwrite, .. } = *transfer;
        if !is_move || !may_overwrite || !matches!(from.find(call).await, Ok(Resource::Folder(_))) {
            return Ok(false);
        }
        let Ok(bucket) = to.stat_folder(call).await else { return Ok(false) };
        let keys = to.first_keys(call, &bucket, 2).await?.objects;
        Ok(matches!(&keys[..], [only] if only.key == to.prefix() && only.summary.size == 0))
    }

    /// Deletes the marker of an empty folder that a move replaces. Returns whether there was one.
    pub async fn remove_empty_destination(
        &self,
        call: &Call<'_>,
        transfer: &Transfer<'_>,
    ) -> Result<bool, Failure> {
        let Transfer { from, to, ref held, .. } = *transfer;
        if !self.replaces_empty_folder(call, transfer).await? {
            return Ok(false);
        }
        self.check_replacement(call, transfer).await?;
        for path in [from, to] {
            Step::new(call, OperationName::DeleteObject, &path.bucket, &path.prefix()).authorise().await?;
            locks::check(call, path, Change::Remove, held).await?;
        }
        Step::new(call, OperationName::DeleteObject, &to.bucket, &to.prefix()).perform().await?;
        Ok(true)
    }

    /// Fails if a transfer would be refused once the caller has deleted the file or folder at its destination.
    pub async fn check_replacement(&self, call: &Call<'_>, transfer: &Transfer<'_>) -> Result<(), Failure> {
        let Transfer { from, to, is_move, .. } = *transfer;
        check_paths(from, to)?;
        let (source, bucket) = (from.find(call).await?, Bucket::find(call, &to.bucket, None).await?);
        if is_move && from.bucket == to.bucket && matches!(source, Resource::Folder(_)) {
            bucket.check_keeps_denials([&from.prefix(), &to.prefix()])?;
        }
        if is_move && is_rename(call, from, to).await? {
            return Ok(());
        }
        let added = match source {
            Resource::File(info) => {
                let size = transfer.authorise_file(call, &info).await?.size();
                Amount { bytes: size, objects: 1 }
            }
            Resource::Folder(_) if !is_move && transfer.is_shallow => Amount::default(),
            Resource::Folder(_) => transfer.folder_task().amount(self, call).await?,
        };
        let freed = freed_by_deleting(call, &bucket, to).await?;
        let growth = Amount {
            bytes: added.bytes.saturating_sub(freed.bytes),
            objects: added.objects.saturating_sub(freed.objects),
        };
        Ok(call.fresh.check_copies(&bucket.record, growth).await?)
    }

    /// Begins again if the source file is overwritten between being looked up and being read.
    async fn copy_current(&self, call: &Call<'_>, transfer: &Transfer<'_>) -> Result<bool, Failure> {
        let from = transfer.from;
        let version = |found| match found {
            Ok(Resource::File(info)) => Some(info.order),
            _ => None,
        };
        let mut attempts = 1;
        loop {
            let before = version(Box::pin(from.find(call)).await);
            let result = Box::pin(self.copy_objects(call, transfer)).await;
            let may_repeat =
                attempts < ATTEMPTS_MAX && result.as_ref().is_err_and(Failure::is_failed_condition);
            if !may_repeat || version(Box::pin(from.find(call)).await) == before {
                return result;
            }
            attempts += 1;
        }
    }

    async fn copy_objects(&self, call: &Call<'_>, transfer: &Transfer<'_>) -> Result<bool, Failure> {
        match transfer.from.find(call).await? {
            Resource::File(info) => Box::pin(transfer.copy_file(call, &info)).await,
            Resource::Folder(_) => Box::pin(self.copy_folder(call, transfer)).await.map(|()| false),
        }
    }

    async fn copy_folder(&self, call: &Call<'_>, transfer: &Transfer<'_>) -> Result<(), Failure> {
        let (&Transfer { from, to, is_move, .. }, task) = (transfer, transfer.folder_task());
        if is_move {
            call.refuse_moving_share(&Bucket::find(call, &from.bucket, None).await?, &from.prefix())?;
        }
        // A shared folder exists even without keys.
        let is_empty = (!is_move && transfer.is_shallow) || {
            let listing =
                Step::listing(call, &from.bucket, &from.prefix(), true)?.intending(intent(is_move, &to.key));
            from.first_keys(call, &listing.authorise().await?.2.bucket()?, 1).await?.objects.is_empty()
        };
        if is_empty {
            marker(call, to).authorise().await?;
        } else if task.join(self, call).await? {
            return Ok(());
        } else {
            task.authorise(call).await?;
        }
        if matches!(Destination::of(call, to).await?, Destination::Folder | Destination::File) {
            return Err(destination_exists());
        }
        let bucket = Bucket::find(call, &to.bucket, None).await?;
        check_destination(call.name_clash(&bucket, &to.prefix()).await?)?;
        if is_move && from.bucket == to.bucket {
            bucket.check_keeps_denials([&from.prefix(), &to.prefix()])?;
        }
        if !is_empty {
            return task.perform(self, call).await;
        }
        let deletion =
            is_move.then(|| Step::new(call, OperationName::DeleteObject, &from.bucket, &from.prefix()));
        if let Some(deletion) = &deletion {
            deletion.authorise().await?;
        }
        marker(call, to).perform().await?;
        let Some(deletion) = deletion else { return Ok(()) };
        deletion.perform().await?;
        leave(call, from, &from.prefix()).await
    }
}

impl Transfer<'_> {
    fn folder_task(&self) -> FolderTask<'_> {
        FolderTask {
            action: if self.is_move { Action::Move } else { Action::Copy },
            from: self.from,
            to: Some(self.to),
        }
    }

    /// Checks the permissions and the conditions for the source, so that a missing one changes nothing.
    async fn authorise_file(&self, call: &Call<'_>, info: &ObjectInfo) -> Result<Item, Failure> {
        let Self { from, to, is_move, checked, .. } = *self;
        // The copy itself checks its source too, but only when it runs.
        let read = Step::new(call, OperationName::GetObject, &from.bucket, &from.key);
        read.intending(intent(is_move, &to.key)).authorise().await?;
        if checked.at(from).is_some_and(|tested| !tested.is_file(Some(info.order))) {
            return Err(failed_condition().into());
        }
        (self.check_file)(info)?;
        let item = Item::new(from.key.clone(), to.key.clone(), info);
        self.copy_step(call, &item).authorise().await?;
        if is_move {
            item.deletion(call, &from.bucket).authorise().await?;
        }
        Ok(item)
    }

    fn copy_step<'a>(&self, call: &'a Call<'a>, item: &'a Item) -> Step<'a> {
        let step = item.copy(call, [&self.from.bucket, &self.to.bucket], self.is_move);
        match self.checked.at(self.to) {
            Some(Tested::File { etag, .. }) if self.may_overwrite => step.with(http::header::IF_MATCH, etag),
            tested => step.overwriting(self.may_overwrite && tested.is_none()),
        }
    }

    /// Returns whether a file was replaced.
    async fn copy_file(&self, call: &Call<'_>, info: &ObjectInfo) -> Result<bool, Failure> {
        let (Self { from, to, .. }, item) = (self, self.authorise_file(call, info).await?);
        let destination = Destination::of(call, to).await?;
        if destination == Destination::Folder {
            return Err(destination_exists());
        }
        check_destination(call.name_clash(&Bucket::find(call, &to.bucket, None).await?, &to.key).await?)?;
        self.copy_step(call, &item).perform().await?;
        if self.is_move {
            item.deletion(call, &from.bucket).perform().await?;
            leave(call, from, &from.key).await?;
        }
        Ok(destination == Destination::File)
    }
}

/// Ends the shares of what was moved away from this key or prefix, and keeps the folder that it was in.
async fn leave(call: &Call<'_>, path: &Path, name: &str) -> Result<(), Failure> {
    vacate(call, &path.bucket, name, None).await?;
    Box::pin(keep_parent(call, path)).await;
    Ok(())
}

/// The quota that deleting a path gives back, as far as that is known without a listing.
async fn freed_by_deleting(call: &Call<'_>, bucket: &Bucket, path: &Path) -> Result<Amount, Failure> {
    if bucket.keeps_versions() {
        return Ok(Amount::default());
    }
    if let Ok(Resource::File(file)) = path.find(call).await {
        return Ok(Amount { bytes: file.record.summary.size, objects: 1 });
    }
    let facts = facts_of(call, &path.bucket, &path.prefix()).await?.unwrap_or_default();
    Ok(Amount { bytes: facts.bytes.unwrap_or(0), objects: facts.files.unwrap_or(0) })
}

/// What is at the destination, as far as the caller may know.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Destination {
    Nothing,
    File,
    Folder,
    Unknown,
}

impl Destination {
    async fn of(call: &Call<'_>, to: &Path) -> Result<Self, Failure> {
        let without_file = match to.stat_folder(call).await {
            Ok(bucket) if to.first_keys(call, &bucket, 1).await?.objects.is_empty() => Self::Nothing,
            Ok(_) => return Ok(Self::Folder),
            Err(failure) if failure.is_denial() => Self::Unknown,
            Err(failure) => return Err(failure),
        };
        match Step::new(call, OperationName::HeadObject, &to.bucket, &to.key)
            .intending(Intent::Stat)
            .authorise()
            .await
        {
            Ok(_) => Ok(Self::File),
            Err(failure) if failure.is_missing() || failure.is_denial() => Ok(without_file),
            Err(failure) => Err(failure),
        }
    }
}

fn check_paths(from: &Path, to: &Path) -> Result<(), Failure> {
    if from.key.is_empty() || to.key.is_empty() {
        return Err(denied("Access Denied: a bucket cannot be the source or the destination."));
    }
    if to.bucket == from.bucket && to.prefix().starts_with(&from.prefix()) {
        return Err(denied("Access Denied: the destination is the source, or lies inside it."));
    }
    to.check_names()
}

//! Copies files and folders, and moves those that cannot be renamed.
//!
//! Such a move copies every object, and deletes the sources only when all copies are stored.

use mucura_access::Intent;
use mucura_metadata::ListedObject;
use mucura_metadata::usage::Amount;
use mucura_s3::front_end::{
    Bucket, Call, Failure, Item, Step, check_destination, destination_exists, intent, text,
};
use mucura_s3_wire::S3Error;
use mucura_s3_wire::request::{OBJECT_PART_LEN_MAX, OperationName, check_key};
use mucura_store::ObjectInfo;

use crate::delete::vacate;
use crate::facts::facts_of;
use crate::files::Files;
use crate::folders::{keep_parent, marker};
use crate::locks::{self, Change, HeldLocks};
use crate::path::{Path, Resource, denied, invalid};
use crate::permits::TreePermit;
use crate::rename::is_rename;
use crate::tested::{Checked, Tested, failed_condition};
use crate::tree::{authorise_all, perform_all};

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
        let (items, _permit) = self.items_of(call, transfer).await?;
        for item in &items {
            item.copy(call, [&from.bucket, &to.bucket], is_move).authorise().await?;
            if is_move {
                item.deletion(call, &from.bucket).authorise().await?;
            }
        }
        let (added, freed) = (amount_of(&items), freed_by_deleting(call, &bucket, to).await?);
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

    /// The objects to copy. Those of a folder come with a permit, which the caller keeps while it works on them.
    async fn items_of(
        &self,
        call: &Call<'_>,
        transfer: &Transfer<'_>,
    ) -> Result<(Vec<Item>, Option<TreePermit<'_>>), Failure> {
        let Transfer { from, to, is_move, checked, .. } = *transfer;
        Ok(match from.find(call).await? {
            Resource::File(info) => {
                read(call, (from, &from.key), intent(is_move, &to.key)).authorise().await?;
                if checked.at(from).is_some_and(|tested| !tested.is_file(Some(info.order))) {
                    return Err(failed_condition().into());
                }
                (transfer.check_file)(&info)?;
                (vec![Item::new(from.key.clone(), to.key.clone(), &info)], None)
            }
            Resource::Folder(_) if !is_move && transfer.is_shallow => {
                (Vec::new(), Some(self.tree_permit(call).await?))
            }
            Resource::Folder(_) => {
                if is_move {
                    call.refuse_moving_share(&Bucket::find(call, &from.bucket, None).await?, &from.prefix())?;
                }
                let (objects, turn) = self.tree(call, from, intent(is_move, &to.key)).await?;
                (items(call, from, to, &objects, is_move).await?, Some(turn))
            }
        })
    }

    async fn copy_objects(&self, call: &Call<'_>, transfer: &Transfer<'_>) -> Result<bool, Failure> {
        let Transfer { from, to, is_move, may_overwrite, checked, .. } = *transfer;
        let (items, folder) = self.items_of(call, transfer).await?;
        let copy = |may_overwrite| -> Vec<Step<'_>> {
            match items.is_empty() {
                // A shared folder exists even without keys.
                true => vec![marker(call, to)],
                false => items
                    .iter()
                    .map(|item| {
                        match (item.copy(call, [&from.bucket, &to.bucket], is_move), checked.at(to)) {
                            (step, Some(Tested::File { etag, .. })) if may_overwrite => {
                                step.with(http::header::IF_MATCH, etag)
                            }
                            (step, tested) => step.overwriting(may_overwrite && tested.is_none()),
                        }
                    })
                    .collect(),
            }
        };
        let deletions: Vec<Step<'_>> = match (is_move, items.is_empty()) {
            (false, _) => Vec::new(),
            (true, true) => vec![Step::new(call, OperationName::DeleteObject, &from.bucket, &from.prefix())],
            (true, false) => items.iter().map(|item| item.deletion(call, &from.bucket)).collect(),
        };
        authorise_all(&copy(may_overwrite)).await?;
        authorise_all(&deletions).await?;

        let destination = Destination::of(call, to).await?;
        if destination == Destination::Folder || (destination == Destination::File && folder.is_some()) {
            return Err(destination_exists());
        }
        let (bucket, name) = (
            Bucket::find(call, &to.bucket, None).await?,
            if folder.is_some() { to.prefix() } else { to.key.clone() },
        );
        check_destination(call.name_clash(&bucket, &name).await?)?;
        if folder.is_some() {
            if is_move && from.bucket == to.bucket {
                bucket.check_keeps_denials([&from.prefix(), &name])?;
            }
            call.fresh.check_copies(&bucket.record, amount_of(&items)).await?;
        }
        // A folder replaces nothing, also where the caller cannot see what is there.
        perform_all(&copy(may_overwrite && (folder.is_none() || destination != Destination::Unknown)))
            .await?;
        perform_all(&deletions).await?;
        if is_move {
            vacate(
                call,
                &from.bucket,
                &if folder.is_some() { from.prefix() } else { from.key.clone() },
                None,
            )
            .await?;
            Box::pin(keep_parent(call, from)).await;
        }
        Ok(destination == Destination::File)
    }
}

fn amount_of(items: &[Item]) -> Amount {
    Amount { bytes: items.iter().map(Item::size).sum(), objects: items.len() as u64 }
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

/// Looks up each object with the right to read it, so that a missing permission changes nothing.
async fn items(
    call: &Call<'_>,
    from: &Path,
    to: &Path,
    objects: &[ListedObject],
    is_move: bool,
) -> Result<Vec<Item>, Failure> {
    if objects.iter().map(|object| object.summary.size).sum::<u64>() > OBJECT_PART_LEN_MAX {
        return Err(invalid("The folder holds more than 5 GiB. Work on its parts, or use an S3 client."));
    }
    let mut items = Vec::new();
    for key in objects.iter().map(|object| text(&object.key)) {
        let new_key = format!("{}{}", to.prefix(), key.strip_prefix(&from.prefix()).unwrap_or_default());
        check_key(&new_key)?;
        let found = read(call, (from, &key), intent(is_move, &new_key))
            .authorise()
            .await
            .and_then(|granted| granted.2.object());
        match found {
            Ok(object) => items.push(Item::new(key, new_key, &object.info)),
            Err(failure) if failure.is_missing() => {}
            Err(failure) => return Err(failure),
        }
    }
    Ok(items)
}

/// This step is only authorised. The copy itself checks its source too, but only when it runs.
fn read<'a>(call: &'a Call<'a>, (from, key): (&Path, &str), intent: Intent<'a>) -> Step<'a> {
    Step::new(call, OperationName::GetObject, &from.bucket, key).intending(intent)
}

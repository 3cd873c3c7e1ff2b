//! The method COPY within the endpoint, and a MOVE that cannot be a rename.
//!
//! Such a move copies every object, and deletes the sources only when all copies are stored.

use mucura_access::Intent;
use mucura_metadata::ListedObject;
use mucura_metadata::usage::Amount;
use mucura_s3_wire::dav::{StatedChecksums, may_overwrite};
use mucura_s3_wire::request::{Address, OBJECT_PART_LEN_MAX, OperationName, check_key};
use mucura_s3_wire::{ErrorCode, S3Error};

use super::change::{authorise_all, keep_parent, marker, perform_all, tree, tree_permit, vacate};
use super::conditions::{Checked, Tested, failed};
use super::locks::{self, Change};
use super::resource::{Path, Resource};
use super::{invalid, moving};
use crate::answer::Answer;
use crate::bucket::Bucket;
use crate::bucket::listing::text;
use crate::errors::Failure;
use crate::object::checksums;
use crate::rename::copying::{Item, intent};
use crate::rename::{check_destination, destination_exists};
use crate::request::call::Call;
use crate::request::step::Step;

const ATTEMPTS_MAX: u32 = 8;

/// `to` has no slash at its end.
pub(super) async fn copy(
    call: &Call<'_>,
    from: &Path,
    to: &Path,
    is_move: bool,
    checked: &Checked,
) -> Result<Answer, Failure> {
    check_paths(from, to)?;
    locks::check(call, to, Change::Write).await?;
    if !is_move {
        return Box::pin(copy_current(call, from, to, checked)).await;
    }
    locks::check(call, from, Change::Remove).await?;
    let answer = match moving::is_rename(call, from, to).await? {
        true => Box::pin(moving::rename(call, from, to, checked)).await?,
        false => Box::pin(copy_objects(call, from, to, true, checked)).await?,
    };
    locks::release(call, from).await?;
    Ok(answer)
}

/// Begins again if the source file is overwritten between being looked up and being read.
async fn copy_current(call: &Call<'_>, from: &Path, to: &Path, checked: &Checked) -> Result<Answer, Failure> {
    let version = |found| match found {
        Ok(Resource::File(info)) => Some(info.order),
        _ => None,
    };
    let mut attempts = 1;
    loop {
        let before = version(Box::pin(from.find(call)).await);
        let result = Box::pin(copy_objects(call, from, to, false, checked)).await;
        let may_repeat = attempts < ATTEMPTS_MAX && result.as_ref().is_err_and(Failure::is_failed_condition);
        if !may_repeat || version(Box::pin(from.find(call)).await) == before {
            return result;
        }
        attempts += 1;
    }
}

async fn copy_objects(
    call: &Call<'_>,
    from: &Path,
    to: &Path,
    is_move: bool,
    checked: &Checked,
) -> Result<Answer, Failure> {
    let may_overwrite = may_overwrite(&call.facts.head)?;
    let (items, folder) = match from.find(call).await? {
        Resource::File(info) => {
            read(call, (from, &from.key), intent(is_move, &to.key)).authorise().await?;
            if checked.at(from).is_some_and(|tested| !tested.is_file(Some(info.order))) {
                return Err(failed().into());
            }
            StatedChecksums::of_request(call.facts.head.headers, &StatedChecksums::OF_FILE)?
                .check(&checksums::known(&info.record.summary))?;
            (vec![Item::new(from.key.clone(), to.key.clone(), &info)], None)
        }
        Resource::Folder(_)
            if !is_move && call.facts.head.headers.get("depth").is_some_and(|depth| depth == "0") =>
        {
            (Vec::new(), Some(tree_permit(call).await?))
        }
        Resource::Folder(_) => {
            if is_move {
                call.refuse_moving_share(&Bucket::find(call, &from.bucket, None).await?, &from.prefix())?;
            }
            let (objects, turn) = tree(call, from, intent(is_move, &to.key)).await?;
            (items(call, from, to, &objects, is_move).await?, Some(turn))
        }
    };
    let copy = |may_overwrite| -> Vec<Step<'_>> {
        match items.is_empty() {
            // A shared folder exists even without keys.
            true => vec![marker(call, to)],
            false => items
                .iter()
                .map(|item| match (item.copy(call, [&from.bucket, &to.bucket], is_move), checked.at(to)) {
                    (step, Some(Tested::File { etag, .. })) if may_overwrite => {
                        step.with(http::header::IF_MATCH, etag)
                    }
                    (step, tested) => step.overwriting(may_overwrite && tested.is_none()),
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
    if is_move && folder.is_some() {
        if from.bucket == to.bucket {
            bucket.check_keeps_denials([&from.prefix(), &name])?;
        }
        let copies = Amount { bytes: items.iter().map(Item::size).sum(), objects: items.len() as u64 };
        call.fresh.check_copies(&bucket.record, copies).await?;
    }
    // A folder replaces nothing, also where the caller cannot see what is there.
    perform_all(&copy(may_overwrite && (folder.is_none() || destination != Destination::Unknown))).await?;
    perform_all(&deletions).await?;
    if is_move {
        vacate(call, &from.bucket, &if folder.is_some() { from.prefix() } else { from.key.clone() }, None)
            .await?;
        Box::pin(keep_parent(call, from)).await;
    }
    Ok(if destination == Destination::File { Answer::no_content() } else { Answer::created() })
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

fn denied(message: &'static str) -> Failure {
    S3Error::with_message(ErrorCode::AccessDenied, message).into()
}

/// The path in the header `Destination`, without a slash at its end.
pub(super) async fn destination(call: &Call<'_>, to: &Address) -> Result<Path, Failure> {
    if call.signer.as_ref().and_then(|signer| signer.form).is_some_and(|form| !form.is_in_header()) {
        return Err(denied("Access Denied: a presigned URL does not cover the Destination."));
    }
    let [bucket, key] = [&to.bucket, &to.key].map(|name| name.as_deref().unwrap_or_default());
    Path::new(bucket, key.trim_end_matches('/')).resolved(call).await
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

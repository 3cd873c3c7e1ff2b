//! Finds out whether a desktop client follows the rename of a folder, before it would delete that folder.
//!
//! The client does not follow if it has a new local folder of the new name, or does not synchronise that name. It would
//! then remove the old folder with its unsent work. So for one run, the old name is listed without the permission to read
//! it. A client that follows drops this entry. Any other lists the folder before removing it, and leaves it alone after
//! an error. From then on it sees the old name like a deleted folder, and uploads its work there.

use bytes::Bytes;
use mucura_files::Path;
use mucura_identity::computers::{Tree, renames};
use mucura_identity::mounts::Mount;
use mucura_identity::shares;
use mucura_metadata::folders::{Folder, RenamedFolder};
use mucura_metadata::shares::covers;
use mucura_s3::front_end::{Call, Failure, Step};
use mucura_s3_wire::dav::sync::client_version;
use mucura_s3_wire::request::OperationName;
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_types::Timestamp;

use super::activity;
use super::location::Location;

/// Earlier clients would take a folder without the permission to read it for an ordinary one.
const CLIENT_VERSION_MIN: [u32; 3] = [33, 0, 5];

fn can_check(call: &Call<'_>, tree: &Tree) -> bool {
    tree.computer.is_some() && client_version(call.facts.head.headers) >= Some(CLIENT_VERSION_MIN)
}

/// Ends the checks of the previous run. This must precede [`activity::begin_run`].
pub(super) async fn begin_run(call: &mut Call<'_>, location: &mut Location) -> Result<(), Failure> {
    let tree = &location.tree;
    // A run may have missed some of the renames that happened while it was listing.
    let previous_begin = activity::current_run(call, tree).map_or(Timestamp(u64::MAX), |run| run.begun);
    let checked = tree.renames.offered_through.min(previous_begin);
    if checked > tree.renames.checked_through {
        activity::change(call, move |plan, caller| renames::note_checked(plan, caller, checked)).await?;
        call.fresh = call.incoming.fresh().await?;
        *location = Box::pin(Location::open(call, &location.root, &location.name)).await?;
    }
    Ok(())
}

/// Chooses the old names that this listing must show.
pub(super) async fn offer(
    call: &Call<'_>,
    tree: &Tree,
    mut renamed: Vec<RenamedFolder>,
) -> Result<Vec<(Bytes, Folder)>, Failure> {
    renamed.retain(|it| it.at > tree.renames.checked_through && can_check(call, tree));
    if let Some(last) = renamed.iter().map(|it| it.at).max().filter(|at| *at > tree.renames.offered_through) {
        activity::change(call, move |plan, caller| renames::note_offered(plan, caller, last)).await?;
    }
    Ok(renamed.into_iter().map(|it| (it.path, it.folder)).collect())
}

/// When the folder at this path was renamed, if the caller can check renames and is expected to follow this one.
pub(super) async fn renamed_at(
    call: &Call<'_>,
    tree: &Tree,
    mount: &Mount,
    path: &Path,
) -> Result<Option<Timestamp>, Failure> {
    let Some(copy) = mount.copy.clone().filter(|_| can_check(call, tree)) else { return Ok(None) };
    match path.stat_folder(call).await {
        Ok(bucket) => Ok(bucket.renamed_at(&call.fresh, &path.prefix(), copy).await?),
        Err(failure) if failure.is_denial() => Ok(None),
        Err(failure) => Err(failure),
    }
}

/// Refuses the listing of an old name that was offered, which shows that the client is about to remove that folder.
pub(super) async fn refuse_if_offered(
    call: &Call<'_>,
    tree: &Tree,
    mount: &Mount,
    path: &Path,
) -> Result<(), Failure> {
    let is_offered =
        |at: &Timestamp| *at > tree.renames.checked_through && *at <= tree.renames.offered_through;
    let Some(at) = renamed_at(call, tree, mount, path).await?.filter(is_offered) else { return Ok(()) };
    let rename = (mount.bucket.id, at);
    activity::change(call, move |plan, caller| renames::note_unfollowed(plan, caller, rename)).await?;
    let message = "This folder was renamed at the site. The next synchronisation uploads your changes under its old name.";
    Err(S3Error::with_message(ErrorCode::NoSuchKey, message).into())
}

/// Postpones a deletion that would end a share, if this run was offered an old name. The client ignores a new local folder
/// of that name, and so takes a move into it for a deletion. After a 423 it begins another run at once, which sends the move.
pub(super) async fn postpone_deletion_of_shares(
    call: &Call<'_>,
    tree: &Tree,
    mount: &Mount,
    path: &Path,
) -> Result<(), Failure> {
    if !can_check(call, tree) || tree.renames.offered_through <= tree.renames.checked_through {
        return Ok(());
    }
    Step::new(call, OperationName::DeleteObject, &path.bucket, &path.key).authorise().await?;
    let owner = mount.bucket.owner;
    let known = call.fresh.read_accounts(move |accounts| shares::of_owner(accounts, owner)).await?;
    let mut shares = known.iter().map(|known| &known.share).filter(|share| share.bucket == mount.bucket.id);
    if shares.any(|share| covers(path.key.as_bytes(), share.path.as_bytes())) {
        let message =
            "A folder was renamed at the site. The next synchronisation deletes or moves this shared item.";
        return Err(S3Error::with_message(ErrorCode::Locked, message).into());
    }
    Ok(())
}

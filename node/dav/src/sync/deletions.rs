//! Keeps a deletion from taking more than its user has meant: files that the computer never had, or most of a group's.

use bytes::Bytes;
use mucura_access::Intent;
use mucura_files::{PAGE_OBJECTS, Path, Resource, is_marker, is_spared};
use mucura_identity::Principal;
use mucura_identity::computers::deletions::{self, Verdict};
use mucura_identity::mounts::Mount;
use mucura_metadata::accounts::computer::DeletionCount;
use mucura_metadata::sync::computers_since;
use mucura_metadata::{HideFolder, ListQuery, VersionRecord};
use mucura_s3::front_end::{BodyFacts, Call, Failure, Step, writer};
use mucura_s3_wire::ErrorCode;
use mucura_s3_wire::dav::sync::is_sync_client;
use mucura_s3_wire::request::OperationName;
use mucura_types::Timestamp;

use super::location::{Location, denied, path_in};
use super::{activity, rename_checks};

/// How many pages of a folder are searched for the files of other users.
const COUNTED_PAGES_MAX: usize = 10;

/// The path of a DELETE, with what its computer can know of the files in it.
pub(super) async fn as_known(call: &Call<'_>, location: &Location) -> Result<Path, Failure> {
    let ((mount, path), tree) = (location.changeable()?, &location.tree);
    if !is_sync_client(call.facts.head.headers) {
        return Ok(path.clone());
    }
    let run = activity::current_run(call, tree);
    let mut known_through = run.map_or(activity::last_transfer(tree), |run| run.known_through);
    if let Some(interrupted) = run.and_then(|_| activity::interrupted_run(call, path)) {
        // Before its first run with this mount, the computer had none of the files.
        known_through =
            Some(interrupted.known_through.filter(|time| *time >= mount.since).unwrap_or_default());
    }
    // A crash can lose all transfers of a new computer, and earlier releases did not store any.
    if known_through.is_none() && tree.computer.is_some() {
        let upgraded = call.fresh.read_accounts(|accounts| Ok(computers_since(accounts.view)?)).await?;
        known_through = Some(mount.since.max(upgraded));
    }
    Ok(Path { known_through, ..path.clone() })
}

/// Fails if removing this path would be part of a mass deletion that the user has not allowed.
pub(super) async fn check(call: &Call<'_>, location: &Location, path: &Path) -> Result<(), Failure> {
    let mount = location.changeable()?.0;
    if mount.bucket.owner == call.user || location.tree.computer.is_none() {
        return Ok(());
    }
    Step::new(call, OperationName::DeleteObject, &path.bucket, &path.key).authorise().await?;
    let (folder, now) = (path.prefix(), call.shared.accounts.now());
    let allowed_at = location.tree.deletions.allowed_at(&mount.id, &folder, now);
    let files = files_of_others(call, path, allowed_at).await?;
    if files == 0 && allowed_at.is_none() {
        return Ok(());
    }
    let count = DeletionCount { files, out_of: mount.folder.map_or(0, |it| it.record.files) };
    let (id, caller) = (mount.id.clone(), call.principal().ok_or(ErrorCode::AccessDenied)?.clone());
    let counted = id.clone();
    activity::change(call, move |plan, caller| deletions::count(plan, caller, (&counted, &folder), count))
        .await?;
    let fresh = call.incoming.fresh().await?;
    match fresh.read_accounts(move |accounts| deletions::verdict(accounts, &caller, &id, files)).await? {
        Verdict::Proceed => Ok(()),
        Verdict::Held => Err(denied(
            "this computer is deleting many files of other users; allow or undo that on the page Computers of the console",
        )),
        Verdict::Declined => Err(denied("you have chosen in the console to keep the files of this folder")),
    }
}

/// Counts the files of other users that removing the path would take, without those that a permission covers.
async fn files_of_others(
    call: &Call<'_>,
    path: &Path,
    allowed_at: Option<Timestamp>,
) -> Result<u64, Failure> {
    let counts = |version: &VersionRecord| {
        writer::of(version) != call.user && allowed_at.is_none_or(|time| version.arrived() > time)
    };
    match path.find(call).await {
        Ok(Resource::Folder(_)) => {}
        Ok(Resource::File(file)) => return Ok(counts(&file.record).into()),
        Err(failure) if failure.is_denial() => return Ok(allowed_at.is_none().into()),
        Err(failure) => return Err(failure),
    }
    let listing = Step::listing(call, &path.bucket, &path.prefix(), true)?.intending(Intent::Stat);
    let (bucket, mut after) = (listing.authorise().await?.2.bucket()?, Bytes::new());
    let (mut of_others, mut seen) = (0, 0);
    for _ in 0..COUNTED_PAGES_MAX {
        let query =
            ListQuery { prefix: path.prefix().into(), after, max: PAGE_OBJECTS, ..ListQuery::default() };
        let page = bucket.files(&call.fresh, query).await?;
        for object in page.objects.iter().filter(|object| !is_marker(object)) {
            seen += 1;
            of_others += u64::from(counts(&object.summary) && !is_spared(path, object));
        }
        if !page.truncated {
            return Ok(of_others);
        }
        after = page.last;
    }
    // The files that were not looked at may all be of others.
    let all = path.listed.as_ref().and_then(|folder| folder.files).unwrap_or(2 * seen);
    Ok(of_others + if allowed_at.is_some() { 0 } else { all.saturating_sub(seen) })
}

/// Stops showing a folder to the computer that has just removed it. If a key may serve several computers, the others
/// still need the folder, unless it had no files any more, or they can follow its rename.
pub(super) async fn hide_removed(call: &Call<'_>, location: &Location, mount: &Mount, path: &Path) {
    let Some((copy, folder)) = mount.copy.as_ref().zip(path.listed.as_ref()) else { return };
    let is_alone = call.principal().is_some_and(Principal::is_of_one_computer);
    if location.tree.computer.is_none() {
        return;
    }
    let hide = async {
        let call = call.refreshed(BodyFacts::None).await?;
        let should_hide = match path_in(&call, mount, &path.key).await?.listed {
            Some(_) => is_alone || folder.is_emptied,
            None => rename_checks::renamed_at(&call, &location.tree, mount, path).await?.is_some(),
        };
        if should_hide {
            let hide =
                HideFolder { bucket: mount.bucket.id, path: path.key.clone().into(), client: copy.client };
            call.store().hide_folder(hide, call.deadline()).await?;
        }
        Ok::<(), Failure>(())
    };
    if let Err(failure) = Box::pin(hide).await {
        tracing::debug!(?failure, "a removed folder stays on its computer, empty");
    }
}

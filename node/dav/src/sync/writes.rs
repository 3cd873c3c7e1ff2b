//! Hands the requests for single files and folders to the WebDAV handlers, after the checks that only the tree has.

use http::{HeaderName, header};
use mucura_files::locks::Change;
use mucura_files::{Checked, Files, Path, Resource, invalid};
use mucura_identity::computers::{self, recovery};
use mucura_identity::mounts::{Mount, SHARED};
use mucura_metadata::sync::locks::is_within;
use mucura_s3::front_end::{Answer, BodyFacts, Call, Failure, Payload, Step, destination_exists};
use mucura_s3_wire::dav::DavMethod;
use mucura_s3_wire::dav::sync::is_sync_client;
use mucura_s3_wire::request::{OperationName, Route};
use mucura_s3_wire::{ErrorCode, S3Error};

use super::entries::mounted_file_id;
use super::location::{Location, denied, not_a_mount, path_in};
use super::{Verb, activity, deletions, rename_checks};
use crate::endpoint::Endpoint;
use crate::{change, conditions, locks, object, proppatch};

pub(super) async fn perform(
    files: &Files,
    call: &Call<'_>,
    verb: Verb,
    mut location: Location,
    payload: &mut Payload,
) -> Result<Answer, Failure> {
    use OperationName::{DeleteObject, PutObject};
    let replaced = (verb == Verb::Object(PutObject)).then(|| location.replace_emptied_folder()).flatten();
    let location = &location;
    let is_folder = location.is_fixed() || location.path().is_ok_and(Path::is_folder);
    match verb {
        Verb::Dav(DavMethod::Mkcol) if is_folder && may_lack_folder(call, location) => {
            let message = "This folder exists at the site. The next synchronisation fetches it.";
            Err(S3Error::with_message(ErrorCode::PreconditionFailed, message).into())
        }
        Verb::Object(PutObject) | Verb::Dav(DavMethod::Mkcol) if is_folder => {
            Err(S3Error::with_message(ErrorCode::MethodNotAllowed, "A folder has this name.").into())
        }
        Verb::Object(PutObject) => {
            if call.facts.head.headers.contains_key("oc-chunked") {
                return Err(invalid(
                    "OC-Chunked is not supported. Upload chunks to /remote.php/dav/uploads/.",
                ));
            }
            let (mount, path) = location.creatable(call).await?;
            let answer = on_object(files, call, PutObject, path, payload).await?;
            if let Some(folder) = replaced {
                deletions::hide_removed(call, location, mount, &folder).await;
            }
            Ok(with_id(call, mount, path, answer).await)
        }
        Verb::Object(DeleteObject) => Box::pin(delete(files, call, location, payload)).await,
        Verb::Dav(DavMethod::Mkcol) if let Some(name) = name_in_shared(location) => {
            activity::change(call, move |plan, caller| recovery::keep_lost_mount(plan, caller, &name))
                .await?;
            Err(not_a_mount())
        }
        Verb::Object(_) if is_folder => Ok(object::folder_answer(call)),
        Verb::Object(read) => on_object(files, call, read, location.path()?, payload).await,
        Verb::Dav(method) => Box::pin(on_resource(files, call, method, location, payload)).await,
    }
}

/// If a desktop client restores an entry of `Shared/` in a run with a new fingerprint, it creates that entry's subfolders at
/// the site instead of locally. After a 405 it would record them as synchronised, and delete them in its next run.
fn may_lack_folder(call: &Call<'_>, location: &Location) -> bool {
    is_sync_client(call.facts.head.headers)
        && location.name.split('/').next() == Some(SHARED)
        && location.tree.computer.as_ref().is_some_and(|computer| computer.recovery.is_some())
}

/// The name of an entry of `Shared/` that the tree does not have.
fn name_in_shared(location: &Location) -> Option<String> {
    let name = location.name.strip_prefix(SHARED)?.strip_prefix('/')?;
    (location.stored.is_none() && !name.contains('/')).then(|| name.to_owned())
}

async fn delete(
    files: &Files,
    call: &Call<'_>,
    location: &Location,
    payload: &mut Payload,
) -> Result<Answer, Failure> {
    let (mount, path) = (location.changeable()?.0, deletions::as_known(call, location).await?);
    Box::pin(rename_checks::postpone_deletion_of_shares(call, &location.tree, mount, &path)).await?;
    Box::pin(deletions::check(call, location, &path)).await?;
    let answer = on_object(files, call, OperationName::DeleteObject, &path, payload).await?;
    deletions::hide_removed(call, location, mount, &path).await;
    Ok(answer)
}

async fn on_object(
    files: &Files,
    call: &Call<'_>,
    name: OperationName,
    path: &Path,
    payload: &mut Payload,
) -> Result<Answer, Failure> {
    let route = Route { name, bucket: Some(path.bucket.clone()), key: Some(path.key.clone()) };
    let request = call.parse(route)?;
    Box::pin(object::perform(files, call, Endpoint::Sync, path, request, payload)).await
}

async fn on_resource(
    files: &Files,
    call: &Call<'_>,
    method: DavMethod,
    location: &Location,
    payload: &mut Payload,
) -> Result<Answer, Failure> {
    let path = match method {
        DavMethod::Mkcol | DavMethod::Lock => location.creatable(call).await?.1,
        DavMethod::Move => location.changeable()?.1,
        _ => location.path()?,
    };
    let checked = conditions::check(call, Endpoint::Sync, path, true).await?;
    match method {
        DavMethod::Mkcol => {
            Ok(with_id(call, location.changeable()?.0, path, change::make_folder(call, path).await?).await)
        }
        DavMethod::Lock => Box::pin(locks::lock(call, path, &location.href, payload)).await,
        DavMethod::Unlock => locks::unlock(call, path).await,
        DavMethod::Proppatch => {
            Box::pin(proppatch::patch(call, (path, &location.href), &checked, payload)).await
        }
        DavMethod::Move => Box::pin(move_entry(files, call, location, &checked)).await,
        _ => {
            Box::pin(copy_or_move(files, call, path, &Location::of_destination(call).await?, false, &checked))
                .await
        }
    }
}

async fn move_entry(
    files: &Files,
    call: &Call<'_>,
    source: &Location,
    checked: &Checked,
) -> Result<Answer, Failure> {
    let ((mount, from), destination) = (source.changeable()?, Location::of_destination(call).await?);
    let (new_mount, to) = destination.creatable(call).await?;
    if from.bucket != to.bucket {
        Box::pin(deletions::check(call, source, from)).await?;
    }
    let answer = Box::pin(copy_or_move(files, call, from, &destination, true, checked)).await?;
    deletions::hide_removed(call, source, mount, from).await;
    if let Some(old) = from.listed.as_ref().filter(|_| mount.copy.is_some()) {
        let compare = async {
            let (call, bucket) = (call.refreshed(BodyFacts::None).await?, new_mount.bucket.id);
            match path_in(&call, new_mount, &to.key).await?.listed.is_some_and(|new| new.id != old.id) {
                true => {
                    activity::change(&call, move |plan, caller| computers::note_new_ids(plan, caller, bucket))
                        .await
                }
                false => Ok(()),
            }
        };
        if let Err(failure) = Box::pin(compare).await {
            tracing::debug!(?failure, "the new ids of a moved folder were not noted");
        }
    }
    Ok(answer)
}

async fn copy_or_move(
    files: &Files,
    call: &Call<'_>,
    from: &Path,
    destination: &Location,
    is_move: bool,
    checked: &Checked,
) -> Result<Answer, Failure> {
    let to = destination.creatable(call).await?.1;
    let name = Path::new(&to.bucket, to.name());
    let transfer = change::transfer(call, [from, &name], is_move, checked)?;
    if !(to.is_folder() || (from.is_folder() && to.find(call).await.is_ok())) {
        return change::copy_or_move(files, call, &transfer).await;
    }
    // Unlike RFC 4918, only a request that says so replaces a folder with files, or a file with a folder.
    if !call.facts.head.headers.get("overwrite").is_some_and(|flag| flag == "T" || flag == "t") {
        return match Box::pin(files.replaces_empty_folder(call, &transfer)).await? {
            true => change::copy_or_move(files, call, &transfer).await,
            false => Err(destination_exists()),
        };
    }
    if from.bucket == to.bucket && (is_within(from.name(), to.name()) || is_within(to.name(), from.name())) {
        return Err(denied("the source and the destination overlap"));
    }
    from.find(call).await?;
    Step::new(call, OperationName::PutObject, &to.bucket, &to.key).authorise().await?;
    if is_move {
        Step::new(call, OperationName::DeleteObject, &from.bucket, &from.key).authorise().await?;
        locks::check(call, from, Change::Remove).await?;
    }
    locks::check(call, to, Change::Remove).await?;
    Box::pin(files.check_replacement(call, &transfer)).await?;
    Box::pin(deletions::check(call, destination, to)).await?;
    match to.is_folder() {
        true => files.delete_tree(call, to, true).await?,
        false => Step::new(call, OperationName::DeleteObject, &to.bucket, &to.key).perform().await?,
    }
    let call = call.refreshed(BodyFacts::None).await?;
    change::copy_or_move(files, &call, &transfer).await.map(|_| Answer::no_content())
}

/// Adds the id of what was just created. If it cannot be read, the client takes it from the next listing.
pub(super) async fn with_id(call: &Call<'_>, mount: &Mount, path: &Path, mut answer: Answer) -> Answer {
    let etag = answer.headers.get(header::ETAG).cloned();
    let id = async {
        let call = call.refreshed(BodyFacts::None).await.ok()?;
        match path.find(&call).await.ok()? {
            Resource::File(file) => Some(mounted_file_id(mount, &file)),
            Resource::Folder(_) => Some(path_in(&call, mount, &path.key).await.ok()?.listed?.id),
        }
    };
    answer.headers.extend(etag.map(|etag| (HeaderName::from_static("oc-etag"), etag)));
    match Box::pin(id).await {
        Some(id) => answer.with(HeaderName::from_static("oc-fileid"), &id),
        None => answer,
    }
}

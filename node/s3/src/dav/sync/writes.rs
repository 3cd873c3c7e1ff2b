//! Hands the requests for single files and folders to the WebDAV handlers, after the checks that only the tree has.

use http::{HeaderName, header};
use mucura_identity::mounts::Mount;
use mucura_metadata::sync::locks::is_within;
use mucura_s3_wire::dav::DavMethod;
use mucura_s3_wire::request::{OperationName, Route};
use mucura_s3_wire::{ErrorCode, S3Error};

use super::Verb;
use super::entries::mounted_file_id;
use super::location::{Location, denied, path_in};
use crate::access::policy_facts::BodyFacts;
use crate::answer::Answer;
use crate::body::payload::Payload;
use crate::dav::conditions::Checked;
use crate::dav::locks::{self, Change};
use crate::dav::resource::{Path, Resource};
use crate::dav::{change, copy, invalid, object, proppatch};
use crate::errors::Failure;
use crate::rename::destination_exists;
use crate::request::call::Call;
use crate::request::step::Step;

pub(super) async fn perform(
    call: &Call<'_>,
    verb: Verb,
    location: &Location,
    payload: &mut Payload,
) -> Result<Answer, Failure> {
    use OperationName::{DeleteObject, PutObject};
    let is_folder = location.is_fixed() || location.path().is_ok_and(Path::is_folder);
    match verb {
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
            Ok(with_id(call, mount, path, on_object(call, PutObject, path, payload).await?).await)
        }
        Verb::Object(DeleteObject) => on_object(call, DeleteObject, location.changeable()?.1, payload).await,
        Verb::Object(_) if is_folder => Ok(object::folder_answer(call)),
        Verb::Object(read) => on_object(call, read, location.path()?, payload).await,
        Verb::Dav(method) => Box::pin(on_resource(call, method, location, payload)).await,
    }
}

async fn on_object(
    call: &Call<'_>,
    name: OperationName,
    path: &Path,
    payload: &mut Payload,
) -> Result<Answer, Failure> {
    let route = Route { name, bucket: Some(path.bucket.clone()), key: Some(path.key.clone()) };
    let request = call.parse(route)?;
    Box::pin(object::perform_at(call, path, request, payload)).await
}

async fn on_resource(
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
    let checked = Checked::of(call, path, true).await?;
    match method {
        DavMethod::Mkcol => {
            Ok(with_id(call, location.changeable()?.0, path, change::make_folder(call, path).await?).await)
        }
        DavMethod::Lock => Box::pin(locks::lock(call, path, &location.href, payload)).await,
        DavMethod::Unlock => locks::unlock(call, path).await,
        DavMethod::Proppatch => {
            Box::pin(proppatch::patch(call, (path, &location.href), &checked, payload)).await
        }
        _ => Box::pin(copy_or_move(call, path, method == DavMethod::Move, &checked)).await,
    }
}

async fn copy_or_move(
    call: &Call<'_>,
    from: &Path,
    is_move: bool,
    checked: &Checked,
) -> Result<Answer, Failure> {
    let destination = Location::of_destination(call).await?;
    let to = destination.creatable(call).await?.1;
    let name = Path::new(&to.bucket, to.name());
    if !(to.is_folder() || (from.is_folder() && to.find(call).await.is_ok())) {
        return copy::copy(call, from, &name, is_move, checked).await;
    }
    // Unlike RFC 4918, only a request that says so replaces a folder, or a file with a folder.
    if !call.facts.head.headers.get("overwrite").is_some_and(|flag| flag == "T" || flag == "t") {
        return Err(destination_exists());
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
    match to.is_folder() {
        true => change::delete_tree(call, to).await?,
        false => Step::new(call, OperationName::DeleteObject, &to.bucket, &to.key).perform().await?,
    }
    let call = call.refreshed(BodyFacts::None).await?;
    copy::copy(&call, from, &name, is_move, checked).await.map(|_| Answer::no_content())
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

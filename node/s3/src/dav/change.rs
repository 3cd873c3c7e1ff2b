//! Creates and deletes folders.

use bytes::Bytes;
use futures_util::future::join_all;
use http::header;
use mucura_access::Intent;
use mucura_metadata::{ClientId, ListQuery, ListedObject};
use mucura_s3_wire::request::OperationName;
use mucura_s3_wire::{ErrorCode, S3Error};

use super::conditions::Checked;
use super::invalid;
use super::locks::{self, Change};
use super::permits::TreePermit;
use super::resource::{Path, Resource};
use super::sync::is_spared;
use crate::access::policy_facts::BodyFacts;
use crate::answer::Answer;

use crate::bucket::listing::text;
use crate::errors::Failure;
use crate::request::call::Call;
use crate::request::step::Step;

/// The most objects in a folder that one request deletes or copies.
pub(crate) const TREE_OBJECTS_MAX: usize = 10_000;
/// The same for a deletion at the sync endpoint, whose clients cannot divide the work.
const SYNC_DELETIONS_MAX: usize = 1_000_000;
/// A page has the whole records, with the contents of small files.
pub(super) const PAGE_OBJECTS: usize = 1000;
/// How many steps of one request run at once.
const STEPS_AT_ONCE: usize = 8;

/// Stores an empty object whose key ends with a slash, as S3 tools do. Missing parents exist from then on too.
pub(super) async fn make_folder(call: &Call<'_>, path: &Path) -> Result<Answer, Failure> {
    let headers = call.facts.head.headers;
    if headers.get(header::CONTENT_LENGTH).is_some_and(|length| length != "0") {
        return Err(S3Error::with_message(ErrorCode::UnsupportedMediaType, "MKCOL takes no body.").into());
    }
    match path.find(call).await {
        Ok(_) => return Err(name_exists()),
        Err(failure) if !path.key.is_empty() && (failure.is_missing() || failure.is_denial()) => {}
        Err(Failure::S3(error)) if error.code == ErrorCode::NoSuchBucket && path.key.is_empty() => {
            let message = "Access Denied: WebDAV cannot create buckets. Create the folder inside a bucket.";
            return Err(S3Error::with_message(ErrorCode::AccessDenied, message).into());
        }
        Err(failure) => return Err(failure),
    }
    let marker = marker(call, path);
    let key = marker.authorise().await?.2.key()?;
    path.check_new(call, &key).await?;
    locks::check(call, path, Change::Write).await?;
    // Only the bucket's home site can decide a condition.
    let is_decided_here = call.fresh.check_write(&key.bucket.record, true).await.is_ok();
    let Err(failure) = marker.overwriting(!is_decided_here).perform().await else {
        return Ok(Answer::created());
    };
    if !failure.is_failed_condition() && !failure.is_denial() {
        return Err(failure);
    }
    // Another request may have made the folder meanwhile.
    match Box::pin(path.find(&call.refreshed(BodyFacts::None).await?)).await {
        Ok(_) => Err(name_exists()),
        Err(_) if failure.is_failed_condition() => Ok(Answer::created()),
        Err(_) => Err(failure),
    }
}

fn name_exists() -> Failure {
    S3Error::with_message(ErrorCode::MethodNotAllowed, "The name already exists.").into()
}

/// The step that stores the marker of a folder.
pub(super) fn marker<'a>(call: &'a Call<'a>, path: &Path) -> Step<'a> {
    empty_object(call, &path.bucket, &path.prefix()).intending(Intent::MakeFolder)
}

pub(super) fn empty_object<'a>(call: &'a Call<'a>, bucket: &str, key: &str) -> Step<'a> {
    // The MD5 of no bytes, which buckets with a default retention ask for.
    Step::new(call, OperationName::PutObject, bucket, key)
        .with(http::HeaderName::from_static("content-md5"), "1B2M2Y8AsgTpgAmY7PhCfg==")
}

/// Keeps the folder from which `path` was just removed. A prefix would vanish with its last key, and clients
/// that delete a tree from the bottom up would then fail. The removal itself has succeeded in any case.
pub(super) async fn keep_parent(call: &Call<'_>, path: &Path) {
    let Some((key, _)) = path.key.trim_end_matches('/').rsplit_once('/') else { return };
    let parent = Path::new(&path.bucket, &format!("{key}/"));
    let keep = async {
        let call = call.refreshed(BodyFacts::None).await?;
        let bucket = parent.stat_folder(&call).await?;
        // A default retention would lock the marker.
        if bucket.record.lock.is_none() && parent.first_keys(&call, &bucket, 1).await?.objects.is_empty() {
            // With a customer's key, the empty folder could not be renamed without that key.
            marker(&call, &parent).without_customer_key().perform().await?;
        }
        Ok::<(), Failure>(())
    };
    if let Err(failure) = keep.await {
        tracing::debug!(?failure, "an empty folder was not kept");
    }
}

pub(super) enum Deletion {
    Done,
    /// The path is to be deleted as a single object. A caller who may not read it must not learn whether it exists.
    OfFile {
        is_visible: bool,
    },
}

/// Deletes the tree at this path if it is a folder, and fails if nothing is there.
pub(super) async fn delete_folder(call: &Call<'_>, path: &Path) -> Result<Deletion, Failure> {
    let may_delete =
        Step::new(call, OperationName::DeleteObject, &path.bucket, &path.key).authorise().await.map(drop);
    match path.find(call).await {
        Ok(Resource::Folder(_)) => {}
        Err(failure) if !failure.is_denial() => return may_delete.and(Err(failure)),
        // A key that may write but not read can still delete.
        found => return Ok(Deletion::OfFile { is_visible: found.is_ok() }),
    }
    Checked::of(call, path, true).await?;
    locks::check(call, path, Change::Remove).await?;
    delete_tree(call, path).await?;
    Ok(Deletion::Done)
}

/// Deletes a folder page by page, after a first pass has checked all permissions.
pub(super) async fn delete_tree(call: &Call<'_>, path: &Path) -> Result<(), Failure> {
    let (prefix, max) =
        (path.prefix(), if call.incoming.is_sync { SYNC_DELETIONS_MAX } else { TREE_OBJECTS_MAX });
    let listing = Step::listing(call, &path.bucket, &prefix, true)?.intending(Intent::Stat);
    let bucket = listing.authorise().await?.2.bucket()?;
    let step = |key: &str| Step::new(call, OperationName::DeleteObject, &path.bucket, key);
    if path.listed.is_some() {
        step(&prefix).authorise().await?;
    }
    let _turn = tree_permit(call).await?;
    for is_checked in [false, true] {
        let (mut next, mut count) = (Some(Bytes::new()), 0);
        while let Some(after) = next.take() {
            let query =
                ListQuery { prefix: prefix.clone().into(), after, max: PAGE_OBJECTS, ..ListQuery::default() };
            let page = bucket.files(&call.fresh, query).await?;
            count += page.objects.len();
            if page.truncated && count >= max {
                return Err(too_many_objects(max));
            }
            let deleted =
                page.objects.iter().filter(|object| !(call.incoming.is_sync && is_spared(path, object)));
            let steps: Vec<Step<'_>> = deleted.map(|object| step(&text(&object.key))).collect();
            if is_checked {
                perform_all(&steps).await?
            } else {
                authorise_all(&steps).await?
            }
            next = page.truncated.then_some(page.last);
        }
    }
    vacate(call, &path.bucket, &prefix, None).await
}

fn too_many_objects(max: usize) -> Failure {
    invalid(format!("The folder holds more than {max} objects. Work on its subfolders, or use an S3 client."))
}

/// Ends the shares and links of a file or folder that the caller has deleted or moved to another bucket. It does nothing
/// for a caller who may delete only parts of the folder, and for its recipient.
pub(crate) async fn vacate(
    call: &Call<'_>,
    bucket: &str,
    path: &str,
    editor: Option<ClientId>,
) -> Result<(), Failure> {
    let step = Step::new(call, OperationName::DeleteObject, bucket, path).intending(Intent::Vacate);
    let key = match step.authorise().await {
        Err(failure) if failure.is_denial() => return Ok(()),
        granted => granted?.2.key()?,
    };
    Ok(call.store().vacate(&key.bucket.record, path, None, editor, call.deadline()).await?)
}

/// Waits until the node may begin another request that works on a whole folder.
pub(crate) async fn tree_permit<'a>(call: &Call<'a>) -> Result<TreePermit<'a>, Failure> {
    Ok(call.shared.trees.acquire(call.user).await?)
}

/// Lists all objects below a folder. The caller keeps the permit for as long as it works on them.
pub(super) async fn tree<'a>(
    call: &Call<'a>,
    path: &Path,
    intent: Intent<'_>,
) -> Result<(Vec<ListedObject>, TreePermit<'a>), Failure> {
    let listing = Step::listing(call, &path.bucket, &path.prefix(), true)?.intending(intent);
    let bucket = listing.authorise().await?.2.bucket()?;
    let turn = tree_permit(call).await?;
    let page = path.first_keys(call, &bucket, TREE_OBJECTS_MAX).await?;
    if page.truncated {
        return Err(too_many_objects(TREE_OBJECTS_MAX));
    }
    Ok((page.objects, turn))
}

/// Checks all steps first, so that a missing permission changes nothing.
pub(super) async fn authorise_all(steps: &[Step<'_>]) -> Result<(), Failure> {
    for step in steps {
        step.authorise().await?;
    }
    Ok(())
}

/// Performs the steps, each of which counts towards the rate limits unless it is the only one. After a failure no further step begins, but those that run are finished.
pub(super) async fn perform_all(steps: &[Step<'_>]) -> Result<(), Failure> {
    for batch in steps.chunks(STEPS_AT_ONCE) {
        for step in batch.iter().filter(|_| steps.len() > 1) {
            step.await_turn().await?;
        }
        join_all(batch.iter().map(Step::perform)).await.into_iter().collect::<Result<(), _>>()?;
    }
    Ok(())
}

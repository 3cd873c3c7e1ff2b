//! Creates folders, and keeps those that have lost their last file.

use mucura_access::Intent;
use mucura_s3::front_end::{BodyFacts, Call, Failure, Step};
use mucura_s3_wire::request::OperationName;
use mucura_s3_wire::{ErrorCode, S3Error};

use crate::locks::{self, Change, HeldLocks};
use crate::path::Path;

/// Stores an empty object whose key ends with a slash, as S3 tools do. Missing parents exist from then on too.
pub async fn make_folder(call: &Call<'_>, path: &Path, held: &HeldLocks) -> Result<(), Failure> {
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
    locks::check(call, path, Change::Write, held).await?;
    // Only the bucket's home site can decide a condition.
    let is_decided_here = call.fresh.check_write(&key.bucket.record, true).await.is_ok();
    let Err(failure) = marker.overwriting(!is_decided_here).perform().await else {
        return Ok(());
    };
    if !failure.is_failed_condition() && !failure.is_denial() {
        return Err(failure);
    }
    // Another request may have made the folder meanwhile.
    match Box::pin(path.find(&call.refreshed(BodyFacts::None).await?)).await {
        Ok(_) => Err(name_exists()),
        Err(_) if failure.is_failed_condition() => Ok(()),
        Err(_) => Err(failure),
    }
}

fn name_exists() -> Failure {
    S3Error::with_message(ErrorCode::MethodNotAllowed, "The name already exists.")
        .because("NameUnavailable", "")
        .into()
}

/// The step that stores the marker of a folder.
pub(crate) fn marker<'a>(call: &'a Call<'a>, path: &Path) -> Step<'a> {
    empty_object(call, &path.bucket, &path.prefix()).intending(Intent::MakeFolder)
}

pub fn empty_object<'a>(call: &'a Call<'a>, bucket: &str, key: &str) -> Step<'a> {
    // The MD5 of no bytes, which buckets with a default retention ask for.
    Step::new(call, OperationName::PutObject, bucket, key)
        .with(http::HeaderName::from_static("content-md5"), "1B2M2Y8AsgTpgAmY7PhCfg==")
}

/// Keeps the folder from which `path` was just removed. A prefix would vanish with its last key, and clients
/// that delete a tree from the bottom up would then fail. The removal itself has succeeded in any case.
pub async fn keep_parent(call: &Call<'_>, path: &Path) {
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

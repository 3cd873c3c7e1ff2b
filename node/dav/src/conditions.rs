//! Evaluates `If-Match`, `If-None-Match`, `If-Unmodified-Since` and `If` for files and folders.

use mucura_files::locks::Locks;
use mucura_files::{Checked, Path, Resource, Tested, failed_condition};
use mucura_s3::front_end::conditions::dates_of;
use mucura_s3::front_end::{Call, Failure};
use mucura_s3_wire::conditions::Dates;
use mucura_s3_wire::dav::{DavConditions, ResourceState};
use mucura_s3_wire::request::Address;
use mucura_s3_wire::{ErrorCode, RequestHead, S3Error};

use crate::endpoint::Endpoint;
use crate::sync;

/// Fails unless the conditions hold. `with_http` is false where the S3 operation evaluates `If-Match` and
/// `If-None-Match` itself.
pub(crate) async fn check(
    call: &Call<'_>,
    endpoint: Endpoint,
    path: &Path,
    with_http: bool,
) -> Result<Checked, Failure> {
    let conditions = DavConditions::of(&call.facts.head)?;
    let mut checked = Checked::default();
    if with_http
        && conditions.has_http_conditions()
        && !conditions.http_conditions_hold(state(&checked.test(call, path).await?))
    {
        return Err(failed_condition().into());
    }
    if let Some(since_ms) = conditions.if_unmodified_since_ms.filter(|_| with_http) {
        // The change must later find what this test has found.
        if checked.test(call, path).await? != Tested::Missing {
            Box::pin(check_unmodified(call, path, since_ms)).await?;
        }
    }
    for lists in &conditions.resources {
        let named = match &lists.url {
            Some(url) => Box::pin(path_of_url(call, endpoint, url)).await?.ok_or_else(failed_condition)?,
            None => path.clone(),
        };
        let tested = if lists.tests_etag() { checked.test(call, &named).await? } else { Tested::Missing };
        let locks = match lists.tokens().next() {
            Some(_) => Locks::around(call, &named).await?.tokens(),
            None => Vec::new(),
        };
        if lists.holds(state(&tested), &locks) {
            return Ok(checked);
        }
    }
    if conditions.resources.is_empty() { Ok(checked) } else { Err(failed_condition().into()) }
}

/// A client may have the date of a file from a listing or from a download.
async fn check_unmodified(call: &Call<'_>, path: &Path, since_ms: u64) -> Result<(), Failure> {
    let Resource::File(file) = path.find(call).await? else {
        return Err(S3Error::header_not_implemented("If-Unmodified-Since").into());
    };
    let of_download = dates_of(&file.record);
    let of_listing = Dates { shown_ms: file.record.mtime().0, ..of_download };
    match of_download.is_unchanged_since(since_ms) || of_listing.shows(since_ms) {
        true => Ok(()),
        false => {
            Err(S3Error::new(ErrorCode::PreconditionFailed).field("Condition", "If-Unmodified-Since").into())
        }
    }
}

async fn path_of_url(call: &Call<'_>, endpoint: Endpoint, url: &str) -> Result<Option<Path>, Failure> {
    if endpoint == Endpoint::Sync {
        return sync::path_of_url(call, url).await;
    }
    let address = url.parse().ok().and_then(|uri| {
        Address::of_webdav(&RequestHead { uri: &uri, ..call.facts.head }, &call.shared.config.domains).ok()
    });
    let invalid = || S3Error::invalid_argument("The If header has an invalid URL.", "If", url);
    match Path::of(&address.ok_or_else(invalid)?) {
        Some(path) => path.resolved(call).await.map(Some),
        None => Ok(None),
    }
}

fn state(tested: &Tested) -> ResourceState<'_> {
    match tested {
        Tested::Missing => ResourceState::Missing,
        Tested::File { etag, .. } => ResourceState::Exists { etag: Some(etag) },
        Tested::Folder(record) => {
            ResourceState::Exists { etag: record.as_ref().map(|(etag, _)| etag.as_str()) }
        }
    }
}

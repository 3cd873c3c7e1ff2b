//! Passes those requests of a browser to the file layer that mean more than their S3 operations.

use futures_util::future::BoxFuture;
use mucura_files::{Files, FolderMove, Listing, ListingMode, Path, history, vacate, writers_of_versions};
use mucura_s3::front_end::{
    Answer, Call, Failure, FrontEnd, Options, Payload, RenameOptions, Target, perform, rename_file, source_of,
};
use mucura_s3_wire::request::{Operation, RenameObject, Request};
use mucura_s3_wire::{ErrorCode, Query, RequestHead, S3Error};
use mucura_store::StoreError;
use serde::Serialize;

/// The parameter of a listing that asks for JSON. Its value is `folder`, `tree`, `totals`, `conflicts`, `history` or `writers`.
pub(crate) const BROWSE_PARAMETER: &str = "x-mucura-list";
/// The parameter of a DELETE that deletes nothing, but ends the shares and links of a path that is empty by now.
const VACATE_PARAMETER: &str = "x-mucura-vacate";

pub(crate) struct BrowserFiles(pub(crate) Files);

impl FrontEnd for BrowserFiles {
    fn options(&self, _: &RequestHead<'_>) -> Options {
        Options { may_be_editor: false, hides_rename_markers: true, ..Options::default() }
    }

    fn perform<'a>(
        &'a self,
        call: &'a Call<'_>,
        request: Request,
        target: Target,
        payload: &'a mut Payload,
    ) -> BoxFuture<'a, Result<Answer, Failure>> {
        Box::pin(async move {
            let query = Query::parse(call.incoming.head.query())?;
            match &request.operation {
                Operation::ListObjects(_) if let Some(mode) = query.get(BROWSE_PARAMETER) => {
                    Box::pin(list(call, &target.bucket, mode, &query)).await
                }
                Operation::DeleteObject(_) if query.get(VACATE_PARAMETER).is_some() => {
                    Box::pin(vacate(call, &target.bucket, &target.key, None))
                        .await
                        .map(|()| Answer::no_content())
                }
                Operation::RenameObject(wanted) => {
                    call.authorise(request.name, target).await?;
                    Box::pin(rename(&self.0, call, wanted)).await
                }
                Operation::PutObject(_)
                | Operation::CopyObject(_)
                | Operation::CreateMultipartUpload(_)
                | Operation::CompleteMultipartUpload(_)
                    // A visitor must not learn which names exist.
                    if !call.is_link_visitor() =>
                {
                    let key = call.authorise(request.name, Target::key(&target.bucket, &target.key)).await?.key()?;
                    Box::pin(Path::new(&target.bucket, &target.key).check_new(call, &key)).await?;
                    perform(call, request, target, payload).await
                }
                _ => perform(call, request, target, payload).await,
            }
        })
    }
}

async fn list(call: &Call<'_>, bucket: &str, mode: &str, query: &Query) -> Result<Answer, Failure> {
    let [prefix, after, search] =
        ["prefix", "marker", "x-mucura-search"].map(|name| query.get(name).unwrap_or_default().to_owned());
    let mode = match mode {
        "folder" => ListingMode::Folder,
        "tree" => ListingMode::Tree,
        "totals" => ListingMode::Totals,
        "conflicts" => ListingMode::Conflicts,
        "history" => return json(&history(call, bucket, &prefix).await?),
        "writers" => return json(&writers_of_versions(call, bucket, &prefix).await?),
        _ => {
            let message =
                format!("{BROWSE_PARAMETER} must be folder, tree, totals, conflicts, history or writers.");
            return Err(S3Error::with_message(ErrorCode::InvalidArgument, message).into());
        }
    };
    json(&Listing::new(mode, prefix, after, &search)?.page(call, bucket).await?)
}

fn json(value: &impl Serialize) -> Result<Answer, Failure> {
    let json =
        serde_json::to_vec(value).map_err(|error| StoreError::Internal { detail: error.to_string() })?;
    Ok(Answer::typed("application/json", json))
}

/// Keys that end with a slash name folders.
async fn rename(files: &Files, call: &Call<'_>, request: &RenameObject) -> Result<Answer, Failure> {
    let (bucket, from, to) = (&request.bucket, source_of(call, request).await?, &request.key);
    if !(from.ends_with('/') && to.ends_with('/')) {
        return rename_file(call, request, from, RenameOptions { sees_folders: true, decides_locally: true })
            .await;
    }
    if !call.fresh.can_rename().await? {
        return Err(S3Error::with_message(ErrorCode::NotImplemented, "Some nodes cannot rename yet.").into());
    }
    FolderMove { bucket, from, to, is_conditional: false, stamp: None }.perform(files, call).await?;
    Ok(Answer::ok())
}

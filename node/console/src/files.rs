//! Passes those requests of a browser to the file layer that mean more than their S3 operations.

use futures_util::future::BoxFuture;
use http::Method;
use mucura_files::{Files, FolderMove, Listing, ListingMode, Path, history, invalid, vacate};
use mucura_s3::front_end::{
    Account, Answer, Call, Failure, FrontEnd, Incoming, Options, Payload, Proof, RenameOptions, Target,
    perform, rename_file, source_of,
};
use mucura_s3_wire::request::{Address, Operation, RenameObject, Request};
use mucura_s3_wire::{ErrorCode, Query, RequestHead, S3Error};
use mucura_store::StoreError;
use serde::Serialize;

/// The parameter of a listing that asks for JSON. Its value is `folder`, `tree`, `totals`, `conflicts` or `history`.
pub(crate) const BROWSE_PARAMETER: &str = "x-mucura-list";
/// The parameter of a DELETE that deletes nothing, but ends the shares and links of a path that is empty by now.
const VACATE_PARAMETER: &str = "x-mucura-vacate";
/// The parameter of a POST to a bucket whose body is a transfer out of that bucket, and whose response is its plan.
const PLAN_PARAMETER: &str = "x-mucura-plan";
const PLAN_BYTES_MAX: usize = 16 << 20;

pub(crate) struct BrowserFiles(pub(crate) Files);

impl FrontEnd for BrowserFiles {
    fn options(&self, _: &RequestHead<'_>) -> Options {
        Options { may_be_editor: false, hides_rename_markers: true, ..Options::default() }
    }

    fn serve_other_method<'a>(
        &'a self,
        incoming: &'a Incoming<'_>,
        payload: &'a mut Payload,
        account: &'a mut Account,
    ) -> Option<BoxFuture<'a, Result<Answer, Failure>>> {
        let head = &incoming.head;
        let is_plan =
            head.method == Method::POST && Query::parse(head.query()).ok()?.get(PLAN_PARAMETER).is_some();
        is_plan.then(|| Box::pin(plan(&self.0, incoming, payload, account)) as BoxFuture<'a, _>)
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

async fn plan(
    files: &Files,
    incoming: &Incoming<'_>,
    payload: &mut Payload,
    account: &mut Account,
) -> Result<Answer, Failure> {
    let (address, mut fresh) = (Address::of(&incoming.head, &[])?, incoming.fresh().await?);
    account.asks_at("Plan", &address);
    let sender = Box::pin(Proof::of(incoming)?.authenticate(incoming, &mut fresh, None)).await?;
    let mut call = Call::new(*incoming, fresh, sender.signer, incoming.head);
    call.admit(address.bucket.as_deref()).await?;
    let read = async {
        let body = payload.read_small(PLAN_BYTES_MAX, incoming.shared.config.idle_timeout).await;
        let body = body.map_err(S3Error::from)?.ok_or(ErrorCode::MaxMessageLengthExceeded)?;
        serde_json::from_slice(&body)
            .map_err(|error| invalid(format!("The transfer is not valid JSON: {error}.")))
    };
    json(&Box::pin(files.plan(&call, address.bucket.as_deref().unwrap_or_default(), read)).await?)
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
        _ => {
            let message = format!("{BROWSE_PARAMETER} must be folder, tree, totals, conflicts or history.");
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

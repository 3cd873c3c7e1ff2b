//! The methods MKCOL, COPY and MOVE, whose headers become the arguments of the file layer.

use http::header;
use mucura_files::{Checked, Files, Path, Transfer};
use mucura_s3::front_end::{Answer, BodyFacts, Call, Failure, checksums};
use mucura_s3_wire::dav::{StatedChecksums, may_overwrite};
use mucura_s3_wire::request::Address;
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_store::ObjectInfo;

use crate::locks;

pub(crate) async fn make_folder(call: &Call<'_>, path: &Path) -> Result<Answer, Failure> {
    let headers = call.facts.head.headers;
    if headers.get(header::CONTENT_LENGTH).is_some_and(|length| length != "0") {
        return Err(S3Error::with_message(ErrorCode::UnsupportedMediaType, "MKCOL takes no body.").into());
    }
    mucura_files::make_folder(call, path, &locks::held(call)?).await.map(|()| Answer::created())
}

/// The file layer's form of a COPY or a MOVE. `to` has no slash at its end.
pub(crate) fn transfer<'a>(
    call: &Call<'_>,
    [from, to]: [&'a Path; 2],
    is_move: bool,
    checked: &'a Checked,
) -> Result<Transfer<'a>, Failure> {
    let head = &call.facts.head;
    let stated = StatedChecksums::of_request(head.headers, &StatedChecksums::OF_FILE);
    let check_file = move |file: &ObjectInfo| {
        stated.as_ref().map_err(S3Error::clone)?.check(&checksums::known(&file.record.summary))
    };
    Ok(Transfer {
        from,
        to,
        is_move,
        may_overwrite: may_overwrite(head)?,
        is_shallow: head.headers.get("depth").is_some_and(|depth| depth == "0"),
        checked,
        held: locks::held(call)?,
        check_file: Box::new(check_file),
    })
}

pub(crate) async fn copy_or_move(
    files: &Files,
    call: &Call<'_>,
    transfer: &Transfer<'_>,
) -> Result<Answer, Failure> {
    if Box::pin(files.remove_empty_destination(call, transfer)).await? {
        let call = call.refreshed(BodyFacts::None).await?;
        return Box::pin(files.transfer(&call, transfer)).await.map(|_| Answer::no_content());
    }
    let is_replaced = Box::pin(files.transfer(call, transfer)).await?;
    Ok(if is_replaced { Answer::no_content() } else { Answer::created() })
}

/// The path in the header `Destination`, without a slash at its end.
pub(crate) async fn destination(call: &Call<'_>, to: &Address) -> Result<Path, Failure> {
    if call.signer.as_ref().and_then(|signer| signer.form).is_some_and(|form| !form.is_in_header()) {
        let message = "Access Denied: a presigned URL does not cover the Destination.";
        return Err(S3Error::with_message(ErrorCode::AccessDenied, message).into());
    }
    let [bucket, key] = [&to.bucket, &to.key].map(|name| name.as_deref().unwrap_or_default());
    Path::new(bucket, key.trim_end_matches('/')).resolved(call).await
}

//! The operation RenameObject.

use md5::{Digest as _, Md5};
use mucura_s3_wire::conditions::ReadConditions;
use mucura_s3_wire::request::{OperationName, RenameObject};
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_store::ObjectInfo;

use super::file::{Conditions, FileMove};
use crate::answer::Answer;
use crate::errors::Failure;
use crate::object::conditions::dates_of;
use crate::request::call::Call;
use crate::request::step::Step;

fn invalid(message: &'static str) -> Failure {
    S3Error::with_message(ErrorCode::InvalidRequest, message).into()
}

/// Where a rename differs from that of an S3 client. The fields are those of [`FileMove`].
#[derive(Clone, Copy, Default)]
pub struct RenameOptions {
    pub sees_folders: bool,
    pub decides_locally: bool,
}

pub(crate) async fn rename_object(call: &Call<'_>, request: RenameObject) -> Result<Answer, Failure> {
    rename_file(call, &request, source_of(call, &request).await?, RenameOptions::default()).await
}

/// `from` is the result of [`source_of`].
pub async fn rename_file(
    call: &Call<'_>,
    request: &RenameObject,
    from: &str,
    RenameOptions { sees_folders, decides_locally }: RenameOptions,
) -> Result<Answer, Failure> {
    let (bucket, to) = (&request.bucket, &request.key);
    if from.ends_with('/') || to.ends_with('/') {
        return Err(invalid("RenameObject does not accept keys that end with a slash."));
    }
    if from == to {
        return Err(invalid("The source and the destination of a rename must differ."));
    }
    let check = |source: &ObjectInfo, destination: Option<&ObjectInfo>| {
        let facts = |it: &ObjectInfo| (it.record.summary.etag.to_string(), dates_of(&it.record));
        let (source, destination) = (facts(source), destination.map(facts));
        request.check((&source.0, source.1), destination.as_ref().map(|(etag, ms)| (etag.as_str(), *ms)))
    };
    let reveals_destination = request.conditions != ReadConditions::default() && !request.is_create_only();
    let has_conditions = reveals_destination || request.source_conditions != ReadConditions::default();
    let file = FileMove {
        bucket,
        from,
        to,
        may_overwrite: !request.is_create_only(),
        conditions: has_conditions.then_some(&check as Conditions<'_>),
        reveals_destination,
        sees_folders,
        decides_locally,
        token: token_of(call, request),
    };
    file.perform(call).await.map(|_| Answer::ok())
}

/// The key of the source. A header that begins with the bucket's name can mean two keys, of which only one may exist.
pub async fn source_of<'r>(call: &Call<'_>, request: &'r RenameObject) -> Result<&'r str, Failure> {
    let Some(whole) = &request.other_reading else { return Ok(&request.source) };
    let exists = async |key: &str| match Step::new(call, OperationName::HeadObject, &request.bucket, key)
        .authorise()
        .await
    {
        Ok(_) => Ok(true),
        Err(failure) if failure.is_missing() || failure.is_denial() => Ok(false),
        Err(failure) => Err(failure),
    };
    match exists(whole).await? {
        false => Ok(&request.source),
        true if !exists(&request.source).await? => Ok(whole),
        true => Err(invalid("The rename source fits two objects. Give it as /BUCKET/KEY.")),
    }
}

/// A hash of the caller's token, followed by one of the other parameters.
fn token_of(call: &Call<'_>, request: &RenameObject) -> Option<[u8; 16]> {
    let client_token = request.client_token.as_ref()?;
    let conditions =
        [&request.source_conditions, &request.conditions].map(ReadConditions::to_text).join("\n");
    let halves = [format!("{} {client_token}", call.user), format!("{}\n{conditions}", request.source)];
    let [token, parameters] = halves.map(Md5::digest);
    [&token[..8], &parameters[..8]].concat().try_into().ok()
}

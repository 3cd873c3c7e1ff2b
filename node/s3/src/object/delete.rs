//! The operations DeleteObject and DeleteObjects.

use std::time::Duration;

use mucura_access::policy::Action;
use mucura_metadata::{DeleteCondition, DeleteObject as Delete, VersionId};
use mucura_s3_wire::conditions::{EtagMatch, WriteCondition};
use mucura_s3_wire::request::{DeleteObject, DeleteObjects, check_key};
use mucura_s3_wire::xml::{DeleteKey, DeletedKey, delete_result, parse_delete};
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_store::{DELETES_MAX, Deleted};
use tokio::time::Instant;

use crate::access::grant::{Granted, Key, KeysToCheck};
use crate::answer::headers::DELETE_MARKER;
use crate::answer::{Answer, set};
use crate::body::document::read_document;
use crate::body::payload::Payload;
use crate::errors::Failure;
use crate::object::conditions;
use crate::request::call::Call;
use crate::request::ids::parse_version;

/// How long all deletions of one request may take.
const DELETE_MANY_TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) async fn delete(
    call: &Call<'_>,
    key: Granted<Key>,
    request: DeleteObject,
) -> Result<Answer, Failure> {
    Ok(delete_and_report(call, key, request).await?.0)
}

/// Also returns whether there was something to delete.
pub async fn delete_and_report(
    call: &Call<'_>,
    key: Granted<Key>,
    request: DeleteObject,
) -> Result<(Answer, bool), Failure> {
    let condition =
        DeleteCondition { current: call.only_version, ..conditions::of_delete(&request.condition)? };
    let delete = checked_delete(call, &key, request.bypass_governance, condition).await?;
    let deleted = call.store().delete_object(delete, call.origin(), call.deadline()).await?;
    let mut answer = Answer::no_content();
    if let Some(version) = deleted.version {
        key.bucket.show_version(version, &mut answer.headers);
    }
    if deleted.marker {
        set(&mut answer.headers, DELETE_MARKER, "true");
    }
    Ok((answer, deleted.existed))
}

pub(crate) async fn delete_many(
    call: &Call<'_>,
    keys: KeysToCheck,
    request: DeleteObjects,
    payload: &mut Payload,
) -> Result<Answer, Failure> {
    keys.refuse_strangers(call)?;
    let list = read_document(call, request.body, payload, parse_delete).await?;
    let deadline = Instant::now() + DELETE_MANY_TIMEOUT;
    let mut deleted = Vec::with_capacity(list.keys.len());
    for group in list.keys.chunks(DELETES_MAX) {
        deleted.extend(delete_group(call, &keys, group, request.bypass_governance, deadline).await);
    }
    let refusal =
        deleted.iter().find_map(|key| key.error.as_ref().filter(|e| e.code == ErrorCode::AccessDenied));
    let error = refusal.map(|error| error.code.as_str());
    Ok(Answer { error, ..Answer::xml(delete_result(&deleted, list.quiet)) })
}

/// Deletes those of the listed keys that pass their checks, in one log entry.
async fn delete_group(
    call: &Call<'_>,
    keys: &KeysToCheck,
    group: &[DeleteKey],
    bypass: bool,
    deadline: Instant,
) -> Vec<DeletedKey> {
    let (mut deletes, mut checks) = (Vec::new(), Vec::new());
    for listed in group {
        checks.push(check_listed(call, keys, listed, bypass).await.map(|delete| deletes.push(delete)));
    }
    let results = match deletes.is_empty() {
        true => Ok(Vec::new()),
        false => call.store().delete_objects(deletes, call.origin(), deadline).await,
    };
    let mut results = results.map(Vec::into_iter).map_err(|error| Failure::from(error).into_s3());
    let mut next_result = || -> Result<Deleted, S3Error> {
        let result =
            results.as_mut().map_err(|error| error.clone())?.next().ok_or(ErrorCode::InternalError)?;
        result.map_err(|error| Failure::from(error).into_s3())
    };
    let report = |(listed, check): (&DeleteKey, Result<(), Failure>)| {
        let (marker, error) = match check.map_err(Failure::into_s3).and_then(|()| next_result()) {
            Ok(deleted) => {
                (deleted.version.filter(|_| deleted.marker).map(|version| version.to_string()), None)
            }
            Err(error) => (None, Some(error)),
        };
        DeletedKey { key: listed.key.clone(), version: listed.version.clone(), marker, error }
    };
    group.iter().zip(checks).map(report).collect()
}

async fn check_listed(
    call: &Call<'_>,
    keys: &KeysToCheck,
    listed: &DeleteKey,
    bypass: bool,
) -> Result<Delete, Failure> {
    check_key(&listed.key)?;
    let condition = match &listed.etag {
        None => DeleteCondition::default(),
        Some(etag) => conditions::of_delete(&WriteCondition::matches(EtagMatch::parse(etag)))?,
    };
    let mut version = listed.version.clone();
    call.translate_version(keys.bucket_name(), &listed.key, &mut version).await?;
    // In a list, S3 treats a malformed version id as one that does not exist.
    let version = parse_version(version.as_deref()).map_err(|_| S3Error::new(ErrorCode::NoSuchVersion))?;
    let key = keys.grant(call, listed.key.clone(), version)?;
    checked_delete(call, &key, bypass, condition).await
}

/// The command that deletes a key, if the request may send it.
async fn checked_delete(
    call: &Call<'_>,
    key: &Granted<Key>,
    bypass: bool,
    condition: DeleteCondition,
) -> Result<Delete, Failure> {
    if bypass {
        call.require_on_key(key, Action::BypassGovernanceRetention)?;
    }
    let bucket = &key.bucket;
    if let Some(id) = key.version.filter(|_| !bucket.shares.is_empty()) {
        Box::pin(call.require_shared_version(key, id)).await?;
    }
    if let Some(VersionId::At(order)) = key.version {
        // Else a version that is on its way from another site would seem to be deleted, and stay.
        call.fresh.check_has_come(&bucket.record, Some(order)).await?;
    }
    if condition.if_match.as_ref().is_some_and(|tags| !tags.is_empty()) {
        call.require_read(key, key.find(&call.fresh, key.version).await?.as_ref())?;
    }
    Ok(Delete {
        bucket: bucket.record.id,
        key: key.name.clone().into(),
        version: key.version,
        by: call.user,
        bypass,
        condition,
    })
}

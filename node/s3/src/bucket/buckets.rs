//! The operations on buckets themselves: list, create, head and delete.

use http::{HeaderName, header};
use mucura_access::check_bucket_acl_fits;
use mucura_identity::{Principal, shares};
use mucura_metadata::{BucketRecord, NewBucket, Rejection};
use mucura_s3_wire::request::{CreateBucket, ListBuckets};
use mucura_s3_wire::xml::{self, ListedBucket, parse_bucket_configuration};
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_store::{ROOT_USER, StoreError};

use crate::access::grant::{Caller, Granted};
use crate::answer::Answer;
use crate::answer::headers::{BUCKET_ARN, BUCKET_REGION};
use crate::answer::tokens::{parse_token, token};
use crate::body::document::read_document;
use crate::body::payload::Payload;
use crate::bucket::Bucket;
use crate::bucket::acl;
use crate::errors::Failure;
use crate::request::call::Call;

/// The oldest region of S3.
const FIRST_REGION: &str = "us-east-1";
/// For how long other sites have lacked something of a shared bucket, and how many bytes.
const BEHIND_SECONDS: HeaderName = HeaderName::from_static("x-mucura-behind-seconds");
const BEHIND_BYTES: HeaderName = HeaderName::from_static("x-mucura-behind-bytes");

pub(crate) async fn list(
    call: &Call<'_>,
    caller: Granted<Caller>,
    request: ListBuckets,
) -> Result<Answer, Failure> {
    let region = &call.shared.config.region;
    let after = request.continuation_token.as_deref().map(parse_token).transpose()?.unwrap_or_default();
    let here = request.bucket_region.as_ref().is_none_or(|requested| requested == region);
    let prefix = request.prefix.as_deref().unwrap_or("");
    let all = visible(call, &caller).await?;
    let mut buckets: Vec<ListedBucket> = all
        .into_iter()
        .filter(|(name, _)| here && name.starts_with(prefix) && name.as_bytes() > &after[..])
        .map(|(name, record)| ListedBucket { name, created_ms: record.created.0 })
        .collect();
    let max = request.max_buckets.and_then(|max| usize::try_from(max).ok()).unwrap_or(usize::MAX);
    let more = buckets.len() > max;
    buckets.truncate(max);
    let next = buckets.last().filter(|_| more).map(|last| token(last.name.as_bytes()));
    let owner = call.owner(caller.user).await?;
    Ok(Answer::xml(xml::list_buckets(&request, &owner, region, &buckets, next.as_deref())))
}

/// The buckets of the caller and of the caller's groups, and those shared with them, that the credential can reach.
pub async fn visible(
    call: &Call<'_>,
    caller: &Granted<Caller>,
) -> Result<Vec<(String, BucketRecord)>, Failure> {
    let mut all = call.fresh.buckets(caller.user).await?;
    for membership in call.principal().iter().flat_map(|principal| &principal.groups) {
        all.extend(call.fresh.buckets(membership.group).await?);
    }
    let recipients = call.principal().map(Principal::ids).unwrap_or_default();
    let shared =
        call.fresh.read_accounts(move |accounts| shares::received(accounts, &recipients, None)).await?;
    all.extend(shared.into_iter().map(|known| (known.bucket_name, known.bucket)));
    all.retain(|(_, record)| call.limits().reaches_bucket(record.id));
    all.sort_by(|a, b| a.0.cmp(&b.0));
    all.dedup_by(|a, b| a.0 == b.0);
    Ok(all)
}

pub(crate) async fn create(
    call: &Call<'_>,
    caller: Granted<Caller>,
    request: CreateBucket,
    payload: &mut Payload,
) -> Result<Answer, Failure> {
    let wanted = read_document(call, request.body, payload, parse_bucket_configuration).await?;
    if let Some(location) = &wanted.location {
        check_location(location, &call.shared.config.region)?;
    }
    let list = acl::requested(call, &request.acl, caller.user, caller.user).await?;
    if let (Some(list), Some(ownership)) = (&list, request.ownership) {
        check_bucket_acl_fits(ownership, list, caller.user)?;
    }
    let acl = list.as_ref().and_then(|list| acl::to_record(list, caller.user));
    let tags = (!wanted.tags.is_empty()).then(|| wanted.tags.to_xml().into());
    let new = NewBucket { acl, ownership: request.ownership, lock: request.object_lock, tags };
    match call.store().create_bucket(&request.bucket, caller.user, new, call.origin(), call.deadline()).await
    {
        Err(error @ StoreError::Rejected(Rejection::BucketExists { by_you: true })) => {
            if let Some(location) = super::location(call, &request.bucket).await? {
                return Err(S3Error::with_message(ErrorCode::BucketAlreadyOwnedByYou, location).into());
            }
            // In this region alone, S3 accepts that a user creates their own bucket again.
            if call.shared.config.region != FIRST_REGION {
                return Err(error.into());
            }
        }
        other => drop(other?),
    }
    Ok(Answer::ok()
        .with(header::LOCATION, &format!("/{}", request.bucket))
        .with(BUCKET_ARN, &arn_of(&request.bucket)))
}

fn arn_of(bucket: &str) -> String {
    format!("arn:aws:s3:::{bucket}")
}

fn check_location(location: &str, region: &str) -> Result<(), S3Error> {
    if location == region {
        return Ok(());
    }
    Err(S3Error::with_message(
        ErrorCode::IllegalLocationConstraintException,
        format!(
            "The {location} location constraint is incompatible for the region specific endpoint this request was \
             sent to."
        ),
    ))
}

pub(crate) fn identity(call: &Call<'_>, bucket: &Bucket) -> Answer {
    Answer::ok().with(BUCKET_REGION, &call.shared.config.region).with(BUCKET_ARN, &arn_of(&bucket.name))
}

pub(crate) async fn head(call: &Call<'_>, bucket: Granted<Bucket>) -> Result<Answer, Failure> {
    let answer = identity(call, &bucket);
    Ok(match call.fresh.behind(&bucket.record).await? {
        None => answer,
        Some((seconds, bytes)) => {
            let seconds = seconds.map_or_else(|| "unknown".to_owned(), |seconds| seconds.to_string());
            answer.with(BEHIND_SECONDS, &seconds).with(BEHIND_BYTES, &bytes.to_string())
        }
    })
}

pub(crate) async fn delete(call: &Call<'_>, bucket: Granted<Bucket>) -> Result<Answer, Failure> {
    let deleted = match call.user != ROOT_USER && call.fresh.has_unguarded_trash(bucket.record.id).await? {
        true => Err(Rejection::TrashProtected.into()),
        false => {
            call.store().delete_bucket(&bucket.name, bucket.record.id, call.origin(), call.deadline()).await
        }
    };
    if matches!(deleted, Err(StoreError::Rejected(Rejection::TrashProtected))) {
        let message = format!(
            "The trash of the bucket is not empty, and would be lost. To give it up, run `mucuractl trash keep {} 0` first.",
            bucket.name
        );
        return Err(S3Error::with_message(ErrorCode::BucketNotEmpty, message).into());
    }
    deleted?;
    Ok(Answer::no_content())
}

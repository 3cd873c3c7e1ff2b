//! The policy of a bucket as clients set and read it: they name users, and ids are stored.

use bytes::Bytes;
use http::{HeaderValue, header};
use mucura_access::policy::{
    Policy, for_bucket, names_of_users, rename_principals, users_by_name, with_ids, with_names,
};
use mucura_metadata::usage::CEILINGS_FORMAT_VERSION;
use mucura_metadata::{BucketChange, BucketDocument};
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_types::UserId;

use crate::answer::Answer;
use crate::bucket::Bucket;
use crate::errors::Failure;
use crate::request::call::Call;

/// The change of the bucket that a new policy asks for.
pub(crate) async fn requested(call: &Call<'_>, bucket: Bucket, text: Bytes) -> Result<BucketChange, Failure> {
    let (site, format_version) = (call.store().site(), call.fresh.format_version().await?);
    let renames = call.fresh.renames_under_way(&bucket.record).await?;
    let checked = move || {
        let not_text =
            |_| S3Error::with_message(ErrorCode::MalformedPolicy, "The policy is not valid UTF-8.");
        let text = std::str::from_utf8(&text).map_err(not_text)?.trim_start_matches('\u{feff}');
        let policy = Policy::parse_new(text, &bucket.name)?;
        bucket.check_new_policy(&policy)?;
        check_survives_renames(&policy, &bucket.name, &renames)?;
        if policy.names_self_service_action() && format_version < CEILINGS_FORMAT_VERSION {
            let message =
                "Actions on the trash and on sharing need format version 9. Finish the upgrade of all nodes.";
            return Err(S3Error::with_message(ErrorCode::MalformedPolicy, message));
        }
        Ok::<_, S3Error>((with_users(text, |user| user.internal(site))?, names_of_users(text)?))
    };
    let (text, names) = call.shared.compute(checked).await??;
    let ids = call.fresh.user_ids(names).await?;
    let text = call.shared.compute(move || with_ids(&text, &ids)).await??;
    Ok(BucketChange::Document { document: BucketDocument::Policy, text: Some(text.into()) })
}

/// Fails if a rename that has already begun would take keys out of a `Deny` of the new policy.
fn check_survives_renames(policy: &Policy, bucket: &str, renames: &[[Bytes; 2]]) -> Result<(), S3Error> {
    for [from, to] in renames.iter().map(|paths| paths.each_ref().map(|path| String::from_utf8_lossy(path))) {
        if let Some(number) = policy.deny_lifted_by_rename(bucket, [&from, &to]) {
            let message = format!(
                "Statement {number} denies access under {from}, which is being renamed to {to}. \
                 Add the new name to that statement."
            );
            return Err(S3Error::with_message(ErrorCode::InvalidBucketState, message));
        }
    }
    Ok(())
}

/// The policy with the id that `map` gives for each user that it names by id.
fn with_users(text: &str, map: impl Fn(UserId) -> UserId) -> Result<String, S3Error> {
    rename_principals(text, |name| {
        name.parse().ok().filter(|user| map(*user) != *user).map(|user| map(user).to_string())
    })
}

/// The answer to a request for the policy.
pub(crate) async fn answer(call: &Call<'_>, bucket: &Bucket, stored: &[u8]) -> Result<Answer, Failure> {
    let stored = std::str::from_utf8(stored).map_err(|_| ErrorCode::InternalError)?;
    let stored = &for_bucket(stored, &bucket.name)?;
    let names = call.fresh.user_names(users_by_name(stored)?).await?;
    let text = with_users(&with_names(stored, &names)?, |user| call.canonical(user))?;
    let mut answer = Answer::document(text.into());
    answer.headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
    Ok(answer)
}

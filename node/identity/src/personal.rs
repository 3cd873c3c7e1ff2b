//! The personal bucket of a user, which stays the same through renames and hand-overs.

use mucura_metadata::accounts::{Kind, Value};
use mucura_metadata::shares::FORMAT_VERSION;
use mucura_metadata::{BucketRecord, Ownership, bucket, buckets_of, format_version};
use mucura_types::UserId;

use crate::accounts::Accounts;
use crate::error::AccountError;
use crate::names::{Bearer, bucket_name};
use crate::plan::Plan;

/// The bucket that the account records, or else the one that is named after the user.
pub fn bucket_of(
    accounts: &Accounts<'_>,
    user: UserId,
    name: &str,
) -> Result<Option<(String, BucketRecord)>, AccountError> {
    let recorded = accounts.value(user, Kind::PersonalBucket, "")?;
    let recorded_name = match recorded {
        Some(Value::PersonalBucket(Some(id))) => mucura_metadata::bucket_name(accounts.view, id)?,
        _ => None,
    };
    for name in recorded_name.into_iter().chain([bucket_name(name, Bearer::User)]) {
        if let Some(found) = bucket(accounts.view, &name)?.filter(|found| found.owner == user) {
            return Ok(Some((name, found)));
        }
    }
    if recorded.is_some() {
        return Ok(None);
    }
    // The user may have been renamed before accounts recorded their bucket. A hand-over enforces the bucket's ownership.
    let own = buckets_of(accounts.view, user, usize::MAX)?
        .into_iter()
        .filter(|(name, _)| name.starts_with("user-"));
    Ok(own.min_by_key(|(_, it)| (it.ownership == Some(Ownership::BucketOwnerEnforced), it.created)))
}

/// Records the present personal bucket of a user of this site, unless the account has that record.
pub(crate) fn record(plan: &mut Plan<'_>, user: UserId) -> Result<(), AccountError> {
    if format_version(plan.view)? >= FORMAT_VERSION
        && user.site() == plan.site
        && plan.is_home_of(user)?
        && let Some(name) = plan.name_of(user)?
    {
        let (old, found) = (plan.value(user, Kind::PersonalBucket, "")?, bucket_of(plan, user, &name)?);
        let new = Value::PersonalBucket(found.as_ref().map(|(_, bucket)| bucket.id));
        if old.is_none_or(|old| found.is_some() && old != new) {
            plan.put(user, "", new);
        }
    }
    Ok(())
}

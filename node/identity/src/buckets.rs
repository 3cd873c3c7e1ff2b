//! Finds the buckets that a person may look after, and gives new ones their first settings.

use mucura_access::policy::{Policy, for_bucket};
use mucura_metadata::accounts::BucketSettings;
use mucura_metadata::usage::Quota;
use mucura_metadata::{AccountStep, BucketDocument, BucketRecord, bucket_document};
use mucura_types::{GroupRole, UserId};

use crate::accounts::Accounts;
use crate::error::AccountError;
use crate::plan::Plan;
use crate::principal::{Principal, ROOT_USER};
use crate::quotas;

/// For how long the trash of a personal bucket, of a group's bucket or of a drop box keeps a version.
pub const TRASH_DAYS: u32 = 7;

/// Unfinished uploads count towards the quota, and clients do not show them.
const LIFECYCLE: &str = "<LifecycleConfiguration xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"><Rule>\
    <ID>abort-unfinished-uploads</ID><Filter><Prefix></Prefix></Filter><Status>Enabled</Status>\
    <AbortIncompleteMultipartUpload><DaysAfterInitiation>14</DaysAfterInitiation></AbortIncompleteMultipartUpload>\
    </Rule></LifecycleConfiguration>";

/// Gives a bucket that the plan has just created its trash period, its quota and its lifecycle rule.
pub(crate) fn set_up(plan: &mut Plan<'_>, name: &str, quota: Quota) -> Result<(), AccountError> {
    if quotas::is_enabled(plan)? {
        let settings = BucketSettings { quota, trash_days: TRASH_DAYS };
        plan.step(AccountStep::SetUpBucket { name: name.to_owned(), settings, lifecycle: LIFECYCLE.into() });
    }
    Ok(())
}

/// Whether the caller is this user, or has at least this role in this group.
pub fn acts_for(caller: &Principal, owner: UserId, role: GroupRole) -> bool {
    caller.user == owner || caller.requester().role_in(owner) >= Some(role)
}

/// Finds a bucket of the caller, or of a group in which the caller has at least this role. Root finds any.
pub fn looked_after(
    accounts: &Accounts<'_>,
    caller: &Principal,
    name: &str,
    role: GroupRole,
) -> Result<BucketRecord, AccountError> {
    caller.check_signed_in_here(accounts)?;
    quotas::check_enabled(accounts)?;
    let found = mucura_metadata::bucket(accounts.view, name)?
        .filter(|bucket| caller.user == ROOT_USER || acts_for(caller, bucket.owner, role));
    found.ok_or_else(|| {
        AccountError::Forbidden(format!(
            "there is no bucket {name} that you own, or of whose group you are a {role}"
        ))
    })
}

/// Finds a bucket whose trash the caller may use. A policy cannot name the trash, so one that denies anything
/// keeps out everybody who could not change it.
pub fn with_trash_for(
    accounts: &Accounts<'_>,
    caller: &Principal,
    name: &str,
) -> Result<BucketRecord, AccountError> {
    let bucket = looked_after(accounts, caller, name, GroupRole::Writer)?;
    let Some(text) = bucket_document(accounts.view, bucket.id, BucketDocument::Policy)? else {
        return Ok(bucket);
    };
    let parse = || Policy::parse(&for_bucket(std::str::from_utf8(&text).ok()?, name).ok()?, name).ok();
    if caller.user == ROOT_USER
        || acts_for(caller, bucket.owner, GroupRole::Manager)
        || parse().is_some_and(|policy| !policy.denies_anything())
    {
        return Ok(bucket);
    }
    Err(AccountError::Forbidden(format!(
        "the policy of {name} has a Deny statement, so only managers can use its trash"
    )))
}

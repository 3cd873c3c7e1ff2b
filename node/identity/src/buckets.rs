//! Gives new buckets their first settings, and tells who acts for an owner.

use mucura_access::Action;
use mucura_metadata::accounts::BucketSettings;
use mucura_metadata::remote_buckets;
use mucura_metadata::usage::Quota;
use mucura_metadata::{AccountStep, BucketRecord};
use mucura_types::{GroupRole, UserId};

use crate::accounts::Accounts;
use crate::error::AccountError;
use crate::grant::{BucketGrant, Caller};
use crate::plan::Plan;
use crate::principal::Principal;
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

/// The bucket of this name, if the caller may read its replication configuration, or change it, and may list the folder.
pub fn for_replication(
    accounts: &Accounts<'_>,
    caller: &Caller,
    (name, folder): (&str, Option<&str>),
    is_change: bool,
) -> Result<BucketRecord, AccountError> {
    let action =
        if is_change { Action::PutReplicationConfiguration } else { Action::GetReplicationConfiguration };
    let grant = BucketGrant::new(accounts, caller, action, (name, ""))?;
    if let Some(folder) = folder {
        BucketGrant::new(accounts, caller, Action::ListBucket, (name, folder))?;
    }
    Ok(grant.bucket().clone())
}

/// Says which linked site has a bucket that this one lacks, if any has.
pub fn location(accounts: &Accounts<'_>, name: &str) -> Result<Option<String>, AccountError> {
    let Some(bucket) = remote_buckets::named(accounts.view, name)?.pop() else { return Ok(None) };
    let url = accounts.console_url(bucket.site)?.map(|url| format!(" ({url})")).unwrap_or_default();
    Ok(Some(format!(
        "The bucket is at the site {}{url}, and is not replicated to this site.",
        accounts.site_name(bucket.site)?
    )))
}

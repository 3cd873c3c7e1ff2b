//! What buckets and their owners store, their quotas, and the history of their usage.
//!
//! Invariants:
//! - Counters change in the same command as the records that they count, and only in [`account_for`] and in
//!   the first count of a bucket. A finished counter equals a recount, and an owner's is the sum over the buckets.
//! - A client's write is rejected if a total is above its limit afterwards. Deletions, completed uploads and
//!   changes from other sites are counted, and never rejected.
//!
//! `docs/formats/usage.md` describes the records.

mod counters;
mod first_count;
mod history;
mod keys;
mod query;
mod quota;
mod rates;
mod record;
mod trash_age;

pub(crate) use first_count::count_next;
pub use history::{Consumer, Period, PeriodUsage, Traffic, day_of, first_day, periods, usage_in, usages_in};
pub(crate) use history::{add_traffic, fold, record_stored};
pub use query::{bucket_usage, owner_usage, owner_usages, recount};
pub(crate) use quota::is_at_object_limit;
pub use quota::{
    Allowance, Class, Excess, Measure, Quota, TRASH_FACTOR, UNLIMITED, bucket_settings, check_early,
    default_quota, is_group, own_quota, quota_of_bucket, quota_of_owner,
};
pub use rates::{Rate, Rates};
pub use record::{Amount, BucketUsage, Usage};
pub(crate) use record::{TrashAge, UploadUsage};
pub use trash_age::{AgedTrash, oldest_trash};

use mucura_types::{PlantedBug, SiteId, is_planted};

use crate::command::{AccountCommand, AccountStep, BucketCommand, Command, ObjectCommand, UploadCommand};
use crate::decide::Decided;
use crate::overlay::Overlay;

/// The format version from which a site has usage counters, quotas, shares and a trash for every bucket.
pub const FORMAT_VERSION: u32 = 5;

/// Counts what a command has written to `after`, and rejects it if it passes a quota.
pub(crate) fn account_for(
    command: &Command,
    own: SiteId,
    before: &Overlay<'_>,
    after: &Overlay<'_>,
) -> Decided {
    if after.format_version() < FORMAT_VERSION {
        return Ok(());
    }
    counters::update(before, after)?;
    let bucket = match command {
        Command::Object(ObjectCommand::PutObject(put)) => put.bucket,
        Command::Object(ObjectCommand::RestoreVersion(restore)) => restore.bucket,
        Command::Object(ObjectCommand::RestoreOver(restore)) => restore.bucket,
        Command::Upload(UploadCommand::CreateUpload(create)) => create.bucket,
        Command::Upload(UploadCommand::PutPart(part)) => part.bucket,
        Command::Bucket(BucketCommand::CreateBucket(create)) => {
            return quota::check_bucket_count(after, own, create.owner, 0);
        }
        Command::Account(AccountCommand::ChangeAccounts(change)) => {
            // A new user or group always gets its first bucket.
            return change.steps.iter().try_for_each(|step| match step {
                AccountStep::CreateBucket { bucket, .. } => {
                    quota::check_bucket_count(after, own, bucket.owner, 1)
                }
                _ => Ok(()),
            });
        }
        _ => return Ok(()),
    };
    if is_planted(PlantedBug::QuotaCheckedBeforeWrite) {
        return quota::check_write(before, before, own, bucket);
    }
    quota::check_write(before, after, own, bucket)
}

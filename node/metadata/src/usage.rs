//! What buckets and their owners store, their quotas, and the history of their usage.
//!
//! Invariants:
//! - Counters change in the same command as the records that they count, and only in [`account_for`] and in
//!   the first count of a bucket. A finished counter equals a recount, and an owner's is the sum over the buckets.
//! - A client's write is rejected if a total is above its limit afterwards, or a trash far above its ceiling. A restore
//!   only has to fit the totals. Deletions, completed uploads and changes from other sites are counted, and never rejected.
//!
//! `docs/formats/usage.md` describes the records.

mod check;
mod counters;
mod first_count;
mod history;
mod keys;
mod limits;
mod query;
mod quota;
mod rates;
mod record;
mod reservation;
mod trash_age;

pub(crate) use check::is_at_object_limit;
pub use check::{Excess, Measure, TRASH_FACTOR, check_copies, check_early};
pub(crate) use first_count::count_next;
pub use history::{Consumer, Period, PeriodUsage, Traffic, day_of, first_day, periods, usage_in, usages_in};
pub(crate) use history::{add_traffic, fold, record_stored};
pub use limits::{Holder, HomeQuota, Limit, home_quota, limits_of};
pub use query::{bucket_usage, owner_usage, owner_usages, recount};

pub(crate) use limits::adopt_quotas;
pub(crate) use quota::keep_settings_in_force;
pub use quota::{
    Allowance, Class, Quota, UNLIMITED, bucket_settings, default_quota, is_group, own_quota, quota_of_bucket,
    quota_of_owner,
};
pub use rates::{Rate, Rates};
pub use record::{Amount, BucketUsage, Usage};
pub(crate) use record::{SmallParts, TrashAge, UploadUsage};
pub(crate) use reservation::Reservation;
pub use reservation::{RESERVATIONS_FORMAT_VERSION, RESERVED_BYTES, unused_reservation};
pub use trash_age::{AgedTrash, has_protected_trash, oldest_trash};

use mucura_types::{PlantedBug, SiteId, is_planted};

use self::check::Writer;
use crate::batch::Envelope;
use crate::command::{
    AccountCommand, AccountStep, BucketCommand, Command, ObjectCommand, RenameCommand, SyncCommand,
    UploadCommand, VersionSource,
};
use crate::decide::Decided;
use crate::overlay::Overlay;
use crate::query::upload;

/// The format version from which a site has usage counters, quotas, shares and a trash for every bucket.
pub const FORMAT_VERSION: u32 = 5;

/// The format version from which every quota limits the trash in bytes and in objects, an owner's quota reaches linked
/// sites, and the state machine protects the trash.
pub const CEILINGS_FORMAT_VERSION: u32 = 9;

/// Counts what a command has written to `after`, and rejects it if it passes a quota.
pub(crate) fn account_for(
    envelope: &Envelope,
    own: SiteId,
    before: &Overlay<'_>,
    after: &Overlay<'_>,
) -> Decided {
    if after.format_version() < FORMAT_VERSION {
        return Ok(());
    }
    counters::update(before, after)?;
    let (bucket, writer) = match &envelope.command {
        Command::Object(ObjectCommand::PutObject(put)) => (put.bucket, Writer::Client(envelope.origin.user)),
        Command::Rename(RenameCommand::PutMovedObject(moved)) => {
            (moved.put.bucket, Writer::Client(envelope.origin.user))
        }
        Command::Sync(SyncCommand::PutLocally(local)) => {
            (local.put.bucket, Writer::Client(envelope.origin.user))
        }
        // Within a bucket, the parts have been counted already, apart from a credit.
        Command::Sync(SyncCommand::CompleteChunks(chunks))
            if chunks.upload.bucket != chunks.complete.bucket
                || Reservation::of(before, chunks.upload.id)?.has_credit() =>
        {
            (chunks.complete.bucket, Writer::Client(envelope.origin.user))
        }
        Command::Object(ObjectCommand::RestoreVersion(restore)) => (restore.bucket, Writer::Restore),
        Command::Object(ObjectCommand::RestoreOver(restore)) => (restore.bucket, Writer::Restore),
        Command::Rename(RenameCommand::RestoreTo(restore)) => (restore.bucket, Writer::Restore),
        Command::Rename(RenameCommand::UndoRename(undo))
            if matches!(undo.source, VersionSource::Trashed(_)) =>
        {
            (undo.bucket, Writer::Restore)
        }
        Command::Upload(UploadCommand::CreateUpload(create)) => {
            (create.bucket, Writer::Client(Some(create.initiator)))
        }
        Command::Upload(UploadCommand::PutPart(part)) => {
            let record = upload(after, part.bucket, &part.key, part.upload)?;
            (part.bucket, Writer::Client(record.map(|record| record.initiator)))
        }
        Command::Bucket(BucketCommand::CreateBucket(create)) => {
            return check::check_bucket_count(after, own, create.owner, 0);
        }
        Command::Account(AccountCommand::ChangeAccounts(change)) => {
            // A new user or group always gets its first bucket.
            return change.steps.iter().try_for_each(|step| match step {
                AccountStep::CreateBucket { bucket, .. } => {
                    check::check_bucket_count(after, own, bucket.owner, 1)
                }
                _ => Ok(()),
            });
        }
        _ => return Ok(()),
    };
    if is_planted(PlantedBug::QuotaCheckedBeforeWrite) {
        return check::check_write(before, before, own, bucket, writer);
    }
    check::check_write(before, after, own, bucket, writer)
}

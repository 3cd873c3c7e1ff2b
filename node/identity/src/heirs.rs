//! Completes a hand-over whose change of a bucket's owner a takeover has undone.
//!
//! The new home site keeps the owner that it knew, but accepts that the account is closed. Nobody could then read the files.

use mucura_metadata::accounts::{Entry, Kind, Value, entries_named};
use mucura_metadata::stewards::FORMAT_VERSION;
use mucura_metadata::{AccountStep, BucketRecord, WritingSites, bucket_by_id, format_version};
use mucura_types::{BucketId, Timestamp, UserId};

use crate::DAY_MS;
use crate::error::AccountError;
use crate::plan::Plan;
use crate::standing::Standing;
use crate::users::check_can_change_owner;

/// How long the sites may be apart. After that, an operator must repeat the hand-over.
const KEPT_MS: u64 = 90 * DAY_MS;

/// Records who gets a replicated bucket of a user who leaves.
pub(crate) fn note(plan: &mut Plan<'_>, bucket: &BucketRecord, heir: UserId) -> Result<(), AccountError> {
    if format_version(plan.view)? >= FORMAT_VERSION {
        let until = Timestamp(plan.now.0 + KEPT_MS);
        plan.put_until(bucket.owner, &bucket.id.0.to_string(), Value::Heir(heir), Some(until));
    }
    Ok(())
}

/// If the entry names the heir of a bucket that has its home here and still belongs to the leaver, hands the bucket over.
pub(crate) fn complete(plan: &mut Plan<'_>, entry: &Entry) -> Result<(), AccountError> {
    let (Some(Value::Heir(heir)), Ok(id)) = (entry.value(), entry.id.name.parse().map(BucketId)) else {
        return Ok(());
    };
    let leaver = entry.id.subject;
    let replication =
        bucket_by_id(plan.view, id)?.filter(|it| it.owner == leaver).and_then(|it| it.replication);
    let Some(replication) = replication.filter(|it| !matches!(it.writes, WritingSites::Moving { .. })) else {
        return Ok(());
    };
    let of_all_sites = entries_named(plan.view, leaver, Kind::Heir, &entry.id.name)?;
    let latest = of_all_sites.iter().max_by_key(|it| (it.record.written(), it.id.author));
    if latest.is_some_and(|it| it.id == entry.id)
        // Otherwise any peer could take the bucket of a closed account.
        && replication.includes(entry.id.author)
        && Standing::of(plan, leaver)?.is_some_and(|it| it.is_closed())
        && let Some(heir) = Standing::of(plan, *heir)?.filter(|it| !it.is_closed())
        && check_can_change_owner(plan, "", &replication, &heir).is_ok()
    {
        plan.step(AccountStep::GiveBucket { bucket: id, owner: heir.id });
    }
    Ok(())
}

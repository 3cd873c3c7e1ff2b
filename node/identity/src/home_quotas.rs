//! Tells other sites the quotas of this site's own and adopted users and groups, for the buckets that are replicated to them.

use std::collections::BTreeMap;

use mucura_metadata::accounts::{Kind, Value, entries_of};
use mucura_metadata::stewards::{has_adopted, moved};
use mucura_metadata::usage::{Amount, CEILINGS_FORMAT_VERSION, HomeQuota, Quota, limits_of, quota_of_owner};
use mucura_metadata::{Replication, buckets_from, format_version, peers};
use mucura_types::{BucketId, UserId};

use crate::DAY_MS;
use crate::error::AccountError;
use crate::plan::Plan;

/// An entry that is not renewed for this long is dropped, so that those of deleted buckets do not stay.
const LIFETIME_MS: u64 = 60 * DAY_MS;
const STEPS_MAX: usize = 500;

/// Writes the entries that are missing or outdated. Returns whether there may be more of them.
pub fn publish(plan: &mut Plan<'_>) -> Result<bool, AccountError> {
    if format_version(plan.view)? < CEILINGS_FORMAT_VERSION || peers(plan.view)?.is_empty() {
        return Ok(false);
    }
    let mut origins = vec![plan.site];
    for origin in moved(plan.view)?.into_keys() {
        origins.extend(has_adopted(plan.view, plan.site, origin)?.then_some(origin));
    }
    let mut replicated: BTreeMap<UserId, Vec<BucketId>> = BTreeMap::new();
    for (_, bucket) in buckets_from(plan.view, "", usize::MAX)? {
        if origins.contains(&bucket.owner.site())
            && bucket.replication.as_ref().is_some_and(Replication::has_peers)
        {
            replicated.entry(bucket.owner).or_default().push(bucket.id);
        }
    }
    for (owner, buckets) in replicated {
        if plan.len() >= STEPS_MAX {
            return Ok(true);
        }
        publish_for(plan, owner, &buckets)?;
    }
    Ok(false)
}

fn publish_for(plan: &mut Plan<'_>, owner: UserId, buckets: &[BucketId]) -> Result<(), AccountError> {
    let quota = Quota { buckets: None, ..quota_of_owner(plan.view, plan.site, owner)? };
    let entries = entries_of(plan.view, owner, Kind::HomeQuota)?;
    if quota == Quota::default() {
        entries.into_iter().for_each(|entry| plan.delete(entry.id));
        return Ok(());
    }
    for bucket in buckets {
        let [of_bucket, of_owner, ..] = limits_of(plan.view, plan.site, *bucket, owner)?[..] else {
            continue;
        };
        let (name, stored) = (bucket.0.to_string(), of_bucket.usage.total());
        let new = HomeQuota {
            quota,
            other_buckets: of_owner.usage.total().minus(stored),
            other_trash: of_owner.unheld_trash(plan.view)?.minus(of_bucket.unheld_trash(plan.view)?),
        };
        let is_current = entries.iter().filter(|entry| entry.id.name == name).any(|entry| {
            let is_recent = entry.record.keep_until > Some(plan.after(LIFETIME_MS / 2));
            let Some(Value::HomeQuota(old)) = entry.value() else { return false };
            let limit =
                Amount { bytes: quota.bytes.unwrap_or(u64::MAX), objects: quota.objects.unwrap_or(u64::MAX) };
            is_recent
                && old.quota == quota
                && is_close(old.other_buckets, new.other_buckets, limit.minus(of_owner.usage.total()))
                && is_close(old.other_trash, new.other_trash, limit)
        });
        if !is_current {
            plan.put_until(owner, &name, Value::HomeQuota(new), Some(plan.after(LIFETIME_MS)));
        }
    }
    Ok(())
}

/// Whether an amount has changed by no more than a hundredth of `scale`. For the stored data the scale is the space that
/// is left, so a busy owner far below the quota causes few entries, and the figure is exact near the quota.
fn is_close(was: Amount, now: Amount, scale: Amount) -> bool {
    was.bytes.abs_diff(now.bytes) <= scale.bytes / 100
        && was.objects.abs_diff(now.objects) <= scale.objects / 100
}

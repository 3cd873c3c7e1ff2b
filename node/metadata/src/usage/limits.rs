//! The limits that apply to one bucket at one site. Each bounds a total and a trash in the same way.

use std::collections::BTreeMap;

use mucura_types::{BucketId, SiteId, UserId};
use serde::{Deserialize, Serialize};

use super::CEILINGS_FORMAT_VERSION;
use super::quota::{Allowance, Quota, own_quota};
use super::record::{Amount, Usage};
use crate::accounts::{EntryId, Kind, Value, entry, put_own};
use crate::hold::unheld_trash;
use crate::overlay::Overlay;
use crate::query::{Found, buckets_from, format_version};
use crate::site_clock::Stamps;
use crate::stewards::{self, Cause};
use crate::view::View;

/// Whose usage a limit bounds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Holder {
    Bucket(BucketId),
    Owner(UserId),
    /// A replica of a bucket, under the quota that its owner has at another site.
    Replica(BucketId, UserId),
}

/// What the home site of an owner tells other sites about the owner's quota, for one replicated bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HomeQuota {
    /// The quota of the owner.
    pub quota: Quota,
    /// What the owner stores in other buckets at the home site.
    pub other_buckets: Amount,
    /// What the trash of those buckets holds, without what a hold covers.
    pub other_trash: Amount,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limit {
    pub holder: Holder,
    /// Bounds the total of `usage`.
    pub quota: Quota,
    /// The trash is cut back to this size after the grace period.
    pub ceiling: Quota,
    pub usage: Usage,
}

impl Limit {
    /// The part of the trash that counts towards the ceiling.
    pub fn unheld_trash(&self, view: &dyn View) -> Found<Amount> {
        unheld_trash(view, self.holder, self.usage.trash)
    }
}

/// What the owner's home site has last published for a bucket.
pub fn home_quota(view: &dyn View, bucket: BucketId, owner: UserId) -> Found<Option<HomeQuota>> {
    let id = EntryId::new(owner.site(), owner, Kind::HomeQuota, bucket.0.to_string());
    Ok(match entry(view, id)?.and_then(|entry| entry.record.value) {
        Some(Value::HomeQuota(quota)) => Some(quota),
        _ => None,
    })
}

/// The limits of a bucket, of its owner, and of the owner's home site if that is not `own`.
pub fn limits_of(view: &dyn View, own: SiteId, bucket: BucketId, owner: UserId) -> Found<Vec<Limit>> {
    let limit = |holder, Allowance { quota, usage }| Limit { holder, quota, ceiling: quota, usage };
    let mut of_bucket = limit(Holder::Bucket(bucket), Allowance::of_bucket(view, own, bucket)?);
    let mut of_owner = limit(Holder::Owner(owner), Allowance::of_owner(view, own, owner)?);
    let has_quota = of_bucket.quota != Quota::default() || of_owner.quota != Quota::default();
    if has_quota && format_version(view)? < CEILINGS_FORMAT_VERSION {
        (of_bucket.ceiling, of_owner.ceiling.objects) = (Quota::default(), None);
    }
    let mut limits = vec![of_bucket, of_owner];
    if ![own, SiteId(0)].contains(&owner.site())
        && let Some(home) = home_quota(view, bucket, owner)?
        && is_under_home_quota(view, own, owner)?
    {
        let usage = of_bucket.usage.plus(Usage {
            current: home.other_buckets,
            trash: home.other_trash,
            ..Usage::default()
        });
        limits.push(limit(Holder::Replica(bucket, owner), Allowance { quota: home.quota, usage }));
    }
    Ok(limits)
}

/// A steward can replace an owner's quota, because the home site cannot raise it meanwhile.
fn is_under_home_quota(view: &dyn View, own: SiteId, owner: UserId) -> Found<bool> {
    Ok(match stewards::steward(view, owner.site())? {
        Some(steward) if steward.cause == Cause::Loss && steward.usual == own => false,
        Some(steward) => steward.site != own || own_quota(view, own, owner)? == Quota::default(),
        None => stewards::managing_site(view, own, owner.site())? != own,
    })
}

/// Makes the quotas that a lost site has published this site's own, unless it has set others for these owners.
pub(crate) fn adopt_quotas(origin: SiteId, stamps: &mut Stamps, rows: &Overlay<'_>) -> Found<()> {
    let own = stamps.site();
    let mut covered: BTreeMap<UserId, (Quota, Usage)> = BTreeMap::new();
    for (_, bucket) in
        buckets_from(rows, "", usize::MAX)?.into_iter().filter(|(_, it)| it.owner.site() == origin)
    {
        if let Some(home) = home_quota(rows, bucket.id, bucket.owner)? {
            let (_, usage) = covered.entry(bucket.owner).or_insert((home.quota, Usage::default()));
            *usage = usage.plus(Allowance::of_bucket(rows, own, bucket.id)?.usage);
        }
    }
    for (owner, (quota, usage)) in covered {
        let here = Allowance::of_owner(rows, own, owner)?;
        // The quota did not cover the owner's other buckets at this site, and must not empty their trash.
        let (stored, trash) = (here.usage.total().minus(usage.total()), here.usage.trash.minus(usage.trash));
        let adopted = |limit: Option<u64>, present: Option<u64>, others: u64| {
            limit
                .map(|limit| limit.saturating_add(others))
                .filter(|limit| present.is_none_or(|it| *limit < it))
        };
        let quota = Quota {
            bytes: adopted(quota.bytes, here.quota.bytes, stored.bytes.max(trash.bytes)),
            objects: adopted(quota.objects, here.quota.objects, stored.objects.max(trash.objects)),
            buckets: None,
        };
        if quota != Quota::default() && own_quota(rows, own, owner)? == Quota::default() {
            put_own(owner, "", (Value::Quota(quota), stamps.timestamp().0), stamps, rows)?;
        }
    }
    Ok(())
}

//! Finds the quota of an owner or a bucket, and checks writes against it. Quotas are account entries.

use std::fmt;

use mucura_types::units::SizeUnits;
use mucura_types::{BucketId, SiteId, UserId};
use serde::{Deserialize, Serialize};

use super::query::{bucket_usage, owner_usage};
use super::record::{Amount, Usage};
use crate::accounts::{BucketSettings, Entry, EntryId, Kind, Value, entry, indexed, site_subject};
use crate::decide::Decided;
use crate::hold::unheld_trash;
use crate::query::{self, Found};
use crate::record::{BucketRecord, Versioning};
use crate::reply::Rejection;
use crate::view::View;

/// A limit with this value overrides a default, and limits nothing.
pub const UNLIMITED: u64 = u64::MAX;

/// Writes are rejected while an owner's trash is larger than this many times the owner's limit on bytes.
pub const TRASH_FACTOR: u64 = 3;

/// Limits on what is stored. Where one is `None`, the default applies.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Quota {
    pub bytes: Option<u64>,
    pub objects: Option<u64>,
    pub buckets: Option<u64>,
}

impl Quota {
    fn or(self, default: Self) -> Self {
        Self {
            bytes: self.bytes.or(default.bytes),
            objects: self.objects.or(default.objects),
            buckets: self.buckets.or(default.buckets),
        }
    }

    /// The limits that take effect, with `None` for those that limit nothing.
    #[must_use]
    pub fn effective(self) -> Self {
        let [bytes, objects, buckets] = [self.bytes, self.objects, self.buckets].map(finite);
        Self { bytes, objects, buckets }
    }
}

pub(super) fn finite(limit: Option<u64>) -> Option<u64> {
    limit.filter(|limit| *limit != UNLIMITED)
}

/// What a default applies to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Class {
    User,
    Group,
    /// Users and groups of other sites. Where this default is not set, that of users or groups applies.
    Guest,
    Bucket,
}

impl Class {
    pub const ALL: [Self; 4] = [Self::User, Self::Group, Self::Guest, Self::Bucket];

    /// The name of the entry that holds the default.
    pub const fn name(self) -> &'static str {
        match self {
            Self::User => "user",
            Self::Group => "group",
            Self::Guest => "guest",
            Self::Bucket => "bucket",
        }
    }
}

pub fn is_group(view: &dyn View, id: UserId) -> Found<bool> {
    Ok(entry(view, EntryId::new(id.site(), id, Kind::Group, ""))?.is_some())
}

fn stored_quota(view: &dyn View, own: SiteId, subject: UserId, name: &str) -> Found<Quota> {
    Ok(
        match entry(view, EntryId::new(own, subject, Kind::Quota, name))?.and_then(|entry| entry.record.value)
        {
            Some(Value::Quota(quota)) => quota,
            _ => Quota::default(),
        },
    )
}

pub fn default_quota(view: &dyn View, own: SiteId, class: Class) -> Found<Quota> {
    stored_quota(view, own, site_subject(own), class.name())
}

/// The limits that were set for this user or group, without the defaults.
pub fn own_quota(view: &dyn View, own: SiteId, owner: UserId) -> Found<Quota> {
    stored_quota(view, own, owner, "")
}

/// The limits that apply to a user or group at the site `own`. The root user has none.
pub fn quota_of_owner(view: &dyn View, own: SiteId, owner: UserId) -> Found<Quota> {
    if owner.site() == SiteId(0) {
        return Ok(Quota::default());
    }
    let mut quota = own_quota(view, own, owner)?;
    if owner.site() != own {
        quota = quota.or(default_quota(view, own, Class::Guest)?);
    }
    let class = if is_group(view, owner)? { Class::Group } else { Class::User };
    Ok(quota.or(default_quota(view, own, class)?).effective())
}

/// The settings that the bucket's home site has made, or else the newest of an earlier home site.
pub fn bucket_settings(view: &dyn View, own: SiteId, bucket: BucketId) -> Found<BucketSettings> {
    let mut entries = indexed(view, Kind::BucketSettings, Some(&bucket.0.to_string()))?;
    let mut home = own;
    if entries.iter().any(|entry| entry.id.author != own) {
        match query::bucket_by_id(view, bucket)?.and_then(|bucket| bucket.replication) {
            Some(replication) => home = replication.home,
            None => entries.retain(|entry| entry.id.author == own),
        }
    }
    let rank = |entry: &Entry| (entry.id.author == home, entry.record.version);
    Ok(match entries.into_iter().max_by_key(rank).and_then(|entry| entry.record.value) {
        Some(Value::BucketSettings(settings)) => settings,
        _ => BucketSettings::default(),
    })
}

/// The limits that apply to a bucket at the site `own`.
pub fn quota_of_bucket(view: &dyn View, own: SiteId, bucket: BucketId) -> Found<Quota> {
    Ok(bucket_settings(view, own, bucket)?.quota.or(default_quota(view, own, Class::Bucket)?).effective())
}

/// What a limit is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Measure {
    Bytes,
    Objects,
    Buckets,
    Trash,
}

/// A quota with what is used of it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Allowance {
    pub quota: Quota,
    pub usage: Usage,
}

impl Allowance {
    pub fn of_owner(view: &dyn View, own: SiteId, owner: UserId) -> Found<Self> {
        Ok(Self { quota: quota_of_owner(view, own, owner)?, usage: owner_usage(view, owner)? })
    }

    pub fn of_bucket(view: &dyn View, own: SiteId, bucket: BucketId) -> Found<Self> {
        let usage = bucket_usage(view, bucket)?.map(|counter| counter.usage).unwrap_or_default();
        Ok(Self { quota: quota_of_bucket(view, own, bucket)?, usage })
    }

    /// The bytes that a bucket uses, and how many more its quota and its owner's allow, if there is a limit.
    pub fn space(view: &dyn View, own: SiteId, bucket: BucketId, owner: UserId) -> Found<(u64, Option<u64>)> {
        let both = [Self::of_bucket(view, own, bucket)?, Self::of_owner(view, own, owner)?];
        Ok((both[0].usage.total().bytes, both.iter().filter_map(Self::bytes_left).min()))
    }

    /// How much of the limit on bytes or on objects is used, whichever is more; `None` without either limit.
    pub fn percent(&self) -> Option<u64> {
        let percent = |used: u64, limit: u64| match (u128::from(used) * 100).checked_div(limit.into()) {
            Some(percent) => u64::try_from(percent).unwrap_or(u64::MAX),
            None => 100,
        };
        let total = self.usage.total();
        let of_bytes = self.quota.bytes.map(|limit| percent(total.bytes, limit));
        of_bytes.max(self.quota.objects.map(|limit| percent(total.objects, limit)))
    }

    pub fn bytes_left(&self) -> Option<u64> {
        self.quota.bytes.map(|limit| limit.saturating_sub(self.usage.total().bytes))
    }
}

/// Why a write is rejected for a quota.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Excess {
    /// Whose quota it is, such as `the user alice`.
    pub holder: String,
    pub measure: Measure,
    pub limit: u64,
    /// The usage without the rejected write.
    pub usage: Usage,
}

impl fmt::Display for Excess {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { holder, measure, limit, usage } = self;
        let units = SizeUnits::of(*limit);
        let show = |amount: Amount| match measure {
            Measure::Objects => amount.objects.to_string(),
            _ => units.format(amount.bytes),
        };
        let limit = match measure {
            Measure::Bytes => units.format(*limit),
            Measure::Objects => format!("{limit} objects"),
            Measure::Buckets => return write!(f, "{holder} has reached the quota of {limit} buckets"),
            Measure::Trash => {
                let (trash, limit) = (show(usage.trash), units.format(*limit));
                return write!(
                    f,
                    "the trash of {holder} holds {trash}, more than {TRASH_FACTOR} times the quota of {limit}; \
                     writes are accepted again when enough of it has expired"
                );
            }
        };
        let [current, old, uploads] = [usage.current, usage.old, usage.uploads].map(show);
        write!(
            f,
            "the write would exceed the quota of {limit} of {holder} (in use: {current} in current objects, {old} in \
             old versions, {uploads} in unfinished uploads)"
        )
    }
}

/// The first limit that `total` passes.
fn passed(quota: Quota, total: Amount) -> Option<(Measure, u64)> {
    let bytes = quota.bytes.filter(|limit| total.bytes > *limit).map(|limit| (Measure::Bytes, limit));
    bytes.or(quota.objects.filter(|limit| total.objects > *limit).map(|limit| (Measure::Objects, limit)))
}

fn owner_name(view: &dyn View, owner: UserId) -> Found<String> {
    let name = query::user(view, owner)?.map_or_else(|| owner.to_string(), |user| user.name);
    Ok(format!("the {} {name}", if is_group(view, owner)? { "group" } else { "user" }))
}

/// The quota that is exceeded if the totals in `after` are changed by `change`. `before` gives the reported usage.
fn excess(
    [before, after]: [&dyn View; 2],
    own: SiteId,
    (bucket, owner): (BucketId, UserId),
    change: impl Fn(Amount) -> Amount,
) -> Found<Option<Excess>> {
    let of_bucket = Allowance::of_bucket(after, own, bucket)?;
    if let Some((measure, limit)) = passed(of_bucket.quota, change(of_bucket.usage.total())) {
        let holder = format!("the bucket {}", query::bucket_name(before, bucket)?.unwrap_or_default());
        return Ok(Some(Excess {
            holder,
            measure,
            limit,
            usage: Allowance::of_bucket(before, own, bucket)?.usage,
        }));
    }
    let Allowance { quota, usage } = Allowance::of_owner(after, own, owner)?;
    let passed_by = |bytes: u64| quota.bytes.filter(|limit| bytes > limit.saturating_mul(TRASH_FACTOR));
    let mut trash = passed_by(usage.trash.bytes);
    if trash.is_some() {
        trash = passed_by(unheld_trash(after, owner, usage.trash.bytes)?);
    }
    let Some((measure, limit)) =
        passed(quota, change(usage.total())).or(trash.map(|limit| (Measure::Trash, limit)))
    else {
        return Ok(None);
    };
    let usage = if measure == Measure::Trash { usage } else { owner_usage(before, owner)? };
    Ok(Some(Excess { holder: owner_name(before, owner)?, measure, limit, usage }))
}

fn reject(excess: Option<Excess>) -> Decided {
    excess.map_or(Ok(()), |excess| Err(Rejection::QuotaExceeded(Box::new(excess)).into()))
}

pub(super) fn check_write(before: &dyn View, after: &dyn View, own: SiteId, bucket: BucketId) -> Decided {
    let owner = match bucket_usage(after, bucket)? {
        Some(counter) => counter.owner,
        None => query::bucket_by_id(after, bucket)?.ok_or(Rejection::NoSuchBucket)?.owner,
    };
    reject(excess([before, after], own, (bucket, owner), |total| total)?)
}

/// The quota that a write of `bytes` would exceed now, so that its transfer can be saved. `replaced` is the size of
/// the part that it replaces; for an object it is `None`, and the versions of `key` are looked up.
pub fn check_early(
    view: &dyn View,
    own: SiteId,
    (bucket, key): (BucketId, &[u8]),
    bytes: u64,
    replaced: Option<u64>,
) -> Found<Option<Excess>> {
    let Some(record) = query::bucket_by_id(view, bucket)? else { return Ok(None) };
    let replaced = replaced.map_or_else(|| replaced_bytes(view, &record, key), Ok)?;
    let change = |total: Amount| Amount {
        bytes: total.bytes.saturating_sub(replaced).saturating_add(bytes),
        objects: 0,
    };
    excess([view, view], own, (bucket, record.owner), change)
}

fn replaced_bytes(view: &dyn View, bucket: &BucketRecord, key: &[u8]) -> Found<u64> {
    if bucket.versioning == Versioning::Enabled {
        return Ok(0);
    }
    let null = query::version(view, bucket.id, key, crate::record::VersionId::Null)?;
    let conflicts = query::conflicts_of(view, bucket.id, key)?;
    Ok(null.iter().chain(&conflicts).map(|(_, version)| version.summary.size).sum())
}

/// Whether one more delete marker would pass a limit on objects.
pub(crate) fn is_at_object_limit(view: &dyn View, own: SiteId, bucket: &BucketRecord) -> Found<bool> {
    let both = [Allowance::of_bucket(view, own, bucket.id)?, Allowance::of_owner(view, own, bucket.owner)?];
    Ok(both.iter().any(|it| it.quota.objects.is_some_and(|limit| it.usage.total().objects >= limit)))
}

/// Rejects a new bucket if the owner now has more than the quota allows, and more than `free`.
pub(super) fn check_bucket_count(view: &dyn View, own: SiteId, owner: UserId, free: u64) -> Decided {
    let Some(limit) = quota_of_owner(view, own, owner)?.buckets else { return Ok(()) };
    if query::buckets_of(view, owner, usize::MAX)?.len() as u64 <= limit.max(free) {
        return Ok(());
    }
    let (holder, usage) = (owner_name(view, owner)?, owner_usage(view, owner)?);
    reject(Some(Excess { holder, measure: Measure::Buckets, limit, usage }))
}

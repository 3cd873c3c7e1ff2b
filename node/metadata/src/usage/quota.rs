//! Finds the quota of an owner or a bucket. Quotas are account entries.

use std::collections::BTreeMap;

use mucura_types::{BucketId, SiteId, UserId};
use serde::{Deserialize, Serialize};

use super::limits::limits_of;
use super::query::{bucket_usage, owner_usage};
use super::record::Usage;
use crate::accounts::{BucketSettings, Entry, EntryId, Kind, Value, entry, indexed, put_own, site_subject};
use crate::overlay::Overlay;
use crate::query::{self, Found};
use crate::shares;
use crate::site_clock::Stamps;
use crate::view::View;

/// A limit with this value overrides a default, and limits nothing.
pub const UNLIMITED: u64 = u64::MAX;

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

/// The settings that the bucket's present or a former home site has made last.
pub fn bucket_settings(view: &dyn View, own: SiteId, bucket: BucketId) -> Found<BucketSettings> {
    let mut entries = indexed(view, Kind::BucketSettings, Some(&bucket.0.to_string()))?;
    let mut preferred = None;
    if entries.iter().any(|entry| entry.id.author != own) {
        match query::bucket_by_id(view, bucket)?.and_then(|bucket| bucket.replication) {
            // The present home's entry may be from an earlier time as the home.
            Some(it) if it.epoch > 0 && query::format_version(view)? >= shares::FORMAT_VERSION => {}
            Some(replication) => preferred = Some(replication.home),
            None => entries.retain(|entry| entry.id.author == own),
        }
    }
    let rank = |entry: &Entry| (Some(entry.id.author) == preferred, entry.record.version);
    Ok(match entries.into_iter().max_by_key(rank).and_then(|entry| entry.record.value) {
        Some(Value::BucketSettings(settings)) => settings,
        _ => BucketSettings::default(),
    })
}

/// Runs just before format version 15 is enabled. From then on the newest entry of a bucket counts, which may have a shorter
/// trash period than the one in force. So the settings in force become the newest entry.
pub(crate) fn keep_settings_in_force(stamps: &mut Stamps, rows: &Overlay<'_>) -> Found<()> {
    let own = stamps.site();
    let mut entries = indexed(rows, Kind::BucketSettings, None)?;
    entries.sort_by_key(|entry| entry.record.version);
    let newest: BTreeMap<String, _> =
        entries.into_iter().map(|entry| (entry.id.name, entry.record)).collect();
    for (name, record) in newest {
        let Ok(bucket) = name.parse().map(BucketId) else { continue };
        let replication = query::bucket_by_id(rows, bucket)?.and_then(|bucket| bucket.replication);
        let in_force = Value::BucketSettings(bucket_settings(rows, own, bucket)?);
        if replication.is_some_and(|it| it.epoch > 0) && record.value.as_ref() != Some(&in_force) {
            put_own(site_subject(own), &name, (in_force, record.version.saturating_add(1)), stamps, rows)?;
        }
    }
    Ok(())
}

/// The limits that apply to a bucket at the site `own`.
pub fn quota_of_bucket(view: &dyn View, own: SiteId, bucket: BucketId) -> Found<Quota> {
    Ok(bucket_settings(view, own, bucket)?.quota.or(default_quota(view, own, Class::Bucket)?).effective())
}

/// A quota with what is used of it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Allowance {
    pub quota: Quota,
    pub usage: Usage,
}

impl Allowance {
    /// A guest is not charged for the data that only other sites keep.
    pub fn of_owner(view: &dyn View, own: SiteId, owner: UserId) -> Found<Self> {
        let (quota, mut usage) = (quota_of_owner(view, own, owner)?, owner_usage(view, owner)?);
        if owner.site() != own && quota != Quota::default() {
            let absent = crate::keeping::absent_of_owner(view, owner)?;
            // Absent versions are not counted by their kind, so the current ones are reduced first.
            usage.old = usage.old.minus(absent.current.minus(usage.current));
            usage = usage.minus(absent);
        }
        Ok(Self { quota, usage })
    }

    pub fn of_bucket(view: &dyn View, own: SiteId, bucket: BucketId) -> Found<Self> {
        let usage = bucket_usage(view, bucket)?.map(|counter| counter.usage).unwrap_or_default();
        Ok(Self { quota: quota_of_bucket(view, own, bucket)?, usage })
    }

    /// The bytes that a bucket uses, and how many more its quota and its owner's allow, if there is a limit.
    pub fn space(view: &dyn View, own: SiteId, bucket: BucketId, owner: UserId) -> Found<(u64, Option<u64>)> {
        let limits = limits_of(view, own, bucket, owner)?;
        let left = limits
            .iter()
            .filter_map(|limit| Some(limit.quota.bytes?.saturating_sub(limit.usage.total().bytes)));
        Ok((Self::of_bucket(view, own, bucket)?.usage.total().bytes, left.min()))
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

//! Checks writes against the limits of their bucket.

use std::fmt;

use mucura_types::units::SizeUnits;
use mucura_types::{BucketId, PlantedBug, SiteId, UserId, is_planted};
use serde::{Deserialize, Serialize};

use super::CEILINGS_FORMAT_VERSION;
use super::limits::{Holder, Limit, limits_of};
use super::query::{bucket_usage, owner_usage};
use super::quota::{Quota, is_group, quota_of_owner};
use super::record::{Amount, Usage};
use crate::accounts::{EntryId, Kind, Value, entries_of, entry};
use crate::decide::Decided;
use crate::query::{self, Found};
use crate::record::{BucketRecord, Versioning};
use crate::reply::Rejection;
use crate::view::View;

/// Writes are rejected while a trash is larger than this many times its ceiling.
pub const TRASH_FACTOR: u64 = 3;

/// What a limit is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Measure {
    Bytes,
    Objects,
    Buckets,
    Trash,
    /// From format version 9, like the next one.
    TrashObjects,
    /// The owner's trash is too full for writes by other people.
    TrashForOthers,
}

/// Who or what adds to a bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Writer {
    /// A client, with its user if that is known.
    Client(Option<UserId>),
    Restore,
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
        let counts_objects = matches!(measure, Measure::Objects | Measure::TrashObjects);
        let show = |amount: Amount| match counts_objects {
            true => amount.objects.to_string(),
            false => units.format(amount.bytes),
        };
        let quota = if counts_objects { format!("{limit} objects") } else { units.format(*limit) };
        let [current, old, uploads, trash] = [usage.current, usage.old, usage.uploads, usage.trash].map(show);
        match measure {
            Measure::Buckets => write!(f, "{holder} has reached the quota of {limit} buckets"),
            Measure::Trash | Measure::TrashObjects => write!(
                f,
                "the trash of {holder} holds {trash}{}, more than {TRASH_FACTOR} times the quota of {quota}; \
                 you can still restore files, and writes are accepted again when enough of the trash has expired",
                if counts_objects { " versions" } else { "" }
            ),
            Measure::TrashForOthers => {
                write!(
                    f,
                    "the trash of {holder} is too full for writes by others, until enough of it has expired"
                )
            }
            Measure::Bytes | Measure::Objects => write!(
                f,
                "the write would exceed the quota of {quota} of {holder} (in use: {current} in current objects, {old} in \
                 old versions, {uploads} in unfinished uploads)"
            ),
        }
    }
}

/// The first limit that `amount` passes, after `scale` is applied to the limits.
fn passed(quota: Quota, amount: Amount, scale: impl Fn(u64) -> u64) -> Option<(Measure, u64)> {
    let bytes = quota.bytes.filter(|limit| amount.bytes > scale(*limit)).map(|limit| (Measure::Bytes, limit));
    bytes.or(quota
        .objects
        .filter(|limit| amount.objects > scale(*limit))
        .map(|limit| (Measure::Objects, limit)))
}

/// Why the trash is too full for this writer, if it is.
///
/// People other than the owner are stopped at half the size that stops the owner. They can then still delete up to one
/// quota of objects, and even that leaves the owner able to write.
fn passed_by_trash(view: &dyn View, limit: &Limit, writer: Writer) -> Found<Option<(Measure, u64)>> {
    let for_owner = |ceiling: u64| ceiling.saturating_mul(TRASH_FACTOR);
    let for_others = |ceiling: u64| for_owner(ceiling) / 2;
    if passed(limit.ceiling, limit.usage.trash, for_others).is_none() {
        return Ok(None);
    }
    let trash = limit.unheld_trash(view)?;
    let of_owner = passed(limit.ceiling, trash, for_owner).map(|(measure, ceiling)| {
        (if measure == Measure::Bytes { Measure::Trash } else { Measure::TrashObjects }, ceiling)
    });
    if query::format_version(view)? < CEILINGS_FORMAT_VERSION {
        return Ok(of_owner);
    }
    if is_planted(PlantedBug::CeilingRefusesRestore) {
        return Ok(of_owner);
    }
    Ok(match (writer, limit.holder) {
        (Writer::Restore, _) => None,
        (Writer::Client(Some(user)), Holder::Owner(owner) | Holder::Replica(_, owner))
            if !is_insider(view, user, owner)? =>
        {
            passed(limit.ceiling, trash, for_others).map(|(_, ceiling)| (Measure::TrashForOthers, ceiling))
        }
        (Writer::Client(_), _) => of_owner,
    })
}

/// Whether the user is the owner or root, or a member of the owning group by name or by a stored sign-in.
fn is_insider(view: &dyn View, user: UserId, owner: UserId) -> Found<bool> {
    let member = EntryId::new(owner.site(), owner, Kind::Member, user.to_string());
    if user == owner || user == UserId::ROOT || entry(view, member)?.is_some() {
        return Ok(true);
    }
    Ok(entries_of(view, user, Kind::SignIn)?.iter().any(|entry| {
        matches!(entry.value(), Some(Value::SignIn(last)) if last.groups.iter().any(|it| it.group == owner))
    }))
}

fn owner_name(view: &dyn View, owner: UserId) -> Found<String> {
    let name = query::user(view, owner)?.map_or_else(|| owner.to_string(), |user| user.name);
    Ok(format!("the {} {name}", if is_group(view, owner)? { "group" } else { "user" }))
}

fn holder_name(view: &dyn View, holder: Holder) -> Found<String> {
    Ok(match holder {
        Holder::Bucket(bucket) => {
            format!("the bucket {}", query::bucket_name(view, bucket)?.unwrap_or_default())
        }
        Holder::Owner(owner) => owner_name(view, owner)?,
        Holder::Replica(_, owner) => {
            format!("{} at the site {}", owner_name(view, owner)?, query::site_name(view, owner.site())?)
        }
    })
}

/// The limit that is exceeded if the totals in `after` are changed by `change`. `before` gives the reported usage.
fn excess(
    [before, after]: [&dyn View; 2],
    own: SiteId,
    (bucket, owner): (BucketId, UserId),
    writer: Writer,
    change: impl Fn(Amount) -> Amount,
) -> Found<Option<Excess>> {
    for limit in limits_of(after, own, bucket, owner)? {
        let (passed, usage) = match passed(limit.quota, change(limit.usage.total()), |limit| limit) {
            None => (passed_by_trash(after, &limit, writer)?, limit.usage),
            passed => {
                let earlier =
                    limits_of(before, own, bucket, owner)?.into_iter().find(|it| it.holder == limit.holder);
                (passed, earlier.unwrap_or(limit).usage)
            }
        };
        if let Some((measure, value)) = passed {
            return Ok(Some(Excess {
                holder: holder_name(before, limit.holder)?,
                measure,
                limit: value,
                usage,
            }));
        }
    }
    Ok(None)
}

fn reject(excess: Option<Excess>) -> Decided {
    excess.map_or(Ok(()), |excess| Err(Rejection::QuotaExceeded(Box::new(excess)).into()))
}

pub(super) fn check_write(
    before: &dyn View,
    after: &dyn View,
    own: SiteId,
    bucket: BucketId,
    writer: Writer,
) -> Decided {
    let owner = match bucket_usage(after, bucket)? {
        Some(counter) => counter.owner,
        None => query::bucket_by_id(after, bucket)?.ok_or(Rejection::NoSuchBucket)?.owner,
    };
    reject(excess([before, after], own, (bucket, owner), writer, |total| total)?)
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
    excess([view, view], own, (bucket, record.owner), Writer::Client(None), change)
}

/// The limit that a bucket would pass with these additional copies.
pub fn check_copies(
    view: &dyn View,
    own: SiteId,
    bucket: &BucketRecord,
    copies: Amount,
) -> Found<Option<Excess>> {
    let change = |total: Amount| Amount {
        bytes: total.bytes.saturating_add(copies.bytes),
        objects: total.objects.saturating_add(copies.objects),
    };
    excess([view, view], own, (bucket.id, bucket.owner), Writer::Client(None), change)
}

pub(super) fn replaced_bytes(view: &dyn View, bucket: &BucketRecord, key: &[u8]) -> Found<u64> {
    if bucket.versioning == Versioning::Enabled {
        return Ok(0);
    }
    let null = query::version(view, bucket.id, key, crate::record::VersionId::Null)?;
    let conflicts = query::conflicts_of(view, bucket.id, key)?;
    Ok(null.iter().chain(&conflicts).map(|(_, version)| version.summary.size).sum())
}

/// Whether one more delete marker would pass a limit on objects.
pub(crate) fn is_at_object_limit(view: &dyn View, own: SiteId, bucket: &BucketRecord) -> Found<bool> {
    let limits = limits_of(view, own, bucket.id, bucket.owner)?;
    Ok(limits.iter().any(|it| it.quota.objects.is_some_and(|limit| it.usage.total().objects >= limit)))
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

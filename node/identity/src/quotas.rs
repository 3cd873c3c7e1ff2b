//! Sets quotas, limits on traffic and trash periods, and finds the owners who need a warning.

use mucura_metadata::accounts::{BucketSettings, Kind, Value, indexed};
use mucura_metadata::usage::{
    self, Allowance, Class, Consumer, Quota, Rate, bucket_settings, default_quota, own_quota,
};
use mucura_metadata::{BucketRecord, buckets_from};
use mucura_types::{BucketId, UserId};

use crate::accounts::Accounts;
use crate::error::{AccountError, Message};
use crate::plan::Plan;

/// The owner is warned when this much of a quota is used.
pub const WARNING_PERCENT: u64 = 90;
/// Another warning is sent only after the usage has fallen below this.
const CLEARED_PERCENT: u64 = 80;
/// The longest period that a bucket can have for its trash.
pub const TRASH_DAYS_MAX: u32 = 90;
const WARNINGS_PER_CHANGE: usize = 50;

/// What limits are set for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    Owner(UserId),
    Bucket(BucketId),
    Default(Class),
}

/// The limits that were set for one target, without defaults.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Settings {
    pub quota: Quota,
    pub rate: Rate,
    /// Only buckets have a trash period.
    pub trash_days: u32,
}

impl Target {
    /// The subject and the name of the target's entries.
    fn entry(self, accounts: &Accounts<'_>) -> (UserId, String) {
        match self {
            Self::Owner(id) => (id, String::new()),
            Self::Bucket(id) => (accounts.own_subject(), id.0.to_string()),
            Self::Default(class) => (accounts.own_subject(), class.name().to_owned()),
        }
    }
}

pub fn is_enabled(accounts: &Accounts<'_>) -> Result<bool, AccountError> {
    Ok(mucura_metadata::format_version(accounts.view)? >= usage::FORMAT_VERSION)
}

pub fn check_enabled(accounts: &Accounts<'_>) -> Result<(), AccountError> {
    let message =
        "this needs format version 5; finish the upgrade of all nodes (see `mucuractl upgrade check`)";
    is_enabled(accounts)?
        .then_some(())
        .ok_or_else(|| AccountError::Conflict(Message::because("UpgradeNeeded", message)))
}

pub fn bucket_named(accounts: &Accounts<'_>, name: &str) -> Result<BucketRecord, AccountError> {
    mucura_metadata::bucket(accounts.view, name)?
        .ok_or_else(|| AccountError::NotFound(format!("there is no bucket {name}").into()))
}

pub fn settings(accounts: &Accounts<'_>, target: Target) -> Result<Settings, AccountError> {
    let (view, site, (subject, name)) = (accounts.view, accounts.site, target.entry(accounts));
    let BucketSettings { quota, trash_days } = match target {
        Target::Owner(id) => BucketSettings { quota: own_quota(view, site, id)?, trash_days: 0 },
        Target::Default(class) => BucketSettings { quota: default_quota(view, site, class)?, trash_days: 0 },
        Target::Bucket(id) => bucket_settings(view, site, id)?,
    };
    let rate = match accounts.value(subject, Kind::Rate, &name)? {
        Some(Value::Rate(rate)) => rate,
        _ => Rate::default(),
    };
    Ok(Settings { quota, rate, trash_days })
}

/// Changes the limits of a target. The quota and the trash period of a replicated bucket are set at its home site.
pub fn change(
    plan: &mut Plan<'_>,
    target: Target,
    change: impl FnOnce(&mut Settings),
) -> Result<(), AccountError> {
    check_enabled(plan)?;
    let (old, (subject, name)) = (settings(plan, target)?, target.entry(plan));
    let mut new = old;
    change(&mut new);
    check(target, &new)?;
    let mut store = |value: Value, is_empty: bool| match is_empty {
        true => plan.delete_own(subject, value.kind(), &name).map(drop),
        false => {
            plan.put(subject, &name, value);
            Ok(())
        }
    };
    store(Value::Rate(new.rate), new.rate == Rate::default())?;
    let Target::Bucket(bucket) = target else {
        return store(Value::Quota(new.quota), new.quota == Quota::default());
    };
    if (new.quota, new.trash_days) != (old.quota, old.trash_days) {
        let replication =
            mucura_metadata::bucket_by_id(plan.view, bucket)?.and_then(|bucket| bucket.replication);
        if let Some(replication) = replication.filter(|replication| replication.home != plan.site) {
            return Err(plan.elsewhere(replication.home)?);
        }
        plan.put(
            subject,
            &name,
            Value::BucketSettings(BucketSettings { quota: new.quota, trash_days: new.trash_days }),
        );
    }
    Ok(())
}

fn check(target: Target, settings: &Settings) -> Result<(), AccountError> {
    let is_of_bucket = matches!(target, Target::Bucket(_) | Target::Default(Class::Bucket));
    let problem = if is_of_bucket && settings.quota.buckets.is_some() {
        "only users and groups have a limit on buckets".into()
    } else if settings.trash_days > 0 && !matches!(target, Target::Bucket(_)) {
        "only a single bucket has a trash period".into()
    } else if settings.trash_days > TRASH_DAYS_MAX {
        Message::about(
            "TrashPeriodTooLong",
            &TRASH_DAYS_MAX,
            format!("the trash period can be at most {TRASH_DAYS_MAX} days"),
        )
    } else if settings.rate.requests_per_s == Some(0)
        || settings.rate.bytes_per_s.is_some_and(|rate| rate < 10_000)
    {
        "a limit on traffic must allow at least 1 request and 10 kB per second".into()
    } else {
        return Ok(());
    };
    Err(AccountError::Invalid(problem))
}

/// A quota that is nearly used up.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NearLimit {
    pub consumer: Consumer,
    pub name: String,
    pub owner: UserId,
    pub allowance: Allowance,
}

impl NearLimit {
    fn entry(&self) -> (UserId, String) {
        match self.consumer {
            Consumer::Bucket(id) => (self.owner, id.0.to_string()),
            Consumer::User(_) | Consumer::Group(_) => (self.owner, String::new()),
        }
    }
}

/// The users, groups and buckets that use at least this much of a quota.
pub fn near_limit(accounts: &Accounts<'_>, percent: u64) -> Result<Vec<NearLimit>, AccountError> {
    let (view, site, mut found) = (accounts.view, accounts.site, Vec::new());
    for (owner, _) in usage::owner_usages(view, UserId(0), usize::MAX)? {
        let allowance = Allowance::of_owner(view, site, owner)?;
        if allowance.percent() >= Some(percent) {
            let name = accounts.name_of(owner)?.unwrap_or_default();
            found.push(NearLimit { consumer: Consumer::of_owner(view, owner)?, name, owner, allowance });
        }
    }
    for (name, bucket) in buckets_from(view, "", usize::MAX)? {
        let allowance = Allowance::of_bucket(view, site, bucket.id)?;
        if allowance.percent() >= Some(percent) && allowance.usage.total().objects > 0 {
            found.push(NearLimit {
                consumer: Consumer::Bucket(bucket.id),
                name,
                owner: bucket.owner,
                allowance,
            });
        }
    }
    Ok(found)
}

/// Returns some quotas whose owners have not been warned yet. It also forgets the warnings that have been heeded.
pub fn unwarned(plan: &mut Plan<'_>) -> Result<Vec<NearLimit>, AccountError> {
    if !is_enabled(plan)? {
        return Ok(Vec::new());
    }
    let near = near_limit(plan, CLEARED_PERCENT)?;
    let still_near: std::collections::BTreeSet<_> = near.iter().map(NearLimit::entry).collect();
    let heeded = indexed(plan.view, Kind::QuotaWarning, None)?.into_iter();
    let heeded = heeded.filter(|entry| !still_near.contains(&(entry.id.subject, entry.id.name.clone())));
    heeded.take(WARNINGS_PER_CHANGE).for_each(|entry| plan.delete(entry.id));
    let mut due = Vec::new();
    for one in near.into_iter().filter(|one| one.allowance.percent() >= Some(WARNING_PERCENT)) {
        let (subject, name) = one.entry();
        if due.len() < WARNINGS_PER_CHANGE
            && !crate::groups::addresses(plan, subject)?.is_empty()
            && plan.entry(subject, Kind::QuotaWarning, &name)?.is_none()
        {
            due.push(one);
        }
    }
    Ok(due)
}

/// Notes that the owner was warned, so that the warning is not repeated.
pub fn note_warned(plan: &mut Plan<'_>, warned: &NearLimit) {
    let (subject, name) = warned.entry();
    plan.put(subject, &name, Value::QuotaWarning);
}

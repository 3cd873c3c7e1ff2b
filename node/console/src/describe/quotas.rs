//! Describes the usage and the limits of users, groups and buckets.

use mucura_admin_api::calls::quotas::{Amount, ConsumerKind, DefaultLimits, Limits, QuotaStatus, Usage};
use mucura_identity::quotas::{self, WARNING_PERCENT};
use mucura_identity::{AccountError, Accounts, ROOT_NAME, ROOT_USER, groups, users};
use mucura_metadata::usage::{
    self, Allowance, Class, Consumer, Quota, Rate, Rates, bucket_settings, bucket_usage,
};
use mucura_metadata::{BucketRecord, buckets_of};
use mucura_types::UserId;

use super::owner_name;

pub fn class_of(kind: ConsumerKind) -> Class {
    match kind {
        ConsumerKind::User => Class::User,
        ConsumerKind::Group => Class::Group,
        ConsumerKind::Guest => Class::Guest,
        ConsumerKind::Bucket => Class::Bucket,
    }
}

pub(super) fn kind_of(consumer: Consumer) -> ConsumerKind {
    match consumer {
        Consumer::User(_) => ConsumerKind::User,
        Consumer::Group(_) => ConsumerKind::Group,
        Consumer::Bucket(_) => ConsumerKind::Bucket,
    }
}

/// Finds a user, group or bucket by its name.
pub fn consumer(accounts: &Accounts<'_>, kind: ConsumerKind, name: &str) -> Result<Consumer, AccountError> {
    match kind {
        ConsumerKind::User if name == ROOT_NAME => Ok(Consumer::User(ROOT_USER)),
        ConsumerKind::User => Ok(Consumer::User(users::named(accounts, name)?.id)),
        ConsumerKind::Group => Ok(Consumer::Group(groups::named(accounts, name)?.id)),
        ConsumerKind::Bucket => Ok(Consumer::Bucket(quotas::bucket_named(accounts, name)?.id)),
        ConsumerKind::Guest => Err(AccountError::Invalid("name a guest as a user or a group".into())),
    }
}

pub fn usage(usage: usage::Usage) -> Usage {
    let amounts = [usage.total(), usage.current, usage.old, usage.uploads, usage.trash];
    let [total, current, old, uploads, trash] =
        amounts.map(|usage::Amount { bytes, objects }| Amount { bytes, objects });
    Usage { total, current, old, uploads, trash }
}

fn limits(Quota { bytes, objects, buckets }: Quota, Rate { requests_per_s, bytes_per_s }: Rate) -> Limits {
    Limits { bytes, objects, buckets, requests_per_s, bytes_per_s }
}

/// Describes many users, groups and buckets with one read of the limits on traffic.
pub struct Describer<'a> {
    accounts: Accounts<'a>,
    rates: Rates,
}

impl<'a> Describer<'a> {
    pub fn new(accounts: &Accounts<'a>) -> Result<Self, AccountError> {
        Ok(Self { accounts: *accounts, rates: Rates::read(accounts.view, accounts.site)? })
    }

    pub fn defaults(&self) -> Result<Vec<DefaultLimits>, AccountError> {
        let describe = |&kind| {
            let quota = usage::default_quota(self.accounts.view, self.accounts.site, class_of(kind))?;
            Ok(DefaultLimits {
                kind,
                limits: limits(quota.effective(), self.rates.default_of(class_of(kind)).effective()),
            })
        };
        ConsumerKind::ALL.iter().map(describe).collect()
    }

    fn status(&self, consumer: Consumer, name: String, allowance: Allowance) -> QuotaStatus {
        QuotaStatus {
            kind: kind_of(consumer),
            name,
            owner: None,
            usage: usage(allowance.usage),
            counted: true,
            limits: limits(allowance.quota, self.rates.of(consumer)),
            percent: allowance.percent(),
            nearly_full: allowance.percent() >= Some(WARNING_PERCENT),
            buckets: None,
            trash_days: None,
        }
    }

    pub fn bucket(&self, name: String, record: &BucketRecord) -> Result<QuotaStatus, AccountError> {
        let (Accounts { view, site, .. }, id) = (self.accounts, record.id);
        Ok(QuotaStatus {
            owner: Some(owner_name(&self.accounts, record.owner)?),
            counted: bucket_usage(view, id)?.is_some_and(|counter| counter.is_complete()),
            trash_days: Some(bucket_settings(view, site, id)?.trash_days),
            ..self.status(Consumer::Bucket(id), name, Allowance::of_bucket(view, site, id)?)
        })
    }

    /// A user or group, followed by its buckets.
    pub fn owner(&self, id: UserId) -> Result<Vec<QuotaStatus>, AccountError> {
        let Accounts { view, site, .. } = self.accounts;
        let buckets =
            buckets_of(view, id, usize::MAX)?.into_iter().map(|(name, record)| self.bucket(name, &record));
        let mut all = buckets.collect::<Result<Vec<_>, _>>()?;
        let status = self.status(
            Consumer::of_owner(view, id)?,
            owner_name(&self.accounts, id)?,
            Allowance::of_owner(view, site, id)?,
        );
        let (counted, buckets) = (all.iter().all(|bucket| bucket.counted), Some(all.len() as u64));
        all.insert(0, QuotaStatus { counted, buckets, ..status });
        Ok(all)
    }
}

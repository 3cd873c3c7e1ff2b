//! The stored size and the traffic of each user, group and bucket, by day and by month.

use std::ops::{ControlFlow, RangeInclusive};

use mucura_types::{BucketId, Timestamp, UserId};
use serde::{Deserialize, Serialize};

use super::keys::BAD_KEY;
use super::query::{bucket_usage, owner_usage};
use super::quota::is_group;
use super::record::Amount;
use crate::codec::decode;
use crate::command::TrafficItem;
use crate::decide::Decided;
use crate::keys::{USAGE_HISTORY, after, all, key};
use crate::overlay::Overlay;
use crate::query::{self, Found, each, get};
use crate::reply_type::Completion;
use crate::site_clock::Stamps;
use crate::view::View;

/// The most records that one command folds into their month.
const FOLD_STEP: usize = 500;

/// Whom usage and limits are about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Consumer {
    User(UserId),
    Group(UserId),
    Bucket(BucketId),
}

impl Consumer {
    pub fn of_owner(view: &dyn View, id: UserId) -> Found<Self> {
        Ok(if is_group(view, id)? { Self::Group(id) } else { Self::User(id) })
    }

    fn to_bytes(self) -> Vec<u8> {
        match self {
            Self::User(id) => key(0, &[&id.0.to_be_bytes()]),
            Self::Group(id) => key(1, &[&id.0.to_be_bytes()]),
            Self::Bucket(id) => key(2, &[&id.0.to_be_bytes()]),
        }
    }

    fn from_key(key: &[u8]) -> Option<Self> {
        let (rest, id) = key.split_last_chunk()?;
        let id = u64::from_be_bytes(*id);
        [Self::User(UserId(id)), Self::Group(UserId(id)), Self::Bucket(BucketId(id))]
            .get(usize::from(*rest.last()?))
            .copied()
    }
}

/// A day or a month in UTC.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Period {
    /// Its first day, counted from 1970-01-01.
    pub start: u32,
    pub is_month: bool,
}

impl Period {
    fn prefix(self) -> Vec<u8> {
        key(USAGE_HISTORY, &[&[u8::from(self.is_month)], &self.start.to_be_bytes()])
    }

    fn key(self, consumer: Consumer) -> Vec<u8> {
        [self.prefix(), consumer.to_bytes()].concat()
    }
}

/// The number of the day that contains this time.
pub fn day_of(time: Timestamp) -> u32 {
    u32::try_from(time.0 / 86_400_000).unwrap_or(u32::MAX)
}

/// Requests with the bytes of their bodies.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Traffic {
    pub requests: u64,
    pub uploaded: u64,
    pub downloaded: u64,
}

impl Traffic {
    #[must_use]
    pub const fn plus(self, other: Self) -> Self {
        Self {
            requests: self.requests.saturating_add(other.requests),
            uploaded: self.uploaded.saturating_add(other.uploaded),
            downloaded: self.downloaded.saturating_add(other.downloaded),
        }
    }
}

/// The usage of one consumer in one period.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeriodUsage {
    /// The name at that time; empty for the root user and for anonymous clients.
    pub name: String,
    /// The owner of a bucket at that time.
    pub owner: Option<UserId>,
    /// The last figure of a day, or the highest such figure of a month. It does not include the trash.
    pub stored: Amount,
    pub traffic: Traffic,
}

/// Adds traffic to today's record of a consumer, and brings its stored size up to date. Returns a bucket's owner.
fn update(
    consumer: Consumer,
    traffic: Traffic,
    stamps: &Stamps,
    rows: &Overlay<'_>,
) -> Found<Option<UserId>> {
    let key = Period { start: day_of(stamps.timestamp()), is_month: false }.key(consumer);
    let old: PeriodUsage = get(rows, &key)?.unwrap_or_default();
    let (name, owner, usage) = match consumer {
        Consumer::User(id) | Consumer::Group(id) => {
            (query::user(rows, id)?.map(|user| user.name), None, owner_usage(rows, id)?)
        }
        Consumer::Bucket(id) => {
            let usage = bucket_usage(rows, id)?.map(|counter| counter.usage).unwrap_or_default();
            (query::bucket_name(rows, id)?, query::bucket_by_id(rows, id)?.map(|bucket| bucket.owner), usage)
        }
    };
    let new = PeriodUsage {
        name: name.unwrap_or_else(|| old.name.clone()),
        owner: owner.or(old.owner),
        stored: usage.total(),
        traffic: old.traffic.plus(traffic),
    };
    let is_idle = new.stored == Amount::default() && new.traffic == Traffic::default() && old.name.is_empty();
    if new != old && !is_idle {
        rows.put(key, &new);
    }
    Ok(new.owner)
}

/// A group is charged for all traffic to its buckets, and a user for the requests that the user has made.
pub(crate) fn add_traffic(items: &[TrafficItem], stamps: &Stamps, rows: &Overlay<'_>) -> Decided {
    for TrafficItem { user, bucket, traffic } in items {
        update(Consumer::of_owner(rows, *user)?, *traffic, stamps, rows)?;
        let owner =
            bucket.map(|id| update(Consumer::Bucket(id), *traffic, stamps, rows)).transpose()?.flatten();
        if let Some(owner) = owner.filter(|owner| owner != user) {
            let owner = Consumer::of_owner(rows, owner)?;
            let charged = if matches!(owner, Consumer::Group(_)) { *traffic } else { Traffic::default() };
            update(owner, charged, stamps, rows)?;
        }
    }
    Ok(())
}

pub(crate) fn record_stored(buckets: &[BucketId], stamps: &Stamps, rows: &Overlay<'_>) -> Decided {
    for bucket in buckets {
        if let Some(owner) = update(Consumer::Bucket(*bucket), Traffic::default(), stamps, rows)? {
            update(Consumer::of_owner(rows, owner)?, Traffic::default(), stamps, rows)?;
        }
    }
    Ok(())
}

/// Moves some records of a day into those of the month that begins on the day `month`.
pub(crate) fn fold(day: u32, month: u32, rows: &Overlay<'_>) -> Decided<Completion> {
    let (day, month) = (Period { start: day, is_month: false }, Period { start: month, is_month: true });
    let found = scan(rows, all(&day.prefix()), FOLD_STEP)?;
    for (consumer, of_day) in &found {
        let PeriodUsage { stored, traffic, .. } = get(rows, &month.key(*consumer))?.unwrap_or_default();
        let stored = Amount {
            bytes: stored.bytes.max(of_day.stored.bytes),
            objects: stored.objects.max(of_day.stored.objects),
        };
        rows.put(
            month.key(*consumer),
            &PeriodUsage { stored, traffic: traffic.plus(of_day.traffic), ..of_day.clone() },
        );
        rows.delete(day.key(*consumer));
    }
    Ok(if found.len() < FOLD_STEP { Completion::Done } else { Completion::More })
}

/// The first period of a length that has records and does not begin before `from`.
fn next_period(view: &dyn View, from: Period) -> Found<Option<Period>> {
    let mut found = None;
    each(view, (from.prefix(), after(&[USAGE_HISTORY, u8::from(from.is_month)])), |key, _| {
        let start = key.get(2..).and_then(<[u8]>::first_chunk).ok_or(BAD_KEY)?;
        found = Some(Period { start: u32::from_be_bytes(*start), ..from });
        Ok(ControlFlow::Break(()))
    })?;
    Ok(found)
}

/// The oldest day that has not been folded into its month.
pub fn first_day(view: &dyn View) -> Found<Option<u32>> {
    Ok(next_period(view, Period { start: 0, is_month: false })?.map(|period| period.start))
}

/// The months, and then the days, that have records and begin within `days`.
pub fn periods(view: &dyn View, days: &RangeInclusive<u32>) -> Found<Vec<Period>> {
    let mut found = Vec::new();
    for is_month in [true, false] {
        let mut from = Some(*days.start());
        while let Some(start) = from
            && let Some(period) =
                next_period(view, Period { start, is_month })?.filter(|it| days.contains(&it.start))
        {
            found.push(period);
            from = period.start.checked_add(1);
        }
    }
    Ok(found)
}

pub fn usage_in(view: &dyn View, period: Period, consumer: Consumer) -> Found<Option<PeriodUsage>> {
    get(view, &period.key(consumer))
}

/// Up to `max` records of a period, for consumers of the kind of `first`, from that one on.
pub fn usages_in(
    view: &dyn View,
    period: Period,
    first: Consumer,
    max: usize,
) -> Found<Vec<(Consumer, PeriodUsage)>> {
    let from = period.key(first);
    let end = after(&from[..=period.prefix().len()]);
    scan(view, (from, end), max)
}

fn scan(view: &dyn View, range: (Vec<u8>, Vec<u8>), max: usize) -> Found<Vec<(Consumer, PeriodUsage)>> {
    let mut found = Vec::new();
    each(view, range, |key, value| {
        found.push((Consumer::from_key(key).ok_or(BAD_KEY)?, decode(value)?));
        Ok(if found.len() < max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    Ok(found)
}

//! Makes the usage reports, and the storage resource report for the grid.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use mucura_admin_api::calls::quotas::ConsumerKind;
use mucura_admin_api::calls::reports::{
    StorageEndpoint, StorageReport, StorageService, StorageShare, UsageLine, UsageReport,
};
use mucura_identity::areas::{self, KnownArea};
use mucura_identity::{AccountError, Accounts, quotas};
use mucura_metadata::usage::{
    Allowance, Consumer, Period, PeriodUsage, day_of, periods, usage_in, usages_in,
};
use mucura_people::{AccountService, ServiceError};
use mucura_s3_wire::time::{first_day_of_month, iso_day, parse_iso_day};
use mucura_types::{BucketId, UserId};

use super::owner_name;
use super::quotas::kind_of;

/// About how many lines one response has.
const PAGE: usize = 5000;
const DEFAULT_DAYS: u32 = 30;

/// Whom a report is about.
pub enum Subjects {
    All(ConsumerKind),
    Only(Vec<Consumer>),
}

fn days(
    accounts: &Accounts<'_>,
    from: Option<&str>,
    to: Option<&str>,
) -> Result<RangeInclusive<u32>, AccountError> {
    let parse = |text: &str| {
        parse_iso_day(text.trim())
            .ok_or_else(|| AccountError::Invalid(format!("{text:?} is not a day such as 2027-03-01").into()))
    };
    let to = to.map_or(Ok(day_of(accounts.now)), parse)?;
    match from.map_or(Ok(to.saturating_sub(DEFAULT_DAYS - 1)), parse)? {
        from if from <= to => Ok(from..=to),
        from => Err(AccountError::Invalid(
            format!("the first day {} is after the last day {}", iso_day(from), iso_day(to)).into(),
        )),
    }
}

/// A continuation token names a period, and the first id to report in it.
fn parse_place(text: &str) -> Option<(Period, u64)> {
    let [is_month, start, id] = Vec::from_iter(text.split(':'))[..] else { return None };
    Some((Period { start: start.parse().ok()?, is_month: is_month.parse().ok()? }, id.parse().ok()?))
}

/// One page of a report from the first to the last day.
pub fn usage(
    accounts: &Accounts<'_>,
    subjects: &Subjects,
    [from, to, place]: [Option<&str>; 3],
) -> Result<UsageReport, AccountError> {
    quotas::check_enabled(accounts)?;
    let days = days(accounts, from, to)?;
    let bad_place =
        || AccountError::Invalid("`place` must be the continuation token from the previous response".into());
    let place = place.map(|text| parse_place(text).ok_or_else(bad_place)).transpose()?;
    let order = |period: Period| (!period.is_month, period.start);
    let mut lines = Vec::new();
    for period in periods(accounts.view, &(first_day_of_month(*days.start())..=*days.end()))? {
        if !(period.is_month || days.contains(&period.start))
            || place.is_some_and(|(at, _)| order(period) < order(at))
        {
            continue;
        }
        let first = place.filter(|(at, _)| *at == period).map_or(0, |(_, id)| id);
        let (found, next) = if lines.len() < PAGE {
            of_period(accounts, subjects, period, first)?
        } else {
            (Vec::new(), Some(0))
        };
        for (consumer, usage) in found {
            lines.push(line(accounts, period, consumer, usage)?);
        }
        if let Some(id) = next {
            return Ok(UsageReport {
                lines,
                place: Some(format!("{}:{}:{id}", period.is_month, period.start)),
            });
        }
    }
    Ok(UsageReport { lines, place: None })
}

type Records = Vec<(Consumer, PeriodUsage)>;

/// The records of a period from the id `first` on, and the id with which to go on if there are more.
fn of_period(
    accounts: &Accounts<'_>,
    subjects: &Subjects,
    period: Period,
    first: u64,
) -> Result<(Records, Option<u64>), AccountError> {
    let first = match subjects {
        Subjects::Only(consumers) => {
            let read = |consumer: &Consumer| {
                usage_in(accounts.view, period, *consumer).map(|found| Some(*consumer).zip(found))
            };
            return Ok((
                consumers
                    .iter()
                    .filter_map(|consumer| read(consumer).transpose())
                    .collect::<Result<_, _>>()?,
                None,
            ));
        }
        Subjects::All(ConsumerKind::User) => Consumer::User(UserId(first)),
        Subjects::All(ConsumerKind::Group) => Consumer::Group(UserId(first)),
        Subjects::All(ConsumerKind::Bucket) => Consumer::Bucket(BucketId(first)),
        Subjects::All(ConsumerKind::Guest) => {
            return Err(AccountError::Invalid("guests are reported as users and groups".into()));
        }
    };
    let mut found = usages_in(accounts.view, period, first, PAGE + 1)?;
    let next = (found.len() > PAGE).then(|| found.pop()).flatten().map(|(consumer, _)| match consumer {
        Consumer::User(UserId(id)) | Consumer::Group(UserId(id)) | Consumer::Bucket(BucketId(id)) => id,
    });
    Ok((found, next))
}

fn line(
    accounts: &Accounts<'_>,
    period: Period,
    consumer: Consumer,
    usage: PeriodUsage,
) -> Result<UsageLine, AccountError> {
    let name = match consumer {
        _ if !usage.name.is_empty() => usage.name,
        Consumer::User(id) | Consumer::Group(id) => owner_name(accounts, id)?,
        Consumer::Bucket(id) => format!("(deleted bucket {})", id.0),
    };
    Ok(UsageLine {
        period: iso_day(period.start).chars().take(if period.is_month { 7 } else { 10 }).collect(),
        kind: kind_of(consumer),
        name,
        owner: usage.owner.map(|id| owner_name(accounts, id)).transpose()?,
        stored_bytes: usage.stored.bytes,
        stored_objects: usage.stored.objects,
        uploaded_bytes: usage.traffic.uploaded,
        downloaded_bytes: usage.traffic.downloaded,
        requests: usage.traffic.requests,
    })
}

/// The space of each VO, as WLCG's accounting reads it.
pub async fn storage(service: &AccountService, s3_url: &str) -> Result<StorageReport, ServiceError> {
    let (free, now_s) = (service.store().free_bytes().await?, service.now().0 / 1000);
    let storageshares = service.read(move |accounts| areas(accounts, free, now_s)).await?;
    let endpoint = |(protocol, url): (&str, &str)| StorageEndpoint {
        name: protocol.to_owned(),
        endpointurl: format!("{}/", url.trim_end_matches('/')),
        interfacetype: protocol.to_owned(),
        assignedshares: vec!["all".to_owned()],
    };
    let urls =
        service.config().grid.url.as_deref().map(|url| ("davs", url)).into_iter().chain([("s3", s3_url)]);
    let storageservice = StorageService {
        name: service.config().site_name.clone(),
        implementation: "Mucura".to_owned(),
        implementationversion: env!("CARGO_PKG_VERSION").to_owned(),
        qualitylevel: "production".to_owned(),
        latestupdate: now_s,
        storageendpoints: urls.map(endpoint).collect(),
        storageshares,
    };
    Ok(StorageReport { storageservice })
}

fn areas(accounts: &Accounts<'_>, free: u64, timestamp: u64) -> Result<Vec<StorageShare>, AccountError> {
    quotas::check_enabled(accounts)?;
    let (view, site, mut shares) = (accounts.view, accounts.site, BTreeMap::new());
    for known in areas::all(accounts)? {
        let Some(path) = known.path(accounts)? else { continue };
        let KnownArea { name, owner, area } = known;
        let (usedsize, left) = Allowance::space(view, site, area.bucket, owner)?;
        let share = StorageShare {
            timestamp,
            totalsize: usedsize.saturating_add(left.map_or(free, |left| left.min(free))),
            usedsize,
            numberoffiles: Allowance::of_bucket(view, site, area.bucket)?.usage.current.objects,
            path: Vec::new(),
            vos: vec![area.vo.clone()],
            assignedendpoints: vec!["all".to_owned()],
            name,
        };
        // The areas of a VO in one bucket share its space, which must be counted once.
        shares.entry((area.vo, area.bucket)).or_insert(share).path.push(format!("/{path}"));
    }
    // DIRAC takes the first of the shares whose paths have the most characters in common with its own.
    let mut found: Vec<StorageShare> = shares.into_values().collect();
    found.sort_by(|one, other| one.path.cmp(&other.path));
    Ok(found)
}

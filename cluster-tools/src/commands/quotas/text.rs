//! Tables of usage and limits.

use mucura_admin_api::calls::quotas::{
    Amount, ConsumerKind, DefaultLimits, Limits, QuotaStatus, Quotas, Recount, Usage,
};
use mucura_types::units::SizeUnits;

use crate::table::{Table, or_dash};
use crate::units::{bar, counted};

/// A size in the units in which the quota was given.
fn size(status: &QuotaStatus, bytes: u64) -> String {
    status.limits.bytes.map_or(SizeUnits::Binary, SizeUnits::of).format(bytes)
}

fn limit_size(limit: u64) -> String {
    SizeUnits::of(limit).format(limit)
}

fn traffic(limits: &Limits) -> [String; 2] {
    let bandwidth = limits.bytes_per_s.map(|rate| format!("{}/s", limit_size(rate)));
    [or_dash(limits.requests_per_s.map(|rate| format!("{rate}/s"))), or_dash(bandwidth)]
}

fn of(used: impl ToString, limit: Option<impl ToString>) -> String {
    limit.map_or_else(|| used.to_string(), |limit| format!("{} of {}", used.to_string(), limit.to_string()))
}

fn used(status: &QuotaStatus, units: &QuotaStatus) -> [String; 2] {
    let (total, limits) = (&status.usage.total, &status.limits);
    [of(size(units, total.bytes), limits.bytes.map(limit_size)), of(total.objects, limits.objects)]
}

/// One line for each quota that is nearly used up, and one if the figures are not exact yet.
pub(crate) fn warnings(all: &[QuotaStatus]) -> String {
    let warn = |status: &QuotaStatus| {
        let percent = status.percent.filter(|_| status.nearly_full)?;
        let effect =
            if percent >= 100 { "Uploads fail until data is deleted." } else { "Uploads fail at 100 %." };
        Some(format!(
            "Warning: the {} {} uses {percent} % of its quota. {effect}\n",
            status.kind, status.name
        ))
    };
    let counting = "The data from before the upgrade is still being counted, so some figures are too low.\n";
    all.iter()
        .filter_map(warn)
        .chain(all.iter().any(|status| !status.counted).then(|| counting.to_owned()))
        .collect()
}

/// A bucket without a quota of its own is shown in the units of its owner's, if `owners` has that.
pub(crate) fn bucket_table<'a>(
    buckets: impl Iterator<Item = &'a QuotaStatus>,
    owners: &[&QuotaStatus],
) -> String {
    let mut table =
        Table::new(&["BUCKET", "OWNER", "SIZE", "OBJECTS", "OLD VERSIONS", "UPLOADS", "TRASH", "TRASH DAYS"]);
    for bucket in buckets {
        let owner = owners
            .iter()
            .find(|owner| bucket.limits.bytes.is_none() && bucket.owner.as_ref() == Some(&owner.name));
        let units = owner.copied().unwrap_or(bucket);
        let parts = [&bucket.usage.old, &bucket.usage.uploads, &bucket.usage.trash]
            .map(|part| size(units, part.bytes));
        let days = or_dash(bucket.trash_days.filter(|days| *days > 0));
        table.row(
            [bucket.name.clone(), or_dash(bucket.owner.as_ref())]
                .into_iter()
                .chain(used(bucket, units))
                .chain(parts)
                .chain([days]),
        );
    }
    table.to_string()
}

fn defaults(all: &[DefaultLimits]) -> String {
    let mut table = Table::new(&["DEFAULT FOR", "SIZE", "OBJECTS", "BUCKETS", "REQUESTS", "BANDWIDTH"]);
    for DefaultLimits { kind, limits } in all {
        let stored =
            [or_dash(limits.bytes.map(limit_size)), or_dash(limits.objects), or_dash(limits.buckets)];
        table.row([format!("{kind}s")].into_iter().chain(stored).chain(traffic(limits)));
    }
    table.to_string()
}

pub(super) fn overview(all: &Quotas) -> String {
    let mut table =
        Table::new(&["KIND", "NAME", "SIZE", "OBJECTS", "BUCKETS", "TRASH", "REQUESTS", "BANDWIDTH", "FULL"]);
    for status in &all.quotas {
        let buckets = or_dash(status.buckets.map(|count| of(count, status.limits.buckets)));
        let cells = [status.kind.to_string(), status.name.clone()].into_iter().chain(used(status, status));
        let full = or_dash(status.percent.map(|percent| bar(percent, 100)));
        table.row(
            cells
                .chain([buckets, size(status, status.usage.trash.bytes)])
                .chain(traffic(&status.limits))
                .chain([full]),
        );
    }
    let counting = all
        .quotas
        .iter()
        .find(|status| !status.counted)
        .map(|status| QuotaStatus { nearly_full: false, ..status.clone() });
    format!("{table}\n{}{}", defaults(&all.defaults), warnings(counting.as_slice()))
}

fn block(status: &QuotaStatus) -> String {
    let ([bytes, objects], [requests, bandwidth], usage) =
        (used(status, status), traffic(&status.limits), &status.usage);
    let part = |Amount { bytes, objects }: &Amount, noun| {
        format!("{} in {}", size(status, *bytes), counted(objects, noun))
    };
    let mut lines = vec![(status.kind.as_str(), status.name.clone())];
    lines.extend(status.percent.map(|percent| ("quota used", bar(percent, 100))));
    lines.extend([
        ("size", bytes),
        ("  current", part(&usage.current, "object")),
        ("  old", part(&usage.old, "version")),
        ("  unfinished", part(&usage.uploads, "upload")),
        ("objects", objects),
        ("trash", part(&usage.trash, "version")),
    ]);
    lines.extend(
        status.trash_days.filter(|days| *days > 0).map(|days| ("trash period", counted(days, "day"))),
    );
    lines.extend(status.buckets.map(|count| ("buckets", of(count, status.limits.buckets))));
    lines.extend(status.limits.requests_per_s.map(|_| ("requests", format!("at most {requests}"))));
    lines.extend(status.limits.bytes_per_s.map(|_| ("bandwidth", format!("at most {bandwidth}"))));
    lines.iter().map(|(label, value)| format!("{label:<14}{value}\n")).collect()
}

/// A single bucket, or owners with a table of their buckets, or else the defaults.
pub(crate) fn details(all: &Quotas) -> String {
    let (buckets, owners): (Vec<_>, Vec<_>) =
        all.quotas.iter().partition(|status| status.kind == ConsumerKind::Bucket);
    let mut parts = Vec::from_iter(owners.iter().copied().map(block));
    match (owners.is_empty(), &buckets[..]) {
        (true, []) => parts.push(defaults(&all.defaults)),
        (true, [bucket]) => parts.push(block(bucket)),
        (false, []) => {}
        _ => parts.push(bucket_table(buckets.into_iter(), &owners)),
    }
    parts.extend(Some(warnings(&all.quotas)).filter(|warnings| !warnings.is_empty()));
    parts.join("\n")
}

pub(super) fn recount(Recount { counter, recount }: &Recount) -> String {
    let mut table = Table::new(&["", "CURRENT", "OLD VERSIONS", "UPLOADS", "TRASH"]);
    for (name, usage) in [("counter", counter.as_ref()), ("recount", Some(recount))] {
        let Some(Usage { current, old, uploads, trash, .. }) = usage else { continue };
        let cells =
            [current, old, uploads, trash].map(|part| format!("{} B in {}", part.bytes, part.objects));
        table.row([name.to_owned()].into_iter().chain(cells));
    }
    let verdict = match counter {
        None => "The bucket has not been counted yet.",
        Some(counter) if counter == recount => "The counter equals the recount.",
        Some(_) => "The counter differs from the recount. This is a bug; please report it.",
    };
    format!("{table}{verdict}\n")
}

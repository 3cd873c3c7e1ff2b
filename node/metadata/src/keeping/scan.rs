//! Goes through the versions whose marks have changed, and notes or forgets that their data is to be fetched.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use bytes::Bytes;
use mucura_types::{BucketId, HybridTime, Order, SiteId};
use serde::{Deserialize, Serialize};

use super::marks::PREFIX_BYTES_MAX;
use super::{absent, keeping, keys};
use crate::decide::{Decided, missing};
use crate::keys::{KEEPING_SCAN, all};
use crate::overlay::Overlay;
use crate::query::{self, Found, get, records};
use crate::record::{Body, VersionPlace};
use crate::reply_type::Completion;
use crate::site_clock::Stamps;
use crate::sync::conflicts;
use crate::view::View;

/// How many versions one command looks at.
const PAGE: usize = 1000;
const NEWEST: Order = Order { time: HybridTime(u64::MAX), site: SiteId(u16::MAX), sequence: u64::MAX };

/// The prefixes that are yet to be looked at.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Scan {
    prefixes: BTreeSet<Bytes>,
    /// Where the first prefix goes on.
    next: Option<VersionPlace>,
}

/// Whether this site may still lack data of a bucket without having noted that.
pub fn is_scanning(view: &dyn View, bucket: BucketId) -> Found<bool> {
    Ok(view.get(&keys::scan(bucket))?.is_some())
}

/// Up to `max` buckets after `last` for which [`is_scanning`] holds.
pub fn scanned_buckets(view: &dyn View, last: Option<BucketId>, max: usize) -> Found<Vec<BucketId>> {
    let (first, end) = all(&[KEEPING_SCAN]);
    let start = last.map_or(first, |last| crate::keys::after(&keys::scan(last)));
    let found: Vec<(_, Scan)> = records(view, (start, end), max, |row| query::bucket_of_row(row).ok())?;
    Ok(found.into_iter().map(|(bucket, _)| bucket).collect())
}

pub(super) fn add(bucket: BucketId, mut prefixes: BTreeSet<Bytes>, rows: &Overlay<'_>) -> Found<()> {
    if prefixes.is_empty() || absent(rows, bucket)?.total().objects == 0 {
        return Ok(());
    }
    prefixes.extend(get::<Scan>(rows, &keys::scan(bucket))?.unwrap_or_default().prefixes);
    let is_long = prefixes.iter().map(|prefix| prefix.len() + 2).sum::<usize>() > PREFIX_BYTES_MAX;
    if is_long || prefixes.contains(&Bytes::new()) {
        prefixes = [Bytes::new()].into();
    }
    rows.put(keys::scan(bucket), &Scan { prefixes, next: None });
    Ok(())
}

/// Visits up to a page of the versions with this prefix, and returns those without data and where to go on.
pub(super) fn page_without_data(
    view: &dyn View,
    bucket: BucketId,
    prefix: &Bytes,
    start: Option<VersionPlace>,
) -> Found<(Vec<(VersionPlace, u64)>, Option<VersionPlace>)> {
    let start =
        start.or_else(|| (!prefix.is_empty()).then(|| VersionPlace { key: prefix.clone(), order: NEWEST }));
    let (mut found, mut next, mut count) = (Vec::new(), None, 0);
    query::visit_between(view, bucket, start.as_ref(), None, |place, version| {
        if !place.key.starts_with(prefix) {
            return ControlFlow::Break(());
        }
        if count == PAGE {
            next = Some(place);
            return ControlFlow::Break(());
        }
        count += 1;
        found.extend((version.body == Body::Elsewhere).then_some((place, version.summary.size)));
        ControlFlow::Continue(())
    })?;
    Ok((found, next))
}

pub(crate) fn scan_next(id: BucketId, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided<Completion> {
    let mut scan: Scan = get(rows, &keys::scan(id))?.unwrap_or_default();
    // Without another site nothing can be fetched, and the scan begins again when the bucket gets one. In a detached copy, the
    // versions are noted so that they are removed.
    let bucket = query::bucket_by_id(rows, id)?
        .filter(|it| it.is_detached() || it.replication.as_ref().is_some_and(|it| it.has_peers()));
    let (Some(bucket), Some(keeping), Some(prefix)) = (bucket, keeping(rows, id)?, scan.prefixes.first())
    else {
        rows.delete(keys::scan(id));
        return Ok(Completion::Done);
    };
    let (versions, next) = page_without_data(rows, id, prefix, scan.next.take())?;
    for (VersionPlace { key, order }, size) in versions {
        let is_wanted = bucket.is_detached()
            || keeping.wants(stamps.site(), &key, order)
            || conflicts::is_queued(id, order, rows)?;
        let known = query::missing_body(rows, id, order)?;
        // A site that has joined since may have the data of a version that was given up.
        let is_current = known.as_ref().is_some_and(|known| is_wanted && !known.is_given_up);
        if !is_current {
            missing::forget(id, order, stamps, rows)?;
        }
        if is_wanted && !is_current {
            missing::note(id, &key, (order, size), stamps, rows)?;
        }
    }
    scan.next = next;
    if scan.next.is_none() {
        scan.prefixes.pop_first();
    }
    if scan.prefixes.is_empty() {
        rows.delete(keys::scan(id));
        return Ok(Completion::Done);
    }
    rows.put(keys::scan(id), &scan);
    Ok(Completion::More)
}

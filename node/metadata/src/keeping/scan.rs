//! Goes through the versions whose marks have changed, and notes whether their data is to be fetched, or is spare.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use bytes::Bytes;
use mucura_types::{BucketId, HybridTime, Order, SiteId};
use serde::{Deserialize, Serialize};

use super::marks::PREFIX_BYTES_MAX;
use super::{absent, keeping, keys, other_keeper};
use crate::cache::{self, SpareSums, spare_sums};
use crate::decide::{Decided, missing};
use crate::keys::{KEEPING_SCAN, all};
use crate::overlay::Overlay;
use crate::query::{self, Found, get, records};
use crate::record::{Body, VersionPlace};
use crate::rename::BodyOwner;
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

/// A version with its size and its body.
type PlacedBody = (VersionPlace, u64, Body);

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

/// Has the site `own` look at the versions of a key again, if it is meant to keep them.
pub(crate) fn scan_key(bucket: BucketId, key: &Bytes, own: SiteId, rows: &Overlay<'_>) -> Found<()> {
    if keeping(rows, bucket)?.is_some_and(|it| it.is_kept_at(own, key)) {
        schedule(bucket, [key.clone()].into(), rows)?;
    }
    Ok(())
}

pub(super) fn add(bucket: BucketId, prefixes: BTreeSet<Bytes>, own: SiteId, rows: &Overlay<'_>) -> Found<()> {
    let is_in_order = absent(rows, bucket)?.total().objects == 0
        && spare_sums(rows, bucket)? == SpareSums::default()
        && keeping(rows, bucket)?.is_none_or(|it| it.keeper == own || it.is_whole());
    if is_in_order || query::versions_from(rows, bucket, None, 1)?.is_empty() {
        return Ok(());
    }
    schedule(bucket, prefixes, rows)
}

fn schedule(bucket: BucketId, mut prefixes: BTreeSet<Bytes>, rows: &Overlay<'_>) -> Found<()> {
    if prefixes.is_empty() {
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

/// Visits up to a page of the versions with this prefix, and returns those whose data is not inline and where to go on.
pub(super) fn page_of_bodies(
    view: &dyn View,
    bucket: BucketId,
    prefix: &Bytes,
    start: Option<VersionPlace>,
) -> Found<(Vec<PlacedBody>, Option<VersionPlace>)> {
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
        if !matches!(version.body, Body::Inline(_)) {
            found.push((place, version.summary.size, version.body.clone()));
        }
        ControlFlow::Continue(())
    })?;
    Ok((found, next))
}

pub(crate) fn scan_next(id: BucketId, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided<Completion> {
    let mut scan: Scan = get(rows, &keys::scan(id))?.unwrap_or_default();
    let bucket = query::bucket_by_id(rows, id)?;
    let (Some(bucket), Some(keeping), Some(prefix)) = (bucket, keeping(rows, id)?, scan.prefixes.first())
    else {
        rows.delete(keys::scan(id));
        return Ok(Completion::Done);
    };
    let (versions, next) = page_of_bodies(rows, id, prefix, scan.next.take())?;
    let is_guest = other_keeper(rows, stamps.site(), &bucket)?.is_some();
    // Without another site nothing can be fetched, and the scan begins again when the bucket gets one. In a detached copy, the
    // versions are noted so that they are removed.
    let notes_missing = bucket.is_detached() || bucket.replication.as_ref().is_some_and(|it| it.has_peers());
    for (place, size, body) in versions {
        if let Some(body) = body.write() {
            let spare_at =
                (is_guest && !keeping.is_marked(&place.key)).then_some((BodyOwner::Version(place), size));
            cache::reconcile((id, body), spare_at, stamps.timestamp(), rows)?;
            continue;
        }
        if !notes_missing {
            continue;
        }
        let VersionPlace { key, order } = place;
        let is_wanted = bucket.is_detached()
            || keeping.is_kept_at(stamps.site(), &key)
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

//! What the sites of a bucket with a keeper report about the data that they have.
//!
//! A site's acknowledgement also covers the versions that are far there, so it proves nothing about such a bucket. A report
//! names the marks for which it is complete, and is stored together with them.

use std::collections::{BTreeMap, BTreeSet};

use mucura_types::{BucketId, SiteId};
use serde::{Deserialize, Serialize};

use super::marks::Keeping;
use super::{guest_room, is_scanning, keeping, keys};
use crate::decide::Decided;
use crate::keys::{KEEPING, all};
use crate::overlay::Overlay;
use crate::query::{self, Found, get, records};
use crate::record::Scope;
use crate::replicas::{Gaps, check_gaps, is_wanted, own_gaps};
use crate::view::View;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptReport {
    /// The digest of the keeper and the marks. The gaps say nothing about versions that the site does not keep under these.
    digest: [u8; 16],
    pub gaps: Gaps,
    /// Whether marked files wait because the owner's quota as a guest is used up.
    is_quota_full: bool,
}

pub type KeptReports = BTreeMap<BucketId, KeptReport>;

/// A peer's last report, without its gaps.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Confirmed {
    pub(crate) keeping: Keeping,
    pub(crate) is_quota_full: bool,
}

pub(crate) fn confirmed(view: &dyn View, bucket: BucketId, peer: SiteId) -> Found<Option<(Confirmed, Gaps)>> {
    Ok(get(view, &keys::confirmed(bucket, peer))?.zip(get(view, &keys::gaps(bucket, peer))?))
}

/// Whether marked files wait at a site of the bucket, which may be this one, for the owner's quota as a guest.
pub fn quota_is_full_at(view: &dyn View, own: SiteId, bucket: BucketId, site: SiteId) -> Found<bool> {
    if site != own {
        return Ok(get::<Confirmed>(view, &keys::confirmed(bucket, site))?.is_some_and(|it| it.is_quota_full));
    }
    let Some(missing) = query::missing_bytes(view, bucket)? else { return Ok(false) };
    Ok(guest_room(view, own, bucket)?
        .is_some_and(|room| missing.bytes > room.bytes || missing.versions > room.objects))
}

/// `None` while this site does not know all that it lacks.
pub(crate) fn own_report(view: &dyn View, bucket: BucketId, keeping: &Keeping) -> Found<Option<KeptReport>> {
    if is_scanning(view, bucket)? || query::is_searching(view)? {
        return Ok(None);
    }
    let own = query::site(view)?.map_or(SiteId(0), |own| own.site);
    let is_quota_full = quota_is_full_at(view, own, bucket, own)?;
    let mut gaps = own_gaps(view, bucket)?;
    // A site that fetches its own upload again has usually dropped it, and not lost it.
    for dot in gaps.damaged.clone().into_iter().filter(|dot| dot.site == own) {
        if view.get(&crate::keys::missing_body(bucket, dot))?.is_some() {
            gaps.damaged.remove(&dot);
            gaps.missing.insert(dot);
        }
    }
    Ok(Some(KeptReport { digest: keeping.digest(), gaps, is_quota_full }))
}

/// The buckets for which the site `own` needs a new report of a peer.
pub fn outdated_reports(view: &dyn View, own: SiteId, peer: SiteId) -> Found<BTreeSet<BucketId>> {
    let mut found = BTreeSet::new();
    let states: Vec<(_, Keeping)> =
        records(view, all(&[KEEPING]), usize::MAX, |row| query::bucket_of_row(row).ok())?;
    for (bucket, keeping) in states {
        let is_outdated = match confirmed(view, bucket, peer)? {
            None => is_wanted(view, peer, bucket)?,
            Some((confirmed, gaps)) => {
                let (scope, known) = (Scope::Bucket(bucket), &gaps.context);
                let applied = query::acknowledged(view, scope, peer)?.context;
                confirmed.keeping != keeping
                    || gaps != Gaps { context: known.clone(), ..Gaps::default() }
                    || applied.iter().any(|(site, last)| site != peer && last > known.last(site))
                    || query::count_changes(view, scope, known.last(own), 1)? > 0
            }
        };
        found.extend(is_outdated.then_some(bucket));
    }
    Ok(found)
}

/// Those of a peer's reports that fit this site's marks, and say something new.
pub fn new_reports(view: &dyn View, peer: SiteId, reports: KeptReports) -> Found<KeptReports> {
    let mut found = KeptReports::new();
    for (bucket, report) in reports {
        if let Some(new) = accepted(view, peer, bucket, &report)?
            && confirmed(view, bucket, peer)?.is_none_or(|(old, gaps)| old != new || gaps != report.gaps)
        {
            found.insert(bucket, report);
        }
    }
    Ok(found)
}

fn accepted(
    view: &dyn View,
    peer: SiteId,
    bucket: BucketId,
    report: &KeptReport,
) -> Found<Option<Confirmed>> {
    let keeping = keeping(view, bucket)?.filter(|keeping| keeping.digest() == report.digest);
    let is_wanted = is_wanted(view, peer, bucket)?;
    Ok(keeping
        .filter(|_| is_wanted)
        .map(|keeping| Confirmed { keeping, is_quota_full: report.is_quota_full }))
}

pub(crate) fn note_reports(peer: SiteId, reports: &KeptReports, rows: &Overlay<'_>) -> Decided {
    for (&bucket, report) in reports {
        check_gaps(&report.gaps)?;
        if let Some(confirmed) = accepted(rows, peer, bucket, report)? {
            rows.put(keys::confirmed(bucket, peer), &confirmed);
            rows.put(keys::gaps(bucket, peer), &report.gaps);
        }
    }
    Ok(())
}

pub(crate) fn forget_peer(bucket: BucketId, peer: SiteId, rows: &Overlay<'_>) {
    rows.delete(keys::confirmed(bucket, peer));
    rows.delete(keys::gaps(bucket, peer));
}

/// Whether the keeper has the data of all versions that it knows. If it is another site, this is by its last report.
pub fn is_complete_at_keeper(view: &dyn View, own: SiteId, bucket: BucketId) -> Found<bool> {
    let Some(Keeping { keeper, epoch, .. }) = keeping(view, bucket)? else { return Ok(true) };
    if keeper == own {
        return Ok(!is_scanning(view, bucket)? && query::missing_bytes(view, bucket)?.is_none());
    }
    Ok(confirmed(view, bucket, keeper)?.is_some_and(|(confirmed, gaps)| {
        (confirmed.keeping.keeper, confirmed.keeping.epoch) == (keeper, epoch) && gaps.missing.is_empty()
    }))
}

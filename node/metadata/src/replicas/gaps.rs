//! Lists the data that a site lacks in its replicas, and stores what its peers report about theirs.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Bound, ControlFlow};

use mucura_types::{BucketId, SiteId};
use serde::{Deserialize, Serialize};

use super::damage::{self, damage_prefix};
use super::{FORMAT_VERSION, summary};
use crate::command::NoteGaps;
use crate::decide::Decided;
use crate::execute::ExecuteError;
use crate::keeping::{self, KeptReports};
use crate::keys::{self, DAMAGED_BODY, PEER_GAPS, after, all, key};
use crate::merge::{Context, Dot};
use crate::overlay::Overlay;
use crate::query::{self, Found, each, get, records};
use crate::record::Scope;
use crate::reply::{MalformedCommand, Rejection};
use crate::view::View;

/// The most missing versions, and the most damaged ones, that a site reports for one bucket.
const LISTED_MAX: usize = 1000;
/// Keeps a record under 32 KiB.
const RECORD_DOTS_MAX: usize = 2 * LISTED_MAX + 100;
/// A page ends after the bucket with which it reaches this many versions.
const PAGE_VERSIONS: usize = 10_000;
/// The most buckets in one page or command.
const PAGE_BUCKETS: usize = 1000;

/// The versions of one bucket whose data a site does not have.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gaps {
    /// The site has all versions of these changes with their data, apart from those that are listed.
    pub context: Context,
    pub missing: BTreeSet<Dot>,
    pub damaged: BTreeSet<Dot>,
    pub has_more_damage: bool,
}

/// The gaps of a range of buckets.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GapPage {
    pub gaps: BTreeMap<BucketId, Gaps>,
    /// The last bucket of the range; `None` if no page follows.
    pub last: Option<BucketId>,
}

/// The records to write, or with `None` to remove.
pub type GapChanges = BTreeMap<BucketId, Option<Gaps>>;

fn peer_prefix(peer: SiteId) -> Vec<u8> {
    key(PEER_GAPS, &[&peer.0.to_be_bytes()])
}

fn gaps_key(peer: SiteId, bucket: BucketId) -> Vec<u8> {
    key(PEER_GAPS, &[&peer.0.to_be_bytes(), &bucket.0.to_be_bytes()])
}

fn number_at(row: &[u8], start: usize) -> Option<u64> {
    Some(u64::from_be_bytes(row.get(start..start + 8)?.try_into().ok()?))
}

pub(super) fn reported(view: &dyn View, peer: SiteId, bucket: BucketId) -> Found<Gaps> {
    Ok(get(view, &gaps_key(peer, bucket))?.unwrap_or_default())
}

pub(super) fn exist(view: &dyn View, peer: SiteId, bucket: BucketId) -> Found<bool> {
    Ok(view.get(&gaps_key(peer, bucket))?.is_some())
}

/// The buckets in which a peer's last gaps say more than its acknowledgement. The site `own` asks for them even if they have
/// no gaps any more, or their versions would be pending again until the next acknowledgement.
pub fn buckets_ahead(view: &dyn View, own: SiteId, peer: SiteId) -> Found<BTreeSet<BucketId>> {
    let mut found = BTreeSet::new();
    for (bucket, gaps) in stored(view, all(&peer_prefix(peer)))? {
        if query::acknowledged(view, Scope::Bucket(bucket), peer)?.whole < gaps.context.last(own) {
            found.insert(bucket);
        }
    }
    Ok(found)
}

fn stored(view: &dyn View, range: (Vec<u8>, Vec<u8>)) -> Found<BTreeMap<BucketId, Gaps>> {
    Ok(records(view, range, usize::MAX, |row| number_at(row, 3).map(BucketId))?.into_iter().collect())
}

/// The next page of this site's gaps in the buckets that it shares with `peer`. Those in `asked` are included in any case.
/// A bucket that has a keeper gets a report instead.
pub fn gaps_for(
    view: &dyn View,
    peer: SiteId,
    mut last: Option<BucketId>,
    asked: &BTreeSet<BucketId>,
) -> Found<(GapPage, KeptReports)> {
    let (mut gaps, mut reports, mut versions) = (BTreeMap::new(), KeptReports::new(), 0);
    for _ in 0..PAGE_BUCKETS {
        let next_asked =
            asked.range((last.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded)).next();
        last = next_with_gaps(view, last)?.into_iter().chain(next_asked.copied()).min();
        let Some(bucket) = last else { break };
        if !query::is_shared(view, bucket, peer)? {
            continue;
        }
        if let Some(keeping) = keeping::keeping(view, bucket)? {
            let report = keeping::own_report(view, bucket, &keeping)?;
            versions += report.as_ref().map_or(0, |it| it.gaps.missing.len() + it.gaps.damaged.len());
            reports.extend(report.map(|report| (bucket, report)));
        } else {
            let found = own_gaps(view, bucket)?;
            versions += found.missing.len() + found.damaged.len();
            gaps.insert(bucket, found);
        }
        if versions >= PAGE_VERSIONS {
            break;
        }
    }
    Ok((GapPage { gaps, last }, reports))
}

fn next_with_gaps(view: &dyn View, last: Option<BucketId>) -> Found<Option<BucketId>> {
    let mut found = Vec::new();
    for table in [keys::ALL_MISSING_BODIES, &[DAMAGED_BODY]] {
        let (first, end) = all(table);
        let start = last.map_or(first, |last| after(&[table, &last.0.to_be_bytes()].concat()));
        each(view, (start, end), |row, _| {
            found.extend(number_at(row, 1).map(BucketId));
            Ok(ControlFlow::Break(()))
        })?;
    }
    Ok(found.into_iter().min())
}

pub(crate) fn own_gaps(view: &dyn View, bucket: BucketId) -> Found<Gaps> {
    let (mut gaps, taken) = (Gaps::default(), query::scope(view, Scope::Bucket(bucket))?.context);
    let own = query::site(view)?.map_or(SiteId(0), |own| own.site);
    let others = Vec::from_iter(taken.iter().filter(|(site, _)| *site != own));
    let share = LISTED_MAX / others.len().max(1);
    for (site, through) in others {
        let (listed, unlisted) = missing_of(view, bucket, Dot { site, sequence: through }, share)?;
        gaps.context.raise(site, unlisted.map_or(through, |dot| dot.sequence.saturating_sub(1)));
        gaps.missing.extend(listed);
    }
    // A rebuilt site may have lost the data of its own versions.
    let (lost, unlisted) = missing_of(view, bucket, Dot { site: own, sequence: u64::MAX }, LISTED_MAX)?;
    let damaged = damage::list(view, all(&damage_prefix(bucket)), LISTED_MAX + 1)?;
    gaps.has_more_damage = unlisted.is_some() || lost.len() + damaged.len() > LISTED_MAX;
    gaps.damaged = damaged.iter().map(|body| body.body_of).chain(lost).take(LISTED_MAX).collect();
    Ok(gaps)
}

/// The first `max` versions without data that one site has made up to the change `last`, and the next one.
fn missing_of(view: &dyn View, bucket: BucketId, last: Dot, max: usize) -> Found<(Vec<Dot>, Option<Dot>)> {
    let range =
        (keys::missing_body(bucket, Dot { sequence: 0, ..last }), after(&keys::missing_body(bucket, last)));
    let mut found = Vec::new();
    each(view, range, |row, _| {
        let sequence = number_at(row, 11).ok_or(ExecuteError::Key { what: "missing body" })?;
        found.push(Dot { sequence, ..last });
        Ok(if found.len() <= max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    let next = if found.len() > max { found.pop() } else { None };
    Ok((found, next))
}

/// What a peer's page, which follows the bucket `start`, changes in the records of the site `own`. `complete` has the
/// last change of which the peer had acknowledged all data of a bucket before it was asked for the page.
pub fn gap_changes(
    view: &dyn View,
    (own, peer): (SiteId, SiteId),
    (start, page): (Option<BucketId>, GapPage),
    complete: &BTreeMap<BucketId, u64>,
) -> Found<GapChanges> {
    let (first, end) = all(&peer_prefix(peer));
    let behind = |bucket| after(&gaps_key(peer, bucket));
    let range = (start.map_or(first, behind), page.last.map_or(end, behind));
    let stored = stored(view, range)?;
    let mut wanted: GapChanges = stored.keys().map(|bucket| (*bucket, None)).collect();
    for (bucket, mut gaps) in page.gaps {
        let through = complete.get(&bucket).copied().unwrap_or(0);
        let is_lost = |dot: &Dot| dot.site == own && dot.sequence <= through;
        gaps.damaged.extend(gaps.missing.extract_if(.., is_lost));
        wanted.insert(bucket, is_wanted(view, peer, bucket)?.then_some(gaps));
    }
    Ok(wanted
        .into_iter()
        .filter(|(bucket, gaps)| stored.get(bucket) != gaps.as_ref())
        .take(PAGE_BUCKETS)
        .collect())
}

pub(crate) fn is_wanted(view: &dyn View, peer: SiteId, bucket: BucketId) -> Found<bool> {
    Ok(query::is_shared(view, bucket, peer)? && query::is_accepted_by(view, peer, bucket)?)
}

pub(crate) fn check_gaps(gaps: &Gaps) -> Result<(), Rejection> {
    let dots = gaps.missing.len() + gaps.damaged.len() + gaps.context.iter().count();
    if dots > RECORD_DOTS_MAX { Err(Rejection::Malformed(MalformedCommand::Sites)) } else { Ok(()) }
}

pub(crate) fn note_gaps(NoteGaps { from, changes }: &NoteGaps, rows: &Overlay<'_>) -> Decided {
    changes.values().flatten().try_for_each(check_gaps)?;
    for (&bucket, gaps) in changes {
        match gaps {
            Some(gaps) if is_wanted(rows, *from, bucket)? => rows.put(gaps_key(*from, bucket), gaps),
            _ => rows.delete(gaps_key(*from, bucket)),
        }
        summary::update_summary(bucket, *from, rows)?;
    }
    Ok(())
}

/// Forgets what a peer has confirmed of a bucket, because it may remove its replica or may have lost it.
pub(crate) fn forget_peer(bucket: BucketId, peer: SiteId, rows: &Overlay<'_>) {
    rows.delete(keys::acknowledged(Scope::Bucket(bucket), peer));
    if rows.format_version() >= FORMAT_VERSION {
        rows.delete(gaps_key(peer, bucket));
        summary::remove(bucket, peer, rows);
        keeping::forget_peer(bucket, peer, rows);
    }
}

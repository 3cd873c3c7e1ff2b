//! Checks the anchors that other sites have sent, and the versions that become current under a share.

use bytes::Bytes;
use mucura_types::{BucketId, Order, PlantedBug, SiteId, is_planted};

use super::anchor::{Anchor, Suspension};
use super::place::Progress;
use super::set::{ShareSet, Tracked};
use super::{FORMAT_VERSION, departures, keys};
use crate::codec::decode;
use crate::command::{Command, RenameCommand, ReplicationCommand};
use crate::execute::ExecuteError;
use crate::keys::{CURRENT_VERSION, SHARE_REVIEW, parse_version};
use crate::merge::Context;
use crate::overlay::Overlay;
use crate::query::{self, Found, ListQuery};
use crate::record::{BucketRecord, Scope, ScopeRecord, VersionRecord};
use crate::site_clock::Stamps;
use crate::view::View;

/// The most versions that one command reads for received anchors.
const SCANNED_MAX: usize = 1000;

/// Whether a site has the changes on which an anchor rests.
#[derive(PartialEq, Eq)]
enum Basis {
    Applied,
    Awaited,
    Lost,
}

impl Basis {
    fn of(view: &dyn View, bucket: &BucketRecord, own: SiteId, anchor: &Anchor) -> Found<Self> {
        let scope = query::scope(view, Scope::Bucket(bucket.id))?;
        let is_missing = |(site, last): &(SiteId, u64)| *site != own && scope.context.last(*site) < *last;
        let missing: Vec<_> = anchor.basis.iter().filter(is_missing).collect();
        if is_planted(PlantedBug::ShareDoesNotWait) {
            return Ok(Self::Applied);
        }
        if missing.is_empty() && scope.lost_through == 0 {
            return Ok(Self::Applied);
        }
        let peers = query::peers(view)?;
        // A linked site that is not among the bucket's sites may have just joined them.
        let is_gone = |site: SiteId| {
            bucket
                .replication
                .as_ref()
                .is_none_or(|it| !it.has_peers() || !(it.includes(site) || peers.contains_key(&site)))
        };
        // As long as the anchor's site is there, a comparison with it brings what it had from others.
        let is_comparing = scope.lost_through > 0 || scope.comparison.is_some();
        let is_lost =
            !is_comparing && is_gone(anchor.dot.site) && missing.iter().any(|(site, _)| is_gone(*site));
        Ok(if is_lost { Self::Lost } else { Self::Awaited })
    }
}

/// Whether a peer that has applied these changes has begun to check the share, and so knows it in its later changes.
fn is_informed(peer: SiteId, applied: &Context, anchor: &Anchor) -> bool {
    peer == anchor.dot.site
        || anchor.basis.iter().all(|(site, last)| site == peer || applied.last(site) >= last)
}

fn informed_sites(view: &dyn View, bucket: &BucketRecord, anchor: &Anchor) -> Found<Vec<SiteId>> {
    let mut found = Vec::new();
    for peer in query::accepting_sites(view, bucket)? {
        let applied = query::acknowledged(view, Scope::Bucket(bucket.id), peer)?.context;
        found.extend(is_informed(peer, &applied, anchor).then_some(peer));
    }
    Ok(found)
}

/// Whether a peer's new acknowledgement tells, unlike the stored one, that it knows a share of the bucket.
pub fn has_learned_of_share(
    view: &dyn View,
    bucket: BucketId,
    peer: SiteId,
    [stored, new]: [&Context; 2],
) -> Found<bool> {
    if new.iter().all(|(site, last)| site == peer || last <= stored.last(site)) {
        return Ok(false);
    }
    let Some(bucket) = query::bucket_by_id(view, bucket)? else { return Ok(false) };
    let mut shares = ShareSet::read(&bucket, view)?;
    let mut anchors = shares.active().filter_map(|share| share.place.anchor.as_ref());
    Ok(anchors.any(|anchor| is_informed(peer, new, anchor) && !is_informed(peer, stored, anchor)))
}

impl ShareSet<'_> {
    /// Advances the checks of all shares, and notes whether the bucket needs another review.
    pub(super) fn review(&mut self, stamps: &mut Stamps, rows: &Overlay<'_>) -> Found<()> {
        let mut budget = SCANNED_MAX;
        for share in &mut self.shares {
            match share.place.end {
                Some(end) if end.suspension.is_some() => share.report(stamps, rows)?,
                Some(_) => {}
                None if share.is_in_force() => {}
                None => share.advance(&mut budget, stamps, rows)?,
            }
        }
        let key = keys::of_bucket(SHARE_REVIEW, self.bucket.id);
        match (self.has_unchecked(), rows.get(&key)?) {
            (true, None) => rows.put_empty(key),
            (false, Some(_)) => rows.delete(key),
            _ => {}
        }
        Ok(())
    }

    fn is_review_due(&self, view: &dyn View, own: SiteId) -> Found<bool> {
        let mut has_waiting = false;
        for share in self.shares.iter().filter(|share| share.place.end.is_none()) {
            let is_waiting = match &share.place.anchor {
                Some(anchor) if !share.is_in_force() => {
                    Basis::of(view, self.bucket, own, anchor)? == Basis::Awaited
                }
                _ => continue,
            };
            if !is_waiting {
                return Ok(true);
            }
            has_waiting = true;
        }
        Ok(!has_waiting)
    }
}

impl Tracked<'_> {
    fn advance(&mut self, budget: &mut usize, stamps: &mut Stamps, rows: &Overlay<'_>) -> Found<()> {
        let Some(anchor) = &self.place.anchor else { return Ok(()) };
        let after = match self.current_check().map(|check| &check.progress) {
            None if let Some(departure) = departures::displacing(rows, self.bucket.id, &self.place)? => {
                return self.suspend(departure.reason(), stamps, rows);
            }
            Some(Progress::Scanning(after)) => after.clone(),
            _ => Bytes::new(),
        };
        let progress = match Basis::of(rows, self.bucket, stamps.site(), anchor)? {
            Basis::Lost => return self.suspend(Suspension::LostChanges, stamps, rows),
            Basis::Awaited => Progress::AwaitingBasis,
            Basis::Applied if *budget == 0 => Progress::Scanning(after),
            Basis::Applied => {
                let (prefix, is_folder) = (anchor.path.clone().into(), anchor.path.ends_with('/'));
                let query = ListQuery {
                    prefix,
                    after,
                    max: if is_folder { *budget } else { 1 },
                    ..ListQuery::default()
                };
                let page = query::list_files(rows, self.bucket.id, &query)?;
                *budget = budget.saturating_sub(page.objects.len());
                let informed = informed_sites(rows, self.bucket, anchor)?;
                if page.objects.iter().any(|it| {
                    self.place.covers(&it.key) && !anchor.admits((it.order, &it.summary), &informed)
                }) {
                    return self.suspend(Suspension::ForeignFile, stamps, rows);
                }
                if page.truncated && is_folder { Progress::Scanning(page.last) } else { Progress::Complete }
            }
        };
        self.set_check(progress, None, stamps, rows);
        Ok(())
    }

    /// Whether one of these versions has become current under the share without belonging to it.
    fn has_foreign_arrival(&self, arrived: &[Arrival], own: SiteId, view: &dyn View) -> Found<bool> {
        let is_covered = |it: &&Arrival| it.bucket == self.bucket.id && self.place.covers(&it.key);
        let mut covered = arrived.iter().filter(is_covered).peekable();
        let Some(anchor) =
            self.place.anchor.as_ref().filter(|_| self.has_begun_scan() && covered.peek().is_some())
        else {
            return Ok(false);
        };
        let informed = [informed_sites(view, self.bucket, anchor)?, vec![own]].concat();
        Ok(covered.any(|Arrival { order, version, above, .. }| match above {
            // Whoever has removed what was written with knowledge of the share knew the share too.
            Some((newer, removed)) if anchor.opening.precedes((*newer, removed)) => {
                !anchor.includes((*order, version))
            }
            _ => !anchor.admits((*order, version), &informed),
        }))
    }

    /// Before the scan, a foreign version may be one that the awaited changes remove.
    fn has_begun_scan(&self) -> bool {
        self.current_check()
            .is_some_and(|check| matches!(check.progress, Progress::Scanning(_) | Progress::Complete))
    }
}

pub(crate) fn review(bucket: BucketId, stamps: &mut Stamps, rows: &Overlay<'_>) -> Found<()> {
    let Some(bucket) = query::bucket_by_id(rows, bucket)? else { return Ok(()) };
    ShareSet::load(&bucket, rows)?.review(stamps, rows)
}

/// Whether a share of the bucket may be waiting for changes of other sites.
pub fn has_waiting_shares(view: &dyn View, bucket: BucketId) -> Found<bool> {
    Ok(view.get(&keys::of_bucket(SHARE_REVIEW, bucket))?.is_some())
}

/// The buckets in which [`crate::ReviewShares`] would change something.
pub fn buckets_to_review(view: &dyn View, own: SiteId) -> Found<Vec<BucketId>> {
    let mut found = Vec::new();
    for id in query::buckets_in(view, SHARE_REVIEW)? {
        if let Some(bucket) = query::bucket_by_id(view, id)?
            && ShareSet::read(&bucket, view)?.is_review_due(view, own)?
        {
            found.push(id);
        }
    }
    Ok(found)
}

/// Suspends the shares that rest on changes of this site which no peer could send back. `recovered` is the last change
/// that a peer has just returned.
pub(crate) fn suspend_after_rollback(
    (bucket, scope): (BucketId, &ScopeRecord),
    recovered: u64,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Found<()> {
    let Some(bucket) = query::bucket_by_id(rows, bucket)?.filter(|_| scope.lost_through > 0) else {
        return Ok(());
    };
    let own = stamps.site();
    let lost = scope.context.last(own).max(recovered).saturating_add(1)..=scope.lost_through;
    let is_lost = |share: &Tracked<'_>| {
        share.place.anchor.as_ref().is_some_and(|it| lost.contains(&it.basis.last(own)))
    };
    ShareSet::load(&bucket, rows)?.suspend_if(Suspension::LostChanges, is_lost, stamps, rows)
}

/// A version that a command has made current without having created it.
struct Arrival {
    bucket: BucketId,
    key: Vec<u8>,
    order: Order,
    version: VersionRecord,
    /// The key's newest version or delete marker before the command, if this version may have been uncovered.
    above: Option<(Order, VersionRecord)>,
}

fn arrivals(
    is_new: impl Fn(Order) -> bool,
    before: &Overlay<'_>,
    after: &Overlay<'_>,
) -> Found<Vec<Arrival>> {
    let mut found = Vec::new();
    for (row, value) in after.writes_to(CURRENT_VERSION, CURRENT_VERSION) {
        let Some(value) = value else { continue };
        let (key, order) = parse_version(&row).ok_or(ExecuteError::Key { what: "version" })?;
        if !is_new(order) && before.get(&row)?.is_none() {
            let (bucket, version) = (query::bucket_of_row(&row)?, decode::<VersionRecord>(&value)?);
            let newest = version.merge.as_ref().map(|_| query::newest_version(before, bucket, &key));
            let above = newest.transpose()?.flatten().filter(|(newer, _)| *newer > order);
            found.push(Arrival { bucket, key, order, version, above });
        }
    }
    Ok(found)
}

/// Checks the versions that a command has received or uncovered. `last_change` was the site's last one before it.
pub(crate) fn after_command(
    command: &Command,
    last_change: u64,
    stamps: &mut Stamps,
    [before, after]: [&Overlay<'_>; 2],
) -> Found<()> {
    if after.format_version() < FORMAT_VERSION {
        return Ok(());
    }
    let own = stamps.site();
    let arrived = arrivals(|order| order.site == own && order.sequence > last_change, before, after)?;
    let (named, copied) = match command {
        Command::Replication(ReplicationCommand::TakeChanges(take)) => (Some(take.bucket), None),
        Command::Replication(ReplicationCommand::TakeChangesV2(take)) => (Some(take.0.0.bucket), None),
        Command::Replication(ReplicationCommand::TakePage(take)) => (Some(take.bucket), None),
        Command::Replication(ReplicationCommand::TakePageV2(take)) => (Some(take.0.0.bucket), None),
        Command::Rename(RenameCommand::PutMovedObject(moved)) => {
            (Some(moved.put.bucket), Some(&moved.put.key))
        }
        _ => (None, None),
    };
    for id in std::collections::BTreeSet::from_iter(arrived.iter().map(|it| it.bucket).chain(named)) {
        let Some(bucket) = query::bucket_by_id(after, id)? else { continue };
        let mut shares = ShareSet::load(&bucket, after)?;
        for share in shares.active() {
            // The source of a move by copying is not known here, and may be a file that the scan has yet to find.
            let has_unchecked_copy =
                copied.is_some_and(|key| share.place.covers(key) && !share.is_in_force());
            if has_unchecked_copy || share.has_foreign_arrival(&arrived, own, after)? {
                share.suspend(Suspension::ForeignFile, stamps, after)?;
            }
        }
        shares.review(stamps, after)?;
    }
    Ok(())
}

//! Merges the versions of a bucket that another site sends.
//!
//! Invariant: the position in the changes of another site is written by the same command as the rows that they
//! change. A change that counts as taken and is not there would be taken for one that was undone.

use std::collections::BTreeSet;

use bytes::Bytes;
use mucura_types::{BucketId, Order, PlantedBug, SiteId, is_planted};

use super::replaced_files::ReplacedFiles;
use super::young_files::YoungFiles;
use crate::command::{SentPage, SiteChanges, TakeChanges, TakePage};
use crate::decide::object::check_attributes;
use crate::decide::version::Slot;
use crate::decide::{Decided, Refused, exchange, feed, missing, trash};
use crate::execute::ExecuteError;
use crate::keeping::{Keeping, keeping};
use crate::keys;
use crate::merge::{Context, Dot, Taken};
use crate::overlay::Overlay;
use crate::record::{
    Acknowledged, Body, BucketRecord, ComparisonRecord, Exchanged, Lineage, MergeState, ObjectAction, Scope,
    ScopeRecord, SentVersion, VersionPlace, VersionRecord,
};
use crate::reply::{MalformedCommand, Rejection};
use crate::search::{self, Fate};
use crate::site_clock::Stamps;
use crate::sync::conflicts::queue_losers;
use crate::view::View;
use crate::{changes, keys_ahead, shares};
use crate::{query, rename};

/// The most versions of this site that one page of a comparison may cover, so that a command stays short.
pub const COMPARED_VERSIONS_MAX: usize = 4000;

/// Notes dots that this site removes before it has taken the changes which added them. These would else come back.
pub(super) fn note_removals(
    bucket: BucketId,
    dots: &[Dot],
    stamps: &Stamps,
    rows: &Overlay<'_>,
) -> Result<(), ExecuteError> {
    let scope = Scope::Bucket(bucket);
    let record = query::scope(rows, scope)?;
    let taken = taken_so_far(&record, BTreeSet::new(), stamps);
    for dot in dots.iter().filter(|dot| !taken.knows(**dot)) {
        rows.put_empty(keys::early_removal(scope, *dot));
    }
    Ok(())
}

fn taken_so_far(record: &ScopeRecord, early_removals: BTreeSet<Dot>, stamps: &Stamps) -> Taken {
    let own = Dot { site: stamps.site(), sequence: record.lost_through };
    Taken::new(record.context.clone(), early_removals).with_own_after(own)
}

/// Takes over changes that another site made in a bucket.
pub(crate) fn take_changes(
    take: &TakeChanges,
    has_lineages: bool,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Decided {
    let TakeChanges { bucket, from, changes, acknowledged, deletions_max } = take;
    check_known(&changes.versions, acknowledged.as_ref().map(|known| &known.context), stamps, rows)?;
    let bucket = shared_bucket(*bucket, *from, stamps, rows)?;
    let mut merger = Merger::open(&bucket, &changes.versions, &[], stamps, rows)?;
    merger.has_lineages = has_lineages;
    let taken = merger.record.context.last(*from);
    // A site that has compared nothing yet takes no changes: it would count older ones as taken.
    if merger.record.comparison.is_some() || merger.record.lost_through > 0 || changes.after > taken {
        return Err(Rejection::OutOfTurn.into());
    }
    if changes.through > taken || (changes.through == taken && changes.versions.is_empty()) {
        keys_ahead::note_page(&bucket, *from, changes, &merger.taken, rows)?;
    }
    if changes.through >= taken && changes.versions.is_empty() {
        shares::note_idle(&bucket, take, rows)?;
    }
    if changes.through > taken {
        merger.take_and_advance(*from, changes, stamps, rows)?;
    }
    if let Some(acknowledged) = acknowledged {
        merger.acknowledge(*from, acknowledged, stamps, rows)?;
    }
    merger.close(*from, *deletions_max, stamps, rows)?;
    Ok(())
}

/// Compares a range of the versions with what another site has there.
pub(crate) fn take_page(
    take: &TakePage,
    has_lineages: bool,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Decided {
    let TakePage { bucket, from, page, deletions_max } = take;
    let bucket = shared_bucket(*bucket, *from, stamps, rows)?;
    let versions: Vec<SentVersion> = page.changes.versions.iter().chain(&page.versions).cloned().collect();
    check_known(&versions, Some(&page.context), stamps, rows)?;
    let mut merger = Merger::open(&bucket, &versions, &page.early_removals, stamps, rows)?;
    merger.has_lineages = has_lineages;
    let comparison = match (merger.record.comparison.take(), &page.start) {
        (None, None) => None,
        // The other site could not go on, so the comparison begins again.
        (Some(under_way), None) if under_way.with == *from => None,
        (Some(under_way), Some(start))
            if (under_way.with, &under_way.next) == (*from, start)
                && under_way.through == page.changes.after =>
        {
            Some(under_way)
        }
        _ => return Err(Rejection::OutOfTurn.into()),
    };
    let floor = comparison.map_or_else(|| page.context.clone(), |under_way| under_way.floor);
    if merger.record.lost_through > 0 {
        search::note_reached(bucket.id, page.context.last(stamps.site()), rows)?;
    }
    merger.take(*from, &page.changes, stamps, rows)?;
    merger.compare(page, stamps, rows)?;
    merger.taken.learn_removals(&their_taken(page));
    match &page.end {
        Some(next) => {
            let (with, through, next) = (*from, page.changes.through, next.clone());
            merger.record.comparison = Some(ComparisonRecord { with, floor, through, next });
        }
        None => {
            let mut context = floor;
            context.raise(*from, page.changes.through);
            merger.record.to_compare.remove(from);
            if merger.record.lost_through > 0 && merger.record.to_compare.is_empty() {
                shares::suspend_after_rollback(
                    (bucket.id, &merger.record),
                    context.last(stamps.site()),
                    stamps,
                    rows,
                )?;
                merger.record.found_all(stamps);
                context.raise(stamps.site(), stamps.clock().sequence);
            }
            merger.advance(&context, rows)?;
        }
    }
    merger.close(*from, *deletions_max, stamps, rows)?;
    Ok(())
}

/// Refuses what shows that this site was set back to an old state, until that is noted.
fn check_known(
    versions: &[SentVersion],
    context: Option<&Context>,
    stamps: &Stamps,
    rows: &Overlay<'_>,
) -> Result<(), Refused> {
    let own = stamps.site();
    let dots = versions.iter().flat_map(mentioned).filter(|dot| dot.site == own).map(|dot| dot.sequence);
    let seen = dots.chain(context.map(|context| context.last(own)));
    match query::unknown_change(rows, seen)? {
        Some(seen) => Err(Rejection::SetBack { seen }.into()),
        None => Ok(()),
    }
}

pub(crate) fn shared_bucket(
    id: BucketId,
    with: SiteId,
    stamps: &Stamps,
    rows: &Overlay<'_>,
) -> Result<BucketRecord, Refused> {
    let Some(bucket) = query::bucket_by_id(rows, id)? else { return Err(Rejection::NoSuchBucket.into()) };
    match &bucket.replication {
        Some(replication) if with != stamps.site() && replication.includes(with) => Ok(bucket),
        _ => Err(Rejection::NotShared.into()),
    }
}

/// The state of a bucket while versions of another site are merged into it.
struct Merger<'a> {
    bucket: &'a BucketRecord,
    record: ScopeRecord,
    taken: Taken,
    /// The early removals that have rows.
    noted: BTreeSet<Dot>,
    /// What the command takes over, but for the conflicts.
    sum: Exchanged,
    /// How many more conflicts there are than before the command.
    conflicts: i64,
    /// The keys at which something stood, and from which the command removes it.
    emptied: BTreeSet<Bytes>,
    /// The keys that lose the data of a version, by an overwrite or by a deletion that names the version.
    overwritten: BTreeSet<Bytes>,
    /// The keys that had a version, and get another.
    contested: BTreeSet<Bytes>,
    replaced: ReplacedFiles,
    young: YoungFiles,
    /// Whether the log holds the lineages of the sent versions. Otherwise every node must ignore them.
    has_lineages: bool,
    keeping: Option<Keeping>,
}

impl<'a> Merger<'a> {
    /// Reads what was taken of the bucket so far. Of the early removals only those are read that the command may meet,
    /// as there can be many.
    fn open(
        bucket: &'a BucketRecord,
        versions: &[SentVersion],
        further: &[Dot],
        stamps: &Stamps,
        rows: &Overlay<'_>,
    ) -> Result<Self, ExecuteError> {
        let scope = Scope::Bucket(bucket.id);
        let record = query::scope(rows, scope)?;
        let mut noted = BTreeSet::new();
        for dot in versions.iter().flat_map(mentioned).chain(further.iter().copied()) {
            if !record.context.covers(dot) && rows.get(&keys::early_removal(scope, dot))?.is_some() {
                noted.insert(dot);
            }
        }
        let taken = taken_so_far(&record, noted.clone(), stamps);
        let (sum, conflicts, emptied, overwritten, contested) = <_>::default();
        Ok(Self {
            bucket,
            taken,
            record,
            noted,
            sum,
            conflicts,
            emptied,
            overwritten,
            contested,
            replaced: ReplacedFiles::default(),
            young: YoungFiles::at(stamps.timestamp(), rows)?,
            has_lineages: false,
            keeping: keeping(rows, bucket.id)?,
        })
    }

    fn take(
        &mut self,
        from: SiteId,
        changes: &SiteChanges,
        stamps: &mut Stamps,
        rows: &Overlay<'_>,
    ) -> Result<(), Refused> {
        let directory = query::followed_directory(rows, from)?;
        if directory.is_none_or(|known| known.next.is_some() || known.through < changes.directory) {
            return Err(Rejection::DirectoryMissing.into());
        }
        for sent in &changes.versions {
            self.merge(sent, stamps, rows)?;
        }
        Ok(())
    }

    /// Applies the changes of another site, and moves the position in its feed past them.
    fn take_and_advance(
        &mut self,
        from: SiteId,
        changes: &SiteChanges,
        stamps: &mut Stamps,
        rows: &Overlay<'_>,
    ) -> Result<(), Refused> {
        let mut context = Context::default();
        context.raise(from, changes.through);
        if is_planted(PlantedBug::PositionWithoutRows) {
            drop(self.take(from, changes, stamps, rows));
            return Ok(self.advance(&context, rows)?);
        }
        self.take(from, changes, stamps, rows)?;
        Ok(self.advance(&context, rows)?)
    }

    /// Merges one version: its dots, and the values that were set last.
    fn merge(&mut self, sent: &SentVersion, stamps: &mut Stamps, rows: &Overlay<'_>) -> Result<(), Refused> {
        let SentVersion { key, order, ended, version: theirs, by_rule } = sent;
        let mine = query::version_at(rows, self.bucket.id, key, *order)?;
        let (mut merged, mut state) = match (&mine, theirs) {
            (Some(mine), theirs) => {
                let mut merged = mine.clone();
                let mut state = mine.merge_state(*order);
                if let Some(theirs) = theirs {
                    merge_values(&mut merged, &mut state, theirs, *order);
                    state.dots.merge(&theirs.merge_state(*order).dots, &self.taken);
                }
                (merged, state)
            }
            (None, Some(theirs)) => {
                check_sent(key, theirs)?;
                let mut state = theirs.merge_state(*order);
                state.dots.forget_known(&self.taken);
                let lineage = if self.has_lineages {
                    theirs.lineage.clone().with_former_keys(Vec::new())
                } else {
                    Lineage::default()
                };
                (VersionRecord { lineage, ..theirs.clone() }, state)
            }
            (None, None) => {
                ended.iter().for_each(|dot| self.taken.note_removal(*dot));
                return Ok(());
            }
        };
        let was_removed_here = mine.is_none() && self.taken.knows(Dot::of(*order));
        let was_removed_there = mine.is_some() && theirs.is_none() && !ended.is_empty();
        ended.iter().for_each(|dot| state.dots.remove(*dot, &mut self.taken));
        let exists = state.dots.exist();
        self.sum.kept += u64::from(exists && (was_removed_here || was_removed_there));
        merged.set_merge_state(*order, state);
        self.write(key, *order, (mine, exists.then_some(merged)), *by_rule, stamps, rows)?;
        if is_planted(PlantedBug::UnseenRemoved) && theirs.is_none() {
            let all = Slot::open(self.bucket, key, rows)?.replaceable(rows)?;
            for (older, unseen) in all.into_iter().filter(|(other, _)| other < order) {
                self.write(key, older, (Some(unseen), None), *by_rule, stamps, rows)?;
            }
        }
        Ok(())
    }

    /// Writes what became of a version, and keeps the order among the versions of its key. `by_rule` tells whether a rule of
    /// the bucket's lifecycle removed it.
    fn write(
        &mut self,
        key: &Bytes,
        order: Order,
        (before, after): (Option<VersionRecord>, Option<VersionRecord>),
        by_rule: bool,
        stamps: &mut Stamps,
        rows: &Overlay<'_>,
    ) -> Result<(), ExecuteError> {
        let slot = Slot::open(self.bucket, key, rows)?;
        let hides = after.as_ref().is_none_or(|after| after.summary.delete_marker);
        if let Some(current) = slot.current().filter(|_| hides && !by_rule)
            && !self.young.fill_key(self.bucket.id, key, current, rows)?
        {
            self.emptied.insert(key.clone());
        }
        let conflicts = |rows: &Overlay<'_>| match slot.newest() {
            Some(_) => query::conflicts_beside(rows, self.bucket.id, key, order),
            None => Ok(0),
        };
        let conflicts_before = conflicts(rows)?;
        match (before, after) {
            (None, None) => return Ok(()),
            (Some(before), Some(after)) if before == after => return Ok(()),
            (Some(before), None) => {
                self.sum.removed += 1;
                if !by_rule
                    && rows.format_version() >= 2
                    && counts_for_brake(&before, stamps)
                    && !self.young.includes(&before)
                {
                    self.overwritten.insert(key.clone());
                }
                slot.remove((order, &before), stamps, rows)?;
                slot.promote_after(order, rows)?;
                if before.is_replaceable() {
                    slot.reopened(rows)?.settle_null(rows)?;
                }
                if self.has_lineages {
                    rename::index_trashed((self.bucket.id, key), (order, &before), stamps, rows)?;
                    rename::claim_body(self.bucket, before.body_of(order), stamps, rows)?;
                }
            }
            (Some(before), Some(after)) => {
                slot.put(order, &after, ObjectAction::Put, Vec::new(), rows);
                let is_replaceable = before.is_replaceable() || after.is_replaceable();
                if is_replaceable {
                    slot.reopened(rows)?.settle_null(rows)?;
                }
            }
            (None, Some(mut after)) => {
                self.sum.versions += 1;
                if let Some((other, current)) = slot.newest()
                    && rows.format_version() >= shares::FORMAT_VERSION
                    && !self.young.includes(current)
                {
                    self.replaced.note(key, [(order, &after), (*other, current)], stamps.timestamp());
                }
                self.contested.extend(slot.newest().map(|_| key.clone()));
                let renamed = after.lineage.renamed.as_ref().map(|renamed| renamed.body_of);
                let is_far = after.body == Body::Elsewhere
                    && self.keeping.as_ref().is_some_and(|it| !it.is_kept_at(stamps.site(), key));
                self.sum.bytes += if renamed.is_some() || is_far { 0 } else { after.summary.size };
                if after.body == Body::Elsewhere {
                    let is_changed = after.merge.is_some();
                    let bytes =
                        if is_changed { trash::take_bytes(self.bucket.id, key, order, rows)? } else { None };
                    match bytes {
                        Some(body) => after.body = body,
                        None if is_far => {}
                        None => {
                            missing::note(self.bucket.id, key, (order, after.summary.size), stamps, rows)?
                        }
                    }
                }
                slot.add(order, after, rows)?;
                renamed.map_or(Ok(()), |body_of| rename::claim_body(self.bucket, body_of, stamps, rows))?;
            }
        }
        self.conflicts += conflicts(rows)? - conflicts_before;
        Ok(())
    }

    /// Removes the versions of a range that the other site knew and has no more, and takes over those that it has.
    fn compare(&mut self, page: &SentPage, stamps: &mut Stamps, rows: &Overlay<'_>) -> Result<(), Refused> {
        let their_taken = their_taken(page);
        let theirs = |place: &VersionPlace| {
            let found = page.versions.binary_search_by(|sent| {
                (&sent.key, order_key(sent.order)).cmp(&(&place.key, order_key(place.order)))
            });
            found.ok().and_then(|place| page.versions.get(place)).and_then(|sent| sent.version.as_ref())
        };
        let mine = query::places_between(rows, self.bucket.id, page.start.as_ref(), page.end.as_ref())?;
        if mine.len() > COMPARED_VERSIONS_MAX {
            return Err(Rejection::Malformed(MalformedCommand::TooManyVersions).into());
        }
        for place in mine {
            let (key, order) = (&place.key, place.order);
            // The removal of the version before may have changed this one: it may have the id `null` now.
            let Some(version) = query::version_at(rows, self.bucket.id, key, order)? else { continue };
            let their_dots =
                theirs(&place).map(|version| version.merge_state(order).dots).unwrap_or_default();
            let before = version.merge_state(order);
            let mut state = before.clone();
            state.dots.remove_what_is_gone(&their_dots, &their_taken, &mut self.taken);
            if state != before {
                let exists = state.dots.exist();
                if !exists && self.record.lost_through > 0 && !version.summary.delete_marker {
                    let (name, written) =
                        ((self.bucket.id, &key[..], order.sequence), version.summary.modified);
                    search::note_removed_again(Fate::ObjectRemoved, name, Some(written), rows)?;
                }
                let mut after = version.clone();
                after.set_merge_state(order, state);
                self.write(key, order, (Some(version), exists.then_some(after)), false, stamps, rows)?;
            }
        }
        for sent in &page.versions {
            self.merge(sent, stamps, rows)?;
        }
        Ok(())
    }

    /// Notes that all changes were taken that a context covers.
    fn advance(&mut self, context: &Context, rows: &Overlay<'_>) -> Result<(), ExecuteError> {
        self.record.context.merge(context);
        self.taken.advance(context);
        let scope = Scope::Bucket(self.bucket.id);
        for dot in query::early_removals_covered(rows, scope, context)? {
            rows.delete(keys::early_removal(scope, dot));
        }
        Ok(())
    }

    /// Notes what a peer has taken, and removes the rows of the feed that every peer has taken by now.
    fn acknowledge(
        &mut self,
        peer: SiteId,
        acknowledged: &Acknowledged,
        stamps: &Stamps,
        rows: &Overlay<'_>,
    ) -> Result<(), ExecuteError> {
        let scope = Scope::Bucket(self.bucket.id);
        // The peer sent this before it detached its copy.
        if !query::is_accepted_by(rows, peer, self.bucket.id)? {
            return Ok(());
        }
        let mut known = query::acknowledged(rows, scope, peer)?;
        known.context.merge(&acknowledged.context);
        known.whole = known.whole.max(acknowledged.whole);
        (known.missing, known.is_comparing) = (acknowledged.missing, acknowledged.is_comparing);
        rows.put(keys::acknowledged(scope, peer), &known);
        crate::replicas::update_summary(self.bucket.id, peer, rows)?;
        let sites = query::accepting_sites(rows, self.bucket)?;
        feed::trim(scope, &mut self.record, sites.into_iter(), stamps, rows)?;
        Ok(())
    }

    /// Writes what was taken. The merged versions are no changes of this site, so that no other hears of them from it.
    fn close(
        mut self,
        from: SiteId,
        deletions_max: u64,
        stamps: &Stamps,
        rows: &Overlay<'_>,
    ) -> Result<(), Refused> {
        let scope = Scope::Bucket(self.bucket.id);
        let mut emptied =
            self.overwritten.len() as u64 + self.replaced.count(self.bucket.id, &self.overwritten, rows)?;
        for key in self.emptied.difference(&self.overwritten) {
            emptied += u64::from(query::current_version(rows, self.bucket.id, key)?.is_none());
        }
        self.record.brake.count(emptied, deletions_max, stamps.timestamp())?;
        exchange::add(from, self.sum, self.conflicts, rows)?;
        self.store_early_removals(scope, rows);
        queue_losers(self.bucket.id, self.contested.iter(), stamps, rows)?;
        rows.put(keys::scope(scope), &self.record);
        changes::forget(stamps.site(), rows);
        Ok(())
    }

    fn store_early_removals(&self, scope: Scope, rows: &Overlay<'_>) {
        if is_planted(PlantedBug::EarlyRemovalForgotten) {
            return;
        }
        for dot in self.taken.early_removals().difference(&self.noted) {
            rows.put_empty(keys::early_removal(scope, *dot));
        }
    }
}

/// Whether the removal of a version counts for the deletion brake. A key that is overwritten again and again, such as a
/// state file, counts once in each period.
fn counts_for_brake(removed: &VersionRecord, stamps: &Stamps) -> bool {
    let was_overwrite = removed.is_replaceable() && removed.seen.as_ref().is_some_and(|seen| seen.has_others);
    let is_recent = stamps.timestamp().since_ms(removed.content_written()) <= exchange::BRAKE_MS;
    !(removed.summary.delete_marker || (was_overwrite && is_recent))
}

fn their_taken(page: &SentPage) -> Taken {
    Taken::new(page.context.clone(), page.early_removals.iter().copied().collect())
}

/// Sorts newer versions first.
fn order_key(order: Order) -> std::cmp::Reverse<Order> {
    std::cmp::Reverse(order)
}

fn mentioned(sent: &SentVersion) -> Vec<Dot> {
    let there = sent.version.iter().flat_map(|version| {
        version.merge_state(sent.order).dots.iter().map(|(dot, _)| dot).collect::<Vec<_>>()
    });
    sent.ended.iter().copied().chain(there).collect()
}

/// Takes over the values that were set later than those here.
fn merge_values(mine: &mut VersionRecord, state: &mut MergeState, theirs: &VersionRecord, order: Order) {
    let their_state = theirs.merge_state(order);
    if their_state.tags > state.tags {
        state.tags = their_state.tags;
        mine.attributes.tags.clone_from(&theirs.attributes.tags);
    }
    if their_state.acl > state.acl {
        state.acl = their_state.acl;
        mine.attributes.acl.clone_from(&theirs.attributes.acl);
    }
    if their_state.storage_class > state.storage_class {
        state.storage_class = their_state.storage_class;
        mine.summary.storage_class.clone_from(&theirs.summary.storage_class);
    }
}

/// Checks a version that is new here. Its bytes must not be those of another write of this site.
fn check_sent(key: &[u8], version: &VersionRecord) -> Result<(), Rejection> {
    check_attributes(key, &version.attributes)?;
    match version.body {
        Body::Inline(_) | Body::Elsewhere => Ok(()),
        Body::Chunks(_) | Body::Parts(_) => Err(Rejection::Malformed(MalformedCommand::ForeignBody)),
    }
}

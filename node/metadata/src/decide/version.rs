//! The versions of a key, and what a write or a deletion does to them.
//!
//! Invariant: a version `null` is either the newest of its key, or a row of its own says where it is. So it
//! is found without a look at all versions. Versions that were written as `null` at other sites without sight of it
//! are listed as conflicts of the key.
//!
//! Invariant: the newest version of a key is in the table of current versions, unless it is a delete marker.
//! All others are in the other table, so that listings of objects do not meet them.

use bytes::Bytes;
use mucura_types::{Order, PlantedBug, Timestamp, is_planted};

use crate::changes::ObjectKey;
use crate::command::{DeleteCondition, Noncurrent, WriteCondition};
use crate::decide::Refused;
use crate::decide::garbage::discard_body;
use crate::decide::{merger, missing, trash};
use crate::execute::ExecuteError;
use crate::keys::{self, VersionTable};
use crate::merge::{Dot, Dots};
use crate::overlay::Overlay;
use crate::query;
use crate::record::{
    Attributes, Body, BucketRecord, ETag, GarbageClass, Lineage, Lock, MergeState, NullVersion, ObjectAction,
    Replication, Scope, Seen, VersionId, VersionRecord, Versioning,
};
use crate::reply::Rejection;
use crate::site_clock::Stamps;
use crate::sync::conflicts;
use crate::{keeping, rename, search, usage};

/// A key of a bucket with its newest version.
pub(crate) struct Slot<'a> {
    object: ObjectKey<'a>,
    newest: Option<(Order, VersionRecord)>,
}

impl<'a> Slot<'a> {
    pub(crate) fn open(
        bucket: &'a BucketRecord,
        key: &'a Bytes,
        rows: &Overlay<'_>,
    ) -> Result<Self, ExecuteError> {
        let newest = match has_one_version(bucket) {
            true => query::newest_in(rows, VersionTable::Current, bucket.id, key)?,
            false => query::newest_version(rows, bucket.id, key)?,
        };
        Ok(Self { object: ObjectKey { bucket, key }, newest })
    }

    /// The same key as the rows have it by now.
    pub(crate) fn reopened(&self, rows: &Overlay<'_>) -> Result<Self, ExecuteError> {
        Self::open(self.object.bucket, self.object.key, rows)
    }

    pub(crate) fn bucket(&self) -> &'a BucketRecord {
        self.object.bucket
    }

    pub(crate) fn key(&self) -> &'a Bytes {
        self.object.key
    }

    /// The lineage of a version that overwrites the current one, and so continues its file.
    pub(crate) fn inherited(&self, rows: &Overlay<'_>) -> Lineage {
        let current = self.newest().filter(|(_, version)| !version.summary.delete_marker);
        let file = current.map(|(order, version)| version.file(*order));
        Lineage { file: file.filter(|_| rows.format_version() >= rename::FORMAT_VERSION), renamed: None }
    }

    /// The [last restore](VersionRecord::last_restore) of the file that a new version continues.
    pub(crate) fn inherited_restore(&self, rows: &Overlay<'_>) -> Option<&str> {
        self.current()?.last_restore().filter(|_| rows.format_version() >= crate::shares::FORMAT_VERSION)
    }

    /// The order of the newest version. That of the next version must be above it.
    pub(crate) fn newest_order(&self) -> Option<Order> {
        self.newest.as_ref().map(|(order, _)| *order)
    }

    /// The current version; none if the object is deleted.
    pub(crate) fn current(&self) -> Option<&VersionRecord> {
        self.newest().map(|(_, version)| version).filter(|version| !version.summary.delete_marker)
    }

    /// The newest version, which may be a delete marker.
    pub(super) fn newest(&self) -> Option<&(Order, VersionRecord)> {
        self.newest.as_ref()
    }

    pub(crate) fn check_write(&self, condition: &WriteCondition) -> Result<(), Rejection> {
        let current = self.current().map(|version| version.summary.etag);
        if is_planted(PlantedBug::LostUpdate) && condition.if_match.is_some() && current.is_some() {
            return self.check_write(&WriteCondition { if_match: None, ..condition.clone() });
        }
        if let Some(tags) = &condition.if_match {
            match current {
                None => return Err(Rejection::NoSuchKey),
                Some(tag) if !matches(tags, tag) => return Err(Rejection::PreconditionFailed),
                Some(_) => {}
            }
        }
        if let (Some(tags), Some(tag)) = (&condition.if_none_match, current)
            && matches(tags, tag)
        {
            return Err(Rejection::PreconditionFailed);
        }
        Ok(())
    }

    /// Checks the condition of a deletion. `found` is the version that is to be deleted, if it exists.
    pub(super) fn check_delete(
        &self,
        condition: &DeleteCondition,
        found: Option<&(Order, VersionRecord)>,
        rows: &Overlay<'_>,
    ) -> Result<(), Refused> {
        let newest = self.newest_order();
        let tag = found.filter(|(_, v)| !v.summary.delete_marker).map(|(_, v)| v.summary.etag);
        let lacks_tags =
            |(_, version): &(Order, VersionRecord)| !has_tags(&version.attributes, &condition.tags);
        let fails = matches!((&condition.if_match, tag), (Some(tags), Some(tag)) if !matches(tags, tag))
            || condition.current.is_some_and(|order| newest != Some(order))
            || (!condition.tags.is_empty() && found.is_none_or(lacks_tags))
            || (condition.alone && query::has_versions(rows, self.object.bucket.id, self.object.key, 2)?)
            || match condition.noncurrent {
                Some(noncurrent) => {
                    found.is_none_or(|(at, _)| *at != noncurrent.at) || !self.holds(noncurrent, rows)?
                }
                None => false,
            };
        if fails { Err(Rejection::PreconditionFailed.into()) } else { Ok(()) }
    }

    /// Whether a noncurrent version still has the place among the versions of its key that the sender
    /// expects.
    fn holds(&self, noncurrent: Noncurrent, rows: &Overlay<'_>) -> Result<bool, ExecuteError> {
        let Noncurrent { at, successor, newer } = noncurrent;
        if query::places(rows, self.object.bucket.id, self.object.key, Some(successor), 2)? != [successor, at]
        {
            return Ok(false);
        }
        // One more must be there, as `newer` does not count the newest version.
        let count = usize::from(newer) + 1;
        let newest = query::places(rows, self.object.bucket.id, self.object.key, None, count)?;
        Ok(newest.len() == count && newest.iter().all(|place| *place > at))
    }

    /// Removes the versions that a new one replaces, if it replaces any. Gives whether the new version is
    /// `null`.
    pub(crate) fn make_room(&self, stamps: &mut Stamps, rows: &Overlay<'_>) -> Result<bool, ExecuteError> {
        if self.object.bucket.versioning == Versioning::Enabled {
            self.retire_newest(rows)?;
            return Ok(false);
        }
        let mut replaced = self.replaceable(rows)?;
        if is_planted(PlantedBug::ConflictNotReplaced) {
            replaced.truncate(1);
        }
        for (order, version) in replaced {
            if version.summary.null || !conflicts::is_queued(self.object.bucket.id, order, rows)? {
                self.remove((order, &version), stamps, rows)?;
            }
        }
        if self.newest().is_some_and(|(_, newest)| !newest.is_replaceable()) {
            self.retire_newest(rows)?;
        }
        Ok(true)
    }

    /// The versions that a new version `null` replaces: the one that has this id, and those that lost it.
    pub(crate) fn replaceable(
        &self,
        rows: &Overlay<'_>,
    ) -> Result<Vec<(Order, VersionRecord)>, ExecuteError> {
        let mut found: Vec<_> = self.find(VersionId::Null, rows)?.into_iter().collect();
        if self.object.bucket.replication.is_some() {
            found.extend(query::conflicts_of(rows, self.object.bucket.id, self.object.key)?);
        }
        Ok(found)
    }

    /// Moves the newest version to the table of other versions, because a newer one comes. A delete marker is
    /// there already.
    pub(crate) fn retire_newest(&self, rows: &Overlay<'_>) -> Result<(), ExecuteError> {
        let Some((order, version)) = &self.newest else { return Ok(()) };
        if version.summary.null {
            rows.put(keys::null_version(self.object.bucket.id, self.object.key), &NullVersion(*order));
        }
        rows.move_version(VersionTable::Current, VersionTable::Other, self.object, *order)
    }

    /// If the version that was removed was the newest, moves the next one to the table of current versions,
    /// unless it is a delete marker. Gives the version that was moved.
    pub(crate) fn promote_after(
        &self,
        removed: Order,
        rows: &Overlay<'_>,
    ) -> Result<Option<(Order, VersionRecord)>, ExecuteError> {
        if self.newest_order() != Some(removed) {
            return Ok(None);
        }
        let ObjectKey { bucket, key } = self.object;
        let next = query::newest_in(rows, VersionTable::Other, bucket.id, key)?;
        let next = next.filter(|(_, version)| !version.summary.delete_marker);
        if let Some((order, _)) = next {
            rows.move_version(VersionTable::Other, VersionTable::Current, self.object, order)?;
        }
        Ok(next)
    }

    /// Gives a version a new dot, so that no removal reaches it whose maker had not seen this, and other sites get it if they
    /// lack it.
    pub(super) fn renew(
        &self,
        (order, mut version): (Order, VersionRecord),
        stamps: &Stamps,
        rows: &Overlay<'_>,
    ) -> Result<(), ExecuteError> {
        let lock = version.attributes.lock;
        let ended = self.replace_dots((order, &mut version), lock, stamps, rows)?;
        rows.renew_version(self.table_of(order, &version), self.object, (order, &version), ended);
        Ok(())
    }

    /// Gives a version the dot of this command in place of those that it has, which are given back.
    pub(super) fn replace_dots(
        &self,
        (order, version): (Order, &mut VersionRecord),
        lock: Lock,
        stamps: &Stamps,
        rows: &Overlay<'_>,
    ) -> Result<Vec<Dot>, ExecuteError> {
        let mut state = version.merge_state(order);
        let ended = dots(&state.dots);
        if is_planted(PlantedBug::HoldOverlooked) {
            ended.into_iter().for_each(|dot| state.dots.add(dot, lock));
            version.set_merge_state(order, state);
            return Ok(Vec::new());
        }
        merger::note_removals(self.object.bucket.id, &ended, stamps, rows)?;
        state.dots = Dots::one(stamps.dot(), lock);
        version.set_merge_state(order, state);
        Ok(ended)
    }

    /// What the writer of a new version can see, if other sites have the bucket.
    pub(crate) fn seen(&self, stamps: &Stamps, rows: &Overlay<'_>) -> Result<Option<Seen>, ExecuteError> {
        let bucket = self.object.bucket;
        if !bucket.replication.as_ref().is_some_and(Replication::has_peers) {
            return Ok(None);
        }
        let mut changes = query::scope(rows, Scope::Bucket(bucket.id))?.context;
        // While the bucket is copied for the first time, versions are here before their changes count as taken.
        for dot in self.newest_order().map(Dot::of).into_iter().chain([stamps.dot()]) {
            changes.raise(dot.site, dot.sequence);
        }
        Ok(Some(Seen { has_others: self.newest.is_some(), changes }))
    }

    /// The table of a version, or of a new one that is put above the newest.
    fn table_of(&self, order: Order, version: &VersionRecord) -> VersionTable {
        let is_newest = self.newest_order().is_none_or(|newest| order >= newest);
        if is_newest && !version.summary.delete_marker { VersionTable::Current } else { VersionTable::Other }
    }

    /// Finds a version by its id.
    pub(crate) fn find(
        &self,
        id: VersionId,
        rows: &Overlay<'_>,
    ) -> Result<Option<(Order, VersionRecord)>, ExecuteError> {
        query::version_of(rows, self.object.bucket.id, self.object.key, id, self.newest.as_ref())
    }

    /// Finds the version that a command changes: the one with this id, or else the current one.
    pub(super) fn named(
        &self,
        id: Option<VersionId>,
        rows: &Overlay<'_>,
    ) -> Result<(Order, VersionRecord), Refused> {
        let (found, missing) = match id {
            Some(id) => (self.find(id, rows)?, Rejection::NoSuchVersion),
            None => (self.newest.clone(), Rejection::NoSuchKey),
        };
        match found {
            None => Err(missing.into()),
            Some((_, version)) if version.summary.delete_marker => {
                Err(Rejection::DeleteMarker { named: id.is_some() }.into())
            }
            Some(found) => Ok(found),
        }
    }

    /// Removes a version. It goes to the trash, or its bytes become garbage.
    pub(crate) fn remove(
        &self,
        (order, version): (Order, &VersionRecord),
        stamps: &mut Stamps,
        rows: &Overlay<'_>,
    ) -> Result<(), ExecuteError> {
        self.detach((order, version), stamps, rows)?;
        self.dispose((order, version), stamps, rows)
    }

    /// Removes the record of a version. The caller becomes the owner of its body.
    pub(crate) fn detach(
        &self,
        (order, version): (Order, &VersionRecord),
        stamps: &Stamps,
        rows: &Overlay<'_>,
    ) -> Result<(), ExecuteError> {
        if self.object.bucket.replication.is_some() {
            let ended = dots(&version.merge_state(order).dots);
            merger::note_removals(self.object.bucket.id, &ended, stamps, rows)?;
        }
        self.remove_record((order, version), rows)
    }

    /// As [`Slot::remove`], but another site can still send the version if its change does not count as applied here.
    pub(super) fn remove_locally(
        &self,
        (order, version): (Order, &VersionRecord),
        stamps: &mut Stamps,
        rows: &Overlay<'_>,
    ) -> Result<(), ExecuteError> {
        self.remove_record((order, version), rows)?;
        self.dispose((order, version), stamps, rows)
    }

    fn remove_record(
        &self,
        (order, version): (Order, &VersionRecord),
        rows: &Overlay<'_>,
    ) -> Result<(), ExecuteError> {
        let ObjectKey { bucket, key } = self.object;
        if version.is_replaceable() {
            search::note_removed_version(bucket.id, key, (order, version), rows)?;
        }
        let mut ended = Vec::new();
        if bucket.replication.is_some() {
            let state = version.merge_state(order);
            ended = dots(&state.dots);
            if state.is_conflict {
                rows.delete(keys::conflict(bucket.id, key, order));
            }
        }
        rows.remove_version(self.table_of(order, version), self.object, (order, version), ended);
        if version.summary.null && !has_one_version(bucket) {
            rows.delete(keys::null_version(bucket.id, key));
        }
        Ok(())
    }

    /// Puts a version whose record was removed into the trash, or lists its bytes as garbage.
    fn dispose(
        &self,
        (order, version): (Order, &VersionRecord),
        stamps: &mut Stamps,
        rows: &Overlay<'_>,
    ) -> Result<(), ExecuteError> {
        let ObjectKey { bucket, key } = self.object;
        let has_trash = rows.format_version() >= usage::FORMAT_VERSION
            || bucket.replication.as_ref().is_some_and(Replication::has_peers);
        if is_planted(PlantedBug::RemovedBytesFreedAtOnce) && version.body != Body::Elsewhere {
            discard_body(&version.body, GarbageClass::AtOnce, stamps, rows);
            return Ok(());
        }
        match &version.body {
            Body::Elsewhere => {
                missing::forget(bucket.id, order, stamps, rows)?;
                // The keeper's trash has the data, and this entry lets users find and restore the version here.
                match keeping::other_keeper(rows, stamps.site(), bucket)? {
                    Some(_) => trash::keep(bucket, key, (order, version), stamps, rows),
                    None => Ok(()),
                }
            }
            // Whoever removed it may have done so by mistake, or a change at another site may bring it back.
            _ if has_trash && !version.summary.delete_marker => {
                trash::keep(bucket, key, (order, version), stamps, rows)
            }
            body => {
                discard_body(body, GarbageClass::AfterGrace, stamps, rows);
                Ok(())
            }
        }
    }

    /// Adds a version without replacing any. Of those that were written as `null`, the newest has that id afterwards.
    pub(crate) fn add(
        &self,
        order: Order,
        mut version: VersionRecord,
        rows: &Overlay<'_>,
    ) -> Result<(), ExecuteError> {
        if self.newest_order().is_some_and(|newest| order > newest) {
            self.retire_newest(rows)?;
        }
        let is_replaceable = version.is_replaceable();
        if is_replaceable {
            // Until it is known which is the newest, the version counts as a conflict.
            let state = MergeState { is_conflict: true, ..version.merge_state(order) };
            version.summary.null = false;
            version.set_merge_state(order, state);
            rows.put_empty(keys::conflict(self.object.bucket.id, self.object.key, order));
        }
        self.put(order, &version, ObjectAction::Put, Vec::new(), rows);
        if is_replaceable { self.reopened(rows)?.settle_null(rows) } else { Ok(()) }
    }

    /// Writes a version. `action` tells the notifications what was done, and `ended` are the dots that it took from
    /// the version.
    pub(crate) fn put(
        &self,
        order: Order,
        version: &VersionRecord,
        action: ObjectAction,
        ended: Vec<Dot>,
        rows: &Overlay<'_>,
    ) {
        rows.put_version(self.table_of(order, version), self.object, (order, version), action, ended);
    }

    /// Writes a version after a change that concerns this site alone.
    pub(crate) fn restate(&self, (order, version): (Order, &VersionRecord), rows: &Overlay<'_>) {
        rows.restate_version(self.table_of(order, version), self.object, (order, version));
    }

    /// Gives the id `null` to the newest of the versions that were written as such. The others are conflicts: clients
    /// know them by their orders.
    pub(crate) fn settle_null(&self, rows: &Overlay<'_>) -> Result<(), ExecuteError> {
        let ObjectKey { bucket, key } = self.object;
        let mut all = self.replaceable(rows)?;
        all.sort_by_key(|(order, _)| std::cmp::Reverse(*order));
        for (place, (order, mut version)) in all.into_iter().enumerate() {
            let is_null = place == 0;
            let row = keys::conflict(bucket.id, key, order);
            match is_null {
                true => {
                    rows.put(keys::null_version(bucket.id, key), &NullVersion(order));
                    rows.delete(row);
                }
                false => rows.put_empty(row),
            }
            if version.summary.null != is_null {
                version.summary.null = is_null;
                let state = version.merge_state(order);
                version.set_merge_state(order, MergeState { is_conflict: !is_null, ..state });
                rows.restate_version(self.table_of(order, &version), self.object, (order, &version));
            }
        }
        Ok(())
    }
}

/// Whether a key of the bucket has one version at most, so that the others need not be looked for.
fn has_one_version(bucket: &BucketRecord) -> bool {
    bucket.versioning == Versioning::Never && bucket.replication.is_none()
}

fn dots(dots: &Dots<Lock>) -> Vec<Dot> {
    dots.iter().map(|(dot, _)| dot).collect()
}

/// The lock of a new version. If the client gave no retention, it gets the default of the bucket.
pub(crate) fn lock_of(bucket: &BucketRecord, requested: Lock, now: Timestamp) -> Result<Lock, Rejection> {
    let Some(lock) = bucket.lock else {
        return if requested == Lock::default() { Ok(requested) } else { Err(Rejection::NoObjectLock) };
    };
    let retention = requested.retention.or(lock.default.map(|default| default.from(now)));
    Ok(Lock { retention, ..requested })
}

pub(super) fn has_tags(attributes: &Attributes, tags: &[(String, String)]) -> bool {
    tags.iter().all(|tag| attributes.tags.contains(tag))
}

fn matches(tags: &[ETag], tag: ETag) -> bool {
    tags.is_empty() || tags.contains(&tag)
}

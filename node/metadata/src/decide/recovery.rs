//! Gets back from other sites what this one has lost, because it was set back to an old state, as from copies of its disks.
//!
//! Each start of a gateway takes the numbers of the site's changes on to the wall clock. So a site that was set back never
//! gives a number again, and its peers know numbers that it never gave by its own account: by that it notices.

use std::collections::BTreeSet;

use mucura_types::{BucketId, SiteId, UserId};

use crate::command::{DirectoryRange, TakeBack};
use crate::decide::{Decided, Refused, bucket, feed, next_number, users};
use crate::execute::ExecuteError;
use crate::hold::{self, HoldCause};
use crate::keys;
use crate::overlay::Overlay;
use crate::query;
use crate::record::{
    AccessKeyRecord, BucketDocument, BucketRecord, DirectoryItem, NamedBucket, NumberGaps, RecoveryRecord,
    Replication, Scope, ScopeRecord, SentItem, UserRecord,
};
use crate::reply::Rejection;
use crate::search::{Fate, begin_after_rollback, note_removed_again};
use crate::site_clock::Stamps;
use crate::{changes, keeping, shares, stewards};

/// How many changes a site may make in a millisecond, on the average, so that its numbers do not overtake the clock.
pub(crate) const NUMBERS_PER_MS: u64 = 16;
/// Starts within as many numbers, a minute, count as one.
pub(crate) const START_NUMBERS: u64 = 60_000 * NUMBERS_PER_MS;
/// No site comes to this number before the year 2200, unless another one sends nonsense.
const NUMBERS_MAX: u64 = 1 << 47;
/// The most starts that are remembered.
const GAPS_MAX: usize = 200;

/// Takes the numbers that the site gives on to the clock. If that is behind them, as after a clock that was years ahead, they go on
/// by a random step, which comes from the gateway that starts.
pub(super) fn begin_run(random: u32, stamps: &mut Stamps, rows: &Overlay<'_>) -> Result<(), ExecuteError> {
    if !query::has_peers(rows)? {
        return Ok(());
    }
    let (last, now) = (stamps.clock().sequence, stamps.settled().0);
    let by_clock = now.saturating_mul(NUMBERS_PER_MS);
    let next = match last.checked_sub(by_clock) {
        None => by_clock,
        // Another gateway has started just now.
        Some(ahead) if ahead < START_NUMBERS => return Ok(()),
        Some(_) => last + 2 + u64::from(random),
    };
    stamps.go_on_after(next);
    next_number(rows, |counters| {
        counters.bucket = counters.bucket.max(now);
        counters.session = counters.session.max(now);
    })?;
    leave_out((last, next), rows)
}

/// Notes that the site was set back, as its metadata is a copy. So it gets back from its peers what it lacks, and until then
/// does not answer as if it had everything. Its next changes get numbers that it never gave.
pub(super) fn begin_after_rebuild(stamps: &mut Stamps, rows: &Overlay<'_>) -> Result<(), ExecuteError> {
    if !query::has_peers(rows)? {
        return Ok(());
    }
    let (last, by_clock) = (stamps.clock().sequence, stamps.settled().0.saturating_mul(NUMBERS_PER_MS));
    // Numbers that are ahead of the clock would be given again after a second rebuild from the same copy.
    let follows_clock = rows.format_version() >= hold::FORMAT_VERSION && by_clock > last.saturating_add(1);
    let next = if follows_clock { by_clock } else { by_clock.max(last.saturating_add(2 * START_NUMBERS)) };
    stamps.go_on_after(next);
    leave_out((last, next), rows)?;
    match note_lost_changes(last + 1, stamps, rows) {
        Err(Refused::Broken(error)) => Err(error),
        Ok(_) | Err(Refused::Rejection(_)) => Ok(()),
    }
}

/// Notes a range of numbers that the site does not give: the last one before it, and the first one after it.
fn leave_out(gap: (u64, u64), rows: &Overlay<'_>) -> Result<(), ExecuteError> {
    let mut gaps = query::number_gaps(rows)?;
    gaps.push(gap);
    let surplus = gaps.len().saturating_sub(GAPS_MAX);
    gaps.drain(..surplus);
    rows.put(keys::NUMBER_GAPS, &NumberGaps(gaps));
    Ok(())
}

/// Notes that a peer has seen a change of this site which it never made by its own account.
pub(crate) fn note_set_back(seen: u64, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided {
    if note_lost_changes(seen, stamps, rows)? {
        hold::start(HoldCause::Rollback, stamps, rows)?;
        if keeping::has_any_keeper(rows)? {
            begin_after_rollback(stamps, rows)?;
        }
    }
    Ok(())
}

/// Starts to fetch the changes around `seen` from the peers. Returns false if their loss is known already.
fn note_lost_changes(seen: u64, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided<bool> {
    let (record, newest) = (query::recovery(rows)?, stamps.clock().sequence);
    let (last, through) = match query::gap_around(rows, seen)? {
        Some(gap) => gap,
        // The clock stands before the time at which the lost changes were made. No other site has heard of what this one did
        // since its last start, as that would have told it.
        None if (newest + 1..NUMBERS_MAX).contains(&seen) => {
            let through = seen.saturating_add(START_NUMBERS);
            let started =
                query::number_gaps(rows)?.into_iter().rfind(|(last, next)| next - last > START_NUMBERS);
            stamps.go_on_after(through);
            leave_out((newest, through), rows)?;
            (started.map_or(newest, |(last, _)| last), through)
        }
        None => return Err(Rejection::OutOfTurn.into()),
    };
    if through <= record.through {
        return Ok(false);
    }
    let lost = Lost { last, through };
    for (bucket, before) in query::bucket_scopes(rows)? {
        let replication = query::bucket_by_id(rows, bucket)?.and_then(|bucket| bucket.replication);
        if let Some(replication) = replication.filter(Replication::has_peers) {
            rows.put(keys::scope(Scope::Bucket(bucket)), &lacking(before, &replication, lost, stamps));
        }
    }
    let mut directory = query::scope(rows, Scope::Directory)?;
    directory.trimmed = directory.trimmed.max(through);
    rows.put(keys::scope(Scope::Directory), &directory);
    stewards::note_rollback(stamps, rows)?;
    let pending = query::peers(rows)?.into_keys().collect();
    let new = RecoveryRecord { last, through, pending, ..RecoveryRecord::default() };
    rows.put(keys::RECOVERY, &new);
    Ok(true)
}

/// The numbers of the changes that a site may lack.
#[derive(Clone, Copy)]
struct Lost {
    /// The last change before them.
    last: u64,
    /// The last of them.
    through: u64,
}

/// The state of a bucket that may lack what this site did itself. It is compared with all other sites, as each may have heard more
/// than the others, and they compare it too.
fn lacking(before: ScopeRecord, replication: &Replication, lost: Lost, stamps: &Stamps) -> ScopeRecord {
    let others = replication.sites.iter().copied().filter(|site| *site != stamps.site());
    let mut context = before.context.clone();
    if before.lost_through == 0 {
        // What it did before is here, or was removed.
        context.raise(stamps.site(), lost.last);
    }
    ScopeRecord {
        context,
        trimmed: before.trimmed.max(lost.through),
        comparison: None,
        lost_through: lost.through,
        to_compare: others.collect(),
        ..before
    }
}

/// Takes over what another site knows of this one's users, access keys and buckets. What was changed here since the site was
/// set back stays.
pub(crate) fn take_back(take: &TakeBack, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided {
    let TakeBack { from, through, items, range } = take;
    let mut record = query::recovery(rows)?;
    if !record.pending.contains(from) {
        return Err(Rejection::OutOfTurn.into());
    }
    // Only a site that this one knows to have managed its users may say that its copy is the latest.
    let through = if *through == u64::MAX && !record.managed_by.contains(from) { 0 } else { *through };
    let is_other = record.taken_from.is_some_and(|last| last != *from);
    if through > 0 && through >= record.taken_back {
        let changed = query::directory_changed_since(rows, record.through)?;
        // Two sites have managed the users apart, or this one did so without a note of it: what either took away stays away.
        if record.only_revokes || (through == u64::MAX && is_other && record.taken_back == u64::MAX) {
            items.iter().try_for_each(|item| revoke(item, stamps, rows))?;
        } else {
            take_items(items, range, &changed, &record, stamps, rows)?;
        }
        (record.taken_back, record.taken_from) = (through, Some(*from));
    }
    if range.end.is_none() {
        record.pending.remove(from);
        // All other sites compare the whole directory, as they may not have heard what was taken back.
        let mut directory = query::scope(rows, Scope::Directory)?;
        directory.trimmed = stamps.end_change();
        rows.put(keys::scope(Scope::Directory), &directory);
    }
    rows.put(keys::RECOVERY, &record);
    changes::forget(stamps.site(), rows);
    Ok(())
}

fn take_items(
    items: &[SentItem],
    range: &DirectoryRange,
    changed: &BTreeSet<DirectoryItem>,
    recovery: &RecoveryRecord,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Result<(), ExecuteError> {
    let known: BTreeSet<DirectoryItem> = items.iter().map(SentItem::item).collect();
    for item in items.iter().filter(|item| !changed.contains(&item.item())) {
        replace(item, changed, recovery, stamps, rows)?;
    }
    let mut here = query::items_from(rows, stamps.site(), false, range.start.as_ref(), usize::MAX)?;
    here.retain(|item| range.end.as_ref().is_none_or(|end| item < end));
    for item in here.into_iter().rev().filter(|item| !known.contains(item) && !changed.contains(item)) {
        remove(&item, rows)?;
    }
    Ok(())
}

pub(crate) fn note_revoked(access_key: &str, rows: &Overlay<'_>) -> Result<(), ExecuteError> {
    note_removed_again(Fate::AccessKeyRevoked, (BucketId(0), access_key.as_bytes(), 0), None, rows)
}

/// Disables an access key that was disabled at another site.
fn revoke(item: &SentItem, stamps: &Stamps, rows: &Overlay<'_>) -> Result<(), ExecuteError> {
    if let SentItem::AccessKey { access_key, record: Some(record) } = item
        && !record.enabled
        && let Some(here) =
            query::user_by_key(rows, access_key)?.filter(|here| here.user.site() == stamps.site())
    {
        if here.enabled {
            note_revoked(access_key, rows)?;
        }
        users::put_key(access_key, &AccessKeyRecord { enabled: false, ..here }, stamps, rows)?;
    }
    Ok(())
}

fn replace(
    item: &SentItem,
    changed: &BTreeSet<DirectoryItem>,
    recovery: &RecoveryRecord,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Result<(), ExecuteError> {
    let own = stamps.site();
    match item {
        SentItem::User { user, record: Some(record) } if user.site() == own => {
            replace_user(*user, record, rows)
        }
        SentItem::AccessKey { access_key, record: Some(record) } if record.user.site() == own => {
            // The user may have been removed since.
            if query::user(rows, record.user)?.is_some() {
                if !record.enabled && query::user_by_key(rows, access_key)?.is_some_and(|here| here.enabled) {
                    note_revoked(access_key, rows)?;
                }
                // A new version for an enabled key would override a steward that has disabled it meanwhile.
                if record.enabled {
                    rows.put_access_key(access_key, record);
                } else {
                    users::put_key(access_key, record, stamps, rows)?;
                }
            }
            Ok(())
        }
        // What has its home elsewhere, that site tells.
        SentItem::Bucket { bucket, record: Some(named) } if home(named) == Some(own) => {
            replace_bucket(*bucket, named, changed, recovery, stamps, rows)
        }
        SentItem::Document { bucket: id, document, text: Some(text) } => {
            let Some(name) = query::bucket_name(rows, *id)? else { return Ok(()) };
            let Some(mut record) = query::bucket(rows, &name)? else { return Ok(()) };
            bucket::replace_document(&mut record, *document, Some(text), rows)?;
            rows.put_bucket(&name, &record);
            Ok(())
        }
        _ => Ok(()),
    }
}

fn replace_user(user: UserId, record: &UserRecord, rows: &Overlay<'_>) -> Result<(), ExecuteError> {
    let before = query::user(rows, user)?;
    let name = match &before {
        // The other site may show the user under another name.
        Some(before) => before.name.clone(),
        None => free_name(&record.name, user.site(), |name| Ok(query::user_by_name(rows, name)?.is_none()))?,
    };
    if let Some(before) = before {
        rows.remove_user(user, &before);
    }
    rows.put_user(user, &UserRecord { name, ..record.clone() });
    Ok(())
}

fn home(named: &NamedBucket) -> Option<SiteId> {
    named.record.replication.as_ref().map(|replication| replication.home)
}

fn replace_bucket(
    id: BucketId,
    named: &NamedBucket,
    changed: &BTreeSet<DirectoryItem>,
    recovery: &RecoveryRecord,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Result<(), ExecuteError> {
    let Some(new) = &named.record.replication else { return Ok(()) };
    let lost = Lost { last: recovery.last, through: recovery.through };
    let scope = Scope::Bucket(id);
    let Some(name) = query::bucket_name(rows, id)? else {
        let name = free_name(&named.name, stamps.site(), |name| Ok(query::bucket(rows, name)?.is_none()))?;
        rows.create_bucket(&name, &BucketRecord { documents: Vec::new(), ..named.record.clone() });
        rows.put(keys::scope(scope), &lacking(ScopeRecord::default(), new, lost, stamps));
        return Ok(());
    };
    let Some(mut before) = query::bucket(rows, &name)? else { return Ok(()) };
    for document in before.documents.clone() {
        // Each site has its own notifications.
        let is_kept = document == BucketDocument::Notification
            || named.record.documents.contains(&document)
            || changed.contains(&DirectoryItem::Document { bucket: id, document });
        if !is_kept {
            bucket::replace_document(&mut before, document, None, rows)?;
        }
    }
    if before.replication.as_ref().map(|old| &old.sites) != Some(&new.sites) {
        let old = query::scope(rows, scope)?;
        feed::change_sites(id, before.replication.as_ref(), new, stamps, rows)?;
        if new.has_peers() && lost.through > 0 {
            let trimmed = query::scope(rows, scope)?.trimmed;
            let record = lacking(ScopeRecord { trimmed, ..old }, new, lost, stamps);
            rows.put(keys::scope(scope), &record);
        }
    }
    rows.change_bucket_owner(&name, before.owner, named.record.owner);
    rows.put_bucket(&name, &BucketRecord { documents: before.documents, ..named.record.clone() });
    Ok(())
}

/// Removes users and keys that had been removed before the site was set back. Buckets stay, as they may hold the only copy of
/// something.
fn remove(item: &DirectoryItem, rows: &Overlay<'_>) -> Result<(), ExecuteError> {
    match item {
        DirectoryItem::User(user) => {
            if let Some(record) = query::user(rows, *user)? {
                note_removed_again(
                    Fate::UserRemoved,
                    (BucketId(0), record.name.as_bytes(), user.0),
                    None,
                    rows,
                )?;
                users::remove(*user, &record, rows)?;
            }
        }
        DirectoryItem::AccessKey(access_key) => {
            if let Some(record) = query::user_by_key(rows, access_key)? {
                note_revoked(access_key, rows)?;
                rows.remove_access_key(access_key, record.user);
            }
        }
        DirectoryItem::Bucket(_) | DirectoryItem::Document { .. } => {}
    }
    Ok(())
}

/// The name that something had here before another site took it over, where it may have got the number of this site. If the
/// name is taken by now, a count is added.
fn free_name(
    name: &str,
    own: SiteId,
    is_free: impl Fn(&str) -> Result<bool, ExecuteError>,
) -> Result<String, ExecuteError> {
    let first = name.split_once(&format!("--{own}")).map_or(name, |(first, _)| first);
    let mut free = first.to_owned();
    for count in 2u32.. {
        if is_free(&free)? {
            break;
        }
        free = format!("{first}-{count}");
    }
    Ok(free)
}

/// Goes on with what this site has, though it could not get back all that it has lost.
pub(crate) fn end(stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided {
    let mut record = query::recovery(rows)?;
    record.pending.clear();
    rows.put(keys::RECOVERY, &record);
    for (bucket, mut scope) in query::bucket_scopes(rows)? {
        // A first copy goes on.
        if !scope.to_compare.is_empty() {
            shares::suspend_after_rollback((bucket, &scope), 0, stamps, rows)?;
            scope.found_all(stamps);
            rows.put(keys::scope(Scope::Bucket(bucket)), &scope);
        }
    }
    Ok(())
}

impl ScopeRecord {
    /// Notes that what is not here of this site's own changes was removed.
    pub(super) fn found_all(&mut self, stamps: &Stamps) {
        self.context.raise(stamps.site(), stamps.clock().sequence);
        self.lost_through = 0;
        self.to_compare.clear();
    }
}

//! Decides whether this site replicates a bucket of another site, and keeps its copy when the replication ends.
//!
//! Invariant: from format version 2 on, nothing that another site sends removes a copy that holds a version. The copy is
//! detached instead: it is read-only, and only an operator of this site can remove it.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use bytes::Bytes;
use mucura_types::{BucketId, Order, SiteId, Timestamp};

use crate::changes;
use crate::decide::{Decided, bucket, check_text, feed};
use crate::execute::ExecuteError;
use crate::keeping::{self, KeepingRefusal};
use crate::keys;
use crate::overlay::Overlay;
use crate::query::{self, COPY_NOTES_MAX};
use crate::record::{
    APPROVE_INCOMING, Admission, Brake, BucketRecord, CopyNote, DirectoryItem, IncomingBucket, NamedBucket,
    Replication, ReplicationDocument, Scope, ScopeRecord, SettingValue,
};
use crate::reply::{MalformedCommand, Rejection};
use crate::site_clock::Stamps;
use crate::usage::CEILINGS_FORMAT_VERSION;

/// The longest replication configuration that is kept as it was put, in bytes. It has to fit into one row.
pub const REPLICATION_DOCUMENT_BYTES_MAX: usize = 24 << 10;

/// Whether this site accepts a bucket that it does not replicate yet. If not, the bucket is listed for the operator.
pub(super) fn admit(
    offered: &NamedBucket,
    home: SiteId,
    stamps: &Stamps,
    rows: &Overlay<'_>,
) -> Result<bool, ExecuteError> {
    // A bucket whose home has moved here would have no home at all if it were refused.
    if rows.format_version() < 2 || home == stamps.site() {
        return Ok(true);
    }
    let setting: Option<SettingValue> = query::get(rows, &keys::setting(APPROVE_INCOMING))?;
    let needs_approval = setting.is_some_and(|setting| setting.0 != 0);
    let known = query::incoming_bucket(rows, offered.record.id)?;
    let admission = match known.as_ref().map(|known| known.admission) {
        // Even if the setting is off by now, because only an approval asks for the documents of the bucket again.
        Some(admission @ (Admission::Refused | Admission::Waiting)) => admission,
        None if needs_approval => Admission::Waiting,
        None | Some(Admission::Accepted) => return Ok(true),
    };
    let since = known.map_or(stamps.timestamp(), |known| known.since);
    let record =
        IncomingBucket { from: home, name: offered.name.clone(), admission, since, is_offered: true };
    rows.put(keys::incoming_bucket(offered.record.id), &record);
    Ok(false)
}

/// Records that a bucket was accepted under the name `local_name`.
pub(super) fn note_accepted(
    offered: &NamedBucket,
    local_name: &str,
    from: SiteId,
    stamps: &Stamps,
    rows: &Overlay<'_>,
) {
    if rows.format_version() < 2 {
        return;
    }
    let row = keys::incoming_bucket(offered.record.id);
    if local_name == offered.name {
        return rows.delete(row);
    }
    let (name, admission, since) = (offered.name.clone(), Admission::Accepted, stamps.timestamp());
    rows.put(row, &IncomingBucket { from, name, admission, since, is_offered: true });
}

/// Records that a site no longer replicates a bucket to this one.
pub(super) fn withdraw(bucket: BucketId, from: SiteId, rows: &Overlay<'_>) -> Result<(), ExecuteError> {
    match query::incoming_bucket(rows, bucket)?.filter(|known| known.from == from) {
        Some(known) if known.admission == Admission::Refused => {
            rows.put(keys::incoming_bucket(bucket), &IncomingBucket { is_offered: false, ..known });
        }
        Some(_) => rows.delete(keys::incoming_bucket(bucket)),
        None => {}
    }
    Ok(())
}

/// Ends the replication of a copy because its home site says so. An empty copy is removed.
pub(super) fn end(
    name: &str,
    copy: &BucketRecord,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Result<(), ExecuteError> {
    if copy.is_detached() {
        Ok(())
    } else if rows.format_version() < 2 || query::bucket_by_id_is_empty(rows, copy.id)? {
        bucket::remove(name, copy, stamps, rows)
    } else {
        detach(name, copy, stamps, rows)
    }
}

fn detach(name: &str, copy: &BucketRecord, stamps: &Stamps, rows: &Overlay<'_>) -> Result<(), ExecuteError> {
    let Some(before) = &copy.replication else { return Ok(()) };
    let scope = Scope::Bucket(copy.id);
    for site in &before.sites {
        crate::replicas::forget_peer(copy.id, *site, rows);
    }
    let record = ScopeRecord { comparison: None, brake: Brake::default(), ..query::scope(rows, scope)? };
    rows.put(keys::scope(scope), &record);
    let replication = Replication { sites: vec![stamps.site()], ..before.clone() };
    keeping::note_sites(copy.id, &replication, stamps.site(), rows)?;
    rows.put_bucket(name, &BucketRecord { replication: Some(replication), ..copy.clone() });
    Ok(())
}

/// Prepares a detached copy for replication. The site forgets which changes it had applied and compares the bucket as if
/// it were new. Otherwise other sites would take the versions that the copy lacks for deleted ones.
pub(super) fn attach(
    copy: &BucketRecord,
    new: &Replication,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Result<(), ExecuteError> {
    feed::change_sites(copy.id, copy.replication.as_ref(), new, stamps, rows)?;
    let scope = Scope::Bucket(copy.id);
    let (trimmed, lost_through) = (query::scope(rows, scope)?.trimmed, stamps.clock().sequence);
    rows.put(keys::scope(scope), &ScopeRecord { trimmed, lost_through, ..ScopeRecord::default() });
    Ok(())
}

pub(crate) fn approve(bucket: BucketId, stamps: &Stamps, rows: &Overlay<'_>) -> Decided {
    let Some(known) = query::incoming_bucket(rows, bucket)?.filter(|known| known.is_offered) else {
        return Err(Rejection::NotIncoming.into());
    };
    compare_buckets_again(known.from, rows)?;
    let record = IncomingBucket { admission: Admission::Accepted, since: stamps.timestamp(), ..known };
    rows.put(keys::incoming_bucket(bucket), &record);
    Ok(())
}

/// Has this site ask another one for all its buckets and their documents once more.
fn compare_buckets_again(site: SiteId, rows: &Overlay<'_>) -> Result<(), ExecuteError> {
    if let Some(mut followed) = query::followed_directory(rows, site)? {
        let first = DirectoryItem::Bucket(BucketId(0));
        followed.next = Some(followed.next.map_or(first.clone(), |next| next.min(first)));
        rows.put(keys::followed_directory(site), &followed);
    }
    Ok(())
}

/// Detaches a copy because an operator of this site says so, or refuses a bucket that waits for approval.
pub(crate) fn refuse(bucket: BucketId, stamps: &Stamps, rows: &Overlay<'_>) -> Decided {
    let mut record = query::incoming_bucket(rows, bucket)?;
    if let Some(name) = query::bucket_name(rows, bucket)?
        && let Some(copy) = query::bucket(rows, &name)?
    {
        let home = copy.replication.as_ref().map(|replication| replication.home);
        let from = home.filter(|home| *home != stamps.site()).ok_or(Rejection::NotIncoming)?;
        if !copy.is_detached() && keeping::keeping(rows, bucket)?.is_some_and(|it| it.keeper == stamps.site())
        {
            return Err(KeepingRefusal::KeeperLeaves { site: query::site_name(rows, stamps.site())? }.into());
        }
        let is_offered = !copy.is_detached() || record.as_ref().is_some_and(|known| known.is_offered);
        detach(&name, &copy, stamps, rows)?;
        let name = record.map_or(name, |known| known.name);
        let (admission, since) = (Admission::Refused, stamps.timestamp());
        record = Some(IncomingBucket { from, name, admission, since, is_offered });
    }
    let record = record.ok_or(Rejection::NotIncoming)?;
    let record = IncomingBucket { admission: Admission::Refused, since: stamps.timestamp(), ..record };
    rows.put(keys::incoming_bucket(bucket), &record);
    // Only the home site tells others about the bucket.
    changes::forget(stamps.site(), rows);
    Ok(())
}

pub(crate) fn remove(
    bucket: BucketId,
    locked_until: Timestamp,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Decided {
    let name = query::bucket_name(rows, bucket)?.ok_or(Rejection::NoSuchBucket)?;
    let copy = query::bucket(rows, &name)?.filter(BucketRecord::is_detached).ok_or(Rejection::NotDetached)?;
    if locked_until > stamps.settled() || has_later_lock(bucket, stamps.settled(), rows)? {
        return Err(Rejection::Locked.into());
    }
    bucket::remove(&name, &copy, stamps, rows)?;
    changes::forget(stamps.site(), rows);
    Ok(())
}

/// Remembers a version of a detached copy whose lock has changed. The sender of a removal has looked at the locks
/// before, so the removal checks these versions again.
pub(super) fn note_lock(bucket: &BucketRecord, (key, order): (&Bytes, Order), rows: &Overlay<'_>) {
    if bucket.is_detached() && rows.format_version() >= CEILINGS_FORMAT_VERSION {
        rows.put_opaque(keys::lock_in_copy(bucket.id, order), key.clone());
    }
}

fn has_later_lock(bucket: BucketId, now: Timestamp, rows: &Overlay<'_>) -> Result<bool, ExecuteError> {
    let mut noted = Vec::new();
    query::each(rows, keys::all(&keys::locks_in_copy(bucket)), |row, key| {
        let order = row.last_chunk().ok_or(ExecuteError::Key { what: "lock in a copy" })?;
        noted.push((Bytes::copy_from_slice(key), Order::from_inverted_bytes(*order)));
        Ok(ControlFlow::Continue(()))
    })?;
    for (key, order) in noted {
        if query::version_at(rows, bucket, &key, order)?
            .is_some_and(|it| !it.attributes.lock.allows_deletion(now, false))
        {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Stores what another site reports about its copies of this site's buckets.
pub(crate) fn note(site: SiteId, notes: &BTreeMap<BucketId, CopyNote>, rows: &Overlay<'_>) -> Decided {
    if !query::peers(rows)?.contains_key(&site) {
        return Err(Rejection::NoSuchPeer.into());
    }
    if notes.len() > COPY_NOTES_MAX {
        return Err(Rejection::Malformed(MalformedCommand::TextLength).into());
    }
    if !forget_notes(site, rows)? {
        // Both sites are at format version 2 for the first time, so notification rules have not arrived before.
        compare_buckets_again(site, rows)?;
    }
    rows.put_empty(keys::copy_notes_of(site));
    for (bucket, note) in notes {
        match note {
            CopyNote::Renamed(name) => check_text(name)?,
            // The site may remove its copy at any time, so no version counts as replicated.
            CopyNote::Waiting | CopyNote::Refused => {
                crate::replicas::forget_peer(*bucket, site, rows);
            }
        }
        rows.put(keys::copy_note(site, *bucket), note);
    }
    Ok(())
}

/// Removes the notes of a site, and returns whether it has ever sent any.
fn forget_notes(site: SiteId, rows: &Overlay<'_>) -> Result<bool, ExecuteError> {
    let Some(notes) = query::copy_notes_from(rows, site)? else { return Ok(false) };
    rows.delete(keys::copy_notes_of(site));
    notes.into_keys().for_each(|bucket| rows.delete(keys::copy_note(site, bucket)));
    Ok(true)
}

/// Removes what this site and another have recorded about each other's buckets, because their link ends.
pub(super) fn forget_site(site: SiteId, rows: &Overlay<'_>) -> Result<(), ExecuteError> {
    forget_notes(site, rows)?;
    query::incoming_buckets(rows)?.into_iter().try_for_each(|(bucket, _)| withdraw(bucket, site, rows))
}

pub(crate) fn set_document(
    bucket: BucketId,
    document: Option<&ReplicationDocument>,
    rows: &Overlay<'_>,
) -> Decided {
    query::bucket_name(rows, bucket)?.ok_or(Rejection::NoSuchBucket)?;
    match document {
        Some(document) if document.text.len() > REPLICATION_DOCUMENT_BYTES_MAX => {
            return Err(Rejection::Malformed(MalformedCommand::TextLength).into());
        }
        Some(document) => rows.put(keys::replication_document(bucket), document),
        None => rows.delete(keys::replication_document(bucket)),
    }
    Ok(())
}

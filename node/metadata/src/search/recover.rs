//! Stores a version that a rebuilt site has found. Its data stays where it was found.

use mucura_types::{Order, PlantedBug, RetentionMode, SiteId, is_planted};

use super::findings::{self, Fate, Finding};
use super::history::{Dates, Place, versions_since};
use super::lost_and_found::{keep_overwritten, put_aside};
use super::notes::{last_removal, reached_peer};
use super::uploads;
use crate::command::{FoundData, KeyClaim, RecoverFile, RecoverVersion};
use crate::decide::garbage::discard_body;
use crate::decide::object::{add_marker, check_attributes};
use crate::decide::version::{Slot, lock_of};
use crate::decide::{Decided, missing};
use crate::overlay::Overlay;
use crate::query::{self, Found};
use crate::record::{
    Attributes, Body, BucketRecord, GarbageClass, Lineage, Lock, ObjectAction, RebuildRecord, TrashPlace,
    TrashedVersion, VersionRecord, VersionSummary, Versioning,
};
use crate::reply::Rejection;
use crate::shares::ShareSet;
use crate::site_clock::Stamps;
use crate::{keys, placement};

pub(crate) fn recover_version(found: &RecoverVersion, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided {
    let RecoverVersion { bucket, key, body, copy, summary, seal, attributes, written, after } = found.clone();
    let (data, claim) = (FoundData::Body { body, copy, seal }, KeyClaim::Unconditional);
    recover_file(&RecoverFile { bucket, key, data, summary, attributes, written, after, claim }, stamps, rows)
}

pub(crate) fn recover_file(found: &RecoverFile, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided {
    let (RecoverFile { key, summary, .. }, write) = (found, found.data.write());
    let rebuild = query::unended_rebuild(rows)?.ok_or(Rejection::OutOfTurn)?;
    match found.data {
        FoundData::Upload { id, .. } => uploads::close(id, summary.size, &rebuild, rows)?,
        _ if placement::is_live(rows, write)? || query::garbage_of_write(rows, write)?.is_some() => {
            return Ok(());
        }
        FoundData::Body { .. } => {}
    }
    check_attributes(
        key,
        &Attributes { storage_class: summary.storage_class.clone(), ..found.attributes.clone() },
    )?;
    let bucket = query::bucket_by_id(rows, found.bucket)?.ok_or(Rejection::NoSuchBucket)?;
    match query::refusal_of_write(rows, &bucket, false)? {
        _ if query::is_incomplete(rows, bucket.id)? => return Err(Rejection::BucketRecovers.into()),
        // The write was accepted before the bucket's home changed.
        None | Some(Rejection::WrittenElsewhere { .. }) => {}
        Some(refusal) => return Err(refusal.into()),
    }
    let (fate, bucket, key) = match &found.claim {
        KeyClaim::LostAndFound { doubt, bucket: from, key: name } => {
            let slot = Slot::open(&bucket, key, rows)?;
            attach_data(found, rows)?;
            put_aside(&slot, version_of(&slot, found, Lock::default(), rows), stamps, rows)?;
            (Fate::LostAndFound { doubt: *doubt, bucket: bucket.id, key: key.clone() }, *from, name.clone())
        }
        _ => (put_back(&bucket, found, &rebuild, stamps, rows)?, bucket.id, key.clone()),
    };
    if !matches!(fate, Fate::AtOtherSite | Fate::Completed | Fate::LostAndFound { .. })
        && let Some(bucket) = query::bucket_by_id(rows, bucket)?
    {
        ShareSet::load(&bucket, rows)?.note_recovered(&key, stamps, rows)?;
    }
    let finding =
        Finding { fate, bucket, key, write, size: Some(summary.size), written: Some(summary.modified) };
    Ok(findings::note(rebuild.begun, &finding, rows)?)
}

fn put_back(
    bucket: &BucketRecord,
    found: &RecoverFile,
    rebuild: &RebuildRecord,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Decided<Fate> {
    let versions = versions_since(rows, bucket.id, &found.key, found.summary.modified)?;
    match find_same(found, &versions, stamps, rows)? {
        Some((_, version)) if version.body != Body::Elsewhere => {
            if let parts @ Body::Parts(_) = body_of(found) {
                discard_body(&parts, GarbageClass::AtOnce, stamps, rows);
            }
            Ok(Fate::AtOtherSite)
        }
        Some((order, version)) => {
            attach_data(found, rows)?;
            missing::forget(bucket.id, *order, stamps, rows)?;
            let version = VersionRecord { body: body_of(found), ..version.clone() };
            Slot::open(bucket, &found.key, rows)?.restate((*order, &version), rows);
            Ok(Fate::Completed)
        }
        None if found.claim == KeyClaim::SameData => Err(Rejection::PreconditionFailed.into()),
        None => {
            attach_data(found, rows)?;
            let history = (&versions[..], Dates::in_bucket(rows, bucket.id)?);
            let place = Place::find(history, (found.written, found.after), stamps.site(), rebuild);
            let next = versions[..place.later.len()].last();
            let fate = insert(bucket, found, place, stamps, rows)?;
            // A rejection undoes the insertion.
            let fate =
                check_uncontested(found, fate, [versions.first(), next], (rebuild, stamps.site()), rows)?;
            let (Fate::Overwrote, KeyClaim::KeepingEarlier { earlier, .. }) = (&fate, &found.claim) else {
                return Ok(fate);
            };
            let replaced = versions.first().map(|(order, _)| *order);
            let earlier = earlier.as_ref().filter(|it| Some(it.order) == replaced);
            let finding =
                keep_overwritten(found, earlier.ok_or(Rejection::PreconditionFailed)?, stamps, rows)?;
            findings::note(rebuild.begun, &finding, rows)?;
            Ok(Fate::Current)
        }
    }
}

/// Fails if a found file has displaced a different one, or was displaced by one. `newest` was the newest version of the
/// key, and `next` is the one that follows the found file.
fn check_uncontested(
    found: &RecoverFile,
    fate: Fate,
    [newest, next]: [Option<&(Order, VersionRecord)>; 2],
    (rebuild, own): (&RebuildRecord, SiteId),
    rows: &Overlay<'_>,
) -> Decided<Fate> {
    let RecoverFile { bucket, key, claim, .. } = found;
    let (KeyClaim::Uncontested(state) | KeyClaim::KeepingEarlier { state, .. }) = claim else {
        return Ok(fate);
    };
    match (&fate, newest.filter(|(_, version)| !version.summary.delete_marker), next) {
        (Fate::Current, Some((order, earlier)), _) => {
            let is_concurrent = order.site != own && earlier.arrived() > rebuild.copied;
            // Its lock must stay in force, and its bucket keeps the earlier version.
            let is_locked = query::current_version(rows, *bucket, key)?
                .is_some_and(|(_, it)| !it.attributes.lock.allows_deletion(rebuild.begun, false));
            if !(is_concurrent
                || is_locked
                || state.is_some_and(|state| state.shows_removal_of(*order, earlier, rebuild.copied)))
            {
                return Err(Rejection::PreconditionFailed.into());
            }
            Ok(query::version_at(rows, *bucket, key, *order)?.map_or(Fate::Overwrote, |_| fate))
        }
        // The later file was recovered first, so its shards were not compared with this one.
        (
            Fate::Superseded,
            _,
            Some((_, VersionRecord { body: Body::Chunks(later) | Body::Parts(later), .. })),
        ) if findings::is_recovered(rows, rebuild.begun, (*bucket, key), *later)? => {
            Err(Rejection::PreconditionFailed.into())
        }
        _ => Ok(fate),
    }
}

fn attach_data(found: &RecoverFile, rows: &Overlay<'_>) -> Decided {
    let FoundData::Body { body, copy, seal } = &found.data else { return Ok(()) };
    placement::attach_body(*body, copy, seal.map_or(found.summary.size, |seal| seal.stored), rows)
}

fn body_of(found: &RecoverFile) -> Body {
    match found.data {
        FoundData::Body { body, .. } => Body::Chunks(body),
        FoundData::Upload { id, .. } => Body::Parts(id),
    }
}

fn version_of(slot: &Slot<'_>, found: &RecoverFile, lock: Lock, rows: &Overlay<'_>) -> VersionRecord {
    let null = slot.bucket().versioning != Versioning::Enabled;
    VersionRecord {
        summary: VersionSummary { null, delete_marker: false, ..found.summary.clone() },
        body: body_of(found),
        seal: found.data.seal(),
        attributes: Attributes { lock, storage_class: None, ..found.attributes.clone() },
        merge: None,
        seen: None,
        lineage: slot.inherited(rows),
    }
}

/// The version with the same data among those that this site had lost, and that a linked site has sent back.
fn find_same<'a>(
    found: &RecoverFile,
    versions: &'a [(Order, VersionRecord)],
    stamps: &Stamps,
    rows: &Overlay<'_>,
) -> Found<Option<&'a (Order, VersionRecord)>> {
    let recovery = query::recovery(rows)?;
    let lost = found.after.unwrap_or(0).max(recovery.last).saturating_add(1)..=recovery.through;
    let same = versions.iter().filter(|(order, version)| {
        let VersionSummary { size, etag, delete_marker, .. } = version.summary;
        let has_same_key = match &found.data {
            // The salt in its seal is unique.
            FoundData::Body { .. } => true,
            FoundData::Upload { same_key, .. } => {
                same_key.contains(order)
                    || (version.attributes.encryption.is_none() && found.attributes.encryption.is_none())
            }
        };
        order.site == stamps.site()
            && lost.contains(&order.sequence)
            && (size, etag, version.seal, delete_marker)
                == (found.summary.size, found.summary.etag, found.data.seal(), false)
            && has_same_key
    });
    Ok(same.min_by_key(|(order, version)| (version.body != Body::Elsewhere, *order)))
}

/// Whether a linked site may have received the version. It does not have it now, so it would have removed it.
fn may_be_removed(found: &RecoverFile, rows: &Overlay<'_>) -> Found<bool> {
    if is_planted(PlantedBug::PeerRemovalReverted) {
        return Ok(false);
    }
    let after = found.after.unwrap_or(0).max(query::recovery(rows)?.last);
    Ok(reached_peer(rows, found.bucket)? > after)
}

fn insert(
    bucket: &BucketRecord,
    found: &RecoverFile,
    mut place: Place,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Decided<Fate> {
    let (own, now) = (stamps.site(), stamps.settled());
    let slot = Slot::open(bucket, &found.key, rows)?;
    let lock = lock_of(bucket, found.attributes.lock, found.summary.modified)?;
    let mut version = version_of(&slot, found, lock, rows);
    let null = version.summary.null;
    let is_undeletable = lock
        .retention
        .is_some_and(|retention| retention.mode == RetentionMode::Compliance && retention.until > now);
    let is_doubtful = !is_undeletable && may_be_removed(found, rows)?;
    let was_removed_later = last_removal(rows, bucket.id, &found.key)? > place.at;
    // A later write at another site had not seen this version, so both stay.
    let was_replaced = place.later.iter().any(|later| later.site == own || bucket.replication.is_none());
    let trashed = match (null && (was_replaced || was_removed_later), is_doubtful) {
        (true, _) => Some(Fate::Superseded),
        (false, true) if lock.allows_deletion(now, false) => Some(Fate::MaybeRemoved),
        (false, _) => None,
    };
    let must_be_hidden = is_doubtful || (was_removed_later && slot.current().is_none());
    if must_be_hidden && trashed.is_none() {
        place.stay_below_newest();
    }
    let order = Order { time: place.time(), site: own, sequence: stamps.next_change() };
    if let Some(fate) = trashed {
        // Its position in the trash is that of its own time, so that restoring a key prefers what was removed later.
        let at = TrashPlace { key: found.key.clone(), change: found.after.unwrap_or(0), order };
        rows.put(keys::trash(bucket.id, &at), &TrashedVersion { removed: stamps.timestamp(), version });
        stamps.end_change();
        return Ok(fate);
    }
    version.seen = slot.seen(stamps, rows)?;
    if null && bucket.replication.is_none() {
        slot.make_room(stamps, rows)?;
        slot.put(order, &version, ObjectAction::Put, Vec::new(), rows);
        return Ok(Fate::Current);
    }
    if null {
        remove_own_versions(&slot, stamps, rows)?;
    }
    slot.reopened(rows)?.add(order, version, rows)?;
    if !place.later.is_empty() {
        return Ok(Fate::Older);
    }
    if must_be_hidden {
        // Sites know versions by the number of their change, so the marker needs one of its own.
        stamps.end_change();
        let slot = slot.reopened(rows)?;
        slot.retire_newest(rows)?;
        add_marker(&slot, found.summary.owner, (false, Lineage::default()), stamps, rows)?;
        return Ok(Fate::Older);
    }
    Ok(Fate::Current)
}

/// Removes the versions that the found one has overwritten for certain. Those of other sites may not have arrived by then.
fn remove_own_versions(slot: &Slot<'_>, stamps: &mut Stamps, rows: &Overlay<'_>) -> Found<()> {
    for (order, version) in slot.replaceable(rows)? {
        if order.site == stamps.site() {
            let slot = slot.reopened(rows)?;
            slot.remove((order, &version), stamps, rows)?;
            slot.promote_after(order, rows)?;
        }
    }
    Ok(())
}

//! Stores a version that a rebuilt site has found. Its data stays where it was found.

use mucura_types::{Order, PlantedBug, RetentionMode, is_planted};

use super::findings::{self, Fate, Finding};
use super::history::{Dates, Place, versions_since};
use super::notes::{last_removal, reached_peer};
use crate::command::RecoverVersion;
use crate::decide::object::{add_marker, check_attributes};
use crate::decide::version::{Slot, lock_of};
use crate::decide::{Decided, missing};
use crate::overlay::Overlay;
use crate::query::{self, Found};
use crate::record::{
    Attributes, Body, BucketRecord, Lineage, ObjectAction, TrashPlace, TrashedVersion, VersionRecord,
    VersionSummary, Versioning,
};
use crate::reply::Rejection;
use crate::site_clock::Stamps;
use crate::{keys, placement};

pub(crate) fn recover(found: &RecoverVersion, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided {
    let RecoverVersion { key, body, summary, .. } = found;
    let rebuild = query::unended_rebuild(rows)?.ok_or(Rejection::OutOfTurn)?;
    if placement::is_live(rows, *body)? || query::garbage_of_write(rows, *body)?.is_some() {
        return Ok(());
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
    let versions = versions_since(rows, bucket.id, key, summary.modified)?;
    let fate = match find_same(found, &versions, stamps, rows)? {
        Some((_, version)) if version.body != Body::Elsewhere => Fate::AtOtherSite,
        Some((order, version)) => {
            attach_data(found, rows)?;
            missing::forget(bucket.id, *order, stamps, rows)?;
            let version = VersionRecord { body: Body::Chunks(*body), ..version.clone() };
            Slot::open(&bucket, key, rows)?.restate((*order, &version), rows);
            Fate::Completed
        }
        None => {
            attach_data(found, rows)?;
            let history = (&versions[..], Dates::in_bucket(rows, bucket.id)?);
            let place = Place::find(history, (found.written, found.after), stamps.site(), &rebuild);
            insert(&bucket, found, place, stamps, rows)?
        }
    };
    let (size, written) = (Some(summary.size), Some(summary.modified));
    let finding = Finding { fate, bucket: bucket.id, key: key.clone(), write: *body, size, written };
    Ok(findings::note(rebuild.begun, &finding, rows)?)
}

fn attach_data(found: &RecoverVersion, rows: &Overlay<'_>) -> Decided {
    let size = found.seal.map_or(found.summary.size, |seal| seal.stored);
    placement::attach_body(found.body, &found.copy, size, rows)
}

/// The version with the same data among those that this site had lost, and that a linked site has sent back.
fn find_same<'a>(
    found: &RecoverVersion,
    versions: &'a [(Order, VersionRecord)],
    stamps: &Stamps,
    rows: &Overlay<'_>,
) -> Found<Option<&'a (Order, VersionRecord)>> {
    let recovery = query::recovery(rows)?;
    let lost = found.after.unwrap_or(0).max(recovery.last).saturating_add(1)..=recovery.through;
    let same = versions.iter().filter(|(order, version)| {
        let VersionSummary { size, etag, delete_marker, .. } = version.summary;
        order.site == stamps.site()
            && lost.contains(&order.sequence)
            && (size, etag, version.seal, delete_marker)
                == (found.summary.size, found.summary.etag, found.seal, false)
    });
    Ok(same.min_by_key(|(order, version)| (version.body != Body::Elsewhere, *order)))
}

/// Whether a linked site may have received the version. It does not have it now, so it would have removed it.
fn may_be_removed(found: &RecoverVersion, rows: &Overlay<'_>) -> Found<bool> {
    if is_planted(PlantedBug::PeerRemovalReverted) {
        return Ok(false);
    }
    let after = found.after.unwrap_or(0).max(query::recovery(rows)?.last);
    Ok(reached_peer(rows, found.bucket)? > after)
}

fn insert(
    bucket: &BucketRecord,
    found: &RecoverVersion,
    mut place: Place,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Decided<Fate> {
    let (own, now) = (stamps.site(), stamps.settled());
    let slot = Slot::open(bucket, &found.key, rows)?;
    let lock = lock_of(bucket, found.attributes.lock, found.summary.modified)?;
    let null = bucket.versioning != Versioning::Enabled;
    let mut version = VersionRecord {
        summary: VersionSummary { null, delete_marker: false, ..found.summary.clone() },
        body: Body::Chunks(found.body),
        seal: found.seal,
        attributes: Attributes { lock, storage_class: None, ..found.attributes.clone() },
        merge: None,
        seen: None,
        lineage: slot.inherited(rows),
    };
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

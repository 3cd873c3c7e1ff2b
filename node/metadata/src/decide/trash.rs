//! Keeps removed versions in the trash, and restores them. Before format version 5 only replicated buckets do.

use bytes::Bytes;
use mucura_types::{BucketId, Order, Ownership, PlantedBug, SiteId, is_planted};

use crate::command::Rewrap;
use crate::decide::Decided;
use crate::decide::garbage::discard_trashed;
use crate::decide::object::{self, writable_bucket};
use crate::decide::version::{Slot, lock_of};
use crate::execute::ExecuteError;
use crate::hold::{Hold, hold};
use crate::keys;
use crate::overlay::Overlay;
use crate::record::{
    Body, BucketRecord, Lock, ObjectAction, TrashPlace, TrashedVersion, VersionRecord, VersionSummary,
    Versioning,
};
use crate::reply::Rejection;
use crate::reply_type::StoredVersion;
use crate::shares::{self, ShareSet};
use crate::site_clock::Stamps;
use crate::usage::CEILINGS_FORMAT_VERSION;
use crate::{cache, keeping, operations, query, rename};

/// Puts a removed version into the trash, with its bytes.
pub(super) fn keep(
    bucket: &BucketRecord,
    key: &Bytes,
    (order, version): (Order, &VersionRecord),
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Result<(), ExecuteError> {
    let place = TrashPlace { key: key.clone(), change: stamps.next_change(), order };
    // Another site may have brought the version back, and removed it again before this one changed anything.
    remove(bucket.id, &place, stamps, rows)?;
    let trashed = TrashedVersion { removed: stamps.timestamp(), version: version.clone() };
    rows.put(keys::trash(bucket.id, &place), &trashed);
    operations::note_remover(bucket, &place, stamps.actor, rows);
    Ok(())
}

/// Removes versions from the trash for good, but for those that may be the last good copy: something newer stands at their
/// key, whose bytes have not come from another site yet. Versions under a hold stay too, as it may have begun after the
/// sender chose them.
pub(crate) fn empty(
    bucket: BucketId,
    places: &[TrashPlace],
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Decided {
    let hold = hold_on_trash(rows)?;
    for place in places {
        let is_held = match &hold {
            Some(hold) => query::trashed(rows, bucket, place)?
                .is_some_and(|it| hold.covers_trash(place.order, it.removed)),
            None => false,
        };
        if !is_held && !is_needed(bucket, place, stamps.site(), rows)? {
            remove(bucket, place, stamps, rows)?;
        }
    }
    Ok(())
}

fn hold_on_trash(rows: &Overlay<'_>) -> Result<Option<Hold>, ExecuteError> {
    if is_planted(PlantedBug::TrashNotHeld) {
        return Ok(None);
    }
    if rows.format_version() < CEILINGS_FORMAT_VERSION { Ok(None) } else { hold(rows) }
}

pub(crate) fn rewrap(bucket: BucketId, place: &TrashPlace, change: &Rewrap, rows: &Overlay<'_>) -> Decided {
    let mut trashed = query::trashed(rows, bucket, place)?.ok_or(Rejection::NoSuchVersion)?;
    object::rewrap(&mut trashed.version.attributes, change)?;
    object::check_attributes(&place.key, &trashed.version.attributes)?;
    rows.put(keys::trash(bucket, place), &trashed);
    Ok(())
}

pub(crate) fn is_needed(
    bucket: BucketId,
    place: &TrashPlace,
    own: SiteId,
    rows: &Overlay<'_>,
) -> Result<bool, ExecuteError> {
    let Some(trashed) = query::trashed(rows, bucket, place)?.filter(has_data) else { return Ok(false) };
    if cache::may_return(bucket, &trashed.version.body, own, rows)? {
        return Ok(true);
    }
    if let Some((order, version)) = query::newest_version(rows, bucket, &place.key)?
        && version.body == Body::Elsewhere
        && keeping::is_awaited(rows, own, bucket, order)?
    {
        return Ok(true);
    }
    Ok(rows.format_version() >= shares::FORMAT_VERSION
        && rename::previous::awaits_data(bucket, trashed.version.file(place.order), own, rows)?)
}

fn has_data(trashed: &TrashedVersion) -> bool {
    trashed.version.body != Body::Elsewhere
}

/// Only the keeper can restore a version whose data is not here.
fn restorable(bucket: BucketId, place: &TrashPlace, rows: &Overlay<'_>) -> Decided<TrashedVersion> {
    let trashed = query::trashed(rows, bucket, place)?.ok_or(Rejection::NoSuchVersion)?;
    if has_data(&trashed) { Ok(trashed) } else { Err(Rejection::BytesElsewhere.into()) }
}

fn remove(
    bucket: BucketId,
    place: &TrashPlace,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Result<(), ExecuteError> {
    if let Some(trashed) = query::trashed(rows, bucket, place)? {
        take_out(bucket, place, &trashed.version, rows)?;
        discard_trashed(&trashed, stamps, rows);
    }
    Ok(())
}

/// Removes the record of a version in the trash. The caller becomes the owner of its body.
pub(crate) fn take_out(
    bucket: BucketId,
    place: &TrashPlace,
    version: &VersionRecord,
    rows: &Overlay<'_>,
) -> Result<(), ExecuteError> {
    rows.delete(keys::trash(bucket, place));
    operations::forget_remover(bucket, place, rows)?;
    crate::sync::conflicts::unmark(bucket, version.body_of(place.order), rows)?;
    rename::unindex_trashed(bucket, place, version, rows)
}

/// Brings a removed version back as a new one, if nothing stands at its key.
pub(crate) fn restore(
    bucket: BucketId,
    place: &TrashPlace,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Decided<StoredVersion> {
    let bucket = writable_bucket(bucket, false, rows)?;
    let trashed = restorable(bucket.id, place, rows)?;
    let slot = Slot::open(&bucket, &place.key, rows)?;
    if slot.current().is_some() {
        return Err(Rejection::PreconditionFailed.into());
    }
    let trashed = as_new_write(&bucket, trashed, stamps, rows)?;
    let (order, null) = add_again(&slot, place, trashed, stamps, rows)?;
    Ok(StoredVersion { order, modified: stamps.timestamp(), null })
}

/// Brings a removed version back as a new one, at the key `to`, if `current` is still the current version there.
pub(crate) fn restore_over(
    bucket: BucketId,
    place: &TrashPlace,
    (to, wrapped_key): (&Bytes, Option<&Bytes>),
    current: Option<Order>,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Decided<StoredVersion> {
    let bucket = writable_bucket(bucket, false, rows)?;
    let mut trashed = restorable(bucket.id, place, rows)?;
    if *to != place.key {
        trashed.version = rename::rewrapped(&trashed.version, to, wrapped_key, stamps)?;
        crate::search::note_rename(bucket.id, stamps.timestamp(), rows);
    }
    let slot = Slot::open(&bucket, to, rows)?;
    if slot.newest_order().filter(|_| slot.current().is_some()) != current {
        return Err(Rejection::PreconditionFailed.into());
    }
    if bucket.versioning != Versioning::Enabled {
        for (order, version) in slot.replaceable(rows)? {
            let slot = slot.reopened(rows)?;
            // Before format version 5 not every bucket keeps what is removed, so the data goes to the trash here.
            if version.body != Body::Elsewhere && !version.summary.delete_marker {
                keep(&bucket, to, (order, &version), stamps, rows)?;
                slot.detach((order, &version), stamps, rows)?;
            } else {
                slot.remove((order, &version), stamps, rows)?;
            }
            slot.promote_after(order, rows)?;
        }
    }
    let trashed = as_new_write(&bucket, trashed, stamps, rows)?;
    let (order, null) = add_again(&slot.reopened(rows)?, place, trashed, stamps, rows)?;
    Ok(StoredVersion { order, modified: stamps.timestamp(), null })
}

/// Applies to a restored version the rules that the bucket now has for a PUT: its default retention, its ownership, and
/// its public access block.
fn as_new_write(
    bucket: &BucketRecord,
    mut trashed: TrashedVersion,
    stamps: &Stamps,
    rows: &Overlay<'_>,
) -> Decided<TrashedVersion> {
    if rows.format_version() < CEILINGS_FORMAT_VERSION {
        return Ok(trashed);
    }
    let (VersionRecord { summary, attributes, .. }, now) = (&mut trashed.version, stamps.timestamp());
    if bucket.lock.is_some() {
        let retention = attributes.lock.retention.filter(|retention| retention.until > now);
        attributes.lock = lock_of(bucket, Lock { retention, ..attributes.lock }, now)?;
    }
    if bucket.ownership == Some(Ownership::BucketOwnerEnforced) {
        (summary.owner, attributes.acl) = (bucket.owner, None);
    }
    if let Some(acl) = &mut attributes.acl
        && bucket.public_access.is_some_and(|block| block.block_public_acls)
    {
        acl.grants.retain(|grant| !grant.grantee.is_public());
    }
    Ok(trashed)
}

/// Brings back the version that `lost` had overwritten, after `lost` was removed because its data never arrived.
pub(super) fn fall_back(
    bucket: &BucketRecord,
    key: &Bytes,
    lost: &VersionRecord,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Result<(), ExecuteError> {
    // If the key was empty when the version was written, what is in the trash was deleted on purpose.
    if !lost.is_replaceable() || !lost.seen.as_ref().is_some_and(|seen| seen.has_others) {
        return Ok(());
    }
    let slot = Slot::open(bucket, key, rows)?;
    let removed = query::last_removed(rows, bucket.id, key, None, 1)?.pop();
    let Some((place, trashed)) = removed.filter(|(place, trashed)| {
        place.key == *key
            && has_data(trashed)
            && trashed.version.is_replaceable()
            && slot.newest_order() < Some(place.order)
    }) else {
        return Ok(());
    };
    if bucket.is_detached() {
        // The version keeps its identity, so that the home site's overwrite removes it if the copy is attached again.
        take_out(bucket.id, &place, &trashed.version, rows)?;
        return slot.add(place.order, trashed.version, rows);
    }
    ShareSet::load(bucket, rows)?.check_fallback(key, (place.order, &trashed.version), stamps, rows)?;
    add_again(&slot, &place, trashed, stamps, rows).map(drop)
}

/// As [`fall_back`], for a lost version that was renamed. The previous version of its file returns to its own key, if that is free.
pub(super) fn fall_back_at_old_key(
    bucket: &BucketRecord,
    (order, lost): (Order, &VersionRecord),
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Result<(), ExecuteError> {
    let file = lost.file(order);
    if lost.lineage.renamed.is_none() || !lost.is_replaceable() || bucket.is_detached() {
        return Ok(());
    }
    let Some(place) = rename::previous::last_with_data(bucket.id, file, rows)? else { return Ok(()) };
    let slot = Slot::open(bucket, &place.key, rows)?;
    let Some(trashed) = query::trashed(rows, bucket.id, &place)?.filter(|_| slot.current().is_none()) else {
        return Ok(());
    };
    ShareSet::load(bucket, rows)?.check_fallback(
        &place.key,
        (place.order, &trashed.version),
        stamps,
        rows,
    )?;
    add_again(&slot, &place, trashed, stamps, rows).map(drop)
}

/// Puts a version of the trash above all others of its key. Gives its new order, and whether clients know it as `null`.
fn add_again(
    slot: &Slot<'_>,
    place: &TrashPlace,
    TrashedVersion { mut version, .. }: TrashedVersion,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Result<(Order, bool), ExecuteError> {
    take_out(slot.bucket().id, place, &version, rows)?;
    if rows.format_version() >= rename::FORMAT_VERSION {
        version.lineage.file = Some(version.file(place.order));
    }
    let order = stamps.version_order(slot.newest_order());
    if rows.format_version() >= shares::FORMAT_VERSION {
        version.note_restore(Some(&format!("{:04x}{:x}", order.site.0, order.sequence)));
    }
    if slot.bucket().replication.is_none() {
        let null = slot.make_room(stamps, rows)?;
        let restored = VersionRecord { summary: VersionSummary { null, ..version.summary }, ..version };
        slot.put(order, &restored, ObjectAction::Put, Vec::new(), rows);
        return Ok((order, null));
    }
    let null = slot.bucket().versioning != Versioning::Enabled;
    let summary = VersionSummary { null, ..version.summary };
    let mut seen = slot.seen(stamps, rows)?;
    // It overwrites nothing. By this, the shares of other sites tell a restore from an upload.
    if let Some(seen) = seen.as_mut().filter(|_| rows.format_version() >= shares::FORMAT_VERSION) {
        seen.has_others = false;
    }
    slot.add(order, VersionRecord { summary, merge: None, seen, ..version }, rows)?;
    Ok((order, null))
}

/// Brings back what a version had replaced whose bytes are lost, unless something else stands at its key.
pub(super) fn bring_back_replaced(
    bucket: &BucketRecord,
    key: &Bytes,
    (lost, version): (Order, &VersionRecord),
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Result<(), ExecuteError> {
    // If nothing stood at the key when the version was written, what is in the trash was deleted on purpose.
    let has_replaced = version.seen.as_ref().is_some_and(|seen| seen.has_others);
    if bucket.versioning == Versioning::Enabled || !has_replaced {
        return Ok(());
    }
    if query::places(rows, bucket.id, key, None, 2)?.into_iter().any(|other| other != lost) {
        return Ok(());
    }
    let slot = Slot::open(bucket, key, rows)?;
    let removed = query::last_removed(rows, bucket.id, key, None, 1)?.pop();
    match removed.filter(|(place, trashed)| place.key == *key && has_data(trashed)) {
        Some((place, trashed)) => {
            ShareSet::load(bucket, rows)?.check_fallback(
                key,
                (place.order, &trashed.version),
                stamps,
                rows,
            )?;
            add_again(&slot, &place, trashed, stamps, rows).map(drop)
        }
        None => Ok(()),
    }
}

/// Takes the bytes of a version out of the trash that another site has brought back.
pub(super) fn take_bytes(
    bucket: BucketId,
    key: &Bytes,
    order: Order,
    rows: &Overlay<'_>,
) -> Result<Option<Body>, ExecuteError> {
    let Some((place, trashed)) = query::trashed_at(rows, bucket, key, order)? else { return Ok(None) };
    take_out(bucket, &place, &trashed.version, rows)?;
    Ok(has_data(&trashed).then_some(trashed.version.body))
}

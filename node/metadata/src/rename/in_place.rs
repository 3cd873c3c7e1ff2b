//! Changes the metadata of a file without moving its data.
//!
//! Sites never merge user metadata, so the version is renamed to its own key. Other sites then replace it without
//! fetching its data.

use mucura_types::Order;

use super::file::{Obstacle, renamable_bucket};
use crate::changes;
use crate::command::{Execution, ReplaceMetadata, WriteCondition};
use crate::decide::Decided;
use crate::decide::object::check_attributes;
use crate::decide::version::{Slot, lock_of};
use crate::record::{Attributes, Lineage, ObjectAction, Renamed, VersionRecord, Versioning};
use crate::reply::Rejection;
use crate::reply_type::StoredVersion;
use crate::shares::ShareSet;

/// Executes the copy of a version onto itself. `NotRenamable` tells the caller to copy the data instead.
pub(crate) fn replace_metadata(copy: &ReplaceMetadata, cx: &mut Execution<'_>) -> Decided<StoredVersion> {
    let (rows, now) = (cx.rows, cx.stamps.timestamp());
    let bucket = renamable_bucket(copy.bucket, copy.condition != WriteCondition::default(), rows)?;
    let slot = Slot::open(&bucket, &copy.key, rows)?;
    slot.check_write(&copy.condition)?;
    let replaces_only_source = bucket.versioning != Versioning::Enabled
        && slot.newest_order() == Some(copy.version)
        && matches!(&slot.replaceable(rows)?[..], [(order, _)] if *order == copy.version);
    let old = slot.current().filter(|_| replaces_only_source).ok_or(Rejection::NotRenamable)?;
    let mut new = old.clone();
    new.attributes = Attributes {
        lock: lock_of(&bucket, copy.attributes.lock, now)?,
        encryption: old.attributes.encryption.clone(),
        storage_class: None,
        ..copy.attributes.clone()
    };
    new.note_content_written(old.content_written());
    if copy.attributes.storage_class != old.summary.storage_class || !new.attributes.has_fitting_headers() {
        return Err(Rejection::NotRenamable.into());
    }
    new.note_restore(old.last_restore());
    (new.summary.owner, new.summary.modified) = (copy.owner, now);
    let null = new.summary.null;
    let order = replace_in_place(&slot, (copy.version, old), new, cx)?;
    Ok(StoredVersion { order, modified: now, null })
}

/// Gives the body of the current version to `new`, which replaces it. Returns the order of `new`.
pub(crate) fn replace_in_place(
    slot: &Slot<'_>,
    (order, old): (Order, &VersionRecord),
    mut new: VersionRecord,
    cx: &mut Execution<'_>,
) -> Decided<Order> {
    let (stamps, rows, key) = (&mut *cx.stamps, cx.rows, slot.key());
    if Obstacle::of(old, stamps.settled()).is_some() {
        return Err(Rejection::NotRenamable.into());
    }
    check_attributes(key, &new.attributes)?;
    let body_of = old.body_of(order);
    let history = old.lineage.renamed.as_ref().and_then(|renamed| renamed.history.clone());
    let renamed = Renamed { body_of, at: stamps.timestamp(), history, token: None, former_keys: Vec::new() };
    new.lineage = Lineage { file: Some(old.file(order)), renamed: Some(Box::new(renamed)) };
    new.inherit_keys(old, None);
    ShareSet::load(slot.bucket(), rows)?.check_source([key, key], (order, old), stamps, rows)?;
    (new.merge, new.seen) = (None, slot.seen(stamps, rows)?);
    slot.detach((order, old), stamps, rows)?;
    let new_order = stamps.version_order(Some(order));
    slot.put(new_order, &new, ObjectAction::Put, Vec::new(), rows);
    changes::close_rename(cx.origin, body_of, stamps, rows)?;
    Ok(new_order)
}

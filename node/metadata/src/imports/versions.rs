//! Adds, changes and removes the versions of an importing bucket.

use bytes::Bytes;
use mucura_types::WriteId;

use super::keys;
use super::record::FormerVersion;
use crate::command::{ImportedBody, ImportedVersion};
use crate::decide::object::{check_attributes, store_body};
use crate::decide::version::Slot;
use crate::decide::{Decided, check_text};
use crate::overlay::Overlay;
use crate::query::{parts_of_upload, upload, version_at};
use crate::record::{
    Attributes, Body, BucketRecord, Lock, ObjectAction, VersionId, VersionPlace, VersionRecord, Versioning,
};
use crate::reply::{MalformedCommand, Rejection};
use crate::site_clock::Stamps;

fn check(bucket: &BucketRecord, key: &[u8], attributes: &Attributes) -> Decided {
    check_attributes(key, attributes)?;
    match bucket.lock.is_none() && attributes.lock != Lock::default() {
        true => Err(Rejection::NoObjectLock.into()),
        false => Ok(()),
    }
}

/// Adds a version above all others of its key, as it is. No default of the bucket applies.
pub(super) fn add(
    bucket: &BucketRecord,
    new: &ImportedVersion,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Decided {
    let ImportedVersion { key, summary, former_id, former_etag, .. } = new;
    check(
        bucket,
        key,
        &Attributes { storage_class: summary.storage_class.clone(), ..new.attributes.clone() },
    )?;
    check_text(former_id)?;
    former_etag.as_deref().map_or(Ok(()), check_text)?;
    if bucket.versioning == Versioning::Never && (summary.delete_marker || !summary.null) {
        return Err(Rejection::BucketState.into());
    }
    let slot = Slot::open(bucket, key, rows)?;
    if slot.newest_order() != new.above || (summary.null && slot.find(VersionId::Null, rows)?.is_some()) {
        return Err(Rejection::PreconditionFailed.into());
    }
    let (body, seal) = match (&new.body, summary.delete_marker) {
        (ImportedBody::DeleteMarker, true) => (Body::Inline(Bytes::new()), None),
        (ImportedBody::Whole { written, seal }, false) => {
            (store_body(written, summary.size, *seal, rows)?, *seal)
        }
        (ImportedBody::Parts(id), false) => (take_parts(bucket, new, *id, rows)?, None),
        _ => return Err(Rejection::Malformed(MalformedCommand::ChunkSizes).into()),
    };
    slot.retire_newest(rows)?;
    let order = match summary.delete_marker {
        true => stamps.marker_order(new.above),
        false => stamps.version_order(new.above),
    };
    let attributes = Attributes { storage_class: None, ..new.attributes.clone() };
    let record = VersionRecord {
        summary: summary.clone(),
        body,
        seal,
        attributes,
        merge: None,
        seen: None,
        lineage: slot.inherited(rows),
    };
    slot.put(order, &record, ObjectAction::Put, Vec::new(), rows);
    if !summary.null || former_etag.is_some() {
        rows.put(
            keys::former_version(bucket.id, key, former_id),
            &FormerVersion { order, etag: former_etag.clone() },
        );
    }
    Ok(())
}

/// Ends an upload, all of whose parts make up the version.
fn take_parts(
    bucket: &BucketRecord,
    new: &ImportedVersion,
    id: WriteId,
    rows: &Overlay<'_>,
) -> Decided<Body> {
    upload(rows, bucket.id, &new.key, id)?.ok_or(Rejection::NoSuchUpload)?;
    let parts = parts_of_upload(rows, id, 0, usize::MAX)?;
    let size: u64 = parts.iter().map(|(_, part)| part.size).sum();
    if size != new.summary.size || new.summary.etag.parts.map(usize::from) != Some(parts.len()) {
        return Err(Rejection::Malformed(MalformedCommand::ChunkSizes).into());
    }
    rows.delete(crate::keys::upload(bucket.id, &new.key, id));
    Ok(Body::Parts(id))
}

/// Gives a version the tags, ACL, lock and storage class in `attributes`.
pub(super) fn change(
    bucket: &BucketRecord,
    place: &VersionPlace,
    attributes: &Attributes,
    rows: &Overlay<'_>,
) -> Decided {
    check(bucket, &place.key, attributes)?;
    let mut version =
        version_at(rows, bucket.id, &place.key, place.order)?.ok_or(Rejection::NoSuchVersion)?;
    let Attributes { tags, acl, lock, storage_class, .. } = attributes.clone();
    version.attributes = Attributes { tags, acl, lock, ..version.attributes };
    version.summary.storage_class = storage_class;
    Slot::open(bucket, &place.key, rows)?.restate((place.order, &version), rows);
    Ok(())
}

/// Removes a version that the source no longer has, even if it is locked.
pub(super) fn remove(
    bucket: &BucketRecord,
    place: &VersionPlace,
    former_id: &str,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Decided {
    let version = version_at(rows, bucket.id, &place.key, place.order)?.ok_or(Rejection::NoSuchVersion)?;
    let slot = Slot::open(bucket, &place.key, rows)?;
    slot.remove((place.order, &version), stamps, rows)?;
    slot.promote_after(place.order, rows)?;
    rows.delete(keys::former_version(bucket.id, &place.key, former_id));
    Ok(())
}

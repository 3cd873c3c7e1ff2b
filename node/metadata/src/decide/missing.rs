//! Versions whose bytes are at another site, until they have come or the version is removed.

use bytes::Bytes;
use mucura_types::{BucketId, Order, PlantedBug, SiteId, WriteId, is_planted};

use crate::command::TakeBody;
use crate::decide::Decided;
use crate::decide::garbage::{discard_body, discard_upload};
use crate::decide::object::store_body;
use crate::decide::version::Slot;
use crate::decide::{losses, trash};
use crate::execute::ExecuteError;
use crate::merge::Dot;
use crate::overlay::Overlay;
use crate::query;
use crate::record::{Body, GarbageClass, MissingBody, MissingSum, PartRecord, VersionPlace, VersionRecord};
use crate::reply::{MalformedCommand, Rejection};
use crate::site_clock::Stamps;
use crate::sync::renew_fingerprint;
use crate::{keeping, keys};

/// Notes that the bytes of a version are to be fetched.
pub(crate) fn note(
    bucket: BucketId,
    key: &Bytes,
    (order, bytes): (Order, u64),
    stamps: &Stamps,
    rows: &Overlay<'_>,
) -> Result<(), ExecuteError> {
    let (key, since) = (key.clone(), stamps.timestamp());
    let missing = MissingBody { key, order, upload: None, bytes, since, is_given_up: false };
    rows.put(keys::missing_body(bucket, Dot::of(order)), &missing);
    count(bucket, |sum| (sum.0 + 1, sum.1.saturating_add(bytes)), rows)
}

/// Notes where this site has stored bytes that have come from another one.
pub(crate) fn take_body(take: &TakeBody, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided {
    let TakeBody { bucket, key, order, .. } = take;
    let Some(bucket) = query::bucket_by_id(rows, *bucket)? else {
        return Err(Rejection::NoSuchBucket.into());
    };
    let version = query::version_at(rows, bucket.id, key, *order)?;
    // The version may have been removed meanwhile, or another node was faster.
    let (Some(mut version), Some(mut missing)) = (version, query::missing_body(rows, bucket.id, *order)?)
    else {
        return Err(Rejection::NoSuchVersion.into());
    };
    if keeping::guest_room(rows, stamps.site(), bucket.id)?.is_some_and(|room| !room.fits(missing.bytes)) {
        return Err(Rejection::BytesElsewhere.into());
    }
    let row = keys::missing_body(bucket.id, Dot::of(*order));
    if !store_piece(take, &mut version, &mut missing.upload, stamps, rows)? {
        rows.put(row, &missing);
        return Ok(());
    }
    if !is_whole(&version, rows)? {
        // The search after a rebuild may have taken the first parts. The transfer then begins again.
        if rows.format_version() >= keeping::FORMAT_VERSION
            && query::rebuild(rows)?.is_some()
            && let Some(upload) = missing.upload.take()
        {
            discard_upload(upload, stamps, rows);
            rows.put(row, &missing);
            return Ok(());
        }
        return Err(Rejection::Malformed(MalformedCommand::ChunkSizes).into());
    }
    rows.delete(row);
    count_out(bucket.id, &missing, rows)?;
    Slot::open(&bucket, key, rows)?.restate((*order, &version), rows);
    Ok(())
}

/// Gives `version` a body that has arrived, or adds a part to `upload`. Returns whether nothing more follows.
pub(crate) fn store_piece(
    TakeBody { part, body, .. }: &TakeBody,
    version: &mut VersionRecord,
    upload: &mut Option<WriteId>,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Decided<bool> {
    let Some(part) = part else {
        version.body = store_body(body, version.summary.size, version.seal, rows)?;
        return Ok(true);
    };
    let upload = *upload.get_or_insert(part.upload);
    let body = store_body(body, part.record.size, part.record.seal, rows)?;
    if let Some(before) = query::part(rows, upload, part.number)? {
        discard_body(&before.body, GarbageClass::AtOnce, stamps, rows);
    }
    rows.put(keys::part(upload, part.number), &PartRecord { body, ..part.record.clone() });
    version.body = Body::Parts(upload);
    Ok(part.is_last)
}

/// Whether no part of a version's body is missing.
pub(crate) fn is_whole(version: &VersionRecord, rows: &Overlay<'_>) -> Result<bool, ExecuteError> {
    let Body::Parts(upload) = version.body else { return Ok(true) };
    let parts = query::parts_of_upload(rows, upload, 0, usize::MAX)?;
    Ok(parts.iter().map(|(_, part)| part.size).sum::<u64>() == version.summary.size)
}

/// Makes the caller the owner of the parts that have arrived of a version.
pub(crate) fn take_parts(
    bucket: BucketId,
    order: Order,
    rows: &Overlay<'_>,
) -> Result<Option<WriteId>, ExecuteError> {
    let Some(mut missing) = query::missing_body(rows, bucket, order)? else { return Ok(None) };
    let upload = missing.upload.take();
    rows.put(keys::missing_body(bucket, Dot::of(order)), &missing);
    Ok(upload)
}

/// Forgets that the bytes of a version are missing, because the version is removed.
pub(crate) fn forget(
    bucket: BucketId,
    order: Order,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Result<(), ExecuteError> {
    let Some(missing) = query::missing_body(rows, bucket, order)? else { return Ok(()) };
    rows.delete(keys::missing_body(bucket, Dot::of(order)));
    count_out(bucket, &missing, rows)?;
    if let Some(upload) = missing.upload {
        discard_upload(upload, stamps, rows);
    }
    Ok(())
}

/// Waits no more for the bytes of a version that no site with the bucket has. At the home of the bucket, what it had replaced
/// comes back.
pub(crate) fn give_up(
    bucket: BucketId,
    VersionPlace { key, order }: &VersionPlace,
    asked: &[SiteId],
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Decided {
    let Some(bucket) = query::bucket_by_id(rows, bucket)? else { return Err(Rejection::NoSuchBucket.into()) };
    let own = stamps.site();
    let (sites, is_home) = match &bucket.replication {
        Some(replication) => (replication.sites.as_slice(), replication.home == own),
        None => (&[][..], true),
    };
    if sites.iter().any(|site| *site != own && !asked.contains(site)) {
        return Err(Rejection::OutOfTurn.into());
    }
    let version = query::version_at(rows, bucket.id, key, *order)?;
    let (Some(version), Some(missing)) = (version, query::missing_body(rows, bucket.id, *order)?) else {
        return Err(Rejection::NoSuchVersion.into());
    };
    // A site that is taken for lost may come back with the bytes.
    let is_gone = sites.contains(&order.site) && query::lost_sites(rows)?.is_empty() && !bucket.is_detached();
    if let Some(keeping) = keeping::keeping(rows, bucket.id)?.filter(|_| !bucket.is_detached()) {
        if is_planted(PlantedBug::LostKeepersFilesRemoved) && keeping.keeper == own {
            return Ok(losses::remove_version(&bucket, key, (*order, version), stamps, rows)?);
        }
        if query::is_searching(rows)? {
            return Err(Rejection::BucketRecovers.into());
        }
        let removes = is_gone && keeping.keeper == own;
        if let Some(refusal) = query::refusal_of_write(rows, &bucket, false)?.filter(|_| removes) {
            return Err(refusal.into());
        }
        if !missing.is_given_up || removes {
            renew_fingerprint(stamps, rows)?;
        }
        // A lost keeper has the only copy of most files, and would delete them if it returned.
        return Ok(match removes {
            true => losses::remove_version(&bucket, key, (*order, version), stamps, rows),
            false => mark_given_up(bucket.id, missing, rows),
        }?);
    }
    if let Some(refusal) = query::refusal_of_write(rows, &bucket, true)?
        && (is_home || is_gone)
    {
        return Err(refusal.into());
    }
    if !missing.is_given_up || is_gone {
        // A sync client may have read the data from the other site, and hold the last copy.
        renew_fingerprint(stamps, rows)?;
    }
    let is_from_lost_site =
        is_home && query::lost_sites(rows)?.contains_key(&order.site) && !sites.contains(&order.site);
    if rows.format_version() >= 2 && (is_gone || is_from_lost_site || sites.len() <= 1) {
        return Ok(losses::remove_version(&bucket, key, (*order, version), stamps, rows)?);
    }
    if is_gone {
        // If the version stayed, tools that copy only what is missing would not bring it again.
        let slot = Slot::open(&bucket, key, rows)?;
        slot.remove((*order, &version), stamps, rows)?;
        slot.promote_after(*order, rows)?;
        slot.reopened(rows)?.settle_null(rows)?;
    } else {
        mark_given_up(bucket.id, missing, rows)?;
    }
    if is_home {
        trash::bring_back_replaced(&bucket, key, (*order, &version), stamps, rows)?;
    }
    Ok(())
}

fn mark_given_up(bucket: BucketId, missing: MissingBody, rows: &Overlay<'_>) -> Result<(), ExecuteError> {
    if !missing.is_given_up {
        count_out(bucket, &missing, rows)?;
        rows.put(
            keys::missing_body(bucket, Dot::of(missing.order)),
            &MissingBody { is_given_up: true, ..missing },
        );
    }
    Ok(())
}

fn count_out(bucket: BucketId, missing: &MissingBody, rows: &Overlay<'_>) -> Result<(), ExecuteError> {
    match missing.is_given_up {
        true => Ok(()),
        false => count(bucket, |sum| (sum.0.saturating_sub(1), sum.1.saturating_sub(missing.bytes)), rows),
    }
}

/// Keeps the number of missing bodies and their bytes, so that nobody has to read all their rows for it.
fn count(
    bucket: BucketId,
    change: impl FnOnce((u64, u64)) -> (u64, u64),
    rows: &Overlay<'_>,
) -> Result<(), ExecuteError> {
    let row = keys::missing_sum(bucket);
    let MissingSum(bodies, bytes) = query::get(rows, &row)?.unwrap_or(MissingSum(0, 0));
    match change((bodies, bytes)) {
        (0, _) => rows.delete(row),
        (bodies, bytes) => rows.put(row, &MissingSum(bodies, bytes)),
    }
    Ok(())
}

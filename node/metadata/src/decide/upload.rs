//! Commands of multipart uploads.

use std::collections::BTreeSet;

use bytes::Bytes;
use mucura_types::{Adler32, BucketId, WriteId};

use crate::command::{CompleteUpload, CreateUpload, PutPart, Rewrap, WriteCondition};
use crate::decide::garbage::{discard, discard_body, discard_upload};
use crate::decide::object::{self, check_attributes, store_body, writable_bucket};
use crate::decide::version::{Slot, lock_of};
use crate::decide::{Decided, Refused};
use crate::execute::ExecuteError;
use crate::keys;
use crate::overlay::Overlay;
use crate::query;
use crate::record::{
    Attributes, Body, BucketRecord, CompletedRecord, Garbage, GarbageClass, Lock, ObjectAction, PartRecord,
    UploadRecord, VersionRecord, VersionSummary,
};
use crate::reply::{MalformedCommand, Rejection};
use crate::reply_type::CompletedUpload;
use crate::site_clock::Stamps;

/// The largest part number (S3, multipart upload limits).
const PART_NUMBER_MAX: u16 = 10_000;
/// The largest object, bytes (S3, multipart upload limits).
const OBJECT_BYTES_MAX: u64 = 50 << 40;

pub(crate) fn create(create: &CreateUpload, stamps: &Stamps, rows: &Overlay<'_>) -> Decided {
    check_attributes(&create.key, &create.attributes)?;
    begin(&writable_bucket(create.bucket, false, rows)?, create, stamps, rows)
}

/// Begins an upload whose attributes were checked.
pub(crate) fn begin(
    bucket: &BucketRecord,
    create: &CreateUpload,
    stamps: &Stamps,
    rows: &Overlay<'_>,
) -> Decided {
    if bucket.lock.is_none() && create.attributes.lock != Lock::default() {
        return Err(Rejection::NoObjectLock.into());
    }
    let record = UploadRecord {
        created: stamps.timestamp(),
        initiator: create.initiator,
        owner: create.owner,
        attributes: create.attributes.clone(),
        checksum: create.checksum,
    };
    rows.put(keys::upload(create.bucket, &create.key, create.upload), &record);
    Ok(())
}

pub(crate) fn rewrap(
    bucket: BucketId,
    key: &Bytes,
    upload: WriteId,
    change: &Rewrap,
    rows: &Overlay<'_>,
) -> Decided {
    let Some(mut record) = query::upload(rows, bucket, key, upload)? else {
        return Err(Rejection::NoSuchUpload.into());
    };
    object::rewrap(&mut record.attributes, change)?;
    check_attributes(key, &record.attributes)?;
    rows.put(keys::upload(bucket, key, upload), &record);
    Ok(())
}

pub(crate) fn put_part(part: &PutPart, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided {
    if part.number == 0 || part.number > PART_NUMBER_MAX {
        return Err(Rejection::Malformed(MalformedCommand::PartNumber).into());
    }
    if query::upload(rows, part.bucket, &part.key, part.upload)?.is_none() {
        return Err(Rejection::NoSuchUpload.into());
    }
    let body = store_body(&part.body, part.size, part.seal, rows)?;
    if let Some(old) = query::part(rows, part.upload, part.number)? {
        discard_body(&old.body, GarbageClass::AtOnce, stamps, rows);
    }
    let record = PartRecord {
        size: part.size,
        md5: part.md5,
        modified: stamps.timestamp(),
        checksum: part.checksum.clone(),
        sums: part.sums,
        body,
        seal: part.seal,
    };
    rows.put(keys::part(part.upload, part.number), &record);
    Ok(())
}

pub(crate) fn complete(
    complete: &CompleteUpload,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Decided<CompletedUpload> {
    let Some(upload) = query::upload(rows, complete.bucket, &complete.key, complete.upload)? else {
        return repeated(complete, rows);
    };
    let sums = check_parts(complete, rows)?;
    let bucket = writable_bucket(complete.bucket, complete.condition != WriteCondition::default(), rows)?;
    rows.delete(keys::upload(complete.bucket, &complete.key, complete.upload));
    assemble(&bucket, complete, (upload, sums), stamps, rows)
}

/// Makes a version of the checked parts of an upload whose record was removed.
pub(crate) fn assemble(
    bucket: &BucketRecord,
    complete: &CompleteUpload,
    (upload, (size, adler32)): (UploadRecord, (u64, Adler32)),
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Decided<CompletedUpload> {
    let slot = Slot::open(bucket, &complete.key, rows)?;
    slot.check_write(&complete.condition)?;
    let lock = lock_of(bucket, upload.attributes.lock, stamps.timestamp())?;

    discard_unchosen(complete, stamps, rows)?;
    let null = slot.make_room(stamps, rows)?;
    let order = stamps.version_order(slot.newest_order());
    let modified = stamps.timestamp();
    let seen = slot.seen(stamps, rows)?;
    let mut version = VersionRecord {
        summary: VersionSummary {
            delete_marker: false,
            null,
            size,
            etag: complete.etag,
            modified,
            owner: upload.owner,
            checksum: complete.checksum.clone(),
            adler32,
            storage_class: upload.attributes.storage_class.clone(),
        },
        body: Body::Parts(complete.upload),
        seal: None,
        attributes: Attributes { lock, storage_class: None, ..upload.attributes },
        merge: None,
        seen,
        lineage: slot.inherited(rows),
    };
    version.note_restore(slot.inherited_restore(rows));
    slot.put(order, &version, ObjectAction::CompleteUpload, Vec::new(), rows);
    let completed = CompletedRecord {
        bucket: complete.bucket,
        key: complete.key.clone(),
        order,
        modified,
        null,
        etag: complete.etag,
        checksum: complete.checksum.clone(),
    };
    rows.put(keys::completed(complete.upload), &completed);
    discard(GarbageClass::Tombstone, Garbage::Completed(complete.upload), stamps, rows);
    Ok(CompletedUpload { order, modified, null, etag: complete.etag, checksum: complete.checksum.clone() })
}

/// Checks that the parts that a Complete lists are there, and gives the size and the sum of the object.
pub(crate) fn check_parts(complete: &CompleteUpload, rows: &Overlay<'_>) -> Result<(u64, Adler32), Refused> {
    if complete.parts.is_empty() || !complete.parts.is_sorted_by(|a, b| a.0 < b.0) {
        return Err(Rejection::InvalidPartOrder.into());
    }
    let (mut size, mut adler32) = (0u64, Adler32::default());
    for (place, (number, md5)) in complete.parts.iter().enumerate() {
        let part = match query::part(rows, complete.upload, *number)? {
            Some(part) if part.md5 == *md5 => part,
            _ => return Err(Rejection::InvalidPart { number: *number }.into()),
        };
        if part.size < complete.part_bytes_min && place + 1 < complete.parts.len() {
            return Err(Rejection::PartTooSmall { number: *number, size: part.size }.into());
        }
        size = size.saturating_add(part.size);
        adler32 = adler32.followed_by(part.sums.adler32, part.size);
    }
    if size > OBJECT_BYTES_MAX {
        return Err(Rejection::ObjectTooLarge.into());
    }
    Ok((size, adler32))
}

/// Removes the parts that a Complete does not list. The rows of the others stay, as they say where the bytes
/// of the version are.
fn discard_unchosen(
    complete: &CompleteUpload,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Result<(), ExecuteError> {
    let chosen: BTreeSet<u16> = complete.parts.iter().map(|(number, _)| *number).collect();
    for (number, part) in query::parts_of_upload(rows, complete.upload, 0, usize::MAX)? {
        if !chosen.contains(&number) {
            rows.delete(keys::part(complete.upload, number));
            discard_body(&part.body, GarbageClass::AtOnce, stamps, rows);
        }
    }
    Ok(())
}

/// Answers a Complete whose upload is over: if it repeats the one that ended the upload, with the same
/// answer.
fn repeated(complete: &CompleteUpload, rows: &Overlay<'_>) -> Decided<CompletedUpload> {
    match query::completed_upload(rows, complete.upload)? {
        Some(done)
            if done.bucket == complete.bucket && done.key == complete.key && done.etag == complete.etag =>
        {
            let CompletedRecord { order, modified, null, etag, checksum, .. } = done;
            Ok(CompletedUpload { order, modified, null, etag, checksum })
        }
        _ => Err(Rejection::NoSuchUpload.into()),
    }
}

pub(crate) fn abort(
    bucket: BucketId,
    key: &Bytes,
    upload: WriteId,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Decided {
    if query::upload(rows, bucket, key, upload)?.is_none() {
        return Err(Rejection::NoSuchUpload.into());
    }
    rows.delete(keys::upload(bucket, key, upload));
    // Without a part to show that the upload is garbage, a rebuilt site could add found parts to it.
    if rows.format_version() < crate::search::FORMAT_VERSION
        || !query::parts_of_upload(rows, upload, 0, 1)?.is_empty()
    {
        discard_upload(upload, stamps, rows);
    }
    Ok(())
}

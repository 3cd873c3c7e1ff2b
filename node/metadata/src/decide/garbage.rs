//! Lists bytes that nothing refers to any more, and forgets them once they are removed.

use std::ops::ControlFlow;

use mucura_types::{BucketId, HybridTime, WriteId};

use crate::decide::{Decided, directory, missing};
use crate::execute::ExecuteError;
use crate::overlay::Overlay;
use crate::query::{self, UploadQuery};
use crate::record::{Body, Garbage, GarbageClass, GarbageItem, Scope, TrashedVersion};
use crate::reply_type::Completion;
use crate::site_clock::Stamps;
use crate::usage;
use crate::view::View;
use crate::{cache, imports, keys, placement, rename};

/// The most parts of an upload that one command forgets.
const STEP: usize = 256;

/// Lists the bytes of a body as garbage. Inline bytes need no item, as they go with their row.
pub(crate) fn discard_body(body: &Body, class: GarbageClass, stamps: &mut Stamps, rows: &Overlay<'_>) {
    if let Some(garbage) = garbage_of(body) {
        discard(class, garbage, stamps, rows);
    }
}

/// Lists the bytes of a version that leaves the trash. From format version 5 they stay until the grace period after
/// its removal has ended, however early that happens, so that running downloads finish.
pub(super) fn discard_trashed(trashed: &TrashedVersion, stamps: &mut Stamps, rows: &Overlay<'_>) {
    if rows.format_version() < usage::FORMAT_VERSION {
        return discard_body(&trashed.version.body, GarbageClass::AtOnce, stamps, rows);
    }
    if let Some(garbage) = garbage_of(&trashed.version.body) {
        let since = HybridTime::default().next(trashed.removed);
        list(GarbageItem { class: GarbageClass::AfterGrace, since, garbage }, rows);
    }
}

fn garbage_of(body: &Body) -> Option<Garbage> {
    match body {
        Body::Inline(_) | Body::Elsewhere => None,
        Body::Chunks(write) => Some(Garbage::Write(*write)),
        Body::Parts(upload) => Some(Garbage::Upload(*upload)),
    }
}

/// Lists the parts of an aborted upload as garbage. No client ever saw them, so they may go at once.
pub(crate) fn discard_upload(upload: WriteId, stamps: &mut Stamps, rows: &Overlay<'_>) {
    discard(GarbageClass::AtOnce, Garbage::Upload(upload), stamps, rows);
}

pub(crate) fn discard(class: GarbageClass, garbage: Garbage, stamps: &mut Stamps, rows: &Overlay<'_>) {
    list(GarbageItem { class, since: stamps.time(), garbage }, rows);
}

fn list(item: GarbageItem, rows: &Overlay<'_>) {
    if let Some(write) = item.garbage.chunks() {
        rows.put(keys::garbage_of_write(write), &item);
    }
    rows.put(keys::garbage(item.class, item.since, item.garbage.id()), &item);
}

/// Dates an item of garbage anew that became garbage while the site's clock was far ahead. Its grace period
/// begins now.
pub(crate) fn redate(item: GarbageItem, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided {
    let row = keys::garbage(item.class, item.since, item.garbage.id());
    if rows.get(&row)?.is_some() {
        rows.delete(row);
        discard(item.class, item.garbage, stamps, rows);
    }
    Ok(())
}

pub(crate) fn forget(item: GarbageItem, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided<Completion> {
    let row = keys::garbage(item.class, item.since, item.garbage.id());
    if rows.get(&row)?.is_none() {
        return Ok(Completion::Done);
    }
    match item.garbage {
        Garbage::Write(write) | Garbage::Copy(write) => {
            if item.garbage == Garbage::Write(write) {
                placement::forget_moved_body(write, stamps, rows)?;
            }
            rows.delete(keys::garbage_of_write(write));
            for (chunk, record) in query::chunks_of_write(rows, write)? {
                rows.delete(keys::chunk(chunk));
                if !record.exceptions.is_empty() {
                    rows.delete(keys::chunk_at_risk(chunk));
                }
            }
        }
        Garbage::Upload(upload) => {
            let parts = query::parts_of_upload(rows, upload, 0, STEP)?;
            for (number, part) in &parts {
                rows.delete(keys::part(upload, *number));
                // The grace period is over, as it was that of the whole upload.
                discard_body(&part.body, GarbageClass::AtOnce, stamps, rows);
            }
            if parts.len() == STEP {
                return Ok(Completion::More);
            }
        }
        Garbage::Completed(upload) => rows.delete(keys::completed(upload)),
        Garbage::Bucket(bucket) => {
            if forget_bucket(bucket, stamps, rows)? == STEP {
                return Ok(Completion::More);
            }
        }
        Garbage::Site(site) => {
            if directory::forget(site, STEP, stamps, rows)? == STEP {
                return Ok(Completion::More);
            }
        }
    }
    rows.delete(row);
    Ok(Completion::Done)
}

/// Removes up to [`STEP`] of the rows that a bucket has left, and gives their number.
fn forget_bucket(bucket: BucketId, stamps: &mut Stamps, rows: &Overlay<'_>) -> Result<usize, ExecuteError> {
    let versions = query::versions_from(rows, bucket, None, STEP)?;
    for listed in &versions {
        rows.drop_version(bucket, &listed.key, listed.order);
        discard_body(&listed.version.body, GarbageClass::AtOnce, stamps, rows);
        missing::forget(bucket, listed.order, stamps, rows)?;
        cache::forget_body(&listed.version.body, rows)?;
    }
    let uploads = UploadQuery { max: STEP - versions.len(), ..UploadQuery::default() };
    let uploads = query::list_uploads(rows, bucket, &uploads)?.uploads;
    for upload in &uploads {
        rows.delete(keys::upload(bucket, &upload.key, upload.id));
        discard_upload(upload.id, stamps, rows);
    }
    let mut gone = versions.len() + uploads.len();
    for (place, trashed) in query::list_trash(rows, bucket, &[], None, STEP - gone)? {
        rows.delete(keys::trash(bucket, &place));
        discard_trashed(&trashed, stamps, rows);
        cache::forget_body(&trashed.version.body, rows)?;
        gone += 1;
    }
    let others =
        [keys::lost_versions_of(bucket), keys::replication_document(bucket), keys::locks_in_copy(bucket)];
    let prefixes = keys::ids_of_versions(bucket)
        .into_iter()
        .chain(others)
        .chain(imports::prefixes_of(bucket))
        .chain(rename::prefixes_of(bucket))
        .chain(crate::shares::prefixes_of(bucket))
        .chain(crate::sync::prefixes_of(bucket))
        .chain([crate::operations::removers_prefix(bucket)])
        .chain([crate::keys_ahead::prefix_of(bucket), crate::replicas::damage_prefix(bucket)]);
    for prefix in prefixes.chain(keys::exchange_of(Scope::Bucket(bucket))) {
        let (first, end) = keys::all(&prefix);
        let mut found = Vec::new();
        if gone < STEP {
            rows.scan(&first, &end, &mut |key, _| {
                found.push(key.to_vec());
                if gone + found.len() < STEP { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
            })?;
        }
        gone += found.len();
        found.into_iter().for_each(|key| rows.delete(key));
    }
    Ok(gone)
}

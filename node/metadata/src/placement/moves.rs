//! Replaces one copy of a body by another.

use mucura_types::{BackendId, ChunkId, Timestamp, WriteId};

use super::backends::{class_of, count_blobs};
use super::record::{BlobGarbage, BlobRecord, BodyCopy, MovedBody};
use super::{keys, query};
use crate::command::{NewCopy, SwapBody, Written};
use crate::decide::Decided;
use crate::decide::garbage::discard;
use crate::decide::object::{self, store_body};
use crate::keys::BLOB;
use crate::overlay::Overlay;
use crate::query::{Found, chunks_of_write, session, unended_rebuild};
use crate::record::{Garbage, GarbageClass};
use crate::reply::{MalformedCommand, Rejection};
use crate::site_clock::Stamps;

pub(crate) fn swap_body(swap: &SwapBody, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided {
    let old = query::current_copy(rows, swap.body)?;
    if !query::is_live(rows, swap.body)? || old.write != swap.from {
        return Err(Rejection::PreconditionFailed.into());
    }
    let size = match query::moved_body(rows, swap.body)? {
        Some(moved) => moved.size,
        None => chunks_of_write(rows, swap.body)?.iter().map(|(_, chunk)| u64::from(chunk.len)).sum(),
    };
    let copy = match &swap.to {
        NewCopy::Drives(written) if rows.format_version() < crate::search::FORMAT_VERSION => {
            store_chunks(written, size, rows)?
        }
        copy => store_copy(copy, size, rows)?,
    };
    rows.put(keys::moved_body(swap.body), &MovedBody { copy, size });
    discard_copy(old, GarbageClass::Moved, stamps, rows);
    Ok(())
}

/// Whether a rebuilt site still searches for the data of this write.
fn was_found(write: WriteId, rows: &Overlay<'_>) -> Found<bool> {
    Ok(unended_rebuild(rows)?.is_some_and(|state| state.may_lack(write.session)))
}

/// Records the copy of a body that a rebuilt site has found, and that its metadata lacks.
pub(crate) fn attach_body(body: WriteId, found: &NewCopy, size: u64, rows: &Overlay<'_>) -> Decided {
    let copy = store_copy(found, size, rows)?;
    if copy.write != body {
        rows.put(keys::moved_body(body), &MovedBody { copy, size });
    }
    Ok(())
}

/// Found chunks need neither an open session nor all their shards.
fn store_copy(copy: &NewCopy, size: u64, rows: &Overlay<'_>) -> Decided<BodyCopy> {
    Ok(match copy {
        NewCopy::Drives(Written::Chunks { write, chunks, epoch }) if was_found(*write, rows)? => {
            object::store_chunks((*write, chunks, *epoch), size, rows)?;
            BodyCopy { write: *write, backend: None }
        }
        NewCopy::Drives(written) => store_chunks(written, size, rows)?,
        NewCopy::Blobs { backend, write, blobs } => store_blobs(*backend, *write, blobs, size, rows)?,
    })
}

fn store_chunks(written: &Written, size: u64, rows: &Overlay<'_>) -> Decided<BodyCopy> {
    let Written::Chunks { write, chunks, .. } = written else {
        return Err(Rejection::Malformed(MalformedCommand::ChunkSizes).into());
    };
    // The old copy goes soon, so the new one must have all its shards.
    if chunks.iter().flat_map(|chunk| &chunk.exceptions).any(|exception| exception.at.is_none()) {
        return Err(Rejection::NoSuchDrive.into());
    }
    store_body(written, size, None, rows)?;
    Ok(BodyCopy { write: *write, backend: None })
}

fn store_blobs(
    backend: BackendId,
    write: WriteId,
    blobs: &[BlobRecord],
    size: u64,
    rows: &Overlay<'_>,
) -> Decided<BodyCopy> {
    query::backend(rows, backend)?.ok_or(Rejection::NoSuchBackend)?;
    // Blobs without a record are swept once their session has ended, but not while a rebuilt site looks for them.
    let was_found = was_found(write, rows)?;
    if !was_found && session(rows, write.session)?.is_none() {
        return Err(Rejection::WriteSessionEnded.into());
    }
    let is_drained = !was_found && class_of(backend, rows)?.is_none();
    if is_drained || query::blob(rows, backend, ChunkId { write, number: 0 })?.is_some() {
        return Err(Rejection::PreconditionFailed.into());
    }
    let end = blobs
        .iter()
        .try_fold(0, |end, blob| (blob.start == end && blob.len > 0).then(|| end + u64::from(blob.len)));
    if end != Some(size) {
        return Err(Rejection::Malformed(MalformedCommand::ChunkSizes).into());
    }
    for (number, blob) in (0..).zip(blobs) {
        rows.put(keys::blob(BLOB, backend, ChunkId { write, number }), blob);
    }
    count_blobs(backend, rows, |sum| {
        sum.blobs += blobs.len() as u64;
        sum.bytes += size;
    })?;
    Ok(BodyCopy { write, backend: Some(backend) })
}

fn discard_copy(copy: BodyCopy, class: GarbageClass, stamps: &mut Stamps, rows: &Overlay<'_>) {
    let Some(backend) = copy.backend else { return discard(class, Garbage::Copy(copy.write), stamps, rows) };
    let since = if class == GarbageClass::AtOnce { Timestamp(0) } else { stamps.timestamp() };
    rows.put_empty(keys::blob_garbage(BlobGarbage { backend, since, write: copy.write }));
}

/// Discards the current copy of a deleted body whose grace period is over, if the body was ever moved.
pub(crate) fn forget_moved_body(body: WriteId, stamps: &mut Stamps, rows: &Overlay<'_>) -> Found<()> {
    if let Some(moved) = query::moved_body(rows, body)? {
        rows.delete(keys::moved_body(body));
        discard_copy(moved.copy, GarbageClass::AtOnce, stamps, rows);
    }
    Ok(())
}

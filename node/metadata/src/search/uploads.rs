//! Collects the found parts of multipart and chunked uploads, until the search has seen all drives and back ends.

use bytes::Bytes;
use mucura_types::{BucketId, Timestamp, UserId, WriteId};
use serde::{Deserialize, Serialize};

use super::key_state::KeyState;
use super::notes::key_of;
use crate::command::{FoundPart, NoteFoundUpload};
use crate::decide::Decided;
use crate::decide::garbage::discard_body;
use crate::decide::object::check_attributes;
use crate::overlay::Overlay;
use crate::query::{self, Found, get, parts_of_upload, records};
use crate::record::{Attributes, Body, GarbageClass, PartRecord, RebuildRecord};
use crate::reply::{MalformedCommand, Rejection};
use crate::site_clock::Stamps;
use crate::view::View;
use crate::{keys, placement};

/// What shows that no part is missing at the end of an upload.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum UploadEnd {
    #[default]
    Unknown,
    /// Only the last part may be smaller than this, as in S3.
    PartBelow(u64),
    /// The client has announced the size of the file.
    Total(u64),
}

/// What the newest found part says about its upload.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoundUpload {
    pub bucket: BucketId,
    pub key: String,
    pub owner: UserId,
    pub attributes: Attributes,
    pub end: UploadEnd,
    pub written: Timestamp,
    pub after: Option<u64>,
    pub key_state: Option<KeyState>,
    /// The bucket and the key under which the metadata copy has it as an open upload.
    pub open_at: Option<(BucketId, Bytes)>,
    /// Whether a part was found with different contents, or may be truncated.
    pub is_ambiguous: bool,
    /// Whether its parts belong to a version by now.
    pub is_assembled: bool,
}

impl FoundUpload {
    /// Whether these numbers and sizes of parts are certainly the whole file.
    pub fn is_complete(&self, parts: &[(u16, u64)]) -> bool {
        let (Some((first, _)), Some(((_, last), others))) = (parts.first(), parts.split_last()) else {
            return false;
        };
        let has_end = match self.end {
            UploadEnd::Unknown => false,
            UploadEnd::PartBelow(min) => {
                *first == 1 && *last < min && others.iter().all(|(_, size)| *size >= min)
            }
            UploadEnd::Total(total) => parts.iter().map(|(_, size)| size).sum::<u64>() == total,
        };
        has_end && !self.is_ambiguous && parts.is_sorted_by(|one, next| one.0.checked_add(1) == Some(next.0))
    }

    /// Whether neither the search nor a client has completed or aborted it.
    fn is_pending(&self, view: &dyn View, id: WriteId) -> Found<bool> {
        let is_open =
            |(bucket, key): &(BucketId, Bytes)| query::upload(view, *bucket, key, id).map(|it| it.is_some());
        Ok(!self.is_assembled && self.open_at.as_ref().map_or(Ok(true), is_open)?)
    }
}

/// No bucket has the number 0, which stands for the uploads.
fn key_of_upload(id: WriteId) -> Vec<u8> {
    key_of(BucketId(0), &id.to_bytes())
}

/// The record of an upload that is still to be assembled.
pub fn pending_upload(view: &dyn View, id: WriteId) -> Found<Option<FoundUpload>> {
    let Some(upload) = get::<FoundUpload>(view, &key_of_upload(id))? else { return Ok(None) };
    Ok(upload.is_pending(view, id)?.then_some(upload))
}

/// Up to `max` uploads after `last`.
pub fn found_uploads(
    view: &dyn View,
    last: Option<WriteId>,
    max: usize,
) -> Found<Vec<(WriteId, FoundUpload)>> {
    let (first, end) = keys::all(&key_of(BucketId(0), &[]));
    let from = last.map_or(first, |id| keys::after(&key_of_upload(id)));
    records(view, (from, end), max, |key| key.last_chunk().copied().map(WriteId::from_bytes))
}

pub(crate) fn note_upload(found: &NoteFoundUpload, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided {
    let (NoteFoundUpload { id, upload: new, part }, rebuild) =
        (found, query::unended_rebuild(rows)?.ok_or(Rejection::OutOfTurn)?);
    check_attributes(new.key.as_bytes(), &new.attributes)?;
    let mut upload = match pending_upload(rows, *id)? {
        Some(old) => {
            let (open_at, is_ambiguous) = (old.open_at.clone(), old.is_ambiguous || new.is_ambiguous);
            let is_newer = part.is_some() && new.written >= old.written;
            FoundUpload { open_at, is_ambiguous, ..if is_newer { new.clone() } else { old } }
        }
        None if new.open_at.is_some() || parts_of_upload(rows, *id, 0, 1)?.is_empty() => new.clone(),
        // Its parts belong to a version, or are garbage. If it has this part, the found one was a first attempt.
        None => {
            let known = part.as_ref().map(|part| query::part(rows, *id, part.number)).transpose()?;
            return known.flatten().map(drop).ok_or(Rejection::NoSuchUpload.into());
        }
    };
    if let Some(part) = part {
        upload.is_ambiguous |= add_part(*id, part, &rebuild, stamps, rows)?;
    }
    rows.put(key_of_upload(*id), &upload);
    Ok(())
}

/// Keeps the later of two parts with one number, and returns whether their contents differ.
fn add_part(
    upload: WriteId,
    part: &FoundPart,
    rebuild: &RebuildRecord,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Decided<bool> {
    let FoundPart { number, record, copy } = part;
    let Body::Chunks(body) = record.body else {
        return Err(Rejection::Malformed(MalformedCommand::ChunkSizes).into());
    };
    if placement::is_live(rows, body)? || query::garbage_of_write(rows, body)?.is_some() {
        return Ok(false);
    }
    // A later date would pass for a client that has resumed the upload.
    let modified = record.modified.min(Timestamp(rebuild.begun.0.saturating_sub(1)));
    let old = query::part(rows, upload, *number)?;
    if old.as_ref().is_none_or(|old| old.modified < modified) {
        placement::attach_body(body, copy, record.seal.map_or(record.size, |seal| seal.stored), rows)?;
        old.iter().for_each(|old| discard_body(&old.body, GarbageClass::AtOnce, stamps, rows));
        rows.put(keys::part(upload, *number), &PartRecord { modified, ..record.clone() });
    }
    Ok(old.is_some_and(|old| old.md5 != record.md5))
}

/// Ends an upload whose parts have this size. The caller becomes the owner of the parts.
pub(super) fn close(id: WriteId, size: u64, rebuild: &RebuildRecord, rows: &Overlay<'_>) -> Decided {
    let (upload, parts) = (
        pending_upload(rows, id)?.ok_or(Rejection::NoSuchUpload)?,
        parts_of_upload(rows, id, 0, usize::MAX)?,
    );
    let is_resumed = parts.iter().any(|(_, part)| part.modified >= rebuild.begun);
    if is_resumed || parts.iter().map(|(_, part)| part.size).sum::<u64>() != size {
        return Err(Rejection::NoSuchUpload.into());
    }
    if let Some((bucket, key)) = &upload.open_at {
        rows.delete(keys::upload(*bucket, key, id));
    }
    rows.put(key_of_upload(id), &FoundUpload { is_assembled: true, ..upload });
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_subset_of_the_parts_of_a_file_counts_as_complete() {
        let parts = [(1, 8), (2, 5), (3, 8), (4, 4)];
        for end in [UploadEnd::Unknown, UploadEnd::PartBelow(5), UploadEnd::Total(25)] {
            let upload = FoundUpload { end, ..FoundUpload::default() };
            for subset in 0..16 {
                let found =
                    Vec::from_iter(parts.into_iter().filter(|(number, _)| subset >> (number - 1) & 1 == 1));
                assert_eq!(
                    upload.is_complete(&found),
                    subset == 15 && end != UploadEnd::Unknown,
                    "{end:?} {found:?}"
                );
            }
            assert!(!FoundUpload { is_ambiguous: true, ..upload }.is_complete(&parts));
        }
    }
}

//! Assembles multipart and chunked uploads. The metadata collects their parts as the search finds them, and each upload
//! becomes a file when the search has seen everything.

use mucura_metadata::placement::current_copy;
use mucura_metadata::search::{Doubt, Fate, Finding, FoundUpload, UploadEnd, found_uploads, pending_upload};
use mucura_metadata::{
    Body, ExecuteError, FoundData, FoundPart, NoteFoundUpload, PartRecord, RebuildRecord, Rejection, View,
    chunks_of_write, parts_of_upload,
};
use mucura_s3_wire::checksum::{PartChecksum, combine};
use mucura_types::{Adler32, ChecksumAlgorithm, Timestamp, WriteId};
use tokio::time::Instant;

use crate::body::digest::{checksum_record, multipart_etag};
use crate::body::note::{BodyNote, BodyOf};
use crate::chunk_io::write::Label;
use crate::error::StoreError;
use crate::site::chunk_records::PAGE;
use crate::upkeep::find_shards::{PROPOSE_TIMEOUT, ShardFinder};
use crate::upkeep::found_bodies::FoundBody;
use crate::upkeep::recover_body::{Attempt, judge_failure};
use crate::upkeep::recover_file::FoundFile;

/// An upload that got no part in the day before the metadata copy, or later, stays open as it was.
const ABANDONED_AFTER_MS: u64 = 86_400_000;

pub(super) struct PendingUpload {
    id: WriteId,
    pub(super) written: Timestamp,
    tries: u32,
}

/// The file that the parts of an upload make. `None` if the upload is over, or is to stay open.
fn assemble(view: &dyn View, id: WriteId, copied: Timestamp) -> Result<Option<FoundFile>, ExecuteError> {
    let Some(upload) = pending_upload(view, id)? else { return Ok(None) };
    let parts = parts_of_upload(view, id, 0, usize::MAX)?;
    let Some(written) = parts.iter().map(|(_, part)| part.modified.max(upload.written)).max() else {
        return Ok(None);
    };
    if upload.open_at.is_some()
        && (copied.since_ms(written) > ABANDONED_AFTER_MS || has_lost_part(view, &parts)?)
    {
        return Ok(None);
    }
    let sizes = Vec::from_iter(parts.iter().map(|(number, part)| (*number, part.size)));
    let sums = Vec::from_iter(
        parts.iter().map(|(_, part)| PartChecksum { checksum: part.sums.into(), len: part.size }),
    );
    let doubt = (!upload.is_complete(&sizes)).then_some(Doubt::Unverified);
    let FoundUpload { bucket, key, owner, attributes, after, key_state, .. } = upload;
    let note =
        BodyNote { after, key_state, ..BodyNote::new(written, None, BodyOf::Part { upload: id, number: 1 }) };
    Ok(Some(FoundFile {
        label: Label { bucket, owner, key, note, class: None },
        attributes,
        data: FoundData::Upload { id, same_key: Vec::new() },
        size: sizes.iter().map(|(_, size)| size).sum(),
        etag: multipart_etag(&Vec::from_iter(parts.iter().map(|(number, part)| (*number, part.md5)))),
        checksum: combine(ChecksumAlgorithm::Crc64Nvme, &sums).as_ref().map(checksum_record),
        adler32: parts
            .iter()
            .fold(Adler32::default(), |sum, (_, part)| sum.followed_by(part.sums.adler32, part.size)),
        written,
        doubt,
    }))
}

/// The parts in the metadata copy are gone if the client has aborted the upload since.
fn has_lost_part(view: &dyn View, parts: &[(u16, PartRecord)]) -> Result<bool, ExecuteError> {
    for (_, part) in parts {
        if let Body::Chunks(body) = part.body
            && chunks_of_write(view, current_copy(view, body)?.write)?
                .iter()
                .any(|(_, chunk)| chunk.lacks_shards())
        {
            return Ok(true);
        }
    }
    Ok(false)
}

impl ShardFinder {
    pub(super) async fn store_part(
        &self,
        body: &FoundBody,
        (id, number): (WriteId, u16),
    ) -> Result<(), StoreError> {
        let Label { bucket, owner, key, note, .. } = body.label.clone();
        let attributes = match note.attributes() {
            Some(attributes) => attributes.clone(),
            // Before format version 15, only the record of the upload had them, and with them the data key.
            None => {
                self.metadata.read(move |view| pending_upload(view, id)).await?.unwrap_or_default().attributes
            }
        };
        if note.salt.is_some() != attributes.encryption.is_some() {
            return Err(Rejection::NoSuchUpload.into());
        }
        let record = self.read_record(body, &attributes).await?;
        let part = Some(FoundPart { number, record, copy: self.copy_in_place(body).await? });
        let end = note.part.map_or(UploadEnd::Unknown, |part| part.end);
        let is_ambiguous = note.size.is_none() && !matches!(end, UploadEnd::Total(_));
        let (written, after, key_state) = (note.begun, note.after, note.key_state);
        let upload = FoundUpload {
            bucket,
            key,
            owner,
            attributes,
            end,
            written,
            after,
            key_state,
            is_ambiguous,
            ..FoundUpload::default()
        };
        self.metadata
            .gateway
            .repeatable(NoteFoundUpload { id, upload, part }, Instant::now() + PROPOSE_TIMEOUT)
            .await
    }

    /// The uploads that are still to be assembled, the oldest last.
    pub(super) async fn pending_uploads(&self) -> Result<Vec<PendingUpload>, StoreError> {
        let (mut all, mut last) = (Vec::new(), None);
        loop {
            let page = self.metadata.scan(move |view| found_uploads(view, last, PAGE)).await?;
            last = page.get(PAGE - 1).map(|(id, _)| *id);
            let pending = page.into_iter().filter(|(_, upload)| !upload.is_assembled);
            all.extend(pending.map(|(id, upload)| PendingUpload { id, written: upload.written, tries: 0 }));
            if last.is_none() {
                all.sort_by_key(|upload| std::cmp::Reverse((upload.written, upload.id)));
                return Ok(all);
            }
        }
    }

    pub(super) async fn recover_upload(
        &self,
        upload: &mut PendingUpload,
        state: &RebuildRecord,
    ) -> Result<Attempt, StoreError> {
        let (write, copied) = (upload.id, state.copied);
        let Some(file) = self.metadata.scan(move |view| assemble(view, write, copied)).await? else {
            return Ok(Attempt::Done);
        };
        let (bucket, key, size, written) =
            (file.label.bucket, file.label.key.clone().into(), Some(file.size), Some(file.written));
        let Err(error) = self.store_file(file).await else { return Ok(Attempt::Done) };
        match judge_failure(error, &mut upload.tries)? {
            None => Ok(Attempt::Later),
            // Its client has resumed or ended it meanwhile.
            Some(Fate::Part) => Ok(Attempt::Done),
            Some(fate) => {
                self.report(Finding { fate, bucket, key, write, size, written }).await.map(|()| Attempt::Done)
            }
        }
    }
}

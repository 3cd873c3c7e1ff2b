//! Chunked uploads. Each is a multipart upload that its user finds by a name of the client's choice, and that gets its
//! key and attributes only when it is completed.

use std::ops::ControlFlow;

use mucura_types::{BucketId, Timestamp, UserId, WriteId};
use serde::{Deserialize, Serialize};

use super::writes::check_locally;
use crate::codec::decode;
use crate::command::{CompleteChunks, Execution};
use crate::decide::object::check_attributes;
use crate::decide::{Decided, check_text, upload};
use crate::keys::{self, CHUNKED_UPLOAD, after, key};
use crate::overlay::Overlay;
use crate::query::{self, Found, each, get};
use crate::record::UploadRecord;
use crate::reply::Rejection;
use crate::reply_type::CompletedUpload;
use crate::site_clock::Stamps;
use crate::view::View;

/// An upload is aborted when it has had no new chunk for this long. A laptop can resume after a weekend.
pub const IDLE_UPLOAD_MS: u64 = 3 * 86_400_000;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChunkedUpload {
    pub user: UserId,
    pub name: String,
    /// Where the multipart upload is, which need not be the file's destination.
    pub bucket: BucketId,
    pub key: String,
    pub id: WriteId,
}

fn key_of(user: UserId, name: &str) -> Vec<u8> {
    key(CHUNKED_UPLOAD, &[&user.0.to_be_bytes(), name.as_bytes()])
}

impl ChunkedUpload {
    /// `None` if an S3 client or a lifecycle rule has ended the multipart upload.
    fn record(&self, view: &dyn View) -> Found<Option<UploadRecord>> {
        query::upload(view, self.bucket, self.key.as_bytes(), self.id)
    }

    fn is_abandoned(&self, view: &dyn View, now: Timestamp) -> Found<bool> {
        let is_old = |time| now.since_ms(time) > IDLE_UPLOAD_MS;
        let Some(record) = self.record(view)? else { return Ok(true) };
        Ok(is_old(record.created)
            && query::list_parts(view, self.id, 0, usize::MAX)?
                .parts
                .iter()
                .all(|(_, part)| is_old(part.modified)))
    }

    fn forget_name(&self, rows: &Overlay<'_>) -> Found<()> {
        let key = key_of(self.user, &self.name);
        if get::<Self>(rows, &key)?.as_ref() == Some(self) {
            rows.delete(key);
        }
        Ok(())
    }
}

pub fn chunked_upload(
    view: &dyn View,
    user: UserId,
    name: &str,
) -> Found<Option<(ChunkedUpload, UploadRecord)>> {
    let Some(upload) = get::<ChunkedUpload>(view, &key_of(user, name))? else { return Ok(None) };
    Ok(upload.record(view)?.map(|record| (upload, record)))
}

/// Up to `max` uploads after `last`, each with whether it is abandoned.
pub fn chunked_uploads(
    view: &dyn View,
    last: Option<&ChunkedUpload>,
    max: usize,
    now: Timestamp,
) -> Found<Vec<(ChunkedUpload, bool)>> {
    let start = last.map_or_else(|| vec![CHUNKED_UPLOAD], |it| [key_of(it.user, &it.name), vec![0]].concat());
    let mut found: Vec<ChunkedUpload> = Vec::new();
    each(view, (start, after(&[CHUNKED_UPLOAD])), |_, value| {
        found.push(decode(value)?);
        Ok(if found.len() < max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    found
        .into_iter()
        .map(|upload| upload.is_abandoned(view, now).map(|is_abandoned| (upload, is_abandoned)))
        .collect()
}

pub(crate) fn name(upload: &ChunkedUpload, rows: &Overlay<'_>) -> Decided {
    check_text(&upload.name)?;
    upload.record(rows)?.ok_or(Rejection::NoSuchUpload)?;
    if chunked_upload(rows, upload.user, &upload.name)?.is_some() {
        return Err(Rejection::PreconditionFailed.into());
    }
    rows.put(key_of(upload.user, &upload.name), upload);
    Ok(())
}

pub(crate) fn abort(chunked: &ChunkedUpload, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided {
    if chunked.record(rows)?.is_some() {
        upload::abort(chunked.bucket, &chunked.key.clone().into(), chunked.id, stamps, rows)?;
    }
    Ok(chunked.forget_name(rows)?)
}

pub(crate) fn complete(chunks: &CompleteChunks, cx: &mut Execution<'_>) -> Decided<CompletedUpload> {
    let (CompleteChunks { upload: staged, complete, owner, attributes }, rows) = (chunks, cx.rows);
    let record =
        staged.record(rows)?.filter(|_| staged.id == complete.upload).ok_or(Rejection::NoSuchUpload)?;
    // The garbage collection of a deleted bucket may have removed some of the parts.
    query::bucket_by_id(rows, staged.bucket)?.ok_or(Rejection::NoSuchUpload)?;
    if record.attributes.encryption.is_some() != attributes.encryption.is_some() {
        return Err(Rejection::NotRenamable.into());
    }
    check_attributes(&complete.key, attributes)?;
    let sums = upload::check_parts(complete, rows)?;
    let bucket = check_locally((complete.bucket, &complete.key), &complete.condition, rows)?;
    rows.delete(keys::upload(staged.bucket, staged.key.as_bytes(), staged.id));
    staged.forget_name(rows)?;
    let record = UploadRecord { owner: *owner, attributes: attributes.clone(), ..record };
    upload::assemble(&bucket, complete, (record, sums), cx.stamps, rows)
}

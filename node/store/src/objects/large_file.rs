//! Stores one stream that may be larger than a part as a multipart object. WebDAV has no multipart upload of its own.
//!
//! Each part is committed on its own, so neither memory nor a log entry grows with the file.

use mucura_metadata::search::UploadEnd;
use mucura_metadata::sync::FORMAT_VERSION;
use mucura_metadata::sync::chunked::ChunkedUpload;
use mucura_metadata::{
    AbortUpload, CompleteChunks, CompleteUpload, CompletedUpload, CreateUpload, NameChunks, Origin, PutPart,
    Returning, Seal, format_version,
};
use mucura_types::WriteId;
use tokio::time::Instant;

use crate::ANONYMOUS_USER;
use crate::body::digest::{Sums, multipart_etag};
use crate::body::note::{BodyOf, PartNote};
use crate::body::request_body::BodySize;
use crate::body::split::SplitBody;
use crate::chunk_io::write::StoredBody;
use crate::encryption::DataKey;
use crate::error::StoreError;
use crate::objects::Objects;
use crate::objects::object::{FileOptions, PutObjectRequest, Stored};
use crate::objects::uploads::COMPLETE_TIMEOUT;

/// A file that is being stored.
pub(super) struct LargeFile<'a> {
    pub(super) objects: &'a Objects,
    pub(super) request: &'a PutObjectRequest,
    pub(super) options: FileOptions,
    pub(super) data_key: Option<&'a DataKey>,
    pub(super) body: SplitBody<'a>,
}

/// A part that is on the drives, but not committed.
struct WrittenPart {
    stored: StoredBody,
    seal: Option<Seal>,
    sums: Sums,
    is_last: bool,
}

fn deadline() -> Instant {
    Instant::now() + COMPLETE_TIMEOUT
}

impl LargeFile<'_> {
    /// A body of unknown size that ends within its first part becomes an ordinary object.
    pub(super) async fn store(mut self) -> Result<Stored, StoreError> {
        let (objects, request) = (self.objects, self.request);
        let id = objects.metadata.gateway.session(deadline()).await?.next_write();
        let first = self.write_part(id, 1).await?;
        if first.is_last {
            let sums = Sums { checksum: self.body.verify()?, ..first.sums };
            return objects.commit_object(request, self.options, (first.stored, first.seal), sums).await;
        }
        // No client can name the chunked uploads of this user.
        let (user, name) = (ANONYMOUS_USER, id.to_string());
        let upload = ChunkedUpload { user, name, bucket: request.bucket, key: request.key.clone(), id };
        let result = self.upload(&upload, first).await;
        if result.is_err() {
            let abort = AbortUpload { bucket: upload.bucket, key: upload.key.into(), upload: id };
            match objects.metadata.gateway.once(abort, deadline()).await {
                Ok(()) => objects.garbage.ring(),
                Err(error) => tracing::info!(%error, "the upload of a failed file was not aborted"),
            }
        }
        result
    }

    async fn write_part(&mut self, upload: WriteId, number: u16) -> Result<WrittenPart, StoreError> {
        let size = self.body.begin_part();
        let mut label = self.objects.label(self.request, size, BodyOf::Part { upload, number });
        let (mut attributes, mut end) = (self.request.attributes.clone(), UploadEnd::Unknown);
        match self.request.size {
            BodySize::Exact(total) => end = UploadEnd::Total(total),
            // It may turn out to be the whole object.
            BodySize::AtMost(_) if number == 1 => {
                label.note.of = BodyOf::Object(std::mem::take(&mut attributes))
            }
            BodySize::AtMost(_) => {}
        }
        label.note.part = Some(PartNote { upload, number, end, attributes });
        let written = self.objects.store_body(&mut self.body, size, self.data_key, label).await;
        let (stored, seal, digests) = written.map_err(|error| self.body.take_error().unwrap_or(error))?;
        let sums = Sums::of(&digests, None)?;
        let is_last = self.body.end_part(sums.sums, stored.size).await?;
        Ok(WrittenPart { stored, seal, sums, is_last })
    }

    async fn upload(&mut self, upload: &ChunkedUpload, mut part: WrittenPart) -> Result<Stored, StoreError> {
        self.begin(upload).await?;
        let mut parts = Vec::new();
        for number in 1..u16::MAX {
            let WrittenPart { stored, seal, sums: Sums { md5, sums, checksum }, is_last } = part;
            let size = stored.size;
            let command = |body| PutPart {
                bucket: upload.bucket,
                key: upload.key.clone().into(),
                upload: upload.id,
                number,
                size,
                md5,
                checksum: Some(checksum.clone()),
                sums,
                body,
                seal,
            };
            self.objects.commit(stored, &Origin::default(), command).await?;
            parts.push((number, md5));
            if is_last {
                return self.complete(upload, parts).await;
            }
            part = self.write_part(upload.id, number + 1).await?;
        }
        Err(StoreError::internal("the metadata accepts too many parts"))
    }

    async fn begin(&mut self, upload: &ChunkedUpload) -> Result<(), StoreError> {
        let (metadata, request) = (&self.objects.metadata, self.request);
        let create = CreateUpload {
            bucket: upload.bucket,
            key: upload.key.clone().into(),
            upload: upload.id,
            initiator: request.origin.user.unwrap_or(request.owner),
            owner: request.owner,
            attributes: request.attributes.clone(),
            checksum: None,
        };
        metadata.gateway.once(create, deadline()).await?;
        // If this node fails, the job that expires chunked uploads removes the parts.
        if metadata.look_up(format_version).await? >= FORMAT_VERSION {
            metadata.gateway.once(NameChunks(upload.clone()), deadline()).await?;
        }
        Ok(())
    }

    async fn complete(
        &mut self,
        upload: &ChunkedUpload,
        parts: Vec<(u16, [u8; 16])>,
    ) -> Result<Stored, StoreError> {
        let request = self.request;
        let complete = CompleteUpload {
            bucket: upload.bucket,
            key: upload.key.clone().into(),
            upload: upload.id,
            etag: multipart_etag(&parts),
            parts,
            checksum: Some(self.body.verify()?),
            condition: request.condition.clone(),
            part_bytes_min: 0,
        };
        let command = if self.options.decides_locally {
            // A key rotation may have wrapped the upload's data key anew.
            let ChunkedUpload { bucket, key, id, .. } = upload.clone();
            let read = move |view: &dyn mucura_metadata::View| {
                mucura_metadata::upload(view, bucket, key.as_bytes(), id)
            };
            let record = self.objects.metadata.look_up(read).await?;
            let attributes = record.map_or_else(|| request.attributes.clone(), |record| record.attributes);
            Returning::new(CompleteChunks {
                upload: upload.clone(),
                complete,
                owner: request.owner,
                attributes,
            })
        } else {
            Returning::new(complete)
        };
        let CompletedUpload { order, modified, null, etag, checksum } =
            self.objects.metadata.gateway.once_from(request.origin.clone(), command, deadline()).await?;
        Ok(Stored { size: Some(self.body.len()), ..Stored::new(order, modified, null, etag, checksum) })
    }
}

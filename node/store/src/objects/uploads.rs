//! Multipart uploads: begins them, stores their parts, completes, aborts and lists them.

use bytes::Bytes;
use futures_util::future::BoxFuture;
use mucura_metadata as metadata;
use mucura_metadata::search::UploadEnd;
use mucura_metadata::{
    AbortUpload, Attributes, Checksum, CompleteUpload, CompletedUpload, CreateUpload, ETag, Encryption,
    Origin, PartPage, PartRecord, PutPart, UploadPage, UploadQuery, UploadRecord, WriteCondition, Written,
};
use mucura_types::{BucketId, ChecksumAlgorithm, ChecksumType, UserId, WriteId};
use tokio::time::{Duration, Instant};

use crate::body::digest::Sums;
use crate::body::note::{BodyOf, PartNote};
use crate::body::request_body::{Body, BodySize};
use crate::chunk_io::write::Label;
use crate::encryption::CustomerKey;
use crate::encryption::encrypted::SealWith;
use crate::error::StoreError;
use crate::fresh::Fresh;
use crate::objects::object::Stored;
use crate::objects::sync::take_total_length;
use crate::store::Store;

/// The smallest size in bytes that S3 allows for a part which is not the last (multipart upload limits).
pub const PART_BYTES_MIN: u64 = 5 << 20;
/// How long the completion of an upload may take. It reads the rows of all its parts.
pub(super) const COMPLETE_TIMEOUT: Duration = Duration::from_secs(30);

/// A multipart upload that is to begin.
#[derive(Debug)]
pub struct NewUpload {
    pub bucket: BucketId,
    pub key: String,
    pub initiator: UserId,
    /// The user who will own the object.
    pub owner: UserId,
    /// What the client set for the object besides its bytes, such as headers, tags and retention.
    pub attributes: Attributes,
    /// The kind of checksum that the object will have, if the client chose one.
    pub checksum: Option<(ChecksumAlgorithm, ChecksumType)>,
    /// The key that the object is encrypted with; `None` if it is stored as plaintext.
    pub seal: Option<SealWith>,
}

/// A part that is to be stored.
#[derive(Debug)]
pub struct PutPartRequest {
    pub bucket: BucketId,
    pub key: String,
    /// The user who will own the object.
    pub owner: UserId,
    pub upload: WriteId,
    /// From 1 to 10,000.
    pub number: u16,
    pub size: BodySize,
    /// How the upload is encrypted, as its record says.
    pub encryption: Option<Encryption>,
    /// The customer's key (SSE-C) in the request.
    pub customer_key: Option<CustomerKey>,
    /// Whether it is a chunk of a sync client, which may have any size.
    pub is_chunk: bool,
}

/// A part that was just stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartInfo {
    /// The MD5 of the part.
    pub etag: ETag,
    /// The checksum that is stored with the part.
    pub checksum: Checksum,
}

/// The upload that is to become an object, and what the client says of its parts.
#[derive(Clone, Debug)]
pub struct CompleteRequest {
    pub bucket: BucketId,
    pub key: String,
    pub upload: WriteId,
    /// The number and the MD5 of each part, in order.
    pub parts: Vec<(u16, [u8; 16])>,
    /// The object's entity tag, computed from `parts`.
    pub etag: ETag,
    /// The object's checksum, computed from the parts'.
    pub checksum: Option<Checksum>,
    /// The condition of the request, such as `If-None-Match`.
    pub condition: WriteCondition,
    pub origin: Origin,
}

impl Store {
    /// Begins a multipart upload and returns its id.
    ///
    /// # Errors
    /// Rejected: no such bucket.
    pub fn create_upload(
        &self,
        new: NewUpload,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<WriteId, StoreError>> {
        Box::pin(async move {
            let NewUpload { bucket, key, initiator, owner, mut attributes, checksum, seal } = new;
            if let Some(with) = seal {
                attributes.encryption = Some(self.node_keys().new_data_key(&with, bucket, &key)?.1);
            }
            let upload = self.metadata().gateway.session(deadline).await?.next_write();
            let key = Bytes::from(key);
            let create = CreateUpload { bucket, key, upload, initiator, owner, attributes, checksum };
            self.metadata().gateway.once(create, deadline).await?;
            Ok(upload)
        })
    }

    /// Stores a part. When this returns, it is durable.
    ///
    /// # Errors
    /// Rejected: there is no such upload. All others of [`StoreError`] can occur too.
    pub fn put_part<'a>(
        &'a self,
        request: PutPartRequest,
        body: &'a mut dyn Body,
    ) -> BoxFuture<'a, Result<PartInfo, StoreError>> {
        Box::pin(async move {
            let part = Some((request.upload, request.number));
            self.objects().check_quota((request.bucket, &request.key), part, request.size).await?;
            let mut note = self
                .objects()
                .body_note(request.size, BodyOf::Part { upload: request.upload, number: request.number });
            let (bucket, key, id) = (request.bucket, request.key.clone(), request.upload);
            let record = self
                .metadata()
                .look_up(move |view| metadata::upload(view, bucket, key.as_bytes(), id))
                .await?;
            let mut attributes = record.map(|record| record.attributes).unwrap_or_default();
            attributes.encryption.clone_from(&request.encryption);
            let end = match take_total_length(&mut attributes) {
                Some(total) => UploadEnd::Total(total),
                None if request.is_chunk => UploadEnd::Unknown,
                None => UploadEnd::PartBelow(self.config().part_bytes_min),
            };
            let class = attributes.storage_class.clone();
            note.part = Some(PartNote { upload: id, number: request.number, end, attributes });
            self.objects().check_backlog(class.as_deref(), request.size).await?;
            let label = Label { bucket, owner: request.owner, key: request.key.clone(), note, class };
            let unwrap = |encryption| {
                self.node_keys().data_key(
                    encryption,
                    request.bucket,
                    &request.key,
                    request.customer_key.as_ref(),
                )
            };
            let data_key = request.encryption.as_ref().map(unwrap).transpose()?;
            let (stored, seal, digests) =
                self.objects().store_body(body, request.size, data_key.as_ref(), label).await?;
            let Sums { md5, sums, checksum } = Sums::of(&digests, body.check(&digests)?)?;
            let size = stored.size;
            let command = |body: Written| PutPart {
                bucket: request.bucket,
                key: Bytes::from(request.key.clone()),
                upload: request.upload,
                number: request.number,
                size,
                md5,
                checksum: Some(checksum.clone()),
                sums,
                body,
                seal,
            };
            self.objects().commit(stored, &Origin::default(), command).await?;
            Ok(PartInfo { etag: ETag { md5, parts: None }, checksum })
        })
    }

    /// Makes an object of the parts of an upload. If the request is repeated within a day, it gets the same
    /// answer.
    ///
    /// # Errors
    /// Rejected: there is no such upload or part, the order or a size is wrong, or the condition does not
    /// hold.
    pub fn complete_upload(&self, request: CompleteRequest) -> BoxFuture<'_, Result<Stored, StoreError>> {
        Box::pin(async move {
            let complete = CompleteUpload {
                bucket: request.bucket,
                key: Bytes::from(request.key),
                upload: request.upload,
                parts: request.parts,
                etag: request.etag,
                checksum: request.checksum,
                condition: request.condition,
                part_bytes_min: self.config().part_bytes_min,
            };
            let deadline = Instant::now() + COMPLETE_TIMEOUT;
            let CompletedUpload { order, modified, null, etag, checksum } =
                self.metadata().gateway.once_from(request.origin, complete, deadline).await?;
            Ok(Stored::new(order, modified, null, etag, checksum))
        })
    }

    /// Aborts an upload; its bytes are removed soon after.
    ///
    /// # Errors
    /// Rejected: no such upload.
    pub async fn abort_upload(
        &self,
        bucket: BucketId,
        key: &str,
        upload: WriteId,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        let command = AbortUpload { bucket, key: Bytes::from(key.to_owned()), upload };
        self.metadata().gateway.once(command, deadline).await?;
        self.objects().garbage.ring();
        Ok(())
    }
}

impl Fresh {
    /// The record of an upload that is under way.
    ///
    /// # Errors
    /// `Unavailable`, `Internal`.
    pub async fn upload(
        &self,
        bucket: BucketId,
        key: &str,
        id: WriteId,
    ) -> Result<Option<UploadRecord>, StoreError> {
        let key = key.to_owned();
        self.read(move |view| metadata::upload(view, bucket, key.as_bytes(), id)).await
    }

    /// A page of the parts of an upload, or of the object that it became.
    ///
    /// # Errors
    /// `Unavailable`, `Internal`.
    pub async fn parts(&self, upload: WriteId, after: u16, max: usize) -> Result<PartPage, StoreError> {
        self.read(move |view| metadata::list_parts(view, upload, after, max)).await
    }

    /// The parts with these numbers, in the same order; `None` for each that does not exist.
    ///
    /// # Errors
    /// `Unavailable`, `Internal`.
    pub async fn parts_named(
        &self,
        upload: WriteId,
        numbers: Vec<u16>,
    ) -> Result<Vec<Option<PartRecord>>, StoreError> {
        self.read(move |view| {
            numbers.into_iter().map(|number| metadata::part(view, upload, number)).collect()
        })
        .await
    }

    /// A page of the uploads under way in a bucket.
    ///
    /// # Errors
    /// `Unavailable`, `Internal`.
    pub async fn list_uploads(&self, bucket: BucketId, query: UploadQuery) -> Result<UploadPage, StoreError> {
        self.store.metadata().scan(move |view| metadata::list_uploads(view, bucket, &query)).await
    }
}

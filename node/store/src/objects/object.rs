//! Objects: stores, changes and deletes them, and commits bodies so that they become visible.

use std::future::Future;
use std::pin::Pin;

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use mucura_metadata::merge::Dot;
use mucura_metadata::{
    Attributes, ChangeVersion, Checksum, ChecksumAlgorithm, DeleteObject, Deleted, ETag, Origin, Outcome,
    PutLocally, PutMovedObject, PutObject, Rejection, ReplyType, Returning, Seal, StoredVersion, VersionId,
    VersionRecord, WriteCondition, Written,
};
use mucura_s3_wire::checksum::{BodyPlan, Digests};
use mucura_types::{BucketId, Order, Timestamp, UserId, WriteId};
use tokio::time::Instant;

use crate::body::digest::{Sums, checksum_record};
use crate::body::note::BodyOf;
use crate::body::request_body::{Body, BodyFailed, BodySize};
use crate::body::split::SplitBody;
use crate::chunk_io::write::{Label, StoredBody};
use crate::encryption::encrypted::SealWith;
use crate::error::StoreError;
use crate::objects::Objects;
use crate::objects::large_file::LargeFile;
use crate::store::Store;

pub use crate::body::read::ObjectStream;

/// The most deletions in one log entry. More would hold up the other writes of the node.
pub const DELETES_MAX: usize = 125;

/// A version of an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObjectInfo {
    pub order: Order,
    pub record: VersionRecord,
}

impl ObjectInfo {
    /// The version id by which clients know it.
    pub fn version_id(&self) -> VersionId {
        if self.record.summary.null { VersionId::Null } else { VersionId::At(self.order) }
    }

    /// Whether this is not an object but a delete marker, which hides the versions before it.
    pub fn is_delete_marker(&self) -> bool {
        self.record.summary.delete_marker
    }
}

/// An object that is to be stored.
#[derive(Debug)]
pub struct PutObjectRequest {
    pub bucket: BucketId,
    pub key: String,
    /// The user who will own the object.
    pub owner: UserId,
    pub size: BodySize,
    /// What the client set besides the body, such as headers, tags and retention.
    pub attributes: Attributes,
    /// The condition of the request, such as `If-None-Match`.
    pub condition: WriteCondition,
    pub origin: Origin,
    /// The key that the object is encrypted with; `None` if it is stored as plaintext.
    pub seal: Option<SealWith>,
}

/// What a write by a WebDAV client can ask for beyond S3.
#[derive(Clone, Copy, Debug, Default)]
pub struct FileOptions {
    /// The identity of the file that is being moved by this copy. A file that is stored in parts gets a new one.
    pub moved_file: Option<Dot>,
    /// Whether this site decides the condition even if it is not the bucket's home site.
    pub decides_locally: bool,
}

/// A version that was just stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stored {
    pub order: Order,
    pub modified: Timestamp,
    /// The version id by which clients know it.
    pub version: VersionId,
    pub etag: ETag,
    /// The checksum that is stored with the version.
    pub checksum: Option<Checksum>,
    /// In bytes; `None` after the completion of an upload.
    pub size: Option<u64>,
}

impl Stored {
    pub(crate) fn new(
        order: Order,
        modified: Timestamp,
        null: bool,
        etag: ETag,
        checksum: Option<Checksum>,
    ) -> Self {
        let version = if null { VersionId::Null } else { VersionId::At(order) };
        Self { order, modified, version, etag, checksum, size: None }
    }
}

impl Store {
    /// Stores an object. When this returns, it is durable and visible.
    ///
    /// # Errors
    /// After `TimedOut`, and after a rejection because the session ended, the object may be visible or become
    /// so. After any other [`StoreError`] it is not.
    pub fn put_object<'a>(
        &'a self,
        request: PutObjectRequest,
        body: &'a mut dyn Body,
    ) -> BoxFuture<'a, Result<Stored, StoreError>> {
        self.put_file(request, FileOptions::default(), body)
    }

    /// As [`Store::put_object`], with the options of WebDAV.
    pub fn put_file<'a>(
        &'a self,
        request: PutObjectRequest,
        options: FileOptions,
        body: &'a mut dyn Body,
    ) -> BoxFuture<'a, Result<Stored, StoreError>> {
        Box::pin(async move {
            let part_bytes_max = self.config().part_bytes_max;
            // Parts count towards a quota while the file that they will replace still exists.
            let part = (request.size.most() > part_bytes_max).then_some((WriteId::default(), 1));
            self.objects().check_quota((request.bucket, &request.key), part, request.size).await?;
            self.objects().check_backlog(request.attributes.storage_class.as_deref(), request.size).await?;
            self.objects().store_object(request, options, body, part_bytes_max).await
        })
    }

    /// Deletes an object, or one version of it.
    ///
    /// # Errors
    /// Rejected: the condition does not hold, or the version is locked.
    pub async fn delete_object(
        &self,
        delete: DeleteObject,
        origin: Origin,
        deadline: Instant,
    ) -> Result<Deleted, StoreError> {
        self.metadata().gateway.once_from(origin, delete, deadline).await
    }

    /// Carries out up to [`DELETES_MAX`] deletions in order and in one log entry. Returns the result of each.
    ///
    /// # Errors
    /// As [`Store::delete_object`], if the entry as a whole has failed.
    pub async fn delete_objects(
        &self,
        deletes: Vec<DeleteObject>,
        origin: Origin,
        deadline: Instant,
    ) -> Result<Vec<Result<Deleted, StoreError>>, StoreError> {
        let commands = deletes.into_iter().map(Into::into).collect();
        let outcomes = self.metadata().gateway.all_once(origin, commands, deadline).await?;
        let typed = |outcome: Outcome| ReplyType::from_wire(outcome?).map_err(StoreError::internal);
        Ok(outcomes.into_iter().map(typed).collect())
    }

    /// Changes what is stored about a version besides its bytes, such as tags or retention. Returns its
    /// version id.
    ///
    /// # Errors
    /// Rejected: there is no such version, or the change would weaken a lock that must hold.
    pub async fn change_version(
        &self,
        change: ChangeVersion,
        origin: Origin,
        deadline: Instant,
    ) -> Result<VersionId, StoreError> {
        match self.metadata().gateway.once_from(origin.clone(), change.clone(), deadline).await {
            Err(error @ StoreError::Rejected(Rejection::BytesElsewhere)) => {
                let keeper = self.keeper(change.bucket, &origin).await?.ok_or(error)?;
                self.at_keeper(&keeper, &origin, (change, 0)).await
            }
            result => result,
        }
    }
}

impl Objects {
    fn store_object<'a>(
        &'a self,
        mut request: PutObjectRequest,
        options: FileOptions,
        body: &'a mut dyn Body,
        part_bytes_max: u64,
    ) -> BoxFuture<'a, Result<Stored, StoreError>> {
        Box::pin(async move {
            let data_key = match &request.seal {
                None => None,
                Some(with) => {
                    let (data_key, encryption) =
                        self.keys.new_data_key(with, request.bucket, &request.key)?;
                    request.attributes.encryption = Some(encryption);
                    Some(data_key)
                }
            };
            let (request, data_key) = (&request, data_key.as_ref());
            if request.size.most() > part_bytes_max {
                let body = SplitBody::new(body, request.size, part_bytes_max, self.chunks.blocking.clone());
                return Box::pin(LargeFile { objects: self, request, options, data_key, body }.store()).await;
            }
            let label = self.label(request, request.size, BodyOf::Object(request.attributes.clone()));
            let (stored, seal, digests) = self.store_body(body, request.size, data_key, label).await?;
            let sums = Sums::of(&digests, body.check(&digests)?)?;
            self.commit_object(request, options, (stored, seal), sums).await
        })
    }

    pub(super) fn label(&self, request: &PutObjectRequest, size: BodySize, of: BodyOf) -> Label {
        Label {
            bucket: request.bucket,
            owner: request.owner,
            key: request.key.clone(),
            note: self.body_note(size, of),
            class: request.attributes.storage_class.clone(),
        }
    }

    pub(super) async fn commit_object(
        &self,
        request: &PutObjectRequest,
        options: FileOptions,
        (stored, seal): (StoredBody, Option<Seal>),
        Sums { md5, sums, checksum }: Sums,
    ) -> Result<Stored, StoreError> {
        let etag = ETag { md5, parts: None };
        let size = stored.size;
        let put = |body: Written| PutObject {
            bucket: request.bucket,
            key: Bytes::from(request.key.clone()),
            owner: request.owner,
            size,
            etag,
            checksum: Some(checksum.clone()),
            adler32: sums.adler32,
            attributes: request.attributes.clone(),
            body,
            seal,
            condition: request.condition.clone(),
        };
        let command = |body| match options.moved_file {
            file if options.decides_locally => Returning::new(PutLocally { put: put(body), file }),
            Some(file) => Returning::new(PutMovedObject { put: put(body), file }),
            None => Returning::new(put(body)),
        };
        let StoredVersion { order, modified, null } = self.commit(stored, &request.origin, command).await?;
        Ok(Stored { size: Some(size), ..Stored::new(order, modified, null, etag, Some(checksum)) })
    }
}

/// The bytes of a stored version as the [`Body`] of a new one, for copies.
pub struct CopySource {
    stream: ObjectStream,
    algorithm: Option<ChecksumAlgorithm>,
    /// Why the stream ended early.
    error: Option<StoreError>,
}

impl CopySource {
    /// A body that is read from `stream`. `algorithm` is that of the checksum that the copy will have; without one it
    /// is CRC64NVME.
    pub fn new(stream: ObjectStream, algorithm: Option<ChecksumAlgorithm>) -> Self {
        Self { stream, algorithm, error: None }
    }

    /// Why the stream ended early, if it did.
    pub fn take_error(&mut self) -> Option<StoreError> {
        self.error.take()
    }
}

impl Body for CopySource {
    fn next(&mut self) -> Pin<Box<dyn Future<Output = Result<Option<Bytes>, BodyFailed>> + Send + '_>> {
        Box::pin(async {
            match self.stream.next().await {
                None => Ok(None),
                Some(Ok(bytes)) => Ok(Some(bytes)),
                Some(Err(error)) => {
                    self.error = Some(error);
                    Err(BodyFailed)
                }
            }
        })
    }

    fn plan(&self) -> BodyPlan {
        BodyPlan { checksum: self.algorithm, ..BodyPlan::default() }
    }

    fn check(&mut self, digests: &Digests) -> Result<Option<Checksum>, BodyFailed> {
        Ok(digests.checksum.as_ref().map(checksum_record))
    }
}

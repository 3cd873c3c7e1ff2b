//! Moves a body: copies its stored bytes, reads the copy back, and makes it the current one.
//!
//! The bytes are copied as they are stored, so an encrypted object needs no key.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt as _;
use mucura_metadata::placement::BlobRecord;
use mucura_metadata::{
    Body as BodyRecord, Checksum as ChecksumRecord, NewCopy, Origin, Rejection, SwapBody, Written,
};
use mucura_runtime::BoxFuture;
use mucura_s3_wire::checksum::{BodyBytes, BodyPlan, Checksum, ChecksumHasher, Digests};
use mucura_types::{BackendId, ChecksumAlgorithm, ChunkId, PlantedBug, Timestamp, WriteId, is_planted};
use tokio::time::Instant;

use crate::backends::blob_name::BlobName;
use crate::backends::blobs::{BLOB_BYTES, BlobHeader};
use crate::backends::handle::BackendHandle;
use crate::body::read::{BlobPlace, ObjectStream};
use crate::body::request_body::{Body, BodyFailed, BodySize};
use crate::body::source::Source;
use crate::chunk_io::rebuild::ChunkPlace;
use crate::chunk_io::write::{Label, StoredBody};
use crate::error::StoreError;
use crate::objects::Objects;
use crate::objects::object::CopySource;

const TIMEOUT: Duration = Duration::from_secs(15);
/// Reads verify hashes and tags of their own. This checksum adds that the copy has the same bytes as its source.
const COMPARED_BY: ChecksumAlgorithm = ChecksumAlgorithm::Crc64Nvme;

pub(crate) struct BodyToMove {
    /// The write by which the version or part names the body.
    pub(crate) body: WriteId,
    /// The write of its current copy.
    pub(crate) from: WriteId,
    /// The number of stored bytes.
    pub(crate) size: u64,
    pub(crate) label: Label,
}

/// Stored bytes as the body of a write, which computes no more digests than the move needs.
struct Copied(CopySource);

impl Body for Copied {
    fn next(&mut self) -> BoxFuture<'_, Result<Option<Bytes>, BodyFailed>> {
        self.0.next()
    }

    fn plan(&self) -> BodyPlan {
        BodyPlan { bytes: BodyBytes::Encrypted, checksum: Some(COMPARED_BY), ..BodyPlan::default() }
    }

    fn check(&mut self, _: &Digests) -> Result<Option<ChecksumRecord>, BodyFailed> {
        Ok(None)
    }
}

async fn check_copy(mut copy: ObjectStream, expected: Option<Checksum>) -> Result<(), StoreError> {
    let mut hasher = ChecksumHasher::new(COMPARED_BY);
    while let Some(piece) = copy.next().await {
        hasher.update(&piece?);
    }
    match Some(hasher.finish()) == expected {
        true => Ok(()),
        false => {
            Err(StoreError::unavailable("the copy of a body differs from its source, and was discarded"))
        }
    }
}

impl Objects {
    /// Streams the stored bytes of the body's current copy.
    pub(crate) async fn open_stored(
        self: &Arc<Self>,
        body: WriteId,
        range: std::ops::Range<u64>,
    ) -> Result<ObjectStream, StoreError> {
        self.open_body(BodyRecord::Chunks(body), range, &Mutex::default()).await
    }

    /// Stores `bytes` as the body's new copy on the drives of its class. They must have the `md5`, if one is given.
    ///
    /// # Errors
    /// `PreconditionFailed`: the body was deleted or moved meanwhile.
    pub(crate) fn move_to_drives<'a>(
        self: &'a Arc<Self>,
        item: &'a BodyToMove,
        bytes: ObjectStream,
        md5: Option<[u8; 16]>,
    ) -> BoxFuture<'a, Result<(), StoreError>> {
        Box::pin(async move {
            let stored = self.copy_to_drives((item.size, &item.label), bytes, md5).await?;
            let swap = |written| SwapBody { body: item.body, from: item.from, to: NewCopy::Drives(written) };
            self.commit(stored, &Origin::default(), swap).await.map_err(|error| match error {
                StoreError::Rejected(Rejection::NoSuchDrive) => {
                    StoreError::unavailable("a drive did not accept its shard of the copy")
                }
                other => other,
            })
        })
    }

    /// Writes `size` stored bytes to the drives, and reads them back. The caller commits them.
    fn copy_to_drives<'a>(
        self: &'a Arc<Self>,
        (size, label): (u64, &'a Label),
        bytes: ObjectStream,
        md5: Option<[u8; 16]>,
    ) -> BoxFuture<'a, Result<StoredBody, StoreError>> {
        Box::pin(async move {
            let mut source = Copied(CopySource::new(bytes, None));
            let plan = if md5.is_some() {
                BodyPlan { bytes: BodyBytes::AsSent, ..source.plan() }
            } else {
                source.plan()
            };
            let stored =
                self.chunks.write(Source::new(&mut source, size), BodySize::Exact(size), plan, label).await;
            let stored = stored.map_err(|error| source.0.take_error().unwrap_or(error))?;
            if md5.is_some() && stored.digests.md5 != md5 {
                return Err(StoreError::unavailable("the data from another site does not match its ETag"));
            }
            let Written::Chunks { write, chunks, .. } = &stored.written else {
                return Err(StoreError::internal("a moved body has no chunks"));
            };
            let topology = self.metadata.topology().await?;
            let place =
                |(number, record)| ChunkPlace::new(ChunkId { write: *write, number }, record, &topology);
            let places = (0..).zip(chunks).map(place).collect::<Result<_, _>>()?;
            check_copy(self.open_chunks(places).await?, stored.digests.checksum).await?;
            Ok(stored)
        })
    }

    /// Copies the body to a back end.
    ///
    /// # Errors
    /// `PreconditionFailed`: the body was deleted or moved meanwhile, or no class uses the back end any more.
    pub(crate) fn move_to_backend<'a>(
        self: &'a Arc<Self>,
        item: &'a BodyToMove,
        id: BackendId,
    ) -> BoxFuture<'a, Result<(), StoreError>> {
        Box::pin(async move {
            let backend = self.backends.get(id)?;
            backend.check_owner().await?;
            // While the session is held, it does not end, and no sweep takes the blobs.
            let session = self.metadata.gateway.session(Instant::now() + TIMEOUT).await?;
            let (write, mut names) = (session.next_write(), Vec::new());
            let failure = match self.write_blobs(item, &backend, write, &mut names).await {
                Err(error) => error,
                Ok(blobs) => {
                    let swap = SwapBody {
                        body: item.body,
                        from: item.from,
                        to: NewCopy::Blobs { backend: id, write, blobs },
                    };
                    match self.metadata.gateway.once(swap, Instant::now() + TIMEOUT).await {
                        Err(
                            error @ StoreError::Rejected(
                                Rejection::PreconditionFailed | Rejection::NoSuchBackend,
                            ),
                        ) => error,
                        // After any other error the swap may still take effect, so the blobs are left to the sweep.
                        other => return other,
                    }
                }
            };
            for name in names {
                if backend.delete(&name.at(&backend)).await.is_err() {
                    break;
                }
            }
            Err(failure)
        })
    }

    /// Writes and verifies the blobs of a body. `names` gets the name of each before it is sent.
    async fn write_blobs(
        self: &Arc<Self>,
        item: &BodyToMove,
        backend: &BackendHandle,
        write: WriteId,
        names: &mut Vec<BlobName>,
    ) -> Result<Vec<BlobRecord>, StoreError> {
        let Label { bucket, owner, key, note, .. } = &item.label;
        let mut blobs = Vec::new();
        for (number, start) in (0..)
            .map(|number: u32| (number, u64::from(number) * BLOB_BYTES))
            .take_while(|(_, start)| *start < item.size)
        {
            let end = item.size.min(start + BLOB_BYTES);
            let len = u32::try_from(end - start).map_err(StoreError::internal)?;
            let header = BlobHeader {
                bucket: *bucket,
                owner: *owner,
                key: key.clone(),
                note: note.encode(),
                start,
                len,
            };
            // The piece is read completely first, so that a slow back end holds none of the memory for reads.
            let (mut plain, mut hasher) = (header.begin_blob()?, ChecksumHasher::new(COMPARED_BY));
            let mut source = self.open_stored(item.body, start..end).await?;
            while let Some(piece) = source.next().await.transpose()? {
                hasher.update(&piece);
                plain.extend_from_slice(&piece);
            }
            let (id, now) = (ChunkId { write, number }, Timestamp(self.metadata.consensus.clock().now_ms()));
            let name = BlobName::new(id, self.keys.site_keys().for_objects().0.0, now, &*self.keys.entropy)?;
            names.push(name);
            let record = backend.write_blob(name, &header, plain).await?;
            // A directory that was unmounted meanwhile has taken the blob too, but would hide it when it is mounted again.
            let mut is_mounted = backend.check_owner().await;
            if is_planted(PlantedBug::MarkerNotReadAgain) {
                is_mounted = Ok(());
            }
            is_mounted?;
            check_copy(
                self.open_blobs(&[BlobPlace { backend: backend.id, id, record }]).await?,
                Some(hasher.finish()),
            )
            .await?;
            blobs.push(record);
        }
        Ok(blobs)
    }
}

//! Encrypts a body while it is stored, and computes the digests of its plaintext.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

use bytes::Bytes;
use mucura_metadata::Checksum;
use mucura_runtime::{Blocking, BlockingError};
use mucura_s3_wire::checksum::{BodyBytes, BodyHasher, BodyPlan, Digests};
use tokio::task::JoinHandle;
use tokio::time::{Duration, Instant};

use crate::body::request_body::{Body, BodyFailed, BodySize};
use crate::body::source::Source;
use crate::encryption::layout::{
    BATCH_SEGMENTS, BLOCKING_BYTES_MIN, SEALED_SEGMENT_BYTES, SEGMENT_BYTES, TAG_BYTES,
};
use crate::encryption::segments::{BodyKey, SegmentFault};
use crate::error::StoreError;

/// After this time a batch ends with the segments that came: the bytes of a client that sends slowly are better
/// stored than held here.
const BATCH_TIME: Duration = Duration::from_secs(1);

/// A [`Body`] that supplies the bytes of another one encrypted. It also hashes them, because the layers that
/// read from it never see the plaintext: [`Body::check`] has the other body check these digests, and
/// [`SealingBody::digests`] returns them for the entity tag.
///
/// It encrypts batch by batch on the threads for blocking work, one batch behind the client, and has three
/// batches in memory at most.
pub struct SealingBody<'a> {
    source: Source<'a>,
    size: BodySize,
    key: Arc<BodyKey>,
    blocking: Blocking,
    /// The next segment to be read; none after the last.
    next: Option<u64>,
    plain_len: u64,
    /// The next batch starts with this capacity, so that a client of steady speed causes no reallocation.
    last_batch_bytes: usize,
    stage: Stage,
    /// Why this body ended early, if the other body was not the cause.
    error: Option<StoreError>,
}

enum Stage {
    /// No batch is being encrypted.
    Idle(Box<BodyHasher>),
    /// A batch was encrypted at once, because it is small.
    Sealed(Box<BodyHasher>, Bytes),
    /// A batch is being encrypted on a thread for blocking work.
    Working(JoinHandle<Result<Sealed, BlockingError>>),
    /// The whole body was supplied.
    Ended(Digests),
    Failed,
}

/// Segments of plaintext, each with room for its tag.
struct Batch {
    /// The number of its first segment.
    first: u64,
    /// The number of the last segment of the body, if this batch has it.
    last: Option<u64>,
    memory: Vec<u8>,
}

type Sealed = Result<(Box<BodyHasher>, Bytes), SegmentFault>;

/// Why the next batch could not be supplied.
enum Fault {
    /// The other body failed, and knows the cause.
    Body,
    Internal(StoreError),
}

impl From<BodyFailed> for Fault {
    fn from(BodyFailed: BodyFailed) -> Self {
        Self::Body
    }
}

impl<'a> SealingBody<'a> {
    /// Encrypts `body`, which has `size` bytes, with a key that no other body was encrypted with.
    pub fn new(body: &'a mut dyn Body, size: BodySize, key: Arc<BodyKey>, blocking: Blocking) -> Self {
        let stage = Stage::Idle(Box::new(BodyHasher::new(body.plan())));
        let source = Source::new(body, size.most());
        Self {
            source,
            size,
            key,
            blocking,
            next: Some(0),
            plain_len: 0,
            last_batch_bytes: 0,
            stage,
            error: None,
        }
    }

    /// Bytes of plaintext that were read so far.
    pub fn plain_len(&self) -> u64 {
        self.plain_len
    }

    /// The digests of the plaintext; `None` until the whole body was supplied.
    pub fn digests(&self) -> Option<&Digests> {
        match &self.stage {
            Stage::Ended(digests) => Some(digests),
            _ => None,
        }
    }

    /// Why this body ended early, if the other body was not the cause.
    pub fn take_error(&mut self) -> Option<StoreError> {
        self.error.take()
    }

    async fn advance(&mut self) -> Result<Option<Bytes>, Fault> {
        loop {
            if let Stage::Ended(_) = self.stage {
                return Ok(None);
            }
            // Read the next batch while the one before is being encrypted.
            let batch = self.read().await?;
            let (hashing, sealed) = self.settle().await?;
            self.stage = match (batch, &sealed) {
                (Some(batch), _) => self.seal(hashing, batch).map_err(internal)?,
                (None, Some(_)) => Stage::Idle(hashing),
                (None, None) => Stage::Ended(hashing.finish()),
            };
            if sealed.is_some() {
                return Ok(sealed);
            }
        }
    }

    /// The next batch of plaintext; none after the last.
    async fn read(&mut self) -> Result<Option<Batch>, Fault> {
        let Some(first) = self.next else { return Ok(None) };
        let mut memory = Vec::with_capacity(self.last_batch_bytes);
        let mut number = first;
        let began = Instant::now();
        let last = loop {
            memory.reserve(SEALED_SEGMENT_BYTES);
            let read = self.source.append_to(&mut memory, SEGMENT_BYTES).await?;
            memory.extend_from_slice(&[0; TAG_BYTES]);
            self.plain_len += read as u64;
            // The nonce of the last segment marks it as the last. So look whether the body goes on.
            if !self.source.has_more().await? {
                break Some(number);
            }
            number += 1;
            if number - first == BATCH_SEGMENTS || began.elapsed() > BATCH_TIME {
                break None;
            }
        };
        if let (Some(_), BodySize::Exact(size)) = (last, self.size)
            && self.plain_len != size
        {
            return Err(Fault::Body);
        }
        self.next = last.is_none().then_some(number);
        self.last_batch_bytes = memory.len();
        Ok(Some(Batch { first, last, memory }))
    }

    /// Begins to hash and to encrypt a batch.
    fn seal(&self, mut hashing: Box<BodyHasher>, batch: Batch) -> Result<Stage, SegmentFault> {
        let Batch { first, last, mut memory } = batch;
        let (key, bytes) = (self.key.clone(), memory.len());
        let work = move || {
            for segment in memory.chunks(SEALED_SEGMENT_BYTES) {
                hashing.update(&segment[..segment.len().saturating_sub(TAG_BYTES)]);
            }
            key.seal(first, last, &mut memory).map(|()| (hashing, Bytes::from(memory)))
        };
        if bytes < BLOCKING_BYTES_MIN {
            return work().map(|(hashing, sealed)| Stage::Sealed(hashing, sealed));
        }
        let blocking = self.blocking.clone();
        Ok(Stage::Working(tokio::spawn(async move { blocking.run(work).await })))
    }

    /// Waits for the batch that is being encrypted, if there is one.
    async fn settle(&mut self) -> Result<(Box<BodyHasher>, Option<Bytes>), Fault> {
        match std::mem::replace(&mut self.stage, Stage::Failed) {
            Stage::Idle(hashing) => Ok((hashing, None)),
            Stage::Sealed(hashing, sealed) => Ok((hashing, Some(sealed))),
            Stage::Working(job) => {
                let sealed = job.await.map_err(internal)?.map_err(internal)?;
                sealed.map(|(hashing, sealed)| (hashing, Some(sealed))).map_err(internal)
            }
            Stage::Ended(_) | Stage::Failed => {
                Err(internal("encryption continues after the end of the data"))
            }
        }
    }
}

fn internal(detail: impl std::fmt::Display) -> Fault {
    Fault::Internal(StoreError::internal(detail))
}

impl Body for SealingBody<'_> {
    fn next(&mut self) -> Pin<Box<dyn Future<Output = Result<Option<Bytes>, BodyFailed>> + Send + '_>> {
        Box::pin(async {
            self.advance().await.map_err(|fault| {
                self.stage = Stage::Failed;
                if let Fault::Internal(error) = fault {
                    self.error = Some(error);
                }
                BodyFailed
            })
        })
    }

    /// No digests: they would be of the encrypted bytes, and clients know those of the plaintext.
    fn plan(&self) -> BodyPlan {
        BodyPlan { bytes: BodyBytes::Encrypted, ..BodyPlan::default() }
    }

    /// Has the other body check the digests of the plaintext.
    fn check(&mut self, _sealed: &Digests) -> Result<Option<Checksum>, BodyFailed> {
        match &self.stage {
            Stage::Ended(digests) => self.source.body.check(digests),
            _ => {
                self.error = Some(StoreError::internal("data is checked before it was encrypted"));
                Err(BodyFailed)
            }
        }
    }
}

//! Decrypts an encrypted body while it is read.

use std::future::ready;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::stream::{self, StreamExt, TryStreamExt};
use mucura_runtime::Blocking;

use crate::encryption::layout::{
    BATCH_SEGMENTS, BLOCKING_BYTES_MIN, SEALED_SEGMENT_BYTES, SEGMENT_BYTES, SealedSpan,
};
use crate::encryption::segments::BodyKey;
use crate::error::StoreError;
use crate::objects::object::ObjectStream;

/// Batches of segments that are decrypted ahead of the client.
const OPEN_AHEAD: usize = 2;

/// Streams the plaintext of `span`. `sealed` streams the bytes [`SealedSpan::sealed`] of the encrypted form.
/// No byte of a segment is given before the segment was authenticated.
///
/// # Errors
/// `Internal`: a segment of the first batch is damaged or incomplete. If a later segment is, the stream ends
/// with the same error. Errors of `sealed` are passed on.
pub async fn open_sealed(
    sealed: ObjectStream,
    key: Arc<BodyKey>,
    span: SealedSpan,
    blocking: Blocking,
) -> Result<ObjectStream, StoreError> {
    let next = span.segments.start;
    let batches = Batches { sealed, piece: Bytes::new(), span, next };
    let opened = stream::try_unfold(batches, |mut batches| async move {
        Ok::<_, StoreError>(batches.next().await?.map(|batch| (batch, batches)))
    })
    .map(move |batch| {
        let (key, blocking) = (key.clone(), blocking.clone());
        async move { batch?.open(key, &blocking).await }
    })
    .buffered(OPEN_AHEAD)
    .map_ok(|pieces| stream::iter(pieces.into_iter().map(Ok)))
    .try_flatten()
    // Segments are decrypted ahead and in parallel. After the first that fails, nothing more is sent, even if
    // later ones were decrypted.
    .scan(false, |failed, item| {
        let item = (!*failed).then_some(item);
        *failed = !matches!(item, Some(Ok(_)));
        ready(item)
    });
    // Decrypt the first bytes before this returns: if they are damaged, the client gets an error status.
    let mut opened = Box::pin(opened);
    Ok(match opened.next().await.transpose()? {
        Some(first) => Box::pin(stream::iter([Ok(first)]).chain(opened)),
        None => opened,
    })
}

/// Cuts a stream of sealed bytes into batches of whole segments.
struct Batches {
    sealed: ObjectStream,
    piece: Bytes,
    span: SealedSpan,
    next: u64,
}

impl Batches {
    async fn next(&mut self) -> Result<Option<Batch>, StoreError> {
        let first = self.next;
        let end = (first + BATCH_SEGMENTS).min(self.span.segments.end);
        if first == end {
            return Ok(None);
        }
        let range = self.span.layout.sealed_range(first..end);
        let len = usize::try_from(range.end - range.start).map_err(StoreError::internal)?;
        let mut memory = Vec::with_capacity(len);
        while memory.len() < len {
            if self.piece.is_empty() {
                let piece = self.sealed.next().await.transpose()?;
                self.piece = piece.ok_or_else(|| StoreError::internal("encrypted data is truncated"))?;
            }
            memory.extend_from_slice(&self.piece.split_to(self.piece.len().min(len - memory.len())));
        }
        self.next = end;
        Ok(Some(Batch { span: self.span.clone(), first, memory }))
    }
}

/// Consecutive segments, as they are stored.
struct Batch {
    span: SealedSpan,
    /// The number of the first segment in `memory`.
    first: u64,
    memory: Vec<u8>,
}

impl Batch {
    /// Decrypts the segments, and returns what they hold of the range.
    async fn open(mut self, key: Arc<BodyKey>, blocking: &Blocking) -> Result<Vec<Bytes>, StoreError> {
        let len = self.memory.len();
        let work = move || {
            key.open(self.span.layout, self.first, &mut self.memory).map_err(StoreError::internal)?;
            Ok(self.pieces())
        };
        match len {
            ..BLOCKING_BYTES_MIN => work(),
            _ => blocking.run(work).await.map_err(StoreError::internal)?,
        }
    }

    /// The bytes of the range, cut out of the decrypted segments.
    fn pieces(self) -> Vec<Bytes> {
        let memory = Bytes::from(self.memory);
        let mut pieces = Vec::new();
        for (number, at) in (self.first..).zip((0..memory.len()).step_by(SEALED_SEGMENT_BYTES)) {
            let plain = self.span.layout.plain_range(number);
            let within = self.span.plain.start.max(plain.start)..self.span.plain.end.min(plain.end);
            if within.start < within.end {
                // Both ends lie in this segment, so the offsets fit.
                let offset = |byte: u64| usize::try_from(byte - plain.start).unwrap_or(SEGMENT_BYTES);
                pieces.push(memory.slice(at + offset(within.start)..at + offset(within.end)));
            }
        }
        pieces
    }
}

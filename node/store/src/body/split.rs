//! Divides a body into parts, and verifies the checksums of the whole.

use bytes::Bytes;
use futures_util::future::BoxFuture;
use mucura_metadata::Checksum;
use mucura_runtime::Blocking;
use mucura_s3_wire::checksum::{BodyHasher, BodyPlan, Digests, append_sums};
use mucura_types::BodySums;

use crate::body::digest::checksum_record;
use crate::body::request_body::{Body, BodyFailed, BodySize};
use crate::body::source::Source;
use crate::error::StoreError;

/// As a [`Body`], this supplies the bytes of its current part.
pub(crate) struct SplitBody<'a> {
    source: Source<'a>,
    size: BodySize,
    part_bytes_max: u64,
    left_in_part: u64,
    /// The length and the sums of the parts that have ended.
    len: u64,
    sums: BodySums,
    /// Computes the digests that cannot be derived from those of the parts. Usually there are none.
    hasher: Option<Box<BodyHasher>>,
    blocking: Blocking,
    error: Option<StoreError>,
}

impl<'a> SplitBody<'a> {
    pub(crate) fn new(
        body: &'a mut dyn Body,
        size: BodySize,
        part_bytes_max: u64,
        blocking: Blocking,
    ) -> Self {
        Self {
            hasher: Some(Box::new(BodyHasher::across_parts(body.plan()))),
            source: Source::new(body, size.most()),
            size,
            part_bytes_max,
            left_in_part: 0,
            len: 0,
            sums: BodySums::default(),
            blocking,
            error: None,
        }
    }

    /// Returns the size of the new part.
    pub(crate) fn begin_part(&mut self) -> BodySize {
        self.left_in_part = self.size.most().saturating_sub(self.len).min(self.part_bytes_max);
        match self.size {
            BodySize::Exact(_) => BodySize::Exact(self.left_in_part),
            BodySize::AtMost(_) => BodySize::AtMost(self.left_in_part),
        }
    }

    /// Returns whether this was the last part.
    pub(crate) async fn end_part(&mut self, sums: BodySums, len: u64) -> Result<bool, BodyFailed> {
        self.sums = append_sums(self.sums, sums, len);
        self.len += len;
        let is_last = !self.source.has_more().await?;
        match self.size {
            BodySize::Exact(size) if is_last && size != self.len => Err(BodyFailed),
            _ => Ok(is_last),
        }
    }

    /// Compares the whole body with the checksums that its sender has stated. Returns the checksum to store.
    pub(crate) fn verify(&mut self) -> Result<Checksum, BodyFailed> {
        let digests = Digests { sums: Some(self.sums), ..self.hasher.take().ok_or(BodyFailed)?.finish() };
        Ok(self.source.body.check(&digests)?.unwrap_or_else(|| checksum_record(&self.sums.into())))
    }

    pub(crate) fn len(&self) -> u64 {
        self.len
    }

    /// Why the part ended early, if the sender was not the cause.
    pub(crate) fn take_error(&mut self) -> Option<StoreError> {
        self.error.take()
    }

    async fn advance(&mut self) -> Result<Option<Bytes>, BodyFailed> {
        if self.left_in_part == 0 {
            return Ok(None);
        }
        let Some(piece) = self.source.next_up_to(self.left_in_part).await? else { return Ok(None) };
        self.left_in_part -= piece.len() as u64;
        if let Some(mut hasher) = self.hasher.take_if(|hasher| !hasher.is_idle()) {
            let bytes = piece.clone();
            let hash = move || {
                hasher.update(&bytes);
                hasher
            };
            match self.blocking.compute(piece.len(), hash).await {
                Ok(hasher) => self.hasher = Some(hasher),
                Err(error) => {
                    self.error = Some(StoreError::internal(error));
                    return Err(BodyFailed);
                }
            }
        }
        Ok(Some(piece))
    }
}

impl Body for SplitBody<'_> {
    fn next(&mut self) -> BoxFuture<'_, Result<Option<Bytes>, BodyFailed>> {
        Box::pin(self.advance())
    }

    fn plan(&self) -> BodyPlan {
        BodyPlan::default()
    }

    /// The sender states no checksums of parts.
    fn check(&mut self, _: &Digests) -> Result<Option<Checksum>, BodyFailed> {
        Ok(None)
    }
}

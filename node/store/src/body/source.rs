//! Reads a body into buffers of any length, although it comes in pieces of other lengths.

use bytes::{Buf, Bytes, BytesMut};

use crate::body::request_body::{Body, BodyFailed};

/// Reads a body that comes in pieces, up to a number of bytes.
pub(crate) struct Source<'a> {
    pub(crate) body: &'a mut dyn Body,
    piece: Bytes,
    left: u64,
    ended: bool,
}

impl<'a> Source<'a> {
    /// Reads all of `body`. It fails if the body has more than `most` bytes.
    pub(crate) fn new(body: &'a mut dyn Body, most: u64) -> Self {
        Self { body, piece: Bytes::new(), left: most, ended: false }
    }

    /// Appends `count` bytes to `memory`, or fewer at the end of the body. Returns how many it appended.
    pub(crate) async fn append_to(
        &mut self,
        memory: &mut Vec<u8>,
        count: usize,
    ) -> Result<usize, BodyFailed> {
        let mut read = 0;
        while read < count && self.advance().await? {
            let len = self.piece.len().min(count - read);
            memory.extend_from_slice(&self.piece[..len]);
            self.piece.advance(len);
            read += len;
        }
        Ok(read)
    }

    /// Takes back the `bytes` that were read last, so that they are read again.
    pub(crate) fn put_back(&mut self, bytes: &[u8]) {
        let mut piece = BytesMut::with_capacity(bytes.len() + self.piece.len());
        piece.extend_from_slice(bytes);
        piece.extend_from_slice(&self.piece);
        self.piece = piece.freeze();
    }

    /// Reads the end of the body, for only there does the [`Body`] know that it is whole. Fails if more bytes
    /// come.
    pub(crate) async fn end(&mut self) -> Result<(), BodyFailed> {
        if self.advance().await? { Err(BodyFailed) } else { Ok(()) }
    }

    /// The next bytes as they came; `None` at the end of the body.
    pub(crate) async fn next(&mut self) -> Result<Option<Bytes>, BodyFailed> {
        Ok(self.advance().await?.then(|| std::mem::take(&mut self.piece)))
    }

    /// As [`Source::next`], but at most `max` bytes.
    pub(crate) async fn next_up_to(&mut self, max: u64) -> Result<Option<Bytes>, BodyFailed> {
        let max = usize::try_from(max).unwrap_or(usize::MAX);
        Ok(self.advance().await?.then(|| self.piece.split_to(self.piece.len().min(max))))
    }

    /// Whether there are more bytes.
    pub(crate) async fn has_more(&mut self) -> Result<bool, BodyFailed> {
        self.advance().await
    }

    /// Waits for the next bytes if `piece` has none left. Returns false at the end of the body.
    async fn advance(&mut self) -> Result<bool, BodyFailed> {
        while self.piece.is_empty() && !self.ended {
            match self.body.next().await? {
                Some(piece) => {
                    self.left = self.left.checked_sub(piece.len() as u64).ok_or(BodyFailed)?;
                    self.piece = piece;
                }
                None => self.ended = true,
            }
        }
        Ok(!self.piece.is_empty())
    }
}

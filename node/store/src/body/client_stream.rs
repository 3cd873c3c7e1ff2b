//! Sends the bytes of an object to a client at the pace of the client, who may be slow: it keeps little memory
//! waiting, and only a fixed part of the memory that all readers share.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use futures_util::stream::{self, StreamExt, TryStreamExt};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::task::AbortOnDropHandle;

use crate::body::reader::ObjectReader;
use crate::error::StoreError;
use crate::objects::Objects;
use crate::objects::object::ObjectStream;

/// Bytes that are copied for the connection at a time.
const PIECE_BYTES: usize = 128 << 10;
/// Pieces that the connection may hold unsent.
const PIECES_MAX: usize = 2;
/// A range of at most this many bytes is read whole before any of it is sent.
pub const SHORT_RANGE_BYTES: u64 = (PIECES_MAX * PIECE_BYTES) as u64;
/// Short ranges of one request that are read at the same time.
const RANGES_AT_ONCE: usize = 8;
/// A client that has taken each of its last [`FAST_PIECES`] within this time gets whole cells, without a copy.
const FAST_PIECE_TIME: Duration = Duration::from_millis(50);
const FAST_PIECES: u32 = 8;
/// A client that takes longer than this for a piece loses what was read ahead for it. It is read again later.
const PATIENCE: Duration = Duration::from_secs(1);
/// The same while readers wait for memory.
const PATIENCE_WHEN_SHORT: Duration = Duration::from_millis(10);
/// Pieces that a slow client must take without a pause before its object is read ahead again. The system's buffers
/// alone take several at once.
const QUICK_PIECES: u32 = 32;

/// How long a reader waits while the node is short of memory or cannot look up where the bytes are. After that, its
/// connection is broken off.
const SHORTAGE_MAX: Duration = Duration::from_secs(60);
/// The pause before it tries again.
const SHORTAGE_PAUSE: Duration = Duration::from_millis(500);

/// A piece that counts for the client until the connection has sent it.
struct Piece {
    bytes: Bytes,
    _permit: OwnedSemaphorePermit,
    /// Set if the bytes are in the memory that all readers share.
    _loan: Option<OwnedSemaphorePermit>,
}

impl AsRef<[u8]> for Piece {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl ObjectReader {
    /// Streams the bytes `range` of the version, as [`ObjectReader::open`] does, to a client that may be slow.
    ///
    /// # Errors
    /// As [`ObjectReader::open`].
    pub fn open_for_client(&self, range: Range<u64>) -> BoxFuture<'_, Result<ObjectStream, StoreError>> {
        Box::pin(async move {
            let reader = self.clone();
            let open = move |range| {
                let reader = reader.clone();
                async move { reader.open(range).await }.boxed()
            };
            self.objects.stream_slowly(Arc::new(open), range).await
        })
    }

    /// Reads several ranges at the same time, as far as the node has capacity for that. Together they should have at most
    /// [`SHORT_RANGE_BYTES`], because they are held in memory.
    ///
    /// # Errors
    /// As [`ObjectReader::open`].
    pub fn read_ranges(&self, ranges: Vec<Range<u64>>) -> BoxFuture<'_, Result<Vec<Bytes>, StoreError>> {
        Box::pin(async move {
            let spare = &self.objects.chunks.pools.extra_range_reads;
            let extra: Vec<_> =
                (1..ranges.len().min(RANGES_AT_ONCE)).map_while(|_| spare.try_acquire().ok()).collect();
            let reads =
                stream::iter(ranges).map(|range| async move { copy_whole(self.open(range).await?).await });
            reads.buffered(1 + extra.len()).try_collect().await
        })
    }
}

/// Copies a short stream out of the memory that all readers share.
async fn copy_whole(mut bytes: ObjectStream) -> Result<Bytes, StoreError> {
    let mut whole = Vec::new();
    while let Some(piece) = bytes.next().await {
        whole.extend_from_slice(&piece?);
    }
    Ok(whole.into())
}

/// Streams a range of the bytes that are read.
pub(crate) type Open =
    Arc<dyn Fn(Range<u64>) -> BoxFuture<'static, Result<ObjectStream, StoreError>> + Send + Sync>;

impl Objects {
    /// Streams a range of what `open` reads to somebody who may be slow.
    pub(crate) async fn stream_slowly(
        self: &Arc<Self>,
        open: Open,
        range: Range<u64>,
    ) -> Result<ObjectStream, StoreError> {
        let ahead = open(range.clone()).await?;
        if range.end.saturating_sub(range.start) <= SHORT_RANGE_BYTES {
            return Ok(Box::pin(stream::iter([Ok(copy_whole(ahead).await?)])));
        }
        let (pieces, sent) = mpsc::channel(PIECES_MAX + 1);
        let client = Client {
            objects: self.clone(),
            open,
            range,
            ahead: Some(ahead),
            read: Bytes::new(),
            quick: QUICK_PIECES,
        };
        let task = AbortOnDropHandle::new(tokio::spawn(client.serve(pieces)));
        Ok(Box::pin(stream::unfold((sent, task), |(mut sent, task)| async move {
            sent.recv().await.map(|piece| (piece, (sent, task)))
        })))
    }
}

/// A client that reads an object.
struct Client {
    objects: Arc<Objects>,
    open: Open,
    /// What is still to be sent.
    range: Range<u64>,
    /// Reads what comes next; `None` after it was given back.
    ahead: Option<ObjectStream>,
    /// Bytes that were read and are still to be sent.
    read: Bytes,
    /// Pieces that the client took without a pause.
    quick: u32,
}

impl Client {
    async fn serve(mut self, pieces: mpsc::Sender<Result<Bytes, StoreError>>) {
        let window = Arc::new(Semaphore::new(PIECES_MAX));
        let mut fast = FAST_PIECES;
        while self.range.start < self.range.end {
            let began = Instant::now();
            let Some(permit) = self.wait(&window).await else { return };
            fast = if began.elapsed() < FAST_PIECE_TIME { fast.saturating_add(1) } else { 0 };
            let is_fast = fast >= FAST_PIECES && self.quick >= QUICK_PIECES;
            let loan = is_fast
                .then(|| self.objects.chunks.pools.lent_cells.clone().try_acquire_owned().ok())
                .flatten();
            let bytes = if loan.is_some() { self.next_cell().await } else { self.next_copy().await };
            let piece = bytes.map(|bytes| Bytes::from_owner(Piece { bytes, _permit: permit, _loan: loan }));
            let failed = piece.is_err();
            if pieces.send(piece).await.is_err() || failed {
                return;
            }
        }
    }

    /// Waits until the connection has room for another piece. If that takes long, gives back what was read ahead.
    async fn wait(&mut self, window: &Arc<Semaphore>) -> Option<OwnedSemaphorePermit> {
        let mut room = Box::pin(window.clone().acquire_owned());
        let patience = match self.objects.chunks.pools.reads_are_short() {
            true => PATIENCE_WHEN_SHORT,
            false => PATIENCE,
        };
        if let Ok(permit) = timeout(patience, &mut room).await {
            self.quick = self.quick.saturating_add(1);
            return permit.ok();
        }
        (self.ahead, self.read, self.quick) = (None, Bytes::new(), 0);
        room.await.ok()
    }

    /// The next bytes in the memory that they were read into.
    async fn next_cell(&mut self) -> Result<Bytes, StoreError> {
        if self.read.is_empty() {
            self.read = self.read_on(self.range.start, self.range.end).await?;
        }
        self.range.start += self.read.len() as u64;
        Ok(std::mem::take(&mut self.read))
    }

    /// The next bytes in memory of their own.
    async fn next_copy(&mut self) -> Result<Bytes, StoreError> {
        let left = self.range.end - self.range.start;
        let len = usize::try_from(left).unwrap_or(usize::MAX).min(PIECE_BYTES);
        let mut bytes = Vec::with_capacity(len);
        while bytes.len() < len {
            if self.read.is_empty() {
                let at = self.range.start + bytes.len() as u64;
                self.read = self.read_on(at, self.range.start + len as u64).await?;
            }
            let count = self.read.len().min(len - bytes.len());
            bytes.extend_from_slice(&self.read.split_to(count));
        }
        self.range.start += len as u64;
        Ok(bytes.into())
    }

    /// The next bytes of the object from `at`, of a piece that ends at `piece_end`. Waits out a shortage, as the client
    /// has a part of the object already and would have to begin anew.
    async fn read_on(&mut self, at: u64, piece_end: u64) -> Result<Bytes, StoreError> {
        let deadline = Instant::now() + SHORTAGE_MAX;
        loop {
            match self.try_read_on(at, piece_end).await {
                Err(StoreError::Busy | StoreError::Unavailable { .. }) if Instant::now() < deadline => {
                    self.ahead = None;
                    sleep(SHORTAGE_PAUSE).await;
                }
                // The body may have been moved since the download began, or another site may have it.
                Err(error @ StoreError::NotEnoughShards { .. }) => {
                    self.ahead = None;
                    return self.try_read_on(at, piece_end).await.map_err(|_| error);
                }
                done => return done,
            }
        }
    }

    async fn try_read_on(&mut self, at: u64, piece_end: u64) -> Result<Bytes, StoreError> {
        if let Some(ahead) = &mut self.ahead
            && let Some(bytes) = ahead.next().await
        {
            return bytes;
        }
        let end = if self.quick >= QUICK_PIECES { self.range.end } else { piece_end };
        let ahead = self.ahead.insert((self.open)(at..end).await?);
        let missing = || StoreError::internal("an object is shorter than its metadata says");
        ahead.next().await.ok_or_else(missing)?
    }
}

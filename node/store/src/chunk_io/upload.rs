//! Cuts the body of an upload into chunks while it comes, so that a client that is waited for holds nothing that
//! other uploads need.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use mucura_chunks::{Buffer, ChunkLayout, ErasureCode};
use mucura_metadata::{ChunkRecord, Written};
use mucura_s3_wire::checksum::{BodyPlan, Digests};
use mucura_types::{CELL_BYTES, CHUNK_BYTES_MAX, ChunkId, WriteId};
use tokio::sync::SemaphorePermit;
use tokio::time::{Instant, timeout};

use crate::chunk_io::ChunkIo;
use crate::chunk_io::hash_lane::HashLane;
use crate::chunk_io::open_chunk::{OpenChunk, table_of};
use crate::chunk_io::received::Received;
use crate::chunk_io::write::{Label, StoredBody};
use crate::chunk_io::written_shards::WrittenShards;
use crate::error::StoreError;
use crate::gateway::Session;
use crate::site::topology::Topology;

/// How long an upload waits for the memory of a stripe.
const MEMORY_TIMEOUT: Duration = Duration::from_secs(10);
/// How long an upload waits for its turn when as many chunks are being written as there may be.
const TURN_TIMEOUT: Duration = Duration::from_secs(20);
/// A client that sends a stripe within this time keeps its chunk open, and fills the memory of a stripe.
const STRIPE_TIME: Duration = Duration::from_secs(10);
/// The same while uploads wait for each other.
const STRIPE_TIME_WHEN_SHORT: Duration = Duration::from_millis(250);
/// A slower client loses the memory of its stripe if other slow uploads need it.
const SLOW_BYTES_PER_S: f64 = 128.0 * 1024.0;
/// How often an upload looks whether it has to give back what it holds, while it waits for its client.
pub(crate) const LOOK_EVERY: Duration = Duration::from_millis(250);

/// A body on its way into chunks.
///
/// The first bytes are held in memory that grows with them. Then they move to the memory of a stripe, which slow clients
/// take from a pool of their own. Further stripes follow in the same chunk, up to 64 MiB, while they arrive in time.
/// Only if there is no memory for a stripe does each MiB become a chunk of its own.
pub(crate) struct Upload<'a> {
    io: &'a ChunkIo,
    label: &'a Label,
    write: WriteId,
    /// The most bytes that the body has.
    most: u64,
    topology: Arc<Topology>,
    /// The epoch in which the body began. The commit compares all drives that it went to if this has passed.
    epoch: u64,
    received: Received<'a>,
    /// How long the client was waited for since the stripe before in the open chunk; without one, since the first
    /// of the received bytes.
    waited: Duration,
    /// The turn to write a chunk, from before there is memory for its first stripe until its end.
    turn: Option<SemaphorePermit<'a>>,
    /// Whether the upload has waited in vain for the pool of slow uploads. It does not wait again.
    has_timed_out: bool,
    open: Option<OpenChunk<'a>>,
    chunks: Vec<ChunkRecord>,
    /// Bytes of the body in `chunks`.
    stored: u64,
    hash: HashLane,
    shards: WrittenShards,
}

impl<'a> Upload<'a> {
    pub(crate) async fn begin(
        io: &'a ChunkIo,
        label: &'a Label,
        session: &Session,
        most: u64,
        plan: BodyPlan,
    ) -> Result<Self, StoreError> {
        let topology = io.metadata.topology().await?;
        Ok(Self {
            io,
            label,
            write: session.next_write(),
            most,
            epoch: topology.epoch,
            topology,
            received: Received::default(),
            waited: Duration::ZERO,
            turn: None,
            has_timed_out: false,
            open: None,
            chunks: Vec::new(),
            stored: 0,
            hash: HashLane::new(plan, io.blocking.clone(), io.md5.clone()),
            shards: WrittenShards::new(io.cleanup.clone()),
        })
    }

    /// Takes the next bytes of the body.
    pub(crate) async fn take(&mut self, mut piece: Bytes) -> Result<(), StoreError> {
        self.hash.note_arrival(&piece);
        while !piece.is_empty() {
            let stripe = self.stripe_bytes()?;
            if self.received.len() == 0 && self.open.is_none() {
                self.waited = Duration::ZERO;
            }
            let left = piece.len();
            self.received.take_from(&mut piece, stripe);
            if self.received.len() == stripe {
                let len = self.open.as_ref().map_or(0, OpenChunk::len) + stripe as u64;
                match self.is_faster_than(stripe, self.stripe_time())
                    && len + stripe as u64 <= CHUNK_BYTES_MAX as u64
                {
                    true => self.store_received(false).await?,
                    false => self.end_chunk().await?,
                }
            } else if piece.len() == left {
                self.make_room(stripe).await?;
            }
        }
        Ok(())
    }

    /// Notes that the client was waited for. What the node itself takes does not make a client slow.
    pub(crate) fn note_wait(&mut self, waited: Duration) {
        self.waited += waited;
    }

    /// Gives back what others may need, if the client has sent too slowly. Called every [`LOOK_EVERY`] while the
    /// client is waited for.
    pub(crate) async fn look(&mut self) -> Result<(), StoreError> {
        let memory = &self.io.pools.received;
        let is_worth_storing = self.received.is_worth_storing(self.chunks.len());
        if self.turn.is_some()
            && self.waited >= self.stripe_time()
            && self.take_slow_stripe(Instant::now()).await?
        {
            self.close_chunk().await?;
        }
        if self.received.is_in_slow_stripe() {
            let is_stalled = self.waited >= STRIPE_TIME
                && (self.received.len() as f64) < self.waited.as_secs_f64() * SLOW_BYTES_PER_S;
            if is_stalled && self.io.pools.slow_uploads_are_short() && !self.received.move_out(memory) {
                self.end_chunk().await?;
            }
            return Ok(());
        }
        if self.turn.is_some() && self.waited >= self.stripe_time() {
            return match !is_worth_storing && self.received.move_out(memory) {
                true => self.close_chunk().await,
                false => self.end_chunk().await,
            };
        }
        if is_worth_storing && self.waited >= STRIPE_TIME && memory.is_short() {
            self.end_chunk().await?;
        }
        Ok(())
    }

    /// Stores what is left, and returns the body once all of it is durable.
    pub(crate) async fn finish(mut self, session: Arc<Session>) -> Result<StoredBody, StoreError> {
        self.end_chunk().await?;
        let Self { write, epoch, chunks, stored: size, hash, shards, .. } = self;
        let digests: Digests = hash.finish().await.map_err(StoreError::internal)?;
        let written = Written::Chunks { write, chunks, epoch };
        Ok(StoredBody { written, size, digests, shards, session: Some(session) })
    }

    /// How many bytes of the body a stripe holds.
    fn stripe_bytes(&self) -> Result<usize, StoreError> {
        Ok(CELL_BYTES * table_of(&self.topology, self.label)?.profile.data())
    }

    fn stripe_time(&self) -> Duration {
        if self.io.pools.uploads_are_short() { STRIPE_TIME_WHEN_SHORT } else { STRIPE_TIME }
    }

    /// Whether the client sends so fast that a stripe will be full within `time`.
    fn is_faster_than(&self, stripe: usize, time: Duration) -> bool {
        let received = self.received.len();
        match received {
            // The stripe before was full in time, or the chunk would have ended.
            0 => self.open.is_some(),
            _ => self.waited.as_secs_f64() * stripe as f64 / received as f64 <= time.as_secs_f64(),
        }
    }

    /// Makes room for more bytes: by more memory, or by storing what came. If that is little, this waits for memory
    /// first.
    async fn make_room(&mut self, stripe: usize) -> Result<(), StoreError> {
        let goes_on = self.received.len() == 0 && self.open.is_some();
        if !goes_on && self.received.grow(&self.io.pools.received) {
            return Ok(());
        }
        let is_fast = self.is_faster_than(stripe, self.stripe_time());
        if !self.is_faster_than(stripe, STRIPE_TIME_WHEN_SHORT)
            && self.received.is_worth_storing(self.chunks.len())
        {
            let waits = !(self.has_timed_out || is_fast && self.io.pools.uploads_are_idle());
            if self
                .take_slow_stripe(Instant::now() + if waits { MEMORY_TIMEOUT } else { Duration::ZERO })
                .await?
            {
                return Ok(());
            }
            self.has_timed_out |= waits;
        }
        if is_fast {
            let memory = self.stripe_memory(CELL_BYTES).await?;
            self.received.move_into(memory, false);
            return Ok(());
        }
        let deadline = Instant::now() + MEMORY_TIMEOUT;
        if !self.received.is_worth_storing(self.chunks.len())
            && self.received.grow_until(&self.io.pools.received, deadline).await
        {
            return Ok(());
        }
        self.end_chunk().await
    }

    /// Moves the received bytes to a stripe from the pool of slow uploads. Returns whether they are in one now.
    async fn take_slow_stripe(&mut self, deadline: Instant) -> Result<bool, StoreError> {
        if self.received.len() == 0 || self.received.is_in_slow_stripe() {
            return Ok(self.received.is_in_slow_stripe());
        }
        let len = CELL_BYTES * table_of(&self.topology, self.label)?.profile.shards();
        let memory = self.io.pools.slow_uploads.acquire(len, deadline).await;
        Ok(memory.map(|memory| self.received.move_into(memory, true)).is_ok())
    }

    async fn take_turn(&mut self) -> Result<(), StoreError> {
        if self.turn.is_none() {
            let turn = timeout(TURN_TIMEOUT, self.io.pools.open_chunks.acquire()).await;
            self.turn = Some(turn.map_err(|_| StoreError::Busy)?.map_err(StoreError::internal)?);
        }
        self.io.clients.seen();
        Ok(())
    }

    /// Memory for a stripe with cells of `cell` bytes, parity included.
    async fn stripe_memory(&mut self, cell: usize) -> Result<Buffer, StoreError> {
        self.take_turn().await?;
        let len = cell * table_of(&self.topology, self.label)?.profile.shards();
        let memory = self.io.pools.uploads.acquire(len, Instant::now() + MEMORY_TIMEOUT).await;
        memory.map_err(|_| StoreError::Busy)
    }

    /// Codes the bytes that came as one stripe, and sends it to the drives. `is_last` says that no other stripe
    /// follows in this chunk.
    async fn store_received(&mut self, is_last: bool) -> Result<(), StoreError> {
        let len = self.received.len();
        if self.open.is_none() {
            self.refresh_topology().await?;
        }
        let profile = table_of(&self.topology, self.label)?.profile;
        let layout = ChunkLayout::new(len as u64, profile).map_err(StoreError::internal)?;
        let cell = layout.cell_bytes();
        if let Received::Growing { .. } = self.received {
            let memory = self.stripe_memory(cell).await?;
            self.received.move_into(memory, false);
        }
        self.take_turn().await?;
        let Received::Stripe { mut memory, .. } = std::mem::take(&mut self.received) else {
            return Err(StoreError::internal("a stripe has no buffer"));
        };
        memory.truncate(cell * profile.shards());
        memory[len..cell * profile.data()].fill(0);
        let code = ErasureCode::new(profile).map_err(StoreError::internal)?;
        let encode = move || code.encode_stripe(&mut memory).map(|()| memory.freeze());
        let cells = self.io.blocking.compute(len, encode).await.map_err(StoreError::internal)?;
        let cells = cells.map_err(StoreError::internal)?;
        self.hash.push(cells.slice(..len)).await.map_err(StoreError::internal)?;
        let open = match &mut self.open {
            Some(open) => open,
            none => {
                let number = u32::try_from(self.chunks.len()).map_err(StoreError::internal)?;
                let chunk = ChunkId { write: self.write, number };
                let rest = (self.most - self.stored).min(CHUNK_BYTES_MAX as u64);
                let most = if is_last { len as u64 } else { rest };
                let topology = self.topology.clone();
                none.insert(
                    OpenChunk::begin(self.io, chunk, most, topology, self.label, &mut self.shards).await?,
                )
            }
        };
        self.waited = Duration::ZERO;
        open.push(&cells, cell, len).await
    }

    /// Stores what came, ends the chunk, and gives the turn to others.
    async fn end_chunk(&mut self) -> Result<(), StoreError> {
        if self.received.len() > 0 {
            self.store_received(true).await?;
        }
        self.received = Received::default();
        self.close_chunk().await
    }

    /// Ends the chunk without what came since its last stripe, and gives the turn to others.
    async fn close_chunk(&mut self) -> Result<(), StoreError> {
        if let Some(open) = self.open.take() {
            let record = open.finish(self.stored, &mut self.shards).await?;
            self.stored += u64::from(record.len);
            self.chunks.push(record);
        }
        self.turn = None;
        Ok(())
    }

    /// Learns of drives that came or went since the last chunk: hours may have passed. What came was gathered
    /// for a stripe of the old profile, so a new profile counts only from the next body on.
    async fn refresh_topology(&mut self) -> Result<(), StoreError> {
        let topology = self.io.metadata.topology().await?;
        if table_of(&topology, self.label)?.profile == table_of(&self.topology, self.label)?.profile {
            self.topology = topology;
        }
        Ok(())
    }
}

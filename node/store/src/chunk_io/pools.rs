//! The memory of a node for the bodies that pass through it, apart for uploads, reads and recovery.

use std::sync::Arc;

use mucura_chunks::BufferPool;
use mucura_types::CELL_BYTES;
use tokio::sync::Semaphore;

use crate::chunk_io::received::GrowingMemory;

/// Cells that one recovery of lost bytes holds at most: as many as a profile has shards, and the one that is
/// computed.
const RECOVERY_CELLS: usize = 12;
/// The cells of a stripe of the widest profile, as the pool counts them: it rounds 11 up.
const STRIPE_CELLS: usize = 12;
/// Chunks of uploads that may be written at once. Each has a stream to every drive of the chunk, and the mesh
/// carries only so many streams.
const OPEN_CHUNKS_MAX: usize = 64;

/// Connections may hold one part in so many of the memory for reads.
const LENT_SHARE: usize = 8;
/// Byte ranges that are read ahead of their turn, for all requests together. Each may need a stream of the mesh.
const EXTRA_RANGE_READS_MAX: usize = 32;

/// The memory of a gateway for the bodies that pass through it.
pub(crate) struct Pools {
    /// Memory for bytes that came from clients and are not a stripe yet. Nobody waits for it, because uploads
    /// hold it while they wait for their clients.
    pub(crate) received: GrowingMemory,
    /// Memory for the stripes of uploads.
    pub(crate) uploads: BufferPool,
    /// Memory for what is read for clients and for copies of objects.
    pub(crate) reads: BufferPool,
    /// One permit for each cell of `reads` that a connection holds until its client has taken it. Without a permit the
    /// bytes are copied, so clients that stall cannot take the memory from others.
    pub(crate) lent_cells: Arc<Semaphore>,
    /// Permits for reading further byte ranges of a request at the same time.
    pub(crate) extra_range_reads: Semaphore,
    /// Memory for the cells from which lost ones are computed.
    pub(crate) recovery: BufferPool,
    /// Permits for recoveries, as many as there is memory for. Otherwise a recovery could hold some of its
    /// cells while it waits for memory for the rest.
    pub(crate) recoveries: Semaphore,
    /// Permits for chunks of uploads that are being written. One is taken before any memory for a stripe.
    pub(crate) open_chunks: Semaphore,
}

impl Pools {
    /// Divides `budget` bytes among the pools.
    pub(crate) fn new(budget: usize) -> Self {
        let recovery = (budget / 4).max(RECOVERY_CELLS * CELL_BYTES);
        let rest = budget.saturating_sub(recovery);
        Self {
            received: GrowingMemory::new(rest / 4),
            uploads: BufferPool::new((rest / 4).max(STRIPE_CELLS * CELL_BYTES)),
            reads: BufferPool::new(rest / 2),
            lent_cells: Arc::new(Semaphore::new(rest / 2 / LENT_SHARE / CELL_BYTES)),
            extra_range_reads: Semaphore::new(EXTRA_RANGE_READS_MAX),
            recovery: BufferPool::new(recovery),
            recoveries: Semaphore::new((recovery / (RECOVERY_CELLS * CELL_BYTES)).max(1)),
            open_chunks: Semaphore::new(OPEN_CHUNKS_MAX),
        }
    }

    /// Whether uploads wait for each other, or soon will: then none may keep a stripe or a chunk for a client
    /// that sends slowly.
    pub(crate) fn uploads_are_short(&self) -> bool {
        self.open_chunks.available_permits() < OPEN_CHUNKS_MAX / 8
            || self.uploads.used() > self.uploads.budget() / 4 * 3
    }

    /// Whether readers wait for memory, or soon will.
    pub(crate) fn reads_are_short(&self) -> bool {
        self.reads.used() > self.reads.budget() / 4 * 3
    }

    /// Bytes of all pools that are in use.
    pub(crate) fn used(&self) -> usize {
        self.received.used() + self.uploads.used() + self.reads.used() + self.recovery.used()
    }

    /// Bytes that all pools have together.
    pub(crate) fn budget(&self) -> usize {
        self.received.budget() + self.uploads.budget() + self.reads.budget() + self.recovery.budget()
    }
}

//! The memory of a node for the bodies that pass through it, apart for uploads, reads and recovery.

use std::sync::Arc;

use mucura_chunks::{BufferPool, READ_BYTES_MAX};
use mucura_types::{CELL_BYTES, MIB};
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

/// A third of the memory beyond this is for slow uploads.
const SLOW_UPLOADS_FROM: usize = 512 * MIB;
/// A rebuild reads several cells at a time only if this many rebuilds can still run at once.
const REBUILDS_MIN: usize = 4;

/// With less memory for reads, all reads are of one stripe.
const LARGE_READS_FROM: usize = 512 * MIB;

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
    /// Memory for stripes that clients fill slowly. It is separate, so that fast uploads never wait for slow clients.
    pub(crate) slow_uploads: BufferPool,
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
    /// How many cells of each source a rebuild reads at a time. It needs a permit for each.
    pub(crate) rebuild_cells: usize,
    /// Permits for chunks of uploads that are being written. One is taken before any memory for a stripe.
    pub(crate) open_chunks: Semaphore,
}

impl Pools {
    /// Divides `budget` bytes among the pools.
    pub(crate) fn new(budget: usize) -> Self {
        let slow_uploads = budget.saturating_sub(SLOW_UPLOADS_FROM) / 3;
        let budget = budget - slow_uploads;
        let recovery = (budget / 4).max(RECOVERY_CELLS * CELL_BYTES);
        let rest = budget.saturating_sub(recovery);
        let recoveries = (recovery / (RECOVERY_CELLS * CELL_BYTES)).max(1);
        Self {
            received: GrowingMemory::new(rest / 4),
            uploads: BufferPool::new((rest / 4).max(STRIPE_CELLS * CELL_BYTES)),
            slow_uploads: BufferPool::new(slow_uploads),
            reads: BufferPool::new(rest / 2),
            lent_cells: Arc::new(Semaphore::new(rest / 2 / LENT_SHARE / CELL_BYTES)),
            extra_range_reads: Semaphore::new(EXTRA_RANGE_READS_MAX),
            recovery: BufferPool::new(recovery),
            recoveries: Semaphore::new(recoveries),
            rebuild_cells: (recoveries / REBUILDS_MIN).clamp(1, READ_BYTES_MAX / CELL_BYTES),
            open_chunks: Semaphore::new(OPEN_CHUNKS_MAX),
        }
    }

    /// Whether uploads wait for each other, or soon will: then none may keep a stripe or a chunk for a client
    /// that sends slowly.
    pub(crate) fn uploads_are_short(&self) -> bool {
        self.open_chunks.available_permits() < OPEN_CHUNKS_MAX / 8
            || self.uploads.used() > self.uploads.budget() / 4 * 3
    }

    /// Whether uploads of moderate speed can have memory for stripes without making it short.
    pub(crate) fn uploads_are_idle(&self) -> bool {
        !self.uploads_are_short() && self.uploads.used() < self.uploads.budget() / 2
    }

    pub(crate) fn slow_uploads_are_short(&self) -> bool {
        self.slow_uploads.used() > self.slow_uploads.budget() / 4 * 3
    }

    /// How many stripes a sequential read should fetch at a time. More need fewer seeks, and more memory.
    pub(crate) fn stripes_per_read(&self) -> usize {
        let budget = self.reads.budget();
        if budget >= LARGE_READS_FROM && self.reads.used() < budget / 2 {
            READ_BYTES_MAX / CELL_BYTES
        } else {
            1
        }
    }

    /// Whether readers wait for memory, or soon will.
    pub(crate) fn reads_are_short(&self) -> bool {
        self.reads.used() > self.reads.budget() / 4 * 3
    }

    pub(crate) fn free_unused(&self) {
        [&self.uploads, &self.slow_uploads, &self.reads, &self.recovery]
            .into_iter()
            .for_each(BufferPool::free_unused);
    }

    /// Bytes of all pools that are in use.
    pub(crate) fn used(&self) -> usize {
        self.received.used()
            + self.uploads.used()
            + self.slow_uploads.used()
            + self.reads.used()
            + self.recovery.used()
    }

    /// Bytes that all pools have together.
    pub(crate) fn budget(&self) -> usize {
        self.received.budget()
            + self.uploads.budget()
            + self.slow_uploads.budget()
            + self.reads.budget()
            + self.recovery.budget()
    }
}

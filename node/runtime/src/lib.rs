//! All that a node uses of its machine: files and directories, threads for
//! blocking work, the wall clock and randomness.
//!
//! Every crate above takes a [`Runtime`] and uses the machine only through it.
//! So a whole node can run on a simulated machine, which is seeded, runs
//! everything on one thread, and fails on request. Timers are not part of it:
//! they come from tokio, whose clock a simulation controls.
//!
//! Invariant: no crate above this one names `std::fs`, threads,
//! `spawn_blocking`, `SystemTime` or the system's randomness.

mod blocking;
mod boxed;
mod clock;
mod disk;
mod entropy;
mod memory;
mod patient_disk;
mod real_disk;
mod redb_file;
mod simulated;
mod threads;
mod timings;
mod tls;
mod watched;

use std::sync::Arc;

pub use blocking::{Blocking, BlockingError, Pace, block_for, is_dropped_within};
pub use boxed::{AnyResult, BoxFuture, Typed};
pub use clock::{Clock, SystemClock};
pub use disk::{
    DIRECT_IO_ALIGN, DirEntry, Disk, File, Inodes, OpenMode, Space, read_exact_at, read_file, replace_file,
};
pub use entropy::{Entropy, OsEntropy};
pub use memory::{collect_thread_heap, release_free_memory};
pub use patient_disk::{LongWaits, PatientDisk};
pub use real_disk::RealDisk;
pub use redb_file::{DetachOnDrop, RedbFile, call_engine};
pub use simulated::{DiskImage, SimClock, SimDisk, SimEntropy, SimFault, Simulated, Unsynced};
pub use timings::{Timing, Timings};
pub use tls::tls_provider;
pub use watched::{WatchedEntry, list_watched};

/// Handles to the machine that a node runs on, real or simulated.
#[derive(Clone)]
pub struct Runtime {
    pub disk: Arc<dyn Disk>,
    pub blocking: Blocking,
    pub clock: Arc<dyn Clock>,
    pub entropy: Arc<dyn Entropy>,
}

impl Runtime {
    /// Uses the real machine, and runs at most `threads` pieces of blocking
    /// work at once.
    pub fn real(threads: usize) -> Self {
        Self {
            disk: Arc::new(RealDisk),
            blocking: Blocking::threads(threads),
            clock: Arc::new(SystemClock),
            entropy: Arc::new(OsEntropy),
        }
    }
}

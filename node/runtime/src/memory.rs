//! The allocator, and the calls that make it return unused memory to the system.

use std::cell::Cell;
use std::time::{Duration, Instant};

/// Requests make many small allocations on several threads, which glibc serves more slowly. It is declared here because
/// the crate of the program is not optimised. Huge pages are off, because one live record would keep 2 MiB resident.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const COLLECT_INTERVAL: Duration = Duration::from_secs(1);

thread_local! {
    static LAST_COLLECTED: Cell<Option<Instant>> = const { Cell::new(None) };
}

/// Gives up the empty pages of this thread's heap, at most once a second. The allocator does so only on busy threads.
#[allow(clippy::disallowed_methods)] // The allocator is no part of a simulation.
pub fn collect_thread_heap() {
    let now = Instant::now();
    if LAST_COLLECTED.get().is_none_or(|last| now - last >= COLLECT_INTERVAL) {
        LAST_COLLECTED.set(Some(now));
        mimalloc::collect(false);
    }
}

/// Returns the pages that no thread uses to the system. This may block for some milliseconds.
pub fn release_free_memory() {
    mimalloc::collect(true);
}

//! The pool that bounds the memory of all object bodies in transfer on a node.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::{Deref, DerefMut};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use mucura_runtime::{BoxFuture, DIRECT_IO_ALIGN};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

/// The pool counts memory in units of this many bytes.
const UNIT_BYTES: usize = 64 << 10;

/// A pool of large buffers. It bounds the memory that bodies in transfer may
/// take, and reuses it, so that the system need not zero new pages for every
/// stripe.
#[derive(Clone)]
pub struct BufferPool(Arc<Pool>);

struct Pool {
    budget_units: usize,
    /// One permit for each unit that may still be handed out. Waiters are
    /// served in order.
    units: Arc<Semaphore>,
    usage: Mutex<Usage>,
}

/// What the pool holds: idle memory for reuse, by size in units, and how many
/// units are idle and in use.
#[derive(Default)]
struct Usage {
    idle_memory: BTreeMap<usize, Vec<Vec<u8>>>,
    idle_units: usize,
    used_units: usize,
    /// For each size, the fewest idle buffers since the last call of [`BufferPool::free_unused`].
    unused: BTreeMap<usize, usize>,
}

/// No buffer came free before the deadline, or the pool is too small for one of
/// this size.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "timed out waiting for a buffer of {requested} bytes; the memory limit for buffers is {budget} bytes"
)]
pub struct PoolExhausted {
    /// The size of the buffer that was asked for, in bytes.
    pub requested: usize,
    /// The size of the pool in bytes.
    pub budget: usize,
}

impl BufferPool {
    /// Creates a pool of at most `budget` bytes, in use and idle together.
    /// Memory is allocated when it is first needed.
    pub fn new(budget: usize) -> Self {
        let budget_units = (budget / UNIT_BYTES).min(Semaphore::MAX_PERMITS).min(u32::MAX as usize);
        let units = Arc::new(Semaphore::new(budget_units));
        Self(Arc::new(Pool { budget_units, units, usage: Mutex::default() }))
    }

    /// Takes a buffer of `len` bytes, waiting for one until `deadline`. Waiting
    /// callers are served in order, so that small requests never starve a large
    /// one.
    ///
    /// The buffer still holds bytes of its last user. Whoever takes it must
    /// overwrite every byte that it passes on. It is aligned for direct I/O.
    ///
    /// # Errors
    /// [`PoolExhausted`]: no buffer came free before `deadline`, or the pool is
    /// too small.
    pub fn acquire(&self, len: usize, deadline: Instant) -> BoxFuture<'_, Result<Buffer, PoolExhausted>> {
        Box::pin(async move {
            let exhausted = || PoolExhausted { requested: len, budget: self.0.budget_units * UNIT_BYTES };
            let class = size_class(len);
            let permits = u32::try_from(class).map_err(|_| exhausted())?;
            if class > self.0.budget_units {
                return Err(exhausted());
            }
            let turn = tokio::time::timeout_at(deadline, self.0.units.clone().acquire_many_owned(permits));
            let permit = turn.await.map_err(|_| exhausted())?.map_err(|_| exhausted())?;
            let memory = self.0.take(class);
            let start = memory.as_ptr().addr().wrapping_neg() % DIRECT_IO_ALIGN;
            Ok(Buffer { memory, start, len, class, pool: self.0.clone(), _permit: permit })
        })
    }

    /// Frees the buffers that have been idle since the previous call.
    pub fn free_unused(&self) {
        let mut usage = self.0.usage();
        let Usage { idle_memory, idle_units, unused, .. } = &mut *usage;
        let mut freed = Vec::new();
        for (class, idle) in idle_memory {
            let count = unused.get(class).map_or(0, |count| idle.len().min(*count));
            freed.extend(idle.drain(..count));
            *idle_units -= count * class;
            unused.insert(*class, idle.len());
        }
        drop(usage);
        drop(freed);
    }

    pub fn used(&self) -> usize {
        self.0.usage().used_units * UNIT_BYTES
    }

    pub fn budget(&self) -> usize {
        self.0.budget_units * UNIT_BYTES
    }
}

impl fmt::Debug for BufferPool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BufferPool").field("used", &self.used()).field("budget", &self.budget()).finish()
    }
}

/// Rounds the size of a request up to one of a few sizes, in units, so that
/// memory can be reused. There are four sizes for each doubling, so at most a
/// fifth is wasted beyond the first units.
fn size_class(len: usize) -> usize {
    let units = len.div_ceil(UNIT_BYTES).max(1);
    let step = (units.next_power_of_two() / 8).max(1);
    units.next_multiple_of(step)
}

impl Pool {
    fn usage(&self) -> MutexGuard<'_, Usage> {
        self.usage.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn take(&self, class: usize) -> Vec<u8> {
        let mut usage = self.usage();
        usage.used_units += class;
        if let Some(memory) = usage.idle_memory.get_mut(&class).and_then(Vec::pop) {
            usage.idle_units -= class;
            let left = usage.idle_memory.get(&class).map_or(0, Vec::len);
            usage.unused.entry(class).and_modify(|unused| *unused = left.min(*unused));
            return memory;
        }
        // Before allocating, free idle memory of other sizes, so that memory in
        // use and idle memory together stay within the budget.
        let mut freed = Vec::new();
        while usage.used_units + usage.idle_units > self.budget_units {
            let Some(mut largest) = usage.idle_memory.last_entry() else { break };
            match largest.get_mut().pop() {
                Some(memory) => {
                    let units = *largest.key();
                    usage.idle_units -= units;
                    freed.push(memory);
                }
                None => drop(largest.remove()),
            }
        }
        drop(usage);
        drop(freed);
        vec![0; class * UNIT_BYTES + DIRECT_IO_ALIGN]
    }

    fn give_back(&self, class: usize, memory: Vec<u8>) {
        let mut usage = self.usage();
        usage.used_units -= class;
        usage.idle_units += class;
        usage.idle_memory.entry(class).or_default().push(memory);
    }
}

/// Memory from the pool, with one owner. It goes back to the pool when the
/// buffer is dropped or, after [`Buffer::freeze`], when the last slice is.
pub struct Buffer {
    memory: Vec<u8>,
    /// The offset of the first aligned byte in `memory`.
    start: usize,
    len: usize,
    class: usize,
    pool: Arc<Pool>,
    // Rust drops fields after `Drop::drop` has run, so the permit is released
    // only when the memory is back in the pool.
    _permit: OwnedSemaphorePermit,
}

impl Buffer {
    /// Shortens the buffer. It still counts with its full size.
    pub fn truncate(&mut self, len: usize) {
        self.len = self.len.min(len);
    }

    /// Turns the buffer into shared bytes without copying. The memory goes back
    /// to the pool when the last slice is dropped.
    pub fn freeze(self) -> Bytes {
        Bytes::from_owner(self)
    }
}

impl Deref for Buffer {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.memory[self.start..self.start + self.len]
    }
}

impl DerefMut for Buffer {
    fn deref_mut(&mut self) -> &mut [u8] {
        &mut self.memory[self.start..self.start + self.len]
    }
}

impl AsRef<[u8]> for Buffer {
    fn as_ref(&self) -> &[u8] {
        self
    }
}

impl fmt::Debug for Buffer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Buffer({} bytes)", self.len)
    }
}

impl Drop for Buffer {
    fn drop(&mut self) {
        self.pool.give_back(self.class, std::mem::take(&mut self.memory));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::time::Duration;

    fn soon() -> Instant {
        Instant::now() + Duration::from_secs(5)
    }

    #[tokio::test(start_paused = true)]
    async fn a_full_pool_makes_callers_wait_until_their_deadline() {
        let pool = BufferPool::new(1 << 20);
        let held = pool.acquire(1 << 20, soon()).await.unwrap();
        let start = Instant::now();
        let error = pool.acquire(1, start + Duration::from_secs(3)).await.unwrap_err();
        assert_eq!(error, PoolExhausted { requested: 1, budget: 1 << 20 });
        assert_eq!(start.elapsed().as_secs(), 3);
        drop(held);
        pool.acquire(1, soon()).await.unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn what_can_never_fit_is_refused_at_once() {
        let pool = BufferPool::new(1 << 20);
        let start = Instant::now();
        pool.acquire((1 << 20) + 1, soon()).await.unwrap_err();
        assert_eq!(start.elapsed(), Duration::ZERO);
    }

    #[tokio::test(start_paused = true)]
    async fn a_large_request_is_not_overtaken_for_ever_by_small_ones() {
        let pool = BufferPool::new(1 << 20);
        let small = pool.acquire(UNIT_BYTES, soon()).await.unwrap();
        let large = tokio::spawn({
            let pool = pool.clone();
            async move { pool.acquire(1 << 20, soon()).await }
        });
        tokio::task::yield_now().await;
        let late = tokio::spawn({
            let pool = pool.clone();
            async move { pool.acquire(UNIT_BYTES, soon()).await }
        });
        tokio::task::yield_now().await;
        assert!(!late.is_finished(), "it came after the large one");
        drop(small);
        let large = large.await.unwrap().unwrap();
        assert_eq!(large.len(), 1 << 20);
        drop(large);
        late.await.unwrap().unwrap();
    }

    #[tokio::test]
    async fn slices_keep_the_memory_and_its_share_of_the_budget() {
        let pool = BufferPool::new(1 << 20);
        let mut buffer = pool.acquire(100_000, soon()).await.unwrap();
        buffer.fill(7);
        let whole = buffer.freeze();
        let slice = whole.slice(10..20);
        drop(whole);
        assert_eq!(pool.used(), 2 * UNIT_BYTES);
        assert_eq!(&slice[..], &[7; 10]);
        drop(slice);
        assert_eq!(pool.used(), 0);
        let again = pool.acquire(100_000, soon()).await.unwrap();
        assert_eq!(again[99_999], 7, "the same memory came back");
    }

    #[tokio::test]
    async fn only_buffers_that_were_idle_for_a_whole_interval_are_freed() {
        let pool = BufferPool::new(1 << 20);
        let take = async || pool.acquire(UNIT_BYTES, soon()).await.unwrap();
        let idle_after_freeing = || {
            pool.free_unused();
            pool.0.usage().idle_units
        };
        drop([take().await, take().await, take().await]);
        assert_eq!(idle_after_freeing(), 3);
        drop(take().await);
        drop(take().await);
        assert_eq!(idle_after_freeing(), 1);
        assert_eq!(idle_after_freeing(), 0);
    }

    proptest! {
        #[test]
        fn memory_in_use_and_idle_stays_within_the_budget(
            steps in proptest::collection::vec((1usize..12 * UNIT_BYTES, any::<bool>(), any::<u8>()), 1..60)
        ) {
            let pool = BufferPool::new(24 * UNIT_BYTES);
            let mut held: Vec<Buffer> = Vec::new();
            let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
            runtime.block_on(async {
                for (len, take, which) in steps {
                    if take {
                        // With a deadline in the past this takes only what is
                        // free now.
                        if let Ok(buffer) = pool.acquire(len, Instant::now()).await {
                            prop_assert_eq!((buffer.len(), buffer.as_ptr().addr() % DIRECT_IO_ALIGN), (len, 0));
                            held.push(buffer);
                        }
                    } else if !held.is_empty() {
                        held.swap_remove(usize::from(which) % held.len());
                    }
                    let usage = pool.0.usage();
                    let used: usize = held.iter().map(|buffer| buffer.memory.len() / UNIT_BYTES).sum();
                    let idle: usize = usage.idle_memory.values().flatten().map(|memory| memory.len() / UNIT_BYTES).sum();
                    prop_assert_eq!((usage.used_units, usage.idle_units), (used, idle));
                    prop_assert!(used + idle <= 24);
                }
                Ok(())
            })?;
        }

        #[test]
        fn size_classes_waste_little(len in 1usize..64 << 20) {
            let class = size_class(len) * UNIT_BYTES;
            prop_assert!(class >= len);
            prop_assert!(class < len + len / 4 + UNIT_BYTES);
            prop_assert_eq!(size_class(class) * UNIT_BYTES, class);
        }
    }
}

//! The bytes of an upload that came from its client and are not stored yet.

use bytes::{Buf, Bytes};
use mucura_chunks::Buffer;
use mucura_types::MIB;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::{Instant, timeout_at};

/// The memory of an upload grows from this size on, bytes.
const FIRST_BYTES: usize = 16 << 10;
/// The most bytes that are held outside of a stripe's memory.
const GROWING_BYTES_MAX: usize = MIB;
/// Fewer bytes than this are not stored merely because memory is short: a chunk costs a file on each drive.
const WORTH_STORING: usize = 64 << 10;
/// The first bytes of every upload need no permit: the number of connections bounds them. So each upload gets as far as
/// a chunk that is worth storing, and none has to wait for others that wait too.
const FREE_BYTES: usize = WORTH_STORING;
/// After so many chunks of a body, the next ones have to be twice as large to be worth storing, up to 1 MiB. All chunks
/// of a body must fit one command.
const CHUNKS_OF_A_SIZE: usize = 1024;
const DOUBLINGS_MAX: usize = 4;
/// The unit in which a permit counts memory, bytes.
const UNIT_BYTES: usize = 1 << 10;

/// All memory of a node that grows with the bytes of uploads.
pub(crate) struct GrowingMemory {
    /// One permit for each KiB.
    permits: Semaphore,
    budget: usize,
}

impl GrowingMemory {
    pub(crate) fn new(bytes: usize) -> Self {
        let units = (bytes / UNIT_BYTES).min(Semaphore::MAX_PERMITS);
        Self { permits: Semaphore::new(units), budget: units * UNIT_BYTES }
    }

    pub(crate) fn budget(&self) -> usize {
        self.budget
    }

    pub(crate) fn used(&self) -> usize {
        self.budget - self.permits.available_permits() * UNIT_BYTES
    }

    /// Whether so little is left that silent clients must not keep theirs.
    pub(crate) fn is_short(&self) -> bool {
        self.used() > self.budget / 4 * 3
    }
}

/// The bytes of an upload that are not stored yet.
pub(crate) enum Received<'a> {
    /// As long as few bytes have come, or they come slowly, their memory grows with them.
    Growing { bytes: Vec<u8>, permit: Option<SemaphorePermit<'a>> },
    /// The memory of a stripe, including its parity. `is_slow` says that it is from the pool for slow uploads.
    Stripe { memory: Buffer, len: usize, is_slow: bool },
}

impl Default for Received<'_> {
    fn default() -> Self {
        Self::Growing { bytes: Vec::new(), permit: None }
    }
}

impl<'a> Received<'a> {
    pub(crate) fn len(&self) -> usize {
        match self {
            Self::Growing { bytes, .. } => bytes.len(),
            Self::Stripe { len, .. } => *len,
        }
    }

    /// Copies from the front of `piece` as many bytes as there is memory for, up to `most` bytes in all.
    pub(crate) fn take_from(&mut self, piece: &mut Bytes, most: usize) {
        match self {
            Self::Growing { bytes, .. } => {
                let count = piece.len().min(bytes.capacity().min(most).saturating_sub(bytes.len()));
                bytes.extend_from_slice(&piece[..count]);
                piece.advance(count);
            }
            Self::Stripe { memory, len, .. } => {
                let count = piece.len().min(most.saturating_sub(*len));
                piece.copy_to_slice(&mut memory[*len..*len + count]);
                *len += count;
            }
        }
    }

    /// Whether the bytes are enough for a chunk of their own, in a body that has `chunks` so far.
    pub(crate) fn is_worth_storing(&self, chunks: usize) -> bool {
        self.len() >= WORTH_STORING << (chunks / CHUNKS_OF_A_SIZE).min(DOUBLINGS_MAX)
    }

    /// Doubles the memory that grows with the bytes. Returns `false` if it is as large as it may get, or if no
    /// more of `all` is left.
    pub(crate) fn grow(&mut self, all: &'a GrowingMemory) -> bool {
        let Some((capacity, missing)) = self.next_size() else { return false };
        match all.permits.try_acquire_many(missing) {
            Ok(more) => self.extend(capacity, more),
            Err(_) => return false,
        }
        true
    }

    /// Doubles the memory as [`Received::grow`] does, and waits until `deadline` if no more is left.
    pub(crate) async fn grow_until(&mut self, all: &'a GrowingMemory, deadline: Instant) -> bool {
        let Some((capacity, missing)) = self.next_size() else { return false };
        match timeout_at(deadline, all.permits.acquire_many(missing)).await {
            Ok(Ok(more)) => self.extend(capacity, more),
            _ => return false,
        }
        true
    }

    /// The next size of the memory that grows, and the permits that it takes beside those there are; none if it is as
    /// large as it may get.
    fn next_size(&self) -> Option<(usize, u32)> {
        let Self::Growing { bytes, permit } = self else { return None };
        let capacity = (2 * bytes.capacity()).clamp(FIRST_BYTES, GROWING_BYTES_MAX);
        if capacity <= bytes.capacity() {
            return None;
        }
        let have = permit.as_ref().map_or(0, SemaphorePermit::num_permits);
        let missing = (capacity.saturating_sub(FREE_BYTES) / UNIT_BYTES).saturating_sub(have);
        Some((capacity, u32::try_from(missing).ok()?))
    }

    fn extend(&mut self, capacity: usize, more: SemaphorePermit<'a>) {
        let Self::Growing { bytes, permit } = self else { return };
        match permit {
            Some(permit) => permit.merge(more),
            None => *permit = Some(more),
        }
        bytes.reserve_exact(capacity - bytes.len());
    }

    /// Moves the bytes out of the memory of a stripe, so that others can have it. Returns `false` if there is no other
    /// memory for them.
    pub(crate) fn move_out(&mut self, all: &'a GrowingMemory) -> bool {
        let Self::Stripe { memory, len, .. } = self else { return true };
        let mut moved = Self::default();
        while moved.capacity() < *len {
            if !moved.grow(all) {
                return false;
            }
        }
        if let Self::Growing { bytes, .. } = &mut moved {
            bytes.extend_from_slice(&memory[..*len]);
        }
        *self = moved;
        true
    }

    fn capacity(&self) -> usize {
        match self {
            Self::Growing { bytes, .. } => bytes.capacity(),
            Self::Stripe { memory, .. } => memory.len(),
        }
    }

    /// Moves the bytes into the memory of a stripe.
    pub(crate) fn move_into(&mut self, mut memory: Buffer, is_slow: bool) {
        let len = self.len();
        memory[..len].copy_from_slice(match self {
            Self::Growing { bytes, .. } => bytes,
            Self::Stripe { memory, .. } => &memory[..len],
        });
        *self = Self::Stripe { memory, len, is_slow };
    }

    pub(crate) fn is_in_slow_stripe(&self) -> bool {
        matches!(self, Self::Stripe { is_slow: true, .. })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_grows_with_the_bytes_and_is_counted() {
        let all = GrowingMemory::new(3 * MIB);
        let mut piece = Bytes::from(vec![7; 2 * MIB]);
        let mut first = Received::default();
        first.take_from(&mut piece, usize::MAX);
        assert_eq!(first.len(), 0, "it took bytes without memory");
        let mut held = Vec::new();
        while first.grow(&all) {
            first.take_from(&mut piece, usize::MAX);
            held.push((first.len() >> 10, all.used() >> 10));
        }
        assert_eq!(held, [(16, 0), (32, 0), (64, 0), (128, 64), (256, 192), (512, 448), (1024, 960)]);
        let mut others = [Received::default(), Received::default(), Received::default()];
        others.iter_mut().for_each(|other| while other.grow(&all) {});
        assert!(all.used() <= all.budget() && all.is_short());
        drop((first, others));
        assert_eq!(all.used(), 0);
    }

    #[test]
    fn an_upload_gets_as_far_as_a_chunk_that_is_worth_storing_when_no_memory_is_left() {
        let none = GrowingMemory::new(0);
        let mut received = Received::default();
        let mut piece = Bytes::from(vec![7; MIB]);
        while received.grow(&none) {
            received.take_from(&mut piece, usize::MAX);
        }
        assert!(received.is_worth_storing(0) && received.len() == WORTH_STORING);
    }

    /// 5 GiB, the most that one request may bring, must fit a command of 512 KiB.
    #[test]
    fn the_chunks_of_a_long_body_become_larger() {
        let (mut chunks, mut stored) = (0, 0);
        while stored < 5 * 1024 * MIB {
            let mut len = WORTH_STORING;
            while !(Received::Growing { bytes: vec![0; len], permit: None }).is_worth_storing(chunks) {
                len *= 2;
            }
            assert!(len <= GROWING_BYTES_MAX);
            (chunks, stored) = (chunks + 1, stored + len);
        }
        assert!(chunks < 10_000, "{chunks}");
    }

    #[tokio::test]
    async fn bytes_leave_the_memory_of_a_stripe_only_for_memory_that_is_there() {
        let pool = mucura_chunks::BufferPool::new(4 * MIB);
        let stripe = |len: usize| {
            let memory = pool.acquire(MIB, Instant::now());
            async move {
                let mut memory = memory.await.unwrap();
                memory[..len].fill(7);
                Received::Stripe { memory, len, is_slow: false }
            }
        };
        let none = GrowingMemory::new(0);
        let mut small = stripe(WORTH_STORING).await;
        assert!(small.move_out(&none) && small.len() == WORTH_STORING && pool.used() == 0);
        let mut large = stripe(WORTH_STORING + 1).await;
        assert!(!large.move_out(&none) && large.len() == WORTH_STORING + 1 && pool.used() == MIB);
    }
}

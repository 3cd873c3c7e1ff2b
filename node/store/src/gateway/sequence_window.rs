//! Gives the commands of a session their sequence numbers.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};

use mucura_metadata::SEQUENCE_WINDOW;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout_at};

use crate::error::StoreError;

/// How far a new number may be ahead of the oldest command that has no result yet. The state machine forgets a result
/// when [`SEQUENCE_WINDOW`] newer commands have come. This is well below it, so that a command that is sent again finds
/// its own result.
const WIDTH: u64 = SEQUENCE_WINDOW / 2;

pub(super) struct SequenceWindow {
    /// One permit for each number that may still be given out. Commands wait for them in order.
    free: Semaphore,
    numbers: Mutex<Numbers>,
}

#[derive(Default)]
struct Numbers {
    last: u64,
    /// The first number of each [`OpenNumbers`].
    open: BTreeSet<u64>,
}

/// Consecutive numbers of commands under way. They are closed when this is dropped, however the commands ended.
pub(super) struct OpenNumbers<'a> {
    window: &'a SequenceWindow,
    pub(super) first: u64,
}

impl SequenceWindow {
    pub(super) fn new() -> Self {
        Self { free: Semaphore::new(usize::try_from(WIDTH).unwrap_or(1)), numbers: Mutex::default() }
    }

    /// Takes `count` numbers, and at least one. Fails with `Busy` if older commands are still under way at `deadline`.
    pub(super) async fn open(&self, count: usize, deadline: Instant) -> Result<OpenNumbers<'_>, StoreError> {
        let count = u32::try_from(count.max(1)).map_err(StoreError::internal)?;
        let permits = timeout_at(deadline, self.free.acquire_many(count)).await;
        permits.map_err(|_| StoreError::Busy)?.map_err(StoreError::internal)?.forget();
        let mut numbers = self.numbers();
        let first = numbers.last + 1;
        numbers.last += u64::from(count);
        numbers.open.insert(first);
        Ok(OpenNumbers { window: self, first })
    }

    fn numbers(&self) -> MutexGuard<'_, Numbers> {
        self.numbers.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Numbers {
    fn oldest(&self) -> u64 {
        self.open.first().copied().unwrap_or(self.last + 1)
    }
}

impl Drop for OpenNumbers<'_> {
    fn drop(&mut self) {
        let mut numbers = self.window.numbers();
        let before = numbers.oldest();
        numbers.open.remove(&self.first);
        self.window.free.add_permits(usize::try_from(numbers.oldest() - before).unwrap_or(0));
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn new_commands_wait_for_the_oldest_even_if_all_others_have_ended() {
        let window = SequenceWindow::new();
        let open = |count| window.open(count, Instant::now() + Duration::from_secs(1));
        let oldest = open(1).await.unwrap();
        assert_eq!(open(500).await.unwrap().first, 2);
        assert_eq!(open(11).await.unwrap().first, 502);
        assert!(matches!(open(1).await, Err(StoreError::Busy)));
        let (next, ()) = tokio::join!(open(512), async { drop(oldest) });
        assert_eq!(next.unwrap().first, 513);
    }
}

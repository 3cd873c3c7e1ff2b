//! How long a work rests after it failed.

use std::time::Duration;

use mucura_types::Backoff;
use tokio::sync::watch;
use tokio::time::timeout;

use crate::work::permit::change;

const FIRST_REST: Duration = Duration::from_secs(2);

/// Rests between steps that fail. They grow until a step succeeds or a drive returns.
pub(super) struct Rests {
    backoff: Backoff,
    returns: watch::Receiver<u64>,
}

impl Rests {
    /// `returns` changes whenever a drive can be read again.
    pub(super) fn new(most: Duration, returns: watch::Receiver<u64>) -> Self {
        Self { backoff: Backoff::new(FIRST_REST, most), returns }
    }

    pub(super) fn went_well(&mut self) {
        self.backoff.reset();
    }

    pub(super) async fn rest(&mut self) {
        if timeout(self.backoff.after_failure(), change(&mut self.returns)).await.is_ok() {
            self.backoff.reset();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::Instant;

    async fn rested(rests: &mut Rests) -> u64 {
        let begun = Instant::now();
        rests.rest().await;
        begun.elapsed().as_secs()
    }

    #[tokio::test(start_paused = true)]
    async fn rests_grow_until_all_goes_well_or_a_drive_returns() {
        let (returned, returns) = watch::channel(0);
        let mut rests = Rests::new(Duration::from_secs(10), returns);
        for expected in [2, 4, 8, 10, 10] {
            assert_eq!(rested(&mut rests).await, expected);
        }
        rests.went_well();
        assert_eq!(rested(&mut rests).await, 2);
        assert_eq!(rested(&mut rests).await, 4);
        // A drive that came back during a step ends the next rest too.
        returned.send_replace(1);
        assert_eq!(rested(&mut rests).await, 0);
        assert_eq!(rested(&mut rests).await, 2);
    }
}

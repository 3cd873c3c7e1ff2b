//! The delays between repeated attempts.

use std::time::Duration;

/// Exponential backoff: each delay is twice the previous one, up to a limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Backoff {
    first: Duration,
    max: Duration,
    failures: u32,
}

impl Backoff {
    pub const fn new(first: Duration, max: Duration) -> Self {
        Self { first, max, failures: 0 }
    }

    /// The delay after a failure that follows `earlier_failures` others.
    pub fn delay(&self, earlier_failures: u32) -> Duration {
        self.first.saturating_mul(2_u32.saturating_pow(earlier_failures)).min(self.max)
    }

    /// Counts a failure, and returns the delay before the next attempt.
    pub fn after_failure(&mut self) -> Duration {
        let delay = self.delay(self.failures);
        self.failures = self.failures.saturating_add(1);
        delay
    }

    /// Begins with the first delay again.
    pub fn reset(&mut self) {
        self.failures = 0;
    }

    /// The delays before each of `count` retries.
    pub fn retries(self, count: u32) -> impl Iterator<Item = Duration> + Send {
        (0..count).map(move |failures| self.delay(failures))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delays_double_up_to_the_limit_and_begin_again_after_a_reset() {
        let mut backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(5));
        assert_eq!(Vec::from_iter(backoff.retries(5).map(|delay| delay.as_secs())), [1, 2, 4, 5, 5]);
        assert_eq!([(); 3].map(|()| backoff.after_failure().as_secs()), [1, 2, 4]);
        backoff.reset();
        assert_eq!(backoff.after_failure().as_secs(), 1);
        assert_eq!(backoff.delay(u32::MAX).as_secs(), 5);
    }
}

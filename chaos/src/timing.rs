//! The one clock of a drill, and waiting for conditions.

use std::time::{Duration, SystemTime};

use tokio::time::{Instant, sleep};

const POLL: Duration = Duration::from_millis(400);

/// Counts from the start of a drill, and never jumps.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Clock(Instant);

impl Clock {
    pub(crate) fn start() -> Self {
        Self(Instant::now())
    }

    pub(crate) fn now_s(self) -> f64 {
        self.0.elapsed().as_secs_f64()
    }
}

#[allow(clippy::disallowed_methods)] // Drills are not simulated.
pub(crate) fn wall_time() -> SystemTime {
    SystemTime::now()
}

/// A site did not get into the state that it promises. All other errors of a drill are failures of the drill itself.
#[derive(Debug, thiserror::Error)]
#[error("timed out after {seconds} s while waiting until {condition}: {last}")]
pub(crate) struct Overdue {
    seconds: u64,
    condition: String,
    last: String,
}

/// Repeats `attempt`, which must end by itself, until it succeeds. The last one begins after the time is over, as one that takes
/// long may fail by what it saw at its start.
pub(crate) async fn wait_until<T>(
    condition: &str,
    patience: Duration,
    mut attempt: impl AsyncFnMut() -> anyhow::Result<T>,
) -> Result<T, Overdue> {
    let end = Instant::now() + patience;
    loop {
        let is_last = Instant::now() >= end;
        match Box::pin(attempt()).await {
            Ok(result) => return Ok(result),
            Err(_) if !is_last => sleep(POLL).await,
            Err(error) => {
                let (condition, last) = (condition.to_owned(), format!("{error:#}"));
                return Err(Overdue { seconds: patience.as_secs(), condition, last });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_attempt_that_outlasts_the_patience_is_followed_by_one_more() {
        let (patience, mut attempts) = (Duration::from_secs(1), 0);
        let slow = async || {
            attempts += 1;
            sleep(patience).await;
            anyhow::bail!("not yet")
        };
        wait_until::<()>("it is done", patience, slow).await.unwrap_err();
        assert_eq!(attempts, 2);
    }
}

//! The circuit breaker of one back end.

use serde::{Deserialize, Serialize};
use tokio::time::Instant;

/// What a node last saw of a back end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BackendState {
    /// It was not contacted yet, or its marker could not be compared with the metadata.
    Unknown,
    Up,
    /// It responds, but has no owner marker. A directory that is not mounted looks like this. It is only read.
    Unmarked,
    /// Its owner marker is from before the site was rebuilt, or another copy of the site has advanced it. It is only read.
    Unclaimed,
    /// Requests fail at once until a probe succeeds. This is the open circuit breaker.
    Down {
        reason: String,
    },
}

impl BackendState {
    /// Whether no blob can be read. A back end without its marker has most likely lost its blobs from sight too.
    pub fn is_unreadable(&self) -> bool {
        matches!(self, Self::Down { .. } | Self::Unmarked)
    }
}

pub(super) struct Breaker {
    state: BackendState,
    /// When the last outage ended.
    recovered: Option<Instant>,
}

impl Breaker {
    pub(super) fn new() -> Self {
        Self { state: BackendState::Unknown, recovered: None }
    }

    pub(super) fn state(&self) -> &BackendState {
        &self.state
    }

    /// Records what a request that ran from `begun` to `now` has shown, and returns the previous state.
    ///
    /// A probe may time out after the outage that stalled it has ended. Such a failure says nothing about the
    /// present, so it is ignored and `None` is returned.
    pub(super) fn record(
        &mut self,
        state: BackendState,
        begun: Instant,
        now: Instant,
    ) -> Option<BackendState> {
        match (&self.state, &state) {
            (_, BackendState::Down { .. }) if self.recovered.is_some_and(|at| begun < at) => return None,
            (_, BackendState::Down { .. }) => {}
            (BackendState::Down { .. }, _) => self.recovered = Some(now),
            _ => {}
        }
        Some(std::mem::replace(&mut self.state, state))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_request_from_before_a_recovery_does_not_open_the_breaker_again() {
        let (mut breaker, start) = (Breaker::new(), Instant::now());
        let (up, down) = (BackendState::Up, BackendState::Down { reason: "no response".to_owned() });
        let at = |seconds| start + Duration::from_secs(seconds);
        for (seen, begun, ended, expected) in [
            (&up, 3, 3, &up),
            // A probe that succeeds while a read hangs is no recovery.
            (&down, 0, 10, &down),
            (&up, 20, 20, &up),
            (&down, 1, 121, &up),
            (&down, 120, 125, &down),
        ] {
            breaker.record(seen.clone(), at(begun), at(ended));
            assert_eq!(breaker.state(), expected, "after {ended} s");
        }
    }
}

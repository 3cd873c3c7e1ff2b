//! The state of one connection to a peer: not connected, being dialled, or
//! connected.

use std::sync::Mutex;
use std::time::Duration;

use quinn::Connection;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::codes;
use crate::error::CallError;
use crate::hello::Kind;
use crate::shared::lock;

/// The result of an attempt to connect; `None` while it is in progress.
pub(crate) type Attempt = Option<Result<Connection, CallError>>;

/// A connection to a peer that is dialled when it is needed, by one attempt at
/// a time.
pub(crate) struct Link {
    pub(crate) kind: Kind,
    pub(crate) lane: u8,
    state: Mutex<State>,
}

enum State {
    /// Not connected. After a failure, calls get the error of that attempt
    /// until the time in `pause`.
    Down {
        failures: u32,
        pause: Option<(Instant, CallError)>,
    },
    /// An attempt to connect is in progress.
    Dialling {
        failures: u32,
        attempt: watch::Receiver<Attempt>,
    },
    Up(Connection),
    /// The peer was removed from the address book.
    Retired,
}

/// What a caller that needs the connection must do next.
pub(crate) enum NextStep {
    Use(Connection),
    Fail(CallError),
    Wait(watch::Receiver<Attempt>),
    Dial(watch::Sender<Attempt>, watch::Receiver<Attempt>),
}

impl Link {
    pub(crate) fn new(kind: Kind, lane: u8) -> Self {
        Self { kind, lane, state: Mutex::new(State::Down { failures: 0, pause: None }) }
    }

    pub(crate) fn next_step(&self) -> NextStep {
        let mut state = lock(&self.state);
        let failures = match &*state {
            State::Up(connection) if connection.close_reason().is_none() => {
                return NextStep::Use(connection.clone());
            }
            State::Up(_) => 0,
            // If the sender is gone, the task that dialled was cancelled: dial
            // again.
            State::Dialling { attempt, .. } if attempt.has_changed().is_ok() => {
                return NextStep::Wait(attempt.clone());
            }
            State::Dialling { failures, .. } => *failures,
            State::Down { pause: Some((until, error)), .. } if Instant::now() < *until => {
                return NextStep::Fail(error.clone());
            }
            State::Down { failures, .. } => *failures,
            State::Retired => {
                return NextStep::Fail(CallError::Unreachable {
                    reason: "the node was removed from the address book".to_owned(),
                });
            }
        };
        let (sender, attempt) = watch::channel(None);
        *state = State::Dialling { failures, attempt: attempt.clone() };
        NextStep::Dial(sender, attempt)
    }

    pub(crate) fn connected(&self, connection: &Connection) {
        let mut state = lock(&self.state);
        match &*state {
            State::Retired => connection.close(codes::NOT_A_PEER, b"no longer a peer"),
            _ => *state = State::Up(connection.clone()),
        }
    }

    /// Records that the attempt failed. `pause` returns how long to wait before
    /// the next one, given the number of earlier failures in a row.
    pub(crate) fn failed(&self, error: CallError, pause: impl FnOnce(u32) -> Duration) {
        let mut state = lock(&self.state);
        if let State::Dialling { failures, .. } = &*state {
            let until = Instant::now() + pause(*failures);
            *state = State::Down { failures: failures.saturating_add(1), pause: Some((until, error)) };
        }
    }

    /// Allows the next attempt at once, because the peer is known to be alive.
    pub(crate) fn reset_backoff(&self) {
        if let State::Down { failures, pause } = &mut *lock(&self.state) {
            (*failures, *pause) = (0, None);
        }
    }

    /// Closes the connection if `is_unused` holds. No caller can take the connection in between.
    pub(crate) fn close_if(&self, is_unused: impl FnOnce() -> bool) {
        if let State::Up(connection) = &*lock(&self.state)
            && is_unused()
        {
            connection.close(codes::UNUSED, b"unused");
        }
    }

    /// Closes the connection for good, because the peer was removed.
    pub(crate) fn retire(&self) {
        if let State::Up(connection) = std::mem::replace(&mut *lock(&self.state), State::Retired) {
            connection.close(codes::NOT_A_PEER, b"no longer a peer");
        }
    }
}

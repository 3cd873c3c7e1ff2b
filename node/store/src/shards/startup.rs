//! Decides how long the readiness of a node that has just started waits for its drives.

use std::time::Duration;

use tokio::time::Instant;

/// How long a node waits for the next drive to open. A drive that hangs must not keep the node out of service.
const NEXT_DRIVE_TIMEOUT: Duration = Duration::from_secs(15);

/// The progress of the first attempt to open a node's drives.
#[derive(Clone, Copy, Default)]
pub(crate) enum DriveStartup {
    #[default]
    NoneOpen,
    SomeOpen {
        deadline: Instant,
    },
    /// Every drive is open, or has failed to open.
    Finished,
}

impl DriveStartup {
    pub(crate) fn is_waiting(self) -> bool {
        match self {
            Self::NoneOpen => true,
            Self::SomeOpen { deadline } => Instant::now() < deadline,
            Self::Finished => false,
        }
    }

    /// Extends the wait, unless it is over: a late drive must not take a node out of service again.
    pub(crate) fn record_open_drive(&mut self) {
        if self.is_waiting() {
            *self = Self::SomeOpen { deadline: Instant::now() + NEXT_DRIVE_TIMEOUT };
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_wait_lasts_while_drives_open_and_never_resumes() {
        let mut startup = DriveStartup::default();
        advance(NEXT_DRIVE_TIMEOUT * 10).await;
        for _ in 0..12 {
            startup.record_open_drive();
            advance(NEXT_DRIVE_TIMEOUT / 2).await;
            assert!(startup.is_waiting());
        }
        advance(NEXT_DRIVE_TIMEOUT / 2).await;
        assert!(!startup.is_waiting());
        startup.record_open_drive();
        assert!(!startup.is_waiting());
    }
}

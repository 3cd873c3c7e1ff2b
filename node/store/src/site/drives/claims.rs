//! Keeps the job `open-drives` away from a directory that an operator's command is taking into service.
//!
//! Otherwise the job could open the new drive first, and the command would report a failure although the drive works.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::{Instant, sleep};

const CLAIM_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

#[derive(Clone, Default)]
pub(crate) struct DirClaims(Arc<Mutex<BTreeSet<PathBuf>>>);

/// Ends when it is dropped.
pub(super) struct DirClaim {
    claims: DirClaims,
    dir: PathBuf,
}

impl DirClaims {
    /// Returns none if another task has the directory.
    pub(super) fn try_claim(&self, dir: &Path) -> Option<DirClaim> {
        let is_free = self.all().insert(dir.to_owned());
        is_free.then(|| DirClaim { claims: self.clone(), dir: dir.to_owned() })
    }

    /// Gives up after a few seconds, because an attempt that hangs on the old disk must not keep the new one out.
    pub(super) async fn wait_for_claim(&self, dir: &Path) -> Option<DirClaim> {
        let deadline = Instant::now() + CLAIM_TIMEOUT;
        loop {
            let claim = self.try_claim(dir);
            if claim.is_some() || Instant::now() >= deadline {
                return claim;
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    fn all(&self) -> MutexGuard<'_, BTreeSet<PathBuf>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for DirClaim {
    fn drop(&mut self) {
        self.claims.all().remove(&self.dir);
    }
}

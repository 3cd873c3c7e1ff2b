//! Shares one sync of a file or directory among all writers that wait for it.

use std::collections::HashMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use mucura_runtime::Disk;

/// While one thread syncs, others that want the same wait, and then one of them syncs for all.
#[derive(Default)]
pub(crate) struct SharedSync {
    /// How many callers there were so far. Each counts itself after it has made its changes.
    callers: AtomicU64,
    /// How many of these callers the last successful sync covered. The lock is
    /// held during a sync.
    covered: Mutex<u64>,
}

impl SharedSync {
    /// Calls `sync`, unless another thread's call began after this one and has succeeded.
    pub(crate) fn run(&self, sync: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
        let mine = self.callers.fetch_add(1, Ordering::SeqCst) + 1;
        let mut covered = self.covered.lock().unwrap_or_else(PoisonError::into_inner);
        if *covered >= mine {
            return Ok(());
        }
        let all_now = self.callers.load(Ordering::SeqCst);
        sync()?;
        *covered = all_now;
        Ok(())
    }
}

/// One [`SharedSync`] for each directory.
#[derive(Default)]
pub(crate) struct DirSyncs(Mutex<HashMap<PathBuf, Arc<SharedSync>>>);

impl DirSyncs {
    /// Makes all names that are in `dir` now survive a power cut.
    pub(crate) fn sync(&self, disk: &dyn Disk, dir: &Path) -> io::Result<()> {
        let shared = {
            let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            all.entry(dir.to_owned()).or_default().clone()
        };
        shared.run(|| disk.sync_dir(dir))
    }
}

#[cfg(test)]
mod tests {
    use std::thread;

    use super::*;

    #[test]
    fn callers_that_arrive_during_a_sync_share_the_next_one() {
        let (shared, syncs) = (SharedSync::default(), AtomicU64::new(0));
        let count = || {
            syncs.fetch_add(1, Ordering::SeqCst);
            Ok(())
        };
        thread::scope(|scope| {
            let first = || {
                for _ in 0..5 {
                    scope.spawn(|| shared.run(count).unwrap());
                }
                while shared.callers.load(Ordering::SeqCst) < 6 {
                    thread::yield_now();
                }
                count()
            };
            shared.run(first).unwrap();
        });
        assert_eq!(syncs.into_inner(), 2);
    }
}

//! The directory of the state store: decides which store in it can be used, and
//! makes new ones.

use std::io;
use std::path::PathBuf;

use mucura_runtime::{OpenMode, Runtime};
use mucura_types::GroupId;

use crate::boot_mark;
use crate::buffered_store::BufferedStore;
use crate::config::StoreKind;
use crate::memory_store::MemoryStore;
use crate::shortage::is_shortage;
use crate::sled_store::SledStore;
use crate::state::State;
use crate::state_store::StoreError;

/// Opens and closes the state store in its directory. Calls block.
#[derive(Clone)]
pub(crate) struct StateDir {
    pub(crate) runtime: Runtime,
    pub(crate) dir: PathBuf,
    pub(crate) group: GroupId,
    pub(crate) kind: StoreKind,
    pub(crate) boot: String,
}

impl StateDir {
    /// Opens the existing store if it can be trusted and `discard` is not set,
    /// else a new, empty one. A store that does not open is deleted, unless the machine was merely short of
    /// files, memory or space.
    ///
    /// # Errors
    /// The directory cannot be written, or a new store does not open.
    pub(crate) fn open(&self, discard: bool) -> io::Result<State> {
        let StoreKind::Sled { cache_bytes } = self.kind else {
            return State::open(Box::new(BufferedStore::new(MemoryStore::default())))
                .map_err(io::Error::other);
        };
        let disk = &*self.runtime.disk;
        disk.create_dir_all(&self.dir)?;
        let usable = !discard && boot_mark::is_trusted(disk, &self.mark(), &self.boot);
        let old = self.stores()?;
        // From here on, only an orderly end may mark the store as complete.
        boot_mark::write(disk, &self.mark(), &self.boot, false)?;
        let open = |number: u64| {
            let store = SledStore::open(&self.store(number), self.group, cache_bytes)?;
            State::open(Box::new(BufferedStore::new(store)))
        };
        if let (true, [number]) = (usable, &old[..]) {
            match open(*number) {
                Ok(state) => return Ok(state),
                Err(error) if is_shortage(&error.to_string()) => return Err(io::Error::other(error)),
                Err(error) => tracing::error!(%error, "state store does not open; rebuilding it"),
            }
        } else if !old.is_empty() {
            tracing::warn!(discard, "state store was not closed cleanly; rebuilding it");
        }
        // A new store gets a new name, because a read that hangs may still have
        // the old one open.
        let number = old.last().map_or(0, |last| last + 1);
        for old in old {
            disk.remove_dir_all(&self.store(old))?;
        }
        disk.sync_dir(&self.dir)?;
        open(number).map_err(io::Error::other)
    }

    /// Closes the store and syncs its files, so that the next start can use it
    /// even after a power cut.
    ///
    /// # Errors
    /// The store could not be closed or synced. The next start will rebuild it.
    pub(crate) fn close(&self, state: &State) -> Result<(), StoreError> {
        state.close()?;
        if self.kind == StoreKind::Memory {
            return Ok(());
        }
        self.sync().map_err(|e| StoreError::Bad(e.to_string()))
    }

    /// Syncs all files of the store, because sled's own flush does not reach
    /// the disk.
    fn sync(&self) -> io::Result<()> {
        let disk = &*self.runtime.disk;
        for number in self.stores()? {
            let mut dirs = vec![self.store(number)];
            while let Some(dir) = dirs.pop() {
                for entry in disk.list(&dir)? {
                    let path = dir.join(&entry.name);
                    if entry.is_dir {
                        dirs.push(path);
                    } else {
                        disk.open(&path, OpenMode::ReadWrite)?.sync()?;
                    }
                }
                disk.sync_dir(&dir)?;
            }
        }
        disk.sync_dir(&self.dir)?;
        boot_mark::write(disk, &self.mark(), &self.boot, true)
    }

    fn stores(&self) -> io::Result<Vec<u64>> {
        let entries = self.runtime.disk.list(&self.dir)?;
        let number = |name: &str| name.strip_prefix("sled-")?.parse().ok();
        let mut numbers: Vec<u64> = entries.iter().filter_map(|entry| number(&entry.name)).collect();
        numbers.sort_unstable();
        Ok(numbers)
    }

    fn store(&self, number: u64) -> PathBuf {
        self.dir.join(format!("sled-{number}"))
    }

    fn mark(&self) -> PathBuf {
        self.dir.join("mark")
    }
}

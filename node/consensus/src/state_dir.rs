//! The directory of the state store: decides which store in it can be used, and
//! makes new ones.

use std::io;
use std::path::{Path, PathBuf};

use mucura_runtime::{OpenMode, Runtime};
use mucura_types::GroupId;

use crate::boot_mark::{self, LastStop};
use crate::buffered_store::BufferedStore;
use crate::config::StoreKind;
use crate::memory_store::MemoryStore;
use crate::redb_store::RedbStore;
use crate::shortage::is_shortage;
use crate::sled_store::SledStore;
use crate::state::State;
use crate::state_store::{StateStore, StoreError};

/// Opens and closes the state store in its directory. Calls block.
#[derive(Clone)]
pub(crate) struct StateDir {
    pub(crate) runtime: Runtime,
    pub(crate) dir: PathBuf,
    pub(crate) group: GroupId,
    pub(crate) kind: StoreKind,
    pub(crate) boot: String,
    pub(crate) verify_at_start_bytes: u64,
}

/// The directory of a store is named by one of these and a number.
const ENGINES: [&str; 2] = ["sled", "redb"];

/// The directory of one store.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct StoreName {
    number: u64,
    engine: &'static str,
}

impl StateDir {
    /// Opens the existing store if it can be trusted and `discard` is not set,
    /// else a new, empty one. A store that does not open is deleted, unless the machine was merely short of
    /// files, memory or space.
    ///
    /// # Errors
    /// The directory cannot be written, or a new store does not open.
    pub(crate) fn open(&self, discard: bool) -> io::Result<State> {
        let engine = match self.kind {
            StoreKind::Sled { .. } => ENGINES[0],
            StoreKind::Redb { .. } => ENGINES[1],
            StoreKind::Memory => {
                return self.open_store(&self.dir, LastStop::Unknown).map_err(io::Error::other);
            }
        };
        let disk = &*self.runtime.disk;
        disk.create_dir_all(&self.dir)?;
        let stop =
            if discard { LastStop::Unknown } else { boot_mark::last_stop(disk, &self.mark(), &self.boot) };
        let old = self.stores()?;
        // From here on, only an orderly end may mark the store as complete.
        boot_mark::write(disk, &self.mark(), &self.boot, false)?;
        match old[..] {
            [] => {}
            [name] if name.engine != engine => {
                tracing::info!(
                    from = name.engine,
                    to = engine,
                    "the metadata engine was changed; rebuilding the state store"
                );
            }
            [name] if stop != LastStop::Unknown => match self.open_store(&self.path(name), stop) {
                Ok(state) => return Ok(state),
                Err(error) if is_shortage(&error.to_string()) => return Err(io::Error::other(error)),
                Err(error) => tracing::error!(%error, "state store does not open; rebuilding it"),
            },
            _ => tracing::warn!(discard, "state store was not closed cleanly; rebuilding it"),
        }
        // A new store gets a new name, because a read that hangs may still have
        // the old one open.
        let number = old.last().map_or(0, |last| last.number + 1);
        for old in old {
            disk.remove_dir_all(&self.path(old))?;
        }
        disk.sync_dir(&self.dir)?;
        self.open_store(&self.path(StoreName { number, engine }), LastStop::Unknown).map_err(io::Error::other)
    }

    fn open_store(&self, dir: &Path, stop: LastStop) -> Result<State, StoreError> {
        let store: Box<dyn StateStore> = match self.kind {
            StoreKind::Sled { cache_bytes } => {
                Box::new(BufferedStore::new(SledStore::open(dir, self.group, cache_bytes)?))
            }
            StoreKind::Redb { cache_bytes } => {
                Box::new(BufferedStore::new(RedbStore::open(&*self.runtime.disk, dir, cache_bytes)?))
            }
            StoreKind::Memory => Box::new(BufferedStore::new(MemoryStore::default())),
        };
        match stop == LastStop::Orderly && store.size()? > self.verify_at_start_bytes {
            true => State::open_unverified(store),
            false => State::open(store),
        }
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
        for name in self.stores()? {
            let mut dirs = vec![self.path(name)];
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

    fn stores(&self) -> io::Result<Vec<StoreName>> {
        let parse = |name: &str| {
            let (prefix, number) = name.split_once('-')?;
            Some(StoreName {
                number: number.parse().ok()?,
                engine: ENGINES.into_iter().find(|engine| *engine == prefix)?,
            })
        };
        let mut names: Vec<_> =
            self.runtime.disk.list(&self.dir)?.iter().filter_map(|entry| parse(&entry.name)).collect();
        names.sort_unstable();
        Ok(names)
    }

    fn path(&self, name: StoreName) -> PathBuf {
        self.dir.join(format!("{}-{}", name.engine, name.number))
    }

    fn mark(&self) -> PathBuf {
        self.dir.join("mark")
    }
}

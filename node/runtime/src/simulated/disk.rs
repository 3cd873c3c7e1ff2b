//! A simulated disk, and the faults and power cuts that a test can inject.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::names::{Inode, NameChange, path_components};
use super::state::{DiskImage, State};
use crate::{DirEntry, Disk, File, OpenMode, Space};

/// What becomes of unsynced changes when the node or its machine stops.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unsynced {
    /// Everything stays, still unsynced: the process ends, but the machine goes
    /// on under the same boot id.
    Kept,
    /// All unsynced changes are lost.
    Lost,
    /// A seeded choice of the changes survives: names one by one, contents by
    /// sectors of 512 bytes.
    Partly,
}

/// The calls on a path that fail, with `EIO` unless stated otherwise.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SimFault {
    Read,
    Write,
    /// Writes that need more space fail with `ENOSPC`, as if the path were a
    /// full volume of its own.
    Full,
    /// Creating a file fails with `ENOSPC`, although bytes are free.
    NoInodes,
    /// Syncs. As on Linux, the changes that a failed sync should have written
    /// are still returned by reads, are never written by a later sync, and are
    /// lost at a power cut.
    Sync,
}

/// A disk in memory. Clones share it.
///
/// At a [`SimDisk::crash`] file contents survive if the file was synced after
/// the change, names if their directory was. A rename is one change. Syncing
/// only one of two directories never loses a file that moved between them, but
/// may leave it under both names.
#[derive(Clone)]
pub struct SimDisk(Arc<Mutex<State>>);

impl SimDisk {
    /// Creates an empty disk of unlimited size whose random choices follow from
    /// `seed`.
    pub fn new(seed: u64) -> Self {
        Self(Arc::new(Mutex::new(State::new(seed))))
    }

    /// Cuts the power now. Open files and locks become invalid, every call
    /// fails until [`SimDisk::restart`], and the boot id changes.
    pub fn crash(&self, unsynced: Unsynced) {
        self.state().crash(unsynced);
    }

    /// Schedules a power cut at the `n`th operation from now (1 is the next)
    /// that changes the disk: write, change of length, sync, creation, rename
    /// or removal. That operation returns an error, and its change counts as
    /// unsynced.
    pub fn crash_at(&self, n: u64, unsynced: Unsynced) {
        let mut state = self.state();
        state.crash_at = Some((state.operations.saturating_add(n), unsynced));
    }

    /// Schedules a power cut at the next sync of a file below `path` that has
    /// unsynced bytes in more than one sector. `unsynced` decides what is left
    /// of them.
    pub fn crash_at_sync(&self, path: impl Into<PathBuf>, unsynced: Unsynced) {
        self.state().crash_at_sync = Some((path.into(), unsynced));
    }

    pub fn restart(&self) {
        self.state().down = false;
    }

    /// Ends the process but not the machine: open files and locks become
    /// invalid, but everything written is still there, synced or not.
    pub fn kill(&self) {
        self.state().kill();
    }

    /// Copies everything on the disk. No process should be writing.
    pub fn image(&self) -> DiskImage {
        self.state().image()
    }

    /// Replaces everything on the disk by an old copy, as somebody does who has no other back-up. Open files and locks become
    /// invalid, and the boot id changes.
    pub fn put_back(&self, image: &DiskImage) {
        self.state().put_back(image);
    }

    pub fn is_down(&self) -> bool {
        self.state().down
    }

    /// How many operations have changed the disk so far, counted as
    /// [`SimDisk::crash_at`] does.
    pub fn operations(&self) -> u64 {
        self.state().operations
    }

    /// Limits the total size of all files. A write past the limit writes what
    /// fits and fails with `ENOSPC`.
    pub fn set_capacity(&self, bytes: u64) {
        self.state().capacity = bytes;
    }

    /// Makes calls on `path` and everything below it fail, until
    /// [`SimDisk::clear_faults`].
    pub fn fail(&self, path: impl Into<PathBuf>, fault: SimFault) {
        self.state().faults.push((path.into(), fault));
    }

    pub fn clear_faults(&self) {
        self.state().faults.clear();
    }

    /// Flips the bits of `mask` in one byte of a file. The damage survives a
    /// power cut.
    ///
    /// # Errors
    /// `NotFound`: there is no such file.
    pub fn flip(&self, path: &Path, offset: u64, mask: u8) -> io::Result<()> {
        let mut state = self.state();
        let inode = state.find(path)?;
        state.contents(inode)?.flip(position(offset)?, mask);
        Ok(())
    }

    /// Makes every read of this byte of a file fail with `EIO`, as long as the file exists.
    ///
    /// # Errors
    /// `NotFound`: there is no such file.
    pub fn break_sector(&self, path: &Path, offset: u64) -> io::Result<()> {
        let mut state = self.state();
        let inode = state.find(path)?;
        state.bad_sectors.insert((inode, offset));
        Ok(())
    }

    /// How many files and directories are in memory, named or not.
    #[cfg(test)]
    pub(super) fn inodes(&self) -> usize {
        self.state().inodes()
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs one operation that changes the disk, and the power cut if one is
    /// due at it.
    fn change<T>(&self, work: impl FnOnce(&mut State) -> io::Result<T>) -> io::Result<T> {
        let mut state = self.state();
        state.check_power()?;
        let crashes = state.count_operation();
        let result = work(&mut state);
        if crashes { Err(state.crash_now()) } else { result }
    }
}

impl Disk for SimDisk {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        let exists = {
            let state = self.state();
            state.check_power()?;
            state.parent_of(path)?;
            state.find(path).ok()
        };
        let inode = match (mode, exists) {
            (OpenMode::CreateNew, Some(_)) => return Err(io::ErrorKind::AlreadyExists.into()),
            (OpenMode::Read | OpenMode::ReadWrite, None) => return Err(io::ErrorKind::NotFound.into()),
            (OpenMode::Read | OpenMode::ReadWrite, Some(inode)) => inode,
            (OpenMode::CreateNew | OpenMode::Truncate, None) => self.change(|state| {
                state.check(path, SimFault::NoInodes)?;
                let (dir, name) = state.parent_of(path)?;
                Ok(state.create(dir, name, false))
            })?,
            (OpenMode::Truncate, Some(inode)) => self.change(|state| {
                let contents = state.contents(inode)?;
                let freed = contents.live.len() as u64;
                contents.set_len(0);
                state.used = state.used.saturating_sub(freed);
                Ok(inode)
            })?,
        };
        let mut state = self.state();
        state.contents(inode)?;
        *state.handles.entry(inode).or_default() += 1;
        Ok(Arc::new(SimFile { disk: self.clone(), inode, path: path.to_owned(), life: state.life, mode }))
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<DirEntry>> {
        let state = self.state();
        state.check_power()?;
        let names = state.names(state.find(dir)?)?;
        let entry =
            |(name, inode): (&String, &Inode)| DirEntry { name: name.clone(), is_dir: state.is_dir(*inode) };
        Ok(names.live.iter().map(entry).collect())
    }

    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        let mut path = PathBuf::from("/");
        for part in path_components(dir)? {
            path.push(part);
            let found = {
                let state = self.state();
                state.check_power()?;
                state.find(&path).map(|inode| state.is_dir(inode))
            };
            match found {
                Ok(true) => {}
                Ok(false) => return Err(io::ErrorKind::NotADirectory.into()),
                Err(_) => self.change(|state| {
                    let (above, name) = state.parent_of(&path)?;
                    state.create(above, name, true);
                    Ok(())
                })?,
            }
        }
        Ok(())
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.change(|state| {
            let inode = state.find(from)?;
            let (from_dir, from_name) = state.parent_of(from)?;
            let (to_dir, to_name) = state.parent_of(to)?;
            if let Ok(old) = state.find(to) {
                if old == inode {
                    return Ok(());
                }
                match (state.is_dir(inode), state.is_dir(old)) {
                    (false, true) => return Err(io::ErrorKind::IsADirectory.into()),
                    (true, false) => return Err(io::ErrorKind::NotADirectory.into()),
                    (true, true) if !state.names(old)?.live.is_empty() => {
                        return Err(io::ErrorKind::DirectoryNotEmpty.into());
                    }
                    _ => {}
                }
            }
            state.change_names(vec![
                NameChange { dir: to_dir, name: to_name, target: Some(inode) },
                NameChange { dir: from_dir, name: from_name, target: None },
            ]);
            Ok(())
        })
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.change(|state| {
            let inode = state.find(path)?;
            state.contents(inode)?;
            let (dir, name) = state.parent_of(path)?;
            state.change_names(vec![NameChange { dir, name, target: None }]);
            Ok(())
        })
    }

    fn remove_dir_all(&self, dir: &Path) -> io::Result<()> {
        // Entry by entry, as an operating system does, so that a power cut in
        // between may leave any of them.
        for entry in self.list(dir)? {
            let path = dir.join(&entry.name);
            if entry.is_dir { self.remove_dir_all(&path)? } else { self.remove_file(&path)? }
        }
        self.change(|state| {
            let (above, name) = state.parent_of(dir)?;
            state.change_names(vec![NameChange { dir: above, name, target: None }]);
            Ok(())
        })
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        let mut state = self.state();
        state.check_power()?;
        if state.count_operation() {
            return Err(state.crash_now());
        }
        state.check(dir, SimFault::Sync)?;
        let inode = state.find(dir)?;
        state.names(inode)?;
        state.sync_names(inode);
        Ok(())
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        let state = self.state();
        state.check_power()?;
        Ok(state.find(path).is_ok())
    }

    fn space(&self, path: &Path) -> io::Result<Space> {
        let state = self.state();
        state.check_power()?;
        let free = match state.check(path, SimFault::Full) {
            Ok(()) => state.capacity.saturating_sub(state.used),
            Err(_) => 0,
        };
        let inodes = if state.check(path, SimFault::NoInodes).is_ok() { 0 } else { 1000 };
        Ok(Space::new(state.capacity, free, inodes, 0))
    }

    fn boot_id(&self) -> io::Result<String> {
        let state = self.state();
        state.check_power()?;
        Ok(state.boot_id())
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn Send + Sync>> {
        if !self.exists(path)? {
            drop(self.open(path, OpenMode::CreateNew)?);
        }
        let mut state = self.state();
        if !state.locks.insert(path.to_owned()) {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        Ok(Box::new(SimLock { disk: self.clone(), path: path.to_owned(), life: state.life }))
    }
}

struct SimLock {
    disk: SimDisk,
    path: PathBuf,
    life: u64,
}

impl Drop for SimLock {
    fn drop(&mut self) {
        let mut state = self.disk.state();
        if state.life == self.life {
            state.locks.remove(&self.path);
        }
    }
}

struct SimFile {
    disk: SimDisk,
    inode: Inode,
    path: PathBuf,
    life: u64,
    mode: OpenMode,
}

impl SimFile {
    fn check(&self, state: &State, fault: SimFault) -> io::Result<()> {
        state.check_handle(self.life)?;
        if fault == SimFault::Write && self.mode == OpenMode::Read {
            return Err(io::Error::from_raw_os_error(9)); // EBADF
        }
        state.check(&self.path, fault)
    }

    /// Takes the space for a file of `len` bytes to grow to `end`. Returns the
    /// length it can reach, and an error if that is less than `end`.
    fn grow(state: &mut State, len: u64, end: u64) -> (u64, io::Result<()>) {
        let wanted = end.saturating_sub(len);
        let granted = wanted.min(state.capacity.saturating_sub(state.used));
        state.used += granted;
        let full = io::Error::from_raw_os_error(28); // ENOSPC
        (len.max(end.min(len + granted)), if granted < wanted { Err(full) } else { Ok(()) })
    }
}

impl Drop for SimFile {
    fn drop(&mut self) {
        let mut state = self.disk.state();
        if state.life == self.life
            && let Some(count) = state.handles.get_mut(&self.inode)
        {
            *count -= 1;
            if *count == 0 {
                state.handles.remove(&self.inode);
            }
        }
    }
}

impl File for SimFile {
    fn read_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<usize> {
        let mut state = self.disk.state();
        state.check_power()?;
        self.check(&state, SimFault::Read)?;
        let wanted = (self.inode, offset)..(self.inode, offset.saturating_add(bytes.len() as u64));
        if state.bad_sectors.range(wanted).next().is_some() {
            return Err(io::Error::from_raw_os_error(5)); // EIO
        }
        let live = &state.contents(self.inode)?.live;
        let from = position(offset)?.min(live.len());
        let n = bytes.len().min(live.len() - from);
        bytes[..n].copy_from_slice(&live[from..from + n]);
        Ok(n)
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.disk.change(|state| {
            self.check(state, SimFault::Write)?;
            let len = state.contents(self.inode)?.live.len() as u64;
            let wanted = offset + bytes.len() as u64;
            if wanted > len {
                state.check(&self.path, SimFault::Full)?;
            }
            let (end, result) = Self::grow(state, len, wanted);
            let fits = position(end.saturating_sub(offset))?.min(bytes.len());
            if fits > 0 {
                state.contents(self.inode)?.write(position(offset)?, &bytes[..fits]);
            }
            result
        })
    }

    fn sync(&self) -> io::Result<()> {
        let mut state = self.disk.state();
        state.check_power()?;
        state.check_handle(self.life)?;
        if state.count_operation() || state.is_crash_at_sync(&self.path, self.inode) {
            return Err(state.crash_now());
        }
        let checked = self.check(&state, SimFault::Sync);
        let contents = state.contents(self.inode)?;
        match checked {
            Ok(()) => contents.sync(),
            Err(_) => contents.fail_sync(),
        }
        checked
    }

    fn len(&self) -> io::Result<u64> {
        let mut state = self.disk.state();
        state.check_power()?;
        state.check_handle(self.life)?;
        Ok(state.contents(self.inode)?.live.len() as u64)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.disk.change(|state| {
            self.check(state, SimFault::Write)?;
            let now = state.contents(self.inode)?.live.len() as u64;
            if len > now {
                state.check(&self.path, SimFault::Full)?;
            }
            if len.saturating_sub(now) > state.capacity.saturating_sub(state.used) {
                return Err(io::Error::from_raw_os_error(28)); // ENOSPC
            }
            state.used += len.saturating_sub(now);
            state.used = state.used.saturating_sub(now.saturating_sub(len));
            state.contents(self.inode)?.set_len(position(len)?);
            Ok(())
        })
    }
}

fn position(offset: u64) -> io::Result<usize> {
    usize::try_from(offset).map_err(|_| io::ErrorKind::InvalidInput.into())
}

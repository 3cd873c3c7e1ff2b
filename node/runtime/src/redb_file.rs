//! Lets redb keep a database in a [`File`].

use std::fmt::{self, Display};
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use redb::{BackendError, StorageBackend};

use crate::blocking::panic_text;
use crate::disk::{File, read_exact_at};

/// The file of a database that can be rebuilt from other data. redb never syncs it, so it is consistent only as long as
/// the machine runs, unless its owner syncs it after closing the database.
pub struct RedbFile {
    file: Arc<dyn File>,
    is_detached: Arc<AtomicBool>,
    _lock: Option<Box<dyn Send + Sync>>,
}

/// Once this is dropped, the database cannot use its file any more. Dropping the database then waits for no disk.
pub struct DetachOnDrop(Arc<AtomicBool>);

impl RedbFile {
    /// `lock` is held until the last transaction of the database has ended.
    pub fn new(file: Arc<dyn File>, lock: Option<Box<dyn Send + Sync>>) -> Self {
        Self { file, is_detached: Arc::default(), _lock: lock }
    }

    pub fn detach_on_drop(&self) -> DetachOnDrop {
        DetachOnDrop(self.is_detached.clone())
    }

    fn file(&self) -> io::Result<&dyn File> {
        match self.is_detached.load(Ordering::Relaxed) {
            true => Err(io::Error::other("the database was dropped")),
            false => Ok(&*self.file),
        }
    }
}

impl Drop for DetachOnDrop {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

impl fmt::Debug for RedbFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("RedbFile")
    }
}

impl StorageBackend for RedbFile {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.file()?.len()?)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        Ok(read_exact_at(self.file()?, out, offset)?)
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        Ok(self.file()?.set_len(len)?)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        Ok(self.file()?.write_at(data, offset)?)
    }
}

/// Runs a call into a storage engine, which may panic on a corrupt file.
///
/// # Errors
/// The message of its error or of its panic.
pub fn call_engine<T, E: Display>(call: impl FnOnce() -> Result<T, E>) -> Result<T, String> {
    match catch_unwind(AssertUnwindSafe(call)) {
        Ok(result) => result.map_err(|error| error.to_string()),
        Err(panic) => Err(format!("panicked: {}", panic_text(&*panic))),
    }
}

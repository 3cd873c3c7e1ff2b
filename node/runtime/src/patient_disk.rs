//! A disk that waits while the machine is short of open files or memory.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use crate::blocking::block_for;
use crate::disk::{DirEntry, Disk, File, OpenMode, Space};

/// How often an operation is tried before it fails: for ten minutes.
const TRIES_MAX: u32 = 6000;
/// The pause between two tries.
const PAUSE: Duration = Duration::from_millis(100);
/// An operation that was tried so often waits long: for a second.
const LONG_TRIES: u32 = 10;

/// A disk whose operations wait for open files and memory, for use where an error would end the process. It does not
/// wait for space, which the caller itself may have to free. A failed sync is not repeated, as [`File::sync`] forbids
/// it.
pub struct PatientDisk {
    disk: Arc<dyn Disk>,
    waits: LongWaits,
}

struct PatientFile {
    file: Arc<dyn File>,
    waits: LongWaits,
}

/// Counts the operations of a [`PatientDisk`] that have waited for a second or more. Clones share the count.
#[derive(Clone, Default)]
pub struct LongWaits(Arc<AtomicUsize>);

impl LongWaits {
    /// Whether such an operation waits now.
    pub fn are_there(&self) -> bool {
        self.0.load(Ordering::Relaxed) > 0
    }

    /// Repeats an operation while it fails with a passing error.
    fn wait_while<T>(
        &self,
        passes: fn(&io::Error) -> bool,
        mut operation: impl FnMut() -> io::Result<T>,
    ) -> io::Result<T> {
        let mut tries = 0;
        let done = loop {
            match operation() {
                Err(error) if passes(&error) && tries < TRIES_MAX => block_for(PAUSE),
                done => break done,
            }
            tries += 1;
            if tries == LONG_TRIES {
                self.0.fetch_add(1, Ordering::Relaxed);
            }
        };
        if tries >= LONG_TRIES {
            self.0.fetch_sub(1, Ordering::Relaxed);
        }
        done
    }
}

impl PatientDisk {
    pub fn new(disk: Arc<dyn Disk>) -> Self {
        Self { disk, waits: LongWaits::default() }
    }

    pub fn waits(&self) -> &LongWaits {
        &self.waits
    }
}

/// Whether an operation failed because too many files are open, on the machine (ENFILE) or in this process (EMFILE).
fn is_out_of_files(error: &io::Error) -> bool {
    matches!(error.raw_os_error(), Some(23 | 24))
}

fn is_shortage(error: &io::Error) -> bool {
    is_out_of_files(error) || error.kind() == io::ErrorKind::OutOfMemory
}

impl Disk for PatientDisk {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        let file = self.waits.wait_while(is_shortage, || self.disk.open(path, mode))?;
        Ok(Arc::new(PatientFile { file, waits: self.waits.clone() }))
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<DirEntry>> {
        self.waits.wait_while(is_shortage, || self.disk.list(dir))
    }

    fn list_version(&self, dir: &Path) -> io::Result<u128> {
        self.disk.list_version(dir)
    }

    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        self.waits.wait_while(is_shortage, || self.disk.create_dir_all(dir))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.waits.wait_while(is_shortage, || self.disk.rename(from, to))
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.disk.remove_file(path)
    }

    fn remove_dir_all(&self, dir: &Path) -> io::Result<()> {
        self.waits.wait_while(is_shortage, || self.disk.remove_dir_all(dir))
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        // With this error the directory could not be opened. Any other may come from the sync.
        self.waits.wait_while(is_out_of_files, || self.disk.sync_dir(dir))
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        self.disk.exists(path)
    }

    fn space(&self, path: &Path) -> io::Result<Space> {
        self.disk.space(path)
    }

    fn boot_id(&self) -> io::Result<String> {
        self.waits.wait_while(is_shortage, || self.disk.boot_id())
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn Send + Sync>> {
        self.waits.wait_while(is_shortage, || self.disk.lock(path))
    }
}

impl File for PatientFile {
    fn read_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<usize> {
        self.waits.wait_while(is_shortage, || self.file.read_at(bytes, offset))
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.waits.wait_while(is_shortage, || self.file.write_at(bytes, offset))
    }

    fn sync(&self) -> io::Result<()> {
        self.file.sync()
    }

    fn len(&self) -> io::Result<u64> {
        self.file.len()
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.waits.wait_while(is_shortage, || self.file.set_len(len))
    }

    fn punch_hole(&self, offset: u64, len: u64) -> io::Result<()> {
        self.file.punch_hole(offset, len)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_waits_for_open_files_but_not_for_what_does_not_pass() {
        let mut left = 2;
        let waits = LongWaits::default();
        let done = waits.wait_while(is_shortage, || {
            left -= 1;
            if left > 0 { Err(io::Error::from_raw_os_error(24)) } else { Ok("opened") }
        });
        assert_eq!(done.unwrap(), "opened");
        for code in [5, 28] {
            let failed = waits.wait_while::<()>(is_shortage, || Err(io::Error::from_raw_os_error(code)));
            assert_eq!(failed.unwrap_err().raw_os_error(), Some(code));
        }
    }

    #[test]
    fn it_tells_of_operations_that_wait_long_while_they_do() {
        let waits = LongWaits::default();
        let mut seen = Vec::new();
        waits
            .wait_while(is_shortage, || {
                seen.push(waits.are_there());
                if seen.len() < 12 { Err(io::Error::from_raw_os_error(24)) } else { Ok(()) }
            })
            .unwrap();
        assert_eq!(seen, [[false; 10].as_slice(), &[true; 2]].concat());
        assert!(!waits.are_there());
    }
}

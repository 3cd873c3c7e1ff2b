//! Files and directories as a trait, with exact promises of what survives a
//! power cut.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Direct I/O needs memory, offsets and lengths that are multiples of this many bytes.
pub const DIRECT_IO_ALIGN: usize = 4096;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenMode {
    /// Opens an existing file for reading.
    Read,
    /// Opens an existing file for reading and writing.
    ReadWrite,
    /// Creates a file for reading and writing; fails if the name exists.
    CreateNew,
    /// Creates a file for reading and writing, or empties the existing one.
    Truncate,
}

/// A file or subdirectory that [`Disk::list`] found.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct DirEntry {
    /// The last component of its path.
    pub name: String,
    pub is_dir: bool,
}

/// Size and free space of a file system, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Space {
    pub total: u64,
    /// What an unprivileged process may still write. Inodes count as space: if only a tenth of them is free, at most a
    /// tenth of `total` is.
    pub free: u64,
    /// None if the file system has no fixed number of them.
    pub inodes: Option<Inodes>,
}

/// The inodes of a file system. Each file needs one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Inodes {
    pub total: u64,
    pub free: u64,
    /// Whether they run out before the bytes do.
    pub are_the_limit: bool,
}

impl Space {
    /// `total_inodes` is 0 for a file system that allocates them as needed.
    pub fn new(total: u64, free_bytes: u64, total_inodes: u64, free_inodes: u64) -> Self {
        let share = (u128::from(total) * u128::from(free_inodes)).checked_div(total_inodes.into());
        let Some(share) = share.map(|share| u64::try_from(share).unwrap_or(u64::MAX)) else {
            return Self { total, free: free_bytes, inodes: None };
        };
        let inodes = Inodes { total: total_inodes, free: free_inodes, are_the_limit: share < free_bytes };
        Self { total, free: free_bytes.min(share), inodes: Some(inodes) }
    }

    pub fn is_limited_by_inodes(&self) -> bool {
        self.inodes.is_some_and(|inodes| inodes.are_the_limit)
    }
}

/// Files and directories. All calls block, so async callers must run them on
/// [`crate::Blocking`].
///
/// A power cut spares only two things: file contents written before a
/// [`File::sync`] that succeeded, and names (created, renamed, removed) changed
/// before a [`Disk::sync_dir`] of their directory that succeeded. Everything
/// else may be lost, or may survive in part.
pub trait Disk: Send + Sync + 'static {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>>;
    /// Lists a directory, sorted by name.
    ///
    /// # Errors
    /// The operating system's.
    fn list(&self, dir: &Path) -> io::Result<Vec<DirEntry>>;
    /// A value that changes when a name in `dir` is created, renamed or removed. It may also change for other reasons.
    ///
    /// # Errors
    /// The operating system's.
    fn list_version(&self, dir: &Path) -> io::Result<u128> {
        Ok(BuildHasherDefault::<DefaultHasher>::default().hash_one(self.list(dir)?).into())
    }
    /// Creates a directory and its missing parents. It is no error if it
    /// exists.
    ///
    /// # Errors
    /// The operating system's.
    fn create_dir_all(&self, dir: &Path) -> io::Result<()>;
    /// Renames a file or directory, replacing a file of that name.
    ///
    /// # Errors
    /// The operating system's.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;
    fn remove_file(&self, path: &Path) -> io::Result<()>;
    /// Removes a directory and everything in it.
    ///
    /// # Errors
    /// The operating system's.
    fn remove_dir_all(&self, dir: &Path) -> io::Result<()>;
    /// Makes all changes of names in `dir` so far survive a power cut.
    ///
    /// # Errors
    /// The operating system's.
    fn sync_dir(&self, dir: &Path) -> io::Result<()>;
    /// Whether a file or directory exists at `path`.
    ///
    /// # Errors
    /// The operating system's. A missing file is no error.
    fn exists(&self, path: &Path) -> io::Result<bool>;
    /// Size and free space of the file system that holds `path`.
    ///
    /// # Errors
    /// The operating system's.
    fn space(&self, path: &Path) -> io::Result<Space>;
    /// Identifies the current boot of the machine. If it differs from the one
    /// under which a file was written, there may have been a power cut since,
    /// and whatever was not synced may be gone.
    ///
    /// # Errors
    /// The operating system's, if it does not tell its boot id.
    fn boot_id(&self) -> io::Result<String>;
    /// Locks a file exclusively, creating it if need be, until the returned
    /// value is dropped. Two processes that both lock a file of a directory
    /// never use that directory at the same time.
    ///
    /// # Errors
    /// `WouldBlock` if another process holds the lock; else the operating
    /// system's.
    fn lock(&self, path: &Path) -> io::Result<Box<dyn Send + Sync>>;
}

/// An open file. Each read and write names its offset; there is no cursor.
pub trait File: Send + Sync {
    /// Reads up to `bytes.len()` bytes and returns how many; 0 at the end of
    /// the file.
    ///
    /// # Errors
    /// The operating system's.
    fn read_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<usize>;
    /// Fills `bytes` from the device, bypassing the page cache. Returns `false` if that is not possible, for example
    /// because `bytes` or `offset` is not aligned to [`DIRECT_IO_ALIGN`]. The caller then uses [`File::read_at`].
    ///
    /// # Errors
    /// `UnexpectedEof` if the file ends first; else the operating system's.
    fn try_read_direct(&self, _bytes: &mut [u8], _offset: u64) -> io::Result<bool> {
        Ok(false)
    }
    /// Writes all of `bytes`.
    ///
    /// # Errors
    /// The operating system's. A part of `bytes` may have been written.
    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()>;
    /// As [`File::write_at`], but bypasses the page cache where the file system allows it and `bytes` and `offset`
    /// are aligned to [`DIRECT_IO_ALIGN`]. Durability still needs [`File::sync`]. No other thread may use the file
    /// meanwhile.
    ///
    /// # Errors
    /// As [`File::write_at`].
    fn write_uncached_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.write_at(bytes, offset)
    }
    /// Makes contents and length survive a power cut (`fdatasync`).
    ///
    /// After an error the caller must neither retry nor trust what it wrote
    /// since the last successful sync: Linux marks the unwritten pages as
    /// clean, so that a second sync succeeds without writing them.
    ///
    /// # Errors
    /// The operating system's.
    fn sync(&self) -> io::Result<()>;
    fn len(&self) -> io::Result<u64>;
    fn is_empty(&self) -> io::Result<bool> {
        Ok(self.len()? == 0)
    }
    /// Truncates the file, or extends it with zeros, to `len` bytes.
    ///
    /// # Errors
    /// The operating system's.
    fn set_len(&self, len: u64) -> io::Result<()>;
    /// Asks the file system for the blocks of the first `len` bytes in one extent, without changing the length. This is
    /// only a hint: if it fails, later writes allocate their blocks or report the error. [`File::set_len`] frees the
    /// blocks past the end. Returns whether the file may now have such blocks.
    fn preallocate(&self, _len: u64) -> bool {
        false
    }
    /// Replaces a range within the file by zeros, and frees its blocks if the file system can. Durability needs
    /// [`File::sync`].
    ///
    /// # Errors
    /// The operating system's. A part of the range may be zero.
    fn punch_hole(&self, offset: u64, len: u64) -> io::Result<()> {
        write_zeros(self, offset, len)
    }
}

pub(crate) fn write_zeros(file: &(impl File + ?Sized), offset: u64, len: u64) -> io::Result<()> {
    static ZEROS: [u8; 1 << 14] = [0; _];
    let end = offset.saturating_add(len).min(file.len()?);
    (offset..end).step_by(ZEROS.len()).try_for_each(|at| {
        file.write_at(&ZEROS[..usize::try_from(end - at).unwrap_or(usize::MAX).min(ZEROS.len())], at)
    })
}

/// Reads exactly `bytes.len()` bytes from `offset`.
///
/// # Errors
/// `UnexpectedEof` if the file ends first; else the operating system's.
pub fn read_exact_at(file: &dyn File, bytes: &mut [u8], offset: u64) -> io::Result<()> {
    let mut done = 0;
    while done < bytes.len() {
        match file.read_at(&mut bytes[done..], offset + done as u64)? {
            0 => return Err(io::ErrorKind::UnexpectedEof.into()),
            n => done += n,
        }
    }
    Ok(())
}

/// Reads a whole file, if it has at most `limit` bytes.
///
/// # Errors
/// `FileTooLarge` if the file is longer; else the operating system's.
pub fn read_file(disk: &dyn Disk, path: &Path, limit: usize) -> io::Result<Vec<u8>> {
    let file = disk.open(path, OpenMode::Read)?;
    let len = usize::try_from(file.len()?).unwrap_or(usize::MAX);
    if len > limit {
        let reason = format!("the file has {len} bytes, and the limit is {limit}");
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, reason));
    }
    let mut bytes = vec![0; len];
    read_exact_at(&*file, &mut bytes, 0)?;
    Ok(bytes)
}

/// Replaces the contents of a small file atomically. After a power cut the file
/// holds either the old or the new contents, and once this function has
/// returned, the new ones.
///
/// # Errors
/// The operating system's. The file then holds the old contents, or the new
/// ones if only the sync of the directory failed.
pub fn replace_file(disk: &dyn Disk, path: &Path, contents: &[u8]) -> io::Result<()> {
    let dir = path.parent().unwrap_or_else(|| Path::new("."));
    let mut name = path.file_name().unwrap_or_default().to_owned();
    name.push(".new");
    let temporary: PathBuf = dir.join(name);
    let file = disk.open(&temporary, OpenMode::Truncate)?;
    file.write_at(contents, 0)?;
    file.sync()?;
    disk.rename(&temporary, path)?;
    disk.sync_dir(dir)
}

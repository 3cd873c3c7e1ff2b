//! The operating system's file systems behind the [`Disk`] trait.

use std::fs;
use std::io;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::FileExt;
use std::os::unix::fs::MetadataExt as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::sync::Arc;

use rustix::fs::{FallocateFlags, Mode, OFlags, fallocate, fcntl_setfl};
use rustix::io::Errno;

use crate::disk::{DIRECT_IO_ALIGN, DirEntry, Disk, File, OpenMode, Space, write_zeros};

/// The operating system's file systems.
pub struct RealDisk;

impl Disk for RealDisk {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        let mut how = fs::OpenOptions::new();
        // Keys and the data of users are nobody else's business, whatever the umask of the process is.
        how.read(true).mode(0o600);
        match mode {
            OpenMode::Read => {}
            OpenMode::ReadWrite => {
                how.write(true);
            }
            OpenMode::CreateNew => {
                how.write(true).create_new(true);
            }
            OpenMode::Truncate => {
                how.write(true).create(true).truncate(true);
            }
        }
        Ok(Arc::new(RealFile(how.open(path)?)))
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<DirEntry>> {
        let mut entries = Vec::new();
        for entry in fs::read_dir(dir)? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            entries.push(DirEntry { name, is_dir: entry.file_type()?.is_dir() });
        }
        entries.sort();
        Ok(entries)
    }

    fn list_version(&self, dir: &Path) -> io::Result<u128> {
        // Unlike the modification time, no program can set the change time.
        let found = fs::metadata(dir)?;
        Ok(u128::from(found.ctime().cast_unsigned()) << 64 | u128::from(found.ctime_nsec().cast_unsigned()))
    }

    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        fs::create_dir_all(dir)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }

    fn remove_dir_all(&self, dir: &Path) -> io::Result<()> {
        fs::remove_dir_all(dir)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        fs::File::open(dir)?.sync_all()
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        fs::exists(path)
    }

    fn space(&self, path: &Path) -> io::Result<Space> {
        let stat = rustix::fs::statvfs(path)?;
        let bytes = |blocks: u64| blocks.saturating_mul(stat.f_frsize);
        Ok(Space::new(bytes(stat.f_blocks), bytes(stat.f_bavail), stat.f_files, stat.f_favail))
    }

    fn boot_id(&self) -> io::Result<String> {
        Ok(fs::read_to_string("/proc/sys/kernel/random/boot_id")?.trim().to_owned())
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn Send + Sync>> {
        let file = fs::OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path)?;
        match file.try_lock() {
            Ok(()) => Ok(Box::new(file)),
            Err(fs::TryLockError::WouldBlock) => Err(io::ErrorKind::WouldBlock.into()),
            Err(fs::TryLockError::Error(error)) => Err(error),
        }
    }
}

struct RealFile(fs::File);

impl RealFile {
    /// Returns `false` if the file system has no direct I/O, or needs a larger alignment.
    fn try_write_direct(&self, bytes: &[u8], offset: u64) -> io::Result<bool> {
        if fcntl_setfl(&self.0, OFlags::DIRECT).is_err() {
            return Ok(false);
        }
        let written = self.0.write_all_at(bytes, offset);
        fcntl_setfl(&self.0, OFlags::empty())?;
        match written {
            Err(error) if error.kind() == io::ErrorKind::InvalidInput => Ok(false),
            written => written.map(|()| true),
        }
    }
}

fn is_aligned(bytes: &[u8], offset: u64) -> bool {
    bytes.as_ptr().addr().is_multiple_of(DIRECT_IO_ALIGN) && offset.is_multiple_of(DIRECT_IO_ALIGN as u64)
}

impl File for RealFile {
    fn read_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<usize> {
        loop {
            match self.0.read_at(bytes, offset) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                other => return other,
            }
        }
    }

    fn try_read_direct(&self, bytes: &mut [u8], offset: u64) -> io::Result<bool> {
        if !is_aligned(bytes, offset) || !bytes.len().is_multiple_of(DIRECT_IO_ALIGN) {
            return Ok(false);
        }
        // Other threads share this descriptor and its flags, so the read needs its own. The file's name may belong
        // to another file by now.
        let path = format!("/proc/self/fd/{}", self.0.as_raw_fd());
        let Ok(direct) =
            rustix::fs::open(path, OFlags::RDONLY | OFlags::DIRECT | OFlags::CLOEXEC, Mode::empty())
        else {
            return Ok(false);
        };
        match fs::File::from(direct).read_exact_at(bytes, offset) {
            Err(error) if error.kind() == io::ErrorKind::InvalidInput => Ok(false),
            read => read.map(|()| true),
        }
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.0.write_all_at(bytes, offset)
    }

    fn write_uncached_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let (pages, rest) = bytes.split_at(bytes.len() - bytes.len() % DIRECT_IO_ALIGN);
        if is_aligned(bytes, offset) && !pages.is_empty() && self.try_write_direct(pages, offset)? {
            return self.write_at(rest, offset + pages.len() as u64);
        }
        self.write_at(bytes, offset)
    }

    fn sync(&self) -> io::Result<()> {
        self.0.sync_data()
    }

    fn len(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.0.set_len(len)
    }

    fn preallocate(&self, len: u64) -> bool {
        // A call that runs out of space can leave a part of the blocks allocated.
        fallocate(&self.0, FallocateFlags::KEEP_SIZE, 0, len) != Err(Errno::OPNOTSUPP)
    }

    fn punch_hole(&self, offset: u64, len: u64) -> io::Result<()> {
        match fallocate(&self.0, FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE, offset, len) {
            Err(Errno::OPNOTSUPP | Errno::NOSYS) => write_zeros(self, offset, len),
            other => Ok(other?),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::{read_file, replace_file};

    #[test]
    fn a_replaced_file_holds_the_new_contents_and_leaves_nothing_beside_it() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("id");
        replace_file(&RealDisk, &path, b"one").unwrap();
        replace_file(&RealDisk, &path, b"two").unwrap();
        assert_eq!(read_file(&RealDisk, &path, 16).unwrap(), b"two");
        assert_eq!(RealDisk.list(dir.path()).unwrap().len(), 1);
        assert_eq!(read_file(&RealDisk, &path, 2).unwrap_err().kind(), io::ErrorKind::FileTooLarge);
    }

    #[test]
    fn uncached_writes_store_the_same_bytes_at_every_alignment() {
        const PAGE: usize = DIRECT_IO_ALIGN;
        let memory: Vec<u8> = (0..=250).cycle().take(5 * PAGE).collect();
        let aligned = &memory[memory.as_ptr().align_offset(PAGE)..];
        // The second directory is in memory, where older kernels have no direct I/O.
        for dir in [tempfile::tempdir().unwrap(), tempfile::tempdir_in("/dev/shm").unwrap()] {
            for (skip, offset, len) in
                [(0, PAGE, 2 * PAGE), (0, 0, 2 * PAGE + 7), (0, 64, PAGE), (1, 0, PAGE), (0, 0, 9)]
            {
                let (path, bytes) = (dir.path().join("file"), &aligned[skip..skip + len]);
                let file = RealDisk.open(&path, OpenMode::Truncate).unwrap();
                file.write_at(&vec![1; offset], 0).unwrap();
                file.write_uncached_at(bytes, offset as u64).unwrap();
                file.write_at(b"end", (offset + len) as u64).unwrap();
                let expected = [&vec![1; offset], bytes, b"end"].concat();
                assert!(read_file(&RealDisk, &path, 1 << 20).unwrap() == expected, "{skip}, {offset}, {len}");
            }
        }
    }

    #[test]
    fn a_direct_read_returns_the_bytes_of_the_open_file_or_declines() {
        const PAGE: usize = DIRECT_IO_ALIGN;
        let contents: Vec<u8> = (0..=250).cycle().take(3 * PAGE + 7).collect();
        let mut memory = vec![0; 4 * PAGE];
        let start = memory.as_ptr().align_offset(PAGE);
        let memory = &mut memory[start..];
        // The temporary directory may be in memory, where older kernels have no direct I/O.
        let dir = tempfile::tempdir_in(std::env::current_exe().unwrap().parent().unwrap()).unwrap();
        let path = dir.path().join("file");
        let file = RealDisk.open(&path, OpenMode::CreateNew).unwrap();
        file.write_at(&contents, 0).unwrap();
        replace_file(&RealDisk, &path, &[9; 4 * PAGE]).unwrap();

        let has_direct_io = RealFile(fs::File::create(dir.path().join("probe")).unwrap())
            .try_write_direct(&memory[..PAGE], 0)
            .unwrap();
        assert_eq!(file.try_read_direct(&mut memory[..2 * PAGE], PAGE as u64).unwrap(), has_direct_io);
        assert!(!has_direct_io || memory[..2 * PAGE] == contents[PAGE..3 * PAGE]);
        for (range, offset) in [(1..PAGE + 1, 0), (0..PAGE + 1, 0), (0..PAGE, 64)] {
            assert!(!file.try_read_direct(&mut memory[range], offset).unwrap());
        }
        let past_the_end = file.try_read_direct(&mut memory[..PAGE], 3 * PAGE as u64);
        assert!(matches!(past_the_end.map_err(|e| e.kind()), Ok(false) | Err(io::ErrorKind::UnexpectedEof)));
    }

    #[test]
    fn the_version_of_a_listing_changes_with_its_names_and_not_with_reads() {
        let dir = tempfile::tempdir().unwrap();
        let version = || RealDisk.list_version(dir.path()).unwrap();
        let before = version();
        RealDisk.list(dir.path()).unwrap();
        assert_eq!(version(), before);
        // The clock of a file system may advance only every few milliseconds.
        assert!((0..100_000).any(|name| {
            RealDisk.open(&dir.path().join(name.to_string()), OpenMode::CreateNew).unwrap();
            version() != before
        }));
    }

    #[test]
    fn a_directory_has_one_owner() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("lock");
        let held = RealDisk.lock(&path).unwrap();
        assert_eq!(RealDisk.lock(&path).err().unwrap().kind(), io::ErrorKind::WouldBlock);
        drop(held);
        RealDisk.lock(&path).unwrap();
    }
}

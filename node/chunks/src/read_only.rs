//! Presents a read-only or partly unreadable disk as a full one, so that its drive still serves the shards that are left.
//!
//! Invariant: nothing is written. A removal only takes the shard out of the inventory.

use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::Arc;

use mucura_runtime::{DirEntry, Disk, File, OpenMode, Space};

use crate::bad_sectors::is_media_error;

pub(crate) struct ReadOnlyDisk(pub(crate) Arc<dyn Disk>);

impl Disk for ReadOnlyDisk {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        match mode {
            OpenMode::Read => self.0.open(path, mode),
            // The drive changes existing files only to remove shards from them.
            OpenMode::ReadWrite => Err(ErrorKind::NotFound.into()),
            OpenMode::CreateNew | OpenMode::Truncate => Err(ErrorKind::StorageFull.into()),
        }
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<DirEntry>> {
        match self.0.list(dir) {
            Err(error)
                if is_media_error(&error)
                    || matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) =>
            {
                tracing::warn!(dir = %dir.display(), %error, "directory is unreadable; its shards count as missing");
                Ok(Vec::new())
            }
            listed => listed,
        }
    }

    fn create_dir_all(&self, _: &Path) -> io::Result<()> {
        Ok(())
    }

    fn rename(&self, _: &Path, _: &Path) -> io::Result<()> {
        Ok(())
    }

    fn remove_file(&self, _: &Path) -> io::Result<()> {
        Ok(())
    }

    fn remove_dir_all(&self, _: &Path) -> io::Result<()> {
        Ok(())
    }

    fn sync_dir(&self, _: &Path) -> io::Result<()> {
        Ok(())
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        self.0.exists(path)
    }

    fn space(&self, path: &Path) -> io::Result<Space> {
        Ok(Space { free: 0, ..self.0.space(path)? })
    }

    fn boot_id(&self) -> io::Result<String> {
        self.0.boot_id()
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn Send + Sync>> {
        match self.0.lock(path) {
            Err(error) if error.kind() == ErrorKind::ReadOnlyFilesystem => Ok(Box::new(())),
            locked => locked,
        }
    }
}

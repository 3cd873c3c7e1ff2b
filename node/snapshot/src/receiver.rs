//! Receives a snapshot file from another node.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use mucura_runtime::{Disk, File, OpenMode};

use crate::error::SnapshotError;
use crate::folder::part_path;
use crate::reader::SnapshotReader;
use crate::writer::{SnapshotSummary, publish};

/// Writes a snapshot file that arrives in pieces. If it is dropped before
/// [`SnapshotReceiver::finish`], it leaves a `.part` file.
pub struct SnapshotReceiver {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    part: PathBuf,
    file: Arc<dyn File>,
    received: u64,
}

impl SnapshotReceiver {
    /// Begins to receive the snapshot that will be at `path`.
    ///
    /// # Errors
    /// [`SnapshotError::Io`].
    pub fn create(disk: Arc<dyn Disk>, path: &Path) -> Result<Self, SnapshotError> {
        let part = part_path(path);
        let file = disk.open(&part, OpenMode::Truncate).map_err(SnapshotError::io("create", &part))?;
        Ok(Self { disk, path: path.to_owned(), part, file, received: 0 })
    }

    /// How many bytes have arrived, which is the offset of the next piece.
    pub fn received(&self) -> u64 {
        self.received
    }

    /// Writes the piece at `offset`, which must follow the previous one.
    ///
    /// # Errors
    /// [`SnapshotError::OutOfOrder`]: the piece does not follow, and was not
    /// written; [`SnapshotError::Io`].
    pub fn write(&mut self, offset: u64, bytes: &[u8]) -> Result<(), SnapshotError> {
        if offset != self.received {
            return Err(SnapshotError::OutOfOrder {
                path: self.part.clone(),
                what: "the parts must arrive in order",
            });
        }
        self.file.write_at(bytes, offset).map_err(SnapshotError::io("write", &self.part))?;
        self.received += bytes.len() as u64;
        Ok(())
    }

    /// Verifies the whole file and gives it its final name. Once this returns,
    /// the snapshot survives a power cut.
    ///
    /// # Errors
    /// [`SnapshotError::Damaged`]: the file is damaged or incomplete;
    /// [`SnapshotError::UnknownFormat`], [`SnapshotError::Io`].
    pub fn finish(self) -> Result<SnapshotSummary, SnapshotError> {
        let summary = SnapshotReader::open(&*self.disk, &self.part)?.verify()?;
        publish(&*self.disk, &*self.file, &self.part, &self.path)?;
        Ok(summary)
    }
}

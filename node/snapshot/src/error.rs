//! The errors of snapshot files.

use std::io;
use std::path::{Path, PathBuf};

/// Why a snapshot file could not be read or written.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotError {
    /// The file is damaged. The caller should use another snapshot.
    #[error("{path} is corrupt at byte {offset}: {what}")]
    Damaged { path: PathBuf, offset: u64, what: &'static str },
    /// The file was written by a newer version of this program.
    #[error("{path} has format {version}, which this program does not support")]
    UnknownFormat { path: PathBuf, version: u32 },
    /// The caller wrote rows or bytes in the wrong order, which is a bug.
    #[error("{path}: {what}")]
    OutOfOrder {
        path: PathBuf,
        /// The order that is required.
        what: &'static str,
    },
    /// A row or a metadata field is too large.
    #[error("a record or field of {bytes} bytes is larger than {limit}")]
    TooLarge { bytes: usize, limit: usize },
    /// The operating system refused an operation on the file.
    #[error("{op} {path}: {source}")]
    Io { op: &'static str, path: PathBuf, source: io::Error },
}

impl SnapshotError {
    pub(super) fn io<'a>(op: &'static str, path: &'a Path) -> impl FnOnce(io::Error) -> Self + 'a {
        move |source| Self::Io { op, path: path.to_owned(), source }
    }

    pub(super) fn damaged(path: &Path, offset: u64, what: &'static str) -> Self {
        Self::Damaged { path: path.to_owned(), offset, what }
    }
}

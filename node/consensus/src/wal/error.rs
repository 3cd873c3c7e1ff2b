//! The errors of the write-ahead log.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Why an operation on the log failed.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum WalError {
    /// An earlier write or sync failed. Nothing more is written, and the
    /// process must stop. Whether queued entries are on the disk is unknown.
    #[error("the log stopped writing: {reason}")]
    Poisoned { reason: Arc<str> },
    /// The log was closed. Queued entries may be on the disk or not.
    #[error("the log is closed")]
    Closed,
    /// A file does not contain what was written to it.
    #[error(
        "{path} is corrupt at byte {offset} ({what}), so this node's votes and log entries cannot be \
         trusted. Join this machine as a new node with an empty node directory: see \
         docs/runbooks/dead-machine.md"
    )]
    Corrupt { path: PathBuf, offset: u64, what: &'static str },
    /// A file was written by a newer version of this program.
    #[error("{path} has format {version}, which this program does not support")]
    UnknownFormat { path: PathBuf, version: u32 },
    /// The entries do not follow the last one in the log, which is a bug in the
    /// caller.
    #[error("group {group}: entry {index} was submitted, but the next one must be {expected}")]
    OutOfOrder { group: u32, index: u64, expected: u64 },
    /// A record is too large.
    #[error("a record of {bytes} bytes is larger than {limit}")]
    TooLarge { bytes: usize, limit: usize },
    /// The operating system refused an operation on a file of the log.
    #[error("{op} {path}: {source}")]
    Io { op: &'static str, path: PathBuf, source: Arc<io::Error> },
}

impl WalError {
    pub(super) fn io<'a>(op: &'static str, path: &'a Path) -> impl FnOnce(io::Error) -> Self + 'a {
        move |source| Self::Io { op, path: path.to_owned(), source: Arc::new(source) }
    }

    pub(super) fn corrupt(path: &Path, offset: u64, what: &'static str) -> Self {
        Self::Corrupt { path: path.to_owned(), offset, what }
    }
}

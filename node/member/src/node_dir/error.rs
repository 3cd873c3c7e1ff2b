//! Why a file of a node's directory cannot be used.

use std::io;
use std::path::PathBuf;

use crate::format::FormatError;

#[derive(Debug, thiserror::Error)]
pub enum NodeDirError {
    #[error("{op} {}: {source}", path.display())]
    Io { op: &'static str, path: PathBuf, source: io::Error },
    #[error("{}: {reason}", path.display())]
    Malformed { path: PathBuf, reason: String },
    #[error(transparent)]
    Format(#[from] FormatError),
    /// A new node was to be made in the directory of another.
    #[error("{} is already a node directory", path.display())]
    Taken { path: PathBuf },
    /// The node had metadata, which is not there any more.
    #[error(
        "the metadata directory {} cannot be used, because {reason}. A node with an empty log must not vote \
         under its old number. Mount or restore the directory; if it is permanently lost, join the machine \
         as a new node with another directory (`mucura join`)",
        path.display()
    )]
    MetadataLost { path: PathBuf, reason: String },
    #[error("{} is in use by another process", path.display())]
    InUse { path: PathBuf },
}

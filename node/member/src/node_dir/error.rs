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
    #[error("{} is the directory of a node already", path.display())]
    Taken { path: PathBuf },
    /// The node had metadata, which is not there any more.
    #[error(
        "the metadata of this node is lost: {}: {reason}. With an empty log it must not vote under its old \
         number. Bring the directory back; if it is lost for good, make the machine a new node in another \
         directory (`mucura join`)",
        path.display()
    )]
    MetadataLost { path: PathBuf, reason: String },
    #[error("{} is in use by another process", path.display())]
    InUse { path: PathBuf },
}

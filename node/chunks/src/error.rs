//! The errors of drives and chunks, told apart by what the caller can do about
//! them.

use std::path::PathBuf;

use crate::identity::DRIVE_FORMAT;
use crate::shard::ShardName;

/// Why an operation on a drive, a shard or a chunk failed.
#[derive(Debug, thiserror::Error)]
pub enum ChunkError {
    /// The drive does not hold the shard. The caller should read another
    /// position of the chunk.
    #[error("shard {shard} is not on this drive")]
    NotFound { shard: ShardName },
    /// The whole shard is on stable storage already. A caller that repeats a
    /// write may take this for success.
    #[error("shard {shard} is already on this drive")]
    Exists { shard: ShardName },
    /// The stored bytes do not match their hashes. The shard is in quarantine
    /// now; the caller should read another position of the chunk and have this
    /// one repaired.
    #[error("shard {shard} is corrupt: {what}")]
    Corrupt { shard: ShardName, what: &'static str },
    /// The drive has reached its reserve of free space. The caller should write
    /// to another drive. Reads and removals still work.
    #[error("the drive at {} is full", path.display())]
    NoSpace { path: PathBuf },
    /// The drive is out of service until it is opened again.
    #[error("drive at {} is out of service: {reason}", path.display())]
    Failed { path: PathBuf, reason: String },
    /// Another task is using the same shard, or memory or open files ran out.
    /// The caller may try again later.
    #[error("busy: {what}")]
    Busy { what: &'static str },
    /// The arguments are impossible, which is a bug in the caller.
    #[error("invalid request to a drive: {what}")]
    Invalid { what: &'static str },
    /// The directory has no id file. A directory whose disk is not mounted
    /// looks like this.
    #[error("{} is not formatted as a drive", path.display())]
    NotFormatted { path: PathBuf },
    /// The directory holds another drive than expected, or one that must not be
    /// formatted over.
    #[error("{} is not the expected drive: {found}", path.display())]
    WrongDrive { path: PathBuf, found: String },
    /// The drive was written by a release with another format version, and must not be touched.
    #[error(
        "drive {} has format version {found}, but this program opens only drives of format versions \
         1 to {DRIVE_FORMAT}. Nothing was changed. {}. To continue without this drive, unmount it or configure \
         another directory",
        path.display(),
        way_forward(*found)
    )]
    OtherFormat { path: PathBuf, found: u32 },
    /// Another process has the drive open.
    #[error("drive at {} is in use by another process", path.display())]
    InUse { path: PathBuf },
    /// The operating system refused an operation on the drive's directory.
    #[error("{op} {}: {source}{}", path.display(), permission_hint(source, path))]
    Io { op: &'static str, path: PathBuf, source: std::io::Error },
}

fn permission_hint(error: &std::io::Error, path: &std::path::Path) -> String {
    match error.kind() {
        std::io::ErrorKind::PermissionDenied => format!(
            ". The directory must belong to the user that runs the node: install -d -o mucura -g mucura {}",
            path.display()
        ),
        _ => String::new(),
    }
}

fn way_forward(found: u32) -> &'static str {
    if found < DRIVE_FORMAT {
        "Keep running the old program on it, and import its site into a new one: see docs/CHANGELOG.md#migrate-a-site-of-format-version-0"
    } else {
        "Run the newer program that wrote it"
    }
}

impl ChunkError {
    pub(crate) fn invalid(what: &'static str) -> Self {
        Self::Invalid { what }
    }
}

//! Records on the drive how it was last used, so that the next start knows
//! which files to check.

use std::io::{self, ErrorKind};
use std::path::Path;

use mucura_runtime::{Disk, read_file, replace_file};

use crate::segments::ignore_missing;

const FILE: &str = "stop-mark";

/// How the last use of the drive ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StopMark {
    /// It was closed: every file with the name of a shard is a whole shard.
    Clean,
    /// The process crashed, but the machine went on: files are as they were
    /// written, but may not be on stable storage yet.
    SameBoot,
    /// The machine went down: files are on stable storage, but may be
    /// incomplete.
    OtherBoot,
}

impl StopMark {
    pub(crate) fn read(disk: &dyn Disk, dir: &Path, boot: &str) -> io::Result<Self> {
        match read_file(disk, &dir.join(FILE), 1024) {
            Ok(text) if text == b"clean\n" => Ok(Self::Clean),
            Ok(text) if text.starts_with(b"in use, boot ") && text != in_use_text(boot).as_bytes() => {
                Ok(Self::OtherBoot)
            }
            // A missing or unreadable mark counts as the worst case.
            Ok(_) => Ok(Self::SameBoot),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Self::SameBoot),
            Err(error) => Err(error),
        }
    }

    pub(crate) fn write_in_use(disk: &dyn Disk, dir: &Path, boot: &str) -> io::Result<()> {
        write(disk, dir, in_use_text(boot).as_bytes())
    }

    pub(crate) fn write_clean(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
        write(disk, dir, b"clean\n")
    }
}

/// A drive without a free block must still open and close. Its mark is removed instead, which needs no space and makes the
/// next start check all files.
fn write(disk: &dyn Disk, dir: &Path, text: &[u8]) -> io::Result<()> {
    match replace_file(disk, &dir.join(FILE), text) {
        Err(error) if matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded) => {
            ignore_missing(disk.remove_file(&dir.join(FILE)))?;
            disk.sync_dir(dir)
        }
        other => other,
    }
}

fn in_use_text(boot: &str) -> String {
    format!("in use, boot {boot}\n")
}

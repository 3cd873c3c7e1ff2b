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
    /// Also returns whether the names of committed shards can be trusted: each of them is then a whole shard. Programs
    /// before 0.14.0 rebuilt shards under their final names.
    pub(crate) fn read(disk: &dyn Disk, dir: &Path, boot: &str) -> io::Result<(Self, bool)> {
        let text = match read_file(disk, &dir.join(FILE), 1024) {
            Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
            text => text?,
        };
        if text == b"clean\n" {
            return Ok((Self::Clean, true));
        }
        // A missing or unreadable mark counts as the worst case.
        let found =
            [true, false].into_iter().find(|trusts| text.starts_with(in_use_prefix(*trusts).as_bytes()));
        Ok(match found {
            Some(trusts) if text != in_use_text(boot, trusts).as_bytes() => (Self::OtherBoot, trusts),
            _ => (Self::SameBoot, found == Some(true)),
        })
    }

    pub(crate) fn write_in_use(
        disk: &dyn Disk,
        dir: &Path,
        boot: &str,
        trusts_names: bool,
    ) -> io::Result<()> {
        write(disk, dir, in_use_text(boot, trusts_names).as_bytes())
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

fn in_use_prefix(trusts_names: bool) -> &'static str {
    if trusts_names { "open, boot " } else { "in use, boot " }
}

fn in_use_text(boot: &str, trusts_names: bool) -> String {
    format!("{}{boot}\n", in_use_prefix(trusts_names))
}

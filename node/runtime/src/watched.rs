//! Lists directories that other programs maintain on the real file system, to notice when their files change.

use std::fs;
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

/// A file or a directory, after symbolic links have been followed.
#[derive(Clone, Debug)]
pub struct WatchedEntry {
    pub name: String,
    pub path: PathBuf,
    pub is_dir: bool,
    pub len: u64,
    /// The inode and the time of its last change, which unlike the modification time no program can set.
    pub version: (u64, i64, i64),
}

/// Lists the files and directories in `dir` by name. Links whose target is missing are left out. Blocks.
pub fn list_watched(dir: &Path) -> io::Result<Vec<WatchedEntry>> {
    let mut entries = Vec::new();
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        let (name, path) = (entry.file_name().to_string_lossy().into_owned(), entry.path());
        match fs::metadata(&path) {
            Ok(found) if found.is_dir() || found.is_file() => {
                let version = (found.ino(), found.ctime(), found.ctime_nsec());
                entries.push(WatchedEntry { name, path, is_dir: found.is_dir(), len: found.len(), version });
            }
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
            _ => {}
        }
    }
    entries.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(entries)
}

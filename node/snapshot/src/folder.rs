//! The names of snapshot files, and listing and removing them.

use std::path::{Path, PathBuf};

use mucura_runtime::Disk;
use mucura_types::GroupId;

use crate::error::SnapshotError;

const FINISHED: &str = ".snap";
const UNFINISHED: &str = ".snap.part";

/// A complete snapshot in a directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotEntry {
    /// The index of the last log entry that it covers, as its name says.
    pub index: u64,
    pub path: PathBuf,
}

/// The path of the snapshot of `group` that covers all entries up to `index`.
pub fn snapshot_path(dir: &Path, group: GroupId, index: u64) -> PathBuf {
    dir.join(format!("{}{index:020}{FINISHED}", prefix(group)))
}

/// The name of a file until it is complete.
pub(super) fn part_path(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".part");
    name.into()
}

/// Lists the complete snapshots of `group`, newest first. A missing directory
/// has none.
///
/// # Errors
/// [`SnapshotError::Io`].
pub fn list_snapshots(
    disk: &dyn Disk,
    dir: &Path,
    group: GroupId,
) -> Result<Vec<SnapshotEntry>, SnapshotError> {
    if !disk.exists(dir).map_err(SnapshotError::io("look for", dir))? {
        return Ok(Vec::new());
    }
    let mut found = Vec::new();
    for entry in disk.list(dir).map_err(SnapshotError::io("list", dir))? {
        let rest = entry.name.strip_prefix(&prefix(group)).and_then(|rest| rest.strip_suffix(FINISHED));
        if let Some(index) = rest.filter(|digits| digits.len() == 20).and_then(|digits| digits.parse().ok()) {
            found.push(SnapshotEntry { index, path: dir.join(entry.name) });
        }
    }
    found.sort_by_key(|entry| std::cmp::Reverse(entry.index));
    Ok(found)
}

/// Like [`list_snapshots`], but also takes backups, whose names continue after the index. `place` may be one such file.
pub fn list_copies(disk: &dyn Disk, place: &Path, group: GroupId) -> Result<Vec<PathBuf>, SnapshotError> {
    let is_copy = |path: &Path| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        name.starts_with(&prefix(group)) && name.ends_with(FINISHED)
    };
    if !disk.exists(place).map_err(SnapshotError::io("look for", place))? {
        return Ok(Vec::new());
    }
    if is_copy(place) {
        return Ok(vec![place.to_owned()]);
    }
    let entries = disk.list(place).map_err(SnapshotError::io("list", place))?;
    let mut found: Vec<_> =
        entries.into_iter().map(|entry| place.join(entry.name)).filter(|path| is_copy(path)).collect();
    found.sort_by(|one, other| other.cmp(one));
    Ok(found)
}

/// Removes all complete snapshots of `group` except the newest `keep`, and
/// returns these, newest first.
///
/// # Errors
/// [`SnapshotError::Io`].
pub fn prune_snapshots(
    disk: &dyn Disk,
    dir: &Path,
    group: GroupId,
    keep: usize,
) -> Result<Vec<SnapshotEntry>, SnapshotError> {
    let mut found = list_snapshots(disk, dir, group)?;
    let old = found.split_off(keep.min(found.len()));
    // Removes the oldest first, so that a power cut in between leaves the
    // newest.
    for entry in old.iter().rev() {
        disk.remove_file(&entry.path).map_err(SnapshotError::io("remove", &entry.path))?;
    }
    if !old.is_empty() {
        disk.sync_dir(dir).map_err(SnapshotError::io("sync", dir))?;
    }
    Ok(found)
}

/// Removes the incomplete snapshots of all groups. Call it only at the start,
/// before a snapshot is being written or received.
///
/// # Errors
/// [`SnapshotError::Io`].
pub fn remove_unfinished_snapshots(disk: &dyn Disk, dir: &Path) -> Result<(), SnapshotError> {
    if !disk.exists(dir).map_err(SnapshotError::io("look for", dir))? {
        return Ok(());
    }
    for entry in disk.list(dir).map_err(SnapshotError::io("list", dir))? {
        if entry.name.ends_with(UNFINISHED) {
            let path = dir.join(entry.name);
            disk.remove_file(&path).map_err(SnapshotError::io("remove", &path))?;
        }
    }
    Ok(())
}

fn prefix(group: GroupId) -> String {
    format!("g{group}-")
}

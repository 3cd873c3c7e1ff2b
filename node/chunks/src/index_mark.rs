//! Records that a drive's index was complete when the drive was closed, and how its directories were then. If anything
//! has added or removed a shard file or a segment since, the index is out of date.

use std::io;
use std::path::Path;

use mucura_runtime::{Disk, read_file, replace_file};

use crate::identity::{DriveIdentity, segments_dir};

const FILE: &str = "index-mark";
const BYTES_MAX: usize = 128;

pub(crate) fn write(
    disk: &dyn Disk,
    dir: &Path,
    identity: &DriveIdentity,
    last_stamp: u32,
) -> io::Result<()> {
    replace_file(disk, &dir.join(FILE), text(disk, dir, identity, last_stamp)?.as_bytes())
}

/// Removes the mark, which is durable with the next sync of `dir`. Returns its last stamp if the index is up to date.
pub(crate) fn take(disk: &dyn Disk, dir: &Path, identity: &DriveIdentity) -> io::Result<Option<u32>> {
    let path = dir.join(FILE);
    if !disk.exists(&path)? {
        return Ok(None);
    }
    // A mark that cannot be read only costs a listing.
    let found = read_file(disk, &path, BYTES_MAX).unwrap_or_default();
    disk.remove_file(&path)?;
    let found = String::from_utf8_lossy(&found);
    let Some(last_stamp) = found.split_once(' ').and_then(|(stamp, _)| stamp.parse().ok()) else {
        return Ok(None);
    };
    Ok((text(disk, dir, identity, last_stamp)? == found).then_some(last_stamp))
}

fn text(disk: &dyn Disk, dir: &Path, identity: &DriveIdentity, last_stamp: u32) -> io::Result<String> {
    let mut hash = blake3::Hasher::new();
    hash.update(&last_stamp.to_be_bytes());
    for leaf in identity.leaf_dirs(dir) {
        hash.update(&disk.list_version(&leaf)?.to_be_bytes());
    }
    let segments = segments_dir(dir);
    let version = if disk.exists(&segments)? { disk.list_version(&segments)? } else { 0 };
    hash.update(&version.to_be_bytes());
    Ok(format!("{last_stamp} {}\n", hash.finalize()))
}

//! Models where a file system puts the blocks of shards, and measures that for concurrent uploads.
//! tests/storage/test_extents.py compares the result with XFS and ext4.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::{Path, PathBuf};

use futures_util::future::try_join_all;
use mucura_types::MIB;

use crate::scale::checks::one_node;
use crate::scale::clients::{get, put_at};
use crate::scale::hardware::Scale;
use crate::scale::loader::key;
use crate::scale::site::{Plan, Site};

const UPLOADS: u64 = 12;
const UPLOAD_BYTES: usize = 8 * MIB;

/// The blocks of one disk are handed out in order. A direct write gets them at once, so a file continues in a new piece
/// whenever another has got blocks in between. A buffered file gets them all at its sync, and needs no record here.
#[derive(Default)]
pub(super) struct Blocks {
    files: BTreeMap<PathBuf, Allocated>,
    last_allocated: PathBuf,
}

#[derive(Default)]
struct Allocated {
    len: u64,
    /// The offsets at which the pieces after the first begin.
    breaks: Vec<u64>,
}

impl Blocks {
    /// Gives a file the blocks up to `len`. Returns whether they begin a further piece.
    pub(super) fn allocate(&mut self, path: &Path, len: u64) -> bool {
        let file = self.files.entry(path.to_owned()).or_default();
        if len <= file.len {
            return false;
        }
        let is_break = file.len > 0 && self.last_allocated != path;
        file.breaks.extend(is_break.then_some(file.len));
        (file.len, self.last_allocated) = (len, path.to_owned());
        is_break
    }

    /// The offsets in `range` at which a transfer must seek.
    pub(super) fn breaks(&self, path: &Path, range: Range<u64>) -> impl Iterator<Item = u64> {
        let breaks = self.files.get(path).into_iter().flat_map(|file| &file.breaks);
        breaks.copied().filter(move |offset| range.contains(offset))
    }

    pub(super) fn rename(&mut self, from: &Path, to: &Path) {
        self.remove(to);
        let moved = self.files.remove(from);
        self.files.extend(moved.map(|file| (to.to_owned(), file)));
    }

    pub(super) fn remove(&mut self, path: &Path) {
        self.files.remove(path);
    }
}

/// Uploads files to one drive at the same time and at the same speed, and downloads them one by one. Returns the mean
/// number of pieces of a shard, and the seconds that the disk needs for the downloads.
pub(super) fn measure(preallocates: bool) -> Result<(f64, f64), String> {
    let scale = Scale { bytes: 1.0, preallocates, ..one_node().scale };
    let mut site = Site::new(Plan { scale, drives_per_node: 1, ..one_node() })?;
    site.load(0)?;
    let bucket = site.bucket;
    site.call(0, async move |node| {
        let upload = |number| put_at(&node.store, bucket, key(number), UPLOAD_BYTES, 8e6);
        try_join_all((0..UPLOADS).map(upload)).await.map(drop)
    })?;
    let breaks: u64 = site.take_counts().iter().map(|counts| counts.breaks).sum();
    for number in 0..UPLOADS {
        site.call(0, async move |node| get(&node.store, bucket, key(number)).await)?;
    }
    let busy_s = site.take_counts().iter().map(|counts| counts.busy.as_secs_f64()).sum();
    Ok((1.0 + breaks as f64 / UPLOADS as f64, busy_s))
}

pub(crate) fn print() -> Result<(), String> {
    println!(r#"{{"preallocated": {}, "not_preallocated": {}}}"#, measure(true)?.0, measure(false)?.0);
    Ok(())
}

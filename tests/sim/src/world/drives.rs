//! Faults that destroy bytes on a drive, or all of it.

use std::path::{Path, PathBuf};

use mucura_runtime::{Disk, OpenMode};

use super::World;
use crate::node::drive_dir;

impl World<'_> {
    /// Flips a byte in about half of the shards on a drive, and orders a scrub.
    pub(super) fn rot(&mut self, node: usize, drive: usize) {
        let disk = self.machines[node].disk.clone();
        let mut hit = 0u64;
        for path in files_below(&disk, &drive_dir(drive)) {
            let Ok(len) = disk.open(&path, OpenMode::Read).and_then(|file| file.len()) else {
                continue;
            };
            if len > 0 && self.choices.below(2) == 0 {
                let (at, mask) = (self.choices.within(0..len), 1 << self.choices.below(8));
                hit += u64::from(disk.flip(&path, at, mask).is_ok());
            }
        }
        self.history.trace.event(self.sim.elapsed(), &format!("--- {hit} shards have a wrong byte"));
        self.shared.note_damage(node);
    }

    /// Makes a sector unreadable in a few shards on a drive, and orders a scrub.
    pub(super) fn break_sectors(&mut self, node: usize, drive: usize) {
        let disk = self.machines[node].disk.clone();
        let mut files = files_below(&disk, &drive_dir(drive));
        for _ in 0..files.len().min(3) {
            let path = files.swap_remove(self.choices.below(files.len()));
            if let Ok(len @ 1..) = disk.open(&path, OpenMode::Read).and_then(|file| file.len()) {
                disk.break_sector(&path, self.choices.within(0..len)).ok();
            }
        }
        self.shared.note_damage(node);
    }

    /// Stops the machine and empties the directory of one of its drives, for the node to find when it comes
    /// back.
    pub(super) fn lose_drive(&mut self, node: usize, drive: usize) -> Result<(), String> {
        self.machines[node].disk.kill();
        self.stop(node);
        let (disk, dir) = (&self.machines[node].disk, drive_dir(drive));
        let emptied = disk
            .remove_dir_all(&dir)
            .and_then(|()| disk.create_dir_all(&dir))
            .and_then(|()| disk.sync_dir("/".as_ref()));
        emptied.map_err(|error| format!("empty a drive: {error}"))
    }
}

/// The shard files of a drive: those in directories below it.
fn files_below(disk: &dyn Disk, dir: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    let mut dirs: Vec<PathBuf> = Vec::new();
    let entries = |dir: &Path| disk.list(dir).unwrap_or_default();
    dirs.extend(entries(dir).into_iter().filter(|entry| entry.is_dir).map(|entry| dir.join(entry.name)));
    while let Some(dir) = dirs.pop() {
        for entry in entries(&dir) {
            let path = dir.join(&entry.name);
            if entry.is_dir { dirs.push(path) } else { files.push(path) }
        }
    }
    files
}

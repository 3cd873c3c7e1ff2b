//! Finds the shard files of a site, and damages them.

use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use mucura_types::{ChunkId, DriveId, WriteId};

use super::{Site, deadline};

impl Site {
    /// The most chunks at risk that any node sees. A node that cannot count them counts all as at risk.
    pub(crate) async fn at_risk(&self) -> u64 {
        let mut most = 0;
        for node in self.nodes.iter().flatten() {
            most = most.max(node.store.status().await.map_or(u64::MAX, |status| status.stripes_at_risk));
        }
        most
    }

    /// Begins a scrub on all nodes, through the first one.
    pub(crate) async fn scrub(&self) {
        assert_eq!(self.store(0).run_work("scrub", deadline()).await.unwrap().len(), self.plan.nodes);
    }

    pub(crate) async fn drive_dir(&self, drive: DriveId) -> PathBuf {
        let status = self.store(0).status().await.unwrap();
        PathBuf::from(&status.drives.iter().find(|d| d.id == drive).unwrap().path)
    }

    pub(crate) fn shard_files(&self) -> usize {
        self.shard_paths().len()
    }

    pub(crate) fn shard_files_on(&self, nodes: &[usize]) -> usize {
        nodes.iter().map(|node| self.shard_paths_of(*node).len()).sum()
    }

    /// All shard files of the site, sorted. A packed shard appears as if it were a file in the directory of its segment.
    pub(crate) fn shard_paths(&self) -> Vec<PathBuf> {
        let mut files: Vec<_> = (0..self.plan.nodes).flat_map(|node| self.shard_paths_of(node)).collect();
        files.sort();
        files
    }

    pub(crate) fn shard_paths_of(&self, node: usize) -> Vec<PathBuf> {
        let mut files = Vec::new();
        for dir in self.drive_dirs(node) {
            walk(&dir.join("shards"), &mut files);
        }
        files
    }

    pub(crate) fn flip(&self, path: &Path, at: usize) {
        let mut bytes = std::fs::read(path).unwrap();
        bytes[at] ^= 0x10;
        std::fs::write(path, &bytes).unwrap();
        std::fs::write(self.dir.path().join("flipped"), &bytes).unwrap();
    }

    pub(crate) fn is_flipped(&self, path: &Path) -> bool {
        let damaged = std::fs::read(self.dir.path().join("flipped")).unwrap();
        std::fs::read(path).is_ok_and(|now| now == damaged)
    }
}

fn walk(dir: &Path, files: &mut Vec<PathBuf>) {
    for entry in std::fs::read_dir(dir).into_iter().flatten().flatten() {
        match entry.file_type().unwrap().is_dir() {
            true => walk(&entry.path(), files),
            false if dir.ends_with("segments") => {
                files.extend(packed_names(&entry.path()).map(|name| dir.join(name)))
            }
            false => files.push(entry.path()),
        }
    }
}

fn packed_names(segment: &Path) -> impl Iterator<Item = String> + use<> {
    let mut table = Vec::new();
    // The node may have deleted the segment.
    File::open(segment).and_then(|file| file.take(512 * 32).read_to_end(&mut table)).ok();
    let used = table.as_chunks::<32>().0.iter().filter(|entry| **entry != [0; 32]);
    let name =
        |entry: &[u8; 32]| format!("{}.{}", ChunkId::from_bytes(*entry.first_chunk().unwrap()), entry[20]);
    used.map(name).collect::<Vec<_>>().into_iter()
}

/// The path at which the drive would keep a shard of another write of the same session.
pub(crate) fn sibling(shard: &Path) -> PathBuf {
    let (chunk, position) = shard.file_name().unwrap().to_str().unwrap().rsplit_once('.').unwrap();
    let chunk: ChunkId = chunk.parse().unwrap();
    let leaf = |chunk: &ChunkId| blake3::hash(&chunk.to_bytes()).as_bytes()[8];
    let other = (1_000_000..)
        .map(|counter| ChunkId { write: WriteId { counter, ..chunk.write }, ..chunk })
        .find(|other| leaf(other) == leaf(&chunk));
    shard.with_file_name(format!("{}.{position}", other.unwrap()))
}

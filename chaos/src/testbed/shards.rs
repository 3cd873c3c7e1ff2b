//! Reads the headers of the shard files on drives, by `docs/formats/shard.md` and without any node.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use anyhow::ensure;

/// Enough for the header up to the end of any key that drills use.
const HEADER_BYTES: u64 = 256;

pub(crate) struct ShardFile {
    pub(crate) path: PathBuf,
    /// The key of the object when it was written.
    pub(crate) key: String,
    pub(crate) parity_shards: u8,
    data_shards: u8,
    position: u8,
    chunk: Vec<u8>,
}

impl ShardFile {
    /// None if the file is gone or has no header.
    pub(crate) fn read(path: PathBuf) -> Option<Self> {
        let mut header = Vec::new();
        File::open(&path).ok()?.take(HEADER_BYTES).read_to_end(&mut header).ok()?;
        let (fixed, rest) =
            header.split_first_chunk::<68>().filter(|(fixed, _)| fixed.starts_with(b"MUCSHARD"))?;
        let key = String::from_utf8_lossy(rest.get(..u16::from_be_bytes([fixed[66], fixed[67]]).into())?)
            .into_owned();
        let chunk = fixed[14..34].to_vec();
        Some(Self { path, key, chunk, position: fixed[34], data_shards: fixed[35], parity_shards: fixed[36] })
    }
}

/// The shard files on a drive, sorted. The node may remove any of them at any time.
pub(crate) fn paths(drive: &Path) -> Vec<PathBuf> {
    let entries =
        |folder: PathBuf| std::fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    let mut paths: Vec<PathBuf> = entries(drive.join("shards")).flat_map(entries).collect();
    paths.sort();
    paths
}

/// Gives the number of chunks if each has all of its shards, on as many drives. `is_live` picks them by key.
pub(crate) fn ensure_complete<'a>(
    drives: impl Iterator<Item = &'a PathBuf>,
    is_live: impl Fn(&str) -> bool,
) -> anyhow::Result<usize> {
    let mut chunks: BTreeMap<Vec<u8>, Vec<(&PathBuf, ShardFile)>> = BTreeMap::new();
    for drive in drives {
        for shard in paths(drive).into_iter().filter_map(ShardFile::read).filter(|shard| is_live(&shard.key))
        {
            chunks.entry(shard.chunk.clone()).or_default().push((drive, shard));
        }
    }
    for shards in chunks.values() {
        let Some((_, first)) = shards.first() else { continue };
        let (drives, positions): (BTreeSet<_>, BTreeSet<_>) =
            shards.iter().map(|(drive, shard)| (*drive, shard.position)).unzip();
        let (found, all) = (
            drives.len().min(positions.len()),
            usize::from(first.data_shards) + usize::from(first.parity_shards),
        );
        ensure!(found == all, "{} has {found} of {all} shards, such as {}", first.key, first.path.display());
    }
    Ok(chunks.len())
}

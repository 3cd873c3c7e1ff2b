//! Reads and forges the shards on drives, by `docs/formats/shard.md` and without any node.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, ensure};

use crate::deployment::Site;
use crate::testbed::stored::{self, Stored};

/// Enough for the header up to the end of any key that drills use.
const HEADER_BYTES: u64 = 256;

pub(crate) struct ShardFile {
    pub(crate) stored: Stored,
    /// The key of the object when it was written.
    pub(crate) key: String,
    pub(crate) parity_shards: u8,
    pub(crate) data_shards: u8,
    pub(crate) position: u8,
    chunk: Vec<u8>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Place {
    machine: usize,
    drive: usize,
}

impl ShardFile {
    /// None if the file is gone or has no header.
    pub(crate) fn read(stored: Stored) -> Option<Self> {
        let header = stored.read_up_to(HEADER_BYTES).ok()?;
        let (fixed, rest) =
            header.split_first_chunk::<68>().filter(|(fixed, _)| fixed.starts_with(b"MUCSHARD"))?;
        let key = String::from_utf8_lossy(rest.get(..u16::from_be_bytes([fixed[66], fixed[67]]).into())?)
            .into_owned();
        let chunk = fixed[14..34].to_vec();
        Some(Self {
            stored,
            key,
            chunk,
            position: fixed[34],
            data_shards: fixed[35],
            parity_shards: fixed[36],
        })
    }
}

/// All shards of a site, each with the numbers of its machine and of its drive there.
pub(crate) fn of_site(site: &Site) -> impl Iterator<Item = (Place, ShardFile)> {
    let drives = site.machines.iter().enumerate().flat_map(|(number, machine)| {
        machine.drives.iter().enumerate().map(move |(drive, path)| (Place { machine: number, drive }, path))
    });
    drives.flat_map(|(place, drive)| {
        stored::on(drive).into_iter().filter_map(ShardFile::read).map(move |shard| (place, shard))
    })
}

/// Gives the number of chunks if each is as safe as its erasure code can make it. `is_live` picks them by key.
pub(crate) fn ensure_complete(site: &Site, is_live: impl Fn(&str) -> bool) -> anyhow::Result<usize> {
    let mut chunks: BTreeMap<Vec<u8>, (ShardFile, Vec<(Place, u8)>)> = BTreeMap::new();
    for (place, shard) in of_site(site).filter(|(_, shard)| is_live(&shard.key)) {
        let position = shard.position;
        chunks.entry(shard.chunk.clone()).or_insert((shard, Vec::new())).1.push((place, position));
    }
    for (first, shards) in chunks.values() {
        ensure_spread(shards, first.data_shards.into(), first.parity_shards.into())
            .with_context(|| format!("{} with the shard {}", first.key, first.stored))?;
    }
    Ok(chunks.len())
}

/// All positions of a chunk must be there, on as many drives, and enough must be left without any one machine.
fn ensure_spread(shards: &[(Place, u8)], data: usize, parity: usize) -> anyhow::Result<()> {
    let (drives, positions): (BTreeSet<_>, BTreeSet<_>) = shards.iter().copied().unzip();
    let found = drives.len().min(positions.len());
    ensure!(found == data + parity, "it has {found} of {} shards", data + parity);
    for lost in drives {
        let others = shards.iter().filter(|(place, _)| place.machine != lost.machine);
        let left: BTreeSet<_> = others.map(|(_, position)| position).collect();
        ensure!(left.len() >= data, "it would be lost with one machine");
    }
    Ok(())
}

/// Changes the first byte of the cells in a shard file, and makes the hashes match, as bad memory would before they are computed.
/// None unless the shard has exactly one hash group.
pub(crate) fn forged(file: &[u8]) -> Option<Vec<u8>> {
    let header_bytes = u32::from_be_bytes(*file.get(10..)?.first_chunk()?);
    let (header, rest) = file.split_at_checked(header_bytes.try_into().ok()?)?;
    let (cells, tail) = rest.split_last_chunk::<96>()?;
    let trailer = Some(&tail[32..64]).filter(|trailer| trailer.ends_with(&1u32.to_be_bytes()))?;
    let mut cells = cells.to_vec();
    *cells.first_mut()? ^= 1;
    let hash = blake3::hash(&cells);
    let root = blake3::hash(&[header.last_chunk::<32>()?, trailer, hash.as_bytes()].concat());
    Some([header, &cells, hash.as_bytes(), trailer, root.as_bytes()].concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_chunk_is_unsafe_if_a_shard_is_missing_or_shares_its_drive_or_machine() {
        let is_safe_with = |machine, drive, position| {
            let shards = [(0, 0, 0), (1, 0, 1), (machine, drive, position)];
            ensure_spread(
                &shards.map(|(machine, drive, position)| (Place { machine, drive }, position)),
                2,
                1,
            )
            .is_ok()
        };
        assert!(is_safe_with(2, 0, 2));
        assert!(!is_safe_with(2, 0, 1));
        assert!(!is_safe_with(1, 0, 2));
        assert!(!is_safe_with(1, 1, 2));
    }
}

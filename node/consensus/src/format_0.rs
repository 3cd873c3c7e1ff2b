//! Reads records from the state store of a node of format version 0, whose log this program cannot read.

use std::collections::BTreeMap;
use std::io;
use std::ops::ControlFlow;
use std::path::Path;

use bytes::Bytes;
use mucura_runtime::{Disk, OpenMode, read_file};
use mucura_types::GroupId;

use crate::sled_store::SledStore;
use crate::state_store::StateStore as _;

const CACHE_BYTES: u64 = 64 << 20;
const PIECE_BYTES: usize = 1 << 20;

/// Returns the records of these tables. `meta` is the metadata directory of a node that was stopped normally. sled
/// writes to every store that it opens, so the store is copied to `scratch`, which must not exist. Calls block.
pub fn read_format_0(
    disk: &dyn Disk,
    meta: &Path,
    scratch: &Path,
    tables: &[u8],
) -> io::Result<BTreeMap<Bytes, Bytes>> {
    let state = meta.join("state");
    let stores: Vec<_> =
        disk.list(&state)?.into_iter().filter(|entry| entry.name.starts_with("sled-")).collect();
    // The mark ends with whether the store was closed.
    let (Some(1), [store]) = (read_file(disk, &state.join("mark"), 4096)?.last(), &stores[..]) else {
        return Err(io::Error::other(
            "the node is running or was not stopped normally: start it, and stop it with SIGTERM",
        ));
    };
    if disk.exists(scratch)? {
        return Err(io::Error::other(format!("{} exists: remove it", scratch.display())));
    }
    let records =
        copy_dir(disk, &state.join(&store.name), scratch).and_then(|()| read_tables(scratch, tables));
    records.and_then(|records| disk.remove_dir_all(scratch).map(|()| records)).inspect_err(|_| {
        disk.remove_dir_all(scratch).ok();
    })
}

fn read_tables(dir: &Path, tables: &[u8]) -> io::Result<BTreeMap<Bytes, Bytes>> {
    let (store, mut records) =
        (SledStore::open(dir, GroupId(0), CACHE_BYTES).map_err(io::Error::other)?, BTreeMap::new());
    for &table in tables {
        let mut keep = |key: &[u8], value: &[u8]| {
            records.insert(Bytes::copy_from_slice(key), Bytes::copy_from_slice(value));
            ControlFlow::Continue(())
        };
        store.scan(&[table], Some(&[table.saturating_add(1)]), &mut keep).map_err(io::Error::other)?;
    }
    Ok(records)
}

fn copy_dir(disk: &dyn Disk, from: &Path, to: &Path) -> io::Result<()> {
    disk.create_dir_all(to)?;
    for entry in disk.list(from)? {
        let (from, to) = (from.join(&entry.name), to.join(&entry.name));
        if entry.is_dir {
            copy_dir(disk, &from, &to)?;
            continue;
        }
        let (source, copy) = (disk.open(&from, OpenMode::Read)?, disk.open(&to, OpenMode::CreateNew)?);
        let (mut piece, mut at) = (vec![0; PIECE_BYTES], 0);
        while let len @ 1.. = source.read_at(&mut piece, at)? {
            copy.write_at(&piece[..len], at)?;
            at += len as u64;
        }
    }
    Ok(())
}

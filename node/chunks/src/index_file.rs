//! The part of a drive's inventory that is on the disk, in redb. It can be rebuilt from the files and segments.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::io;
use std::ops::Bound;
use std::path::Path;
use std::sync::Arc;

use mucura_runtime::{DetachOnDrop, Disk, File, OpenMode, RedbFile, call_engine};
use redb::{
    Builder, Database, ReadOnlyTable, ReadableDatabase as _, ReadableTable as _, ReadableTableMetadata as _,
    TableDefinition,
};

use crate::identity::directory_bytes;
use crate::inventory::Entry;
use crate::segment::Record;
use crate::shard::ShardName;

const FILE: &str = "index";
const CACHE_BYTES: usize = 4 << 20;

/// The first directory of the shard, and its name. A listing of the directories thus fills the index from front to back.
type Key = [u8; 22];
/// The stamp, whether the shard was verified, its record or zeros, and a checksum of these and the key.
type Value = [u8; 21];

const SHARDS: TableDefinition<'static, &Key, &Value> = TableDefinition::new("shards");

/// After an error, the index must not be used again.
pub(crate) struct IndexFile {
    /// Dropped first, because a drive may be dropped on a thread that must not wait for its disk.
    _attached: DetachOnDrop,
    /// The entries as of the last commit.
    shards: ReadOnlyTable<&'static Key, &'static Value>,
    db: Database,
    file: Arc<dyn File>,
}

impl IndexFile {
    /// Opens the index of the drive in `dir`. An empty file is an empty index.
    pub(crate) fn open(disk: &dyn Disk, dir: &Path, mode: OpenMode) -> io::Result<Self> {
        let file = disk.open(&dir.join(FILE), mode)?;
        let backend = RedbFile::new(file.clone(), None);
        let attached = backend.detach_on_drop();
        guard(|| {
            let db = Builder::new().set_cache_size(CACHE_BYTES).create_with_backend(backend)?;
            let shards = commit(&db, &[])?;
            Ok(Self { _attached: attached, shards, db, file })
        })
    }

    /// Removes the index of the drive in `dir`, if it has one.
    pub(crate) fn remove(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
        if disk.exists(&dir.join(FILE))? { disk.remove_file(&dir.join(FILE)) } else { Ok(()) }
    }

    pub(crate) fn len(&self) -> io::Result<u64> {
        guard(|| Ok(self.shards.len()?))
    }

    pub(crate) fn get(&self, shard: ShardName) -> io::Result<Option<Entry>> {
        let key = key(shard);
        guard(|| self.shards.get(&key)?.map(|value| Ok(decode(&key, value.value())?.1)).transpose())
    }

    /// Returns up to `limit` entries after `after`, in order of name. It merges those of all directories.
    pub(crate) fn page(&self, after: Option<ShardName>, limit: usize) -> io::Result<Vec<(ShardName, Entry)>> {
        guard(|| {
            let mut directories = Vec::new();
            for directory in 0..=u8::MAX {
                let (first, last) = (key_in(directory, [0; 21]), key_in(directory, [u8::MAX; 21]));
                let after = after.map(|shard| key_in(directory, shard.to_bytes()));
                let start = after.as_ref().map_or(Bound::Included(&first), Bound::Excluded);
                directories.push(self.shards.range((start, Bound::Included(&last)))?);
            }
            let mut next_in = |directory: usize| -> Result<_, redb::Error> {
                let Some((key, value)) = directories[directory].next().transpose()? else { return Ok(None) };
                Ok(Some(Reverse((decode(key.value(), value.value())?, directory))))
            };
            let (mut heads, mut page) = (BinaryHeap::new(), Vec::new());
            for directory in 0..=u8::MAX.into() {
                heads.extend(next_in(directory)?);
            }
            while let Some(Reverse((entry, directory))) = heads.pop().filter(|_| page.len() < limit) {
                page.push(entry);
                heads.extend(next_in(directory)?);
            }
            Ok(page)
        })
    }

    /// Sets the given entries, and removes those that are `None`.
    pub(crate) fn apply(&mut self, changes: &BTreeMap<ShardName, Option<Entry>>) -> io::Result<()> {
        let mut changes: Vec<_> = changes.iter().map(|(shard, entry)| (key(*shard), *entry)).collect();
        changes.sort_unstable();
        self.shards = guard(|| commit(&self.db, &changes))?;
        Ok(())
    }

    /// Closes the index, and puts its contents on stable storage.
    pub(crate) fn close(self) -> io::Result<()> {
        drop(self.shards);
        call_engine(|| self.db.close()).map_err(io::Error::other)?;
        self.file.sync()
    }
}

fn commit(
    db: &Database,
    changes: &[(Key, Option<Entry>)],
) -> Result<ReadOnlyTable<&'static Key, &'static Value>, redb::Error> {
    let transaction = db.begin_write()?;
    let mut shards = transaction.open_table(SHARDS)?;
    for (key, entry) in changes {
        match entry {
            Some(entry) => shards.insert(key, &encode(key, *entry))?,
            None => shards.remove(key)?,
        };
    }
    drop(shards);
    transaction.commit()?;
    Ok(db.begin_read()?.open_table(SHARDS)?)
}

fn guard<T>(call: impl FnOnce() -> Result<T, redb::Error>) -> io::Result<T> {
    call_engine(call).map_err(io::Error::other)
}

fn key(shard: ShardName) -> Key {
    key_in(directory_bytes(shard)[0], shard.to_bytes())
}

fn key_in(directory: u8, name: [u8; 21]) -> Key {
    let mut key = [directory; 22];
    key[1..].copy_from_slice(&name);
    key
}

fn encode(key: &Key, entry: Entry) -> Value {
    let mut value = [0; 21];
    value[..4].copy_from_slice(&entry.stamp.to_be_bytes());
    value[4] = entry.verified.into();
    if let Some(Record { segment, slot, page, len }) = entry.record {
        value[5..9].copy_from_slice(&segment.to_be_bytes());
        value[9..11].copy_from_slice(&slot.to_be_bytes());
        value[11..13].copy_from_slice(&page.to_be_bytes());
        value[13..17].copy_from_slice(&len.to_be_bytes());
    }
    let checksum = blake3::Hasher::new().update(key).update(&value[..17]).finalize();
    value[17..].copy_from_slice(&checksum.as_bytes()[..4]);
    value
}

/// redb verifies its own checksums only after a crash.
fn decode(key: &Key, value: &Value) -> Result<(ShardName, Entry), redb::Error> {
    let [_, name @ ..] = *key;
    let short = |at: usize| u16::from_be_bytes([value[at], value[at + 1]]);
    let long = |at: usize| u32::from(short(at)) << 16 | u32::from(short(at + 2));
    let record = Record { segment: long(5), slot: short(9), page: short(11), len: long(13) };
    let entry = Entry { verified: value[4] == 1, stamp: long(0), record: (record.len > 0).then_some(record) };
    match encode(key, entry) == *value {
        true => Ok((ShardName::from_bytes(name), entry)),
        false => Err(redb::Error::Corrupted("an entry does not match its checksum".to_owned())),
    }
}

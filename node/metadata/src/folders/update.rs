//! Updates the folder records from the current versions that a command has written.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use bytes::Bytes;
use mucura_types::{BucketId, Order, Timestamp};

use super::record::{FolderCount, FolderId, FolderRecord, ancestors, count_key, key_of, parse_key};
use super::removals;
use crate::codec::decode;
use crate::execute::ExecuteError;
use crate::keys::{CURRENT_VERSION, bucket_id, parse_version};
use crate::merge::Dot;
use crate::overlay::Overlay;
use crate::query::{Found, get};
use crate::record::{ETag, VersionRecord};
use crate::rename::FORMAT_VERSION;
use crate::site_clock::Stamps;
use crate::view::View;

/// What a listing shows of a file. A write that changes none of it leaves the folders as they are.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct FileFacts {
    size: u64,
    etag: ETag,
    file: Dot,
    mtime: Timestamp,
}

impl FileFacts {
    pub(super) fn of(order: Order, version: &VersionRecord) -> Self {
        let (size, etag) = (version.summary.size, version.summary.etag);
        Self { size, etag, file: version.file(order), mtime: version.mtime() }
    }
}

/// The folder records of one bucket that one change touches.
pub(super) struct Update<'a> {
    rows: &'a Overlay<'a>,
    bucket: BucketId,
    change: u64,
    created: u32,
    /// `None` for a record that is removed.
    records: BTreeMap<Vec<u8>, Option<FolderRecord>>,
}

impl<'a> Update<'a> {
    /// Takes a change number of its own, because commands that apply another site's changes have none.
    pub(super) fn new(bucket: BucketId, stamps: &mut Stamps, rows: &'a Overlay<'a>) -> Self {
        Self { rows, bucket, change: stamps.end_change(), created: 0, records: BTreeMap::new() }
    }

    /// The record of a folder with the stamp of this change. A new one is empty since `now`.
    pub(super) fn touch(&mut self, path: &[u8], now: Timestamp) -> Found<&mut FolderRecord> {
        let stored = match self.records.entry(key_of(self.bucket, path)) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => {
                let stored = get(self.rows, entry.key())?;
                entry.insert(stored)
            }
        };
        let record = stored.get_or_insert_with(|| {
            self.created += 1;
            let id = FolderId { change: self.change, index: self.created };
            FolderRecord { id, stamp: 0, changed: now, keys: 0, files: 0, bytes: 0 }
        });
        record.stamp = self.change;
        Ok(record)
    }

    /// Stamps the folders above a path, unless they are gone.
    pub(super) fn touch_above(&mut self, path: &[u8]) -> Found<()> {
        for above in ancestors(path).filter(|above| *above != path) {
            let key = key_of(self.bucket, above);
            let exists = match self.records.get(&key) {
                Some(record) => record.is_some(),
                None => self.rows.get(&key)?.is_some(),
            };
            if exists {
                self.touch(above, Timestamp::default())?;
            }
        }
        Ok(())
    }

    pub(super) fn remove(&mut self, path: &[u8]) -> Found<()> {
        self.records.insert(key_of(self.bucket, path), None);
        if self.rows.format_version() >= removals::FORMAT_VERSION {
            self.rows.delete(removals::removal_key(self.bucket, path));
        }
        self.touch_above(path)
    }

    /// Counts the replacement of the file at a key, where `None` stands for no file.
    pub(super) fn replace(&mut self, key: &[u8], files: [Option<FileFacts>; 2], at: Timestamp) -> Found<()> {
        let amounts = |file: Option<FileFacts>| match file {
            Some(FileFacts { size, .. }) => [1, u64::from(size > 0 || !key.ends_with(b"/")), size],
            None => [0; 3],
        };
        let [old, new] = files.map(amounts);
        for path in ancestors(key) {
            let record = self.touch(path, at)?;
            record.changed = record.changed.max(at);
            let counters = [&mut record.keys, &mut record.files, &mut record.bytes];
            for (counter, (old, new)) in counters.into_iter().zip(old.into_iter().zip(new)) {
                *counter = counter.saturating_sub(old).saturating_add(new);
            }
        }
        Ok(())
    }

    pub(super) fn store(self) -> Found<()> {
        let emptied = self.records.values().flatten().filter(|record| record.keys == 0).count();
        for (key, record) in self.records {
            match record {
                Some(record) => self.rows.put(key, &record),
                None => self.rows.delete(key),
            }
        }
        super::ceiling::note_emptied(self.bucket, emptied as u64, self.rows)
    }
}

/// Updates the folder records for the current versions that a command has written to `after`.
pub(crate) fn account_for(stamps: &mut Stamps, before: &Overlay<'_>, after: &Overlay<'_>) -> Found<()> {
    if after.format_version() < FORMAT_VERSION {
        return Ok(());
    }
    let writes = after.writes_to(CURRENT_VERSION, CURRENT_VERSION);
    for of_bucket in writes.chunk_by(|one, other| one.0.get(..9) == other.0.get(..9)) {
        let Some((first, _)) = of_bucket.first() else { continue };
        let (bucket, _) = parse_key(first)?;
        if after.get(&key_of(bucket, &[]))?.is_none() || after.get(&bucket_id(bucket))?.is_none() {
            continue;
        }
        let mut changed = changed_files(of_bucket, before)?;
        if let Some(FolderCount(last)) = get(after, &count_key(bucket))? {
            changed.retain(|key, _| key[..] <= last[..]);
        }
        if !changed.is_empty() {
            let mut update = Update::new(bucket, stamps, after);
            for (key, files) in changed {
                update.replace(&key, files, stamps.timestamp())?;
            }
            update.store()?;
        }
    }
    Ok(())
}

/// The keys whose files differ after these writes, each with the old and the new file.
fn changed_files(
    writes: &[(Bytes, Option<Bytes>)],
    before: &Overlay<'_>,
) -> Found<BTreeMap<Vec<u8>, [Option<FileFacts>; 2]>> {
    let mut files: BTreeMap<Vec<u8>, [Option<FileFacts>; 2]> = BTreeMap::new();
    for (row, new) in writes {
        let (key, order) = parse_version(row).ok_or(ExecuteError::Key { what: "version" })?;
        for (file, value) in files.entry(key).or_default().iter_mut().zip([&before.get(row)?, new]) {
            if let Some(value) = value {
                *file = Some(FileFacts::of(order, &decode(value)?));
            }
        }
    }
    files.retain(|_, [old, new]| old != new);
    Ok(files)
}

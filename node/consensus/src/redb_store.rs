//! A state store on disk, in redb. Unlike sled, it needs the same memory and the same time to open at any size.

use std::io;
use std::ops::Bound;
use std::path::Path;
use std::sync::{Arc, PoisonError, RwLock};

use bytes::Bytes;
use crc_fast::{CrcAlgorithm, Digest};
use mucura_metadata::WriteSet;
use mucura_runtime::{Disk, File, OpenMode, RedbFile};
use redb::{
    Builder, Database, ReadOnlyTable, ReadableDatabase as _, ReadableTable as _, TableDefinition,
    WriteTransaction,
};

use crate::state_store::{Load, StateStore, StoreError, Visit, check_value, guard, open_when_unlocked};

type Table = TableDefinition<'static, &'static [u8], &'static [u8]>;

const ROWS: Table = Table::new("records");
/// Holds the rows of a snapshot until it is loaded whole.
const LOADING: Table = Table::new("loading");
/// How many bytes of rows are loaded in one transaction.
const LOAD_BATCH_BYTES: usize = 4 << 20;

/// Rows in one redb file. redb verifies its checksums only after a crash, so each value ends in a checksum of its row.
/// As with sled, every error and every panic becomes [`StoreError::Bad`].
pub(crate) struct RedbStore {
    file: Arc<dyn File>,
    /// `None` once the store is closed.
    open: RwLock<Option<Arc<Open>>>,
}

struct Open {
    /// The rows as of the last commit. All readers share them.
    rows: ReadOnlyTable<&'static [u8], &'static [u8]>,
    db: Arc<Database>,
}

impl RedbStore {
    /// Opens the store in `dir`, or creates it.
    pub(crate) fn open(disk: &dyn Disk, dir: &Path, cache_bytes: u64) -> Result<Self, StoreError> {
        let (file, backend) = guard(|| open_file(disk, dir))?;
        let store = Self { file, open: RwLock::new(None) };
        let cache_bytes = usize::try_from(cache_bytes).unwrap_or(usize::MAX);
        let db = guard(|| Builder::new().set_cache_size(cache_bytes).create_with_backend(backend))?;
        store.commit(Arc::new(db), |change| {
            change.delete_table(LOADING)?;
            Ok(change.open_table(ROWS).map(drop)?)
        })?;
        Ok(store)
    }

    fn current(&self) -> Result<Arc<Open>, StoreError> {
        let open = self.open.read().unwrap_or_else(PoisonError::into_inner).clone();
        open.ok_or_else(|| StoreError::Bad("the store is closed".into()))
    }

    fn change(
        &self,
        change: impl FnOnce(&WriteTransaction) -> Result<(), redb::Error>,
    ) -> Result<(), StoreError> {
        let db = self.current()?.db.clone();
        self.commit(db, change)
    }

    /// Commits a transaction, and lets readers see it.
    fn commit(
        &self,
        db: Arc<Database>,
        change: impl FnOnce(&WriteTransaction) -> Result<(), redb::Error>,
    ) -> Result<(), StoreError> {
        guard(|| {
            let transaction = db.begin_write()?;
            change(&transaction)?;
            transaction.commit()?;
            let rows = db.begin_read()?.open_table(ROWS)?;
            *self.open.write().unwrap_or_else(PoisonError::into_inner) = Some(Arc::new(Open { rows, db }));
            Ok::<_, redb::Error>(())
        })
    }

    fn write<'a>(
        &self,
        table: Table,
        rows: impl IntoIterator<Item = (&'a Bytes, &'a Option<Bytes>)>,
    ) -> Result<(), StoreError> {
        self.change(|change| {
            let mut table = change.open_table(table)?;
            for (key, value) in rows {
                match value {
                    Some(value) => {
                        table.insert(&key[..], &[value, &checksum(key, value)[..]].concat()[..])?
                    }
                    None => table.remove(&key[..])?,
                };
            }
            Ok(())
        })
    }
}

impl StateStore for RedbStore {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        let open = self.current()?;
        let stored = guard(|| {
            open.rows.get(key).map(|found| found.map(|value| Bytes::copy_from_slice(value.value())))
        })?;
        stored.map(|stored| Ok(stored.slice_ref(verified(key, &stored)?))).transpose()
    }

    fn scan(&self, from: &[u8], to: Option<&[u8]>, visit: Visit<'_>) -> Result<(), StoreError> {
        if to.is_some_and(|to| from >= to) {
            return Ok(());
        }
        let open = self.current()?;
        let mut rows =
            guard(|| open.rows.range((Bound::Included(from), to.map_or(Bound::Unbounded, Bound::Excluded))))?;
        while let Some((key, stored)) = guard(|| rows.next().transpose())? {
            // The visitor runs outside the guard, because its panic would not be the store's fault.
            let (key, stored) = guard(|| Ok::<_, redb::Error>((key.value(), stored.value())))?;
            if visit(key, verified(key, stored)?).is_break() {
                break;
            }
        }
        Ok(())
    }

    fn apply(&self, writes: &WriteSet) -> Result<(), StoreError> {
        writes.values().flatten().try_for_each(|value| check_value(value))?;
        self.write(ROWS, writes)
    }

    fn load(&self) -> Result<Box<dyn Load + '_>, StoreError> {
        self.change(|change| Ok(change.delete_table(LOADING).map(drop)?))?;
        Ok(Box::new(RedbLoad { store: self, rows: Vec::new(), bytes: 0 }))
    }

    fn size(&self) -> Result<u64, StoreError> {
        self.current()?;
        guard(|| self.file.len())
    }

    fn close(&self) -> Result<(), StoreError> {
        let db = self.current()?.db.clone();
        guard(|| {
            *self.open.write().unwrap_or_else(PoisonError::into_inner) = None;
            let db = Arc::into_inner(db).ok_or_else(|| "the store is still being read".to_owned())?;
            db.close().map_err(|error| error.to_string())
        })
    }
}

struct RedbLoad<'a> {
    store: &'a RedbStore,
    rows: Vec<(Bytes, Option<Bytes>)>,
    bytes: usize,
}

impl RedbLoad<'_> {
    fn send(&mut self) -> Result<(), StoreError> {
        self.store.write(LOADING, self.rows.iter().map(|(key, value)| (key, value)))?;
        self.rows.clear();
        self.bytes = 0;
        Ok(())
    }
}

impl Load for RedbLoad<'_> {
    fn write(&mut self, key: Bytes, value: Option<Bytes>) -> Result<(), StoreError> {
        value.as_deref().map_or(Ok(()), check_value)?;
        self.bytes += size_of::<(Bytes, Option<Bytes>)>() + key.len() + value.as_ref().map_or(0, Bytes::len);
        self.rows.push((key, value));
        if self.bytes >= LOAD_BATCH_BYTES { self.send() } else { Ok(()) }
    }

    fn finish(mut self: Box<Self>) -> Result<(), StoreError> {
        self.send()?;
        self.store.change(|change| {
            change.delete_table(ROWS)?;
            Ok(change.rename_table(LOADING, ROWS)?)
        })
    }
}

fn checksum(key: &[u8], value: &[u8]) -> [u8; 4] {
    let mut crc = Digest::new(CrcAlgorithm::Crc32Iscsi);
    crc.update(key);
    crc.update(value);
    let [.., a, b, c, d] = crc.finalize().to_be_bytes();
    [a, b, c, d]
}

/// The value without its checksum.
fn verified<'a>(key: &[u8], stored: &'a [u8]) -> Result<&'a [u8], StoreError> {
    match stored.split_last_chunk() {
        Some((value, sum)) if *sum == checksum(key, value) => Ok(value),
        _ => Err(StoreError::Bad("a record does not match its checksum".into())),
    }
}

/// Opens or creates the file of the database. It is never synced while it is in use: after a power cut the store is
/// rebuilt.
fn open_file(disk: &dyn Disk, dir: &Path) -> io::Result<(Arc<dyn File>, RedbFile)> {
    disk.create_dir_all(dir)?;
    let path = dir.join("db");
    // A store that has failed may still be in use by a read when it is opened again.
    let is_locked = |error: &io::Error| error.kind() == io::ErrorKind::WouldBlock;
    let lock = open_when_unlocked(|| disk.lock(&dir.join("lock")), is_locked, mucura_runtime::block_for)?;
    let mode = if disk.exists(&path)? { OpenMode::ReadWrite } else { OpenMode::CreateNew };
    let file = disk.open(&path, mode)?;
    Ok((file.clone(), RedbFile::new(file, Some(lock))))
}

#[cfg(test)]
mod tests {
    use std::ops::ControlFlow;

    use mucura_runtime::{RealDisk, read_file};
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;
    use crate::state_store::conformance;

    fn open(dir: &tempfile::TempDir) -> RedbStore {
        RedbStore::open(&RealDisk, dir.path(), 1 << 20).unwrap()
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(12))]
        #[test]
        fn redb_behaves_like_an_ordered_map_also_after_it_was_closed(batches in vec(vec(any::<(u8, Option<u8>)>(), 0..20), 0..8)) {
            let dir = tempfile::tempdir().unwrap();
            let store = open(&dir);
            conformance::behaves_like_an_ordered_map(&store, &batches);
            let values = |store: &RedbStore| (0..=255).map(|key| store.get(&[key, 1]).unwrap()).collect::<Vec<_>>();
            let before = values(&store);
            store.close().unwrap();
            prop_assert_eq!(values(&open(&dir)), before);
        }
    }

    #[test]
    fn a_flipped_bit_in_a_value_is_an_error_and_not_a_result() {
        const VALUE: &[u8] = b"the value of this record";
        let dir = tempfile::tempdir().unwrap();
        let store = open(&dir);
        store
            .apply(&WriteSet::from([(Bytes::from_static(b"key"), Some(Bytes::from_static(VALUE)))]))
            .unwrap();
        store.close().unwrap();
        let bytes = read_file(&RealDisk, &dir.path().join("db"), 1 << 24).unwrap();
        let at = bytes.windows(VALUE.len()).position(|window| window == VALUE).unwrap();
        store.file.write_at(&[VALUE[0] ^ 1], at as u64).unwrap();
        let store = open(&dir);
        assert!(matches!(store.get(b"key"), Err(StoreError::Bad(_))));
        assert!(matches!(
            store.scan(b"", None, &mut |_, _| ControlFlow::Continue(())),
            Err(StoreError::Bad(_))
        ));
    }

    #[test]
    fn overwriting_the_same_rows_does_not_grow_the_file() {
        let dir = tempfile::tempdir().unwrap();
        let store = open(&dir);
        let overwrite =
            |times| (0..times).for_each(|_| conformance::apply(&store, &[(1, Some(200)), (2, Some(9))]));
        overwrite(50);
        let size = store.size().unwrap();
        overwrite(500);
        assert!(store.size().unwrap() <= 2 * size);
    }
}

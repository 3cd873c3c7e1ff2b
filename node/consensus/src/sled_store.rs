//! A state store on disk, in sled.

use std::path::Path;
use std::sync::{PoisonError, RwLock};
use std::time::Duration;

use bytes::Bytes;
use mucura_metadata::WriteSet;
use mucura_runtime::{block_for, is_dropped_within};
use mucura_types::GroupId;

use crate::state_store::{self, Load, StateStore, StoreError, Visit, check_value, open_when_unlocked};

/// How many rows are loaded into sled in one batch.
const LOAD_BATCH_ROWS: usize = 1000;
/// sled's flusher thread frees one segment of 512 KiB in each interval. Without it, writes of inline objects leave
/// sparse segments behind faster than they free them, and the file grows to many times the size of its rows.
const FLUSH_INTERVAL_MS: u64 = 250;
/// Dropping a database waits for its flusher thread, and would wait for ever if damaged data had made that panic.
const DROP_TIMEOUT: Duration = Duration::from_secs(10);

/// Rows in sled 0.34. They are in one tree, which a pointer row names.
///
/// sled can lose or damage data at a power cut, and can panic when it reads
/// such data. So every error and every panic becomes [`StoreError::Bad`], upon
/// which the store is deleted and rebuilt.
pub(crate) struct SledStore {
    group: GroupId,
    /// `None` once the store is closed.
    open: RwLock<Option<Open>>,
}

struct Open {
    current: sled::Tree,
    db: sled::Db,
    // Declared last, so that it is dropped last.
    last_handle: LastHandle<sled::Db>,
}

/// The handle with which a database ends. It is dropped on a thread of its own, so that the wait is bounded.
struct LastHandle<T: Send + 'static>(Option<T>);

impl<T: Send + 'static> LastHandle<T> {
    fn drop_within(&mut self, timeout: Duration) -> Result<(), StoreError> {
        let Some(handle) = self.0.take() else { return Ok(()) };
        match is_dropped_within(handle, timeout) {
            true => Ok(()),
            false => Err(StoreError::Bad("sled panicked or hung while it was closed".into())),
        }
    }
}

impl<T: Send + 'static> Drop for LastHandle<T> {
    fn drop(&mut self) {
        if let Err(error) = self.drop_within(DROP_TIMEOUT) {
            tracing::debug!(%error, "a state store was not closed in order");
        }
    }
}

impl SledStore {
    /// Opens the store in `dir`, or creates it. A directory may be open only
    /// once.
    pub(crate) fn open(dir: &Path, group: GroupId, cache_bytes: u64) -> Result<Self, StoreError> {
        guard(|| {
            let config = sled::Config::new()
                .path(dir)
                .mode(sled::Mode::HighThroughput)
                .cache_capacity(cache_bytes)
                .flush_every_ms(Some(FLUSH_INTERVAL_MS))
                .use_compression(false)
                .print_profile_on_drop(false);
            let opened =
                open_when_unlocked(|| config.open(), is_locked, block_for).map_err(without_lock_code)?;
            // After an error, local variables are dropped in reverse order.
            let last_handle = LastHandle(Some(opened.clone()));
            let db = opened;
            let name = match db.get(pointer(group))? {
                Some(name) => name,
                None => {
                    let name = sled::IVec::from(tree_name(group, 0).as_bytes());
                    db.insert(pointer(group), name.clone())?;
                    name
                }
            };
            let current = db.open_tree(name)?;
            Ok(Self { group, open: RwLock::new(Some(Open { current, db, last_handle })) })
        })
    }

    fn with<T>(&self, call: impl FnOnce(&Open) -> sled::Result<T>) -> Result<T, StoreError> {
        let open = self.open.read().unwrap_or_else(PoisonError::into_inner);
        let open = open.as_ref().ok_or_else(|| StoreError::Bad("the store is closed".into()))?;
        guard(|| call(open))
    }
}

/// sled reports a lock only in the text of an I/O error.
fn is_locked(error: &sled::Error) -> bool {
    matches!(error, sled::Error::Io(error) if error.to_string().contains("could not acquire lock"))
}

/// After an I/O error, sled can keep its lock for as long as the process lives. The error code of a lock is also that of
/// a shortage of threads, so the node would wait for ever instead of rebuilding the store.
fn without_lock_code(error: sled::Error) -> sled::Error {
    match is_locked(&error) {
        true => std::io::Error::other("an earlier instance of the store still holds its lock").into(),
        false => error,
    }
}

impl StateStore for SledStore {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        let value = self.with(|open| open.current.get(key))?;
        Ok(value.map(|value| Bytes::copy_from_slice(&value)))
    }

    fn scan(&self, from: &[u8], to: Option<&[u8]>, visit: Visit<'_>) -> Result<(), StoreError> {
        if to.is_some_and(|to| from >= to) {
            return Ok(());
        }
        let mut rows = self.with(|open| {
            Ok(match to {
                Some(to) => open.current.range(from..to),
                None => open.current.range(from..),
            })
        })?;
        // The visitor runs outside the guard, because its panic would not be
        // the store's fault.
        while let Some((key, value)) = guard(|| rows.next().transpose())? {
            if visit(&key, &value).is_break() {
                break;
            }
        }
        Ok(())
    }

    fn apply(&self, writes: &WriteSet) -> Result<(), StoreError> {
        writes.values().flatten().try_for_each(|value| check_value(value))?;
        let mut batch = sled::Batch::default();
        for (key, value) in writes {
            match value {
                Some(value) => batch.insert(&key[..], &value[..]),
                None => batch.remove(&key[..]),
            }
        }
        self.with(|open| open.current.apply_batch(batch))
    }

    fn load(&self) -> Result<Box<dyn Load + '_>, StoreError> {
        self.with(|open| {
            // Removes the trees of loads that were not finished.
            let current = open.current.name();
            let prefix = tree_prefix(self.group);
            for name in open.db.tree_names() {
                if name.starts_with(prefix.as_bytes()) && name != current {
                    open.db.drop_tree(name)?;
                }
            }
            let number = std::str::from_utf8(&current)
                .ok()
                .and_then(|name| name.strip_prefix(&prefix))
                .and_then(|number| number.parse::<u64>().ok())
                .unwrap_or(0);
            let tree = open.db.open_tree(tree_name(self.group, number.wrapping_add(1)))?;
            Ok(Box::new(SledLoad { store: self, tree, batch: sled::Batch::default(), rows: 0 })
                as Box<dyn Load>)
        })
    }

    fn size(&self) -> Result<u64, StoreError> {
        self.with(|open| open.db.size_on_disk())
    }

    fn close(&self) -> Result<(), StoreError> {
        let open = self.open.write().unwrap_or_else(PoisonError::into_inner).take();
        let open = open.ok_or_else(|| StoreError::Bad("the store is closed".into()))?;
        guard(|| open.db.flush())?;
        let Open { current, db, mut last_handle } = open;
        drop((current, db));
        last_handle.drop_within(DROP_TIMEOUT)
    }
}

struct SledLoad<'a> {
    store: &'a SledStore,
    tree: sled::Tree,
    batch: sled::Batch,
    rows: usize,
}

impl SledLoad<'_> {
    fn send(&mut self) -> Result<(), StoreError> {
        self.rows = 0;
        let batch = std::mem::take(&mut self.batch);
        guard(|| self.tree.apply_batch(batch))
    }
}

impl Load for SledLoad<'_> {
    fn write(&mut self, key: Bytes, value: Option<Bytes>) -> Result<(), StoreError> {
        match value {
            Some(value) => {
                check_value(&value)?;
                self.batch.insert(&key[..], &value[..]);
            }
            None => self.batch.remove(&key[..]),
        }
        self.rows += 1;
        if self.rows >= LOAD_BATCH_ROWS { self.send() } else { Ok(()) }
    }

    fn finish(mut self: Box<Self>) -> Result<(), StoreError> {
        self.send()?;
        let mut open = self.store.open.write().unwrap_or_else(PoisonError::into_inner);
        let open = open.as_mut().ok_or_else(|| StoreError::Bad("the store is closed".into()))?;
        guard(|| {
            open.db.insert(pointer(self.store.group), self.tree.name())?;
            let old = std::mem::replace(&mut open.current, self.tree.clone()).name();
            open.db.drop_tree(old).map(drop)
        })
    }
}

fn pointer(group: GroupId) -> [u8; 5] {
    let mut key = *b"g\0\0\0\0";
    key[1..].copy_from_slice(&group.0.to_be_bytes());
    key
}

fn tree_prefix(group: GroupId) -> String {
    format!("group-{group}-")
}

fn tree_name(group: GroupId, number: u64) -> String {
    format!("{}{number}", tree_prefix(group))
}

/// Runs a call into sled, and turns its panics into errors.
fn guard<T>(call: impl FnOnce() -> sled::Result<T>) -> Result<T, StoreError> {
    state_store::guard(call)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state_store::conformance;
    use proptest::prelude::*;
    use std::sync::mpsc;

    const CACHE: u64 = 1 << 20;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(12))]
        #[test]
        fn sled_behaves_like_an_ordered_map(batches in proptest::collection::vec(proptest::collection::vec(any::<(u8, Option<u8>)>(), 0..20), 0..8)) {
            let dir = tempfile::tempdir().unwrap();
            let store = SledStore::open(&dir.path().join("sled"), GroupId(0), CACHE).unwrap();
            conformance::behaves_like_an_ordered_map(&store, &batches);
        }
    }

    #[test]
    fn rows_survive_closing_and_opening_also_after_a_load() {
        let dir = tempfile::tempdir().unwrap();
        let row =
            |value: &'static str| WriteSet::from([(Bytes::from_static(b"k"), Some(Bytes::from(value)))]);
        let store = SledStore::open(dir.path(), GroupId(7), CACHE).unwrap();
        store.apply(&row("old")).unwrap();
        let mut load = store.load().unwrap();
        load.write(Bytes::from_static(b"k"), Some(Bytes::from_static(b"new"))).unwrap();
        load.finish().unwrap();
        store.close().unwrap();
        drop(store);
        let store = SledStore::open(dir.path(), GroupId(7), CACHE).unwrap();
        assert_eq!(store.get(b"k").unwrap().as_deref(), Some(&b"new"[..]));
        let names = store.with(|open| Ok(open.db.tree_names())).unwrap();
        assert_eq!(names.len(), 2, "one for the group, one of sled's own");
    }

    #[test]
    fn a_store_that_is_being_closed_is_waited_for() {
        let dir = tempfile::tempdir().unwrap();
        let open = || sled::Config::new().path(dir.path()).open();
        let mut held = Some(open().unwrap());
        let mut pauses = 0;
        let opened = open_when_unlocked(open, is_locked, |pause| {
            pauses += 1;
            if pauses == 3 {
                held = None;
            }
            if held.is_none() {
                // sled's threads release the lock a little later.
                block_for(pause);
            }
        });
        assert!(opened.is_ok() && pauses >= 3, "{pauses}");
        // A store that stays locked is an error after all tries, and any other
        // failure is one at once.
        let mut tries = 0;
        assert!(is_locked(&open_when_unlocked(open, is_locked, |_| tries += 1).unwrap_err()));
        assert_eq!(tries, state_store::LOCKED_TRIES);
        let broken = || Err::<(), _>(sled::Error::ReportableBug("broken".into()));
        assert!(open_when_unlocked(broken, is_locked, |_| panic!("it is no lock")).is_err());
    }

    #[test]
    fn the_space_of_overwritten_inline_objects_is_freed_in_the_background() {
        let dir = tempfile::tempdir().unwrap();
        let store = SledStore::open(dir.path(), GroupId(0), CACHE).unwrap();
        // Each batch also changes many small pages once. They keep its segment in use until they are moved.
        let small =
            |row: u32, value: u8| (Bytes::from(format!("small/{row:05}")), Some(Bytes::from(vec![value])));
        store.apply(&(0..20_000).map(|row| small(row, 0)).collect()).unwrap();
        let overwrite = |round: u32| {
            let value = Bytes::from(round.to_be_bytes().repeat(1024));
            let inline = (0..48).map(|row| (Bytes::from(format!("inline/{row}")), Some(value.clone())));
            let once = (0..100).map(|page| small((round * 100 + page) * 10 % 20_000, 1));
            store.apply(&inline.chain(once).collect()).unwrap();
        };
        (0..20).for_each(overwrite);
        let file = dir.path().join("db");
        let modified = || std::fs::metadata(&file).unwrap().modified().unwrap();
        store.with(|open| open.db.flush()).unwrap();
        let after_writes = modified();
        let is_cleaned = (0..600).any(|_| {
            block_for(Duration::from_millis(100));
            modified() > after_writes
        });
        assert!(is_cleaned, "no page was moved out of a sparse segment");
    }

    #[test]
    fn a_database_that_hangs_or_panics_when_it_is_dropped_is_a_bad_store() {
        struct Database(mpsc::Receiver<bool>);
        impl Drop for Database {
            fn drop(&mut self) {
                assert_ne!(self.0.recv(), Ok(false), "planted");
            }
        }
        for (outcome, timeout) in
            [(Some(true), DROP_TIMEOUT), (Some(false), DROP_TIMEOUT), (None, Duration::ZERO)]
        {
            let (sender, receiver) = mpsc::sync_channel(1);
            outcome.inspect(|outcome| sender.send(*outcome).unwrap());
            let dropped = LastHandle(Some(Database(receiver))).drop_within(timeout);
            assert_eq!(dropped.is_ok(), outcome == Some(true), "{outcome:?}");
        }
    }

    #[test]
    fn a_panic_within_sled_is_a_bad_store() {
        let error = guard::<()>(|| panic!("segment lost")).unwrap_err();
        assert_eq!(error, StoreError::Bad("panicked: segment lost".into()));
    }
}

//! The trait of stores for the replicated rows, and the tests that each of them
//! must pass.

use std::fmt::Display;
use std::ops::ControlFlow;
use std::time::Duration;

use bytes::Bytes;
use mucura_metadata::WriteSet;
use mucura_runtime::call_engine;

/// The largest value, in bytes. sled puts larger ones into files that it does
/// not sync.
pub(crate) const VALUE_BYTES_MAX: usize = 32 * 1024;

/// Threads can hold the lock of a store a little longer than its close. So a
/// store that is still locked is tried this often, with this pause in between.
pub(crate) const LOCKED_TRIES: u32 = 100;
const LOCKED_PAUSE: Duration = Duration::from_millis(20);

/// Why a state store failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum StoreError {
    /// The store returned an error or panicked. Its contents can no longer be
    /// trusted.
    #[error("state store is unusable: {0}")]
    Bad(String),
    /// A value is larger than [`VALUE_BYTES_MAX`]. The commands are wrong, not
    /// the store.
    #[error("a value of {bytes} bytes exceeds the limit of {VALUE_BYTES_MAX}")]
    ValueTooLarge { bytes: usize },
}

/// Gets the key and value of each row in order, and returns whether to
/// continue.
pub(crate) type Visit<'a> = &'a mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>;

/// The ordered rows of one Raft group. They can always be rebuilt from
/// snapshots and log. There is one writer and any number of readers. Calls
/// block.
///
/// The store need not survive a power cut. After [`StateStore::close`] it
/// should, if it can at all.
pub(crate) trait StateStore: Send + Sync + 'static {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError>;
    /// Visits the rows from `from` (inclusive) to `to` (exclusive), or to the
    /// end if `to` is `None`.
    fn scan(&self, from: &[u8], to: Option<&[u8]>, visit: Visit<'_>) -> Result<(), StoreError>;
    /// Writes all of `writes`, or none of them if the process ends meanwhile.
    fn apply(&self, writes: &WriteSet) -> Result<(), StoreError>;
    /// Begins to replace all rows. The old rows stay until [`Load::finish`].
    fn load(&self) -> Result<Box<dyn Load + '_>, StoreError>;
    /// The size on disk or in memory in bytes, as far as the store knows it.
    fn size(&self) -> Result<u64, StoreError>;
    /// Writes everything to disk and closes the store. Nothing can be read from
    /// it afterwards.
    fn close(&self) -> Result<(), StoreError>;
}

/// Rows that will replace all rows of a store. They may come in any order; of
/// several with the same key the last one counts.
pub(crate) trait Load {
    /// Adds a row, or removes it if `value` is `None`.
    fn write(&mut self, key: Bytes, value: Option<Bytes>) -> Result<(), StoreError>;
    /// Replaces the old rows by the loaded ones in one step.
    fn finish(self: Box<Self>) -> Result<(), StoreError>;
}

pub(crate) fn check_value(value: &[u8]) -> Result<(), StoreError> {
    if value.len() > VALUE_BYTES_MAX { Err(StoreError::ValueTooLarge { bytes: value.len() }) } else { Ok(()) }
}

/// Tries to open a store until it is no longer locked.
pub(crate) fn open_when_unlocked<T, E>(
    mut open: impl FnMut() -> Result<T, E>,
    is_locked: impl Fn(&E) -> bool,
    mut pause: impl FnMut(Duration),
) -> Result<T, E> {
    for _ in 0..LOCKED_TRIES {
        match open() {
            Err(error) if is_locked(&error) => pause(LOCKED_PAUSE),
            other => return other,
        }
    }
    open()
}

/// Runs a call into a storage engine, and turns its errors and panics into [`StoreError::Bad`].
pub(crate) fn guard<T, E: Display>(call: impl FnOnce() -> Result<T, E>) -> Result<T, StoreError> {
    call_engine(call).map_err(StoreError::Bad)
}

/// Visits the rows that `scan` finds, with newer or older values laid over them:
/// `above` has those in order of key, and `None` where no row shall be seen.
pub(crate) fn scan_below<'a, E>(
    above: impl Iterator<Item = (&'a Bytes, &'a Option<Bytes>)>,
    scan: impl FnOnce(Visit<'_>) -> Result<(), E>,
    visit: Visit<'_>,
) -> Result<(), E> {
    let mut above = above.peekable();
    let mut flow = ControlFlow::Continue(());
    scan(&mut |key, value| {
        while let Some((first, row)) = above.next_if(|(first, _)| &first[..] < key) {
            flow = row.as_ref().map_or(ControlFlow::Continue(()), |value| visit(first, value));
            if flow.is_break() {
                return flow;
            }
        }
        flow = match above.next_if(|(first, _)| &first[..] == key) {
            Some((_, Some(above))) => visit(key, above),
            Some((_, None)) => ControlFlow::Continue(()),
            None => visit(key, value),
        };
        flow
    })?;
    for (key, row) in above {
        if flow.is_break() {
            break;
        }
        if let Some(value) = row {
            flow = visit(key, value);
        }
    }
    Ok(())
}

/// The tests that every store must pass.
#[cfg(test)]
pub(crate) mod conformance {
    use std::collections::BTreeMap;

    use super::*;

    fn rows(store: &dyn StateStore, from: &[u8], to: Option<&[u8]>) -> Vec<(Vec<u8>, Vec<u8>)> {
        let mut rows = Vec::new();
        store
            .scan(from, to, &mut |key, value| {
                rows.push((key.to_vec(), value.to_vec()));
                ControlFlow::Continue(())
            })
            .unwrap();
        rows
    }

    fn write_set(batch: &[(u8, Option<u8>)]) -> WriteSet {
        batch
            .iter()
            .map(|(k, v)| (Bytes::from(vec![*k, 1]), v.map(|v| Bytes::from(vec![v; usize::from(v)]))))
            .collect()
    }

    /// Applies a batch of puts and deletes.
    pub(crate) fn apply(store: &dyn StateStore, batch: &[(u8, Option<u8>)]) {
        store.apply(&write_set(batch)).unwrap();
    }

    /// Compares a store with a map over batches of puts and deletes, with loads
    /// in between.
    pub(crate) fn behaves_like_an_ordered_map(store: &dyn StateStore, batches: &[Vec<(u8, Option<u8>)>]) {
        let mut model: BTreeMap<Vec<u8>, Vec<u8>> = rows(store, &[], None).into_iter().collect();
        for (number, batch) in batches.iter().enumerate() {
            let writes = write_set(batch);
            if number % 4 == 3 {
                model.clear();
                let mut load = store.load().unwrap();
                for (key, value) in &writes {
                    load.write(key.clone(), value.clone()).unwrap();
                }
                load.finish().unwrap();
            } else {
                store.apply(&writes).unwrap();
            }
            for (key, value) in writes {
                match value {
                    Some(value) => drop(model.insert(key.to_vec(), value.to_vec())),
                    None => drop(model.remove(&key[..])),
                }
            }
            let expected: Vec<_> = model.clone().into_iter().collect();
            assert_eq!(rows(store, &[], None), expected);
            let part: Vec<_> =
                expected.iter().filter(|(k, _)| k[..] >= [40][..] && k[..] < [90, 1][..]).cloned().collect();
            assert_eq!(rows(store, &[40], Some(&[90, 1])), part);
            for key in 0..=255u8 {
                assert_eq!(
                    store.get(&[key, 1]).unwrap().as_deref(),
                    model.get(&vec![key, 1]).map(|v| &v[..])
                );
            }
        }
        let mut abandoned = store.load().unwrap();
        abandoned.write(Bytes::from_static(b"never"), Some(Bytes::new())).unwrap();
        drop(abandoned);
        assert_eq!(store.get(b"never").unwrap(), None);
        let large = Bytes::from(vec![0; VALUE_BYTES_MAX + 1]);
        let writes = WriteSet::from([(Bytes::from_static(b"k"), Some(large))]);
        assert!(matches!(store.apply(&writes), Err(StoreError::ValueTooLarge { .. })));
    }
}

//! Dumps all rows of the state into a snapshot or a copy while writes go on.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use mucura_snapshot::{Redo, SnapshotError, SnapshotWriter};
use mucura_types::{PlantedBug, is_planted};

use crate::state::{Applied, FIRST_ROW, State};
use crate::state_store::StoreError;

/// How many bytes of rows are dumped before writes get their turn.
const STEP_BYTES: usize = 1 << 20;
/// How many changed rows are dumped again before writes get their turn.
const STEP_CHANGES: usize = 4096;
/// When this many changed rows wait to be dumped again, the dump is too slow ([`WhenSlow`]): memory must stay bounded.
const CHANGES_MAX: usize = 200_000;

/// Why a dump failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DumpError {
    /// The rows were replaced by a snapshot from the leader, or the dump fell too far behind the writes.
    #[error("the metadata was replaced, or changed faster than it could be copied")]
    Superseded,
    /// The rows could not be read.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The file could not be written.
    #[error(transparent)]
    File(#[from] SnapshotError),
}

/// The dumps that are under way. Each reads the rows in key order while writes go on. Rows that are written after a dump has
/// passed them are noted for it, and dumped again.
#[derive(Clone, Default)]
pub(crate) struct Dumps(Arc<Mutex<UnderWay>>);

#[derive(Default)]
struct UnderWay {
    last: u64,
    dumps: BTreeMap<u64, Progress>,
}

struct Progress {
    /// All rows before this key are dumped; `None` once all rows are.
    next: Option<Bytes>,
    changed: BTreeSet<Bytes>,
    when_slow: WhenSlow,
}

/// What happens when a dump is so slow that [`CHANGES_MAX`] changed rows wait for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WhenSlow {
    /// Writes are held up until it is done.
    WritesWait,
    /// The dump fails, because writes must not wait for the disk that it goes to.
    GiveUp,
}

/// A dump that is under way. It ends when this is dropped.
pub(crate) struct Dump {
    number: u64,
    dumps: Dumps,
}

impl Drop for Dump {
    fn drop(&mut self) {
        self.dumps.lock().dumps.remove(&self.number);
    }
}

impl Dumps {
    pub(crate) fn begin(&self, when_slow: WhenSlow) -> Dump {
        let mut under_way = self.lock();
        under_way.last += 1;
        let number = under_way.last;
        let next = Some(Bytes::from_static(FIRST_ROW));
        under_way.dumps.insert(number, Progress { next, changed: BTreeSet::new(), when_slow });
        Dump { number, dumps: self.clone() }
    }

    /// Makes all dumps fail, because their rows were replaced.
    pub(crate) fn abandon(&self) {
        self.lock().dumps.clear();
    }

    /// Notes the keys of rows that were written. The caller holds the state's
    /// gate, so that no dump reads meanwhile.
    pub(crate) fn note_writes<'a>(&self, keys: impl Iterator<Item = &'a Bytes> + Clone) {
        if is_planted(PlantedBug::SnapshotMissesWrites) {
            return;
        }
        self.lock().dumps.retain(|_, progress| {
            let next = progress.next.as_deref();
            let behind =
                keys.clone().filter(|key| &key[..] >= FIRST_ROW && next.is_none_or(|next| &key[..] < next));
            progress.changed.extend(behind.cloned());
            progress.when_slow == WhenSlow::WritesWait || progress.changed.len() <= CHANGES_MAX
        });
    }

    fn lock(&self) -> MutexGuard<'_, UnderWay> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Dump {
    fn with<T>(&self, act: impl FnOnce(&mut Progress) -> T) -> Result<T, DumpError> {
        self.dumps.lock().dumps.get_mut(&self.number).map(act).ok_or(DumpError::Superseded)
    }
}

/// Where the rows of a dump go. It is called while writes wait.
pub(crate) trait DumpSink {
    /// Adds a row, in the order of keys.
    fn row(&mut self, key: &[u8], value: &[u8]) -> Result<(), SnapshotError>;
    /// Adds what became of a row since.
    fn redo(&mut self, redo: Redo) -> Result<(), SnapshotError>;
}

impl DumpSink for SnapshotWriter {
    fn row(&mut self, key: &[u8], value: &[u8]) -> Result<(), SnapshotError> {
        Self::row(self, key, value)
    }

    fn redo(&mut self, redo: Redo) -> Result<(), SnapshotError> {
        Self::redo(self, &redo)
    }
}

impl State {
    /// Continues a dump. Returns `None` while there is more to do, and else the log position whose state was dumped. Called
    /// again after that, it dumps what was written since.
    pub(crate) fn dump_step(
        &self,
        dump: &Dump,
        sink: &mut impl DumpSink,
    ) -> Result<Option<Applied>, DumpError> {
        // Writes wait while this is held.
        let gate = self.gate_read();
        // A state that was replaced would never change again, and its dump seem to be up to date for ever.
        self.check()?;
        let (next, changes) = dump.with(|p| (p.next.clone(), p.changed.len()))?;
        let to_the_end = changes > CHANGES_MAX;
        for _ in 0..if to_the_end { usize::MAX } else { STEP_CHANGES } {
            let Some(key) = dump.with(|progress| progress.changed.pop_first())? else { break };
            sink.redo(match self.get(&key)? {
                Some(value) => Redo::Put { key, value },
                None => Redo::Delete { key },
            })?;
        }
        if let Some(from) = &next {
            let next = self.dump_rows(from, if to_the_end { usize::MAX } else { STEP_BYTES }, sink)?;
            dump.with(|progress| progress.next = next)?;
            if !to_the_end {
                // Writes get their turn even if these were the last rows.
                return Ok(None);
            }
        }
        let is_done = dump.with(|progress| progress.next.is_none() && progress.changed.is_empty())?;
        Ok(is_done.then(|| gate.clone()))
    }

    /// Dumps rows from `from` on, and returns the key after the last one, or
    /// `None` at the end.
    fn dump_rows(
        &self,
        from: &Bytes,
        limit: usize,
        sink: &mut impl DumpSink,
    ) -> Result<Option<Bytes>, DumpError> {
        let mut bytes = 0;
        let mut stopped = Ok(None);
        self.scan(from, None, &mut |key, value| {
            bytes += key.len() + value.len();
            match sink.row(key, value) {
                Err(error) => stopped = Err(error),
                // The smallest key greater than this one.
                Ok(()) if bytes >= limit => stopped = Ok(Some([key, &[0]].concat().into())),
                Ok(()) => return ControlFlow::Continue(()),
            }
            ControlFlow::Break(())
        })?;
        Ok(stopped?)
    }
}

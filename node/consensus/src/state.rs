//! The replicated rows: applies committed entries to them, and lets readers see
//! one log index.

use std::collections::VecDeque;
use std::ops::ControlFlow;
use std::sync::{Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use mucura_metadata::{Batch, ExecuteError, ReadCache, View, ViewError, WriteSet, execute};
use openraft::EntryPayload;
use parking_lot::{RwLock, RwLockReadGuard, RwLockWriteGuard};
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use crate::dump::Dumps;
use crate::encoding::{self, WireLogId, WireMembership};
use crate::frozen::FrozenRanges;
use crate::long_read::{LongRead, ReadError};
use crate::raft_types::{Entry, LogId, Proposal, Replies, SnapshotMeta, StoredMembership};
use crate::row_digest::RowDigest;
use crate::state_store::{StateStore, StoreError, Visit};
use crate::undo_log::UndoLog;
use crate::verification::Verifications;

/// The keys of replicated rows begin here. Smaller keys belong to this crate.
pub(crate) const FIRST_ROW: &[u8] = &[1];
const APPLIED_ROW: &[u8] = &[0, 1];
const MEMBERSHIP_ROW: &[u8] = &[0, 2];
/// Other nodes can ask for the digest at this many recent log indexes.
const RECENT_DIGESTS: usize = 1 << 14;

/// Why an entry could not be applied.
#[derive(Debug, thiserror::Error)]
pub(crate) enum StateError {
    /// The state store failed, and must be deleted and rebuilt.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// This version of the program cannot apply a committed entry, so the node
    /// must stop.
    #[error("entry {index} cannot be applied: {detail}")]
    Entry { index: u64, detail: String },
    /// The log skipped or repeated an entry. Applying it would make the rows differ from those of the other
    /// nodes, so the node must stop.
    #[error("log entry {index} is refused, because the next entry to apply is {expected}")]
    OutOfOrder { index: u64, expected: u64 },
}

/// The log position of the rows.
#[derive(Clone, Default)]
pub(crate) struct Applied {
    pub(crate) last: Option<LogId>,
    pub(crate) membership: StoredMembership,
    /// The digest of all replicated rows.
    pub(crate) digest: RowDigest,
}

impl Applied {
    pub(crate) fn index(&self) -> Option<u64> {
        self.last.as_ref().map(LogId::index)
    }

    fn row(&self) -> Bytes {
        encoding::encode(&AppliedRow {
            last: self.last.as_ref().map(WireLogId::from),
            digest: self.digest,
            membership_at: self.membership.log_id().as_ref().map(WireLogId::from),
        })
    }

    pub(crate) fn meta(&self) -> SnapshotMeta {
        SnapshotMeta { last_log_id: self.last, last_membership: self.membership.clone() }
    }
}

/// The log position as it is stored in the state store. Each write of an entry
/// updates it in the same batch.
#[derive(Default, Serialize, Deserialize)]
struct AppliedRow {
    last: Option<WireLogId>,
    digest: RowDigest,
    membership_at: Option<WireLogId>,
}

/// The state of one group. One task applies entries, and any number of readers
/// each see the rows as of one log index. Calls block.
pub(crate) struct State {
    store: Box<dyn StateStore>,
    /// Locked for writing while rows change, so that no reader sees a part of a
    /// change. A writer that waits for it comes before new readers, so that no
    /// stream of reads holds up writes. (The lock of the standard library does
    /// not promise this.)
    gate: RwLock<Applied>,
    /// What long reads need to see the rows of their beginning.
    undo: Mutex<UndoLog>,
    recent_digests: Mutex<VecDeque<(Option<u64>, RowDigest)>>,
    pub(crate) dumps: Dumps,
    pub(crate) frozen: FrozenRanges,
    pub(crate) verifications: Verifications,
    pub(crate) was_verified_at_start: bool,
    applied: watch::Sender<Option<u64>>,
    bad: watch::Sender<Option<String>>,
}

impl State {
    /// Opens the state in a store, and reads all of its rows to check them
    /// against their digest.
    ///
    /// # Errors
    /// `Bad`: the store is unreadable, or rows are lost, stale or changed.
    pub(crate) fn open(store: Box<dyn StateStore>) -> Result<Self, StoreError> {
        let state = Self::open_unverified(store)?;
        check_rows(&*state.store, state.applied().digest)?;
        Ok(Self { was_verified_at_start: true, ..state })
    }

    /// Opens the state without reading its rows.
    pub(crate) fn open_unverified(store: Box<dyn StateStore>) -> Result<Self, StoreError> {
        let unreadable = |e: encoding::Malformed| StoreError::Bad(e.to_string());
        let applied = match store.get(APPLIED_ROW)? {
            Some(row) => encoding::decode("record of the applied entry", &row).map_err(unreadable)?,
            None => AppliedRow::default(),
        };
        let membership = match store.get(MEMBERSHIP_ROW)? {
            Some(row) => decode_membership(&row).map_err(unreadable)?,
            None => StoredMembership::default(),
        };
        if membership.log_id().as_ref().map(WireLogId::from) != applied.membership_at {
            return Err(StoreError::Bad(
                "the membership record does not match the record of the applied entry".into(),
            ));
        }
        let applied = Applied { last: applied.last.map(LogId::from), membership, digest: applied.digest };
        Ok(Self {
            store,
            dumps: Dumps::default(),
            frozen: FrozenRanges::default(),
            verifications: Verifications::default(),
            was_verified_at_start: false,
            applied: watch::Sender::new(applied.index()),
            bad: watch::Sender::new(None),
            gate: RwLock::new(applied),
            undo: Mutex::default(),
            recent_digests: Mutex::default(),
        })
    }

    pub(crate) fn applied(&self) -> Applied {
        self.gate_read().clone()
    }

    /// Follows the index of the last applied entry.
    pub(crate) fn watch_applied(&self) -> watch::Receiver<Option<u64>> {
        self.applied.subscribe()
    }

    /// Follows the health of the store. It becomes `Some` with the reason when
    /// the store fails.
    pub(crate) fn watch_bad(&self) -> watch::Receiver<Option<String>> {
        self.bad.subscribe()
    }

    /// Reads rows, all as of the log index that `read` gets. Changes are applied
    /// meanwhile, if the read is long. Between its steps it asks `is_wanted`
    /// whether anybody still waits for the result.
    pub(crate) fn read<T>(
        &self,
        is_wanted: &dyn Fn() -> bool,
        read: impl FnOnce(&dyn View, Option<u64>) -> T,
    ) -> Result<T, ReadError> {
        self.check()?;
        let (view, index) = LongRead::begin(self, is_wanted);
        let result = read(&view, index);
        view.end()?;
        // If the store failed meanwhile, what was read may be wrong.
        self.check()?;
        Ok(result)
    }

    /// Applies committed entries in order, and returns the outcomes of each.
    pub(crate) fn apply(&self, entries: &[Entry]) -> Result<Vec<Replies>, StateError> {
        entries.iter().map(|entry| self.apply_one(entry)).collect()
    }

    fn apply_one(&self, entry: &Entry) -> Result<Replies, StateError> {
        self.check()?;
        let mut applied = self.applied();
        let expected = applied.index().map_or(0, |last| last.saturating_add(1));
        if entry.log_id.index() != expected {
            return Err(StateError::OutOfOrder { index: entry.log_id.index(), expected });
        }
        let cannot = |detail: String| StateError::Entry { index: entry.log_id.index(), detail };
        let view = StateView(self);
        let cache = ReadCache::new(&view);
        let (mut writes, replies, membership) = match &entry.payload {
            EntryPayload::Blank => (WriteSet::new(), Vec::new(), None),
            EntryPayload::Normal(Proposal(bytes)) => {
                let batch = Batch::decode(bytes).map_err(|e| cannot(e.to_string()))?;
                // This is the only writer, so the rows do not change meanwhile.
                let executed = execute(&batch, &cache);
                self.check()?;
                // A row could not be decoded, so the store counts as damaged.
                // If the row is still bad after a rebuild, the supervisor gives
                // up.
                let damaged =
                    |e: ExecuteError| StoreError::Bad(format!("entry {}: {e}", entry.log_id.index()));
                let executed = self.note_failure(executed.map_err(damaged))?;
                (executed.writes, executed.replies, None)
            }
            EntryPayload::Membership(membership) => {
                let membership = StoredMembership::new(Some(entry.log_id), membership.clone());
                (WriteSet::new(), Vec::new(), Some(membership))
            }
        };
        if let Some(key) = writes.keys().find(|key| &key[..] < FIRST_ROW) {
            return Err(cannot(format!("it writes the reserved record {key:?}")));
        }
        let mut overwritten = Vec::with_capacity(writes.len());
        for (key, value) in &writes {
            let old = cache.cached(key).map_or_else(|| self.get(key), Ok)?;
            if let Some(old) = &old {
                applied.digest.remove(key, old);
            }
            if let Some(new) = value {
                applied.digest.add(key, new);
            }
            overwritten.push((key.clone(), old));
        }
        applied.last = Some(entry.log_id);
        if let Some(membership) = membership {
            writes.insert(Bytes::from_static(MEMBERSHIP_ROW), Some(encode_membership(&membership)));
            applied.membership = membership;
        }
        writes.insert(Bytes::from_static(APPLIED_ROW), Some(applied.row()));
        let mut gate = self.gate_write();
        self.note_failure(self.store.apply(&writes)).map_err(|e| match e {
            StoreError::Bad(_) => StateError::Store(e),
            StoreError::ValueTooLarge { .. } => cannot(e.to_string()),
        })?;
        self.dumps.note_writes(writes.keys());
        self.verifications.note_writes(&overwritten, &writes);
        self.frozen.note(&overwritten);
        self.undo().note(overwritten);
        self.remember_digest(&gate);
        *gate = applied;
        drop(gate);
        self.applied.send_replace(Some(entry.log_id.index()));
        Ok(Replies(replies))
    }

    /// Replaces all rows by those of a snapshot, whose digest is `digest`. If
    /// an error comes before the last step, the old rows are still there.
    pub(crate) fn install<E: From<StoreError>>(
        &self,
        meta: &SnapshotMeta,
        digest: RowDigest,
        rows: &mut dyn Iterator<Item = Result<(Bytes, Option<Bytes>), E>>,
    ) -> Result<(), E> {
        let mut load = self.note_failure(self.store.load())?;
        for row in rows {
            let (key, value) = row?;
            self.note_failure(load.write(key, value))?;
        }
        let applied = Applied { last: meta.last_log_id, membership: meta.last_membership.clone(), digest };
        self.note_failure(load.write(Bytes::from_static(APPLIED_ROW), Some(applied.row())))?;
        let membership = encode_membership(&meta.last_membership);
        self.note_failure(load.write(Bytes::from_static(MEMBERSHIP_ROW), Some(membership)))?;
        let mut gate = self.gate_write();
        self.dumps.abandon();
        self.verifications.restart();
        self.undo().abandon();
        self.frozen.abandon();
        self.note_failure(load.finish())?;
        *gate = applied;
        let index = gate.index();
        self.note_failure(check_rows(&*self.store, digest))?;
        drop(gate);
        self.applied.send_replace(index);
        Ok(())
    }

    /// The log index and the digest of the rows. All nodes have the same digest
    /// at the same index.
    pub(crate) fn digest(&self) -> (Option<u64>, [u8; 32]) {
        let gate = self.gate_read();
        (gate.index(), gate.digest.to_bytes())
    }

    /// The digest that the rows have or recently had at this index.
    pub(crate) fn digest_at(&self, index: u64) -> Option<[u8; 32]> {
        let current = {
            let gate = self.gate_read();
            (gate.index(), gate.digest)
        };
        let recent = self.recent_digests.lock().unwrap_or_else(PoisonError::into_inner);
        [&current]
            .into_iter()
            .chain(&*recent)
            .find(|(at, _)| *at == Some(index))
            .map(|(_, digest)| digest.to_bytes())
    }

    fn remember_digest(&self, applied: &Applied) {
        let mut recent = self.recent_digests.lock().unwrap_or_else(PoisonError::into_inner);
        recent.truncate(RECENT_DIGESTS - 1);
        recent.push_front((applied.index(), applied.digest));
    }

    /// Whether a read would have to wait for a change that is being written.
    pub(crate) fn is_being_written(&self) -> bool {
        self.gate.try_read().is_none()
    }

    pub(crate) fn size(&self) -> Result<u64, StoreError> {
        self.note_failure(self.store.size())
    }

    /// Writes everything to disk before an orderly shutdown.
    pub(crate) fn close(&self) -> Result<(), StoreError> {
        self.check()?;
        // The store cannot be read once it is closed. So this waits until short
        // reads are done, and ends long ones.
        let _gate = self.gate_write();
        self.undo().abandon();
        self.frozen.abandon();
        self.note_failure(self.store.close())
    }

    pub(crate) fn gate_read(&self) -> RwLockReadGuard<'_, Applied> {
        self.gate.read()
    }

    fn gate_write(&self) -> RwLockWriteGuard<'_, Applied> {
        self.gate.write()
    }

    pub(crate) fn undo(&self) -> MutexGuard<'_, UndoLog> {
        self.undo.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.note_failure(self.store.get(key))
    }

    pub(crate) fn scan(&self, from: &[u8], to: Option<&[u8]>, visit: Visit<'_>) -> Result<(), StoreError> {
        self.note_failure(self.store.scan(from, to, visit))
    }

    /// Fails if the store has failed, and is being replaced.
    pub(crate) fn check(&self) -> Result<(), StoreError> {
        match &*self.bad.borrow() {
            Some(detail) => Err(StoreError::Bad(detail.clone())),
            None => Ok(()),
        }
    }

    pub(crate) fn note_failure<T>(&self, result: Result<T, StoreError>) -> Result<T, StoreError> {
        if let Err(StoreError::Bad(detail)) = &result {
            self.frozen.abandon();
            self.bad.send_if_modified(|bad| {
                let first = bad.is_none();
                bad.get_or_insert_with(|| detail.clone());
                first
            });
        }
        result
    }
}

struct StateView<'a>(&'a State);

impl View for StateView<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, ViewError> {
        self.0.get(key).map_err(|e| ViewError { detail: e.to_string() })
    }

    fn scan(
        &self,
        from: &[u8],
        to: &[u8],
        visit: &mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<(), ViewError> {
        self.0.scan(from, Some(to), visit).map_err(|e| ViewError { detail: e.to_string() })
    }
}

fn check_rows(store: &dyn StateStore, expected: RowDigest) -> Result<(), StoreError> {
    let mut digest = RowDigest::default();
    store.scan(FIRST_ROW, None, &mut |key, value| {
        digest.add(key, value);
        ControlFlow::Continue(())
    })?;
    digest.compare_with(expected)
}

fn encode_membership(membership: &StoredMembership) -> Bytes {
    let at = membership.log_id().as_ref().map(WireLogId::from);
    encoding::encode(&(at, WireMembership::from(membership.membership())))
}

fn decode_membership(row: &[u8]) -> Result<StoredMembership, encoding::Malformed> {
    let (at, membership): (Option<WireLogId>, WireMembership) = encoding::decode("membership record", row)?;
    Ok(StoredMembership::new(at.map(LogId::from), membership.try_into()?))
}

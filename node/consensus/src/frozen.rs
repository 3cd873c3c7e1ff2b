//! Keeps a range of records as it was at one log index, for a read that takes many requests.
//!
//! Unlike the undo log, this remembers only changes inside the range, and only the first old value of each record.

use std::collections::BTreeMap;
use std::ops::{Bound, ControlFlow, Range};
use std::sync::{Arc, Weak};

use bytes::Bytes;
use mucura_metadata::{View, ViewError};
use parking_lot::Mutex;

use crate::consensus::Consensus;
use crate::error::ConsensusError;
use crate::state::State;
use crate::state_store::scan_below;
use crate::undo_log::{OldRow, entry_bytes};

/// The most bytes of old values that one range keeps.
const OLD_BYTES_MAX: usize = 64 << 20;
/// How many old values a scan copies at a time. It must not hold their lock while it waits for the state.
const OLD_VALUES_AT_ONCE: usize = 64;

/// The range stays frozen until all clones of this are dropped.
#[derive(Clone)]
pub struct FrozenRange(Arc<Frozen>);

struct Frozen {
    keys: Range<Bytes>,
    /// `None` once they were given up.
    old: Mutex<Option<OldValues>>,
}

#[derive(Default)]
struct OldValues {
    by_key: BTreeMap<Bytes, Option<Bytes>>,
    bytes: usize,
}

/// The frozen ranges of one state.
#[derive(Default)]
pub(crate) struct FrozenRanges(Mutex<Vec<Weak<Frozen>>>);

impl FrozenRanges {
    /// Call this before any reader can see the change.
    pub(crate) fn note(&self, overwritten: &[OldRow]) {
        self.0.lock().retain(|frozen| frozen.upgrade().is_some_and(|frozen| frozen.note(overwritten)));
    }

    /// Ends all ranges, because the records are replaced as a whole.
    pub(crate) fn abandon(&self) {
        for frozen in self.0.lock().drain(..).filter_map(|frozen| frozen.upgrade()) {
            *frozen.old.lock() = None;
        }
    }
}

impl Drop for FrozenRanges {
    fn drop(&mut self) {
        self.abandon();
    }
}

impl Frozen {
    /// Returns whether the range is still frozen.
    fn note(&self, overwritten: &[OldRow]) -> bool {
        let mut kept = self.old.lock();
        let Some(old) = &mut *kept else { return false };
        for (key, value) in overwritten.iter().filter(|(key, _)| self.keys.contains(key)) {
            old.by_key.entry(key.clone()).or_insert_with(|| {
                old.bytes += entry_bytes(key, value.as_ref());
                value.clone()
            });
        }
        kept.take_if(|old| old.bytes > OLD_BYTES_MAX).is_none()
    }

    fn read<T>(&self, read: impl FnOnce(&BTreeMap<Bytes, Option<Bytes>>) -> T) -> Result<T, ViewError> {
        let lost = || ViewError { detail: "the frozen records were given up".to_owned() };
        self.old.lock().as_ref().map(|old| read(&old.by_key)).ok_or_else(lost)
    }
}

impl State {
    pub(crate) fn freeze(&self, keys: Range<Bytes>) -> FrozenRange {
        let frozen = Arc::new(Frozen { keys, old: Mutex::new(Some(OldValues::default())) });
        self.frozen.0.lock().push(Arc::downgrade(&frozen));
        FrozenRange(frozen)
    }
}

impl Consensus {
    /// Freezes a range of this node's records as they are now.
    pub fn freeze(&self, keys: Range<Bytes>) -> Result<FrozenRange, ConsensusError> {
        Ok(self.shared.require_running()?.state.freeze(keys))
    }
}

impl FrozenRange {
    /// Shows the frozen range in a view that began after it was frozen. Other records are those of that view.
    pub fn over<'a>(&'a self, later: &'a dyn View) -> impl View + 'a {
        FrozenView { frozen: &self.0, later }
    }

    /// Whether reads fail, because too many records of the range have changed, or the node has replaced all records.
    pub fn is_lost(&self) -> bool {
        self.0.old.lock().is_none()
    }
}

struct FrozenView<'a> {
    frozen: &'a Frozen,
    later: &'a dyn View,
}

impl View for FrozenView<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, ViewError> {
        self.frozen.read(|old| old.get(key).cloned())?.map_or_else(|| self.later.get(key), Ok)
    }

    fn scan(
        &self,
        from: &[u8],
        to: &[u8],
        visit: &mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<(), ViewError> {
        let (mut from, mut flow) = (from.to_vec(), ControlFlow::Continue(()));
        while flow.is_continue() && &from[..] < to {
            let old: Vec<OldRow> = self.frozen.read(|old| {
                let inside = old.range::<[u8], _>((Bound::Included(&from[..]), Bound::Excluded(to)));
                inside.take(OLD_VALUES_AT_ONCE).map(|(key, value)| (key.clone(), value.clone())).collect()
            })?;
            let end = old
                .get(OLD_VALUES_AT_ONCE - 1)
                .map_or_else(|| to.to_vec(), |(last, _)| [last, &[0][..]].concat());
            let above = old.iter().map(|(key, value)| (key, value));
            scan_below(above, |visit| self.later.scan(&from, &end, visit), &mut |key, value| {
                flow = visit(key, value);
                flow
            })?;
            from = end;
        }
        Ok(())
    }
}

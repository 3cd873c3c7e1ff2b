//! Remembers which values changes overwrote, so that a long read can let changes
//! in and still see the rows as they were when it began.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound;

use bytes::Bytes;

/// The most bytes of overwritten rows that are remembered. Reads that would need
/// more fail.
const BYTES_MAX: usize = 16 << 20;
/// What an entry costs besides its key and value, in bytes.
const ENTRY_BYTES: usize = 128;

/// A row before a change: its key, and its value if it existed.
pub(crate) type OldRow = (Bytes, Option<Bytes>);

/// The number of the first change that a read must not see.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(crate) struct Since(u64);

/// What was overwritten since the oldest long read under way began. It is empty
/// while there is none.
#[derive(Default)]
pub(crate) struct UndoLog {
    /// The number that the next change gets.
    next: Since,
    /// Reads that began before this change can no longer be served, because what
    /// they need was forgotten.
    oldest: Since,
    /// How many reads under way began before each change.
    reads: BTreeMap<Since, usize>,
    /// For each key the changes that wrote it, in order, with the value before.
    rows: BTreeMap<Bytes, VecDeque<(Since, Option<Bytes>)>>,
    /// The changes in `rows`, in order, with the keys that each wrote.
    changes: VecDeque<(Since, Vec<Bytes>)>,
    bytes: usize,
}

impl UndoLog {
    /// Begins a read that shall see the rows as they are now. The caller calls
    /// [`UndoLog::end`] once it is done.
    pub(crate) fn begin(&mut self) -> Since {
        *self.reads.entry(self.next).or_default() += 1;
        self.next
    }

    pub(crate) fn end(&mut self, since: Since) {
        if let Some(count) = self.reads.get_mut(&since) {
            *count -= 1;
            if *count == 0 {
                self.reads.remove(&since);
            }
        }
        self.forget_unneeded();
    }

    /// Notes the old values of all rows that a change writes.
    pub(crate) fn note(&mut self, old: Vec<OldRow>) {
        if self.reads.is_empty() {
            return;
        }
        let number = self.next;
        self.next.0 += 1;
        let mut keys = Vec::with_capacity(old.len());
        for (key, value) in old {
            self.bytes += entry_bytes(&key, value.as_ref());
            keys.push(key.clone());
            self.rows.entry(key).or_default().push_back((number, value));
        }
        self.changes.push_back((number, keys));
        while self.bytes > BYTES_MAX && self.forget_first() {}
    }

    /// Ends all reads under way, because the rows were replaced as a whole or
    /// can no longer be read.
    pub(crate) fn abandon(&mut self) {
        self.next.0 += 1;
        self.oldest = self.next;
        while self.forget_first() {}
    }

    /// Whether everything that this read needs is still known.
    pub(crate) fn serves(&self, since: Since) -> bool {
        since >= self.oldest
    }

    /// What a read must see instead of the row that is there now; `None` if the
    /// row has not changed.
    pub(crate) fn before(&self, since: Since, key: &[u8]) -> Option<Option<Bytes>> {
        first_since(since, self.rows.get(key)?)
    }

    /// The rows from `from` (inclusive) to `to` (exclusive) that a read must see
    /// instead of those that are there now, in order of key. Looks at `max` rows
    /// at most; if there are more, also gives the key of the last.
    pub(crate) fn rows_before(
        &self,
        since: Since,
        from: &[u8],
        to: &[u8],
        max: usize,
    ) -> (Vec<OldRow>, Option<Bytes>) {
        let (mut old, mut looked_at) = (Vec::new(), 0);
        if from >= to {
            return (old, None);
        }
        for (key, changes) in self.rows.range::<[u8], _>((Bound::Included(from), Bound::Excluded(to))) {
            if let Some(value) = first_since(since, changes) {
                old.push((key.clone(), value));
            }
            looked_at += 1;
            if looked_at == max {
                return (old, Some(key.clone()));
            }
        }
        (old, None)
    }

    fn forget_unneeded(&mut self) {
        let needed = self.reads.keys().next().copied();
        while let Some((number, _)) = self.changes.front()
            && needed.is_none_or(|needed| *number < needed)
        {
            self.forget_first();
        }
    }

    /// Forgets the oldest change. Gives whether there was one.
    fn forget_first(&mut self) -> bool {
        let Some((number, keys)) = self.changes.pop_front() else { return false };
        self.oldest = self.oldest.max(Since(number.0 + 1));
        for key in keys {
            let Some(changes) = self.rows.get_mut(&key) else { continue };
            if let Some((_, value)) = changes.pop_front() {
                self.bytes -= entry_bytes(&key, value.as_ref());
            }
            if changes.is_empty() {
                self.rows.remove(&key);
            }
        }
        true
    }
}

fn first_since(since: Since, changes: &VecDeque<(Since, Option<Bytes>)>) -> Option<Option<Bytes>> {
    changes.iter().find(|(number, _)| *number >= since).map(|(_, value)| value.clone())
}

pub(crate) fn entry_bytes(key: &Bytes, value: Option<&Bytes>) -> usize {
    ENTRY_BYTES + key.len() + value.map_or(0, Bytes::len)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(key: u8, bytes: usize) -> Vec<OldRow> {
        vec![(Bytes::from(vec![key]), Some(Bytes::from(vec![key; bytes])))]
    }

    #[test]
    fn nothing_is_remembered_longer_than_a_read_needs_it() {
        let mut log = UndoLog::default();
        log.note(row(1, 10));
        assert_eq!(log.bytes, 0, "nobody reads");
        let first = log.begin();
        log.note(row(1, 10));
        let second = log.begin();
        log.note(row(1, 20));
        assert_eq!(log.before(first, &[1]).unwrap().unwrap().len(), 10);
        assert_eq!(log.before(second, &[1]).unwrap().unwrap().len(), 20);
        log.end(first);
        assert_eq!(log.changes.len(), 1);
        assert_eq!(log.before(second, &[1]).unwrap().unwrap().len(), 20);
        log.end(second);
        assert!(log.rows.is_empty() && log.changes.is_empty() && log.reads.is_empty());
        assert_eq!(log.bytes, 0);
    }

    #[test]
    fn memory_is_bounded_and_only_reads_that_need_more_fail() {
        let mut log = UndoLog::default();
        let old = log.begin();
        let value = 1 << 20;
        for _ in 0..BYTES_MAX / value {
            log.note(row(1, value));
        }
        let young = log.begin();
        assert!(!log.serves(old) && log.serves(young));
        for _ in 0..3 {
            log.note(row(2, value));
            assert!(log.bytes <= BYTES_MAX);
        }
        assert!(log.serves(young));
        assert_eq!(log.before(young, &[2]).unwrap().unwrap().len(), value);
        log.abandon();
        assert!(!log.serves(young));
        let next = log.begin();
        assert!(log.serves(next));
    }
}

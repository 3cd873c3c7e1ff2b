//! Long reads: they see the rows of their beginning, and hold up no change.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::ControlFlow;

use bytes::Bytes;
use mucura_metadata::View;
use proptest::prelude::*;

use super::snapshots::{empty, entry};
use crate::long_read::{ReadError, STEP_ROWS};
use crate::raft_types::Entry;
use crate::state::State;

type Rows = BTreeMap<Bytes, Bytes>;

/// Up to `max` rows from `from` to `to`.
fn rows(view: &dyn View, from: &[u8], to: &[u8], max: usize) -> Rows {
    let mut rows = Rows::new();
    let mut visit = |key: &[u8], value: &[u8]| {
        assert!(rows.last_key_value().is_none_or(|(last, _)| &last[..] < key), "in order");
        rows.insert(Bytes::copy_from_slice(key), Bytes::copy_from_slice(value));
        if rows.len() < max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    };
    view.scan(from, to, &mut visit).unwrap();
    rows
}

fn all(view: &dyn View) -> Rows {
    rows(view, &[1], &[0xff], usize::MAX)
}

fn state_of(entries: &[Entry]) -> State {
    let state = empty();
    state.apply(entries).unwrap();
    state
}

/// A state with more rows than one step reads.
fn many_rows() -> State {
    let users: Vec<(u8, bool)> = (0..=255).map(|user| (user, true)).collect();
    state_of(&[entry(0, &users)])
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]
    #[test]
    fn a_long_read_sees_the_rows_of_its_beginning(
        before in proptest::collection::vec(proptest::collection::vec(any::<(u8, bool)>(), 0..40), 1..20),
        during in proptest::collection::vec(proptest::collection::vec(any::<(u8, bool)>(), 0..8), 1..40),
        ranges in proptest::collection::vec((any::<prop::sample::Index>(), any::<prop::sample::Index>(), 1..600usize), 20),
    ) {
        let entries: Vec<Entry> =
            before.iter().chain(&during).enumerate().map(|(n, users)| entry(n as u64, users)).collect();
        let read_all = |entries| state_of(entries).read(&|| true, |view, _| all(view)).unwrap();
        let (then, later) = (read_all(&entries[..before.len()]), read_all(&entries));
        let keys: Vec<Bytes> = then.keys().chain(later.keys()).cloned().collect();

        let state = state_of(&entries[..before.len()]);
        let rest = RefCell::new(entries[before.len()..].iter());
        // Between any two steps of the read one entry is applied, which fails
        // if the read holds a lock.
        let apply_next = || {
            if let Some(entry) = rest.borrow_mut().next() {
                state.apply(std::slice::from_ref(entry)).unwrap();
            }
            true
        };
        state.read(&apply_next, |view, index| {
            assert_eq!(index, Some(before.len() as u64 - 1));
            for (from, to, max) in &ranges {
                let (from, to) = (from.get(&keys), to.get(&keys));
                let expected = match from < to {
                    true => {
                        let within = then.range::<Bytes, _>(from..to).take(*max);
                        within.map(|(key, value)| (key.clone(), value.clone())).collect()
                    },
                    false => Rows::new(),
                };
                assert_eq!(rows(view, from, to, *max), expected);
                for key in [from, to] {
                    assert_eq!(view.get(key).unwrap().as_ref(), then.get(key));
                }
            }
            for _ in 0..4 {
                assert_eq!(all(view), then);
                for key in &keys {
                    assert_eq!(view.get(key).unwrap().as_ref(), then.get(key));
                }
            }
        }).unwrap();
        let left: Vec<Entry> = rest.into_inner().cloned().collect();
        state.apply(&left).unwrap();
        assert_eq!(state.read(&|| true, |view, _| all(view)).unwrap(), later);
    }
}

#[test]
fn a_read_that_nobody_waits_for_ends_after_its_step() {
    let state = many_rows();
    let mut seen = 0;
    let read = state.read(&|| false, |view, _| {
        let scanned = view.scan(&[1], &[0xff], &mut |_, _| {
            seen += 1;
            ControlFlow::Continue(())
        });
        assert!(scanned.is_err() && view.get(&[1]).is_err());
    });
    assert_eq!(read, Err(ReadError::GivenUp));
    assert!(seen <= STEP_ROWS, "{seen} rows");
}

#[test]
fn a_long_read_fails_when_its_rows_can_no_longer_be_read() {
    let state = many_rows();
    let close = || {
        state.close().unwrap();
        true
    };
    // Whatever the reader makes of the error, its result does not count.
    let read =
        state.read(&close, |view, _| view.scan(&[1], &[0xff], &mut |_, _| ControlFlow::Continue(())).is_ok());
    assert_eq!(read, Err(ReadError::Overtaken));
}

#[test]
fn a_visitor_may_read_while_it_is_shown_rows() {
    let state = many_rows();
    let steps = RefCell::new(0);
    let count = || {
        *steps.borrow_mut() += 1;
        true
    };
    let seen = state.read(&count, |view, _| {
        let mut seen = 0;
        view.scan(&[1], &[0xff], &mut |key, value| {
            assert_eq!(view.get(key).unwrap().as_deref(), Some(value));
            assert_eq!(rows(view, key, &[0xff], 2).len().min(1), 1);
            seen += 1;
            ControlFlow::Continue(())
        })
        .unwrap();
        seen
    });
    assert_eq!(seen.unwrap(), state.read(&|| true, |view, _| all(view)).unwrap().len());
    assert!(*steps.borrow() > 1);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]
    #[test]
    fn a_frozen_range_reads_the_same_after_every_change(
        changes in proptest::collection::vec(proptest::collection::vec(any::<(u8, bool)>(), 0..120), 2..8),
        max in 1..300usize,
    ) {
        let entries: Vec<Entry> = changes.iter().zip(0..).map(|(users, index)| entry(index, users)).collect();
        let state = state_of(&entries[..1]);
        let then = state.read(&|| true, |view, _| all(view)).unwrap();
        let frozen = state.freeze(Bytes::from_static(&[1])..Bytes::from_static(&[0xff]));
        for entry in entries[1..].chunks(1) {
            state.apply(entry).unwrap();
            state.read(&|| true, |later, _| {
                let view = frozen.over(later);
                assert_eq!(all(&view), then);
                assert!(rows(&view, &[1], &[0xff], max).iter().eq(then.iter().take(max)));
                assert!(all(later).keys().all(|key| view.get(key).unwrap().as_ref() == then.get(key)));
            }).unwrap();
        }
    }
}

#[test]
fn only_changes_inside_a_frozen_range_use_its_memory() {
    let state = empty();
    let [first, second] = [1, 2].map(|table| state.freeze(vec![table].into()..vec![table + 1].into()));
    let value = Bytes::from(vec![0; 1 << 20]);
    for key in 0..64 {
        state
            .frozen
            .note(&[(vec![1, key].into(), Some(value.clone())), (vec![2, 0].into(), Some(value.clone()))]);
    }
    assert!(first.is_lost() && !second.is_lost());
    assert!(state.read(&|| true, |view, _| first.over(view).get(&[1])).unwrap().is_err());
    state.close().unwrap();
    assert!(second.is_lost());
}

//! The state machine applies only the entry that directly follows the last one.

use super::snapshots::{empty, entry};
use crate::state::{State, StateError};

fn assert_refused(state: &State, index: u64, next: u64) {
    let before = state.digest();
    let error = state.apply(&[entry(index, &[(9, true)])]).unwrap_err();
    assert!(matches!(error, StateError::OutOfOrder { expected, .. } if expected == next), "{error}");
    assert_eq!(state.digest(), before);
}

#[test]
fn a_skipped_or_repeated_entry_is_refused_and_changes_nothing() {
    let state = empty();
    assert_refused(&state, 1, 0);
    state.apply(&[entry(0, &[]), entry(1, &[])]).unwrap();
    for index in [0, 1, 3, u64::MAX] {
        assert_refused(&state, index, 2);
    }
    state.apply(&[entry(2, &[])]).unwrap();
}

#[test]
fn entries_after_a_gap_are_not_applied() {
    let state = empty();
    let error = state.apply(&[entry(0, &[]), entry(2, &[]), entry(3, &[])]).unwrap_err();
    assert_eq!(error.to_string(), "log entry 2 is refused, because the next entry to apply is 1");
    assert_eq!(state.applied().index(), Some(0));
}

//! Checks what clients were answered about one key: there must be an order of all operations in which each takes effect at one
//! instant between its begin and its end, and each read gives what was written last (`docs/CONSISTENCY.md`, section 2).
//!
//! The operations are followed in time. As the order of those under way at once is open, several states of the key are possible
//! at each moment. An operation that ends must have taken effect: states in which it cannot have are dropped. If none is left,
//! no order explains the answer.

use std::collections::{BTreeMap, BTreeSet};

use crate::history::{Action, Operation};

/// How many states a key may have at one moment before the check gives up. It takes a dozen writes at once that are all read later.
const STATES_MAX: usize = 20_000;

/// What the answers about a key show.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// There is an order that explains all answers.
    Explained,
    /// There is none.
    Violated,
    /// So many writes were under way at once that the check gave up.
    Undecided,
}

/// Checks the operations on one key, which was not there at the beginning. They may be in any order.
pub fn check_key(operations: &[Operation]) -> Verdict {
    match follow(&operations.iter().collect::<Vec<_>>()) {
        Followed::ToTheEnd => Verdict::Explained,
        Followed::Until(_) => Verdict::Violated,
        Followed::TooManyStates => Verdict::Undecided,
    }
}

/// The few operations that show why the answers about a key cannot be. The last one to end is the one that contradicts the
/// others. None if there is no contradiction.
pub fn contradiction(operations: &[Operation]) -> Option<Vec<Operation>> {
    let mut all: Vec<&Operation> = operations.iter().collect();
    let Followed::Until(end) = follow(&all) else { return None };
    all.retain(|operation| operation.began <= end);
    shorten(&mut all, end);
    all.sort_by_key(|operation| (operation.ended.unwrap_or(u64::MAX), operation.began));
    Some(all.into_iter().cloned().collect())
}

/// Leaves out what is not needed to see that the answer cannot be that came at `end`.
fn shorten(operations: &mut Vec<&Operation>, end: u64) {
    let of = |action: Action| operations.iter().copied().filter(move |operation| operation.action == action);
    // A write goes together with all reads of its value, as these would have no explanation without it. Deletions come last:
    // the reads that tell when they took effect are gone by then, or are needed.
    let puts = of(Action::Put)
        .map(|put| operations.iter().filter(|one| one.value == put.value).map(|one| one.id).collect());
    let others = of(Action::Read).chain(of(Action::Delete)).map(|operation| vec![operation.id]);
    let parts: Vec<Vec<u64>> = puts.chain(others).collect();
    for part in parts {
        let rest: Vec<&Operation> =
            operations.iter().copied().filter(|operation| !part.contains(&operation.id)).collect();
        if rest.len() < operations.len() && matches!(follow(&rest), Followed::Until(at) if at == end) {
            *operations = rest;
        }
    }
}

enum Followed {
    ToTheEnd,
    /// No state is left when the operation ends that ends at this time.
    Until(u64),
    TooManyStates,
}

/// One state in which the key may be.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct State<'a> {
    value: Option<&'a str>,
    /// The operations under way that have taken effect.
    done: BTreeSet<u64>,
}

fn follow(operations: &[&Operation]) -> Followed {
    let mut last_reads: BTreeMap<Option<&str>, u64> = BTreeMap::new();
    for read in operations.iter().filter(|operation| operation.action == Action::Read) {
        let began = last_reads.entry(read.value.as_deref()).or_default();
        *began = read.began.max(*began);
    }
    // Nobody saw the value of such a write, so it may as well not have been done.
    let is_idle = |operation: &Operation| {
        operation.ended.is_none()
            && operation.value.as_deref().is_none_or(|value| !last_reads.contains_key(&Some(value)))
            && operation.action != Action::Delete
    };
    let mut moments = Vec::new();
    for operation in operations.iter().filter(|operation| !is_idle(operation)) {
        moments.push((operation.began, false, *operation));
        moments.extend(operation.ended.map(|end| (end, true, *operation)));
    }
    // What begins in the moment in which another ends may have taken effect before it.
    moments.sort_by_key(|(at, is_end, operation)| (*at, *is_end, operation.id));
    let mut under_way: BTreeMap<u64, &Operation> = BTreeMap::new();
    let mut states = BTreeSet::from([State { value: None, done: BTreeSet::new() }]);
    for (at, is_end, operation) in moments {
        if !is_end {
            under_way.insert(operation.id, operation);
            continue;
        }
        let is_read_later =
            |put: &Operation| last_reads.get(&put.value.as_deref()).is_some_and(|began| *began > at);
        let Some(mut after) = states_after(operation, states, &under_way, is_read_later) else {
            return Followed::TooManyStates;
        };
        if after.is_empty() {
            return Followed::Until(at);
        }
        under_way.remove(&operation.id);
        forget_done(&mut after, &mut under_way);
        states = after;
    }
    Followed::ToTheEnd
}

/// The states that are possible once an operation has ended. None: there are too many.
fn states_after<'a>(
    ended: &'a Operation,
    before: BTreeSet<State<'a>>,
    under_way: &BTreeMap<u64, &'a Operation>,
    is_read_later: impl Fn(&Operation) -> bool,
) -> Option<BTreeSet<State<'a>>> {
    let mut after = BTreeSet::new();
    let mut met = before.clone();
    let mut open: Vec<State<'a>> = before.into_iter().collect();
    while let Some(mut state) = open.pop() {
        let is_read_now = ended.action == Action::Read && state.value == ended.value.as_deref();
        if state.done.remove(&ended.id) || is_read_now {
            after.insert(state);
            continue;
        }
        let pending = |action| {
            let done = &state.done;
            under_way.values().copied().filter(move |one| one.action == action && !done.contains(&one.id))
        };
        // Right before any write, the old value can be read, and so can every put whose readers have all begun. Doing all that
        // now rules out no later answer, and spares the check each order of it.
        let spent: Vec<&Operation> = pending(Action::Put).filter(|put| !is_read_later(put)).collect();
        let is_given = |read: &&Operation| {
            read.value.as_deref() == state.value || spent.iter().any(|put| put.value == read.value)
        };
        let mut done = state.done.clone();
        done.extend(pending(Action::Read).filter(is_given).chain(spent.iter().copied()).map(|one| one.id));
        // Deletions are all alike, so the one that ends first stands for the others.
        let deletion = pending(Action::Delete).min_by_key(|deletion| deletion.ended.unwrap_or(u64::MAX));
        for write in pending(Action::Put).chain(deletion) {
            let mut next = State { value: write.value.as_deref(), done: done.clone() };
            next.done.insert(write.id);
            if met.insert(next.clone()) {
                open.push(next);
            }
        }
        if met.len() > STATES_MAX {
            return None;
        }
    }
    Some(after)
}

/// Forgets the writes without an answer that have taken effect in every state.
fn forget_done(states: &mut BTreeSet<State<'_>>, under_way: &mut BTreeMap<u64, &Operation>) {
    let is_lost = |id: &u64| under_way.get(id).is_some_and(|operation| operation.ended.is_none());
    let mut done: BTreeSet<u64> = under_way.keys().copied().filter(is_lost).collect();
    done.retain(|id| states.iter().all(|state| state.done.contains(id)));
    if done.is_empty() {
        return;
    }
    under_way.retain(|id, _| !done.contains(id));
    *states = std::mem::take(states)
        .into_iter()
        .map(|mut state| {
            state.done.retain(|id| !done.contains(id));
            state
        })
        .collect();
}

#[cfg(test)]
mod tests;

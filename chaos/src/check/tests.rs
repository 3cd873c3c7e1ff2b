//! Tests the check against all orders of small histories, and on histories that were spoiled on purpose.

use proptest::prelude::*;

use super::*;

fn operation(id: u64, action: Action, value: Option<&str>, began: u64, ended: Option<u64>) -> Operation {
    let (client, value) = (format!("client {id}"), value.map(str::to_owned));
    Operation { id, client, key: "k".to_owned(), action, value, began, ended }
}

fn put(id: u64, value: &str, began: u64, ended: u64) -> Operation {
    operation(id, Action::Put, Some(value), began, Some(ended))
}

fn read(id: u64, value: Option<&str>, began: u64, ended: u64) -> Operation {
    operation(id, Action::Read, value, began, Some(ended))
}

fn is_explained(history: &[Operation]) -> bool {
    check_key(history) == Verdict::Explained
}

#[test]
fn a_write_that_was_acknowledged_must_be_seen() {
    assert!(is_explained(&[put(1, "a", 0, 10), read(2, Some("a"), 11, 12)]));
    assert!(!is_explained(&[put(1, "a", 0, 10), read(2, None, 11, 12)]));
    assert!(is_explained(&[put(1, "a", 0, 10), read(2, None, 9, 12)]), "they were under way at once");
}

#[test]
fn what_was_replaced_does_not_come_back() {
    let both = [put(1, "a", 0, 10), put(2, "b", 11, 20)];
    let then = |value, began| [both.to_vec(), vec![read(3, Some(value), began, 30)]].concat();
    assert!(is_explained(&then("b", 21)));
    assert!(!is_explained(&then("a", 21)));
    assert!(is_explained(&then("a", 15)));
}

#[test]
fn two_readers_agree_on_the_order_of_writes_under_way_at_once() {
    let writes = [put(1, "a", 0, 100), put(2, "b", 0, 100)];
    let reads = |values: [&str; 3]| {
        let reads = (0..).zip(values).map(|(n, value)| read(3 + n, Some(value), 10 + 20 * n, 20 + 20 * n));
        writes.iter().cloned().chain(reads).collect::<Vec<_>>()
    };
    assert!(is_explained(&reads(["a", "b", "b"])));
    assert!(!is_explained(&reads(["a", "b", "a"])));
}

#[test]
fn a_write_without_an_answer_is_done_at_any_time_or_never_but_once() {
    let lost = operation(1, Action::Put, Some("lost"), 0, None);
    let history = |reads: &[&str]| {
        let reads = (0..).zip(reads).map(|(n, value)| read(9 + n, Some(value), 30 + 20 * n, 40 + 20 * n));
        [lost.clone(), put(2, "a", 10, 20)].into_iter().chain(reads).collect::<Vec<_>>()
    };
    assert!(is_explained(&history(&["a", "a"])));
    assert!(is_explained(&history(&["a", "lost"])));
    assert!(!is_explained(&history(&["lost", "a"])));
}

#[test]
fn the_operations_that_show_the_fault_are_left() {
    let quiet = (0..50).flat_map(|n| {
        let value = n.to_string();
        [put(3 * n, &value, 100 * n, 100 * n + 10), read(3 * n + 1, Some(&value), 100 * n + 20, 100 * n + 30)]
    });
    let wrong = read(1000, Some("48"), 4950, 4960);
    let history: Vec<Operation> = quiet.chain([wrong.clone()]).collect();
    let shown = contradiction(&history).unwrap();
    assert_eq!(shown, [put(144, "48", 4800, 4810), put(147, "49", 4900, 4910), wrong]);
}

#[test]
fn a_deletion_that_matters_is_shown() {
    let delete = |id, began, ended| operation(id, Action::Delete, None, began, Some(ended));
    let came_back =
        [put(1, "a", 0, 10), delete(2, 11, 20), read(3, None, 21, 30), read(4, Some("a"), 31, 40)];
    let shown = contradiction(&came_back).unwrap();
    assert_eq!(shown, [came_back[0].clone(), came_back[1].clone(), came_back[3].clone()]);
    // The deletion may have come after the write, but for the read between.
    let lost = [delete(1, 0, 30), put(2, "b", 10, 20), read(3, Some("b"), 40, 50), read(4, None, 60, 70)];
    assert_eq!(contradiction(&lost).unwrap(), lost[1..]);
    assert_eq!(contradiction(&lost[..3]), None);
}

#[test]
fn many_deletions_without_an_answer_do_not_stop_the_check() {
    let lost = (0..200).map(|n| operation(n, Action::Delete, None, n, None));
    let seen = (0..200).flat_map(|n| {
        let (id, at) = (1000 + 3 * n, 1000 + 100 * n);
        let value = id.to_string();
        [
            put(id, &value, at, at + 10),
            read(id + 1, Some(&value), at + 20, at + 30),
            read(id + 2, None, at + 40, at + 50),
        ]
    });
    assert!(is_explained(&lost.chain(seen).collect::<Vec<_>>()));
}

#[test]
fn many_requests_that_wait_for_a_slow_site_do_not_stop_the_check() {
    let waiting = (0..30).flat_map(|n| {
        let value = n.to_string();
        [
            put(3 * n, &value, n, 100 + n),
            read(3 * n + 1, Some(&value), n, 200 - n),
            operation(3 * n + 2, Action::Delete, None, n, Some(110 + n)),
        ]
    });
    let mut history: Vec<Operation> = waiting.chain([read(100, Some("29"), 300, 310)]).collect();
    assert!(is_explained(&history));
    history.push(read(101, None, 320, 330));
    assert_eq!(check_key(&history), Verdict::Violated);
}

/// Tries every order, and leaves out any writes without an answer.
fn has_an_order(left: &[&Operation], value: Option<&str>) -> bool {
    let Some(first_end) = left.iter().filter_map(|operation| operation.ended).min() else { return true };
    left.iter().enumerate().filter(|(_, next)| next.began <= first_end).any(|(place, next)| {
        let rest: Vec<&Operation> = [&left[..place], &left[place + 1..]].concat();
        match next.action {
            Action::Read => next.value.as_deref() == value && has_an_order(&rest, value),
            _ => has_an_order(&rest, next.value.as_deref()),
        }
    })
}

fn history() -> impl Strategy<Value = Vec<Operation>> {
    let one = (0..5u8, 0..4usize, 0..20u64, proptest::option::weighted(0.85, 0..8u64));
    proptest::collection::vec(one, 0..8).prop_map(|drawn| {
        let values = ["0", "1", "2", "3", "4", "5", "6", "7"];
        (0..)
            .zip(drawn)
            .map(|(place, (kind, of, began, lasted))| {
                let (id, ended) = (place as u64, lasted.map(|lasted| began + lasted));
                match kind {
                    0 | 1 => operation(id, Action::Put, Some(values[place]), began, ended),
                    2 => operation(id, Action::Delete, None, began, ended),
                    _ => read(id, (of > 0).then(|| values[of - 1]), began, ended.unwrap_or(began)),
                }
            })
            .collect()
    })
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(50_000) })]

    #[test]
    fn an_answer_is_explained_if_any_order_explains_it(history in history()) {
        let all: Vec<&Operation> = history.iter().collect();
        prop_assert_eq!(is_explained(&history), has_an_order(&all, None));
    }
}

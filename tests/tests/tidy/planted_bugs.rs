//! Planted bugs stay out of the correct path: each is a branch of its own, and the code reads correctly
//! when that branch is deleted.

use crate::code;
use crate::tree::Tree;

const CALL: &str = "is_planted(PlantedBug::";

/// Says where `is_planted` is anything but the first condition of an `if` without `else`.
pub(crate) fn in_branches_of_their_own(tree: &Tree) -> Vec<String> {
    let mut violations = Vec::new();
    for (path, text) in code::production_files(tree, "node/") {
        for (at, _) in text.match_indices(CALL) {
            let (before, call) = text.split_at(at);
            if !is_own_branch(before, call) {
                let bug = code::words(&call[CALL.len()..]).next().unwrap_or_default();
                violations
                    .push(format!("{path}: write {bug} as `if is_planted(..) {{ .. }}` without `else`"));
            }
        }
    }
    violations
}

fn is_own_branch(before: &str, call: &str) -> bool {
    let begins_statement = before
        .trim_end()
        .strip_suffix("if")
        .is_some_and(|before| before.trim_end().ends_with([';', '{', '}']));
    let Some(block) = call.find('{') else { return false };
    let after = &call[code::matching(call, block, '{', '}')..];
    begins_statement && !call[..block].contains(" || ") && code::words(after).next() != Some("else")
}

#[test]
fn a_planted_bug_inside_the_correct_path_is_seen() {
    let violations = |body: &str| {
        let mut tree = Tree::default();
        tree.put("node/store/src/lib.rs", &format!("fn write() {{\n    {body}\n}}\n"));
        in_branches_of_their_own(&tree).len()
    };
    assert_eq!(violations("if is_planted(PlantedBug::A) { return; } sync();"), 0);
    assert_eq!(violations("if is_planted(PlantedBug::A) && is_last { return; } sync();"), 0);
    assert_eq!(violations("if !is_planted(PlantedBug::A) { sync(); }"), 1);
    assert_eq!(violations("if is_bad && !is_planted(PlantedBug::A) { fail(); }"), 1);
    assert_eq!(violations("if is_planted(PlantedBug::A) || is_old { remove(); }"), 1);
    assert_eq!(violations("if is_planted(PlantedBug::A) { skip(); } else { sync(); }"), 1);
    assert_eq!(violations("let most = if is_planted(PlantedBug::A) { 1 } else { 9 };"), 1);
}

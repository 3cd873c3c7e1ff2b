//! The commit is found in clones, worktrees and archives.

#![allow(clippy::unwrap_used)]

// A crate of macros can export nothing else.
#[path = "../src/commit.rs"]
mod commit;

use std::path::{Path, PathBuf};

use commit::Commit;

const ID: &str = "0123456789abcdef0123456789abcdef01234567";
const OTHER_ID: &str = "ffffffffffffffffffffffffffffffffffffffff";
const PLACEHOLDER: (&str, &str) = ("source/node/version/archive-commit", "$Format:%H$");

/// The commit of the tree in `source`, and the names of the files that it depends on.
fn find(files: &[(&str, &str)]) -> (Option<String>, Vec<String>) {
    // Dependencies of this crate, such as `tempfile`, would be compiled a second time for the host.
    let own = format!("commit-{}-{:?}", std::process::id(), std::thread::current().id());
    let top = Path::new(env!("CARGO_TARGET_TMPDIR")).join(own);
    std::fs::create_dir_all(&top).unwrap();
    let top = top.canonicalize().unwrap();
    for (path, text) in files {
        std::fs::create_dir_all(top.join(path).parent().unwrap()).unwrap();
        std::fs::write(top.join(path), format!("{text}\n")).unwrap();
    }
    let commit = Commit::find(&top.join("source"));
    let name =
        |path: &PathBuf| path.canonicalize().unwrap().strip_prefix(&top).unwrap().display().to_string();
    let sources = commit.sources.iter().map(name).collect();
    std::fs::remove_dir_all(&top).unwrap();
    (commit.id, sources)
}

#[test]
fn a_clone_has_the_commit_of_its_branch_or_of_its_detached_head() {
    let on_main = ("source/.git/HEAD", "ref: refs/heads/main");
    let packed = format!("# pack-refs\n{OTHER_ID} refs/heads/a/main\n{ID} refs/heads/main");
    let packed = ("source/.git/packed-refs", packed.as_str());
    let (id, sources) = find(&[PLACEHOLDER, on_main, packed, ("source/.git/logs/HEAD", "")]);
    assert_eq!(id.as_deref(), Some(ID));
    assert_eq!(sources, ["source/.git/HEAD", "source/.git/logs/HEAD"]);

    let (id, sources) = find(&[PLACEHOLDER, on_main, packed, ("source/.git/refs/heads/main", OTHER_ID)]);
    assert_eq!(id.as_deref(), Some(OTHER_ID));
    assert_eq!(sources, ["source/.git/HEAD", "source/.git/refs/heads/main"]);

    assert_eq!(find(&[PLACEHOLDER, ("source/.git/HEAD", ID)]).0.as_deref(), Some(ID));
}

#[test]
fn a_worktree_has_the_commit_of_its_own_branch() {
    let (id, sources) = find(&[
        PLACEHOLDER,
        ("source/.git", "gitdir: ../repo/worktrees/a"),
        ("repo/HEAD", OTHER_ID),
        ("repo/refs/heads/a", ID),
        ("repo/worktrees/a/HEAD", "ref: refs/heads/a"),
        ("repo/worktrees/a/commondir", "../.."),
    ]);
    assert_eq!(id.as_deref(), Some(ID));
    assert_eq!(sources, ["repo/worktrees/a/HEAD", "repo/refs/heads/a"]);
}

#[test]
fn sources_without_git_never_get_the_commit_of_a_repository_above_them() {
    let above = (".git/HEAD", OTHER_ID);
    assert_eq!(find(&[(PLACEHOLDER.0, ID), above]).0.as_deref(), Some(ID));
    assert_eq!(find(&[PLACEHOLDER, above]), (None, Vec::new()));
}

//! Finds the commit of a source tree: a clone, a worktree or an unpacked `git archive`.
//!
//! Git's files are read directly, because `cargo install --git` works on machines without the `git` program.

use std::path::{Path, PathBuf};
use std::process::Command;

/// `git archive` replaces the placeholder in this file by the commit id. The path is relative to the root of
/// the source tree.
pub(crate) const ARCHIVE_FILE: &str = "node/version/archive-commit";

#[derive(Debug, Default)]
pub(crate) struct Commit {
    /// None if the source tree does not record its commit.
    pub(crate) id: Option<String>,
    /// Existing files, at least one of which changes or disappears when another commit is checked out.
    pub(crate) sources: Vec<PathBuf>,
}

impl Commit {
    /// Looks only at `root`: a repository further up belongs to another project.
    pub(crate) fn find(root: &Path) -> Self {
        let archive_file = root.join(ARCHIVE_FILE);
        match read(&archive_file).filter(|id| is_commit_id(id)) {
            Some(id) => Self { id: Some(id), sources: vec![archive_file] },
            None => Self::of_repository(root).unwrap_or_default(),
        }
    }

    fn of_repository(root: &Path) -> Option<Self> {
        // In a worktree, `.git` is a file that names the worktree's own directory, and branches are stored in
        // a directory that all worktrees share.
        let own = match read(&root.join(".git")) {
            Some(link) => root.join(link.strip_prefix("gitdir: ")?),
            None => root.join(".git"),
        };
        let shared = read(&own.join("commondir")).map_or_else(|| own.clone(), |path| own.join(path));
        let head = read(&own.join("HEAD"))?;
        // The reflog shows a commit to a packed branch, which has no file of its own yet.
        let mut sources = vec![own.join("HEAD"), own.join("logs/HEAD")];
        sources.extend([&own, &shared].map(|dir| dir.join("reftable/tables.list")));
        let id = match head.strip_prefix("ref: ") {
            Some(branch) => {
                sources.push(shared.join(branch));
                read(&shared.join(branch)).or_else(|| packed_ref(&shared, branch))
            }
            None => Some(head),
        };
        sources.retain(|path| path.is_file());
        Some(Self { id: id.filter(|id| is_commit_id(id)).or_else(|| rev_parse(&own)), sources })
    }
}

fn packed_ref(git_dir: &Path, branch: &str) -> Option<String> {
    let refs = read(&git_dir.join("packed-refs"))?;
    let (id, _) = refs.lines().filter_map(|line| line.split_once(' ')).find(|(_, name)| *name == branch)?;
    Some(id.to_owned())
}

/// Asks `git`, for repositories that store their branches in the binary reftable format.
fn rev_parse(git_dir: &Path) -> Option<String> {
    let output =
        Command::new("git").arg("--git-dir").arg(git_dir).args(["rev-parse", "HEAD"]).output().ok()?;
    let id = String::from_utf8(output.stdout).ok()?.trim().to_owned();
    is_commit_id(&id).then_some(id)
}

fn is_commit_id(text: &str) -> bool {
    text.len() >= 40 && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

fn read(path: &Path) -> Option<String> {
    Some(std::fs::read_to_string(path).ok()?.trim().to_owned())
}

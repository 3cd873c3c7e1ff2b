//! Pages suit their readers: users do not know which release their site runs, and an installed manual has no
//! source code beside it.

use std::path::Path;

use regex::Regex;

use crate::links;
use crate::tree::Tree;

/// A format version, or a release of Mucura. Addresses and the versions of other programs do not match.
const VERSION: &str =
    r"(?i)format[\s-]+versions?|\b(releases?|mucura)\s+v?\d+\.\d+|(^|[^\w.])v?0\.\d+\.\d+\.?([^\w.]|$)";

/// The pages for readers who have only a package, by the beginning of their paths.
const READ_WITHOUT_SOURCES: [&str; 7] = [
    "docs/users/",
    "docs/operators/",
    "docs/runbooks/",
    "docs/reference/",
    "docs/CONCEPTS.md",
    "docs/CONSISTENCY.md",
    "docs/GLOSSARY.md",
];
const SOURCE_FOLDERS: [&str; 4] = ["node", "tests", "cluster-tools", "chaos"];

/// Says where a page for users mentions a release or a format version.
pub(crate) fn no_versions_for_users(tree: &Tree) -> Vec<String> {
    let version = Regex::new(VERSION).unwrap();
    let mut violations = Vec::new();
    for (path, text) in tree.files_ending(&[".md"]).filter(|(path, _)| path.starts_with("docs/users/")) {
        for found in version.find_iter(text) {
            violations.push(format!("{path}: \"{}\" belongs in the changelog", found.as_str().trim()));
        }
    }
    violations
}

/// Says where a page for users or operators links into the source code.
pub(crate) fn no_links_to_sources(tree: &Tree) -> Vec<String> {
    let mut violations = Vec::new();
    for (path, text) in tree.files_ending(&[".md"]) {
        if !READ_WITHOUT_SOURCES.iter().any(|beginning| path.starts_with(beginning)) {
            continue;
        }
        let folder = Path::new(path).parent().unwrap_or(Path::new(""));
        for target in links::links(text) {
            let place = links::normal(&folder.join(&target)).unwrap_or_default();
            if SOURCE_FOLDERS.iter().any(|source| Path::new(&place).starts_with(source)) {
                violations.push(format!("{path}: {target} is not part of the installed manual"));
            }
        }
    }
    violations
}

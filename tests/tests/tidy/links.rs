//! Relative links in documents lead to a file or folder that exists, and what a
//! document says to stand in a source file does stand there.

use std::collections::BTreeSet;
use std::path::{Component, Path};

use crate::code;
use crate::tree::Tree;

/// Says which links lead nowhere.
pub(crate) fn resolve(tree: &Tree) -> Vec<String> {
    let mut violations = Vec::new();
    for (path, text) in tree.files_ending(&[".md"]) {
        let folder = Path::new(path).parent().unwrap_or(Path::new(""));
        for target in links(text) {
            let file = target.split('#').next().unwrap_or_default();
            if file.is_empty() || is_absolute(&target) {
                continue;
            }
            match normal(&folder.join(file)) {
                Some(place) if place.is_empty() || tree.paths.contains(&place) => {}
                _ => violations.push(format!("{path}: {target} leads nowhere")),
            }
        }
    }
    violations
}

/// Says which names of the form "`name` in [file.rs](path)" do not stand in that
/// file. Several names before one link are joined by commas or "and".
pub(crate) fn names_stand_in_their_file(tree: &Tree) -> Vec<String> {
    let mut violations = Vec::new();
    for (path, text) in tree.files_ending(&[".md"]) {
        let folder = Path::new(path).parent().unwrap_or(Path::new(""));
        let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
        let mut parts = text.split("` in [").peekable();
        while let (Some(before), Some(link)) = (parts.next(), parts.peek()) {
            let target = link.split_once("](").and_then(|(_, rest)| rest.split([')', '#']).next());
            let Some(target) = target.filter(|target| target.ends_with(".rs") && !is_absolute(target)) else {
                continue;
            };
            let Some(source) = normal(&folder.join(target)).and_then(|file| tree.files.get(&file)) else {
                continue;
            };
            let known: BTreeSet<&str> = code::words(source).collect();
            for name in names_at_the_end(before) {
                if !code::words(name).all(|word| known.contains(word)) {
                    violations.push(format!("{path}: `{name}` does not stand in {target}"));
                }
            }
        }
    }
    violations
}

/// The names in backticks that end `text`, whose last backtick is cut off.
fn names_at_the_end(text: &str) -> Vec<&str> {
    let mut names = Vec::new();
    let mut quoted = text.rsplit('`');
    while let Some(name) = quoted.next() {
        names.push(name);
        if !quoted.next().is_some_and(|between| [", ", " and "].contains(&between)) {
            break;
        }
    }
    names
}

fn is_absolute(target: &str) -> bool {
    ["http://", "https://", "mailto:"].iter().any(|scheme| target.starts_with(scheme))
}

/// The targets of `[text](target)`, code left out.
pub(crate) fn links(text: &str) -> Vec<String> {
    let mut found = Vec::new();
    let mut in_code = false;
    for line in text.lines() {
        if line.trim_start().starts_with("```") {
            in_code = !in_code;
            continue;
        }
        if in_code {
            continue;
        }
        let prose: String = line.split('`').step_by(2).collect::<Vec<_>>().join("``");
        for rest in prose.split("](").skip(1) {
            if let Some((target, _)) = rest.split_once(')') {
                found.push(target.split_whitespace().next().unwrap_or_default().to_owned());
            }
        }
    }
    found
}

/// The path without `.` and `..`; none if it leaves the repository.
pub(crate) fn normal(path: &Path) -> Option<String> {
    let mut parts: Vec<&str> = Vec::new();
    for component in path.components() {
        match component {
            Component::Normal(part) => parts.push(part.to_str()?),
            Component::CurDir => {}
            Component::ParentDir => {
                parts.pop()?;
            }
            Component::RootDir | Component::Prefix(_) => return None,
        }
    }
    Some(parts.join("/"))
}

//! The parts of `node/store` depend on each other in one direction, and none holds the whole store.

use crate::code::{production_files, words};
use crate::tree::Tree;
use crate::{holds, repository};

const SOURCES: &str = "node/store/src/";

const MAINTENANCE: &[&str] = &["upkeep", "Survey", "LocalDrives", "Nodes"];
const OBJECTS: &[&str] = &["Objects"];
const KEYS: &[&str] = &["NodeKeys"];
const CHUNK_IO: &[&str] = &["ChunkIo"];

/// The beginnings of the paths of a part's files, and the parts that these files may not name.
const PARTS: [(&[&str], &[&[&str]]); 4] = [
    (
        &["site/metadata.rs", "site/chunk_records.rs", "gateway", "shards", "work/"],
        &[KEYS, CHUNK_IO, OBJECTS, MAINTENANCE],
    ),
    (&["encryption/node_keys.rs"], &[CHUNK_IO, OBJECTS, MAINTENANCE]),
    (&["chunk_io"], &[KEYS, OBJECTS, MAINTENANCE]),
    (&["objects", "body", "encryption"], &[MAINTENANCE]),
];

/// The files that define the handles of callers, which do hold the whole store.
const HANDLES: [&str; 2] = ["store.rs", "fresh.rs"];

fn sources(tree: &Tree) -> impl Iterator<Item = (String, String)> {
    let files = production_files(tree, "node/store").into_iter();
    files.filter_map(|(path, text)| Some((path.strip_prefix(SOURCES)?.to_owned(), text)))
}

fn upward_names(tree: &Tree) -> Vec<String> {
    let mut violations = Vec::new();
    for (path, text) in sources(tree) {
        let part = PARTS.iter().find(|(starts, _)| starts.iter().any(|start| path.starts_with(start)));
        let Some((_, above)) = part else { continue };
        for name in above.concat().into_iter().filter(|name| words(&text).any(|word| word == *name)) {
            violations.push(format!("{SOURCES}{path} names {name}, which belongs to a part above it"));
        }
    }
    violations
}

/// Files may import the handles and add methods to them. Any other mention could keep one.
fn held_handles(tree: &Tree) -> Vec<String> {
    let mut violations = Vec::new();
    for (path, text) in sources(tree).filter(|(path, _)| !HANDLES.contains(&path.as_str())) {
        for line in text.lines().map(str::trim) {
            let is_import = line.starts_with("use ") || line.starts_with("pub use ");
            let is_impl =
                line.starts_with("impl ") && (line.ends_with(" Store {") || line.ends_with(" Fresh {"));
            // Error enums have a variant of this name.
            let is_variant = line.starts_with("Store(");
            if !is_import
                && !is_impl
                && !is_variant
                && words(line).any(|word| matches!(word, "Store" | "Fresh"))
            {
                violations.push(format!(
                    "{SOURCES}{path} holds the whole store; pass only the parts it uses: {line}"
                ));
            }
        }
    }
    violations
}

fn remote_variants(tree: &Tree) -> Vec<String> {
    let files = ["node/store", "node/sites", "node/s3", "node/files", "node/dav"]
        .into_iter()
        .flat_map(|folder| production_files(tree, folder));
    files
        .filter(|(path, text)| path != "node/store/src/body/remote.rs" && text.contains("Body::Elsewhere"))
        .map(|(path, _)| {
            format!("{path} names Body::Elsewhere; use Location in node/store/src/body/remote.rs")
        })
        .collect()
}

#[test]
fn parts_of_the_store_name_only_parts_below_them() {
    holds(upward_names);
}

#[test]
fn no_part_or_job_holds_the_whole_store() {
    holds(held_handles);
}

#[test]
fn one_file_knows_the_kinds_of_remote_bodies() {
    holds(remote_variants);
}

#[test]
fn each_rule_about_the_store_reports_a_violation() {
    let count = |rule: fn(&Tree) -> Vec<String>, file: &str, line: &str| {
        let (mut tree, path) = (repository().clone(), format!("{SOURCES}{file}"));
        let text = format!("{line}\n{}", tree.files[&path]);
        tree.put(&path, &text);
        rule(&tree).len()
    };
    assert_eq!(count(upward_names, "chunk_io/read.rs", "use crate::objects::Objects;"), 1);
    assert_eq!(count(upward_names, "objects/commit.rs", "use crate::upkeep::pace::Throttle;"), 1);
    assert_eq!(count(held_handles, "upkeep/scrub.rs", "struct Job(Store);"), 1);
    assert_eq!(count(remote_variants, "body/read.rs", "const BODY: Body = Body::Elsewhere;"), 1);
}

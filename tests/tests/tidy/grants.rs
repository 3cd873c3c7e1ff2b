//! Front ends read the contents of a bucket only through a grant of the access decision.

use crate::code::{production_files, words};
use crate::tree::Tree;
use crate::{holds, repository};

/// The crates that serve users, and the one folder of them in which grants are made and used for reading.
const FRONT_ENDS: [&str; 5] =
    ["node/s3/src", "node/files/src", "node/dav/src", "node/console/src", "node/people/src"];
const GRANTS: &str = "node/s3/src/access/";

/// The functions of `mucura-metadata` and `Fresh` that list or look up objects without a decision.
const QUERIES: [&str; 23] = [
    "all_trash",
    "current_version",
    "earlier_versions",
    "folder_records",
    "has_keys",
    "hiding_markers",
    "last_removed",
    "list_files",
    "list_files_within",
    "list_folders",
    "list_objects",
    "list_subfolders",
    "list_trash",
    "list_uploads",
    "list_versions",
    "newest_version",
    "replaced_versions",
    "trashed_at",
    "version_at",
    "versions_from",
    "visible_folder",
    "visit_trash",
    "visit_versions",
];
/// Queries whose names are also ordinary words, as they are called.
const CALLS: [&str; 4] = ["fresh.object(", "fresh().await?.object(", "fresh.upload(", "metadata::version("];
/// The handler and the XML writer of the S3 operation have the name of a query.
const NAMESAKES: [&str; 4] =
    ["xml::list_objects", "listing::list_objects", "fn list_objects", "xml::list_versions"];

fn raw_queries(tree: &Tree) -> Vec<String> {
    let mut violations = Vec::new();
    let files = FRONT_ENDS.iter().flat_map(|folder| production_files(tree, folder));
    for (path, text) in files.filter(|(path, _)| !path.starts_with(GRANTS)) {
        let text = NAMESAKES.iter().fold(text, |text, namesake| text.replace(namesake, ""));
        let compact: String = text.split_whitespace().collect();
        let queries = QUERIES.iter().filter(|query| words(&text).any(|word| word == **query));
        for query in queries.chain(CALLS.iter().filter(|call| compact.contains(*call))) {
            violations.push(format!("{path} reads a bucket with `{query}`; use a grant"));
        }
    }
    violations
}

#[test]
fn front_ends_read_buckets_only_through_grants() {
    holds(raw_queries);
}

#[test]
fn a_raw_query_in_a_front_end_or_the_file_layer_is_reported() {
    let mut tree = repository().clone();
    tree.put("node/console/src/zip.rs", "fn f() { mucura_metadata::list_objects(view, id, &query); }");
    tree.put("node/files/src/copy.rs", "fn f() { call\n.fresh\n.object(id, key, None); }");
    tree.put("node/dav/src/propfind.rs", "fn f() { fresh.list_files(id, None, query); }");
    assert_eq!(raw_queries(&tree).len(), 3);
}

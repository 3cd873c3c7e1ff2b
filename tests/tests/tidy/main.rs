//! The rules of the house, held by a test so that they stay true without
//! anyone watching: who may import and name what, how long a file may get,
//! what lies at the top, which licences and markers are accepted, which words are
//! not, and that the documents' links lead to what they name.
//!
//! Every rule is a function from a [`tree::Tree`] to the list of its
//! violations. `planted` breaks each rule once in a made-up tree and sees it
//! reported, so that no rule can go blind.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "all of this is a test")]

mod audience;
mod code;
mod files;
mod grants;
mod layers;
mod licences;
mod links;
mod names;
mod planted;
mod planted_bugs;
mod store_parts;
mod tree;
mod vocabulary;
mod words;

use std::sync::OnceLock;

use tree::Tree;

/// The repository itself, read once.
fn repository() -> &'static Tree {
    static TREE: OnceLock<Tree> = OnceLock::new();
    TREE.get_or_init(Tree::of_this_repository)
}

fn holds(rule: fn(&Tree) -> Vec<String>) {
    let violations = rule(repository());
    assert!(violations.is_empty(), "{} violations:\n  {}", violations.len(), violations.join("\n  "));
}

#[test]
fn imports_go_strictly_down() {
    holds(layers::imports_go_down);
}

#[test]
fn manifests_name_only_what_the_crate_may_name() {
    holds(names::manifests);
}

#[test]
fn sources_name_only_what_the_crate_may_name() {
    holds(names::sources);
}

#[test]
fn no_source_file_is_longer_than_800_lines() {
    for warning in files::long_files(repository()) {
        println!("warning: {warning}");
    }
    holds(files::too_long_files);
}

#[test]
fn the_top_level_is_as_agreed() {
    holds(files::top_level);
}

#[test]
fn no_file_is_named_after_nothing() {
    holds(files::empty_names);
}

#[test]
fn no_source_holds_an_unfinished_marker() {
    holds(files::markers);
}

#[test]
fn every_licence_is_on_the_list() {
    holds(licences::all_accepted);
}

#[test]
fn relative_links_lead_somewhere() {
    holds(links::resolve);
}

#[test]
fn names_beside_a_link_to_a_source_stand_in_that_source() {
    holds(links::names_stand_in_their_file);
}

#[test]
fn pages_for_users_mention_no_release_or_format_version() {
    holds(audience::no_versions_for_users);
}

#[test]
fn pages_for_users_and_operators_do_not_link_to_sources() {
    holds(audience::no_links_to_sources);
}

#[test]
fn sources_are_written_in_plain_words() {
    holds(words::first_lines);
    holds(words::empty_docs);
    holds(words::vague_names);
}

#[test]
fn docs_and_messages_use_the_standard_terms() {
    holds(vocabulary::standard_terms);
}

#[test]
fn planted_bugs_stay_out_of_the_correct_path() {
    holds(planted_bugs::in_branches_of_their_own);
}

//! Compares the state machine with models of what its users see.

#![allow(unreachable_pub, clippy::unwrap_used, clippy::expect_used, clippy::panic)] // A test fails by panicking.

mod agreement;
mod commands;
mod convergence;
mod copies;
mod cost;
mod directories;
mod drops;
mod folder_records;
mod folders;
mod history;
mod ids;
mod keys_ahead;
mod limits;
mod listings;
mod merge;
mod mistakes;
mod namesakes;
mod objects;
mod rebuild;
mod recovery;
mod reference;
mod refusals;
mod removal;
mod renames;
mod renames_between_sites;
mod replicas;
mod rows;
mod shared_keys;
mod shelf;
mod site_examples;
mod sites;
mod steps;
mod sync;
mod usage;
mod usage_history;
mod versions;
mod world;

/// How many of `all` random cases a property tries. The suite `seeds` tries all, and other runs a quarter.
fn cases(all: u32) -> u32 {
    if std::env::var_os("MUCURA_ALL_CASES").is_some() { all } else { all / 4 }
}

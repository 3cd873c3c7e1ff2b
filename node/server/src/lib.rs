//! The binary `mucura`: configuration, making and joining sites, running a node, the admin API, and the demo.
//!
//! [`serve`] builds everything that a node consists of from its settings ([`config`]), and passes it to the
//! layers below. Settings of the whole site are in the metadata, not in files.
//!
//! This crate is compiled without optimisation, even in a release. Code that runs for every S3 request, object or
//! event belongs in a lower layer.
//!
//! Invariants: processes are started only by [`demo`] and to run the operator's key command. Secrets come
//! from files, from that command or from the environment, never from arguments, which other users of the
//! machine can read; only the demo takes keys as arguments. A node that cannot go on says what to do and ends
//! with an error.

pub mod admin;
mod admin_client;
mod audit;
mod boot_disk;
pub mod check_config;
mod cli;
mod commands;
pub mod config;
pub mod demo;
mod doctor;
mod export_users;
mod formats;
pub mod found;
mod grid;
mod health;
mod join;
mod machine_memory;
mod new_node;
mod open_files;
mod outside_services;
mod program;
mod rebuild;
mod rehearsal;
mod reload;
pub mod serve;
mod signals;
mod site_keys;
mod tls;

pub use commands::run;

pub use program::main;

const _: () = assert!(
    mucura_version::format_version!() == mucura_metadata::LEVEL,
    "--version would print another format version: change FORMAT_VERSION in node/version"
);

// Tests run a build that can have the bugs which the simulation plants on purpose. Shipped programs are built
// without debug assertions, and such a build must not be able to have them.
const _: () = assert!(
    cfg!(debug_assertions) || !mucura_types::CAN_HAVE_PLANTED_BUGS,
    "planted bugs are for tests: build without the feature, or with debug assertions"
);

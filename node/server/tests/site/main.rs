//! Whole sites in one process, with S3, WebDAV, the console's APIs, the admin API, back ends and imports.
//!
//! The nodes are those of `mucura serve`, with real drives and logs in a temporary directory. They have no sockets:
//! requests go straight to their routers, and their own traffic passes through a network in memory.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test fails by panicking")]

mod account_changes;
mod activity;
mod backend_faults;
mod backends;
mod colleagues;
mod disks;
mod dumps;
mod file_rules;
mod forwarding;
mod harness;
mod hold;
mod import_faults;
mod imports;
mod isolation;
mod links;
mod metadata_copies;
mod names;
mod network_drives;
mod one_space;
mod operations;
mod permissions;
mod plans;
mod quotas;
mod rebuild;
mod renamed_shares;
mod renames;
mod renames_with_features;
mod replica_status;
mod replicas;
mod request_cost;
mod request_limits;
mod restored_data;
mod restored_names;
mod routes;
mod s3;
mod self_service;
mod share_bounds;
mod site_cache;
mod status;
mod switchover;
mod sync_computers;
mod sync_deletions;
mod sync_login;
mod sync_phones;
mod sync_rename_checks;
mod sync_sites;
mod sync_tree;
mod sync_uploads;
mod trash;
mod validators;
mod way_to_a_folder;
mod webdav;

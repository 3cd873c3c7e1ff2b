//! Tests of whole metadata logs: several nodes in one process.

pub(crate) mod cluster;
mod copies;
mod engines;
mod entry_order;
pub(crate) mod format_version;
mod long_reads;
mod network;
mod read_index;
mod replication;
mod rollback;
mod shortage;
mod snapshots;
mod storage;
mod suite;
mod verification;

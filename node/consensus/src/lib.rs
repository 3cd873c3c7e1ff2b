//! The replicated log of a site's metadata. It runs openraft over a write-ahead
//! log and snapshots of our own, has the current rows in a state store, and
//! offers linearizable reads through any node.
//!
//! Invariants:
//! - The log and the snapshots are the only truth. The state store is rebuilt
//!   from them whenever it is in doubt: after a power cut, on any error, and on
//!   any panic in it.
//! - A proposal is answered once it is applied. Before that, its entry is on
//!   stable storage on a majority of the voters.
//! - A read never sees a part of a batch, nor rows of a damaged store.
//! - Entries are applied in order and without gaps, or the node stops.
//! - A node that is known to be rolled back does not vote until it has caught up.
//! - A command enters the log only if the site's format version allows it.
//! - openraft's types do not leave this crate.
//!
//! This crate does not know what commands mean (`mucura_metadata` does), nor
//! how calls reach other nodes ([`Transport`]).

mod batcher;
mod boot_mark;
mod buffered_store;
mod catch_up;
mod check_quorum;
mod clocks;
mod config;
mod consensus;
mod copy;
mod counted_view;
mod digests;
mod dump;
mod encoding;
mod error;
mod format_0;
mod frozen;
mod inbound;
mod incoming;
mod inline_reads;
mod leader_call;
mod leadership;
mod log_store;
mod long_read;
mod machine;
mod members;
mod memory_store;
mod message;
mod network;
mod proposal;
mod raft_types;
mod read_index;
mod redb_store;
mod restore;
mod rollback;
mod rounds;
mod row_digest;
mod running;
mod shared;
mod shortage;
mod sled_store;
mod snapshot_policy;
mod snapshots;
mod state;
mod state_dir;
mod state_store;
mod status;
mod supervisor;
mod transport;
mod undo_log;
mod verification;
mod wal;

#[cfg(test)]
mod tests;

pub use batcher::PROPOSAL_BYTES_MAX;
pub use clocks::ClockStatus;
pub use config::{ConsensusConfig, StoreKind, Timing};
pub use consensus::{Consensus, LogIndex};
pub use copy::{CopyError, CopyProgress, CopyReader, MetadataCopy};
pub use error::{ConsensusError, FatalError};
pub use format_0::read_format_0;
pub use frozen::FrozenRange;
pub use proposal::Proposed;
pub use restore::FoundCopy;
pub use status::{Member, Role, Status, Term};
pub use transport::{HandleError, Transport, TransportError};

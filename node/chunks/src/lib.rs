//! Stores shards on the drives of one machine, and codes chunks into shards.
//!
//! A [`Drive`] is one directory that holds shards by name: large ones in files of their own, and small ones
//! packed into segments. A write either
//! leaves a whole shard on stable storage or nothing. Every byte read is
//! checked against the hash that was written with it; a shard that does not
//! match goes into quarantine and is reported. [`ErasureCode`] computes parity
//! cells, [`ChunkLayout`] tells where the bytes of a chunk lie, and one
//! [`BufferPool`] bounds the memory of a node.
//!
//! Formats: `docs/formats/shard.md`, `docs/formats/drive.md`.
//!
//! Invariants: this crate knows neither the network nor the metadata. A file
//! without a valid trailer is not a shard. No write is acknowledged before the
//! file and its name are on stable storage. A directory without the id file of
//! the expected drive is never written to. The machine is only used through
//! `mucura_runtime`. No other crate names `reed-solomon-erasure`.

mod abandoned;
mod bad_sectors;
mod buffers;
mod codec;
mod direct_reads;
mod drive;
mod error;
mod hashing;
mod identity;
mod index_file;
mod index_mark;
mod inventory;
mod layout;
mod listing;
mod matrix;
mod memory_file;
mod open_shards;
mod quarantine;
mod read_only;
mod reads;
mod reports;
mod segment;
mod segments;
mod shard;
mod shard_file;
mod shard_reader;
mod shard_write;
mod shared_syncs;
mod stop_mark;
mod trailer;
mod volume;
mod watchdog;
mod workers;

pub use abandoned::AbandonedWrites;
pub use buffers::{Buffer, BufferPool, PoolExhausted};
pub use codec::{ErasureCode, cpu_supported};
pub use drive::{Drive, DriveOptions, DriveStats, READ_BYTES_MAX};
pub use error::ChunkError;
pub use identity::{DriveIdentity, PACKING_FORMAT};
pub use inventory::INVENTORY_ENTRIES_MAX;
pub use layout::{ChunkLayout, Piece};
pub use reads::ShardPage;
pub use reports::{Report, ReportKind, Reports};
pub use segment::PACKED_BYTES_MAX;
pub use shard::{KEY_BYTES_MAX, NOTE_BYTES_MAX, ShardHeader, ShardName};
pub use shard_file::SINGLE_SYNC_FORMAT;
pub use shard_write::{ShardWrite, WriteKind};
pub use volume::{DriveState, default_reserve};
pub use watchdog::HUNG_AFTER;

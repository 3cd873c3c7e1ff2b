//! Snapshot files: all rows of a state in key order, then the writes that came
//! while the rows were dumped.
//!
//! To restore the state as of the end of the dump, write the rows and then the
//! later writes in order. Each frame has a checksum, which includes that of the
//! frame before, so that no byte can change, vanish or move unnoticed. A file
//! has its final name only once it is complete and synced; until then its name
//! ends in `.part`. The format is in `docs/formats/snapshot.md`.
//!
//! All calls block, so async callers must run them on `runtime::Blocking`. This
//! crate does not know what rows and metadata mean.

mod error;
mod folder;
mod layout;
mod pieces;
mod reader;
mod receiver;
mod scan;
mod splice;
mod writer;

#[cfg(test)]
mod tests;

pub use error::SnapshotError;
pub use folder::{
    SnapshotEntry, list_copies, list_snapshots, prune_snapshots, remove_unfinished_snapshots, snapshot_path,
};
pub use pieces::PieceHashes;
pub use reader::{SnapshotItem, SnapshotItems, SnapshotReader};
pub use receiver::SnapshotReceiver;
pub use scan::{Checkpoint, Scan};
pub use splice::splice;
pub use writer::{Redo, SnapshotSummary, SnapshotWriter};

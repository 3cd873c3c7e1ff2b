//! How the shards on one drive of this node compare with the metadata, and what is left to check.

use std::collections::BTreeSet;
use std::time::Duration;

use mucura_types::{ChunkId, SessionId};
use tokio::time::Instant;

use super::protocol::ShardRef;

/// The most shards of a drive that wait to be removed. An audit finds any others.
const UNWANTED_MAX: usize = 1 << 14;
/// A drive that opens faster than this has few shards, and its audit is cheap.
const SLOW_OPENING: Duration = Duration::from_secs(30);

#[derive(Clone, Debug, Default)]
pub(crate) struct DriveAudit {
    /// Whether the whole drive was searched for missing shards since it was opened.
    pub(crate) complete: bool,
    /// Whether the drive must be audited again.
    pub(crate) due: bool,
    /// When the last audit ended, and how long it took.
    pub(crate) last: Option<(Instant, Duration)>,
    /// Until then the first audit waits for other drives that are being opened, so that they share a pass.
    pub(crate) waits_until: Option<Instant>,
    /// Whether the next audit must not make other drives wait.
    pub(crate) is_slow: bool,
    /// Whether the next audit must check every file.
    pub(crate) was_rolled_back: bool,
    /// Whether the next audit must look for every file, because an operator has asked for it.
    pub(crate) looks_for_files: bool,
    /// Whether leftovers were kept because the drive has shards of a later session than the metadata. Cleared when reported.
    pub(crate) is_newer_than_metadata: bool,
    /// Whether the shards from just before an unclean stop are still to be verified.
    pub(crate) has_unverified_writes: bool,
    /// Whether shards may have moved away or been rebuilt in vain since the last audit began.
    pub(crate) may_have_leftovers: bool,
    /// Shards that should be on the drive and are missing or damaged, or are suspected to be.
    pub(crate) missing: BTreeSet<ShardRef>,
    /// How many further shards the last audit found missing.
    pub(crate) unlisted: u64,
    /// The next audit lists missing shards that come after this one.
    pub(crate) list_after: Option<ShardRef>,
    /// The next search for shards that move to the drive begins after this chunk.
    pub(crate) moves_after: Option<ChunkId>,
    /// Shards that no upload can commit any more. They are removed unless the metadata places them on the drive.
    pub(crate) unwanted: BTreeSet<ShardRef>,
    /// The sessions that may have uncommitted shards on the drive. Each is checked when it has ended.
    pub(crate) sessions: BTreeSet<SessionId>,
}

impl DriveAudit {
    /// The state of a drive that took this long to open. The other drives of its node need about as long.
    pub(crate) fn after_opening(took: Duration) -> Self {
        Self { waits_until: (took >= SLOW_OPENING).then(|| Instant::now() + took / 10), ..Self::default() }
    }

    pub(crate) fn add_unwanted(&mut self, shards: &[ShardRef]) {
        match self.unwanted.len() < UNWANTED_MAX {
            true => self.unwanted.extend(shards),
            false => self.due |= !shards.is_empty(),
        }
    }
}

//! The settings of the metadata log, and those of openraft that follow from
//! them.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use mucura_types::{GroupId, MIB, NodeId};

/// The settings of the metadata log on one node.
#[derive(Clone, Debug)]
pub struct ConsensusConfig {
    /// The id of this node. It must not have belonged to another node, nor be
    /// used again after the node's disk was wiped.
    pub node: NodeId,
    pub group: GroupId,
    /// The directory for log, snapshots and state. It is created if it is
    /// missing.
    pub dir: PathBuf,
    /// The kind of store for the working state.
    pub store: StoreKind,
    /// After an orderly stop, a store of up to this many bytes is verified before it is used. A larger one is verified in
    /// the background.
    pub verify_at_start_bytes: u64,
    pub timing: Timing,
    /// A snapshot is made when the log since the last one has more bytes than
    /// this, and more than half of the state.
    pub snapshot_log_bytes: u64,
    /// A snapshot is also made when the log since the last one has more entries than this, because each takes memory.
    /// A large state raises this limit (snapshot_policy.rs).
    pub snapshot_log_entries: u64,
    /// The size of one file of the log, in bytes. An entry may take a quarter
    /// of it.
    pub log_segment_bytes: u64,
    /// Replaces the boot id of the operating system, for tests.
    pub boot_id: Option<String>,
    /// Counts the records that queries read, for simulations.
    pub records_read: Option<Arc<AtomicU64>>,
}

impl ConsensusConfig {
    /// The default settings for a site in production.
    pub fn new(node: NodeId, dir: PathBuf) -> Self {
        Self {
            node,
            group: GroupId(0),
            dir,
            store: StoreKind::Sled { cache_bytes: 64 * MIB as u64 },
            verify_at_start_bytes: 64 * MIB as u64,
            timing: Timing::default(),
            snapshot_log_bytes: 256 * MIB as u64,
            snapshot_log_entries: 500_000,
            log_segment_bytes: 64 * MIB as u64,
            boot_id: None,
            records_read: None,
        }
    }
}

/// The kind of store for the working state, which can always be rebuilt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StoreKind {
    /// sled, on disk.
    Sled { cache_bytes: u64 },
    /// redb, on disk.
    Redb { cache_bytes: u64 },
    /// In memory: the state is rebuilt from snapshot and log at every start.
    Memory,
}

/// Intervals and time-outs of the protocol.
#[derive(Clone, Copy, Debug)]
pub struct Timing {
    /// How often the leader sends heartbeats.
    pub heartbeat: Duration,
    /// A follower that gets no heartbeat for a random time between
    /// `election_min` and `election_max` starts an election.
    pub election_min: Duration,
    pub election_max: Duration,
    /// How long a follower may take to install a small snapshot.
    pub install: Duration,
    /// How often a node checks whether a snapshot is due.
    pub snapshot_check: Duration,
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            heartbeat: Duration::from_millis(200),
            election_min: Duration::from_millis(800),
            election_max: Duration::from_millis(1200),
            install: Duration::from_secs(600),
            snapshot_check: Duration::from_secs(1),
        }
    }
}

impl Timing {
    /// How long a leader without contact to a majority stays silent, so that
    /// another can be elected. openraft requires more than two election
    /// time-outs.
    pub(crate) fn stillness(&self) -> Duration {
        2 * self.election_max + Duration::from_millis(100)
    }
}

impl ConsensusConfig {
    /// The settings of openraft. All are set here, so that an update of its
    /// defaults changes nothing.
    pub(crate) fn raft(&self) -> Result<openraft::Config, openraft::ConfigError> {
        let ms = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
        openraft::Config {
            cluster_name: format!("mucura-{}", self.group),
            heartbeat_interval: ms(self.timing.heartbeat),
            heartbeat_min_interval: None,
            election_timeout_min: ms(self.timing.election_min),
            election_timeout_max: ms(self.timing.election_max),
            install_snapshot_timeout: ms(self.timing.install),
            // Each entry is a batch of commands already, and `LogStore` bounds
            // the bytes of a message.
            max_payload_entries: 64,
            max_append_entries: Some(1024),
            // A follower only gets a snapshot when the log no longer reaches
            // back to its last entry.
            replication_lag_threshold: u64::MAX,
            // Snapshots and purging follow our own policy (snapshot_policy.rs).
            snapshot_policy: openraft::SnapshotPolicy::Never,
            max_in_snapshot_log_to_keep: u64::MAX,
            purge_batch_size: 1,
            api_channel_size: Some(4096),
            api_batch_capacity: Some(256),
            api_batch_linger_ms: Some(0),
            notification_channel_size: Some(65_536),
            state_machine_channel_size: Some(1024),
            enable_unbounded_state_machine_buffer: Some(false),
            enable_local_lease_read: Some(false),
            enable_relaxed_read: Some(false),
            backoff: Some("100ms 200ms 400ms ..1s".to_owned()),
            enable_tick: true,
            enable_heartbeat: true,
            // Allowed once the clock of this node was compared (clocks/leadership.rs).
            enable_elect: false,
            enable_pre_vote: Some(true),
            quorum_loss_probe_interval: Some(ms(self.timing.stillness())),
            // The leader sends a rolled-back node its entries again (rollback.rs).
            allow_log_reversion: Some(true),
            // A restarted leader must win an election like any other node.
            enable_leader_restore: Some(false),
            reset_backoff_on_transfer_leader: Some(true),
            ..openraft::Config::default()
        }
        .validate()
    }
}

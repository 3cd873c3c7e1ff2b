//! One node's part of the store: how it is put together, started and ended.

use std::convert::identity;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use mucura_chunks::BufferPool;
use mucura_consensus::Consensus;
use mucura_identity::PolicyCache;
use mucura_mesh::{BoxFuture, Mesh};
use mucura_runtime::Runtime;
use mucura_types::{NodeId, SiteId};
use tokio::time::{Instant, timeout_at};

use crate::activity::Activity;
use crate::backends::Backends;
use crate::body::remote::RemoteSources;
use crate::chunk_io::ChunkIo;
use crate::chunk_io::latency::ReadLatency;
use crate::chunk_io::md5_batches::Md5Batches;
use crate::chunk_io::pools::Pools;
use crate::chunk_io::written_shards::{GivenUp, cleanup};
use crate::encryption::node_keys::NodeKeys;
use crate::encryption::sealed::SiteKeyRing;
use crate::error::StoreError;
use crate::gateway::Gateway;
use crate::objects::Objects;
use crate::shards::{Keeper, METHODS, ShardClient};
use crate::site::drives::{DirClaims, LocalDrives, ServeDrives};
use crate::site::fetches::Fetches;
use crate::site::health::HealthBoard;
use crate::site::metadata::SiteMetadata;
use crate::site::nodes::Nodes;
use crate::site::room::MetadataRoom;
use crate::site::settings::SiteSettings;
use crate::site::survey::Survey;
use crate::throttling::RateLimits;
use crate::upkeep::backend_garbage::CollectBlobs;
use crate::upkeep::backend_marker::AdvanceMarkers;
use crate::upkeep::backend_probe::ProbeBackends;
use crate::upkeep::backend_scrub::ScrubBackends;
use crate::upkeep::chunked_uploads::ExpireChunkedUploads;
use crate::upkeep::cleanup::RemoveGivenUp;
use crate::upkeep::collect::CollectGarbage;
use crate::upkeep::compare_metadata::CompareMetadata;
use crate::upkeep::conflicts::RenameLosers;
use crate::upkeep::copies::{CopyMetadata, WholeCopies};
use crate::upkeep::damaged_replicas::RepairFromPeers;
use crate::upkeep::find_shards::{FindShards, ShardFinder};
use crate::upkeep::folders::KeepFolders;
use crate::upkeep::lifecycle::{Lifecycle, RuleRunner};
use crate::upkeep::lost_drives::GiveUpLostDrives;
use crate::upkeep::move_scan::ScanForMoves;
use crate::upkeep::mover::Mover;
use crate::upkeep::pace::Throttle;
use crate::upkeep::planner::PlanPlacement;
use crate::upkeep::poll::PollDrives;
use crate::upkeep::rates::DivideRates;
use crate::upkeep::rebalance::Rebalance;
use crate::upkeep::repair::{RepairDrives, Repairer};
use crate::upkeep::rewrap::RewrapKeys;
use crate::upkeep::scrub::Scrub;
use crate::upkeep::session::KeepSession;
use crate::upkeep::shares::CheckShares;
use crate::upkeep::slow_drives::EmptySlowDrives;
use crate::upkeep::trash::EmptyTrash;
use crate::upkeep::usage::{CountBuckets, KeepHistory, SaveTraffic};
use crate::work::{SiteLog, Work, Works};

/// How long a node that stops tries to end its session. Without a majority it cannot, and its next start does.
const END_SESSION_TIMEOUT: Duration = Duration::from_secs(5);

const SAVE_TRAFFIC_TIMEOUT: Duration = Duration::from_secs(1);

/// The configuration of a node's part of the store.
#[derive(Clone, Debug)]
pub struct StoreConfig {
    pub site: SiteId,
    pub node: NodeId,
    /// The directories of this node's drives, which must be formatted.
    pub drives: Vec<PathBuf>,
    /// Bytes that are left free on each drive; `None`: a hundredth of the drive, within bounds.
    pub drive_reserve_bytes: Option<u64>,
    /// Bytes that are left free on the disk of the metadata; `None`: a hundredth of it, within bounds.
    pub metadata_reserve_bytes: Option<u64>,
    /// The access key of the root user, until it is changed.
    pub root_access_key: String,
    pub root_secret_key: String,
    /// Bytes of memory for the bodies that pass through this node on their way from and to clients.
    pub gateway_buffer_bytes: usize,
    /// Bytes of memory for the shards that peers send to this node's drives or read from them.
    pub keeper_buffer_bytes: usize,
    /// How long a session is used before the next one begins. Shards that were written under a session, but
    /// neither committed nor removed, can be collected only after its end.
    pub session_life: Duration,
    /// The longest time between two comparisons of a drive with the metadata.
    pub audit_period: Duration,
    /// Whether small shards share files. A simulation turns this off, so that they can stand for large ones.
    pub packs_small_shards: bool,
    /// The smallest size in bytes of a part that is not the last of its upload; S3's is
    /// [`crate::PART_BYTES_MIN`].
    pub part_bytes_min: u64,
    /// A larger body is stored in parts of this size. Tests lower it.
    pub part_bytes_max: u64,
    /// The length of a day in the lifecycle rules of buckets. Tests shorten it.
    pub lifecycle_day: Duration,
    /// Settings that hold as long as the site was given no others. Tests set them; for the others it is empty.
    pub settings: SiteSettings,
}

/// One node's part of the store. Clones share it.
#[derive(Clone)]
pub struct Store(Arc<Parts>);

/// The parts of the store. Each holds only parts that are listed before it, and no part or background job
/// holds this struct.
struct Parts {
    config: StoreConfig,
    runtime: Runtime,
    works: Works,
    metadata: Arc<SiteMetadata>,
    keys: Arc<NodeKeys>,
    chunks: Arc<ChunkIo>,
    objects: Arc<Objects>,
    survey: Arc<Survey>,
    drives: Arc<LocalDrives>,
    nodes: Nodes,
    fetches: Arc<Fetches>,
    copies: Arc<WholeCopies>,
    session_policies: PolicyCache,
    rate_limits: Arc<RateLimits>,
    activity: Arc<Activity>,
}

impl Store {
    /// Starts this node's part: serves its drives and runs its background work. The caller must have the mesh
    /// pass on to it the methods that [`Store::handles`] names.
    ///
    /// # Errors
    /// `Internal`.
    pub fn start(
        config: StoreConfig,
        runtime: Runtime,
        consensus: Consensus,
        mesh: Mesh,
        site_keys: SiteKeyRing,
    ) -> Result<Self, StoreError> {
        let keys = Arc::new(NodeKeys::new(site_keys, runtime.entropy.clone())?);
        let health = HealthBoard::default();
        let log = Arc::new(SiteLog { node: config.node, consensus: consensus.clone() });
        let works = Works::new(log, runtime.clock.clone(), health.returns());
        let found_damage = works.bell(RepairDrives::KIND.name);
        let keeper = Arc::new(Keeper::new(BufferPool::new(config.keeper_buffer_bytes), found_damage));
        let shards = ShardClient::new(config.node, keeper.clone(), mesh.clone());
        let (cleanup, given_up) = cleanup(works.bell(RemoveGivenUp::KIND.name));
        let room = Arc::new(MetadataRoom::new(config.node, config.metadata_reserve_bytes));
        let metadata = Arc::new(SiteMetadata {
            site: config.site,
            node: config.node,
            clock: runtime.clock.clone(),
            gateway: Gateway::new(config.node, consensus.clone(), runtime.entropy.clone(), room.clone()),
            consensus,
            room,
            topology: Arc::default(),
            default_settings: config.settings.clone(),
        });
        let chunks = Arc::new(ChunkIo {
            metadata: metadata.clone(),
            blocking: runtime.blocking.clone(),
            md5: Md5Batches::new(runtime.blocking.clone()),
            shards: shards.clone(),
            health: health.clone(),
            // Bodies have three pools of memory, so that no work waits for memory that is held by work which
            // waits for it in turn: an upload that copies an object waits for reads, a read waits for the
            // recovery of shards, and a recovery waits for neither.
            pools: Pools::new(config.gateway_buffer_bytes),
            clients: Arc::default(),
            latency: ReadLatency::default(),
            cleanup,
            health_poll: works.waiter(PollDrives::KIND.name),
        });
        let backends = Arc::new(Backends {
            metadata: metadata.clone(),
            keys: keys.clone(),
            blocking: runtime.blocking.clone(),
            connector: std::sync::OnceLock::new(),
            handles: std::sync::Mutex::default(),
        });
        let objects = Arc::new(Objects {
            backends,
            metadata: metadata.clone(),
            keys: keys.clone(),
            chunks: chunks.clone(),
            remote: RemoteSources::default(),
            garbage: works.bell(CollectGarbage::KIND.name),
        });
        let survey = Arc::new(Survey {
            metadata: metadata.clone(),
            health,
            shards,
            blocking: runtime.blocking.clone(),
            drive_reserve_bytes: config.drive_reserve_bytes,
            counted: tokio::sync::Mutex::default(),
            started: tokio::time::Instant::now(),
        });
        let drives = Arc::new(LocalDrives {
            problem: std::sync::Mutex::default(),
            claims: DirClaims::default(),
            metadata: metadata.clone(),
            runtime: runtime.clone(),
            mesh: mesh.clone(),
            keeper: keeper.clone(),
            dirs: config.drives.clone(),
            reserve_bytes: config.drive_reserve_bytes,
            packs: config.packs_small_shards,
        });
        let has_drives = !config.drives.is_empty();
        let nodes = Nodes {
            metadata: metadata.clone(),
            mesh,
            keys: keys.clone(),
            keeper,
            has_drives,
            has_different_metadata: Arc::default(),
        };
        let (fetches, copies) = (Arc::default(), Arc::default());
        let parts = Parts {
            config,
            runtime,
            works,
            metadata,
            keys,
            chunks,
            objects,
            survey,
            drives,
            nodes,
            fetches,
            copies,
            session_policies: PolicyCache::default(),
            rate_limits: Arc::default(),
            activity: Arc::default(),
        };
        parts.start_jobs(given_up);
        Ok(Self(Arc::new(parts)))
    }

    /// Whether the store serves this method of the mesh.
    pub fn handles(method: u16) -> bool {
        METHODS.contains(&method)
    }

    /// Ends the background work and the gateway's session. What is under way
    /// at the deadline is given up.
    pub fn shutdown(&self, deadline: Instant) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            if !self.0.works.end(deadline).await {
                tracing::warn!("background jobs did not stop in time");
            }
            let save = self.0.metadata.save_traffic(&self.0.activity);
            if !matches!(
                timeout_at(deadline.min(Instant::now() + SAVE_TRAFFIC_TIMEOUT), save).await,
                Ok(Ok(()))
            ) {
                tracing::info!("the traffic of the last minute is missing from the usage reports");
            }
            if let Err(error) =
                self.0.metadata.gateway.close(deadline.min(Instant::now() + END_SESSION_TIMEOUT)).await
            {
                tracing::info!(%error, "the session stays open; the next start will end it");
            }
            for drive in self.0.drives.keeper.drives() {
                if let Err(error) = drive.close().await {
                    tracing::warn!(%error, "close a drive");
                }
            }
        })
    }

    pub fn site(&self) -> SiteId {
        self.0.config.site
    }

    /// Frees the transfer buffers that have not been needed since the previous call.
    pub fn free_unused_buffers(&self) {
        self.0.chunks.pools.free_unused();
        self.0.drives.keeper.free_unused_buffers();
    }

    pub fn rate_limits(&self) -> &RateLimits {
        &self.0.rate_limits
    }

    pub fn activity(&self) -> &Arc<Activity> {
        &self.0.activity
    }

    pub(crate) fn config(&self) -> &StoreConfig {
        &self.0.config
    }

    pub(crate) fn runtime(&self) -> &Runtime {
        &self.0.runtime
    }

    pub(crate) fn runner(&self) -> &Works {
        &self.0.works
    }

    pub(crate) fn metadata(&self) -> &Arc<SiteMetadata> {
        &self.0.metadata
    }

    pub(crate) fn node_keys(&self) -> &Arc<NodeKeys> {
        &self.0.keys
    }

    pub(crate) fn chunk_io(&self) -> &ChunkIo {
        &self.0.chunks
    }

    pub(crate) fn objects(&self) -> &Arc<Objects> {
        &self.0.objects
    }

    pub(crate) fn survey(&self) -> &Survey {
        &self.0.survey
    }

    pub(crate) fn local_drives(&self) -> &LocalDrives {
        &self.0.drives
    }

    pub(crate) fn nodes(&self) -> &Nodes {
        &self.0.nodes
    }

    pub(crate) fn fetches(&self) -> &Fetches {
        &self.0.fetches
    }

    pub(crate) fn session_policies(&self) -> &PolicyCache {
        &self.0.session_policies
    }

    pub(crate) fn copies(&self) -> &WholeCopies {
        &self.0.copies
    }
}

impl Parts {
    /// Starts the background jobs of the store, each with the parts that it uses. Layers above start theirs
    /// with [`Store::run`].
    fn start_jobs(&self, given_up: GivenUp) {
        let metadata = || self.metadata.clone();
        let health = || self.chunks.health.clone();
        let shards = || self.chunks.shards.clone();
        let keeper = || self.drives.keeper.clone();
        let clients = || self.chunks.clients.clone();
        let garbage = || self.objects.garbage.clone();
        let throttle = || Throttle { metadata: metadata(), clients: clients() };

        self.start(self.drives.clone(), ServeDrives::new);
        let (mesh, fetches) = (self.nodes.mesh.clone(), self.fetches.clone());
        let poll = PollDrives {
            metadata: metadata(),
            mesh,
            keeper: keeper(),
            health: health(),
            clients: clients(),
            fetches,
            rollbacks: 0,
            hung: std::collections::BTreeMap::new(),
        };
        self.start(poll, identity);
        self.start((metadata(), self.config.session_life), |(metadata, life)| {
            KeepSession::new(metadata, life)
        });
        self.start((metadata(), health(), self.runtime.blocking.clone()), |(metadata, health, blocking)| {
            PlanPlacement::new(metadata, health, blocking)
        });
        let repairer = Repairer::new(self.chunks.clone(), keeper(), throttle(), self.config.audit_period);
        self.start(Arc::new(repairer), RepairDrives::new);
        self.start((metadata(), health()), |(metadata, health)| Rebalance::new(metadata, health));
        self.start((metadata(), health(), self.survey.clone()), |(metadata, health, survey)| {
            GiveUpLostDrives::new(metadata, health, survey)
        });
        self.start((metadata(), health(), self.survey.clone()), |(metadata, health, survey)| {
            EmptySlowDrives::new(metadata, health, survey)
        });
        self.start(
            (metadata(), keeper(), throttle(), self.copies.clone()),
            |(metadata, keeper, throttle, copies)| Scrub::new(metadata, keeper, throttle, copies),
        );
        self.start(
            (metadata(), self.runtime.clone(), keeper(), self.copies.clone()),
            |(metadata, runtime, keeper, whole)| CopyMetadata::new(metadata, runtime, keeper, whole),
        );
        let (mesh, differs) = (self.nodes.mesh.clone(), self.nodes.has_different_metadata.clone());
        self.start(CompareMetadata { metadata: metadata(), mesh, differs }, identity);
        self.start(
            ShardFinder {
                metadata: metadata(),
                objects: self.objects.clone(),
                part_bytes_max: self.config.part_bytes_max,
            },
            FindShards::new,
        );
        let collect = CollectGarbage {
            metadata: metadata(),
            health: health(),
            shards: shards(),
            throttle: throttle(),
            garbage: garbage(),
        };
        self.start(collect, identity);
        self.start((metadata(), garbage()), |(metadata, garbage)| EmptyTrash::new(metadata, garbage));
        self.start(metadata(), CountBuckets::new);
        self.start(metadata(), KeepFolders::new);
        self.start(metadata(), CheckShares::new);
        self.start(metadata(), ExpireChunkedUploads::new);
        self.start(self.objects.clone(), RenameLosers::new);
        self.start(KeepHistory { metadata: metadata(), last: String::new() }, identity);
        self.start(SaveTraffic { metadata: metadata(), activity: self.activity.clone() }, identity);
        let (mesh, limits) = (self.nodes.mesh.clone(), self.rate_limits.clone());
        self.start(DivideRates { metadata: metadata(), mesh, limits }, identity);
        let day = self.config.lifecycle_day;
        self.start(RuleRunner { metadata: metadata(), day, garbage: garbage() }, Lifecycle::new);
        self.start(RewrapKeys { metadata: metadata(), keys: self.keys.clone() }, identity);
        self.start((shards(), given_up), |(shards, given_up)| RemoveGivenUp::new(shards, given_up));
        let backends = || self.objects.backends.clone();
        self.start((self.objects.clone(), self.nodes.mesh.clone()), |(objects, mesh)| {
            Mover::new(objects, mesh)
        });
        self.start(metadata(), ScanForMoves::new);
        self.start(self.survey.clone(), RepairFromPeers::new);
        self.start(ProbeBackends(backends()), identity);
        self.start(backends(), AdvanceMarkers::new);
        self.start(CollectBlobs(backends()), identity);
        self.start(backends(), ScrubBackends::new);
    }

    /// Runs a job that `make` builds from `uses`, again each time that the runner restarts it. `make` is a
    /// plain function, so it cannot capture anything else.
    fn start<U: Clone + Send + Sync + 'static, W: Work>(&self, uses: U, make: fn(U) -> W) {
        self.works.run(move || make(uses.clone()));
    }
}

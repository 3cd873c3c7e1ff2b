//! One node's part of the store: how it is put together, started and ended, and what it answers other nodes.

use std::path::PathBuf;
use std::sync::{Arc, OnceLock, PoisonError, RwLock};
use std::time::Duration;

use bytes::Bytes;
use mucura_chunks::BufferPool;
use mucura_consensus::Consensus;
use mucura_mesh::{BoxFuture, BulkRecv, BulkSend, Mesh, Refusal, Service};
use mucura_metadata::{ExecuteError, View};
use mucura_runtime::Runtime;
use mucura_types::{NodeId, SiteId};
use tokio::time::Instant;

use crate::body::pools::Pools;
use crate::encryption::key_keeper::KeyKeeper;
use crate::encryption::sealed::SiteKeyRing;
use crate::error::StoreError;
use crate::gateway::Gateway;
use crate::objects::replicas::OtherSites;
use crate::shards::{Keeper, METHODS, Method, NodeHealth, ShardClient, decode, encode};
use crate::site::drives::ServeDrives;
use crate::site::fetches::Fetches;
use crate::site::health::HealthBoard;
use crate::site::load::ClientLoad;
use crate::site::room::MetadataRoom;
use crate::site::safety::Counts;
use crate::site::settings::SiteSettings;
use crate::site::topology::{Topology, TopologyCache};
use crate::upkeep::cleanup::{Cleanup, GivenUp, RemoveGivenUp, cleanup};
use crate::upkeep::collect::CollectGarbage;
use crate::upkeep::copies::{CopyMetadata, WholeCopies};
use crate::upkeep::find_shards::FindShards;
use crate::upkeep::lifecycle::Lifecycle;
use crate::upkeep::lost_drives::GiveUpLostDrives;
use crate::upkeep::planner::PlanPlacement;
use crate::upkeep::poll::PollDrives;
use crate::upkeep::rebalance::Rebalance;
use crate::upkeep::repair::RepairDrives;
use crate::upkeep::rewrap::RewrapKeys;
use crate::upkeep::scrub::Scrub;
use crate::upkeep::session::KeepSession;
use crate::upkeep::slow_drives::EmptySlowDrives;
use crate::upkeep::trash::EmptyTrash;
use crate::work::{SiteLog, Work, Works};

/// How long a node that stops tries to end its session. Without a majority it cannot, and its next start does.
const END_SESSION_TIMEOUT: Duration = Duration::from_secs(5);
/// How long this node may take to send a peer a range of a shard.
const SERVE_READ_TIMEOUT: Duration = Duration::from_secs(30);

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
    /// The smallest size in bytes of a part that is not the last of its upload; S3's is
    /// [`crate::PART_BYTES_MIN`].
    pub part_bytes_min: u64,
    /// The length of a day in the lifecycle rules of buckets. Tests shorten it.
    pub lifecycle_day: Duration,
    /// Settings that hold as long as the site was given no others. Tests set them; for the others it is empty.
    pub settings: SiteSettings,
}

/// One node's part of the store. Clones share it.
#[derive(Clone)]
pub struct Store(Arc<Inner>);

pub(crate) struct Inner {
    pub(crate) config: StoreConfig,
    pub(crate) runtime: Runtime,
    pub(crate) consensus: Consensus,
    pub(crate) mesh: Mesh,
    pub(crate) site_keys: RwLock<Arc<SiteKeyRing>>,
    pub(crate) keys: KeyKeeper,
    pub(crate) gateway: Gateway,
    pub(crate) pools: Pools,
    /// How safe all chunks are. Only one caller counts at a time, and the others use its result.
    pub(crate) counted: tokio::sync::Mutex<Counts>,
    pub(crate) keeper: Arc<Keeper>,
    pub(crate) shards: ShardClient,
    pub(crate) health: HealthBoard,
    pub(crate) room: Arc<MetadataRoom>,
    pub(crate) fetches: Fetches,
    pub(crate) clients: ClientLoad,
    pub(crate) topology: Arc<TopologyCache>,
    pub(crate) cleanup: Cleanup,
    pub(crate) works: Works,
    pub(crate) copies: WholeCopies,
    /// None if the node takes no part in the exchange with other sites.
    pub(crate) other_sites: OnceLock<Arc<dyn OtherSites>>,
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
        // Bodies have three pools of memory, so that no work waits for memory that is held by work which
        // waits for it in turn: an upload that copies an object waits for reads, a read waits for the
        // recovery of shards, and a recovery waits for neither.
        let pools = Pools::new(config.gateway_buffer_bytes);
        let health = HealthBoard::default();
        let log = Arc::new(SiteLog { node: config.node, consensus: consensus.clone() });
        let works = Works::new(log, runtime.clock.clone(), health.returns());
        let found_damage = works.bell(RepairDrives::KIND.name);
        let keeper = Arc::new(Keeper::new(BufferPool::new(config.keeper_buffer_bytes), found_damage));
        let shards = ShardClient::new(config.node, keeper.clone(), mesh.clone());
        let (cleanup, given_up) = cleanup(works.bell(RemoveGivenUp::KIND.name));
        let room = Arc::new(MetadataRoom::new(config.node, config.metadata_reserve_bytes));
        let inner = Arc::new(Inner {
            gateway: Gateway::new(config.node, consensus.clone(), runtime.entropy.clone(), room.clone()),
            room,
            fetches: Fetches::default(),
            clients: ClientLoad::default(),
            config,
            runtime,
            consensus,
            mesh,
            keys: KeyKeeper::new(&site_keys)?,
            site_keys: RwLock::new(Arc::new(site_keys)),
            pools,
            counted: tokio::sync::Mutex::default(),
            keeper,
            shards,
            health,
            topology: Arc::default(),
            cleanup,
            works,
            copies: WholeCopies::default(),
            other_sites: OnceLock::new(),
        });
        inner.run_works(given_up);
        Ok(Self(inner))
    }

    /// Whether the store serves this method of the mesh.
    pub fn handles(method: u16) -> bool {
        METHODS.contains(&method)
    }

    /// Ends the background work and the gateway's session. What is under way
    /// at the deadline is given up.
    pub async fn shutdown(&self, deadline: Instant) {
        if !self.0.works.end(deadline).await {
            tracing::warn!("background work did not end in time");
        }
        if let Err(error) = self.0.gateway.close(deadline.min(Instant::now() + END_SESSION_TIMEOUT)).await {
            tracing::info!(%error, "the session stays open; the next start ends it");
        }
        for drive in self.0.keeper.drives() {
            if let Err(error) = drive.close().await {
                tracing::warn!(%error, "close a drive");
            }
        }
    }

    pub(crate) fn of(inner: Arc<Inner>) -> Self {
        Self(inner)
    }

    pub(crate) fn inner(&self) -> &Arc<Inner> {
        &self.0
    }
}

impl Inner {
    /// Starts all background works of the store. Layers above start theirs with [`Store::run`].
    fn run_works(self: &Arc<Self>, given_up: GivenUp) {
        self.run_work(ServeDrives::new);
        self.run_work(PollDrives);
        self.run_work(KeepSession::new);
        self.run_work(PlanPlacement::new);
        self.run_work(RepairDrives::new);
        self.run_work(Rebalance::new);
        self.run_work(GiveUpLostDrives::new);
        self.run_work(EmptySlowDrives::new);
        self.run_work(Scrub::new);
        self.run_work(CopyMetadata::new);
        self.run_work(FindShards::new);
        self.run_work(CollectGarbage);
        self.run_work(EmptyTrash::new);
        self.run_work(Lifecycle::new);
        self.run_work(RewrapKeys);
        self.run_work(move |inner| RemoveGivenUp::new(inner, given_up.clone()));
    }

    fn run_work<W: Work>(self: &Arc<Self>, make: impl Fn(Arc<Self>) -> W + Send + Sync + 'static) {
        let inner = self.clone();
        self.works.run(move || make(inner.clone()));
    }

    pub(crate) fn site_keys(&self) -> Arc<SiteKeyRing> {
        self.site_keys.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Reads this node's copy of the metadata, which may lag behind what was committed.
    pub(crate) async fn read<T, R>(&self, read: R) -> Result<T, StoreError>
    where
        T: Send + 'static,
        R: FnOnce(&dyn View) -> Result<T, ExecuteError> + Send + 'static,
    {
        Ok(self.consensus.read(move |view, _| read(view)).await.map_err(StoreError::unavailable)??)
    }

    /// As [`Inner::read`], for reads that may look at thousands of rows.
    pub(crate) async fn scan<T, R>(&self, read: R) -> Result<T, StoreError>
    where
        T: Send + 'static,
        R: FnOnce(&dyn View) -> Result<T, ExecuteError> + Send + 'static,
    {
        Ok(self.consensus.scan(move |view, _| read(view)).await.map_err(StoreError::unavailable)??)
    }

    /// The drives of the site and the placement of chunks, by this node's copy of the metadata.
    pub(crate) async fn topology(&self) -> Result<Arc<Topology>, StoreError> {
        let cache = self.topology.clone();
        self.read(move |view| cache.of(view)).await
    }
}

impl Service for Store {
    fn call(&self, _from: NodeId, method: u16, payload: Bytes) -> BoxFuture<'_, Result<Bytes, Refusal>> {
        Box::pin(async move {
            match Method::of(method) {
                Some(Method::Remove) => {
                    let request = decode(&payload).map_err(|_| Refusal::Malformed)?;
                    Ok(encode(&self.0.keeper.remove(&request).await).into())
                }
                Some(Method::Release) => {
                    let request = decode(&payload).map_err(|_| Refusal::Malformed)?;
                    Ok(encode(&self.0.keeper.release(&request)).into())
                }
                Some(Method::Health) => {
                    let metadata_is_short = self.0.room.is_short();
                    let drives = self.0.keeper.health().await;
                    let fetches = self.0.fetches.of(self.0.config.node);
                    let serves_clients = self.0.clients.is_here();
                    Ok(encode(&NodeHealth { drives, metadata_is_short, fetches, serves_clients }).into())
                }
                Some(Method::Header) => {
                    let (drive, shard) = decode(&payload).map_err(|_| Refusal::Malformed)?;
                    Ok(encode(&self.0.keeper.header(drive, shard).await).into())
                }
                Some(Method::List) => {
                    let (drive, after) = decode(&payload).map_err(|_| Refusal::Malformed)?;
                    Ok(encode(&self.0.keeper.list(drive, after).await).into())
                }
                Some(Method::Missing) => {
                    let (drive, after) = decode(&payload).map_err(|_| Refusal::Malformed)?;
                    Ok(encode(&self.0.keeper.missing(drive, after)).into())
                }
                Some(Method::Works) => Ok(encode(&self.own_works()).into()),
                Some(Method::Hears) => {
                    let node = decode(&payload).map_err(|_| Refusal::Malformed)?;
                    Ok(encode(&self.0.answers(node).await).into())
                }
                Some(Method::RunWork) => {
                    let name: String = decode(&payload).map_err(|_| Refusal::Malformed)?;
                    let (_, bell) = self.0.works.find(&name).ok_or(Refusal::Malformed)?;
                    bell.request();
                    Ok(Bytes::new())
                }
                Some(Method::NodeStatus) => Ok(encode(&self.0.own_report().await).into()),
                Some(Method::Keys) => Ok(encode(&self.own_keys()).into()),
                Some(Method::ReplaceDrive) => {
                    let request = decode(&payload).map_err(|_| Refusal::Malformed)?;
                    let result = self.0.replace_own_drive(request).await.map_err(|e| e.to_string());
                    Ok(encode(&result).into())
                }
                Some(Method::Write | Method::Read) | None => Err(Refusal::UnknownMethod),
            }
        })
    }

    fn bulk(
        &self,
        _from: NodeId,
        method: u16,
        header: Bytes,
        send: BulkSend,
        recv: BulkRecv,
    ) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            match Method::of(method) {
                Some(Method::Write) => {
                    if let Ok(head) = decode(&header) {
                        Box::pin(self.0.keeper.serve_write(head, send, recv)).await;
                    }
                }
                Some(Method::Read) => {
                    if let Ok(head) = decode(&header) {
                        self.0.keeper.serve_read(head, Instant::now() + SERVE_READ_TIMEOUT, send).await;
                    }
                }
                // The stream is dropped here, by which the peer learns that the method is not served.
                _ => {}
            }
        })
    }
}

//! What operators do with pools and storage classes, and what that would move.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use mucura_metadata::placement::{ClassTarget, DEFAULT_POOL, Destination, MoveSum, blob_sum, move_sums};
use mucura_metadata::{LabelDrives, Rejection, SetClass, SetReencoding, View};
use mucura_runtime::BoxFuture;
use mucura_types::{DriveId, Profile, Timestamp, choose_profile};
use tokio::time::{Instant, sleep};

use crate::error::StoreError;
use crate::site::misplaced::{Rules, ScanPosition};
use crate::site::plan::{Change, Plan};
use crate::site::survey::Survey;
use crate::site::topology::Topology;
use crate::store::Store;
use crate::upkeep::move_scan::{ScanForMoves, ScanProgress, Trigger};
use crate::work::Work as _;

const TIMEOUT: Duration = Duration::from_secs(10);
const TABLE_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Why a pool, a class or a back end is not changed.
#[derive(Debug, thiserror::Error)]
pub enum PlacementError {
    #[error("there is no back end {0:?}; `mucuractl backend list` lists the back ends")]
    NoSuchBackend(String),
    #[error("the pool {0:?} has no drives; `mucuractl pool list` lists the pools")]
    NoSuchPool(String),
    #[error(
        "the pool {pool} has too few nodes or drives for {code}: the loss of one node would stop writes or lose data"
    )]
    Unsuitable { pool: String, code: Profile },
    #[error("{}", .0.join("; "))]
    Unsafe(Vec<String>),
    /// A back end has failed a test.
    #[error("{reason}")]
    Unusable { reason: String },
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// Whether a change is made after it was planned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Apply {
    Never,
    IfSafe,
    Always,
}

impl Apply {
    fn allows(self, objections: &[String]) -> Result<bool, PlacementError> {
        match self {
            Self::IfSafe if !objections.is_empty() => Err(PlacementError::Unsafe(objections.to_vec())),
            _ => Ok(self != Self::Never),
        }
    }
}

/// A change after which stored objects belong elsewhere.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PlacementChange {
    /// Without a code, the site chooses one for the pool now.
    ClassOnDrives {
        class: String,
        pool: String,
        code: Option<Profile>,
    },
    ClassOnBackend {
        class: String,
        backend: String,
        takes_locked: bool,
    },
    ResetClass(String),
    /// Resets all classes of this back end.
    Drain(String),
    /// Gives the data of unplaced classes the erasure code of new data.
    Reencode,
}

/// What the mover has to do after a change, including what it had to do before.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MovePlan {
    pub targets: Vec<MoveTarget>,
    pub objections: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MoveTarget {
    pub place: PlaceName,
    pub versions: u64,
    pub bytes: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PlaceName {
    Pool { pool: String, code: Profile },
    Backend(String),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlacementStatus {
    pub classes: Vec<ClassStatus>,
    pub pools: Vec<PoolStatus>,
    /// The erasure code of new data in unplaced classes.
    pub default_code: Option<Profile>,
    pub reencoding: Option<Profile>,
    pub queued: MoveSum,
    /// What the last scan found to move, and how much of that is not queued yet.
    pub total_bytes: u64,
    pub unqueued_bytes: u64,
    /// Whether a scan has found everything in its place since the last change, and nothing is queued.
    pub is_settled: bool,
    /// The lost blobs of back ends that are being drained. Their objects cannot be moved.
    pub stranded_blobs: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClassStatus {
    pub name: String,
    pub place: PlaceName,
    pub takes_locked: bool,
    /// The code of new data, which differs from the wanted one if drives are missing.
    pub code_in_use: Option<Profile>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PoolStatus {
    pub name: String,
    pub drives: Vec<DriveId>,
    /// Of the drives that respond.
    pub total_bytes: u64,
    pub free_bytes: u64,
}

impl Store {
    pub fn placement(&self) -> BoxFuture<'_, Result<PlacementStatus, StoreError>> {
        Box::pin(async move {
            let (metadata, cache) = (self.metadata(), self.metadata().topology.clone());
            // The progress is read first: a scan queues its versions before it notes its end.
            let scan: ScanProgress =
                metadata.noted_or_anew(ScanForMoves::KIND.name).await?.unwrap_or_default();
            let read =
                move |view: &dyn View| Ok((cache.of(view)?, Trigger::read(view, &cache)?, move_sums(view)?));
            let ((topology, trigger, queues), is_searching) =
                (metadata.read(read).await?, metadata.read(mucura_metadata::is_searching).await?);
            let class = |(name, target): (&String, &ClassTarget)| ClassStatus {
                name: name.clone(),
                place: match target {
                    ClassTarget::Drives { pool, profile } => {
                        PlaceName::Pool { pool: pool.clone(), code: *profile }
                    }
                    ClassTarget::Backend { backend, .. } => {
                        PlaceName::Backend(topology.backend_name(*backend))
                    }
                },
                takes_locked: !matches!(target, ClassTarget::Backend { takes_locked: false, .. }),
                code_in_use: topology
                    .class_tables
                    .get(name)
                    .and_then(|id| topology.tables.get(id))
                    .map(|table| table.profile),
            };
            let add = |sum: MoveSum, queue: &MoveSum| MoveSum {
                versions: sum.versions + queue.versions,
                bytes: sum.bytes + queue.bytes,
                backlog_bytes: sum.backlog_bytes + queue.backlog_bytes,
            };
            let mut stranded_blobs = 0;
            for id in topology.backends.keys().copied() {
                if topology.classes.values().all(|target| target.destination() != Destination::Backend(id)) {
                    stranded_blobs += metadata.read(move |view| blob_sum(view, id)).await?.lost;
                }
            }
            let is_scanned = scan.trigger == trigger && scan.finished.is_some();
            Ok(PlacementStatus {
                classes: topology.classes.iter().map(class).collect(),
                pools: self.survey().pools(&topology),
                default_code: topology.table().map(|table| table.profile),
                reencoding: topology.reencoding,
                queued: queues.values().fold(MoveSum::default(), add),
                total_bytes: scan.total_bytes,
                unqueued_bytes: scan.unqueued_bytes,
                stranded_blobs,
                is_settled: !topology.has_placement
                    || (is_scanned && !is_searching && queues.is_empty() && topology.reencoding.is_none()),
            })
        })
    }

    /// Puts drives into a pool. The plan looks at every chunk, which takes minutes on a large site.
    pub fn set_pool(
        &self,
        pool: String,
        drives: BTreeSet<DriveId>,
        apply: Apply,
    ) -> BoxFuture<'_, Result<Plan, PlacementError>> {
        Box::pin(async move {
            let plan = self.plan(&Change::Pool { drives: drives.clone(), pool: pool.clone() }).await?;
            if apply.allows(&plan.objections())? {
                tracing::info!(pool, ?drives, "an operator puts drives into a pool");
                let command = LabelDrives { drives: drives.into_iter().collect(), pool };
                self.metadata().gateway.repeatable(command, Instant::now() + TIMEOUT).await?;
            }
            Ok(plan)
        })
    }

    /// Plans a change, and makes it. The plan looks at every version, which takes minutes on a large site.
    pub fn change_placement(
        &self,
        change: PlacementChange,
        apply: Apply,
    ) -> BoxFuture<'_, Result<MovePlan, PlacementError>> {
        Box::pin(async move {
            self.fresh(Instant::now() + TIMEOUT).await?;
            let mut after = Topology::clone(&*self.metadata().topology().await?);
            let code = after.table().ok_or(StoreError::from(Rejection::LastDrive))?.profile;
            let classes = change.classes(&after)?;
            for (class, target) in &classes {
                after.classes.remove(class);
                after.classes.extend(target.clone().map(|target| (class.clone(), target)));
            }
            if change == PlacementChange::Reencode {
                after.reencoding = Some(code);
            }
            self.survey().add_due_tables(&mut after, code).await?;
            let plan = self.survey().plan_moves(after).await?;
            if !apply.allows(&plan.objections)? {
                return Ok(plan);
            }
            tracing::info!(?change, "an operator changes where objects are stored");
            let gateway = &self.metadata().gateway;
            if change == PlacementChange::Reencode {
                gateway.repeatable(SetReencoding { profile: Some(code) }, Instant::now() + TIMEOUT).await?;
            }
            for (class, target) in classes {
                gateway.repeatable(SetClass { class, target }, Instant::now() + TIMEOUT).await?;
            }
            Ok(self.wait_for_class_tables().await.map(|()| plan)?)
        })
    }

    /// Fails unless a pool could store data with this code once the `moved` drives are in their new pools.
    pub async fn check_pool(
        &self,
        moved: &BTreeMap<DriveId, String>,
        pool: &str,
        code: Option<Profile>,
    ) -> Result<(), PlacementError> {
        let mut after = Topology::clone(&*self.metadata().topology().await?);
        after.drive_pools.extend(moved.clone());
        drives_target(&after, pool, code).map(drop)
    }

    /// Ends a re-encoding. What was re-encoded stays so.
    pub async fn stop_reencoding(&self, deadline: Instant) -> Result<(), StoreError> {
        self.metadata().gateway.repeatable(SetReencoding { profile: None }, deadline).await
    }

    /// Waits a while for the leader's placement tables. Until then, uploads go to the default pool and are moved later.
    async fn wait_for_class_tables(&self) -> Result<(), StoreError> {
        let deadline = Instant::now() + TIMEOUT;
        self.fresh(deadline).await?;
        loop {
            let topology = self.metadata().topology().await?;
            let on_drives =
                topology.classes.values().filter(|target| target.destination() == Destination::Drives);
            if on_drives.count() == topology.class_tables.len() || Instant::now() >= deadline {
                return Ok(());
            }
            sleep(TABLE_POLL_INTERVAL).await;
        }
    }
}

impl PlacementChange {
    /// The classes that change, with their new targets.
    fn classes(&self, topology: &Topology) -> Result<Vec<(String, Option<ClassTarget>)>, PlacementError> {
        Ok(match self {
            Self::ClassOnDrives { class, pool, code } => {
                vec![(class.clone(), Some(drives_target(topology, pool, *code)?))]
            }
            Self::ClassOnBackend { class, backend, takes_locked } => {
                let backend = topology.backend_named(backend)?.0;
                vec![(class.clone(), Some(ClassTarget::Backend { backend, takes_locked: *takes_locked }))]
            }
            Self::ResetClass(class) => vec![(class.clone(), None)],
            Self::Drain(name) => topology
                .classes_of(topology.backend_named(name)?.0)
                .map(|class| (class.clone(), None))
                .collect(),
            Self::Reencode => Vec::new(),
        })
    }
}

fn drives_target(
    topology: &Topology,
    pool: &str,
    code: Option<Profile>,
) -> Result<ClassTarget, PlacementError> {
    let seats = topology.seats_of(pool);
    let chosen =
        choose_profile(&seats, |_| true).ok_or_else(|| PlacementError::NoSuchPool(pool.to_owned()))?;
    let profile = code.unwrap_or(chosen);
    // `suits` takes a pool on one node for a site of one node, which need only tolerate the loss of a drive.
    let nodes = |pool: Option<&str>| {
        let seats = pool.map_or_else(|| topology.seats(), |pool| topology.seats_of(pool));
        seats.iter().map(|seat| seat.node).collect::<BTreeSet<_>>().len()
    };
    if !profile.suits(&seats) || (nodes(Some(pool)) == 1 && nodes(None) > 1) {
        return Err(PlacementError::Unsuitable { pool: pool.to_owned(), code: profile });
    }
    Ok(ClassTarget::Drives { pool: pool.to_owned(), profile })
}

impl Survey {
    /// The default pool comes first.
    fn pools(&self, topology: &Topology) -> Vec<PoolStatus> {
        let mut pools: BTreeMap<(bool, &str), PoolStatus> = BTreeMap::new();
        for target in topology.targets() {
            let name = topology.pool_of_drive(target.drive);
            let pool = pools
                .entry((name != DEFAULT_POOL, name))
                .or_insert_with(|| PoolStatus { name: name.to_owned(), ..PoolStatus::default() });
            pool.drives.push(target.drive);
            if let Some(health) = self.health.health(target) {
                pool.total_bytes += health.bytes_total;
                pool.free_bytes += health.bytes_free;
            }
        }
        pools.into_values().collect()
    }

    async fn plan_moves(&self, after: Topology) -> Result<MovePlan, StoreError> {
        let (after, now) = (std::sync::Arc::new(after), Timestamp(self.metadata.consensus.clock().now_ms()));
        let (mut sums, mut next) = (BTreeMap::<PlaceName, (u64, u64)>::new(), Some(ScanPosition::default()));
        while let Some(position) = next {
            let topology = after.clone();
            let page = self
                .metadata
                .scan(move |view| Rules { view, topology: &topology, now }.scan(position))
                .await?;
            for (item, bytes, class) in page.found {
                let place = match (item.destination, after.table_for(class.as_deref())) {
                    (Destination::Backend(backend), _) => PlaceName::Backend(after.backend_name(backend)),
                    (Destination::Drives, Some(table)) => {
                        PlaceName::Pool { pool: after.planned_for(table.id).to_owned(), code: table.profile }
                    }
                    (Destination::Drives, None) => continue,
                };
                let sum = sums.entry(place).or_default();
                *sum = (sum.0 + 1, sum.1 + bytes);
            }
            next = page.next;
        }
        let targets: Vec<_> = sums
            .into_iter()
            .map(|(place, (versions, bytes))| MoveTarget { place, versions, bytes })
            .collect();
        let shortage = |pool: PoolStatus| {
            let shards = |target: &MoveTarget| match &target.place {
                PlaceName::Pool { pool: name, code } if *name == pool.name => {
                    target.bytes / code.data() as u64 * code.shards() as u64
                }
                _ => 0,
            };
            let needed: u64 = targets.iter().map(shards).sum();
            let (name, needed_mib, free_mib) = (&pool.name, needed >> 20, pool.free_bytes >> 20);
            (needed > pool.free_bytes).then(|| {
                format!("the pool {name} would receive {needed_mib} MiB, and has {free_mib} MiB free")
            })
        };
        Ok(MovePlan { objections: self.pools(&after).into_iter().filter_map(shortage).collect(), targets })
    }
}

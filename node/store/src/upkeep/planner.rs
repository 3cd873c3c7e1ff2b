//! Background work of the leader that plans on which drives the shards of chunks are placed.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use mucura_metadata::placement::DEFAULT_POOL;
use mucura_metadata::{Returning, SetPoolTable, SetTable};
use mucura_runtime::Blocking;
use mucura_types::{DriveId, DriveSeat, PlacementTable, Profile, choose_profile};
use tokio::time::Instant;

use crate::error::StoreError;
use crate::site::health::HealthBoard;
use crate::site::metadata::SiteMetadata;
use crate::site::topology::Topology;
use crate::work::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

/// Time between two looks at the drives.
const PERIOD: Duration = Duration::from_millis(500);
/// How long the drives must have stayed the same before a new placement table is made: when a site starts,
/// its drives appear one after another.
const SETTLED: Duration = Duration::from_secs(2);
/// How long a new table waits for drives that do not serve. After that, the profile is chosen without them.
const PATIENCE: Duration = Duration::from_secs(30);
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Makes new placement tables when other drives take new data than before, when their nodes, racks or sizes change, and when
/// operators want another profile. A drive that is down for a while changes nothing.
pub(crate) struct PlanPlacement {
    metadata: Arc<SiteMetadata>,
    health: HealthBoard,
    blocking: Blocking,
    /// The drives that take new data, and the moment since when they have been the same.
    seats: (Vec<DriveSeat>, Instant),
    /// The epoch, the format version and the profile for which the tables were last planned.
    laid_out: Option<(u64, u32, Profile)>,
}

impl PlanPlacement {
    pub(crate) fn new(metadata: Arc<SiteMetadata>, health: HealthBoard, blocking: Blocking) -> Self {
        Self { metadata, health, blocking, seats: (Vec::new(), Instant::now()), laid_out: None }
    }

    /// Sets the table for new chunks. Before it, each other profile gets one, too, by which its chunks move to drives that
    /// joined, and away from those that left or are being emptied.
    async fn lay_out(&self, topology: &Topology, profile: Profile) -> Result<(), StoreError> {
        let mut replaces = topology.tables.keys().next_back().copied();
        for (pool, table) in due_tables(&self.blocking, topology.clone(), profile).await? {
            let (id, drives) = (table.id, table.made_for.len());
            let for_new_chunks = pool == DEFAULT_POOL && table.profile == profile;
            let command = match pool == DEFAULT_POOL {
                true => Returning::new(SetTable { table, replaces, for_new_chunks }),
                false => Returning::new(SetPoolTable { pool, table, replaces }),
            };
            self.metadata.gateway.repeatable(command, Instant::now() + PROPOSE_TIMEOUT).await?;
            replaces = Some(id);
            match profile.parity {
                _ if !for_new_chunks => {}
                0 => tracing::warn!(%profile, "new data has no redundancy: there is one drive"),
                _ => tracing::info!(%profile, drives, table = id.0, "created a placement table for new data"),
            }
        }
        Ok(())
    }
}

/// [`Topology::due_tables`], away from the threads that serve clients.
pub(crate) async fn due_tables(
    blocking: &Blocking,
    topology: Topology,
    new: Profile,
) -> Result<Vec<(String, PlacementTable)>, StoreError> {
    blocking.run(move || topology.due_tables(new)).await.map_err(StoreError::internal)
}

/// The profile for new data: the one that operators want if it suits the drives, else the site's own choice. That is not made
/// anew only because drives are down. None without drives.
pub(crate) fn profile_for(
    topology: &Topology,
    wanted: Option<Profile>,
    serves: impl Fn(DriveId) -> bool,
) -> Option<Profile> {
    let seats = topology.seats_of(DEFAULT_POOL);
    let drives = || seats.iter().map(|seat| &seat.drive);
    let stays =
        |table: &&PlacementTable| table.made_for.iter().eq(drives()) && !drives().all(|drive| serves(*drive));
    let present = topology.table().filter(stays).map(|table| table.profile);
    wanted.filter(|profile| profile.suits(&seats)).or(present).or_else(|| choose_profile(&seats, &serves))
}

impl Work for PlanPlacement {
    const KIND: WorkKind = WorkKind {
        name: "placement",
        runs_on: RunsOn::Leader,
        pausing: Pausing::Never { because: "new data would not use new drives" },
        rest_max: Duration::from_secs(1),
    };

    async fn step(&mut self, _: &WorkRun) -> Result<Next, StepFailed> {
        let topology = self.metadata.topology().await?;
        let seats = topology.seats();
        if seats != self.seats.0 {
            self.seats = (seats, Instant::now());
            return Ok(Next::after(PERIOD));
        }
        let wanted = self.metadata.settings().await?.profile();
        // The health of each drive is read once: one that failed between two looks would else change the profile.
        let serving = topology.targets().filter(|target| self.health.readable(*target));
        let serving: BTreeSet<DriveId> = serving.map(|target| target.drive).collect();
        let wait = if seats.iter().all(|seat| serving.contains(&seat.drive)) { SETTLED } else { PATIENCE };
        if let Some(profile) = profile_for(&topology, wanted, |drive| serving.contains(&drive))
            && self.laid_out != Some((topology.epoch, topology.format_version, profile))
            && self.seats.1.elapsed() >= wait
        {
            self.lay_out(&topology, profile).await?;
            self.laid_out = Some((topology.epoch, topology.format_version, profile));
        }
        Ok(Next::after(PERIOD))
    }
}

//! The simulated machines of a run, and how the nodes on them are set up and started.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use mucura_consensus::{Consensus, ConsensusConfig, StoreKind};
use mucura_member::{
    KeptFiles, KnownNode, LockedDir, Member, MemberConfig, MemberError, NodeDir, NodeDirError, Observer,
    Papers, SiteCopy, join,
};
use mucura_metadata::{LEVEL, Software};
use mucura_runtime::{Clock, Disk, Runtime, SimDisk, Simulated, read_file, replace_file};
use mucura_store::{SiteSettings, Store, StoreConfig};
use mucura_types::{NodeId, SiteId};

use crate::answer::AllowAll;
use crate::backends::SimBackends;
use crate::choices::Choices;
use crate::monitor::Monitor;
use crate::rename_steps::ReachedSteps;
use crate::shape::{Pace, Shape};
use crate::shared_state::SharedState;
use crate::socket::Plug;
use crate::trace::Trace;

pub(crate) const SITE: SiteId = SiteId(2);
/// The wall clock at the beginning of a run, ms since 1970: a day in 2027.
pub(crate) const EPOCH_MS: u64 = 1_800_000_000_000;
/// So short that each node renews its certificate during a run: certificates are valid from an hour before
/// they are issued, and renewed after two thirds of their life.
pub(crate) const CERTIFICATE_LIFE: Duration = Duration::from_secs(1830);
/// The length of a day in lifecycle rules.
pub(crate) const DAY: Duration = Duration::from_secs(4);
/// For how long removed bytes stay, in seconds.
pub(crate) const GRACE_S: u64 = 5;
/// For how long a node begins writes in one session. In the product, this is much shorter than the grace period.
pub(crate) const SESSION_LIFE: Duration = Duration::from_secs(7);
pub(crate) const MESH_PORT: u16 = 7700;
/// The port for nodes of other sites.
const SITES_PORT: u16 = 7701;
/// The directory of the node, on every machine.
const NODE_DIR: &str = "/node";
const SNAPSHOT_DIR: &str = "/snapshot";
/// Where the files are from which a machine rebuilds its site.
const KEPT_DIR: &str = "/kept";
const BACKUP_DIR: &str = "/kept/backup";

/// The capacity of each machine's disk, bytes.
const DISK_BYTES: u64 = 8 << 30;

/// Which node of which site runs on a machine.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Place {
    pub(crate) site: SiteId,
    pub(crate) node: NodeId,
}

/// A file with a copy of a site's metadata.
#[derive(Clone, Debug)]
pub(crate) struct Backup {
    pub(crate) name: String,
    pub(crate) bytes: Bytes,
}

/// A machine with the files of its node, which outlive the node's process.
#[derive(Clone)]
pub(crate) struct Machine {
    /// Counts all machines of the run, from 0.
    pub(crate) number: usize,
    pub(crate) place: Place,
    pub(crate) runtime: Runtime,
    pub(crate) disk: SimDisk,
    pub(crate) shape: Shape,
    pub(crate) pace: Pace,
    pub(crate) clock: Arc<SkewedClock>,
    pub(crate) plug: Plug,
    pub(crate) monitor: Monitor,
    /// Drives that the machine got during the run.
    pub(crate) added: Arc<Mutex<Vec<PathBuf>>>,
    /// The name and the addresses by which the site knows the machine's node.
    pub(crate) record: KnownNode,
    pub(crate) backends: Option<SimBackends>,
    pub(crate) rename_steps: ReachedSteps,
    /// Changes the configuration of the node at each start.
    pub(crate) configure: Option<Arc<dyn Fn(&mut MemberConfig) + Send + Sync>>,
}

/// The wall clock of a machine: the true time plus an error that faults can set.
#[derive(Default)]
pub(crate) struct SkewedClock(Mutex<ClockError>);

/// How wrong a wall clock is.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ClockError {
    pub(crate) ms: i64,
    /// What the clock has gained in each second since the run began.
    pub(crate) drift_ms_per_s: i64,
}

impl SkewedClock {
    pub(crate) fn set(&self, error: ClockError) {
        *self.0.lock().unwrap() = error;
    }
}

impl Clock for SkewedClock {
    fn now_ms(&self) -> u64 {
        let ClockError { ms, drift_ms_per_s } = *self.0.lock().unwrap();
        let now_ms = true_time_ms();
        let elapsed_ms = i64::try_from(now_ms - EPOCH_MS).unwrap();
        now_ms.saturating_add_signed(ms + elapsed_ms * drift_ms_per_s / 1000)
    }
}

/// The time that a right wall clock shows.
pub(crate) fn true_time_ms() -> u64 {
    EPOCH_MS + u64::try_from(crate::world::elapsed().as_millis()).unwrap()
}

impl Machine {
    pub(crate) fn new(
        number: usize,
        place: Place,
        seed: u64,
        shape: Shape,
        record: KnownNode,
        trace: &Trace,
        monitor: Monitor,
    ) -> Self {
        let Simulated { runtime, disk, .. } = Runtime::simulated(seed * 16 + number as u64, EPOCH_MS);
        disk.set_capacity(DISK_BYTES);
        let (clock, pace) = (Arc::new(SkewedClock::default()), Pace::default());
        let blocking = pace.blocking(seed, &format!("pace of {}", name(number)));
        let runtime = Runtime { clock: clock.clone(), blocking, ..runtime };
        let plug = Plug::new(trace.clone(), Choices::new(seed, &format!("loss at {}", name(number))));
        let added = Arc::default();
        Self {
            number,
            place,
            runtime,
            disk,
            shape,
            pace,
            clock,
            plug,
            monitor,
            added,
            record,
            backends: None,
            rename_steps: ReachedSteps::default(),
            configure: None,
        }
    }

    /// Has the node report an earlier format version. It reports what the result holds at each start.
    pub(crate) fn report_format(&mut self, version: u32) -> Arc<AtomicU32> {
        let reported = Arc::new(AtomicU32::new(version));
        let at_start = reported.clone();
        self.record.software.level = version;
        self.configure =
            Some(Arc::new(move |config| config.own.software.level = at_start.load(Ordering::Relaxed)));
        reported
    }

    fn drives(&self) -> Vec<PathBuf> {
        let mut drives: Vec<PathBuf> = (0..self.shape.drives).map(drive_dir).collect();
        drives.extend(self.added.lock().unwrap().iter().cloned());
        drives
    }

    /// Starts the node's process. Must be called on the machine's simulated host. At its first start a
    /// machine becomes a node: with the papers in `founding` if it sets the site up, else by joining with a
    /// token.
    pub(crate) async fn start(
        &self,
        shared: &SharedState,
        founding: Option<&Papers>,
    ) -> Result<Member, String> {
        let text = |error: MemberError| error.to_string();
        let (disk, dir) = (&self.runtime.disk, NodeDir::at(NODE_DIR));
        if dir.membership(&**disk).is_err() {
            let papers = match founding {
                _ if disk.exists(KEPT_DIR.as_ref()).unwrap_or(false) => {
                    self.rebuild(&dir).await.map_err(text)?
                }
                Some(papers) => papers.clone(),
                None => self.join(&dir, &shared.invitation(self.number).await).await.map_err(text)?,
            };
            papers.settle(&self.runtime, &dir, &[]).await.map_err(text)?;
        }
        self.format_drives(&**disk).await?;
        self.plug.pull();
        let dir = LockedDir::open(&self.runtime, dir).await.map_err(text)?;
        let mut config = self.config(&dir);
        self.configure.iter().for_each(|configure| configure(&mut config));
        let member = Member::start(config, dir, &self.runtime, &self.plug.sockets()).await.map_err(text)?;
        if let Some(backends) = &self.backends {
            member.store.use_backends(backends.for_node(self.number));
        }
        member.store.resume_renames(Arc::new(AllowAll::for_takeovers(self.rename_steps.clone())));
        Ok(member)
    }

    /// Leaves only what an operator keeps of a node, so that the next start rebuilds the site.
    pub(crate) fn erase_metadata(&self, backup: Option<&Backup>) -> Result<(), Box<dyn std::error::Error>> {
        let (disk, dir) = (&*self.runtime.disk, NodeDir::at(NODE_DIR));
        if disk.exists(KEPT_DIR.as_ref())? {
            disk.remove_dir_all(KEPT_DIR.as_ref())?;
        }
        disk.rename(dir.path(), KEPT_DIR.as_ref())?;
        if let Some(Backup { name, bytes }) = backup {
            disk.create_dir_all(BACKUP_DIR.as_ref())?;
            dir.write(disk, &Path::new(BACKUP_DIR).join(name), bytes)?;
        }
        Ok(disk.sync_dir("/".as_ref())?)
    }

    pub(crate) fn snapshot_node_dir(&self) -> Result<(), Box<dyn std::error::Error>> {
        copy_dir(&*self.runtime.disk, NODE_DIR.as_ref(), SNAPSHOT_DIR.as_ref())?;
        Ok(self.runtime.disk.sync_dir("/".as_ref())?)
    }

    pub(crate) fn roll_back_node_dir(&self) -> Result<(), Box<dyn std::error::Error>> {
        let disk = &*self.runtime.disk;
        disk.remove_dir_all(NODE_DIR.as_ref())?;
        disk.rename(SNAPSHOT_DIR.as_ref(), NODE_DIR.as_ref())?;
        Ok(disk.sync_dir("/".as_ref())?)
    }

    async fn rebuild(&self, dir: &NodeDir) -> Result<Papers, MemberError> {
        let disk = &*self.runtime.disk;
        let read =
            |file: &str| -> Result<String, NodeDirError> { dir.read(disk, &Path::new(KEPT_DIR).join(file)) };
        let kept = KeptFiles { authority: read("recovery.pem")?, site_keys: read("site.key")? };
        let has_backup = disk.exists(BACKUP_DIR.as_ref()).unwrap_or(false);
        let mut copies = Vec::new();
        for place in if has_backup { vec![BACKUP_DIR.into()] } else { self.drives() } {
            copies.extend(SiteCopy::list(&self.runtime, place).await?.into_iter().flatten());
        }
        let newest = copies.into_iter().max_by_key(SiteCopy::recency);
        let copy = newest.ok_or_else(|| MemberError::Rebuild("there is no metadata copy".to_owned()))?;
        // A node that began at an earlier format version has been upgraded by now.
        let mut record = self.record.clone();
        record.software.level = LEVEL;
        copy.rebuild(&self.runtime, record, dir, StoreKind::Memory, &kept).await
    }

    async fn join(&self, dir: &NodeDir, token: &str) -> Result<Papers, MemberError> {
        let (sockets, record) = (self.plug.sockets(), self.record.clone());
        let joined = join(&self.runtime, &sockets, token, record, dir, &[], |_| {}).await?;
        assert_eq!(joined.papers.membership.node, self.place.node, "machines join in their order");
        Ok(joined.papers)
    }

    async fn format_drives(&self, disk: &dyn Disk) -> Result<(), String> {
        let io = |error: std::io::Error| error.to_string();
        for drive in self.drives() {
            if !disk.exists(&drive).map_err(io)? {
                disk.create_dir_all(&drive).map_err(io)?;
                let formatted = Store::format_drive(&self.runtime, self.place.site, &drive).await;
                formatted.map_err(|error| error.to_string())?;
                disk.sync_dir("/".as_ref()).map_err(io)?;
            }
        }
        Ok(())
    }

    fn config(&self, dir: &LockedDir) -> MemberConfig {
        let node = dir.membership().node;
        let mut log = ConsensusConfig::new(node, dir.dir().meta());
        log.store = StoreKind::Memory;
        log.snapshot_log_bytes = self.shape.snapshot_log_bytes;
        log.log_segment_bytes = self.shape.log_segment_bytes;
        log.timing.snapshot_check = Duration::from_millis(300);
        let store = StoreConfig {
            site: self.place.site,
            node,
            drives: self.drives(),
            drive_reserve_bytes: Some(0),
            metadata_reserve_bytes: Some(0),
            root_access_key: "root".into(),
            root_secret_key: "secret".into(),
            gateway_buffer_bytes: 32 << 20,
            keeper_buffer_bytes: 32 << 20,
            session_life: SESSION_LIFE,
            audit_period: 2 * SESSION_LIFE,
            packs_small_shards: true,
            part_bytes_min: 1000,
            part_bytes_max: 5 << 30,
            lifecycle_day: DAY,
            settings: settings(),
        };
        MemberConfig {
            shard_transport: Default::default(),
            listen: any_address(MESH_PORT),
            moved: Default::default(),
            sites_listen: (!self.record.sites.is_empty()).then(|| any_address(SITES_PORT)),
            own: self.record.clone(),
            log,
            store,
            region: "simulated".into(),
            certificate_life: CERTIFICATE_LIFE,
            observer: Some(Arc::new(Watcher {
                number: self.number,
                site: self.place.site,
                monitor: self.monitor.clone(),
            })),
        }
    }
}

/// The settings of a simulated site, where little time passes.
fn settings() -> SiteSettings {
    let settings = SiteSettings::default().with("storage.gc_grace_s", GRACE_S);
    settings.with("storage.scrub_days", 1).with("storage.lost_after_s", 86_400).with("backend.orphan_days", 0)
}

/// Lets the monitor watch the metadata log of a node.
struct Watcher {
    number: usize,
    site: SiteId,
    monitor: Monitor,
}

impl Observer for Watcher {
    fn opened(&self, consensus: &Consensus) {
        tokio::spawn(self.monitor.clone().watch(self.number, consensus.clone()));
        tokio::spawn(crate::audit::watch(self.number, self.site, consensus.clone(), self.monitor.clone()));
    }

    fn answered(&self, method: u16, request: &Bytes, answer: &Bytes) {
        self.monitor.answered(self.number, method, request, answer);
    }
}

fn any_address(port: u16) -> SocketAddr {
    SocketAddr::from(([0, 0, 0, 0], port))
}

/// The directory of a drive. Drives count from 0.
pub(crate) fn drive_dir(drive: usize) -> PathBuf {
    PathBuf::from(format!("/drive{}", drive + 1))
}

/// The directory of the metadata log.
pub(crate) fn meta_dir() -> PathBuf {
    NodeDir::at(NODE_DIR).meta()
}

pub(crate) fn name(node: usize) -> String {
    format!("node{}", node + 1)
}

/// The id of a node that was the first of its site to start, or joined as this one after it.
pub(crate) fn node_id(node: usize) -> NodeId {
    NodeId(node as u64 + 1)
}

/// The name and the addresses by which a site knows the node of a machine.
pub(crate) fn record(node: usize, addr: std::net::IpAddr) -> KnownNode {
    KnownNode {
        name: name(node),
        mesh: SocketAddr::new(addr, MESH_PORT).to_string(),
        s3: "http://nowhere".into(),
        admin: "http://nowhere".into(),
        sites: String::new(),
        store: None,
        key: None,
        software: Software { version: "simulated".into(), level: LEVEL },
    }
}

/// The same for a node that other sites can reach, too.
pub(crate) fn record_for_others(node: usize, addr: std::net::IpAddr) -> KnownNode {
    KnownNode { sites: SocketAddr::new(addr, SITES_PORT).to_string(), ..record(node, addr) }
}

fn copy_dir(disk: &dyn Disk, from: &Path, to: &Path) -> std::io::Result<()> {
    disk.create_dir_all(to)?;
    for entry in disk.list(from)? {
        let (from, to) = (from.join(&entry.name), to.join(&entry.name));
        match entry.is_dir {
            true => copy_dir(disk, &from, &to)?,
            false => replace_file(disk, &to, &read_file(disk, &from, usize::MAX)?)?,
        }
    }
    disk.sync_dir(to)
}

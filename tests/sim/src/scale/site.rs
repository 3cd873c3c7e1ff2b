//! A simulated site on charged hardware, which a scenario drives from outside of its nodes.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::{Duration, UNIX_EPOCH};

use futures_util::future::BoxFuture;
use mucura_member::{Member, MemberConfig, new_site};
use mucura_metadata::{ExecuteError, NewBucket, View, drives, site, table};
use mucura_runtime::{Disk, Unsynced};
use mucura_store::{ROOT_USER, SiteSettings};
use mucura_types::{BucketId, DriveId, PlacementTable};
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;
use turmoil::Sim;

use crate::coverage::Coverage;
use crate::history::History;
use crate::monitor::Monitor;
use crate::node::{EPOCH_MS, Machine, Place, SITE, drive_dir, name, node_id, record};
use crate::scale::hardware::{Counts, Hardware, Scale};
use crate::shape::Shape;
use crate::shared_state::SharedState;
use crate::trace::Trace;

const SEED: u64 = 1;
/// The default of a machine with 128 GiB.
const BUFFER_BYTES: usize = 16 << 30;
const YEAR: Duration = Duration::from_secs(365 * 86_400);
/// How long one call may take, in simulated time.
pub(crate) const CALL_TIMEOUT: Duration = Duration::from_secs(120);
/// How long a scenario waits for a condition, in simulated time.
const WAIT_TIMEOUT: Duration = Duration::from_secs(1800);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

const TASKS_WAITING_MAX: usize = 1024;

type Task = Box<dyn FnOnce(Arc<Member>) -> BoxFuture<'static, ()> + Send>;

/// The size and the settings of a site.
#[derive(Clone, Copy)]
pub(crate) struct Plan {
    pub(crate) nodes: usize,
    pub(crate) drives_per_node: usize,
    /// The step of the simulated time, which is also the latency of the network.
    pub(crate) tick: Duration,
    pub(crate) session_life: Duration,
    pub(crate) scale: Scale,
}

pub(crate) struct Site {
    sim: Sim<'static>,
    pub(crate) plan: Plan,
    pub(crate) machines: Vec<Machine>,
    pub(crate) hardware: Vec<Hardware>,
    /// None while the node is down.
    tasks: Vec<Arc<Mutex<Option<mpsc::Sender<Task>>>>>,
    pub(crate) bucket: BucketId,
    /// How many objects the loader has stored.
    pub(crate) objects: u64,
}

impl Site {
    /// Sets up an empty site with one bucket. Its disks cost nothing until [`Site::charge`] is called.
    pub(crate) fn new(plan: Plan) -> Result<Self, String> {
        let sim = turmoil::Builder::new()
            .rng_seed(SEED)
            .epoch(UNIX_EPOCH + Duration::from_millis(EPOCH_MS))
            .simulation_duration(YEAR)
            .tick_duration(plan.tick)
            .min_message_latency(plan.tick)
            .max_message_latency(plan.tick)
            .udp_capacity(1 << 16)
            .build();
        let (machines, hardware, tasks) = Default::default();
        let mut site = Self { sim, plan, machines, hardware, tasks, bucket: BucketId::default(), objects: 0 };
        let trace = Trace::new(false);
        let monitor = Monitor::new(History::new(trace.clone(), Coverage::default()));
        let shared = SharedState::new(plan.nodes, monitor.clone());
        // The machines join together, because the site would otherwise plan a placement table for each.
        for node in 0..plan.nodes {
            site.add_machine(node, &trace, &monitor, &shared);
            if node > 0 {
                site.admit(node, &shared)?;
            }
        }
        site.until("all nodes run", |site| Ok((0..plan.nodes).all(|node| site.is_up(node))))?;
        let all = plan.nodes * plan.drives_per_node;
        site.until("all drives take data", |site| {
            Ok(site.table().is_ok_and(|table| table.made_for.len() == all))
        })?;
        site.bucket = site.call(0, async |node| {
            let (settings, deadline) = (NewBucket::default(), Instant::now() + CALL_TIMEOUT);
            node.store.create_bucket("bucket", ROOT_USER, settings, Default::default(), deadline).await
        })?;
        Ok(site)
    }

    fn add_machine(&mut self, node: usize, trace: &Trace, monitor: &Monitor, shared: &SharedState) {
        let Plan { nodes, drives_per_node: drives, session_life, scale, .. } = self.plan;
        let shape = Shape {
            nodes,
            drives,
            snapshot_log_bytes: 256 << 20,
            log_segment_bytes: 4 << 20,
            keeps_versions: false,
        };
        let (place, known) =
            (Place { site: SITE, node: node_id(node) }, record(node, self.sim.lookup(name(node))));
        let mut machine = Machine::new(node, place, SEED, shape, known, trace, monitor.clone());
        machine.disk.set_capacity(1 << 44);
        let hardware = Hardware::new(machine.disk.clone(), scale);
        (machine.runtime.disk, machine.runtime.blocking) = (Arc::new(hardware.clone()), hardware.blocking());
        let records_read = hardware.records_read.clone();
        machine.configure = Some(Arc::new(move |config: &mut MemberConfig| {
            (config.observer, config.certificate_life) = (None, YEAR);
            config.log.records_read = Some(records_read.clone());
            let store = &mut config.store;
            (store.gateway_buffer_bytes, store.keeper_buffer_bytes) = (BUFFER_BYTES / 2, BUFFER_BYTES / 2);
            (store.session_life, store.lifecycle_day) = (session_life, Duration::from_secs(86_400));
            (store.audit_period, store.packs_small_shards) = (Duration::from_secs(86_400), false);
            store.settings = SiteSettings::default().with("storage.gc_grace_s", 0).with("trash.max_days", 0);
        }));
        let papers = (node == 0).then(|| {
            new_site(&machine.runtime, SITE, "simulated", YEAR, vec![machine.record.clone()])
                .unwrap()
                .remove(0)
        });
        self.tasks.push(Arc::default());
        self.machines.push(machine.clone());
        self.hardware.push(hardware);
        let (tasks, shared) = (self.tasks[node].clone(), shared.clone());
        self.sim.host(name(node), move || {
            let (machine, papers, tasks, shared) =
                (machine.clone(), papers.clone(), tasks.clone(), shared.clone());
            async move {
                let member = Arc::new(machine.start(&shared, papers.as_ref()).await?);
                let (sender, mut receiver) = mpsc::channel::<Task>(TASKS_WAITING_MAX);
                *tasks.lock().unwrap() = Some(sender);
                while let Some(task) = receiver.recv().await {
                    tokio::spawn(task(member.clone()));
                }
                Ok(())
            }
        });
    }

    fn admit(&mut self, node: usize, shared: &SharedState) -> Result<(), String> {
        self.until("a machine has a token", |site| {
            let token = site.call(0, async |first| first.join_token(CALL_TIMEOUT).await);
            Ok(token.map(|(token, _)| shared.invite(node, token.to_string())).is_ok())
        })?;
        self.until("a machine is admitted", |site| {
            Ok(site.call(0, async move |first| first.admit_machine(&name(node)).map(drop)).is_ok())
        })
    }

    pub(crate) fn charge(&self, scale: Scale) {
        self.hardware.iter().for_each(|hardware| hardware.charge(scale));
    }

    /// The counts of all drives since the last call.
    pub(crate) fn take_counts(&self) -> Vec<Counts> {
        self.hardware.iter().flat_map(Hardware::take_counts).collect()
    }

    pub(crate) fn now(&self) -> Duration {
        self.sim.elapsed()
    }

    pub(crate) fn pass(&mut self, time: Duration) -> Result<(), String> {
        let until = self.now() + time;
        while self.now() < until {
            self.sim.step().map_err(|error| error.to_string())?;
        }
        Ok(())
    }

    pub(crate) fn until(
        &mut self,
        what: &str,
        mut holds: impl FnMut(&mut Self) -> Result<bool, String>,
    ) -> Result<(), String> {
        let deadline = self.now() + WAIT_TIMEOUT;
        while !holds(self)? {
            if self.now() > deadline {
                return Err(format!("timed out waiting until {what}"));
            }
            self.pass(POLL_INTERVAL)?;
        }
        Ok(())
    }

    pub(crate) fn is_up(&self, node: usize) -> bool {
        self.tasks[node].lock().unwrap().is_some()
    }

    /// Starts a task on a node, if that is up.
    pub(crate) fn spawn<F>(&self, node: usize, task: impl FnOnce(Arc<Member>) -> F + Send + 'static)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        if let Some(tasks) = &*self.tasks[node].lock().unwrap() {
            tasks.try_send(Box::new(move |member| Box::pin(task(member)))).unwrap();
        }
    }

    /// Runs a task on a node, and lets time pass until it has ended.
    pub(crate) fn call<T: Send + 'static, E: ToString, F>(
        &mut self,
        node: usize,
        task: impl FnOnce(Arc<Member>) -> F + Send + 'static,
    ) -> Result<T, String>
    where
        F: Future<Output = Result<T, E>> + Send + 'static,
    {
        let (sender, mut receiver) = oneshot::channel();
        self.spawn(node, async move |member| {
            let result = task(member).await.map_err(|error| error.to_string());
            sender.send(result).ok();
        });
        loop {
            match receiver.try_recv() {
                Ok(result) => return result,
                Err(oneshot::error::TryRecvError::Closed) => return Err(format!("{} is down", name(node))),
                Err(oneshot::error::TryRecvError::Empty) => self.pass(self.plan.tick)?,
            }
        }
    }

    pub(crate) fn read<T: Send + 'static>(
        &mut self,
        query: impl FnOnce(&dyn View) -> Result<T, ExecuteError> + Send + 'static,
    ) -> Result<T, String> {
        self.call(0, async |node| node.consensus.scan(|view, _| query(view)).await)?
            .map_err(|error| error.to_string())
    }

    /// The placement table of new chunks.
    pub(crate) fn table(&mut self) -> Result<PlacementTable, String> {
        let current =
            |view: &dyn View| site(view)?.and_then(|site| site.table).map_or(Ok(None), |id| table(view, id));
        self.read(current)?.ok_or_else(|| "the site has no placement table".to_owned())
    }

    /// Each drive with its machine and its directory.
    pub(crate) fn drives(&mut self) -> Result<Vec<(DriveId, usize, PathBuf)>, String> {
        let all = self.read(drives)?.into_iter();
        Ok(all
            .map(|(id, drive)| (id, usize::try_from(drive.node.0 - 1).unwrap(), drive.path.into()))
            .collect())
    }

    /// The first `count` drives of a machine.
    pub(crate) fn drives_of(&mut self, node: usize, count: usize) -> Result<BTreeSet<DriveId>, String> {
        let dirs: Vec<_> = (0..count).map(drive_dir).collect();
        let chosen = self.drives()?.into_iter().filter(|(_, of, dir)| *of == node && dirs.contains(dir));
        Ok(chosen.map(|(id, _, _)| id).collect())
    }

    pub(crate) fn set(&mut self, setting: &'static str, value: &'static str) -> Result<(), String> {
        self.call(0, async move |node| {
            node.store.change_setting(setting, Some(value), Instant::now() + CALL_TIMEOUT).await.map(drop)
        })
    }

    pub(crate) fn cut_power(&mut self, node: usize) {
        self.machines[node].disk.crash(Unsynced::Lost);
        self.sim.crash(name(node));
        *self.tasks[node].lock().unwrap() = None;
        self.machines[node].disk.restart();
        self.hardware[node].reset();
    }

    /// Starts the nodes that are down, and waits until their processes run.
    pub(crate) fn start(&mut self) -> Result<(), String> {
        for node in 0..self.plan.nodes {
            if !self.is_up(node) {
                self.sim.bounce(name(node));
            }
        }
        self.until("all nodes run", |site| Ok((0..site.plan.nodes).all(|node| site.is_up(node))))
    }

    /// Waits until the first node knows that all drives are in service and were compared with the metadata.
    pub(crate) fn await_audits(&mut self) -> Result<(), String> {
        self.until("all drives are compared with the metadata", |site| {
            let drives = site.call(0, async |node| node.store.status().await).map(|status| status.drives);
            let is_done = drives.is_ok_and(|drives| {
                drives.iter().all(|drive| drive.health.as_ref().is_some_and(|health| health.audited))
            });
            site.pass(Duration::from_secs(1)).map(|()| is_done)
        })
    }
}

impl Drop for Site {
    /// The nodes' tasks keep the disks alive, and the shards take gigabytes.
    fn drop(&mut self) {
        for disk in self.machines.iter().map(|machine| &machine.disk) {
            (0..self.plan.drives_per_node).for_each(|drive| drop(disk.remove_dir_all(&drive_dir(drive))));
            disk.sync_dir("/".as_ref()).ok();
        }
    }
}

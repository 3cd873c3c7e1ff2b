//! What a fault is given to do its work, and the record that it leaves for the checkers and the report.

use std::cell::RefCell;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use rand::rngs::SmallRng;
use rand::seq::SliceRandom as _;
use serde::{Deserialize, Serialize};

use crate::deployment::{Deployment, Logs, Machine, Site};
use crate::testbed::{PATIENCE, Testbed};
use crate::timing::{Overdue, wait_until};
use crate::workload::{Impact, Workload};

const VERIFY_TIME_MAX: Duration = Duration::from_secs(40);
/// How many writes the nodes that are not hit should acknowledge under a fault, at least.
const WRITES_MIN: u64 = 5;

/// What nodes rightly log under any fault: calls fail, and a node that dies leaves unfinished shards.
pub(crate) const REQUESTS_FAIL: &[&str] = &[
    "a drive did not accept a shard",
    "complete a chunk",
    "a request could not be served",
    "a response was aborted",
    "handshake failed",
    "shard file missing or incomplete",
    "a shard cannot be read; it will be rebuilt",
    "a shard was lost; it will be rebuilt",
];
pub(crate) const POWER_CUT: &[&str] = &["state store was not closed cleanly"];
/// A node logs this if a disk, or the node itself, is so slow that no operation finishes for some seconds.
pub(crate) const DRIVE_HANGS: &[&str] = &["drive hangs"];

/// Times are seconds since the start of the drill.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct FaultRecord {
    pub(crate) name: String,
    pub(crate) about: String,
    pub(crate) site: usize,
    pub(crate) is_between_sites: bool,
    /// The nodes whose clients may get errors until the site has recovered.
    pub(crate) nodes: Vec<String>,
    pub(crate) drives: Vec<String>,
    pub(crate) began_s: f64,
    /// When the drill began to undo the fault.
    pub(crate) ended_s: f64,
    pub(crate) recovered_s: Option<f64>,
    /// What showed that the fault was in force.
    pub(crate) evidence: Vec<String>,
    /// What should have shown it, and did not.
    pub(crate) doubts: Vec<String>,
    /// From when to when surely nothing passed between the sites.
    pub(crate) apart_s: Option<(f64, f64)>,
    pub(crate) damaged_shards: usize,
    pub(crate) mended_shards: usize,
    pub(crate) users: Option<Impact>,
}

pub(crate) struct Injection<'a> {
    pub(crate) deployment: &'a Deployment,
    pub(crate) site: &'a Site,
    pub(crate) workload: &'a Workload<'a>,
    pub(crate) logs: &'a Logs,
    pub(crate) duration: Duration,
    /// How long the site may take to mend damage.
    pub(crate) patience: Duration,
    pub(crate) random: RefCell<SmallRng>,
    pub(crate) record: &'a RefCell<FaultRecord>,
}

impl<'a> Injection<'a> {
    pub(super) fn testbed(&self) -> anyhow::Result<&'a Testbed> {
        self.deployment.testbed.as_ref().context("this fault needs a testbed")
    }

    pub(super) fn site_number(&self) -> usize {
        self.record.borrow().site
    }

    pub(super) fn other_site(&self) -> anyhow::Result<&'a Site> {
        self.deployment
            .sites
            .iter()
            .find(|site| site.name != self.site.name)
            .context("this fault needs two sites")
    }

    pub(super) fn shuffled<T>(&self, mut items: Vec<T>) -> Vec<T> {
        items.shuffle(&mut *self.random.borrow_mut());
        items
    }

    /// Chooses different machines by the seed.
    pub(super) fn choose<const N: usize>(&self) -> anyhow::Result<[&'a Machine; N]> {
        self.shuffled(self.site.members())
            .first_chunk()
            .copied()
            .with_context(|| format!("this fault needs {N} nodes"))
    }

    pub(super) async fn leader(&self) -> anyhow::Result<&'a Machine> {
        let name = wait_until("the site has a leader", PATIENCE, async || {
            Ok(self.site.status().await?.leader()?.name.clone())
        })
        .await?;
        self.site
            .machines
            .iter()
            .find(|machine| machine.name == name)
            .context("the leader is an unknown node")
    }

    /// Notes that the clients of a machine are promised no service until the site has recovered.
    pub(super) fn hit(&self, machine: &'a Machine) -> &'a Machine {
        machine.is_hit.set(true);
        add_once(&mut self.record.borrow_mut().nodes, &machine.name);
        machine
    }

    pub(super) fn hit_one(&self) -> anyhow::Result<&'a Machine> {
        self.choose().map(|[machine]| self.hit(machine))
    }

    pub(super) fn hit_all(&self) -> Vec<&'a Machine> {
        self.site.members().into_iter().map(|machine| self.hit(machine)).collect()
    }

    /// Notes a drive for the report. The clients of its machine must still be served.
    pub(super) fn hit_drive(&self, machine: &'a Machine, index: usize) -> anyhow::Result<&'a PathBuf> {
        self.record.borrow_mut().drives.push(format!("disk {} of {}", index + 1, machine.name));
        machine.drives.get(index).with_context(|| format!("{} has too few drives", machine.name))
    }

    /// Runs a script, and has another one undo it at the end of the fault, even if the drill dies.
    pub(super) async fn install(&self, machine: &Machine, install: &str, undo: &str) -> anyhow::Result<()> {
        machine.install(install, undo, self.deployment.dead_man).await
    }

    /// Undoes all that was installed.
    pub(crate) async fn undo(&self) -> anyhow::Result<()> {
        if !self.deployment.undo().await? {
            self.doubt("A dead-man timer undid the fault early.");
            self.record.borrow_mut().apart_s = None;
        }
        Ok(())
    }

    /// Waits for a sign that the fault is in force. Without it the drill goes on, but cannot pass.
    pub(super) async fn verify<T>(&self, sign: &str, attempt: impl AsyncFnMut() -> anyhow::Result<T>) {
        match wait_until(sign, VERIFY_TIME_MAX, attempt).await {
            Ok(_) => add_once(&mut self.record.borrow_mut().evidence, sign),
            Err(overdue) => self.doubt(&overdue.to_string()),
        }
    }

    /// The sign is that a script succeeds.
    pub(super) async fn verify_on(&self, machine: &Machine, sign: &str, script: &str) {
        self.verify(sign, async || machine.run(script).await).await;
    }

    pub(super) fn doubt(&self, reason: &str) {
        add_once(&mut self.record.borrow_mut().doubts, reason);
    }

    /// Lets the clients work under the fault. If the site should serve and does not, the fault stays for longer: else no outage
    /// could ever be longer than the fault, and a site that never fails over would pass.
    pub(super) async fn hold(&self) {
        let before = self.workload.acknowledged_writes(self.site_number());
        self.hold_part(1).await;
        // The check of availability judges the outage.
        self.wait_for_writes(before + WRITES_MIN, VERIFY_TIME_MAX).await.ok();
        self.end();
    }

    /// Returns only if the site should serve and has not done so for this long, as when a real failure has come on top of the fault.
    pub(crate) async fn watch_service(&self, outage_max: Duration) -> Result<(), Overdue> {
        loop {
            self.wait_for_writes(self.workload.acknowledged_writes(self.site_number()) + 1, outage_max)
                .await?;
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    }

    async fn wait_for_writes(&self, total: u64, patience: Duration) -> Result<(), Overdue> {
        let serves = async || {
            let has_written = self.workload.acknowledged_writes(self.site_number()) >= total;
            ensure!(
                has_written || !self.site.should_serve(),
                "the site accepts no writes, so the fault is undone"
            );
            Ok(())
        };
        wait_until("the site serves requests", patience, serves).await
    }

    /// Waits for one of so many equal parts of the fault's duration.
    pub(super) async fn hold_part(&self, parts: u32) {
        tokio::time::sleep(self.duration / parts).await;
        self.end();
    }

    /// Holds a fault under which nothing passes between the sites, and measures what the other one lacks.
    pub(super) async fn hold_apart(&self) {
        let since_s = self.workload.clock.now_s();
        tokio::join!(self.hold(), self.workload.probe_replicas(self.site_number()));
        self.end();
        self.record.borrow_mut().apart_s = Some((since_s, self.workload.clock.now_s()));
    }

    /// The time to recover counts from the last call.
    pub(super) fn end(&self) {
        self.record.borrow_mut().ended_s = self.workload.clock.now_s();
    }

    pub(super) async fn wait_until_healthy(&self) -> anyhow::Result<()> {
        Ok(wait_until("the site is healthy", self.patience, async || {
            self.site.status().await?.ensure_healthy()
        })
        .await?)
    }
}

fn add_once(list: &mut Vec<String>, text: &str) {
    if !list.iter().any(|other| other == text) {
        list.push(text.to_owned());
    }
}

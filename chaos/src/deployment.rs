//! The sites that a drill is held on, as an operator reaches them: by S3, `mucuractl` and a shell on each machine.

mod admin;
mod inventory;
mod logs;
mod machine;
mod preflight;

use std::cell::Cell;
use std::path::PathBuf;
use std::time::Duration;

pub(crate) use admin::Profile;
use anyhow::Context as _;
use futures_util::future::join_all;
pub use inventory::Inventory;
pub(crate) use logs::Logs;
pub(crate) use machine::{Addresses, Machine};
pub use preflight::Refusal;

use crate::testbed::Testbed;

pub struct Deployment {
    pub(crate) sites: Vec<Site>,
    /// None if the sites are real ones.
    pub(crate) testbed: Option<Testbed>,
    /// A machine undoes its fault by itself when it has not heard from the drill for so long.
    pub(crate) dead_man: Duration,
    /// Tells this run from others, in leases and in the names of buckets.
    pub(crate) run_id: u64,
}

pub(crate) struct Site {
    pub(crate) name: String,
    /// On a testbed, one of them is a spare.
    pub(crate) machines: Vec<Machine>,
    pub(crate) profile: Profile,
    pub(crate) region: String,
    /// The UDP port at which its nodes listen for other sites.
    pub(crate) sites_port: u16,
    pub(crate) mucuractl: PathBuf,
    /// Whether it holds the data of real users, so that most admin calls are forbidden.
    pub(crate) is_real: bool,
    /// The number of admin calls so far, by which the nodes take turns.
    pub(crate) calls: Cell<usize>,
}

impl Site {
    pub(crate) fn members(&self) -> Vec<&Machine> {
        self.machines.iter().filter(|machine| machine.is_member.get()).collect()
    }

    /// The most nodes that can go while most voters stay. Three nodes vote, or five if there are as many.
    pub(crate) fn minority(&self) -> usize {
        if self.members().len() < 5 { 1 } else { 2 }
    }

    /// Whether the current fault leaves any node that must serve.
    pub(crate) fn should_serve(&self) -> bool {
        self.members().iter().any(|machine| !machine.is_hit.get())
    }

    pub(crate) fn spare(&self) -> anyhow::Result<&Machine> {
        self.machines.iter().find(|machine| !machine.is_member.get()).context("there is no spare machine")
    }
}

impl Deployment {
    pub(crate) fn machines(&self) -> impl Iterator<Item = &Machine> {
        self.sites.iter().flat_map(|site| &site.machines)
    }

    /// Keeps the dead-man timers from firing and the lease from ending, for as long as it is polled.
    pub(crate) async fn send_heartbeats(&self) {
        let beat = async |machine: &Machine| {
            loop {
                tokio::time::sleep(self.dead_man / 5).await;
                // A machine that cannot be reached is what the timer is for.
                machine.heartbeat().await.ok();
            }
        };
        let renew = async {
            loop {
                tokio::time::sleep(self.dead_man / 5).await;
                // The lease is taken again before each fault, where a failure counts.
                self.lease(self.dead_man).await.ok();
            }
        };
        tokio::join!(join_all(self.machines().map(beat)), renew);
    }

    /// Keeps other drills away from real sites for some time. All drills ask the oldest node of a site.
    pub(crate) async fn lease(&self, time: Duration) -> anyhow::Result<()> {
        for machine in self.sites.iter().filter(|site| site.is_real).filter_map(|site| site.machines.first())
        {
            machine.run(&format!("lease {} {}", self.run_id, time.as_secs())).await?;
        }
        Ok(())
    }

    /// Lets other drills in. If that fails, the lease ends by itself.
    pub async fn release(&self) {
        self.lease(Duration::ZERO).await.ok();
    }

    /// Undoes the faults of all machines, even if that fails on one. False if a dead-man timer had done so before.
    pub(crate) async fn undo(&self) -> anyhow::Result<bool> {
        let results = join_all(self.machines().map(Machine::undo)).await;
        results.into_iter().try_fold(true, |all, one| Ok(one? && all))
    }
}

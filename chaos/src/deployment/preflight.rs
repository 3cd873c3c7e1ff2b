//! Decides whether a drill may be held on a real deployment, before anything is changed there.

use std::path::Path;

use anyhow::{Context as _, ensure};

use super::{Deployment, Inventory, Machine, Site};
use crate::faults::Radius;
use crate::plan::DrillPlan;
use crate::program::quoted;

/// Prints what is wrong. Its arguments are the drives that the drill may fill.
const CHECK_MACHINE: &str = r#"[ "$(id -u)" = 0 ] || { echo "ssh must lead to root, or the inventory needs sudo = true"; exit; }
for program in nft ip flock setsid fallocate; do command -v $program >/dev/null || echo "$program is not installed"; done
ip -oneline address | grep -qF " $ADDRESS/" || echo "ssh leads to a machine without the node's address $ADDRESS"
[ ! -e "$STATE/undo" ] || echo "the fault of another drill is in force: see $STATE/undo"
node_log >/dev/null || echo "the command service.log fails"
is_running || { echo "the command service.pid names no running process"; exit; }
taken=$({ echo /; find "/proc/$pid/fd" -lname '*.wal'; } | xargs stat --dereference --format=%d | sort -u)
if [ $# != 0 ] && { echo "$taken"; stat --dereference --format=%d "$@"; } | sort | uniq -d | grep -q .; then
    echo "a drive shares its file system with another, the metadata or the system"
fi
for drive; do stat --file-system --format=%T "$drive" | grep -q '^ext\|^xfs' || echo "$drive is neither ext4 nor XFS, and may share its space"; done"#;

/// Why a drill is not held. Nothing was changed.
#[derive(Debug, thiserror::Error)]
pub enum Refusal {
    /// Trying again does not help.
    #[error("{0:#}")]
    NotAllowed(anyhow::Error),
    #[error("the pre-flight check refuses the drill: {0:#}")]
    NotReady(anyhow::Error),
}

impl Inventory {
    /// Gives the deployment if it is healthy and the plan is allowed. For a site that the plan would take out of service,
    /// `is_confirmed` is called with its name and the reason.
    ///
    /// # Errors
    /// See [`Refusal`] for the two kinds.
    pub async fn preflight(
        &self,
        plan: &DrillPlan,
        mucuractl: &Path,
        is_confirmed: impl Fn(&str, &str) -> bool,
    ) -> Result<Deployment, Refusal> {
        self.allow(plan).map_err(Refusal::NotAllowed)?;
        let deployment = self.discover(plan.drill.sites, mucuractl).await.map_err(Refusal::NotReady)?;
        for (number, site) in deployment.sites.iter().enumerate() {
            if let Some(reason) = beyond_tolerance(plan, number, site).await.map_err(Refusal::NotReady)?
                && !is_confirmed(&site.name, &reason)
            {
                return Err(Refusal::NotAllowed(anyhow::anyhow!(
                    "{reason} To run the drill anyway, add --confirm {}",
                    site.name
                )));
            }
        }
        ensure_ready(plan, &deployment).await.map_err(Refusal::NotReady)?;
        Ok(deployment)
    }

    /// # Errors
    /// The plan needs what real sites do not have, or reaches further than the inventory allows.
    pub fn allow(&self, plan: &DrillPlan) -> anyhow::Result<()> {
        let sites = plan.drill.sites;
        ensure!(
            self.sites.len() >= sites,
            "the drill needs {sites} sites, and the inventory has {}",
            self.sites.len()
        );
        for fault in plan.steps.iter().map(|step| step.fault) {
            let (name, radius, cap) = (fault.name, fault.radius, self.blast_radius);
            ensure!(
                fault.is_for_real_sites(),
                "the fault {name} cannot be used on real sites, because no timer could undo it there. Leave \
                 out --inventory to run the drill on a testbed"
            );
            ensure!(
                radius <= cap,
                "the fault {name} affects {radius}, but blast_radius in the inventory allows only {cap}"
            );
        }
        Ok(())
    }
}

async fn beyond_tolerance(plan: &DrillPlan, number: usize, site: &Site) -> anyhow::Result<Option<String>> {
    let may_fail = site
        .status()
        .await?
        .may_fail
        .context("the site has not yet calculated how many failures it tolerates")?;
    let nodes = may_fail.nodes.unwrap_or(usize::MAX).min(may_fail.voters);
    let mut faults = plan.steps.iter().filter(|step| step.site == number).map(|step| step.fault);
    let beyond = faults.find(|fault| match fault.radius {
        Radius::Drive => may_fail.drives == Some(0),
        Radius::Node => nodes == 0,
        Radius::Minority => nodes < site.minority(),
        Radius::Line => false,
        Radius::Site => true,
    });
    Ok(beyond.map(|fault| {
        format!(
            "The fault {} affects {}, which is more than {} tolerates: its users will get errors.",
            fault.name, fault.radius, site.name
        )
    }))
}

async fn ensure_ready(plan: &DrillPlan, deployment: &Deployment) -> anyhow::Result<()> {
    for site in &deployment.sites {
        // The operator may have taken long to confirm.
        site.status().await?.ensure_healthy().with_context(|| site.name.clone())?;
        for other in deployment.sites.iter().filter(|other| other.name != site.name) {
            let links: serde_json::Value = site.query("site list").await?;
            let link =
                links["sites"].as_array().into_iter().flatten().find(|link| link["name"] == *other.name);
            ensure!(link.is_some(), "{} is not linked with {}", site.name, other.name);
            let cuts = plan.steps.iter().any(|step| step.fault.radius == Radius::Line);
            ensure!(
                !cuts || links["sites"][1].is_null(),
                "the partition would also separate {} from a third site",
                site.name
            );
        }
    }
    let check = async |site: usize, machine: &Machine| {
        let fills_drives = plan.steps.iter().any(|step| step.site == site && step.fault.name == "drive-full");
        let drives: Vec<String> = machine.drives.iter().filter(|_| fills_drives).map(quoted).collect();
        let problems = machine
            .run(&format!(
                "ADDRESS={}; set -- {}\n{CHECK_MACHINE}",
                machine.addresses.mesh.ip(),
                drives.join(" ")
            ))
            .await?;
        ensure!(problems.is_empty(), "on {}, {}", machine.name, problems.trim().replace('\n', "; "));
        Ok(())
    };
    for (number, site) in deployment.sites.iter().enumerate() {
        futures_util::future::try_join_all(site.machines.iter().map(|machine| check(number, machine)))
            .await?;
    }
    deployment.lease(deployment.dead_man).await
}

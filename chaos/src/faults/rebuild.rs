//! Destroys the metadata on all nodes of a site, and rebuilds the site from a backup as the manual says.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};

use super::cluster::{LOSE_METADATA, join};
use super::{Fault, Injection, Need, Radius};
use crate::program::quoted;
use crate::request::Bucket;
use crate::testbed::{insist, options};
use crate::timing::wait_until;
use crate::workload::Restriction;

pub(crate) const RESTORE_LINKED: &str = "restore-linked";

pub(super) const FAULTS: &[Fault] = &[
    Fault {
        name: "restore",
        about: "Clients pause, a backup is made, and all nodes of a site lose their metadata. The site is \
                rebuilt from the backup.",
        radius: Radius::Site,
        needs: &[Need::Testbed],
        inject: |fault| Box::pin(restore(fault)),
    },
    Fault {
        name: RESTORE_LINKED,
        about: "Clients go on writing and deleting at both sites after a backup. One site loses its metadata, and is \
                rebuilt from that backup while the other site serves clients.",
        radius: Radius::Site,
        needs: &[Need::TwoSites, Need::Testbed],
        inject: |fault| Box::pin(restore_linked(fault)),
    },
];

/// A backup lists deleted objects whose shards are collected after it, and lacks failed writes that left shards. The audit would
/// show a real loss.
const REBUILT: &[&str] = &[
    "the metadata has one copy",
    "this site was rolled back to an earlier state",
    "too few shards of a chunk are left",
    "newer than the copy",
    "an object is unreadable; it will be fetched from another site",
];

/// Clients pause, because not everything that is newer than a backup comes back.
async fn restore(fault: &Injection<'_>) -> anyhow::Result<()> {
    fault.workload.pause().await;
    wait_until("the sites are in sync", fault.patience, async || fault.workload.ensure_replicated(0).await)
        .await?;
    rebuild(fault, &back_up(fault).await?, || fault.workload.resume()).await
}

/// After the backup, the site gets only changes that a rebuild promises to recover: those that the other site has
/// received, and large objects.
async fn restore_linked(fault: &Injection<'_>) -> anyhow::Result<()> {
    let (workload, site) = (fault.workload, fault.site_number());
    workload.restrict(site, Restriction::ReplicatedBuckets).await;
    let backup = back_up(fault).await?;
    fault.hold_part(1).await;
    for is_versioned in [false, true] {
        workload.extend_archive(site, Bucket { site: Some(site), is_versioned }).await;
    }
    workload.restrict(site, Restriction::Paused).await;
    wait_until_replicated(fault).await?;
    rebuild(fault, &backup, || workload.relax(Some((site, Restriction::ReplicatedBuckets)))).await?;
    workload.relax(None);
    let has_recovered = async || {
        let metadata: serde_json::Value = fault.site.query("metadata").await?;
        metadata["rebuilt"]["objects_back"].as_u64().filter(|count| *count > 0).context("it reports none")
    };
    fault.verify("the site has recovered objects that are newer than the backup", has_recovered).await;
    Ok(())
}

pub(super) async fn wait_until_replicated(fault: &Injection<'_>) -> anyhow::Result<()> {
    let is_replicated = async || {
        for shared in fault.site.shared_buckets(&fault.workload.prefix).await? {
            ensure!(
                shared.behind.changes == 0 && shared.behind.seconds.is_some(),
                "{} is behind",
                shared.bucket
            );
        }
        for shared in fault.other_site()?.shared_buckets(&fault.workload.prefix).await? {
            ensure!(shared.missing == 0, "it lacks data of {}", shared.bucket);
        }
        Ok(())
    };
    Ok(wait_until("the other site has all changes", fault.patience, is_replicated).await?)
}

async fn back_up(fault: &Injection<'_>) -> anyhow::Result<PathBuf> {
    let backup = fault.testbed()?.safe(fault.site).join("backup");
    insist(fault.site, &format!("metadata backup {}", backup.display())).await?;
    Ok(backup)
}

/// Calls `resume` when the first node runs again, and returns when the hold on deletions has ended.
async fn rebuild(fault: &Injection<'_>, backup: &Path, resume: impl FnOnce()) -> anyhow::Result<()> {
    let (safe, machines) = (fault.testbed()?.safe(fault.site), fault.hit_all());
    let (first, others) = machines.split_first().context("no machine")?;
    fault.logs.expect(REBUILT);
    for machine in &machines {
        machine.run(LOSE_METADATA).await?;
        fault
            .verify_on(machine, "the directories of the nodes are gone", r#"[ ! -e "$DIR/system/node" ]"#)
            .await;
    }
    fault.end();
    let (safe, backup, options) = (quoted(safe), quoted(backup), options(first));
    let command = format!(r#""$DIR/mucura" rebuild-metadata --kept {safe} --copy {backup} {options}"#);
    first.run(&format!("{command}; rm -r {backup}; start_node")).await?;
    resume();
    for machine in others {
        join(fault, machine).await?;
    }
    let has_ended = async || fault.site.command("hold end --yes").await;
    Ok(wait_until("the site has searched its drives, and the hold has ended", fault.patience, has_ended)
        .await?)
}

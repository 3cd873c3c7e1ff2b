//! Two faults at once, which together stay within what a site promises to survive.

use std::collections::BTreeSet;

use anyhow::ensure;

use super::rot::{Damage, Rot};
use super::{Fault, Injection, Need, Radius, cluster, drive, network, process};
use crate::request::Bucket;
use crate::testbed::{PATIENCE, insist, pause_work, stored, wait_until_laid_out};
use crate::timing::wait_until;

pub(super) const FAULTS: &[Fault] = &[
    Fault {
        name: "partition-and-join",
        about: "The leader is isolated. Meanwhile a node joins and is made a voter in its place.",
        radius: Radius::Node,
        needs: &[Need::Testbed],
        inject: |fault| Box::pin(partition_and_join(fault)),
    },
    Fault {
        name: "power-cut-in-repair",
        about: "A failed disk is replaced, and the site loses power while it rebuilds the data on the new disk.",
        radius: Radius::Site,
        needs: &[Need::Testbed],
        inject: |fault| Box::pin(power_cut_in_repair(fault)),
    },
    Fault {
        name: "drive-gone-in-repair",
        about: "A node returns after missing writes, and a disk of another node fails before the missing \
                shards are repaired.",
        radius: Radius::Minority,
        needs: &[Need::Testbed],
        inject: |fault| Box::pin(drive_gone_in_repair(fault)),
    },
    Fault {
        name: "rot-and-lost-drive",
        about: "A disk fails, and bits flip in shards on another machine.",
        radius: Radius::Minority,
        needs: &[Need::Testbed],
        inject: |fault| Box::pin(rot_and_lost_drive(fault)),
    },
];

async fn partition_and_join(fault: &Injection<'_>) -> anyhow::Result<()> {
    let (site, old, new) = (fault.site, fault.hit(fault.leader().await?), fault.site.spare()?);
    // The new machine must be on the larger side from its first packet on.
    fault.hit(new).is_member.set(true);
    network::split(fault, &[old]).await?;
    cluster::join(fault, new).await?;
    insist(site, &format!("node vote avoid {}", old.name)).await?;
    let votes = async || {
        ensure!(
            site.status().await?.node(new)?.log.as_ref().is_some_and(|log| log.voter),
            "it is not a voter"
        );
        Ok(())
    };
    fault.verify("the new node is a voter", votes).await;
    fault.hold().await;
    fault.undo().await?;
    wait_until_laid_out(site).await?;
    cluster::retire(fault, old).await
}

async fn power_cut_in_repair(fault: &Injection<'_>) -> anyhow::Result<()> {
    let [machine] = fault.choose()?;
    let lost: Vec<_> = machine.drives.iter().flat_map(|drive| stored::on(drive)).collect();
    // At full speed, the little data of a drill would be repaired before the power is cut.
    insist(fault.site, "config set repair.percent 1").await?;
    let pulled = drive::pull(fault, machine).await?;
    pulled.replace(fault).await?;
    let is_under_way = async || {
        let names: BTreeSet<_> = stored::on(pulled.path).into_iter().map(|shard| shard.name).collect();
        let lost = lost.iter().filter(|shard| shard.path.starts_with(pulled.path));
        let (back, missing): (Vec<_>, Vec<_>) = lost.partition(|shard| names.contains(&shard.name));
        ensure!(
            !back.is_empty() && !missing.is_empty(),
            "{} are rebuilt, {} are not",
            back.len(),
            missing.len()
        );
        Ok(())
    };
    fault.verify("some shards of the failed disk are rebuilt, and some are not", is_under_way).await;
    drive::power_cut_site(fault).await?;
    insist(fault.site, "config set repair.percent 100").await
}

async fn drive_gone_in_repair(fault: &Injection<'_>) -> anyhow::Result<()> {
    let ([away, other], site) = (fault.choose()?, fault.site_number());
    pause_work(fault.site, "repair").await?;
    process::kill(fault, &[fault.hit(away)]).await?;
    fault.hold().await;
    fault.workload.extend_archive(site, Bucket { site: Some(site), is_versioned: false }).await;
    fault.undo().await?;
    let is_back = async || {
        ensure!(
            fault.site.status().await?.drives.iter().all(|drive| drive.state == "online"),
            "some are not"
        );
        Ok(())
    };
    wait_until("the drives of the node are online again", PATIENCE, is_back).await?;
    let pulled = drive::pull(fault, other).await?;
    let is_readable = async || {
        let failed = fault.workload.read_archive(site, |_| true).await;
        ensure!(failed == 0, "{failed} cannot");
        Ok(())
    };
    wait_until("the newest objects can be read without the disk", PATIENCE / 4, is_readable).await?;
    fault.end();
    insist(fault.site, "work resume repair").await?;
    pulled.replace(fault).await
}

async fn rot_and_lost_drive(fault: &Injection<'_>) -> anyhow::Result<()> {
    let [one, other] = fault.choose()?;
    let pulled = drive::pull(fault, one).await?;
    let rot = Rot::cause(fault, other, Damage::Flip).await?.hold(fault).await;
    pulled.replace(fault).await?;
    rot.wait_until_mended(fault).await
}

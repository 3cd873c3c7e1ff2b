//! Two faults at once, which together stay within what a site promises to survive.

use anyhow::ensure;

use super::rot::{Damage, Rot};
use super::{Fault, Injection, Need, Radius, cluster, drive, network};
use crate::testbed::{insist, shards, wait_until_laid_out};

pub(super) const FAULTS: &[Fault] = &[
    Fault {
        name: "partition-and-join",
        about: "The leader is cut off. Meanwhile a machine joins, and is given its vote.",
        radius: Radius::Node,
        needs: &[Need::Testbed],
        inject: |fault| Box::pin(partition_and_join(fault)),
    },
    Fault {
        name: "power-cut-in-repair",
        about: "A dead disk is replaced, and the site loses power while it fills the new one.",
        radius: Radius::Site,
        needs: &[Need::Testbed],
        inject: |fault| Box::pin(power_cut_in_repair(fault)),
    },
    Fault {
        name: "rot-and-lost-drive",
        about: "A disk dies, and bits flip in shards on another machine.",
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
        ensure!(site.status().await?.node(new)?.log.as_ref().is_some_and(|log| log.voter), "it does not");
        Ok(())
    };
    fault.verify("the new node votes", votes).await;
    fault.hold().await;
    fault.undo().await?;
    wait_until_laid_out(site).await?;
    cluster::retire(fault, old).await
}

async fn power_cut_in_repair(fault: &Injection<'_>) -> anyhow::Result<()> {
    let [machine] = fault.choose()?;
    let lost: Vec<_> = machine.drives.iter().flat_map(|drive| shards::paths(drive)).collect();
    // At full speed, the little data of a drill would be repaired before the power is cut.
    insist(fault.site, "config set repair.percent 1").await?;
    let pulled = drive::pull(fault, machine).await?;
    pulled.replace(fault).await?;
    let is_under_way = async || {
        let (back, missing): (Vec<_>, Vec<_>) =
            lost.iter().filter(|path| path.starts_with(pulled.path)).partition(|path| path.exists());
        ensure!(
            !back.is_empty() && !missing.is_empty(),
            "{} are back, {} are not",
            back.len(),
            missing.len()
        );
        Ok(())
    };
    fault.verify("some shards of the dead disk are back, and some are not", is_under_way).await;
    drive::power_cut_site(fault).await?;
    insist(fault.site, "config set repair.percent 100").await
}

async fn rot_and_lost_drive(fault: &Injection<'_>) -> anyhow::Result<()> {
    let [one, other] = fault.choose()?;
    let pulled = drive::pull(fault, one).await?;
    let rot = Rot::cause(fault, other, Damage::Flip).await?.hold(fault).await;
    pulled.replace(fault).await?;
    rot.wait_until_mended(fault).await
}

//! Changes to a site that operators make while clients work. Each leaves the site with as many nodes as it had.

use anyhow::{Context as _, ensure};

use super::{Fault, Injection, Need, Radius, process};
use crate::deployment::{Machine, Site};
use crate::testbed::{PATIENCE, PROFILE, insist, stored, wait_until_laid_out};
use crate::timing::wait_until;

pub(super) const FAULTS: &[Fault] = &[
    Fault {
        name: "add-node",
        about: "A node joins and gets its share of the data. Then it is drained and removed again.",
        radius: Radius::Node,
        needs: &[Need::Testbed],
        inject: |fault| Box::pin(add(fault)),
    },
    Fault {
        name: "remove-node",
        about: "A node joins. Another node fails and is removed with `mucuractl node remove`.",
        radius: Radius::Node,
        needs: &[Need::Testbed],
        inject: |fault| Box::pin(remove(fault)),
    },
    Fault {
        name: "replace-node",
        about: "A node fails permanently. A new node joins and replaces it through `mucuractl node replace`.",
        radius: Radius::Node,
        needs: &[Need::Testbed],
        inject: |fault| Box::pin(replace(fault)),
    },
    Fault {
        name: "drain-node",
        about: "A node joins. Another node is drained with `mucuractl node drain` and removed.",
        radius: Radius::Node,
        needs: &[Need::Testbed],
        inject: |fault| Box::pin(drain(fault)),
    },
    Fault {
        name: "transfer-leader",
        about: "The leadership is transferred to another node, three times.",
        radius: Radius::Node,
        needs: &[],
        inject: |fault| Box::pin(transfer_leader(fault)),
    },
    Fault {
        name: "profile-change",
        about: "New data is stored with the erasure code 2+1 for a while, instead of 4+2.",
        radius: Radius::Drive,
        needs: &[Need::Testbed],
        inject: |fault| Box::pin(profile_change(fault)),
    },
];

/// The others call a machine's old node at its address for a while after it has become a new one, and a join may have to wait
/// for a leader.
pub(super) const JOINED: &[&str] = &[
    "peer refused the connection",
    "the peer is not a valid node of this site",
    "a join request failed; the machine will retry",
];
pub(super) const LOSE_METADATA: &str = r#"kill_node; rm -r "$DIR/system/node""#;

async fn add(fault: &Injection<'_>) -> anyhow::Result<()> {
    let new = grow(fault).await?;
    fault.hold().await;
    retire(fault, new).await
}

async fn remove(fault: &Injection<'_>) -> anyhow::Result<()> {
    let [old] = fault.choose()?;
    grow(fault).await?;
    fault.wait_until_healthy().await?;
    destroy(fault, fault.hit(old)).await?;
    fault.hold().await;
    take_out(fault.site, node_id(fault.site, old).await?, &format!("node remove {}", old.name)).await
}

async fn replace(fault: &Injection<'_>) -> anyhow::Result<()> {
    let (old, new) = (fault.hit_one()?, fault.site.spare()?);
    destroy(fault, old).await?;
    fault.hold().await;
    join(fault, new).await?;
    take_out(fault.site, node_id(fault.site, old).await?, &format!("node replace {} {}", old.name, new.name))
        .await
}

async fn drain(fault: &Injection<'_>) -> anyhow::Result<()> {
    let [old] = fault.choose()?;
    grow(fault).await?;
    retire(fault, old).await
}

async fn transfer_leader(fault: &Injection<'_>) -> anyhow::Result<()> {
    for _ in 0..3 {
        let before = fault.leader().await?;
        insist(fault.site, "node transfer-leader").await?;
        let has_changed = async || {
            (fault.leader().await?.name != before.name).then_some(()).context("the leader has not changed")
        };
        fault.verify("another node is the leader", has_changed).await;
        fault.hold_part(3).await;
    }
    Ok(())
}

async fn profile_change(fault: &Injection<'_>) -> anyhow::Result<()> {
    for profile in ["2+1", PROFILE] {
        insist(fault.site, &format!("config set storage.profile {profile}")).await?;
        let is_used = async || {
            fault
                .site
                .status()
                .await?
                .placement
                .filter(|now| now.profile == profile)
                .context("the site shows another value")
        };
        fault.verify(&format!("the site shows the erasure code {profile}"), is_used).await;
        fault.hold_part(2).await;
    }
    Ok(())
}

/// Makes a new node of a machine whose metadata is of no use, as `docs/operators/recover.md` says.
pub(super) async fn rejoin<'a>(fault: &Injection<'a>, machine: &'a Machine) -> anyhow::Result<()> {
    let old = node_id(fault.site, machine).await?;
    machine.run(LOSE_METADATA).await?;
    join(fault, machine).await?;
    let are_taken = async || {
        ensure!(
            fault.site.status().await?.drives.iter().all(|drive| drive.node != old),
            "the old node still has drives"
        );
        Ok(())
    };
    wait_until("the new node has the drives", PATIENCE, are_taken).await?;
    take_out(fault.site, old, &format!("node remove {old}")).await
}

pub(super) async fn join<'a>(fault: &Injection<'a>, machine: &'a Machine) -> anyhow::Result<()> {
    fault.logs.expect(JOINED);
    fault.testbed()?.join(fault.site, fault.hit(machine)).await
}

async fn grow<'a>(fault: &Injection<'a>) -> anyhow::Result<&'a Machine> {
    let new = fault.site.spare()?;
    join(fault, new).await?;
    wait_until_laid_out(fault.site).await?;
    fault
        .verify("the new machine holds shards", async || {
            (shard_count(new) > 0).then_some(()).context("it has no shards")
        })
        .await;
    Ok(new)
}

/// Drains a machine and removes it, after which it is the spare.
pub(super) async fn retire<'a>(fault: &Injection<'a>, machine: &'a Machine) -> anyhow::Result<()> {
    insist(fault.site, &format!("node drain {}", machine.name)).await?;
    fault.end();
    let is_empty = async || {
        let (status, count) = (fault.site.status().await?, shard_count(machine));
        ensure!(
            status.placement.as_ref().is_some_and(|now| now.drives < status.drives.len()),
            "it still gets new data"
        );
        status.ensure_healthy().with_context(|| format!("it holds {count} shards"))
    };
    wait_until(&format!("{} is drained", machine.name), fault.patience, is_empty).await?;
    fault.hit(machine).run("stop_node").await?;
    take_out(fault.site, node_id(fault.site, machine).await?, &format!("node remove {}", machine.name))
        .await?;
    destroy(fault, machine).await
}

pub(super) async fn destroy(fault: &Injection<'_>, machine: &Machine) -> anyhow::Result<()> {
    machine.is_member.set(false);
    machine.run(&format!(r#"{LOSE_METADATA}; find "$DIR"/disk? -mindepth 1 -delete"#)).await?;
    process::verify_gone(fault, machine).await;
    Ok(())
}

/// Repeats a command until the node is gone. The command may fail after it has taken effect.
async fn take_out(site: &Site, node: u64, command: &str) -> anyhow::Result<()> {
    let is_gone = async || {
        if site.status().await?.nodes.iter().any(|listed| listed.id == node) {
            site.command(command).await?;
            anyhow::bail!("it is still listed");
        }
        Ok(())
    };
    Ok(wait_until(&format!("node {node} is removed"), PATIENCE, is_gone).await?)
}

async fn node_id(site: &Site, machine: &Machine) -> anyhow::Result<u64> {
    Ok(wait_until("the site lists its nodes", PATIENCE, async || Ok(site.status().await?.node(machine)?.id))
        .await?)
}

fn shard_count(machine: &Machine) -> usize {
    machine.drives.iter().map(|drive| stored::on(drive).len()).sum()
}

//! Damages the metadata of one node. It must rebuild its state store by itself, and must not start without its whole log.

use std::path::Path;

use anyhow::Context as _;

use super::{Fault, Injection, Need, Radius, cluster, process, rot};
use crate::deployment::Machine;
use crate::testbed::PATIENCE;
use crate::timing::wait_until;

pub(super) const FAULTS: &[Fault] = &[
    Fault {
        name: "log-flips",
        about: "Bits flip in the metadata log of one node, which must refuse to start. Its machine then \
                joins as a new node, with its drives.",
        radius: Radius::Node,
        needs: &[Need::Testbed],
        inject: |fault| Box::pin(log_flips(fault)),
    },
    Fault {
        name: "log-deleted",
        about: "One node loses its metadata log, and must refuse to start. Its machine then joins as a new \
                node, with its drives.",
        radius: Radius::Node,
        needs: &[Need::Testbed],
        inject: |fault| Box::pin(log_deleted(fault)),
    },
    Fault {
        name: "state-flips",
        about: "Bits flip in the state store of one node: once after it was killed, and once after a clean shutdown.",
        radius: Radius::Node,
        needs: &[Need::Testbed],
        inject: |fault| Box::pin(state_flips(fault)),
    },
    Fault {
        name: "state-deleted",
        about: "The leader is killed, and loses its state store.",
        radius: Radius::Node,
        needs: &[Need::Testbed],
        inject: |fault| Box::pin(state_deleted(fault)),
    },
    Fault {
        name: "snapshot-flips",
        about: "One node loses its state store, and bits flip in its newest snapshot.",
        radius: Radius::Node,
        needs: &[Need::Testbed],
        inject: |fault| Box::pin(snapshot_flips(fault)),
    },
];

const METADATA: &str = r#""$DIR"/system/node/meta"#;
const STATE_FILES: &str = "state/*/db";
/// Either engine may panic on a damaged file, which the node catches.
const STATE_DAMAGED: &[&str] = &[
    "state store is unusable",
    "state store is corrupt",
    "state store failed",
    "state store does not open",
    "state store was not closed cleanly",
    "/sled-0.",
    "/redb-",
];
const FLIPS: usize = 40;

async fn log_flips(fault: &Injection<'_>) -> anyhow::Result<()> {
    let machine = fault.hit_one()?;
    process::kill(fault, &[machine]).await?;
    flip(fault, machine, &format!("{METADATA}/wal/*.wal")).await?;
    start_in_vain(fault, machine).await?;
    fault.hold().await;
    cluster::rejoin(fault, machine).await
}

async fn log_deleted(fault: &Injection<'_>) -> anyhow::Result<()> {
    let machine = fault.hit_one()?;
    // A node without its whole folder is the one that could most easily take itself for new.
    for files in ["wal", ""] {
        process::kill(fault, &[machine]).await?;
        delete(fault, machine, files).await?;
        start_in_vain(fault, machine).await?;
    }
    fault.hold().await;
    cluster::rejoin(fault, machine).await
}

async fn state_flips(fault: &Injection<'_>) -> anyhow::Result<()> {
    let (machine, files) = (fault.hit_one()?, format!("{METADATA}/{STATE_FILES}"));
    fault.logs.expect(STATE_DAMAGED);
    for is_killed in [true, false] {
        write_until(fault, machine, "the state store has records", &format!("[ -s {files} ]")).await?;
        match is_killed {
            true => process::kill(fault, &[machine]).await?,
            false => process::stop(fault, machine).await?,
        }
        flip(fault, machine, &files).await?;
        start_and_hold(fault, machine).await?;
    }
    Ok(())
}

async fn state_deleted(fault: &Injection<'_>) -> anyhow::Result<()> {
    let machine = fault.hit(fault.leader().await?);
    fault.logs.expect(STATE_DAMAGED);
    process::kill(fault, &[machine]).await?;
    delete(fault, machine, STATE_FILES).await?;
    start_and_hold(fault, machine).await
}

async fn snapshot_flips(fault: &Injection<'_>) -> anyhow::Result<()> {
    let (machine, newest_first) = (fault.hit_one()?, format!("ls -t {METADATA}/snapshots/*.snap"));
    fault.logs.expect(STATE_DAMAGED);
    fault.logs.expect(&["snapshot is corrupt"]);
    write_until(
        fault,
        machine,
        "the node has two snapshots",
        &format!("[ $({newest_first} | wc -l) -ge 2 ]"),
    )
    .await?;
    process::kill(fault, &[machine]).await?;
    flip(fault, machine, &format!(r#""$({newest_first} | head -n 1)""#)).await?;
    delete(fault, machine, STATE_FILES).await?;
    start_and_hold(fault, machine).await
}

/// Writes until a script succeeds. The clients alone would take minutes to fill the files of the metadata.
async fn write_until(
    fault: &Injection<'_>,
    machine: &Machine,
    condition: &str,
    script: &str,
) -> anyhow::Result<()> {
    let holds = async || {
        fault.workload.grow_log(fault.site_number()).await;
        machine.run(script).await.map(drop)
    };
    Ok(wait_until(condition, fault.patience.max(PATIENCE), holds).await?)
}

async fn start_and_hold(fault: &Injection<'_>, machine: &Machine) -> anyhow::Result<()> {
    fault.undo().await?;
    let answers = async || fault.workload.ensure_serves(fault.site_number(), machine).await;
    wait_until("the node serves requests", fault.patience, answers).await?;
    fault.hold().await;
    Ok(())
}

/// A node that ran without all of its log could vote twice, or for a leader that lacks acknowledged writes.
async fn start_in_vain(fault: &Injection<'_>, machine: &Machine) -> anyhow::Result<()> {
    fault.logs.expect(&["node stopped with an error"]);
    fault.undo().await?;
    wait_until("the node refuses to start", PATIENCE, async || machine.run(process::NO_PROCESS).await)
        .await?;
    Ok(())
}

/// `files` is a pattern within the folder of the metadata.
async fn delete(fault: &Injection<'_>, machine: &Machine, files: &str) -> anyhow::Result<()> {
    machine.run(&format!("rm -r {METADATA}/{files}")).await?;
    fault.verify_on(machine, "the files are gone", &format!("[ ! -e {METADATA}/{files} ]")).await;
    Ok(())
}

/// `files` is a word of the shell that gives whole paths.
async fn flip(fault: &Injection<'_>, machine: &Machine, files: &str) -> anyhow::Result<()> {
    let checksum = format!("cat {files} | cksum");
    let before = machine.run(&checksum).await?;
    for path in machine.run(&format!("ls {files}")).await?.lines() {
        rot::flip_bits(fault, Path::new(path), FLIPS).with_context(|| format!("change {path}"))?;
    }
    let has_changed = format!(r#"[ "$({checksum})" != "{}" ]"#, before.trim());
    fault.verify_on(machine, "the files have another checksum", &has_changed).await;
    Ok(())
}

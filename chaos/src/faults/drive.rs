//! Cuts the power of disks, pulls them, fills them, and makes them slow or failing.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};

use super::{DRIVE_HANGS, Fault, Injection, Need, POWER_CUT, Radius};
use crate::deployment::Machine;
use crate::program::quoted;
use crate::testbed::{PATIENCE, insert_disk, insist, volume};
use crate::timing::wait_until;

pub(super) const FAULTS: &[Fault] = &[
    Fault {
        name: "power-cut",
        about: "One machine loses power, and with it all unsynced data.",
        radius: Radius::Node,
        needs: &[Need::Testbed],
        inject: |fault| Box::pin(power_cut_node(fault)),
    },
    Fault {
        name: "power-cut-leader",
        about: "The machine of the leader loses power, and with it all unsynced data.",
        radius: Radius::Node,
        needs: &[Need::Testbed],
        inject: |fault| Box::pin(power_cut_leader(fault)),
    },
    Fault {
        name: "power-cut-site",
        about: "All machines of a site lose power at once, and with it all unsynced data.",
        radius: Radius::Site,
        needs: &[Need::Testbed],
        inject: |fault| Box::pin(power_cut_site(fault)),
    },
    Fault {
        name: "drive-gone",
        about: "A disk fails. It is replaced with an empty disk through `mucuractl drive replace`.",
        radius: Radius::Drive,
        needs: &[Need::Testbed],
        inject: |fault| Box::pin(gone(fault)),
    },
    Fault {
        name: "read-errors",
        about: "Every read from one disk fails, until the disk is mounted again.",
        radius: Radius::Drive,
        needs: &[Need::DiskFilter],
        inject: |fault| Box::pin(read_errors(fault)),
    },
    Fault {
        name: "drive-full",
        about: "An unrelated file takes all free space of one disk.",
        radius: Radius::Drive,
        needs: &[],
        inject: |fault| Box::pin(full(fault)),
    },
    Fault {
        name: "read-only",
        about: "The file system of one disk becomes read-only after an error, until it is mounted again.",
        radius: Radius::Drive,
        needs: &[Need::Testbed],
        inject: |fault| Box::pin(read_only(fault)),
    },
    Fault {
        name: "drive-slow",
        about: "One disk reads and writes only 250 kB/s.",
        radius: Radius::Drive,
        needs: &[Need::DiskFilter],
        inject: |fault| Box::pin(slow(fault)),
    },
    Fault {
        name: "drive-stale",
        about: "A disk is removed, and returns with the contents that it had some time earlier.",
        radius: Radius::Drive,
        needs: &[Need::Testbed],
        inject: |fault| Box::pin(stale(fault)),
    },
];

/// The first drive of each machine may be mounted through a filter. Faults that change image files take the second.
const FILTERED: usize = 0;
const PLAIN: usize = 1;
const DRIVE_LOST: &[&str] =
    &["drive out of service", "drive not in service", "incomplete shard file could not be removed"];

/// The file has no name and one process holds it, so that even a restart of the machine gives the space back.
const FILL: &str = r#"file=$(mktemp "$DRIVE/drill.XXXXXX"); exec 3>"$file"; rm "$file"
fallocate --length $(($(stat -f -c '%a * %S' "$DRIVE") - 1048576)) /dev/fd/3 || true
setsid sh -c 'while [ -e "$0" ]; do sleep 0.2; done' "$STATE/undo" >/dev/null 2>&1 &"#;

async fn power_cut_node(fault: &Injection<'_>) -> anyhow::Result<()> {
    power_cut(fault, &[fault.hit_one()?]).await
}

async fn power_cut_leader(fault: &Injection<'_>) -> anyhow::Result<()> {
    power_cut(fault, &[fault.hit(fault.leader().await?)]).await
}

pub(super) async fn power_cut_site(fault: &Injection<'_>) -> anyhow::Result<()> {
    power_cut(fault, &fault.hit_all()).await
}

async fn power_cut(fault: &Injection<'_>, machines: &[&Machine]) -> anyhow::Result<()> {
    let (testbed, witness) = (fault.testbed()?, machines.first().context("no machine")?);
    fault.logs.expect(POWER_CUT);
    witness
        .run(r#"rm -f "$DIR/system/unsynced"; sync "$DIR/system"; echo lost >"$DIR/system/unsynced""#)
        .await?;
    testbed.power_off(machines).await?;
    fault.hold().await;
    testbed.power_on(machines).await?;
    fault
        .verify_on(
            witness,
            "a file that was not synced is lost",
            r#"if grep -qs lost "$DIR/system/unsynced"; then exit 1; fi"#,
        )
        .await;
    Ok(())
}

async fn gone(fault: &Injection<'_>) -> anyhow::Result<()> {
    let [machine] = fault.choose()?;
    let pulled = pull(fault, machine).await?;
    fault.hold().await;
    pulled.replace(fault).await
}

pub(super) struct PulledDrive<'a> {
    pub(super) path: &'a PathBuf,
    id: u64,
}

pub(super) async fn pull<'a>(fault: &Injection<'a>, machine: &'a Machine) -> anyhow::Result<PulledDrive<'a>> {
    let path = fault.hit_drive(machine, PLAIN)?;
    let id = wait_until("the drive is listed", PATIENCE, async || {
        Ok(fault.site.status().await?.drive(machine, path)?.id)
    })
    .await?;
    unplug(fault, path).await?;
    verify_state(fault, machine, path, "failed").await;
    Ok(PulledDrive { path, id })
}

impl PulledDrive<'_> {
    pub(super) async fn replace(&self, fault: &Injection<'_>) -> anyhow::Result<()> {
        std::fs::remove_file(self.path.with_extension("img")).context("remove the image of a disk")?;
        insert_disk(self.path).await?;
        insist(fault.site, &format!("drive replace {}", self.id)).await
    }
}

async fn read_errors(fault: &Injection<'_>) -> anyhow::Result<()> {
    let [machine] = fault.choose()?;
    let drive = fault.hit_drive(machine, FILTERED)?;
    fault.logs.expect(DRIVE_LOST);
    fault.logs.expect(super::rot::SHARDS_DAMAGED);
    fault.logs.expect(&["segment is unreadable"]);
    super::rot::evict_from_cache(drive);
    let evict = r#"dd if="$DIR/filtered/disk" iflag=nocache count=0"#;
    fault
        .install(machine, &format!(r#"touch "$DIR/read-errors"; {evict}"#), r#"rm -f "$DIR/read-errors""#)
        .await?;
    let read = format!(
        r#"{evict}; LC_ALL=C dd if="$DIR/disk1/mucura-drive" iflag=direct bs=4k 2>&1 | grep -q 'Input/output error'"#
    );
    fault.verify_on(machine, "reading a file gives an I/O error", &read).await;
    tokio::join!(fault.hold(), fault.workload.read_archive(fault.site_number(), |_| true));
    fault.undo().await?;
    unplug(fault, drive).await?;
    plug_in(fault, drive).await
}

async fn full(fault: &Injection<'_>) -> anyhow::Result<()> {
    let [machine] = fault.choose()?;
    let index = fault.shuffled((0..machine.drives.len()).collect()).pop().unwrap_or(0);
    let drive = fault.hit_drive(machine, index)?;
    // Nodes before release 0.3.0 log the second message.
    fault.logs.expect(&["drive is full", "drive became full, or has room again"]);
    fault.install(machine, &format!("DRIVE={}\n{FILL}", quoted(drive)), "true").await?;
    verify_state(fault, machine, drive, "full").await;
    fault.hold().await;
    Ok(())
}

async fn read_only(fault: &Injection<'_>) -> anyhow::Result<()> {
    let [machine] = fault.choose()?;
    let drive = fault.hit_drive(machine, PLAIN)?;
    fault.logs.expect(DRIVE_LOST);
    // Some kernels report the abort that was asked for as an error.
    machine.run(&format!("mount -o remount,abort {} || true", quoted(drive))).await?;
    fault
        .verify_on(
            machine,
            "no file can be created there",
            &format!("if touch {}/probe; then exit 1; fi", quoted(drive)),
        )
        .await;
    fault.hold().await;
    volume(drive).unmount().await?;
    plug_in(fault, drive).await
}

async fn slow(fault: &Injection<'_>) -> anyhow::Result<()> {
    let [machine] = fault.choose()?;
    fault.hit_drive(machine, FILTERED)?;
    fault.logs.expect(DRIVE_HANGS);
    let rate = |bits| format!(r#"echo {bits} >"$DIR/rate.new"; mv "$DIR/rate.new" "$DIR/rate""#);
    fault.install(machine, &rate("2M"), &rate("100G")).await?;
    let write = r#"before=$(date +%s%3N); dd if=/dev/urandom of="$DIR/disk1/probe" bs=1M count=1 conv=fsync
        rm "$DIR/disk1/probe"; [ $(($(date +%s%3N) - before)) -gt 1500 ]"#;
    fault.verify_on(machine, "writing 1 MiB takes over 1.5 s", write).await;
    fault.hold().await;
    Ok(())
}

async fn stale(fault: &Injection<'_>) -> anyhow::Result<()> {
    let machine = fault.hit_one()?;
    // The node stands still while the image is copied, which would otherwise mix several states of the file system.
    let copy = r#"cd "$DIR"; kill -STOP $(node_pid); sync -f disk2; cp --sparse=always disk2.img old.img; touch disk2/newer"#;
    fault.install(machine, copy, "kill -CONT $(node_pid)").await?;
    fault.undo().await?;
    fault.hold().await;
    let pulled = pull(fault, machine).await?;
    machine.run(r#"mv "$DIR/old.img" "$DIR/disk2.img""#).await?;
    fault.end();
    plug_in(fault, pulled.path).await?;
    fault
        .verify_on(
            machine,
            "a newer file is missing on the disk",
            r#"cd "$DIR/disk2"; [ -e shards ]; [ ! -e newer ]"#,
        )
        .await;
    Ok(())
}

async fn unplug(fault: &Injection<'_>, drive: &Path) -> anyhow::Result<()> {
    fault.logs.expect(DRIVE_LOST);
    volume(drive).cut_power().await?;
    Ok(wait_until("the node closes its files on the failed disk", PATIENCE, async || {
        volume(drive).unmount().await
    })
    .await?)
}

async fn plug_in(fault: &Injection<'_>, drive: &Path) -> anyhow::Result<()> {
    volume(drive).mount().await?;
    insist(fault.site, "work run open-drives").await
}

async fn verify_state(fault: &Injection<'_>, machine: &Machine, drive: &PathBuf, state: &str) {
    let has_state = async || {
        let status = fault.site.status().await?;
        let found = &status.drive(machine, drive)?.state;
        ensure!(found == state, "it is {found}");
        Ok(())
    };
    fault.verify(&format!("the site shows the drive as {state}"), has_state).await;
}

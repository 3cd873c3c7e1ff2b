//! Starts the process in which a testbed is built, such that nothing of the testbed outlives it.

use std::path::Path;
use std::process::Stdio;

use anyhow::{Context as _, ensure};
use tokio::process::{Child, Command};

use crate::faults::Need;
use crate::plan::DrillPlan;
use crate::program::output;

/// What a testbed may need, how a shell finds it, and the Debian package that has it.
const PACKAGES: [(Option<Need>, &str, &str); 9] = [
    (None, "command -v ip", "iproute2"),
    (None, "command -v nft", "nftables"),
    (None, "command -v mkfs.ext4", "e2fsprogs"),
    (None, "command -v xfs_io", "xfsprogs"),
    (Some(Need::FakeClocks), "ls /usr/lib/*/faketime/libfaketimeMT.so.1", "libfaketime"),
    (Some(Need::Console), "command -v curl", "curl"),
    (Some(Need::DiskFilter), "command -v nbdkit", "nbdkit"),
    (Some(Need::DiskFilter), "command -v nbdfuse", "libnbd-bin"),
    (Some(Need::DiskFilter), "command -v fusermount3", "fuse3"),
];

/// # Errors
/// This machine cannot hold a testbed for the plan. The message says what to install.
pub async fn ensure_testbed_possible(plan: &DrillPlan) -> anyhow::Result<()> {
    ensure!(
        rustix::process::geteuid().is_root(),
        "a testbed has its own networks and disks, which only root can create: use sudo"
    );
    let mut missing = Vec::new();
    for (need, search, package) in PACKAGES {
        if need.is_none_or(|need| plan.needs(need)) && output(&mut Command::new("sh"), search).await.is_err()
        {
            missing.push(package);
        }
    }
    ensure!(missing.is_empty(), "this drill needs more programs: apt install {}", missing.join(" "));
    Ok(())
}

/// Runs this program again in a sandbox, with a command and a folder as its arguments. It must end when its standard input
/// does, which also happens when the caller is killed.
///
/// # Errors
/// The shell cannot be started.
pub fn start_sandbox(command: &str, folder: &Path) -> anyhow::Result<Child> {
    let mut shell = Command::new("sh");
    shell
        .args(["-c", include_str!("sandbox.sh"), "sh"])
        .arg(std::env::current_exe()?)
        .arg(command)
        .arg(folder);
    // The operator's settings for a real site must not reach the nodes of the testbed.
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("MUCURA_")) {
        shell.env_remove(name);
    }
    shell.stdin(Stdio::piped()).process_group(0).spawn().context("start sh")
}

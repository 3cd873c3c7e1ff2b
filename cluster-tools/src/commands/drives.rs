//! `mucuractl drive`: lists, adds, empties, removes and replaces drives.

use std::path::PathBuf;

use anyhow::{Context as _, ensure};
use clap::Subcommand;
use mucura_admin_api::Client;
use mucura_admin_api::calls::drives::{AddDrive, Drive, DriveState, ListDrives, RemoveDrive, ReplaceDrive};
use mucura_admin_api::calls::site::{GetStatus, Node};
use mucura_s3_wire::time::iso8601;
use mucura_types::DriveId;

use crate::commands::disks;
use crate::commands::drain::{drain, undrain};
use crate::output::Output;
use crate::table::{Table, or_dash};
use crate::units::bytes;

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl drive list
  mucuractl drive disks
  mucuractl drive add /mnt/disk7 --node node2
  mucuractl drive replace 3 /mnt/new-disk
  mucuractl drive drain 3
  mucuractl drive remove 3";

/// An empty mount point is as good a directory as the disk that belongs there.
const MOUNTED: &str = "Check with `df` on that node that the directory is on the right disk.";

#[derive(Debug, Subcommand)]
pub(crate) enum DriveCommand {
    /// Lists the drives of all nodes.
    List,
    /// Lists the device and the serial number of each drive's disk, and when it failed.
    Disks,
    /// Formats an empty directory and adds it to the site as a new drive.
    Add {
        /// The directory, as an absolute path on the node.
        path: PathBuf,
        /// Number or name of the node; by default the node of the first admin URL.
        #[arg(long)]
        node: Option<String>,
    },
    /// Drains drives: their data moves to other drives, and they get no new data.
    Drain {
        /// Numbers of the drives.
        #[arg(required = true)]
        drives: Vec<u32>,
        /// Continue even if this reduces redundancy or the other drives lack space. The command asks first.
        #[arg(long)]
        force: bool,
    },
    /// Cancels the draining of drives, so that they accept new data again.
    Undrain {
        /// Numbers of the drives.
        #[arg(required = true)]
        drives: Vec<u32>,
    },
    /// Removes a drained drive from the site.
    Remove {
        /// Number of the drive.
        drive: u32,
    },
    /// Replaces a failed drive with an empty directory, in which its data is rebuilt.
    ///
    /// The directory must belong to the user that runs the node. The shards on the old disk are never used again.
    Replace {
        /// Number of the drive.
        drive: u32,
        /// The directory, as an absolute path on the drive's node; by default the old path.
        path: Option<PathBuf>,
    },
}

impl DriveCommand {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        match self {
            Self::List => {
                let drives = client.call(&ListDrives {}).await?;
                out.print(&drives, |answer| table(&answer.drives).to_string())
            }
            Self::Disks => disks::list(client, out).await,
            Self::Add { path, node } => {
                let client = match node {
                    None => client.first_only(),
                    Some(node) => {
                        let status = client.call(&GetStatus {}).await?;
                        client.with_url(&find_node(&status.nodes, &node)?.admin)
                    }
                };
                let added = client.call(&AddDrive { path }).await?;
                out.print(&added, |added| {
                    let (drive, path) = (added.drive, added.path.display());
                    format!("Drive {drive} is {path} on node {node}. {MOUNTED}\n", node = added.node)
                })
            }
            Self::Drain { drives, force } => {
                drain(client, out, (drives, Vec::new()), force, "drain the drives").await
            }
            Self::Undrain { drives } => undrain(client, out, drives, Vec::new()).await,
            Self::Remove { drive } => {
                let removed = client.call(&RemoveDrive { drive: DriveId(drive) }).await?;
                out.print(&removed, |removed| {
                    let drive = removed.drive;
                    format!("Drive {drive} is removed. Remove its directory from the node's configuration.\n")
                })
            }
            Self::Replace { drive, path } => {
                let replaced = client.call(&ReplaceDrive { drive: DriveId(drive), path }).await?;
                out.print(&replaced, |replaced| {
                    let path = replaced.path.as_ref().map(|path| format!(" at {}", path.display()));
                    let path = path.unwrap_or_default();
                    format!("Drive {drive} is replaced{path}. Its data is being rebuilt there. {MOUNTED}\n")
                })
            }
        }
    }
}

pub(super) fn find_node<'a>(nodes: &'a [Node], wanted: &str) -> anyhow::Result<&'a Node> {
    let named = |node: &&Node| node.name == wanted;
    if let Some(node) = nodes.iter().find(|node| node.id.to_string() == wanted) {
        return Ok(node);
    }
    // A machine that replaces another often has its name.
    ensure!(
        nodes.iter().filter(named).count() <= 1,
        "several nodes are named {wanted}: use the node's number"
    );
    nodes
        .iter()
        .find(named)
        .with_context(|| format!("there is no node {wanted}; `mucuractl status --all` lists the nodes"))
}

/// Whether an operator should know of the drive without asking for it.
pub(super) fn needs_a_look(drive: &Drive) -> bool {
    let lacks_shards = drive.usage.as_ref().is_some_and(|usage| usage.missing_shards > 0);
    drive.state != DriveState::Online || drive.draining || drive.slow || lacks_shards
}

fn state(drive: &Drive) -> String {
    let leaves = match drive.usage.as_ref().map(|usage| usage.shards) {
        _ if !drive.draining => "",
        _ if drive.given_up => ", presumed lost",
        Some(0) => ", empty",
        _ => ", draining",
    };
    let state = match drive.state {
        _ if drive.hung => "hung".to_owned(),
        DriveState::Full if drive.read_only => "read-only".to_owned(),
        DriveState::Full if drive.limited_by_inodes => "full (no free inodes)".to_owned(),
        state => state.to_string(),
    };
    format!("{state}{}{leaves}", if drive.slow { ", slow" } else { "" })
}

pub(super) fn table(drives: &[Drive]) -> Table {
    let mut table = Table::new(&[
        "DRIVE", "NODE", "STATE", "FREE", "SIZE", "SHARDS", "MISSING", "LATENCY", "CORRUPT", "SCRUBBED",
        "PATH",
    ]);
    for drive in drives {
        let usage = drive.usage.as_ref();
        table.row([
            drive.id.to_string(),
            drive.node.to_string(),
            state(drive),
            or_dash(usage.map(|usage| bytes(usage.bytes_free))),
            or_dash(usage.map(|usage| bytes(usage.bytes_total))),
            or_dash(usage.map(|usage| usage.shards)),
            or_dash(usage.map(|usage| usage.missing_shards)),
            or_dash(usage.and_then(|usage| usage.latency_ms).map(|ms| format!("{ms} ms"))),
            drive.corrupt_shards.to_string(),
            or_dash(drive.scrubbed_ms.map(|at_ms| format!("{:.10}", iso8601(at_ms)))),
            drive.path.clone(),
        ]);
    }
    table
}

#[cfg(test)]
mod tests {
    use mucura_admin_api::Call as _;

    use super::*;

    #[test]
    fn a_node_is_found_by_number_and_by_name() {
        let nodes = GetStatus::example().1.nodes;
        assert_eq!(find_node(&nodes, "1").unwrap().name, "node1");
        assert_eq!(find_node(&nodes, "node1").unwrap().name, "node1");
        assert!(find_node(&nodes, "3").is_err());
        assert!(find_node(&[nodes.clone(), nodes].concat(), "node1").is_err(), "two have this name");
    }

    #[test]
    fn sizes_have_units_and_a_drive_that_is_not_reached_has_none() {
        let mut drives = ListDrives::example().1.drives;
        assert!(table(&drives).to_string().contains("8.30 TiB  14.6 TiB"), "{}", table(&drives));
        drives[0].usage = None;
        assert!(table(&drives).to_string().contains("   -     -"), "{}", table(&drives));
    }
}

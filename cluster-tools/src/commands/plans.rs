//! `mucuractl plan`: shows what a change would mean before it is made, and cancels a drain.

use std::collections::BTreeMap;

use clap::Subcommand;
use mucura_admin_api::Client;
use mucura_admin_api::calls::plans::{NewDrives, Plan, PlanChange, SpaceNeeded};
use mucura_types::DriveId;
use mucura_types::units::parse_size;

use crate::commands::drain::{node_named, nodes_named, undrain};
use crate::output::Output;
use crate::table::{Table, or_dash};
use crate::units::{bytes, counted, time_span};

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl plan drain node4
  mucuractl plan drain --drive 7 --drive 8
  mucuractl plan remove node4
  mucuractl plan add --drives 4 --size 16TiB --rack a1
  mucuractl plan erasure-code 4+2
  mucuractl plan cancel node4";

/// A common speed of one disk while clients use it, too.
const BYTES_PER_SECOND: u64 = 50 << 20;
/// Each shard also costs seeks and syncs, which decide the time if objects are small.
const SHARDS_PER_SECOND: u64 = 50;

/// What is emptied.
#[derive(Debug, clap::Args)]
#[group(required = true, multiple = true)]
pub(crate) struct Emptied {
    /// Numbers or names of nodes.
    nodes: Vec<String>,
    /// Number of a drive; can be given several times.
    #[arg(long = "drive", value_name = "DRIVE")]
    drives: Vec<u32>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum PlanCommand {
    /// Shows the effect of draining nodes or drives.
    Drain(Emptied),
    /// Shows the effect of removing a node without draining it first.
    Remove {
        /// Number or name of the node.
        node: String,
    },
    /// Shows the effect of adding a node, or of adding drives to a node.
    Add {
        /// Number of new drives.
        #[arg(long, default_value_t = 1)]
        drives: u32,
        /// Size of each drive, such as 16TiB.
        #[arg(long, value_parser = parse_size)]
        size: u64,
        /// Number or name of the node that gets the drives; by default a new node.
        #[arg(long)]
        node: Option<String>,
        /// Rack of the new node.
        #[arg(long, conflicts_with = "node")]
        rack: Option<String>,
    },
    /// Shows the effect of changing the erasure code of new data (the setting storage.profile).
    #[command(visible_alias = "erasure-code")]
    Profile {
        /// Data and parity shards, such as 4+2, or auto.
        code: String,
    },
    /// Cancels a drain: the data that was moved returns, and no other data moves.
    Cancel(Emptied),
}

impl PlanCommand {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        let mut request = PlanChange::NOTHING;
        match self {
            Self::Drain(Emptied { nodes, drives }) => {
                request.drain_nodes = Some(nodes_named(client, &nodes).await?);
                request.drain_drives = Some(drives.into_iter().map(DriveId).collect());
            }
            Self::Remove { node } => request.remove = Some(node_named(client, &node).await?),
            Self::Add { drives, size, node, rack } => {
                let node = nodes_named(client, node.as_slice()).await?.pop();
                request.add = Some(NewDrives { drives, drive_bytes: size, node, rack });
            }
            Self::Profile { code } => request.profile = Some(code),
            Self::Cancel(Emptied { nodes, drives }) => {
                return undrain(client, out, drives, nodes_named(client, &nodes).await?).await;
            }
        }
        let plan = client.call(&request).await?;
        out.verdict(plan.objections.is_empty());
        out.print(&plan, text)
    }
}

pub(super) fn text(plan: &Plan) -> String {
    let shards = plan.busiest_bytes / (plan.bytes / plan.shards.max(1)).max(1);
    let seconds = plan.busiest_bytes.div_ceil(BYTES_PER_SECOND).max(shards / SHARDS_PER_SECOND);
    let time = time_span(seconds);
    let (busiest, speed) = (bytes(plan.busiest_bytes), bytes(BYTES_PER_SECOND));
    let [now, after] = [&plan.profile, &plan.profile_after].map(|profile| or_dash(profile.as_ref()));
    let objections = plan.objections.join("\n              ");
    let lines = [
        ("to move", format!("{} in {}", bytes(plan.bytes), counted(plan.shards, "shard"))),
        (
            "time",
            format!("about {time}, for {busiest} on one drive at {speed}/s or {SHARDS_PER_SECOND} shards/s"),
        ),
        (
            "spare shards",
            or_dash(
                plan.least_spare_shards
                    .map(|spare| format!("at least {spare} for every chunk during the move")),
            ),
        ),
        (
            "new data",
            format!(
                "{now} now, {after} afterwards; existing data keeps its erasure code until `mucuractl reencode start`"
            ),
        ),
        ("objections", if objections.is_empty() { "none".to_owned() } else { objections }),
    ];
    lines.map(|(name, value)| format!("{name:<12}  {value}\n")).concat() + &space(&plan.space)
}

/// One row for each node whose drives get fuller.
fn space(drives: &[SpaceNeeded]) -> String {
    let mut nodes = BTreeMap::<_, Vec<&SpaceNeeded>>::new();
    drives.iter().for_each(|drive| nodes.entry(drive.node).or_default().push(drive));
    let mut table = Table::new(&["NODE", "DRIVES", "NEEDED", "FREE"]);
    for (node, drives) in nodes {
        let room = drives.iter().try_fold(0, |sum: u64, drive| Some(sum.saturating_add(drive.room_bytes?)));
        table.row([
            node.map_or_else(|| "new".to_owned(), |node| node.to_string()),
            drives.len().to_string(),
            bytes(drives.iter().map(|drive| drive.bytes).sum()),
            or_dash(room.map(bytes)),
        ]);
    }
    if drives.is_empty() { String::new() } else { format!("\n{table}") }
}

#[cfg(test)]
mod tests {
    use mucura_admin_api::Call as _;

    use super::*;

    #[test]
    fn a_plan_says_how_much_moves_where_and_how_long_that_takes() {
        let plan = PlanChange::example().1;
        let shown = text(&plan);
        for part in [
            "6.26 TiB in 210344 shards",
            "about 18 h 13 min",
            "at least 3",
            "objections    none",
            "2  6.26 TiB  16.6 TiB",
        ] {
            assert!(shown.contains(part), "{part:?} is not in\n{shown}");
        }
        let unsafe_plan = Plan { objections: vec!["one".into(), "two".into()], ..plan };
        assert!(text(&unsafe_plan).contains("one\n              two\n"));
    }
}

//! `mucuractl status` and `mucuractl scrub`, which concern the site as a whole.

use clap::Subcommand;
use mucura_admin_api::Client;
use mucura_admin_api::calls::site::{
    GetStatus, Health, ListUnreadable, StartScrub, Unreadable, UnreadableObject,
};
use mucura_admin_api::calls::work::ListWorks;
use mucura_s3_wire::time::iso8601;
use mucura_types::NodeId;

use crate::commands::status;
use crate::output::Output;
use crate::table::{Table, yes_or_no};
use crate::units::bytes;

#[derive(Debug, Subcommand)]
pub(crate) enum SiteCommand {
    /// Shows the health, capacity and fault tolerance of the site, and its nodes and drives.
    #[command(after_help = status::EXAMPLES)]
    Status {
        /// List all nodes and drives. By default, a large site lists only those that need attention.
        #[arg(long)]
        all: bool,
        /// Exit with 3 unless the site is healthy.
        #[arg(long)]
        check: bool,
    },
    /// Starts a scrub: every node reads and verifies all its shards now.
    Scrub,
    /// Lists the objects that are unreadable because too many of their shards are lost or unreachable.
    Unreadable,
}

impl SiteCommand {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        match self {
            Self::Status { all, check } => {
                let site = client.call(&GetStatus {}).await?.with_summary();
                out.verdict(!check || site.summarise().health == Health::Healthy);
                let works = if out.json { Vec::new() } else { client.call(&ListWorks {}).await?.works };
                out.print(&site, |site| status::page(site, &works, all))
            }
            Self::Unreadable => {
                let unreadable = client.call(&ListUnreadable {}).await?;
                out.verdict(unreadable.count == 0);
                out.print(&unreadable, unreadable_text)
            }
            Self::Scrub => {
                let started = client.call(&StartScrub {}).await?;
                out.print(&started, |started| {
                    format!(
                        "Scrub has started on {} nodes. `mucuractl jobs` shows the progress.\n",
                        started.nodes.len()
                    )
                })
            }
        }
    }
}

fn unreadable_text(answer: &Unreadable) -> String {
    if answer.count == 0 {
        return "All objects are readable.\n".to_owned();
    }
    let mut table = Table::new(&["BUCKET", "KEY", "SIZE", "WRITTEN", "NEWEST"]);
    for object in &answer.objects {
        let UnreadableObject { bucket, key, newest, bytes: size, modified_ms } = object;
        table.row([bucket.clone(), key.clone(), bytes(*size), iso8601(*modified_ms), yes_or_no(*newest)]);
    }
    let more = match answer.count.saturating_sub(answer.objects.len() as u64) {
        0 => String::new(),
        more => format!("and {more} more\n"),
    };
    format!("{table}{more}")
}

/// Nodes by number, with commas between them; none if there are none.
pub(super) fn numbers(nodes: &[NodeId]) -> Option<String> {
    let numbers: Vec<String> = nodes.iter().map(ToString::to_string).collect();
    (!numbers.is_empty()).then(|| numbers.join(", "))
}

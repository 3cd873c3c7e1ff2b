//! `mucuractl status` and `mucuractl scrub`, which concern the site as a whole.

use clap::Subcommand;
use mucura_admin_api::Client;
use mucura_admin_api::calls::site::{GetStatus, ListUnreadable, StartScrub, Unreadable, UnreadableObject};
use mucura_admin_api::calls::work::ListWorks;
use mucura_s3_wire::time::iso8601;
use mucura_types::NodeId;

use crate::commands::status;
use crate::output::Output;
use crate::table::{Table, yes_or_no};
use crate::units::bytes;

#[derive(Debug, Subcommand)]
pub(crate) enum SiteCommand {
    /// Shows on one page how safe the data is, what is being done about it, and the nodes and drives.
    Status {
        /// List all nodes and drives. On a large site, the page has only those that need a look.
        #[arg(long)]
        all: bool,
    },
    /// Has every node read and verify all that it stores, now.
    Scrub,
    /// Names the objects that cannot be read now, because too much of them is lost or cannot be reached.
    Unreadable,
}

impl SiteCommand {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        match self {
            Self::Status { all } => {
                let site = client.call(&GetStatus {}).await?;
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
                    format!("{} nodes are verifying every shard they hold.\n", started.nodes.len())
                })
            }
        }
    }
}

fn unreadable_text(answer: &Unreadable) -> String {
    if answer.count == 0 {
        return "All objects can be read.\n".to_owned();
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

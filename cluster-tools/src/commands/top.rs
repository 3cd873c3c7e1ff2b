//! `mucuractl top`: a live screen of the site.

mod busiest;
mod screen;

use std::collections::BTreeMap;
use std::io::IsTerminal as _;
use std::time::Duration;

use anyhow::bail;
use futures_util::future::join_all;
use mucura_admin_api::Client;
use mucura_admin_api::calls::activity::{Activity, GetActivity};
use mucura_admin_api::calls::drives::{Drive, DriveState};
use mucura_admin_api::calls::site::{GetStatus, GetTraffic, Node, NodeState, SiteStatus, Traffic};
use mucura_admin_api::calls::work::{ListWorks, WorkState, Works};
use mucura_types::NodeId;
use tokio::time::{Instant, timeout};

use crate::commands::{drives, status, work};
use crate::output::Output;
use crate::table::{Table, or_dash};
use crate::units::{bar, bytes};

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl top
  mucuractl top --every 10
  mucuractl top --once

Press q, Escape or Ctrl-C to quit.";

/// Time between two looks whether a key was pressed.
const KEYS: Duration = Duration::from_millis(200);

#[derive(Debug, clap::Args)]
pub(crate) struct TopArguments {
    /// Refresh interval in seconds.
    #[arg(long, value_name = "SECONDS", default_value_t = 2, value_parser = parse_interval)]
    every: u64,
    /// Print one screen and exit, for terminals and programs that cannot show a live view.
    #[arg(long)]
    once: bool,
}

/// What was seen of the site at one moment.
struct Look {
    at: Instant,
    status: SiteStatus,
    works: Works,
    /// By node; a node is missing if its admin API does not answer from here.
    traffic: BTreeMap<NodeId, Traffic>,
    activity: Vec<Activity>,
}

impl TopArguments {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        if out.json {
            bail!("`top` has no JSON output: use `mucuractl status --json` and `mucuractl jobs --json`");
        }
        let every = Duration::from_secs(self.every);
        let mut before = look(client).await?;
        if self.once || !std::io::stdout().is_terminal() {
            tokio::time::sleep(every).await;
            let now = look(client).await?;
            return out.print(&now.status, |_| page(&before, &now));
        }
        let mut screen = screen::Screen::open()?;
        screen.show(&page(&before, &before))?;
        loop {
            if screen.ends_within(every)? {
                return Ok(());
            }
            // A site in trouble may take long to answer, and the operator must be able to leave meanwhile.
            let mut next = Box::pin(look(client));
            let looked = loop {
                match timeout(KEYS, &mut next).await {
                    Ok(looked) => break looked,
                    Err(_) if screen.ends_within(Duration::ZERO)? => return Ok(()),
                    Err(_) => {}
                }
            };
            match looked {
                Ok(now) => {
                    screen.show(&page(&before, &now))?;
                    before = now;
                }
                // The figures stay there, so that one sees what was before it broke.
                Err(error) => screen.show(&format!("{error:#}\n\n{}", page(&before, &before)))?,
            }
        }
    }
}

async fn look(client: &Client) -> anyhow::Result<Look> {
    let status = client.call(&GetStatus {}).await?;
    let works = client.call(&ListWorks {}).await?;
    let up = status.nodes.iter().filter(|node| node.state == NodeState::Up);
    let activity =
        join_all(up.clone().map(async |node| client.with_url(&node.admin).call(&GetActivity {}).await.ok()));
    let asked = up.map(|node| async move {
        let traffic = client.with_url(&node.admin).call(&GetTraffic {}).await.ok()?;
        Some((node.id, traffic))
    });
    let (traffic, activity) = futures_util::future::join(join_all(asked), activity).await;
    let (traffic, activity) =
        (traffic.into_iter().flatten().collect(), activity.into_iter().flatten().collect());
    Ok(Look { at: Instant::now(), status, works, traffic, activity })
}

/// The text of the screen: what changed between two looks, and the state at the second.
fn page(before: &Look, now: &Look) -> String {
    let time = now.at.duration_since(before.at);
    let mut nodes = Table::new(&[
        "NODE", "NAME", "STATE", "ROLE", "REQUESTS", "ERRORS", "OPEN", "IN", "OUT", "DRIVES", "FULL",
    ]);
    for node in &now.status.nodes {
        let traffic = before.traffic.get(&node.id).zip(now.traffic.get(&node.id));
        nodes.row(cells(node, traffic, time, &now.status.drives));
    }
    let bad: Vec<Drive> =
        now.status.drives.iter().filter(|drive| drives::needs_a_look(drive)).cloned().collect();
    let drives = match bad.is_empty() {
        true => String::new(),
        false => format!("\n{}", drives::table(&bad)),
    };
    let mut works = now.works.clone();
    works.works.retain(|work| {
        work.state == WorkState::Running && work.progress.as_ref().is_some_and(|p| p.total != Some(0))
    });
    let works = match works.works.is_empty() {
        true => "\nNo background job is running.\n".to_owned(),
        false => format!("\n{}", work::table(&works, |_| true)),
    };
    format!("{}\n{nodes}{drives}{works}{}", status::summary(&now.status), busiest::tables(&now.activity))
}

fn cells(
    node: &Node,
    traffic: Option<(&Traffic, &Traffic)>,
    time: Duration,
    drives: &[Drive],
) -> [String; 11] {
    // A node that was started anew counts from 0 again.
    let rate = |count: fn(&Traffic) -> u64| {
        let (before, now) = traffic?;
        let counted = u128::from(count(now).saturating_sub(count(before)));
        u64::try_from((counted * 1000).checked_div(time.as_millis())?).ok()
    };
    let per_s = |rate: u64| format!("{}/s", bytes(rate));
    let own: Vec<&Drive> = drives.iter().filter(|drive| drive.node == node.id).collect();
    let online = own.iter().filter(|drive| drive.state == DriveState::Online).count();
    let usages = || own.iter().filter_map(|drive| drive.usage.as_ref());
    let (total, free): (u64, u64) =
        (usages().map(|usage| usage.bytes_total).sum(), usages().map(|usage| usage.bytes_free).sum());
    [
        node.id.to_string(),
        node.name.clone(),
        status::node_state(node),
        or_dash(node.log.as_ref().map(|log| &log.role)),
        or_dash(rate(|traffic| traffic.requests).map(|rate| format!("{rate}/s"))),
        or_dash(rate(|traffic| traffic.failures).map(|rate| format!("{rate}/s"))),
        or_dash(traffic.map(|(_, now)| now.open)),
        or_dash(rate(|traffic| traffic.received_bytes).map(per_s)),
        or_dash(rate(|traffic| traffic.sent_bytes).map(per_s)),
        format!("{online} of {}", own.len()),
        bar(total.saturating_sub(free), total),
    ]
}

fn parse_interval(text: &str) -> Result<u64, String> {
    match crate::units::parse_seconds(text).map_err(|error| error.to_string())? {
        seconds @ 1..=3600 => Ok(seconds.into()),
        _ => Err("the interval must be from 1 second to 1 hour".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use mucura_admin_api::Call as _;

    use super::*;

    #[test]
    fn a_screen_has_rates_and_what_is_wrong() {
        let traffic = GetTraffic::example().1;
        let look = |at, traffic| Look {
            activity: Default::default(),
            at,
            status: GetStatus::example().1,
            works: ListWorks::example().1,
            traffic: BTreeMap::from([(NodeId(1), traffic)]),
        };
        let begun = Instant::now();
        let later = Traffic {
            requests: traffic.requests + 60,
            sent_bytes: traffic.sent_bytes + (20 << 20),
            ..traffic.clone()
        };
        let (before, mut now) = (look(begun, traffic), look(begun + Duration::from_secs(2), later));
        let text = page(&before, &now);
        for part in ["Usable capacity", "30/s", "10.0 MiB/s", "6 of 6", "[#####.......]  43 %", "292/h"] {
            assert!(text.contains(part), "{part:?} is not in\n{text}");
        }
        assert!(!text.contains("/mnt/disk1"), "a good drive is not named:\n{text}");
        now.status.drives[0].state = DriveState::Failed;
        assert!(page(&before, &now).contains("/mnt/disk1"));
    }
}

//! `mucuractl upgrade check`: which nodes run which version, and whether the next one may be restarted.

use std::collections::BTreeMap;

use clap::Subcommand;
use mucura_admin_api::Client;
use mucura_admin_api::calls::site::{GetStatus, Node, NodeState, SiteStatus};
use mucura_types::NodeId;
use serde::Serialize;

use crate::commands::site::numbers;
use crate::output::Output;

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl upgrade check && systemctl restart mucura";

#[derive(Debug, Subcommand)]
pub(crate) enum UpgradeCommand {
    /// Shows the version of each node, and whether the next node can be restarted now. Exits with 3 if not.
    Check,
}

/// How far an upgrade is.
#[derive(Debug, Serialize)]
struct Upgrade {
    /// The nodes that run each version.
    versions: BTreeMap<String, Vec<NodeId>>,
    /// What all nodes understand.
    level: u32,
    /// What the newest program understands. It is used once all nodes run it.
    newest_level: u32,
    /// Whether the site stops while a node restarts, as it has too few.
    stops: bool,
    /// Why no node should be restarted now; empty if one may.
    obstacles: Vec<String>,
}

impl UpgradeCommand {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        let Self::Check = self;
        let upgrade = upgrade(&client.call(&GetStatus {}).await?);
        out.verdict(upgrade.obstacles.is_empty());
        out.print(&upgrade, text)
    }
}

fn upgrade(status: &SiteStatus) -> Upgrade {
    let mut versions: BTreeMap<String, Vec<NodeId>> = BTreeMap::new();
    for node in &status.nodes {
        versions.entry(node.version.clone()).or_default().push(node.id);
    }
    let is_out = |node: &&Node| node.state == NodeState::Down || !node.obstacles.is_empty();
    let out: Vec<NodeId> = status.nodes.iter().filter(is_out).map(|node| node.id).collect();
    let mut obstacles = Vec::new();
    if let Some(out) = numbers(&out) {
        obstacles.push(format!("not all nodes are ready (node {out})"));
    }
    if status.stripes_at_risk > 0 {
        obstacles.push(format!("{} chunks are degraded", status.stripes_at_risk));
    }
    // One or two nodes cannot do without any.
    let is_small = status.nodes.len() < 3;
    if status.may_fail.voters == 0 && !is_small {
        obstacles.push("with one more node down, the site would lose its quorum".to_owned());
    }
    if status.may_fail.nodes == Some(0) && !is_small {
        obstacles.push("with one more node down, some data would be unreadable".to_owned());
    }
    let newest_level = status.nodes.iter().map(|node| node.level).max().unwrap_or(status.level);
    Upgrade { versions, level: status.level, newest_level, stops: is_small, obstacles }
}

fn text(upgrade: &Upgrade) -> String {
    let versions = upgrade.versions.iter().map(|(version, nodes)| {
        let nodes = numbers(nodes).unwrap_or_default();
        format!("Version {version}: node {nodes}\n")
    });
    let level = match upgrade.level < upgrade.newest_level {
        true => "The features of the newest version are enabled when all nodes run it.\n",
        false => "",
    };
    let next = match upgrade.obstacles.as_slice() {
        [] if upgrade.stops => {
            "The next node can be restarted now. The site is unavailable meanwhile, because it has fewer \
             than three nodes.\n"
                .to_owned()
        }
        [] => "The next node can be restarted now.\n".to_owned(),
        obstacles => format!("Do not restart the next node yet: {}.\n", obstacles.join("; ")),
    };
    versions.collect::<String>() + level + &next
}

#[cfg(test)]
mod tests {
    use mucura_admin_api::Call as _;

    use super::*;

    #[test]
    fn an_upgrade_waits_for_what_is_at_risk() {
        let mut status = GetStatus::example().1;
        let shown = text(&upgrade(&status));
        assert!(
            shown.starts_with(
                "Version 0.1.0: node 1\nThe next node can be restarted now. The site is unavailable"
            ),
            "{shown}"
        );
        let newer = Node { id: NodeId(2), version: "0.2.0".into(), level: 2, ..status.nodes[0].clone() };
        status.nodes.push(newer);
        status.stripes_at_risk = 3;
        let text = text(&upgrade(&status));
        assert!(text.contains("0.2.0: node 2\nThe features"), "{text}");
        assert!(text.ends_with("Do not restart the next node yet: 3 chunks are degraded.\n"), "{text}");
    }
}

//! `mucuractl encryption`: compares the encryption keys of the nodes, and retires old ones.

use std::io::Write as _;
use std::time::Duration;

use anyhow::{Context as _, bail};
use clap::Subcommand;
use mucura_admin_api::Client;
use mucura_admin_api::calls::encryption::{GetRewrap, Rewrap, StartRewrap};
use mucura_admin_api::calls::site::{GetStatus, Node};
use tokio::time::sleep;

use crate::output::Output;
use crate::table::{Table, or_dash};

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl encryption status
  mucuractl encryption rewrap --from 1";

const POLL_PERIOD: Duration = Duration::from_secs(1);
const DISAGREEMENT: &str =
    "The nodes have different encryption keys. Install the same key file on all nodes.";

#[derive(Debug, Subcommand)]
pub(crate) enum EncryptionCommand {
    /// Shows the encryption keys of each node. All nodes should have the same keys.
    Status,
    /// Re-encrypts (rewraps) data keys from an old key to the active key, and waits until this is complete.
    /// The old key can then be removed from the key file.
    Rewrap {
        /// Number of the old key; by default all keys except the active key.
        #[arg(long, value_name = "KEY")]
        from: Option<u32>,
    },
}

impl EncryptionCommand {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        match self {
            Self::Status => {
                let status = client.call(&GetStatus {}).await?;
                out.verdict(disagreement(&status.nodes).is_none());
                out.print(&status, |status| key_text(&status.nodes))
            }
            Self::Rewrap { from } => rewrap(client, from, out).await,
        }
    }
}

/// Starts to wrap the data keys again, or joins a run that is under way, and waits for its end.
async fn rewrap(client: &Client, from: Option<u32>, out: &Output) -> anyhow::Result<()> {
    let status = client.call(&GetStatus {}).await?;
    if let Some(warning) = disagreement(&status.nodes) {
        bail!("{warning}");
    }
    let mut rewrap = client.call(&StartRewrap { from }).await?;
    if rewrap.from != from {
        bail!("another rewrap is running, with --from {}: wait until it is complete", or_dash(rewrap.from));
    }
    let to = rewrap.to.clone();
    while !rewrap.finished {
        sleep(POLL_PERIOD).await;
        let last = client.call(&GetRewrap {}).await?.rewrap;
        rewrap = last.context("the site has no record of this rewrap any more: start it again")?;
        if rewrap.to != to {
            bail!("another key became active during the rewrap: start it again");
        }
        if !out.json {
            let progress = format!("{} checked, {} rewrapped", rewrap.seen, rewrap.rewrapped);
            // A closed standard error must not end the wait.
            writeln!(std::io::stderr(), "{progress}").ok();
        }
    }
    out.print(&rewrap, rewrap_text)?;
    match rewrap.left {
        0 => Ok(()),
        _ => bail!(
            "some data keys could not be rewrapped; see the leader's log for the cause. Do not remove the \
             old key yet"
        ),
    }
}

fn rewrap_text(rewrap: &Rewrap) -> String {
    let Rewrap { seen, rewrapped, left, .. } = rewrap;
    format!("Of {seen} encrypted versions and uploads, {rewrapped} were rewrapped and {left} failed.\n")
}

fn key_text(nodes: &[Node]) -> String {
    let warning = disagreement(nodes).map(|warning| format!("\n{warning}\n"));
    format!("{}{}", key_table(nodes), warning.unwrap_or_default())
}

fn key_table(nodes: &[Node]) -> Table {
    let mut table = Table::new(&["NODE", "NAME", "KEY", "FINGERPRINT", "USE"]);
    for node in nodes {
        let row = |key: String, fingerprint: String, used: &str| {
            [node.id.to_string(), node.name.clone(), key, fingerprint, used.to_owned()]
        };
        let Some(keys) = &node.encryption else {
            table.row(row("-".to_owned(), "-".to_owned(), "unknown"));
            continue;
        };
        for key in &keys.keys {
            let used = if key.number == keys.active { "encrypts" } else { "decrypts only" };
            table.row(row(key.number.to_string(), key.fingerprint.clone(), used));
        }
    }
    table
}

/// Returns a warning if the nodes that answer do not all have the same keys.
pub(super) fn disagreement(nodes: &[Node]) -> Option<&'static str> {
    let mut keys = nodes.iter().filter_map(|node| node.encryption.as_ref());
    let first = keys.next()?;
    keys.any(|keys| keys != first).then_some(DISAGREEMENT)
}

#[cfg(test)]
mod tests {
    use mucura_admin_api::Call as _;
    use mucura_admin_api::calls::encryption::{KeyFingerprint, NodeKeys};

    use super::*;

    fn node(active: u32, fingerprint: &str) -> Node {
        let key = |number, fingerprint: &str| KeyFingerprint { number, fingerprint: fingerprint.to_owned() };
        let mut node = GetStatus::example().1.nodes.remove(0);
        node.encryption = Some(NodeKeys { active, keys: vec![key(0, "aa"), key(1, fingerprint)] });
        node
    }

    #[test]
    fn keys_are_listed_by_node_with_a_warning_if_they_differ() {
        let silent = Node { encryption: None, ..node(1, "bb") };
        let text = key_text(&[node(1, "bb"), node(1, "bb"), silent]);
        for part in ["bb", "encrypts", "decrypts only", "unknown"] {
            assert!(text.contains(part), "{part:?} is not in\n{text}");
        }
        assert!(!text.contains(DISAGREEMENT));
        assert!(key_text(&[node(1, "bb"), node(1, "cc")]).contains(DISAGREEMENT));
        assert!(disagreement(&[node(1, "bb"), node(0, "bb")]).is_some());
        assert_eq!(disagreement(&[]), None);
    }
}

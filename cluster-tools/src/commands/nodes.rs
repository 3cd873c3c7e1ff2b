//! `mucuractl node`: lets machines join the site, empties, replaces and removes them, and sets their racks and votes.

use std::io::{BufRead as _, Write as _};

use anyhow::{Context as _, bail, ensure};
use clap::Subcommand;
use mucura_admin_api::calls::drives::{Drive, DriveState};
use mucura_admin_api::calls::nodes::{
    AdmitNode, CreateJoinToken, NodeAdmitted, RemoveNode, SetMaintenance, SetRack, SetVote, TransferLeader,
    Vote,
};
use mucura_admin_api::calls::site::{GetStatus, NodeState};
use mucura_admin_api::{Client, ClientError, ErrorCode};
use mucura_s3_wire::time::iso8601;
use mucura_types::NodeId;
use mucura_types::text::{escape, escape_lines};

use crate::commands::drain::{drain, node_named, nodes_named, undrain};
use crate::commands::drives::find_node;
use crate::output::Output;
use crate::table::or_dash;
use crate::units::{parse_minutes, parse_minutes_or_number};

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl node token --minutes 10
  mucuractl node admit n4
  mucuractl node maintenance node5 --for 2h
  mucuractl node drain node5
  mucuractl node remove 5
  mucuractl node replace node5 node13
  mucuractl node rack a1 node1 node2 node3
  mucuractl node vote avoid node7
  mucuractl node transfer-leader --to 2";

#[derive(Debug, Subcommand)]
pub(crate) enum NodeCommand {
    /// Prints a token with which one machine can ask to join the site.
    Token {
        /// How long the token is valid, in minutes.
        #[arg(long, default_value_t = 60, value_parser = parse_minutes_or_number)]
        minutes: u32,
        /// Fingerprint of the machine, as `mucura fingerprint` prints it there. That machine is then admitted
        /// automatically.
        #[arg(long, value_name = "FINGERPRINT")]
        machine: Option<String>,
    },
    /// Admits a machine that is waiting in `mucura join`.
    Admit {
        /// Name or fingerprint of the machine, as `mucura join` prints them.
        machine: String,
    },
    /// Drains all drives of a node, so that the node can be removed without degrading any data.
    Drain {
        /// Number or name of the node.
        node: String,
        /// Continue even if this reduces redundancy or the other drives lack space. The command asks first.
        #[arg(long)]
        force: bool,
    },
    /// Cancels the draining of a node, so that its drives accept new data again.
    Undrain {
        /// Number or name of the node.
        node: String,
    },
    /// Puts a node into maintenance: for the given time, its data is not rebuilt elsewhere while it is down.
    Maintenance {
        /// Number or name of the node.
        node: String,
        /// Duration of the maintenance, such as 90m, 2h or 1d.
        #[arg(long = "for", value_name = "TIME", value_parser = parse_minutes, required_unless_present = "end")]
        minutes: Option<u32>,
        /// End the maintenance now.
        #[arg(long, conflicts_with = "minutes")]
        end: bool,
    },
    /// Permanently removes a node that has failed or is no longer trusted. Its data is rebuilt on the other
    /// nodes, and its number is never reused.
    Remove {
        /// Number or name of the node.
        node: String,
        /// Remove the node even if this loses data. The command asks first.
        #[arg(long)]
        force: bool,
        /// Remove the node even if it is still running, for example because the machine was stolen.
        #[arg(long)]
        alive: bool,
    },
    /// Replaces a node with one that has just joined. The old node is removed if it is down, and drained if
    /// it is running.
    Replace {
        /// Number or name of the old node.
        old: String,
        /// Number or name of the new node, which gets the rack of the old node.
        new: String,
        /// Continue even if this loses data or reduces redundancy. The command asks first.
        #[arg(long)]
        force: bool,
    },
    /// Assigns nodes to a rack, so that shards and voters are spread over racks.
    Rack {
        /// Name of the rack, or "none".
        rack: String,
        /// Numbers or names of the nodes.
        #[arg(required = true)]
        nodes: Vec<String>,
    },
    /// Overrides the site's choice of its three or five voters.
    Vote {
        /// One of prefer, avoid and auto.
        #[arg(value_parser = parse_vote)]
        vote: Vote,
        /// Numbers or names of the nodes.
        #[arg(required = true)]
        nodes: Vec<String>,
    },
    /// Transfers the leadership of the metadata log to another node.
    TransferLeader {
        /// Number of the new leader; by default the site chooses one.
        #[arg(long, value_name = "NODE")]
        to: Option<u64>,
    },
}

impl NodeCommand {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        match self {
            Self::Token { minutes, machine } => {
                let token = client.call(&CreateJoinToken { minutes: Some(minutes), machine }).await?;
                out.print(&token, |token| format!("{}\n", token.token))
            }
            Self::Admit { machine } => out.print(&admit(client, machine).await?, |admitted| {
                let NodeAdmitted { name, mesh, fingerprint } = admitted;
                format!("The machine {name} at {mesh}, with the fingerprint {fingerprint}, is admitted.\n")
            }),
            Self::Drain { node, force } => {
                let node = node_named(client, &node).await?;
                drain(client, out, (Vec::new(), vec![node]), force, &format!("drain node {node}")).await
            }
            Self::Undrain { node } => {
                undrain(client, out, Vec::new(), vec![node_named(client, &node).await?]).await
            }
            Self::Maintenance { node, minutes, end: _ } => {
                let node = node_named(client, &node).await?;
                let answer = client.call(&SetMaintenance { node, minutes: minutes.unwrap_or(0) }).await?;
                out.print(&answer, |answer| match minutes {
                    None => format!("The maintenance of node {} has ended.\n", answer.node),
                    Some(_) => {
                        format!(
                            "Node {} is in maintenance until {}.\n",
                            answer.node,
                            iso8601(answer.until_ms)
                        )
                    }
                })
            }
            Self::Remove { node, force, alive } => {
                // A number needs no look-up, which would fail for a node that an earlier call has removed already.
                let node = match node.parse() {
                    Ok(number) => NodeId(number),
                    Err(_) => node_named(client, &node).await?,
                };
                remove(client, out, RemoveNode { node, accept_loss: None, alive: Some(alive) }, force).await
            }
            Self::Replace { old, new, force } => replace(client, out, &old, &new, force).await,
            Self::Rack { rack, nodes } => {
                let request = SetRack {
                    nodes: nodes_named(client, &nodes).await?,
                    rack: (rack != "none").then_some(rack),
                };
                out.print(&client.call(&request).await?, |_| {
                    "The rack is set. Once the data has moved, `mucuractl status` shows whether the site \
                     tolerates the loss of a rack.\n"
                        .to_owned()
                })
            }
            Self::Vote { vote, nodes } => {
                let request = SetVote { nodes: nodes_named(client, &nodes).await?, vote };
                out.print(&client.call(&request).await?, |_| {
                    "The voters change one at a time. `mucuractl status` shows the other nodes as learners.\n"
                        .to_owned()
                })
            }
            Self::TransferLeader { to } => {
                let status = client.call(&GetStatus {}).await?;
                let leader = status.nodes.iter().find(|node| Some(node.id) == status.leader);
                let client = client
                    .with_url(&leader.context("the site has no leader at the moment; try again")?.admin);
                let leader = client.call(&TransferLeader { to: to.map(NodeId) }).await?;
                out.print(&leader, |answer| format!("Node {} is the leader.\n", or_dash(answer.leader)))
            }
        }
    }
}

/// The machine waits at the node that made its token, which may be any.
async fn admit(client: &Client, machine: String) -> anyhow::Result<NodeAdmitted> {
    let request = AdmitNode { machine };
    let nodes = client.call(&GetStatus {}).await?.nodes;
    let others = nodes.iter().map(|node| client.with_url(&node.admin));
    for node in std::iter::once(client.first_only()).chain(others) {
        match node.call(&request).await {
            Err(ClientError::Refused(refusal)) if refusal.code == ErrorCode::NotFound => {}
            Err(ClientError::NoNode { .. }) => {}
            done => return Ok(done?),
        }
    }
    bail!("no machine with the name or fingerprint {:?} is waiting to be admitted", request.machine)
}

async fn remove(client: &Client, out: &Output, request: RemoveNode, force: bool) -> anyhow::Result<()> {
    let node = request.node;
    let removed = match client.call(&request).await {
        Err(ClientError::Refused(refusal)) if force && refusal.code == ErrorCode::LosesData => {
            confirm(&refusal.message, &format!("lose data of node {node}"))?;
            client.call(&RemoveNode { accept_loss: Some(true), ..request }).await?
        }
        other => other?,
    };
    out.print(&removed, |_| {
        format!("Node {node} is removed. `mucuractl status` shows how many chunks are still degraded.\n")
    })
}

/// Each step can be repeated, so the same command finishes a replacement that broke off, or whose drain is over.
async fn replace(client: &Client, out: &Output, old: &str, new: &str, force: bool) -> anyhow::Result<()> {
    let status = client.call(&GetStatus {}).await?;
    let (old, new) = (find_node(&status.nodes, old)?, find_node(&status.nodes, new)?);
    ensure!(old.id != new.id, "a node cannot replace itself");
    let takes_data =
        |drive: &Drive| drive.node == new.id && drive.state == DriveState::Online && !drive.draining;
    ensure!(
        status.drives.iter().any(takes_data),
        "node {} has no drive that accepts data: start the node first",
        new.id
    );
    if new.rack.is_none() && old.rack.is_some() {
        client.call(&SetRack { nodes: vec![new.id], rack: old.rack.clone() }).await?;
    }
    if new.vote == Vote::Auto && old.vote != Vote::Auto {
        client.call(&SetVote { nodes: vec![new.id], vote: old.vote }).await?;
    }
    match old.state {
        NodeState::Up => {
            drain(client, out, (Vec::new(), vec![old.id]), force, &format!("drain node {}", old.id)).await
        }
        NodeState::Down => {
            remove(client, out, RemoveNode { node: old.id, accept_loss: None, alive: None }, force).await
        }
    }
}

fn parse_vote(text: &str) -> Result<Vote, serde_json::Error> {
    serde_json::from_value(text.into())
}

/// Says what is about to happen, and fails unless the operator types `words`.
pub(crate) fn confirm(warning: &str, words: &str) -> anyhow::Result<()> {
    write!(std::io::stderr(), "{}\nTo accept this, type: {}\n> ", escape_lines(warning), escape(words))
        .context("ask for a confirmation")?;
    let mut answer = String::new();
    std::io::stdin().lock().read_line(&mut answer).context("read the confirmation")?;
    if answer.trim() != words {
        bail!("not confirmed; nothing was changed");
    }
    Ok(())
}

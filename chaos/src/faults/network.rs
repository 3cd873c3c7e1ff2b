//! Cuts between nodes and between sites, by nftables. Only the ports between nodes are blocked, so ssh and clients get through.

use futures_util::future::try_join_all;

use super::{Fault, Injection, Need, Radius};
use crate::deployment::Machine;

pub(super) const FAULTS: &[Fault] = &[
    Fault {
        name: "isolate",
        about: "One node is isolated from the others. Its clients still reach it.",
        radius: Radius::Node,
        needs: &[],
        inject: |fault| Box::pin(isolate_any(fault)),
    },
    Fault {
        name: "isolate-leader",
        about: "The leader is isolated from the other nodes. Its clients still reach it.",
        radius: Radius::Node,
        needs: &[],
        inject: |fault| Box::pin(isolate_leader(fault)),
    },
    Fault {
        name: "halves",
        about: "The nodes are partitioned into two groups, with the leader in the smaller group.",
        radius: Radius::Minority,
        needs: &[],
        inject: |fault| Box::pin(halves(fault)),
    },
    Fault {
        name: "ring",
        about: "Each node receives packets only from its two neighbours in a ring; with three nodes, only \
                from the previous node.",
        radius: Radius::Site,
        needs: &[],
        inject: |fault| Box::pin(ring(fault)),
    },
    Fault {
        name: "bridge",
        about: "Two groups of nodes cannot reach each other, and one node reaches both.",
        radius: Radius::Site,
        needs: &[],
        inject: |fault| Box::pin(bridge(fault)),
    },
    Fault {
        name: "one-way",
        about: "One node receives packets from the others but cannot send to them, or the other way round.",
        radius: Radius::Node,
        needs: &[],
        inject: |fault| Box::pin(one_way(fault)),
    },
    Fault {
        name: "flapping",
        about: "One node is isolated and reconnected, three times.",
        radius: Radius::Node,
        needs: &[],
        inject: |fault| Box::pin(flapping(fault)),
    },
    Fault {
        name: "site-cut",
        about: "The WAN link between the sites is down.",
        radius: Radius::Line,
        needs: &[Need::TwoSites],
        inject: |fault| Box::pin(site_cut(fault)),
    },
];

async fn isolate_any(fault: &Injection<'_>) -> anyhow::Result<()> {
    split(fault, &[fault.hit_one()?]).await?;
    fault.hold().await;
    Ok(())
}

async fn isolate_leader(fault: &Injection<'_>) -> anyhow::Result<()> {
    split(fault, &[fault.hit(fault.leader().await?)]).await?;
    fault.hold().await;
    Ok(())
}

async fn halves(fault: &Injection<'_>) -> anyhow::Result<()> {
    let (leader, mut nodes) = (fault.leader().await?, fault.shuffled(fault.site.members()));
    nodes.sort_by_key(|node| node.name != leader.name);
    let smaller: Vec<&Machine> =
        nodes.iter().take(fault.site.minority()).map(|node| fault.hit(node)).collect();
    split(fault, &smaller).await?;
    fault.hold().await;
    Ok(())
}

async fn ring(fault: &Injection<'_>) -> anyhow::Result<()> {
    let nodes = fault.shuffled(fault.hit_all());
    let follows = |one, other| one == (other + 1) % nodes.len();
    partition(fault, &nodes, |to, from| follows(to, from) || (nodes.len() > 3 && follows(from, to))).await?;
    fault.hold().await;
    Ok(())
}

async fn bridge(fault: &Injection<'_>) -> anyhow::Result<()> {
    let nodes = fault.shuffled(fault.hit_all());
    partition(fault, &nodes, |to, from| to == 0 || from == 0 || to % 2 == from % 2).await?;
    fault.hold().await;
    Ok(())
}

async fn one_way(fault: &Injection<'_>) -> anyhow::Result<()> {
    let (victim, nodes) = (fault.hit_one()?, fault.site.members());
    let is_deaf: bool = rand::RngExt::random(&mut *fault.random.borrow_mut());
    partition(fault, &nodes, |to, from| nodes[if is_deaf { to } else { from }].name != victim.name).await?;
    fault.hold().await;
    Ok(())
}

async fn flapping(fault: &Injection<'_>) -> anyhow::Result<()> {
    let victim = fault.hit_one()?;
    for _ in 0..3 {
        split(fault, &[victim]).await?;
        fault.hold_part(5).await;
        fault.undo().await?;
        fault.hold_part(8).await;
    }
    Ok(())
}

async fn site_cut(fault: &Injection<'_>) -> anyhow::Result<()> {
    cut_sites(fault).await?;
    fault.hold_apart().await;
    Ok(())
}

pub(super) async fn cut_sites(fault: &Injection<'_>) -> anyhow::Result<()> {
    let mut rules = Vec::new();
    for site in &fault.deployment.sites {
        rules.extend(
            site.members().into_iter().map(|machine| (machine, format!("udp dport {}", site.sites_port))),
        );
    }
    drop_packets(fault, &rules).await
}

/// Cuts some nodes off from the others, in both directions.
pub(super) async fn split(fault: &Injection<'_>, group: &[&Machine]) -> anyhow::Result<()> {
    let nodes = fault.site.members();
    let is_inside = |place: usize| group.iter().any(|node| node.name == nodes[place].name);
    partition(fault, &nodes, |to, from| is_inside(to) == is_inside(from)).await
}

/// `passes` is given the places of the receiver and the sender in `nodes`.
async fn partition(
    fault: &Injection<'_>,
    nodes: &[&Machine],
    passes: impl Fn(usize, usize) -> bool,
) -> anyhow::Result<()> {
    let mut rules = Vec::new();
    for (to, receiver) in nodes.iter().enumerate() {
        let blocked = nodes.iter().enumerate().filter(|(from, _)| *from != to && !passes(to, *from));
        let senders =
            blocked.map(|(_, node)| node.addresses.mesh.ip().to_string()).collect::<Vec<_>>().join(", ");
        let mesh = receiver.addresses.mesh;
        let family = if mesh.is_ipv4() { "ip" } else { "ip6" };
        if !senders.is_empty() {
            rules.push((
                *receiver,
                format!(
                    "{family} saddr {{ {senders} }} {family} daddr {} meta l4proto {{ udp, tcp }} th dport {}",
                    mesh.ip(),
                    mesh.port()
                ),
            ));
        }
    }
    drop_packets(fault, &rules).await
}

/// Has each machine drop the incoming packets that match its rule.
async fn drop_packets(fault: &Injection<'_>, rules: &[(&Machine, String)]) -> anyhow::Result<()> {
    let install = async |(machine, rule): &(&Machine, String)| {
        let table = table(machine);
        let chain = format!("add chain {table} input {{ type filter hook input priority -10; }}");
        let install = format!("nft 'add table {table}; {chain}; add rule {table} input {rule} counter drop'");
        fault.install(machine, &install, &format!("nft 'add table {table}; delete table {table}'")).await
    };
    try_join_all(rules.iter().map(install)).await?;
    let has_dropped = async || {
        let list = async |machine: &Machine| machine.run(&format!("nft list table {}", table(machine))).await;
        let tables = try_join_all(rules.iter().map(|(machine, _)| list(machine))).await?;
        anyhow::ensure!(tables.iter().all(|table| table.contains("counter packets")), "a rule is missing");
        anyhow::ensure!(tables.iter().any(|table| !table.contains("packets 0 ")), "all counters are at 0");
        Ok(())
    };
    fault.verify("the firewall counts dropped packets", has_dropped).await;
    Ok(())
}

/// The drill has a table of its own for each node, and never changes the operator's rules.
fn table(machine: &Machine) -> String {
    let address = machine.addresses.mesh.to_string().replace(|sign: char| !sign.is_ascii_alphanumeric(), "_");
    format!("inet mucura_chaos_{address}")
}

//! The page that `mucuractl status` prints, whose head `mucuractl top` shows, too.

use mucura_admin_api::calls::drives::Drive;
use mucura_admin_api::calls::nodes::Vote;
use mucura_admin_api::calls::site::{MayFail, Node, NodeState, SiteStatus};
use mucura_admin_api::calls::work::Work;
use mucura_s3_wire::time::iso8601;

use crate::commands::site::numbers;
use crate::commands::{backends, clock, drives, encryption, hold, work};
use crate::table::{Table, or_dash};
use crate::units::{bytes, counted};

/// The lines of a terminal, but one for the prompt.
const PAGE_LINES: usize = 23;
/// An empty line and the headings above each of two tables, and the line that says what is left out.
const FRAME_LINES: usize = 5;
/// So many nodes and drives are listed however many warnings there are.
const ROWS_MIN: usize = 4;
const NO_AUTHORITY: &str = "No reachable node has recovery.pem, the private key of the site's CA, so certificates \
                            are not renewed and no machine can join. Start the node that has the file. If \
                            that node is permanently lost, run `mucuractl rotate ca`.";
const UNREADABLE: &str = "`mucuractl unreadable` lists the objects that are unreadable.";

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl status
  mucuractl status --all
  mucuractl status --check --json

The first word is the health of the site:
  healthy       all nodes and drives work, and no data is degraded
  degraded      all data is served, but something needs attention
  unavailable   requests or writes fail, or some data is unreadable";

/// Unless `all` are wanted, good drives are left out if the page would be too long, and then good nodes.
pub(super) fn page(status: &SiteStatus, works: &[Work], all: bool) -> String {
    let mut text = summary(status) + &work::upkeep(works);
    let rows = PAGE_LINES.saturating_sub(text.lines().count() + FRAME_LINES).max(ROWS_MIN);
    let (mut nodes, mut drives) = (status.nodes.clone(), status.drives.clone());
    let is_cut = !all && nodes.len() + drives.len() > rows;
    if is_cut {
        // The row of a node that is down says enough about its drives.
        let is_down =
            |drive: &Drive| nodes.iter().any(|node| node.id == drive.node && node.state == NodeState::Down);
        drives.retain(|drive| drives::needs_a_look(drive) && !is_down(drive));
        if nodes.len() + drives.len() > rows {
            nodes.retain(|node| node.state == NodeState::Down || !node.obstacles.is_empty());
        }
        nodes.truncate(rows);
        drives.truncate(rows - nodes.len());
    }
    for (table, rows) in [(node_table(&nodes), nodes.len()), (drives::table(&drives), drives.len())] {
        text.extend((rows > 0).then(|| format!("\n{table}")));
    }
    if is_cut {
        let up = status.nodes.iter().filter(|node| node.state == NodeState::Up).count();
        let good = status.drives.iter().filter(|drive| !drives::needs_a_look(drive)).count();
        let (nodes, drives) = (status.nodes.len(), status.drives.len());
        text += &format!(
            "{up} of {nodes} nodes are up, {good} of {drives} drives need no attention. Use --all to list them.\n"
        );
    }
    text
}

/// What concerns the site as a whole, and what is wrong with it.
pub(super) fn summary(status: &SiteStatus) -> String {
    let summary = status.summarise();
    let reasons = match summary.reasons.is_empty() {
        true => format!(
            "{} and {} work",
            counted(status.nodes.len(), "node"),
            counted(status.drives.len(), "drive")
        ),
        false => summary.reasons.join(", "),
    };
    let lost = match status.events.lost {
        0 => String::new(),
        count => format!(", {count} LOST"),
    };
    let mut warnings: Vec<String> = status.nodes.iter().flat_map(node_warnings).collect();
    warnings.extend(status.clock_jumped.then(|| clock::JUMPED.to_owned()));
    warnings.extend(status.hold.as_ref().map(|hold| hold::line(hold) + " See `mucuractl hold`."));
    warnings.extend((status.authority == Some(Vec::new())).then(|| NO_AUTHORITY.to_owned()));
    warnings.extend(encryption::disagreement(&status.nodes).map(ToString::to_string));
    warnings.extend(status.replication.iter().cloned());
    warnings.extend(status.backends.iter().map(backends::status_line));
    warnings.extend((status.unreadable_stripes > 0).then(|| UNREADABLE.to_owned()));
    let warnings: String = warnings.into_iter().map(|warning| warning + "\n").collect();
    let node =
        |numbers: Option<String>| numbers.map_or("none".to_owned(), |numbers| format!("node {numbers}"));
    format!(
        "{health}   site {site}: {reasons}\n\
         Usable capacity: {free} free of {size}, with the erasure code {code} on {drives}\n\
         {tolerance}\n\
         Leader: {leader}   CA: {ca}   to rebuild or move: {moving}   undelivered events: {waiting}{lost}\n{warnings}",
        health = summary.health,
        site = status.site,
        free = bytes(summary.usable_free_bytes),
        size = bytes(summary.usable_bytes),
        code = or_dash(status.placement.profile.as_ref()),
        drives = counted(status.placement.drives, "drive"),
        tolerance = tolerance(status),
        leader = node(status.leader.map(|leader| leader.to_string())),
        ca = status.authority.as_deref().map_or("unknown".to_owned(), |holders| node(numbers(holders))),
        moving = bytes(status.bytes_waiting),
        waiting = status.events.waiting,
    )
}

/// The further failures that the data and the quorum tolerate.
fn tolerance(status: &SiteStatus) -> String {
    let MayFail { nodes, drives, racks, voters } = status.may_fail;
    let units = [(racks, "rack"), (nodes, "node"), (drives, "drive")];
    let tolerated: Vec<String> = units
        .into_iter()
        .filter_map(|(count, unit)| Some(counted(count.filter(|count| *count > 0)?, unit)))
        .collect();
    let data = match (nodes, tolerated.join(" or ")) {
        _ if status.unreadable_stripes > 0 => "Some data is already unreadable".to_owned(),
        (None, _) if status.counting => "It is not known yet which losses the data tolerates".to_owned(),
        (None, _) => "No chunks are stored yet".to_owned(),
        (_, losses) if losses.is_empty() => "The loss of any drive can make data unreadable".to_owned(),
        (Some(0), losses) => format!("Data tolerates the loss of {losses}, but not of a whole node"),
        (_, losses) => format!("Data tolerates the loss of {losses}"),
    };
    let quorum = match voters {
        _ if status.leader.is_none() => "The site has no quorum".to_owned(),
        0 => "The loss of any voter stops the site".to_owned(),
        _ => format!("The quorum tolerates the loss of {}", counted(voters, "voter")),
    };
    format!("{data}. {quorum}.")
}

/// What is wrong with a node that answers.
fn node_warnings(node: &Node) -> impl Iterator<Item = String> {
    let obstacles = node.obstacles.iter();
    let obstacles = obstacles.map(|obstacle| format!("Node {} is not ready: {obstacle}", node.id));
    let certificate = (node.certificate_valid == Some(false)).then(|| {
        let id = node.id;
        format!("The certificate of node {id} has expired or is not valid yet. It should be renewed within a minute.")
    });
    let clock = clock::difference(node.id, node.clock_ahead_ms, node.clock_disputed_ms);
    obstacles.chain(clock).chain(certificate)
}

pub(super) fn node_state(node: &Node) -> String {
    match (node.state, node.maintenance_until_ms) {
        (NodeState::Down, Some(until_ms)) => format!("down, maintenance until {}", iso8601(until_ms)),
        _ if node.obstacles.is_empty() => node.state.to_string(),
        _ => "not ready".to_owned(),
    }
}

fn node_table(nodes: &[Node]) -> Table {
    let mut table =
        Table::new(&["NODE", "NAME", "RACK", "STATE", "ROLE", "APPLIED", "METADATA FREE", "S3", "ADMIN"]);
    for node in nodes {
        let log = node.log.as_ref();
        let wish = if node.vote == Vote::Auto { String::new() } else { format!(" ({})", node.vote) };
        table.row([
            node.id.to_string(),
            node.name.clone(),
            or_dash(node.rack.as_ref()),
            node_state(node),
            or_dash(log.map(|log| &log.role)) + &wish,
            or_dash(log.and_then(|log| log.applied)),
            or_dash(log.and_then(|log| log.disk_free_bytes).map(bytes)),
            node.s3.clone(),
            node.admin.clone(),
        ]);
    }
    table
}

#[cfg(test)]
mod tests {
    use mucura_admin_api::Call as _;
    use mucura_admin_api::calls::site::GetStatus;
    use mucura_admin_api::calls::work::ListWorks;
    use mucura_types::{DriveId, NodeId};

    use super::*;

    #[test]
    fn a_site_of_any_size_fits_one_page_which_shows_what_is_wrong() {
        let example = GetStatus::example().1;
        for nodes in [3, 12, 100] {
            let mut status = example.clone();
            status.nodes = (1..=nodes)
                .map(|id| Node { id: NodeId(u64::from(id)), ..example.nodes[0].clone() })
                .collect();
            status.drives =
                (1..=4 * nodes).map(|id| Drive { id: DriveId(id), ..example.drives[0].clone() }).collect();
            status.nodes.last_mut().unwrap().state = NodeState::Down;
            status.drives.last_mut().unwrap().slow = true;
            let text = page(&status, &ListWorks::example().1.works, false);
            assert!(text.lines().count() <= PAGE_LINES, "{text}");
            assert!(
                [" down ", "online, slow", "18 d 0 h left"].iter().all(|part| text.contains(part)),
                "{text}"
            );
            assert_eq!(page(&status, &[], true).matches("/mnt/disk1").count(), status.drives.len());
        }
    }

    #[test]
    fn the_tolerated_failures_are_written_as_sentences() {
        let mut status = GetStatus::example().1;
        for ((racks, nodes, drives), voters, expected) in [
            ((None, None, None), 0, "No chunks are stored yet. The loss of any voter stops the site."),
            (
                (Some(1), Some(1), Some(2)),
                2,
                "loss of 1 rack or 1 node or 2 drives. The quorum tolerates the loss of 2 voters.",
            ),
            ((Some(0), Some(0), Some(1)), 1, "Data tolerates the loss of 1 drive, but not of a whole node."),
            ((None, Some(0), Some(0)), 1, "The loss of any drive can make data unreadable."),
        ] {
            status.may_fail = MayFail { nodes, drives, racks, voters };
            assert!(tolerance(&status).contains(expected), "{}", tolerance(&status));
        }
    }

    #[test]
    fn a_status_names_what_an_operator_looks_for_first() {
        let mut status = GetStatus::example().1;
        status.events.lost = 2;
        let text = page(&status, &[], false);
        let head = "healthy   site physics: 1 node and 6 drives work\n\
                    Usable capacity: 33.2 TiB free of 58.2 TiB, with the erasure code 4+2 on 6 drives\n\
                    Data tolerates the loss of 2 drives, but not of a whole node. The loss of any voter stops the site.\n\
                    Leader: node 1   CA: node 1   to rebuild or move: 0 B   undelivered events: 12, 2 LOST\n";
        assert!(text.starts_with(head), "{text}");
        assert!(["8.30 TiB", "1042", "90.0 GiB"].iter().all(|part| text.contains(part)), "{text}");
        assert!(!text.contains("Node 1"), "{text}");
        status.nodes[0].obstacles = vec!["its clock is 99 s ahead".to_owned()];
        status.nodes[0].clock_ahead_ms = Some(99_000);
        status.nodes[0].certificate_valid = Some(false);
        status.clock_jumped = true;
        let text = page(&status, &[], false);
        for part in [
            "Node 1 is not ready: its clock is 99 s ahead\n",
            "The clock of node 1 is 1 min ahead.\n",
            "mucuractl clock accept",
            "The certificate of node 1 has expired",
            "not ready  leader",
        ] {
            assert!(text.contains(part), "{part:?} is not in\n{text}");
        }
        status.leader = None;
        status.authority = Some(Vec::new());
        status.stripes_at_risk = 5;
        let text = page(&status, &[], false);
        assert!(
            text.starts_with("unavailable   site physics: no leader, 1 node is not ready, 5 chunks"),
            "{text}"
        );
        assert!(text.contains("No reachable node has recovery.pem"), "{text}");
    }
}

//! The page that `mucuractl status` prints, whose head `mucuractl top` shows, too.

use mucura_admin_api::calls::drives::Drive;
use mucura_admin_api::calls::nodes::Vote;
use mucura_admin_api::calls::site::{MayFail, Node, NodeState, SiteStatus};
use mucura_admin_api::calls::work::Work;
use mucura_s3_wire::time::iso8601;

use crate::commands::site::numbers;
use crate::commands::{clock, drives, encryption, work};
use crate::table::{Table, or_dash};
use crate::units::bytes;

/// The lines of a terminal, but one for the prompt.
const PAGE_LINES: usize = 23;
/// An empty line and the headings above each of two tables, and the line that says what is left out.
const FRAME_LINES: usize = 5;
/// So many nodes and drives are listed however many warnings there are.
const ROWS_MIN: usize = 4;
const NO_AUTHORITY: &str = "No node that can be reached has recovery.pem, the key of the site's authority: certificates are \
                            not renewed and no machine can join. Start the node that has it, or run `mucuractl rotate \
                            authority`.";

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
            "{up} of {nodes} nodes are up, {good} of {drives} drives are fine. --all lists them all.\n"
        );
    }
    text
}

/// What concerns the site as a whole, and what is wrong with it.
pub(super) fn summary(status: &SiteStatus) -> String {
    let at_risk = match status.stripes_at_risk {
        _ if status.counting => "being counted".to_owned(),
        0 => "none".to_owned(),
        count => count.to_string(),
    };
    let lost = match status.events.lost {
        0 => String::new(),
        count => format!(", {count} LOST"),
    };
    let mut warnings: Vec<String> = status.nodes.iter().flat_map(node_warnings).collect();
    warnings.extend(status.clock_jumped.then(|| clock::JUMPED.to_owned()));
    warnings.extend((status.authority == Some(Vec::new())).then(|| NO_AUTHORITY.to_owned()));
    warnings.extend(encryption::disagreement(&status.nodes).map(ToString::to_string));
    warnings.extend(status.replication.iter().cloned());
    let usages = || status.drives.iter().filter_map(|drive| drive.usage.as_ref());
    let warnings: String = warnings.into_iter().map(|warning| warning + "\n").collect();
    format!(
        "Site {site}   leader: node {leader}   stripes at risk: {at_risk}\n\
         {may_fail}\n\
         Placement {profile} on {drives} drives, epoch {epoch}   free: {free} of {size}   to rebuild or move: {moving}\n\
         Events waiting: {waiting}{lost}   certificates come from: node {authority}\n{warnings}",
        site = status.site,
        leader = or_dash(status.leader),
        may_fail = may_fail(status),
        profile = or_dash(status.placement.profile.as_ref()),
        drives = status.placement.drives,
        epoch = status.placement.epoch,
        free = bytes(usages().map(|usage| usage.bytes_free).sum()),
        size = bytes(usages().map(|usage| usage.bytes_total).sum()),
        moving = bytes(status.bytes_waiting),
        waiting = status.events.waiting,
        authority = or_dash(status.authority.as_deref().and_then(numbers)),
    )
}

/// How much more may fail, for an operator who wonders whether to get up at night.
fn may_fail(status: &SiteStatus) -> String {
    let MayFail { nodes, drives, racks, voters } = &status.may_fail;
    let any = |count: &u64, unit: &str| match count {
        0 => format!("no {unit}"),
        1 => format!("any 1 {unit}"),
        _ => format!("any {count} {unit}s"),
    };
    let unreadable = match status.unreadable_stripes {
        0 => String::new(),
        count => format!("   UNREADABLE: {count} stripes, see `mucuractl unreadable`"),
    };
    let data = match (nodes, drives) {
        (Some(nodes), Some(drives)) => {
            let racks = racks.map(|racks| any(&racks, "rack") + ", ").unwrap_or_default();
            format!("{racks}{} or {} without loss of data", any(nodes, "node"), any(drives, "drive"))
        }
        _ if !unreadable.is_empty() => "no node or drive".to_owned(),
        _ => "there is no data".to_owned(),
    };
    format!("May fail now: {data}; {} without a stop{unreadable}", any(voters, "voter"))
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
        Table::new(&["NODE", "NAME", "RACK", "STATE", "ROLE", "APPLIED", "META FREE", "S3", "ADMIN"]);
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
    fn a_status_names_what_an_operator_looks_for_first() {
        let mut status = GetStatus::example().1;
        status.events.lost = 2;
        let text = page(&status, &[], false);
        for part in [
            "leader: node 1",
            "stripes at risk: none",
            "May fail now: any 2 nodes or any 2 drives without loss of data; any 1 voter without a stop\n",
            "Placement 4+2 on 6 drives",
            "8.30 TiB",
            "1042",
            "90.0 GiB",
            "Events waiting: 12, 2 LOST   certificates come from: node 1",
        ] {
            assert!(text.contains(part), "{part:?} is not in\n{text}");
        }
        assert!(!text.contains("Node 1"), "{text}");
        status.nodes[0].obstacles = vec!["clock: it is 99 s ahead".to_owned()];
        status.nodes[0].clock_ahead_ms = Some(99_000);
        status.nodes[0].certificate_valid = Some(false);
        status.clock_jumped = true;
        let text = page(&status, &[], false);
        for part in [
            "Node 1 is not ready: clock: it is 99 s ahead\n",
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
        assert!(text.contains("leader: node -   stripes at risk: 5"), "{text}");
        assert!(text.contains("No node that can be reached has recovery.pem"), "{text}");
    }
}

//! Derives the health and the usable capacity of a site from its status.

use mucura_types::Profile;

use crate::calls::backends::{Backend, BackendState};
use crate::calls::drives::{Drive, DriveState, DriveUsage};
use crate::calls::site::{Health, NodeState, SiteStatus, Summary};

impl SiteStatus {
    /// Fills in the field `summary`.
    #[must_use]
    pub fn with_summary(self) -> Self {
        Self { summary: Some(self.summarise()), ..self }
    }

    /// Derives the summary from the other fields, so it also works with the status from an older node.
    pub fn summarise(&self) -> Summary {
        let (outages, problems) = (self.outages(), self.problems());
        let health = match (outages.is_empty(), problems.is_empty()) {
            (false, _) => Health::Unavailable,
            (true, false) => Health::Degraded,
            (true, true) => Health::Healthy,
        };
        Summary {
            health,
            reasons: [outages, problems].concat(),
            degraded_chunks: self.stripes_at_risk,
            usable_bytes: self.usable(|usage| usage.bytes_total),
            usable_free_bytes: self.usable(|usage| usage.bytes_free),
        }
    }

    fn outages(&self) -> Vec<String> {
        let is_any_ready =
            self.nodes.iter().any(|node| node.state == NodeState::Up && node.obstacles.is_empty());
        let is_writable = |drive: &&Drive| drive.state == DriveState::Online && !drive.draining;
        let writable = self.drives.iter().filter(is_writable).count();
        let lacks_drives = self.erasure_code().is_none_or(|code| writable < code.write_quorum());
        [
            when(self.leader.is_none(), "no leader"),
            when(self.leader.is_some() && !is_any_ready, "no node is ready"),
            counted(self.unreadable_stripes, "chunk", "unreadable"),
            when(lacks_drives, "too few drives accept writes"),
            counted(
                self.count_backends(|backend| backend.state == BackendState::Down && backend.blobs > 0),
                "back end",
                "unreachable",
            ),
            counted(
                self.count_backends(|backend| backend.state == BackendState::GivenUp && backend.blobs > 0),
                "back end",
                "lost with data",
            ),
            counted(self.backends.iter().map(|backend| backend.lost_blobs).sum(), "blob", "lost"),
            counted(
                self.backends
                    .iter()
                    .map(|backend| backend.damaged_blobs.saturating_sub(backend.lost_blobs))
                    .sum(),
                "blob",
                "damaged",
            ),
        ]
        .into_iter()
        .flatten()
        .collect()
    }

    fn problems(&self) -> Vec<String> {
        let down = self.nodes.iter().filter(|node| node.state == NodeState::Down).count();
        let not_ready = self.nodes.iter().filter(|node| !node.obstacles.is_empty()).count();
        let drives = |state: DriveState| {
            self.drives.iter().filter(|drive| drive.state == state && !drive.read_only).count() as u64
        };
        let slow = self.drives.iter().filter(|drive| drive.slow).count();
        let keys: Vec<_> = self.nodes.iter().filter_map(|node| node.encryption.as_ref()).collect();
        let has_invalid_certificate = self.nodes.iter().any(|node| node.certificate_valid == Some(false));
        [
            counted(down as u64, "node", "down"),
            counted(not_ready as u64, "node", "not ready"),
            counted(drives(DriveState::Failed), "drive", "out of service"),
            counted(drives(DriveState::Unknown), "drive", "not responding"),
            counted(drives(DriveState::Full), "drive", "full"),
            counted(self.drives.iter().filter(|drive| drive.read_only).count() as u64, "drive", "read-only"),
            counted(slow as u64, "drive", "slow"),
            when(self.counting, "degraded chunks are being counted"),
            counted(if self.counting { 0 } else { self.stripes_at_risk }, "chunk", "degraded"),
            when(!self.replication.is_empty(), "replication needs attention"),
            counted(
                self.count_backends(|backend| backend.state == BackendState::Down && backend.blobs == 0),
                "empty back end",
                "unreachable",
            ),
            counted(
                self.count_backends(|backend| backend.state == BackendState::ReadOnly),
                "back end",
                "read-only",
            ),
            counted(
                self.count_backends(|backend| {
                    backend.state == BackendState::Up && !backend.warnings.is_empty()
                }),
                "back end",
                "set up in a way that can lose data",
            ),
            when(self.clock_jumped, "the time has jumped"),
            when(self.hold.is_some(), "deletions are on hold"),
            when(keys.iter().any(|other| *other != keys[0]), "the nodes have different encryption keys"),
            when(has_invalid_certificate, "a node certificate is invalid"),
            when(self.authority.as_ref().is_some_and(Vec::is_empty), "the key of the CA is unreachable"),
        ]
        .into_iter()
        .flatten()
        .collect()
    }

    fn count_backends(&self, is_meant: fn(&Backend) -> bool) -> u64 {
        self.backends.iter().filter(|backend| is_meant(backend)).count() as u64
    }

    fn usable(&self, raw_bytes: fn(&DriveUsage) -> u64) -> u64 {
        let is_working = |drive: &&Drive| matches!(drive.state, DriveState::Online | DriveState::Full);
        let drives = self.drives.iter().filter(is_working).filter(|drive| !drive.draining);
        let raw = drives.filter_map(|drive| drive.usage.as_ref()).map(raw_bytes).fold(0, u64::saturating_add);
        self.erasure_code().map_or(0, |code| raw / code.shards() as u64 * u64::from(code.data))
    }

    fn erasure_code(&self) -> Option<Profile> {
        let (data, parity) = self.placement.profile.as_deref()?.split_once('+')?;
        Some(Profile::new(data.parse().ok().filter(|data| *data > 0)?, parity.parse().ok()?))
    }
}

fn when(condition: bool, reason: &str) -> Option<String> {
    condition.then(|| reason.to_owned())
}

fn counted(count: u64, noun: &str, state: &str) -> Option<String> {
    match count {
        0 => None,
        1 => Some(format!("1 {noun} is {state}")),
        _ => Some(format!("{count} {noun}s are {state}")),
    }
}

#[cfg(test)]
mod tests {
    use mucura_types::NodeId;

    use super::*;
    use crate::Call as _;
    use crate::calls::backends::ListBackends;
    use crate::calls::site::{GetStatus, Node};

    /// Two nodes and six drives of 600 bytes, half full, with the erasure code 4+2.
    fn site() -> SiteStatus {
        let mut status = GetStatus::example().1;
        let mut drive = status.drives[0].clone();
        drive.usage = drive.usage.map(|usage| DriveUsage { bytes_total: 600, bytes_free: 300, ..usage });
        status.drives = vec![drive; 6];
        status.nodes.push(Node { id: NodeId(2), ..status.nodes[0].clone() });
        status
    }

    fn after(change: fn(&mut SiteStatus)) -> Summary {
        let mut status = site();
        change(&mut status);
        status.summarise()
    }

    #[test]
    fn the_health_is_that_of_the_worst_problem() {
        type Case = (fn(&mut SiteStatus), Health, &'static str);
        let cases: [Case; 18] = [
            (|_| (), Health::Healthy, ""),
            (|site| site.drives[0].draining = true, Health::Healthy, ""),
            (|site| site.nodes[1].state = NodeState::Down, Health::Degraded, "1 node is down"),
            (|site| site.nodes[1].obstacles = vec![String::new()], Health::Degraded, "1 node is not ready"),
            (|site| site.drives[0].state = DriveState::Failed, Health::Degraded, "1 drive is out of service"),
            (
                |site| site.drives[0].state = DriveState::Unknown,
                Health::Degraded,
                "1 drive is not responding",
            ),
            (|site| site.drives[0].slow = true, Health::Degraded, "1 drive is slow"),
            (|site| site.stripes_at_risk = 7, Health::Degraded, "7 chunks are degraded"),
            (|site| site.counting = true, Health::Degraded, "degraded chunks are being counted"),
            (|site| site.replication = vec![String::new()], Health::Degraded, "replication needs attention"),
            (|site| site.clock_jumped = true, Health::Degraded, "the time has jumped"),
            (
                |site| site.hold = Some(crate::calls::hold::Hold::example()),
                Health::Degraded,
                "deletions are on hold",
            ),
            (
                |site| site.nodes[1].encryption.as_mut().unwrap().active = 7,
                Health::Degraded,
                "the nodes have different encryption keys",
            ),
            (
                |site| {
                    site.backends =
                        vec![Backend { damaged_blobs: 2, ..ListBackends::example().1.backends.remove(0) }]
                },
                Health::Unavailable,
                "2 blobs are damaged",
            ),
            (|site| site.leader = None, Health::Unavailable, "no leader"),
            (|site| site.unreadable_stripes = 1, Health::Unavailable, "1 chunk is unreadable"),
            (
                |site| site.nodes.iter_mut().for_each(|node| node.obstacles = vec![String::new()]),
                Health::Unavailable,
                "no node is ready, 2 nodes are not ready",
            ),
            (
                |site| site.drives[..2].iter_mut().for_each(|drive| drive.state = DriveState::Full),
                Health::Unavailable,
                "too few drives accept writes, 2 drives are full",
            ),
        ];
        for (change, health, reasons) in cases {
            let summary = after(change);
            assert_eq!((summary.health, summary.reasons.join(", ").as_str()), (health, reasons));
        }
    }

    #[test]
    fn usable_capacity_leaves_out_parity_and_drives_that_take_no_data() {
        let capacity = |summary: Summary| (summary.usable_free_bytes, summary.usable_bytes);
        assert_eq!(capacity(after(|_| ())), (1200, 2400));
        assert_eq!(capacity(after(|site| site.drives[0].state = DriveState::Failed)), (1000, 2000));
        assert_eq!(capacity(after(|site| site.drives[0].draining = true)), (1000, 2000));
        assert_eq!(capacity(after(|site| site.placement.profile = None)), (0, 0));
    }
}

//! The words in which a report tells of verdicts, promises and figures, for somebody who has read no other page.

use super::{Conclusion, Figure, Measure};
use crate::judge::{Finding, Promise};

pub(super) struct Wording {
    pub(super) name: &'static str,
    pub(super) unit: &'static str,
    pub(super) meaning: &'static str,
}

impl Promise {
    pub(super) const ALL: [Self; 17] = [
        Self::Integrity,
        Self::Linearizability,
        Self::Listings,
        Self::Conditions,
        Self::Durability,
        Self::ColdRestart,
        Self::Usage,
        Self::Access,
        Self::Convergence,
        Self::Errors,
        Self::Availability,
        Self::Recovery,
        Self::Rot,
        Self::Redundancy,
        Self::Garbage,
        Self::Logs,
        Self::Coverage,
    ];

    pub(super) fn wording(self) -> Wording {
        let (name, unit, meaning) = match self {
            Self::Integrity => {
                ("Integrity", "reads", "Every read returns exactly the bytes that a client stored.")
            }
            Self::Linearizability => (
                "Linearizability",
                "keys and versions",
                "Once a write is acknowledged, every node of its site returns it or a newer write.",
            ),
            Self::Listings => (
                "Listings",
                "listings",
                "A listing contains every existing object exactly once, in order, and no other object.",
            ),
            Self::Conditions => (
                "Conditional writes",
                "writes",
                "Of several conditional writes that replace the same object, exactly one succeeds.",
            ),
            Self::Durability => (
                "Durability",
                "objects",
                "After the faults, every acknowledged object that no client deleted is readable.",
            ),
            Self::ColdRestart => (
                "Cold restart",
                "objects",
                "The objects are also readable after a power cut of all machines, and with one node stopped.",
            ),
            Self::Convergence => (
                "Convergence",
                "keys",
                "In the end both sites have the same objects. No acknowledged write is lost, and no deleted \
                 object reappears.",
            ),
            Self::Access => (
                "Access",
                "requests",
                "Keys, shares, groups and quotas apply at both sites, through a failover and after it.",
            ),
            Self::Errors => (
                "Error codes",
                "errors",
                "A request that cannot be served fails only with 503 (try again) or 507 (full).",
            ),
            Self::Availability => (
                "Availability",
                "requests",
                "The nodes that a fault does not affect stay available, within the limits of the drill.",
            ),
            Self::Recovery => (
                "Recovery",
                "faults",
                "After each fault, the sites become healthy and catch up with each other in time.",
            ),
            Self::Rot => ("Rot", "shards", "Corrupt shards are detected and repaired."),
            Self::Redundancy => (
                "Redundancy",
                "chunks",
                "The disks, read directly, hold all shards of the remaining objects, and enough shards to \
                 tolerate the loss of any one machine.",
            ),
            Self::Usage => (
                "Usage",
                "buckets",
                "The usage counter of every bucket equals a recount, after the faults and after a power cut.",
            ),
            Self::Garbage => {
                ("Garbage", "shards", "Once all objects are deleted, no shard is left on any disk.")
            }
            Self::Logs => {
                ("Logs", "lines", "No node logs a warning or an error that the faults do not explain.")
            }
            Self::Coverage => (
                "Coverage",
                "faults",
                "The drill confirmed that each fault took effect. Otherwise it would prove nothing.",
            ),
        };
        Wording { name, unit, meaning }
    }
}

impl Finding {
    pub(super) fn result(&self) -> &'static str {
        match self {
            Self { violated: 1.., .. } => "violated",
            Self { doubts, .. } if !doubts.is_empty() => "unclear",
            Self { checked: 0, .. } => "untested",
            _ => "held",
        }
    }

    pub(super) fn extent(&self, promise: Promise) -> String {
        match (self.checked, promise.wording().unit) {
            (0, _) => String::new(),
            (1, unit) => format!("1 {}", unit.trim_end_matches('s')),
            (count, unit) => format!("{count} {unit}"),
        }
    }
}

impl Measure {
    pub(super) fn wording(self) -> Wording {
        let (name, unit, meaning) = match self {
            Self::OutageS => (
                "Longest outage",
                "s",
                "The longest time in which a site that should be available accepted no new write, or served \
                 no new read.",
            ),
            Self::ErrorsPercent => (
                "Failed requests",
                "%",
                "As a percentage of the requests that should succeed. The drill tries each request once; \
                 real clients retry.",
            ),
            Self::RecoveryS => (
                "Time to recover",
                "s",
                "The longest time from the end of a fault until no chunk was degraded and the sites were in \
                 sync.",
            ),
            Self::LostDataS => (
                "Lost-data window",
                "s",
                "If the site had never returned, the other site would lack the writes of up to this long \
                 before the fault. The drill starts a fault only when the sites are in sync, so this is the \
                 best case.",
            ),
            Self::UserOutageS => (
                "Users interrupted",
                "s",
                "The longest time in which a user could do a task at neither site. The drill runs the \
                 operator's commands at once, so add the time that an operator takes to decide.",
            ),
            Self::LostFiles => {
                ("Uploads lost", "files", "Acknowledged uploads of the users that no site has any more.")
            }
            Self::UsualLagS => (
                "Longest lag without a fault",
                "s",
                "How far one site was behind the other between the faults. The loss of a site at that \
                 moment would have lost the writes of this period.",
            ),
            Self::MedianLatencyMs => ("Median latency", "ms", "Half of the successful requests were faster."),
            Self::P99LatencyMs => {
                ("99th percentile", "ms", "One successful request in a hundred took longer.")
            }
        };
        Wording { name, unit, meaning }
    }
}

impl Figure {
    pub(super) fn value_text(&self) -> String {
        let decimals = usize::from(self.measure != Measure::LostFiles);
        format!("{:.decimals$} {}", self.value, self.measure.wording().unit)
    }

    pub(super) fn limit_text(&self) -> String {
        self.limit.map(|limit| format!("{limit} {}", self.measure.wording().unit)).unwrap_or_default()
    }
}

impl Conclusion {
    pub fn name(self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::Violated => "violated",
            Self::Inconclusive => "inconclusive",
            Self::HarnessFailed => "harness failed",
        }
    }

    pub(super) fn advice(self) -> &'static str {
        match self {
            Self::Passed => "Every fault took effect, and every tested guarantee held. No action is needed.",
            Self::Violated => {
                "A site violated a guarantee. Send this directory to the developers of Mucura. For a real \
                 site, check `mucuractl status` first."
            }
            Self::Inconclusive => {
                "No guarantee was violated, but the drill did not test everything that it should. Fix the \
                 cause shown below, and run the drill again."
            }
            Self::HarnessFailed => {
                "The drill itself failed. Fix the cause shown below, and run the drill again."
            }
        }
    }
}

//! The words in which a report tells of verdicts, promises and figures, for somebody who has read no other page.

use super::{Conclusion, Figure, Measure};
use crate::judge::{Finding, Promise};

pub(super) struct Wording {
    pub(super) name: &'static str,
    pub(super) unit: &'static str,
    pub(super) meaning: &'static str,
}

impl Promise {
    pub(super) const ALL: [Self; 15] = [
        Self::Integrity,
        Self::Linearizability,
        Self::Listings,
        Self::Conditions,
        Self::Durability,
        Self::ColdRestart,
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
                ("Integrity", "reads", "Every read gives exactly the bytes that a client stored.")
            }
            Self::Linearizability => (
                "Linearizability",
                "keys and versions",
                "Once a write is acknowledged, every node of its site shows it or a newer one.",
            ),
            Self::Listings => (
                "Listings",
                "listings",
                "A listing has every object that is there, once and in order, and no other.",
            ),
            Self::Conditions => (
                "Conditional writes",
                "writes",
                "Of several writes that ask to replace the same object, exactly one succeeds.",
            ),
            Self::Durability => (
                "Durability",
                "objects",
                "After the faults, every acknowledged object that nobody removed can be read.",
            ),
            Self::ColdRestart => (
                "Cold restart",
                "objects",
                "The same holds after a power cut of all machines, and with one node stopped.",
            ),
            Self::Convergence => (
                "Convergence",
                "keys",
                "In the end both sites hold the same. No acknowledged write is lost, and nothing deleted is back.",
            ),
            Self::Errors => (
                "Error codes",
                "errors",
                "A request that cannot be served gets no error but \"try again\" (503) or \"full\" (507).",
            ),
            Self::Availability => (
                "Availability",
                "requests",
                "The nodes that a fault does not hit go on serving, within the limits of the drill.",
            ),
            Self::Recovery => (
                "Recovery",
                "faults",
                "After each fault, the sites get healthy and catch up with each other in time.",
            ),
            Self::Rot => ("Rot", "shards", "Damaged shards are found, and have their old bytes again."),
            Self::Redundancy => (
                "Redundancy",
                "chunks",
                "The disks, read without the nodes, hold all shards of the objects that stay, and enough of them without any one machine.",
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
                "Each fault was seen to be in force. Otherwise the drill proves nothing.",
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
                "The longest time in which a site that should serve took no new write, or served no new read.",
            ),
            Self::ErrorsPercent => (
                "Failed requests",
                "%",
                "Of the requests that should be served. The drill tries each once; real clients try again.",
            ),
            Self::RecoveryS => (
                "Time to recover",
                "s",
                "From the end of a fault until nothing was at risk and the sites had caught up. The longest counts.",
            ),
            Self::LostDataS => (
                "Lost-data window",
                "s",
                "Had the site never come back, the other would lack writes of up to this long before the fault. The drill \
                 starts a fault only when the sites have caught up, so this is the best case.",
            ),
            Self::UsualLagS => (
                "Longest lag without a fault",
                "s",
                "How far one site was behind the other between the faults. A site that was lost at that moment would \
                 have lost the writes of this time.",
            ),
            Self::MedianLatencyMs => ("Median latency", "ms", "Half of the successful requests took less."),
            Self::P99LatencyMs => {
                ("99th percentile", "ms", "One successful request in a hundred took longer.")
            }
        };
        Wording { name, unit, meaning }
    }
}

impl Figure {
    pub(super) fn value_text(&self) -> String {
        format!("{:.1} {}", self.value, self.measure.wording().unit)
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
            Self::Passed => {
                "Every fault was in force, and every promise that was tested held. There is nothing to do."
            }
            Self::Violated => {
                "A site broke a promise. Send this folder to the developers of Mucura. If the site is a real one, first look at `mucuractl status`."
            }
            Self::Inconclusive => {
                "No promise was broken, but the drill did not test all that it should. Remove the reason below, and hold it again."
            }
            Self::HarnessFailed => {
                "The drill itself could not do its work. Remove the reason below, and hold it again."
            }
        }
    }
}

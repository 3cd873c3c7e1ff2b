//! The catalogue of faults. Each is one function that installs the fault, verifies that it is in force, holds it, and undoes it.

mod backend;
mod clock;
mod cluster;
mod compound;
mod drive;
mod failover;
mod injection;
mod line;
mod metadata;
mod network;
mod process;
mod rebuild;
mod replication;
mod rot;

use futures_util::future::LocalBoxFuture;
pub(crate) use injection::{DRIVE_HANGS, FaultRecord, Injection, POWER_CUT, REQUESTS_FAIL};
pub(crate) use rebuild::RESTORE_LINKED;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

pub const FAULT_GROUPS: [(&str, &[Fault]); 13] = [
    ("network", network::FAULTS),
    ("line", line::FAULTS),
    ("process", process::FAULTS),
    ("drive", drive::FAULTS),
    ("rot", rot::FAULTS),
    ("backend", backend::FAULTS),
    ("metadata", metadata::FAULTS),
    ("clock", clock::FAULTS),
    ("cluster", cluster::FAULTS),
    ("failover", failover::FAULTS),
    ("rebuild", rebuild::FAULTS),
    ("replication", replication::FAULTS),
    ("compound", compound::FAULTS),
];

/// One kind of fault. Files and the command line have its name.
#[derive(Clone, Copy, Debug)]
pub struct Fault {
    pub name: &'static str,
    pub about: &'static str,
    pub radius: Radius,
    pub(crate) needs: &'static [Need],
    pub(crate) inject: for<'a> fn(&'a Injection<'a>) -> LocalBoxFuture<'a, anyhow::Result<()>>,
}

/// The most that a fault takes out of service at one time, from the least to the most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Radius {
    Drive,
    Node,
    Line,
    Minority,
    Site,
}

/// All but two sites are to be had on a testbed only.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Need {
    TwoSites,
    Testbed,
    FakeClocks,
    DiskFilter,
    Console,
}

impl Fault {
    pub(crate) fn all() -> impl Iterator<Item = Self> {
        FAULT_GROUPS.into_iter().flat_map(|(_, faults)| faults).copied()
    }

    pub fn is_for_real_sites(self) -> bool {
        self.needs.iter().all(|need| *need == Need::TwoSites)
    }
}

impl std::str::FromStr for Fault {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        let found = Self::all().find(|fault| fault.name == name);
        found.ok_or_else(|| format!("there is no fault {name}: see `mucura-chaos list --faults`"))
    }
}

impl Serialize for Fault {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name)
    }
}

impl<'de> Deserialize<'de> for Fault {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
    }
}

impl std::fmt::Display for Radius {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.pad(match self {
            Self::Drive => "one drive",
            Self::Node => "one node",
            Self::Line => "the WAN link",
            Self::Minority => "up to two nodes",
            Self::Site => "a whole site",
        })
    }
}

//! What can be simulated: one site, or several that are linked.

use std::ops::Range;
use std::sync::atomic::Ordering;
use std::time::Duration;

use crate::coverage::{self, Coverage};
use crate::history::{Counts, History};
use crate::trace::Trace;
use crate::world::PANICS;
use crate::{recovery, site, sites};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scenario {
    /// One site through faults that it must survive.
    OneSite,
    /// Two or three sites that share a bucket, while the lines between them are cut.
    LinkedSites,
    /// One site whose objects keep moving, through the same faults and through those of its back ends.
    Moves,
    /// Two linked sites with all features in use, through rebuilds and stale copies.
    Recovery,
    /// Three linked sites with one space and a small cache, whose keeper moves, and of which one is rebuilt.
    Cache,
}

impl Scenario {
    pub(crate) fn simulate(self, seed: u64, trace: &Trace, coverage: &Coverage) -> Outcome {
        match self {
            Self::OneSite | Self::Moves => site::simulate(seed, self == Self::Moves, trace, coverage),
            Self::LinkedSites | Self::Cache => sites::simulate(seed, self == Self::Cache, trace, coverage),
            Self::Recovery => recovery::simulate(seed, trace, coverage),
        }
    }

    /// The argument of this program that chooses the scenario, and a space; nothing for the first.
    pub(crate) fn argument(self) -> &'static str {
        match self {
            Self::OneSite => "",
            Self::LinkedSites => "--sites ",
            Self::Moves => "--moves ",
            Self::Recovery => "--recovery ",
            Self::Cache => "--cache ",
        }
    }

    /// The seeds that run if the command line names none.
    pub(crate) fn default_seeds(self) -> Range<u64> {
        match self {
            Self::OneSite => 1..6,
            Self::LinkedSites | Self::Recovery => 1..3,
            Self::Moves | Self::Cache => 1..2,
        }
    }

    /// Seeds that together must meet everything at least once.
    pub(crate) fn covering_seeds(self) -> Range<u64> {
        match self {
            Self::OneSite => 1..251,
            // Some of it takes two rare choices, such as a hold and then the deletion of the same version.
            Self::LinkedSites => 1..201,
            Self::Moves | Self::Cache => 1..41,
            Self::Recovery => 1..81,
        }
    }

    /// The names of all that a run of many seeds must meet.
    pub(crate) fn to_meet(self) -> Vec<String> {
        match self {
            Self::OneSite => coverage::of_one_site(),
            Self::LinkedSites => coverage::of_linked_sites(),
            Self::Moves => crate::moves::to_meet(),
            Self::Recovery => recovery::to_meet(),
            Self::Cache => sites::CACHE_EVENTS.map(str::to_owned).to_vec(),
        }
    }
}

/// The result of a run.
pub(crate) struct Outcome {
    pub(crate) wrong: Vec<String>,
    /// How large the simulated sites are.
    pub(crate) shape: String,
    pub(crate) faults: Vec<&'static str>,
    pub(crate) counts: Counts,
    pub(crate) simulated: Duration,
}

impl Outcome {
    pub(crate) fn new(
        history: &History,
        shape: String,
        faults: Vec<&'static str>,
        simulated: Duration,
    ) -> Self {
        if PANICS.load(Ordering::SeqCst) > 0 {
            history.wrong("something panicked".into());
        }
        Self { wrong: history.verdict(), shape, faults, counts: history.counts(), simulated }
    }
}

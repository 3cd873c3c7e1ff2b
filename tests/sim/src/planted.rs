//! Bugs that are planted in the nodes' code, to see that the simulation catches them.

use mucura_types::{CAN_HAVE_PLANTED_BUGS, PlantedBug};

use crate::scenario::Scenario;

/// For each bug, seeds that caught it before.
const KNOWN: &str = include_str!("../../regressions/planted.txt");

/// The names of all bugs that the simulation must catch.
pub(crate) fn names() -> Vec<String> {
    PlantedBug::ALL
        .iter()
        .filter(|bug| !PlantedBug::FOR_DRILLS.contains(bug) && !PlantedBug::FOR_CREDENTIALS.contains(bug))
        .filter(|bug| !PlantedBug::FOR_SHARES.contains(bug) && !PlantedBug::FOR_DROPS.contains(bug))
        .map(|bug| format!("{bug:?}"))
        .collect()
}

/// The scenario that can show a bug.
pub(crate) fn scenario_of(name: &str) -> Scenario {
    let is_among = |bugs: &[PlantedBug]| bugs.iter().any(|bug| format!("{bug:?}") == name);
    match () {
        () if is_among(&PlantedBug::BETWEEN_SITES) => Scenario::LinkedSites,
        () if is_among(&PlantedBug::OF_MOVES) => Scenario::Moves,
        () if is_among(&PlantedBug::OF_RECOVERY) => Scenario::Recovery,
        () => Scenario::OneSite,
    }
}

/// Plants a bug in this process.
///
/// # Errors
/// There is no bug of this name, or this program was built without the feature `planted-bugs`.
pub(crate) fn plant(name: &str) -> Result<(), String> {
    let Some(bug) = PlantedBug::ALL.into_iter().find(|bug| format!("{bug:?}") == name) else {
        return Err(format!("no bug is called {name}; there are: {}", names().join(", ")));
    };
    if !CAN_HAVE_PLANTED_BUGS {
        return Err(format!("{bug:?} needs the feature planted-bugs: tests/run sim builds with it"));
    }
    #[cfg(feature = "planted-bugs")]
    mucura_types::plant(bug);
    Ok(())
}

/// Seeds that caught a bug before.
pub(crate) fn known_seeds(bug: &str) -> Vec<u64> {
    let lines = KNOWN.lines().filter(|line| !line.starts_with('#'));
    let of_bug = lines.filter_map(|line| line.split_once(' ')).filter(|(name, _)| *name == bug);
    of_bug.flat_map(|(_, seeds)| seeds.split_whitespace()).filter_map(|seed| seed.parse().ok()).collect()
}

//! The binary `mucura-planted`: a node with the bug that the variable `PLANTED_BUG` names, to see that drills catch it.

use std::process::ExitCode;

use mucura_types::{PlantedBug, plant};

fn main() -> ExitCode {
    let name = std::env::var("PLANTED_BUG").unwrap_or_default();
    let Some(bug) = PlantedBug::ALL.into_iter().find(|bug| format!("{bug:?}") == name) else {
        eprintln!("mucura-planted: set PLANTED_BUG to one of {:?}", PlantedBug::ALL);
        return ExitCode::FAILURE;
    };
    plant(bug);
    mucura_server::main(mucura_version::version!())
}

//! Runs a whole site in one thread, or several that are linked, with their clients and their faults. All choices
//! follow from one seed, so that a run can be repeated.
//!
//! Each turmoil host runs the real code of a node from the store down: consensus over the write-ahead log,
//! chunks, and the mesh's QUIC over simulated datagrams. Disks are the simulated ones of `runtime`, which
//! lose unsynced bytes at a power cut; the working state of the metadata is in memory. Clients call the store
//! of a node without S3 between. At the end, the answers that they got for each key must be those that a
//! single register could have given.

// This is a test: a panic ends the run when something unexpected happens.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod answer;
mod archive;
mod audit;
mod backends;
mod choices;
mod client;
mod console;
mod coverage;
mod faults;
mod history;
mod inspect;
mod inventory;
mod monitor;
mod moves;
mod node;
mod page;
mod planted;
mod recovery;
mod register;
mod rename_steps;
mod renames;
mod report;
mod requests;
mod scale;
mod scenario;
mod seeds;
mod shape;
mod shared_state;
mod site;
mod sites;
mod socket;
mod tenants;
mod trace;
mod value;
mod workload;
mod world;

use std::process::ExitCode;

use clap::Parser;

use crate::report::Wanted;
use crate::scenario::Scenario;
use crate::seeds::Run;

/// Replays a simulated site from a seed, or runs many seeds.
///
/// Without arguments it runs the seeds that once failed, and a few others.
#[derive(Parser)]
struct Arguments {
    /// Simulates two or three sites that share a bucket.
    #[arg(long)]
    sites: bool,
    /// Simulates a site whose objects move between pools, erasure codes and back ends.
    #[arg(long, conflicts_with = "sites")]
    moves: bool,
    /// Simulates two linked sites with all features in use, of which one is rebuilt from a backup.
    #[arg(long, conflicts_with_all = ["sites", "moves"])]
    recovery: bool,
    /// Simulates three sites with one space and a small cache, of which one is rebuilt from a backup.
    #[arg(long, conflicts_with_all = ["sites", "moves", "recovery"])]
    cache: bool,
    /// Simulates a large site on spinning disks, and prints how long its jobs take.
    #[arg(long, exclusive = true, num_args = 0.., value_name = "WHAT", long_help = scale::HELP)]
    scale: Option<Vec<String>>,
    /// Replays one seed, and logs what happens.
    #[arg(long)]
    seed: Option<u64>,
    /// Runs the seeds from A up to, but without, B, written as `A..B`.
    #[arg(long, value_parser = range)]
    seeds: Option<std::ops::Range<u64>>,
    /// Fails if a fault, an operation or a rare path was never met. Without `--seeds`, runs enough
    /// seeds to meet them all.
    #[arg(long)]
    coverage: bool,
    /// Runs each seed twice, and fails if the two runs differ.
    #[arg(long)]
    twice: bool,
    /// Prints only the outcome.
    #[arg(long)]
    quiet: bool,
    /// Plants the bug of this name in the nodes' code.
    #[arg(long)]
    bug: Option<String>,
    /// Looks for seeds that catch planted bugs: all of them, those of linked sites, or the one of `--bug`.
    #[arg(long)]
    bugs: bool,
}

/// Each planted bug must be caught by one of these seeds.
const SEEDS_FOR_A_BUG: std::ops::Range<u64> = 1..301;

fn main() -> ExitCode {
    let Arguments { sites, moves, recovery, cache, scale, seed, seeds, coverage, twice, quiet, bug, bugs } =
        Arguments::parse();
    if let Some(words) = scale {
        return scale::run(&words);
    }
    let bug = bug.as_deref();
    let scenario = match bug {
        None if sites => Scenario::LinkedSites,
        None if moves => Scenario::Moves,
        None if recovery => Scenario::Recovery,
        None if cache => Scenario::Cache,
        None => Scenario::OneSite,
        Some(bug) => planted::scenario_of(bug),
    };
    let well = match seed {
        Some(seed) if std::env::var_os(seeds::RANDOMNESS).is_some() => {
            report::play(Run { scenario, seed, bug }, quiet)
        }
        Some(seed) if !twice => report::one_aloud(Run { scenario, seed, bug }, quiet),
        Some(seed) => report::all(&Wanted {
            scenario,
            regressions: false,
            seeds: seed..seed + 1,
            twice,
            must_cover: false,
        }),
        None if bugs || bug.is_some() => {
            let is_wanted = |name: &String| match bug {
                Some(bug) => name == bug,
                None => scenario == Scenario::OneSite || planted::scenario_of(name) == scenario,
            };
            let wanted = planted::names().into_iter().filter(is_wanted).collect();
            report::planted_bugs(wanted, &seeds.unwrap_or(SEEDS_FOR_A_BUG))
        }
        None => {
            let regressions = seeds.is_none();
            let usual = if coverage { scenario.covering_seeds() } else { scenario.default_seeds() };
            report::all(&Wanted {
                scenario,
                regressions,
                seeds: seeds.unwrap_or(usual),
                twice,
                must_cover: coverage,
            })
        }
    };
    if well { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn range(text: &str) -> Result<std::ops::Range<u64>, String> {
    let (from, to) = text.split_once("..").ok_or("write it as A..B")?;
    let number = |text: &str| text.parse::<u64>().map_err(|error| error.to_string());
    Ok(number(from)?..number(to)?)
}
